// SPDX-License-Identifier: BSD-3-Clause
//
// For a while no client's writes, or no client's commands at all, are run: as long as CLIENT PAUSE said, or until this server
// has handed its data over. Expiry and eviction rest, too, so that what is handed over does not change meanwhile.
//
// Invariant: neither of the two ends the other.
#pragma once

#include <algorithm>
#include <cstdint>

namespace keel {

class Pause {
  public:
    enum class Mode : std::uint8_t { none, writes, all };
    enum class Reason : std::uint8_t { shutdown = 1, failover = 2 };

    // CLIENT PAUSE. A later end or a stricter mode wins over what is in force, never the reverse.
    void begin(Mode mode, std::int64_t until_ms) {
        if (until_ms > until_ms_) until_ms_ = until_ms;
        if (mode > mode_) mode_ = mode;
    }
    void end() {
        mode_ = Mode::none;
        until_ms_ = 0;
        spans_demotion_ = spans_demotion_ && active();
    }
    // Ends the pause if its time is over; true if it did.
    bool expire(std::int64_t now_ms) {
        if (mode_ == Mode::none || now_ms < until_ms_) return false;
        end();
        return true;
    }

    // The server's own pause: writes wait.
    void hold(Reason why) { held_for_ |= static_cast<unsigned>(why); }
    void release(Reason why) {
        held_for_ &= ~static_cast<unsigned>(why);
        spans_demotion_ = spans_demotion_ && active();
    }
    [[nodiscard]] bool is_held_for(Reason why) const { return (held_for_ & static_cast<unsigned>(why)) != 0; }

    // The server has changed between primary and replica.
    void note_role_change(bool is_replica) { spans_demotion_ = is_replica && active(); }
    // The server was a primary earlier in this pause. Its clients keep waiting, instead of getting a replica's errors.
    [[nodiscard]] bool spans_demotion() const { return spans_demotion_; }

    [[nodiscard]] Mode mode() const { return held_for_ == 0 ? mode_ : std::max(mode_, Mode::writes); }
    [[nodiscard]] bool active() const { return mode() != Mode::none; }
    // The server's own pause waits for replication, so it must not stop it. Nor may a former primary fall behind its
    // successor while its clients are moved.
    [[nodiscard]] bool stops_replication() const { return mode_ != Mode::none && !spans_demotion_; }
    // When the clients' pause ends; 0: there is none.
    [[nodiscard]] std::int64_t until_ms() const { return until_ms_; }

  private:
    Mode mode_ = Mode::none;
    bool spans_demotion_ = false;
    unsigned held_for_ = 0;  // a bit for each Reason
    std::int64_t until_ms_ = 0;
};

}  // namespace keel
