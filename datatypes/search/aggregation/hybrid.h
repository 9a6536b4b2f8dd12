// SPDX-License-Identifier: BSD-3-Clause
//
// FT.HYBRID is an aggregation whose matches are the best documents of a text query and of a vector query. Its plan begins:
//
//     sort by score, Rank;  sort by distance, Rank;  Fuse;  drop the rows outside both windows;  sort by the combined score
//
// The ranks are computed in the pipeline, so the same operations work on the candidates of all shards.
#pragma once

#include "datatypes/search/aggregation/clauses.h"
#include "datatypes/search/aggregation/scope.h"
#include "datatypes/search/aggregation/source.h"

namespace keel::search::aggregation {

inline constexpr Bytes kHybridDistance = "__vector_distance";

// The arguments of FT.HYBRID after the index.
Result<Plan> parse_hybrid(Args& args, const Definition& definition, int default_dialect);

[[nodiscard]] inline bool is_load(const Clause& clause) {
    return clause.kind == Clause::Kind::load || clause.kind == Clause::Kind::load_all;
}

// Adds the first operations, and the properties for the scores.
void plan_fusion(std::span<const Clause> clauses, Scope& scope, Plan& plan);
// For WITHCURSOR: the plan returns one list with its own scores.
void keep_one_list(Plan& plan, std::size_t list);

void fuse_row(const Fuse& fuse, std::vector<Column>& columns, std::size_t row);

}  // namespace keel::search::aggregation
