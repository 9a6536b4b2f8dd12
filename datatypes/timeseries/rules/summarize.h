// SPDX-License-Identifier: BSD-3-Clause
//
// Recomputes a bucket after a late sample or a deletion.
//
// The bucket is summarized in 64 parts of equal duration, and large parts are cached, so the next correction reads only
// one of them. The parts depend on time alone: rounding is the same on every server, with or without the cache.
#pragma once

#include "datatypes/timeseries/rule.h"

namespace keel::timeseries {

// A chained rule reads its inputs instead of `source`. For twa, the result excludes the edges of the bucket.
[[nodiscard]] Summary summarize_bucket(Rule& rule, const Samples& source, const Bucket& bucket);

// Adds the samples one by one, as appending them did. Continues from a cached prefix, so that updating a recent sample,
// as TS.INCRBY does, takes constant time.
[[nodiscard]] Summary summarize_in_order(RuleCache& cache, const Samples& source, Timestamp from, Timestamp to);

}  // namespace keel::timeseries
