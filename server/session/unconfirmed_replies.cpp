// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/unconfirmed_replies.h"

#include <algorithm>

namespace keel {

void UnconfirmedReplies::add(Hold hold) {
    hold.begin -= shift_;
    hold.end -= shift_;
    hold.is_lost.swap(is_next_lost_);
    Hold* const last = holds_.empty() ? nullptr : &holds_.back();
    if (last != nullptr && last->commit && last->begin == hold.begin) {
        hold.commit = std::move(last->commit);
        *last = std::move(hold);
        return;
    }
    const bool is_adjacent = last != nullptr && !last->commit && last->since_us == 0 && last->end == hold.begin;
    if (!is_adjacent || hold.is_lost || last->level != hold.level || last->timeout_ms != hold.timeout_ms ||
        last->needed.epoch != hold.needed.epoch)
        return holds_.push_back(std::move(hold));
    last->end = hold.end;
    last->needed.memory = std::max(last->needed.memory, hold.needed.memory);
    last->needed.disk = std::max(last->needed.disk, hold.needed.disk);
    ++last->replies;
}

void UnconfirmedReplies::add_commit(std::uint64_t begin, std::uint64_t end, std::shared_ptr<const KeyLoad> commit) {
    holds_.push_back({begin - shift_, end - shift_, {}, 0, ConsistencyLevel::eventual});
    holds_.back().commit = std::move(commit);
}

std::shared_ptr<const bool> UnconfirmedReplies::watch_next() {
    if (is_next_lost_ == nullptr) is_next_lost_ = std::make_shared<bool>(false);
    return is_next_lost_;
}

void UnconfirmedReplies::start_timeouts(std::int64_t now_us) {
    for (std::size_t i = holds_.size(); i > first_ && holds_[i - 1].since_us == 0; --i) holds_[i - 1].since_us = now_us;
}

UnconfirmedReplies::Hold UnconfirmedReplies::first() const {
    Hold hold = holds_[first_];
    hold.begin += shift_;
    hold.end += shift_;
    return hold;
}

void UnconfirmedReplies::fail_first() {
    Hold& hold = holds_[first_];
    hold.has_failed = true;
    if (hold.is_lost) *hold.is_lost = true;
}

void UnconfirmedReplies::remove_first() {
    if (++first_ == holds_.size()) return clear();
    if (2 * first_ < holds_.size()) return;
    holds_.erase(holds_.begin(), holds_.begin() + static_cast<std::ptrdiff_t>(first_));
    first_ = 0;
}

void UnconfirmedReplies::clear() {
    constexpr std::size_t kKeptHolds = 4;
    for (; first_ < holds_.size(); ++first_) fail_first();
    holds_.clear();
    if (holds_.capacity() > kKeptHolds) holds_.shrink_to_fit();
    first_ = 0;
}

}  // namespace keel
