// SPDX-License-Identifier: BSD-3-Clause
//
// Defaults and limits of Bloom and cuckoo filters.
#pragma once

#include <cstdint>

namespace keel {

// These limits apply to the settings and to the arguments of commands.
inline constexpr std::int64_t kMaxFilterCapacity = std::int64_t{1} << 30;
inline constexpr std::int64_t kMaxFilterExpansion = 32768;
inline constexpr std::int64_t kMaxSubFilters = 65535;
inline constexpr std::int64_t kMaxCuckooBucketSize = 255;
inline constexpr std::int64_t kMaxCuckooIterations = 65535;

struct FilterSettings {
    double bloom_error_rate = 0.01;
    std::uint32_t bloom_capacity = 100;
    std::uint32_t bloom_expansion = 2;  // 0: non-scaling
    std::uint32_t cuckoo_capacity = 1024;
    std::uint32_t cuckoo_bucket_size = 2;
    std::uint32_t cuckoo_max_iterations = 20;
    std::uint32_t cuckoo_expansion = 1;  // 0: non-scaling
    std::uint32_t cuckoo_max_sub_filters = 32;
};

}  // namespace keel
