// SPDX-License-Identifier: BSD-3-Clause
//
// Rollups against a direct computation from all raw samples. The model has its own calendar and aggregators.
#include <chrono>
#include <cmath>
#include <numeric>
#include <random>

#include "datatypes/timeseries/rule.h"
#include "tests/datatypes/timeseries/series_runner.h"
#include "tests/support/seed.h"

namespace keel::timeseries {
namespace {

namespace chrono = std::chrono;
using RawSamples = std::map<Timestamp, double>;

constexpr Timestamp kModelHour = 3'600'000;
constexpr Timestamp kModelDay = 24 * kModelHour;

Timestamp utc_midnight(chrono::sys_days day) { return day.time_since_epoch().count() * kModelDay; }
chrono::year_month_day utc_date(Timestamp time) { return chrono::sys_days{chrono::days{time / kModelDay}}; }

Timestamp berlin_offset(Timestamp time) {
    const auto change = [&](chrono::month month) {
        return utc_midnight(utc_date(time).year() / month / chrono::Sunday[chrono::last]) + kModelHour;
    };
    return change(chrono::March) <= time && time < change(chrono::October) ? 2 * kModelHour : kModelHour;
}

Timestamp berlin_bucket(Bytes level, Timestamp time) {
    if (level == "hour") return time - time % kModelHour;
    chrono::year_month_day date = utc_date(time + berlin_offset(time));
    if (level != "day") date = date.year() / (level == "year" ? chrono::January : date.month()) / 1;
    return utc_midnight(date) - berlin_offset(utc_midnight(date));
}

std::optional<double> aggregate_directly(Bytes name, std::vector<double> values) {
    const auto nans = static_cast<double>(std::erase_if(values, [](double value) { return std::isnan(value); }));
    const auto count = static_cast<double>(values.size());
    if (name == "countall") return nans + count;
    if (name == "countnan") return nans == 0 ? std::nullopt : std::optional{nans};
    if (values.empty()) return std::nullopt;
    const auto [min, max] = std::ranges::minmax(values);
    const double sum = std::accumulate(values.begin(), values.end(), 0.0);
    double squares = 0;
    for (const double value : values) squares += (value - sum / count) * (value - sum / count);
    const double variance = count == 1 ? 0 : squares / (name.ends_with(".s") ? count - 1 : count);
    const std::pair<Bytes, double> results[] = {
        {"min", min},         {"max", max},     {"range", max - min},      {"sum", sum},
        {"avg", sum / count}, {"count", count}, {"first", values.front()}, {"last", values.back()},
        {"var", variance}};
    for (const auto& [prefix, result] : results)
        if (name.starts_with(prefix)) return result;
    return std::sqrt(variance);
}

void require_same_samples(const std::vector<Sample>& actual, const std::vector<Sample>& expected) {
    REQUIRE(actual.size() == expected.size());
    for (std::size_t i = 0; i < actual.size(); ++i) {
        const auto [time, value] = expected[i];
        if (actual[i].time != time || actual[i].value != Approx(value).epsilon(1e-13).margin(1e-8))
            FAIL(actual[i].time << '=' << double_text(actual[i].value) << ", not " << time << '='
                                << double_text(value));
    }
}

// Sends random writes to two servers, of which one keeps saving and loading its keys.
struct RollupModel {
    SeriesRunner steady;
    SeriesRunner reloaded;
    RawSamples raw;
    std::mt19937_64 random{test_seed()};

    Timestamp below(Timestamp limit) { return static_cast<Timestamp>(random() >> 1) % limit; }

    void must(const std::string& commands) {
        steady.must(commands);
        reloaded.must(commands);
    }

    void put(Timestamp time, bool allows_nan) {
        const double value = allows_nan && below(10) == 0 ? NAN : 1e9 + static_cast<double>(below(10000)) / 100;
        if (!std::isnan(value) || !raw.contains(time)) raw[time] = value;
        must("TS.ADD raw " + integer_text(time) + ' ' + double_text(value) + " ON_DUPLICATE LAST");
    }

    void add_and_delete(Timestamp wrong_time) {
        must("TS.ADD raw " + integer_text(wrong_time) + " 1");
        reload({"raw"});
        must("TS.DEL raw " + integer_text(wrong_time) + " +");
    }

    // A late sample, an update or a deletion, at most `lateness` before `now`.
    void correct(Timestamp now, Timestamp lateness, bool allows_nan) {
        const Timestamp time = now - below(lateness);
        const Timestamp action = below(5);
        if (action > 0) return put(action == 1 ? raw.lower_bound(time)->first : time, allows_nan);
        const Timestamp to = time + below(lateness / 2);
        raw.erase(raw.lower_bound(time), raw.upper_bound(to));
        must("TS.DEL raw " + integer_text(time) + ' ' + integer_text(to));
    }

    void reload(std::initializer_list<Bytes> keys) {
        for (const Bytes key : keys) {
            reloaded.reload(key);
            REQUIRE(reloaded.content_hash(key) == steady.content_hash(key));
        }
    }

    std::vector<Sample> with_open_bucket(Bytes key) {
        std::vector<Sample> all = reloaded.samples(key);
        if (const auto open = open_bucket(*reloaded.series(key), [&](Bytes name) { return reloaded.series(name); }))
            all.push_back(*open);
        return all;
    }

    void check_level(Bytes level, Bytes aggregator) {
        CAPTURE(level);
        std::map<Timestamp, std::vector<double>> buckets;
        for (const auto& [time, value] : raw) buckets[berlin_bucket(level, time)].push_back(value);
        std::vector<Sample> expected;
        for (const auto& [start, values] : buckets)
            if (const auto value = aggregate_directly(aggregator, values)) expected.push_back({start, *value});
        require_same_samples(with_open_bucket(level), expected);
    }
};

TEST_CASE("time series: hours, days, months and years equal a direct computation") {
    const auto aggregator = GENERATE(as<std::string>{}, "avg", "sum", "min", "max", "range", "count", "countnan",
                                     "countall", "first", "last", "var.p", "std.s");
    const bool is_trimmed = GENERATE(false, true);
    CAPTURE(aggregator, is_trimmed);
    constexpr Timestamp kRetention = 5 * kModelHour + 1234;
    RollupModel model;
    model.must("TS.CREATE raw CHUNK_SIZE 48; TS.CREATE hour; TS.CREATE day; TS.CREATE month; TS.CREATE year");
    model.must("TS.CREATERULE day month AGGREGATION " + aggregator + " 1mo TIMEZONE Europe/Berlin");
    model.must("TS.CREATERULE raw hour AGGREGATION " + aggregator + " 3600000");
    model.must("TS.CREATERULE hour day AGGREGATION " + aggregator + " 1d TIMEZONE Europe/Berlin");
    model.must("TS.CREATERULE month year AGGREGATION " + aggregator + " 1y TIMEZONE Europe/Berlin");
    if (is_trimmed) model.must("TS.ALTER hour RETENTION 1; TS.ALTER raw RETENTION " + integer_text(kRetention));

    // The nights around a leap day, both clock changes and the end of the year.
    constexpr chrono::year kLeap{2024};
    Timestamp now = 0;
    for (const auto date : {kLeap / 2 / 29, kLeap / 3 / 1, kLeap / 3 / 31, kLeap / 4 / 1, kLeap / 10 / 27,
                            kLeap / 10 / 28, chrono::year{2025} / 1 / 1}) {
        for (now = utc_midnight(date) - 4 * kModelHour; now < utc_midnight(date) + 2 * kModelHour;
             now += 1 + model.below(kModelHour)) {
            model.put(now, true);
            if (model.below(8) == 0) model.add_and_delete(now + (kModelHour << model.below(16)));
            if (model.below(2) == 0)
                model.correct(now, is_trimmed || model.below(4) > 0 ? kRetention : 40 * kModelDay, true);
        }
        model.reload({"raw", "hour", "day", "month", "year"});
    }
    if (is_trimmed)
        model.put(now, true);
    else
        model.check_level("hour", aggregator);
    for (const Bytes level : {"day", "month", "year"}) model.check_level(level, aggregator);
}

TEST_CASE("time series: corrections of large buckets are the same with and without the cache") {
    RollupModel model;
    model.must("TS.CREATE raw CHUNK_SIZE 128; TS.CREATE hour; TS.CREATERULE raw hour AGGREGATION avg 3600000");
    for (Timestamp now = kModelHour - 150'000; now < kModelHour + 150'000; now += 400) {
        model.put(now, true);
        if (model.below(12) > 0) continue;
        model.put(now - model.below(100'000), true);
        if (model.below(2) == 0) model.correct(now, 4000, true);
        if (model.below(4) == 0) model.reload({"raw", "hour"});
    }
    model.check_level("hour", "avg");
}

TEST_CASE("time series: a correction of a recent sample continues from a cached prefix") {
    const auto aggregator = GENERATE(as<std::string>{}, "avg", "var.p");
    RollupModel model;
    model.must("TS.CREATE raw; TS.CREATE hour; TS.CREATERULE raw hour AGGREGATION " + aggregator + " 3600000");
    for (Timestamp now = 2000; now < 8000; now += 2) {
        model.put(now, true);
        if (model.below(60) > 0) continue;
        model.put(now - model.below(2000), true);
        model.correct(now, 20, true);
        if (model.below(2) == 0) model.reload({"raw"});
    }
    CHECK_FALSE(model.steady.series("raw")->links()->rules.front().cache.prefixes.empty());
    model.check_level("hour", aggregator);
}

// Integrates the line through the samples, one millisecond at a time.
std::vector<Sample> time_weighted_directly(const RawSamples& raw, Timestamp length) {
    std::vector<Sample> buckets;
    for (const auto& [time, value] : raw) {
        const Timestamp start = time - time % length;
        if (!buckets.empty() && buckets.back().time == start) continue;
        const Timestamp from = std::max(start, raw.begin()->first);
        const Timestamp to = std::min(start + length, raw.rbegin()->first);
        double area = 0;
        for (Timestamp at = from; at < to; ++at) {
            const auto right = raw.upper_bound(at);
            const auto left = std::prev(right);
            const double share =
                (static_cast<double>(at - left->first) + 0.5) / static_cast<double>(right->first - left->first);
            area += std::lerp(left->second, right->second, share);
        }
        buckets.push_back({start, from == to ? value : area / static_cast<double>(to - from)});
    }
    return buckets;
}

TEST_CASE("time series: a late sample also corrects the time-weighted averages of its neighbours") {
    RollupModel model;
    model.must(GENERATE(as<std::string>{}, "TS.CREATE raw CHUNK_SIZE 48", "TS.CREATE raw RETENTION 35"));
    model.must("TS.CREATE twa; TS.CREATERULE raw twa AGGREGATION twa 10");
    for (Timestamp now = 100; now < 1500; now += 1 + model.below(14)) {
        model.put(now, false);
        if (model.below(8) == 0) model.add_and_delete(now + 1 + model.below(200));
        if (model.below(2) == 0) model.correct(now, 35, false);
        if (model.below(8) == 0) model.reload({"raw", "twa"});
    }
    require_same_samples(model.with_open_bucket("twa"), time_weighted_directly(model.raw, 10));
}

}  // namespace
}  // namespace keel::timeseries
