# SPDX-License-Identifier: BSD-3-Clause
"""Measures how long clients can't write while three Sentinels replace a primary (`down-after-milliseconds 1000`).

    tools/bench sentinel [--only killed,planned] [--scale X] [--peer BINARY,BINARY...]

killed    seconds from SIGKILL of the primary until a client that asks the Sentinels writes again, of a hundred
planned   milliseconds that a client's write waits for in a SENTINEL FAILOVER, of twenty

Servers and Sentinels are of one kind. Four groups run beside each other.
"""
import os
import random
import shutil
import socket
import subprocess
import tempfile
import time
from typing import Dict, List, Optional

from .gate import encode
from .side_by_side import times

KINDS = ["killed", "planned"]
GROUPS = 4
Figures = Dict[str, Dict[str, float]]


def ask(port: int, *words: object, timeout: float = 1.0) -> str:
    """The beginning of the answer, as it came; empty: there was none."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout) as connection:
            connection.sendall(encode(words))
            return connection.recv(65536).decode()
    except OSError:
        return ""


def free_port() -> int:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return int(s.getsockname()[1])


class Group:
    """A primary, two replicas and three Sentinels."""

    def __init__(self, binary: str) -> None:
        self.binary = binary
        self.folder = tempfile.mkdtemp(prefix="keel-sentinel-")
        self.processes: Dict[int, subprocess.Popen[bytes]] = {}
        self.servers = [free_port() for _ in range(3)]
        self.sentinels = [free_port() for _ in range(3)]
        for port in self.servers:
            self.start_server(port, self.servers[0])
        time.sleep(1)
        for port in self.sentinels:
            path = os.path.join(self.folder, "%d.conf" % port)
            with open(path, "w", encoding="utf-8") as file:
                file.write("port %d\nsentinel monitor group 127.0.0.1 %d 2\nsentinel down-after-milliseconds group 1000\n"
                           "sentinel failover-timeout group 3000\n" % (port, self.servers[0]))
            self.run(port, [path, "--sentinel"])

    def run(self, port: int, words: List[str]) -> None:
        self.processes[port] = subprocess.Popen([self.binary, *words, "--bind", "127.0.0.1"], cwd=self.folder,
                                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def start_server(self, port: int, primary: int) -> None:
        follow = ["--replicaof", "127.0.0.1 %d" % primary] if port != primary else []
        self.run(port, ["--port", str(port), "--save", "", "--repl-diskless-sync-delay", "0",
                        "--dbfilename", "%d.rdb" % port, *follow])

    def primary(self) -> Optional[int]:
        for port in random.sample(self.sentinels, 3):
            words = ask(port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "group").split("\r\n")
            if len(words) > 4:
                return int(words[4])
        return None

    def settle(self) -> int:
        """Waits until all are well, and returns the primary."""
        while True:
            primary = self.primary()
            told = [ask(port, "INFO", "sentinel") for port in self.sentinels]
            links = [ask(port, "INFO", "replication") for port in self.servers]
            if (primary is not None and sum("master_link_status:up" in text for text in links) == 2
                    and all("status=ok,address=127.0.0.1:%d,slaves=2,sentinels=3" % primary in text for text in told)):
                return primary
            time.sleep(0.05)

    def stop(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


def killed(group: Group) -> float:
    old = group.settle()
    time.sleep(7 if group.binary.endswith(("redis-server", "redis8-server", "valkey-server")) else 1)  # their next one begins later
    time.sleep(random.random())
    began = time.monotonic()
    group.processes[old].kill()
    group.processes[old].wait()
    while True:
        primary = group.primary()
        if primary not in (None, old) and ask(int(primary or 0), "INCR", "n").startswith(":"):
            break
        time.sleep(0.005)
    took = time.monotonic() - began
    group.start_server(old, int(primary or 0))
    return took


def planned(group: Group) -> float:
    old = group.settle()
    time.sleep(7 if group.binary.endswith(("redis-server", "redis8-server", "valkey-server")) else 1)
    longest = 0.0
    last = time.monotonic()
    ask(group.sentinels[0], "SENTINEL", "FAILOVER", "group")
    until = last + 3
    while time.monotonic() < until or group.primary() == old:
        if ask(group.primary() or old, "INCR", "n", timeout=10).startswith(":"):
            longest, last = max(longest, time.monotonic() - last), time.monotonic()
    return longest * 1000


def measure(binary: str, kind: str, scale: float) -> Dict[str, float]:
    tries = int((100 if kind == "killed" else 20) * scale)
    figures = times(lambda: Group(binary), killed if kind == "killed" else planned, tries, GROUPS)
    out = {"median": figures[len(figures) // 2], "of_95_in_100": figures[min(len(figures) - 1, len(figures) * 95 // 100)],
           "most": figures[-1], "tries": float(len(figures))}
    return out


def run(servers: Dict[str, str], only: List[str], scale: float) -> Dict[str, Figures]:
    results: Dict[str, Figures] = {}
    for kind in only or KINDS:
        results[kind] = {}
        for name, binary in servers.items():
            results[kind][name] = measure(binary, kind, scale)
            print("%-8s %-14s %s" % (kind, name, "  ".join("%s %.3f" % item for item in results[kind][name].items())), flush=True)
    return results
