// SPDX-License-Identifier: BSD-3-Clause
//
// Removes spikes from the CPU times of slots. A server times a command by the clock, so one preemption adds
// milliseconds to a slot that otherwise has microseconds. A spike appears in one half of a sample, real load in both.
#pragma once

#include <algorithm>
#include <iterator>
#include <vector>

#include "tools/cluster_tool/throttle.h"

namespace keel::cluster_tool {

// The mean of both halves for each slot, with each half limited by the other. The limit includes a multiple of a
// typical slot's value, so that slots with only a few requests keep their load.
[[nodiscard]] inline std::vector<double> mean_without_spikes(const std::vector<double>& first,
                                                             const std::vector<double>& second) {
    constexpr double kFactor = 3;
    std::vector<double> used;
    std::copy_if(first.begin(), first.end(), std::back_inserter(used), [](double value) { return value > 0; });
    std::copy_if(second.begin(), second.end(), std::back_inserter(used), [](double value) { return value > 0; });
    const double typical = quantile(used, 0.5);
    const auto limited = [typical](double value, double other) { return std::min(value, kFactor * (other + typical)); };
    std::vector<double> means(first.size());
    for (std::size_t i = 0; i < means.size(); ++i)
        means[i] = (limited(first[i], second[i]) + limited(second[i], first[i])) / 2;
    return means;
}

}  // namespace keel::cluster_tool
