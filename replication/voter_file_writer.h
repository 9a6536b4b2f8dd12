// SPDX-License-Identifier: BSD-3-Clause
//
// Writes the changes of a voter's record to its file, one write at a time, and holds votes until they are on disk.
//
// In a group of several voters it also rewrites an unchanged file every few seconds. A voter may write nothing else, and
// a failed disk would then show only at the next vote or change of the list, when it stops the group.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "protocol/base/clock.h"
#include "replication/stall_detector.h"
#include "replication/voter_host.h"

namespace keel::repl {

class VoterFileWriter {
  public:
    VoterFileWriter(const VoterRecord& record, VoterHost& host, const Clock& clock)
        : record_(record), host_(host), clock_(clock) {}

    // The record has changed. `vote` is held until that change is on disk.
    void save(std::function<void()> vote = {});
    // Starts a write, unless one is under way.
    void write();
    // After a failure, tick() tries again.
    void on_written(bool has_succeeded);
    void tick();

    // Casts the held votes that are on disk.
    void release_votes();
    void discard_votes() { held_.clear(); }
    [[nodiscard]] bool holds_votes() const { return !held_.empty(); }

    [[nodiscard]] bool is_saved() const { return saved_ == changes_; }
    [[nodiscard]] bool has_failed() const { return has_failed_; }
    [[nodiscard]] std::int64_t stalled_us() const { return stall_.stalled_us(); }

  private:
    struct HeldVote {
        std::uint64_t change;
        std::function<void()> cast;
    };

    const VoterRecord& record_;
    VoterHost& host_;
    const Clock& clock_;
    StallDetector stall_;
    std::uint64_t changes_ = 0;
    std::uint64_t saving_ = 0;  // the change that is being written; 0: none
    std::uint64_t saved_ = 0;
    bool has_failed_ = false;      // the last write that has ended
    std::int64_t written_us_ = 0;  // when it ended
    std::deque<HeldVote> held_;
};

}  // namespace keel::repl
