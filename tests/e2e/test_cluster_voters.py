# SPDX-License-Identifier: BSD-3-Clause
"""The primary of a shard in the cluster and the primary of its voters are the same node."""
import os
import shutil
import signal
import time

import pytest

from clusters import Router, agreed, cluster, fill, id_of, missing, order, start_again, start_node, stop, view
from group import replication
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


def outdated_copy(nodes, directory):
    """Copies the primary's files except the voter file, and then makes one more write."""
    primary = nodes[0]
    fill(nodes)
    with stopped(primary):
        shutil.copy(primary.file("nodes.conf"), directory)
        shutil.copytree(primary.file("appendonlydir"), directory / "appendonlydir")
    with primary.client() as c:
        assert c("CONSISTENCY", "STRONG", "SET", "after the copy", 1) == "OK"


def assert_has_newest_write(nodes):
    wait_for(lambda: any(replication(node)["role"] == "master" for node in nodes), 60, 0.1, "a new primary")
    with Router(nodes) as router:
        assert router("CONSISTENCY", "STRONG", "GET", "after the copy") == b"1"


def test_voters_replace_a_primary_that_was_restored_without_its_voter_file(start, tmp_path):
    primary, *replicas = nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    outdated_copy(nodes, tmp_path)
    with stopped(replicas[0]), stopped(replicas[1]):
        stop(primary)
        shutil.rmtree(primary.file("appendonlydir"))
        shutil.copytree(tmp_path / "appendonlydir", primary.file("appendonlydir"))
        os.unlink(primary.file("dump.rdb.voter"))
        start_again(primary)
    assert_has_newest_write(replicas)
    ready(nodes)
    assert call(primary, "DBSIZE") == call(replicas[0], "DBSIZE")


def test_a_copy_of_a_primary_without_its_voter_file_does_not_replace_the_data(start, tmp_path):
    primary, *replicas = nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    outdated_copy(nodes, tmp_path)
    with stopped(primary):
        start_node(start, config={**VOTERS, "dir": tmp_path}, ready="loading")
        assert_has_newest_write(replicas)


def test_a_restored_primary_keeps_its_data_if_all_voter_files_were_deleted(start, tmp_path):
    primary, *replicas = nodes = cluster(start, 1, 2, config=VOTERS)
    ready(nodes)
    outdated_copy(nodes, tmp_path)
    for node in (*replicas, primary):
        stop(node)
        os.unlink(node.file("dump.rdb.voter"))
    shutil.rmtree(primary.file("appendonlydir"))
    shutil.copytree(tmp_path / "appendonlydir", primary.file("appendonlydir"))
    for node in nodes:
        start_again(node)
    ready(nodes)
    assert replication(primary)["role"] == "master" and call(primary, "DBSIZE") > 0
    wait_for(lambda: call(primary, "EXISTS", "after the copy") == 0)
