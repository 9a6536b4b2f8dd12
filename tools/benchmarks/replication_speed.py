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
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from typing import Callable, Dict, List, Optional, Sequence

from .gate import encode, read_reply

KINDS = ["sync", "apply", "primary", "stopped", "failover", "voters"]
KEYS = 2_000_000
Figures = Dict[str, Dict[str, float]]


class Node:
    """One server, with a folder and a connection of its own."""

    def __init__(self, binary: str, primary: Optional["Node"] = None, more: Sequence[str] = ()) -> None:
        self.folder = tempfile.mkdtemp(prefix="keel-replication-")
        with socket.socket() as s:
            s.bind(("127.0.0.1", 0))
            self.port = int(s.getsockname()[1])
        command = [binary, "--port", str(self.port), "--dir", self.folder, "--save", "", "--enable-debug-command", "yes",
                   "--bind", "127.0.0.1", "--repl-diskless-sync-delay", "0", *more]
        self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, cwd=self.folder)
        for _ in range(500):
            try:
                self.socket = socket.create_connection(("127.0.0.1", self.port), 600)
                break
            except OSError:
                time.sleep(0.01)
        self.file = self.socket.makefile("rb")
        if primary is not None:
            self.follow(primary)

    def do(self, *words: object) -> None:
        self.socket.sendall(encode(words))
        read_reply(self.file)

    def writes(self) -> bool:
        """Whether it took a write."""
        self.socket.sendall(encode(("INCR", "written")))
        return self.file.readline()[:1] == b":"

    def info(self, section: str) -> Dict[str, str]:
        self.socket.sendall(encode(("INFO", section)))
        size = int(self.file.readline()[1:])
        text = self.file.read(size + 2).decode()
        return dict(line.split(":", 1) for line in text.split("\r\n") if ":" in line)

    def cpu(self) -> float:
        with open("/proc/%d/stat" % self.process.pid, encoding="utf-8") as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def follow(self, primary: "Node") -> None:
        self.do("REPLICAOF", "127.0.0.1", primary.port)
        while self.info("replication").get("master_link_status") != "up":
            time.sleep(0.005)

    def offset(self) -> str:
        return self.info("replication")["master_repl_offset"]

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


def benchmark(node: Node, requests: int, clients: int = 50) -> None:
    subprocess.run(["redis-benchmark", "-p", str(node.port), "-t", "set", "-d", "64", "-P", "16", "-r", "100000", "-c", str(clients),
                    "-n", str(requests), "-q"], check=True, stdout=subprocess.DEVNULL)


def sync(binary: str, scale: float, nodes: List[Node]) -> Dict[str, float]:
    nodes.append(Node(binary))
    nodes[0].do("DEBUG", "POPULATE", int(KEYS * scale), "key", 8)
    nodes.append(Node(binary))
    began = time.monotonic()
    nodes[1].follow(nodes[0])
    return {"seconds": time.monotonic() - began}


def apply(binary: str, scale: float, nodes: List[Node]) -> Dict[str, float]:
    nodes.append(Node(binary))
    nodes.append(Node(binary, nodes[0]))
    commands = []
    for i in range(33_000):
        commands += [("SET", "key:%d" % i, "x" * 64), ("HSET", "hash:%d" % (i % 1000), "field:%d" % (i % 50), "value:%d" % i),
                     ("ZADD", "zset:%d" % (i % 100), i * 7919 % 100_003, "member:%d" % (i % 1000))]
    payload = b"".join(encode(words) for words in commands)
    rounds = max(2, int(20 * scale))
    before = 0.0
    for number in range(rounds + 1):
        if number == 1:  # the first one fills
            before = nodes[1].cpu()
        nodes[0].socket.sendall(payload)
        for _ in commands:
            read_reply(nodes[0].file)
        while nodes[1].offset() != nodes[0].offset():
            time.sleep(0.01)
    return {"us": (nodes[1].cpu() - before) / (rounds * len(commands)) * 1e6}


def primary_cost(binary: str, scale: float, nodes: List[Node]) -> Dict[str, float]:
    out: Dict[str, float] = {}
    requests = int(3_000_000 * scale)
    nodes.append(Node(binary))
    benchmark(nodes[0], requests // 4)
    for name, replicas in (("alone_us", 0), ("with_two_us", 2)):
        nodes += [Node(binary, nodes[0]) for _ in range(replicas)]
        before = nodes[0].cpu()
        benchmark(nodes[0], requests)
        out[name] = (nodes[0].cpu() - before) / requests * 1e6
    return out


def stopped(binary: str, scale: float, nodes: List[Node]) -> Dict[str, float]:
    nodes.append(Node(binary))
    nodes += [Node(binary, nodes[0]) for _ in range(5)]
    benchmark(nodes[0], int(400_000 * scale))
    before = int(nodes[0].info("memory")["used_memory"])
    sent = int(nodes[0].offset())
    os.kill(nodes[5].process.pid, signal.SIGSTOP)
    most = before
    until = time.monotonic() + 10 * scale
    while time.monotonic() < until:
        benchmark(nodes[0], 20_000, clients=4)
        most = max(most, int(nodes[0].info("memory")["used_memory"]))
    os.kill(nodes[5].process.pid, signal.SIGCONT)
    return {"grown_mb": (most - before) / 1e6, "written_mb": (int(nodes[0].offset()) - sent) / 1e6}


def failover(binary: str, scale: float, nodes: List[Node], more: Sequence[str] = ()) -> Dict[str, float]:
    nodes.append(Node(binary, more=more))
    nodes += [Node(binary, nodes[0], more) for _ in range(2)]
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


def failover_with_voters(binary: str, scale: float, nodes: List[Node]) -> Dict[str, float]:
    return failover(binary, scale, nodes, ("--consistency-voters", "3"))


def run(servers: Dict[str, str], only: List[str], scale: float) -> Dict[str, Figures]:
    measures: Dict[str, Callable[[str, float, List[Node]], Dict[str, float]]] = {
        "sync": sync, "apply": apply, "primary": primary_cost, "stopped": stopped, "failover": failover,
        "voters": failover_with_voters}
    results: Dict[str, Figures] = {}
    for kind in only or KINDS:
        results[kind] = {}
        for name, binary in servers.items():
            if kind == "voters" and name != "keel":
                continue
            nodes: List[Node] = []
            try:
                results[kind][name] = measures[kind](binary, scale, nodes)
            finally:
                for node in nodes:
                    node.stop()
            print("%-8s %-6s %s" % (kind, name, "  ".join("%s %.3f" % item for item in results[kind][name].items())), flush=True)
    return results
