// SPDX-License-Identifier: BSD-3-Clause
//
// A cluster node as a candidate and as a voting primary.
#include <catch2/catch.hpp>

#include <string>

#include "tests/cluster/node_fixtures.h"

namespace keel::cluster::test {
namespace {

TEST_CASE("cluster node: a won election is finished though the old primary moves") {
    Pair pair;
    pair.follow_other();
    REQUIRE(pair.node.fail_over(ThisNode::FailoverKind::forced));
    pair.host.leads_at_once = false;
    pair.node.on_accepted(1, "10.0.0.9", "10.0.0.1");
    Message vote = pair.message(Kind::vote);
    vote.current_epoch = pair.node.current_epoch();
    REQUIRE(pair.hear(1, vote));
    pair.host.followed = "promotion in progress";
    REQUIRE(pair.hear(1, pair.message(Kind::ping)));
    CHECK(pair.other().at.ip == "10.0.0.9");
    CHECK(pair.host.followed == "promotion in progress");
    pair.host.followed.clear();
    pair.pass(100);
    CHECK(pair.node.nodes().self().slot_count == kSlotCount - 100);
}

TEST_CASE("cluster node: a replica without all data refuses to take over at once") {
    Pair pair;
    pair.follow_other();
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    pair.host.state.has_synced = false;
    const Status refused = pair.node.fail_over(ThisNode::FailoverKind::coordinated);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().text().find("does not have all data") != std::string::npos);
    pair.host.state.has_synced = true;
    CHECK(pair.node.fail_over(ThisNode::FailoverKind::coordinated));
}

TEST_CASE("cluster node: a vote that could not be saved does not keep the next one waiting") {
    Pair pair{kThird + " 10.0.0.3:1@2,,tls-port=0 slave " + kOther + " 0 0 2 connected\n"};
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    Message verdict = pair.message(Kind::fail, kThird);
    verdict.subject = kOther;
    REQUIRE(pair.hear(1, verdict));
    REQUIRE(pair.other().is_fail);
    const auto votes_in = [&pair](std::uint64_t epoch) {
        Message request = pair.message(Kind::vote_request, kThird);
        request.primary = kOther;
        request.current_epoch = epoch;
        pair.host.sent.clear();
        REQUIRE(pair.hear(1, request));
        for (const auto& [link, packets] : pair.host.sent) {
            for (const std::string& packet : packets) {
                if (parse_message(packet)->kind == Kind::vote) return true;
            }
        }
        return false;
    };
    pair.host.saves = Saved::no;
    CHECK_FALSE(votes_in(3));
    pair.host.saves = Saved::yes;
    CHECK(votes_in(4));
}

TEST_CASE("cluster node: a request that another shard has overtaken gets the vote of its epoch, once") {
    VotingPair pair;
    CHECK(pair.votes_for('3', 9));
    CHECK(pair.votes_for('1', 7));
    CHECK_FALSE(pair.votes_for('2', 7));
    CHECK(pair.votes_for('1', 7));        // repeated
    CHECK_FALSE(pair.votes_for('2', 6));  // its own shard has a later vote
}

TEST_CASE("cluster node: epochs whose votes are no longer known stay closed") {
    SECTION("after a restart") {
        VotingPair pair{"vars currentEpoch 7 lastVoteEpoch 7\n"};
        CHECK(pair.votes_for('3', 9));
        CHECK_FALSE(pair.votes_for('1', 7));
        CHECK(pair.votes_for('1', 8));
    }
    SECTION("after the election timeout") {
        VotingPair pair;
        CHECK(pair.votes_for('1', 7));
        pair.clock.advance_ms(5000);
        pair.node.on_saved();
        CHECK(pair.votes_for('3', 9));
        CHECK_FALSE(pair.votes_for('2', 7));
    }
}

TEST_CASE("cluster node: a manual failover does not rely on a pause that has ended") {
    Pair pair;
    pair.follow_other();
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    pair.host.state = {.offset = 5, .is_empty = false, .has_synced = true, .is_link_up = true};
    REQUIRE(pair.node.fail_over(ThisNode::FailoverKind::coordinated));
    const auto announce = [&pair](std::uint64_t offset, bool is_paused) {
        Message ping = pair.message(Kind::ping);
        ping.offset = offset;
        ping.is_paused = is_paused;
        REQUIRE(pair.hear(1, ping));
    };
    const std::uint64_t epoch = pair.node.current_epoch();
    announce(10, true);
    announce(20, false);
    pair.host.state.offset = 20;
    pair.pass(300);
    CHECK(pair.node.current_epoch() == epoch);
    announce(20, true);
    CHECK(pair.node.current_epoch() == epoch + 1);
}

TEST_CASE("cluster node: a replica gets no vote in the config epoch of its primary") {
    VotingPair pair;
    pair.node.nodes().find(std::string(kIdChars, 'd'))->epoch = 7;
    CHECK_FALSE(pair.votes_for('1', 7));
    CHECK(pair.votes_for('1', 8));
}

TEST_CASE("cluster node: a replica that has missed an import lets a replica that knows of it go first") {
    const std::string source(kIdChars, 'd');
    Pair pair{kThird + " 10.0.0.3:1@2 slave " + kOther + " 0 0 2 connected\n" + source +
              " 10.0.0.4:1@2 master - 0 0 0 connected\n"};
    pair.follow_other();
    pair.host.state.offset = 10;
    pair.host.state.has_synced = pair.host.state.is_link_up = pair.host.state.is_complete = true;
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    pair.node.on_accepted(2, "10.0.0.4", "10.0.0.1");
    Message claim = pair.message(Kind::ping, source);
    claim.epoch = 1;
    claim.slots = {};
    claim.slots.set_range(0, 7);
    REQUIRE(pair.hear(2, claim));
    Message sibling = pair.message(Kind::ping, kThird);
    sibling.primary = kOther;
    sibling.flags = wire::kReplica;
    sibling.offset = 9;
    bool goes_first = false;
    SECTION("the source no longer claims the slot") {
        sibling.slots.set(7);
        claim.slots.clear(7);
        REQUIRE(pair.hear(2, claim));
    }
    SECTION("the slot has no owner") { sibling.slots.set(8); }
    SECTION("the other replica has missed an export") {
        sibling.slots.set(7);
        goes_first = true;
    }
    SECTION("the other replica has no data") {
        sibling.slots.set(8);
        sibling.offset = 0;
        goes_first = true;
    }
    REQUIRE(pair.hear(1, sibling));
    Message fail = pair.message(Kind::fail, source);
    fail.subject = kOther;
    REQUIRE(pair.hear(2, fail));
    const std::uint64_t epoch = pair.node.current_epoch();
    pair.pass(900);
    CHECK((pair.node.current_epoch() > epoch) == goes_first);
    pair.pass(600);
    CHECK(pair.node.current_epoch() > epoch);
}

TEST_CASE("cluster node: a voter that could not sync with three primaries delays the next failover") {
    Pair pair{kThird + " 10.0.0.3:1@2 master - 0 0 0 connected\n"};
    pair.settings.node_timeout_ms = 15'000;
    pair.follow_other();
    REQUIRE(pair.node.replicate(kThird));
    REQUIRE(pair.node.replicate(kOther));
    pair.host.state = {
        .offset = 10, .is_voter = true, .voter_majority = 2, .is_primary_listed = true, .is_nominated = true};
    const std::uint64_t epoch = pair.node.current_epoch();
    pair.pass(6000);
    CHECK(pair.node.current_epoch() == epoch);
    CHECK(pair.node.why_no_failover().find("delays the next failover") != std::string::npos);
    SECTION("until twice the node timeout has passed") { pair.clock.advance_ms(27'000); }
    SECTION("until its link is up") { pair.host.state.is_link_up = true; }
    SECTION("until the primary fails") { pair.node.nodes().find(kOther)->is_fail = true; }
    pair.pass(1000);
    CHECK(pair.node.current_epoch() > epoch);
}

TEST_CASE("cluster node: one of two shards can elect a successor only if its replicas are of a release that votes") {
    const std::string self(kIdChars, 'a');
    const std::string fourth(kIdChars, 'd');
    Pair pair{VotingPair::replica('c', 'a') + VotingPair::replica('d', 'a')};
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    for (const std::string& id : {kThird, fourth}) {
        CHECK_FALSE(can_elect_successor(pair.node.nodes(), 2));
        Message ping = pair.message(Kind::ping, id);
        ping.primary = self;
        ping.is_keel = true;
        ping.echoed_digest = Node::kUnknownProfile;
        REQUIRE(pair.hear(1, ping));
    }
    CHECK(can_elect_successor(pair.node.nodes(), 2));
}

TEST_CASE("cluster node: a manual failover does not wait for the link to a replica that has just restarted") {
    Pair pair{VotingPair::replica('c', 'a')};
    pair.pass(2100);  // an empty primary is silent at first
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    Message request = pair.message(Kind::manual_failover_start, kThird);
    request.is_keel = request.forces_vote = true;
    REQUIRE(pair.hear(1, request));
    REQUIRE(pair.host.sent[1].size() == 1);
    CHECK(parse_message(pair.host.sent[1].back())->is_paused);
    request.kind = Kind::vote_request;
    request.current_epoch = 3;
    REQUIRE(pair.hear(1, request));
    CHECK(parse_message(pair.host.sent[1].back())->kind == Kind::vote);
}

TEST_CASE("cluster node: of two primaries of a shard, the newer one starts an election among the voters") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    pair.node.nodes().find(kOther)->shard = pair.node.nodes().self().shard;
    pair.host.state.is_voter = true;
    pair.host.followed = kOther;
    const bool is_newer = GENERATE(false, true);
    if (is_newer) REQUIRE(pair.node.bump_epoch());
    const Message pong = pair.message(Kind::pong);
    for (int ms = 0; ms < 5000; ms += 100) {
        REQUIRE(pair.hear(link, pong));
        pair.pass(100);
    }
    CHECK(pair.host.is_primary() == is_newer);
}

TEST_CASE("cluster node: a voter that is absent in its promotion waits for updates before it takes slots") {
    Pair pair;
    pair.follow_other();
    pair.host.leads_at_once = false;
    REQUIRE(pair.node.fail_over(FailoverKind::forced));
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    Message vote = pair.message(Kind::vote);
    vote.current_epoch = pair.node.current_epoch();
    REQUIRE(pair.hear(1, vote));
    pair.host.state.is_voter = true;
    SECTION("a stall") { pair.clock.advance_ms(10'000); }
    SECTION("a partition") { pair.pass(10'000); }
    pair.host.followed.clear();
    pair.pass(1000);
    CHECK(pair.node.nodes().self().is_replica);
    pair.pass(1200);
    CHECK(pair.node.nodes().self().is_voting_primary());
}

}  // namespace
}  // namespace keel::cluster::test
