// SPDX-License-Identifier: BSD-3-Clause
//
// What the components of a cluster node (failure detection, election, voting, manual failover) share.
#pragma once

#include <algorithm>
#include <cstdint>

#include "cluster/epochs.h"
#include "cluster/host.h"
#include "cluster/message.h"
#include "cluster/nodes.h"
#include "conf/settings/cluster.h"

namespace keel::cluster {

enum class Audience : std::uint8_t { all, voting_primaries, shard };

// Implemented by ThisNode.
class Bus {
  public:
    virtual ~Bus() = default;

    // A message whose header describes this node.
    [[nodiscard]] virtual Message new_message(Kind kind) const = 0;
    // Drops the message if there is no established link to the node.
    virtual void send_to(Node& node, const Message& message) = 0;
    virtual void ping(Node& node) = 0;
    // Announces the state of this node without waiting for the next PING.
    virtual void broadcast_pong(Audience audience) = 0;
    // An UPDATE message with the slots and config epoch of `owner`.
    virtual void send_update(Node& to, const Node& owner) = 0;
    // Saves nodes.conf and recomputes the cluster state.
    virtual void config_changed() = 0;
};

struct NodeContext {
    Host& host;
    Bus& bus;
    const keel::Cluster& settings;
    Nodes& nodes;
    Epochs& epochs;

    [[nodiscard]] std::int64_t node_timeout_us() const { return settings.node_timeout_ms * 1000; }
    // How long the votes of one epoch remain valid.
    [[nodiscard]] std::int64_t election_timeout_us() const {
        return std::max<std::int64_t>(2 * node_timeout_us(), 2'000'000);
    }
};

}  // namespace keel::cluster
