// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/scheduler.h"

#include <catch2/catch.hpp>
#include <string>

using namespace keel;

TEST_CASE("scheduler: tasks run in order, and a background task that changed data is followed by a flush") {
    const ManualClock clock;
    const std::int32_t hz = 10;
    Scheduler scheduler{clock, hz};
    std::string ran;
    const auto never = [](std::int64_t) { return kNeverUs; };
    scheduler.add_background([&ran] { return ran += 'a', false; }, never);
    scheduler.add_background([&ran] { return ran += 'b', true; }, never);
    scheduler.add_background([&ran] { return ran += 'c', false; }, never);
    scheduler.add_settle([&ran] { ran += '1'; });
    scheduler.add_settle([&ran] { ran += '2'; });
    scheduler.run_background([&scheduler] { scheduler.settle(); });
    CHECK(ran == "ab12c");
}

TEST_CASE("scheduler: the loop sleeps until the earliest task, rounded up to a millisecond") {
    ManualClock clock;
    std::int32_t hz = 10;
    Scheduler scheduler{clock, hz};
    int rounds = 0;
    std::int64_t wake_us = kNeverUs;
    scheduler.add_periodic([&rounds] { ++rounds; });
    scheduler.add_settle([] {}, [&wake_us](std::int64_t) { return wake_us; });
    const auto run_periodic = [&] { scheduler.run_periodic(clock.steady_us(), [] {}); };

    CHECK(scheduler.idle_ms() == 0);
    run_periodic();
    CHECK(scheduler.idle_ms() == 100);
    wake_us = clock.steady_us() + 2001;
    CHECK(scheduler.idle_ms() == 3);
    clock.advance_ms(99);
    CHECK(scheduler.idle_ms() == 0);
    run_periodic();
    CHECK(rounds == 1);

    wake_us = kNeverUs;
    hz = 50;  // NOLINT(clang-analyzer-deadcode.DeadStores): the scheduler reads it through a reference
    clock.advance_ms(1);
    run_periodic();
    CHECK(rounds == 2);
    CHECK(scheduler.idle_ms() == 20);

    scheduler.pause_periodic(true);
    clock.advance_ms(1000);
    run_periodic();
    CHECK(rounds == 2);
    CHECK(scheduler.idle_ms() > 0);
}

TEST_CASE("scheduler: a timeout of 0, or one too long to represent, never expires") {
    CHECK(time_after_us(5, 2) == 2005);
    CHECK(time_after_us(5, 0) == kNeverUs);
    CHECK(time_after_us(5, kNeverUs / 1000 + 1) == kNeverUs);
}
