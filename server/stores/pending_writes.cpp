// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/pending_writes.h"

#include <algorithm>
#include <utility>

namespace keel::stores {

namespace {

std::unique_ptr<PendingHash> successor_of(PendingHash& earlier) {
    return std::make_unique<PendingHash>(
        PendingHash{.changes = {earlier.is_deleted ? RowChanges::Kind::insert : RowChanges::Kind::update},
                    .earlier = &earlier,
                    .stale_at = earlier.stale_at,
                    .epoch = earlier.epoch,
                    .is_deleted = earlier.is_deleted});
}

void absorb_hash(PendingHash& earlier, const PendingHash& later) {
    earlier.changes.merge(later.changes);
    earlier.stale_at = later.stale_at;
    earlier.epoch = later.epoch;
    earlier.is_deleted = later.is_deleted;
}

}  // namespace

std::optional<PendingWrites::Position> PendingWrites::find(Bytes key) const {
    const Key* const found = find_key(key);
    return found == nullptr ? std::nullopt : std::optional{found->write};
}

void PendingWrites::add_key(Position write, Bytes name) {
    by_key_.insert(&write->keys.emplace_front(Key{std::string{name}, write}), hash_bytes(name));
}

PendingWrites::Position PendingWrites::add(Bytes key, std::uint64_t offset, std::int64_t now_us, std::int64_t due_us) {
    const Key* const found = find_key(key);
    if (found != nullptr) {
        const Position earlier = found->write;
        KEEL_CHECK(!earlier->commit);
        if (earlier->state == State::rejected) {
            earlier->due_us = due_us;
            move(earlier, State::queued);
        }
        earlier->is_repeat = false;
        if (earlier->state == State::queued) return earlier;
        earlier->has_successor = true;
        by_key_.erase(key, hash_bytes(key));
    }
    KEEL_CHECK(offset == 0 || writes_.empty() || writes_.back().offset <= offset);
    const auto write = writes_.insert(offset == 0 ? writes_.begin() : writes_.end(), Write{offset, now_us, due_us});
    std::list<Position>& queued = list_of(State::queued);
    write->link = queued.insert(queued.end(), write);
    add_key(write, key);
    if (found != nullptr && found->hash) write->keys.front().hash = successor_of(*found->hash);
    return write;
}

void PendingWrites::join(Position write, Bytes key) {
    const std::optional<Position> existing = find(key);
    KEEL_CHECK(write->state == State::queued && existing.value_or(write) == write);
    if (!existing) add_key(write, key);
}

void PendingWrites::move(Position write, State state, bool is_first) {
    std::list<Position>& to = list_of(state);
    to.splice(is_first ? to.begin() : to.end(), list_of(std::exchange(write->state, state)), write->link);
}

void PendingWrites::start(Position write) {
    KEEL_CHECK((write->state == State::queued || write->state == State::rejected) && !write->has_successor);
    write->is_invalidated = write->keeps_place = false;
    move(write, State::running);
}

void PendingWrites::commit(Position write) {
    rejections_.erase(write->keys.front().name);
    move(write, State::saved);
}

// The earlier write stays, because it has the lower offset.
void PendingWrites::absorb_successor(Position write) {
    if (!std::exchange(write->has_successor, false)) return;
    Key& key = write->keys.front();
    const Position later = by_key_.erase(key.name, hash_bytes(key.name))->write;
    if (key.hash) absorb_hash(*key.hash, *later->keys.front().hash);
    key.first_in_journal = std::min(key.first_in_journal, later->keys.front().first_in_journal);
    list_of(later->state).erase(later->link);
    writes_.erase(later);
    by_key_.insert(&key, hash_bytes(key.name));
}

void PendingWrites::requeue(Position write, bool is_first) {
    absorb_successor(write);
    write->keeps_place = is_first;
    move(write, State::queued, is_first);
}

void PendingWrites::reject(Position write, Bytes message) {
    rejections_[write->keys.front().name] = message;
    reject_again(write);
}

void PendingWrites::reject_again(Position write) {
    write->is_isolated = true;
    write->is_repeat = false;
    if (!write->has_successor) return move(write, State::rejected);
    write->due_us = find_key(write->keys.front().name)->write->due_us;
    requeue(write, false);
}

void PendingWrites::retry(Position write) {
    write->is_forced = true;
    write->is_isolated = write->is_repeat = false;
    write->due_us = 0;
    if (write->state == State::rejected) move(write, State::queued);
}

void PendingWrites::expedite(Position write) {
    if (write->state != State::queued || std::exchange(write->due_us, 0) == 0 || write->keeps_place) return;
    std::list<Position>& queued = list_of(State::queued);
    const auto first_free = std::ranges::find_if(queued, [](Position other) { return !other->keeps_place; });
    queued.splice(first_free, queued, write->link);
}

void PendingWrites::remove(Position write) {
    for (const Key& key : write->keys) {
        if (!write->has_successor) by_key_.erase(key.name, hash_bytes(key.name));
        if (write->state != State::saved) rejections_.erase(key.name);
    }
    list_of(write->state).erase(write->link);
    writes_.erase(write);
}

const PendingWrites::Write* PendingWrites::oldest_waiting() const {
    const auto found = std::ranges::find_if(
        writes_, [](const Write& write) { return write.state != State::running && write.state != State::saved; });
    return found == writes_.end() ? nullptr : &*found;
}

std::size_t PendingWrites::key_count_before(std::uint64_t offset) const {
    std::size_t count = 0;
    for (const Write& write : writes_) {
        if (write.offset >= offset) break;
        if (write.state == State::saved) continue;
        if (!write.has_successor || find_key(write.keys.front().name)->write->offset >= offset)
            count += static_cast<std::size_t>(std::ranges::distance(write.keys));
    }
    return count;
}

}  // namespace keel::stores
