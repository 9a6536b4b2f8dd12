# SPDX-License-Identifier: BSD-3-Clause
"""While CLUSTER FAILOVER pauses a primary, its replication offset is the one that it announced."""
import os
import signal
import time

import pytest

from clusters import cluster, id_of, key_in, order, ranges
from group import position
from keel import keel_only, plain_only, wait_for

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
