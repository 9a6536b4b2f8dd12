// SPDX-License-Identifier: BSD-3-Clause
//
// The reply of FT.SEARCH.
//
//     RESP2    total, then for each document: key, [score], [payload], [sort key], [names and values]
//     RESP3    a map, whose `results` have a map for each document
#pragma once

#include "datatypes/search/execution/ranking.h"
#include "protocol/resp/reply.h"

namespace keel::search {

// The reader need not be frozen.
Steps write_search_reply(Execution& execution, const SearchRequest& request, const ResultPage& page, Reply& reply);

}  // namespace keel::search
