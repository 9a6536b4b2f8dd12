# SPDX-License-Identifier: BSD-3-Clause
"""Removing a replica from a cluster empties that node and no other."""
import pathlib
import signal
import subprocess

import pytest

from clusters import agreed, ask, at, cli, cluster, fill, id_of, know_each_other, missing, order, start_node, view
from group import replication, restarted, together
from keel import keel_only, plain_only, wait_for
from tracing import needs_strace, wait_until_traced

pytestmark = [keel_only, plain_only]


def test_del_node_of_a_voter_keeps_the_data_of_the_shard(start):
    primary, kept, removed = nodes = cluster(start, 1, 2, config={"consistency-voters": 3})
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 20)
    data = fill(nodes)
    together(*nodes)
    cli("del-node", at(primary), id_of(removed))
    for _ in range(2):
        wait_for(lambda: replication(removed)["role"] == "master", 20)
        assert replication(primary)["role"] == "master"
        assert removed.info("keyspace") == {}
        restarted(removed, signal.SIGKILL)
    agreed([primary, kept])
    assert missing([primary, kept], data) == []
    with primary.client() as c:
        assert c.pipeline([["SET", "later", 1], ["WAIT", 1, 25000]]) == ["OK", 1]


def test_removed_voters_leave_the_list(start):
    """As absent voters they would be a majority, and the shard would refuse writes."""
    primary, *replicas = nodes = cluster(start, 1, 2, config={"consistency-voters": 3})
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 20)
    for replica in replicas:
        cli("del-node", at(primary), id_of(replica))
    wait_for(lambda: int(replication(primary)["consistency_voters"]) == 1, 20)
    wait_for(lambda: replication(primary)["consistency_state"] == "degraded", 20)
    with primary.client() as c:
        assert c.pipeline([["SET", "later", 1], ["WAIT", 1, 1]]) == ["OK", 0]


def test_a_reset_replica_restarts_from_its_aof(start):
    _, replica = nodes = cluster(start, 1, 1, config={"appendonly": "yes"})
    fill(nodes)
    together(*nodes)
    order(replica, "RESET")
    assert restarted(replica).info("keyspace") == {}
    aof = b"".join(file.read_bytes() for file in pathlib.Path(replica.dir).glob("appendonlydir/*.incr.aof"))
    assert b"FLUSHALL" in aof and b"RESET" not in aof


@pytest.mark.parametrize("command", ["RESET", "REPLICATE NO ONE"])
def test_a_snapshot_that_has_arrived_is_not_loaded_after_the_replica_has_left(start, command, tmp_path):
    """strace delays the fsync of the received file, which precedes the loading."""
    strace, trace = needs_strace(), tmp_path / "trace"
    (primary,), replica = cluster(start, 1), start_node(start)
    fill([primary])
    order(primary, "MEET", "127.0.0.1", replica.port)
    know_each_other([primary, replica])
    received = pathlib.Path(replica.file("temp-sync-%d.rdb" % replica.pid))
    tracer = subprocess.Popen([strace, "-f", "-P", received, "-e", "trace=/sync$", "-e", "inject=/sync$:delay_enter=600s",
                               "-o", trace, "-p", str(replica.pid)], stderr=subprocess.DEVNULL)
    try:
        wait_until_traced(replica)
        order(replica, "REPLICATE", id_of(primary))
        wait_for(lambda: "sync(" in trace.read_text())
        order(replica, *command.split())
    finally:
        tracer.kill()
        tracer.wait()
    wait_for(lambda: not received.exists() and replication(replica)["role"] == "master")
    assert replica.info("keyspace") == {}


def test_a_node_that_leaves_its_shard_takes_a_new_shard_id(start):
    """Otherwise it would be mistaken for the successor of its former primary, once it has slots."""
    primary, replica = cluster(start, 1, 1)
    shard = ask(primary, "MYSHARDID")
    order(primary, "FORGET", id_of(replica))
    wait_for(lambda: id_of(primary) not in view(replica), 20)
    assert ask(restarted(replica), "MYSHARDID") != shard
    order(primary, "RESET", "SOFT")
    assert ask(primary, "MYSHARDID") != shard
