# SPDX-License-Identifier: BSD-3-Clause
"""Atomic slot migration with Valkey on either side, and with replicas of other kinds."""
import threading

import pytest

import peers
from clusters import Router, agreed, at, cli, cluster, fill, id_of, missing, order, view
from group import syncs
from keel import keel_only, plain_only, wait_for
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
