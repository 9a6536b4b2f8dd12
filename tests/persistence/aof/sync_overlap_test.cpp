// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/aof/sync_overlap.h"

#include <catch2/catch.hpp>

namespace keel::aof {

TEST_CASE("sync overlap: a request lasts until an fsync covers all writes") {
    SyncOverlap overlap;
    overlap.request();
    overlap.begin_sync(/*covers_all=*/false);
    CHECK(overlap.is_requested());
    overlap.begin_sync(/*covers_all=*/true);
    CHECK(overlap.is_allowed());
    overlap.begin_sync(/*covers_all=*/true);
    CHECK_FALSE(overlap.is_allowed());
}

TEST_CASE("sync overlap: a blocked write pauses the next fsyncs, and no write waits for the running one") {
    SyncOverlap overlap;
    overlap.request();
    overlap.begin_sync(/*covers_all=*/true);
    overlap.end_write(SyncOverlap::Clock::now() - std::chrono::seconds{10}, std::int64_t{100} << 30);  // not blocked
    CHECK_FALSE(overlap.is_paused());
    overlap.end_write(SyncOverlap::Clock::now() - std::chrono::seconds{10}, 100);
    CHECK(overlap.is_paused());
    CHECK(overlap.is_allowed());
    overlap.request();
    overlap.begin_sync(/*covers_all=*/true);
    CHECK_FALSE(overlap.is_allowed());
}

}  // namespace keel::aof
