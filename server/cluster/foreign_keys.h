// SPDX-License-Identifier: BSD-3-Clause
//
// Keys of slots that belong to another shard: left by a move, or by a node that was away. They are removed in the background,
// some time after the slot's owner is known, so that they are still here if that changes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>

#include "cluster/this_node.h"

namespace keel {

struct ClusterDependencies;

class ForeignKeys {
  public:
    ForeignKeys(const ClusterDependencies& deps, const cluster::ThisNode& rules) : deps_(deps), rules_(rules) {}

    // Several times a second: looks which slots have such keys.
    void look(std::int64_t now_us);
    // Removes some.
    void work();

  private:
    [[nodiscard]] bool is_foreign(unsigned slot) const;

    const ClusterDependencies& deps_;
    const cluster::ThisNode& rules_;
    std::int64_t looked_us_ = 0;
    std::map<unsigned, std::int64_t> since_us_;  // slots with such keys
    std::deque<unsigned> doomed_;
};

}  // namespace keel
