// SPDX-License-Identifier: BSD-3-Clause
#include "replication/election_timer.h"

#include <catch2/catch.hpp>
#include <cstdint>
#include <limits>

namespace keel::repl {
namespace {

TEST_CASE("election timer: an announced stall lasts at most an hour") {
    const ManualClock clock;
    Random random{1};
    ElectionTimer timer{clock, random};
    const auto granted = [&](std::int64_t seconds) {
        timer.expect_stall(seconds);
        return timer.stall_seconds();
    };
    CHECK(granted(3599) == 3599);
    CHECK(granted(3601) == 3600);
    CHECK(granted(std::numeric_limits<std::int64_t>::max()) == 3600);
    CHECK(granted(-1) == 0);
    CHECK_FALSE(timer.expects_stall());
}

}  // namespace
}  // namespace keel::repl
