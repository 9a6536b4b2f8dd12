// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/traversal.h"

#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <functional>
#include <numeric>

#include "datatypes/core/sort_in_steps.h"

namespace keel::hnsw {

namespace {

// A bitmap, unless clearing it would take longer than hashing the visited nodes.
class VisitedNodes {
  public:
    VisitedNodes(std::size_t nodes, std::size_t width) {
        constexpr std::size_t kMaxBitsPerWidth = 16384;
        if (nodes <= kMaxBitsPerWidth * width)
            bits_.resize(nodes / 64 + 1);
        else
            hashed_.reserve(16 * width);
    }

    void cover(std::size_t nodes) {
        if (!bits_.empty()) bits_.resize(nodes / 64 + 1);
    }

    // Marks the nodes, and returns those that were unmarked.
    std::span<const NodeId> visit(std::span<const NodeId> nodes, NodeId* space) {
        NodeId* end = space;
        if (bits_.empty())
            return {space, std::ranges::copy_if(nodes, space, [this](NodeId node) {
                               return hashed_.insert(node).second;
                           }).out};
        // The tests come before all stores, so that the processor runs them in parallel.
        for (std::size_t at = 0; at < nodes.size(); at += 64) {
            std::uint64_t unmarked = 0;
            for (std::size_t i = std::min(at + 64, nodes.size()); i-- > at;)
                unmarked = 2 * unmarked + (~bits_[nodes[i] / 64] >> nodes[i] % 64 & 1);
            for (; unmarked != 0; unmarked &= unmarked - 1) {
                const NodeId node = nodes[at + static_cast<unsigned>(std::countr_zero(unmarked))];
                bits_[node / 64] |= std::uint64_t{1} << node % 64;
                *end++ = node;
            }
        }
        return {space, end};
    }

  private:
    std::vector<std::uint64_t> bits_;
    boost::unordered_flat_set<NodeId> hashed_;
};

// The beam is one sorted array. At the usual widths, moving its tail is faster than maintaining two heaps.
class BeamSearch {
  public:
    BeamSearch(const Graph& graph, const char* point, unsigned layer, std::size_t width, Neighbors& beam)
        : graph_(graph),
          point_(point),
          layer_(layer),
          width_(width),
          beam_(beam),
          visited_(graph.size(), width),
          unvisited_(graph.max_links(layer)),
          measured_(graph.max_links(layer)) {}

    void start_at(Neighbor start) {
        const NodeId node = start.node();
        visited_.visit({&node, 1}, unvisited_.data());
        beam_.reserve(width_);
        beam_.assign(1, Neighbor{node, start.distance()});
    }

    // Returns false if every node of the beam has been expanded.
    bool step() {
        visited_.cover(graph_.size());
        const std::size_t node_ns = graph_.space().distance_ns() + width_ / 32;
        for (std::size_t spent_ns = 0; spent_ns < kStepNs && next_ < beam_.size();)
            spent_ns += (1 + expand_next()) * node_ns;
        return next_ < beam_.size();
    }

  private:
    // Returns how many distances it has computed.
    std::size_t expand_next() {
        const NodeId node = beam_[next_].node();
        beam_[next_].set_expanded();
        while (next_ < beam_.size() && beam_[next_].is_expanded()) ++next_;
        if (next_ < beam_.size()) graph_.prefetch_links(beam_[next_].node());
        const std::span<const NodeId> nodes = visited_.visit(graph_.links(node, layer_), unvisited_.data());
        graph_.measure(point_, nodes, measured_.data());
        for (const Neighbor found : std::span{measured_}.first(nodes.size())) offer(found);
        return nodes.size();
    }

    void offer(Neighbor found) {
        const bool is_full = beam_.size() == width_;
        if (is_full && found.distance() >= beam_.back().distance()) return;
        const std::size_t at = position_of(found);
        if (!is_full) beam_.emplace_back();
        std::copy_backward(beam_.data() + at, &beam_.back(), beam_.data() + beam_.size());
        beam_[at] = found;
        if (at > next_) return;
        next_ = at;
        graph_.prefetch_links(found.node());
    }

    // A binary search without unpredictable branches.
    [[nodiscard]] std::size_t position_of(Neighbor found) const {
        std::size_t low = 0;
        for (std::size_t length = beam_.size(); length > 1; length -= length / 2)
            low = beam_[low + length / 2] < found ? low + length / 2 : low;
        return low + (beam_[low] < found ? 1 : 0);
    }

    const Graph& graph_;
    const char* const point_;
    const unsigned layer_;
    const std::size_t width_;
    Neighbors& beam_;
    std::size_t next_ = 0;  // the nearest node that has not been expanded
    VisitedNodes visited_;
    std::vector<NodeId> unvisited_;
    Neighbors measured_;
};

// `heap` has the farthest of the `count` nearest on top.
void keep_nearest(Neighbors& heap, std::size_t count, std::span<const Neighbor> offered) {
    for (const Neighbor found : offered) {
        if (heap.size() == count) {
            if (!(found < heap.front())) continue;
            std::pop_heap(heap.begin(), heap.end());
            heap.pop_back();
        }
        heap.push_back(found);
        std::push_heap(heap.begin(), heap.end());
    }
}

NodeId select_all(NodeId first, NodeId end, std::vector<NodeId>& nodes) {
    nodes.resize(end - first);
    std::iota(nodes.begin(), nodes.end(), first);
    return end;
}

}  // namespace

// A greedy descent often ends in the wrong one of many similarly distant clusters. So the small layers get a narrow beam.
Neighbor descend(const Graph& graph, const char* point, unsigned layer, std::size_t width) {
    constexpr std::size_t kMaxUpperWidth = 16;
    const std::size_t upper_width = std::min(width / 8, kMaxUpperWidth);
    Neighbor nearest{graph.entry(), graph.space().distance(point, graph.point(graph.entry()))};
    Neighbors measured;
    unsigned above = graph.level(graph.entry());
    for (; upper_width > 1 && above > std::max(layer, 1U); --above) {
        traverse(graph, point, above, nearest, upper_width, measured).finish();
        nearest = measured.front();
    }
    while (above > layer) {
        const std::span<const NodeId> links = graph.links(nearest.node(), above);
        measured.resize(links.size());
        graph.measure(point, links, measured.data());
        const auto best = std::min_element(measured.begin(), measured.end());
        if (best != measured.end() && best->distance() < nearest.distance())
            nearest = *best;
        else
            --above;
    }
    return nearest;
}

Steps traverse(const Graph& graph, const char* point, unsigned layer, Neighbor start, std::size_t width,
               Neighbors& out) {
    BeamSearch search{graph, point, layer, width, out};
    search.start_at(start);
    while (search.step()) co_await kEndOfStep;
}

// In a graph that exceeds the caches, more of the links lead to unvisited nodes, and each point takes longer to load.
std::size_t estimate_traversal_ns(const Graph& graph, std::size_t width) {
    constexpr std::size_t kCachedBytes = std::size_t{64} << 20;
    const std::size_t distances = std::min<std::size_t>((width + 16) * graph.m() / 2, graph.size());
    return distances * (graph.space().distance_ns() * (graph.memory() > kCachedBytes ? 4 : 1) + 16) + width * width / 8;
}

Steps scan(const Graph& graph, const char* point, NodeFilter* filter, std::size_t count, Neighbors& out) {
    constexpr NodeId kSelectedAtOnce = 4096;
    const std::size_t per_step = std::min<std::size_t>(graph.size(), 1 + kStepNs / graph.space().distance_ns());
    std::vector<NodeId> nodes;
    Neighbors measured(per_step);
    out.clear();
    out.reserve(count);
    for (NodeId next = 0; next < graph.size(); nodes.clear()) {
        const NodeId end = std::min(graph.size(), next + kSelectedAtOnce);
        next = filter != nullptr ? filter->select(next, end, nodes) : select_all(next, end, nodes);
        for (std::size_t at = 0; at < nodes.size(); at += per_step) {
            if (at > 0) co_await kEndOfStep;
            const std::size_t length = std::min(per_step, nodes.size() - at);
            graph.measure(point, std::span{nodes}.subspan(at, length), measured.data());
            keep_nearest(out, count, std::span{measured}.first(length));
        }
        if (next < graph.size()) co_await kEndOfStep;
    }
    KEEL_AWAIT(sort_in_steps(std::span{out}, 0, out.size(), std::less<>{}));
}

}  // namespace keel::hnsw
