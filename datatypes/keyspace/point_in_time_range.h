// SPDX-License-Identifier: BSD-3-Clause
//
// Visits every key that clients could see in a range of an ordered namespace at one moment exactly once, while the database
// changes.
//
// An OrderedWalk advances through the index. A PointInTimeScan serves only as the hook: it visits a group of keys before one
// of them changes, and the walk then skips that group. If the index is lost (a flush, a change of the namespace) or the walk
// is outrun, that scan finds the remaining keys in the whole table.
//
// Invariant: every key of the moment that has not been visited is in rest().
#pragma once

#include <span>
#include <string>
#include <vector>

#include "datatypes/keyspace/ordered_walk.h"
#include "datatypes/keyspace/point_in_time_scan.h"

namespace keel {

class Keyspace;

class PointInTimeRange final : private PointInTimeScan::Visitor {
  public:
    // The moment is now. All keys of the walk's range have the prefix. The visitor gets them in no particular order.
    PointInTimeRange(const Keyspace& keyspace, Database& db, Bytes prefix, OrderedWalk walk,
                     PointInTimeScan::Visitor& visitor);

    // Looks at about 100 keys. Returns false if all have been visited.
    bool step();
    [[nodiscard]] const KeyInterval& rest() const { return walk_.rest(); }

  private:
    void visit(std::span<const Entry* const> entries) override;
    [[nodiscard]] const OrderedKeys* usable_index() const;

    const Database& db_;
    const KeyTable* const table_;  // the scan has another one after a flush
    const std::string prefix_;
    const UnixMs horizon_;
    OrderedWalk walk_;
    PointInTimeScan::Visitor& visitor_;
    std::vector<const Entry*> entries_;
    PointInTimeScan scan_;
};

}  // namespace keel
