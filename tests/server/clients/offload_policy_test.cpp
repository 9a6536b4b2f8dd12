// SPDX-License-Identifier: BSD-3-Clause
#include "server/clients/offload_policy.h"

#include <catch2/catch.hpp>

namespace {

using keel::OffloadPolicy;

// The waits of the event loop in one window, and the CPU time of all threads as a percentage of it.
struct OffloadWindow {
    int waits;
    int naps = 1;  // in each wait
    std::int64_t waited_us;
    std::int64_t yielded_us = 0;
    std::int64_t cpu_percent = 50;
    bool beside_clients = true;
};

constexpr OffloadWindow kIdleCores{.waits = 200, .waited_us = 900};
constexpr OffloadWindow kBusyCores{.waits = 45, .waited_us = 4000};
constexpr OffloadWindow kThreadsOnBusyCores{.waits = 45, .naps = 4, .waited_us = 1000};
constexpr OffloadWindow kQuotaOfOneCore{.waits = 2, .waited_us = 20'000, .cpu_percent = 100};

struct OffloadHost {
    // Returns whether offloading is suspended afterwards.
    bool run(const OffloadWindow& window, int times = 1) {
        for (; times > 0; --times) {
            REQUIRE_FALSE(policy.suspended());
            for (int i = 0; i < window.waits; ++i) {
                for (int nap = 0; nap < window.naps; ++nap) policy.note_wait(window.waited_us, window.yielded_us);
                policy.end_wait(window.beside_clients);
            }
            now_us += OffloadPolicy::kWindowUs;
            cpu_us += OffloadPolicy::kWindowUs * window.cpu_percent / 100;
            REQUIRE_FALSE(policy.needs_update(now_us - 1));
            REQUIRE(policy.needs_update(now_us));
            policy.update(now_us, cpu_us);
        }
        return policy.suspended();
    }

    // Returns the length of the pause in seconds. The event loop uses a whole core meanwhile.
    int await_trial() {
        int seconds = 0;
        for (; !policy.needs_update(now_us); ++seconds) {
            now_us += 1'000'000;
            cpu_us += 1'000'000;
        }
        policy.update(now_us, cpu_us);
        return seconds;
    }

    std::int64_t now_us = 5'000'000;
    std::int64_t cpu_us = 3'000'000;
    OffloadPolicy policy{now_us, cpu_us};
};

}  // namespace

TEST_CASE("offload policy: prompt hand-offs never suspend offloading") {
    CHECK_FALSE(OffloadHost{}.run(kIdleCores, 50));
}

TEST_CASE("offload policy: busy cores or a CPU quota suspend offloading after two windows") {
    for (const OffloadWindow& window : {kBusyCores, kThreadsOnBusyCores, kQuotaOfOneCore}) {
        OffloadHost host;
        CHECK_FALSE(host.run(window));
        CHECK(host.run(window));
    }
}

TEST_CASE("offload policy: isolated slow windows do not suspend offloading") {
    OffloadHost host;
    for (int i = 0; i < 10; ++i) {
        CHECK_FALSE(host.run({.waits = 1, .waited_us = 150'000}));
        CHECK_FALSE(host.run(kIdleCores));
    }
}

TEST_CASE("offload policy: a yield is no stall, unless it is as long as throttling") {
    CHECK_FALSE(OffloadHost{}.run({.waits = 45, .waited_us = 4000, .yielded_us = 3000}, 10));
    CHECK(OffloadHost{}.run({.waits = 2, .waited_us = 40'000, .yielded_us = 39'500}, 2));
}

TEST_CASE("offload policy: stalls beside the server's own clients count half") {
    CHECK_FALSE(OffloadHost{}.run({.waits = 20, .waited_us = 3000, .beside_clients = true}, 10));
    CHECK(OffloadHost{}.run({.waits = 20, .waited_us = 3000, .beside_clients = false}, 2));
}

TEST_CASE("offload policy: threads that get two cores stay in use although they are throttled") {
    CHECK_FALSE(OffloadHost{}.run({.waits = 2, .waited_us = 50'000, .cpu_percent = 200}, 10));
}

TEST_CASE("offload policy: failed trials lengthen the pause, and good windows shorten it") {
    OffloadHost host;
    REQUIRE(host.run(kBusyCores, 2));
    for (const int seconds : {1, 2, 4, 8, 8}) {
        CHECK(host.await_trial() == seconds);
        REQUIRE(host.run(kBusyCores));
    }
    host.await_trial();
    CHECK_FALSE(host.run(kIdleCores));
    REQUIRE(host.run(kBusyCores, 2));
    CHECK(host.await_trial() == 4);
    CHECK_FALSE(host.run(kIdleCores, 10));
    REQUIRE(host.run(kBusyCores, 2));
    CHECK(host.await_trial() == 1);
}

TEST_CASE("offload policy: threads that keep waiting for a core are suspended") {
    OffloadPolicy policy{0, 0};
    std::int64_t now_us = 0;
    std::int64_t cpu_us = 0;
    std::int64_t delay_us = 0;
    const auto probe = [&](std::int64_t cpu_percent, std::int64_t delay_percent) {
        now_us += OffloadPolicy::kProbeUs;
        cpu_us += OffloadPolicy::kProbeUs * cpu_percent / 100;
        delay_us += OffloadPolicy::kProbeUs * delay_percent / 100;
        REQUIRE(policy.needs_probe(now_us));
        policy.probe(now_us, cpu_us, delay_us);
        return policy.suspended();
    };
    CHECK_FALSE(probe(50, 900));  // it has nothing to compare with
    CHECK_FALSE(probe(50, 60));
    CHECK_FALSE(probe(50, 10));
    CHECK_FALSE(probe(200, 60));
    CHECK_FALSE(probe(200, 60));
    CHECK_FALSE(probe(50, 60));
    CHECK(probe(50, 60));
    CHECK_FALSE(policy.needs_update(now_us + OffloadPolicy::kMinPauseUs - 1));
    CHECK(policy.needs_update(now_us + OffloadPolicy::kMinPauseUs));
}
