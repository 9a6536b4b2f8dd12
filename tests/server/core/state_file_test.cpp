// SPDX-License-Identifier: BSD-3-Clause
#include "server/core/state_file.h"

#include <catch2/catch.hpp>
#include <mutex>
#include <string>
#include <vector>

#include "server/net/poller.h"

namespace keel {

namespace {

// The test thread touches `writes` and `is_full` only while no write is in progress.
struct StateFileFixture {
    using Texts = std::vector<std::string>;

    StateFile::Hooks hooks() {
        return {.render = [this](Bytes old_text) -> Result<std::string> { return std::string{old_text} + state; },
                .replace = [this](const std::string&, Bytes text) -> Status {
                    const std::lock_guard lock(disk);
                    if (is_full) return Error{std::string{"No space left on device"}};
                    writes.emplace_back(text);
                    return {};
                },
                .on_done =
                    [this](const Status& status, bool failed_before) {
                        reports.push_back(std::string{status ? "saved" : "failed"} +
                                          (failed_before ? " after a failure" : ""));
                    }};
    }

    Poller poller;
    ManualClock clock;
    std::mutex disk;  // holding it stalls the write
    bool is_full = false;
    std::string state;
    Texts writes;
    Texts reports;
    StateFile file{poller, clock, hooks()};
};

}  // namespace

TEST_CASE_METHOD(StateFileFixture, "state file: saves during a write are combined into one more") {
    REQUIRE(file.open("state", "bio_test", "").has_value());
    std::unique_lock stall(disk);
    std::uint64_t last_save = 0;
    for (const char* const next : {"a", "b", "c"}) {
        state = next;
        last_save = file.save();
    }
    CHECK(file.done() == 0);
    CHECK_FALSE(file.is_stalled());
    clock.advance_ms(501);
    CHECK(file.is_stalled());
    stall.unlock();
    file.drain();
    CHECK(writes == Texts{"a", "c"});
    CHECK(file.done() == last_save);
    CHECK_FALSE(file.is_stalled());
}

TEST_CASE_METHOD(StateFileFixture, "state file: a failed write is repeated after a second, with the newest state") {
    REQUIRE(file.open("state", "bio_test", "").has_value());
    is_full = true;
    const std::uint64_t save = file.save();
    file.drain();
    CHECK(file.done() == save);
    CHECK(file.has_failed(save));

    is_full = false;
    state = "newer";
    file.retry_if_due();
    file.drain();
    CHECK(writes.empty());
    for (int i = 0; i < 2; ++i) {
        clock.advance_ms(1001);
        file.retry_if_due();
        file.drain();
    }
    CHECK(writes == Texts{"newer"});
    CHECK_FALSE(file.has_failed(save));
    CHECK(reports == Texts{"failed", "saved after a failure"});
}

TEST_CASE_METHOD(StateFileFixture, "state file: save_now() comes after all earlier saves") {
    REQUIRE(file.open("state", "bio_test", "").has_value());
    for (const char* const next : {"a", "b"}) {
        state = next;
        file.save();
    }
    CHECK(file.save_now("final").has_value());
    file.drain();
    CHECK(writes == Texts{"a", "b", "final"});  // invariant 4
}

TEST_CASE_METHOD(StateFileFixture, "state file: an edited file is written only if its text changes") {
    StateFile::Hooks editing = hooks();
    editing.read = [](const std::string& path) -> Result<std::string> { return "text of " + path; };
    StateFile edited{poller, clock, editing};
    REQUIRE(edited.open("state", "bio_test", "").has_value());
    for (const char* const next : {"", ", edited"}) {
        state = next;
        edited.save();
        edited.drain();
    }
    CHECK(writes == Texts{"text of state, edited"});
    CHECK(reports == Texts{"saved", "saved"});
}

}  // namespace keel
