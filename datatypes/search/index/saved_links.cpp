// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/search/index/saved_links.h"

#include <absl/container/inlined_vector.h>
#include <xxhash.h>

#include "datatypes/hnsw/linking.h"

namespace keel::search {

namespace {

using LinkList = absl::InlinedVector<hnsw::NodeId, 64>;

constexpr std::size_t kLinkBytes = sizeof(hnsw::NodeId);

template <typename T>
void append_raw(std::string& out, T value) {
    out.append(reinterpret_cast<const char*>(&value), sizeof(value));
}

std::uint64_t node_checksum(Bytes key, Bytes code) {
    return XXH3_64bits_withSeed(key.data(), key.size(), XXH3_64bits(code.data(), code.size()));
}

// 0 if the bytes do not begin with a whole node.
std::size_t saved_node_bytes(Bytes bytes) {
    std::size_t size = sizeof(std::uint64_t) + kLinkBytes;
    if (bytes.size() < size) return 0;
    const auto level = load<std::uint32_t>(bytes.data() + sizeof(std::uint64_t));
    for (std::uint32_t layer = 0; layer <= level; ++layer) {
        if (layer > hnsw::kMaxLevel || bytes.size() < size + kLinkBytes) return 0;
        size += kLinkBytes * (std::size_t{1} + load<std::uint32_t>(bytes.data() + size));
    }
    return size <= bytes.size() ? size : 0;
}

void drop_one_way_links(hnsw::Graph& graph, hnsw::NodeId node) {
    for (unsigned layer = 0; layer <= graph.level(node); ++layer) {
        LinkList kept;
        for (const hnsw::NodeId other : graph.links(node, layer)) graph.prefetch_links(other);
        for (const hnsw::NodeId other : graph.links(node, layer)) {
            if (graph.has_link(other, node, layer)) kept.push_back(other);
        }
        graph.set_links(node, layer, kept);
    }
}

}  // namespace

std::string SavedLinks::begin_chunk(const hnsw::Graph& graph, hnsw::NodeId first) {
    std::string chunk;
    append_raw(chunk, static_cast<std::uint32_t>(graph.space().quantization()));
    append_raw(chunk, first);
    return chunk;
}

void SavedLinks::append_node(std::string& chunk, const hnsw::Graph& graph, hnsw::NodeId node, Bytes key) {
    append_raw(chunk, node_checksum(key, graph.space().code_of(graph.point(node))));
    append_raw<std::uint32_t>(chunk, graph.level(node));
    for (unsigned layer = 0; layer <= graph.level(node); ++layer) {
        const std::span<const hnsw::NodeId> links = graph.links(node, layer);
        append_raw(chunk, static_cast<std::uint32_t>(links.size()));
        chunk.append(reinterpret_cast<const char*>(links.data()), links.size_bytes());
    }
}

bool SavedLinks::has_float_codes(Bytes chunk) {
    return chunk.size() >= kLinkBytes &&
           load<std::uint32_t>(chunk.data()) == static_cast<std::uint32_t>(hnsw::Quantization::float32);
}

void SavedLinks::add_chunk(Bytes chunk) {
    if (is_restoring_ || chunk.size() < 2 * kLinkBytes || load<std::uint32_t>(chunk.data() + kLinkBytes) != count_)
        return;
    Bytes rest = Bytes{chunks_->emplace_back(chunk)}.substr(2 * kLinkBytes);
    chunk_bytes_ += chunk.size();
    while (const std::size_t size = saved_node_bytes(rest)) {
        const auto checksum = load<std::uint64_t>(rest.data());
        by_checksum_[checksum % by_checksum_.size()].emplace(checksum, count_);
        nodes_.edit(count_++).links = rest.data() + sizeof(checksum);
        rest.remove_prefix(size);
    }
}

std::optional<hnsw::NodeId> SavedLinks::adopt(hnsw::Graph& graph, Bytes key, Bytes point) {
    if (is_restoring_) return std::nullopt;
    const std::uint64_t checksum = node_checksum(key, graph.space().code_of(point.data()));
    auto& part = by_checksum_[checksum % by_checksum_.size()];
    const auto found = part.find(checksum);
    if (found == part.end()) return std::nullopt;
    SavedNode& node = nodes_.edit(found->second);
    part.erase(found);
    return node.adopted = graph.add(point.data(), load<std::uint32_t>(node.links));
}

void SavedLinks::set_links(hnsw::Graph& graph, SavedNode node) const {
    const auto next = [&node] { return load<std::uint32_t>(node.links += kLinkBytes); };
    for (unsigned layer = 0; layer <= graph.level(node.adopted); ++layer) {
        LinkList links;
        for (std::uint32_t count = next(); count > 0; --count) {
            const hnsw::NodeId other = nodes_.get(next()).adopted;
            if (other == hnsw::kMaxNodes || other == node.adopted || (layer > 0 && graph.level(other) < layer))
                continue;
            if (links.size() < graph.max_links(layer) && std::ranges::count(links, other) == 0) links.push_back(other);
        }
        graph.set_links(node.adopted, layer, links);
    }
}

Steps SavedLinks::restore(hnsw::Graph& graph, std::size_t placement_width) {
    const std::size_t node_cost = 32 * graph.max_links(0);
    is_restoring_ = true;
    for (; !by_checksum_.empty(); by_checksum_.pop_back()) co_await kEndOfStep;
    StepMeter meter;
    for (std::uint32_t i = 0; i < count_; ++i) {
        if (nodes_[i].adopted != hnsw::kMaxNodes) set_links(graph, nodes_[i]);
        if (meter.add(node_cost)) co_await kEndOfStep;
    }
    for (hnsw::NodeId node = 0; node < graph.size(); ++node) {
        drop_one_way_links(graph, node);
        if (meter.add(node_cost)) co_await kEndOfStep;
    }
    // A node that has lost a quarter of its links gets new ones.
    for (std::uint32_t i = 0; i < count_; ++i) {
        if (meter.add(0)) co_await kEndOfStep;
        const hnsw::NodeId node = nodes_[i].adopted;
        const std::size_t saved_count = load<std::uint32_t>(nodes_[i].links + kLinkBytes);
        if (node == hnsw::kMaxNodes || 4 * graph.links(node, 0).size() > 3 * saved_count) continue;
        hnsw::Placement placement{
            {graph.point(node), graph.space().point_bytes()}, graph.level(node), placement_width, node};
        KEEL_AWAIT(hnsw::find_neighbors(graph, placement));
        hnsw::attach(graph, node, placement);
        co_await kEndOfStep;
    }
    for (const auto chunks = std::move(chunks_); chunks.use_count() == 1 && !chunks->empty(); chunks->pop_back()) {
        chunk_bytes_ -= chunks->back().size();
        co_await kEndOfStep;
    }
}

}  // namespace keel::search
