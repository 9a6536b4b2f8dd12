# SPDX-License-Identifier: BSD-3-Clause
"""Measures what the metrics port costs the event loop, with nearly every command in use.

    tools/bench metrics [--server BINARY] [--requests N] [--keys N]

The cost of a request is the CPU time of the main thread from before it to after its response. The pause between requests
lets the caches cool, as between real scrapes. The flood has 1000 concurrent connections that request /metrics.
"""
import argparse
import contextlib
import http.client
import resource
import select
import socket
import statistics
import time
from typing import Any, List

import redis  # type: ignore[import]

from .cpu_time import main_thread_ms
from .launcher import Server
from .options import KEEL_SERVER
from .ports import free_port
from .resp import encode

# They would end the server, change its role or its settings, or start a child process.
SKIPPED = ("shutdown", "debug", "sync", "psync", "replicaof", "slaveof", "failover", "client|pause", "config|resetstat", "bg")


def use_every_command(client: Any, port: int) -> int:
    """Calls each command with dummy arguments; an error reply also counts as a call. Returns the number of histograms."""
    client.response_callbacks.clear()
    for container in client.execute_command("COMMAND"):
        for name, arity, *_ in [container] + container[9]:
            if name.startswith(SKIPPED):
                continue
            arguments = name.split("|")
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(encode((*arguments, *["1"] * (abs(arity) - len(arguments)))))
                select.select([connection], [], [], 0.05)
    return int(client.execute_command("INFO", "latencystats").count("latency_percentiles"))


def measure_path(pid: int, port: int, path: str, requests: int) -> None:
    costs = []
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        for _ in range(requests):
            time.sleep(0.1)
            before = main_thread_ms(pid)
            connection.request("GET", path)
            size = len(connection.getresponse().read())
            time.sleep(0.002)  # the kernel adds the time when the thread sleeps
            costs.append(main_thread_ms(pid) - before)
    print("%-12s %8d bytes   event loop: median %.2f ms, maximum %.2f ms" % (path, size, statistics.median(costs), max(costs)))


def measure_gets(client: Any, label: str) -> None:
    times: List[float] = []
    end = time.monotonic() + 3
    while (started := time.monotonic()) < end:
        client.execute_command("GET", "key:1")
        times.append(1000 * (time.monotonic() - started))
    percentiles = statistics.quantiles(times, n=100)
    print("GET %-15s p50 %.2f ms, p99 %.2f ms" % (label, percentiles[49], percentiles[98]))


def measure_flood(client: Any, port: int) -> None:
    measure_gets(client, "without HTTP")
    with contextlib.ExitStack() as stack:
        for _ in range(1000):
            stack.enter_context(socket.create_connection(("127.0.0.1", port))).sendall(b"GET /metrics HTTP/1.1\r\n\r\n" * 10)
        measure_gets(client, "in the flood")


def main(arguments: List[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench metrics")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--requests", type=int, default=50)
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args(arguments)
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, 4096), hard_limit))
    metrics_port = free_port()
    with contextlib.ExitStack() as stack:
        server = Server(stack, options.server)
        server.start("--metrics-port", metrics_port, "--dir", server.directory, "--save", "", "--logfile", "log",
                     "--enable-debug-command", "yes", "--tcp-backlog", 2048)
        client = redis.Redis("127.0.0.1", server.port, decode_responses=True)
        print("%d commands in use, %d keys" % (use_every_command(client, server.port), options.keys))
        client.execute_command("DEBUG", "POPULATE", options.keys)
        for path in ("/healthz", "/metrics", "/api/status", "/api/tables"):
            measure_path(server.pid, metrics_port, path, options.requests)
        measure_flood(client, metrics_port)
    return 0
