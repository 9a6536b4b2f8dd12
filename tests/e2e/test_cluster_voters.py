# SPDX-License-Identifier: BSD-3-Clause
"""The primary of a shard in the cluster and the primary of its voters are the same node."""
import os
import shutil
import signal
import time

import pytest

from clusters import Router, agreed, cluster, fill, id_of, missing, order, start_again, start_node, stop, view
from group import replication, together
from keel import keel_only, plain_only, stopped, wait_for
from levels import call, faulty_fsync

pytestmark = [keel_only, plain_only]
VOTERS = {"consistency-voters": 3, "appendonly": "yes"}


def ready(nodes):
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 30)


def assert_serves(nodes, data):
    with Router(nodes) as router:
        assert router("SET", "later", 1) == "OK"
    agreed(nodes)
    assert missing(nodes, data) == []


def test_voters_elect_no_primary_that_the_cluster_has_not_elected(start):
    primary, *replicas = nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    data = fill(nodes)
    for node in replicas:
        with node.client() as c:
            assert c("CONFIG", "SET", "cluster-replica-no-failover", "yes") == "OK"
    wait_for(lambda: replication(primary)["consistency_state"] == "degraded", 30)
    stop(primary, signal.SIGTERM)
    # The first of them would have won its pre-vote long before the second starts one.
    wait_for(lambda: all(replication(node)["consistency_state"] == "looking-for-primary" for node in replicas), 60)
    start_again(primary)
    assert_serves(nodes, data)
    assert not any("Starting an election" in node.log() for node in replicas)


def test_a_primary_with_priority_0_becomes_the_primary_of_its_voters_after_a_restart(start):
    primary, *_ = nodes = cluster(start, 1, 2, config=dict(VOTERS, **{"replica-priority": 0}))
    ready(nodes)
    data = fill(nodes)
    stop(primary, signal.SIGTERM)
    start_again(primary)
    assert_serves(nodes, data)


@pytest.mark.parametrize("successor_dies", [False, True])
def test_a_primary_that_has_stepped_down_sends_only_errors_that_cluster_clients_retry(start, successor_dies):
    nodes = cluster(start, 3, 6, config=VOTERS)
    ready(nodes)
    primary = nodes[0]
    successor = next(node for node in nodes if replication(node).get("master_port") == str(primary.port))
    requests = [["SET", "b", 1], ["CONSISTENCY", "STRONG", "SET", "b", 1], ["CONSISTENCY", "QUORUM", "GET", "b"],
                ["EVAL", "return redis.call('set', KEYS[1], 1)", 1, "b"]]
    clients = [primary.client() for _ in requests]
    with faulty_fsync(successor, "delay_enter=300ms"):
        order(successor, "FAILOVER", *["FORCE"] * successor_dies)
        wait_for(lambda: replication(primary)["role"] == "slave")
        if successor_dies:
            stop(successor)
        for client, request in zip(clients, requests):
            client.send(*request)
        assert {client.read().code for client in clients} <= ({"MOVED", "CLUSTERDOWN"} if successor_dies else {"MOVED"})
    for client in clients:
        client.close()
    with Router([node for node in nodes if node.alive()]) as router:
        assert router("SET", "b", 2) == "OK"


def test_a_copy_of_a_primary_does_not_take_its_address(start, tmp_path):
    primary, replica, _ = nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    primary_id, address = id_of(primary), "127.0.0.1:%d@" % primary.port
    for name in "nodes.conf", "dump.rdb.voter":
        shutil.copy(primary.file(name), tmp_path)
    copy = start_node(start, config={**VOTERS, "dir": tmp_path}, ready="loading")
    copy.wait_log("stays out of the group", 30)
    with stopped(primary):
        wait_for(lambda: view(replica)[primary_id].flags & {"fail?", "fail"}, 30)
        time.sleep(2)  # for several of the copy's pings
        assert view(replica)[primary_id].address.startswith(address)


def copy_without_voter_file(node, directory):
    with stopped(node):
        shutil.copy(node.file("nodes.conf"), directory)
        shutil.copytree(node.file("appendonlydir"), directory / "appendonlydir")


def write_after_copy(primary):
    assert call(primary, "CONSISTENCY", "STRONG", "SET", "after the copy", 1) == "OK"


def test_voters_that_have_all_moved_replace_a_lost_primary(start, tmp_path):
    nodes = cluster(start, 2, 4, config=VOTERS)
    ready(nodes)
    data = fill(nodes)
    lost = nodes[0]
    replicas = [node for node in nodes if replication(node).get("master_port") == str(lost.port)]
    others = [node for node in nodes if node is not lost and node not in replicas]
    together(lost, *replicas)
    for node in replicas:
        stop(node, signal.SIGTERM)
    stop(lost)
    directories = [shutil.copytree(node.dir, tmp_path / str(node.port)) for node in replicas]
    moved = [start_node(start, config={**VOTERS, "dir": directory}) for directory in directories]
    wait_for(lambda: any(replication(node)["role"] == "master" for node in moved), 60, 0.1, "a new primary")
    wait_for(lambda: all(b"cluster_state:ok" in call(node, "CLUSTER", "INFO") for node in others + moved), 30)
    assert missing(others + moved, data) == []


def restore(node, directory):
    stop(node)
    shutil.rmtree(node.file("appendonlydir"))
    os.unlink(node.file("dump.rdb.voter"))
    shutil.copytree(directory, node.dir, dirs_exist_ok=True)


def assert_voters_take_over(voters):
    wait_for(lambda: any(replication(node)["role"] == "master" for node in voters), 40, 0.1, "a new primary")
    with Router(voters) as router:
        assert router("CONSISTENCY", "STRONG", "GET", "after the copy") == b"1"


@pytest.fixture
def copied_shard(start, tmp_path):
    nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    fill(nodes)
    copy_without_voter_file(nodes[0], tmp_path)
    write_after_copy(nodes[0])
    return nodes


def test_voters_replace_a_primary_that_was_restored_without_its_voter_file(copied_shard, tmp_path):
    primary, *replicas = copied_shard
    with stopped(replicas[0]), stopped(replicas[1]):
        restore(primary, tmp_path)
        start_again(primary)
    assert_voters_take_over(replicas)
    ready(copied_shard)
    assert call(primary, "DBSIZE") == call(replicas[0], "DBSIZE")


@pytest.mark.parametrize("has_moved", [False, True])
def test_voters_that_start_after_a_restored_primary_keep_their_data(start, copied_shard, tmp_path, has_moved):
    primary, *replicas = copied_shard
    for node in replicas:
        stop(node, signal.SIGTERM)
    restore(primary, tmp_path)
    primary = start_node(start, config={**VOTERS, "dir": tmp_path}, ready="loading") if has_moved else start_again(primary)
    wait_for(lambda: call(primary, "SET", "overtakes their offset", "x" * 100_000) == "OK", 60)
    for node in replicas:
        start_again(node)
    assert_voters_take_over(replicas)


def test_a_restored_primary_does_not_undo_the_deletion_of_all_keys(copied_shard, tmp_path):
    primary, *replicas = copied_shard
    assert call(primary, "CONSISTENCY", "STRONG", "FLUSHALL") == "OK"
    wait_for(lambda: all(call(node, "DBSIZE") == 0 for node in replicas))
    for node in replicas:
        stop(node, signal.SIGTERM)
    restore(primary, tmp_path)
    start_again(primary)
    wait_for(lambda: call(primary, "EXISTS", "after the copy") == 0, 60)
    assert call(primary, "DBSIZE") > 0
    for node in replicas:
        start_again(node)
    wait_for(lambda: replication(primary)["role"] == "slave", 40, 0.1, "a new primary")
    wait_for(lambda: all(call(node, "DBSIZE") == 0 for node in copied_shard), 30)


def test_voters_replace_a_primary_that_was_restored_from_before_their_group(start, tmp_path):
    primary, *replicas = nodes = cluster(start, 1, 2, config=dict(VOTERS, **{"consistency-voters": 0}))
    fill(nodes)
    copy_without_voter_file(primary, tmp_path)
    for node in reversed(nodes):
        assert call(node, "CONFIG", "SET", "consistency-voters", 3) == call(node, "CONFIG", "REWRITE") == "OK"
    ready(nodes)
    write_after_copy(primary)
    with stopped(replicas[0]), stopped(replicas[1]):
        restore(primary, tmp_path)
        start_again(primary)
    assert_voters_take_over(replicas)


def test_a_copy_of_a_primary_without_its_voter_file_does_not_replace_the_data(start, copied_shard, tmp_path):
    primary, *replicas = copied_shard
    with stopped(primary):
        start_node(start, config={**VOTERS, "dir": tmp_path}, ready="loading")
        assert_voters_take_over(replicas)


def test_a_restored_primary_keeps_its_data_if_all_voter_files_were_deleted(copied_shard, tmp_path):
    primary, *replicas = copied_shard
    for node in replicas:
        stop(node)
        os.unlink(node.file("dump.rdb.voter"))
    restore(primary, tmp_path)
    for node in copied_shard:
        start_again(node)
    ready(copied_shard)
    assert replication(primary)["role"] == "master" and call(primary, "DBSIZE") > 0
    wait_for(lambda: call(primary, "EXISTS", "after the copy") == 0)


def test_a_primary_that_restarts_with_voters_disabled_does_not_wait_for_them(copied_shard):
    primary, first, _ = copied_shard
    stop(first, signal.SIGTERM)
    stop(primary, signal.SIGTERM)
    primary.args += ["--consistency-voters", "0"]
    start_again(primary)
    wait_for(lambda: call(primary, "GET", "after the copy") == b"1")
    assert "without its voter file" not in primary.log()


def test_a_lone_voter_keeps_its_data_while_it_is_promoted_as_its_log_advises(copied_shard, tmp_path):
    primary, survivor, lost = copied_shard
    wait_for(lambda: call(survivor, "DBSIZE") == call(primary, "DBSIZE"))
    stop(lost)
    stop(survivor, signal.SIGTERM)
    restore(primary, tmp_path)
    start_again(primary)
    wait_for(lambda: call(primary, "EXISTS", "after the copy") == 0, 60)
    start_again(survivor)
    survivor.wait_log("CONFIG SET consistency-voters 0 and CLUSTER FAILOVER TAKEOVER", 30)
    assert call(survivor, "CONFIG", "SET", "consistency-voters", 0) == "OK"
    wait_for(lambda: "send it CLUSTER FAILOVER TAKEOVER" in replication(survivor).get("master_link_error", ""))
    order(survivor, "FAILOVER", "TAKEOVER")
    wait_for(lambda: call(survivor, "GET", "after the copy") == b"1")


def test_voters_that_have_missed_the_end_of_their_group_follow_the_restarted_primary(copied_shard):
    primary, *replicas = copied_shard
    for node in replicas:
        stop(node, signal.SIGTERM)
    assert call(primary, "CONFIG", "SET", "consistency-voters", 0) == "OK"  # not saved, so the restart enables voters
    wait_for(lambda: call(primary, "SET", "later", 1) == "OK")
    stop(primary, signal.SIGTERM)
    for node in copied_shard:
        start_again(node)
    ready(copied_shard)
    assert replication(primary)["role"] == "master"
    wait_for(lambda: call(primary, "GET", "later") == b"1")


def test_a_replica_that_does_not_vote_reconnects_to_a_primary_whose_group_is_forming(start):
    primary, replica = nodes = cluster(start, 1, 1, config={"appendonly": "yes"})
    stop(primary, signal.SIGTERM)
    primary.args += ["--consistency-voters", "3"]
    start_again(primary)
    for _ in range(2):
        fill(nodes)
        wait_for(lambda: replication(replica)["master_repl_offset"] == replication(primary)["master_repl_offset"], 30)
        assert call(primary, "CLIENT", "KILL", "TYPE", "replica") == 1
    wait_for(lambda: replication(primary)["connected_slaves"] == "1")
    assert "from older data" not in replica.log()
