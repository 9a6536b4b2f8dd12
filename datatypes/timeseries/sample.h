// SPDX-License-Identifier: BSD-3-Clause
//
// One measurement of a time series.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <vector>

namespace keel::timeseries {

// Unix time in milliseconds; never negative.
using Timestamp = std::int64_t;
inline constexpr Timestamp kMaxTimestamp = std::numeric_limits<Timestamp>::max();

// Redis lets TS.INCRBY store a negative timestamp, and sorts it after all others. Here -1 becomes kMaxTimestamp.
[[nodiscard]] constexpr Timestamp from_redis_time(std::uint64_t time) {
    return static_cast<Timestamp>(time & std::uint64_t{kMaxTimestamp});
}

struct Sample {
    Timestamp time = 0;
    double value = 0;
};

// Both bounds are inclusive. The default is empty.
struct TimeRange {
    Timestamp from = 0;
    Timestamp to = -1;

    [[nodiscard]] bool is_empty() const { return from > to; }
    [[nodiscard]] bool contains(Timestamp time) const { return from <= time && time <= to; }
};

// The samples must be in ascending order.
inline void keep_within(TimeRange range, std::vector<Sample>& samples) {
    if (samples.empty() || (range.from <= samples.front().time && samples.back().time <= range.to)) return;
    samples.erase(std::ranges::upper_bound(samples, range.to, {}, &Sample::time), samples.end());
    samples.erase(samples.begin(), std::ranges::lower_bound(samples, range.from, {}, &Sample::time));
}

}  // namespace keel::timeseries
