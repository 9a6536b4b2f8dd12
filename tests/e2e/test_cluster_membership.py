# SPDX-License-Identifier: BSD-3-Clause
"""Nodes join, leave their shard and lose their nodes.conf."""
import contextlib
import pathlib
import resource
import signal

import pytest

import bus
from clusters import (SLOTS, agreed, ask, cluster, fill, id_of, know_each_other, missing, order, start_again, start_node,
                      stop, view)
from group import replication, together
from keel import keel_only, plain_only, wait_for

pytestmark = [keel_only, plain_only]


def test_each_connection_carries_one_meet(start):
    """A second MEET on a connection can crash Valkey 8.0. The mock replies but never connects back."""
    node = start_node(start, config={"cluster-node-timeout": 60000, "cluster-ping-interval": 100})
    with bus.MockNode("a") as peer:
        order(node, "MEET", "127.0.0.1", peer.bus_port, peer.bus_port)
        for _ in range(2):
            link = peer.accept()
            assert bus.receive(link).kind == bus.MEET
            peer.send(link, bus.PONG)
            while message := bus.receive(link):
                assert message.kind != bus.MEET
                with contextlib.suppress(ConnectionError):
                    peer.send(link, bus.PONG)


@pytest.mark.parametrize("sender", ["new node", "member"])
def test_a_node_joins_although_the_member_crashes_before_it_saves_the_handshake(start, sender):
    (member,), new = cluster(start, 1), start_node(start)
    resource.prlimit(member.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    first, second = (member, new) if sender == "member" else (new, member)
    order(first, "MEET", "127.0.0.1", second.port)
    know_each_other([member, new])
    stop(member)
    assert id_of(new) not in pathlib.Path(member.file("nodes.conf")).read_text()
    know_each_other([start_again(member), new], 15)


def test_meet_adds_a_node_again_that_still_replies_after_its_reset(start):
    first, second = nodes = cluster(start, 2)
    order(second, "RESET", "SOFT")
    wait_for(lambda: ask(first, "MEET", "127.0.0.1", second.port) == "OK" and len(view(second)) > 1, 10, 0.1)
    know_each_other(nodes)


def test_an_empty_nodes_conf_next_to_data_stops_the_start_and_says_how_to_recover(start):
    node, other = nodes = cluster(start, 2, config={"appendonly": "yes", "appendfsync": "always"})
    data = fill(nodes)
    old_id = id_of(node)
    stop(node)
    file = pathlib.Path(node.file("nodes.conf"))
    file.write_text("")
    for _ in range(2):
        node.start(ready=False)
        assert node.wait_exit() == 1
        assert "the output of CLUSTER NODES from another node" in node.log() + node.stderr()
        assert file.read_text() == ""
    lines = ask(other, "NODES").decode().replace("myself,", "").splitlines(keepends=True)
    file.write_text("".join(line.replace(" master", " myself,master") if line.startswith(old_id) else line for line in lines))
    assert id_of(start_again(node)) == old_id
    agreed(nodes)
    assert missing(nodes, data) == []


def test_an_empty_nodes_conf_without_data_starts_a_new_node(start):
    node = start_node(start)
    old_id = id_of(node)
    stop(node)
    file = pathlib.Path(node.file("nodes.conf"))
    file.write_text("")
    new_id = id_of(start_again(node))
    assert new_id != old_id
    wait_for(lambda: new_id in file.read_text(), 30)


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_replicate_no_one_makes_an_empty_primary_in_a_new_shard(start, kind):
    primary, replica = nodes = cluster(start, 1, 1, kinds=["keel", kind], config={"appendonly": "yes"})
    data = fill(nodes)
    together(primary, replica)
    assert "wrong number of arguments" in ask(replica, "REPLICATE", "NO", "TWO")
    order(primary, "REPLICATE", "NO", "ONE")
    order(replica, "REPLICATE", "NO", "ONE")
    wait_for(lambda: "master" in view(primary)[id_of(replica)].flags and len(ask(primary, "SHARDS")) == 2, 30)
    assert replication(replica)["role"] == "master" and replica.info("keyspace") == {}
    if kind == "keel":
        stop(replica, signal.SIGTERM)
        assert start_again(replica).info("keyspace") == {}
    agreed(nodes)
    assert view(replica)[id_of(primary)].slots == ("0-%d" % (SLOTS - 1),)
    assert missing(nodes, data) == []
    order(replica, "REPLICATE", id_of(primary))
    together(primary, replica)


def test_a_soft_reset_takes_a_replica_out_of_its_shard(start):
    primary, replica = cluster(start, 1, 1)
    order(replica, "RESET", "SOFT")
    assert ask(replica, "MYSHARDID") != ask(primary, "MYSHARDID")
