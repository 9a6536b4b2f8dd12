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
        Versions rows;
        return host.take_job(1, rows);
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
    CHECK(successor.state == "1 behind 8 c,b,a");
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
    CHECK(successor.state == "1 through 10 b,a");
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

}  // namespace
}  // namespace keel::stores::model
