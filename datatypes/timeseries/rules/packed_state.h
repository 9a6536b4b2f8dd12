// SPDX-License-Identifier: BSD-3-Clause
//
// The numbers of a Summary that one aggregator needs. They are saved and hashed, so their order is frozen.
//
// Invariant: a summary that was packed and unpacked gives the same values for that aggregator, bit for bit, also after
// later samples are added.
#pragma once

#include <array>

#include "datatypes/timeseries/aggregation/summary.h"

namespace keel::timeseries {

using PackedState = std::array<double, 4>;

[[nodiscard]] constexpr bool is_variance(Aggregator aggregator) {
    return aggregator >= Aggregator::std_p && aggregator <= Aggregator::var_s;
}

// How many of the numbers are used. If it is one, that number is the aggregator's value.
[[nodiscard]] std::size_t packed_size(Aggregator aggregator);
// The summary must have a value.
[[nodiscard]] PackedState pack_state(Aggregator aggregator, const Summary& summary);
// Accepts any numbers.
[[nodiscard]] Summary unpack_state(Aggregator aggregator, const PackedState& numbers);

}  // namespace keel::timeseries
