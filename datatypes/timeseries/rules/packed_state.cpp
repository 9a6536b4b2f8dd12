// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/packed_state.h"

#include <bit>
#include <cmath>

namespace keel::timeseries {

namespace {

std::uint64_t unpack_count(double number) {
    constexpr double kMaxCount = 0x1p63;
    return number >= 0 && number <= kMaxCount ? static_cast<std::uint64_t>(number) : 0;
}

}  // namespace

std::size_t packed_size(Aggregator aggregator) {
    if (is_variance(aggregator) || aggregator == Aggregator::twa) return 4;
    if (aggregator == Aggregator::avg) return 3;
    return aggregator == Aggregator::range ? 2 : 1;
}

PackedState pack_state(Aggregator aggregator, const Summary& summary) {
    const auto count = static_cast<double>(summary.count);
    if (is_variance(aggregator)) return {count, summary.shift, summary.shifted_sum, summary.shifted_squares};
    switch (aggregator) {
        case Aggregator::avg: return {count, summary.sum, std::isfinite(summary.sum) ? 0 : summary.scaled_sum};
        case Aggregator::range: return {summary.min, summary.max};
        case Aggregator::twa:
            return {std::bit_cast<double>(summary.first.time), std::bit_cast<double>(summary.last.time),
                    summary.last.value, summary.area};
        default: return {summary.value(aggregator)};
    }
}

Summary unpack_state(Aggregator aggregator, const PackedState& numbers) {
    const auto [a, b, c, d] = numbers;
    if (is_variance(aggregator)) return {.count = unpack_count(a), .shift = b, .shifted_sum = c, .shifted_squares = d};
    switch (aggregator) {
        case Aggregator::avg:
            return {.count = unpack_count(a), .sum = b, .scaled_sum = std::isfinite(b) ? b * Summary::kSumScale : c};
        case Aggregator::range: return {.count = 1, .min = a, .max = b};
        case Aggregator::twa:
            return {.count = 1,
                    .first = {std::bit_cast<Timestamp>(a), c},
                    .last = {std::bit_cast<Timestamp>(b), c},
                    .area = d};
        case Aggregator::count:
        case Aggregator::count_all: return {.count = unpack_count(a)};
        case Aggregator::count_nan: return {.nan_count = unpack_count(a)};
        default: return {.count = 1, .first = {0, a}, .last = {0, a}, .min = a, .max = a, .sum = a};
    }
}

}  // namespace keel::timeseries
