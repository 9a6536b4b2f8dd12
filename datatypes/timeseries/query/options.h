// SPDX-License-Identifier: BSD-3-Clause
//
// The arguments of the time series queries. They own their text, because a sliced query outlives its request.
#pragma once

#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "datatypes/command/args.h"
#include "datatypes/command/fanout.h"
#include "datatypes/timeseries/aggregation/bucketing.h"
#include "datatypes/timeseries/aggregation/summary.h"
#include "datatypes/timeseries/query/label_filter.h"

namespace keel::timeseries {

enum class BucketTimestamp : std::uint8_t { start, mid, end };

struct ValueBounds {
    double min;
    double max;
};

struct QueryOptions {
    // Which series: those that the command names, or else those that match the filter.
    std::vector<const Series*> named;
    LabelFilter filter;
    SelectedKeys selected_keys;

    // Which samples.
    Timestamp from = 0;
    Timestamp to = kMaxTimestamp;
    Direction direction = Direction::forward;
    bool latest = false;
    std::vector<Timestamp> timestamps;  // FILTER_BY_TS, sorted
    std::optional<ValueBounds> value_bounds;
    std::uint64_t count = std::numeric_limits<std::uint64_t>::max();

    // AGGREGATION.
    std::vector<std::vector<Aggregator>> aggregators;  // one list; for TS.NRANGE, one per key
    Bucketing bucketing;
    BucketTimestamp bucket_timestamp = BucketTimestamp::start;
    bool reports_empty_buckets = false;

    // The reply to a query by labels.
    bool with_labels = false;
    std::vector<std::string> selected_labels;
    bool excludes_empty_series = false;
    std::string group_label;
    std::optional<Aggregator> reducer;
    bool is_for_coordinator = false;  // groups are partial: see cluster_merge.h

    [[nodiscard]] bool is_forward() const { return direction == Direction::forward; }
    // Empty without AGGREGATION.
    [[nodiscard]] std::span<const Aggregator> aggregators_of(std::size_t key_index) const {
        return aggregators.empty() ? std::span<const Aggregator>{} : aggregators[key_index];
    }
};

// The parts that a command has.
struct QueryGrammar {
    bool has_range = false;
    bool has_filter = false;
    std::size_t aggregator_lists = 1;
};

// Reads all remaining arguments. Options may come in any order.
Result<QueryOptions> parse_query(Args& args, QueryGrammar grammar);

}  // namespace keel::timeseries
