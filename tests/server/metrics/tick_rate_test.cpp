// SPDX-License-Identifier: BSD-3-Clause
#include "server/metrics/tick_rate.h"

#include <catch2/catch.hpp>

using namespace keel;

TEST_CASE("tick rate: a preemption before any reading does not change the result") {
    constexpr std::uint64_t kReadingNs = 20'000;
    constexpr std::uint64_t kTicksPerNs = 4;
    int readings = 0;
    for (int preempted = 0; preempted <= readings; ++preempted) {
        std::uint64_t now_ns = 0;
        readings = 0;
        const auto read_ns = [&] { return now_ns += readings++ == preempted ? 50'000'000 : kReadingNs; };
        CAPTURE(preempted);
        const auto scale = measure_tick_scale([&] { return kTicksPerNs * read_ns(); }, read_ns);
        CHECK(scale == (std::uint64_t{1} << 32) / kTicksPerNs);
    }
    CHECK(readings > 100);
}

TEST_CASE("tick rate: a counter that does not advance gives no result") {
    std::uint64_t now_ns = 0;
    CHECK_FALSE(measure_tick_scale([] { return std::uint64_t{7}; }, [&] { return now_ns += 1000; }));
}
