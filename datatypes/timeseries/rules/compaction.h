// SPDX-License-Identifier: BSD-3-Clause
//
// Changes the samples of a series, applies its retention, and updates the destinations of its rules, level by level.
//
// The caller validates the change and reports the series itself. Destinations are reported here.
// Replicas run the same rules, so nothing is replicated for them.
#pragma once

#include "datatypes/timeseries/access.h"

namespace keel::timeseries {

// Inserts or replaces.
void store_sample(Context& cx, Series& series, Sample sample);
// Returns the number of deleted samples that had not expired.
std::size_t delete_samples(Context& cx, Series& series, Timestamp from, Timestamp to);
// Deletes the expired samples that no rule needs.
void apply_retention(Context& cx, Series& series);
// Precedes a longer retention, which must not let late samples change later levels where the source has lost samples.
void settle_trimmed_buckets(Context& cx, Series& series);

[[nodiscard]] bool has_variance_rule(const Series& series);
// Precedes a late change at `time`. A correction would take a variance that Redis has computed for a sign of missing
// samples (direct_rule.h), so this replaces it. Returns true if it did, which the caller must replicate.
bool recompute_rounded_buckets(Context& cx, Series& series, Timestamp time);

}  // namespace keel::timeseries
