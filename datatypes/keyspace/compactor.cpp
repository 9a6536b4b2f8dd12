// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/compactor.h"

#include "datatypes/encodings/small_heap.h"

namespace keel {

bool Compactor::may_move() const { return !small_heap().shared() && !keyspace_.beside_child(); }

bool Compactor::step(std::int64_t budget_us) {
    if (!running_ || !may_move()) return false;
    const std::int64_t end_us = clock_.steady_us() + budget_us;
    do next_part();
    while (running_ && clock_.steady_us() < end_us);
    return running_;
}

// The next part of a value that is under way, else the next segment.
void Compactor::next_part() {
    Database& db = keyspace_.db(db_);
    if (!rests_.empty()) {
        Rest& rest = rests_.back();
        const Entry* const entry = db.peek(Key{rest.key});  // it may be gone, or another
        rest.cursor = entry == nullptr ? 0 : db.compact_value(*entry, rest.cursor);
        if (rest.cursor == 0) rests_.pop_back();
        return;
    }
    segment_ = db.table().segment_from(segment_);
    if (!db.table().empty() && segment_ != KeyTable::kNoSegment) {
        db.compact(segment_++, [this](const Entry& entry, std::uint64_t cursor) {
            rests_.push_back({std::string{entry.key()}, cursor});
        });
        return;
    }
    segment_ = 0;
    if (++db_ < keyspace_.count()) return;
    running_ = false;
    ++passes_;
}

}  // namespace keel
