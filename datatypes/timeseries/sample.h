// SPDX-License-Identifier: BSD-3-Clause
//
// One measurement of a time series.
#pragma once

#include <cstdint>
#include <limits>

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

}  // namespace keel::timeseries
