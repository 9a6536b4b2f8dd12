// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/point_in_time_range.h"

#include <utility>

#include "datatypes/keyspace/keyspace.h"

namespace keel {

namespace {

PointInTimeScan scan_of_visible_slots(const Keyspace& keyspace, Database& db, PointInTimeScan::Visitor& visitor) {
    if (keyspace.hidden_slots() == nullptr) return PointInTimeScan{db, visitor};
    const SlotFilter visible = ~*keyspace.hidden_slots();
    return PointInTimeScan{db, visitor, &visible};
}

}  // namespace

PointInTimeRange::PointInTimeRange(const Keyspace& keyspace, Database& db, Bytes prefix, OrderedWalk walk,
                                   PointInTimeScan::Visitor& visitor)
    : db_(db),
      table_(&db.table()),
      prefix_(prefix),
      horizon_(keyspace.due_keys == DueKeys::show ? kNoDeadline : keyspace.now()),
      walk_(std::move(walk)),
      visitor_(visitor),
      scan_(scan_of_visible_slots(keyspace, db, *this)) {}

const OrderedKeys* PointInTimeRange::usable_index() const {
    const bool was_flushed = &PointInTimeScan::table_of(*scan_.views()) != table_;
    return was_flushed || walk_.is_outrun() ? nullptr : find_ordered_keys(db_, prefix_);
}

bool PointInTimeRange::step() {
    constexpr std::size_t kEntriesPerStep = 128;
    const OrderedKeys* const index = usable_index();
    if (index == nullptr) return scan_.step();
    entries_.clear();
    walk_.collect(*index, kEntriesPerStep, entries_);
    std::erase_if(entries_, [this](const Entry* entry) {
        return entry->due(horizon_) || !scan_.will_visit(EntryTraits::hash(entry));
    });
    visitor_.visit(entries_);
    return !walk_.has_ended();
}

void PointInTimeRange::visit(std::span<const Entry* const> entries) {
    entries_.clear();
    for (const Entry* const entry : entries) {
        if (rest().contains(entry->key()) && !entry->due(horizon_)) entries_.push_back(entry);
    }
    visitor_.visit(entries_);
}

}  // namespace keel
