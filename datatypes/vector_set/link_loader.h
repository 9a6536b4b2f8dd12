// SPDX-License-Identifier: BSD-3-Clause
//
// LinkLoader: restores the links of a saved graph. A file names nodes by arbitrary 64-bit ids, also before it defines them.
// So the graph holds a 32-bit ticket for each id, until finish() replaces the tickets by nodes.
//
// Redis lets a node exceed its limit of links. Such links are dropped, and their other ends search for new neighbors.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <span>
#include <vector>

#include "datatypes/hnsw/graph.h"
#include "protocol/base/result.h"

namespace keel::vector_set {

class LinkLoader {
  public:
    explicit LinkLoader(hnsw::Graph& graph) : graph_(graph) {}

    // Both concern the node that was added to the graph last.
    Status set_id(std::uint64_t id);
    void set_links(unsigned layer, std::span<const std::uint64_t> ids);
    // Fails unless the links satisfy the invariants of the graph.
    Status finish();

  private:
    struct KeyedHash {
        using is_avalanching = void;
        std::size_t operator()(std::uint64_t number) const;
    };
    struct ExcessLink {
        hnsw::NodeId from;
        hnsw::NodeId to;
        unsigned layer;
    };

    [[nodiscard]] std::uint32_t ticket_for(std::uint64_t id);
    [[nodiscard]] Result<hnsw::NodeId> resolve(hnsw::NodeId from, std::uint32_t ticket, unsigned layer);
    Status resolve_links(hnsw::NodeId node, unsigned layer, std::vector<bool>& is_target);
    void replace_excess_links();

    hnsw::Graph& graph_;
    std::uint32_t numbered_nodes_ = 0;  // so many at the start have the id node + 1, as keel writes it
    boost::unordered_flat_map<std::uint64_t, std::uint32_t, KeyedHash> tickets_;     // a small id is its own ticket
    boost::unordered_flat_map<std::uint32_t, hnsw::NodeId, KeyedHash> other_nodes_;  // by ticket
    std::vector<hnsw::NodeId> targets_;
    std::vector<ExcessLink> excess_;
    std::uint64_t balance_ = 0;  // keyed hashes of the links, added in one direction and subtracted in the other
};

}  // namespace keel::vector_set
