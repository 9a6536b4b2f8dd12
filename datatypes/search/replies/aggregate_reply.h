// SPDX-License-Identifier: BSD-3-Clause
//
// The reply of FT.AGGREGATE and FT.CURSOR READ.
//
//     RESP2   [total, [name, value, ...], ...]
//     RESP3   {attributes, format, results: [{extra_attributes: {name: value}, values}], total_results, warning}
//
// FT.HYBRID has {total_results, results: [{name: value}], warnings, execution_time} in both protocols.
#pragma once

#include "datatypes/search/aggregation/aggregation.h"
#include "protocol/resp/reply.h"

namespace keel::search {

// Writes the next rows to a reply that is empty. With a cursor, they are the first of two elements: the caller adds the id.
Steps write_aggregate_reply(Execution& execution, aggregation::Aggregation& aggregation, std::size_t max_rows,
                            Reply& reply);

}  // namespace keel::search
