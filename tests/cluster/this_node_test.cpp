// SPDX-License-Identifier: BSD-3-Clause
//
// One cluster node among others that the test plays. Whole clusters: tests/sim/cluster_world.h.
#include "cluster/this_node.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>
#include <string>
#include <vector>

#include "cluster/atomic/migrations.h"

namespace {

using namespace keel;
using namespace keel::cluster;

const std::string kOther(kIdChars, 'b');
const std::string kThird(kIdChars, 'c');

// Takes note of all that the node does.
class NotingHost final : public Host {
  public:
    LinkId connect(const Node& node) override {
        opened[++last] = node.is_by_name ? node.host_name : node.at.ip;
        return last;
    }
    void close(LinkId link) override { closed.push_back(link); }
    void send(LinkId link, const Packet& packet) override { sent[link].push_back(*packet); }
    [[nodiscard]] DataState data() const override { return state; }
    void replicate_from(const Node& primary) override { followed = primary.id; }
    void promote() override {
        if (leads_at_once) followed.clear();
    }
    [[nodiscard]] bool is_primary() const override { return followed.empty(); }
    void pause_writes(bool on) override { is_held = on; }
    [[nodiscard]] bool has_keys(unsigned /*slot*/) const override { return false; }
    std::uint64_t save() override { return 1; }
    [[nodiscard]] Saved saved(std::uint64_t /*save*/) const override { return saves; }
    void on_change() override {}
    void on_publish(Bytes /*channel*/, Bytes /*text*/, bool /*to_shard*/) override {}

    LinkId last = 100;
    std::map<LinkId, std::string> opened;
    std::vector<LinkId> closed;
    std::map<LinkId, std::vector<std::string>> sent;
    DataState state;
    std::string followed;
    Saved saves = Saved::yes;
    bool is_held = false;
    bool leads_at_once = true;
};

// A primary with the slots 0 to 99, and another with the rest, at 10.0.0.2.
struct Pair {
    explicit Pair(const std::string& more = {}) {
        settings.node_timeout_ms = 2000;
        const auto saved =
            read_nodes(std::string(kIdChars, 'a') + " 10.0.0.1:1@2,,tls-port=0 myself,master - 0 0 1 connected 0-99\n" +
                           kOther + " 10.0.0.2:1@2,two,tls-port=0 master - 0 0 2 connected 100-16383\n" + more,
                       false);
        REQUIRE(saved);
        node.restore(*saved);
        node.configure_self({.ip = {}, .port = 1, .tls_port = 0, .bus_port = 2}, "", "", "", false);
        node.begin();
        node.tick();
    }
    [[nodiscard]] Message message(Kind kind, const std::string& sender = kOther) const {
        Message message;
        message.kind = kind;
        message.sender = sender;
        message.port = 1;
        message.bus_port = 2;
        message.flags = wire::kPrimary;
        message.epoch = message.current_epoch = 2;
        for (unsigned slot = 100; slot < kSlotCount; ++slot) message.slots.set(slot);
        return message;
    }
    bool hear(LinkId link, const Message& message) { return node.on_packet(link, write_message(message)); }
    [[nodiscard]] const Node& other() const { return *node.nodes().find(kOther); }
    void follow_other() {
        SlotSet own;
        for (unsigned slot = 0; slot < 100; ++slot) own.set(slot);
        node.release_slots(own);
        REQUIRE(node.replicate(kOther));
    }
    void pass(int ms) {
        for (; ms > 0; ms -= 100) {
            clock.advance_ms(100);
            node.tick();
        }
    }

    NotingHost host;
    keel::Cluster settings;
    ManualClock clock;
    Random random{1};
    ThisNode node{host, settings, clock, random};
};

}  // namespace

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

TEST_CASE("cluster node: a won election is finished though the old primary moves") {
    Pair pair;
    pair.follow_other();
    REQUIRE(pair.node.fail_over(ThisNode::FailoverKind::forced));
    pair.host.leads_at_once = false;
    pair.node.on_accepted(1, "10.0.0.9", "10.0.0.1");
    Message vote = pair.message(Kind::vote);
    vote.current_epoch = pair.node.current_epoch();
    REQUIRE(pair.hear(1, vote));
    pair.host.followed = "nobody, soon";
    REQUIRE(pair.hear(1, pair.message(Kind::ping)));
    CHECK(pair.other().at.ip == "10.0.0.9");
    CHECK(pair.host.followed == "nobody, soon");
    pair.host.followed.clear();
    pair.pass(100);
    CHECK(pair.node.nodes().self().slot_count == kSlotCount - 100);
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

namespace {

// A primary, two failed primaries, and their replicas '1' and '2' (of the first) and '3' (of the second).
struct VotingPair : Pair {
    explicit VotingPair(const std::string& vars = {})
        : Pair(failed('d') + failed('e') + replica('1', 'd') + replica('2', 'd') + replica('3', 'e') + vars) {
        for (const auto& [link, address] : host.opened) node.on_connected(link, "10.0.0.1");
    }
    static std::string failed(char id) { return std::string(kIdChars, id) + " :0@0 master,fail - 0 0 0 connected\n"; }
    static std::string replica(char id, char primary) {
        return std::string(kIdChars, id) + " 10.0.0.3:1@2 slave " + std::string(kIdChars, primary) +
               " 0 0 0 connected\n";
    }
    bool votes_for(char candidate, std::uint64_t epoch) {
        Message request = message(Kind::vote_request, std::string(kIdChars, candidate));
        request.current_epoch = epoch;
        host.sent.clear();
        const auto link = static_cast<LinkId>(static_cast<unsigned char>(candidate));
        node.on_accepted(link, "10.0.0.3", "10.0.0.1");
        REQUIRE(hear(link, request));
        return !host.sent.empty() && parse_message(host.sent.begin()->second.back())->kind == Kind::vote;
    }
};

}  // namespace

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

namespace {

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

}  // namespace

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

namespace {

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

// This node, and kThird as a primary without slots. Both links between them are open.
struct PairWithThird : Pair {
    PairWithThird() : Pair(kThird + " 10.0.0.3:1@2 master - 0 0 0 connected\n") {
        node.on_connected(link, "10.0.0.1");
        node.on_accepted(1, "10.0.0.3", "10.0.0.1");
        node.on_accepted(2, "10.0.0.2", "10.0.0.1");
        clock.advance_ms(3000);  // a node that has just restarted or rejoined resolves no collision
        node.nodes().find(kOther)->data_received_us = clock.steady_us();
        node.tick();
    }
    void hear_third_as_replica_of(const std::string& primary) {
        Message pong = message(Kind::pong, kThird);
        pong.primary = primary;
        pong.flags = wire::kReplica;
        REQUIRE(hear(1, pong));
    }
    void collide_with_other() {
        node.nodes().find(kOther)->epoch = 1;
        Message pong = message(Kind::pong);
        pong.epoch = 1;
        REQUIRE(hear(2, pong));
    }
    [[nodiscard]] std::uint64_t epoch_sent_to_third() { return parse_message(host.sent[link].back())->epoch; }
    const LinkId link = node.nodes().find(kThird)->link;
};

}  // namespace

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

namespace {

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

}  // namespace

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
