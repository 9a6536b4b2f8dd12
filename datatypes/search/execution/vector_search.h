// SPDX-License-Identifier: BSD-3-Clause
//
// Finds the documents that are nearest to a vector, or within a radius.
//
// The codes give each candidate a lower and an upper bound of its distance. The candidates are then measured with the vectors in
// their keys, in the order of their lower bounds, until no other one can belong to the result.
//
// Invariants:
//   1. After a scan the result is exact. After a traversal, the bounds are only likely.
//   2. KNN returns `count` documents if that many match.
//   3. A document with several vectors has the distance of its nearest.
#pragma once

#include <absl/container/btree_map.h>

#include "datatypes/search/execution/execution.h"
#include "datatypes/search/parsing/query.h"

namespace keel::search {

using Distances = absl::btree_map<DocId, double>;

struct VectorFilter {
    const DocSet* docs = nullptr;  // null: all
    std::size_t count = 0;
};

// The reader must be frozen.
Steps find_nearest(Execution& execution, const VectorClause& clause, VectorFilter filter, Distances& out);
Steps find_within_radius(Execution& execution, const VectorClause& clause, Distances& out);

}  // namespace keel::search
