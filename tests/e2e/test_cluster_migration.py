# SPDX-License-Identifier: BSD-3-Clause
"""Slots that are migrated key by key while clients write: no acknowledged write is lost, and none is applied twice."""
import contextlib
import signal
import threading

import pytest

from clusters import Router, agreed, ask, cluster, form, id_of, join, order, slot_of, start_node, view
from group import replication
from keel import PATIENCE, keel_only, plain_only, stopped, wait_for
from migrations import delayed_migration, migrate_request, open_slot, wait_until_blocked
from resp import Error

pytestmark = [keel_only, plain_only]
SLOT = slot_of("b")  # in the first of two shards
PATIENT = {"cluster-node-timeout": 60000}


@pytest.fixture(scope="module")
def pair_for_file(start_for_file):
    return cluster(start_for_file, 2, config=PATIENT)


@pytest.fixture
def pair(pair_for_file):
    for node in pair_for_file:
        order(node, "SETSLOT", SLOT, "STABLE")
        with node.client() as c:
            c("FLUSHALL")
    return pair_for_file


def ask_error(node):
    return Error("ASK %d 127.0.0.1:%d" % (SLOT, node.port))


def test_a_list_that_is_emptied_and_refilled_in_flight(pair):
    source, target = pair
    replies = []

    def pop_and_push():
        with Router(pair) as router:
            replies.extend([router("LPOP", "b"), router("RPUSH", "b", "new")])
    with source.client() as c:
        c("RPUSH", "b", "old")
    open_slot(source, target, SLOT)
    with delayed_migration(source, target, ["b"]) as (migrate, proxy):
        writer = threading.Thread(target=pop_and_push)
        writer.start()
        wait_for(lambda: replies or source.info("clients")["blocked_clients"] == "2")
        proxy.release()
        writer.join()
        assert migrate.read() == "OK"
    with Router(pair) as router:
        assert replies == [b"old", 1] and router("LRANGE", "b", 0, -1) == [b"new"]


def test_a_large_hash_moves_under_writes(pair):
    source, target = pair
    done, written = threading.Event(), []

    def write():
        with Router(pair) as router:
            while not done.is_set():
                written.append(router("HINCRBY", "b", "counter", 1))
    with source.client() as c:
        assert c("HSET", "b", *(word for i in range(20000) for word in (i, "value"))) == 20000
        open_slot(source, target, SLOT)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            wait_for(lambda: written)
            assert c(*migrate_request(target.port, ["b"])) == "OK"
            count = len(written)
            wait_for(lambda: len(written) > count + 1)
        finally:
            done.set()
            writer.join()
    assert written == list(range(1, len(written) + 1))
    with Router(pair) as router:
        assert router("HLEN", "b") == 20001


def test_a_waiting_request_does_not_inherit_asking(pair):
    source, target = pair
    open_slot(source, target, SLOT)
    with target.client() as c:
        assert c.pipeline([["ASKING"], ["SET", "b", 1]]) == ["OK", "OK"]
        with delayed_migration(target, source, ["b"], "COPY") as (_, proxy):
            c.send("SET", "b", 2)
            wait_until_blocked(target, 2)
            proxy.release()
            assert c.read().code == "MOVED"


def test_a_blocked_xreadgroup_is_redirected_when_its_key_moves(pair):
    source, target = pair
    with source.client() as c, source.client() as reader:
        assert c("XGROUP", "CREATE", "b", "g", "$", "MKSTREAM") == "OK"
        reader.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "b", ">")
        wait_until_blocked(source, 1)
        open_slot(source, target, SLOT)
        assert c(*migrate_request(target.port, ["b"])) == "OK"
        assert reader.read() == ask_error(target)


def test_a_command_that_blocks_after_asking_is_served(pair):
    source, target = pair
    open_slot(source, target, SLOT)
    with target.client() as c, target.client() as popper:
        assert popper("ASKING") == "OK"
        popper.send("BLPOP", "b", 0)
        wait_until_blocked(target, 1)
        assert c.pipeline([["ASKING"], ["RPUSH", "b", "x"]]) == ["OK", 1]
        assert popper.read() == [b"b", b"x"]


def test_a_slot_cannot_migrate_to_its_own_node(pair):
    source, target = pair
    assert ask(source, "SETSLOT", SLOT, "MIGRATING", id_of(source)) == Error("ERR Target node is myself")
    assert ask(target, "SETSLOT", SLOT, "IMPORTING", id_of(target)) == Error("ERR Target node is myself")


# ---- Replicas

def test_setslot_inside_multi_reaches_the_replica(start):
    source, target, replica = cluster(start, 2, 1)
    wait_for(lambda: "state=online" in replication(source).get("slave0", ""))
    with source.client() as c:
        assert c.pipeline([["MULTI"], ["CLUSTER", "SETSLOT", SLOT, "MIGRATING", id_of(target)], ["EXEC"]])[-1] == ["OK"]
    wait_for(lambda: view(replica)[id_of(replica)].moves)


def test_a_manual_failover_waits_for_keys_in_flight(start):
    """Otherwise the key would exist in both shards, and the older copy would appear when the newer one is deleted."""
    source, target, replica = nodes = cluster(start, 2, 1, config={**PATIENT, "cluster-manual-failover-timeout": 60000})
    with source.client() as c:
        c("SET", "b", 1)
    open_slot(source, target, SLOT)
    with delayed_migration(source, target, ["b"]) as (migrate, proxy):
        order(replica, "FAILOVER")
        wait_for(lambda: source.info("clients")["paused_actions"] == "write" or replication(source)["role"] == "slave")
        proxy.release()
        assert migrate.read() == "OK"
    wait_for(lambda: replication(replica)["role"] == "master")
    agreed(nodes)
    with replica.client() as c:
        assert c("GET", "b") == ask_error(target)


# ---- Voters

@pytest.fixture(scope="module")
def voting_shards(start_for_file):
    """[source primary, target primary], [the source's replicas], [the target's replicas]"""
    nodes = cluster(start_for_file, 2, 4, config={**PATIENT, "consistency-voters": 3})
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 30)
    with nodes[0].client() as c:
        assert c.pipeline([["MSET", "{b}1", 1, "{b}2", 2, "{b}3", 3], ["WAIT", 1, 0]])[1] >= 1
    open_slot(nodes[0], nodes[1], SLOT)
    return nodes[:2], nodes[2::2], nodes[3::2]


@contextlib.contextmanager
def all_stopped(nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            stack.enter_context(stopped(node))
        yield


def until_accepted(primary):
    wait_for(lambda: replication(primary)["consistency_state"] == "ready", 30)


def test_the_source_deletes_a_key_only_after_a_majority_of_the_target_has_it(voting_shards):
    (source, target), _, target_replicas = voting_shards
    with source.client() as c:
        with all_stopped(target_replicas):
            reply = c(*migrate_request(target.port, ["{b}1"], timeout_ms=500))
            assert isinstance(reply, Error) and c("GET", "{b}1") == b"1"
        until_accepted(target)
        assert c(*migrate_request(target.port, ["{b}1"], "REPLACE")) == "OK"
        assert c("GET", "{b}1") == ask_error(target)


def test_writes_are_redirected_only_after_a_majority_of_the_source_has_the_deletion(voting_shards):
    """Otherwise a failover in the source's shard would bring back the old value."""
    (source, target), source_replicas, _ = voting_shards
    until_accepted(target)
    with source.client() as c, source.client() as writer, delayed_migration(source, target, ["{b}2"]) as (migrate, proxy):
        with all_stopped(source_replicas):
            proxy.release()
            wait_for(lambda: c("GET", "{b}2") == ask_error(target))
            writer.send("INCR", "{b}2")
            wait_until_blocked(source, 2)
        assert [migrate.read(), writer.read()] == ["OK", ask_error(target)]


def test_a_write_to_a_moved_key_is_refused_once_migrate_has_timed_out(voting_shards):
    (source, target), source_replicas, _ = voting_shards
    for primary in (source, target):
        until_accepted(primary)
    with source.client() as c, delayed_migration(source, target, ["{b}3"], timeout_ms=int(3000 * PATIENCE)) as (migrate, proxy):
        with all_stopped(source_replicas):
            proxy.release()
            assert c("INCR", "{b}3").code == "NOREPLICAS"
            assert "The keys were moved" in str(migrate.read())
        wait_for(lambda: c("INCR", "{b}3") == ask_error(target), 30)


def test_no_key_moves_to_a_group_of_voters_that_has_not_formed(start):
    source, target, *replicas = nodes = [start_node(start, config={**PATIENT, "consistency-voters": 3}) for _ in range(4)]
    form([source, target])
    join(nodes)
    for replica in replicas:
        order(replica, "REPLICATE", id_of(source))
    until_accepted(source)
    agreed(nodes)
    with source.client() as c:
        assert c("SET", "b", 1) == "OK"
        open_slot(source, target, SLOT)
        assert c(*migrate_request(target.port, ["b"])).code == "NOREPLICAS"
        assert (c("GET", "b"), target.info("keyspace")) == (b"1", {})


def test_a_primary_that_no_majority_has_acknowledged_redirects_no_write(voting_shards):
    """Runs last: it ends the source's replicas."""
    (source, target), source_replicas, _ = voting_shards
    for replica in source_replicas:
        replica.kill(signal.SIGKILL)
    with source.client() as c:
        wait_for(lambda: c("INCR", "{b}missing").code == "TRYAGAIN")
        assert c("GET", "{b}missing") == ask_error(target)
