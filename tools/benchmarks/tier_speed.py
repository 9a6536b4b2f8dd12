# SPDX-License-Identifier: BSD-3-Clause
"""Measures compression and the disk tier. Data files go to TMPDIR. Exits with 1 if a measurement is invalid.

hot        CPU time of all threads per request of 50 clients for 10,000 hot keys of 256 bytes. `tier-mode disk` alternates with a
           server that has the same keys in memory: first with no other keys, then with twice maxmemory of cold values.
compress   Keys held until OOM, and the cost of reading a compressed value. The values are the records of `apt-cache dumpavail`
           as JSON, shuffled, each used once. maxmemory is a third of their size, so that they do not run out.
disk       Ten times maxmemory is written. Memory per cold key is the growth of used_memory since the start, with all values
           moved to disk, so it includes the hash table and buffers. Then writing continues until OOM.
memcached  Uniformly random GETs of 50 clients, alternating with memcached and extstore. Each server may use all cores, and has a
           cgroup of 1.3 times maxmemory, which includes its page cache.
slow-disk  Latency of 2,000 hot GETs per second, timed from their scheduled start, while 50 clients read cold keys. The slow disk
           is simulated: DEBUG TIER-FAULT delays each call by 100 ms, which also selects the read threads instead of io_uring.
large      The longest slice (slice_timer.py) while a string of 100 MB, or a hash of a million fields, is moved to disk by a lower
           maxmemory; and while it is read back with GET or HGET. The longest of all rounds counts.

Keys have 20 bytes. Unless stated otherwise, values are 1,024 incompressible bytes, and every reply is compared in full.
The eviction policy is noeviction. Results are medians of the rounds.
"""
import json
import random
import re
import statistics
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any, Callable, Sequence, TypeVar

import redis  # type: ignore[import]

from .checks import RowFailed, require
from .machine import output_of
from .options import positive
from .results import Metrics
from .slice_timer import SliceTimer, compile_library
from .tier_servers import CGROUP_FACTOR, MB, VALUE_BYTES, Keel, Memcached, Options, Server, make_parser, report, run_rows

HOT = {"first": 10**12, "keys": 10_000, "size": 256}
Case = TypeVar("Case")


def alternate(cases: Sequence[Case], rounds: int, measure: Callable[[Case], Metrics]) -> list[Metrics]:
    results = [[measure(case) for case in cases] for _ in range(rounds)]
    return [{name: statistics.median(run[name] for run in runs) for name in runs[0]} for runs in zip(*results)]


def write_hot_keys(server: Keel) -> None:
    server.write_all(**HOT)
    server.wait_until("the hot keys to stay in memory", lambda: server.verify_all(milliseconds=300, **HOT)["cold"] == 0)


def measure_hot(stack: ExitStack, options: Options) -> None:
    report("hot: CPU time per request (goal: at most 1.10 times)")
    servers = [Keel(stack, options, "off", 10 * options.maxmemory, pinned=True),
               Keel(stack, options, "disk", options.maxmemory, pinned=True)]
    for other_keys in (0, 2 * options.maxmemory // VALUE_BYTES):
        for server in servers:
            if other_keys:
                server.write_all(other_keys)
            write_hot_keys(server)
        for command, pipeline in (("GET", 1), ("GET", 16), ("SET", 1), ("SET", 16)):
            off, on = alternate(servers, 3 * options.rounds, lambda server: server.load(
                command, connections=50, pipeline=pipeline, milliseconds=options.milliseconds // 10, **HOT))
            require(on["cold"] == 0, "hot keys were read from the disk")
            report("  %7d cold keys, %s, pipeline %2d: off %.3f us, on %.3f us, %.2f times" % (
                servers[1].info()["tier_disk_keys"], command, pipeline, off["cpu_us"], on["cpu_us"], on["cpu_us"] / off["cpu_us"]))


def read_package_records() -> list[bytes]:
    text = subprocess.run(["apt-cache", "dumpavail"], check=True, capture_output=True, encoding="utf-8").stdout
    packages = (dict(re.findall(r"^(\S+): (.*(?:\n .*)*)", paragraph, re.MULTILINE)) for paragraph in text.split("\n\n"))
    records = sorted({json.dumps(package, separators=(",", ":"), ensure_ascii=False).encode() for package in packages if package})
    require(len(records) >= 30_000, "apt has only %d package records; run apt-get update" % len(records))
    random.Random(1).shuffle(records)
    return records


def store_until_full(server: Keel, records: list[bytes], as_documents: bool) -> None:
    for number, record in enumerate(records):
        key = "key:%016d" % number
        try:
            server.client.execute_command(*(("JSON.SET", key, "$", record) if as_documents else ("SET", key, record)))
        except redis.ResponseError as error:
            require("maxmemory" in str(error), str(error))
            return
    raise RowFailed("all %d records fit into maxmemory" % len(records))


def verify_records(server: Keel, records: list[bytes], command: str) -> None:
    for number in range(server.client.dbsize()):
        reply = server.client.execute_command(command, "key:%016d" % number)
        require(reply is not None and json.loads(reply) == json.loads(records[number]), "record %d differs" % number)


def measure_compress(stack: ExitStack, options: Options) -> None:
    records = read_package_records()
    total = sum(map(len, records))
    maxmemory = total // 3 // MB * MB
    report("compress: records of %d bytes on average, maxmemory %d MB (goal: twice the keys)" % (total / len(records), maxmemory // MB))
    for label, command in (("strings", "GET"), ("documents", "JSON.GET")):
        servers = [Keel(stack, options, mode, maxmemory, pinned=True) for mode in ("off", "compress")]
        empty_mb = servers[0].resident_mb()
        for server in servers:
            store_until_full(server, records, command == "JSON.GET")
        time.sleep(2)  # the allocator returns free pages with a delay
        keys = [server.client.dbsize() for server in servers]
        report("  %s: off %d keys, on %d keys, %.2f times; RSS off %.1f MB, on %.1f MB, empty %.1f MB" % (
            label, keys[0], keys[1], keys[1] / keys[0], servers[0].resident_mb(), servers[1].resident_mb(), empty_mb))
        for pipeline, name, metric in ((16, "CPU time, pipeline 16", "cpu_us"), (1, "median latency", "p50_us")):
            off, on = alternate(servers, options.rounds,
                                lambda server: server.load(command, server.client.dbsize(), size=0, pipeline=pipeline))
            require(on["cold"] > 0.5, "only %.0f %% of the reads were cold" % (100 * on["cold"]))
            added = (on[metric] - off[metric]) / (on["cold"] if metric == "cpu_us" else 1)
            report("    %s of each key, %s: off %.1f us, on %.1f us (%.0f %% cold, %.0f %% promoted); a cold one adds %.1f us" % (
                command, name, off[metric], on[metric], 100 * on["cold"], 100 * on["promoted"], added))
        verify_records(servers[1], records, command)


def measure_disk(stack: ExitStack, options: Options) -> None:
    report("disk: maxmemory %d MB (goals: ten times maxmemory, 55 bytes per cold key)" % (options.maxmemory // MB))
    server = Keel(stack, options, "disk", options.maxmemory)
    empty = server.info()["used_memory"]
    keys = 10 * options.maxmemory // VALUE_BYTES
    result = server.write_all(keys)
    server.settle()
    report("  10 times maxmemory: %d keys, %.0f SETs/s; used_memory %.1f MB, RSS %.1f MB" % (
        keys, result["per_second"], server.info()["used_memory"] / MB, server.resident_mb()))
    server.client.config_set("tier-always", "yes")
    server.wait_until("all values to be on disk", lambda: server.info()["tier_disk_keys"] == keys)
    server.client.config_set("tier-always", "no")
    report("  memory per cold key: %.1f bytes" % ((server.info()["used_memory"] - empty) / keys))
    try:
        server.write_all(2 * keys, first=keys)  # exceeds tier-max-size, so it ends with OOM
    except RowFailed as error:
        require("returned -OOM" in str(error), str(error))
    report("  first OOM at %.1f times maxmemory, limited by %s; RSS %.1f MB" % (
        server.client.dbsize() * VALUE_BYTES / options.maxmemory, server.info()["tier_limited_by"], server.resident_mb()))
    server.verify_all(keys, milliseconds=options.milliseconds)


def measure_memcached(stack: ExitStack, options: Options) -> None:
    limit, keys = int(CGROUP_FACTOR * options.maxmemory), options.multiple * options.maxmemory // VALUE_BYTES
    report("memcached: GETs of %d MB of values in cgroups of %d MB (goal: at least 1.00 times)" % (keys * VALUE_BYTES // MB, limit // MB))
    servers: dict[str, Server] = {}
    for threads in options.ext_threads:
        peer = Memcached(stack, options, limit, threads)
        peer.fill(keys)
        servers["%s, ext_threads %d" % (output_of("memcached", "-V"), threads)] = peer
    servers["keel"] = keel = Keel(stack, options, "disk", options.maxmemory, limit=limit)
    keel.write_all(keys)

    def read(server: Server) -> Metrics:
        return server.load("GET", keys, connections=50, milliseconds=options.milliseconds)

    alternate(list(servers.values()), 1, read)  # warm-up
    results = alternate(list(servers.values()), options.rounds, read)
    for name, result in zip(servers, results):
        report("  %-33s %6.0f GETs/s, p99 %.2f ms, %.0f %% cold; per GET %.1f us of CPU, %.0f bytes from the disk" % (
            name, result["per_second"], result["p99_us"] / 1000, 100 * result["cold"], result["cpu_us"], result["read_bytes"]))
    report("  keel (%s): %.2f times the fastest memcached" % (
        keel.info()["tier_read_method"], results[-1]["per_second"] / max(result["per_second"] for result in results[:-1])))


def measure_slow_disk(stack: ExitStack, options: Options) -> None:
    report("slow-disk: hot GETs, with disk calls delayed by 100 ms through DEBUG TIER-FAULT (goal: p99 under 1 ms)")
    server = Keel(stack, options, "disk", options.maxmemory, pinned=True)
    keys = 3 * options.maxmemory // VALUE_BYTES
    server.write_all(keys)
    write_hot_keys(server)
    for fault in ("READ-DELAY", "WRITE-DELAY"):
        server.client.execute_command("DEBUG", "TIER-FAULT", fault, 100)

    def read(readers: int) -> Metrics:
        with ThreadPoolExecutor() as pool:
            cold = pool.submit(server.load, "GET", keys, connections=readers, milliseconds=options.milliseconds) if readers else None
            hot = server.load("GET", rate=2000, milliseconds=options.milliseconds, **HOT)
        require(cold is None or cold.result()["p50_us"] >= 100_000, "the cold reads were not delayed")
        return dict(hot, readers=readers, others=cold.result()["per_second"] if cold else 0)

    for result in alternate((0, 50), options.rounds, read):
        report("  %(readers)2d cold readers (%(others)3.0f GETs/s): p50 %(p50_us).0f us, p99 %(p99_us).0f us, max %(max_us).0f us" % result)


def write_large_string(client: Any) -> Callable[[], bool]:
    """This function and the next return a check that reads the key."""
    value = random.Random(1).randbytes(100 * MB)
    client.set("large", value)
    return lambda: bool(client.get("large") == value)


def write_large_hash(client: Any) -> Callable[[], bool]:
    script = "for i = ARGV[1], ARGV[1] + 9999 do redis.call('HSET', KEYS[1], 'field:' .. i, redis.sha1hex(i)) end"
    for first in range(0, 1_000_000, 10_000):
        client.eval(script, 1, "large", first)
    value = client.hget("large", "field:999999")
    return lambda: bool(client.hget("large", "field:999999") == value and client.hlen("large") == 1_000_000)


def measure_large(stack: ExitStack, options: Options) -> None:
    report("large: the longest slice")
    timer = SliceTimer(stack, compile_library(stack.enter_context(tempfile.TemporaryDirectory())))
    server = Keel(stack, options, "disk", 1024 * MB, disk=2048 * MB, environment=timer.environment)
    client = server.client

    def is_on_disk() -> bool:
        return bool(client.object("TIER", "large") == b"disk" and server.info()["used_memory"] < 16 * MB)

    for label, write in (("string of 100 MB", write_large_string), ("hash of a million fields", write_large_hash)):
        cooling_us, loading_us = 0, 0
        for _ in range(options.rounds):
            client.flushall()
            is_intact = write(client)
            with timer.record() as slices_us:
                client.config_set("maxmemory", 32 * MB)
                server.wait_until("the value to be on disk", is_on_disk)
            cooling_us = max(cooling_us, *slices_us)
            client.config_set("maxmemory", 1024 * MB)
            with timer.record() as slices_us:
                require(is_intact(), "the value differs")
                client.ping()  # ends the last slice
            loading_us = max(loading_us, *slices_us)
        report("  %s: %.1f ms to disk, %.1f ms back" % (label, cooling_us / 1000, loading_us / 1000))


ROWS = {"hot": measure_hot, "compress": measure_compress, "disk": measure_disk, "memcached": measure_memcached,
        "slow-disk": measure_slow_disk, "large": measure_large}


def main(arguments: list[str]) -> int:
    parser = make_parser("tier", __doc__)
    parser.add_argument("--only", metavar="ROW,...", type=lambda text: text.split(","), default=list(ROWS))
    parser.add_argument("--rounds", metavar="N", type=positive, default=3, help="default 3; hot has three times as many")
    parser.add_argument("--milliseconds", metavar="N", type=positive, default=3000, help="of a round (default 3000); hot takes a tenth")
    parser.add_argument("--multiple", metavar="N", type=positive, default=10, help="memcached: data size over maxmemory (default 10)")
    parser.add_argument("--ext-threads", metavar="N", type=positive, nargs="+", default=[4, 16], help="one memcached for each number")
    options = parser.parse_args(arguments)
    if not set(options.only) <= set(ROWS):
        parser.error("the rows are " + ", ".join(ROWS))
    return run_rows(options, [ROWS[name] for name in options.only])
