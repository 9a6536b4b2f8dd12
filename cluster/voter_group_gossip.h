// SPDX-License-Identifier: BSD-3-Clause
//
// Spreads which voter group each primary is in. If the primary fails, the others vote only for members of that group
// (shard_copy.h), so that the voters of a group that an operator has given up cannot erase the writes of the new one.
//
// A node counts the changes of its own group, and its own announcement always applies. A replica also passes on what it
// knows of its primary, and the higher version wins. That informs the nodes that were partitioned or down during the
// change. nodes.conf has the groups of the primaries and of the local node.
//
// A primary that serves is in contact with a majority of the primaries. So every majority that could replace it
// includes a node that knows its group. Clusters without voters send and save nothing.
#pragma once

#include "cluster/node_context.h"

namespace keel::cluster {

// Records a change of this node's group. A primary announces it at once, because it may fail before its next heartbeat.
void poll_own_voter_group(const NodeContext& cx);
void add_voter_groups(const Node& self, Message& heartbeat);
void handle_voter_groups(const NodeContext& cx, Node& sender, const Message& message);

}  // namespace keel::cluster
