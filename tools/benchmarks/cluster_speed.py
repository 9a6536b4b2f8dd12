# SPDX-License-Identifier: BSD-3-Clause
"""Measures clusters of three primaries and three replicas (`cluster-node-timeout 2000`), all nodes of one kind.

    tools/bench cluster [--only get,set,killed,idle,many,many-busy,many-frozen,atomic] [--scale X] [--peer BINARY,BINARY...]

get, set  microseconds of a primary's processor for a request, in pipelines of 16; redis-benchmark sends them
killed    seconds from SIGKILL of a primary until one of its keys can be written again, of a hundred

With 30 primaries, 30 replicas and `cluster-node-timeout 15000`:

idle         CPU time and bytes sent on the bus, per node and second, without clients; needs `ss` from iproute2
many         seconds from SIGKILL of 10 primaries until every other node reports that all slots are served, of three tries
many-busy    the same while two busy loops run on each core
many-frozen  the same with SIGSTOP, which resets no connection

`atomic` measures a slot migration; see migration_speed.py.
"""
import contextlib
import os
import random
import re
import signal
import subprocess
import sys
import time
from typing import Dict, Iterator, List

from .cpu_time import coarse_seconds, thread_ns
from .launcher import Server, wait_while_running
from .ports import BUS_OFFSET, free_cluster_ports
from .resp import ask
from .results import Comparison, format_metrics
from .side_by_side import times

KINDS = ["get", "set", "killed", "idle", "many", "many-busy", "many-frozen"]
GROUPS = 3
PRIMARIES = 3


class Cluster:
    def __init__(self, stack: contextlib.ExitStack, binary: str, primaries: int = PRIMARIES, node_timeout_ms: int = 2000) -> None:
        self.ports = free_cluster_ports(2 * primaries)
        self.servers = {port: Server(stack, binary, port=port) for port in self.ports}
        for server in self.servers.values():
            server.spawn("--save", "", "--cluster-enabled", "yes", "--cluster-node-timeout", node_timeout_ms,
                         "--repl-diskless-sync-delay", 0, "--dir", server.directory)
        for server in self.servers.values():
            server.wait_until_ready()
        nodes = ["127.0.0.1:%d" % port for port in self.ports]
        subprocess.run(["redis-cli", "--cluster", "create", *nodes, "--cluster-replicas", "1", "--cluster-yes"],
                       check=True, stdout=subprocess.DEVNULL, timeout=300)
        self.settle()

    def primaries(self) -> List[int]:
        return [port for port in self.ports if "role:master" in ask(port, "INFO", "replication")]

    def settle(self) -> None:
        """Waits until all slots are served and all replicas have their data."""
        def is_settled() -> bool:
            told = [ask(port, "CLUSTER", "INFO") + ask(port, "INFO", "replication") for port in self.ports]
            replicas = sum("master_link_status:up" in text for text in told)
            return replicas == len(self.ports) // 2 and all("cluster_state:ok" in text for text in told)
        wait_while_running(self.servers.values(), "the cluster to settle", is_settled, poll_s=0.05)

    def cpu_us(self, ports: List[int]) -> float:
        return 1e6 * sum(coarse_seconds(self.servers[port].pid) for port in ports)

    def cpu_ns(self) -> int:
        """Of all threads of all nodes. Clock ticks are too coarse for idle nodes."""
        return sum(thread_ns(server.pid, thread) for server in self.servers.values() for thread in server.threads())

    def bus_bytes(self) -> int:
        """Sent over all bus connections, as the kernel counts them."""
        ports = "( sport >= :{0} and sport <= :{1} ) or ( dport >= :{0} and dport <= :{1} )".format(
            self.ports[0] + BUS_OFFSET, self.ports[-1] + BUS_OFFSET)
        sockets = subprocess.run(["ss", "-tinH", ports], check=True, capture_output=True, text=True).stdout
        return sum(map(int, re.findall(r"bytes_sent:(\d+)", sockets)))


def load(cluster: Cluster, command: str, requests: int) -> float:
    words = ["redis-benchmark", "--cluster", "-h", "127.0.0.1", "-p", str(cluster.ports[0]), "-t", command, "-P", "16",
             "-c", "50", "-r", "100000", "-n", str(requests), "-q"]
    primaries = cluster.primaries()
    before = cluster.cpu_us(primaries)
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    return (cluster.cpu_us(primaries) - before) / requests


def killed(cluster: Cluster) -> float:
    cluster.settle()
    time.sleep(1 + random.random())
    old = random.choice(cluster.primaries())
    others = [port for port in cluster.ports if port != old]
    key = next(key for key in ("key:%d" % i for i in range(1000)) if ask(old, "SET", key, 1).startswith("+OK"))
    began = time.monotonic()
    cluster.servers[old].kill()
    wait_while_running([cluster.servers[port] for port in others], "a write after the failover",
                       lambda: any(ask(port, "SET", key, 2).startswith("+OK") for port in others), poll_s=0.005)
    took = time.monotonic() - began
    cluster.servers[old].respawn()
    return took


def failovers(binary: str, tries: int) -> Dict[str, float]:
    figures = times(lambda stack: Cluster(stack, binary), killed, tries, GROUPS)
    return {"median": figures[len(figures) // 2], "95 of 100": figures[int(len(figures) * 0.95)], "longest": figures[-1],
            "tries": float(len(figures))}


@contextlib.contextmanager
def busy_loops(count: int) -> Iterator[None]:
    """Each ends on its own after five minutes, in case this process is killed."""
    program = "import time\nend = time.monotonic() + 300\nwhile time.monotonic() < end: pass"
    loops = [subprocess.Popen([sys.executable, "-c", program]) for _ in range(count)]
    try:
        yield
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()


def serves_without(port: int, dead: List[int]) -> bool:
    """Whether the node is up, and knows a new owner for all slots of the dead nodes."""
    lines = [line.split() for line in ask(port, "CLUSTER", "NODES").splitlines()]
    owners = [int(words[1].split("@")[0].rsplit(":", 1)[1]) for words in lines if len(words) > 8]
    return bool(owners) and not set(owners) & set(dead) and "cluster_state:ok" in ask(port, "CLUSTER", "INFO")


def idle(binary: str, seconds: float) -> Dict[str, float]:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binary, primaries=30, node_timeout_ms=15000)
        time.sleep(20)
        sent = cluster.bus_bytes()
        cpu_ns, began = cluster.cpu_ns(), time.monotonic()
        time.sleep(seconds)
        node_seconds = len(cluster.ports) * (time.monotonic() - began)
        cpu_ns, sent = cluster.cpu_ns() - cpu_ns, cluster.bus_bytes() - sent
    return {"CPU ms/s": cpu_ns / 1e6 / node_seconds, "kB/s": sent / 1000 / node_seconds}


def many_killed(binary: str, loops: int, signal_number: int) -> float:
    """Gives up after four minutes, and returns that time."""
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binary, primaries=30, node_timeout_ms=15000)
        time.sleep(15 + 5 * random.random())  # all nodes learn the roles of all others
        dead = random.sample(cluster.primaries(), 10)
        waiting = [port for port in cluster.ports if port not in dead]
        with busy_loops(loops):
            began = time.monotonic()
            for port in dead:
                cluster.servers[port].child.send_signal(signal_number)
            while waiting and time.monotonic() - began < 240:
                if serves_without(waiting[-1], dead):
                    waiting.pop()
                else:
                    time.sleep(0.05)
            took = time.monotonic() - began
    return took


def mass_failovers(binary: str, loops: int, signal_number: int, tries: int) -> Dict[str, float]:
    figures = sorted(many_killed(binary, loops, signal_number) for _ in range(max(1, tries)))
    return {"median": figures[len(figures) // 2], "longest": figures[-1], "tries": float(len(figures))}


def measure(binary: str, kind: str, scale: float) -> Dict[str, float]:
    if kind == "killed":
        return failovers(binary, int(100 * scale))
    if kind == "idle":
        return idle(binary, 60 * scale)
    if kind.startswith("many"):
        loops = 2 * len(os.sched_getaffinity(0)) if kind == "many-busy" else 0
        return mass_failovers(binary, loops, signal.SIGSTOP if kind == "many-frozen" else signal.SIGKILL, int(3 * scale))
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binary)
        load(cluster, "set", int(1_000_000 * scale))
        cpu_us = load(cluster, kind, int(3_000_000 * scale))
    return {"us": cpu_us}


def run(servers: Dict[str, str], only: List[str], scale: float) -> Dict[str, Comparison]:
    results: Dict[str, Comparison] = {}
    for kind in only:
        results[kind] = {}
        for name, binary in servers.items():
            results[kind][name] = measure(binary, kind, scale)
            print("%-11s %-14s %s" % (kind, name, format_metrics(results[kind][name])), flush=True)
    return results
