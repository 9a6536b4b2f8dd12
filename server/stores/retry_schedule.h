// SPDX-License-Identifier: BSD-3-Clause
//
// Queues rejected writes again. A row may have lacked only another row, or a unique value that has been given up since.
//
// Invariants:
//   1. A write waits for a commit of other writes, or for ten seconds. After its second rejection it also backs off.
//   2. Except for first retries, one is queued at a time, with a pause. So they cannot crowd out other batches.
#pragma once

#include <array>
#include <deque>

#include "server/stores/pending_writes.h"

namespace keel::stores {

class RetrySchedule {
  public:
    explicit RetrySchedule(PendingWrites& writes) : writes_(writes) {}

    // The database has rejected the write. Replaces its earlier entry.
    void add(const PendingWrites::Write& write, std::int64_t now_us);
    // The same unless it still has an entry.
    void resume(const PendingWrites::Write& write, std::int64_t now_us) {
        if (!by_key_.contains(write.keys.front().name)) add(write, now_us);
    }
    // The write has failed too often, and waits for ten seconds.
    void set_aside(Bytes key, std::int64_t now_us);
    // A batch of any store has committed.
    void on_commit() { ++commits_; }
    void tick(std::int64_t now_us);

  private:
    struct Waiting {
        std::string key;
        std::int64_t since_us;
        std::uint64_t commits;
    };
    static constexpr std::size_t kLevels = 11;
    [[nodiscard]] bool is_due(std::size_t level, std::int64_t now_us) const;
    bool requeue(Bytes key, bool is_repeat);

    PendingWrites& writes_;
    std::array<std::list<Waiting>, kLevels> levels_;  // by the number of earlier rejections; each is oldest first
    std::map<Bytes, std::pair<std::size_t, std::list<Waiting>::iterator>> by_key_;
    std::deque<std::pair<std::int64_t, std::string>> set_aside_;  // keys, by the time of their next attempt
    std::uint64_t commits_ = 0;
    std::optional<std::string> last_paced_;
    std::int64_t next_paced_us_ = 0;
};

}  // namespace keel::stores
