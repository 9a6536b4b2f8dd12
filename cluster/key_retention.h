// SPDX-License-Identifier: BSD-3-Clause
//
// Decides when a cluster node may discard keys without a command.
//
// Another node's claim to a slot does not prove that it has the slot's keys: the claim may be stale, or a migration may have
// been abandoned or completed too early. So keys in a slot that this shard does not own are never deleted. They are reported,
// and the operator moves or deletes them.
//
// Becoming a replica also discards all keys. When this shard loses its last slot, this node therefore replicates from the new
// owner only if that is in the same shard, and so continues the same replication history, or if this node has no keys:
//
//     idle ─ the last slot is lost ─> waiting ─ this shard has a new primary, or no key is left ─> replicate; idle
//                                        `─ this shard gets a slot, or this node another primary ─> idle
//
// A shard can split: a partitioned primary completes an import, and a replica that does not know of it takes the other slots.
// Both stay primaries, and their histories diverge. So the one with the lower config epoch takes a new shard id, or it would
// later mistake the other for its successor.
#pragma once

#include <cstdint>
#include <string>

#include "cluster/node_context.h"

namespace keel::cluster {

// Whether keys of this slot are out of reach for clients: another shard owns it, and this one is not importing it.
[[nodiscard]] bool is_unowned(const Nodes& nodes, unsigned slot);

class KeyRetention {
  public:
    explicit KeyRetention(const NodeContext& context) : cx_(context) {}

    // The last slot of this shard now belongs to `owner`. True: this node becomes its replica now.
    [[nodiscard]] bool on_last_slot_lost(const Node& owner);
    // A node of this shard has taken some of its slots. This node follows it once the others are gone too.
    void on_partly_replaced(const Node& successor);
    // A silent primary is empty, but its replicas may have imported other slots, and would follow it out of the shard.
    void set_silent(bool is_silent) { is_silent_ = is_silent; }
    // The node to replicate from, once that has become safe.
    [[nodiscard]] Node* poll();
    // Whether another primary of this shard has slots and a greater config epoch.
    [[nodiscard]] bool has_successor() const;
    // The other primary of a split shard, once this node must take a new shard id. `is_up`: the cluster state is ok here.
    [[nodiscard]] const Node* poll_split(bool is_up, std::int64_t now);
    void leave_shard(const Node& other, const std::string& new_shard);

  private:
    [[nodiscard]] bool may_replicate_from(const Node& owner) const;

    const NodeContext& cx_;
    std::string owner_;          // node id; empty: idle
    std::string leader_;         // the primary of this shard when it lost the slot
    std::int64_t split_us_ = 0;  // since when this node has slots although it has a successor
    bool is_silent_ = false;
};

}  // namespace keel::cluster
