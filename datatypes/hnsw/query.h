// SPDX-License-Identifier: BSD-3-Clause
//
// Chooses how to find the nearest nodes that match a filter. It traverses the graph, and tests the nodes that it has found.
// If too few match, it tries a wider beam. It scans as soon as that is estimated to be about as fast.
//
// Invariant: without `max_tested`, the result has `count` nodes if that many match, even in a disconnected graph.
#pragma once

#include <cstddef>
#include <string>

#include "datatypes/hnsw/traversal.h"

namespace keel::hnsw {

struct Query {
    std::string point;
    std::size_t count = 0;
    std::size_t width = 0;  // of the beam; at least `count` is used
    bool is_exact = false;
    NodeFilter* filter = nullptr;
    std::size_t max_tested = kMaxNodes;  // the filter sees only so many of the nearest nodes
};

// The graph must not be empty.
Steps find_nearest(const Graph& graph, const Query& query, Neighbors& out);

}  // namespace keel::hnsw
