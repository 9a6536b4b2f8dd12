// SPDX-License-Identifier: BSD-3-Clause
//
// Chooses the roles in a new cluster, so that the failure of one host takes as few primaries as possible, and no whole
// shard. The result depends only on the arguments, so a repeated `create` continues with the same roles.
#pragma once

#include <string>
#include <vector>

namespace keel::cluster_tool {

// Indexes of nodes. The first is the primary.
using Shard = std::vector<std::size_t>;

// `hosts` has the host of each node. Its size is a multiple of `replicas` + 1.
[[nodiscard]] std::vector<Shard> lay_out_shards(const std::vector<std::string>& hosts, std::size_t replicas);

}  // namespace keel::cluster_tool
