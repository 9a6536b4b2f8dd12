// SPDX-License-Identifier: BSD-3-Clause
//
// A cluster node whose slots migrate.
#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

#include "cluster/atomic/migrations.h"
#include "tests/cluster/node_fixtures.h"

namespace keel::cluster::test {
namespace {

TEST_CASE("cluster node: a slot that is handed back at once outranks the claim that is still on its way") {
    using Action = SetSlot::Action;
    Pair pair;
    const Node& self = pair.node.nodes().self();
    pair.node.set_slot({.action = Action::migrating, .slot = 7, .node = kOther});
    pair.node.set_slot({.action = Action::node, .slot = 7, .node = kOther});
    Message claim = pair.message(Kind::pong);
    claim.epoch = claim.current_epoch = 3;
    claim.slots.set(7);
    pair.node.set_slot({.action = Action::importing, .slot = 7, .node = kOther});
    pair.node.set_slot({.action = Action::node, .slot = 7, .node = self.id});
    CHECK(self.epoch > claim.epoch);

    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    REQUIRE(pair.hear(1, claim));
    CHECK(pair.node.nodes().owner(7) == &self);
}

TEST_CASE("cluster node: a primary that has just restarted does not complete an import on its own") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    pair.node.set_slot({.action = SetSlot::Action::importing, .slot = 100, .node = kOther});
    Message pong = pair.message(Kind::pong);
    pong.slots.clear(100);
    for (int ms = 0; ms < 5000; ms += 100) {
        CHECK(pair.hear(link, pong));
        if (ms < 2000) CHECK_FALSE(pair.node.nodes().self().slots.test(100));
        pair.pass(100);
    }
    CHECK(pair.node.nodes().self().slots.test(100));
}

TEST_CASE("cluster node: a migration continues with the primary without slots that its target now follows") {
    const std::string successor(kIdChars, 'd');
    Pair pair{kThird + " 10.0.0.3:1@2 master - 0 0 3 connected\n" + successor +
              " 10.0.0.4:1@2 master - 0 0 4 connected\n"};
    pair.node.set_slot({.action = SetSlot::Action::migrating, .slot = 7, .node = kThird});
    pair.node.on_accepted(2, "10.0.0.3", "10.0.0.1");
    Message demoted = pair.message(Kind::ping, kThird);
    demoted.primary = successor;
    REQUIRE(pair.hear(2, demoted));
    pair.node.on_accepted(1, "10.0.0.4", "10.0.0.1");
    Message ping = pair.message(Kind::ping, successor);
    ping.slots = {};
    ping.epoch = ping.current_epoch = 4;
    ping.is_keel = ping.sends_extensions = true;
    ping.extensions.shard = successor;
    REQUIRE(pair.hear(1, ping));
    CHECK(pair.node.nodes().leaves_to(7)->id == successor);
}

TEST_CASE("cluster node: an older message does not undo an import that a replica knows from the ledger") {
    PairWithThird pair;
    const SlotSet imported = pair.node.nodes().self().slots;
    pair.follow_other();
    pair.host.state = {.offset = 10, .has_synced = true};
    pair.node.handover().take(kThird, imported, pair.clock.steady_us());
    Message update = pair.message(Kind::update, kThird);
    update.subject = kOther;
    update.subject_epoch = update.current_epoch = 3;
    update.subject_slots = update.slots;
    Message ping = pair.message(Kind::ping);
    SECTION("an UPDATE") { REQUIRE(pair.hear(1, update)); }
    SECTION("a heartbeat of the primary, from before or after the import") {
        ping.offset = GENERATE(9U, 11U);
        REQUIRE(pair.hear(2, ping));
    }
    REQUIRE(pair.node.fail_over(FailoverKind::takeover));
    CHECK(pair.node.nodes().self().slots.intersects(imported) == (ping.offset < 10));
}

TEST_CASE("cluster node: a successor does not inherit a claim to slots that have left its shard") {
    const std::string target(kIdChars, 'd');
    Pair pair{VotingPair::replica('c', 'b') + target + " 10.0.0.4:1@2 master - 0 0 0 connected\n"};
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    pair.node.on_accepted(2, "10.0.0.4", "10.0.0.1");
    Message demoted = pair.message(Kind::ping);
    demoted.primary = kThird;
    demoted.epoch = demoted.current_epoch = 9;
    demoted.slots.clear(200);
    REQUIRE(pair.hear(1, demoted));
    Message claim = pair.message(Kind::ping, target);
    claim.epoch = 8;
    claim.slots = claim.slots.without(demoted.slots);
    REQUIRE(pair.hear(2, claim));
    CHECK(pair.node.nodes().owner(200)->id == target);
    CHECK(pair.node.nodes().owner(201)->id == kThird);
}

// Resumes atomic migrations from a ledger record. No peer ever answers on a channel.
struct MigratingPair final : PairWithThird, MigrationHost {
    ChannelId dial(const Node& /*node*/) override { return 1; }
    void send(ChannelId /*channel*/, const std::vector<std::string>& arguments) override { request = arguments; }
    void reply(ChannelId /*channel*/, Bytes /*text*/) override {}
    void close(ChannelId /*channel*/) override {}
    [[nodiscard]] std::uint64_t memory_of(const SlotSet& /*slots*/) const override { return 0; }
    bool start_transfer(ChannelId /*channel*/, const SlotSet& /*slots*/, const Node& /*target*/) override {
        return true;
    }
    [[nodiscard]] bool has_caught_up(ChannelId /*channel*/) const override { return true; }
    void end_transfer(ChannelId /*channel*/) override {}
    [[nodiscard]] Status check_memory(std::uint64_t /*bytes*/) const override { return {}; }
    void start_import(ChannelId /*channel*/, const SlotSet& /*slots*/) override {}
    bool delete_keys(const SlotSet& slots) override {
        deleted = deleted.with(slots);
        return true;
    }
    [[nodiscard]] bool can_write() const override { return true; }
    void append_record(Bytes /*text*/) override {}
    std::uint64_t request_acks() override { return 0; }
    [[nodiscard]] bool is_replicated(std::uint64_t /*offset*/) const override { return true; }
    std::uint64_t request_fsync() override { return 0; }
    [[nodiscard]] bool is_synced(std::uint64_t /*offset*/) const override { return true; }
    [[nodiscard]] std::int64_t idle_timeout_us() const override { return 10'000'000; }

    void resume(MigrationRecord::Step step, const std::string& peer, unsigned slot) {
        MigrationRecord record{std::string(kIdChars, '0'), step, peer, PeerKind::keel, {}};
        record.slots.set(slot);
        ledger.apply(record);
    }
    void poll_for(int ms) {
        const Message ping = message(Kind::ping);
        for (; ms > 0; ms -= 100) {
            clock.advance_ms(100);
            REQUIRE(hear(2, ping));
            migrations.poll();
        }
    }

    std::vector<std::string> request;  // the last one
    SlotSet deleted;
    MigrationLedger ledger;
    AtomicMigrations migrations{*this, node, ledger, clock, random};
};

TEST_CASE("cluster node: a target without slots ends an import that its source never asks about, and keeps the keys") {
    MigratingPair pair;
    pair.node.release_slots(SlotSet{pair.node.nodes().self().slots});
    pair.resume(MigrationRecord::Step::committed, kOther, 200);
    pair.poll_for(10'000);
    CHECK_FALSE(pair.migrations.is_idle());
    pair.poll_for(3000);
    CHECK(pair.migrations.is_idle());
    CHECK(pair.deleted.empty());
}

TEST_CASE("cluster node: an export ends when its target has become a replica of the source") {
    MigratingPair pair;
    pair.resume(MigrationRecord::Step::granted, kThird, 7);
    pair.hear_third_as_replica_of(pair.node.nodes().self().id);
    pair.poll_for(3000);
    CHECK(pair.migrations.is_idle());
    CHECK(pair.deleted.empty());
}

TEST_CASE("cluster node: a restarted source chooses the migration protocol only after a bus message from the target") {
    MigratingPair pair;
    pair.migrations.start_export(pair.node.nodes().self().slots, kThird);
    pair.poll_for(500);
    CHECK(pair.request.empty());
    Message ping = pair.message(Kind::ping, kThird);
    ping.slots = {};
    ping.is_keel = true;
    REQUIRE(pair.hear(1, ping));
    pair.poll_for(100);
    CHECK(std::ranges::count(pair.request, "KEEL") == 1);
}

}  // namespace
}  // namespace keel::cluster::test
