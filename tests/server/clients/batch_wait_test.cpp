// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/batch_wait.h"

#include <catch2/catch.hpp>
#include <vector>

namespace {

// Clients that take turns.
struct Crowd {
    explicit Crowd(std::size_t count) : clients(count) {}

    // The last wait, after 2,000 turns that are `gap_us` apart.
    std::int64_t run(std::int64_t gap_us, int in_turn = 1, bool with_hasty = false) {
        std::int64_t wait_us = 0;
        for (int turn = 0; turn < 2000; ++turn) {
            for (int i = 0; i < in_turn; ++i) wait.note(clients[next++ % clients.size()]);
            if (with_hasty) wait.note(hasty);
            wait_us = wait.next_us(now_us += gap_us, 100);
        }
        return wait_us;
    }

    keel::BatchWait wait;
    std::vector<keel::BatchWait::Arrivals> clients;
    keel::BatchWait::Arrivals hasty;
    std::size_t next = 0;
    std::int64_t now_us = 1'000'000;
};

}  // namespace

TEST_CASE("batch wait: many clients at a high rate get it, up to a sixth of their pace") {
    CHECK(Crowd{200}.run(10) == 100);
    CHECK(Crowd{25}.run(10) == 250 / 6);
}

TEST_CASE("batch wait: none for few clients, a low rate or large turns") {
    CHECK(Crowd{8}.run(10) == 0);
    CHECK(Crowd{200}.run(60) == 0);
    CHECK(Crowd{200}.run(160, 16) == 0);
}

TEST_CASE("batch wait: ends for one client that asks in each turn, and after a quiet time") {
    Crowd crowd{200};
    REQUIRE(crowd.run(10) == 100);
    CHECK(crowd.run(100, 8, true) == 0);
    REQUIRE(crowd.run(10) == 100);
    crowd.wait.note(crowd.hasty);
    CHECK(crowd.wait.next_us(crowd.now_us + 100'000, 100) == 0);
}
