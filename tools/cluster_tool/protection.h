// SPDX-License-Identifier: BSD-3-Clause
//
// Compares the settings of nodes, by the profiles in their INFO (protocol/base/setting_profile.h). Of a server without
// a profile, only the AOF and the number of voters are known.
#pragma once

#include <string>
#include <vector>

#include "tools/cluster_tool/cluster.h"

namespace keel::cluster_tool {

// A primary, followed by its reachable replicas.
using ShardPeers = std::vector<Peer*>;
[[nodiscard]] ShardPeers shard_peers(const Cluster& cluster, const Member& primary);

// Fails if the target's settings would corrupt the source's keys or, without `allows_weaker`, protect them less. A weaker
// replica counts only if it leaves the target with fewer nodes that have the source's setting than the source has.
[[nodiscard]] Status check_target_settings(const ShardPeers& source, const ShardPeers& target, bool allows_weaker);

// The same for members. If the source has an online replica, it also waits for one of the target's replicas.
[[nodiscard]] Status check_protection(const Cluster& cluster, const Move& move, bool allows_weaker);

// Prints a warning for each target that has no replica at all, unlike its source.
void warn_of_unreplicated_targets(const Cluster& cluster, const std::vector<Move>& moves);

enum class Severity { warning, problem };

// Compares each replica with its primary, and the primaries with each other. An essential difference is a problem.
[[nodiscard]] std::vector<std::string> find_mismatches(const Cluster& cluster, Severity severity);

}  // namespace keel::cluster_tool
