// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rules/direct_rule.h"

#include <absl/functional/function_ref.h>

#include <algorithm>
#include <cmath>

#include "datatypes/timeseries/rules/packed_state.h"
#include "datatypes/timeseries/rules/summarize.h"

namespace keel::timeseries {

namespace {

constexpr double kRelativeTolerance = 1e-9;
constexpr double kTolerancePerAddition = 1e-14;
constexpr double kTolerancePerSquare = 2e-15;

std::optional<Sample> sample_before(const Samples& samples, Timestamp time) {
    return samples.first_in(0, time - 1, Direction::reverse);
}

std::optional<Sample> sample_after(const Samples& samples, Timestamp time) {
    return time == kMaxTimestamp ? std::nullopt : samples.first_in(time + 1, kMaxTimestamp);
}

std::optional<Sample> unless_nan(std::optional<Sample> sample) {
    return sample && std::isnan(sample->value) ? std::nullopt : sample;
}

// A time-weighted average begins with a sample interpolated at the start of its bucket, unless a neighbour is NaN.
void add_left_edge(Summary& summary, Timestamp start, Sample before, Sample first) {
    if (first.time == start || before.time >= start) return;
    const double share = static_cast<double>(start - before.time) / static_cast<double>(first.time - before.time);
    summary.add({start, before.value + (first.value - before.value) * share});
}

// Whether two values of one bucket differ by no more than the order of the additions explains.
bool equal_but_for_rounding(Aggregator aggregator, const Rollup& computed, double stored) {
    if (!computed.change.value) return false;
    const double value = *computed.change.value;
    const bool is_sum = aggregator == Aggregator::sum || aggregator == Aggregator::avg || aggregator == Aggregator::twa;
    if (!is_sum && !is_variance(aggregator)) return value == stored;
    if (!std::isfinite(value) || !std::isfinite(stored)) return true;
    const Summary& summary = computed.summary;
    // Terms of opposite signs cancel, but their rounding errors remain.
    const double largest_term = is_sum ? std::max(-summary.min, summary.max) : value;
    return std::abs(value - stored) <= kRelativeTolerance * std::abs(value) +
                                           kTolerancePerAddition * static_cast<double>(summary.count) * largest_term;
}

// Redis subtracts sums of squares, so its error grows with the square of the values, however close they are.
bool equal_but_for_cancellation(Aggregator aggregator, const Summary& summary, double stored) {
    if (summary.count == 0) return false;
    const bool is_deviation = aggregator == Aggregator::std_p || aggregator == Aggregator::std_s;
    const double value = summary.value(aggregator);
    const double difference = is_deviation ? value * value - stored * stored : value - stored;
    const double largest = std::max(-summary.min, summary.max);
    return std::abs(difference) <= kTolerancePerSquare * static_cast<double>(summary.count) * largest * largest;
}

// A rule that was created during a bucket has seen only its last samples.
bool has_suffix(const Samples& source, const Bucket& bucket, absl::FunctionRef<bool(const Summary&)> matches) {
    Summary suffix;
    auto cursor = source.range(bucket.start, bucket.last, Direction::reverse);
    while (const Sample* sample = cursor.next()) {
        suffix.add(*sample);
        if (matches(suffix)) return true;
    }
    return false;
}

std::optional<double> stored_value(const Rule& rule, const Bucket& bucket, const Samples* destination) {
    if (rule.is_open(bucket)) return rollup_of(rule, bucket, rule.state).change.value;
    return destination == nullptr ? std::nullopt : destination->find(bucket.start);
}

Summary summarize_samples(Rule& rule, const Samples& source, const Bucket& bucket) {
    // Loading rebuilds this state from the samples, and must round in the same way (rdb/redis_rules.cpp).
    if (is_variance(rule.aggregator) && rule.is_open(bucket))
        return summarize_in_order(rule.cache, source, bucket.start, bucket.last);
    return summarize_bucket(rule, source, bucket);
}

}  // namespace

void append_to_rule(Rule& rule, Sample sample, const Sample* previous, Rollups& out) {
    if (!rule.open || !rule.open->contains(sample.time)) {
        const bool has_left_edge = rule.aggregator == Aggregator::twa && rule.open && previous != nullptr;
        open_next_bucket(rule, sample.time, out, unless_nan(sample));
        if (has_left_edge) add_left_edge(rule.state, rule.bucketing.bucket_of(sample.time).start, *previous, sample);
    }
    rule.cache.invalidate(sample.time, sample.time);
    rule.state.add(sample);
}

Timestamp oldest_needed_sample(Rule& rule, const Samples& source, Timestamp retained_from) {
    RuleCache& cache = rule.cache;
    if (cache.oldest.contains(retained_from)) return cache.needed_from;
    cache.oldest = rule.bucketing.bucket_of(retained_from);
    cache.needed_from = cache.oldest.start;
    if (rule.aggregator != Aggregator::twa) return cache.needed_from;
    // A change also affects the previous bucket, which in turn depends on the sample before it.
    if (const auto previous = sample_before(source, cache.needed_from)) {
        cache.needed_from = rule.bucketing.bucket_of(previous->time).start;
        if (const auto edge = sample_before(source, cache.needed_from)) cache.needed_from = edge->time;
    }
    return cache.needed_from;
}

bool replace_redis_variance(Rule& rule, const Samples& source, const Samples* destination, Timestamp time,
                            Rollups& out) {
    const Bucket bucket = rule.bucketing.bucket_of(time);
    const std::optional<double> stored = stored_value(rule, bucket, destination);
    if (!stored) return false;
    const Summary summary = summarize_samples(rule, source, bucket);
    const Rollup rollup = rollup_of(rule, bucket, summary);
    if (equal_but_for_rounding(rule.aggregator, rollup, *stored)) return false;
    const auto matches = [&](const Summary& part) {
        return equal_but_for_cancellation(rule.aggregator, part, *stored);
    };
    if (!has_suffix(source, bucket, matches)) return false;
    if (rule.is_open(bucket))
        rule.state = summary;
    else
        out.push_back(rollup);
    return true;
}

Correction::Correction(Rule& rule, const Samples& source, const Samples* destination, const SampleChange& change)
    : rule_(rule), source_(source), change_(change) {
    const Timestamp newest = source.last()->time;
    if (!rule.open) rule.open = rule.bucketing.bucket_of(newest);
    const bool is_twa = rule.aggregator == Aggregator::twa;
    if (is_twa || (!change.value && change.to == newest)) {
        if (const auto previous = sample_before(source, change.from)) include(previous->time, destination);
    }
    include(change.from, destination);
    include(change.to, destination);
    if (is_twa) {
        if (const auto next = sample_after(source, change.to)) include(next->time, destination);
    }
}

void Correction::include(Timestamp time, const Samples* destination) {
    if (!affected_.empty() && affected_.back().bucket.contains(time)) return;
    const Bucket bucket = rule_.bucketing.bucket_of(time);
    const std::optional<double> stored = stored_value(rule_, bucket, destination);
    const bool is_complete = !stored || reproduces(bucket, *stored);
    if (!is_complete) replaced_ = source_.find(change_.from);
    affected_.push_back({bucket, stored, is_complete});
}

std::optional<Sample> Correction::right_edge(const Bucket& bucket) const {
    return rule_.aggregator == Aggregator::twa ? unless_nan(sample_after(source_, bucket.last)) : std::nullopt;
}

Summary Correction::recompute(const Bucket& bucket) {
    Summary summary = summarize_samples(rule_, source_, bucket);
    if (rule_.aggregator == Aggregator::twa) {
        const auto before = sample_before(source_, bucket.start);
        const auto first = source_.first_in(bucket.start, bucket.last);
        if (before && first) add_left_edge(summary, bucket.start, *before, *first);
    }
    return summary;
}

bool Correction::reproduces(const Bucket& bucket, double stored) {
    const std::optional<Sample> next = right_edge(bucket);
    const auto matches = [&](const Summary& summary) {
        return equal_but_for_rounding(rule_.aggregator, rollup_of(rule_, bucket, summary, next), stored);
    };
    return matches(recompute(bucket)) || has_suffix(source_, bucket, matches);
}

// Applies the change to a summary without its samples. Returns false, and changes nothing, if that is not possible.
bool Correction::adjust(Summary& summary, double value) const {
    const Aggregator aggregator = rule_.aggregator;
    if (aggregator == Aggregator::first || aggregator == Aggregator::last || aggregator == Aggregator::twa)
        return false;
    // An extreme that the samples do not reproduce belongs to a trimmed sample, not to the replaced one.
    if (!replaced_ || aggregator == Aggregator::min || aggregator == Aggregator::max) {
        summary.add({change_.from, value});
        return true;
    }
    const double difference = value - *replaced_;
    if (std::isnan(difference) || (aggregator != Aggregator::sum && aggregator != Aggregator::avg)) return false;
    summary.sum += difference;
    summary.scaled_sum += difference * Summary::kSumScale;
    return true;
}

void Correction::adjust_incomplete(const Affected& affected, Rollups& out) {
    if (!change_.value || !affected.stored) return;
    const bool is_open = rule_.is_open(affected.bucket);
    if (!is_open && packed_size(rule_.aggregator) > 1) return;
    Summary summary = is_open ? rule_.state : unpack_state(rule_.aggregator, {*affected.stored});
    if (!adjust(summary, *change_.value)) return;
    if (is_open)
        rule_.state = summary;
    else
        out.push_back(rollup_of(rule_, affected.bucket, summary));
}

// After all samples of the open bucket were deleted, the bucket of the last remaining sample is open again.
void Correction::reopen_last_bucket(Rollups& out) {
    const Sample* const newest = source_.last();
    const bool is_emptied = rule_.open && (newest == nullptr || newest->time < rule_.open->start);
    if (!is_emptied || rule_.state.has_value(rule_.aggregator)) return;
    rule_.open.reset();
    const Affected& previous = affected_.front();
    if (newest == nullptr || !previous.is_complete || !previous.bucket.contains(newest->time)) return;
    rule_.open = previous.bucket;
    rule_.state = recompute(previous.bucket);
    out.push_back(rollup_of(rule_, previous.bucket, {}));
}

void Correction::finish(Rollups& out) {
    rule_.cache.invalidate(change_.from, change_.to);
    if (change_.from < rule_.cache.oldest.start) rule_.cache = {};
    delete_inner_buckets(rule_, change_, out);
    for (const Affected& affected : affected_) {
        const Bucket& bucket = affected.bucket;
        if (!affected.is_complete)
            adjust_incomplete(affected, out);
        else if (rule_.is_open(bucket))
            rule_.state = recompute(bucket);
        else
            out.push_back(rollup_of(rule_, bucket, recompute(bucket), right_edge(bucket)));
    }
    reopen_last_bucket(out);
}

}  // namespace keel::timeseries
