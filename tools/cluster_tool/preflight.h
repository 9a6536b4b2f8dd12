// SPDX-License-Identifier: BSD-3-Clause
//
// The checks before slots move. They change nothing.
#pragma once

#include <vector>

#include "tools/cluster_tool/cluster.h"
#include "tools/cluster_tool/load.h"

namespace keel::cluster_tool {

// All nodes must be reachable, except those without slots that the cluster has marked as failed. Every slot must have
// an owner, and none may be open in a key-by-key migration.
[[nodiscard]] Status check_cluster(const Cluster& cluster);

// Waits for running migrations, such as that of a killed run, and until the nodes agree. Includes check_cluster.
[[nodiscard]] Status wait_until_settled(Cluster& cluster);

[[nodiscard]] Status check_migration_support(Peer& peer);

// Whether the node can take this much more data in memory or in its tier, without eviction or OOM errors.
[[nodiscard]] Status check_free_memory(Peer& peer, double incoming_bytes);

// Checks all sources and targets, and waits until the targets can serve slots.
[[nodiscard]] Status check_moves(Cluster& cluster, const std::vector<Move>& moves, const Load& load,
                                 bool allows_weaker);

}  // namespace keel::cluster_tool
