// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/unconfirmed_replies.h"

#include <catch2/catch.hpp>

using keel::ConsistencyLevel;
using keel::UnconfirmedReplies;

TEST_CASE("unconfirmed replies: only adjacent replies of one iteration, level and epoch share a hold") {
    UnconfirmedReplies replies;
    replies.add({0, 5, {1, 100, 0}, 1000, ConsistencyLevel::quorum});
    replies.add({5, 9, {1, 90, 0}, 1000, ConsistencyLevel::quorum});
    replies.add({10, 15, {1, 110, 0}, 1000, ConsistencyLevel::quorum});
    replies.add({15, 20, {1, 120, 120}, 1000, ConsistencyLevel::strong});
    replies.add({20, 25, {2, 130, 130}, 1000, ConsistencyLevel::strong});
    replies.start_timeouts(7);
    replies.add({25, 30, {2, 140, 140}, 1000, ConsistencyLevel::strong});
    replies.start_timeouts(8);
    CHECK(replies.first().replies == 2);
    CHECK(replies.first().needed.memory == 100);
    for (const std::uint64_t end : {9U, 15U, 20U, 25U, 30U}) {
        REQUIRE(!replies.empty());
        CHECK(replies.first().end == end);
        CHECK(replies.first().deadline_us() == (end == 30 ? 1'000'008 : 1'000'007));
        replies.remove_first();
    }
    CHECK(replies.empty());
}

TEST_CASE("unconfirmed replies: a shift moves the existing holds, and not later ones") {
    UnconfirmedReplies replies;
    replies.add({100, 105, {1, 1, 0}, 1000, ConsistencyLevel::quorum});
    replies.shift(std::uint64_t{0} - 60);
    replies.add({50, 55, {1, 2, 0}, 1000, ConsistencyLevel::quorum});
    CHECK(replies.first().begin == 40);
    replies.remove_first();
    CHECK(replies.first().begin == 50);
}
