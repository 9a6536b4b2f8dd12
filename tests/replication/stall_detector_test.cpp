// SPDX-License-Identifier: BSD-3-Clause
#include "replication/stall_detector.h"

#include <catch2/catch.hpp>

TEST_CASE("stall detector: the time before an operation was seen pending does not count") {
    keel::repl::StallDetector detector;
    if (GENERATE(false, true)) detector.sample(false, 0, 4'000'000);
    detector.sample(true, 0, 5'000'000);
    CHECK(detector.stalled_us() == 0);
    detector.sample(true, 0, 5'100'000);
    CHECK(detector.stalled_us() == 100'000);
    detector.sample(true, 1, 5'200'000);
    CHECK(detector.stalled_us() == 0);
}
