# SPDX-License-Identifier: BSD-3-Clause
"""Only a replica with its shard's data is elected, and a promoted node is a primary like any other."""
import pathlib
import shutil

import pytest

from clusters import (SLOTS, agreed, ask, cluster, fill, id_of, join, order, primary_of, slot_of, start_again, start_node, stop,
                      view)
from group import call
from keel import keel_only, plain_only, stopped, wait_for

pytestmark = [keel_only, plain_only]
KEYS = 1000
DRAINED_SLOT = slot_of("d")


def set_sync_delay(node, seconds):
    with node.client() as c:
        assert c("CONFIG", "SET", "repl-diskless-sync-delay", seconds) == "OK"


def four_shards(start, config=None):
    """Returns two primaries, each followed by its replica. The second has one slot, one key and the higher offset."""
    nodes = target, good, drained, empty, *others = [start_node(start, config=config) for _ in range(6)]
    order(target, "ADDSLOTSRANGE", 2, DRAINED_SLOT - 1, DRAINED_SLOT + 1, SLOTS - 1)
    for node, slot in zip([*others, drained], [0, 1, DRAINED_SLOT]):
        order(node, "ADDSLOTS", slot)
    for epoch, node in enumerate(nodes, 1):
        order(node, "SET-CONFIG-EPOCH", epoch)
    join(nodes)
    order(good, "REPLICATE", id_of(target))
    order(empty, "REPLICATE", id_of(drained))
    agreed(nodes)
    with target.client() as c:
        assert set(c.pipeline(["SET", "{a}%d" % i, i] for i in range(KEYS))) == {"OK"}
        assert c("WAIT", 1, 0) == 1
    with drained.client() as c:
        assert c.pipeline([["SET", "d", "x" * 1_000_000], ["SET", "d", 1], ["WAIT", 1, 0]]) == ["OK", "OK", 1]
    return nodes[:4]


def drain(source, target):
    order(source, "MIGRATESLOTS", "SLOTSRANGE", DRAINED_SLOT, DRAINED_SLOT, "NODE", id_of(target))
    wait_for(lambda: not view(source)[id_of(source)].slots, 30)


def wait_for_replica(node, primary):
    wait_for(lambda: view(node)[id_of(node)].primary == id_of(primary), 30)


def keys_after_failover(primary, replicas):
    stop(primary)
    with wait_for(lambda: primary_of(replicas, slot_of("a")), 60, 0.1).client() as c:
        return c("CLUSTER", "COUNTKEYSINSLOT", slot_of("a"))


@pytest.mark.parametrize("migration", ["yes", "no"])
def test_the_empty_replica_of_a_drained_shard_is_not_elected(start, migration):
    target, good, drained, empty = four_shards(start, {"cluster-allow-replica-migration": migration})
    set_sync_delay(target, 1000)  # the default of 5 s could end before the kill on a loaded machine
    if migration == "yes":
        with stopped(empty):
            with drained.client() as c:  # so that the bus is ahead of the replication stream
                assert c("CLIENT", "KILL", "TYPE", "replica") == 1
            drain(drained, target)
            wait_for_replica(drained, target)
    else:
        drain(drained, target)
        wait_for(lambda: ask(drained, "REPLICATE", id_of(target)) == "OK", 30)
    wait_for_replica(empty, target)
    assert keys_after_failover(target, [good, drained, empty]) == KEYS


def test_a_replica_that_restarts_with_old_keys_of_a_drained_shard_is_not_elected(start):
    target, good, drained, stale = four_shards(start, {"cluster-replica-validity-factor": 0})
    assert call(stale, "SAVE") == "OK"
    set_sync_delay(target, 1000)
    drain(drained, target)
    wait_for_replica(stale, target)
    order(stale, "SAVECONFIG")
    stop(stale)
    assert call(start_again(stale), "DBSIZE") == 1
    assert keys_after_failover(target, [good, drained, stale]) == KEYS
    wait_for(lambda: "keelForeignData" not in pathlib.Path(stale.file("nodes.conf")).read_text(), 30)


def test_a_replica_is_not_elected_after_its_primary_was_promoted_in_another_shard(start):
    target, good, drained, empty = four_shards(start, {"cluster-allow-replica-migration": "no"})
    drain(drained, target)
    with stopped(empty):
        set_sync_delay(drained, 1000)
        wait_for(lambda: ask(drained, "REPLICATE", id_of(target)) == "OK", 30)
        order(drained, "FAILOVER")
        wait_for_replica(good, drained)
        wait_for_replica(target, drained)
    wait_for(lambda: view(empty)[id_of(drained)].slots, 30)
    wait_for(lambda: not view(good)[id_of(empty)].flags & {"fail", "fail?"}, 30)
    assert keys_after_failover(drained, [good, target, empty]) == KEYS


def test_a_replica_that_missed_the_drain_of_its_shard_is_not_elected_by_its_primarys_new_shard(start):
    target, good, drained, stale = four_shards(start, {"cluster-replica-validity-factor": 0})
    assert (call(stale, "SAVE"), ask(stale, "SAVECONFIG")) == ("OK", "OK")
    stop(stale)
    drain(drained, target)
    wait_for_replica(drained, target)
    order(drained, "FAILOVER")
    for node in (good, target):
        wait_for_replica(node, drained)
    with stopped(good), stopped(target):
        stop(drained)
        start_again(stale)
        wait_for(lambda: stale.log().count("Starting a failover election") >= 3 or primary_of([stale], slot_of("a")), 60, 0.1)
    with wait_for(lambda: primary_of([stale, good, target], slot_of("a")), 60, 0.1).client() as c:
        assert c("CLUSTER", "COUNTKEYSINSLOT", slot_of("a")) == KEYS


def test_a_replica_migrates_to_a_promoted_node(start):
    _, primary, _, first, promoted, _, second = cluster(start, 3, 4)
    stop(primary)
    wait_for(lambda: any(view(node)[id_of(node)].primary == id_of(promoted) for node in (first, second)), 30, 0.2)


def drain_while_a_replica_loads(start, config=None):
    """Returns a primary, its replica, and a new replica of it that holds the snapshot of a drained shard."""
    nodes = target, good, drained, _ = four_shards(start, config)
    late = start_node(start, config=config)
    assert call(late, "CONFIG", "SET", "key-load-delay", 1000) == "OK"
    assert call(drained, "CONFIG", "SET", "rdbcompression", "no") == "OK"  # so that a slice of the load has few keys
    assert call(drained, "DEBUG", "POPULATE", 4000, "{d}", 1000) == "OK"
    for _ in range(8):  # keeps its offset ahead of the target's, which imports these keys
        assert call(drained, "SET", "d", "x" * 1_000_000) == "OK"
    with drained.client() as c:  # DEBUG POPULATE has caused a full resync
        assert c.pipeline([["SET", "d", 1], ["WAIT", 1, 0]]) == ["OK", 1]
    for node in nodes:
        order(node, "MEET", "127.0.0.1", late.port)
    wait_for(lambda: sum(bool(line.slots) for line in view(late).values()) == 4, 30)
    set_sync_delay(target, 1000)
    order(late, "REPLICATE", id_of(drained))
    late.wait_log("Loading DB in memory")
    with stopped(late):
        assert call(drained, "CLIENT", "KILL", "TYPE", "replica") == 2
        drain(drained, target)
        wait_for_replica(drained, target)
    wait_for_replica(late, target)
    wait_for(lambda: call(late, "DBSIZE") == 4001)
    return target, good, late


def test_a_replica_that_changes_its_shard_while_loading_does_not_stand_for_election(start):
    """The snapshot is the former primary's, so it does not count as a sync with the new one."""
    target, good, late = drain_while_a_replica_loads(start)
    with stopped(good):
        stop(target)
        wait_for(lambda: "not completed its first sync" in late.log() or primary_of([late], slot_of("a")), 60, 0.1)
        assert "Starting a failover election" not in late.log()
    with wait_for(lambda: primary_of([good, late], slot_of("a")), 60, 0.1).client() as c:
        assert c("CLUSTER", "COUNTKEYSINSLOT", slot_of("a")) == KEYS


def test_a_replica_that_changed_its_shard_while_loading_is_not_elected_after_a_restart(start):
    target, good, late = drain_while_a_replica_loads(start, {"cluster-replica-validity-factor": 0, "save": "3600 1"})
    order(late, "SAVECONFIG")
    stop(late)
    assert call(start_again(late), "DBSIZE") == 4001
    with target.client() as c:
        assert c.pipeline([["SET", "{a}0", 1], ["WAIT", 1, 0]]) == ["OK", 1]
    late_offset, good_offset = (int(node.info("replication")["master_repl_offset"]) for node in (late, good))
    assert late_offset > good_offset
    assert keys_after_failover(target, [good, late]) == KEYS


def test_a_replica_does_not_keep_another_shards_keys_for_a_primary_that_has_moved(start, tmp_path):
    first, second, replica = nodes = cluster(start, 2, 1, config={"save": '""', "replica-keep-data-time": 3600})
    fill(nodes)
    wait_for(lambda: call(replica, "DBSIZE") == call(first, "DBSIZE") > 0)
    second_id = id_of(second)
    stop(second)
    order(replica, "REPLICATE", second_id)
    shutil.copy(second.file("nodes.conf"), tmp_path)
    moved = start_node(start, config={"dir": tmp_path}, ready="loading")
    wait_for(lambda: replica.info("replication")["master_link_status"] == "up", 60)
    assert replica.info("replication")["master_port"] == str(moved.port) and call(replica, "DBSIZE") == 0
