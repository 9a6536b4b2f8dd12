// SPDX-License-Identifier: BSD-3-Clause
//
// Inputs for the tests of the planner.
#pragma once

#include <catch2/catch.hpp>
#include <random>

#include "tools/cluster_tool/planner.h"

namespace keel::cluster_tool {

// Nodes with the IDs "0", "1", ..., of which the first `owners` have equal ranges. Each slot has the load 1.
inline PlanInput uniform_cluster(std::size_t nodes, std::size_t owners) {
    PlanInput input;
    const std::vector<client::Slots> shares = client::divide(~client::Slots{}, owners);
    for (std::size_t i = 0; i < nodes; ++i)
        input.nodes.push_back({std::to_string(i), i < owners ? shares[i] : client::Slots{}});
    input.slot_load.assign(client::kSlots, 1);
    return input;
}

inline void scale_load(PlanInput& input, const client::Slots& slots, double factor) {
    for (const unsigned slot : client::slots_in(slots)) input.slot_load[slot] *= factor;
}

inline double node_load(const PlanInput& input, std::size_t node) {
    double load = 0;
    for (const unsigned slot : client::slots_in(input.nodes[node].slots)) load += input.slot_load[slot];
    return load;
}

// Also checks that each slot moves at most once, and from its owner.
inline void carry_out(PlanInput& input, const std::vector<Move>& moves) {
    client::Slots moved;
    for (const Move& move : moves) {
        client::Slots& source = input.nodes.at(std::stoul(move.source)).slots;
        REQUIRE((move.slots & (moved | ~source)).none());
        moved |= move.slots;
        source &= ~move.slots;
        input.nodes.at(std::stoul(move.target)).slots |= move.slots;
    }
}

// A sample in which each node's load is off by up to `per_node`, and each slot's by up to `per_slot` more.
inline PlanInput with_noise(PlanInput input, double per_node, double per_slot, std::mt19937& random) {
    std::uniform_real_distribution<double> noise{-1, 1};
    for (const PlanNode& node : input.nodes) scale_load(input, node.slots, 1 + per_node * noise(random));
    for (double& load : input.slot_load) load *= 1 + per_slot * noise(random);
    return input;
}

}  // namespace keel::cluster_tool
