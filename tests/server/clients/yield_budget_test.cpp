// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/yield_budget.h"

#include <catch2/catch.hpp>

namespace {

constexpr std::int64_t kYieldRunUs = 10'000'000;

// Runs iterations of 100 us for kYieldRunUs, yielding whenever that is allowed. Returns the number of yields.
std::int64_t count_yields(keel::YieldBudget& budget, std::int64_t& now_us, std::int64_t took_us, std::size_t events) {
    std::int64_t yields = 0;
    for (const std::int64_t end_us = now_us + kYieldRunUs; now_us < end_us; now_us += 100) {
        if (!budget.allows(now_us)) continue;
        budget.note_yield(now_us += took_us, took_us, events);
        ++yields;
    }
    return yields;
}

}  // namespace

TEST_CASE("yield budget: the server never yields for remote clients") {
    keel::YieldBudget budget;
    CHECK_FALSE(budget.allows(1));
    budget.set_local_clients(true);
    CHECK(budget.allows(1));
    budget.set_local_clients(false);
    CHECK_FALSE(budget.allows(1));
}

TEST_CASE("yield budget: yields continue only while they bring events") {
    keel::YieldBudget budget;
    budget.set_local_clients(true);
    std::int64_t now_us = 1;
    CHECK(count_yields(budget, now_us, 900, 100) == kYieldRunUs / 1000);

    // A busy process appears. The credit of the first ten seconds does not last.
    const std::int64_t wasted_us = count_yields(budget, now_us, 4000, 10) * 4000;
    CHECK(wasted_us > 0);
    CHECK(wasted_us < kYieldRunUs * 3 / 100);

    CHECK(count_yields(budget, now_us, 900, 100) > kYieldRunUs / 1000 * 95 / 100);
}

TEST_CASE("yield budget: a stop of the whole process pauses yields for a bounded time") {
    keel::YieldBudget budget;
    budget.set_local_clients(true);
    budget.note_yield(60'000'000, 60'000'000, 0);
    CHECK_FALSE(budget.allows(60'000'000 + keel::YieldBudget::kMaxPauseUs - 1));
    CHECK(budget.allows(60'000'000 + keel::YieldBudget::kMaxPauseUs));
}
