// SPDX-License-Identifier: BSD-3-Clause
//
// NumberIndex: a NUMERIC field, or the geohashes of a GEO field. A column has the first value of each document, and buckets have
// all values.
#pragma once

#include <absl/container/btree_map.h>

#include <cmath>
#include <limits>

#include "datatypes/core/steps.h"
#include "datatypes/search/index/number_buckets.h"

namespace keel::search {

class NumberIndex {
  public:
    struct Cell {
        double value = std::numeric_limits<double>::quiet_NaN();  // NaN: none
    };

    // Without `is_ordered`, there is only the column.
    explicit NumberIndex(bool is_ordered) : is_ordered_(is_ordered) {}

    [[nodiscard]] const PagedColumn<Cell>& column() const { return column_; }
    [[nodiscard]] const NumberBuckets& ordered() const { return ordered_; }
    // Whether any document has several values.
    [[nodiscard]] bool has_lists() const { return !lists_.empty(); }
    [[nodiscard]] std::span<const double> values(DocId doc) const;
    [[nodiscard]] std::size_t memory() const { return column_.memory() + ordered_.memory() + list_bytes_; }

    Steps replace(DocId doc, std::span<const double> numbers);

  private:
    Steps replace_list(DocId doc, std::vector<double> old, std::span<const double> numbers);
    Steps change_distinct(DocId doc, std::vector<double> numbers, void (NumberBuckets::*change)(double, DocId));

    PagedColumn<Cell> column_;
    absl::btree_map<DocId, std::vector<double>> lists_;
    NumberBuckets ordered_;
    std::size_t list_bytes_ = 0;
    bool is_ordered_;
};

}  // namespace keel::search
