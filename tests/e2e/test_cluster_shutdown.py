# SPDX-License-Identifier: BSD-3-Clause
"""SHUTDOWN FAILOVER: a replica replaces a primary that shuts down, without waiting for the node timeout."""
import pathlib
import signal

import pytest

from clusters import agreed, ask, cluster, fill, id_of, missing, primary_of, start_again, stop
from group import replication, syncs, together
from keel import keel_only, plain_only, wait_for
from resp import Error

pytestmark = [keel_only, plain_only]
CONFIG = {"cluster-node-timeout": 600_000, "cluster-ping-interval": 100}


def shut_down_with_failover(primary):
    primary.expect_exit = True
    with primary.client() as c:
        c.send("SHUTDOWN", "FAILOVER")
        assert primary.wait_exit() == 0


@pytest.mark.parametrize("kinds", [("keel", "keel"), ("keel", "valkey"), ("valkey", "keel")], ids="-".join)
def test_the_replica_takes_over(start, kinds):
    primary, *rest = nodes = cluster(start, 3, 1, kinds=[kinds[0], "keel", "keel", kinds[1]], config=CONFIG)
    data = fill(nodes)
    together(primary, nodes[3])
    shut_down_with_failover(primary)
    wait_for(lambda: primary_of(rest, 100) is nodes[3], 30, 0.05, "the replica as primary")
    assert missing(rest, data) == []


def test_sigterm_hands_over_to_one_of_two_replicas(start):
    config = dict(CONFIG, **{"shutdown-on-sigterm": "failover", "appendonly": "yes", "consistency-voters": 3})
    primary, *rest = nodes = cluster(start, 3, 6, config=config)
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 30)
    data = fill(nodes)
    stop(primary, signal.SIGTERM)
    new = wait_for(lambda: primary_of(rest, 100), 30, 0.05, "a replica as primary")
    assert missing(rest, data) == []
    start_again(primary)
    agreed(nodes)
    assert primary_of(nodes, 100) is new and syncs(new)[0] == 0
    assert not any(b"REPLICAID" in file.read_bytes() for file in pathlib.Path(new.dir).glob("appendonlydir/*.aof"))


def test_a_redis_replica_is_not_sent_the_command(start):
    primary, replica = cluster(start, 1, 1, kinds=["keel", "redis"], config={"cluster-node-timeout": 600_000})
    shut_down_with_failover(primary)
    assert "does not support it" in primary.log()
    assert replica.info("errorstats") == {}


def test_only_the_primary_may_name_a_replica(start):
    _, replica = cluster(start, 1, 1)
    assert ask(replica, "FAILOVER", "FORCE", "REPLICAID", id_of(replica)) == Error("ERR syntax error")
