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
// Returns the number of deleted samples.
std::size_t delete_samples(Context& cx, Series& series, Timestamp from, Timestamp to);
// Must be called before and after the retention changes.
void apply_retention(Context& cx, Series& series);

}  // namespace keel::timeseries
