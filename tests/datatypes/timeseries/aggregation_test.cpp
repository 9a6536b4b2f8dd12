// SPDX-License-Identifier: BSD-3-Clause
//
// Summaries and buckets. The expected instants were computed with date(1).
#include <catch2/catch.hpp>
#include <cmath>
#include <random>

#include "datatypes/timeseries/aggregation/bucketing.h"
#include "datatypes/timeseries/aggregation/summary.h"
#include "tests/support/seed.h"

namespace keel::timeseries::aggregation_test {

constexpr Timestamp kHourMs = 3600000;

Bucketing buckets(Bytes duration, Bytes zone = {}, Timestamp alignment = 0) {
    const auto parsed = Bucketing::parse(duration, alignment, zone);
    REQUIRE(parsed.has_value());
    return *parsed;
}

TEST_CASE("time series summary: merged parts equal the whole") {
    std::mt19937 random{test_seed()};
    Summary whole;
    Summary merged;
    Timestamp time = 0;
    for (int i = 0; i < 50; ++i) {
        Summary part;
        for (auto left = random() % 4; left > 0; --left) {
            time += static_cast<Timestamp>(1 + random() % 9);
            const Sample sample{time, random() % 5 == 0 ? NAN : static_cast<double>(random() % 1000)};
            part.add(sample);
            whole.add(sample);
        }
        merged.merge(part);
    }
    for (int number = 1; number <= static_cast<int>(Aggregator::count_all); ++number) {
        const auto aggregator = static_cast<Aggregator>(number);
        INFO(aggregator_name(aggregator));
        CHECK(merged.value(aggregator) == whole.value(aggregator));
    }
}

// Fails if the compiler fuses multiplications and additions, as it may on AArch64.
TEST_CASE("time series summary: every product is rounded before it is added") {
    constexpr double kDistance = 1 + 0x1p-27;  // its square is 1 + 2^-26 + 2^-54
    Summary summary{.count = 1, .shifted_squares = -1};
    summary.add({1, kDistance});
    CHECK(summary.shifted_squares == 0x1p-26);
    const Summary pair{.count = 2, .shifted_sum = kDistance, .shifted_squares = 0.5 + 0x1p-27 + 0x1p-53};
    CHECK(pair.value(Aggregator::var_p) == 0x1p-54);
}

TEST_CASE("time series summary: large values keep their variance and their average") {
    Summary close;
    Summary huge;
    for (int i = 0; i < 3; ++i) {
        close.add({i, 1e15 + i});
        huge.add({i, 0x1p1023});
    }
    CHECK(close.value(Aggregator::var_s) == 1);
    CHECK(huge.value(Aggregator::avg) == 0x1p1023);
}

TEST_CASE("time series buckets: calendar bounds follow leap years and clock changes") {
    const struct {
        Bytes duration;
        Bytes zone;
        Timestamp start_seconds;
        Timestamp hours;
        Timestamp alignment = 0;
    } cases[] = {
        {"1d", "Europe/Berlin", 1711839600, 23},                 // 2024-03-31
        {"1d", "Europe/Berlin", 1729980000, 25},                 // 2024-10-27
        {"1w", "Europe/Berlin", 1711321200, 7 * 24 - 1},         // 2024-03-25
        {"1mo", "Europe/Berlin", 1706742000, 29 * 24},           // 2024-02-01
        {"1mo", "Europe/Berlin", 4105119600, 28 * 24},           // 2100-02-01
        {"1y", "UTC", 1704067200, 366 * 24},                     // 2024-01-01
        {"1d", "America/Sao_Paulo", 1541300400, 23},             // 2018-11-04 01:00
        {"1d", "Pacific/Apia", 1325239200, 24},                  // 2011-12-31
        {"1d", "Europe/Berlin", 1711774800, 23, 1577854800000},  // 2024-03-30 06:00
        {"1y", "UTC", 1680739200, 366 * 24, 1901664000000},      // 2023-04-06
    };
    for (const auto& each : cases) {
        INFO(each.duration << ' ' << each.zone << ' ' << each.start_seconds);
        const Timestamp start = each.start_seconds * 1000;
        const Timestamp end = start + each.hours * kHourMs;
        for (const Timestamp time : {start, start + kHourMs, end - 1}) {
            const Bucket bucket = buckets(each.duration, each.zone, each.alignment).bucket_of(time);
            CHECK(bucket.start == start);
            CHECK(bucket.end() == end);
        }
    }
}

TEST_CASE("time series buckets: they cover all timestamps without gaps") {
    std::mt19937_64 random{test_seed()};
    for (const Bucketing& each :
         {buckets("7", {}, kMaxTimestamp), buckets("9223372036854775807", {}, 5), buckets("1d", "America/St_Johns"),
          buckets("10000y", "Asia/Tokyo"), buckets("3w", "Europe/Berlin", kMaxTimestamp / 1000 * 1000)}) {
        CHECK(each.bucket_of(0).start == 0);
        CHECK(each.bucket_of(kMaxTimestamp).last == kMaxTimestamp);
        for (unsigned shift = 1; shift < 64; ++shift) {
            const auto time = static_cast<Timestamp>(random() >> shift);
            const Bucket bucket = each.bucket_of(time);
            REQUIRE(bucket.contains(time));
            if (bucket.start != 0) REQUIRE(each.bucket_of(bucket.start - 1).end() == bucket.start);
        }
    }
}

TEST_CASE("time series buckets: nesting") {
    const Bytes berlin = "Europe/Berlin";
    const std::tuple<Bucketing, Bucketing, bool> cases[] = {
        {buckets("10"), buckets("30", {}, 20), true},
        {buckets("10"), buckets("30", {}, 5), false},
        {buckets("10"), buckets("25"), false},
        {buckets("3600000"), buckets("1d", berlin), true},
        {buckets("7200000", {}, kHourMs), buckets("1d", berlin), false},
        {buckets("3600000"), buckets("1d", "Asia/Kolkata"), false},
        {buckets("1800000"), buckets("1mo", "Asia/Kolkata"), true},
        {buckets("3600000"), buckets("1d", "Australia/Lord_Howe"), false},
        {buckets("86400000"), buckets("1y"), true},
        {buckets("1d", berlin), buckets("1mo", berlin), true},
        {buckets("1d", berlin), buckets("1mo"), false},
        {buckets("1d", {}, kHourMs), buckets("1mo"), false},
        {buckets("1w"), buckets("1mo"), false},
        {buckets("7d"), buckets("2w"), false},
        {buckets("3mo"), buckets("1y"), true},
        {buckets("5mo"), buckets("1y"), false},
    };
    for (const auto& [inner, outer, nests] : cases) {
        INFO(inner.duration_text() << " in " << outer.duration_text() << ' ' << outer.zone());
        CHECK(inner.nests_in(outer) == nests);
    }
}

TEST_CASE("time series buckets: only IANA names are time zones") {
    for (const Bytes zone : {"localtime", "posixrules", "right/UTC", "/usr/share/zoneinfo/UTC", "Europe/../UTC",
                             "Europe//Berlin", "Europe/", "Europe", "file:UTC", "Fixed/UTC+01:00:00", "Mars/Olympus"}) {
        INFO(zone);
        CHECK_FALSE(Bucketing::parse("1d", 0, zone).has_value());
    }
    CHECK(buckets("1d", "Etc/GMT+5").zone() == "Etc/GMT+5");
}

}  // namespace keel::timeseries::aggregation_test
