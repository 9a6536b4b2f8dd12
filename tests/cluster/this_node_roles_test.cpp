// SPDX-License-Identifier: BSD-3-Clause
//
// How a cluster node changes its role or its shard without an election.
#include <catch2/catch.hpp>

#include <string>

#include "tests/cluster/node_fixtures.h"

namespace keel::cluster::test {
namespace {

TEST_CASE("cluster node: a replica that resumes as primary during a full sync waits for its former primary") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    pair.follow_other();
    const bool is_marked_fail = GENERATE(false, true);
    pair.node.nodes().find(kOther)->is_fail = is_marked_fail;
    pair.host.state = {.offset = 20, .is_empty = true, .is_complete = false};
    Message update = pair.message(Kind::update);
    update.offset = 10;
    update.current_epoch = update.subject_epoch = 5;
    update.subject = pair.node.nodes().self().id;
    update.subject_slots = update.slots;
    CHECK(pair.hear(link, update));
    REQUIRE(pair.node.nodes().self().is_voting_primary());
    pair.pass(500);
    CHECK(pair.node.is_silent());
    CHECK(pair.node.nodes().self().has_lost_data);
}

// This node leads a shard without slots, in config epoch 1. kThird is in that shard, with the given role.
struct ShardWithoutSlots : Pair {
    explicit ShardWithoutSlots(const std::string& role)
        : Pair(kThird + " 10.0.0.3:1@2 " + role + " 0 0 0 connected\n") {
        node.release_slots(SlotSet{node.nodes().self().slots});
        host.state = {.offset = 10, .is_empty = false};
        node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    }
    void hear_third_as_primary(std::uint64_t epoch, std::uint64_t offset, const std::string& shard) {
        Message ping = message(Kind::ping, kThird);
        ping.slots = {};
        ping.epoch = ping.current_epoch = epoch;
        ping.offset = offset;
        ping.is_keel = ping.sends_extensions = true;
        ping.extensions.shard = shard;
        REQUIRE(hear(1, ping));
    }
    const std::string own_shard = node.nodes().self().shard;
};

TEST_CASE("cluster node: a primary without slots follows a successor that was elected in its own config epoch") {
    ShardWithoutSlots shard{"slave " + std::string(kIdChars, 'a')};
    shard.hear_third_as_primary(1, 11, shard.own_shard);
    CHECK(shard.host.followed.empty());
    shard.hear_third_as_primary(3, 11, shard.own_shard);  // it has resolved the collision
    CHECK(shard.host.followed == kThird);
}

TEST_CASE(
    "cluster node: a primary without slots that missed the promotion follows only a successor that is not behind") {
    ShardWithoutSlots shard{"master -"};
    SECTION("a successor") {
        shard.hear_third_as_primary(3, 10, shard.own_shard);
        CHECK(shard.host.followed == kThird);
    }
    SECTION("a smaller offset") {
        shard.hear_third_as_primary(3, 9, shard.own_shard);
        CHECK(shard.host.followed.empty());
    }
    SECTION("another shard") {
        shard.hear_third_as_primary(3, 10, std::string(kIdChars, 'f'));
        CHECK(shard.host.followed.empty());
    }
}

TEST_CASE("cluster node: a restarted primary that resumes without slots follows the successor that it already knows") {
    Pair pair{kThird + " 10.0.0.3:1@2 slave " + std::string(kIdChars, 'a') + " 0 0 1 connected\n"};
    pair.host.state = {.offset = 10, .is_empty = false};
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    Message claim = pair.message(Kind::ping, kThird);
    claim.epoch = claim.current_epoch = 5;
    claim.slots = {};
    claim.slots.set(200);
    REQUIRE(pair.hear(1, claim));
    pair.pass(100);
    REQUIRE(pair.host.followed.empty());
    Message update = pair.message(Kind::update, kThird);
    update.subject = pair.node.nodes().self().id;
    update.subject_epoch = 4;
    REQUIRE(pair.hear(1, update));
    pair.pass(100);
    CHECK(pair.host.followed == kThird);
}

TEST_CASE("cluster node: a primary that restarts empty looks for its replica where other nodes see it") {
    Pair pair{kThird + " 10.0.0.3:1@2 slave " + std::string(kIdChars, 'a') + " 0 0 1 connected\n"};
    REQUIRE(pair.node.is_silent());
    const LinkId link = pair.other().link;
    pair.node.on_connected(link, "10.0.0.1");
    Message pong = pair.message(Kind::pong);
    pong.gossip.push_back({.id = kThird, .ip = "10.0.0.9", .port = 1, .bus_port = 2, .flags = wire::kReplica});
    REQUIRE(pair.hear(link, pong));
    pair.pass(100);
    CHECK(pair.host.opened[pair.node.nodes().find(kThird)->link] == "10.0.0.9");
}

TEST_CASE("cluster node: a drained primary does not resume because its former replica reports the old slots") {
    PairWithThird pair;
    const Node& self = pair.node.nodes().self();
    REQUIRE(pair.node.bump_epoch());
    Message late = pair.message(Kind::ping, kThird);
    late.primary = self.id;
    late.epoch = self.epoch;
    late.slots = self.slots;
    pair.follow_other();
    REQUIRE(pair.hear(1, late));
    CHECK(self.is_replica);
}

TEST_CASE("cluster node: a primary that returns from a partition takes no new epoch in a collision at first") {
    PairWithThird pair;
    pair.clock.advance_ms(3000);
    pair.node.tick();  // it notices that it is in a minority
    pair.collide_with_other();
    CHECK(pair.node.nodes().self().epoch == 1);
    pair.clock.advance_ms(2100);
    pair.collide_with_other();
    CHECK(pair.node.nodes().self().epoch > 1);
}

TEST_CASE("cluster node: of two nodes that are replicas of each other, the one with more data becomes a primary") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    pair.follow_other();
    pair.host.state = {.offset = 10, .is_empty = false, .has_synced = true};
    Message pong = pair.message(Kind::pong);
    pong.primary = pair.node.nodes().self().id;
    pong.offset = GENERATE(9U, 11U);
    for (int ms = 0; ms < 3000; ms += 100) {
        if (ms <= 2000) CHECK(pair.node.nodes().self().is_replica);
        REQUIRE(pair.hear(link, pong));
        pair.pass(100);
    }
    CHECK(pair.node.nodes().self().is_replica == (pong.offset > 10));
}

// A replica of kOther, one of two, that will migrate to the orphaned kThird in half a second. kFourth is a third primary.
struct MigratingReplica : Pair {
    static inline const std::string kFourth = std::string(kIdChars, 'e');

    MigratingReplica()
        : Pair(kThird + " 10.0.0.3:1@2 master - 0 0 1 connected\n" + std::string(kIdChars, 'd') +
               " 10.0.0.4:1@2 slave " + kOther + " 0 0 2 connected\n" + kFourth +
               " 10.0.0.5:1@2 master - 0 0 3 connected\n") {
        settings.node_timeout_ms = 60'000;  // no node gets the PFAIL flag
        settings.require_full_coverage = false;
        follow_other();
        host.state.has_synced = host.state.is_link_up = true;
        node.on_connected(other().link, "10.0.0.1");
        node.on_accepted(1, "10.0.0.2", "10.0.0.1");
        node.on_accepted(2, "10.0.0.3", "10.0.0.1");
        node.on_accepted(3, "10.0.0.5", "10.0.0.1");
        REQUIRE(hear(1, message(Kind::ping)));
        Message orphan = claim(kThird, 0, 1);
        orphan.flags |= wire::kHadReplicas;
        REQUIRE(hear(2, orphan));
        REQUIRE(hear(3, claim(kFourth, 1, 3)));
        pass(4500);
    }
    [[nodiscard]] Message claim(const std::string& sender, unsigned slot, std::uint64_t epoch) const {
        Message ping = message(Kind::ping, sender);
        ping.slots = {};
        ping.slots.set(slot);
        ping.epoch = epoch;
        ping.current_epoch = 3;
        return ping;
    }
};

TEST_CASE("cluster node: a replica does not migrate to an orphaned primary during its manual failover") {
    MigratingReplica pair;
    REQUIRE(pair.node.fail_over(ThisNode::FailoverKind::coordinated));
    pair.pass(2000);
    CHECK(pair.host.followed == kOther);
    pair.pass(4000);  // the failover times out
    CHECK(pair.host.followed == kThird);
}

TEST_CASE("cluster node: a replica does not migrate to an orphaned primary during its election") {
    MigratingReplica pair;
    Message failure = pair.message(Kind::fail, kThird);
    failure.subject = kOther;
    REQUIRE(pair.hear(2, failure));
    pair.pass(2000);
    CHECK(pair.host.followed == kOther);
    pair.settings.replica_no_failover = true;  // ends the election
    pair.pass(2000);
    CHECK(pair.host.followed == kThird);
}

TEST_CASE("cluster node: a copy made before the shard id was known is foreign if the primary joins another shard") {
    const std::string sibling(kIdChars, 'd');
    const std::string other_shard(kIdChars, '1');
    Pair pair{kThird + " 10.0.0.3:1@2 master - 0 0 0 connected\n" + sibling + " 10.0.0.4:1@2 slave " + kThird +
              " 0 0 0 connected\n"};
    pair.node.nodes().find(kOther)->shard = other_shard;
    pair.node.release_slots(SlotSet{pair.node.nodes().self().slots});
    REQUIRE(pair.node.replicate(kThird));
    pair.host.state.offset = 10;
    pair.host.state.has_synced = pair.host.state.is_link_up = pair.host.state.is_complete = true;
    pair.pass(100);

    const bool is_from_sibling = GENERATE(false, true);
    const bool has_moved = GENERATE(false, true);
    Message ping = pair.message(Kind::ping, is_from_sibling ? sibling : kThird);
    if (is_from_sibling) {
        ping.primary = kThird;
        ping.flags = wire::kReplica;
    }
    ping.epoch = ping.current_epoch = 3;
    if (!has_moved) ping.slots = {};
    ping.is_keel = ping.sends_extensions = true;
    ping.extensions.shard = has_moved ? other_shard : std::string(kIdChars, '2');
    pair.node.on_accepted(1, is_from_sibling ? "10.0.0.4" : "10.0.0.3", "10.0.0.1");
    REQUIRE(pair.hear(1, ping));
    CHECK(pair.node.nodes().self().shard == ping.extensions.shard);
    CHECK((pair.node.file_text().find("keelForeignData") != std::string::npos) == has_moved);
}

}  // namespace
}  // namespace keel::cluster::test
