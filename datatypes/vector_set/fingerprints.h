// SPDX-License-Identifier: BSD-3-Clause
//
// Fingerprints: for some fields of the attributes, a column with a keyed 64-bit hash of each element's value. Elements whose
// fields have equal fingerprints get the same result from a filter, which therefore parses each distinct value only once.
//
// Writes maintain the columns, because a read must not change the memory of a key, and may run on a worker.
//
// Invariants:
//   1. A fingerprint is 0, which means unknown, or that of the first field with the column's name.
//   2. The first page of nodes has no fingerprints, so a small set has no columns.
//   3. A page and a column exist only while they hold a fingerprint.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "datatypes/hnsw/graph.h"

namespace keel::vector_set {

class Fingerprints {
  public:
    static constexpr hnsw::NodeId kPageNodes = 256;
    using Page = std::array<std::uint64_t, kPageNodes>;

    class Column {
      public:
        // The page that contains the node. Null: all its fingerprints are 0.
        [[nodiscard]] const Page* page_of(hnsw::NodeId node) const {
            return node / kPageNodes < pages_.size() ? pages_[node / kPageNodes].cells.get() : nullptr;
        }

      private:
        friend Fingerprints;
        struct CountedPage {
            std::unique_ptr<Page> cells;
            std::uint32_t used = 0;
        };

        void set(hnsw::NodeId node, std::uint64_t fingerprint);
        void clear(hnsw::NodeId node);

        std::uint64_t name_hash_ = 0;
        std::vector<CountedPage> pages_;
        std::size_t allocated_pages_ = 0;
    };

    // Null if the field has no column.
    [[nodiscard]] const Column* find(Bytes field) const;
    [[nodiscard]] std::size_t memory() const;

    // `attributes` may be empty.
    void set(hnsw::NodeId node, Bytes attributes);

  private:
    static constexpr std::size_t kMaxColumns = 8;

    std::vector<Column> columns_;
};

}  // namespace keel::vector_set
