// SPDX-License-Identifier: BSD-3-Clause
//
// Divides an aggregation at its first operation that needs the rows of all shards. Each node derives the same division.
//
//     that operation     a shard sends
//     GROUPBY            its groups, with the states of the reducers. With COLLECT, its rows
//     SORTBY, LIMIT      its first rows
//     another, or none   its rows
//
// Only shards can read documents, so they also do all later Loads.
#pragma once

#include "datatypes/search/aggregation/plan.h"

namespace keel::search::aggregation {

// Its outputs are the columns that the coordinator needs.
[[nodiscard]] Plan plan_for_shard(Plan plan);
// Its first operation loads those columns, and no other one loads anything.
[[nodiscard]] Plan plan_for_coordinator(Plan plan);

}  // namespace keel::search::aggregation
