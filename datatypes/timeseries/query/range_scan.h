// SPDX-License-Identifier: BSD-3-Clause
//
// The rows that a range query gives for one series: its samples, or its buckets with one value per aggregator.
#pragma once

#include <deque>
#include <functional>
#include <span>

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

using RowSink = std::function<void(Timestamp time, std::span<const double> values)>;

// Passes at most COUNT rows to `sink`, in the direction of the query. `key_index` selects the list of aggregators.
Steps scan_range(Query& query, SeriesId id, RowSink sink, std::size_t key_index = 0);

// A scan whose rows are pulled, for merging. A row is one Sample for each of its values.
class BufferedScan {
  public:
    BufferedScan(Query& query, SeriesId id, std::size_t key_index = 0);
    BufferedScan(BufferedScan&&) = delete;

    // Must have returned true before head() is called. False: call it again in the next step.
    [[nodiscard]] bool prepare() { return !cells_.empty() || !scan_.step(); }
    // Null at the end.
    [[nodiscard]] const Sample* head() const { return cells_.empty() ? nullptr : &cells_.front(); }
    // Removes head().
    Sample take() {
        const Sample cell = cells_.front();
        cells_.pop_front();
        return cell;
    }

  private:
    std::deque<Sample> cells_;
    Steps scan_;
};

// Writes the rows to `out`, and adds their number to `count`.
Steps write_range(Query& query, SeriesId id, Reply& out, std::size_t& count);
// The body of a query with one key.
Steps write_named_range(Query& query);

// The timestamp of the first sample within the retention period.
[[nodiscard]] std::optional<Timestamp> earliest_time(const Series& series);

}  // namespace keel::timeseries
