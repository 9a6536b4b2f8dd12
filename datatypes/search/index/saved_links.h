// SPDX-License-Identifier: BSD-3-Clause
//
// The links of a graph in a snapshot. They are a hint: whatever does not fit the loaded keys is dropped or repaired.
//
//     chunk    | quantization u32 | id of its first node u32 | node | node | ...             little-endian
//     node     | checksum u64 | level u32 | for each layer: count u32, ids u32 ... |
//
// The checksum covers the key and the code of the vector.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <deque>
#include <optional>

#include "datatypes/core/steps.h"
#include "datatypes/hnsw/graph.h"
#include "datatypes/search/index/column.h"

namespace keel::search {

class SavedLinks {
  public:
    using Chunks = std::deque<std::string>;

    [[nodiscard]] static std::string begin_chunk(const hnsw::Graph& graph, hnsw::NodeId first);
    static void append_node(std::string& chunk, const hnsw::Graph& graph, hnsw::NodeId node, Bytes key);
    [[nodiscard]] static bool has_float_codes(Bytes chunk);

    // In the order of saving. It ignores an invalid node and all that follow.
    void add_chunk(Bytes chunk);
    // Adds the point to the graph without links, if it was saved.
    std::optional<hnsw::NodeId> adopt(hnsw::Graph& graph, Bytes key, Bytes point);
    // Links the adopted nodes, which must be all nodes of the graph. Nothing is adopted from then on.
    Steps restore(hnsw::Graph& graph, std::size_t placement_width);
    // For a snapshot that is taken before the links are restored. Null afterwards.
    [[nodiscard]] std::shared_ptr<const Chunks> chunks() const { return chunks_; }
    [[nodiscard]] std::size_t memory() const { return chunk_bytes_ + nodes_.memory(); }

  private:
    struct SavedNode {
        const char* links = nullptr;  // from its level on
        hnsw::NodeId adopted = hnsw::kMaxNodes;
    };

    void set_links(hnsw::Graph& graph, SavedNode node) const;

    std::shared_ptr<Chunks> chunks_ = std::make_shared<Chunks>();
    PagedColumn<SavedNode> nodes_;
    std::uint32_t count_ = 0;
    // In parts, so that neither a rehash nor freeing takes long.
    std::vector<boost::unordered_flat_map<std::uint64_t, std::uint32_t>> by_checksum_{64};
    std::size_t chunk_bytes_ = 0;
    bool is_restoring_ = false;
};

// How far the links of a graph have been saved.
struct LinkCursor {
    std::uint32_t next = 0;  // a node, or one of `loaded`
    std::shared_ptr<const SavedLinks::Chunks> loaded{};
};

}  // namespace keel::search
