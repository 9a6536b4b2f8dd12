// SPDX-License-Identifier: BSD-3-Clause
//
// The time zones that rules carry, against Abseil's reading of the system's database.
#include "datatypes/timeseries/aggregation/zone_rules.h"

#include <absl/time/time.h>

#include <catch2/catch.hpp>

#include "datatypes/timeseries/aggregation/time_zones.h"
#include "datatypes/timeseries/aggregation/zone_aliases.h"

namespace keel::timeseries::zone_rules_test {

// Compares both directions around every clock change of these years.
bool agrees(const ZoneRules& rules, const absl::TimeZone& expected, std::int64_t first_year, std::int64_t end_year) {
    constexpr std::int64_t kDistances[] = {-90000, -3601, -1800, -1, 0, 1, 1800, 3600, 90000, 1000000, 5000000};
    const std::int64_t end = ZoneRules::start_of_year(end_year);
    for (std::int64_t change = ZoneRules::start_of_year(first_year); change < end; change = rules.span_at(change).end) {
        for (const std::int64_t distance : kDistances) {
            const std::int64_t time = change + distance;
            const std::int64_t local = time + rules.span_at(change).offset;
            if (rules.span_at(time).offset != expected.At(absl::FromUnixSeconds(time)).offset) return false;
            const absl::Time instant = absl::FromCivil(absl::CivilSecond{} + local, expected);
            if (rules.first_instant_of(local) != absl::ToUnixSeconds(instant)) return false;
        }
    }
    return true;
}

void check_zone(const std::string& name) {
    CAPTURE(name);
    absl::TimeZone expected;
    REQUIRE(absl::LoadTimeZone(name, &expected));
    const auto installed = find_time_zone(name, {});
    REQUIRE(installed.has_value());
    const auto carried = ZoneRules::parse((*installed)->rules_text);
    REQUIRE(carried.has_value());
    CHECK(carried->text() == (*installed)->rules_text);
    CHECK(agrees(*carried, expected, 1970, 2240));
    CHECK(agrees(*carried, expected, 290'000'000, 290'000'030));
}

TEST_CASE("time zones: carried rules equal those of the database") {
    // Among them: irregular changes until 2087, a skipped day, and changes at midnight or by half an hour.
    for (const char* name : {"Europe/Berlin", "America/New_York", "Asia/Kolkata", "Africa/Casablanca", "Asia/Gaza",
                             "Pacific/Apia", "America/Santiago", "America/Nuuk", "Australia/Lord_Howe", "Etc/GMT+5"})
        check_zone(name);
}

TEST_CASE("time zones: equal rules share one object") {
    const auto first = find_time_zone("Mars/Olympus", "1997 0 100 3600");
    REQUIRE(first.has_value());
    CHECK(*find_time_zone("Mars/Olympus", "1997 0 100 3600") == *first);
    CHECK(*find_time_zone("Mars/Olympus", "1997 0 100 7200") != *first);
}

TEST_CASE("time zones: invalid rules are refused") {
    for (const Bytes text : {"", "1997", "1996 0", "2201 0", "1997 86401", "1997 0 5", "1997 0 0 60", "1997 0 -5 60",
                             "1997 0 5 -86401", "1997 0 999999999 60", "1997 0 5 x", "1997 0 5 60 86399 0"}) {
        CAPTURE(text);
        CHECK_FALSE(ZoneRules::parse(text).has_value());
    }
}

TEST_CASE("time zones: an alias names its zone") {
    CHECK(canonical_zone_name("US/Eastern") == "America/New_York");
    CHECK(canonical_zone_name("Europe/Berlin") == "Europe/Berlin");
}

}  // namespace keel::timeseries::zone_rules_test
