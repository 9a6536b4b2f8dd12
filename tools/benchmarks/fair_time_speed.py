# SPDX-License-Identifier: BSD-3-Clause
"""Measures what a bystander waits while other clients overload the server, how exact `user-limit` is, and whether
voters keep their primary.

    tools/bench fair-time [--server BINARY] [--redis88 BINARY] [--valkey BINARY] [--rounds N] [--only A,B]

scripts      Another user has 200 connections, which each repeat a script of 0.4 ms. The bystander sends a GET, and pauses
             for up to 2 ms after each reply.
handshakes   1,000 accepted TLS connections (RSA 2048) send their hello at once. The bystander repeats a GET until all are
             answered.
background   keel only. The median CPU time of the main thread between two polls, while KEYS, ZUNIONSTORE, FT.AGGREGATE,
             FT.CREATE, a forkless BGSAVE and NAMESPACE ADD work on 400,000 hashes and two sorted sets of that size.
voters       keel only. Each of these loads runs on the primary of three voters with an election timeout of 1 s. So do
             commands on a million elements, and GETs with I/O threads beside two busy processes. The exit status is 1
             if the primary changes.
user-limit   keel only. Each user has 50 such connections for 5 s.

The server runs on one core, and the clients on another. Each result is the median of the rounds.
"""
import argparse
import os
import random
import resource
import select
import signal
import socket
import ssl
import statistics
import time
from contextlib import ExitStack, suppress
from typing import BinaryIO, Callable, Mapping

from . import tls
from .checks import wait_until
from .launcher import Process, Server, temporary_directory
from .machine import LOAD_CORE, SERVER_CORE, on_core
from .options import add_server_options, find_servers, positive
from .ports import free_port
from .resp import call, encode, expect, parse_info, read_reply
from .results import print_markdown_table
from .slice_timer import SliceTimer, compile_library

SCRIPT = "for i = 1, tonumber(ARGV[1]) do end"
SCRIPT_S = 0.0004
DURATION_S = 5
HANDSHAKES = 1000
PARTS = ["waits", "background", "user-limit", "voters"]


class Launch:
    """Starts the server of a case, alone or as the primary of three voters."""

    def __init__(self, stack: ExitStack, binary: str, has_voters: bool = False) -> None:
        self.stack, self.binary, self.has_voters = stack, binary, has_voters
        self.group: list[Server] = []
        self.history = ""

    def __call__(self, *settings: object, environment: Mapping[str, str] = tls.ENVIRONMENT) -> Server:
        voting = ("--consistency-voters", 3, "--consistency-election-timeout", 1000, "--repl-diskless-sync-delay", 0)
        server = Server(self.stack, self.binary, prefix=on_core(SERVER_CORE), environment=environment)
        server.start("--save", "", "--dir", server.directory, *settings, *(voting if self.has_voters else ()))
        for user in "a", "b":
            expect("+OK", server.port, "ACL", "SETUSER", user, "on", ">secret", "+@all", "~*")
        self.group = [server, *(Server(self.stack, self.binary) for _ in range(2 if self.has_voters else 0))]
        for replica in self.group[1:]:
            replica.start("--save", "", "--dir", replica.directory, "--replicaof", "127.0.0.1", server.port, *voting)
        if self.has_voters:
            wait_until("the voters", lambda: all(self.replication(one)["consistency_state"] == "ready" for one in self.group))
            self.history = self.replication(server)["master_replid"]
        return server

    @staticmethod
    def replication(server: Server) -> Mapping[str, str]:
        return parse_info(call(server.port, "INFO", "replication"))

    def has_kept_primary(self) -> bool:
        reports = [self.replication(server) for server in self.group]
        return [(one["role"], one["master_replid"]) for one in reports] == [(role, self.history) for role in ("master", "slave", "slave")]


def start_scripts(stack: ExitStack, server: Server, user: str, connections: int) -> None:
    loops = 20_000_000
    started = time.perf_counter()
    call(server.port, "EVAL", SCRIPT, 0, loops)
    loops = int(loops * SCRIPT_S / (time.perf_counter() - started))
    load = Process(stack, "redis-benchmark", prefix=on_core(LOAD_CORE))
    load.spawn("-p", server.port, "--user", user, "-a", "secret", "-c", connections, "-n", 2_000_000_000, "-q", "EVAL", SCRIPT, 0, loops)


def time_get(connection: socket.socket, replies: BinaryIO) -> float:
    started = time.perf_counter()
    connection.sendall(encode(("GET", "key")))
    read_reply(replies)
    return time.perf_counter() - started


def p99_beside_scripts(stack: ExitStack, launch: Launch) -> float:
    server = launch()
    bystander = stack.enter_context(server.connect())
    replies = stack.enter_context(bystander.makefile("rb"))
    start_scripts(stack, server, "a", 200)
    time.sleep(1)
    waits = []
    end = time.monotonic() + DURATION_S
    while time.monotonic() < end:
        waits.append(time_get(bystander, replies))
        time.sleep(random.uniform(0, 0.002))
    return sorted(waits)[len(waits) * 99 // 100]


def client_hello() -> bytes:
    outgoing = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def is_answered(connection: socket.socket) -> bool:
    with suppress(BlockingIOError):
        return bool(connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT))
    return False


def longest_wait_beside_handshakes(stack: ExitStack, launch: Launch) -> float:
    port = free_port()
    certificate = tls.Certificate(temporary_directory(stack))
    server = launch("--tls-port", port, *certificate.server_settings)
    bystander = stack.enter_context(server.connect())
    replies = stack.enter_context(bystander.makefile("rb"))
    pending = []
    for _ in range(HANDSHAKES):
        pending.append(stack.enter_context(socket.create_connection(("127.0.0.1", port))))
        time_get(bystander, replies)  # so that the listen queue does not overflow
    hello = client_hello()
    server.child.send_signal(signal.SIGSTOP)
    for connection in pending:
        connection.sendall(hello)
    server.child.send_signal(signal.SIGCONT)
    longest = 0.0
    while pending:
        longest = max(longest, time_get(bystander, replies))
        while pending and is_answered(pending[0]):
            pending.pop(0)
    return longest


def repeat(server: Server, count: int, arguments: str) -> None:
    """`arguments` are those of redis.call(), with `i` counting from 1."""
    for first in range(0, count, 2000):
        expect("$-1", server.port, "EVAL", "for i = %d, %d do redis.call(%s) end" % (first + 1, first + 2000, arguments), 0)


def median_iteration_of_all_tasks(stack: ExitStack, launch: Launch) -> float:
    timer = SliceTimer(stack, compile_library(str(temporary_directory(stack))))
    server = launch("--snapshot-method", "forkless", environment=timer.environment)
    expect("+OK", server.port, "FT.CREATE", "first", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC")
    for arguments in "'HSET', 'doc:' .. i, 'n', i", "'ZADD', 'a', i, 'a' .. i", "'ZADD', 'b', i, 'b' .. i":
        repeat(server, 400_000, arguments)
    requests = ["KEYS *", "ZUNIONSTORE union 2 a b", "FT.AGGREGATE first * LOAD 1 @n GROUPBY 1 @n REDUCE COUNT 0 LIMIT 0 1 TIMEOUT 0",
                "FT.CREATE second PREFIX 1 doc: SCHEMA n TAG", "BGSAVE", "NAMESPACE ADD docs doc: ordered yes"]
    connections = [stack.enter_context(server.connect()) for _ in requests]
    for connection, request in zip(connections, requests):
        connection.sendall(encode(tuple(request.split())))
    with timer.record() as slices_us:
        select.select(connections[:3], [], [])  # until the first of the commands ends
    for connection in connections:
        read_reply(stack.enter_context(connection.makefile("rb")))
    return statistics.median(slices_us) / 1e6


def run_long_commands(stack: ExitStack, launch: Launch) -> None:
    server = launch()
    for arguments in "'XADD', 'stream', '*', 'f', i", "'ZADD', 'zset', i, 'm' .. i":
        repeat(server, 1_000_000, arguments)
    connection = stack.enter_context(server.connect())
    replies = stack.enter_context(connection.makefile("rb"))
    for request in ("XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >", "XAUTOCLAIM stream g other 0 0 COUNT 1000000",
                    "XGROUP DELCONSUMER stream g other", "ZRANGESTORE copy zset 0 -1", "ZUNIONSTORE union 2 zset copy",
                    "ZPOPMIN zset 900000", "WAIT 2 0"):
        connection.sendall(encode(tuple(request.split())))
        read_reply(replies)


def run_threads_on_busy_host(stack: ExitStack, launch: Launch) -> None:
    server = launch("--io-threads", 4)
    for core in SERVER_CORE, LOAD_CORE:
        Process(stack, "sh", prefix=on_core(core)).spawn("-c", "while :; do :; done")
    benchmark = Process(stack, "redis-benchmark", prefix=on_core(LOAD_CORE))
    benchmark.spawn("-p", server.port, "-c", 200, "-n", 2_000_000_000, "-q", "GET", "key")
    time.sleep(DURATION_S)


def keeps_primary(binary: str, load: Callable[[ExitStack, Launch], object]) -> bool:
    with ExitStack() as stack:
        launch = Launch(stack, binary, has_voters=True)
        load(stack, launch)
        time.sleep(2)  # for an election that has begun
        has_kept = launch.has_kept_primary()
    return has_kept


def usage_per_second(stack: ExitStack, binary: str, limits: str, users: str) -> dict[str, dict[str, float]]:
    def usage() -> dict[str, dict[str, float]]:
        info = parse_info(call(server.port, "INFO", "users"))
        return {user: {name: float(value) for name, _, value in (pair.partition("=") for pair in info["user_" + user].split(","))}
                for user in users}

    server = Launch(stack, binary)()
    expect("+OK", server.port, "CONFIG", "SET", "user-limit", limits)
    for user in users:
        start_scripts(stack, server, user, 50)
    time.sleep(1)
    before, started = usage(), time.monotonic()
    time.sleep(DURATION_S)
    after, seconds = usage(), time.monotonic() - started
    return {user: {name: (value - before[user][name]) / seconds for name, value in after[user].items()} for user in users}


def median(rounds: int, measure: Callable[[ExitStack], float]) -> float:
    results = []
    for _ in range(rounds):
        with ExitStack() as stack:
            results.append(measure(stack))
    return statistics.median(results)


def limit_rows(binary: str, rounds: int) -> list[list[str]]:
    def ratio(stack: ExitStack) -> float:
        used = usage_per_second(stack, binary, "a weight 1 ; b weight 3", "ab")
        return used["b"]["cpu_usec"] / used["a"]["cpu_usec"]

    def alone(limit: str, *fields: str) -> float:
        return median(rounds, lambda stack: sum(map(usage_per_second(stack, binary, "a " + limit, "a")["a"].__getitem__, fields)))

    return [["weights 3 and 1", "%.2f times the CPU time" % median(rounds, ratio)],
            ["weight 1, alone", "%.1f %% of a core" % (alone("weight 1", "cpu_usec") / 10_000)],
            ["cpu 20", "%.1f %% of a core" % (alone("cpu 20", "cpu_usec") / 10_000)],
            ["requests 500", "%.0f per second" % alone("requests 500", "requests")],
            ["bandwidth 50000", "%.0f bytes per second" % alone("bandwidth 50000", "bytes_in", "bytes_out")]]


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench fair-time", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--rounds", type=positive, default=3)
    parser.add_argument("--only", type=lambda text: text.split(","), default=PARTS, help="of " + ", ".join(PARTS))
    options = parser.parse_args(arguments)
    servers = find_servers(options)
    os.sched_setaffinity(0, {LOAD_CORE})
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, 4 * HANDSHAKES), hard_limit))

    def milliseconds(case: Callable[[ExitStack, Launch], float], binary: str) -> str:
        return "%.1f" % (1000 * median(options.rounds, lambda stack: case(stack, Launch(stack, binary))))

    if "waits" in options.only:
        cases = {"GET p99 beside 200 connections with scripts": p99_beside_scripts,
                 "longest GET beside 1,000 TLS handshakes": longest_wait_beside_handshakes}
        print_markdown_table(["wait, ms", *servers],
                             [[name, *(milliseconds(case, binary) for binary in servers.values())] for name, case in cases.items()])
    if "background" in options.only:
        print("One iteration with all background tasks: %s ms\n" % milliseconds(median_iteration_of_all_tasks, servers["keel"]))
    if "user-limit" in options.only:
        print_markdown_table(["`user-limit`", "result"], limit_rows(servers["keel"], options.rounds))
    if "voters" not in options.only:
        return 0
    loads: dict[str, Callable[[ExitStack, Launch], object]] = {
        "background tasks": median_iteration_of_all_tasks, "handshakes": longest_wait_beside_handshakes,
        "long commands": run_long_commands, "scripts": p99_beside_scripts, "I/O threads on a busy host": run_threads_on_busy_host}
    kept = {name: keeps_primary(servers["keel"], load) for name, load in loads.items()}
    print_markdown_table(["load on three voters", "primary"], [[name, "kept" if is_kept else "lost"] for name, is_kept in kept.items()])
    return 0 if all(kept.values()) else 1
