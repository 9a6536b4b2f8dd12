// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/linking.h"

#include <algorithm>
#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <numeric>
#include <tuple>

namespace keel::hnsw {

namespace {

// ---- Selection

// As in Vamana. The additional links keep clusters reachable with a narrow beam.
constexpr float kCoverMargin = 1.15F;

// A candidate adds no new direction if it is clearly nearer to a selected node than to the new one, or is a copy of both.
bool is_covered(const Graph& graph, Neighbor candidate, std::span<const Neighbor> selected) {
    return std::ranges::any_of(selected, [&](Neighbor other) {
        const float between = graph.distance(candidate.node(), other.node());
        return kCoverMargin * between < candidate.distance() ||
               (between == candidate.distance() && between == other.distance());
    });
}

Steps select_diverse(const Graph& graph, Placement::Layer& layer) {
    Neighbor* const first = layer.candidates.data();
    std::size_t spent_ns = 0;
    for (std::size_t i = 0; i < layer.candidates.size() && layer.selected < graph.m(); ++i) {
        if (!is_covered(graph, first[i], {first, layer.selected}))
            std::rotate(first + layer.selected++, first + i, first + i + 1);
        spent_ns += layer.selected * graph.space().distance_ns() / 2;
        if (spent_ns < kStepNs) continue;
        spent_ns = 0;
        co_await kEndOfStep;
    }
}

// ---- Changes of one layer

class LayerEditor {
  public:
    LayerEditor(Graph& graph, unsigned layer)
        : graph_(graph), layer_(layer), min_links_((3 * graph.max_links(layer) + 7) / 8) {}

    void attach(NodeId node, const Placement::Layer& found) {
        for (std::size_t i = 0; i < found.candidates.size() && has_free_link(node); ++i) {
            const bool is_selected = i < found.selected;
            if (!is_selected && degree(node) >= min_links_) return;
            const Neighbor candidate = found.candidates[i];
            if (graph_.has_link(node, candidate.node(), layer_)) continue;
            if (has_free_link(candidate.node()))
                graph_.link(node, candidate.node(), layer_);
            else if (is_selected || i < min_links_)
                link_to_full_node(node, candidate);
        }
    }

    void detach(NodeId node) {
        const Neighbors former = sorted_links(node);
        for (const Neighbor neighbor : former) graph_.unlink(node, neighbor.node(), layer_);
        // The groups overlap by one node, which connects them.
        for (std::size_t at = 0; at + 1 < former.size(); at += kGroupSize - 1)
            reconnect(std::span{former}.subspan(at, std::min(kGroupSize, former.size() - at)));
    }

  private:
    // Bounds the pairs that are compared when M is large.
    static constexpr std::size_t kGroupSize = 32;

    struct Pair {
        float distance;  // negative if they are linked
        std::uint8_t a;
        std::uint8_t b;
    };

    [[nodiscard]] std::size_t degree(NodeId node) const { return graph_.links(node, layer_).size(); }
    [[nodiscard]] bool has_free_link(NodeId node) const { return graph_.free_links(node, layer_) > 0; }

    [[nodiscard]] Neighbors sorted_links(NodeId node) const {
        Neighbors sorted(degree(node));
        graph_.measure(graph_.point(node), graph_.links(node, layer_), sorted.data());
        std::sort(sorted.begin(), sorted.end());
        return sorted;
    }

    // Drops the longest link whose other end has enough links, and is also reached through a nearer neighbor.
    bool drop_redundant_link(NodeId node, const Neighbors& sorted) {
        for (std::size_t i = sorted.size(); i-- > 1;) {
            const NodeId far = sorted[i].node();
            const auto leads_there = [&](Neighbor via) {
                return graph_.has_link(far, via.node(), layer_) &&
                       graph_.distance(far, via.node()) <= sorted[i].distance();
            };
            if (degree(far) <= min_links_ || std::ranges::none_of(std::span{sorted}.first(i), leads_there)) continue;
            graph_.unlink(node, far, layer_);
            return true;
        }
        return false;
    }

    void link_to_full_node(NodeId node, Neighbor candidate) {
        const NodeId full = candidate.node();
        Neighbors neighbors = sorted_links(full);
        if (drop_redundant_link(full, neighbors)) return graph_.link(node, full, layer_);
        if (graph_.free_links(node, layer_) < 2) return;
        // The node is inserted into the link that it shortens most.
        NodeId far = 0;
        float best_gain = -std::numeric_limits<float>::infinity();
        for (const Neighbor other : neighbors) {
            const float gain = other.distance() - graph_.distance(node, other.node());
            if (gain > best_gain) std::tie(far, best_gain) = std::pair{other.node(), gain};
        }
        if (best_gain <= 0 && degree(node) >= min_links_) return;
        graph_.unlink(full, far, layer_);
        graph_.link(node, full, layer_);
        if (!graph_.has_link(node, far, layer_)) graph_.link(node, far, layer_);
    }

    [[nodiscard]] std::vector<Pair> sorted_pairs(std::span<const Neighbor> group) const {
        std::vector<Pair> pairs;
        pairs.reserve(group.size() * group.size() / 2);
        for (std::size_t a = 0; a < group.size(); ++a) {
            for (std::size_t b = 0; b < a; ++b) {
                const bool is_linked = graph_.has_link(group[a].node(), group[b].node(), layer_);
                pairs.push_back({is_linked ? -1 : graph_.distance(group[a].node(), group[b].node()),
                                 static_cast<std::uint8_t>(a), static_cast<std::uint8_t>(b)});
            }
        }
        std::ranges::sort(pairs, {}, &Pair::distance);
        return pairs;
    }

    // Drops a link on the shortest cycle through the node, which a bounded breadth-first search finds.
    bool drop_link_on_cycle(NodeId node) {
        constexpr std::size_t kMaxReached = 2048;
        const std::span<const NodeId> links = graph_.links(node, layer_);
        std::vector<NodeId> queue(links.begin(), links.end());
        boost::unordered_flat_map<NodeId, NodeId> first_hop;
        for (const NodeId neighbor : links) first_hop.emplace(neighbor, neighbor);
        for (std::size_t i = 0; i < queue.size() && queue.size() < links.size() + kMaxReached; ++i) {
            const NodeId hop = first_hop[queue[i]];
            for (const NodeId next : graph_.links(queue[i], layer_)) {
                if (next == node) continue;
                const auto [known, is_new] = first_hop.emplace(next, hop);
                if (is_new) queue.push_back(next);
                if (known->second == hop) continue;
                graph_.unlink(node, degree(hop) > degree(known->second) ? hop : known->second, layer_);
                return true;
            }
        }
        return false;
    }

    // Adds the shortest links that connect the group (Kruskal's algorithm), give a node its minimum, or replace the lost link
    // of both ends. Without the last kind, updates would thin the graph out. The second pass drops links to connect the rest.
    void reconnect(std::span<const Neighbor> group) {
        const std::vector<Pair> pairs = sorted_pairs(group);
        std::array<bool, kGroupSize> has_gained{};
        std::array<std::uint8_t, kGroupSize> component{};
        std::iota(component.begin(), component.end(), std::uint8_t{0});
        for (const bool may_drop : {false, true}) {
            const auto can_link = [&](NodeId node) {
                return has_free_link(node) || (may_drop && drop_link_on_cycle(node));
            };
            for (const Pair pair : pairs) {
                const NodeId a = group[pair.a].node();
                const NodeId b = group[pair.b].node();
                const std::uint8_t joined = component[pair.a];
                const std::uint8_t kept = component[pair.b];
                const bool is_wanted =
                    std::min(degree(a), degree(b)) < min_links_ || (!has_gained[pair.a] && !has_gained[pair.b]);
                if (joined == kept && (may_drop || !is_wanted)) continue;
                if (pair.distance >= 0) {
                    if (!can_link(a) || !can_link(b)) continue;
                    graph_.link(a, b, layer_);
                    has_gained[pair.a] = has_gained[pair.b] = true;
                }
                std::ranges::replace(component, joined, kept);
            }
        }
    }

    Graph& graph_;
    const unsigned layer_;
    const std::size_t min_links_;
};

}  // namespace

Steps find_neighbors(const Graph& graph, Placement& placement) {
    if (graph.size() == 0) co_return;
    const char* const point = placement.point.data();
    const std::size_t width =
        std::min<std::size_t>(std::clamp<std::size_t>(placement.width, graph.m(), kMaxPlacementWidth), graph.size());
    const unsigned top = std::min(placement.level, graph.level(graph.entry()));
    placement.layers.resize(top + 1);
    Neighbor start = descend(graph, point, top, width);
    for (unsigned layer = top + 1; layer-- > 0;) {
        Neighbors& candidates = placement.layers[layer].candidates;
        KEEL_AWAIT(traverse(graph, point, layer, start, width, candidates));
        start = candidates.front();
        if (layer == 0 && candidates.size() < width) KEEL_AWAIT(scan(graph, point, nullptr, width, candidates));
        std::erase_if(candidates, [&](Neighbor found) { return found.node() == placement.node; });
        KEEL_AWAIT(select_diverse(graph, placement.layers[layer]));
    }
}

void attach(Graph& graph, NodeId node, const Placement& placement) {
    for (unsigned layer = 0; layer < placement.layers.size(); ++layer)
        LayerEditor{graph, layer}.attach(node, placement.layers[layer]);
}

void detach(Graph& graph, NodeId node) {
    for (unsigned layer = 0; layer <= graph.level(node); ++layer) LayerEditor{graph, layer}.detach(node);
}

}  // namespace keel::hnsw
