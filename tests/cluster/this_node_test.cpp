// SPDX-License-Identifier: BSD-3-Clause
//
// The links of a cluster node, its handshakes and its gossip.
#include <catch2/catch.hpp>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/cluster/node_fixtures.h"

namespace keel::cluster::test {
namespace {

TEST_CASE("cluster node: one without an answer is looked for by its host name") {
    Pair pair;
    REQUIRE(pair.host.opened.size() == 1);
    CHECK(pair.host.opened.begin()->second == "10.0.0.2");
    pair.pass(5000);
    bool is_tried_by_name = false;
    for (const auto& [link, place] : pair.host.opened) is_tried_by_name = is_tried_by_name || place == "two";
    CHECK(is_tried_by_name);
    while (pair.host.opened[pair.host.last] != "two") pair.pass(100);
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1", "10.0.0.77");
    CHECK(pair.hear(link, pair.message(Kind::pong)));
    CHECK(pair.other().at.ip == "10.0.0.77");
}

TEST_CASE("cluster node: of two nodes with one id, that at the known address counts") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    CHECK(pair.hear(link, pair.message(Kind::pong)));
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    CHECK(pair.hear(1, pair.message(Kind::ping)));
    pair.node.on_accepted(2, "10.0.0.66", "10.0.0.1");
    CHECK(pair.hear(2, pair.message(Kind::ping)));
    CHECK(pair.other().at.ip == "10.0.0.2");
    pair.clock.advance_ms(1500);
    CHECK(pair.hear(1, pair.message(Kind::ping)));  // both are in use
    CHECK(pair.host.closed == std::vector<LinkId>{2});
    pair.node.on_accepted(3, "10.0.0.66", "10.0.0.1");
    CHECK(pair.hear(3, pair.message(Kind::ping)));
    CHECK(pair.other().at.ip == "10.0.0.2");
}

TEST_CASE("cluster node: a copy of itself is kept out") {
    Pair pair;
    pair.node.on_accepted(1, "10.0.0.66", "10.0.0.1");
    CHECK_FALSE(pair.hear(1, pair.message(Kind::ping, pair.node.nodes().self().id)));
    CHECK_FALSE(pair.node.is_known(1));
}

TEST_CASE("cluster node: a stranger is answered, and not believed") {
    Pair pair;
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    Message claim = pair.message(Kind::ping, kThird);
    claim.epoch = 9;
    CHECK(pair.hear(1, claim));
    CHECK(pair.host.sent[1].size() == 1);
    CHECK(pair.node.nodes().owner(100) == &pair.other());
    CHECK(pair.node.nodes().size() == 2);
}

TEST_CASE("cluster node: an announced address is taken over without a new connection") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    Message pong = pair.message(Kind::pong);
    pong.ip = "192.0.2.7";
    CHECK(pair.hear(link, pong));
    CHECK(pair.other().at.ip == "192.0.2.7");
    CHECK(pair.host.closed.empty());
}

TEST_CASE("cluster node: a replica that was forgotten and added again is a replica of the same primary") {
    Pair pair;
    pair.follow_other();
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    Message ping = pair.message(Kind::ping);
    ping.sends_extensions = true;
    ping.extensions.forgotten = {{pair.node.nodes().self().id, 60}};
    REQUIRE(pair.hear(1, ping));
    CHECK(pair.node.nodes().size() == 1);
    pair.pass(61'000);
    CHECK_FALSE(pair.node.why_no_failover().empty());
    CHECK(pair.host.followed == kOther);

    pair.node.meet({.ip = "10.0.0.2", .port = 1, .tls_port = 0, .bus_port = 2});
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    REQUIRE(pair.hear(pair.host.last, pair.message(Kind::pong)));
    pair.pass(200);
    CHECK(pair.node.nodes().self().primary == &pair.other());
    CHECK(pair.node.why_no_failover().empty());
}

TEST_CASE("cluster node: of MEET and FORGET within one second, the later one counts") {
    Pair pair;
    const auto meet_third = [&] {
        pair.node.meet({.ip = "10.0.0.3", .port = 1, .tls_port = 0, .bus_port = 2});
        pair.node.on_connected(pair.host.last, "10.0.0.1");
        Message pong = pair.message(Kind::pong, kThird);
        pong.slots = {};
        REQUIRE(pair.hear(pair.host.last, pong));
        REQUIRE(pair.node.nodes().find(kThird) != nullptr);
    };
    Message ban = pair.message(Kind::ping);
    ban.sends_extensions = true;
    ban.extensions.forgotten = {{kThird, 59}};  // of 60 seconds, rounded down
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    pair.pass(100);

    meet_third();
    pair.pass(100);
    REQUIRE(pair.hear(1, ban));
    CHECK(pair.node.nodes().find(kThird) == nullptr);

    pair.pass(100);
    meet_third();
    REQUIRE(pair.hear(1, ban));
    CHECK(pair.node.nodes().find(kThird) != nullptr);
}

TEST_CASE("cluster node: compact messages go only over a link that has announced them") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    CHECK(pair.host.sent[link].back().size() >= kHeaderBytes);
    Message pong = pair.message(Kind::pong);
    pong.is_keel = true;
    pong.reads_compact = GENERATE(false, true);  // false: an older release
    CHECK(pair.hear(link, pong));
    pair.pass(600);
    CHECK((pair.host.sent[link].back().size() < kHeaderBytes) == pong.reads_compact);
    pair.node.publish("channel", "text", false);
    CHECK((pair.host.sent[link].back().size() < kHeaderBytes) == pong.reads_compact);

    // Another program may listen there now.
    pair.node.on_lost(link);
    pair.pass(200);
    REQUIRE(pair.host.last != link);
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    CHECK(pair.host.sent[pair.host.last].back().size() >= kHeaderBytes);
}

// 20 nodes, of which only kOther replies.
struct LargeCluster : Pair {
    static std::string others() {
        std::string lines;
        for (int i = 10; i < 28; ++i)
            lines += std::string(kIdChars - 2, 'd') + std::to_string(i) + " 10.0.1." + std::to_string(i) +
                     ":1@2,,tls-port=0 master - 0 0 0 connected\n";
        return lines;
    }
    LargeCluster() : Pair(others()), link(other().link) {
        node.on_connected(link, "10.0.0.1");
        node.on_accepted(1, "10.0.0.2", "10.0.0.1");
        for (int i = 0; i < 20; ++i) {  // extra PINGs spread the new node table at first
            pass(100);
            CHECK(hear(link, message(Kind::pong)));
        }
    }
    // Passes time until this node pings kOther, which itself pings at the given interval.
    int ms_until_ping(int other_interval_ms) {
        for (int ms = 100;; ms += 100) {
            pass(100);
            if (other().ping_sent_us != 0) return ms;
            if (ms % other_interval_ms == 0) CHECK(hear(1, message(Kind::ping)));
        }
    }
    [[nodiscard]] std::size_t gossip_in_reply(std::uint64_t id_digest) {
        Message ping = message(Kind::ping);
        ping.is_keel = true;
        ping.id_digest = id_digest;
        CHECK(hear(1, ping));
        return parse_message(host.sent[1].back())->gossip.size();
    }
    const LinkId link;
};

TEST_CASE("cluster node: in a large cluster, a PING of the other node postpones its own") {
    LargeCluster cluster;
    SECTION("a silent primary is pinged after T/5") { CHECK(cluster.ms_until_ping(10'000) == 400); }
    SECTION("after a PING it goes ahead of the other's next one") {
        cluster.pass(300);
        CHECK(cluster.hear(1, cluster.message(Kind::ping)));
        CHECK(cluster.ms_until_ping(10'000) == 300);
    }
    SECTION("constant PINGs do not keep it from testing its own link") { CHECK(cluster.ms_until_ping(100) == 800); }
}

TEST_CASE("cluster node: a node that knows the same nodes gets little gossip") {
    LargeCluster cluster;
    cluster.settings.gossip_percent = 50;
    CHECK(cluster.gossip_in_reply(cluster.node.nodes().id_digest()) == 3);
    CHECK(cluster.gossip_in_reply(cluster.node.nodes().id_digest() + 1) == 10);
    cluster.pass(200);
    CHECK(cluster.gossip_in_reply(cluster.node.nodes().id_digest()) == 18);  // all have the PFAIL flag
}

TEST_CASE("cluster node: in a large cluster, each heartbeat to a node with another id digest names a new node") {
    LargeCluster cluster;
    cluster.settings.node_timeout_ms = 60'000;  // no node gets the PFAIL flag
    for (Node* const node : cluster.node.nodes().others()) node->created_us -= 60'000'000;
    Message ping = cluster.message(Kind::ping);
    ping.gossip.push_back({.id = kThird, .ip = "10.0.0.3", .port = 1, .bus_port = 2, .flags = wire::kPrimary});
    REQUIRE(cluster.hear(1, ping));
    cluster.pass(100);
    for (int i = 0; i < 10; ++i) {
        REQUIRE(cluster.gossip_in_reply(1) == 3);
        const auto gossip = parse_message(cluster.host.sent[1].back())->gossip;
        CHECK(std::ranges::count(gossip, kThird, &GossipEntry::id) == 1);
    }
}

TEST_CASE("cluster node: many MEETs at once are all accepted, and served 20 at a time") {
    Pair pair;
    constexpr LinkId kSenders = 50;
    const auto id_of = [](LinkId number) { return std::string(kIdChars - 2, 'e') + std::to_string(10 + number); };
    for (LinkId i = 1; i <= kSenders; ++i) {
        pair.node.on_accepted(i, "10.0.1." + std::to_string(i), "10.0.0.1");
        CHECK(pair.hear(i, pair.message(Kind::meet, id_of(i))));
    }
    LinkId answered = pair.host.last;
    for (const LinkId expected : {20U, 20U, 10U}) {
        pair.pass(200);
        CHECK(pair.host.last - answered == expected);
        while (answered < pair.host.last) {
            pair.node.on_connected(++answered, "10.0.0.1");
            Message pong = pair.message(Kind::pong, id_of(std::stoul(pair.host.opened[answered].substr(7))));
            pong.slots = {};
            CHECK(pair.hear(answered, pong));
        }
    }
    for (LinkId i = 1; i <= kSenders; ++i) CHECK(pair.node.nodes().find(id_of(i)) != nullptr);
}

TEST_CASE("cluster node: a replica learns the config epoch of its primary without waiting for a heartbeat") {
    PairWithThird pair;
    const Node& self = pair.node.nodes().self();
    SECTION("a collision before it became a replica") {
        pair.collide_with_other();
        pair.hear_third_as_replica_of(self.id);
    }
    SECTION("a collision afterwards") {
        pair.hear_third_as_replica_of(self.id);
        pair.collide_with_other();
    }
    SECTION("BUMPEPOCH") {
        pair.hear_third_as_replica_of(self.id);
        CHECK(pair.node.bump_epoch());
    }
    CHECK(self.epoch == 3);
    CHECK(pair.epoch_sent_to_third() == 3);
}

TEST_CASE("cluster node: MEET is repeated only for a node that has lost the handshake by accident") {
    Pair pair;
    pair.node.meet({.ip = "10.0.0.3", .port = 1, .tls_port = 0, .bus_port = 2});
    pair.node.on_connected(pair.host.last, "10.0.0.1");
    Message pong = pair.message(Kind::pong, kThird);
    pong.slots = {};
    pong.is_keel = pong.lacks_receiver = true;
    REQUIRE(pair.hear(pair.host.last, pong));
    Message ping = pong;
    ping.kind = Kind::ping;
    ping.echoed_digest = Node::kUnknownProfile;
    int down_ms = 200;
    Kind expected = Kind::ping;
    SECTION("it crashed before saving") { expected = Kind::meet; }
    SECTION("it had saved the handshake") { ping.lacks_receiver = false; }
    SECTION("it was reset, or has forgotten this node") { pong.lacks_receiver = false; }
    SECTION("a ban may have expired") { down_ms = 60'000; }
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    REQUIRE(pair.hear(1, ping));
    const Node& third = *pair.node.nodes().find(kThird);
    pair.node.on_lost(1);
    pair.node.on_lost(third.link);
    pair.pass(down_ms);
    pair.node.on_connected(third.link, "10.0.0.1");
    REQUIRE(pair.hear(third.link, pong));
    while (third.ping_sent_us == 0) pair.pass(100);
    CHECK(parse_message(pair.host.sent[third.link].back())->kind == expected);
}

TEST_CASE("cluster node: a node that was removed on purpose is not invited to repeat its MEET") {
    Pair pair;
    pair.node.on_accepted(1, "10.0.0.2", "10.0.0.1");
    const auto is_invited = [&](const std::string& id) {
        REQUIRE(pair.hear(1, pair.message(Kind::ping, id)));
        return parse_message(pair.host.sent[1].back())->lacks_receiver;
    };
    CHECK(is_invited(kThird));
    CHECK_FALSE(is_invited(kOther));
    SECTION("FORGET") { REQUIRE(pair.node.forget(kOther)); }
    SECTION("RESET") { pair.node.reset(false); }
    CHECK_FALSE(is_invited(kOther));
}

TEST_CASE("cluster node: a primary announces a new voter group in the same tick") {
    Pair pair;
    const LinkId link = pair.host.last;
    pair.node.on_connected(link, "10.0.0.1");
    Message pong = pair.message(Kind::pong);
    pong.is_keel = true;
    REQUIRE(pair.hear(link, pong));
    pair.host.sent.clear();
    pair.host.state.voter_group = 7;
    pair.node.tick();
    const auto has_group = [](const std::string& packet) {
        const Message message = *parse_message(packet);
        return message.kind == Kind::pong && message.voter_group == 7 && message.extensions.own_group_version == 1;
    };
    CHECK(std::ranges::any_of(pair.host.sent[link], has_group));
}

TEST_CASE("cluster node: a replica passes on the voter group of its primary, and nodes.conf keeps it") {
    constexpr std::uint64_t kDigest = 0xFEDCBA9876543210;
    Pair pair{kThird + " 10.0.0.3:1@2,,tls-port=0 slave " + kOther + " 0 0 2 connected\nvars keelGroup." + kOther +
              " 5 keelGroupVersion." + kOther + " 2\n"};
    const AnnouncedGroup saved_group{.digest = 5, .version = 2};
    REQUIRE(pair.other().voter_group == saved_group);
    pair.node.on_accepted(1, "10.0.0.3", "10.0.0.1");
    Message ping = pair.message(Kind::ping, kThird);
    ping.primary = kOther;
    ping.is_keel = ping.sends_extensions = true;
    const std::uint64_t version = GENERATE(1U, 2U, 3U);
    ping.extensions.primary_group = {.digest = kDigest, .version = version};
    REQUIRE(pair.hear(1, ping));
    const AnnouncedGroup expected = version > 2 ? ping.extensions.primary_group : saved_group;
    CHECK(pair.other().voter_group == expected);
    const auto saved = read_nodes(pair.node.file_text(), false);
    REQUIRE(saved);
    CHECK(saved->notes.empty());
    CHECK(std::ranges::find(saved->nodes, kOther, &SavedNode::id)->voter_group == expected);

    // The primary itself is believed with any version: its files may have been restored.
    pair.node.on_accepted(2, "10.0.0.2", "10.0.0.1");
    Message own = pair.message(Kind::ping);
    own.is_keel = own.sends_extensions = true;
    own.voter_group = 4;
    own.extensions.own_group_version = 1;
    REQUIRE(pair.hear(2, own));
    CHECK(pair.other().voter_group == AnnouncedGroup{.digest = 4, .version = 1});
}

}  // namespace
}  // namespace keel::cluster::test
