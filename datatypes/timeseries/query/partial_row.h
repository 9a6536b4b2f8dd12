// SPDX-License-Identifier: BSD-3-Clause
//
// The state of REDUCE for one timestamp: the fields of a Summary that one reducer reads, in a third of its size.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <limits>

#include "datatypes/timeseries/aggregation/summary.h"

namespace keel::timeseries {

class PartialRow {
  public:
    PartialRow(Timestamp row_time, const Summary& summary, Aggregator reducer)
        : time(row_time),
          count_(static_cast<std::uint32_t>(summary.count)),
          nan_count_(static_cast<std::uint32_t>(summary.nan_count)) {
        std::ranges::transform(fields_of(reducer), values_.begin(), [&](Field field) { return summary.*field; });
    }

    [[nodiscard]] Summary summary(Aggregator reducer) const {
        Summary result{.count = count_, .nan_count = nan_count_};
        const Fields fields = fields_of(reducer);
        for (std::size_t i = 0; i < fields.size(); ++i) result.*fields[i] = values_[i];
        return result;
    }

    // Between shards, a row is its members in little-endian order.
    [[nodiscard]] Bytes bytes() const { return {reinterpret_cast<const char*>(this), sizeof(*this)}; }
    [[nodiscard]] static std::optional<PartialRow> from_bytes(Bytes bytes) {
        std::array<char, sizeof(PartialRow)> copy{};
        if (bytes.size() != copy.size()) return std::nullopt;
        std::ranges::copy(bytes, copy.begin());
        return std::bit_cast<PartialRow>(copy);
    }

    Timestamp time;

  private:
    using Field = double Summary::*;
    using Fields = std::array<Field, 3>;

    static Fields fields_of(Aggregator reducer) {
        switch (reducer) {
            case Aggregator::sum:
            case Aggregator::avg: return {&Summary::sum, &Summary::scaled_sum, &Summary::shift};
            case Aggregator::min:
            case Aggregator::max:
            case Aggregator::range: return {&Summary::min, &Summary::max, &Summary::shift};
            default: return {&Summary::shifted_sum, &Summary::shifted_squares, &Summary::shift};
        }
    }

    std::uint32_t count_;  // of series; the budget cannot hold 2^32 matches
    std::uint32_t nan_count_;
    std::array<double, 3> values_{};
};

static_assert(sizeof(PartialRow) == 40 && std::endian::native == std::endian::little);

[[nodiscard]] inline double reduced_value(const Summary& summary, Aggregator reducer) {
    if (reducer == Aggregator::sum && summary.count == 0) return std::numeric_limits<double>::quiet_NaN();
    return summary.value(reducer);
}

}  // namespace keel::timeseries
