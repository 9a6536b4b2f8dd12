// SPDX-License-Identifier: BSD-3-Clause
#include "server/memory/limit.h"

#include <catch2/catch.hpp>

#include <string>
#include <vector>

#include "conf/settings/memory.h"
#include "protocol/base/random.h"

using namespace keel;

namespace {

// Each reading of the clock takes a while, so that a slice ends.
class SlowClock final : public Clock {
  public:
    [[nodiscard]] std::int64_t wall_us() const override { return 1'700'000'000'000'000; }
    [[nodiscard]] std::int64_t steady_us() const override { return now_us += 100; }
    mutable std::int64_t now_us = 0;
};

// Keys of 100 bytes each, as the limit counts them.
struct Cache : KeyspaceListener {
    Cache() {
        settings.policy = EvictionPolicy::allkeys_random;
        for (int i = 0; i < 1000; ++i) {
            const std::string key = "key:" + std::to_string(i);
            keyspace.db(0).put(Key{key}, nullptr, ValueRef{.type = Type::string, .text = "x"}, kNoDeadline);
        }
    }
    void on_expired(Database&, const Entry&) override {}
    void on_evicted(Database&, const Entry&) override {}
    [[nodiscard]] std::uint64_t used() const { return 100 * keyspace.keys(); }
    std::vector<std::uint64_t> woken() {
        std::vector<std::uint64_t> out;
        limit.wake([&](std::uint64_t id) { out.push_back(id); });
        return out;
    }

    SlowClock clock;
    Memory settings;
    Random random{7};
    LazyFree lazy_free{nullptr};
    Keyspace keyspace{3, lazy_free, *this, clock.wall_ms()};
    Evictor evictor{keyspace, *this, settings, clock, random, [this] { return used(); }};
    bool closing_holes = false;
    MemoryLimit limit{evictor, clock, [this] { return closing_holes; }};
};

}  // namespace

TEST_CASE_METHOD(Cache, "memory limit: commands wait until slices have made room") {
    CHECK(limit.ask() == Room::enough);
    settings.max_bytes = 20'000;
    CHECK(limit.ask() == Room::coming);
    const std::uint64_t after_one = used();
    CHECK(after_one < 100'000);
    CHECK(limit.ask() == Room::coming);  // the share of this turn is spent
    CHECK(used() == after_one);
    limit.wait(1);
    limit.wait(2);
    CHECK(limit.exceeded());

    int turns = 0;
    while (limit.work()) {
        CHECK(woken().empty());
        ++turns;
    }
    CHECK(turns > 3);
    CHECK(used() == settings.max_bytes);  // and no key more
    CHECK(woken() == std::vector<std::uint64_t>{1, 2});
    CHECK_FALSE(limit.anyone_waits());
    CHECK_FALSE(limit.exceeded());
    CHECK(limit.current_exceeded_ms() == 0);
    CHECK(limit.total_exceeded_ms() > 0);
    CHECK(limit.ask() == Room::enough);
}

TEST_CASE_METHOD(Cache, "memory limit: a command evicts a few keys for itself after the iteration's time is spent") {
    settings.max_bytes = used() - 100;
    REQUIRE(limit.ask() == Room::enough);  // takes more than a tenth of a slice on this clock
    const std::size_t keys = keyspace.keys();
    SECTION("until a whole slice is spent") {
        int writes = 0;
        for (; writes < 50; ++writes) {
            settings.max_bytes -= 300;
            if (limit.ask() != Room::enough) break;
        }
        CHECK(writes == 2);
        CHECK(keyspace.keys() == keys - 6);
    }
    SECTION("but at most 16") {
        settings.max_bytes -= 5'000;
        CHECK(limit.ask() == Room::coming);
        CHECK(keyspace.keys() == keys - 16);
    }
    SECTION("but not ahead of a client that waits") {
        settings.max_bytes -= 300;
        limit.wait(1);
        CHECK(limit.ask() == Room::coming);
        CHECK(keyspace.keys() == keys);
    }
}

TEST_CASE_METHOD(Cache, "memory limit: of few keys each goes once") {
    keyspace.db(0).clear(false);
    for (int i = 0; i < 20; ++i) {
        const std::string key = "key:" + std::to_string(i);
        keyspace.db(i % 2).put(Key{key}, nullptr, ValueRef{.type = Type::string, .text = "x"}, clock.wall_ms() + i);
    }
    for (const std::uint64_t left : {15, 3, 1}) {
        settings.max_bytes = 100 * left;
        while (limit.work()) {
        }
        CHECK(keyspace.keys() == left);
    }
}

TEST_CASE_METHOD(Cache, "memory limit: without keys to evict there is no room, and nobody waits for it") {
    settings.max_bytes = 20'000;
    settings.policy = EvictionPolicy::noeviction;
    CHECK(limit.ask() == Room::none);
    limit.wait(1);  // asked while another policy stood
    CHECK_FALSE(limit.work());
    CHECK(woken() == std::vector<std::uint64_t>{1});
    CHECK(limit.exceeded());
    CHECK(used() == 100'000);
}

TEST_CASE_METHOD(Cache, "memory limit: commands wait for compaction, too") {
    settings.max_bytes = 200'000;
    closing_holes = true;
    CHECK(limit.ask() == Room::coming);
    limit.wait(1);
    CHECK_FALSE(limit.work());
    CHECK(woken().empty());
    CHECK_FALSE(limit.exceeded());
    closing_holes = false;
    CHECK_FALSE(limit.work());
    CHECK(woken() == std::vector<std::uint64_t>{1});
    CHECK(used() == 100'000);
}

TEST_CASE_METHOD(Cache, "memory limit: without time for commands they are refused, too, where no key may go") {
    settings.max_bytes = 20'000;
    settings.policy = EvictionPolicy::noeviction;
    settings.eviction_tenacity = 0;
    CHECK(limit.ask() == Room::none);
    CHECK_FALSE(limit.work());
    CHECK(limit.ask() == Room::none);
    settings.policy = EvictionPolicy::allkeys_random;
    CHECK(limit.work());
    CHECK(limit.ask() == Room::coming);
}
