// SPDX-License-Identifier: BSD-3-Clause
//
// Which links a node gets. The search for its neighbors only reads the graph, and can run in steps. Linking them is quick.
//
//     Placement placement{point, level, width};
//     find_neighbors(graph, placement).finish();
//     attach(graph, graph.add(placement.point.data(), level), placement);
//
// Links are reciprocal, so a node without free links cannot simply drop its worst one: the other end may depend on it.
//
// Invariants:
//   1. attach() disconnects nothing. It drops a link only if a path of two links remains in its place.
//   2. detach() keeps a layer connected, unless neighbors are full and lie on no short cycle.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "datatypes/hnsw/traversal.h"

namespace keel::hnsw {

// A wider search finds no better neighbors.
inline constexpr std::size_t kMaxPlacementWidth = 8192;

struct Placement {
    struct Layer {
        Neighbors candidates;      // in order of preference
        std::size_t selected = 0;  // the others are used only if too few links result
    };

    std::string point;
    unsigned level = 0;
    std::size_t width = 0;
    std::optional<NodeId> node{};  // if it exists already
    std::vector<Layer> layers{};
};

// Sets `placement.layers`. They are valid until a node is removed.
Steps find_neighbors(const Graph& graph, Placement& placement);
void attach(Graph& graph, NodeId node, const Placement& placement);
// Removes all links of the node, and links its neighbors with each other instead.
void detach(Graph& graph, NodeId node);

}  // namespace keel::hnsw
