// SPDX-License-Identifier: BSD-3-Clause
//
// Graph: the points and links of a hierarchical navigable small world (Malkov and Yashunin, 2018). A node is on the layers
// from 0 to its level. It has up to 2 M links on layer 0, and M on each other one.
//
//     points_[node]   see space.h
//     nodes_[node]    | upper: pointer | count u32 | 2 M ids |
//                         `─> null on level 0; else | level u32 | count u32 | M ids | count u32 | M ids | ...
//
// Invariants:
//   1. The ids are 0 to size() - 1. The last node takes the id of a removed one, so a removal frees memory.
//   2. Links are reciprocal, unique, and between two different nodes of the layer. So a node knows all links to it.
//   3. The entry is a node, unless there is none. Its level is normally the highest.
//   4. Const functions modify nothing, so several threads may call them.
//
// Not here: which links to make (linking.h), and searching (traversal.h, query.h).
#pragma once

#include <bit>
#include <cstdint>
#include <span>

#include "datatypes/encodings/prefetch.h"
#include "datatypes/hnsw/paged_rows.h"
#include "datatypes/hnsw/space.h"

namespace keel::hnsw {

using NodeId = std::uint32_t;

inline constexpr NodeId kMaxNodes = (NodeId{1} << 31) - 1;
inline constexpr unsigned kMaxLevel = 16;

// A node and its distance from some point. The order is by distance, then by id.
class Neighbor {
  public:
    Neighbor() = default;
    Neighbor(NodeId node, float distance)
        : bits_(std::uint64_t{std::bit_cast<std::uint32_t>(distance)} << 32 | node << 1) {}

    [[nodiscard]] NodeId node() const { return static_cast<NodeId>(bits_) >> 1; }
    [[nodiscard]] float distance() const { return std::bit_cast<float>(static_cast<std::uint32_t>(bits_ >> 32)); }
    // For a traversal: its links have been followed.
    [[nodiscard]] bool is_expanded() const { return (bits_ & 1) != 0; }
    void set_expanded() { bits_ |= 1; }

    bool operator<(Neighbor other) const { return bits_ < other.bits_; }

  private:
    std::uint64_t bits_ = 0;
};

class Graph {
  public:
    Graph(const Space& space, std::uint32_t m);
    ~Graph();
    Graph(Graph&&) noexcept = default;
    Graph(const Graph&) = delete;
    Graph& operator=(const Graph&) = delete;

    [[nodiscard]] const Space& space() const { return space_; }
    [[nodiscard]] std::uint32_t m() const { return m_; }
    [[nodiscard]] std::uint32_t size() const { return points_.size(); }
    [[nodiscard]] NodeId entry() const { return entry_; }
    [[nodiscard]] std::size_t memory() const { return points_.memory() + nodes_.memory() + upper_bytes_; }
    [[nodiscard]] std::size_t max_links(unsigned layer) const { return layer == 0 ? 2 * m_ : m_; }
    // Each layer has about one in M nodes of the layer below, if the hashes are random.
    [[nodiscard]] unsigned level_for(std::uint64_t hash) const;

    [[nodiscard]] const char* point(NodeId node) const { return points_[node]; }
    [[nodiscard]] unsigned level(NodeId node) const { return upper(node) == nullptr ? 0 : *upper(node); }
    [[nodiscard]] std::span<const NodeId> links(NodeId node, unsigned layer) const {
        const std::uint32_t* const counted = list(node, layer);
        return {counted + 1, *counted};
    }
    [[nodiscard]] std::size_t free_links(NodeId node, unsigned layer) const {
        return max_links(layer) - *list(node, layer);
    }
    [[nodiscard]] bool has_link(NodeId from, NodeId to, unsigned layer) const;
    void prefetch_links(NodeId node) const {
        prefetch_between(nodes_[node], nodes_[node] + 8 * std::size_t{std::min(m_, 16U)});
    }

    [[nodiscard]] float distance(NodeId a, NodeId b) const { return space_.distance(point(a), point(b)); }
    // Writes one result per node. Faster than single distances, because it prefetches.
    void measure(const char* from, std::span<const NodeId> nodes, Neighbor* out) const;

    // The new node has no links.
    NodeId add(const char* point, unsigned level);
    void set_point(NodeId node, const char* point);
    // Before the entry loses its links: a neighbor on its highest layer becomes the entry.
    void replace_entry();
    // The node must have no links.
    void remove(NodeId node);
    void link(NodeId a, NodeId b, unsigned layer);
    void unlink(NodeId a, NodeId b, unsigned layer);
    // Sets one direction only. The caller must restore invariant 2.
    void set_links(NodeId node, unsigned layer, std::span<const NodeId> targets);

    // Compaction: moves the arrays, or the upper layers of one node.
    void relocate_rows();
    void relocate_node(NodeId node);

  private:
    [[nodiscard]] std::uint32_t* upper(NodeId node) const { return load<std::uint32_t*>(nodes_[node]); }
    [[nodiscard]] std::size_t upper_words(unsigned layers) const { return 1 + std::size_t{layers} * (m_ + 1); }
    [[nodiscard]] const std::uint32_t* list(NodeId node, unsigned layer) const {
        if (layer == 0) return reinterpret_cast<const std::uint32_t*>(nodes_[node] + sizeof(void*));
        return upper(node) + upper_words(layer - 1);
    }
    [[nodiscard]] std::uint32_t* edit_list(NodeId node, unsigned layer) {
        return const_cast<std::uint32_t*>(list(node, layer));
    }
    [[nodiscard]] NodeId& find_link(NodeId from, NodeId to, unsigned layer);

    const Space space_;
    const std::uint32_t m_;
    NodeId entry_ = 0;
    PagedRows points_;
    PagedRows nodes_;
    std::size_t upper_bytes_ = 0;
};

}  // namespace keel::hnsw
