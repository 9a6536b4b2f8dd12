# SPDX-License-Identifier: BSD-3-Clause
"""An atomic slot migration completes or rolls back, whichever node fails in whichever phase."""
import signal

import pytest

import aof
from clusters import Router, agreed, ask, cluster, cluster_info, form, id_of, order, primary_of, start_again, start_node, stop
from faults import hurt
from group import replication
from keel import keel_only, plain_only, wait_for
from resp import encode
from slot_migrations import ENDED, SLOT, TAG, begin, hold_snapshot, jobs, migrate, put_keys, run, stored, wait_state

pytestmark = [keel_only, plain_only]
KEYS = 3000
AOF = {"appendonly": "yes"}


def assert_settled(nodes, shard):
    """Exactly the nodes of `shard` have the keys, and no migration is left."""
    agreed(nodes)
    wait_for(lambda: all(job["state"] in ENDED for node in nodes for job in jobs(node)), 30)
    wait_for(lambda: [stored(node) for node in nodes] == [KEYS if node in shard else 0 for node in nodes], 30)
    assert primary_of(nodes, SLOT) in shard
    with Router(nodes) as c:
        assert c("SET", TAG + "0", "again", "GET") == b"v"


def hold_before_pause(source, target):
    """The target has all keys, and its replicas too. release() starts the handover."""
    put_keys(source, KEYS)
    assert run(source, "CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    begin(source, target)
    wait_state(source, "waiting-to-pause")


def release(source):
    assert run(source, "CLIENT", "UNPAUSE") == "OK"


@pytest.mark.parametrize("files", ["aof", "rewritten", "rewritten without preamble", "snapshot"])
def test_a_target_that_restarts_deletes_the_partial_copy(start, files):
    config = {"appendonly": "no" if files == "snapshot" else "yes", "aof-use-rdb-preamble": "no" if "without" in files else "yes"}
    source, target = nodes = cluster(start, 2, config=config)
    hold_before_pause(source, target)
    if files != "aof":
        assert run(target, "SAVE" if files == "snapshot" else "BGREWRITEAOF")
        wait_for(lambda: int(target.info("persistence")["aof_rewrite_in_progress"]) == 0, 20)
    stop(target)
    release(source)
    wait_state(source, "failed")
    start_again(target)
    assert "restart" in wait_state(target, "failed")["message"]
    assert_settled(nodes, [source])


def test_a_snapshot_of_a_partial_import_is_replaced_at_once(start):
    source, target = nodes = cluster(start, 2, config={"save": "3600 1"})
    put_keys(source, KEYS, "v" * 1000)
    hold_snapshot(source)
    begin(source, target)
    wait_for(lambda: stored(target) > 0, 30)
    assert run(target, "SAVE") == "OK"
    hold_snapshot(source, False)
    wait_state(source, "success")
    target.wait_log("Background saving terminated with success", 20)
    stop(target)
    start_again(target)
    agreed(nodes)
    assert stored(target) == KEYS


def test_a_source_that_dies_during_the_snapshot_keeps_its_slots(start):
    source, target = nodes = cluster(start, 2, config=AOF)
    put_keys(source, KEYS, "v" * 1000)
    hold_snapshot(source)
    begin(source, target)
    wait_for(lambda: stored(target) > 0, 30)
    stop(source)
    wait_state(target, "failed")
    assert stored(target) == 0
    start_again(source)
    agreed(nodes)
    migrate(source, target)
    assert stored(target) == KEYS


def test_a_promoted_replica_of_the_target_deletes_the_partial_copy(start):
    source, target, source_replica, target_replica = nodes = cluster(start, 2, 2)
    hold_before_pause(source, target)
    assert stored(target_replica) == KEYS
    order(target_replica, "FAILOVER")
    wait_state(source, "failed")
    release(source)
    assert_settled(nodes, [source, source_replica])


def voter_shards(start):
    """The source's shard and the target's have three voters each. A third primary completes the majority for failovers."""
    config = dict(AOF, **{"cluster-manual-failover-timeout": 1000})
    source, target, *replicas = [start_node(start, config=dict(config, **{"consistency-voters": 3})) for _ in range(6)]
    third = start_node(start, config=config)
    form([source, target, third])
    shards = [source, *replicas[:2]], [target, *replicas[2:]]
    for primary, *members in shards:
        for member in members:
            order(member, "MEET", "127.0.0.1", primary.port)
            wait_for(lambda: ask(member, "REPLICATE", id_of(primary)) == "OK", 30)
    nodes = [*shards[0], *shards[1], third]
    agreed(nodes)
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes[:6]), 30)
    return nodes, *shards


def test_with_voters_the_source_keeps_its_keys_until_a_majority_of_the_target_has_them(start):
    nodes, sources, targets = voter_shards(start)
    source, target = sources[0], targets[0]
    hold_before_pause(source, target)
    heals = [hurt(node, "stop") for node in targets[1:]]
    release(source)
    wait_state(source, "in-doubt")
    assert [run(source, *words).code for words in (["GET", TAG + "0"], ["SET", TAG + "0", 1])] == ["CLUSTERDOWN"] * 2
    assert run(target, "GET", TAG + "0").code == "MOVED" and stored(source) == KEYS
    assert "Too late" in ask(source, "CANCELSLOTMIGRATIONS")
    with sources[1].client() as c:
        wait_for(lambda: jobs(sources[1]))
        assert c.pipeline([["READONLY"], ["GET", TAG + "0"]])[1].code == "MOVED"
    # The source's successor has the record, so it does not serve the slot either, and completes the migration.
    stop(source)
    wait_for(lambda: any(job["state"] == "in-doubt" for node in sources[1:] for job in jobs(node)), 60)
    for heal in heals:
        heal()
    start_again(source)
    assert_settled(nodes, targets)


def test_with_voters_a_commit_that_reached_no_majority_is_rolled_back(start):
    nodes, sources, targets = voter_shards(start)
    source, target = sources[0], targets[0]
    hold_before_pause(source, target)
    for node in targets[1:]:
        stop(node, signal.SIGTERM)
    release(source)
    wait_state(source, "in-doubt")
    stop(target)
    for node in targets[1:]:
        start_again(node)
    order(targets[1], "FAILOVER", "TAKEOVER")
    assert "aborted" in wait_state(source, "failed", seconds=60)["message"]
    start_again(target)
    assert_settled(nodes, sources)


def test_without_voters_a_target_that_dies_in_the_handover_is_given_up(start):
    source, target, third = primaries = [start_node(start, config=AOF) for _ in range(3)]
    form([source, third])
    order(target, "MEET", "127.0.0.1", source.port)
    replica = start_node(start)
    order(replica, "MEET", "127.0.0.1", target.port)
    wait_for(lambda: ask(replica, "REPLICATE", id_of(target)) == "OK", 30)
    nodes = [*primaries, replica]
    agreed(nodes)
    hold_before_pause(source, target)
    # The target cannot write its commit record while its own writes are paused.
    assert run(target, "CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    release(source)
    wait_state(target, "failover-granted")
    stop(target)
    assert "did not complete" in wait_state(source, "failed")["message"]
    assert run(source, "GET", TAG + "0") == b"v"
    start_again(target)
    assert_settled(nodes, [source])


def test_an_import_waits_for_a_snapshot_and_does_not_delay_shutdown(start):
    source, target = cluster(start, 2, config={"snapshot-method": "forkless", "snapshot-buffer-limit": "4kb"})
    put_keys(source, KEYS, "v" * 1000)
    put_keys(target, KEYS, "v" * 100, prefix="{a}")
    run(target, "CONFIG", "SET", "rdb-key-save-delay", 1_000_000, "save", "")
    run(target, "BGSAVE")
    with target.client() as writer:
        writer.send("DEL", *["{a}%d" % i for i in range(KEYS)])  # fills the snapshot's buffer
        begin(source, target)
        wait_for(lambda: int(target.info("clients")["blocked_clients"]) > 0 and jobs(target), 30)
        stop(target, signal.SIGTERM)
    assert "during a script" not in target.log()
    wait_state(source, "failed")
    assert stored(source) == KEYS


def test_an_old_record_does_not_give_away_slots_that_have_returned(start):
    source, target = nodes = cluster(start, 2, config=AOF)
    put_keys(source, KEYS)
    record = "keel1-slot-migration %s released %s keel %d-%d" % ("a" * 40, id_of(target), SLOT, SLOT)
    stop(source, signal.SIGTERM)
    with open(aof.incremental(source), "ab") as file:
        file.write(encode("PING", record))
    start_again(source)
    assert "aborted" in wait_state(source, "failed")["message"]
    assert_settled(nodes, [source])


def test_the_target_outbids_the_last_claim_of_the_source(start):
    """The test plays a source that has taken config epoch 1000 during the handover, unnoticed by the target."""
    source, target = cluster(start, 2)
    job, slots = ("SOURCE", id_of(source), "NAME", "a" * 40), ("SLOTSRANGE", SLOT, SLOT)
    with target.client() as c:
        def exchange(message):
            c.send("CLUSTER", "SYNCSLOTS", message)
            while (reply := c.read()) == [b"CLUSTER", b"SYNCSLOTS", b"ACK"]:
                pass
            return reply
        assert c("CLUSTER", "SYNCSLOTS", "ESTABLISH", *job, "KEEL", "keel", *slots) == "OK keel"
        assert exchange("SNAPSHOT-EOF")[-1] == b"REQUEST-PAUSE"
        assert exchange("PAUSED")[-1] == b"REQUEST-FAILOVER"
        c.send("CLUSTER", "SYNCSLOTS", "FAILOVER-GRANTED")
        wait_state(target, "failover-granted", "in-doubt", "success")
        assert ask(target, "SYNCSLOTS", "RESOLVE", *job, "OUTCOME", "commit", *slots) == "COMMITTED"
    assert "integer" in ask(target, "SYNCSLOTS", "RESOLVE", *job, "OUTCOME", "done", "EPOCH", "x", *slots)
    assert int(cluster_info(target)["cluster_my_epoch"]) < 1000
    assert ask(target, "SYNCSLOTS", "RESOLVE", *job, "OUTCOME", "done", "EPOCH", 1000, *slots) == "OK"
    assert int(cluster_info(target)["cluster_my_epoch"]) > 1000
