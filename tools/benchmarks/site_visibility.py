# SPDX-License-Identifier: BSD-3-Clause
"""The time until a write is visible at the other site, and the two parts of it that keel cannot influence. All in ms."""
import os
import queue
import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Callable

from .resp import encode, expect, read_reply
from .site_servers import SitePair

PROBES_PER_SECOND = 200
BASELINE_SAMPLES = 100


class DelayProxy:
    """Delays what a server on loopback sends. The receiving site opens a link, so records travel in that direction."""

    def __init__(self, stack: ExitStack, server_port: int, delay_ms: float) -> None:
        self._listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        stack.callback(self._listener.shutdown, socket.SHUT_RDWR)
        self.port: int = self._listener.getsockname()[1]
        _run_until_closed(lambda: self._accept(server_port, delay_ms / 1000))

    def _accept(self, server_port: int, delay_s: float) -> None:
        while True:
            client, server = self._listener.accept()[0], socket.create_connection(("127.0.0.1", server_port))
            _forward(client, server, 0)
            _forward(server, client, delay_s)


def _run_until_closed(function: Callable[[], None]) -> None:
    def run() -> None:
        with suppress(OSError):
            function()
    threading.Thread(target=run, daemon=True).start()


def _forward(source: socket.socket, target: socket.socket, delay_s: float) -> None:
    pending: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def read() -> None:
        with suppress(OSError):
            while data := source.recv(1 << 16):
                pending.put((time.monotonic() + delay_s, data))
        pending.put((0, b""))

    def write() -> None:
        for send_at, data in iter(pending.get, (0, b"")):
            time.sleep(max(send_at - time.monotonic(), 0))
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)
    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    _run_until_closed(read)
    _run_until_closed(write)


def _time_repeatedly(*steps: Callable[[], object]) -> list[float]:
    times = []
    for _ in range(BASELINE_SAMPLES):
        began = time.monotonic()
        for step in steps:
            step()
        times.append(1000 * (time.monotonic() - began))
    return times


def time_fsyncs(directory: Path) -> list[float]:
    with open(directory / "fsync-probe", "ab", buffering=0) as file:
        return _time_repeatedly(lambda: file.write(bytes(4096)), lambda: os.fdatasync(file.fileno()))


def time_pings(port: int) -> list[float]:
    with socket.create_connection(("127.0.0.1", port), 60) as connection, connection.makefile("rb") as replies:
        return _time_repeatedly(lambda: connection.sendall(encode(("PING",))), lambda: read_reply(replies))


def time_visibility(pair: SitePair, probes: int) -> list[float]:
    """From the scheduled time of a SET at one site to its keyspace notification at the other."""
    def write() -> list[float]:
        times = [time.monotonic()]
        with pair.eu.connect(60) as connection, connection.makefile("rb") as replies:
            for number in range(probes):
                times.append(times[-1] + random.expovariate(PROBES_PER_SECOND))
                time.sleep(max(times[-1] - time.monotonic(), 0))
                connection.sendall(encode(("SET", "key:probe", number)))
                read_reply(replies)
        return times[1:]

    expect("+OK", pair.us.port, "CONFIG", "SET", "notify-keyspace-events", "K$")
    with pair.us.connect(60) as subscriber, subscriber.makefile("rb") as events, ThreadPoolExecutor() as pool:
        subscriber.sendall(encode(("SUBSCRIBE", "__keyspace@0__:key:probe")))
        read_reply(events)
        writer, arrivals = pool.submit(write), []
        for _ in range(probes):
            read_reply(events)
            arrivals.append(time.monotonic())
        return [1000 * (arrived - sent) for sent, arrived in zip(writer.result(), arrivals)]
