# SPDX-License-Identifier: BSD-3-Clause
"""The server, data sets, operations and loads that snapshot_speed.py measures.

The server's threads run on the first core. The snapshot's child process or thread, and all clients, run on the last.
"""
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from threading import Event
from typing import Callable, ContextManager, Dict, Iterator, List

from . import open_loop
from .checks import wait_until
from .machine import LOAD_CORE, SERVER_CORE
from .node import Node
from .resp import encode, read_reply
from .slice_timer import SliceTimer

RATE = 10_000
VALUE_BYTES = 64
COLLECTION = "collection"
FILL_SCRIPT = "for i = tonumber(ARGV[2]), ARGV[3] - 1 do redis.call(ARGV[1], KEYS[1], i, 'member:' .. i) end"


class Server(Node):
    """A server with a slice timer, and with `keys` string keys."""

    def __init__(self, stack: ExitStack, binary: str, timer_library: str, keys: int) -> None:
        self.timer = SliceTimer(stack, timer_library)
        super().__init__(stack, binary, "--bgsave_cpulist", LOAD_CORE, "--aof_rewrite_cpulist", LOAD_CORE,
                         environment=self.timer.environment)
        self.do("PING")  # all threads have started
        self.pin_threads(SERVER_CORE)
        self.keys = keys
        self.do("DEBUG", "POPULATE", keys, "key", VALUE_BYTES)
        time.sleep(1)

    def fill_collection(self, command: str, elements: int) -> None:
        """With ZADD or HSET."""
        for first in range(0, elements, 100_000):
            self.do("EVAL", FILL_SCRIPT, 1, COLLECTION, command, first, min(elements, first + 100_000))
        time.sleep(1)

    def wait_for_snapshot(self, max_seconds: float = float("inf")) -> None:
        deadline = time.monotonic() + max_seconds

        def has_ended() -> bool:
            info = self.info("persistence")
            if info["rdb_last_bgsave_status"] != "ok" or info["aof_last_bgrewrite_status"] != "ok":
                raise SystemExit("a snapshot has failed; check the free space in %s" % self.directory)
            return info["rdb_bgsave_in_progress"] == info["aof_rewrite_in_progress"] == "0"
        wait_until("the end of a snapshot", lambda: has_ended() or time.monotonic() > deadline)


# --- operations ---
def take_snapshot(server: Server, command: str, max_seconds: float = float("inf")) -> None:
    server.do(command)
    server.wait_for_snapshot(max_seconds)


def discard_until(read: Callable[[int], bytes], marker: bytes) -> None:
    """Reads until the received data ends with the marker."""
    tail = b""
    while tail != marker:
        data = read(1 << 20)
        if not data:
            raise SystemExit("the server closed the connection")
        tail = (tail + data[-len(marker):])[-len(marker):]


def full_sync(server: Server) -> None:
    """A diskless full resynchronization of a replica that discards the snapshot."""
    with server.connect() as connection, connection.makefile("rb") as replies:
        for command in (("REPLCONF", "capa", "eof", "capa", "psync2"), ("PSYNC", "?", -1)):
            connection.sendall(encode(command))
        header = next((line for line in replies if line[:1] in b"$-"), b"")
        if not header.startswith(b"$EOF:"):
            raise SystemExit("PSYNC returned %r instead of a diskless snapshot" % header)
        discard_until(replies.read1, header[5:].rstrip())

        def is_online() -> bool:
            connection.sendall(encode(("REPLCONF", "ACK", 0)))
            return "state=online" in server.info("replication").get("slave0", "")
        wait_until("the replica to be online", is_online)
    server.wait_for_snapshot()


def read_array(server: Server, elements: int, *command: object) -> None:
    """Sends a command, checks the length of the array that it returns, and discards the elements."""
    with server.connect() as connection, connection.makefile("rb") as replies:
        connection.sendall(encode(command) + encode(("ECHO", "end of reply")))
        header = replies.readline()
        if header != b"*%d\r\n" % elements:
            raise SystemExit("%s returned %r instead of %d elements" % (command[0], header, elements))
        discard_until(replies.read1, b"end of reply\r\n")


# --- loads ---
def open_loop_load(server: Server, generator: str) -> ContextManager[Dict[str, float]]:
    options = {"port": server.port, "server-pid": server.pid, "rate": RATE, "keys": server.keys, "key-digits": 1, "size": VALUE_BYTES}
    return open_loop.running(generator, options, lambda: int(server.info("stats")["total_connections_received"]))


@contextmanager
def sorted_set_writers(server: Server, members: int) -> Iterator[List[float]]:
    """One client sends ZADD and one ZINCRBY, with 1 ms between a reply and the next request. Yields their latencies in seconds."""
    latencies: List[float] = []
    has_ended = Event()

    def write(command: str) -> None:
        with server.connect() as connection, connection.makefile("rb") as replies:
            while not has_ended.wait(0.001):
                request = encode((command, COLLECTION, random.randrange(members), "member:%d" % random.randrange(members)))
                began = time.monotonic()
                connection.sendall(request)
                read_reply(replies)
                latencies.append(time.monotonic() - began)

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, command) for command in (("ZADD", "ZINCRBY") if members else ())]
        try:
            yield latencies
        finally:
            has_ended.set()
        for writer in writers:
            writer.result()


@contextmanager
def busy_load_core() -> Iterator[None]:
    """Takes the snapshot's place in a baseline. Otherwise the clients' core would halt, and its wake-ups would count as latency."""
    with subprocess.Popen([sys.executable, "-Sc", "import os\nparent = os.getppid()\nwhile os.getppid() == parent: pass"]) as process:
        try:
            yield
        finally:
            process.kill()
