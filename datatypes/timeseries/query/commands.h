// SPDX-License-Identifier: BSD-3-Clause
//
// What the files with the query commands share.
#pragma once

#include "datatypes/command/registry.h"

// Parts of CommandSpec::syntax. They are macros so that the literals can be concatenated.
#define KEEL_TS_RANGE_SYNTAX                                                                                      \
    "from to [LATEST] [FILTER_BY_TS ts:integer [ts:integer ...]] [FILTER_BY_VALUE min:double max:double] [COUNT " \
    "count:integer] "
#define KEEL_TS_AGGREGATION_SYNTAX(aggregators) \
    "aggregation=[[ALIGN align] AGGREGATION " aggregators " duration [TIMEZONE zone] [BUCKETTIMESTAMP bt] [EMPTY]]"

namespace keel::timeseries {

void add_label_commands(Registry& registry);
void add_read_command(Registry& registry);

}  // namespace keel::timeseries
