# SPDX-License-Identifier: BSD-3-Clause
"""Slots do not move silently to a node that would corrupt their keys, protect them less, or have no room for them."""
import pytest

import tiers
from cluster_tool import STEADY, created, empty_nodes, key_count, refusal, run, skewed_keys, store, tool
from clusters import Router, agreed, ask, at, cluster, cluster_info, id_of, missing, order, stop, view
from group import call
from keel import keel_only, plain_only, wait_for
from ports import free_node_port
from slot_migrations import SLOT, TAG, begin, hold_snapshot, migrate, put_keys, wait_state

pytestmark = [keel_only, plain_only]

STORE = {"backing-store": "users u: read-through"}


def wait_for_mismatches(count, *nodes):
    wait_for(lambda: all(node.info("settings").get("settings_mismatches") == str(count) for node in nodes))


def test_no_kind_of_migration_moves_slots_to_a_node_without_the_store(start):
    (source,), (target,) = created(start, 1, config=STORE), empty_nodes(start, 1)
    for option in ([], ["--allow-weaker"]):
        assert "`backing-store users`" in refusal("add", *option, at(target), via=source)
    tool("add", "--no-rebalance", at(target), via=source)
    wait_for_mismatches(1, source, target)
    assert "`backing-store users`" in tool("status", "--sample", 0.1, via=source, status=3)["problems"][0]
    assert "Settings mismatch" in str(ask(source, "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", id_of(target)))
    assert "Settings mismatch" in str(ask(source, "SETSLOT", SLOT, "MIGRATING", id_of(target)))
    assert "Settings mismatch" in str(ask(target, "SETSLOT", SLOT, "IMPORTING", id_of(source)))
    ask(target, "MIGRATION", "IMPORT", SLOT, SLOT)
    assert "Settings mismatch" in wait_state(target, "failed")["message"]

    # The handover checks again.
    put_keys(source, 2000)
    hold_snapshot(source)
    call(target, "CONFIG", "SET", "allow-mismatch", "backing-store")
    wait_for_mismatches(0, source)
    begin(source, target)
    wait_state(source, "snapshotting")
    call(target, "CONFIG", "SET", "allow-mismatch", "")
    wait_for_mismatches(1, source)
    hold_snapshot(source, False)
    assert "Settings mismatch" in wait_state(source, "failed")["message"]
    target.restart(backing_store=STORE["backing-store"])
    wait_for_mismatches(0, source, target)


def test_a_replica_without_the_store_is_no_candidate(start):
    (first,), (second,) = created(start, 1, config=STORE), empty_nodes(start, 1)
    result = tool("add", "--replica-of", at(first), at(second), via=first)
    for option in ([], ["FORCE"], ["TAKEOVER"]):
        assert "Settings mismatch" in str(ask(second, "FAILOVER", *option))
    assert "`backing-store users`" in result["problems"][0]
    wait_for(lambda: "nofailover" in view(second)[id_of(second)].flags)
    stop(first)
    assert "Settings mismatch" in str(ask(second.restart(), "FAILOVER", "TAKEOVER"))


def test_a_replica_without_the_store_does_not_replace_a_failed_primary(start):
    nodes = cluster(start, 3, config=STORE)
    replica, = empty_nodes(start, 1)
    tool("add", "--replica-of", at(nodes[0]), at(replica), via=nodes[0])
    stop(nodes[0])
    wait_for(lambda: "its settings differ" in cluster_info(replica).get("cluster_no_failover_reason", ""))
    call(replica, "CONFIG", "SET", "allow-mismatch", "backing-store")
    wait_for(lambda: replica.info("replication")["role"] == "master", 60)


def test_add_refuses_a_weaker_node(start):
    old, = created(start, 1, config={"consistency-voters": 1, "appendonly": "yes", "consistency-user": "default strong"})
    new, = empty_nodes(start, 1)
    error = refusal("add", at(new), via=old)
    assert all(text in error for text in ("`appendonly` is yes", "`consistency-user default` is strong", "`consistency-voters` is 1"))
    assert len(view(new)) == 1
    result = tool("add", "--allow-weaker", at(new), via=old)
    assert result["moves"] and "`appendonly`" in str(result["warnings"])
    assert "`consistency-voters`" in str(tool("status", "--sample", 0.1, via=old)["warnings"])
    assert "--allow-weaker" in refusal("remove", at(old), via=old)
    assert tool("remove", at(new), via=old)["moves"]


def test_add_refuses_replicas_that_are_weaker_than_those_of_the_source(start):
    old = created(start, 2, replicas=1, config={"appendonly": "yes"})
    (primary,), (replica,) = empty_nodes(start, 1, config={"appendonly": "yes"}), empty_nodes(start, 1)
    assert "and no on " + at(replica) in refusal("add", at(primary), at(replica), via=old[0])
    assert len(view(primary)) == 1
    tool("add", "--no-rebalance", at(primary), at(replica), via=old[0])
    assert "and no on " + at(replica) in refusal("remove", at(old[0]), at(old[1]), via=old[0])
    assert call(old[1], "CONFIG", "SET", "appendonly", "no") == "OK"
    assert tool("remove", at(old[0]), at(old[1]), via=old[0])["moves"]


@pytest.mark.parametrize("kind", ["atomic", "key by key"])
def test_a_manual_migration_to_a_weaker_node_is_logged(start, kind):
    source, target, _ = cluster(start, 2, 1, config=STEADY)
    call(target, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
    wait_for_mismatches(1, source, target)
    if kind == "atomic":
        migrate(source, target)
    else:
        order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
        order(source, "SETSLOT", SLOT, "MIGRATING", id_of(target))
    source.wait_log("`online-replica` is yes on the source and no on the target")
    target.wait_log("lowers the protection of their keys: `maxmemory-policy` is noeviction")


def test_apply_waits_for_the_replica_of_the_target(start):
    nodes = created(start, 4, replicas=1)
    replica, = [node for node in nodes[2:] if node.info()["master_port"] == str(nodes[1].port)]
    data = store(nodes, skewed_keys([400, 0]))
    call(replica, "CONFIG", "SET", "masterauth", "wrong")
    call(nodes[1], "CLIENT", "KILL", "TYPE", "replica")
    assert "has no online replica" in refusal("apply", "--by", "keys", "--timeout", 1, via=nodes[0])
    assert key_count(nodes[1]) == 0
    call(replica, "CONFIG", "SET", "masterauth", "")
    assert tool("apply", "--by", "keys", via=nodes[0])["moves"] and missing(nodes, data) == []
    alone, = empty_nodes(start, 1)
    assert "Warning: replicated keys move to " + at(alone) in run("add", at(alone), via=nodes[0]).stderr


def test_create_refuses_shards_with_too_few_voters(start):
    nodes = empty_nodes(start, 2, config={"consistency-voters": 3})
    assert "use --replicas 2" in refusal("create", "--replicas", 1, *map(at, nodes))
    assert [len(view(node)) for node in nodes] == [1, 1]


def test_the_memory_check_counts_the_disk_tier(start):
    config = {**STEADY, "cluster-enabled": "yes", "cluster-slot-stats-enabled": "yes"}
    old, new = (tiers.start_limited(start, {**config, "port": free_node_port()}) for _ in range(2))
    tool("create", at(old))
    data = {"key:%d" % number: tiers.noise(number) for number in range(3000)}
    with old.client() as c:
        assert all(c("SET", name, value) == "OK" for name, value in data.items())
    assert tool("add", at(new), via=old)["moves"]
    tool("remove", at(old), via=new)
    assert missing([new], data) == []
    call(old, "CONFIG", "SET", "tier-mode", "off")
    assert "does not have enough memory" in refusal("add", at(old), via=new)


@pytest.mark.newest_peers
def test_a_migration_to_valkey_names_the_type_that_it_lacks(start):
    source, target = nodes = cluster(start, 2, kinds=["keel", "valkey"], config=STEADY)
    for write, name in ((["JSON.SET", TAG, "$", "1"], "ReJSON-RL"), (["TS.CREATE", TAG], "TSDB-TYPE")):
        assert call(source, *write) == "OK"
        begin(source, target)
        assert name in wait_state(source, "failed")["message"]
        wait_state(target, "failed")
        assert call(source, "DEL", TAG) == 1

    put_keys(source, 2000)
    hold_snapshot(source)
    begin(source, target)
    wait_state(source, "snapshotting")
    assert call(source, "JSON.SET", TAG, "$", "1") == "OK"
    hold_snapshot(source, False)
    assert "json.set" in wait_state(source, "failed")["message"]
    agreed(nodes)
    with Router(nodes) as c:
        assert c("JSON.GET", TAG) == b"1"
