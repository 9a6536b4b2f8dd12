// SPDX-License-Identifier: BSD-3-Clause
#include "server/sites/growth_forecast.h"

#include <catch2/catch.hpp>

namespace keel::sites {
namespace {

TEST_CASE("growth forecast: follows the net growth of the last minute") {
    GrowthForecast forecast;
    std::int64_t now_us = 0;
    std::int64_t bytes = 0;
    const auto grow = [&](int seconds, std::int64_t bytes_per_second) {
        for (int tick = 0; tick < seconds * 10; ++tick) {
            now_us += 100'000;
            bytes += bytes_per_second / 10;
            forecast.sample(now_us, static_cast<std::uint64_t>(bytes));
        }
        return forecast.seconds_to_grow_by(1'000'000).value_or(-1);
    };
    CHECK(grow(0, 0) == -1);
    CHECK(grow(2, 1000) == 1000);
    CHECK(grow(61, 10'000) == 100);
    CHECK(forecast.seconds_to_grow_by(0).value_or(-1) == 1);
    CHECK(forecast.seconds_to_grow_by(~std::uint64_t{0}).value_or(-1) == 1'000'000'000);
    CHECK(grow(61, 0) == -1);
    CHECK(grow(2, -1000) == -1);
}

}  // namespace
}  // namespace keel::sites
