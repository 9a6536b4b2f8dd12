// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/summarize.h"

#include <algorithm>

#include "datatypes/timeseries/rules/packed_state.h"

namespace keel::timeseries {

namespace {

constexpr std::int64_t kPartsPerBucket = 64;
constexpr std::size_t kMinCachedInputs = 64;
constexpr std::size_t kMaxCachedParts = 4 * kPartsPerBucket;

// Reads the columns of a rule's inputs side by side.
class InputReader {
  public:
    InputReader(const Rule& rule, std::span<const Samples> columns, Timestamp from, Timestamp to) : rule_(rule) {
        for (const Samples& column : columns) cursors_.push_back(column.range(from, to));
        next_ = cursors_.front().next();
    }

    // Returns the number of inputs that it added.
    std::size_t read_until(Timestamp last, Summary& summary) {
        std::size_t count = 0;
        for (; next_ != nullptr && next_->time <= last; next_ = cursors_.front().next(), ++count) {
            if (rule_.is_chained())
                summary.merge(take_state());
            else
                summary.add(*next_);
        }
        return count;
    }

  private:
    Summary take_state() {
        PackedState numbers{next_->value};
        for (std::size_t i = 1; i < cursors_.size(); ++i) numbers[i] = cursors_[i].next()->value;
        return unpack_state(rule_.aggregator, numbers);
    }

    const Rule& rule_;
    std::vector<Samples::Cursor> cursors_;
    const Sample* next_;
};

}  // namespace

Summary summarize_bucket(Rule& rule, const Samples& source, const Bucket& bucket) {
    const auto columns = rule.is_chained() ? std::span<const Samples>{rule.inputs} : std::span{&source, 1};
    const Sample* const newest = columns.front().last();
    if (newest == nullptr) return {};
    auto& cached = rule.cache.parts;
    if (cached.size() > kMaxCachedParts) cached.clear();
    const std::int64_t part_span = (bucket.last - bucket.start) / kPartsPerBucket;
    std::optional<InputReader> reader;
    Summary total;
    for (Timestamp last = bucket.start - 1; last < std::min(bucket.last, newest->time);) {
        const Timestamp start = last + 1;
        last = start + std::min(part_span, bucket.last - start);
        if (const auto found = cached.find(last); found != cached.end()) {
            total.merge(found->second.summary);
            reader.reset();
            continue;
        }
        if (!reader) reader.emplace(rule, columns, start, bucket.last);
        Summary part;
        if (reader->read_until(last, part) >= kMinCachedInputs) cached.insert({last, {start, part}});
        total.merge(part);
    }
    return total;
}

Summary summarize_in_order(const Samples& source, Timestamp from, Timestamp to) {
    Summary summary;
    for (auto cursor = source.range(from, to); const Sample* sample = cursor.next();) summary.add(*sample);
    return summary;
}

}  // namespace keel::timeseries
