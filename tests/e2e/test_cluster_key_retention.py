# SPDX-License-Identifier: BSD-3-Clause
"""A migration that is abandoned, crossed or completed too early deletes no key, and the node reports what is left."""
import os
import signal

import pytest

from aof import incremental
from clusters import (Router, agreed, ask, at, binary, cli, cluster, cluster_info, form, has_slot, id_of, join, missing, order,
                      primary_of, slot_of, start_again, start_node, stop, view)
from group import replication, together
from keel import keel_only, plain_only, stopped, wait_for
from migrations import move_keys, open_slot
from resp import Error
from slot_migrations import run

pytestmark = [keel_only, plain_only]
SLOT = slot_of("b")  # in the first of two shards
DATA = {"{b}%d" % i: b"%d" % i for i in range(10)}
# `--cluster fix` briefly unassigns the slot, and a node that has just started would then stay down for two seconds.
FIXABLE = {"cluster-require-full-coverage": "no"}
HOLDS_KEYS = Error("ERR Can't assign hashslot %d to a different node while I still hold keys for this hash slot." % SLOT)


def store(node, data, db=0):
    with node.client() as c:
        assert c.pipeline([["SELECT", db], ["MSET", *(word for pair in data.items() for word in pair)]]) == ["OK", "OK"]


def key_count(node):
    return sum(int(line.split(",")[0].split("=")[1]) for line in node.info("keyspace").values())


def have_settled_epochs(nodes):
    """All nodes know the config epochs of the primaries, and no collision is left that would change one."""
    first, *others = ({name: line.epoch for name, line in view(node).items() if "master" in line.flags} for node in nodes)
    return all(other == first for other in others) and len(set(first.values())) == len(first)


def assert_keeps_and_reports(node, count):
    wait_for(lambda: cluster_info(node).get("cluster_keys_in_unowned_slots") == str(count) or key_count(node) < count)
    assert key_count(node) == count
    node.wait_log(r"%d keys in slots that it does not own \(%d\)" % (count, SLOT))


def assert_fix_recovers(nodes):
    cli("fix", at(nodes[0]))
    agreed(nodes)
    assert missing(nodes, DATA) == []
    wait_for(lambda: all(cluster_info(node).get("cluster_keys_in_unowned_slots", "0") == "0" for node in nodes))


@pytest.mark.parametrize("both", [False, True], ids=["on the target", "on both"])
def test_stable_in_the_middle_of_a_migration(start, both):
    source, target = nodes = cluster(start, 2, config=FIXABLE)
    store(source, DATA)
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, 4)
    for node in nodes if both else [target]:
        order(node, "SETSLOT", SLOT, "STABLE")
    assert_keeps_and_reports(target, 4)
    if both:  # the tool repairs only open slots
        order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
        target.wait_log("Importing slot %d, of which this node already has keys" % SLOT)
    assert_fix_recovers(nodes)


def test_a_keel_replica_replaces_a_redis_target(start):
    """Redis does not replicate SETSLOT, so its replica does not know of the import."""
    source, target, replica = (start_node(start, kind, FIXABLE) for kind in ("keel", "redis", "keel"))
    form([source, target])
    join([source, target, replica])
    order(replica, "REPLICATE", id_of(target))
    agreed([source, target, replica])
    store(source, DATA)
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, 4)
    wait_for(lambda: key_count(replica) == 4)
    order(replica, "FAILOVER", "TAKEOVER")
    wait_for(lambda: replication(target)["role"] == "slave")
    assert_keeps_and_reports(replica, 4)
    agreed([source, target, replica])
    assert_fix_recovers([source, target, replica])


def test_crossing_migrations(start):
    """The first node completes two imports before it learns that it has lost SLOT, so its stale claim has the greater epoch."""
    first, second = nodes = cluster(start, 2, config={"cluster-node-timeout": 60000})
    first_id, second_id = map(id_of, nodes)
    store(first, DATA)
    open_slot(first, second, SLOT)
    move_keys(first, second, SLOT, len(DATA))
    incoming = (16000, 16001)
    for slot in incoming:
        open_slot(second, first, slot)
    with first.client() as c:
        assert c("PING") == "PONG"
        first.wait_until_idle()
        with stopped(first):
            for words in (["MULTI"], *(["CLUSTER", "SETSLOT", slot, "NODE", first_id] for slot in incoming), ["EXEC"]):
                c.send(*words)
            order(second, "SETSLOT", SLOT, "NODE", second_id)
        assert [c.read() for _ in range(4)][-1] == ["OK", "OK"]
    wait_for(lambda: has_slot(view(second)[first_id], incoming[-1]))
    order(first, "SETSLOT", SLOT, "NODE", second_id)
    assert primary_of(nodes, SLOT) is second
    agreed(nodes)
    assert missing(nodes, DATA) == []


def test_the_slot_is_assigned_before_all_keys_have_moved(start):
    source, target = nodes = cluster(start, 2, config=FIXABLE)
    store(source, DATA)
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, 7)
    order(target, "SETSLOT", SLOT, "NODE", id_of(target))
    assert_keeps_and_reports(source, 3)
    assert ask(source, "SETSLOT", SLOT, "NODE", id_of(target)) == HOLDS_KEYS
    order(source, "SETSLOT", SLOT, "IMPORTING", id_of(target))
    assert_fix_recovers(nodes)


def test_a_primary_with_keys_stays_one_when_another_shard_takes_its_last_slot(start):
    small, large = nodes = [start_node(start) for _ in range(2)]
    order(small, "ADDSLOTS", SLOT)
    order(large, "ADDSLOTSRANGE", 0, SLOT - 1, SLOT + 1, 16383)
    for epoch, node in enumerate(nodes, 1):
        order(node, "SET-CONFIG-EPOCH", epoch)
    join(nodes)
    agreed(nodes)
    store(small, DATA)
    order(large, "SETSLOT", SLOT, "IMPORTING", id_of(small))
    order(large, "SETSLOT", SLOT, "NODE", id_of(large))
    assert_keeps_and_reports(small, len(DATA))
    assert replication(small)["role"] == "master"
    order(small, "FLUSHSLOT", SLOT)
    wait_for(lambda: replication(small)["role"] == "slave")


def test_a_target_whose_replica_takes_over_without_the_slot_becomes_a_shard_of_its_own(start):
    source, target, replica = nodes = [start_node(start, config=dict(FIXABLE, appendonly="yes")) for _ in range(3)]
    form([source, target])
    join(nodes)
    order(replica, "REPLICATE", id_of(target))
    agreed(nodes)
    store(source, DATA)
    stop(replica, signal.SIGTERM)
    wait_for(lambda: replication(target)["connected_slaves"] == "0")
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, len(DATA))
    for node in (target, source):
        order(node, "SETSLOT", SLOT, "NODE", id_of(target))
    epoch = cluster_info(target)["cluster_my_epoch"]
    wait_for(lambda: view(source)[id_of(target)].epoch == int(epoch))
    stop(target, signal.SIGTERM)
    start_again(replica)
    wait_for(lambda: cluster_info(replica)["cluster_current_epoch"] == epoch)
    order(replica, "FAILOVER", "TAKEOVER")
    start_again(target)
    wait_for(lambda: ask(target, "MYSHARDID") != ask(replica, "MYSHARDID"), 30)
    agreed(nodes)
    assert primary_of(nodes, SLOT) is target and missing(nodes, DATA) == []
    # A claim from its own shard would make it a replica, which discards the only copy of the keys.
    order(replica, "SETSLOT", SLOT, "IMPORTING", id_of(target))
    order(replica, "SETSLOT", SLOT, "NODE", id_of(replica))
    assert_keeps_and_reports(target, len(DATA))


@pytest.mark.parametrize("voters", [0, 3])
def test_a_replica_replaces_a_target_that_imports_its_first_slot(start, voters):
    source, target, *replicas = nodes = [start_node(start, config={"consistency-voters": count, "appendonly": "yes"})
                                         for count in (voters and 1, voters, voters, voters)]
    form([source])
    join(nodes)
    for replica in replicas:
        order(replica, "REPLICATE", id_of(target))
    agreed(nodes)
    # A node that has just joined announces its shard id with its next heartbeat.
    wait_for(lambda: all(len(ask(node, "SHARDS")) == 2 for node in nodes), 30)
    wait_for(lambda: replication(target).get("consistency_state", "ready") == "ready", 30)
    store(source, DATA)
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, 4)
    together(target, *replicas)
    wait_for(lambda: have_settled_epochs(nodes), 30)
    stop(target)
    successor = wait_for(lambda: next((one for one in replicas if replication(one)["role"] == "master"), None), 60)
    assert missing([source, *replicas], DATA) == []
    start_again(target)
    wait_for(lambda: view(source)[id_of(target)].primary == id_of(successor), 30)
    agreed(nodes)
    assert missing(nodes, DATA) == []


def test_a_target_with_voters_completes_an_import_only_with_their_majority(start):
    source, target, *replicas = nodes = [start_node(start, config={"consistency-voters": count}) for count in (0, 3, 3, 3)]
    form([source, target])
    join(nodes)
    for replica in replicas:
        order(replica, "REPLICATE", id_of(target))
    agreed(nodes)
    wait_for(lambda: replication(target)["consistency_state"] == "ready", 30)
    for slot in (SLOT, SLOT + 1):
        open_slot(source, target, slot)
    stop(replicas[0])
    order(target, "SETSLOT", SLOT, "NODE", id_of(target), "TIMEOUT", 0)
    stop(replicas[1])
    assert str(ask(target, "SETSLOT", SLOT + 1, "NODE", id_of(target), "TIMEOUT", 200)).startswith("NOREPLICAS")
    assert [primary_of([target], slot) for slot in (SLOT, SLOT + 1)] == [target, None]


# ---- Several databases

def pair_with_databases(start, kinds=("keel",)):
    """The first node has keys in databases 0 and 1 of slot 0, which a reshard moves first."""
    nodes = cluster(start, 2, kinds=kinds, config={"cluster-databases": 4})
    assert slot_of("{06S}") == 0
    for db in (0, 1):
        store(nodes[0], {"{06S}": db}, db)
    return nodes


def reshard(source, target, **more):
    return cli("reshard", at(source), "--cluster-from", id_of(source), "--cluster-to", id_of(target), "--cluster-slots", 1,
               "--cluster-yes", **more)


def value_in(node, db):
    with node.client() as c:
        return c.pipeline([["SELECT", db], ["GET", "{06S}"]])[1]


def test_a_tool_that_moves_only_database_0_cannot_complete_the_migration(start):
    source, target = nodes = pair_with_databases(start)
    assert "still holds keys for it in a database other than 0" in reshard(source, target, check=False)
    with Router(nodes) as router:
        assert (router("GET", "{06S}"), value_in(source, 1)) == (b"0", b"1")
    with source.client() as c:
        assert c.pipeline([["SELECT", 1], ["MIGRATE", "127.0.0.1", target.port, "{06S}", 1, 30000]]) == ["OK", "OK"]
    for node in (target, source):
        order(node, "SETSLOT", 0, "NODE", id_of(target))
    assert [value_in(target, db) for db in (0, 1)] == [b"0", b"1"]


@pytest.mark.parametrize("peer", ["valkey"])
def test_a_valkey_target_takes_the_slot_but_the_source_keeps_the_keys(start, peer):
    source, target = pair_with_databases(start, ("keel", peer))
    assert "while I still hold keys" in reshard(source, target, check=False)
    wait_for(lambda: cluster_info(source).get("cluster_keys_in_unowned_slots") == "1")


@pytest.mark.parametrize("peer", ["valkey"])
def test_valkey_cli_moves_all_databases(start, peer):
    source, target = pair_with_databases(start)
    reshard(source, target, program=os.path.join(os.path.dirname(binary(peer)), "valkey-cli"))
    assert [value_in(target, db) for db in (0, 1)] == [b"0", b"1"]


@pytest.mark.parametrize("kind", ["keel", "redis88"])
def test_trimslots_deletes_the_keys_of_unowned_slots(start, kind):
    node, = cluster(start, 1, kinds=[kind], config={"cluster-require-full-coverage": "no"})
    with node.client() as c:
        c.pipeline([["SET", "a", 1], *(["SET", key, 1] for key in DATA)])
        order(node, "DELSLOTS", 0, SLOT)
        for arguments, error in [("X 1 0 0", "missing ranges argument"), ("RANGES x 0 0", "value is not an integer or out of range"),
                                 ("RANGES 0 0 0", "invalid number of ranges"), ("RANGES 1 0 0 1", "invalid number of ranges"),
                                 ("RANGES 1 0 16384", "Invalid or out of range slot"),
                                 ("RANGES 1 5 1", "start slot number 5 is greater than end slot number 1"),
                                 ("RANGES 2 0 5 3 7", "Slot 3 specified multiple times"),
                                 ("RANGES 1 %d 16383" % SLOT, "the slot %d is served by this node" % (SLOT + 1))]:
            assert c("TRIMSLOTS", *arguments.split()) == Error("ERR " + error)
        assert c("DBSIZE") == 11
        assert c("TRIMSLOTS", "RANGES", 2, SLOT, SLOT, 0, 0) == "OK"
        assert c("KEYS", "*") == [b"a"]
    standalone = start(binary=binary(kind))
    assert run(standalone, "TRIMSLOTS", "RANGES", 1, 0, 0) == Error("ERR This instance has cluster support disabled")


def test_trimslots_covers_all_databases_and_is_propagated_as_unlink(start):
    config = {"cluster-require-full-coverage": "no", "cluster-databases": 2, "appendonly": "yes"}
    node, replica = cluster(start, 1, 1, config=config)
    trim = ["TRIMSLOTS", "RANGES", 1, SLOT, SLOT]
    with node.client() as c:
        c.pipeline([["SET", "a", 1], *(["SET", "{b}%d" % i, 1] for i in range(500)), ["SELECT", 1], ["SET", "b", 1], ["SELECT", 0]])
        order(node, "DELSLOTS", SLOT)
        assert run(replica, *trim).code == "READONLY"
        c("ACL", "SETUSER", "limited", "on", "nopass", "+@all", "~*", "db=0")
        assert c.pipeline([["AUTH", "limited", "x"], trim])[1].code == "NOPERM"
    assert run(node, *trim) == "OK"
    together(node, replica)
    assert (run(replica, "DBSIZE"), list(replica.info("keyspace"))) == (1, ["db0"])
    logged = node.text(os.path.relpath(incremental(node), node.dir))
    assert "UNLINK" in logged and "TRIMSLOTS" not in logged
