// SPDX-License-Identifier: BSD-3-Clause
//
// The tree of a query as text, for FT.EXPLAIN. It shows how the query was parsed, not the order of its execution.
#pragma once

#include "datatypes/core/steps.h"
#include "datatypes/search/parsing/query.h"

namespace keel::search {

// Appends whole lines to `out`, and stops if that exceeds kMaxQueryTextBytes.
Steps explain_query(const Query& query, const Definition& definition, Language language, std::string& out);

}  // namespace keel::search
