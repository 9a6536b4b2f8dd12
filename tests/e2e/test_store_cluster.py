# SPDX-License-Identifier: BSD-3-Clause
"""Backing stores in cluster mode: a fence for each shard, both kinds of slot migration, and failovers."""
import itertools

import pytest

import clusters
import slot_migrations
from clusters import ask, id_of, order, slot_of
from group import together
from keel import keel_only, wait_for
from levels import code
from migrations import migrate_request, open_slot
from model_store import BAD, BEHIND, THROUGH, Database, ModelConnector, disconnect, has_no_reply, marker, store_config
from played_connector import NEVER, store_line

pytestmark = keel_only
# s: write-behind, t: write-through, r: read-through, q: write-behind with a short timeout, h: write-behind hashes.
CONFIG = {**store_config(BEHIND), "cluster-node-timeout": 60000, "cluster-allow-replica-migration": "no",
          "backing-store": [store_line("s", f"delay {NEVER}", BEHIND), store_line("t", mode=THROUGH), store_line("r"),
                            store_line("q", "timeout 200", BEHIND), store_line("h", f"delay {NEVER} type hash", BEHIND)]}
TAGS = (tag for tag in map("{{{}}}".format, itertools.count()) if slot_of(tag) < clusters.SLOTS // 2)


class Cluster:
    """Two shards. The first has a replica, and is the source of the migrations."""

    def __init__(self, start):
        self.nodes = clusters.cluster(start, 2, 1, config=CONFIG)
        self.database = Database()
        self.connectors = {(node, name): ModelConnector(node, self.database, name) for node in self.nodes for name in "strqh"}

    def stores(self, name="s"):
        """The connectors of the source, the target and the source's replica."""
        return [self.connectors[node, name] for node in self.nodes]

    def new_slot(self, name="s"):
        """An unused slot of the source, and three keys in it whose rows are 10."""
        tag = next(TAGS)
        keys = [f"{name}:{tag}{i}" for i in range(3)]
        self.database.rows.update(dict.fromkeys(keys, b"10"))
        return slot_of(tag), keys

    def assign(self, slot):
        for node in (self.nodes[1], self.nodes[0]):
            order(node, "SETSLOT", slot, "NODE", id_of(self.nodes[1]))

    def fail_over(self, *options):
        order(self.nodes[2], "FAILOVER", *options)
        self.nodes.reverse()
        self.stores()[2].wait_info(fence="none")
        clusters.agreed(self.nodes)


@pytest.fixture(scope="module")
def shared_cluster(start_for_file):
    return Cluster(start_for_file)


@pytest.fixture
def cluster(shared_cluster):
    primaries = [store for name in "stqh" for store in shared_cluster.stores(name)[:2]]
    for store in primaries:
        store.ready()
    yield shared_cluster
    for store in shared_cluster.connectors.values():
        store.release()
    for store in shared_cluster.stores()[:2]:
        if store.sync():
            store("STORE", "DISCARD", "s", *store.failed())


def change(store, keys):
    """Leaves a pending write, a pending delete and a clean key. Returns their values."""
    assert [store("INCR", keys[0]), store("DEL", keys[1]), store("GET", keys[2])] == [11, 1, b"10"]
    return [b"11", None, b"10"]


def after(first, store, *words):
    with store.server.client() as c:
        return code(c.pipeline([[first], words])[1])


def test_each_shard_has_a_fence(cluster):
    shards = [ask(node, "MYSHARDID") for node in cluster.nodes[:2]]
    assert {key for key, fence in cluster.database.fences.items() if fence.token} == set(itertools.product("stqh", shards))


@pytest.mark.parametrize("name", "str")
def test_only_the_primary_of_the_slot_loads(cluster, name):
    source, target, replica = cluster.stores(name)
    _, keys = cluster.new_slot(name)
    assert target("GET", keys[0]) == after("READONLY", replica, "GET", keys[0]) == "MOVED"
    foreign = clusters.key_in(clusters.ranges(2)[1], name + ":")
    assert list(map(code, source.client.pipeline([["GET", keys[1]], ["GET", foreign]]))) == [b"10", "MOVED"]
    assert source("MGET", keys[0], foreign) == "CROSSSLOT" and not {keys[0], foreign} & set(cluster.database.loads)
    together(source.server, replica.server)
    assert after("READONLY", replica, "GET", keys[1]) == b"10"


def test_a_pending_delete_is_in_the_slot_of_its_key_and_prevents_a_flush(cluster):
    source, _, replica = cluster.stores()
    for key in (cluster.new_slot()[1][0], clusters.key_in(clusters.ranges(2)[0], "s:{}")):
        source.rows[key], slot = b"10", slot_of(key)
        assert source("DEL", key) == 1 and source("CLUSTER", "GETKEYSINSLOT", slot, 9) == [marker(key)]
        assert "unsaved writes" in ask(source.server, "FLUSHSLOT", slot)
        assert "unsaved writes" in source.client("TRIMSLOTS", "RANGES", 1, slot, slot)
        together(source.server, replica.server)
        assert after("READONLY", replica, "GET", key) is None
        assert source("INCR", key) == 1 and source.sync() == 0 and source("CLUSTER", "FLUSHSLOT", slot) == "OK"
        assert source.sync() == 0 and source("GET", key) == b"1"


# ---- Key-by-key migration

def test_migrate_saves_and_drops_backed_keys_and_the_target_loads_them(cluster):
    source, target, replica = cluster.stores()
    slot, keys = cluster.new_slot()
    values = change(source, keys)
    source("SET", "plain" + keys[0], "a")
    source.hold()
    open_slot(source.server, target.server, slot)
    assert source("MGET", *keys[:2]) == values[:2] and source("GET", keys[0] + "other") == "ASK"
    mover = source.send(*migrate_request(target.server.port, source("CLUSTER", "GETKEYSINSLOT", slot, 9)))
    job = source.held()
    assert has_no_reply(mover)
    source.release()
    assert job.finish() == 1 and mover.read() == "OK"
    assert [slot_migrations.stored(store.server, slot) for store in (source, target)] == [0, 1]
    assert {source("GET", key) for key in keys} == {"ASK"} and [after("ASKING", target, "GET", key) for key in keys] == values
    assert after("ASKING", target, "INCR", keys[0]) == 12 and target.sync() == 0
    cluster.assign(slot)
    assert source.sync() == 0 and [source.rows.get(key) for key in keys] == [b"12", None, b"10"]
    together(source.server, replica.server)


@pytest.mark.parametrize("name", "str")
def test_migrate_drops_a_clean_key(cluster, name):
    source, target, _ = cluster.stores(name)
    slot, (key, *_) = cluster.new_slot(name)
    assert source("GET", key) == b"10"
    open_slot(source.server, target.server, slot)
    assert source(*migrate_request(target.server.port, [key])) == "NOKEY"
    cluster.assign(slot)
    assert target("GET", key) == b"10"


@pytest.mark.parametrize("name", "st")
def test_a_write_to_a_pending_key_waits_for_its_save_and_is_redirected(cluster, name):
    source, target, _ = cluster.stores(name)
    slot, (key, *_) = cluster.new_slot(name)
    source.hold()
    first = source.send("DEL", key)
    source.wait_info(pending=1)
    open_slot(source.server, target.server, slot)
    second = source.send("INCR", key)
    assert has_no_reply(second) and source.held().finish() == 1
    assert first.read() == 1 and code(second.read()) == "ASK" and after("ASKING", target, "INCR", key) == 1
    cluster.assign(slot)


def test_a_load_that_ends_after_the_start_of_a_migration_leaves_no_second_copy(cluster):
    source, target, _ = cluster.stores()
    slot, (key, *_) = cluster.new_slot()
    source.hold(lambda job: job.kind == b"load")
    writer = source.send("INCR", key)
    job = source.held()
    source.release()
    open_slot(source.server, target.server, slot)
    assert source("INCR", key) == "ASK" and after("ASKING", target, "INCR", key) == 11
    job.finish()
    assert code(writer.read()) == "ASK" and slot_migrations.stored(source.server, slot) == 0
    cluster.assign(slot)


def test_migrate_keeps_a_key_that_is_not_saved_in_time(cluster):
    source, target, _ = cluster.stores("q")
    slot, (key, *_) = cluster.new_slot("q")
    source.hold()
    assert source("SET", key, "a") == "OK"
    open_slot(source.server, target.server, slot)
    assert source(*migrate_request(target.server.port, [key])) == "STOREDOWN" and source("GET", key) == b"a"
    assert source("CLUSTER", "SETSLOT", slot, "NODE", id_of(target.server)) == "ERR"
    source.release()
    assert source.sync() == 0 and source.rows[key] == b"a"
    cluster.assign(slot)


def test_a_rejected_key_stops_migrate(cluster):
    source, target, _ = cluster.stores()
    slot, (key, *_) = cluster.new_slot()
    source("SET", key, BAD)
    open_slot(source.server, target.server, slot)
    assert source(*migrate_request(target.server.port, [key])) == "STOREREJECTED" and source("GET", key) == BAD
    assert source("SET", key, "a") == "STOREREJECTED" and source("STORE", "DISCARD", "s", key) == 1
    cluster.assign(slot)
    assert target("GET", key) == b"10"


def test_a_pending_key_in_a_slot_of_another_shard_is_saved_only_on_request(cluster):
    source, target, _ = cluster.stores()
    slot, (key, *_) = cluster.new_slot()
    order(target.server, "SETSLOT", slot, "IMPORTING", id_of(source.server))
    assert after("ASKING", target, "INCR", key) == 11
    order(target.server, "SETSLOT", slot, "STABLE")
    assert target.sync() == 1 and target.failed() == [key] and target.rows[key] == b"10"
    assert target("STORE", "RETRY", "s", key) == 1 and target.sync() == 0 and target.rows[key] == b"11"


@pytest.mark.parametrize("is_atomic", [False, True], ids=["key by key", "atomic"])
def test_a_slot_that_returns_has_no_negative_cache_entries(cluster, is_atomic):
    def move(old, new):
        if is_atomic:
            slot_migrations.migrate(old, new, slot, slot)
        else:
            open_slot(old, new, slot)
            assert slot_migrations.run(old, *migrate_request(new.port, [key])) == "NOKEY"
            for node in (new, old):
                order(node, "SETSLOT", slot, "NODE", id_of(new))
        clusters.agreed(cluster.nodes)

    source, target, _ = cluster.stores()
    slot, (key, *_) = cluster.new_slot()
    del source.rows[key]
    assert source("GET", key) is None
    move(source.server, target.server)
    assert target("SET", key, "a") == "OK" and target.sync() == 0 and target.invalidate(key) == 1
    move(target.server, source.server)
    assert source("GET", key) == b"a"


# ---- Atomic migration

def test_the_handover_waits_for_the_pending_keys(cluster):
    source, target, _ = cluster.stores()
    slot, keys = cluster.new_slot()
    change(source, keys)
    source.rows[keys[2]] = b"changed"  # the target must not trust the copy
    source.hold()
    slot_migrations.begin(source.server, target.server, slot, slot)
    job = source.held()
    writer = source.send("INCR", keys[0])
    assert has_no_reply(writer) and target("GET", keys[0]) == "MOVED" and target.info()["pending"] == 0
    assert source("INCR", cluster.new_slot()[1][0]) == 11
    source.release()
    job.finish()
    slot_migrations.wait_state(source.server, "success")
    assert code(writer.read()) == "MOVED" and target("MGET", *keys) == [b"11", None, b"changed"] and target("KEYS", "keel:*") == []
    assert source.sync() == target.sync() == 0 and [source.rows.get(key) for key in keys] == [b"11", None, b"changed"]


@pytest.mark.parametrize("value, reply, row", [("a", "OK", b"a"), (BAD, "STOREREJECTED", b"10")])
def test_the_handover_waits_for_a_write_through_request(cluster, value, reply, row):
    source, target, _ = cluster.stores("t")
    slot, (key, *_) = cluster.new_slot("t")
    source.hold()
    writer = source.send("SET", key, value)
    job = source.held()
    slot_migrations.begin(source.server, target.server, slot, slot)
    wait_for(lambda: slot_migrations.stored(target.server, slot))
    assert has_no_reply(writer) and target("GET", key) == "MOVED"
    job.finish()
    slot_migrations.wait_state(source.server, "success")
    assert code(writer.read()) == reply and target("GET", key) == row


@pytest.mark.parametrize("cause", ["rejection", "cancellation", "timeout"])
def test_a_failed_migration_leaves_the_pending_keys_on_the_source(cluster, cause):
    source, target, _ = cluster.stores()
    slot, keys = cluster.new_slot()
    change(source, keys)
    source("SET", keys[2], BAD if cause == "rejection" else "a")
    source.hold()
    slot_migrations.begin(source.server, target.server, slot, slot)
    job = source.held()
    source.release()
    writer = source.send("INCR", keys[0])
    if cause == "rejection":
        job.finish()
    elif cause == "cancellation":
        order(source.server, "CANCELSLOTMIGRATIONS")
    slot_migrations.wait_state(source.server, "cancelled" if cause == "cancellation" else "failed")
    assert writer.read() == 12 and source("SET", keys[2], "b") == "OK"
    job.finish()
    wait_for(lambda: slot_migrations.stored(target.server, slot) == 0)
    assert source.sync() == target.sync() == 0 and [source.rows.get(key) for key in keys] == [b"12", None, b"b"]


@pytest.mark.parametrize("is_atomic", [False, True], ids=["key by key", "atomic"])
def test_pending_hashes_leave_with_only_their_changed_fields_saved(cluster, is_atomic):
    source, target, replica = cluster.stores("h")
    slot, keys = cluster.new_slot("h")
    updated, replaced, inserted = keys
    source.rows.update({updated: {b"a": b"1", b"b": b"1", b"other": b"1"}, replaced: {b"a": b"1"}})
    del source.rows[inserted]
    assert source("HINCRBY", updated, "a", 1) == 2 and source("DEL", replaced) == 1
    job = source.start_batch()
    assert source("HDEL", updated, "b") == source("HSET", replaced, "b", 2) == source("HSET", inserted, "a", 3) == 1
    source.rows[updated] = source.rows[updated] | {b"other": b"SQL"}
    source.release()
    if is_atomic:
        slot_migrations.begin(source.server, target.server, slot, slot)
        wait_for(lambda: slot_migrations.stored(target.server, slot) == 6)  # with their markers
        job.finish()
        slot_migrations.wait_state(source.server, "success")
    else:
        open_slot(source.server, target.server, slot)
        listed = source("CLUSTER", "GETKEYSINSLOT", slot, 9)
        assert marker(updated, "changed") in listed
        movers = [source.send(*migrate_request(target.server.port, [key])) for key in listed]
        assert has_no_reply(movers[0]) and job.finish() == 1 and {mover.read() for mover in movers} == {"NOKEY"}
        cluster.assign(slot)
    clusters.agreed(cluster.nodes)
    rows = [{b"a": b"2", b"other": b"SQL"}, {b"b": b"2"}, {b"a": b"3"}]
    assert [source.rows[key] for key in keys] == rows and target.info()["pending"] == 0
    wait_for(lambda: [store("KEYS", "keel:changed:*") for store in (source, target, replica)] == [[]] * 3)
    assert target("HGET", updated, "other") == b"SQL" and target("HINCRBY", updated, "a", 1) == 3
    source.rows[updated] = rows[0] | {b"other": b"again"}
    assert target.sync() == 0 and source.rows[updated] == {b"a": b"3", b"other": b"again"}


# ---- Failovers

def test_a_successor_needs_the_fence_to_migrate_and_saves_the_pending_keys(cluster):
    source, target, replica = cluster.stores()
    slot, keys = cluster.new_slot()
    values = change(source, keys)
    job = source.start_batch()
    replica.hold(lambda job: True)
    cluster.fail_over()
    assert replica("CLUSTER", "SETSLOT", slot, "MIGRATING", id_of(target.server)) in ("ERR", "STOREDOWN")
    replica.release()
    assert replica.ready().sync() == 0 and job.execute() == ["FENCED"] and [source.rows.get(key) for key in keys] == values


def test_a_lagging_successor_does_not_undo_a_sync(cluster):
    source, _, replica = cluster.stores()
    _, keys = cluster.new_slot()
    change(source, keys)
    together(source.server, replica.server)
    disconnect(source, replica)
    assert [source("INCR", key) for key in keys] == [12, 1, 11] and source.sync() == 0
    cluster.fail_over("TAKEOVER")
    source("ACL", "SETUSER", "default", "+@all")
    assert replica.ready().sync() == 0 and replica("MGET", *keys) == [b"12", b"1", b"11"]


def test_a_restarted_primary_keeps_the_fence_of_its_shard(cluster):
    target = cluster.stores()[1]
    key, shard = clusters.key_in(clusters.ranges(2)[1], "s:restart"), ask(target.server, "MYSHARDID")
    assert target("SET", key, "a") == "OK"
    clusters.stop(target.server)
    target.server.args = ["--cluster-node-timeout", "2000"]  # it waits this long before it serves
    clusters.start_again(target.server)
    assert target.ready().sync() == 0 and target.rows[key] == b"a" and ask(target.server, "MYSHARDID") == shard


def test_the_fence_row_has_the_config_epoch(cluster):
    target = cluster.stores("t")[1]
    key, row = clusters.key_in(clusters.ranges(2)[1], "t:epoch"), ("t", ask(target.server, "MYSHARDID"))
    epoch = int(ask(target.server, "BUMPEPOCH").split()[1])
    wait_for(lambda: target("SET", key, "a") == "OK")
    own = cluster.database.fences[row]
    assert int(own.state.split()[4], 16) >= epoch
    cluster.database.fences[row] = own._replace(token=b"successor-1", state=b"1 through 1 successor ffff")
    assert target("SET", key, "b") != "OK" and target("SET", key, "c") == "STOREFENCED" and target.rows[key] == b"a"
    assert target("STORE", "TAKEOVER", "t", "DROP") == "OK" and target("GET", key) == b"a"
