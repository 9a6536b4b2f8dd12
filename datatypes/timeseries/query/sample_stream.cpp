// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/sample_stream.h"

#include <algorithm>

namespace keel::timeseries {

SampleStream::SampleStream(Query& query, SeriesId id, Timestamp from, Timestamp to, Direction direction)
    : query_(query),
      id_(id),
      from_(std::max(from, query.view.series(id).retained_from())),
      to_(to),
      direction_(direction),
      latest_(query.view.latest_sample(id)) {}

bool SampleStream::refill() {
    batch_.clear();
    next_ = 0;
    while (batch_.empty()) {
        if (!query_.options.timestamps.empty()) narrow_to_timestamps();
        if (from_ > to_) return true;
        if (query_.spend(0)) return false;
        decode_chunk();
    }
    return true;
}

// Skips the chunks that hold no timestamp of FILTER_BY_TS.
void SampleStream::narrow_to_timestamps() {
    const auto first = std::ranges::lower_bound(query_.options.timestamps, from_);
    const auto end = std::ranges::upper_bound(query_.options.timestamps, to_);
    if (first >= end) return set_exhausted();
    from_ = *first;
    to_ = *std::prev(end);
}

void SampleStream::decode_chunk() {
    const Series& series = query_.view.series(id_);
    const Samples::Chunks& chunks = series.samples.chunks();
    const bool is_forward = direction_ == Direction::forward;
    Timestamp from = from_;
    Timestamp to = to_;
    auto next_chunk = chunks.upper_bound(is_forward ? from : to);
    if (next_chunk == chunks.begin() && !chunks.empty()) ++next_chunk;
    if (next_chunk != chunks.end()) to = std::min(to, next_chunk->first - 1);
    if (!chunks.empty()) {
        const auto chunk = std::prev(next_chunk);
        if (chunk != chunks.begin()) from = std::max(from, chunk->first);
        query_.spend(kSeriesCost + chunk->second.size());
    }

    Samples::Cursor cursor = series.range(from, to);
    while (const Sample* const sample = cursor.next()) add_if_accepted(*sample);
    if (latest_ && from <= latest_->time && latest_->time <= to) add_if_accepted(*latest_);

    if (!is_forward) {
        std::ranges::reverse(batch_);
        to_ = from - 1;
    } else if (to == to_) {
        set_exhausted();
    } else {
        from_ = to + 1;
    }
}

void SampleStream::add_if_accepted(Sample sample) {
    const auto& bounds = query_.options.value_bounds;
    const auto& timestamps = query_.options.timestamps;
    if (bounds && !(bounds->min <= sample.value && sample.value <= bounds->max)) return;
    if (timestamps.empty() || std::ranges::binary_search(timestamps, sample.time)) batch_.push_back(sample);
}

}  // namespace keel::timeseries
