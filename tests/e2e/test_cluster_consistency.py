# SPDX-License-Identifier: BSD-3-Clause
"""Consistency levels and session tokens in a cluster whose shards have voters."""
import pathlib
import signal

import pytest

from clusters import agreed, ask, cluster, id_of, key_in, order, ranges, slot_of, view
from group import replication, restarted, together
from keel import keel_only, plain_only, stopped, wait_for
from levels import AOF, LONG_MS, PATIENT, call, code, stalled_fsync, wait_until_ready
from migrations import migrate_request, open_slot

pytestmark = [keel_only, plain_only]


def two_shards(start):
    """Two primaries, and a replica of each that does not vote."""
    nodes = cluster(start, 2, 2, config={**PATIENT, **AOF, "cluster-node-timeout": LONG_MS})
    for primary in nodes[:2]:
        assert call(primary, "CONFIG", "SET", "consistency-voters", 1) == "OK"
    for primary, replica in zip(nodes[:2], nodes[2:]):
        wait_for(lambda: "nofailover" in view(primary)[id_of(replica)].flags, 30)
    wait_until_ready(nodes[:2])
    for replica in nodes[2:]:
        wait_for(lambda: isinstance(call(replica, "CONSISTENCY", "TOKEN"), bytes), 30)
    return nodes


@pytest.fixture(scope="module")
def nodes(start_for_file):
    return two_shards(start_for_file)


def read_on_replica(replica, *words):
    with replica.client() as c:
        return c.pipeline([["READONLY"], ["CONSISTENCY", *words]])[1]


def test_requests_are_routed_by_the_keys_behind_the_prefix(nodes):
    first, second, replica, _ = nodes
    key = key_in(ranges(2)[0])
    moved = "MOVED %d 127.0.0.1:%d" % (slot_of(key), first.port)
    assert call(first, "CONSISTENCY", "STRONG", "SET", key, 1) == "OK"
    assert str(call(second, "CONSISTENCY", "STRONG", "GET", key)) == moved
    assert str(read_on_replica(replica, "QUORUM", "GET", key)) == moved
    assert read_on_replica(replica, "MAXAGE", 0, "GET", key) == b"1"
    with stopped(first):
        assert str(read_on_replica(replica, "MAXAGE", 0, "TIMEOUT", 30, "GET", key)) == moved


def test_a_token_spans_shards(nodes):
    keys, tokens = [key_in(slots, "t") for slots in ranges(2)], []
    for primary, key in zip(nodes, keys):
        assert call(primary, "SET", key, key) == "OK"
        tokens = [call(primary, "CONSISTENCY", "TOKEN", *tokens)]
    assert sorted(entry.split(b":")[1] for entry in tokens[0].split(b",")) == sorted(ask(node, "MYSHARDID")[:8] for node in nodes[:2])
    for replica, key in zip(nodes[2:], keys):
        assert read_on_replica(replica, "AFTER", tokens[0], "GET", key) == key.encode()
    assert read_on_replica(nodes[3], "AFTER", call(nodes[0], "CONSISTENCY", "TOKEN"), "GET", keys[1]) == keys[1].encode()
    wait_for(lambda: "another cluster" in read_on_replica(nodes[2], "AFTER", "k1:00000000:1:1", "GET", keys[0]), 30)


def test_a_new_position_of_another_shard_needs_the_primary_once(nodes):
    """The key may have moved to that shard, and been changed there, before this replica has learned of it."""
    first, second, replica, _ = nodes
    key = key_in(ranges(2)[0], "absent")
    tokens = []
    for _ in range(2):
        assert call(second, "INCR", key_in(ranges(2)[1], "n")) > 0
        tokens.append(call(second, "CONSISTENCY", "TOKEN", call(first, "CONSISTENCY", "TOKEN")))
    assert read_on_replica(replica, "AFTER", tokens[0], "GET", key) is None
    with stopped(first):
        assert read_on_replica(replica, "AFTER", tokens[0], "GET", key) is None
        assert read_on_replica(replica, "AFTER", tokens[1], "TIMEOUT", 30, "GET", key).code == "MOVED"


def test_a_replica_that_moves_to_another_shard_uses_tokens_only_after_its_sync(start):
    """Its old shard has a later epoch, so a position of the new shard would look lost in the old history."""
    first, second, replica, _ = two_shards(start)
    first.restart(**{"consistency-voters": 1})
    wait_for(lambda: ":2:" in str(call(replica, "CONSISTENCY", "TOKEN")), 30)
    key, value = key_in(ranges(2)[1]), b"v" * 100_000
    assert call(second, "CONSISTENCY", "STRONG", "SET", key, value) == "OK"
    token = call(second, "CONSISTENCY", "TOKEN")
    assert call(second, "CONFIG", "SET", "repl-diskless-sync-delay", 1000) == "OK"
    order(replica, "REPLICATE", id_of(second))
    assert code(read_on_replica(replica, "AFTER", token, "TIMEOUT", 30, "GET", key)) == "MOVED"
    assert code(call(replica, "CONSISTENCY", "TOKEN")) == "TRYAGAIN"
    with replica.client() as c:
        assert c("READONLY") == "OK"
        c.send("CONSISTENCY", "AFTER", token, "TIMEOUT", LONG_MS, "GET", key)
        replica.wait_until_idle()
        assert call(second, "CONFIG", "SET", "repl-diskless-sync-delay", 0) == "OK"
        assert c.read() == value


def test_a_queued_position_is_not_used_after_its_shard_was_drained(start):
    first, second, replica, _ = two_shards(start)
    key = key_in(ranges(2)[0])
    assert call(first, "SET", key, "v" * 100_000) == "OK" and call(first, "SET", key, 1) == "OK"
    token = call(second, "CONSISTENCY", "TOKEN", call(first, "CONSISTENCY", "TOKEN"))
    with replica.client() as c:
        assert c.pipeline([["READONLY"], ["MULTI"], ["CONSISTENCY", "AFTER", token, "GET", key]])[2] == "QUEUED"
        order(first, "MIGRATESLOTS", "SLOTSRANGE", *ranges(2)[0], "NODE", id_of(second))
        wait_for(lambda: ask(second, "MYSHARDID")[:8].decode() in str(call(replica, "CONSISTENCY", "TOKEN")), 30)
        assert "TRYAGAIN" in c("EXEC")
    assert read_on_replica(replica, "AFTER", token, "GET", key) == b"1"


def test_a_voter_that_restarts_with_the_files_of_a_drained_shard_issues_no_token(start):
    first, second, *replicas = cluster(start, 2, 4, config={**PATIENT, "cluster-node-timeout": LONG_MS, "consistency-voters": 3})
    wait_until_ready([first, second])
    replica = next(node for node in replicas if replication(node)["master_port"] == str(first.port))
    assert call(first, "SET", key_in(ranges(2)[0]), 1) == "OK"
    together(first, replica)
    assert call(replica, "SAVE") == "OK"
    target_id = id_of(second)
    for node, setting in (first, "masterauth"), (second, "requirepass"):  # the replica cannot log in to its next primary
        assert call(node, "CONFIG", "SET", setting, "secret") == "OK"
    order(first, "MIGRATESLOTS", "SLOTSRANGE", *ranges(2)[0], "NODE", target_id)
    wait_for(lambda: "keelForeignData" in pathlib.Path(replica.file("nodes.conf")).read_text(), 30)
    restarted(replica, signal.SIGKILL)
    assert call(replica, "DBSIZE") == 1
    assert code(call(replica, "CONSISTENCY", "TOKEN")) == "TRYAGAIN"


def test_a_key_keeps_its_guarantees_while_it_moves(nodes):
    source, target, _, target_replica = nodes
    key = key_in(ranges(2)[0], "moving")
    slot = slot_of(key)
    assert call(source, "CONSISTENCY", "STRONG", "SET", key, 1) == "OK"
    token = call(source, "CONSISTENCY", "TOKEN")
    open_slot(source, target, slot)
    with stalled_fsync(target):
        assert code(call(source, *migrate_request(target.port, [key], timeout_ms=300))) in ("IOERR", "ERR")
        assert call(source, "GET", key) == b"1"
    with stalled_fsync(source):
        wait_for(lambda: code(call(source, *migrate_request(target.port, [key], "REPLACE", timeout_ms=500))) == "UNCERTAIN", 30)
        assert call(source, "GET", key).code == "ASK"
        assert call(source, "CONSISTENCY", "STRONG", "TIMEOUT", 30, "GET", key).code == "UNCERTAIN"
    assert call(source, "CONSISTENCY", "STRONG", "GET", key).code == "ASK"
    for node in (target, source):
        order(node, "SETSLOT", slot, "NODE", id_of(target))
    agreed(nodes)
    with stopped(target):  # the token does not name this shard, so the replica has to ask its primary
        assert read_on_replica(target_replica, "AFTER", token, "TIMEOUT", 30, "GET", key).code == "MOVED"
    assert read_on_replica(target_replica, "AFTER", token, "GET", key) == b"1"
