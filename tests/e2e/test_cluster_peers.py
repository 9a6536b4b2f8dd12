# SPDX-License-Identifier: BSD-3-Clause
"""Clusters of keel, Redis and Valkey together: each kind takes over from each other, and slots move between them.

redis-server 7.0 plays by default. KEEL_NEWEST_PEERS names a folder with redis8-server and valkey-server for the newest two.
"""
import pytest

from clusters import (KINDS, agreed, ask, at, cli, cluster, cluster_info, fill, id_of, missing, order, primary_of, ranges,
                      start_node, view)
from faults import hurt
from group import replication, together
from keel import keel_only, plain_only, wait_for
from resp import Error
from slot_migrations import fields, run

pytestmark = [keel_only, plain_only]
PEERS = KINDS[1:]
both_ways = pytest.mark.parametrize("kinds", [pair for peer in PEERS for pair in (("keel", peer), (peer, "keel"))],
                                    ids="-".join)


def taken_over(nodes, old, new):
    wait_for(lambda: replication(new)["role"] == "master" and primary_of([new], 100) is new, 40, 0.05, "a new primary")
    wait_for(lambda: replication(old)["role"] == "slave", 40, 0.05, "the old primary as a replica")
    agreed(nodes)


@both_ways
def test_a_replica_of_another_kind_takes_over_and_gives_back(start, kinds):
    """The first shard has a primary of one kind, and a replica of the other; both kinds vote. Each of the two is elected once:
    Redis counts the votes of an election again if the next one begins within two node timeouts."""
    first, second = kinds
    nodes = cluster(start, 3, 1, kinds=[first, second, first, second])
    data = fill(nodes)
    together(nodes[0], nodes[3])
    heal = hurt(nodes[0], "kill")
    wait_for(lambda: primary_of(nodes[1:], 100) is nodes[3], 40, 0.05, "the replica as primary")
    assert missing(nodes[1:], data) == []
    heal()
    taken_over(nodes, nodes[0], nodes[3])
    order(nodes[0], "FAILOVER")
    taken_over(nodes, nodes[3], nodes[0])
    assert missing(nodes, data) == []


def messages_reach_all(nodes):
    clients = [node.client() for node in nodes]
    for c in clients:
        c("SUBSCRIBE", "news")
    for node in nodes:
        with node.client() as c:
            assert not isinstance(c("PUBLISH", "news", "from %d" % node.port), Error)
        for c in clients:
            assert c.read() == [b"message", b"news", b"from %d" % node.port]
    for c in clients:
        c.close()


@pytest.mark.parametrize("peer", PEERS)
def test_slots_and_messages_go_between_kinds(start, peer):
    nodes = cluster(start, 3, 0, kinds=["keel", peer, "keel"])
    data = fill(nodes)
    for source, target in ((nodes[0], nodes[1]), (nodes[1], nodes[0])):
        cli("reshard", at(nodes[2]), "--cluster-from", id_of(source), "--cluster-to", id_of(target), "--cluster-slots", 100,
            "--cluster-yes")
        agreed(nodes)
        assert missing(nodes, data) == []
    assert "[OK] All 16384 slots covered." in cli("check", at(nodes[0]))
    messages_reach_all(nodes)


@pytest.mark.parametrize("newest", ["redis8", "valkey"])  # not both: an extension of one is the address of a client to the other
def test_three_kinds_in_one_cluster(start, newest):
    """redis-cli makes it; each shard has two kinds, and each kind is asked for what it sees."""
    kinds = ["keel", "redis", newest]
    nodes = [start_node(start, kind) for kind in kinds + kinds[1:] + kinds[:1]]
    cli("create", *map(at, nodes[:3]), "--cluster-yes")
    for primary, replica in zip(nodes, nodes[3:]):  # chosen here: a redis 7 can't read the snapshots of the newest servers
        cli("add-node", at(replica), at(primary), "--cluster-slave", "--cluster-master-id", id_of(primary))
        agreed(nodes[:3])
    agreed(nodes)
    data = fill(nodes)
    for first, _ in ranges(3):
        old = primary_of(nodes, first)
        new = next(node for node in nodes if view(node)[id_of(node)].primary == id_of(old))
        order(new, "FAILOVER")
        wait_for(lambda: primary_of(nodes, first) is new, 40, 0.05, "the replica as primary")
        agreed(nodes)
    assert missing(nodes, data) == []


def zones_seen_by(observer, node):
    """The node's zone in CLUSTER SLOTS and in CLUSTER SHARDS."""
    name = id_of(node)
    in_slots = [fields(place[3]) for one in ask(observer, "SLOTS") for place in one[2:] if place[2].decode() == name]
    members = [fields(member) for shard in ask(observer, "SHARDS") for member in fields(shard)["nodes"]]
    return [one.get("availability-zone") for one in in_slots + [one for one in members if one["id"] == name]]


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_nodes_exchange_their_availability_zones(start, kind):
    first, second = nodes = cluster(start, 2, kinds=["keel", kind], config={"availability-zone": "eu-1a"})
    for zone in ("eu-1a", "eu_2.b", None):
        for node in nodes:
            assert run(node, "CONFIG", "SET", "availability-zone", zone or "") == "OK"
        wait_for(lambda: all(zones_seen_by(one, other) == [zone] * 2 for one in nodes for other in nodes), 20)
    # A zone with a separator would make Valkey's nodes.conf unreadable.
    run(first, "CONFIG", "SET", "availability-zone", "rack 2,b", "cluster-announce-hostname", "first.test")
    wait_for(lambda: "first.test" in view(second)[id_of(first)].address, 20)
    wait_for(lambda: zones_seen_by(second, first) == ["rack 2,b" if kind == "keel" else None] * 2, 20)
    order(first, "SAVECONFIG")
    assert "zone" not in first.text("nodes.conf")


@pytest.mark.newest_peers
def test_redis_is_sent_no_availability_zone(start):
    ours, theirs = cluster(start, 2, kinds=["keel", "redis8"])
    run(ours, "CONFIG", "SET", "availability-zone", "eu-1a", "cluster-announce-hostname", "ours.test")
    wait_for(lambda: "ours.test" in view(theirs)[id_of(ours)].address, 20)
    assert "unknown extension" not in theirs.log()


def test_cluster_shards_has_the_shard_id_except_for_go_redis(start):
    node, = cluster(start, 1, config={"availability-zone": "eu-1a"})
    with node.client(resp=3) as c:
        shard, = c("CLUSTER", "SHARDS")
        assert shard.pop(b"id") == c("CLUSTER", "MYSHARDID") and shard[b"nodes"][0].pop(b"availability-zone") == b"eu-1a"
        c("CLIENT", "SETINFO", "LIB-NAME", "go-redis(,go1.22.0)")
        assert c("CLUSTER", "SHARDS") == [shard]


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_cluster_info_counts_pubsub_bytes(start, kind):
    def count(node, direction):
        return int(cluster_info(node)["cluster_stats_pubsub_bytes_" + direction])
    nodes = cluster(start, 1, 1, kinds=["keel", kind])
    assert [count(node, direction) for node in nodes for direction in ("sent", "received")] == [0] * 4
    wait_for(lambda: all(len(ask(node, "SHARDS")) == 1 for node in nodes), 20)
    for sender, receiver in (nodes, nodes[::-1]):
        for command in ("PUBLISH", "SPUBLISH"):
            before = count(sender, "sent")
            with sender.client() as c:
                assert c.pipeline([["READONLY"], [command, "channel", "x" * 5000]]) == ["OK", 0]
            assert 5000 < count(sender, "sent") - before < 10_000
            wait_for(lambda: count(receiver, "received") == count(sender, "sent"), 20)
