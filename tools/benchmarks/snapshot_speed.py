# SPDX-License-Identifier: BSD-3-Clause
"""Measures stalls during snapshots and long commands, in keel, Redis 8.8 and Valkey, and prints Markdown tables.

    tools/bench snapshots [--only small,large,zset,hash,keys,latency,commands] [--scale F] [--sizes NAME=N,...] [--rounds N]
                          [--seconds S] [--server BINARY] [--redis88 BINARY] [--valkey BINARY]

small, large  slices during BGSAVE, BGREWRITEAOF and a full sync of 1 and 40 million keys
zset          the same with a sorted set of 10 million members that two clients modify, and their longest wait
hash          slices during HGETALL of a million fields
keys          slices during KEYS over 10 million keys (the size `medium`), with 10 matches and with all
latency       p99.9 with and without BGSAVE of the same 10 million keys, and the time to save
commands      slices during set operations, SORT, COPY, DUMP and range removals on 500,000 elements, and JSON.GET of 6 MB

A slice is the main thread's CPU time between two polls for client requests (slice_timer.py). Every measurement runs under
an open-loop load of 10,000 requests/s, half of them SETs of random keys. Each round of slices is followed by a baseline of
the same length, with the same load but no operation. A virtual machine charges some of the host's work to the running
thread, so the tables also have the lowest of the rounds' maxima: a stall that the server causes is in every round.

For slices, the peers and keel's fork method get one round, and one snapshot: the first two seconds of a BGSAVE.
"""
import os
import statistics
import sys
import time
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any, Callable, Dict, List, Sequence

from .checks import wait_until
from .launcher import interrupt_on_sigterm, temporary_directory
from .machine import LOAD_CORE, data_file_system, output_of
from .results import print_markdown_table
from .long_commands import LONG_COMMANDS, SCRATCH, fill_inputs, run_and_discard
from .slice_timer import compile_library
from .snapshot_workloads import COLLECTION, Server, busy_load_core, full_sync, open_loop_load, read_array, sorted_set_writers, take_snapshot

KINDS = ["small", "large", "zset", "hash", "keys", "latency", "commands"]
SIZES = {"small": 1_000_000, "large": 40_000_000, "zset": 10_000_000, "hash": 1_000_000, "medium": 10_000_000, "commands": 500_000}
MIN_SIZE = 1000
OTHER_KEYS = 10_000  # for the load, if the data set is one collection
FORK_SECONDS = 2
Row = Dict[str, Any]

SLICE_COLUMNS = {
    "data": "{data}", "operation": "{operation}", "server": "{server}", "duration, s": "{seconds:.2f}", "slices": "{slices:,}",
    "max, ms": "{max_ms:.2f}", "lowest max of a round": "{lowest_max_ms:.2f}", "p99.99": "{p9999_ms:.2f}",
    "baseline: max": "{idle_max_ms:.2f}", "baseline: lowest max": "{idle_lowest_max_ms:.2f}", "baseline: p99.99": "{idle_p9999_ms:.2f}"}
WRITER_COLUMNS = {
    "data": "{data}", "operation": "{operation}", "server": "{server}",
    "longest wait of a writer, ms": "{writer_wait_ms:.1f}", "baseline, ms": "{idle_writer_wait_ms:.1f}"}
LATENCY_COLUMNS = {
    "data": "{data}", "server": "{server}", "time to save, s": "{seconds:.2f}", "to keel's fork": "{to_fork:.2f}x",
    "p99.9 during BGSAVE, ms": "{p999_ms:.2f}", "idle, ms": "{idle_p999_ms:.2f}", "ratio": "{ratio:.2f}x",
    "without scheduling delays: BGSAVE, ms": "{filtered_p999_ms:.2f}", "without: idle, ms": "{idle_filtered_p999_ms:.2f}"}


@dataclass
class Options:
    keel: str
    peers: Dict[str, str]
    generator: str
    sizes: Dict[str, int]
    seconds: float
    rounds: int


def parse_sizes(text: str, scale: float) -> Dict[str, int]:
    sizes = {name: max(MIN_SIZE, int(size * scale)) for name, size in SIZES.items()}
    for name, _, size in (item.partition("=") for item in text.split(",") if item):
        if name not in sizes or not size.isdecimal() or int(size) < MIN_SIZE:
            raise SystemExit("--sizes takes NAME=N, with N of at least %d and the names %s" % (MIN_SIZE, ", ".join(sizes)))
        sizes[name] = int(size)
    return sizes


@dataclass
class Round:
    seconds: float
    slices_us: List[int]
    writer_wait_seconds: float


def summarize(rounds: Sequence[Round]) -> Dict[str, float]:
    slices_us = sorted(slice_us for one in rounds for slice_us in one.slices_us)
    return {"seconds": statistics.median(one.seconds for one in rounds), "slices": len(slices_us), "max_ms": slices_us[-1] / 1000,
            "lowest_max_ms": min(max(one.slices_us) for one in rounds) / 1000, "p9999_ms": slices_us[int(len(slices_us) * 0.9999)] / 1000,
            "writer_wait_ms": max(one.writer_wait_seconds for one in rounds) * 1000}


def with_baseline(metrics: Dict[str, float], baseline: Dict[str, float]) -> Row:
    return {**metrics, **{"idle_" + name: value for name, value in baseline.items()}}


class Measurements:
    """Of one server with one data set. They append rows to `results`."""

    def __init__(self, options: Options, name: str, server: Server, data: str, results: Dict[str, List[Row]]) -> None:
        self.options, self.name, self.server, self.data, self.results = options, name, server, data, results
        self.is_keel = name == "keel"
        self.modified_members = 0

    def select_method(self, method: str) -> str:
        """Returns the server's name for the tables."""
        if not self.is_keel:
            return self.name
        self.server.do("CONFIG", "SET", "snapshot-method", method)
        return "keel, " + method

    def run_round(self, operation: Callable[[], None]) -> Round:
        with open_loop_load(self.server, self.options.generator), sorted_set_writers(self.server, self.modified_members) as latencies:
            with self.server.timer.record() as slices_us:
                self.server.do("PING")  # the slice that was running when recording began has ended
                began = time.monotonic()
                operation()
                seconds = time.monotonic() - began
                time.sleep(0.15)  # one more cron cycle, which may free what the operation used
        return Round(seconds, slices_us, max(latencies, default=0))

    def add_slices(self, name: str, title: str, rounds: int, operation: Callable[[], None],
                   prepare: Callable[[], None] = lambda: None) -> None:
        active: List[Round] = []
        idle: List[Round] = []
        for _ in range(rounds):
            prepare()
            active.append(self.run_round(operation))
            self.server.kill_children()  # of a BGSAVE that is measured only in part
            with busy_load_core():
                idle.append(self.run_round(partial(time.sleep, active[-1].seconds)))
        row = {"data": self.data, "operation": title, "server": name, **with_baseline(summarize(active), summarize(idle))}
        self.results["slices"].append(row)

    def add_snapshots(self) -> None:
        # The fork comes last: after it, the first write to each page causes a page fault.
        if self.is_keel:
            name = self.select_method("forkless")
            for command in ("BGSAVE", "BGREWRITEAOF"):
                self.add_slices(name, command, self.options.rounds, partial(take_snapshot, self.server, command))
            self.add_slices(name, "full sync", self.options.rounds, partial(full_sync, self.server))
        self.add_slices(self.select_method("fork"), "BGSAVE, at most %d s" % FORK_SECONDS, 1,
                        partial(take_snapshot, self.server, "BGSAVE", FORK_SECONDS))

    def add_command(self, elements: int, *command: str) -> None:
        self.add_slices(self.name, "`%s`" % " ".join(command), self.options.rounds if self.is_keel else 1,
                        partial(read_array, self.server, elements, *command))

    def add_long_command(self, command: str) -> None:
        def prepare() -> None:
            self.server.do("DEL", SCRATCH)
            if command.startswith("ZREM"):
                self.server.do("COPY", "zset", SCRATCH)
            time.sleep(0.1)
        self.add_slices(self.name, "`%s`" % command, self.options.rounds if self.is_keel else 1,
                        partial(run_and_discard, self.server, command.split()), prepare)

    def measure_latency(self, operation: Callable[[], None]) -> Dict[str, float]:
        """The medians of the rounds."""
        path = os.path.join(self.server.directory, "dump.rdb")
        rounds = []
        for _ in range(self.options.rounds):
            with open_loop_load(self.server, self.options.generator) as load:
                began = time.monotonic()
                operation()
                seconds = time.monotonic() - began
            self.server.wait_for_snapshot()
            if os.path.exists(path):
                os.remove(path)
            rounds.append({"seconds": seconds, "p999_ms": load["p99.9_all"] / 1000, "filtered_p999_ms": load["p99.9"] / 1000})
        return {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}

    def add_latency(self) -> None:
        def save() -> None:
            self.server.do("BGSAVE")
            # INFO reports the end only after the next cron cycle.
            wait_until("dump.rdb", partial(os.path.exists, os.path.join(self.server.directory, "dump.rdb")))

        def idle() -> None:
            deadline = time.monotonic() + self.options.seconds
            wait_until("the end of the baseline", lambda: time.monotonic() > deadline)

        with busy_load_core():
            baseline = self.measure_latency(idle)
        for method in ("forkless", "fork") if self.is_keel else ("fork",):
            name = self.select_method(method)
            row = with_baseline(self.measure_latency(save), baseline)
            self.results["latency"].append({"data": self.data, "server": name, "ratio": row["p999_ms"] / row["idle_p999_ms"], **row})


def measure_data_set(measurements: Measurements, data_set: str, only: List[str]) -> None:
    size = measurements.options.sizes[data_set]
    if data_set == "hash":
        measurements.server.fill_collection("HSET", size)
        measurements.add_command(2 * size, "HGETALL", COLLECTION)
    elif data_set == "commands":
        fill_inputs(measurements.server, size, has_json=measurements.is_keel)
        for command in LONG_COMMANDS:
            if measurements.is_keel or not command.startswith("JSON"):
                measurements.add_long_command(command.format(quarter=size // 4, few=size // 32))
    elif data_set == "medium":
        if "keys" in only:
            measurements.add_command(10, "KEYS", "*:12?")
            measurements.add_command(size, "KEYS", "*")
        if "latency" in only:
            measurements.add_latency()
    else:
        if data_set == "zset":
            measurements.server.fill_collection("ZADD", size)
            measurements.modified_members = size
        measurements.add_snapshots()


def print_tables(results: Dict[str, List[Row]]) -> None:
    fork_seconds = next((row["seconds"] for row in results["latency"] if row["server"] == "keel, fork"), float("nan"))
    for columns, rows in ((SLICE_COLUMNS, results["slices"]),
                          (WRITER_COLUMNS, [row for row in results["slices"] if row["writer_wait_ms"]]),
                          (LATENCY_COLUMNS, [{**row, "to_fork": row["seconds"] / fork_seconds} for row in results["latency"]])):
        if rows:
            print_markdown_table(list(columns), ([cell.format(**row) for cell in columns.values()] for row in rows))


def find_servers(options: Options) -> Dict[str, str]:
    """Also prints their versions and the environment."""
    servers = {}
    for name, binary in {"keel": options.keel, **options.peers}.items():
        if os.path.exists(binary):
            servers[name] = binary
        print("- %s: %s" % (name, output_of(binary, "--version") if name in servers else "not found at %s; it is skipped" % binary))
    print("- %d cores, load average %.1f, data on %s; %d rounds" % (
        len(os.sched_getaffinity(0)), os.getloadavg()[0], data_file_system(), options.rounds), flush=True)
    return servers


def run(options: Options, only: List[str]) -> Dict[str, List[Row]]:
    if options.rounds < 1 or options.seconds <= 0:
        raise SystemExit("--rounds and --seconds must be positive")
    interrupt_on_sigterm()
    servers = find_servers(options)
    os.sched_setaffinity(0, {LOAD_CORE})
    results: Dict[str, List[Row]] = {"slices": [], "latency": []}
    with ExitStack() as cleanup:
        cleanup.callback(print_tables, results)  # also those of a run that fails or is interrupted
        library = compile_library(str(temporary_directory(cleanup)))
        for data_set in dict.fromkeys("medium" if kind in ("keys", "latency") else kind for kind in only):
            size = options.sizes[data_set]
            unit = {"zset": "members", "hash": "fields", "commands": "elements"}.get(data_set, "keys")
            data = "{:,} {}".format(size, unit)
            for name, binary in servers.items():
                print("measuring: %s, %s" % (data, name), file=sys.stderr)
                with ExitStack() as stack:
                    server = Server(stack, binary, library, size if unit == "keys" else OTHER_KEYS)
                    measure_data_set(Measurements(options, name, server, data, results), data_set, only)
    return results
