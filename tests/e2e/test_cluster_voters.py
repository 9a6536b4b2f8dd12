# SPDX-License-Identifier: BSD-3-Clause
"""The primary of a shard in the cluster and the primary of its voters are the same node."""
import signal

from clusters import Router, agreed, cluster, fill, missing, start_again, stop
from group import replication
from keel import keel_only, plain_only, wait_for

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
