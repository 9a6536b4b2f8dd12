// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/sample_stream.h"

#include <algorithm>

namespace keel::timeseries {

SampleStream::SampleStream(Query& query, SeriesId id, Timestamp from, Timestamp to, Direction direction)
    : query_(query),
      id_(id),
      rest_{std::max(from, query.view.series(id).retained_from()), to},
      direction_(direction),
      latest_(query.view.latest_sample(id)) {}

// The batch keeps its size until it is overwritten, because a vector that grows again would clear its elements first.
bool SampleStream::refill() {
    do {
        if (!query_.options.timestamps.empty()) narrow_to_timestamps();
        if (rest_.is_empty()) return true;
        if (query_.spend(0)) return false;
        decode_batch();
    } while (batch_.empty());
    return true;
}

// Skips the segments that hold no timestamp of FILTER_BY_TS.
void SampleStream::narrow_to_timestamps() {
    const auto first = std::ranges::lower_bound(query_.options.timestamps, rest_.from);
    const auto end = std::ranges::upper_bound(query_.options.timestamps, rest_.to);
    rest_ = first < end ? TimeRange{*first, *std::prev(end)} : TimeRange{};
}

void SampleStream::decode_batch() {
    const TimeRange before = rest_;
    next_ = 0;
    query_.spend(kSeriesCost + query_.view.series(id_).samples.decode_next(rest_, direction_, batch_));
    if (latest_ && before.contains(latest_->time) && !rest_.contains(latest_->time)) batch_.push_back(*latest_);
    if (query_.options.value_bounds || !query_.options.timestamps.empty())
        std::erase_if(batch_, [this](Sample sample) { return !is_accepted(sample); });
    if (direction_ == Direction::reverse) std::ranges::reverse(batch_);
}

bool SampleStream::is_accepted(Sample sample) const {
    const auto& bounds = query_.options.value_bounds;
    const auto& timestamps = query_.options.timestamps;
    if (bounds && !(bounds->min <= sample.value && sample.value <= bounds->max)) return false;
    return timestamps.empty() || std::ranges::binary_search(timestamps, sample.time);
}

}  // namespace keel::timeseries
