# SPDX-License-Identifier: BSD-3-Clause
"""Which replicas are candidates, and how primaries vote."""
import pathlib
import signal
import socket

import pytest

import bus
from clusters import (agreed, cluster, cluster_info, fill, form, id_of, join, missing, order, primary_of, start_again, start_node,
                      stop, view)
from group import replication, together
from keel import keel_only, plain_only, wait_for

pytestmark = plain_only
NEVER_MS = 600_000  # a node timeout that no test reaches


def takes_over(replica):
    wait_for(lambda: primary_of([replica], 100) is replica, 60, 0.05, "the replica as primary")


def test_a_replica_that_restarts_while_its_primary_is_dead_takes_over_with_validity_factor_0(start):
    primary, *rest = nodes = cluster(start, 3, 1, config={"appendonly": "yes", "cluster-replica-validity-factor": 0})
    data = fill(nodes)
    together(primary, nodes[3])
    stop(nodes[3], signal.SIGTERM)
    stop(primary)
    takes_over(start_again(nodes[3]))
    assert missing(rest, data) == []


def test_a_replica_takes_over_when_its_new_primary_dies_before_the_resync(start):
    old, *others, new, sibling = nodes = [start_node(start) for _ in range(5)]
    form(nodes[:3], [new])
    order(sibling, "MEET", "127.0.0.1", old.port)
    wait_for(lambda: all(len(view(node)) == 5 for node in nodes) and id_of(old) in view(sibling), 30)
    order(sibling, "REPLICATE", id_of(old))
    agreed(nodes)
    data = fill(nodes)
    together(old, new, sibling)
    with sibling.client() as c:
        assert c("CONFIG", "SET", "masterauth", "no-resync-succeeds") == "OK"
    order(new, "FAILOVER")
    wait_for(lambda: all(view(node)[id_of(sibling)].primary == id_of(new) for node in nodes), 30)
    stop(old)
    stop(new)
    takes_over(sibling)
    assert missing([sibling, *others], data) == []


@keel_only
def test_a_primary_votes_again_for_a_candidate_that_lost_a_split_vote(start):
    """When many primaries fail at once, their replicas need several epochs."""
    node = start_node(start, config={"cluster-node-timeout": NEVER_MS})
    stop(node)
    with bus.MockNode("c", primary="a" * 40) as first, bus.MockNode("d", primary="b" * 40) as second:
        lines = ["%s :0@0 myself,master - 0 0 0 connected 2-16383" % ("e" * 40)]
        for slot, replica in enumerate([first, second]):
            lines.append("%s :0@0 master,fail,noaddr - 0 0 0 disconnected %d" % (replica.primary, slot))
            lines.append("{0.id} 127.0.0.1:{0.bus_port}@{0.bus_port} slave {0.primary} 0 0 0 connected".format(replica))
        pathlib.Path(node.file("nodes.conf")).write_text("\n".join(lines) + "\n")
        start_again(node)
        links = {replica: replica.accept() for replica in (first, second)}
        for link in links.values():
            assert bus.receive(link).kind == bus.PING
        for epoch, candidate in enumerate([first, second, first, second], 1):
            with socket.create_connection(("127.0.0.1", node.port + 10000)) as request:
                candidate.send(request, bus.VOTE_REQUEST, epoch)
                message = bus.receive(links[candidate])
            assert message == (bus.VOTE, epoch)


@keel_only
def test_a_replica_outside_the_voter_group_does_not_take_over(start):
    primary, *voters, outsider = shard = [start_node(start, config={"consistency-voters": count}) for count in (3, 3, 3, 0)]
    others = form([primary, start_node(start), start_node(start)])[1:]
    join(shard + others)
    for replica in shard[1:]:
        order(replica, "REPLICATE", id_of(primary))
    agreed(shard + others)
    wait_for(lambda: "nofailover" in view(others[0])[id_of(outsider)].flags, 30)
    for node in (*voters, primary):
        stop(node)
    wait_for(lambda: "consistency-voters 0" in cluster_info(outsider).get("cluster_no_failover_reason", ""), 30)
    assert replication(outsider)["role"] == "slave"
    order(outsider, "FAILOVER", "FORCE")
    takes_over(outsider)
    wait_for(lambda: "nofailover" not in view(others[0])[id_of(outsider)].flags, 30)


@keel_only
def test_a_replica_is_a_candidate_again_when_its_primary_disables_voters(start):
    primary, *_, outsider = shard = [start_node(start, config={"consistency-voters": count}) for count in (3, 3, 3, 0)]
    form([primary], shard[1:])
    wait_for(lambda: "nofailover" in view(primary)[id_of(outsider)].flags, 30)
    with primary.client() as c:
        assert c("CONFIG", "SET", "consistency-voters", 0) == "OK"
    wait_for(lambda: "nofailover" not in view(primary)[id_of(outsider)].flags, 30)


# ---- A primary that restarts without data

@keel_only
def test_the_replica_of_an_empty_primary_does_not_wait_for_the_node_timeout(start):
    """Two of the three primaries lose their data, so their own votes are needed."""
    nodes = cluster(start, 3, 2, config={"cluster-node-timeout": NEVER_MS, "cluster-ping-interval": 100})
    data = fill(nodes)
    for primary, replica in zip(nodes, nodes[3:]):
        together(primary, replica)
    for step in (stop, start_again):
        for primary in nodes[:2]:
            step(primary)
    wait_for(lambda: [replication(node)["role"] for node in nodes[:2]] == ["slave"] * 2, 60, 0.05, "demoted primaries")
    agreed(nodes)
    assert missing(nodes, data) == []


@keel_only
def test_a_restarted_replica_with_data_replaces_an_empty_primary(start):
    config = {"cluster-node-timeout": NEVER_MS, "cluster-ping-interval": 100}
    primary, replica = nodes = form([start_node(start, config=config)], [start_node(start, config=dict(config, appendonly="yes"))])
    data = fill(nodes)
    together(primary, replica)
    stop(primary)
    stop(replica, signal.SIGTERM)
    start_again(replica)
    start_again(primary)
    takes_over(replica)
    agreed(nodes)
    assert missing(nodes, data) == []


@pytest.mark.parametrize("replica_is", ["dead", "no-failover"])
def test_an_empty_primary_serves_again_if_no_replica_can_take_over(start, replica_is):
    config = {"cluster-node-timeout": NEVER_MS, "cluster-replica-no-failover": "yes" if replica_is == "no-failover" else "no"}
    primary, replica = nodes = cluster(start, 1, 1, config=config)
    fill(nodes)
    together(primary, replica)
    if replica_is == "dead":
        stop(replica)
    stop(primary)
    start_again(primary)
    wait_for(lambda: cluster_info(primary)["cluster_state"] == "ok", 30, 0.05, "a primary that serves")
