// SPDX-License-Identifier: BSD-3-Clause
//
// A change of the samples of one series, made by a command or by a rule.
#pragma once

#include <optional>
#include <vector>

#include "datatypes/timeseries/rule.h"

namespace keel::timeseries {

struct SampleChange {
    Timestamp from;
    Timestamp to;
    // Sets the sample at `from`, which equals `to`. Null deletes the range.
    std::optional<double> value{};
};

// What a rule writes to its destination, with the summary that the value stands for.
struct Rollup {
    SampleChange change;
    Summary summary{};
};
using Rollups = std::vector<Rollup>;

// An empty bucket gives a deletion.
[[nodiscard]] inline Rollup rollup_of(const Rule& rule, const Bucket& bucket, const Summary& summary,
                                      std::optional<Sample> next = {}) {
    if (!summary.has_value(rule.aggregator)) return {{bucket.start, bucket.start}};
    const double value = summary.value(rule.aggregator, {.end = bucket.end(), .after = next});
    return {{bucket.start, bucket.start, value}, summary};
}

// Closes the open bucket and opens that of `time`.
inline void open_next_bucket(Rule& rule, Timestamp time, Rollups& out, std::optional<Sample> next = {}) {
    if (rule.open && rule.state.has_value(rule.aggregator))
        out.push_back(rollup_of(rule, *rule.open, rule.state, next));
    rule.open = rule.bucketing.bucket_of(time);
    rule.state = {};
    rule.cache.parts.clear();
}

// Deletes the buckets between those of the two ends of a change.
inline void delete_inner_buckets(const Rule& rule, const SampleChange& change, Rollups& out) {
    if (change.from == change.to) return;
    const Timestamp from = rule.bucketing.bucket_of(change.from).end();
    const Timestamp to = rule.bucketing.bucket_of(change.to).start - 1;
    if (from <= to) out.push_back({{from, to}});
}

// The deletion of the same samples that begins and ends at one of them. Null if the range has none.
[[nodiscard]] inline std::optional<SampleChange> narrow_deletion(const Samples& samples, Timestamp from, Timestamp to) {
    const auto first = samples.first_in(from, to);
    const auto last = samples.first_in(from, to, Direction::reverse);
    if (!first || !last) return std::nullopt;
    return SampleChange{first->time, last->time};
}

}  // namespace keel::timeseries
