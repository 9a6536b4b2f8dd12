// SPDX-License-Identifier: BSD-3-Clause
//
// The planner: which slots to move so that each primary has its share of the load. A pure function.
//
// A node's share is the total load times its weight, divided by the sum of the weights. The cluster is balanced if each
// node is within the tolerance of its share. An unbalanced cluster is moved to the shares themselves, not to the edge
// of the tolerance, so that noise does not trigger the next plan.
//
//   1. Heavy slots are placed one by one, heaviest first. Each stays on its node if it fits.
//   2. The light slots even out the rest. They move in runs, which keeps the slot map short.
//
// Invariants:
//   1. A slot moves at most once, and there is at most one move for each pair of nodes.
//   2. A node of weight 0 ends without slots.
//   3. Otherwise there are no moves if the cluster is balanced, or if they would make little difference.
//
// Not here: measuring (load.h), and when to plan again (watch_policy.h).
#pragma once

#include <string>
#include <vector>

#include "tools/client/slots.h"

namespace keel::cluster_tool {

struct PlanNode {
    std::string id;
    client::Slots slots;
    double weight = 1;
    bool may_give = true;
    bool may_receive = true;

    bool operator==(const PlanNode&) const = default;
};

// Each slot belongs to exactly one node, and at least one node with a positive weight may receive slots.
struct PlanInput {
    std::vector<PlanNode> nodes;
    std::vector<double> slot_load = std::vector<double>(client::kSlots);   // in any unit
    std::vector<double> slot_bytes = std::vector<double>(client::kSlots);  // the cost of moving a slot
    double tolerance = 0.1;
};

struct Move {
    std::string source;
    std::string target;
    client::Slots slots;
};

struct Plan {
    std::vector<Move> moves;
    // For each node of the input.
    std::vector<double> share;
    std::vector<double> load_before;
    std::vector<double> load_after;
    bool is_balanced = false;  // after the moves
    // If it is not: the slots that exceed any node's share on their own, or else the heaviest slot of the busiest node.
    std::vector<unsigned> obstacles;
};

[[nodiscard]] Plan make_plan(const PlanInput& input);

}  // namespace keel::cluster_tool
