// SPDX-License-Identifier: BSD-3-Clause
//
// One cluster node among others that the test plays. Whole clusters: tests/sim/cluster_world.h.
#pragma once

#include <catch2/catch.hpp>

#include <map>
#include <string>
#include <vector>

#include "cluster/this_node.h"

namespace keel::cluster::test {

inline const std::string kOther(kIdChars, 'b');
inline const std::string kThird(kIdChars, 'c');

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
    void resync_with(const Node& primary) override {
        replicate_from(primary);
        state.has_synced = state.is_link_up = false;
    }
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
    Cluster settings;
    ManualClock clock;
    Random random{1};
    ThisNode node{host, settings, clock, random};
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

}  // namespace keel::cluster::test
