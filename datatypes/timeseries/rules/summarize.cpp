// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/summarize.h"

#include <algorithm>
#include <utility>

#include "datatypes/timeseries/rules/packed_state.h"

namespace keel::timeseries {

namespace {

constexpr std::int64_t kPartsPerBucket = 64;
constexpr std::size_t kMinCachedInputs = 64;
constexpr std::size_t kMaxCachedParts = 4 * kPartsPerBucket;
constexpr std::size_t kSamplesBetweenPrefixes = 512;
constexpr std::size_t kMaxCachedPrefixes = 32;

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
        if (last >= newest->time && !rule.is_chained()) {
            total.merge(summarize_in_order(rule.cache, source, start, last));
            break;
        }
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

Summary summarize_in_order(RuleCache& cache, const Samples& source, Timestamp from, Timestamp to) {
    auto& prefixes = cache.prefixes;
    if (std::exchange(cache.prefix_start, from) != from) prefixes.clear();
    while (!prefixes.empty() && prefixes.back().last >= to) prefixes.pop_back();
    Summary summary = prefixes.empty() ? Summary{} : prefixes.back().summary;
    auto cursor = source.range(prefixes.empty() ? from : prefixes.back().last + 1, to);
    for (std::size_t count = 1; const Sample* sample = cursor.next(); ++count) {
        summary.add(*sample);
        if (count % kSamplesBetweenPrefixes != 0) continue;
        if (prefixes.size() == kMaxCachedPrefixes) prefixes.erase(prefixes.begin());
        prefixes.push_back({sample->time, summary});
    }
    return summary;
}

}  // namespace keel::timeseries
