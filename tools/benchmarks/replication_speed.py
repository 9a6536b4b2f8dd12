# SPDX-License-Identifier: BSD-3-Clause
"""Measures replication of servers of one kind with each other.

    tools/bench replication [--only sync,apply,primary,stopped,failover,voters] [--scale X] [--peer BINARY,BINARY...]

sync      seconds from REPLICAOF until a replica has two million small keys and follows
apply     CPU microseconds of a replica for a command of its primary (SET, HSET, ZADD)
primary   CPU microseconds of a primary for a SET of 64 bytes in pipelines of 16, without and with two replicas
stopped   megabytes that a primary grows by while one of five replicas stands still for ten seconds under load
failover  milliseconds that a client's write waits for in a FAILOVER, of twenty
voters    the same in a group with three voters (keel only)
"""
import signal
import subprocess
import time
from contextlib import ExitStack
from typing import Callable, Dict, List, Optional, Sequence

from . import node
from .cpu_time import coarse_seconds
from .resp import encode, read_reply
from .results import Comparison, format_metrics

KINDS = ["sync", "apply", "primary", "stopped", "failover", "voters"]
KEYS = 2_000_000


class Node(node.Node):
    poll_s = 0.005

    def __init__(self, stack: ExitStack, binary: str, primary: Optional["Node"] = None, more: Sequence[str] = ()) -> None:
        super().__init__(stack, binary, *more)
        if primary is not None:
            self.follow(primary)

    def writes(self) -> bool:
        """Whether it took a write."""
        self.socket.sendall(encode(("INCR", "written")))
        return self.file.readline()[:1] == b":"

    def cpu(self) -> float:
        return coarse_seconds(self.pid)

    def follow(self, primary: "Node") -> None:
        self.do("REPLICAOF", "127.0.0.1", primary.port)
        self.wait_until("the full sync", lambda: self.info("replication").get("master_link_status") == "up", timeout_s=600)

    def offset(self) -> str:
        return self.info("replication")["master_repl_offset"]


def benchmark(server: Node, requests: int, clients: int = 50) -> None:
    subprocess.run(["redis-benchmark", "-p", str(server.port), "-t", "set", "-d", "64", "-P", "16", "-r", "100000", "-c", str(clients),
                    "-n", str(requests), "-q"], check=True, stdout=subprocess.DEVNULL)


def sync(stack: ExitStack, binary: str, scale: float) -> Dict[str, float]:
    primary = Node(stack, binary)
    primary.do("DEBUG", "POPULATE", int(KEYS * scale), "key", 8)
    replica = Node(stack, binary)
    began = time.monotonic()
    replica.follow(primary)
    return {"seconds": time.monotonic() - began}


def apply(stack: ExitStack, binary: str, scale: float) -> Dict[str, float]:
    primary = Node(stack, binary)
    replica = Node(stack, binary, primary)
    commands = []
    for i in range(33_000):
        commands += [("SET", "key:%d" % i, "x" * 64), ("HSET", "hash:%d" % (i % 1000), "field:%d" % (i % 50), "value:%d" % i),
                     ("ZADD", "zset:%d" % (i % 100), i * 7919 % 100_003, "member:%d" % (i % 1000))]
    payload = b"".join(encode(words) for words in commands)
    rounds = max(2, int(20 * scale))
    before = 0.0
    for number in range(rounds + 1):
        if number == 1:  # the first one fills
            before = replica.cpu()
        primary.socket.sendall(payload)
        for _ in commands:
            read_reply(primary.file)
        while replica.offset() != primary.offset():
            time.sleep(0.01)
    return {"us": (replica.cpu() - before) / (rounds * len(commands)) * 1e6}


def primary_cost(stack: ExitStack, binary: str, scale: float) -> Dict[str, float]:
    out: Dict[str, float] = {}
    requests = int(3_000_000 * scale)
    primary = Node(stack, binary)
    benchmark(primary, requests // 4)
    for name, replicas in (("alone_us", 0), ("with_two_us", 2)):
        for _ in range(replicas):
            Node(stack, binary, primary)
        before = primary.cpu()
        benchmark(primary, requests)
        out[name] = (primary.cpu() - before) / requests * 1e6
    return out


def stopped(stack: ExitStack, binary: str, scale: float) -> Dict[str, float]:
    primary = Node(stack, binary)
    replicas = [Node(stack, binary, primary) for _ in range(5)]
    benchmark(primary, int(400_000 * scale))
    before = int(primary.info("memory")["used_memory"])
    sent = int(primary.offset())
    replicas[-1].child.send_signal(signal.SIGSTOP)
    most = before
    until = time.monotonic() + 10 * scale
    while time.monotonic() < until:
        benchmark(primary, 20_000, clients=4)
        most = max(most, int(primary.info("memory")["used_memory"]))
    replicas[-1].child.send_signal(signal.SIGCONT)
    return {"grown_mb": (most - before) / 1e6, "written_mb": (int(primary.offset()) - sent) / 1e6}


def failover(stack: ExitStack, binary: str, scale: float, more: Sequence[str] = ()) -> Dict[str, float]:
    primary = Node(stack, binary, more=more)
    nodes = [primary] + [Node(stack, binary, primary, more) for _ in range(2)]
    waits = []
    for turn in range(max(2, int(20 * scale))):
        old, new = nodes[turn % 2], nodes[(turn + 1) % 2]
        while "port=%d,state=online" % new.port not in str(old.info("replication")):
            time.sleep(0.01)
        time.sleep(0.5)
        began = last = time.monotonic()
        longest = 0.0
        old.do("FAILOVER", "TO", "127.0.0.1", new.port)
        leader, is_over = old, False
        while time.monotonic() < began + 0.5 or not is_over:
            if leader.writes():
                longest, last = max(longest, time.monotonic() - last), time.monotonic()
                is_over = leader is new
            else:
                leader = new if leader is old else old
        waits.append(longest * 1000)
    return {"median_ms": sorted(waits)[len(waits) // 2], "most_ms": max(waits)}


def failover_with_voters(stack: ExitStack, binary: str, scale: float) -> Dict[str, float]:
    return failover(stack, binary, scale, ("--consistency-voters", "3"))


def run(servers: Dict[str, str], only: List[str], scale: float) -> Dict[str, Comparison]:
    measures: Dict[str, Callable[[ExitStack, str, float], Dict[str, float]]] = {
        "sync": sync, "apply": apply, "primary": primary_cost, "stopped": stopped, "failover": failover,
        "voters": failover_with_voters}
    results: Dict[str, Comparison] = {}
    for kind in only or KINDS:
        results[kind] = {}
        for name, binary in servers.items():
            if kind == "voters" and name != "keel":
                continue
            with ExitStack() as stack:
                results[kind][name] = measures[kind](stack, binary, scale)
            print("%-8s %-6s %s" % (kind, name, format_metrics(results[kind][name])), flush=True)
    return results
