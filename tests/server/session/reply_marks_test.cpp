// SPDX-License-Identifier: BSD-3-Clause
#include "server/session/reply_marks.h"

#include <catch2/catch.hpp>
#include <vector>

#include "protocol/base/random.h"

using namespace keel;

TEST_CASE("reply marks: output before the first mark may go, the rest waits for the disk") {
    ReplyMarks marks;
    CHECK(marks.may_go(0, 0, 50) == 50);
    marks.add(30, 900, true, 0);
    CHECK(marks.may_go(899, 0, 50) == 30);
    CHECK(marks.may_go(899, 25, 25) == 5);
    CHECK(marks.may_go(899, 30, 20) == 0);
    CHECK(marks.may_go(900, 30, 20) == 20);
    CHECK(marks.empty());
}

TEST_CASE("reply marks: errors that replace a reply wait for nothing, but later writes still do") {
    ReplyMarks marks;
    marks.add(10, 900, true, 0);
    marks.add(20, 950, true, 0);
    marks.replace(10, 15, 110);
    CHECK(marks.may_go(0, 0, 200) == 110);
    marks.replace(110, 120, 215);
    CHECK(marks.empty());
}

TEST_CASE("reply marks: writes that one sync covers share a mark, later ones get their own") {
    ReplyMarks marks;
    marks.add(10, 900, false, 800);
    marks.add(20, 950, true, 800);  // 800 is written: the next sync covers both
    CHECK(marks.size() == 1);
    CHECK(marks.may_go(900, 0, 99) == 10);  // the second write is not durable yet, and nothing tells them apart
    marks.add(30, 1200, false, 950);        // 950 is on its way to the disk: this needs the sync after it
    CHECK(marks.size() == 2);
    CHECK(marks.may_go(950, 0, 99) == 30);
    CHECK_FALSE(marks.has_answers());  // what still waits are messages
}

// A model: each byte of output with the offset that it waits for.
TEST_CASE("reply marks: no byte leaves before its offset is durable, and all leave in the end") {
    Random random{7};
    for (int round = 0; round < 200; ++round) {
        ReplyMarks marks;
        std::vector<std::uint64_t> needs;  // by byte of output
        std::uint64_t appended = 0, written = 0, durable = 0, sent = 0;
        for (int step = 0; step < 60; ++step) {
            switch (random.below(4)) {
                case 0:  // a read: waits for nothing of its own
                    needs.insert(needs.end(), 1 + random.below(5), 0);
                    break;
                case 1:  // a write
                    appended += 1 + random.below(40);
                    marks.add(needs.size(), appended, true, written);
                    needs.insert(needs.end(), 1 + random.below(5), appended);
                    break;
                case 2:  // the disk has all that was written; what came since goes there
                    durable = written;
                    written = appended;
                    break;
                default:
                    const std::size_t go = marks.may_go(durable, sent, needs.size() - sent);
                    REQUIRE(sent + go <= needs.size());
                    for (std::size_t i = 0; i < go; ++i) REQUIRE(needs[sent + i] <= durable);
                    sent += go;
            }
        }
        CHECK(marks.may_go(appended, sent, needs.size() - sent) == needs.size() - sent);
    }
}
