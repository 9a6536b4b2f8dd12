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

struct Sample {
    Timestamp time = 0;
    double value = 0;
};

}  // namespace keel::timeseries
