# SPDX-License-Identifier: BSD-3-Clause
"""Measures how long clients can't write while three Sentinels replace a primary (`down-after-milliseconds 1000`).

    tools/bench sentinel [--only killed,planned] [--scale X] [--peer BINARY,BINARY...]

killed    seconds from SIGKILL of the primary until a client that asks the Sentinels writes again, of a hundred
planned   milliseconds that a client's write waits for in a SENTINEL FAILOVER, of twenty

Servers and Sentinels are of one kind. Four groups run beside each other.
"""
import random
import time
from contextlib import ExitStack
from typing import Dict, List, Optional

from .checks import require
from .launcher import Server, wait_while_running
from .resp import ask
from .results import Comparison, format_metrics
from .side_by_side import times

KINDS = ["killed", "planned"]
GROUPS = 4
MAX_FAILOVER_SECONDS = 600


class Group:
    """A primary, two replicas and three Sentinels, by port."""

    def __init__(self, stack: ExitStack, binary: str) -> None:
        self.binary = binary
        self.processes = {server.port: server for server in (Server(stack, binary) for _ in range(6))}
        ports = list(self.processes)
        self.servers, self.sentinels = ports[:3], ports[3:]
        for port in self.servers:
            self.start_server(port, self.servers[0])
        time.sleep(1)
        for port in self.sentinels:
            path = self.processes[port].directory / "sentinel.conf"
            path.write_text("sentinel monitor group 127.0.0.1 %d 2\nsentinel down-after-milliseconds group 1000\n"
                            "sentinel failover-timeout group 3000\n" % self.servers[0])
            self.processes[port].spawn(path, "--sentinel")

    def start_server(self, port: int, primary: int) -> None:
        follow = ["--replicaof", "127.0.0.1 %d" % primary] if port != primary else []
        self.processes[port].spawn("--save", "", "--repl-diskless-sync-delay", 0, "--dbfilename", "%d.rdb" % port, *follow)

    def primary(self) -> Optional[int]:
        for port in random.sample(self.sentinels, 3):
            words = ask(port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "group").split("\r\n")
            if len(words) > 4:
                return int(words[4])
        return None

    def settle(self) -> int:
        """Waits until all are well, and returns the primary."""
        primary: Optional[int] = None

        def is_settled() -> bool:
            nonlocal primary
            primary = self.primary()
            told = [ask(port, "INFO", "sentinel") for port in self.sentinels]
            links = [ask(port, "INFO", "replication") for port in self.servers]
            return (primary is not None and sum("master_link_status:up" in text for text in links) == 2
                    and all("status=ok,address=127.0.0.1:%d,slaves=2,sentinels=3" % primary in text for text in told))
        wait_while_running(self.processes.values(), "the group to settle", is_settled, poll_s=0.05)
        assert primary is not None
        return primary


def killed(group: Group) -> float:
    old = group.settle()
    time.sleep(7 if group.binary.endswith(("redis-server", "redis8-server", "valkey-server")) else 1)  # their next one begins later
    time.sleep(random.random())
    others = [process for port, process in group.processes.items() if port != old]
    primary = old

    def accepts_write() -> bool:
        nonlocal primary
        primary = group.primary() or old
        return primary != old and ask(primary, "INCR", "n").startswith(":")
    began = time.monotonic()
    group.processes[old].kill()
    wait_while_running(others, "a write after the failover", accepts_write, MAX_FAILOVER_SECONDS, poll_s=0.005)
    took = time.monotonic() - began
    group.start_server(old, primary)
    return took


def planned(group: Group) -> float:
    old = group.settle()
    time.sleep(7 if group.binary.endswith(("redis-server", "redis8-server", "valkey-server")) else 1)
    longest = 0.0
    last = time.monotonic()
    ask(group.sentinels[0], "SENTINEL", "FAILOVER", "group")
    until = last + 3
    while time.monotonic() < until or group.primary() == old:
        require(time.monotonic() < until + MAX_FAILOVER_SECONDS, "SENTINEL FAILOVER did not replace the primary")
        if ask(group.primary() or old, "INCR", "n", timeout=10).startswith(":"):
            longest, last = max(longest, time.monotonic() - last), time.monotonic()
    return longest * 1000


def measure(binary: str, kind: str, scale: float) -> Dict[str, float]:
    tries = int((100 if kind == "killed" else 20) * scale)
    figures = times(lambda stack: Group(stack, binary), killed if kind == "killed" else planned, tries, GROUPS)
    out = {"median": figures[len(figures) // 2], "of_95_in_100": figures[min(len(figures) - 1, len(figures) * 95 // 100)],
           "most": figures[-1], "tries": float(len(figures))}
    return out


def run(servers: Dict[str, str], only: List[str], scale: float) -> Dict[str, Comparison]:
    results: Dict[str, Comparison] = {}
    for kind in only or KINDS:
        results[kind] = {}
        for name, binary in servers.items():
            results[kind][name] = measure(binary, kind, scale)
            print("%-8s %-14s %s" % (kind, name, format_metrics(results[kind][name])), flush=True)
    return results
