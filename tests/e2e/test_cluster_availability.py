# SPDX-License-Identifier: BSD-3-Clause
"""A shard whose voters have a healthy majority accepts writes while the fault lasts."""
import contextlib
import pathlib
import re
import resource
import shutil
import signal

import pytest

from clusters import (Router, agreed, cluster, cluster_info, form, id_of, join, key_in, order, primary_of, ranges,
                      start_again, start_node, stop, view)
from group import replication
from keel import keel_only, plain_only, stopped, wait_for
from levels import call
from network import Network

pytestmark = [keel_only, plain_only]
VOTERS = {"consistency-voters": 3, "appendonly": "yes"}


def wait_state(nodes, state):
    wait_for(lambda: all(replication(node)["consistency_state"] == state for node in nodes), 30, 0.1)


def increment(nodes, slots):
    """Returns the shard's counter once a majority has it on disk."""
    with Router(nodes) as router:
        def reply():
            value = router("INCR", key_in(slots))
            return isinstance(value, int) and value
        value = wait_for(reply, 30, 0.1)
        assert router.last("WAITAOF", 1, 1, 0)[1] >= 1
        return value


def prepare(nodes, voters):
    """The fixture's sync delay of 0 only speeds up the start."""
    wait_state(voters, "ready")
    for node in nodes:
        with node.client() as c:
            assert c("CONFIG", "SET", "repl-diskless-sync-delay", 5) == "OK"
    return nodes


def one_shard_with_voters(start, cable=lambda: None, config=VOTERS):
    """Three primaries, and the replicas of the first: one for each other voter."""
    count = 2 + config["consistency-voters"]
    nodes = [start_node(start, config={} if i in (1, 2) else config, cable=cable()) for i in range(count)]
    form(nodes[:3])
    join(nodes)
    for replica in nodes[3:]:
        order(replica, "REPLICATE", id_of(nodes[0]))
    agreed(nodes)
    return prepare(nodes, [nodes[0], *nodes[3:]])


def assert_replaced(replicas, slots, count=2):
    successor = wait_for(lambda: primary_of(replicas, slots[0]), 40, 0.1, "a new primary")
    assert increment([successor], slots) == count
    return successor


@pytest.mark.parametrize("no_failover", [None, 0])
def test_a_primary_with_a_full_disk_is_replaced(start, no_failover):
    primary, _, _, *replicas = nodes = one_shard_with_voters(start)
    if no_failover is not None:
        assert call(replicas[no_failover], "CONFIG", "SET", "cluster-replica-no-failover", "yes") == "OK"
        wait_for(lambda: "problem=priority-0" in str(replication(primary)))
    slots = ranges(3)[0]
    increment(nodes, slots)
    resource.prlimit(primary.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    try:
        with primary.client() as c:
            c.send("SET", key_in(slots, "other"), 1)
            successor = assert_replaced(replicas, slots)
        wait_for(lambda: view(primary)[id_of(primary)].primary == id_of(successor), 30)
    finally:
        resource.prlimit(primary.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)


def block_nodes_conf(node, other):
    nodes_conf = pathlib.Path(node.file("nodes.conf"))
    with stopped(node):
        nodes_conf.unlink()
        nodes_conf.mkdir()  # no file can replace it
    assert call(other, "CONFIG", "SET", "cluster-announce-human-nodename", "renamed") == "OK"
    wait_for(lambda: "cluster_config_file_error" in cluster_info(node), 20)


def test_a_primary_that_cannot_write_nodes_conf_is_replaced(start):
    """It could not vote in the elections of other shards."""
    primary, other, _, *replicas = one_shard_with_voters(start)
    increment([primary], ranges(3)[0])
    block_nodes_conf(primary, other)
    assert_replaced(replicas, ranges(3)[0])


def test_a_replica_that_cannot_write_nodes_conf_does_not_prevent_a_failover(start):
    primary, *replicas = nodes = cluster(start, 1, 2, config=VOTERS)
    prepare(nodes, nodes)
    block_nodes_conf(replicas[0], primary)
    stop(primary)
    wait_for(lambda: primary_of(replicas, 0), 40, 0.1, "a new primary")


def test_former_voters_do_not_depose_the_primary_of_a_new_group(start):
    primary, second, third, *former = one_shard_with_voters(start)
    slots = ranges(3)[0]
    increment([primary], slots)
    new = [start_node(start, config=VOTERS) for _ in range(2)]
    join([primary, second, third, *former, *new])
    for node in former:
        stop(node)
    for voters in (0, 3):
        assert call(primary, "CONFIG", "SET", "consistency-voters", voters) == "OK"
    for node in new:
        order(node, "REPLICATE", id_of(primary))
    wait_state([primary, *new], "ready")
    assert increment([primary], slots) == 2
    assert call(primary, "CLIENT", "PAUSE", 10_000, "ALL") == "OK"  # the former voters cannot learn of the new group
    for node in former:
        start_again(node)
    wait_for(lambda: all(replication(node).get("master_link_status") == "up" for node in former + new), 60, 0.1)
    assert increment([primary, *former, *new], slots) == 3


def announce(primary, nodes):
    """Waits until the nodes have received a new heartbeat of the primary, which a flag marks."""
    assert call(primary, "CONFIG", "SET", "cluster-replica-no-failover", "yes") == "OK"
    wait_for(lambda: all("nofailover" in view(node)[id_of(primary)].flags for node in nodes), 30)


def has_decided(nodes, failed_id):
    """A node has denied its vote to a member of another group, or the failed primary has been replaced."""
    return any("not in the voter group" in node.log() or not view(node)[failed_id].slots for node in nodes)


@pytest.mark.parametrize("others_restart", [False, True])
def test_former_voters_with_later_epochs_do_not_replace_a_new_group(start, others_restart):
    first, *others, second, survivor = nodes = one_shard_with_voters(start)
    slots = ranges(3)[0]
    new = [start_node(start, config=VOTERS) for _ in range(2)]
    join(nodes + new)
    stop(survivor)
    for count, successor in enumerate([second, first] * 2, 1):
        wait_for(lambda node=successor: replication(node).get("master_link_status") == "up", 30)
        order(successor, "FAILOVER")
        assert_replaced([successor], slots, count)
    first_id = id_of(first)
    last_epoch = view(first)[first_id].epoch
    wait_for(lambda: all(view(node)[first_id].epoch == last_epoch for node in others), 30)
    for node in (second, first):
        stop(node)

    start_again(survivor)
    survivor_id = id_of(survivor)
    wait_for(lambda: int(cluster_info(survivor)["cluster_current_epoch"]) >= last_epoch, 30)
    wait_for(lambda: all(view(node)[survivor_id].flags == {"slave"} and view(node)[survivor_id].is_linked
                         for node in others + new), 30)
    assert call(survivor, "CONFIG", "SET", "consistency-voters", 0) == "OK"
    order(survivor, "FAILOVER", "TAKEOVER")
    assert call(survivor, "CONFIG", "SET", "consistency-voters", 3) == "OK"
    wait_for(lambda: all("master" in view(node)[survivor_id].flags for node in new), 30)
    for node in new:
        order(node, "REPLICATE", survivor_id)
    wait_state([survivor, *new], "ready")
    assert increment([survivor], slots) == 1
    announce(survivor, others + new)

    with stopped(new[0]), stopped(new[1]):
        stop(survivor)
        for node in others if others_restart else []:
            stop(node, signal.SIGTERM)
            start_again(node)
        for node in (first, second):
            start_again(node)
        wait_for(lambda: has_decided(others, survivor_id), 60, 0.1)
    assert_replaced(new, slots)


def test_a_spare_of_the_old_group_does_not_replace_a_new_group(start):
    primary, *others, second, third = nodes = one_shard_with_voters(start)
    slots, primary_id = ranges(3)[0], id_of(primary)
    spare, *new = [start_node(start, config=VOTERS) for _ in range(3)]
    join([*nodes, spare, *new])
    order(spare, "REPLICATE", primary_id)
    wait_state([spare], "ready")
    for node in (second, third):
        assert call(node, "CONFIG", "SET", "cluster-replica-no-failover", "yes") == "OK"
    with contextlib.ExitStack() as new_frozen:
        with stopped(second), stopped(third), stopped(spare):
            assert call(primary, "CLIENT", "KILL", "TYPE", "replica") == 3
            for voters in (0, 3):
                assert call(primary, "CONFIG", "SET", "consistency-voters", voters) == "OK"
            for node in new:
                order(node, "REPLICATE", primary_id)
            wait_state([primary, *new], "ready")
            assert increment([primary], slots) == 1
            announce(primary, others)
            for node in new:
                new_frozen.enter_context(stopped(node))
            stop(primary)
        wait_for(lambda: "not in the voter group" in spare.log() or has_decided(others, primary_id), 60, 0.1)
    assert_replaced(new, slots)


def test_a_primary_that_fails_right_after_forming_a_new_group_is_replaced(start):
    """The other primary is down meanwhile, and learns of the group from the replicas."""
    primary, _, absent, *replicas = one_shard_with_voters(start)
    slots = ranges(3)[0]
    wait_for(lambda: f"keelGroup.{id_of(primary)}" in pathlib.Path(absent.file("nodes.conf")).read_text())
    stop(absent)
    assert call(primary, "CONFIG", "SET", "consistency-voters", 0) == "OK"
    wait_state(replicas, "forming")
    assert call(primary, "CONFIG", "SET", "consistency-voters", 3) == "OK"
    wait_for(lambda: all(replication(node)["consistency_state"] in ("ready", "degraded") for node in [primary, *replicas]), 30)
    assert call(primary, "CONFIG", "SET", "cluster-require-full-coverage", "no") == "OK"
    increment([primary], slots)
    stop(primary)
    start_again(absent)
    assert_replaced(replicas, slots)


def test_a_primary_that_fails_right_after_dissolving_its_group_is_replaced(start):
    """Its replicas learn of that from the replication stream, before the next tick tells the other nodes."""
    primary, *others, first, second = one_shard_with_voters(start)
    slots = ranges(3)[0]
    increment([primary], slots)
    announce(primary, others)
    with primary.client() as c:
        assert c("DEBUG", "PAUSE-CRON", 1) == c("CONFIG", "SET", "consistency-voters", 0) == "OK"
    wait_state([first, second], "forming")
    stop(primary)
    successor = wait_for(lambda: primary_of([first, second], slots[0]), 40, 0.1, "a new primary")
    wait_for(lambda: call(successor, "GET", key_in(slots)) == b"1")


@pytest.mark.parametrize("voters, keeps_group", [(3, True), (3, False), (5, True)])
def test_an_empty_primary_waits_for_a_replica_without_a_voter_file_if_no_voter_can_win(start, voters, keeps_group):
    primary, _, _, *replicas = one_shard_with_voters(start, config={**VOTERS, "consistency-voters": voters})
    restored = replicas[voters // 2:]
    slots = ranges(3)[0]
    increment([primary], slots)
    wait_for(lambda: all(call(replica, "DBSIZE") == 1 for replica in replicas))
    for node in restored:
        stop(node, signal.SIGTERM)
    with primary.client() as c:  # the other replicas have greater offsets, and win first
        c("SET", key_in(slots, "other"), 1)
        assert c("WAIT", voters // 2, 0) >= voters // 2
    stop(primary)
    shutil.rmtree(primary.file("appendonlydir"))
    if not keeps_group:  # like a file that was filled from CLUSTER NODES
        nodes_conf = pathlib.Path(primary.file("nodes.conf"))
        text, count = re.subn(r" keelGroup\S+ \d+", "", nodes_conf.read_text())
        assert count > 0
        nodes_conf.write_text(text)
    for node in (restored[0], primary):
        pathlib.Path(node.file("dump.rdb.voter")).unlink()
        start_again(node)
    wait_for(lambda: primary_of(restored[:1], slots[0]), 60, 0.1, "a new primary")
    wait_for(lambda: call(restored[0], "GET", key_in(slots)) == b"1")
    if voters == 3:
        assert_replaced(restored, slots)


def test_a_replica_that_has_missed_the_forming_of_the_group_does_not_replace_it(start):
    primary, *others, stale, first, second = nodes = [start_node(start, config={"appendonly": "yes"}) for _ in range(6)]
    form(nodes[:3])
    join(nodes)
    slots, primary_id = ranges(3)[0], id_of(primary)
    for replica in nodes[3:]:
        order(replica, "REPLICATE", primary_id)
    agreed(nodes)
    wait_for(lambda: all(replication(node)["master_link_status"] == "up" for node in nodes[3:]), 30)
    with contextlib.ExitStack() as voters_frozen:
        with stopped(stale):
            assert call(primary, "CLIENT", "KILL", "TYPE", "replica") == 3
            for node in (primary, first, second):
                assert call(node, "CONFIG", "SET", "consistency-voters", 3) == "OK"
            wait_state([primary, first, second], "ready")
            assert increment([primary], slots) == 1
            announce(primary, others)
            for node in (first, second):
                voters_frozen.enter_context(stopped(node))
            stop(primary)
        wait_for(lambda: has_decided([stale, *others], primary_id), 60, 0.1)
    assert_replaced([first, second], slots)


@pytest.mark.parametrize("writes, announced", [(1, {}), (0, {}), (0, {"replica-announce-ip": "localhost"})])
def test_voters_elect_after_all_nodes_crash_and_their_primary_stays_down(start, writes, announced):
    nodes = one_shard_with_voters(start, config={**VOTERS, **announced})
    slots = ranges(3)[0]
    increment(nodes, slots)
    if writes == 0:
        with nodes[0].client() as c:
            assert c.pipeline([["FLUSHALL"], ["WAITAOF", 1, 2, 0]]) == ["OK", [1, 2]]
    for node in reversed(nodes):
        stop(node)
    for node in nodes[1:]:
        start_again(node)
    assert_replaced(nodes[3:], slots, writes + 1)


def test_a_primary_that_is_cut_from_its_voters_only_is_replaced(start):
    network = Network()
    try:
        primary, _, _, *replicas = nodes = one_shard_with_voters(start, network.cable)
        slots = ranges(3)[0]
        increment(nodes, slots)
        for replica in replicas:
            for one, other in (primary, replica), (replica, primary):
                one.surroundings[0].own.run("route", "add", "blackhole", other.surroundings[0].host)
        assert_replaced(replicas, slots)
        wait_for(lambda: primary_of([primary], 0) is None, 30)
    finally:
        network.end()


@pytest.mark.parametrize("shards, dead", [(1, 1), (3, 2)])
def test_voters_elect_without_a_majority_of_the_primaries(start, shards, dead):
    nodes = cluster(start, shards, 2 * shards, config=VOTERS)
    prepare(nodes, nodes)
    for slots in ranges(shards):
        increment(nodes, slots)
    for node in nodes[:dead]:
        stop(node)
    for slots in ranges(shards):
        assert_replaced(nodes[dead:], slots)
    for node in nodes[:dead]:
        start_again(node)
    agreed(nodes)
    assert [increment(nodes, slots) for slots in ranges(shards)] == [3] * shards


def test_voters_are_not_ready_and_do_not_elect_while_the_cluster_lacks_votes(start):
    primary, other, _, *replicas = one_shard_with_voters(start)
    stop(other)
    wait_state([primary, *replicas], "degraded")
    stop(primary)
    wait_for(lambda: any("too few votes" in node.log() for node in replicas), 30, 0.1)
    assert primary_of(replicas, 0) is None
    start_again(other)
    assert_replaced(replicas, ranges(3)[0], 1)


def test_a_winner_that_the_voters_do_not_elect_becomes_an_ordinary_replica_again(start):
    primary, _, _, winner, other = nodes = one_shard_with_voters(start)
    assert call(other, "CONFIG", "SET", "cluster-replica-no-failover", "yes") == "OK"
    for node in (primary, other):  # the winner can neither replicate nor fetch
        assert call(node, "ACL", "SETUSER", "default", "-psync") == "OK"
    assert call(winner, "CLIENT", "KILL", "TYPE", "master") == 1
    increment(nodes, ranges(3)[0])
    order(winner, "FAILOVER", "FORCE")
    winner.wait_log("has the newest data", 30)
    wait_for(lambda: replication(primary)["role"] == "master", 40)
    for node in (primary, other):
        assert call(node, "ACL", "SETUSER", "default", "+psync") == "OK"
    wait_state([primary, winner, other], "ready")
    wait_for(lambda: b"it has won" not in call(winner, "CLUSTER", "INFO"))
    agreed(nodes)


def test_a_primary_is_elected_again_while_a_manual_failover_pauses_it(start):
    """The successor crashes after it has recorded its own vote, so the primary needs a higher epoch."""
    primary, second, third, successor, other = nodes = one_shard_with_voters(start)
    with stopped(second), stopped(third):
        order(successor, "FAILOVER")
        primary.wait_log("pausing writes")
        stop(successor)
    voter_file = pathlib.Path(successor.file("dump.rdb.voter"))
    voter_file.write_text(re.sub(r"promised .*", "promised 20 ", voter_file.read_text()))
    start_again(successor)
    wait_for(lambda: int(replication(primary)["consistency_epoch"]) > 0x20, 30)
    wait_state([primary, successor, other], "ready")
    assert increment(nodes, ranges(3)[0]) >= 1


def test_the_replica_of_a_single_shard_reports_the_setting_that_prevents_its_failover(start):
    primary, replica = form([start_node(start, config={"backing-store": "users u: read-through"})], [start_node(start)])
    stop(primary)
    wait_for(lambda: "its settings differ" in cluster_info(replica).get("cluster_no_failover_reason", ""), 15)
