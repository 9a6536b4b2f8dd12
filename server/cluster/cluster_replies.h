// SPDX-License-Identifier: BSD-3-Clause
//
// What clients are shown of the cluster.
#pragma once

#include <string>
#include <vector>

namespace keel {

namespace cluster {
struct Node;
}

class ClusterNode;
class Reply;
class Session;

// CLUSTER SLOTS: [first slot, last slot, [host, port, id, more], ...] for each range, the primary first.
void reply_slots(ClusterNode& node, const Session& session, Reply& reply);
// CLUSTER SHARDS
void reply_shards(ClusterNode& node, const Session& session, Reply& reply);
// CLUSTER LINKS
void reply_links(ClusterNode& node, Reply& reply);
// CLUSTER NODES
[[nodiscard]] std::string nodes_text(ClusterNode& node, const Session& session);
// CLUSTER REPLICAS: the lines of a primary's replicas.
[[nodiscard]] std::vector<std::string> replica_lines(ClusterNode& node, const cluster::Node& primary,
                                                     const Session& session);

}  // namespace keel
