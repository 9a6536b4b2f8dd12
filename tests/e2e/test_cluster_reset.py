# SPDX-License-Identifier: BSD-3-Clause
"""Removing a replica from a cluster empties that node and no other."""
import signal

from clusters import agreed, at, cli, cluster, fill, id_of, missing
from group import replication, restarted, together
from keel import keel_only, plain_only, wait_for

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
        assert c.pipeline([["SET", "later", 1], ["WAIT", 1, 10000]]) == ["OK", 1]
