// SPDX-License-Identifier: BSD-3-Clause
//
// The two ways to find the nodes nearest to a point: along the links of a layer, and by a scan of all nodes. Both only read
// the graph, and may run on a worker. Their arguments must outlive the steps.
#pragma once

#include <cstddef>
#include <vector>

#include "datatypes/core/steps.h"
#include "datatypes/hnsw/graph.h"

namespace keel::hnsw {

// The estimated time of one step.
inline constexpr std::size_t kStepNs = 10'000;

// Nearest first.
using Neighbors = std::vector<Neighbor>;

class NodeFilter {
  public:
    // Tests the nodes from `first` on, for about one step, and appends those that match. Returns where it has stopped:
    // after `first`, and at `end` at the latest.
    virtual NodeId select(NodeId first, NodeId end, std::vector<NodeId>& matches) = 0;
    // The estimated time of the tests so far.
    [[nodiscard]] virtual std::size_t spent_ns() const = 0;

  protected:
    ~NodeFilter() = default;
};

// A start for a traversal of `layer` with this width, found on the layers above it. The graph must not be empty.
[[nodiscard]] Neighbor descend(const Graph& graph, const char* point, unsigned layer, std::size_t width);

// A beam search. It finds fewer than `width` nodes only if no more are reachable from `start`. Nodes and links
// may be added between its steps.
Steps traverse(const Graph& graph, const char* point, unsigned layer, Neighbor start, std::size_t width,
               Neighbors& out);
[[nodiscard]] std::size_t estimate_traversal_ns(const Graph& graph, std::size_t width);

// Exact. `filter` may be null.
Steps scan(const Graph& graph, const char* point, NodeFilter* filter, std::size_t count, Neighbors& out);

}  // namespace keel::hnsw
