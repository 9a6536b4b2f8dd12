// SPDX-License-Identifier: BSD-3-Clause
//
// ElementFilter: applies a Filter to the elements of one set, for one query. It caches results by the fingerprints of the
// filter's fields. Elements without fingerprints, and values that are not in the cache, are parsed.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "datatypes/hnsw/traversal.h"
#include "datatypes/vector_set/elements.h"
#include "datatypes/vector_set/filter.h"

namespace keel::vector_set {

class ElementFilter final : public hnsw::NodeFilter {
  public:
    ElementFilter(const Elements& elements, std::unique_ptr<Filter> filter);

    hnsw::NodeId select(hnsw::NodeId first, hnsw::NodeId end, std::vector<hnsw::NodeId>& matches) override;
    [[nodiscard]] std::size_t spent_ns() const override { return spent_ns_; }

  private:
    struct Cached {
        std::uint64_t key = 0;
        bool is_match = false;
    };

    // For nodes of one page.
    [[nodiscard]] const Fingerprints::Page& keys_of(hnsw::NodeId first, hnsw::NodeId end);
    [[nodiscard]] bool test_uncached(hnsw::NodeId node, std::uint64_t key);

    const Elements& elements_;
    const std::unique_ptr<Filter> filter_;
    std::vector<const Fingerprints::Column*> columns_;  // empty unless each field has one
    Fingerprints::Page combined_keys_{};
    std::vector<Cached> cache_;  // a key is at its low bits, or in the slot next to that
    std::size_t spent_ns_ = 0;
};

}  // namespace keel::vector_set
