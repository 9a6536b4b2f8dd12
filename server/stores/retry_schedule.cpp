// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/retry_schedule.h"

#include <algorithm>

namespace keel::stores {

namespace {
constexpr std::int64_t kIdleRetryUs = 10'000'000;
constexpr std::int64_t kFirstRetryBackoffUs = 100'000;
constexpr std::int64_t kRetryPauseUs = 50'000;
}  // namespace

void RetrySchedule::add(const PendingWrites::Write& write, std::int64_t now_us) {
    const std::string& key = write.keys.front().name;
    if (const auto node = by_key_.extract(key)) levels_[node.mapped().first].erase(node.mapped().second);
    const std::size_t level = std::clamp<std::size_t>(write.rejection_count, 1, kLevels) - 1;
    const auto added = levels_[level].insert(levels_[level].end(), {key, now_us, commits_});
    by_key_.emplace(added->key, std::pair{level, added});
}

void RetrySchedule::set_aside(Bytes key, std::int64_t now_us) { set_aside_.emplace_back(now_us + kIdleRetryUs, key); }

bool RetrySchedule::is_due(std::size_t level, std::int64_t now_us) const {
    if (levels_[level].empty()) return false;
    const Waiting& oldest = levels_[level].front();
    const std::int64_t backoff_us = level == 0 ? 0 : kFirstRetryBackoffUs << (level - 1);
    if (now_us - oldest.since_us < std::max(backoff_us, oldest.commits == commits_ ? kIdleRetryUs : 0)) return false;
    if (level == 0) return true;
    const auto previous = last_paced_ ? writes_.find(*last_paced_) : std::nullopt;
    const bool is_busy = previous && (*previous)->state == PendingWrites::State::queued && (*previous)->due_us == 0;
    return now_us >= next_paced_us_ && !is_busy;
}

bool RetrySchedule::requeue(Bytes key, bool is_repeat) {
    const std::optional<PendingWrites::Position> write = writes_.find(key);
    if (!write || (*write)->state != PendingWrites::State::rejected) return false;
    (*write)->due_us = 0;
    (*write)->is_repeat = is_repeat;
    writes_.requeue(*write, false);
    return true;
}

void RetrySchedule::tick(std::int64_t now_us) {
    for (; !set_aside_.empty() && set_aside_.front().first <= now_us; set_aside_.pop_front())
        requeue(set_aside_.front().second, true);
    for (std::size_t level = 0; level < kLevels && !by_key_.empty(); ++level) {
        for (; is_due(level, now_us); levels_[level].pop_front()) {
            const std::string& key = levels_[level].front().key;
            by_key_.erase(key);
            if (!requeue(key, level != 0) || level == 0) continue;
            last_paced_ = key;
            next_paced_us_ = now_us + kRetryPauseUs;
        }
    }
}

}  // namespace keel::stores
