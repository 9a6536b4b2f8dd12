// SPDX-License-Identifier: BSD-3-Clause
#include "server/tier/pressure.h"

#include <catch2/catch.hpp>

#include "protocol/base/random.h"
#include "tests/support/seed.h"

namespace keel::tier {
namespace {

TEST_CASE("tier pressure: keys are evicted only for a reason that INFO names") {
    Random random{test_seed()};
    const auto up_to = [&random](std::int64_t most) {
        return static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(most) + 1));
    };
    for (int i = 0; i < 20'000; ++i) {
        Pressure now{.max_bytes = 1 + up_to(std::int64_t{1} << (10 + up_to(30))), .hot_percent = up_to(90)};
        now.used_bytes = now.max_bytes + 1 + up_to(now.max_bytes >> up_to(20));
        now.cold_bytes = up_to(now.used_bytes);
        now.pending_bytes = up_to(1) * up_to(now.used_bytes - now.cold_bytes);
        if (up_to(1) == 0) now.disk_free_bytes = up_to(4 * now.headroom()) - now.headroom();
        now.is_exhausted = up_to(4) == 0;
        now.is_disk_failing = up_to(8) == 0;
        if (now.limit() == Limit::nothing || now.limit() == Limit::disk_speed) REQUIRE(now.is_making_room());
        if (now.is_disk_failing) REQUIRE_FALSE(now.is_making_room());
    }
}

TEST_CASE("tier pressure: cooling starts below maxmemory and stops at the reserve") {
    Pressure now{.max_bytes = 100'000'000, .used_bytes = 96'000'000, .hot_percent = 20};
    CHECK_FALSE(now.should_start());
    now.used_bytes = 99'000'000;
    CHECK(now.should_start());
    now.cold_bytes = 79'000'000;
    CHECK_FALSE(now.should_start());
    CHECK(now.limit() == Limit::keys);
}

}  // namespace
}  // namespace keel::tier
