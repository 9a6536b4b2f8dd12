// SPDX-License-Identifier: BSD-3-Clause
//
// The state of a rule's open bucket in Redis' RDB format. (u: number, d: double)
//
//     min, max, range   d max, min
//     avg               d sum, count; u overflowed: the first number is then the average
//     first             d value; u empty
//     std, var          d sum, sum of squares; u count
//     twa               d area; u last time; d last value; u bucket start, end, first time, last time,
//                       has no left edge, samples, reverse
//     others            d value
#pragma once

#include "datatypes/extension/module_format.h"
#include "datatypes/timeseries/rule.h"

namespace keel::timeseries {

// Whether this format holds the rule without loss.
[[nodiscard]] bool fits_redis_format(const Rule& rule);
void save_redis_state(const Rule& rule, ModuleSaver& out);
Result<Summary> load_redis_state(Aggregator aggregator, ModuleLoader& in);
// A sum of squares loses the variance of large values. This restores it if the source still has the samples.
void rebuild_variance(Rule& rule, const Samples& source);

}  // namespace keel::timeseries
