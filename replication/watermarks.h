// SPDX-License-Identifier: BSD-3-Clause
//
// The primary's side of QUORUM and STRONG: what a reply must wait for, and what a majority of the voters has acknowledged.
//
//     stream   | SET a | SET b | GETACK |           a write waits for its own bytes
//                              ^ a read ran here:   it waits for the next byte, and at STRONG for the fsync of what it saw
//
// An acknowledgement in this epoch of a byte that was written after a command ran proves that the voter had not voted for a
// successor by then. So no successor had confirmed anything, and the command saw all confirmed writes. No clock is involved,
// except for lease reads (lease_promise.h). One REPLCONF GETACK serves all commands of an event-loop iteration, and
// one request for an fsync all commands that arrive during the previous one.
//
// Invariants:
//   1. Both watermarks are 0 until a majority has the record that begins the epoch, and never decrease within the epoch.
//   2. No watermark exceeds the stream's end.
//   3. The lease is derived from the current voter list alone, and ends with the epoch.
//
// Not here: holding replies (server/session/unconfirmed_replies.h).
#pragma once

#include <cstdint>
#include <limits>

#include "conf/settings/consistency_level.h"
#include "replication/voter_group.h"
#include "replication/watermark.h"

namespace keel::repl {

inline constexpr std::int64_t kLongAgoUs = std::numeric_limits<std::int64_t>::min() / 2;

class Watermarks {
  public:
    // Why a request cannot have QUORUM or STRONG now.
    enum class Obstacle : std::uint8_t { none, not_primary, no_voters, forming, no_majority, no_aof };

    struct Dependencies {
        const VoterGroup& voters;
        const VoterGroup::Member& node;
        VoterGroup::Host& host;
        Replicas::Host& stream;
        const Replicas& replicas;
        const SettingsView& settings;
        const Clock& clock;
    };
    explicit Watermarks(const Dependencies& deps) : deps_(deps) {}

    [[nodiscard]] Obstacle obstacle(ConsistencyLevel level);

    // These return what a reply waits for, and have it requested from the voters. `end`: the offset after all commands so
    // far. `changed`: the offset after the last change of the data that the command has read.
    [[nodiscard]] Watermark need_for_write(ConsistencyLevel level, std::uint64_t end);
    [[nodiscard]] Watermark need_for_read(ConsistencyLevel level, std::uint64_t end, std::uint64_t changed);
    // Proof that this server is still the primary after now.
    [[nodiscard]] Watermark need_round_trip(std::uint64_t end);

    // At the end of an event-loop iteration, when the stream has all commands: sends the request.
    void flush(bool may_batch = true);
    // While an fsync that was requested is under way, STRONG writes collect for the next one, and the stream need not be sent.
    // Returns the latest time for the next flush(); 0: nothing is being collected.
    [[nodiscard]] std::int64_t batch_end_us() const { return batch_end_us_; }
    [[nodiscard]] const Watermark& committed();
    // Everything that was requested has been acknowledged.
    [[nodiscard]] bool is_settled() { return committed().epoch == 0 || committed_.covers(requested_); }
    // This server is known to have been the primary at this time or later.
    [[nodiscard]] std::int64_t confirmed_us();

  private:
    void update();
    [[nodiscard]] bool holds_lease();
    Watermark request(const Watermark& needed);

    const Dependencies deps_;
    Watermark committed_;
    Watermark requested_;
    bool is_outdated_ = true;
    bool is_only_voter_ = false;
    bool wants_acks_ = false;
    bool wants_fsync_ = false;
    std::uint64_t fsync_offset_ = 0;  // of the last fsync request,
    std::int64_t fsync_sent_us_ = 0;  //   and its time
    std::int64_t batch_end_us_ = 0;
    std::size_t durable_voters_ = 0;  // that fsync on request
    std::size_t unknown_voters_ = 0;  // that are not connected
    std::int64_t lease_end_us_ = kLongAgoUs;
    std::int64_t renewed_us_ = kLongAgoUs;
};

}  // namespace keel::repl
