// SPDX-License-Identifier: BSD-3-Clause
//
// NumberIndex: a NUMERIC field, or the geohashes of a GEO field. A column has the first value of each document, and a B-tree
// all values in order.
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <cmath>
#include <limits>

#include "datatypes/core/steps.h"
#include "datatypes/search/index/column.h"

namespace keel::search {

class NumberIndex {
  public:
    struct Cell {
        double value = std::numeric_limits<double>::quiet_NaN();  // NaN: none
    };
    struct [[gnu::packed, gnu::aligned(4)]] Item {
        using absl_btree_prefer_linear_node_search = std::true_type;
        double value;
        DocId doc;

        bool operator<(const Item& other) const { return value != other.value ? value < other.value : doc < other.doc; }
    };

    // Without `is_ordered`, there is only the column.
    explicit NumberIndex(bool is_ordered) : is_ordered_(is_ordered) {}

    [[nodiscard]] const PagedColumn<Cell>& column() const { return column_; }
    [[nodiscard]] const absl::btree_set<Item>& ordered() const { return ordered_; }
    // Whether any document has several values.
    [[nodiscard]] bool has_lists() const { return !lists_.empty(); }
    [[nodiscard]] std::span<const double> values(DocId doc) const;
    [[nodiscard]] std::size_t memory() const {
        return column_.memory() + ordered_.size() * sizeof(Item) * 4 / 3 + list_bytes_;
    }

    Steps replace(DocId doc, std::span<const double> numbers);

  private:
    PagedColumn<Cell> column_;
    absl::btree_map<DocId, std::vector<double>> lists_;
    absl::btree_set<Item> ordered_;
    std::size_t list_bytes_ = 0;
    bool is_ordered_;
};

}  // namespace keel::search
