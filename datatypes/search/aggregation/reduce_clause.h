// SPDX-License-Identifier: BSD-3-Clause
//
// Parses a REDUCE clause.
#pragma once

#include "datatypes/search/aggregation/clauses.h"
#include "datatypes/search/aggregation/scope.h"

namespace keel::search::aggregation {

// `scope` is the one before the GROUPBY. The caller assigns Reduction::column.
Result<Reduction> parse_reduction(const Clause& clause, Scope& scope);

// The alias, or a name such as `__generated_aliasavgprice`.
[[nodiscard]] std::string name_of_reduction(const Clause& clause);

}  // namespace keel::search::aggregation
