// SPDX-License-Identifier: BSD-3-Clause
#include "replication/stream_times.h"

#include <catch2/catch.hpp>
#include <cstdint>
#include <vector>

#include "protocol/base/random.h"

TEST_CASE("stream times: a byte is never reported as newer than it is, and recent ones are exact to a millisecond") {
    keel::Random random{Catch::rngSeed()};
    keel::repl::StreamTimes times;
    CHECK(!times.time_of(1));
    std::vector<std::int64_t> written_us;  // by byte
    std::int64_t now_us = 1;
    for (int step = 0; step < 10'000; ++step) {
        now_us += static_cast<std::int64_t>(random.below(1500));
        if (random.below(4000) == 0) written_us.resize(written_us.size() / 2);  // a full resync
        times.note(written_us.size(), now_us);
        written_us.insert(written_us.end(), 1 + random.below(5), now_us);
        const std::size_t end = 1 + random.below(written_us.size());
        REQUIRE(times.time_of(end).value_or(now_us + 1) <= written_us[end - 1]);
        REQUIRE(now_us - times.time_of(written_us.size()).value_or(0) < 1000);
    }
}
