// SPDX-License-Identifier: BSD-3-Clause
#include "datatypes/keyspace/reuse.h"

#include <catch2/catch.hpp>
#include <memory>

#include "datatypes/keyspace/age.h"

using keel::ReuseTracker;

TEST_CASE("reuse: a burst counts once, and later uses count up to three") {
    ReuseTracker tracker;
    tracker.resize(2560);
    ReuseTracker::Stamp stamp = tracker.on_insert(0);
    for (const std::uint32_t expected : {1U, 2U, 3U, 3U}) {
        for (std::uint64_t i = 0; i < 30; ++i) static_cast<void>(tracker.on_insert(i));
        CHECK(tracker.on_use(stamp) == stamp);
        for (std::uint64_t i = 0; i < 10; ++i) static_cast<void>(tracker.on_insert(i));
        stamp = tracker.on_use(stamp);
        CHECK(ReuseTracker::reuses(stamp) == expected);
        CHECK(tracker.idle_ticks(stamp) == 0);
    }
}

TEST_CASE("reuse: time advances the clock, which wraps") {
    ReuseTracker tracker;
    for (std::uint32_t minute = 1; minute < 70'000; ++minute) {
        const ReuseTracker::Stamp stamp = tracker.stamp(2, 5);
        tracker.set_minute(minute);
        tracker.set_minute(minute);
        REQUIRE(tracker.idle_ticks(stamp) == 6);
    }
}

TEST_CASE("reuse: a ghost is found once, and survives a small change of size") {
    ReuseTracker tracker;
    tracker.resize(1000);
    tracker.on_evict(42, tracker.stamp(1));
    tracker.resize(1100);
    CHECK(tracker.memory_bytes() == 2000);
    CHECK(ReuseTracker::reuses(tracker.on_insert(43)) == 0);
    CHECK(ReuseTracker::reuses(tracker.on_insert(42)) == 2);
    CHECK(ReuseTracker::reuses(tracker.on_insert(42)) == 0);
    tracker.resize(0);
    tracker.on_evict(42, tracker.stamp(1));
    CHECK(tracker.memory_bytes() == 0);
}

TEST_CASE("reuse: no LFU age is mistaken for a stamp") {
    using keel::Entry;
    keel::Ages ages;
    ages.set_policy(true, 10, 1);
    const std::unique_ptr<Entry, void (*)(Entry*)> entry{Entry::make("k", keel::kNoDeadline, {.text = "v"}),
                                                         Entry::release};
    for (std::int64_t minute = 0; minute < 70'000; ++minute) {
        ages.set_now(minute * 60'000);
        entry->set_age(ages.from_frequency(255));
        ages.set_now((minute + 3) * 60'000);
        REQUIRE(ages.frequency(*entry) == 252);
    }
}
