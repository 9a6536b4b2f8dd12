// SPDX-License-Identifier: BSD-3-Clause
//
// The samples of one series that pass the filters of a query, including that of LATEST. It decodes one segment at a
// time and keeps no reference to the series, so it stays valid between steps.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "datatypes/timeseries/query/query.h"

namespace keel::timeseries {

class SampleStream {
  public:
    // The bounds are inclusive.
    SampleStream(Query& query, SeriesId id, Timestamp from, Timestamp to, Direction direction);

    // Must have returned true before head() is called. False: call it again in the next step.
    [[nodiscard]] bool prepare() { return next_ < batch_.size() || refill(); }
    // Null at the end.
    [[nodiscard]] const Sample* head() const { return next_ < batch_.size() ? &batch_[next_] : nullptr; }
    // head(), and the samples after it that are already decoded.
    [[nodiscard]] std::span<const Sample> run() const { return std::span{batch_}.subspan(next_); }
    void pop(std::size_t count = 1) { next_ += count; }

  private:
    bool refill();
    void narrow_to_timestamps();
    void decode_batch();
    [[nodiscard]] bool is_accepted(Sample sample) const;

    Query& query_;
    SeriesId id_;
    TimeRange rest_;  // not decoded yet
    Direction direction_;
    std::optional<Sample> latest_;
    std::vector<Sample> batch_;
    std::size_t next_ = 0;
};

}  // namespace keel::timeseries
