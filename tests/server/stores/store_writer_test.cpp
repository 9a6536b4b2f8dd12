// SPDX-License-Identifier: BSD-3-Clause
//
// Sequences that the random faults of simulation_test.cpp rarely reach.
#include <catch2/catch.hpp>

#include "tests/server/stores/sim/store_host.h"

namespace keel::stores::model {
namespace {

// Holds the fence as the successor of a write-behind primary, from which it has adopted one key.
struct Successor {
    explicit Successor(StoreMode mode) : run({1, mode, 1}) {
        data[1] = {KeyState::pending, ledger.add({.key = 1})};
        data.propagate();
        data.branch("b");
        host.start();
        take();
        writer.on_row({"a-1", state}, run.now_us);
        claim();
    }

    StoreWriter::Job take() {
        REQUIRE(writer.has_job(run.now_us));
        Statement statement;
        host.take_job(1, statement);
        return statement.job;
    }
    void commit() {
        state = take().state;
        writer.on_saved(run.now_us);
    }
    void claim() {
        writer.on_row({take().token, state}, run.now_us);
        commit();
        REQUIRE(writer.has_fence());
    }

    Run run;
    Ledger ledger{run};
    Dataset data{"a"};
    SlotStates slots{};
    StoreHost host{run, ledger, data, slots};
    StoreWriter& writer = host.writer();
    std::string state = "1 behind 8 a";
};

TEST_CASE("store writer: a new replication id keeps the saved offset") {
    Successor successor{StoreMode::write_behind};
    successor.data.branch("c");
    successor.claim();
    CHECK(successor.state == "1 behind 8 c,b,a 0 0 2");
}

TEST_CASE("store writer: write-through refuses writes while a successor would save pending keys") {
    Successor successor{StoreMode::write_through};
    StoreWriter& writer = successor.writer;
    if (GENERATE(false, true)) {
        successor.take();
        writer.on_rejected("constraint", successor.run.now_us);
        CHECK_FALSE(writer.check_capacity());
        CHECK(*writer.discard(name_of(1)));
    }
    CHECK_FALSE(writer.check_capacity());
    successor.commit();
    CHECK(successor.state.starts_with("1 through 10 b,a "));
    CHECK(writer.check_capacity());
}

TEST_CASE("store writer: a row that keeps failing alone is listed, and can be discarded or saved later") {
    Successor successor{StoreMode::write_behind};
    StoreWriter& writer = successor.writer;
    std::int64_t& now_us = successor.run.now_us;
    for (int attempt = 0; attempt < 8; ++attempt) {
        CHECK(successor.take().row_count == 1);
        writer.on_failure("timeout", now_us);
        now_us += kSecondUs;
        successor.commit();
    }
    successor.commit();
    CHECK(writer.pending().rejections().contains(name_of(1)));
    if (GENERATE(false, true)) {
        CHECK(*writer.discard(name_of(1)));
    } else {
        writer.tick(now_us += 10 * kSecondUs);
        successor.commit();
    }
    CHECK(writer.pending().key_count() == 0);
}

TEST_CASE("store writer: retries of an invalid row back off, also while other rows commit") {
    Successor successor{StoreMode::write_behind};
    StoreWriter& writer = successor.writer;
    std::int64_t& now_us = successor.run.now_us;
    const bool has_commits = GENERATE(false, true);
    int attempts = 0;
    for (const std::int64_t end_us = now_us + 60 * kSecondUs; now_us < end_us; now_us += kStepUs) {
        if (has_commits) writer.retries().on_commit();
        writer.tick(now_us);
        if (!writer.has_job(now_us)) continue;
        const StoreWriter::Job job = successor.take();
        attempts += static_cast<int>(job.row_count);
        job.is_save ? writer.on_rejected("constraint", now_us) : writer.on_row({job.token, successor.state}, now_us);
    }
    CHECK(attempts == (has_commits ? 11 : 6));
}

TEST_CASE("store row changes: a marker's text keeps any field names, and other texts mean the whole row") {
    const RowChanges changes{RowChanges::Kind::insert, {"", "1:a", "a b", std::string(3, '\0')}};
    std::uint64_t generation = 0;
    const RowChanges parsed = RowChanges::parse(changes.text(0xabc), generation);
    CHECK((parsed.kind == changes.kind && parsed.fields == changes.fields && generation == 0xabc));
    for (const Bytes text : {"", "4:name", "update", "update x 1:a", "update 1 2:a", "update 1 1:ab", "other 1 1:a"})
        CHECK((RowChanges::parse(text, generation).kind == RowChanges::Kind::whole && generation == 0));
    CHECK(parsed.deleted_fields.empty());
    CHECK(RowChanges::parse("update abc 1:a1:--1:a", generation).text(0xabc) == "update abc 1:--1:a");
    CHECK(RowChanges{}.text(0xabc) == "whole abc ");
    CHECK((RowChanges::parse("whole abc 1:a", generation).fields.empty() && generation == 0xabc));
}

}  // namespace
}  // namespace keel::stores::model
