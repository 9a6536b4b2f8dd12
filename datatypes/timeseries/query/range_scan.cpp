// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/query/range_scan.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "datatypes/timeseries/query/sample_stream.h"

namespace keel::timeseries {

namespace {

constexpr std::uint64_t kMaxEmptyBuckets = 2000000;
constexpr ErrorText kTooManyEmptyBuckets{
    "ERR TSDB: EMPTY would report more than 2000000 empty buckets: use a shorter range, longer buckets or COUNT"};

// For each bucket of a scan, finds the nearest samples outside it that are not NaN, also beyond the queried range.
class NeighbourFinder {
  public:
    NeighbourFinder(Query& query, SeriesId id)
        : options_(query.options),
          ahead_(stream_from_start(query, id, options_.direction)),
          behind_(stream_from_start(query, id, options_.is_forward() ? Direction::reverse : Direction::forward)) {}

    // False: call it again in the next step.
    [[nodiscard]] bool prepare(Bucket bucket) {
        bucket = {std::max(bucket.start, options_.from), std::min(bucket.last, options_.to)};
        if (!skip_until(behind_, [this](Sample next) { return next.time < options_.from || next.time > options_.to; }))
            return false;
        if (!passed_) passed_ = head_of(behind_);
        return skip_until(ahead_, [&](Sample next) {
            return options_.is_forward() ? next.time > bucket.last : next.time < bucket.start;
        });
    }

    // Moves past the bucket, whose samples are in `summary`.
    TwaEdges take_edges(Bucket bucket, const Summary& summary) {
        TwaEdges edges{std::max(bucket.start, options_.from), std::min(bucket.end(), options_.to), passed_,
                       head_of(ahead_)};
        if (!options_.is_forward()) std::swap(edges.before, edges.after);
        if (summary.count != 0) passed_ = options_.is_forward() ? summary.last : summary.first;
        return edges;
    }

  private:
    static SampleStream stream_from_start(Query& query, SeriesId id, Direction direction) {
        const Timestamp start = query.options.is_forward() ? query.options.from : query.options.to;
        if (direction == Direction::forward) return {query, id, start, kMaxTimestamp, direction};
        return {query, id, 0, start, direction};
    }

    static std::optional<Sample> head_of(const SampleStream& stream) {
        return stream.head() == nullptr ? std::nullopt : std::optional{*stream.head()};
    }

    static bool skip_until(SampleStream& stream, absl::FunctionRef<bool(Sample)> is_wanted) {
        for (; stream.prepare(); stream.pop()) {
            const Sample* const head = stream.head();
            if (head == nullptr || (!std::isnan(head->value) && is_wanted(*head))) return true;
        }
        return false;
    }

    const QueryOptions& options_;
    SampleStream ahead_;
    SampleStream behind_;
    std::optional<Sample> passed_;
};

std::unique_ptr<NeighbourFinder> neighbours_if_needed(Query& query, SeriesId id, std::span<const Aggregator> list) {
    const bool is_needed = std::ranges::any_of(list, [&](Aggregator aggregator) {
        return aggregator == Aggregator::twa || (aggregator == Aggregator::last && query.options.reports_empty_buckets);
    });
    return is_needed ? std::make_unique<NeighbourFinder>(query, id) : nullptr;
}

// Finds the first sample in that direction that passes the filters.
Steps find_passing(Query& query, SeriesId id, Bucket range, Direction direction, std::optional<Timestamp>& found) {
    SampleStream samples{query, id, range.start, range.last, direction};
    while (!samples.prepare()) co_await kEndOfStep;
    if (samples.head() != nullptr) found = samples.head()->time;
}

// Narrows the range to the part in which EMPTY reports every bucket: from the first sample of the series that passes the
// filters to the last one. It then ends before its start if there is none.
Steps narrow_to_filled_span(Query& query, SeriesId id, Bucket& span) {
    const QueryOptions& options = query.options;
    const Bucket range = std::exchange(span, Bucket{0, -1});
    if (range.start > range.last) co_return;
    std::optional<Timestamp> first;
    std::optional<Timestamp> last;
    for (Steps steps = find_passing(query, id, {0, range.start}, Direction::reverse, first); steps.step();)
        co_await kEndOfStep;
    if (!first)
        for (Steps steps = find_passing(query, id, range, Direction::forward, first); steps.step();)
            co_await kEndOfStep;
    if (!first) co_return;
    for (Steps steps = find_passing(query, id, {range.last, kMaxTimestamp}, Direction::forward, last); steps.step();)
        co_await kEndOfStep;
    if (!last)
        for (Steps steps = find_passing(query, id, range, Direction::reverse, last); steps.step();) co_await kEndOfStep;
    if (!last) co_return;
    const Bucket filled{std::max(range.start, options.bucketing.bucket_of(*first).start),
                        std::min(range.last, options.bucketing.bucket_of(*last).last)};
    const std::uint64_t buckets = std::min(options.count, options.bucketing.count_between(filled.start, filled.last));
    if (buckets <= kMaxEmptyBuckets + query.view.series(id).count() + 1)
        span = filled;
    else
        query.fail(kTooManyEmptyBuckets);
}

// False: call it again in the next step.
bool summarize_bucket(SampleStream& samples, Bucket bucket, std::span<const Aggregator> aggregators, Summary& summary) {
    const auto is_inside = [bucket](const Sample& sample) { return bucket.contains(sample.time); };
    while (samples.prepare()) {
        std::span<const Sample> run = samples.run();
        if (run.empty() || !is_inside(run.front())) return true;
        if (!is_inside(run.back())) run = {run.begin(), std::ranges::find_if_not(run, is_inside)};
        summary.add_run(run, aggregators);
        samples.pop(run.size());
    }
    return false;
}

Timestamp reported_time(Bucket bucket, BucketTimestamp choice) {
    if (choice == BucketTimestamp::mid) return bucket.start + (bucket.end() - bucket.start) / 2;
    return choice == BucketTimestamp::start ? bucket.start : bucket.end();
}

// Also enforces the limit on empty buckets.
bool admit_bucket(Query& query, const Summary& summary, std::span<const Aggregator> aggregators) {
    if (std::ranges::any_of(aggregators, [&](Aggregator each) { return summary.has_value(each); })) return true;
    if (!query.options.reports_empty_buckets) return false;
    if (++query.empty_buckets > kMaxEmptyBuckets) query.fail(kTooManyEmptyBuckets);
    return true;
}

Steps scan_buckets(Query& query, SeriesId id, RowSink sink, std::span<const Aggregator> aggregators) {
    const QueryOptions& options = query.options;
    Bucket span{options.from, options.to};
    if (options.reports_empty_buckets)
        for (Steps steps = narrow_to_filled_span(query, id, span); steps.step();) co_await kEndOfStep;
    if (span.start > span.last) co_return;
    SampleStream samples{query, id, span.start, span.last, options.direction};
    const auto neighbours = neighbours_if_needed(query, id, aggregators);
    const std::size_t cost = kValueCost * aggregators.size() + (options.bucketing.is_calendar() ? kSeriesCost : 0);
    std::vector<double> values(aggregators.size());
    Timestamp position = options.is_forward() ? span.start : span.last;
    for (std::uint64_t rows = 0; rows < options.count;) {
        if (!options.reports_empty_buckets) {
            while (!samples.prepare()) co_await kEndOfStep;
            if (samples.head() == nullptr) break;
            position = samples.head()->time;
        }
        const Bucket bucket = options.bucketing.bucket_of(position);
        Summary summary;
        while (!summarize_bucket(samples, bucket, aggregators, summary)) co_await kEndOfStep;
        while (neighbours && !neighbours->prepare(bucket)) co_await kEndOfStep;
        const TwaEdges edges = neighbours ? neighbours->take_edges(bucket, summary) : TwaEdges{};
        if (admit_bucket(query, summary, aggregators)) {
            for (std::size_t i = 0; i < values.size(); ++i) values[i] = summary.value(aggregators[i], edges);
            sink(reported_time(bucket, options.bucket_timestamp), values);
            ++rows;
        }
        if (query.spend(cost)) co_await kEndOfStep;
        if (bucket.contains(options.is_forward() ? span.last : span.start)) break;
        position = options.is_forward() ? bucket.last + 1 : bucket.start - 1;
    }
}

Steps scan_samples(Query& query, SeriesId id, RowSink sink) {
    SampleStream samples{query, id, query.options.from, query.options.to, query.options.direction};
    for (std::uint64_t rows = 0; rows < query.options.count; ++rows) {
        while (!samples.prepare()) co_await kEndOfStep;
        if (samples.head() == nullptr) break;
        sink(samples.head()->time, {&samples.head()->value, 1});
        samples.pop();
        if (query.spend(kValueCost)) co_await kEndOfStep;
    }
}

}  // namespace

Steps scan_range(Query& query, SeriesId id, RowSink sink, std::size_t key_index) {
    const auto aggregators = query.options.aggregators_of(key_index);
    if (aggregators.empty()) return scan_samples(query, id, std::move(sink));
    return scan_buckets(query, id, std::move(sink), aggregators);
}

BufferedScan::BufferedScan(Query& query, SeriesId id, std::size_t key_index) {
    const auto keep = [this](Timestamp time, std::span<const double> values) {
        for (const double value : values) cells_.push_back({time, value});
    };
    scan_ = scan_range(query, id, keep, key_index);
}

Steps write_range(Query& query, SeriesId id, Reply& out, std::size_t& count) {
    return scan_range(query, id, [&out, &count](Timestamp time, std::span<const double> values) {
        write_row(out, time, values);
        ++count;
    });
}

Steps write_named_range(Query& query) {
    return write_range(query, query.options.named.front(), query.reply, query.length);
}

std::optional<Timestamp> earliest_time(const Series& series) {
    const auto first = series.samples.first_in(series.retained_from(), kMaxTimestamp);
    return first ? std::optional{first->time} : std::nullopt;
}

}  // namespace keel::timeseries
