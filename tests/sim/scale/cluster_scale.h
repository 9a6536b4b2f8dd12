// SPDX-License-Identifier: BSD-3-Clause
//
// A large cluster in one process, to measure how the bus protocol scales. The nodes run the server's state machine
// (cluster::ThisNode). Unlike in ../cluster_world.h the network is reliable, and a step costs nothing for an idle link.
//
// Half of the nodes are primaries, with one replica each. A message, a connection and a write of nodes.conf take 10 ms.
#pragma once

#include <cstdint>
#include <string>

namespace keel::sim {

struct ScalePlan {
    int nodes = 1000;
    std::int64_t node_timeout_ms = 15'000;
    bool freezes = false;  // failed nodes fall silent; otherwise their connections are reset
};

struct ScalePhase {
    double seconds = 0;            // simulated
    double bytes_per_node = 0;     // sent
    double messages_per_node = 0;  // sent
};

struct ScaleResult {
    ScalePhase formation;  // from the first CLUSTER MEET until all nodes know all roles and slots
    ScalePhase idle;       // for one node timeout
    ScalePhase recovery;   // from the failure of a fifth of the primaries until all others know their successors
    std::string error;
};

[[nodiscard]] ScaleResult run_at_scale(std::uint64_t seed, const ScalePlan& plan);

}  // namespace keel::sim
