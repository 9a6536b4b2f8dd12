// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/hnsw/query.h"

#include <algorithm>

#include "protocol/base/random.h"

namespace keel::hnsw {

namespace {

// Removes the nodes that do not match, and all after the first `wanted` that do.
Steps keep_matches(Neighbors& nodes, NodeFilter& filter, std::size_t wanted) {
    std::vector<NodeId> matches;
    std::size_t step_end_ns = filter.spent_ns() + kStepNs;
    for (std::size_t i = 0; i < nodes.size() && matches.size() < wanted; ++i) {
        nodes[matches.size()] = nodes[i];
        filter.select(nodes[i].node(), nodes[i].node() + 1, matches);
        if (filter.spent_ns() < step_end_ns) continue;
        step_end_ns = filter.spent_ns() + kStepNs;
        co_await kEndOfStep;
    }
    nodes.resize(matches.size());
}

Steps find_unfiltered(const Graph& graph, const char* point, std::size_t count, std::size_t width, Neighbors& out) {
    out.clear();
    if (estimate_traversal_ns(graph, width) < graph.size() * graph.space().distance_ns())
        KEEL_AWAIT(traverse(graph, point, 0, descend(graph, point, 0, width), width, out));
    if (out.size() < width) KEEL_AWAIT(scan(graph, point, nullptr, count, out));
    out.resize(count);
}

Steps find_filtered(const Graph& graph, const Query& query, std::size_t count, std::size_t width, Neighbors& out) {
    constexpr std::size_t kSamples = 96;
    constexpr std::size_t kWidening = 4;
    const char* const point = query.point.data();
    NodeFilter& filter = *query.filter;
    // The samples would test each node several times.
    if (graph.size() <= std::min<std::size_t>(kSamples, query.max_tested)) {
        KEEL_AWAIT(scan(graph, point, &filter, count, out));
        co_return;
    }

    Random random{graph.size()};
    std::size_t matches = 0;
    std::size_t warm_up_ns = 0;
    for (int half = 0; half < 2; ++half) {  // the first fills the filter's cache, and does not count for its time
        warm_up_ns = filter.spent_ns();
        out.resize(kSamples / 2);
        for (Neighbor& sample : out) sample = {static_cast<NodeId>(random.below(graph.size())), 0};
        KEEL_AWAIT(keep_matches(out, filter, kSamples));
        matches += out.size();
    }
    const std::size_t samples_ns = 2 * (filter.spent_ns() - warm_up_ns) + matches * graph.space().distance_ns();
    const std::size_t scan_ns = samples_ns / kSamples * graph.size();

    // The far end of a beam is unreliable, so it must hold more matches than are returned.
    const std::size_t wanted = std::min(2 * count, width);
    const std::size_t max_width = std::min<std::size_t>(query.max_tested, graph.size());
    for (width = std::max(width, wanted * kSamples / (matches + 1)); width < max_width; width *= kWidening) {
        if (kWidening * estimate_traversal_ns(graph, width) > scan_ns) break;
        KEEL_AWAIT(traverse(graph, point, 0, descend(graph, point, 0, width), width, out));
        KEEL_AWAIT(keep_matches(out, filter, wanted));
        if (out.size() == wanted) co_return out.resize(count);
    }
    if (max_width == graph.size()) {
        KEEL_AWAIT(scan(graph, point, &filter, count, out));
    } else {
        KEEL_AWAIT(find_unfiltered(graph, point, max_width, max_width, out));
        KEEL_AWAIT(keep_matches(out, filter, count));
    }
}

}  // namespace

Steps find_nearest(const Graph& graph, const Query& query, Neighbors& out) {
    const std::size_t count = std::min<std::size_t>(query.count, graph.size());
    const std::size_t width = std::clamp<std::size_t>(query.width, count, graph.size());
    if (query.is_exact) return scan(graph, query.point.data(), query.filter, count, out);
    if (query.filter != nullptr) return find_filtered(graph, query, count, width, out);
    return find_unfiltered(graph, query.point.data(), count, width, out);
}

}  // namespace keel::hnsw
