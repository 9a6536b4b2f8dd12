// SPDX-License-Identifier: BSD-3-Clause
//
// GROUPBY: splits the matching series into groups, and writes their labels. row_merge.h computes their rows.
#pragma once

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

// The body of TS.MRANGE and TS.MREVRANGE with GROUPBY.
Steps write_groups(Query& query);

}  // namespace keel::timeseries
