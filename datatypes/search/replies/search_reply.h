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

// ---- Its parts

// Writes the key of a map. The caller writes the value.
inline Reply& named(Reply& reply, Bytes key) {
    reply.simple(key);
    return reply;
}

// The elements of each result in RESP2.
[[nodiscard]] std::size_t parts_per_hit(const SearchRequest& request);
// These two also enclose the rows of FT.AGGREGATE.
void begin_results(std::size_t total, std::size_t count, std::size_t parts, Reply& reply);
void end_results(std::size_t total, bool is_partial, Reply& reply);

using HitWritten = absl::FunctionRef<void(std::size_t position, std::size_t bytes)>;
Steps write_hits(Execution& execution, const SearchRequest& request, const ResultPage& page, Reply& reply,
                 HitWritten on_hit);

}  // namespace keel::search
