// SPDX-License-Identifier: BSD-3-Clause
//
// The two vector clauses of a query:
//
//     filter=>[KNN count @field $vector {option value}]=>{$option: value; ...}
//     @field:[VECTOR_RANGE radius $vector]=>{$option: value; ...}
#pragma once

#include "datatypes/search/parsing/query_scanner.h"

namespace keel::search::syntax {

// After `=>[`, up to the end of the attributes.
Result<VectorClause> read_nearest(QueryScanner& in, const Definition& definition);
// After VECTOR_RANGE, up to the `]`.
Result<VectorClause> read_vector_range(QueryScanner& in, const Definition& definition, FieldId field);
Status set_range_option(VectorClause& clause, Bytes name, Bytes value);

// The names of the distances that the query yields.
[[nodiscard]] std::vector<Bytes> distance_aliases(const Query& query);
// They must differ from each other and from the fields.
Status check_distance_aliases(const Query& query, const Definition& definition);

}  // namespace keel::search::syntax
