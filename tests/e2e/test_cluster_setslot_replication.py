# SPDX-License-Identifier: BSD-3-Clause
"""A replicated CLUSTER SETSLOT that a replica cannot apply does not cause a full resynchronization."""
import signal

from clusters import cluster, id_of, order, start_again, start_node, stop, view
from group import linked, replica_of, syncs, together
from keel import keel_only, plain_only, wait_for

pytestmark = [keel_only, plain_only]


def test_a_replica_outside_the_cluster(start):
    source, target = cluster(start, 2)
    replica = replica_of(start, source)
    linked(replica)
    order(source, "SETSLOT", 0, "MIGRATING", id_of(target), "TIMEOUT", 0)
    together(source, replica)
    assert syncs(source)[0] == 1


def test_a_partial_resync_delivers_a_migration_to_a_node_that_has_left(start):
    source, _, replica = cluster(start, 1, 2, config={"appendonly": "yes"})
    with source.client() as c:
        assert c("SET", "key", 1) == "OK"
    together(source, replica)
    stop(replica, signal.SIGTERM)
    target = start_node(start)
    order(source, "MEET", "127.0.0.1", target.port)
    wait_for(lambda: id_of(target) in view(source), 30)
    order(source, "SETSLOT", 0, "MIGRATING", id_of(target), "TIMEOUT", 0)
    order(source, "SETSLOT", 0, "STABLE", "TIMEOUT", 0)
    order(source, "FORGET", id_of(target))
    stop(target)
    full_syncs = syncs(source)[0]
    start_again(replica)
    together(source, replica)
    assert syncs(source)[0] == full_syncs
