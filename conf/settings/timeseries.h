// SPDX-License-Identifier: BSD-3-Clause
//
// Defaults for new time series.
#pragma once

#include <cstdint>
#include <string>

namespace keel {

namespace timeseries {

inline constexpr std::uint32_t kMinChunkBytes = 48;
inline constexpr std::uint32_t kMaxChunkBytes = 1024 * 1024;
inline constexpr std::uint32_t kChunkBytesStep = 8;

// The numbers are those of the RDB format. Only series created before Redis 8 are `unset`: they follow the setting.
enum class DuplicatePolicy : std::uint8_t { unset, block, last, first, min, max, sum };

}  // namespace timeseries

struct TimeSeriesSettings {
    std::int64_t retention_ms = 0;
    std::uint32_t chunk_bytes = 4096;
    timeseries::DuplicatePolicy duplicate_policy = timeseries::DuplicatePolicy::block;
    std::int64_t ignore_time_ms = 0;
    std::string ignore_value = "0";  // a double
    std::string compaction_policy;   // see conf/compaction_policy.h
    bool compress_destinations = true;
    std::int32_t query_threads = 3;
};

}  // namespace keel
