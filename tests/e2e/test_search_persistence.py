# SPDX-License-Identifier: BSD-3-Clause
"""Search indexes in snapshots, AOFs and replication, and on servers that cannot use them."""
import array
import collections
import os
import pathlib
import shutil
import struct

import pytest

import aof
import metrics_port
import peers
from group import digest, linked, primary, replica_of, replication, syncs, together
from indexes import COUNT, CREATE, CREATE_VECTORS, count, documents, metric, names, run, wait_until_indexed
from keel import both_snapshot_methods, keel_only, plain_only, wait_for
from levels import call
from slicing import FORKLESS, HOLD_US, finish_snapshot, load_into, set_delay, wait_for_blocked
from test_verify import check, pair, plant

pytestmark = keel_only

SIZE = 1500
COMMANDS_BASE = {"appendonly": "yes", "aof-use-rdb-preamble": "no"}


def fill(server):
    with server.client() as c:
        run(c, "SELECT 3", "FT.CREATE empty ON JSON SCHEMA $.a AS a TAG", "SELECT 0", CREATE, CREATE_VECTORS, "FT.ALIASADD alias i",
            "FT.SYNUPDATE i b car auto", "FT.SYNUPDATE i a auto self", "FT.ALTER i SCHEMA ADD g TAG", *documents(SIZE))
        wait_until_indexed(c)


def assert_filled(server):
    with server.client() as c:
        assert count(c, "auto", "alias") == count(c, "*", "vectors") == SIZE and count(c, "@n:[0 9]") == 10
        assert c("SELECT", 3) == "OK" and names(c) == ["empty"]


def saved_graph(server):
    """The checksum of each node, with those of its neighbors in each layer."""
    with server.client() as c:
        wait_until_indexed(c)
        finish_snapshot(c)
        run(c, "SAVE")
    nodes = []
    for field in pathlib.Path(server.file("dump.rdb")).read_bytes().split(b"\xfa\x10keel-index-graph")[1:]:
        width = (1, 2, 5)[field[0] >> 6]
        size = int.from_bytes(bytes([field[0] & 63]) + field[1:width], "big")
        numbers = collections.deque(array.array("I", field[width:width + size].split(b"vectors", 1)[1])[3:])
        while numbers:
            take = numbers.popleft
            nodes.append(((take(), take()), [[take() for _ in range(take())] for _ in range(take() + 1)]))
    return {(checksum, *(frozenset(nodes[i][0] for i in layer) for layer in layers)) for checksum, layers in nodes}


def assert_same_graph(server, expected):
    """Loading gives new links to a node that has none."""
    assert len(saved_graph(server) & expected) > 0.9 * SIZE, server.log()


def save(server, command):
    with server.client() as c:
        run(c, command)
        wait_for(lambda: server.info("persistence")["aof_rewrite_scheduled"] == "0", 30)
        info = finish_snapshot(c)
        assert info["aof_last_bgrewrite_status"] == info["rdb_last_bgsave_status"] == "ok", server.log()


def load_file(start, content, config=None, **more):
    server = start(config, **more)
    pathlib.Path(server.file("dump.rdb")).write_bytes(content)
    assert call(server, "DEBUG", "RELOAD", "NOSAVE") == "OK"
    return server


def text(value):
    return struct.pack("<I", len(value)) + value


def definition(command, version=1, database=0):
    arguments = command.encode().split()
    return struct.pack("<BI", version, database) + text(arguments[1]) + struct.pack("<I", len(arguments)) + b"".join(map(text, arguments))


def snapshot_with(*fields):
    """It has the hash doc:1, and no checksum."""
    def strings(*values):
        return b"".join(struct.pack(">BI", 0x80, len(value)) + value for value in values)
    key = b"\x04" + strings(b"doc:1") + b"\x01" + strings(b"n", b"1")
    return b"REDIS0010" + b"".join(b"\xfa" + strings(*field) for field in fields) + key + b"\xff" + bytes(8)


@both_snapshot_methods
@pytest.mark.parametrize("config", [{}, {"appendonly": "yes"}, COMMANDS_BASE], ids=["rdb", "preamble", "commands"])
def test_definitions_and_graphs_survive_a_restart(start, config):
    server = start(config)
    fill(server)
    before, graph = digest(server), saved_graph(server)
    os.remove(server.file("dump.rdb"))
    save(server, "BGREWRITEAOF" if config else "BGSAVE")
    server.restart()
    assert digest(server) == before
    assert_filled(server)
    assert_same_graph(server, graph)


def test_the_aof_replays_definitions_and_drops(start):
    server = start({"appendonly": "yes", "propagation-error-behavior": "panic"})
    fill(server)
    with server.client() as c:
        run(c, "HSET old:1 n 1", "FT.CREATE old PREFIX 1 old: SCHEMA n NUMERIC", "FT.DROPINDEX old DD")
    before = digest(server)
    server.restart()
    assert digest(server) == before
    assert call(server, "DEBUG", "LOADAOF") == "OK" and digest(server) == before
    assert_filled(server)


def test_reloads_keep_a_graph_that_is_not_restored_yet(start):
    server = start()
    fill(server)
    graph = saved_graph(server)
    with server.client() as c:
        run(c, "MULTI", "DEBUG RELOAD", "DEBUG RELOAD", "EXEC")
        assert_same_graph(server, graph)
        run(c, "DEBUG RELOAD NOFLUSH MERGE")
    assert_filled(server)


@pytest.mark.parametrize("change", ["SWAPDB 0 3", "FLUSHDB"])
def test_a_forkless_snapshot_has_the_indexes_of_its_moment(start, change):
    server, checker = start(FORKLESS), start()
    fill(server)
    before, graph = digest(server), saved_graph(server)
    with server.client() as c:
        set_delay(c, HOLD_US)
        run(c, "BGSAVE", "HSET doc:1 n -1", "FT.DROPINDEX i", "FT.CREATE new SCHEMA n TAG", change)
        set_delay(c, 0)
        finish_snapshot(c)
    assert load_into(checker, server.file("dump.rdb")) == before
    assert_filled(checker)
    if change.startswith("SWAPDB"):
        assert_same_graph(checker, graph)


def test_writers_that_fill_the_snapshot_buffer_wait_for_the_graphs(start):
    server, checker = start({**FORKLESS, "snapshot-buffer-limit": "16kb"}), start()
    fill(server)
    before, graph = digest(server), saved_graph(server)
    with server.client() as c, server.client() as writer:
        set_delay(c, HOLD_US)
        run(c, "BGSAVE")
        for i in range(500):
            writer.send("HSET", "doc:%d" % i, "n", -1)
        wait_for_blocked(c, 1)
        set_delay(c, 0)
        assert {writer.read() for _ in range(500)} == {0}
        finish_snapshot(c)
    assert load_into(checker, server.file("dump.rdb")) == before
    assert_same_graph(checker, graph)


def test_the_digest_covers_definitions(c):
    changes = [CREATE, "FT.ALIASADD a i", "FT.SYNUPDATE i g a b", "FT.ALTER i SCHEMA ADD g TAG", "SWAPDB 0 1", "FLUSHALL"]
    digests = [run(c, change, "DEBUG DIGEST")[1] for change in changes]
    assert len(set(digests)) == len(changes) and digests[-1] == "0" * 40


def test_version_1_loads_and_invalid_graphs_are_ignored(start):
    envelope = b"\x01" + bytes(4) + text(b"vectors")
    graphs = [b"", envelope, envelope + b"\xff" * 40, envelope + bytes(12) + b"\xff" * 40, b"\x01\xff" + envelope[2:]]
    fields = [(b"keel-index", definition(CREATE)), (b"keel-index", definition(CREATE_VECTORS))]
    fields += [(b"keel-index-graph", one) for one in graphs]
    with load_file(start, snapshot_with(*fields)).client() as c:
        run(c, *documents(3, 5))
        wait_until_indexed(c)
        assert count(c, "@n:[1 1]") == 1 and count(c, "*", "vectors") == 4


def test_unusable_definitions_are_kept_and_reported(start):
    values = [definition(CREATE, version=2), definition("FT.CREATE j SCHEMA s HOLOGRAM"), definition("FT.CREATE k SCHEMA n TAG")[:-1]]
    content = snapshot_with(*((b"keel-index", one) for one in [*values, b"?"]))
    server = load_file(start, content, metrics_port.monitored({"rdbcompression": "no"}))
    assert server.log().count("cannot be used") == 4
    assert 'problem="unsupported_indexes"' in metrics_port.get(server, "/metrics").text
    with server.client() as c:
        run(c, "DEBUG RELOAD")
        assert all(one in pathlib.Path(server.file("dump.rdb")).read_bytes() for one in values)
        assert "newer release" in c(*COUNT) and metric(c, "unsupported_indexes") == 4
        assert "cannot be used" in c("FT.DROPINDEX", "j", "DD")
        run(c, CREATE, "FT.DROPINDEX j")
        assert count(c) == 1 and metric(c, "unsupported_indexes") == 2
        run(c, "FLUSHDB")
        assert metric(c, "unsupported_indexes") == 0


@plain_only
def test_cluster_mode_keeps_the_definitions_of_an_aof(start):
    server, checker = start({"appendonly": "yes"}), start()
    node = start({"cluster-enabled": "yes", "propagation-error-behavior": "panic"})
    with server.client() as c:
        run(c, CREATE, "FT.ALIASADD a i", "FT.ALIASADD b i")
        save(server, "BGREWRITEAOF")
        run(c, CREATE_VECTORS, "FT.ALTER a SCHEMA ADD g TAG", "FT.SYNUPDATE i g car auto", "FT.ALIASUPDATE a vectors",
            "FT.ALIASDEL b", "FT.CREATE gone SCHEMA g TAG", "FT.DROPINDEX gone", *documents(3))
    before = digest(server)
    shutil.copytree(server.file("appendonlydir"), node.file("appendonlydir"))
    node.restart(appendonly="yes")
    assert len(call(node, "FT._LIST")) == 2 and call(node, "SAVE") == "OK"
    assert load_into(checker, node.file("dump.rdb")) == before


@plain_only
@pytest.mark.parametrize("peer", ["redis-7.0", "redis-8.8", "valkey-9.1"])
def test_servers_without_search_load_the_keys(start, peer):
    server = primary(start, COMMANDS_BASE)
    fill(server)
    save(server, "BGREWRITEAOF")
    replica = replica_of(start, server, binary=peers.binary(peer))
    linked(replica)
    assert call(replica, "DBSIZE") == SIZE
    server.wait_log("cannot load this server's search indexes")
    reader = start(binary=peers.binary(peer))
    shutil.copytree(server.file("appendonlydir"), reader.file("appendonlydir"))
    reader.restart(appendonly="yes")
    assert call(reader, "DBSIZE") == SIZE


@plain_only
@pytest.mark.parametrize("option, drop", [("", "FT.DROPINDEX i DD"), ("TEMPORARY 1", "PING")], ids=["dd", "temporary"])
@pytest.mark.newest_peers
def test_a_replica_without_search_deletes_the_documents(start, option, drop):
    server = primary(start, {"namespace": "docs doc: feed changes"})
    replica = replica_of(start, server, binary=peers.binary("valkey-9.1"))
    linked(replica)
    with server.client() as c:
        run(c, *documents(3), f"FT.CREATE i {option} SCHEMA n NUMERIC", drop)
        wait_for(lambda: names(c) == [], 30)
        run(c, "SET end 1")
    wait_for(lambda: call(replica, "EXISTS", "end"), 30)
    assert (call(replica, "KEYS", "doc:*"), call(replica, "XLEN", "changes")) == ([], 6)


@plain_only
def test_dd_does_not_split_a_transaction_or_script(start):
    server = start({"appendonly": "yes", "appendfsync": "always"})
    with server.client() as c:
        run(c, CREATE, *documents(1), "MULTI", "FT.DROPINDEX i DD", "EXEC")
        run(c, CREATE, *documents(1), ["EVAL", "return redis.call('FT.DROPINDEX', 'i', 'DD')", 0])
    lines = pathlib.Path(aof.incremental(server)).read_bytes().split()
    unit = [b"MULTI", b"FT.DROPINDEX", b"UNLINK", b"EXEC"]
    assert [line for line in lines if line in unit] == unit * 2


@both_snapshot_methods
def test_a_full_resync_replaces_the_indexes(start):
    server, replica = primary(start), primary(start)
    fill(server)
    with replica.client() as r:
        run(r, "FT.CREATE i SCHEMA other TAG", "SELECT 5", CREATE, ["REPLICAOF", "127.0.0.1", server.port])
    together(server, replica)
    assert_filled(replica)
    assert_same_graph(replica, saved_graph(server))
    with server.client() as c:
        run(c, "FT.ALIASUPDATE alias vectors", "FT.SYNUPDATE i c x y", "FT.DROPINDEX vectors DD")
    together(server, replica)
    assert call(replica, *COUNT) == [0] and syncs(server)[0] == 1 and "cannot load" not in server.log()


def test_a_replica_keeps_its_indexes_if_it_cannot_load_the_snapshot(start):
    server, replica = primary(start), primary(start, {"databases": 2})
    with server.client() as c, replica.client() as r:
        run(c, "SELECT 5", "FT.CREATE far SCHEMA n TAG")
        run(r, CREATE, ["REPLICAOF", "127.0.0.1", server.port])
        wait_for(lambda: "database 5" in replication(replica).get("master_link_error", ""), 30)
        assert names(r) == ["i"]
        run(c, "SWAPDB 5 0")
        run(r, ["REPLICAOF", "127.0.0.1", server.port])
        together(server, replica)
        assert names(r) == ["far"]


@plain_only
def test_verify_finds_and_repairs_a_different_definition(start):
    server, replica = pair(start)
    assert call(server, *CREATE.split()) == "OK" and check(server)[0]["status"] == "equal"
    plant(server, replica, "FT.ALIASADD local i")
    report, = check(server)
    assert (report["status"], report["indexes"], report["libraries"]) == ("different", [b"0 i"], [])
    check(server, "REPAIR")
    wait_for(lambda: syncs(server)[0] == 2, 30)
    together(server, replica)
