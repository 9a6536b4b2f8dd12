// SPDX-License-Identifier: BSD-3-Clause
//
// Creates series with the defaults of the ts-* settings. Each is replicated as a TS.CREATE with all options, so the
// settings of a replica do not matter. A caller that changes more must therefore also replicate that explicitly.
#pragma once

#include "datatypes/timeseries/access.h"
#include "datatypes/timeseries/write_options.h"

namespace keel::timeseries {

inline constexpr Event kSeriesCreated{kNotifyModule, "ts.create"};

// The key must not exist. The caller reports the change.
Result<Series*> create_series(Context& cx, const Key& key, const WriteOptions& options);
// The same, with the destinations and rules of ts-compaction-policy.
Result<Series*> create_series_with_rules(Context& cx, const Key& key, const WriteOptions& options);

}  // namespace keel::timeseries
