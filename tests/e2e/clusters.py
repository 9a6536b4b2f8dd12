# SPDX-License-Identifier: BSD-3-Clause
"""Clusters for tests: nodes are started, joined, and waited for until all of them agree.

    nodes = cluster(start, 3, 3)                       # three primaries, and their replicas in the same order
    nodes = cluster(start, 3, 1, kinds=["keel", "redis"])     # the kinds take turns
    with Router(nodes) as c: c("SET", "key", 1)        # follows MOVED and ASK

A kind of node is "keel" (the server under test), "redis" (redis-server 7.0), "redis8" or "valkey" (KEEL_NEWEST_PEERS names
their folder). A test that needs a program that is not there is skipped.

Invariant: a node is reached by its Server object. Addresses that nodes name are looked up among the servers, so tests work
in networks of their own (network.py), too.
"""
import binascii
import os
import re
import shutil
import signal
import subprocess
import time
from itertools import zip_longest
from typing import NamedTuple

import pytest

import keel
from group import QUICK
from keel import PATIENCE, wait_for
from network import IN_NETWORK, Cable
from ports import free_node_port
from resp import Closed, Error, to_bytes

SLOTS = 16384
TIMEOUT_MS = 2000
KINDS = ["keel", "redis", "redis8", "valkey"]
CONFIG = dict(QUICK, **{"cluster-enabled": "yes", "cluster-node-timeout": TIMEOUT_MS})


def binary(kind):
    """The program of that kind; None for the server under test."""
    if kind == "keel":
        return None
    newest = os.environ.get("KEEL_NEWEST_PEERS", "")
    path = keel.PEER if kind == "redis" else newest and os.path.join(newest, kind + "-server")
    if not path or not os.path.exists(path):
        pytest.skip("there is no %s-server to be had" % kind)
    return path


# ---- Start and join

def start_node(start, kind="keel", config=None, cable=None, surroundings=(), **more):
    directives = dict(CONFIG, port=free_node_port(), **(config or {}))
    if keel.tls_by_default() and not cable:
        directives.setdefault("tls-cluster", "yes")  # for MIGRATE too
    if cable:
        directives.update(IN_NETWORK)
        surroundings = [cable, *surroundings]
    return start(directives, binary=binary(kind), surroundings=surroundings, **more)


def stop(node, sig=signal.SIGKILL):
    """Ends the process. node.start() starts it again on the same files."""
    node.kill(sig)
    node.wait_exit()


def start_again(node):
    node.expect_exit = False
    return node.start()


def address_of(node):
    """Host and client port, as the other nodes know them."""
    cable = next((one for one in node.surroundings if isinstance(one, Cable)), None)
    return (cable.host, cable.port) if cable else ("127.0.0.1", node.port)


def ask(node, *words, timeout=10.0 * PATIENCE):
    """One CLUSTER command."""
    with node.client(timeout=timeout) as c:
        return c("CLUSTER", *words)


def order(node, *words):
    replies = [ask(node, *words)]
    if words[0] == "FAILOVER":  # a new replica has to get its data first

        def is_taken():
            replies.append(ask(node, *words))
            return "does not have all data" not in str(replies[-1])
        if "does not have all data" in str(replies[0]):
            wait_for(is_taken, 10, what="a replica with all data")
    reply = replies[-1]
    assert reply == "OK", "CLUSTER %s: %s" % (" ".join(str(word) for word in words), reply)


def id_of(node):
    return ask(node, "MYID").decode()


def ranges(count):
    """The slots in so many parts: [(first, last), ...]."""
    bounds = [SLOTS * i // count for i in range(count + 1)]
    return [(first, end - 1) for first, end in zip(bounds, bounds[1:])]


def join(nodes):
    """All nodes know each other. Each pair is introduced: gossip alone takes seconds."""
    for i, node in enumerate(nodes):
        for other in nodes[:i]:
            order(node, "MEET", *address_of(other))
    know_each_other(nodes)


def know_each_other(nodes, seconds=30):
    def all_do():
        return all(len(lines) == len(nodes) and not any(line.flags & {"handshake", "noaddr"} for line in lines.values())
                   for lines in map(view, nodes))
    wait_for(all_do, seconds, 0.1, "nodes that know each other")


def form(primaries, replicas=()):
    """Makes a cluster of empty nodes; the i-th replica follows the i-th primary, and so on in turns."""
    for epoch, (node, slots) in enumerate(zip(primaries, ranges(len(primaries))), 1):
        order(node, "ADDSLOTSRANGE", *slots)
        order(node, "SET-CONFIG-EPOCH", epoch)
    nodes = [*primaries, *replicas]
    join(nodes)
    for i, replica in enumerate(replicas):
        order(replica, "REPLICATE", id_of(primaries[i % len(primaries)]))
    agreed(nodes)
    return nodes


def cluster(start, primaries=3, replicas=0, kinds=("keel",), config=None, cables=()):
    nodes = [start_node(start, kinds[i % len(kinds)], config, cables[i] if cables else None)
             for i in range(primaries + replicas)]
    return form(nodes[:primaries], nodes[primaries:])


# ---- What nodes say

class Line(NamedTuple):
    """A line of CLUSTER NODES."""

    id: str
    address: str
    flags: frozenset
    primary: str  # "-": none
    epoch: int
    is_linked: bool
    slots: tuple  # ranges as text
    moves: tuple  # "[slot->-id]", "[slot-<-id]"


def view(node):
    """CLUSTER NODES: {id: Line}."""
    lines = {}
    for text in ask(node, "NODES").decode().split("\n")[:-1]:
        name, address, flags, primary, _, _, epoch, link, *slots = text.split(" ")
        lines[name] = Line(name, address, frozenset(flags.split(",")), primary, int(epoch), link == "connected",
                           tuple(one for one in slots if one[0] != "["), tuple(one for one in slots if one[0] == "["))
    return lines


def cluster_info(node):
    return dict(line.split(":") for line in ask(node, "INFO").decode().split("\r\n") if line)


def is_up(node):
    return cluster_info(node)["cluster_state"] == "ok"


def _map(node):
    """Who owns which slots and who follows whom, which has to be the same everywhere."""
    return {name: (line.slots, line.primary, "fail" in line.flags) for name, line in view(node).items()}


def agreed(nodes, seconds=40, failed=()):
    """Waits until all nodes are up, tell the same of all, and replicas have their data. `failed`: ids that are down."""
    def reason():
        maps = [_map(node) for node in nodes]
        if any(one != maps[0] for one in maps):
            return "the nodes disagree: %s" % maps
        if any(is_down != (name in failed) for name, (_, _, is_down) in maps[0].items()):
            return "nodes are down: %s" % maps[0]
        down = [node.port for node in nodes if not is_up(node)]
        if down:
            return "nodes %s are not up: %s" % (down, {cluster_info(node).get("cluster_state_reason") for node in nodes})
        waiting = [node.port for node in nodes if node.info("replication").get("master_link_status", "up") != "up"]
        return waiting and "replicas %s have no data yet" % waiting
    last = [""]

    def do():
        last[0] = reason()
        return not last[0]
    try:
        wait_for(do, seconds, 0.1, "nodes that agree")
    except AssertionError as e:
        raise AssertionError("%s; %s" % (e, last[0])) from None


def primary_of(nodes, slot):
    """The node that says that it owns the slot; None while there is none."""
    for node in nodes:
        try:
            me = next(line for line in view(node).values() if "myself" in line.flags)
        except (OSError, Closed, Error, AttributeError):
            continue  # it is away
        if "master" in me.flags and has_slot(me, slot):
            return node
    return None


def has_slot(line, slot):
    bounds = (one.split("-") for one in line.slots)
    return any(int(one[0]) <= slot <= int(one[-1]) for one in bounds)


def key_in(slot_range, prefix="k"):
    """A key whose slot lies in (first, last)."""
    number = 0
    while not slot_range[0] <= slot_of(prefix + str(number)) <= slot_range[1]:
        number += 1
    return prefix + str(number)


def slot_of(key):
    key = to_bytes(key)
    start = key.find(b"{")
    end = key.find(b"}", start + 1) if start >= 0 else -1
    return binascii.crc_hqx(key[start + 1:end] if end > start + 1 else key, 0) % SLOTS


# ---- A client for a whole cluster

class Router:
    """Sends a command to the node that answers for its first key, and follows MOVED and ASK."""

    def __init__(self, nodes, timeout=5.0 * PATIENCE):
        self.nodes = list(nodes)
        self.timeout = timeout
        self.open = {}
        self.owners = {}  # slot: node
        self.last = None  # the connection that had the last answer

    def __call__(self, *words, patience=30.0 * PATIENCE):
        """The reply of the node that has the key. While there is none, or it is away, the command is repeated: use commands
        that may be."""
        slot = slot_of(words[1])
        end = time.monotonic() + patience
        node, asks, tries = self.owners.get(slot) or self.nodes[0], False, 0
        while True:
            reply = self._send(node, words, asks)
            word = reply.code if isinstance(reply, Error) else ""
            if word not in ("MOVED", "ASK", "TRYAGAIN", "CLUSTERDOWN", "AWAY", "LOADING", "MASTERDOWN", "READONLY"):
                return reply
            if time.monotonic() > end:
                raise AssertionError("%s has no answer for %.0f s, at last %r" % (words[:2], patience, reply))
            asks = word == "ASK"
            if word in ("MOVED", "ASK"):
                node = self.server_at(reply.rsplit(" ", 1)[1])
                if word == "MOVED":
                    self.owners[slot] = node
                node = node or self.nodes[0]
            else:
                tries += 1
                node = self.nodes[tries % len(self.nodes)]
                time.sleep(0.02)

    def many(self, commands):
        """The replies to many commands: a pipeline for each node, and singly what it refuses."""
        commands = list(commands)
        self.learn()
        shares, replies = {}, [None] * len(commands)
        for i, words in enumerate(commands):
            shares.setdefault(self.owners.get(slot_of(words[1])), []).append(i)
        parts = [(node, share[i:i + 1000]) for node, share in shares.items() for i in range(0, len(share), 1000)]
        for node, part in parts:
            try:
                got = self.client(node).pipeline(commands[i] for i in part) if node else []
            except (OSError, Closed):
                self.forget(node)
                got = []
            for i, reply in zip_longest(part, got, fillvalue=Error("AWAY")):
                replies[i] = self(*commands[i]) if isinstance(reply, Error) else reply
        return replies

    def learn(self):
        """Asks for the owners of all slots; without an answer, redirects tell them."""
        slots = next((reply for reply in (self._send(node, ("CLUSTER", "SLOTS"), False) for node in self.nodes)
                      if not isinstance(reply, Error)), [])
        for first, last, (host, port, *_), *_ in slots:
            owner = self.server_at("%s:%d" % (host.decode(), port))
            self.owners.update((slot, owner) for slot in range(first, last + 1))

    def server_at(self, address):
        host, port = address.rsplit(":", 1)
        return next((node for node in self.nodes if address_of(node) == (host, int(port))), None)

    def client(self, node):
        if node not in self.open:
            self.open[node] = node.client(timeout=self.timeout)
        return self.open[node]

    def _send(self, node, words, asks):
        try:
            c = self.client(node)
            if asks:
                c.send("ASKING")
            c.send(*words)
            if asks:
                c.read()
            self.last = c
            return c.read()
        except (OSError, Closed) as e:
            self.forget(node)
            return Error("AWAY %s" % e)

    def confirmed(self, replicas=1, timeout_ms=50):
        """Whether so many replicas have what was written last."""
        try:
            return self.last("WAIT", replicas, timeout_ms) >= replicas
        except (OSError, Closed, TypeError):  # closed, or an error
            return False

    def forget(self, node):
        if node in self.open:
            self.open.pop(node).close()

    def close(self):
        for node in list(self.open):
            self.forget(node)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def fill(nodes, count=1000, prefix="key:"):
    """Keys in all parts of the cluster: {name: value}."""
    data = {"%s%d" % (prefix, i): b"%d" % i for i in range(count)}
    with Router(nodes) as c:
        assert set(c.many(["SET", name, value] for name, value in data.items())) == {"OK"}
    return data


def missing(nodes, data):
    """What of the data is not there, or has another value."""
    with Router(nodes) as c:
        found = c.many(["GET", name] for name in data)
    return [name for name, value in zip(data, found) if data[name] != value]


# ---- redis-cli --cluster

def cli(*words, program=None, timeout=100 * PATIENCE, check=True):
    """What `redis-cli --cluster ...` prints; `program` is another one of its kind."""
    program = program or shutil.which("redis-cli")
    if not program:
        pytest.skip("there is no redis-cli")
    done = subprocess.run([program, "--cluster", *map(str, words)], capture_output=True, text=True, timeout=timeout,
                          input="yes\n" * 10)
    out = re.sub("\x1b\\[[0-9;]*m", "", done.stdout + done.stderr)  # colours
    if check:
        assert done.returncode == 0, "--cluster %s ended with %d:\n%s" % (" ".join(map(str, words)), done.returncode, out[-4000:])
    return out


def at(node):
    return "%s:%d" % address_of(node)
