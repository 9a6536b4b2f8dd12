# SPDX-License-Identifier: BSD-3-Clause
"""Measures what encryption at rest adds to AOF writes, saving and loading.

    tools/bench encryption [--server BINARY] [--writes N] [--keys N] [--rounds N]

Each round runs every workload without and with `encryption-key-file`, in alternating order. The figures are the server's CPU
time, of all threads, so a slow disk does not hide the cost. They are medians, and the change is the median of the rounds' ratios.

Writes come from 50 connections, with `appendfsync everysec` and no rewrites. A load is a restart, with the files in the page
cache. It has two cores, since a thread decrypts, and its elapsed time is the one in the server's log.
Saved values are random, so that compression does not reduce the bytes to encrypt.
"""
import argparse
import random
import re
import secrets
import statistics
from contextlib import ExitStack
from functools import partial
from typing import Callable, Sequence

from .checks import require
from .closed_loop import build_generator, run_load
from .launcher import temporary_directory
from .machine import LOAD_CORE, SERVER_CORE
from .options import KEEL_SERVER, positive
from .pinned_server import PinnedServer, check_aof
from .resp import call, encode, expect
from .results import Metrics, print_markdown_table

Workload = Callable[[Sequence[object]], Metrics]  # from settings to CPU seconds by row
BATCH = 1000
LOG_RESOLUTION_S = 0.001


def cpu_seconds_of(server: PinnedServer, action: Callable[[], object]) -> float:
    before = server.cpu_seconds()
    action()
    return server.cpu_seconds() - before


def measure_load(server: PinnedServer, label: str) -> Metrics:
    keys = call(server.port, "DBSIZE")
    server.stop()
    server.respawn(prefix=["taskset", "-c", f"{SERVER_CORE},{LOAD_CORE}"])
    server.wait_until_ready()
    seconds = server.cpu_seconds()
    expect(keys, server.port, "DBSIZE")
    elapsed = re.findall(r"DB loaded from .*: ([\d.]+) seconds", server.log_tail())[-1]
    return {label: seconds, label + ", elapsed": max(float(elapsed), LOG_RESOLUTION_S)}


def measure_aof(binary: str, generator: str, writes: int, size: int, pipeline: int, settings: Sequence[object]) -> Metrics:
    with ExitStack() as stack:
        server = PinnedServer(stack, binary, "--save", "", "--appendonly", "yes", "--auto-aof-rewrite-percentage", 0, *settings)
        load = [generator, "--port", server.port, "--request", "set", "--count", writes, "--size", size, "--pipeline", pipeline]
        seconds = cpu_seconds_of(server, lambda: run_load(load))
        check_aof(server)
        label = f"{writes:,} SETs of {size:,} bytes, pipeline {pipeline}"
        loading = measure_load(server, "AOF load: " + label)
    return {"AOF writes: " + label: seconds, **loading}


def fill(server: PinnedServer, keys: int, size: int) -> None:
    values = random.Random(1)
    with server.connect() as connection, connection.makefile("rb") as replies:
        for first in range(0, keys, BATCH):
            pairs = (("key:%012d" % number, values.randbytes(size)) for number in range(first, min(first + BATCH, keys)))
            connection.sendall(encode(("MSET", *(argument for pair in pairs for argument in pair))))
            require(replies.readline() == b"+OK\r\n", "MSET failed")


def measure_rdb(binary: str, keys: int, size: int, settings: Sequence[object]) -> Metrics:
    with ExitStack() as stack:
        server = PinnedServer(stack, binary, "--save", "", *settings)
        fill(server, keys, size)
        seconds = cpu_seconds_of(server, lambda: expect("+OK", server.port, "SAVE", timeout=600))
        with open(server.directory / "dump.rdb", "rb") as file:
            require((b"key:0" in file.read(4096)) != bool(settings), "the snapshot's encryption does not match the settings")
        label = f"{keys:,} values of {size:,} bytes"
        loading = measure_load(server, "RDB load: " + label)
    return {"SAVE: " + label: seconds, **loading}


def compare(workload: Workload, encrypting: Sequence[object], rounds: int) -> list[list[str]]:
    runs = []
    for number in range(rounds):
        order = (False, True) if number % 2 == 0 else (True, False)
        runs.append({encrypts: workload(encrypting if encrypts else ()) for encrypts in order})
    rows = []
    for label in runs[0][False]:
        times = ("%.0f ms" % statistics.median(run[encrypts][label] * 1000 for run in runs) for encrypts in (False, True))
        ratio = statistics.median(run[True][label] / run[False][label] for run in runs)
        rows.append([label, *times, "%+.1f %%" % (100 * (ratio - 1))])
    return rows


def measure_rows(binary: str, writes: int = 3_000_000, keys: int = 2_000_000, rounds: int = 5) -> list[list[str]]:
    """Rows of a table with the columns: measurement, plain, encrypted, change. Slower workloads use a tenth of the counts."""
    aof, rdb = partial(measure_aof, binary, build_generator()), partial(measure_rdb, binary)
    few_writes, few_keys = max(writes // 10, 1), max(keys // 10, 1)
    workloads = [partial(aof, few_writes, 64, 1), partial(aof, writes, 64, 16), partial(aof, few_writes, 1024, 16),
                 partial(rdb, keys, 64), partial(rdb, few_keys, 1024)]
    with ExitStack() as stack:
        key_file = temporary_directory(stack) / "keys"
        key_file.touch(0o600)
        key_file.write_text(secrets.token_hex(32) + "\n")
        rows = [row for workload in workloads for row in compare(workload, ("--encryption-key-file", key_file), rounds)]
    return rows


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench encryption")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--writes", type=positive, default=3_000_000)
    parser.add_argument("--keys", type=positive, default=2_000_000)
    parser.add_argument("--rounds", type=positive, default=5)
    options = parser.parse_args(arguments)
    rows = measure_rows(options.server, options.writes, options.keys, options.rounds)
    print_markdown_table(["CPU time", "plain", "encrypted", "change"], rows)
    return 0
