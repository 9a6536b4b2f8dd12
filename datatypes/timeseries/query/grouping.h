// SPDX-License-Identifier: BSD-3-Clause
//
// GROUPBY and REDUCE. The series of a group are read one after the other into one Summary per timestamp, so the memory
// depends on the length of the result and not on the number of series.
#pragma once

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

// The body of TS.MRANGE and TS.MREVRANGE with GROUPBY.
Steps write_groups(Query& query);

}  // namespace keel::timeseries
