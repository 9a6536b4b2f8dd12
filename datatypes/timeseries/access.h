// SPDX-License-Identifier: BSD-3-Clause
//
// How commands find a series.
#pragma once

#include <optional>

#include "datatypes/command/context.h"
#include "datatypes/timeseries/series.h"

namespace keel::timeseries {

inline constexpr ErrorText kNoSuchSeries{"ERR TSDB: the key does not exist"};

// Precedes every modification of an existing series. Null if the key does not exist.
Result<Series*> write_series(Context& cx, const Key& key);
Result<Series*> write_existing_series(Context& cx, const Key& key);

// Null unless the key holds a series. Counts neither a hit nor a miss.
[[nodiscard]] const Series* peek_series(const Database& db, Bytes key);

// Null unless the key holds a series.
using SeriesLookup = absl::FunctionRef<const Series*(Bytes key)>;

// For LATEST: the open bucket of the rule that writes to `destination`. Null if there is none, or if it is empty.
// It reads the series upstream.
[[nodiscard]] std::optional<Sample> open_bucket(const Series& destination, SeriesLookup lookup);

}  // namespace keel::timeseries
