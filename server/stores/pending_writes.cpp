// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_writes.h"

#include <algorithm>
#include <utility>

namespace keel::stores {

std::optional<PendingWrites::Position> PendingWrites::find(Bytes key) const {
    const auto found = by_key_.find(key);
    return found == by_key_.end() ? std::nullopt : std::optional{found->second};
}

PendingWrites::Position PendingWrites::add(Bytes key, std::uint64_t offset, std::int64_t now_us, std::int64_t due_us) {
    if (const auto found = by_key_.find(key); found != by_key_.end()) {
        const Position earlier = found->second;
        KEEL_CHECK(!earlier->commit);
        if (earlier->state == State::rejected) {
            earlier->due_us = due_us;
            move(earlier, State::queued);
        }
        if (earlier->state == State::queued) return earlier;
        earlier->has_successor = true;
        by_key_.erase(found);
    }
    KEEL_CHECK(offset == 0 || writes_.empty() || writes_.back().offset <= offset);
    const auto write = writes_.insert(offset == 0 ? writes_.begin() : writes_.end(), Write{offset, now_us, due_us});
    std::list<Position>& queued = list_of(State::queued);
    write->link = queued.insert(queued.end(), write);
    by_key_.emplace(write->keys.emplace_front(key), write);
    return write;
}

void PendingWrites::join(Position write, Bytes key) {
    const std::optional<Position> existing = find(key);
    KEEL_CHECK(write->state == State::queued && existing.value_or(write) == write);
    if (!existing) by_key_.emplace(write->keys.emplace_front(key), write);
}

void PendingWrites::move(Position write, State state, bool is_first) {
    std::list<Position>& to = list_of(state);
    to.splice(is_first ? to.begin() : to.end(), list_of(std::exchange(write->state, state)), write->link);
}

void PendingWrites::start(Position write) {
    KEEL_CHECK(write->state == State::queued && !write->has_successor);
    write->is_invalidated = false;
    move(write, State::running);
}

// The earlier write stays, because it has the lower offset.
void PendingWrites::absorb_successor(Position write) {
    if (!std::exchange(write->has_successor, false)) return;
    const Position later = by_key_.extract(write->keys.front()).mapped();
    list_of(later->state).erase(later->link);
    writes_.erase(later);
    by_key_.emplace(write->keys.front(), write);
}

void PendingWrites::requeue(Position write, bool is_first) {
    absorb_successor(write);
    move(write, State::queued, is_first);
}

void PendingWrites::reject(Position write, Bytes message) {
    rejections_[write->keys.front()] = message;
    write->is_isolated = true;
    if (!write->has_successor) return move(write, State::rejected);
    write->due_us = by_key_.at(write->keys.front())->due_us;
    requeue(write, false);
}

void PendingWrites::retry(Position write) {
    write->is_forced = true;
    write->is_isolated = false;
    write->due_us = 0;
    if (write->state == State::rejected) move(write, State::queued);
}

void PendingWrites::expedite(Position write) {
    if (write->state == State::queued && std::exchange(write->due_us, 0) != 0) move(write, State::queued, true);
}

void PendingWrites::remove(Position write) {
    for (const std::string& key : write->keys) {
        if (!write->has_successor) by_key_.erase(key);
        rejections_.erase(key);
    }
    list_of(write->state).erase(write->link);
    writes_.erase(write);
}

const PendingWrites::Write* PendingWrites::oldest_waiting() const {
    const auto found = std::ranges::find_if(writes_, [](const Write& write) { return write.state != State::running; });
    return found == writes_.end() ? nullptr : &*found;
}

std::size_t PendingWrites::key_count_before(std::uint64_t offset) const {
    std::size_t count = 0;
    for (const Write& write : writes_) {
        if (write.offset >= offset) break;
        if (!write.has_successor || by_key_.at(write.keys.front())->offset >= offset)
            count += static_cast<std::size_t>(std::ranges::distance(write.keys));
    }
    return count;
}

}  // namespace keel::stores
