// SPDX-License-Identifier: BSD-3-Clause
//
// The quantities by which a cluster can be balanced.
#pragma once

#include <array>

#include "protocol/base/bytes.h"

namespace keel::cluster_tool {

enum class Metric { slots, keys, memory, cpu, network };

inline constexpr std::array<Bytes, 5> kMetricNames = {"slots", "keys", "memory", "cpu", "network"};

[[nodiscard]] constexpr Bytes metric_name(Metric metric) { return kMetricNames[static_cast<std::size_t>(metric)]; }

// A rate is the difference between two readings of a counter.
[[nodiscard]] constexpr bool is_rate(Metric metric) { return metric == Metric::cpu || metric == Metric::network; }

}  // namespace keel::cluster_tool
