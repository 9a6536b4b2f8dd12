// SPDX-License-Identifier: BSD-3-Clause
//
// Decides when this node pings which node, and which nodes a heartbeat gossips about. T is `cluster-node-timeout`.
//
//     nodes        within a shard   between primaries with slots   all other pairs
//     up to 16     both, T/4        both, T/4                      both, T/4
//     up to 100    both, T/4        in turn, T/5                   in turn, T/2
//     more         both, T/2        in turn, 2T/5                  in turn, T/2
//
// "Both": each node pings the other at that interval. "In turn": a PING shows that its sender is alive as well as a PONG
// does, so the pair has one exchange per interval, and the two nodes alternate. Only the reports of primaries with slots
// lead to FAIL, so only their interval adds to the time of a failover.
//
// Invariants:
//   1. A node that falls silent is pinged within one interval. Unlike in Redis, gossip about it never postpones that.
//   2. The outbound link to each node is used within two intervals, whatever that node sends.
//   3. A heartbeat names all nodes with the PFAIL flag, up to 400, and at most 100 others.
//   4. Beyond 16 nodes, a heartbeat to a node with another node table names a node that was added within T, if there is one.
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/node_context.h"
#include "protocol/base/random.h"

namespace keel::cluster {

class Heartbeats {
  public:
    Heartbeats(const NodeContext& context, Random& random) : cx_(context), random_(random) {}

    // That within a shard.
    [[nodiscard]] std::int64_t interval_us() const;
    [[nodiscard]] bool is_due(const Node& node, std::int64_t now) const;
    // At each tick: a node to ping ahead of its time, so that gossip spreads when T is long. Null: none.
    [[nodiscard]] Node* pick_extra(std::int64_t now);
    void on_ping_sent(std::int64_t now);

    // `to`: null for an unknown node.
    [[nodiscard]] std::vector<const Node*> pick_gossip(const Node* to, std::int64_t now);

  private:
    [[nodiscard]] bool is_small_cluster() const;
    [[nodiscard]] bool is_extra_due(std::int64_t now);
    [[nodiscard]] std::size_t healthy_gossip_count(const Node* to) const;

    const NodeContext& cx_;
    Random& random_;
    std::int64_t extra_ping_us_ = 0;
    std::uint64_t id_digest_ = 0;
    std::int64_t ids_changed_us_ = 0;
};

}  // namespace keel::cluster
