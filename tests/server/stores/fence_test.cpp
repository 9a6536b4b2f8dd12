// SPDX-License-Identifier: BSD-3-Clause
#include "server/stores/fence.h"

#include <catch2/catch.hpp>

#include "tests/support/seed.h"

namespace keel::stores {
namespace {

// The data is from "a" up to offset 0x100, and from "b" up to 0x200. This server is "c".
struct FenceFixture {
    FenceFixture() {
        for (const char* id : {"b", "c"}) {
            history.advance(0x100);
            history.branch(id, 0);
        }
    }

    // Reads the row, claims it if allowed, and returns what becomes of pending keys.
    std::string acquire(Fence& fence, Bytes token, Bytes state, bool has_pending = true) const {
        fence.stop();
        fence.start();
        CHECK(fence.expected() == fence.token());
        CHECK_FALSE(fence.on_row({token, state}, history, has_pending));
        if (fence.phase() == Fence::Phase::refused) return "refused";
        CHECK(fence.expected() == token);
        return complete_claim(fence, state, has_pending);
    }
    std::string complete_claim(Fence& fence, Bytes state, bool has_pending = true) const {
        const auto succession = fence.on_row({fence.token(), state}, history, has_pending);
        if (!succession) return "refused";
        fence.on_commit();
        return succession->drops_pending ? "dropped" : "kept";
    }

    Random random{test_seed()};
    repl::History history{"a"};
    Fence behind{false, random};
    Fence through{true, random};
};

TEST_CASE("store fence: the text of the state is a stored format") {
    CHECK(FenceState{true, 0x1f0, "b,a"}.text() == "1 behind 1f0 b,a");
    CHECK(FenceState{false, 0, "a"}.text() == "1 through 0 a");
    const auto reprint = [](Bytes text) { return FenceState::parse(text).value_or(FenceState{}).text(); };
    for (const Bytes text : {"1 behind ffffffffffffffff b,a", "1 through 0 a"}) CHECK(reprint(text) == text);
    CHECK(reprint("1 through 5 a later fields") == "1 through 5 a");
    CHECK(reprint("1 unknown 5 a") == "1 behind 5 a");
    for (const Bytes text : {"", " ", "1", "1 behind", "1 behind 5", "1 behind 5 ", "2 behind 5 a", "1 behind -5 a",
                             "1 behind 5x a", "1 behind  a", "1 behind 10000000000000000 a", "\xff\n"}) {
        INFO(text);
        CHECK_FALSE(FenceState::parse(text));
    }
}

TEST_CASE_METHOD(FenceFixture, "store fence: a missing or unreadable state is taken only without pending keys") {
    for (Fence* fence : {&behind, &through}) {
        CHECK(acquire(*fence, "", "") == "refused");
        CHECK(acquire(*fence, "", "", false) != "refused");
        CHECK(acquire(*fence, "b-1", "garbage") == "refused");
        CHECK(acquire(*fence, "b-1", "garbage", false) != "refused");
    }
}

TEST_CASE_METHOD(FenceFixture, "store fence: a later config epoch excludes a deposed cluster primary") {
    CHECK(FenceState{false, 5, "a", 0x1b}.text() == "1 through 5 a 1b");
    through.set_config_epoch(0x1a);
    CHECK(acquire(through, "x-1", "1 through 5 x,c 1b", false) == "refused");
    CHECK(acquire(through, "x-1", "1 through 5 x,c 1a") == "dropped");
    CHECK(acquire(through, "b-1", "1 through 5 b,a 1b") == "dropped");
}

TEST_CASE_METHOD(FenceFixture, "store fence: after write-behind, descent and the saved offset decide") {
    for (Fence* fence : {&behind, &through}) {
        CHECK(acquire(*fence, "x-1", "1 behind 1 x,b,a", false) == "refused");
        CHECK(acquire(*fence, "b-1", "1 behind 200 b,a") == "kept");
        CHECK(acquire(*fence, "b-1", "1 behind 201 b,a") == "dropped");
        CHECK(acquire(*fence, "a-1", "1 behind 100 a") == "kept");
        CHECK(acquire(*fence, "a-1", "1 behind 101 a") == "refused");
        CHECK(acquire(*fence, "a-1", "1 behind 200 a") == "refused");
        CHECK(acquire(*fence, "a-1", "1 behind 201 a") == "dropped");
    }
}

TEST_CASE_METHOD(FenceFixture, "store fence: write-through drops only the keys of a related history") {
    CHECK(acquire(through, "x-1", "1 through 1 x,a") == "dropped");
    CHECK(acquire(through, "x-1", "1 through 1 x") == "refused");
    CHECK(acquire(through, "x-1", "1 through 1 x", false) != "refused");
}

TEST_CASE_METHOD(FenceFixture, "store fence: a commit between the read and the claim counts") {
    behind.start();
    CHECK_FALSE(behind.on_row({"b-1", "1 behind 200 b"}, history, true));
    CHECK(complete_claim(behind, "1 behind 300 b") == "dropped");
}

TEST_CASE_METHOD(FenceFixture, "store fence: a lost fence needs TAKEOVER, or under write-through a request") {
    for (Fence* fence : {&behind, &through}) {
        acquire(*fence, "", "", false);
        CHECK_FALSE(fence->on_row({"x-1", ""}, history, true));
    }
    CHECK(through.phase() == Fence::Phase::released);
    through.want();
    CHECK(through.phase() == Fence::Phase::reading);
    behind.want();
    REQUIRE(behind.phase() == Fence::Phase::refused);
    const bool drops = GENERATE(false, true);
    behind.take_over(drops, history);
    CHECK(behind.expected() == "x-1");
    CHECK(complete_claim(behind, "1 behind 300 x") == (drops ? "dropped" : "kept"));
}

TEST_CASE_METHOD(FenceFixture, "store fence: a holder keeps its pending keys after a restore of the database") {
    acquire(behind, "b-1", "1 behind 300 b");
    CHECK_FALSE(behind.on_row({"b-1", "1 behind 300 b"}, history, true));
    CHECK(complete_claim(behind, "1 behind 300 b") == "kept");
}

TEST_CASE_METHOD(FenceFixture, "store fence: the state shows whether the holder's batches are lost") {
    acquire(behind, "", "", false);
    CHECK_FALSE(behind.lacks_batch({behind.token(), FenceState{.ids = "c,b", .batch = 0x1a}.text()}, 0x1a));
    CHECK_FALSE(behind.lacks_batch({behind.token(), "1 behind 5 c,b 0 0 1b"}, 0x1a));
    CHECK_FALSE(behind.lacks_batch({"x-1", ""}, 0x1a));
    for (const Bytes state : {"1 behind 5 c,b 0 0 19", "1 behind 5 b 0 0 1b", ""})
        CHECK(behind.lacks_batch({behind.token(), state}, 0x1a));
}

TEST_CASE_METHOD(FenceFixture, "store fence: markers are expected in data that includes the marked offset") {
    const auto has_markers = [this](Bytes state) {
        behind.stop();
        behind.start();
        CHECK_FALSE(behind.on_row({"b-1", state}, history, true));
        return behind.on_row({behind.token(), state}, history, true).value_or(Fence::Succession{}).has_markers;
    };
    CHECK(FenceState{true, 5, "b", 0, 7, 1, 0x200}.text() == "1 behind 5 b 0 7 1 200");
    CHECK(has_markers("1 behind 5 b 0 7 1 0"));
    CHECK(has_markers("1 behind 5 b 0 7 1 200"));
    CHECK_FALSE(has_markers("1 behind 5 b 0 7 1 201"));
    CHECK_FALSE(has_markers("1 behind 5 b 0 7 1"));
}

TEST_CASE_METHOD(FenceFixture, "store fence: a deposed primary stays refused if the row goes back") {
    Fence& fence = GENERATE(false, true) ? behind : through;
    fence.start();
    CHECK_FALSE(fence.on_row({"x-1", &fence == &behind ? "1 behind 5 x,c" : "1 through 5 x,c 1"}, history, false));
    for (const FenceRow row : {FenceRow{"c-1", "1 through 5 c"}, {"b-1", "1 behind 5 b"}, {"", ""}}) {
        CHECK_FALSE(fence.on_row(row, history, false));
        REQUIRE(fence.phase() == Fence::Phase::refused);
    }
    fence.take_over(false, history);
    CHECK(complete_claim(fence, "") == "kept");
}

TEST_CASE_METHOD(FenceFixture, "store fence: a former holder does not save over an unrelated server's commit") {
    acquire(through, "", "", false);
    CHECK_FALSE(through.on_row({"x-1", "1 through 1 c"}, history, true));
    through.want();
    CHECK_FALSE(through.on_row({"x-1", "1 through 1 c"}, history, true));
    CHECK(complete_claim(through, "1 through 1 x") == "refused");
}

}  // namespace
}  // namespace keel::stores
