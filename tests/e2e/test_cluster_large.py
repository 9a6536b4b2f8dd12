# SPDX-License-Identifier: BSD-3-Clause
"""Clusters of more than 16 nodes, in which nodes of different shards take turns to ping (cluster/heartbeats.h)."""
import time

import pytest

from clusters import agreed, cluster, cluster_info, fill, id_of, missing, primary_of
from group import together
from keel import keel_only, plain_only, stopped, wait_for

pytestmark = [keel_only, plain_only]
SHARDS = 9
TIMEOUT_S = 4
CONFIG = {"cluster-node-timeout": TIMEOUT_S * 1000}


@pytest.mark.parametrize("kinds", [["keel"], ["keel", "redis"]], ids="-".join)
def test_only_a_frozen_primary_is_replaced(start, kinds):
    nodes = cluster(start, SHARDS, SHARDS, kinds=kinds, config=CONFIG)
    frozen, replica, others = nodes[0], nodes[SHARDS], nodes[1:]
    data = fill(nodes)
    together(frozen, replica)
    time.sleep(2 * TIMEOUT_S)
    assert not [node.port for node in nodes if "as PFAIL" in node.log()]
    frozen_id = id_of(frozen)
    with stopped(frozen):
        wait_for(lambda: primary_of([replica], 0), 60, what="a failover")
        agreed(others, failed=[frozen_id])
        assert missing(others, data) == []
    agreed(nodes)


def test_heartbeats_are_few_and_small(start):
    node = cluster(start, SHARDS, SHARDS, config=CONFIG)[-1]

    def counters():
        info = cluster_info(node)
        return time.monotonic(), int(info["cluster_stats_messages_sent"]), int(info["cluster_stats_bytes_sent"])
    time.sleep(TIMEOUT_S)
    before = counters()
    time.sleep(2 * TIMEOUT_S)
    seconds, messages, sent_bytes = (after - first for first, after in zip(before, counters()))
    # If both nodes of a pair pinged every T/4, each would send 8 messages to the other per T.
    assert 1 < messages / (2 * SHARDS - 1) / (seconds / TIMEOUT_S) < 4
    assert sent_bytes / messages < 1000
