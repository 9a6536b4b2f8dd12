// SPDX-License-Identifier: BSD-3-Clause
//
// What is wrong with a cluster, in words.
#pragma once

#include <string>
#include <vector>

#include "tools/cluster_tool/cluster.h"

namespace keel::cluster_tool {

// Unreachable and failed nodes, slots without an owner or in a key-by-key migration, disagreements, broken replication
// links, voters that could not elect a primary, and search definitions and essential settings that differ.
[[nodiscard]] std::vector<std::string> find_problems(const Cluster& cluster);

// How the search definitions of `other` differ from those of `reference`; "" if they do not.
[[nodiscard]] Result<std::string> compare_search_definitions(Peer& reference, Peer& other);

// Nodes with keys that clients cannot access. That is normal while a source deletes the keys that it has migrated.
[[nodiscard]] std::vector<std::string> find_unowned_keys(const Cluster& cluster);

// Layouts that work now, but would not survive the failure of one node or host, and other settings that differ.
[[nodiscard]] std::vector<std::string> find_warnings(const Cluster& cluster);

}  // namespace keel::cluster_tool
