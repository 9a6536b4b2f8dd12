// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/timeseries/rdb/redis_rules.h"

#include <cmath>
#include <limits>

#include "datatypes/timeseries/rdb/fields.h"
#include "datatypes/timeseries/rules/packed_state.h"
#include "datatypes/timeseries/rules/summarize.h"

namespace keel::timeseries {

namespace {

constexpr double kLargestValue = std::numeric_limits<double>::max();

bool tracks_extremes(Aggregator aggregator) {
    return aggregator == Aggregator::min || aggregator == Aggregator::max || aggregator == Aggregator::range;
}

// The sum of the values, and that of their squares.
std::pair<double, double> power_sums(const Summary& state) {
    const double sum = state.shifted_sum + static_cast<double>(state.count) * state.shift;
    return {sum, state.shifted_squares + state.shift * (state.shifted_sum + sum)};
}

Result<Summary> load_average_state(ModuleLoader& in) {
    double sum = 0;
    double count = 0;
    bool has_overflowed = false;
    KEEL_TRY(load_fields(in, sum, count, has_overflowed));
    if (!has_overflowed) return unpack_state(Aggregator::avg, {count, sum});
    return unpack_state(Aggregator::avg, {count, sum * count, sum * Summary::kSumScale * count});
}

Result<Summary> load_twa_state(ModuleLoader& in) {
    Summary state;
    Timestamp start = 0;
    std::uint64_t lacks_left_edge = 0;
    std::uint64_t unused = 0;
    KEEL_TRY(load_fields(in, state.area, state.last.time, state.last.value, start, unused, state.first.time, unused,
                         lacks_left_edge, state.count, unused));
    if (lacks_left_edge == 0) state.first.time = start;
    return state;
}

}  // namespace

bool fits_redis_format(const Rule& rule) {
    if (rule.is_chained() || rule.bucketing.is_calendar()) return false;
    if (is_variance(rule.aggregator)) return std::isfinite(power_sums(rule.state).second);
    return rule.aggregator != Aggregator::avg || std::isfinite(rule.state.sum);
}

void save_redis_state(const Rule& rule, ModuleSaver& out) {
    const Summary& state = rule.state;
    const bool is_empty = !state.has_value(rule.aggregator);
    if (tracks_extremes(rule.aggregator)) {
        save_fields(out, is_empty ? -kLargestValue : state.max, is_empty ? kLargestValue : state.min);
    } else if (is_variance(rule.aggregator)) {
        const auto [sum, squares] = power_sums(state);
        save_fields(out, sum, squares, state.count);
    } else if (rule.aggregator == Aggregator::avg) {
        save_fields(out, state.sum, static_cast<double>(state.count), false);
    } else if (rule.aggregator == Aggregator::twa) {
        const Bucket bucket = rule.open.value_or(Bucket{});
        save_fields(out, state.area, state.last.time, state.last.value, bucket.start, bucket.end(), state.first.time,
                    state.last.time, is_empty || state.first.time != bucket.start, state.count, false);
    } else {
        out.real(is_empty ? 0 : state.value(rule.aggregator));
        if (rule.aggregator == Aggregator::first) save_fields(out, is_empty);
    }
}

Result<Summary> load_redis_state(Aggregator aggregator, ModuleLoader& in) {
    if (aggregator == Aggregator::avg) return load_average_state(in);
    if (aggregator == Aggregator::twa) return load_twa_state(in);
    Summary state;
    if (tracks_extremes(aggregator)) {
        KEEL_TRY(load_fields(in, state.max, state.min));
        state.count = state.max == -kLargestValue && state.min == kLargestValue ? 0 : 1;
        return state;
    }
    if (is_variance(aggregator)) {
        KEEL_TRY(load_fields(in, state.shifted_sum, state.shifted_squares, state.count));
        return state;
    }
    KEEL_TRY(const double value, in.real());
    std::uint64_t is_empty = 0;
    if (aggregator == Aggregator::first) {
        KEEL_TRY(is_empty, in.number());
    }
    return is_empty != 0 ? state : unpack_state(aggregator, {value});
}

void rebuild_variance(Rule& rule, const Samples& source) {
    if (!is_variance(rule.aggregator) || !rule.open || rule.state.count == 0) return;
    const Bucket bucket = *rule.open;
    // A rule that was created during this bucket has seen only its last samples.
    std::uint64_t missing = rule.state.count;
    auto cursor = source.range(bucket.start, bucket.last, Direction::reverse);
    while (const Sample* sample = cursor.next()) {
        if (std::isnan(sample->value) || --missing > 0) continue;
        RuleCache unused;
        const Summary rebuilt = summarize_in_order(unused, source, sample->time, bucket.last);
        if (power_sums(rebuilt) == power_sums(rule.state)) rule.state = rebuilt;
        return;
    }
}

}  // namespace keel::timeseries
