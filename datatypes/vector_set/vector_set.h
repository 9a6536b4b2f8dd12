// SPDX-License-Identifier: BSD-3-Clause
//
// VectorSet: named vectors with optional attributes, in an HNSW graph.
//
// Invariants:
//   1. The graph and the elements have the same ids.
//   2. A set in the keyspace is not empty.
//   3. Levels come from a keyed hash, so clients cannot choose them. The links therefore differ between a primary and its
//      replicas, and the digest omits them.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "datatypes/core/owned_value.h"
#include "datatypes/digest/value_digest.h"
#include "datatypes/extension/module_format.h"
#include "datatypes/hnsw/linking.h"
#include "datatypes/vector_set/elements.h"
#include "datatypes/vector_set/projection.h"

namespace keel::vector_set {

inline constexpr Bytes kModuleNames[] = {"vectorset"};
inline constexpr std::uint32_t kMinM = 4;
inline constexpr std::uint32_t kDefaultM = 16;
inline constexpr std::uint32_t kMaxM = 4096;
inline constexpr std::size_t kDefaultInsertionWidth = 200;

class VectorSet {
  public:
    static constexpr Type kType = Type::vector_set;

    VectorSet(const hnsw::Space& space, std::uint32_t m, Projection projection);
    VectorSet(const VectorSet& other);
    // Only for a small set: see Elements.
    VectorSet(VectorSet&&) noexcept = default;
    VectorSet& operator=(const VectorSet&) = delete;
    ~VectorSet() = default;

    [[nodiscard]] const hnsw::Graph& graph() const { return graph_; }
    [[nodiscard]] const hnsw::Space& space() const { return graph_.space(); }
    [[nodiscard]] const Elements& elements() const { return elements_; }
    [[nodiscard]] const Projection& projection() const { return projection_; }
    // For VINFO. Neither is saved.
    [[nodiscard]] std::uint64_t serial_number() const { return serial_number_; }
    [[nodiscard]] std::uint64_t insertions() const { return insertions_; }

    // The first part of adding or updating an element. hnsw::find_neighbors() is the second, and put() the third.
    [[nodiscard]] hnsw::Placement plan_put(Bytes name, std::string point, std::size_t width) const;
    // False if the element exists with the same code, and so keeps its links.
    [[nodiscard]] bool needs_neighbors(const hnsw::Placement& placement) const;
    void put(Bytes name, const hnsw::Placement& placement, std::optional<Bytes> attributes);
    void set_attributes(hnsw::NodeId node, Bytes attributes) { elements_.set_attributes(node, attributes); }
    void remove(hnsw::NodeId node);

    // ---- See datatypes/extension/extension.h

    [[nodiscard]] std::size_t count() const { return graph_.size(); }
    [[nodiscard]] std::size_t allocations() const { return count(); }
    [[nodiscard]] std::size_t memory() const;
    std::uint64_t compact(std::uint64_t cursor);
    Steps hash_content(HashChain& chain) const;
    Steps save(Saver& saver) const;
    static Result<std::unique_ptr<VectorSet>> load(ModuleLoader& in);
    static Steps clone_in_steps(const ValueRef& value, OwnedValue& copy);

  private:
    Steps copy_elements(const VectorSet& from);

    hnsw::Graph graph_;
    Elements elements_;
    Projection projection_;
    const std::uint64_t serial_number_;
    std::uint64_t insertions_ = 0;
};

}  // namespace keel::vector_set
