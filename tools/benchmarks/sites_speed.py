# SPDX-License-Identifier: BSD-3-Clause
"""Measures two active-active sites. Each is one server on its own core, with the AOF and default site settings.

cpu         CPU time per request of all threads and children, until the history is empty. The baseline is a primary and a
            replica with AOFs. 50 clients, 100,000 keys; the median of the rounds.
visibility  from a SET to its keyspace notification at the other site, through a proxy that delays the records. Beside it:
            a PING through that proxy, and an append of 4 KiB with fdatasync.
catch-up    both sites take a million writes during a partition. The times count from its end. Until the sites are equal,
            an open-loop client sends --rate GETs and SETs of shared keys per second to the first site.
absent      one site takes --writes SETs during a partition, and restarts before the other one catches up.
            A day at 1,000 writes per second is --writes 86400000.
sessions    one site is away while the other, with a maxmemory of 32 MB, takes ten times as much in sessions of 4 KB that
            expire after a second, at half of --rate. Each is followed by a write to a local key. The absent site is
            stopped, or it is paused so that its connections stay open.

Values are 8 random numbers of 12 digits, from the range of the keys. The loads and AOF rewrites run on the last core, which
on a machine with two cores is also that of the second site. It needs redis-benchmark, and $TMPDIR on a disk.
"""
import argparse
import itertools
import os
import signal
import statistics
import time
from contextlib import ExitStack

from .closed_loop import build_generator
from .machine import LOAD_CORE
from .options import add_server_options, find_servers, positive
from .pinned_server import rewrite_aofs
from .resp import Request, call, expect
from .results import print_markdown_table
from .site_servers import RANDOM, VALUE, AofServer, ReplicatedPair, SitePair
from .site_visibility import DelayProxy, time_fsyncs, time_pings, time_visibility

SET = ("SET", "key:" + RANDOM, VALUE, "EX", 86400)
CPU_ROWS: dict[str, Request] = {"set": SET, "incr": ("INCR", "key:" + RANDOM), "hset": ("HSET", "key:" + RANDOM, "field", VALUE),
                                "get": ("GET", "key:" + RANDOM)}
CPU_REQUESTS = {1: 40_000, 16: 150_000}  # by the length of the pipeline
CATCH_UP_ROWS: dict[str, Request] = {"keys": SET, "counter": ("INCR", "key:counter"), "hash": ("HSET", "key:hash", RANDOM, VALUE)}
DISTINCT = 2_000_000_000  # of a million random numbers below it, 99.97 % differ
CATCH_UP_HEADER = ["first site complete, s", "equal, s", "history empty, s", "clients' p99, ms", "p99.9, ms", "maximum, ms"]


def scaled(options: argparse.Namespace, count: int) -> int:
    return max(int(count * options.scale), 100)


def selected(options: argparse.Namespace, rows: dict[str, Request]) -> list[tuple[str, Request]]:
    return [(name, request) for name, request in rows.items() if not options.rows or name in options.rows]


def cpu_us(pair: SitePair | ReplicatedPair, request: Request, count: int, keys: int, pipeline: int) -> list[float]:
    """Per request, of the sender and of the receiver."""
    rewrite_aofs(*pair.servers)
    before = [server.cpu_seconds() for server in pair.servers]
    count = pair.servers[0].send(request, count, keys, pipeline)
    pair.settle()
    return [1e6 * (server.cpu_seconds() - start) / count for server, start in zip(pair.servers, before)]


def cpu_rows(options: argparse.Namespace, request: Request) -> list[list[str]]:
    keys, is_read, rows = scaled(options, 100_000), request[0] == "GET", []
    with ExitStack() as stack:
        sites = SitePair(stack, options.server)
        pairs: list[SitePair | ReplicatedPair] = [ReplicatedPair(stack, options.server), sites]
        for pair in pairs:
            pair.servers[0].send(SET if is_read else request, 3 * keys, keys)
            pair.settle()
        for pipeline, count in CPU_REQUESTS.items():
            rounds = [[cpu_us(pair, request, scaled(options, count), keys, pipeline) for pair in pairs] for _ in range(options.rounds)]
            rows.append(["SET EX" if request is SET else str(request[0]), str(pipeline)])
            for side in 0, 1:
                replicated, shared = (statistics.median(one[pair][side] for one in rounds) for pair in (0, 1))
                rows[-1] += [""] * 3 if is_read and side else ["%.2f" % value for value in (replicated, shared, shared / replicated)]
        sites.check_digests()
    return rows


def measure_cpu(options: argparse.Namespace) -> None:
    print_markdown_table(["request", "pipeline", "primary, us", "sending site, us", "ratio", "replica, us", "receiving site, us", "ratio"],
                         [row for _, request in selected(options, CPU_ROWS) for row in cpu_rows(options, request)])


def quantiles(times: list[float]) -> str:
    return "%.1f / %.1f" % (statistics.median(times), statistics.quantiles(times, n=100, method="inclusive")[98])


def measure_visibility(options: argparse.Namespace) -> None:
    rows = []
    for delay_ms, rate in itertools.product((0, options.delay), (0, options.rate)):
        with ExitStack() as stack:
            pair = SitePair(stack, options.server)
            proxy = DelayProxy(stack, pair.eu.port, delay_ms)
            pair.partition()
            pair.connect(proxy.port)
            pair.settle()
            if rate:
                stack.enter_context(pair.eu.client_load(options.generator, rate))
            times = time_pings(proxy.port), time_fsyncs(pair.eu.directory), time_visibility(pair, scaled(options, 1000))
            rows.append([str(delay_ms), str(rate), *map(quantiles, times)])
    print_markdown_table(["delay, ms", "other requests per second", "network, p50 / p99 in ms", "fsync", "visible"], rows)


def catch_up(options: argparse.Namespace, pair: SitePair) -> list[str]:
    """Ends the partition. Returns the cells below CATCH_UP_HEADER."""
    for server in pair.servers:
        server.wait_for_children()
    with pair.eu.client_load(options.generator, options.rate) as load:
        began = time.monotonic()
        pair.connect()
        first_s, equal_s = (moment - began for moment in pair.wait_for_writes())
    pair.wait_for_empty_history()
    empty_s = time.monotonic() - began
    pair.check_digests()
    return ["%.1f" % value for value in (first_s, equal_s, empty_s, *(load[name] / 1000 for name in ("p99", "p99.9_all", "max_all")))]


def measure_catch_up(options: argparse.Namespace) -> None:
    rows = []
    for name, request in selected(options, CATCH_UP_ROWS):
        with ExitStack() as stack:
            pair = SitePair(stack, options.server)
            pair.partition()
            writes = sum(server.send(request, scaled(options, 1_000_000), DISTINCT) for server in pair.servers)
            rows.append([name, str(writes // 2), *catch_up(options, pair)])
            if name == "counter":
                expect(str(writes), pair.us.port, "GET", request[1])
    print_markdown_table(["catch-up", "writes on each side", *CATCH_UP_HEADER], rows)


def sizes(moment: str, server: AofServer) -> list[str]:
    server.wait_for_children()
    counts = [server.number("memory", "used_memory"), server.peak_resident_bytes(), server.number("sites", "site_journal_bytes"),
              server.number("sites", "site_journal_disk_bytes"), server.number("persistence", "aof_current_size")]
    return [moment, *("%.0f" % (count / 1e6) for count in counts)]


def measure_absent(options: argparse.Namespace) -> None:
    header = ["MB", "used_memory", "peak resident", "journal", "journal on disk", "AOF"]
    with ExitStack() as stack:
        pair, keys = SitePair(stack, options.server), options.keys or scaled(options, 500_000)
        pair.partition()
        writes = pair.eu.send(SET, options.writes or scaled(options, 3_000_000), keys)
        print_markdown_table(header, [sizes(f"after {writes} writes to {keys} keys", pair.eu)])
        pair.eu.stop()
        began = time.monotonic()
        pair.eu.respawn()
        pair.eu.wait_until_ready()
        restart_s = time.monotonic() - began
        restarted = sizes("after the restart", pair.eu)
        print_markdown_table(["restart, s", *CATCH_UP_HEADER], [["%.1f" % restart_s, *catch_up(options, pair)]])
        print_markdown_table(header, [restarted, sizes("after the catch-up", pair.eu), sizes("the site that was absent", pair.us)])


def sessions_row(options: argparse.Namespace, is_paused: bool) -> list[str]:
    limit, value, errors, peak = 32 << 20, os.urandom(2048).hex(), [0, 0], 0
    with ExitStack() as stack:
        pair, count = SitePair(stack, options.server), scaled(options, 10 * limit // len(value))
        expect("+OK", pair.eu.port, "CONFIG", "SET", "maxmemory", limit)
        if is_paused:
            os.kill(pair.us.pid, signal.SIGSTOP)
            stack.callback(os.kill, pair.us.pid, signal.SIGCONT)
        else:
            pair.us.stop()
        began = time.monotonic()
        for i in range(count):
            time.sleep(max(0, began + 2 * i / options.rate - time.monotonic()))
            requests: list[Request] = [("SET", f"key:{i}", value, "PX", 1000), ("INCR", "local")]
            errors = [before + call(pair.eu.port, *request).startswith("-") for before, request in zip(errors, requests)]
            if i % 100 == 0:
                peak = max(peak, pair.eu.number("memory", "used_memory") - pair.eu.number("memory", "mem_not_counted_for_evict"))
        seconds, resident = time.monotonic() - began, pair.eu.peak_resident_bytes()
        if is_paused:
            os.kill(pair.us.pid, signal.SIGCONT)
        else:
            pair.us.respawn()
            pair.us.wait_until_ready()
            pair.connect()
        pair.settle()
        pair.check_digests()
    return ["paused" if is_paused else "stopped", str(count), "%.0f" % seconds, *map(str, errors), "%.1f" % (peak / 2 ** 20),
            "%.0f" % (resident / 2 ** 20)]


def measure_sessions(options: argparse.Namespace) -> None:
    print_markdown_table(["the other site", "sessions", "seconds", "refused sessions", "refused local writes", "peak data, MB",
                          "peak resident, MB"], [sessions_row(options, is_paused) for is_paused in (False, True)])


PARTS = {"cpu": measure_cpu, "visibility": measure_visibility, "catch-up": measure_catch_up, "absent": measure_absent,
         "sessions": measure_sessions}


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser("tools/bench sites", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_server_options(parser, peers=())
    add, rows = parser.add_argument, [*CPU_ROWS, *CATCH_UP_ROWS]
    add("--only", type=lambda text: text.split(","), default=list(PARTS), metavar="A,B", help="parts: " + ", ".join(PARTS))
    add("--rows", type=lambda text: text.split(","), default=[], metavar="A,B", help="rows of cpu and catch-up: " + ", ".join(rows))
    add("--scale", type=float, default=1, help="multiplies the default numbers of requests and keys")
    add("--rounds", type=positive, default=3, help="of cpu (default: 3)")
    add("--delay", type=positive, default=25, metavar="MS", help="of visibility (default: 25)")
    add("--rate", type=positive, default=5000, help="requests per second of the open-loop client (default: 5,000)")
    add("--writes", type=positive, help="of absent (default: 3,000,000)")
    add("--keys", type=positive, help="of absent (default: 500,000)")
    add("--generator", metavar="BINARY", help="keel_bench_load (default: build it)")
    options = parser.parse_args(arguments)
    if unknown := (set(options.only) - set(PARTS)) | (set(options.rows) - set(rows)):
        parser.error("no such part or row: " + ", ".join(unknown))
    options.server = find_servers(options)["keel"]
    options.generator = options.generator or build_generator("keel_bench_load")
    os.sched_setaffinity(0, {LOAD_CORE})
    for part in options.only:
        PARTS[part](options)
    return 0
