// SPDX-License-Identifier: BSD-3-Clause
//
// Elements: the names and attributes of a vector set, by node id and in the order of the names. An element is one allocation:
//
//     | node u32 | name length u32 | attributes length u32 | name | attributes |
//
// Invariant: ids follow those of the graph, so the last element takes the id of a removed one.
#pragma once

#include <absl/container/btree_set.h>

#include <cstdint>
#include <limits>

#include "datatypes/encodings/counting_allocator.h"
#include "datatypes/hnsw/graph.h"
#include "datatypes/vector_set/fingerprints.h"

namespace keel::vector_set {

struct Element {
    static constexpr std::size_t kMaxTextBytes = std::numeric_limits<std::uint32_t>::max();

    hnsw::NodeId node;
    std::uint32_t name_bytes;
    std::uint32_t attribute_bytes;

    [[nodiscard]] Bytes name() const { return {reinterpret_cast<const char*>(this + 1), name_bytes}; }
    // Empty if it has none.
    [[nodiscard]] Bytes attributes() const { return {name().data() + name_bytes, attribute_bytes}; }
    [[nodiscard]] std::size_t size() const { return sizeof(Element) + name_bytes + attribute_bytes; }
};

class Elements {
    struct NameOrder {
        using is_transparent = void;
        static Bytes name_of(Bytes name) { return name; }
        static Bytes name_of(const Element* element) { return element->name(); }
        bool operator()(const auto& a, const auto& b) const { return name_of(a) < name_of(b); }
    };

  public:
    using ByName = absl::btree_set<const Element*, NameOrder, CountingAllocator<const Element*>>;

    Elements() = default;
    // O(N log N): it builds the tree again, whose allocator points into this object.
    Elements(Elements&& other) noexcept;
    ~Elements();
    Elements(const Elements&) = delete;
    Elements& operator=(const Elements&) = delete;

    [[nodiscard]] const Element& operator[](hnsw::NodeId node) const { return *at(node); }
    [[nodiscard]] const Element* find(Bytes name) const;
    [[nodiscard]] const ByName& by_name() const { return by_name_; }
    [[nodiscard]] const Fingerprints& fingerprints() const { return fingerprints_; }
    [[nodiscard]] std::uint32_t count_with_attributes() const { return with_attributes_; }
    [[nodiscard]] std::size_t memory() const { return bytes_ + by_node_.memory() + fingerprints_.memory(); }

    // It gets the next id. False if the name exists.
    bool add(Bytes name, Bytes attributes);
    void set_attributes(hnsw::NodeId node, Bytes attributes);
    void remove(hnsw::NodeId node);

    // Compaction: moves the array, or one element.
    void relocate_rows() { by_node_.relocate(); }
    void relocate_element(hnsw::NodeId node);

  private:
    [[nodiscard]] Element* at(hnsw::NodeId node) const { return static_cast<Element*>(load<void*>(by_node_[node])); }
    [[nodiscard]] Element* create(hnsw::NodeId node, Bytes name, Bytes attributes);
    void destroy(Element* element);

    std::size_t bytes_ = 0;  // of the elements and the tree
    ByName by_name_{NameOrder{}, ByName::allocator_type{&bytes_}};
    hnsw::PagedRows by_node_{sizeof(void*)};
    Fingerprints fingerprints_;
    std::uint32_t with_attributes_ = 0;
};

}  // namespace keel::vector_set
