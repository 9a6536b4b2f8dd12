// SPDX-License-Identifier: BSD-3-Clause
//
// nodes.conf as different servers write it, and as editors and scripts leave it.
#include "cluster/nodes_file.h"

#include <catch2/catch.hpp>
#include <string>

namespace {

using namespace keel;
using namespace keel::cluster;

constexpr Bytes kRedis62 =
    "957cf8fa406404eccfb09560f62b6655c2a3513a 10.1.1.1:6379@16379 myself,master - 0 1633000000000 2 connected "
    "5001-10000 12\n"
    "a826d5ae5c76d0c794456af0a51bc62438176a55 10.1.1.2:6379@16379 slave 957cf8fa406404eccfb09560f62b6655c2a3513a 0 1 2 "
    "connected\n"
    "vars currentEpoch 5 lastVoteEpoch 4\n";
constexpr Bytes kRedis70 =
    "957cf8fa406404eccfb09560f62b6655c2a3513a 127.0.0.1:28501@28551,one.example.org myself,master - 0 1797803081000 2 "
    "connected 5001-10000\n"
    "3a7c5db8e699974c4de61a575dd63443f7b6ccdb 127.0.0.1:28502@28552 master,fail? - 0 1797803081081 3 connected "
    "10001-16383\n"
    "vars currentEpoch 5 lastVoteEpoch 5\n";
constexpr Bytes kValkey9 =
    "dcdac77dc532b2bcc437d54a2ac8d6043c543c24 127.0.0.1:28862@28912,,tls-port=0,shard-id="
    "65ce4708c8b57ecf83c4d39c129df611a6533c7f master - 0 1797803118642 3 connected 10001-16383\n"
    "c031bd65009796231f27d5addee288713db7df32 "
    "127.0.0.1:28861@28911,one.example.org,tls-port=7000,nodename=left-1,shard-id="
    "8db38d279c111dd516bb428d300a33523f42f18b myself,master - 0 0 2 connected 5001-10000 "
    "[5001->-dcdac77dc532b2bcc437d54a2ac8d6043c543c24] [10001-<-dcdac77dc532b2bcc437d54a2ac8d6043c543c24]\n"
    "vars currentEpoch 5 lastVoteEpoch 5\n";

SavedNodes nodes_of(Bytes text, bool tls = false) {
    const auto read = read_nodes(text, tls);
    INFO((read ? "" : read.error().text()));
    REQUIRE(read);
    return *read;
}

std::string error_of(Bytes text) {
    const auto read = read_nodes(text, false);
    return read ? "none" : std::string{read.error().text()};
}

// The own line with another address field.
SavedNodes with_address(const std::string& address) {
    return nodes_of("957cf8fa406404eccfb09560f62b6655c2a3513a " + address + " myself,master - 0 0 2 connected\n");
}

}  // namespace

TEST_CASE("nodes.conf: of Redis 6.2") {
    const SavedNodes saved = nodes_of(kRedis62);
    REQUIRE(saved.nodes.size() == 2);
    CHECK(saved.nodes[0].is_self);
    CHECK(saved.nodes[0].at == Endpoint{.ip = "10.1.1.1", .port = 6379, .tls_port = 0, .bus_port = 16379});
    CHECK(saved.nodes[0].slots.count() == 5001);
    CHECK(saved.nodes[0].slots.test(12));
    CHECK(saved.nodes[1].is_replica);
    CHECK(saved.nodes[1].primary == saved.nodes[0].id);
    CHECK(saved.nodes[1].shard.empty());
    CHECK(saved.current_epoch == 5);
    CHECK(saved.last_vote_epoch == 4);
    CHECK(saved.notes.empty());
}

TEST_CASE("nodes.conf: of Redis 7.0, with a host name") {
    const SavedNodes saved = nodes_of(kRedis70);
    CHECK(saved.nodes[0].host_name == "one.example.org");
    CHECK(saved.nodes[1].host_name.empty());
    CHECK_FALSE(saved.nodes[1].is_fail);
}

TEST_CASE("nodes.conf: of Valkey 9 and Redis 8, with shards and slots that move") {
    const SavedNodes saved = nodes_of(kValkey9);
    const SavedNode& self = saved.nodes[1];
    CHECK(self.shard == "8db38d279c111dd516bb428d300a33523f42f18b");
    CHECK(self.label == "left-1");
    CHECK(self.at.tls_port == 7000);
    REQUIRE(saved.moves.size() == 2);
    CHECK(saved.moves[0].slot == 5001);
    CHECK_FALSE(saved.moves[0].arrives);
    CHECK(saved.moves[1].slot == 10001);
    CHECK(saved.moves[1].arrives);
    CHECK(saved.moves[1].node == saved.nodes[0].id);
}

TEST_CASE("nodes.conf: addresses") {
    CHECK(with_address("fd00::17:6379@16379").nodes[0].at.ip == "fd00::17");
    CHECK(with_address("::1:6379@16379,,tls-port=0").nodes[0].at.ip == "::1");
    CHECK(with_address(":0@0").nodes[0].at.ip.empty());
    CHECK(with_address("10.0.0.1:6379").nodes[0].at.bus_port == 16379);
    const Endpoint tls =
        nodes_of(
            "957cf8fa406404eccfb09560f62b6655c2a3513a 10.0.0.1:7000@17000,,tcp-port=6379 myself,master - "
            "0 0 2 connected\n",
            true)
            .nodes[0]
            .at;
    CHECK(tls.tls_port == 7000);
    CHECK(tls.port == 6379);
}

TEST_CASE("nodes.conf: as editors leave it") {
    std::string text{kRedis70};
    for (std::size_t at = 0; (at = text.find('\n', at)) != std::string::npos; at += 2) text.replace(at, 1, "\r\n");
    CHECK(nodes_of("\xef\xbb\xbf" + text + "\r\n\r\n").nodes.size() == 2);
    CHECK(error_of("\xff\xfe" + text).find("UTF-16") != std::string::npos);
    text.resize(text.rfind("\r\n"));  // no end of the last line
    CHECK(nodes_of(text).last_vote_epoch == 5);
}

TEST_CASE("nodes.conf: what a newer server added is left out, with a note") {
    const SavedNodes saved = nodes_of(
        "957cf8fa406404eccfb09560f62b6655c2a3513a 10.0.0.1:6379@16379,,zone=b myself,master,shiny - 0 0 2 connected\n"
        "vars currentEpoch 5 lastVoteEpoch 5 moonPhase 3\n");
    CHECK(saved.notes.size() == 3);
    CHECK(saved.current_epoch == 5);
}

TEST_CASE("nodes.conf: a damaged line is refused with its number and the reason") {
    const std::string good{kRedis70};
    const auto with_line = [&](const std::string& line) { return error_of(good + line + "\n"); };
    const std::string id = "a826d5ae5c76d0c794456af0a51bc62438176a55";
    CHECK(with_line("a826d5 10.0.0.1:1@2 master - 0 0 2 connected") == "line 4: invalid node id: 'a826d5'");
    CHECK(with_line(id + " 10.0.0.1:1@2 master - 0 0") == "line 4: expected at least 8 fields, found 6");
    CHECK(with_line(id + " 10.0.0.1:1@99999 master - 0 0 2 connected") == "line 4: invalid port: '1@99999'");
    CHECK(with_line(id + " 10.0.0.1:1@2 slave x 0 0 2 connected") == "line 4: invalid primary id: 'x'");
    CHECK(with_line(id + " 10.0.0.1:1@2 master - 0 0 -2 connected") == "line 4: invalid epoch: '-2'");
    CHECK(with_line(id + " 10.0.0.1:1@2 master - 0 0 2 connected 16384") == "line 4: invalid slot range: '16384'");
    CHECK(with_line(id + " 10.0.0.1:1@2 master - 0 0 2 connected 9-8") == "line 4: invalid slot range: '9-8'");
    CHECK(with_line(id + " 10.0.0.1:1@2 master - 0 0 2 connected [9->-x]") ==
          "line 4: invalid migrating or importing slot: '[9->-x]'");
    CHECK(with_line(id + " 10.0.0.1:1@2 slave " + id + " 0 0 2 connected") ==
          "line 4: a node cannot be its own primary: '" + id + "'");
    CHECK(with_line("vars currentEpoch") == "line 4: a name without a value");
    CHECK(error_of("") == "expected one node with the flag 'myself', found 0");
    CHECK(with_line("b" + good.substr(1, good.find('\n') - 1)) == "expected one node with the flag 'myself', found 2");
    CHECK(with_line(good.substr(0, good.find('\n'))).starts_with("line 4: "));  // the same node twice
}

TEST_CASE("nodes.conf: a truncated file is refused, or yields a part of the complete file") {
    const SavedNodes complete = nodes_of(kValkey9);
    const std::size_t own_link_state = kValkey9.find("connected 5001");
    const std::size_t own_line_end = kValkey9.find("\nvars");
    for (std::size_t length = 0; length < kValkey9.size(); ++length) {
        CAPTURE(length);
        const auto read = read_nodes(kValkey9.substr(0, length), false);
        if (length <= own_link_state) CHECK_FALSE(read);  // the line of this node is missing or lacks fields
        if (length == own_line_end || length == own_line_end + 1) CHECK(read);
        if (!read) continue;
        REQUIRE(read->nodes.size() == complete.nodes.size());
        for (std::size_t i = 0; i < complete.nodes.size(); ++i) {
            CHECK(read->nodes[i].id == complete.nodes[i].id);
            CHECK(read->nodes[i].at == complete.nodes[i].at);
            CHECK(read->nodes[i].epoch == complete.nodes[i].epoch);
            if (i == 0 || length >= own_line_end) CHECK(read->nodes[i].slots == complete.nodes[i].slots);
        }
        CHECK(read->current_epoch <= complete.current_epoch);
        CHECK(read->last_vote_epoch <= complete.last_vote_epoch);
        if (length >= own_line_end) CHECK(read->moves.size() == complete.moves.size());
    }
}

TEST_CASE("nodes.conf: a line is written as it was read") {
    Nodes nodes{"c031bd65009796231f27d5addee288713db7df32"};
    Node& self = nodes.self();
    self.at = {.ip = "fd00::17", .port = 6379, .tls_port = 0, .bus_port = 16379};
    self.shard = "8db38d279c111dd516bb428d300a33523f42f18b";
    self.host_name = "one.example.org";
    self.epoch = 7;
    for (const unsigned slot : {1U, 2U, 9U}) nodes.assign(slot, &self);
    Node& other = nodes.add("dcdac77dc532b2bcc437d54a2ac8d6043c543c24");
    nodes.set_leaving(9, &other);
    nodes.make_replica(other, &self);
    const LineStyle file{.for_file = true, .tls = false, .unix_ms_at_zero = 0, .ip = {}};
    CHECK(line_of(nodes, self, file) ==
          "c031bd65009796231f27d5addee288713db7df32 fd00::17:6379@16379,one.example.org,tls-port=0,shard-id="
          "8db38d279c111dd516bb428d300a33523f42f18b myself,master - 0 0 7 connected 1-2 9 "
          "[9->-dcdac77dc532b2bcc437d54a2ac8d6043c543c24]");
    CHECK(line_of(nodes, self, {}) ==
          "c031bd65009796231f27d5addee288713db7df32 fd00::17:6379@16379,one.example.org myself,master - 0 0 7 "
          "connected 1-2 9 "
          "[9->-dcdac77dc532b2bcc437d54a2ac8d6043c543c24]");
    CHECK(line_of(nodes, other, {}) ==
          "dcdac77dc532b2bcc437d54a2ac8d6043c543c24 :0@0 slave c031bd65009796231f27d5addee288713db7df32 0 0 7 "
          "disconnected");
    const SavedNodes saved = nodes_of(line_of(nodes, self, file) + '\n' + line_of(nodes, other, file) + '\n');
    CHECK(saved.nodes[0].at == self.at);
    CHECK(saved.nodes[0].slots == self.slots);
    CHECK(saved.moves.size() == 1);
}
