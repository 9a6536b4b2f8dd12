// SPDX-License-Identifier: BSD-3-Clause
//
// Which replicas a primary gives up after `repl-timeout`, which primaries a replica, and which of both only have nothing to say. The
// tests move the clock.
#include <catch2/catch.hpp>
#include <string>

#include "conf/settings.h"
#include "replication/node.h"
#include "tests/sim/model_data.h"
#include "tests/support/quiet_log.h"

namespace keel::repl {

namespace {

constexpr std::int64_t kTimeoutS = 60;
const std::string kId(40, 'b');

// The connection to a replica: it reads, or lets all pile up.
struct Peer final : ReplicaOutput {
    void write(Bytes bytes) override { take(bytes); }
    void lend(Block& block, std::size_t at, std::size_t size) override { take({block.data() + at, size}); }
    void close() override { closed = true; }
    void close_when_sent() override { closes = true; }
    [[nodiscard]] std::size_t unsent() const override { return waiting; }
    [[nodiscard]] std::size_t in_flight_bytes() const override { return travelling; }
    [[nodiscard]] std::uint64_t sent() const override { return got.size() - waiting; }
    [[nodiscard]] std::uint64_t received() const override { return said; }
    void take(Bytes bytes) {
        got += bytes;
        if (!reads) waiting += bytes.size();
    }
    std::string got;
    std::size_t waiting = 0;
    std::size_t travelling = 0;
    std::uint64_t said = 0;
    bool reads = true;
    bool closed = false;
    bool closes = false;
};

// A primary without sockets.
struct Primary final : Replicas::Host {
    Primary() {
        settings.replication.diskless_sync_delay_s = 0;
        settings.replication.backlog_bytes = 1 << 14;
        settings.replication.rdb_channel = settings.replication.dual_channel = true;
        backlog.begin(0, settings.replication.backlog_bytes);
    }
    bool begin_snapshot(const SnapshotRequest&) override { return can_fork; }
    void stop_snapshot() override {}
    void tell_replicas(Bytes command) override { append(command); }
    void append(Bytes bytes) {
        history.advance(bytes.size());
        backlog.append(bytes);
    }
    Replica& greet(Peer& peer, std::initializer_list<std::pair<Bytes, Bytes>> words) {
        Replica& replica = replicas.at(++sessions, peer);
        replica.host = "10.0.0.7";
        for (const auto& [name, value] : words) CHECK(replicas.configure(replica, name, value));
        return replica;
    }
    void pass(std::int64_t seconds) {
        for (; seconds > 0; --seconds) {
            clock.advance_ms(1000);
            replicas.tick(true);
            replicas.send();
        }
    }
    void send_piece(std::size_t size) {
        const BlockPtr block{Block::make(size)};
        std::fill_n(block->data(), size, 's');
        block->size = size;
        replicas.snapshot_piece(*block, size);
    }

    QuietLog quiet;
    Settings settings;
    SettingsView view{settings};
    ManualClock clock;
    Random random{1};
    History history{kId};
    Backlog backlog;
    bool can_fork = true;
    std::uint64_t sessions = 0;
    Replicas replicas{*this, history, backlog, view, clock, random};
};

struct TwoConnections {
    Peer first;
    Peer second;
    Replica* one = nullptr;
    Replica* two = nullptr;
};

// Both connections of a Redis 8 replica that asks for all data.
void connect(Primary& primary, TwoConnections& replica) {
    replica.one =
        &primary.greet(replica.first, {{"listening-port", "1"}, {"capa", "eof"}, {"capa", "rdb-channel-repl"}});
    REQUIRE(primary.replicas.sync(*replica.one, {}));
    REQUIRE(replica.first.got == "+RDBCHANNELSYNC 1\r\n");
    replica.two = &primary.greet(replica.second, {{"listening-port", "1"},
                                                  {"capa", "eof"},
                                                  {"rdb-only", "1"},
                                                  {"rdb-channel", "1"},
                                                  {"main-ch-client-id", "1"}});
    REQUIRE(primary.replicas.sync(*replica.two, {}));
}

}  // namespace

TEST_CASE("replicas: the first of two connections has nothing to say until the snapshot is loaded") {
    Primary primary;
    TwoConnections replica;
    connect(primary, replica);
    for (int i = 0; i < 10; ++i) {
        primary.pass(kTimeoutS / 2);
        primary.send_piece(1000);
    }
    primary.replicas.snapshot_ended(true);
    primary.pass(3 * kTimeoutS);  // it loads
    CHECK(!replica.first.closed);
    CHECK(replica.second.closes);
    CHECK(primary.replicas.count_good() == 0);
    primary.replicas.on_ack(*replica.one, {});
    CHECK(primary.replicas.count_good() == 1);
    primary.pass(kTimeoutS + 2);
    CHECK(replica.first.closed);  // from now on it speaks, or is away
}

TEST_CASE("replicas: the stream goes to the first connection, and the second holds none of it up") {
    Primary primary;
    primary.settings.clients.replica_output = {.hard_bytes = 1 << 16, .soft_bytes = 0, .soft_s = 0};
    TwoConnections replica;
    connect(primary, replica);
    primary.pass(1);
    for (int i = 0; i < 100; ++i) {
        primary.append(std::string(10'000, 'x'));
        primary.replicas.send();
    }
    CHECK(!replica.first.closed);
    CHECK(!replica.second.closed);
    CHECK(primary.replicas.held_bytes() == 0);
    CHECK(replica.first.got.size() > 1'000'000);
}

TEST_CASE("replicas: Valkey's stream stays until the first connection has asked for it") {
    Primary primary;
    Peer first;
    Peer second;
    Replica& one = primary.greet(first, {{"listening-port", "1"}, {"capa", "eof"}, {"capa", "dual-channel"}});
    REQUIRE(primary.replicas.sync(one, {}));
    REQUIRE(first.got == "+DUALCHANNELSYNC\r\n");
    Replica& two =
        primary.greet(second, {{"listening-port", "1"}, {"capa", "eof"}, {"rdb-only", "1"}, {"rdb-channel", "1"}});
    two.wants_no_reply = true;
    REQUIRE(primary.replicas.sync(two, {}));
    primary.can_fork = false;
    primary.pass(3 * kTimeoutS);  // another child is at work
    REQUIRE(!first.closed);
    primary.can_fork = true;
    primary.pass(1);
    REQUIRE(second.got.find("$ENDOFF:") != std::string::npos);
    primary.append(std::string(100'000, 'x'));
    primary.replicas.send();
    CHECK(primary.replicas.held_bytes() > 0);
    CHECK(primary.replicas.configure(one, "set-rdb-client-id", "2"));
    REQUIRE(primary.replicas.sync(one, {kId, 0}));
    primary.replicas.send();
    CHECK(primary.replicas.held_bytes() == 0);
    CHECK(first.got.size() > 100'000);
}

TEST_CASE("replicas: a replica on a slow line has time to receive the end of its snapshot, and then has to speak") {
    Primary primary;
    Peer peer;
    Replica& replica = primary.greet(peer, {{"capa", "eof"}});
    REQUIRE(primary.replicas.sync(replica, {}));
    primary.pass(1);
    primary.send_piece(100'000);
    primary.replicas.snapshot_ended(true);
    for (peer.travelling = 100'000; peer.travelling > 0; peer.travelling -= 10'000) primary.pass(kTimeoutS / 2);
    CHECK(!peer.closed);
    primary.pass(kTimeoutS + 2);
    CHECK(peer.closed);
}

TEST_CASE("replicas: the backlog keeps the offset of a backup's snapshot for five seconds") {
    Primary primary;
    Peer peer;
    Replica& backup = primary.greet(peer, {{"capa", "eof"}, {"capa", "keel-backup"}, {"rdb-only", "1"}});
    REQUIRE(primary.replicas.sync(backup, {}));
    primary.pass(1);
    const std::uint64_t offset = backup.offset;
    primary.replicas.snapshot_ended(true);
    primary.replicas.remove(backup.session);
    primary.append(std::string(1 << 20, 'w'));
    primary.pass(5);
    CHECK(primary.backlog.can_read(offset));
    primary.pass(1);
    CHECK(!primary.backlog.can_read(offset));
}

TEST_CASE("replicas: nobody is given up because this process stood still") {
    Primary primary;
    Peer peer;
    Replica& replica = primary.greet(peer, {{"capa", "keel1"}});
    REQUIRE(primary.replicas.sync(replica, {kId, 0}));
    primary.pass(1);
    primary.clock.advance_ms(10 * kTimeoutS * 1000);
    primary.pass(1);
    CHECK(!peer.closed);
}

TEST_CASE("replicas: nobody gets the stream who was not offered a second connection") {
    Primary primary;
    Peer bystander;
    Peer second;
    primary.greet(bystander, {{"listening-port", "1"}});
    Replica& two = primary.greet(second, {{"capa", "eof"}, {"rdb-channel", "1"}, {"main-ch-client-id", "1"}});
    REQUIRE(primary.replicas.sync(two, {}));
    primary.pass(1);
    primary.append("x");
    primary.replicas.send();
    CHECK(bystander.got.empty());
}

TEST_CASE("replicas: who came by SYNC has to read, and not to speak") {
    Primary primary;
    Peer peer;
    Replica& tool = primary.greet(peer, {});
    tool.wants_no_reply = true;
    REQUIRE(primary.replicas.sync(tool, {}));
    primary.pass(1);
    primary.replicas.snapshot_size(10);
    primary.send_piece(10);
    primary.replicas.snapshot_ended(true);
    primary.pass(5 * kTimeoutS);
    CHECK(!peer.closed);
    peer.reads = false;
    primary.pass(2 * kTimeoutS);
    CHECK(peer.closed);
}

TEST_CASE("replicas: a backup tool that stops reading goes, and one that reads slowly holds no stream up") {
    Primary primary;
    primary.settings.clients.replica_output = {.hard_bytes = 1 << 16, .soft_bytes = 0, .soft_s = 0};
    Peer peer;
    Replica& tool = primary.greet(peer, {{"rdb-only", "1"}});
    REQUIRE(primary.replicas.sync(tool, {}));
    primary.pass(1);
    primary.append(std::string(1'000'000, 'x'));
    primary.replicas.send();
    CHECK(!peer.closed);
    CHECK(primary.replicas.held_bytes() == 0);
    peer.reads = false;
    primary.send_piece(1000);
    primary.replicas.snapshot_ended(true);
    REQUIRE(peer.closes);
    primary.pass(kTimeoutS - 2);
    CHECK(!peer.closed);
    primary.pass(10);
    CHECK(peer.closed);
}

namespace {

// A replica without sockets that follows Redis 8, or Valkey, over two connections.
struct Follower final : Node::Host {
    explicit Follower(bool valkey = false) {
        settings.replication.rdb_channel = !valkey;
        settings.replication.dual_channel = valkey;
        settings.replication.full_sync_buffer_limit_bytes = 1000;
        node.follow({"primary", 6379});
        node.tick();
        node.link().on_connected();
        hear("+PONG\r\n+OK\r\n+OK\r\n+OK\r\n+OK\r\n");
        hear(valkey ? "+DUALCHANNELSYNC\r\n" : "+RDBCHANNELSYNC 5\r\n");
        node.link().on_second_connected();
        hear_second("+OK\r\n");
    }
    std::size_t hear(Bytes bytes) {
        node.link().heard();
        return node.link().take(bytes, 1 << 20);
    }
    void hear_second(const std::string& bytes) { CHECK(node.link().take_second(bytes) == bytes.size()); }
    void pass(std::int64_t seconds) {
        for (; seconds > 0; --seconds) {
            clock.advance_ms(1000);
            node.tick();
        }
    }
    void connect(const Address&) override {}
    void send(Bytes) override {}
    void disconnect() override {}
    Status begin_storing() override { return {}; }
    Status store(Bytes) override { return {}; }
    void stop_storing() override {}
    void load(const Position&) override {}
    bool begin_snapshot(const SnapshotRequest&) override { return false; }
    void stop_snapshot() override {}
    void tell_replicas(Bytes) override {}
    void need_stream(bool) override {}
    void on_became_primary() override {}
    void on_new_id() override {}
    void on_applied(const AppliedPart&) override {}
    [[nodiscard]] std::string new_id() override { return std::string(40, 'a'); }

    QuietLog quiet;
    Settings settings;
    SettingsView view{settings};
    ManualClock clock;
    Random random{1};
    sim::ModelData data;
    Node node{*this, data, {.node = "n", .version = "9.0.0"}, view, clock, random};
};

}  // namespace

TEST_CASE("replica link: a primary that has still to make its snapshot speaks on one connection") {
    Follower replica;
    for (int i = 0; i < 10; ++i) {
        replica.pass(kTimeoutS / 2);
        replica.hear_second("\n");
    }
    CHECK(replica.node.link().last_error().empty());
    replica.pass(kTimeoutS + 2);
    CHECK(!replica.node.link().last_error().empty());
}

TEST_CASE("replica link: a stream that is refused while the snapshot loads is asked for again when it is loaded") {
    Follower replica{true};
    replica.hear_second("$ENDOFF:0 " + kId + " 0 7\r\n$EOF:" + std::string(40, 'm') + "\r\n");
    replica.hear_second("snapshot" + std::string(40, 'm'));
    REQUIRE(replica.node.link().state() == ReplicaLink::State::loading);
    replica.hear("-ERR no\r\n");
    replica.pass(3);
    CHECK(replica.node.link().state() == ReplicaLink::State::loading);
    replica.node.on_loaded({}, 0);
    replica.pass(2);
    CHECK(replica.node.link().state() == ReplicaLink::State::connecting);
    CHECK(replica.node.history().id() == kId);
}

TEST_CASE("replica link: who stores no more of the stream does not wait for it") {
    Follower replica;
    replica.hear_second("+FULLRESYNC " + kId + " 0\r\n$EOF:" + std::string(40, 'm') + "\r\n");
    CHECK(replica.hear(std::string(3000, 'x')) == 1000);
    for (int i = 0; i < 10; ++i) {
        replica.pass(kTimeoutS / 2);
        replica.hear_second("snapshot");
    }
    CHECK(replica.node.link().last_error().empty());
}

}  // namespace keel::repl
