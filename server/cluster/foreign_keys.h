// SPDX-License-Identifier: BSD-3-Clause
//
// Counts and logs the keys that a primary has in slots of other shards. They are never deleted automatically
// (cluster/key_retention.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "cluster/this_node.h"

namespace keel {

struct ClusterDependencies;

class ForeignKeys {
  public:
    ForeignKeys(const ClusterDependencies& deps, const cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    // Scans the slots once per second.
    void tick(std::int64_t now_us);
    // As of the last scan.
    [[nodiscard]] std::size_t count() const { return count_; }

  private:
    const ClusterDependencies& deps_;
    const cluster::ThisNode& rules_;
    std::int64_t scanned_us_ = 0;
    std::size_t count_ = 0;
    cluster::SlotSet slots_;  // that had such keys
};

}  // namespace keel
