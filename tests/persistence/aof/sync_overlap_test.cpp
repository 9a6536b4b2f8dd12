// SPDX-License-Identifier: BSD-3-Clause
#include "persistence/aof/sync_overlap.h"

#include <catch2/catch.hpp>

namespace keel::aof {

TEST_CASE("sync overlap: only on request, on a quick disk, and until a write blocks") {
    SyncOverlap overlap;
    const auto allows = [&overlap](bool is_requested, bool is_disk_quick) {
        if (is_requested) overlap.request();
        overlap.begin_sync(is_disk_quick);
        return overlap.is_allowed();
    };
    CHECK(allows(true, true));
    CHECK_FALSE(allows(false, true));
    CHECK_FALSE(allows(true, false));
    overlap.end_write(SyncOverlap::Clock::now() - std::chrono::seconds{10});
    CHECK_FALSE(allows(true, true));
}

}  // namespace keel::aof
