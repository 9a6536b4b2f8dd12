// SPDX-License-Identifier: BSD-3-Clause
#include "protocol/base/background_time.h"

#include <catch2/catch.hpp>
#include <vector>

namespace keel {
namespace {

std::vector<std::int64_t> run_background_iteration(BackgroundTime& time, std::int64_t clients_us,
                                                   const std::vector<std::int64_t>& wanted_us) {
    if (time.is_in_use()) time.note_foreground(clients_us);
    std::vector<std::int64_t> granted_us;
    granted_us.reserve(wanted_us.size());
    for (const std::int64_t one_us : wanted_us) granted_us.push_back(time.grant(one_us));
    time.end_iteration();
    return granted_us;
}

TEST_CASE("background time: slices shrink in proportion, and only above the budget") {
    using Slices = std::vector<std::int64_t>;
    BackgroundTime time;
    CHECK(run_background_iteration(time, 0, {250, 250}) == Slices{250, 250});
    run_background_iteration(time, 0, {200, 400, 600});
    CHECK(run_background_iteration(time, 0, {200, 400, 600}) == Slices{100, 200, 300});

    SECTION("one slow iteration of the clients does not raise the budget, but two do") {
        CHECK(run_background_iteration(time, 600, {200, 400, 600}) == Slices{100, 200, 300});
        CHECK(run_background_iteration(time, 600, {200, 400, 600}) == Slices{200, 400, 600});
        run_background_iteration(time, 600, {});
        CHECK(!time.is_in_use());
        CHECK(time.load_us() == 0);
    }
    SECTION("a task that runs before the background phase is not load") {
        for (int i = 0; i < 3; ++i) {
            time.note_foreground(time.grant(250) + 10);
            time.end_iteration();
        }
        CHECK(time.load_us() == 10);
    }
}

}  // namespace
}  // namespace keel
