# SPDX-License-Identifier: BSD-3-Clause
"""Atomic slot migration with Valkey on either side, and with replicas of other kinds."""
import threading

import pytest

import peers
from clusters import Router, agreed, at, cli, cluster, fill, id_of, missing, order, view
from group import syncs
from keel import keel_only, plain_only, wait_for
from resp import Error
from slot_migrations import SLOT, TAG, begin, contents, jobs, migrate, put_all_types, put_keys, run, stored, wait_state

pytestmark = [keel_only, plain_only]


@pytest.mark.newest_peers
def test_slots_move_to_valkey_and_back_under_writes(start):
    """Each primary has a replica of the other kind. The snapshot ends in database 1, and the writes are in database 0."""
    nodes = cluster(start, 2, 2, kinds=["keel", "valkey", "valkey", "keel"], config={"cluster-databases": 2})
    with nodes[0].client() as c:
        c("SELECT", 1)
        put_all_types(c)
        before = contents(c)
    counted, stop = [], threading.Event()

    def count():
        with Router(nodes[:2]) as router:
            while not stop.is_set():
                counted.append(router("INCR", TAG + "counter"))
    counter = threading.Thread(target=count)
    counter.start()
    try:
        for giver, taker in [(0, 1), (1, 0)]:
            migrate(nodes[giver], nodes[taker], SLOT - 5, SLOT + 5)
            agreed(nodes)
            for node in (nodes[taker], nodes[taker + 2]):
                with node.client() as c:
                    c.pipeline([["READONLY"], ["SELECT", 1]])
                    wait_for(lambda: contents(c) == before)
            wait_for(lambda: stored(nodes[giver]) == stored(nodes[giver + 2]) == 0)
    finally:
        stop.set()
        counter.join()
    assert counted == list(range(1, len(counted) + 1))
    assert [syncs(node)[0] for node in nodes[:2]] == [1, 1]


@pytest.mark.newest_peers
def test_a_replica_of_a_valkey_target_hides_the_copy_and_deletes_it_when_promoted(start):
    source, target, _, replica = nodes = cluster(start, 2, 2, kinds=["keel", "valkey", "keel", "keel"])
    put_keys(source, 1000)
    run(source, "CLIENT", "PAUSE", 600_000, "WRITE")
    begin(source, target)
    wait_for(lambda: stored(replica) == 1000, 30)
    assert run(replica, "DBSIZE") == 0
    # After a full resync, the snapshot says which slots are being imported.
    run(replica, "CONFIG", "SET", "save", "")
    replica.restart()
    agreed(nodes)
    assert (stored(replica), run(replica, "DBSIZE"), jobs(replica)[0]["state"]) == (1000, 0, "occurring-on-primary")
    order(replica, "FAILOVER")
    wait_state(replica, "failed")
    wait_state(source, "failed")
    assert (stored(source), stored(replica)) == (1000, 0)


def test_redis_replicas_follow_both_sides(start):
    source, target, *replicas = cluster(start, 2, 2, kinds=["keel", "keel", "redis", "redis"])
    put_keys(source, 1000)
    run(source, "HSET", TAG + "hash", "field", 1)
    migrate(source, target)
    wait_for(lambda: [stored(node) for node in replicas] == [0, 1001])
    assert [syncs(node)[0] for node in (source, target)] == [1, 1]
    assert not any("CRITICAL" in node.log() for node in replicas)


@pytest.mark.newest_peers
def test_valkey_cli_reshards_and_rebalances_atomically(start):
    program = peers.binary("valkey-9.1").removesuffix("server") + "cli"
    source, target = nodes = cluster(start, 2)
    data = fill(nodes, 200)
    reshard = ["reshard", at(source), "--cluster-from", id_of(source), "--cluster-to", id_of(target), "--cluster-slots", 1000]
    # The rebalance of valkey-cli 9.1.2 moves one slot more than it reports, also between Valkey nodes.
    for arguments, slots in [(reshard, ["1000-8191"]), (["rebalance", at(source)], ["0-8191", "0-8192"])]:
        output = cli(*arguments, "--cluster-yes", "--cluster-use-atomic-slot-migration", program=program)
        agreed(nodes)
        assert " ".join(view(source)[id_of(source)].slots) in slots, output
        assert not missing(nodes, data)
    wait_for(lambda: [job["state"] for job in jobs(source)] == ["success"] * 2)


LONG_HANDOVER = {"cluster-manual-failover-timeout": 600_000}


def hold(node, step, is_held=True):
    assert run(node, "DEBUG", "SLOTMIGRATION", "PREVENT-" + step, int(is_held)) == "OK"


def client_lines(node, *filters):
    lines = run(node, "CLIENT", "LIST", *filters).decode().splitlines()
    return [dict(field.split("=", 1) for field in line.split()) for line in lines]


def pause_of(node):
    info = node.info("clients")
    return info["paused_reason"], info["paused_actions"]


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_debug_slotmigration_holds_the_pause_and_the_handover(start, kind):
    source, target = nodes = cluster(start, 2, kinds=[kind], config=LONG_HANDOVER)
    hold(source, "PAUSE")
    hold(target, "FAILOVER")
    begin(source, target)
    wait_state(source, "waiting-to-pause")
    assert run(source, "SET", TAG, 1) == "OK"
    wait_for(lambda: stored(target) == 1, 20)
    assert jobs(source)[0]["state"] == "waiting-to-pause" and pause_of(source) == ("none", "none")
    hold(source, "PAUSE", False)
    wait_state(target, "failover-granted")
    assert [pause_of(node) for node in nodes] == [("slot_migration_in_progress", "write"), ("none", "none")]
    if kind == "keel":  # its source then asks for the outcome
        wait_state(source, "in-doubt")
    hold(target, "FAILOVER", False)
    wait_state(source, "success")
    assert run(target, "GET", TAG) == b"1" and pause_of(source) == ("none", "none")


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_the_links_of_a_migration_are_clients_with_flags(start, kind):
    source, target = nodes = cluster(start, 2, kinds=[kind])
    put_keys(source, 10)
    hold(source, "PAUSE")
    for node, flag in [(source, "E"), (target, "i")]:
        begin(source, target)
        wait_state(source, "waiting-to-pause")
        (export,), (imported,) = client_lines(source, "FLAGS", "E"), client_lines(target, "FLAGS", "i")
        assert (export["addr"], export["laddr"], export["user"]) == (imported["laddr"], imported["addr"], "(superuser)")
        assert client_lines(node, "TYPE", "NORMAL", "FLAGS", flag) == []
        assert run(node, "CLIENT", "KILL", "FLAGS", flag) == 1
        for one in nodes:
            wait_state(one, "failed")
        wait_for(lambda: client_lines(source, "FLAGS", "E") == client_lines(target, "FLAGS", "i") == [], 20)
        wait_for(lambda: (stored(source), stored(target)) == (10, 0), 20)


def test_trimslots_leaves_imported_keys(start):
    source, target = cluster(start, 2)
    put_keys(source, 10)
    hold(source, "PAUSE")
    begin(source, target)
    wait_state(source, "waiting-to-pause")
    assert run(target, "TRIMSLOTS", "RANGES", 1, 0, SLOT) == Error("ERR the slot %d is being migrated" % SLOT)
    assert stored(target) == 10
    order(target, "SETSLOT", 0, "IMPORTING", id_of(source))
    assert run(target, "TRIMSLOTS", "RANGES", 1, 0, 0) == Error("ERR the slot 0 is being migrated")
