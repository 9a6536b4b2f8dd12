# SPDX-License-Identifier: BSD-3-Clause
"""The servers and loads of sites_speed.py. All keys of the loads are shared."""
import itertools
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Callable, ContextManager, Optional

from . import open_loop
from .checks import require
from .launcher import wait_while_running
from .machine import LOAD_CORE, REPLICA_CORE, SERVER_CORE
from .pinned_server import PinnedServer, check_aof, wait_for_replica
from .resp import Request, call, expect, parse_info
from .results import Metrics

TIMEOUT_S = 4 * 3600
RANDOM = "__rand_int__"  # redis-benchmark replaces each with a number of 12 digits
VALUE = RANDOM * 8


class AofServer(PinnedServer):
    timeout_s = TIMEOUT_S

    def __init__(self, stack: ExitStack, binary: str, core: int, *settings: object) -> None:
        super().__init__(stack, binary, "--appendonly", "yes", "--save", "", "--aof_rewrite_cpulist", LOAD_CORE, *settings, core=core)

    def number(self, section: str, field: str) -> int:
        return int(parse_info(call(self.port, "INFO", section, timeout=TIMEOUT_S))[field])

    def peak_resident_bytes(self) -> int:
        return 1024 * int(parse_info(Path(f"/proc/{self.pid}/status").read_text())["VmHWM"].split()[0])

    def send(self, request: Request, count: int, keys: int, pipeline: int = 50) -> int:
        """Returns the number of requests that the server has run, because redis-benchmark rounds up to whole pipelines."""
        expect("+OK", self.port, "CONFIG", "RESETSTAT")
        command = ["redis-benchmark", "-h", "127.0.0.1", "-p", self.port, "-c", 50, "-P", pipeline, "-n", count, "-r", keys, "-q", *request]
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=TIMEOUT_S)
        require(done.returncode == 0 and not self.number("stats", "total_error_replies"), "redis-benchmark failed: " + done.stderr.strip())
        check_aof(self)
        calls = parse_info(call(self.port, "INFO", "commandstats"))[f"cmdstat_{request[0]}".lower()]
        return int(calls.split(",")[0].removeprefix("calls="))

    def client_load(self, generator: str, rate: int) -> ContextManager[Metrics]:
        options = {"port": self.port, "rate": rate, "keys": 10_000, "size": len(VALUE)}
        own = itertools.count()  # each INFO opens a connection
        return open_loop.running(generator, options, lambda: self.number("stats", "total_connections_received") - next(own))


class ReplicatedPair:
    def __init__(self, stack: ExitStack, binary: str) -> None:
        primary = AofServer(stack, binary, SERVER_CORE, "--repl-diskless-sync-delay", 0)
        self.servers = primary, AofServer(stack, binary, REPLICA_CORE, "--replicaof", "127.0.0.1", primary.port)
        self.settle()

    def settle(self) -> None:
        wait_for_replica(*self.servers)
        for server in self.servers:
            server.wait_for_children()


class SitePair:
    def __init__(self, stack: ExitStack, binary: str) -> None:
        self.eu = AofServer(stack, binary, SERVER_CORE, "--site-name", "eu")
        self.us = AofServer(stack, binary, REPLICA_CORE, "--site-name", "us")
        self.servers = self.eu, self.us
        self._markers = 0
        self.connect()
        expect("+OK", self.eu.port, "SITE", "CREATE", "key:")
        expect("+OK", self.us.port, "SITE", "JOIN", "eu", timeout=60)
        self.settle()

    def connect(self, port_of_eu: Optional[int] = None) -> None:
        self._set_peers(f"eu 127.0.0.1:{port_of_eu or self.eu.port} us 127.0.0.1:{self.us.port}")

    def partition(self) -> None:
        self._set_peers("")
        self._wait_for_both("the links to close", lambda server: "no site-peer" in call(server.port, "INFO", "sites"))

    def wait_for_writes(self) -> list[float]:
        """Until each site shows the earlier writes of the other one, which arrive in order. Returns the times of that."""
        times: dict[AofServer, float] = {}

        def writes_marker(server: AofServer) -> bool:
            return not call(server.port, "INCR", "key:marker", timeout=TIMEOUT_S).startswith("-")

        def has_marker(server: AofServer) -> bool:
            if call(server.port, "GET", "key:marker") == str(self._markers):
                times.setdefault(server, time.monotonic())
            return server in times

        for server in self.servers:
            wait_while_running(self.servers, "room for a write", lambda: writes_marker(server), 60, poll_s=0.05)
            self._markers += 1
        self._wait_for_both("the other site's writes", has_marker)
        return [times[server] for server in self.servers]

    def wait_for_empty_history(self) -> None:
        self._wait_for_both("an empty history", lambda server: server.number("sites", "site_journal_keys") == 0)

    def settle(self) -> None:
        self.wait_for_writes()
        self.wait_for_empty_history()
        for server in self.servers:
            server.wait_for_children()

    def check_digests(self) -> None:
        first, second = (call(server.port, "SITE", "DIGEST", timeout=TIMEOUT_S) for server in self.servers)
        require(first == second and not first.startswith("-"), f"SITE DIGEST returns {first} and {second}")

    def _set_peers(self, peers: str) -> None:
        for server in self.servers:
            expect("+OK", server.port, "CONFIG", "SET", "site-peer", peers)

    def _wait_for_both(self, what: str, condition: Callable[[AofServer], bool]) -> None:
        def is_met() -> bool:
            info = call(self.eu.port, "INFO", "sites")
            require("link=stopped" not in info, "a link has stopped:\n" + info)
            return all(map(condition, self.servers))
        wait_while_running(self.servers, what, is_met, TIMEOUT_S, poll_s=0.05)
