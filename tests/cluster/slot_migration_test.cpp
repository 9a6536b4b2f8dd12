// SPDX-License-Identifier: BSD-3-Clause
//
// SETSLOT states across failovers, and when a node may discard its keys.
#include "cluster/slot_migration.h"

#include <catch2/catch.hpp>

#include "cluster/key_retention.h"

using namespace keel;
using namespace keel::cluster;

namespace {

// A primary that owns slot 1. The primary of another shard owns slot 2.
struct MigrationFixture : Host, Bus {
    using Action = SetSlot::Action;
    static constexpr std::int64_t kTimeoutUs = 2'000'000;

    MigrationFixture() {
        settings.node_timeout_ms = kTimeoutUs / 1000;
        settings.allow_replica_migration = true;
        nodes.self().shard = "own";
        other.shard = "other";
        nodes.assign(1, &nodes.self());
        nodes.assign(2, &other);
    }
    void run(Action action, unsigned slot, Node& node) {
        const SetSlot command{.action = action, .slot = slot, .node = node.id};
        REQUIRE(migration.check(command));
        migration.apply(command, 0);
        if (action == Action::node) nodes.assign(slot, &node);
    }

    LinkId connect(const Node& /*node*/) override { return 0; }
    void close(LinkId /*link*/) override {}
    void send(LinkId /*link*/, const Packet& /*packet*/) override {}
    [[nodiscard]] DataState data() const override { return {.is_empty = !has_any}; }
    void replicate_from(const Node& /*primary*/) override {}
    void promote() override {}
    [[nodiscard]] bool is_primary() const override { return true; }
    void pause_writes(bool /*on*/) override {}
    [[nodiscard]] bool has_keys(unsigned /*slot*/) const override { return has_any; }
    std::uint64_t save() override { return 1; }
    [[nodiscard]] Saved saved(std::uint64_t /*save*/) const override { return Saved::yes; }
    void on_change() override {}
    void on_publish(Bytes /*channel*/, Bytes /*text*/, bool /*to_shard*/) override {}
    [[nodiscard]] Message new_message(Kind /*kind*/) const override { return {}; }
    void send_to(Node& /*node*/, const Message& /*message*/) override {}
    void ping(Node& /*node*/) override {}
    void broadcast_pong(Audience /*audience*/) override {}
    void send_update(Node& /*to*/, const Node& /*owner*/) override {}
    void config_changed() override {}

    bool has_any = false;
    keel::Cluster settings;
    Nodes nodes{"a"};
    Node& other = nodes.add("b");
    Epochs epochs;
    const NodeContext context{*this, *this, settings, nodes, epochs};
    SlotMigration migration{context};
    KeyRetention retention{context};
};

}  // namespace

TEST_CASE_METHOD(MigrationFixture, "slot migration: the target ignores the source's stale claim for one node timeout") {
    run(Action::importing, 2, other);
    run(Action::node, 2, nodes.self());
    CHECK_FALSE(migration.yields(2, other, true, kTimeoutUs));
    CHECK(migration.yields(2, other, true, kTimeoutUs + 1));
    CHECK(migration.yields(2, nodes.add("c"), true, 0));
    migration.on_heartbeat(other, {});  // any later claim is a new one
    CHECK(migration.yields(2, other, true, 0));
}

TEST_CASE_METHOD(MigrationFixture, "slot migration: only a source without keys yields to a lower epoch of its target") {
    CHECK_FALSE(migration.yields(1, other, false, 0));
    run(Action::migrating, 1, other);
    CHECK(migration.yields(1, other, false, 0));
    has_any = true;
    CHECK_FALSE(migration.yields(1, other, false, 0));
}

TEST_CASE_METHOD(MigrationFixture, "slot migration: an import does not take a slot that a third node owns") {
    run(Action::importing, 2, other);
    CHECK(migration.on_claims(other, {}).test(2));
    nodes.assign(2, &nodes.add("c"));
    run(Action::importing, 2, other);
    CHECK(migration.on_claims(other, {}).empty());
}

TEST_CASE_METHOD(MigrationFixture, "slot migration: only the answer to the current query counts") {
    run(Action::importing, 2, other);
    const SetSlot complete{.action = Action::node, .slot = 2, .node = "a"};
    CHECK_FALSE(migration.query_source(complete, 5));
    other.has_several_databases = true;
    REQUIRE(migration.query_source(complete, 5) == 5);
    Extensions answer;
    answer.slot_reports = {{.id = 4, .slot = 2, .has_keys = false}};
    migration.handle_extensions(other, answer);
    CHECK_FALSE(migration.source_report(2, 5, 6).has_value());
    CHECK(migration.source_report(2, 5, 6 + kTimeoutUs).value());  // without an answer, as Redis
    answer.slot_reports = {{.id = 5, .slot = 2, .has_keys = true}};
    migration.handle_extensions(other, answer);
    CHECK_FALSE(migration.source_report(2, 5, 6).value());
}

TEST_CASE_METHOD(MigrationFixture, "slot migration: after DELSLOTS, a source with keys accepts the new owner") {
    has_any = true;
    run(Action::migrating, 1, other);
    const bool is_released = GENERATE(false, true);
    if (is_released) {
        migration.forget(1);
        nodes.assign(1, nullptr);
    }
    SlotSet taken;
    taken.set(1);
    migration.on_new_owner(taken, other);
    nodes.assign(1, &other);
    CHECK(migration.check({.action = Action::node, .slot = 1, .node = other.id}).has_value() == is_released);
}

TEST_CASE_METHOD(MigrationFixture, "slot migration: a second primary with the shard id of the source ends no import") {
    run(Action::importing, 2, other);
    Node& reused = nodes.add("c");
    reused.shard = other.shard;
    reused.epoch = other.epoch + 1;
    nodes.assign(3, &reused);
    CHECK(migration.on_claims(reused, reused.slots).empty());
    CHECK(nodes.arrives_from(2) == &other);
}

TEST_CASE_METHOD(MigrationFixture, "key retention: a node with keys follows only a node of its own shard") {
    has_any = true;
    nodes.assign(1, &other);
    CHECK_FALSE(retention.on_last_slot_lost(other));
    CHECK(retention.poll() == nullptr);
    SECTION("its shard id arrives later") { other.shard = "own"; }
    SECTION("the keys are removed") { has_any = false; }
    CHECK(retention.poll() == &other);
    CHECK(retention.poll() == nullptr);
}

TEST_CASE_METHOD(MigrationFixture,
                 "key retention: a replaced primary replicates from its successor, not the last claimant") {
    has_any = true;
    Node& successor = nodes.add("c");
    successor.shard = "own";
    successor.epoch = 1;
    nodes.assign(1, &other);
    CHECK_FALSE(retention.on_last_slot_lost(other));
    CHECK(retention.poll() == &successor);
}

TEST_CASE_METHOD(MigrationFixture, "key retention: a shard splits only after all nodes have had time to object") {
    Node& successor = nodes.add("c");
    successor.shard = "own";
    successor.epoch = 1;
    nodes.assign(3, &successor);
    CHECK(retention.poll_split(true, 1) == nullptr);
    successor.pong_received_us = other.pong_received_us = 2;
    CHECK(retention.poll_split(true, kTimeoutUs) == nullptr);
    const Node* expected = nullptr;
    SECTION("all have replied") { expected = &successor; }
    SECTION("a node has not replied") { other.pong_received_us = 0; }
    SECTION("the cluster was down meanwhile") { CHECK(retention.poll_split(false, kTimeoutUs) == nullptr); }
    SECTION("the slot had been migrated") { nodes.assign(1, &other); }
    SECTION("this node has the greater epoch") { nodes.self().epoch = 2; }
    CHECK(retention.poll_split(true, kTimeoutUs + 1) == expected);
}
