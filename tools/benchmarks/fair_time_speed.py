# SPDX-License-Identifier: BSD-3-Clause
"""Measures what a bystander waits while other clients overload the server, and how exact `user-limit` is.

    tools/bench fair-time [--server BINARY] [--redis88 BINARY] [--valkey BINARY] [--rounds N]

scripts      Another user has 200 connections, which each repeat a script of 0.4 ms. The bystander sends a GET, and pauses
             for up to 2 ms after each reply.
handshakes   1,000 accepted TLS connections (RSA 2048) send their hello at once. The bystander repeats a GET until all are
             answered.
user-limit   keel only. Each user has 50 such connections for 5 s.

The server runs on one core, and the clients on another. Each result is the median of the rounds.
"""
import argparse
import os
import random
import resource
import signal
import socket
import ssl
import statistics
import time
from contextlib import ExitStack, suppress
from typing import BinaryIO, Callable

from . import tls
from .launcher import Process, Server, temporary_directory
from .machine import LOAD_CORE, SERVER_CORE, on_core
from .options import add_server_options, find_servers, positive
from .ports import free_port
from .resp import call, encode, expect, parse_info, read_reply
from .results import print_markdown_table

SCRIPT = "for i = 1, tonumber(ARGV[1]) do end"
SCRIPT_S = 0.0004
DURATION_S = 5
HANDSHAKES = 1000


def start_server(stack: ExitStack, binary: str, *settings: object) -> Server:
    server = Server(stack, binary, prefix=on_core(SERVER_CORE), environment=tls.ENVIRONMENT)
    server.start("--save", "", "--dir", server.directory, *settings)
    for user in "a", "b":
        expect("+OK", server.port, "ACL", "SETUSER", user, "on", ">secret", "+@all", "~*")
    return server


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


def p99_beside_scripts(stack: ExitStack, binary: str) -> float:
    server = start_server(stack, binary)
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


def longest_wait_beside_handshakes(stack: ExitStack, binary: str) -> float:
    port = free_port()
    certificate = tls.Certificate(temporary_directory(stack))
    server = start_server(stack, binary, "--tls-port", port, *certificate.server_settings)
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


def usage_per_second(stack: ExitStack, binary: str, limits: str, users: str) -> dict[str, dict[str, float]]:
    def usage() -> dict[str, dict[str, float]]:
        info = parse_info(call(server.port, "INFO", "users"))
        return {user: {name: float(value) for name, _, value in (pair.partition("=") for pair in info["user_" + user].split(","))}
                for user in users}

    server = start_server(stack, binary)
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
    options = parser.parse_args(arguments)
    servers = find_servers(options)
    os.sched_setaffinity(0, {LOAD_CORE})
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, 4 * HANDSHAKES), hard_limit))
    cases = {"GET p99 beside 200 connections with scripts": p99_beside_scripts,
             "longest GET beside 1,000 TLS handshakes": longest_wait_beside_handshakes}
    print_markdown_table(["wait, ms", *servers],
                         [[name, *("%.1f" % (1000 * median(options.rounds, lambda stack: case(stack, binary)))
                                   for binary in servers.values())]
                          for name, case in cases.items()])
    print_markdown_table(["`user-limit`", "result"], limit_rows(servers["keel"], options.rounds))
    return 0
