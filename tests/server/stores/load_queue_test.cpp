// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/load_queue.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/support/seed.h"

namespace keel::stores {
namespace {

constexpr std::int64_t kLoadTimeoutUs = 1'000'000;

struct LoadQueueFixture {
    // Returns the time that passed before the job was due.
    std::int64_t fail_next_job() {
        const std::int64_t waited_us = loads.next_job_us() - now_us;
        now_us += waited_us;
        loads.on_failure(loads.take(1, 1, now_us).at(0).id, "connection refused", now_us);
        return waited_us;
    }

    Random random{test_seed()};
    std::uint64_t last_job = 0;
    std::int64_t now_us = 1;
    LoadQueue loads{"users", kLoadTimeoutUs, random, last_job};
};

TEST_CASE_METHOD(LoadQueueFixture, "store loads: retries back off, five failures open the breaker, a probe closes it") {
    const auto load = loads.request("a", now_us);
    CHECK(fail_next_job() == 0);
    for (const std::int64_t backoff_us : {50'000, 100'000, 200'000, 400'000}) {
        CHECK_FALSE(load->is_done);
        const std::int64_t waited_us = fail_next_job();
        CHECK((waited_us >= backoff_us * 3 / 4 && waited_us <= backoff_us));
    }
    REQUIRE_FALSE(load->status);
    CHECK(load->status.error().text() == "STOREDOWN can't load from backing store 'users': connection refused");
    CHECK_FALSE(loads.request("b", now_us)->status);
    CHECK(loads.size() == 0);

    CHECK(loads.next_tick_us() == now_us + 1'000'000);
    loads.tick(now_us = loads.next_tick_us());
    CHECK(loads.on_answer(loads.take(1, 9, now_us).at(0).id, now_us) == "b");
    CHECK_FALSE(loads.is_breaker_open());
}

TEST_CASE_METHOD(LoadQueueFixture, "store loads: one failed batch does not open the breaker") {
    for (int i = 0; i < 32; ++i) loads.request(std::to_string(i), now_us);
    for (const auto& job : loads.take(1, 32, now_us)) loads.on_failure(job.id, "connection reset", now_us);
    CHECK_FALSE(loads.is_breaker_open());
    CHECK(loads.size() == 32);
}

// Clients, two connectors and a table. Queries are slow, fail or get lost, and notifications are late.
struct LoadSimulation : LoadQueueFixture {
    struct Query {
        std::uint64_t job;
        std::uint64_t connector;
        std::string key;
        int version;
    };

    void step() {
        const std::string key = std::to_string(random.below(3));
        const std::uint64_t connector = 1 + random.below(2);
        const std::uint64_t event = random.below(20);
        if (event < 4)
            waiting.emplace_back(loads.request(key, now_us), now_us);
        else if (event < 6)
            ++table[key];
        else if (event < 8)
            notify(key);
        else if (event < 12)
            start_queries(connector);
        else if (event < 17)
            answer();
        else if (event < 18)
            loads.on_connector_lost(connector);
        else
            pass_time();
    }
    void notify(const std::string& key) {
        if (random.below(4) == 0) {
            notified = table;
            if (cancels_loads) loads.invalidate_all();
        } else {
            notified[key] = table[key];
            if (cancels_loads) loads.invalidate(key);
        }
    }
    void start_queries(std::uint64_t connector) {
        for (const LoadQueue::Job& job : loads.take(connector, 2, now_us)) {
            const auto duplicates = [&](const Query& other) {
                return other.key == job.key && loads.is_running(other.job, other.connector);
            };
            REQUIRE(std::ranges::none_of(queries, duplicates));
            queries.push_back({job.id, connector, std::string{job.key}, table[std::string{job.key}]});
        }
    }
    void answer() {
        if (queries.empty()) return;
        std::swap(queries[random.below(queries.size())], queries.back());
        const Query query = queries.back();
        queries.pop_back();
        if (!loads.is_running(query.job, query.connector) || random.below(10) == 0) return;
        if (random.below(3) == 0) return loads.on_failure(query.job, "down", now_us);
        if (!loads.on_answer(query.job, now_us)) return;
        ++(query.version < notified[query.key] ? outdated_answers : current_answers);
        loads.finish(query.job, {});
    }
    void pass_time() {
        loads.tick(now_us += static_cast<std::int64_t>(random.below(300'000)));
        std::erase_if(waiting, [](const auto& client) { return client.first->is_done; });
        for (const auto& client : waiting) REQUIRE(now_us - client.second < kLoadTimeoutUs);
        if (loads.is_breaker_open()) REQUIRE((waiting.empty() && loads.size() <= 1));
    }

    bool cancels_loads = true;
    std::map<std::string, int> table;
    std::map<std::string, int> notified;
    std::vector<Query> queries;
    std::vector<std::pair<std::shared_ptr<const KeyLoad>, std::int64_t>> waiting;
    int current_answers = 0;
    int outdated_answers = 0;
};

TEST_CASE_METHOD(LoadSimulation, "store loads: no answer from before an invalidation is used, unlike in the control") {
    for (int i = 0; i < 100'000; ++i) step();
    CHECK(outdated_answers == 0);
    CHECK(current_answers > 1000);
    cancels_loads = false;
    for (int i = 0; i < 100'000; ++i) step();
    CHECK(outdated_answers > 0);
}

}  // namespace
}  // namespace keel::stores
