# SPDX-License-Identifier: BSD-3-Clause
"""Replicas of a cluster take over: from primaries that fail, and because an operator wants it. No confirmed write is lost.

KEEL_ROUNDS=10 is the long form: each fault again and again.
"""
import os
import random
import signal
import threading
import time

import pytest

from clusters import (TIMEOUT_MS, Router, address_of, agreed, ask, at, cli, cluster, cluster_info, fill, form, id_of, join,
                      key_in, missing, order, primary_of, ranges, slot_of, start_node, view)
from faults import hurt
from group import replication, syncs, together
from keel import PATIENCE, keel_only, wait_for
from network import Network
from resp import Error
from surroundings import Hosts

ROUNDS = int(os.environ.get("KEEL_ROUNDS", "1"))


class Load:
    """Clients that write to all slots, each key once, and keep what was acknowledged, and what WAIT confirmed."""

    def __init__(self, nodes, clients=2, confirm=True):
        self.nodes = nodes
        self.acknowledged = {}
        self.confirmed = {}
        self.confirm = confirm
        self.longest_ms = 0
        self.failures = []
        self._stop = False
        self._threads = [threading.Thread(target=self._run, args=(i,), daemon=True) for i in range(clients)]
        for thread in self._threads:
            thread.start()

    def _run(self, client):
        try:
            self._write(client)
        except Exception as e:  # seen by stop()
            self.failures.append(e)

    def _write(self, client):
        number = 0
        with Router(self.nodes, timeout=1 * PATIENCE) as c:
            while not self._stop:
                number += 1
                name, value = "w:%d:%d" % (client, number), b"%d" % number
                begun = time.monotonic()
                assert c("SET", name, value) == "OK"
                self.longest_ms = max(self.longest_ms, int((time.monotonic() - begun) * 1000))
                self.acknowledged[name] = value
                if self.confirm and c.confirmed():
                    self.confirmed[name] = value

    def more(self, count=200):
        before = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) >= before + count or self.failures, 60, 0.01, "%d more writes" % count)

    def stop(self):
        self._stop = True
        for thread in self._threads:
            thread.join(60 * PATIENCE)
        assert self.failures == []


@pytest.fixture
def six(start):
    return cluster(start, 3, 3)


def new_owner(nodes, old, slot):
    """The node that takes over, and after how many milliseconds."""
    begun = time.monotonic()
    others = [node for node in nodes if node is not old]
    new = wait_for(lambda: primary_of(others, slot), 60, 0.02, "a new owner of slot %d" % slot)
    took = int((time.monotonic() - begun) * 1000)
    print("a new owner after %d ms, with a node timeout of %d ms" % (took, TIMEOUT_MS))
    return new


def primaries_are_replaced(nodes, faults):
    load = Load(nodes)
    slots = [100, 6000, 12000]
    try:
        for turn in range(ROUNDS * len(faults)):
            load.more()
            fault, slot = faults[turn % len(faults)], slots[turn % 3]
            old = primary_of(nodes, slot)
            confirmed = dict(load.confirmed)
            heal = hurt(old, fault)
            new_owner(nodes, old, slot)
            load.more()
            assert missing([node for node in nodes if node is not old], confirmed) == [], "after %s in round %d" % (fault, turn)
            heal()
            wait_for(lambda: replication(old)["role"] == "slave", 30, 0.05, "the old primary as a replica")
            agreed(nodes)
    finally:
        load.stop()
    assert missing(nodes, load.confirmed) == []


def test_primaries_that_fail_are_replaced(six):
    primaries_are_replaced(six, ["kill", "stop"])


def test_a_primary_that_is_cut_off_is_replaced(start):
    network = Network()
    try:
        nodes = cluster(start, 3, 3, cables=[network.cable() for _ in range(6)])
        primaries_are_replaced(nodes, ["cut"])
    finally:
        network.end()


def test_a_planned_failover_loses_no_write(six):
    load = Load(six, confirm=False)
    try:
        for slot in [100, 6000, 12000] * ROUNDS:
            load.more()
            old = primary_of(six, slot)
            new = next(node for node in six if view(node)[id_of(node)].primary == id_of(old))
            snapshots = syncs(new)[0]
            order(new, "FAILOVER")
            wait_for(lambda: primary_of(six, slot) is new, 20, 0.01, "the replica as primary")
            load.more()
            agreed(six)
            assert syncs(new)[0] == snapshots, "the old primary needs no snapshot"
    finally:
        load.stop()
    print("the longest write took %d ms" % load.longest_ms)
    assert missing(six, load.acknowledged) == []


@pytest.mark.parametrize("how", ["FORCE", "TAKEOVER"])
def test_a_failover_without_the_primary(start, how):
    """FORCE needs the votes of the other primaries, TAKEOVER needs nothing."""
    nodes = cluster(start, 3, 1)
    data = fill(nodes)
    together(nodes[0], nodes[3])
    os.kill(nodes[0].pid, signal.SIGSTOP)
    if how == "TAKEOVER":
        os.kill(nodes[1].pid, signal.SIGSTOP), os.kill(nodes[2].pid, signal.SIGSTOP)
    order(nodes[3], "FAILOVER", how)
    wait_for(lambda: replication(nodes[3])["role"] == "master", 10, 0.01, "a new primary")
    for node in nodes[:3]:
        os.kill(node.pid, signal.SIGCONT)
    wait_for(lambda: replication(nodes[0])["role"] == "slave", 20, 0.05, "the old primary as a replica")
    agreed(nodes)
    assert primary_of(nodes, 100) is nodes[3]
    assert missing(nodes, data) == []


def test_failover_is_refused_where_it_makes_no_sense(start):
    nodes = cluster(start, 3, 1)
    assert ask(nodes[0], "FAILOVER") == Error("ERR You should send CLUSTER FAILOVER to a replica")
    assert ask(nodes[3], "FAILOVER", "NOW") == Error("ERR syntax error")


# ---- Data

@keel_only
def test_a_primary_that_comes_back_without_its_data_is_replaced(start):
    """It starts anew before the others miss it: its replica must not copy the emptiness."""
    nodes = cluster(start, 3, 3)
    data = fill(nodes, 10000)
    with nodes[0].client() as c:
        assert c("WAIT", 1, 25000) == 1
    nodes[0].kill(signal.SIGKILL)
    nodes[0].wait_exit()
    time.sleep(0.3)
    nodes[0].expect_exit = False
    nodes[0].start()
    wait_for(lambda: replication(nodes[3])["role"] == "master", 30, 0.05, "the replica as primary")
    agreed(nodes)
    assert missing(nodes, data) == []


def test_a_replica_that_never_had_the_data_does_not_take_over(start):
    nodes = cluster(start, 3, 0)
    data = fill(nodes)
    replica = start_node(start)
    order(replica, "MEET", "127.0.0.1", nodes[0].port)
    wait_for(lambda: len(view(replica)) == 4 and id_of(nodes[0]) in view(replica), 20)
    primary = id_of(nodes[0])
    os.kill(nodes[0].pid, signal.SIGSTOP)
    order(replica, "REPLICATE", primary)
    wait_for(lambda: "fail" in view(nodes[1])[primary].flags, 20, 0.05, "a failed primary")
    time.sleep(2 * TIMEOUT_MS / 1000)
    assert primary_of([replica, nodes[1], nodes[2]], 100) is None
    os.kill(nodes[0].pid, signal.SIGCONT)
    agreed([*nodes, replica])
    assert missing(nodes, data) == []


def test_the_other_replica_goes_on_without_a_snapshot(start):
    nodes = cluster(start, 3, 4)  # the first primary has the replicas 3 and 6
    data = fill(nodes)
    together(nodes[0], nodes[3], nodes[6])
    nodes[0].kill(signal.SIGKILL)
    new = new_owner(nodes, nodes[0], 100)
    other = nodes[6] if new is nodes[3] else nodes[3]
    wait_for(lambda: replication(other)["master_port"] == str(new.port) and replication(other)["master_link_status"] == "up", 30)
    assert syncs(new)[0] == 0
    assert missing(nodes[1:], data) == []


@keel_only
def test_a_slot_that_has_arrived_stays_when_its_new_owner_dies(start):
    """OK to SETSLOT NODE means that a replica of the new owner knows of it, too."""
    nodes = cluster(start, 3, 3)
    source, target = nodes[:2]
    moved = {slot: "{%s}" % key_in((slot, slot)) for slot in range(100, 105)}
    with Router(nodes) as c:
        for key in moved.values():
            assert c("SET", key, 1) == "OK"
    for slot, key in moved.items():
        order(target, "SETSLOT", slot, "IMPORTING", id_of(source))
        order(source, "SETSLOT", slot, "MIGRATING", id_of(target))
        with source.client() as c:
            assert c("MIGRATE", "127.0.0.1", target.port, key, 0, 5000) == "OK"
    with target.client() as c:
        assert c("WAIT", 1, 25000) == 1
        for slot in moved:
            assert c("CLUSTER", "SETSLOT", slot, "NODE", id_of(target)) == "OK"
        target.kill(signal.SIGKILL)
    new_owner(nodes, target, 6000)
    rest = [node for node in nodes if node is not target]
    wait_for(lambda: {primary_of(rest, slot) for slot in moved} == {nodes[4]}, 20, 0.1, "one owner of the slots that moved")
    assert missing(rest, {key: b"1" for key in moved.values()}) == []


@keel_only
@pytest.mark.parametrize("end, fault", [("target", "stop"), ("source", "kill")])
def test_one_end_of_a_move_fails(six, end, fault):
    """The shard goes on as a whole: the old primary keeps no slot for itself. `fix` ends the move."""
    load = Load(six)
    try:
        for turn in range(ROUNDS):
            load.more()
            source, target = primary_of(six, 100), primary_of(six, 6000)
            move = threading.Thread(target=cli, args=("reshard", at(source), "--cluster-from", id_of(source), "--cluster-to",
                                                      id_of(target), "--cluster-slots", 100, "--cluster-yes"),
                                    kwargs={"check": False})
            move.start()
            time.sleep(random.random())
            old, slot = (target, 6000) if end == "target" else (source, 100)
            heal = hurt(old, fault)
            new_owner(six, old, slot)
            heal()
            wait_for(lambda: replication(old)["role"] == "slave", 30, 0.05, "the old primary as a replica")
            move.join()
            cli("fix", at(source), check=False)
            agreed(six)
            assert missing(six, dict(load.confirmed)) == [], "in round %d" % turn
    finally:
        load.stop()


# ---- Members

def test_a_forgotten_node_does_not_come_back(start):
    nodes = cluster(start, 3, 1)
    forgotten = id_of(nodes[3])
    nodes[3].kill(signal.SIGKILL)
    nodes[3].wait_exit()
    for node in nodes[:3]:
        order(node, "FORGET", forgotten)
    for node in nodes[:3]:
        assert forgotten not in view(node)
    time.sleep(2)
    assert all(len(view(node)) == 3 for node in nodes[:3])


@keel_only
def test_forget_on_one_node_is_enough_and_lasts(start):
    nodes = cluster(start, 3, 1, config={"cluster-blacklist-ttl": 8})
    forgotten = id_of(nodes[3])
    order(nodes[0], "FORGET", forgotten)
    wait_for(lambda: all(forgotten not in view(node) for node in nodes[:3]), 10, 0.05, "a node that all have forgotten")
    time.sleep(10)  # until the ban has expired
    assert all(len(view(node)) == 3 for node in nodes[:3])


@keel_only
def test_a_node_that_is_forgotten_before_all_know_it_leaves(start):
    nodes = cluster(start, 3)
    late = start_node(start)
    name = id_of(late)
    order(nodes[0], "MEET", *address_of(late))
    wait_for(lambda: name in view(nodes[0]), 10, 0.002, "a node that has joined")
    order(nodes[0], "FORGET", name)
    time.sleep(1)  # in which it hears of the others
    wait_for(lambda: [len(view(node)) for node in [*nodes, late]] == [3, 3, 3, 1], 15, 0.1, "a node that is alone")


def test_a_primary_without_replicas_gets_one_of_another(start):
    nodes = cluster(start, 3, 4)  # the first primary has two
    nodes[4].kill(signal.SIGKILL)
    nodes[4].wait_exit()
    second = id_of(nodes[1])
    wait_for(lambda: second in {view(node)[id_of(node)].primary for node in (nodes[3], nodes[6])}, 40, 0.1,
             "a replica that moves")
    agreed([node for node in nodes if node is not nodes[4]], failed={id_of_dead(nodes)})


def id_of_dead(nodes):
    return next(name for name, line in view(nodes[0]).items() if "fail" in line.flags)


@keel_only
def test_nodes_find_each_other_by_name_when_all_addresses_have_changed(start):
    network = Network()
    try:
        cables = [network.cable() for _ in range(4)]
        names = ["node%d.test" % i for i in range(4)]

        def lines():
            return ["127.0.0.1 localhost"] + ["%s %s" % (cable.host, name) for cable, name in zip(cables, names)]
        nodes = [start_node(start, "keel", {"cluster-announce-hostname": name, "appendonly": "yes"}, cable, [Hosts(*lines())])
                 for cable, name in zip(cables, names)]
        form(nodes[:3], nodes[3:])
        data = fill(nodes)
        for node in nodes:
            node.kill()
        for i, (node, cable) in enumerate(zip(nodes, cables)):
            node.wait_exit()
            node.expect_exit = False
            cable.move("10.77.0.%d" % (100 + i))
        for node in nodes:
            with open(node.file("hosts"), "w") as f:
                f.write("\n".join(lines()) + "\n")
        for node in nodes:
            node.start(ready="loading")
        begun = time.monotonic()
        agreed(nodes, 60)
        print("together again after %.1f s" % (time.monotonic() - begun))
        assert missing(nodes, data) == []
    finally:
        network.end()


@keel_only
def test_voters_of_a_shard_keep_what_wait_confirmed(start):
    """The replica that is chosen is behind, and has to fetch the newest writes from the other one before it leads."""
    shard = [start_node(start, config={"consistency-voters": 3, "appendonly": "yes"}) for _ in range(3)]
    others = [start_node(start) for _ in range(2)]
    nodes = form([shard[0], *others])
    join(nodes + shard[1:])
    for replica in shard[1:]:
        order(replica, "REPLICATE", id_of(shard[0]))
    nodes += shard[1:]
    agreed(nodes)
    wait_for(lambda: replication(shard[0]).get("consistency_state") == "ready", 20)
    key = key_in(ranges(3)[0])
    os.kill(shard[1].pid, signal.SIGSTOP)
    with shard[0].client() as c:
        assert c("SET", key, "newest") == "OK"
        assert c("WAIT", 1, 25000) == 1
    shard[0].kill(signal.SIGKILL)
    os.kill(shard[1].pid, signal.SIGCONT)
    shard[0].wait_exit()
    order(shard[1], "FAILOVER", "TAKEOVER")  # that is behind
    wait_for(lambda: primary_of(nodes[1:], slot_of(key)) is shard[1], 40, 0.05, "the chosen replica as primary")
    with shard[1].client() as c:
        wait_for(lambda: c("GET", key) == b"newest", 20, 0.05, "the confirmed write")


# ---- What an operator sees

@keel_only
def test_a_replica_says_why_it_does_not_take_over(start):
    nodes = cluster(start, 3, 1, config={"cluster-replica-no-failover": "yes"})
    nodes[0].kill(signal.SIGKILL)
    reason = wait_for(lambda: cluster_info(nodes[3]).get("cluster_no_failover_reason"), 20)
    assert reason == "`cluster-replica-no-failover` is on"
    wait_for(lambda: "cluster_state_reason" in cluster_info(nodes[1]))
