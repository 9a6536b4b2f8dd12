// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/aggregation/summary.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>

namespace keel::timeseries {

namespace {

constexpr auto kAggregatorNames =
    std::to_array<Bytes>({"min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p",
                          "var.s", "twa", "countnan", "countall"});
constexpr double kNoValue = std::numeric_limits<double>::quiet_NaN();

// Unsigned, so that it cannot overflow (invariant 2).
double elapsed_ms(Timestamp from, Timestamp to) {
    return static_cast<double>(static_cast<std::uint64_t>(to) - static_cast<std::uint64_t>(from));
}

double area_between(Sample a, Sample b) {
    return a.time == b.time ? 0 : (a.value / 2 + b.value / 2) * elapsed_ms(a.time, b.time);
}

Sample interpolate(Sample a, Sample b, Timestamp time) {
    if (time <= a.time) return a;
    if (time >= b.time) return b;
    return {time, a.value + (b.value - a.value) * elapsed_ms(a.time, time) / elapsed_ms(a.time, b.time)};
}

double time_weighted_average(const Summary& summary, const TwaEdges& edges) {
    if (summary.count == 0) {
        if (!edges.before || !edges.after) return kNoValue;
        return interpolate(*edges.before, *edges.after, edges.start).value / 2 +
               interpolate(*edges.before, *edges.after, edges.end).value / 2;
    }
    const Sample left = edges.before ? interpolate(*edges.before, summary.first, edges.start) : summary.first;
    const Sample right = edges.after ? interpolate(summary.last, *edges.after, edges.end) : summary.last;
    if (left.time == right.time) return summary.last.value;
    return (area_between(left, summary.first) + summary.area + area_between(summary.last, right)) /
           elapsed_ms(left.time, right.time);
}

double variance_of(const Summary& summary, std::uint64_t degrees_of_freedom) {
    if (summary.count == 0) return kNoValue;
    if (degrees_of_freedom == 0) return 0;
    const double shifted_mean = summary.shifted_sum / static_cast<double>(summary.count);
    return std::max(summary.shifted_squares - summary.shifted_sum * shifted_mean, 0.0) /
           static_cast<double>(degrees_of_freedom);
}

double average_of(const Summary& summary) {
    if (summary.count == 0) return kNoValue;
    const auto count = static_cast<double>(summary.count);
    return std::isfinite(summary.sum) ? summary.sum / count : summary.scaled_sum / count / Summary::kSumScale;
}

bool needs_area_or_variance(Aggregator aggregator) {
    return aggregator >= Aggregator::std_p && aggregator <= Aggregator::twa;
}

// Leaves out the area and the variance. The summary must have a sample that is not NaN.
void add_totals(Summary& summary, std::span<const Sample> run) {
    double min = summary.min;
    double max = summary.max;
    double sum = summary.sum;
    double scaled_sum = summary.scaled_sum;
    std::size_t nans = 0;
#pragma GCC unroll 4
    for (const Sample& sample : run) {
        const double value = sample.value;
        if (std::isnan(value)) [[unlikely]] {
            ++nans;
            continue;
        }
        min = std::min(min, value);
        max = std::max(max, value);
        sum += value;
        scaled_sum += value * Summary::kSumScale;
    }
    summary.min = min;
    summary.max = max;
    summary.sum = sum;
    summary.scaled_sum = scaled_sum;
    summary.count += run.size() - nans;
    summary.nan_count += nans;
    const auto outermost = std::find_if(run.rbegin(), run.rend(), [](Sample each) { return !std::isnan(each.value); });
    if (outermost != run.rend()) (outermost->time >= summary.last.time ? summary.last : summary.first) = *outermost;
}

}  // namespace

std::optional<Aggregator> parse_aggregator(Bytes name) {
    for (std::size_t i = 0; i < kAggregatorNames.size(); ++i) {
        if (equal_nocase(name, kAggregatorNames[i])) return static_cast<Aggregator>(i + 1);
    }
    return std::nullopt;
}

Bytes aggregator_name(Aggregator aggregator) { return kAggregatorNames[static_cast<std::size_t>(aggregator) - 1]; }

void Summary::add(Sample sample) {
    if (std::isnan(sample.value)) {
        ++nan_count;
        return;
    }
    if (count++ == 0) {
        first = last = sample;
        min = max = shift = sample.value;
    } else if (sample.time >= last.time) {
        area += area_between(last, sample);
        last = sample;
    } else {
        area += area_between(sample, first);
        first = sample;
    }
    min = std::min(min, sample.value);
    max = std::max(max, sample.value);
    sum += sample.value;
    scaled_sum += sample.value * kSumScale;
    const double distance = sample.value - shift;
    shifted_sum += distance;
    shifted_squares += distance * distance;
}

[[gnu::flatten]] void Summary::add_run(std::span<const Sample> run, std::span<const Aggregator> aggregators) {
    if (std::ranges::any_of(aggregators, needs_area_or_variance)) {
        Summary local = *this;  // cannot alias the samples, so it stays in registers
        for (const Sample& sample : run) local.add(sample);
        *this = local;
        return;
    }
    for (; count == 0 && !run.empty(); run = run.subspan(1)) add(run.front());
    add_totals(*this, run);
}

void Summary::merge(const Summary& later) {
    const std::uint64_t all_nans = nan_count + later.nan_count;
    if (count == 0) {
        *this = later;
    } else if (later.count != 0) {
        count += later.count;
        area += area_between(last, later.first) + later.area;
        last = later.last;
        min = std::min(min, later.min);
        max = std::max(max, later.max);
        sum += later.sum;
        scaled_sum += later.scaled_sum;
        const double distance = later.shift - shift;
        const double added = later.shifted_sum + static_cast<double>(later.count) * distance;
        shifted_sum += added;
        shifted_squares += later.shifted_squares + distance * (later.shifted_sum + added);
    }
    nan_count = all_nans;
}

bool Summary::has_value(Aggregator aggregator) const {
    if (aggregator == Aggregator::count_nan) return nan_count != 0;
    return count != 0 || (aggregator == Aggregator::count_all && nan_count != 0);
}

double Summary::value(Aggregator aggregator, const TwaEdges& edges) const {
    const auto unless_empty = [this](double result) { return count == 0 ? kNoValue : result; };
    switch (aggregator) {
        case Aggregator::min: return unless_empty(min);
        case Aggregator::max: return unless_empty(max);
        case Aggregator::sum: return sum;
        case Aggregator::avg: return average_of(*this);
        case Aggregator::count: return static_cast<double>(count);
        case Aggregator::first: return unless_empty(first.value);
        case Aggregator::last: return count == 0 && edges.before ? edges.before->value : unless_empty(last.value);
        case Aggregator::range: return unless_empty(max - min);
        case Aggregator::std_p: return std::sqrt(variance_of(*this, count));
        case Aggregator::std_s: return std::sqrt(variance_of(*this, count - 1));
        case Aggregator::var_p: return variance_of(*this, count);
        case Aggregator::var_s: return variance_of(*this, count - 1);
        case Aggregator::twa: return time_weighted_average(*this, edges);
        case Aggregator::count_nan: return static_cast<double>(nan_count);
        case Aggregator::count_all: return static_cast<double>(count + nan_count);
    }
    return kNoValue;
}

}  // namespace keel::timeseries
