# SPDX-License-Identifier: BSD-3-Clause
"""While CLUSTER FAILOVER pauses a primary, its replication offset is the one that it announced."""
import contextlib
import os
import signal
import time

import pytest

from clusters import cluster, cluster_info, form, id_of, key_in, order, ranges, start_node
from group import position, replication, together
from keel import keel_only, plain_only, wait_for
from proxy import Proxy

pytestmark = [keel_only, plain_only]
KEY = key_in(ranges(2)[0])


@pytest.fixture
def nodes(start):
    """A primary, its replica, and the id of a stopped primary. The election cannot finish without its vote."""
    primary, other, replica = cluster(start, 2, 1, config={
        "cluster-node-timeout": 60000, "cluster-ping-interval": 100, "cluster-manual-failover-timeout": 60000,
        "shutdown-timeout": 0})
    wait_for(lambda: "state=online" in primary.info("replication")["slave0"])
    other_id = id_of(other)
    os.kill(other.pid, signal.SIGSTOP)
    return primary, replica, other_id


def announced_offset(replica):
    return replica.wait_log(r"at offset (\d+)", 20).group(1)


def test_the_announced_offset_includes_writes_of_the_same_iteration(nodes):
    primary, replica, _ = nodes
    with primary.client() as c:
        assert c("PING") == "PONG"
        os.kill(primary.pid, signal.SIGSTOP)
        c.send("SET", KEY, "acknowledged")
        order(replica, "FAILOVER")
        time.sleep(0.2)
        os.kill(primary.pid, signal.SIGCONT)
        assert announced_offset(replica) == position(primary)[1]


@pytest.mark.parametrize("command", ["WAIT 2 100", "CLUSTER SETSLOT 0 MIGRATING {other}"])
def test_nothing_enters_the_stream_while_paused(nodes, command):
    primary, replica, other_id = nodes
    order(replica, "FAILOVER")
    offset = announced_offset(replica)
    with primary.client() as c:
        c.send(*command.format(other=other_id).split())
        c.drain(0.3)
        assert position(primary)[1] == offset


def test_the_primary_stays_paused_when_the_bus_link_breaks(nodes):
    primary, replica, _ = nodes
    order(replica, "FAILOVER")
    announced_offset(replica)
    replica.kill(signal.SIGKILL)
    wait_for(lambda: primary.info("replication")["connected_slaves"] == "0")
    time.sleep(0.5)
    assert primary.info("clients")["paused_reason"] == "failover_in_progress"


@contextlib.contextmanager
def slowly_replicated(start, replica_kind, timeout_ms):
    config = {"cluster-node-timeout": 60000, "cluster-ping-interval": 100, "cluster-manual-failover-timeout": timeout_ms}
    primary = start_node(start, config=config)
    replica = start_node(start, replica_kind, config if replica_kind == "keel" else {"cluster-node-timeout": 60000})
    with contextlib.closing(Proxy(primary.port)) as link:
        with primary.client() as c:
            assert c("CONFIG", "SET", "cluster-announce-port", link.port) == "OK"
        form([primary], [replica])
        together(primary, replica)
        yield primary, replica, link


@pytest.mark.parametrize("replica_kind", ["keel", "redis"])
def test_no_acknowledged_write_is_lost_over_a_slow_link(start, replica_kind):
    with slowly_replicated(start, replica_kind, 60000) as (primary, replica, link), primary.client() as c:
        assert c("PING") == "PONG"
        link.flowing.clear()
        os.kill(primary.pid, signal.SIGSTOP)
        c.send("SET", KEY, "acknowledged")
        order(replica, "FAILOVER")
        time.sleep(0.2)
        os.kill(primary.pid, signal.SIGCONT)
        time.sleep(0.5)  # for a failover that does not wait for the write
        link.flowing.set()
        wait_for(lambda: replication(replica)["role"] == "master", 30)
        is_acknowledged = c.read() == "OK"
        with replica.client() as new:
            assert new("DBSIZE") == is_acknowledged


def test_a_failover_that_times_out_says_why(start):
    with slowly_replicated(start, "keel", 1000) as (primary, replica, link), primary.client() as c:
        link.flowing.clear()
        assert c("SET", KEY, 1) == "OK"
        order(replica, "FAILOVER")
        reason = wait_for(lambda: cluster_info(replica).get("cluster_manual_failover_error"), 30)
        assert "reached offset" in reason or "did not confirm" in reason
        assert c("SET", KEY, 2) == "OK"
