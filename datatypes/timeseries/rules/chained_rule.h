// SPDX-License-Identifier: BSD-3-Clause
//
// Rules whose source is the destination of another rule.
//
// If both rules have the same aggregator, an input is the state of an upstream bucket, and the result is that of the
// raw samples. Otherwise an input is the upstream value as one sample: `max` after `sum` is the largest sum.
//
// Invariants:
//   1. No input is later than the open bucket.
//   2. Inputs are trimmed in whole buckets, and only when the rules upstream can no longer change them.
#pragma once

#include "datatypes/timeseries/rules/change.h"

namespace keel::timeseries {

// Turns a new or a direct rule into a chained one.
void make_chained(Rule& rule, const Samples& source);

// The input for a change of the source. `upstream` is null for a change by a command.
[[nodiscard]] Summary chained_input(const Rule& rule, const Rule* upstream, const Rollup& rollup);
void change_input(Rule& rule, const SampleChange& change, const Summary& input, Rollups& out);

// Opens the bucket of `time`, the start of the open bucket upstream. So a year closes with the first raw sample of the
// next year, not a month later.
void follow_upstream(Rule& rule, Timestamp time, Rollups& out);
// Inputs before `time` will not change any more.
void settle_inputs(Rule& rule, Timestamp time);

}  // namespace keel::timeseries
