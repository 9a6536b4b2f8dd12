// SPDX-License-Identifier: BSD-3-Clause
//
// When a voter without a primary starts a pre-vote, and how long it waits for the candidate that has its vote.
//
// Only progress restarts the timer: a link that is up, snapshot data, a vote or its candidate's heartbeat, or a new address
// of the primary. A message from a primary that this voter cannot connect to does not.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "protocol/base/clock.h"
#include "protocol/base/random.h"

namespace keel::repl {

// Limits the duration that another server can announce.
inline constexpr std::int64_t kMaxStallSeconds = 3600;

class ElectionTimer {
  public:
    // Longer than a failover by Sentinel usually takes.
    static constexpr std::int64_t kDefaultTimeoutUs = 15'000'000;

    ElectionTimer(const Clock& clock, Random& random) : clock_(clock), random_(random) {}

    // 0: the default.
    void set_timeout(std::int64_t timeout_ms) { timeout_us_ = timeout_ms == 0 ? kDefaultTimeoutUs : 1000 * timeout_ms; }
    [[nodiscard]] std::int64_t timeout_us() const { return timeout_us_; }

    // With a random part, so that voters do not time out together.
    void restart() { started_us_ = clock_.steady_us() + random_below(timeout_us_ / 3); }
    // The primary is reachable but is not a primary, or `is_silent`: it has not replied for the whole timeout.
    void shorten(bool is_silent) {
        const std::int64_t left_us = is_silent ? random_below(timeout_us_ / 3) : 2'000'000 + random_below(1'000'000);
        if (!awaits_candidate()) started_us_ = std::min(started_us_, clock_.steady_us() - timeout_us_ + left_us);
    }
    // A full resync may pause for longer than a short timeout.
    [[nodiscard]] bool has_expired(bool is_resyncing) const {
        const std::int64_t limit_us = is_resyncing ? std::max(timeout_us_, kDefaultTimeoutUs) : timeout_us_;
        return !awaits_candidate() && clock_.steady_us() - started_us_ >= limit_us;
    }

    // The candidate that has this server's vote is running.
    void note_candidate() {
        candidate_us_ = clock_.steady_us();
        restart();
    }
    void forget_candidate() { candidate_us_.reset(); }
    [[nodiscard]] bool awaits_candidate() const {
        constexpr std::int64_t kMinWaitUs = 1'000'000;  // more than two heartbeats
        return candidate_us_ &&
               clock_.steady_us() - *candidate_us_ < std::clamp(timeout_us_, kMinWaitUs, kDefaultTimeoutUs);
    }

    // This server takes part in a full resync.
    void note_resync() { resync_us_ = clock_.steady_us(); }
    [[nodiscard]] bool is_resync_recent() const {
        constexpr std::int64_t kGraceUs = 3'000'000;  // for the first acknowledgement and the status record after it
        return resync_us_ && clock_.steady_us() - *resync_us_ < kGraceUs;
    }

    // The primary has announced work that blocks it, and that a successor would have to repeat
    // (server/sites/stall_announcer.h). That holds until it reports the end, or its connection or its epoch ends.
    // The work may take `seconds` longer than `repl-timeout`; 0 ends the announcement.
    void expect_stall(std::int64_t seconds) { stall_s_ = std::clamp<std::int64_t>(seconds, 0, kMaxStallSeconds); }
    [[nodiscard]] bool expects_stall() const { return stall_s_ > 0; }
    [[nodiscard]] std::int64_t stall_seconds() const { return stall_s_; }

    // Such work has just blocked this server. If it was replaced meanwhile, its successor is now repeating the work, and
    // cannot announce that to a server that has yet to connect.
    void note_own_stall(std::int64_t duration_us) {
        successor_stall_end_us_ = std::max(successor_stall_end_us_, clock_.steady_us() + 2 * duration_us);
    }
    [[nodiscard]] bool successor_may_stall() const { return clock_.steady_us() < successor_stall_end_us_; }
    // A primary has replied to the handshake.
    void forget_stalls() { stall_s_ = successor_stall_end_us_ = 0; }

  private:
    std::int64_t random_below(std::int64_t limit) {
        return static_cast<std::int64_t>(random_.below(static_cast<std::uint64_t>(limit)));
    }

    const Clock& clock_;
    Random& random_;
    std::int64_t timeout_us_ = kDefaultTimeoutUs;
    std::int64_t started_us_ = 0;
    std::optional<std::int64_t> candidate_us_;
    std::optional<std::int64_t> resync_us_;
    std::int64_t stall_s_ = 0;
    std::int64_t successor_stall_end_us_ = 0;
};

}  // namespace keel::repl
