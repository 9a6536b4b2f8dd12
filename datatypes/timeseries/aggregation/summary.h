// SPDX-License-Identifier: BSD-3-Clause
//
// The aggregators of queries and compaction rules. One Summary of a run of samples gives the value of all of them, and
// the summaries of adjacent runs merge, so an average over buckets is the average of their samples.
//
// Invariants:
//   1. NaN samples change only `nan_count`.
//   2. Any field values are safe to use, so a loaded Summary needs no validation.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "datatypes/timeseries/sample.h"
#include "protocol/base/bytes.h"

namespace keel::timeseries {

// The numbers are those of the RDB format.
enum class Aggregator : std::uint8_t {
    min = 1,
    max,
    sum,
    avg,
    count,
    first,
    last,
    range,
    std_p,
    std_s,
    var_p,
    var_s,
    twa,
    count_nan,
    count_all,
};

// Ignores case.
[[nodiscard]] std::optional<Aggregator> parse_aggregator(Bytes name);
// In lower case.
[[nodiscard]] Bytes aggregator_name(Aggregator aggregator);

// The interval of a time-weighted average, and the nearest samples outside it that are not NaN. Without such a
// neighbour, the interval ends at its own outermost sample.
struct TwaEdges {
    Timestamp start = 0;
    Timestamp end = 0;
    std::optional<Sample> before{};
    std::optional<Sample> after{};
};

struct Summary {
    static constexpr double kSumScale = 0x1p-64;

    std::uint64_t count = 0;
    std::uint64_t nan_count = 0;
    Sample first{};
    Sample last{};
    double min = 0;
    double max = 0;
    double sum = 0;
    double scaled_sum = 0;  // of value * kSumScale: gives the average if `sum` has overflowed
    // The variance is computed from the distances to one of the values, which avoids cancellation.
    double shift = 0;
    double shifted_sum = 0;
    double shifted_squares = 0;
    double area = 0;  // under the straight lines between the samples

    // The sample must be later than all others, or earlier than all others.
    void add(Sample sample);
    // Gives the same values as add() for each sample, but only for `aggregators`. The samples are sorted either way.
    void add_run(std::span<const Sample> run, std::span<const Aggregator> aggregators);
    void merge(const Summary& later);

    // False if the aggregator ignores all the samples: the bucket is then empty.
    [[nodiscard]] bool has_value(Aggregator aggregator) const;
    // For an empty bucket: 0 for sums and counts, derived from `edges` for `last` and `twa`, otherwise NaN.
    [[nodiscard]] double value(Aggregator aggregator, const TwaEdges& edges = {}) const;
};

}  // namespace keel::timeseries
