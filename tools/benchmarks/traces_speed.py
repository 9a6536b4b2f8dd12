# SPDX-License-Identifier: BSD-3-Clause
"""Replays cache traces and compares the misses of the eviction policies of keel and Valkey.

    tools/bench traces [--server BINARY] [--valkey BINARY] [--requests N] [FORMAT:FILE...]

FORMAT is `text` (a key per line), `int32` or `int64` (binary keys). Files may be compressed with xz or gzip.

Each access is a SET NX of 400 bytes, which uses the key or inserts it. Above its memory when empty, each server gets 500 bytes
for each of 1 %, 5 % and 20 % of the distinct keys; sizes below 500 keys are skipped. The server's wall clock advances by a second
for every 100 requests, because LRU cannot order the accesses within one second.

The workload `job results` always runs first, and is not part of the mean. It writes keys, and reads each once, 3,000 writes later,
with GET. There is memory for 11,800 keys. It fails if allkeys-reuse misses over 5 % more of the reads than LRU.
"""
import argparse
import contextlib
import gzip
import lzma
import os
import socket
import statistics
import struct
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .options import KEEL_SERVER, PEERS, ROOT
from .redis_py import started

BATCH = 100
BYTES_PER_KEY = 500
MIN_KEYS = 500
SET = b"*4\r\n$3\r\nSET\r\n$12\r\nkey:%08d\r\n$400\r\n" + b"v" * 400 + b"\r\n$2\r\nNX\r\n"
MISS, HIT = b"+OK\r\n", b"$-1\r\n"
GET = b"*2\r\n$3\r\nGET\r\n$12\r\nkey:%08d\r\n"
JOBS, JOB_DELAY, JOB_CAPACITY, MAX_EXTRA_JOB_MISSES = 100_000, 3000, 11_800, 0.05


def read_trace(argument: str, limit: int) -> list[int]:
    """The keys, numbered from 0 in the order of their first access."""
    kind, _, path = argument.partition(":")
    if kind not in ("text", "int32", "int64") or not os.path.isfile(path):
        raise SystemExit("%s: expected text:FILE, int32:FILE or int64:FILE with an existing file" % argument)
    data = Path(path).read_bytes()
    data = lzma.decompress(data) if path.endswith(".xz") else gzip.decompress(data) if path.endswith(".gz") else data
    width = 4 if kind == "int32" else 8
    keys = data.splitlines()[:limit] if kind == "text" else [data[at:at + width] for at in range(0, len(data), width)[:limit]]
    numbers: dict[bytes, int] = {}
    return [numbers.setdefault(key, len(numbers)) for key in keys]


class WallClock:
    """Moves the clock of a server that was started with `environment`."""

    def __init__(self, directory: str) -> None:
        library, path = os.path.join(directory, "clock.so"), os.path.join(directory, "clock")
        subprocess.run(["cc", "-O2", "-shared", "-fPIC", "-o", library, os.path.join(ROOT, "tests/e2e/wall_clock.c")], check=True)
        self._file = os.open(path, os.O_CREAT | os.O_WRONLY)
        self.environment = {"LD_PRELOAD": library, "KEEL_TEST_CLOCK": path}

    def set_ahead(self, seconds: int) -> None:
        os.pwrite(self._file, struct.pack("=q", seconds), 0)


def count_misses(connection: socket.socket, keys: list[int]) -> int:
    connection.sendall(b"".join([SET % key for key in keys]))
    replies = connection.recv(len(MISS) * len(keys), socket.MSG_WAITALL)
    if replies.count(MISS) + replies.count(HIT) != len(keys):
        raise SystemExit("unexpected replies: %r" % replies)
    return replies.count(MISS)


@contextlib.contextmanager
def cache(binary: str, policy: str, capacity: int, clock: WallClock) -> Iterator[socket.socket]:
    clock.set_ahead(0)
    with started(binary, **clock.environment) as client:
        with socket.create_connection(("127.0.0.1", client.info("server")["tcp_port"])) as connection:
            count_misses(connection, [0] * BATCH)  # allocates the buffers of the connection
            client.flushall()
            client.config_set("maxmemory-policy", policy)
            client.config_set("maxmemory", client.info("memory")["used_memory"] + capacity * BYTES_PER_KEY)
            yield connection


def replay(binary: str, policy: str, trace: list[int], capacity: int, clock: WallClock) -> int:
    misses = 0
    with cache(binary, policy, capacity, clock) as connection:
        for first in range(0, len(trace), BATCH):
            clock.set_ahead(first // BATCH)
            misses += count_misses(connection, trace[first:first + BATCH])
    return misses


def job_result_miss_rate(binary: str, policy: str, clock: WallClock) -> float:
    misses = 0
    with cache(binary, policy, JOB_CAPACITY, clock) as connection, connection.makefile("rb") as replies:
        for first in range(0, JOBS, BATCH):
            clock.set_ahead(2 * first // BATCH)
            count_misses(connection, list(range(first, first + BATCH)))
            if first < JOB_DELAY:
                continue
            connection.sendall(b"".join([GET % (key - JOB_DELAY) for key in range(first, first + BATCH)]))
            for _ in range(BATCH):
                if replies.readline() == b"$-1\r\n":
                    misses += 1
                else:
                    replies.readline()
    return misses / (JOBS - JOB_DELAY)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench traces")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--valkey", default=os.path.join(PEERS, "valkey-server"), help="empty: only keel")
    parser.add_argument("--requests", type=int, default=1_000_000, help="the most to read from each trace")
    parser.add_argument("traces", nargs="*", metavar="FORMAT:FILE")
    options = parser.parse_args(arguments)
    columns = {"keel reuse": (options.server, "allkeys-reuse"), "keel LFU": (options.server, "allkeys-lfu")}
    if options.valkey:
        columns.update({"Valkey LRU": (options.valkey, "allkeys-lru"), "Valkey LFU": (options.valkey, "allkeys-lfu")})
    rows = []
    with tempfile.TemporaryDirectory(prefix="keel-bench-") as directory:
        clock = WallClock(directory)
        policies = {"keel LRU": (options.server, "allkeys-lru"), **columns}
        rates = {name: job_result_miss_rate(binary, policy, clock) for name, (binary, policy) in policies.items()}
        print("job results, reads that miss:", ", ".join("%s %.1f %%" % (name, 100 * rate) for name, rate in rates.items()), flush=True)
        if options.traces:
            print("%-24s %8s %12s" % ("misses relative to LRU", "keys", "LRU misses"), *("%11s" % name for name in columns))
        for argument in options.traces:
            trace = read_trace(argument, options.requests)
            for capacity in (len(set(trace)) * percent // 100 for percent in (1, 5, 20)):
                if capacity < MIN_KEYS:
                    continue
                lru = replay(options.server, "allkeys-lru", trace, capacity, clock)
                rows.append([replay(binary, policy, trace, capacity, clock) / lru for binary, policy in columns.values()])
                print("%-24s %8d %10.1f %%" % (os.path.basename(argument), capacity, 100 * lru / len(trace)),
                      *("%11.3f" % ratio for ratio in rows[-1]), flush=True)
    if rows:
        print("%-46s" % ("geometric mean of %d cases" % len(rows)), *("%11.3f" % statistics.geometric_mean(one) for one in zip(*rows)))
        print("%-46s" % "worst case", *("%11.3f" % max(one) for one in zip(*rows)))
    return int(rates["keel reuse"] > rates["keel LRU"] + MAX_EXTRA_JOB_MISSES)
