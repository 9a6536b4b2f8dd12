# SPDX-License-Identifier: BSD-3-Clause
"""Measures what namespaces cost. The cases of a row alternate, and the median of the rounds counts.

get       CPU time per GET among a million keys of 64 bytes, with and without a namespace. Both have allkeys-lru and a
          limit that is not reached. 50 connections send pipelines of 16.
evict     The same for a SET of a new key at a limit of 64 MB: that of a namespace, or that of the server.
feed      CPU time per SET with a feed that carries the value, and per MULTI with a SET and the same XADD. One connection
          sends pipelines of 16. The streams are not consumed.
hit-rate  A cache-aside workload with a Zipf distribution over a million keys, while another client writes other keys.
          The cache is a namespace of 64 MB, or a separate server with 64 MB more than it uses when it is empty.
memory    used_memory per key, for a million keys of 64 bytes, without a namespace and with each index.
stall     The longest event-loop iteration, in CPU time, while an ordered cache namespace is added to 5 million keys, and
          while it is removed. It needs a C++ compiler.

CPU time is that of all threads of the server. A run takes about three minutes.
"""
import argparse
import os
import statistics
import time
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Callable, Mapping, Optional, Sequence

from .checks import require
from .closed_loop import build_generator, run_load
from .cpu_time import process_ns
from .launcher import Process, temporary_directory
from .machine import LOAD_CORE, SERVER_CORE, on_core
from .node import Node
from .options import KEEL_SERVER, positive
from .resp import Request, encode, read_reply
from .results import Comparison, Metrics, print_markdown_table
from .slice_timer import SliceTimer, compile_library

VALUE = "x" * 64
PIPELINE = 16
NEVER_REACHED = "100gb"


@dataclass(frozen=True)
class Run:
    binary: str
    generator: str
    scale: float
    rounds: int

    def scaled(self, size: int) -> int:
        return max(1, int(size * self.scale))

    @property
    def cache_bytes(self) -> int:
        return max(self.scaled(64 << 20), 4 << 20)

    def start(self, stack: ExitStack, *settings: object, environment: Optional[Mapping[str, str]] = None) -> Node:
        node = Node(stack, self.binary, *settings, environment=environment)
        node.pin_threads(SERVER_CORE)
        return node

    def alternate(self, cases: Mapping[str, Callable[[], Metrics]], rounds: int) -> Comparison:
        results: dict[str, list[Metrics]] = {name: [] for name in cases}
        for number in range(rounds):
            for name in list(cases)[::-1 if number % 2 else 1]:
                results[name].append(cases[name]())
        return {name: {key: statistics.median(one[key] for one in each) for key in each[0]} for name, each in results.items()}


def add_namespace(node: Node, *line: object) -> None:
    node.do("NAMESPACE", "ADD", *line)
    node.wait_until("the end of the scan", lambda: "scanning=1" not in "".join(node.info("namespaces").values()), 600)


def send_all(node: Node, requests: bytes, replies: int) -> None:
    node.socket.sendall(requests)
    for _ in range(replies):
        read_reply(node.file)


def key_of(number: int) -> str:
    """As the load generator names it."""
    return "key:%012d" % number


def used_memory(node: Node) -> int:
    return int(node.info("memory")["used_memory"])


def evicted_keys(node: Node) -> int:
    return int(node.info("stats")["evicted_keys"])


def print_cpu(title: str, results: Comparison, goal: str) -> None:
    first = next(iter(results.values()))["cpu_us"]
    print_markdown_table([title, "CPU, µs", "ratio (goal: %s)" % goal],
                         ([name, "%.3f" % one["cpu_us"], "%.3f" % (one["cpu_us"] / first)] for name, one in results.items()))


# --- get, evict ---
def time_requests(run: Run, node: Node, request: str, keys: int) -> Metrics:
    evicted, cpu_ns = evicted_keys(node), process_ns(node.pid)
    load = run_load([run.generator, "--port", node.port, "--request", request, "--keys", keys, "--pipeline", PIPELINE,
                     "--milliseconds", max(100, run.scaled(1000))])
    return {"cpu_us": (process_ns(node.pid) - cpu_ns) / 1000 / load["successes"],
            "evictions": (evicted_keys(node) - evicted) / load["successes"]}


def start_caches(run: Run, stack: ExitStack, limit: object) -> dict[str, Node]:
    nodes = {"no namespace": run.start(stack, "--maxmemory", limit, "--maxmemory-policy", "allkeys-lru"), "namespace": run.start(stack)}
    add_namespace(nodes["namespace"], "cache", "key:", "maxmemory", limit, "policy", "allkeys-lru")
    return nodes


def measure_get(run: Run, stack: ExitStack) -> None:
    keys, nodes = run.scaled(1_000_000), start_caches(run, stack, NEVER_REACHED)
    for first in range(0, keys, 1000):
        request = encode(("MSET", *(word for number in range(first, min(first + 1000, keys)) for word in (key_of(number), VALUE))))
        for node in nodes.values():
            send_all(node, request, 1)
    cases = {name: partial(time_requests, run, node, "get", keys) for name, node in nodes.items()}
    print_cpu("GET", run.alternate(cases, 3 * run.rounds), "1.05")


def measure_eviction(run: Run, stack: ExitStack) -> None:
    cases = {name: partial(time_requests, run, node, "set", 10**9) for name, node in start_caches(run, stack, run.cache_bytes).items()}
    for name, case in cases.items():
        require(any(case()["evictions"] > 0.9 for _ in range(100)), "the server with %s does not evict a key for each SET" % name)
    print_cpu("SET with eviction", run.alternate(cases, 3 * run.rounds), "1.25")


# --- feed ---
def time_changes(run: Run, has_feed: bool) -> Metrics:
    def change(key: str) -> Sequence[Request]:
        write = ("SET", key, VALUE)
        return [write] if has_feed else [("MULTI",), write, ("XADD", "changes", "*", "event", "set", "key", key, "value", VALUE), ("EXEC",)]
    batches = [b"".join(encode(request) for number in range(first, first + PIPELINE) for request in change(key_of(number)))
               for first in range(0, run.scaled(50_000), PIPELINE)] * 4
    with ExitStack() as stack:
        node = run.start(stack)
        if has_feed:
            add_namespace(node, "orders", "key:", "feed", "changes", "feed-group", "billing", "feed-values", "4kb")
        else:
            node.do("XGROUP", "CREATE", "changes", "billing", "$", "MKSTREAM")
        cpu_ns = process_ns(node.pid)
        for batch in batches:
            send_all(node, batch, PIPELINE * len(change("")))
        cpu_ns, changes = process_ns(node.pid) - cpu_ns, PIPELINE * len(batches)
        node.socket.sendall(encode(("XLEN", "changes")))
        require(node.file.readline() == b":%d\r\n" % changes, "the stream does not have one entry for each SET")
    return {"cpu_us": cpu_ns / 1000 / changes}


def measure_feed(run: Run, stack: ExitStack) -> None:
    cases = {"SET and XADD in MULTI": partial(time_changes, run, False), "SET with a feed": partial(time_changes, run, True)}
    print_cpu("change feed", run.alternate(cases, 2 * run.rounds), "below 1")


# --- hit-rate ---
def hit_rate(run: Run, policy: str, is_shared: bool) -> Metrics:
    """The other client also runs beside a separate cache, so that both cases take about as long: some keys have short TTLs."""
    with ExitStack() as stack:
        cache = run.start(stack)
        other = cache if is_shared else run.start(stack)
        if is_shared:
            add_namespace(cache, "cache", "cache:", "maxmemory", run.cache_bytes, "policy", policy)
        else:
            cache.do("CONFIG", "SET", "maxmemory", used_memory(cache) + run.cache_bytes, "maxmemory-policy", policy)
        traffic = Process(stack, run.generator, prefix=on_core(LOAD_CORE))
        traffic.spawn("--port", other.port, "--request", "set", "--keys", run.scaled(1_000_000), "--connections", 4, "--pipeline", PIPELINE,
                      "--milliseconds", 600_000)
        command = [run.generator, "--port", cache.port, "--request", "cache", "--connections", 20, "--keys", 1_000_000,
                   "--count", max(run.scaled(60_000), 2000)]
        run_load([*command, "--seed", 1])
        require(evicted_keys(cache) > 0, "the warm-up did not fill the cache")
        load = run_load([*command, "--seed", 2])
        traffic.check_running()
    return {"percent": 100 * load["hits"] / (load["hits"] + load["misses"])}


def measure_hit_rates(run: Run, stack: ExitStack) -> None:
    rows = []
    for policy in "allkeys-lru", "allkeys-reuse":
        cases = {"separate": partial(hit_rate, run, policy, False), "shared": partial(hit_rate, run, policy, True)}
        separate, shared = (one["percent"] for one in run.alternate(cases, run.rounds).values())
        rows.append([policy, "%.2f %%" % separate, "%.2f %%" % shared, "%+.2f" % (shared - separate)])
    print_markdown_table(["hit rate", "separate server", "namespace", "points (goal: within 1)"], rows)


# --- memory ---
def bytes_per_key(run: Run, options: Optional[Sequence[str]]) -> float:
    keys = run.scaled(1_000_000)
    with ExitStack() as stack:
        node = run.start(stack)
        if options is not None:
            add_namespace(node, "keys", "key:", *options)
        before = used_memory(node)
        node.do("DEBUG", "POPULATE", keys, "key", len(VALUE))
        added = used_memory(node) - before
    return added / keys


def measure_memory(run: Run, stack: ExitStack) -> None:
    evicts, ordered = ["maxmemory", NEVER_REACHED, "policy", "allkeys-lru"], ["ordered", "yes"]
    cases: dict[str, Optional[list[str]]] = {"no namespace": None, "namespace without an index": [], "eviction candidates": evicts,
                                             "ordered": ordered, "both indexes": evicts + ordered}
    sizes = {name: bytes_per_key(run, options) for name, options in cases.items()}
    print_markdown_table(["memory", "bytes per key", "more"],
                         ([name, "%.1f" % size, "%.1f" % (size - sizes["no namespace"])] for name, size in sizes.items()))


# --- stall ---
def measure_stalls(run: Run, stack: ExitStack) -> None:
    timer = SliceTimer(stack, compile_library(str(temporary_directory(stack))))
    node, keys = run.start(stack, environment=timer.environment), run.scaled(5_000_000)
    node.do("DEBUG", "POPULATE", keys, "key", 16)

    def record(action: Callable[[], None]) -> Metrics:
        node.do("PING")  # ends the iteration of the previous command
        with timer.record() as slices_us:
            node.do("PING")
            started = time.monotonic()
            action()
            seconds = time.monotonic() - started
            node.do("PING")
        return {"longest_ms": max(slices_us) / 1000, "seconds": seconds}

    def add_and_remove() -> Metrics:
        added = record(lambda: add_namespace(node, "cache", "key:", "maxmemory", NEVER_REACHED, "policy", "allkeys-lru", "ordered", "yes"))
        require(node.info("namespaces")["namespace_cache"].startswith("keys=%d," % keys), "the scan has not counted every key")
        return {**added, "remove_ms": record(lambda: node.do("NAMESPACE", "REMOVE", "cache"))["longest_ms"]}

    result = run.alternate({"stall": add_and_remove}, run.rounds)["stall"]
    print_markdown_table(["%d keys" % keys, "longest stall, ms", "duration of the scan, s"],
                         [["NAMESPACE ADD", "%.2f" % result["longest_ms"], "%.1f" % result["seconds"]],
                          ["NAMESPACE REMOVE", "%.2f" % result["remove_ms"], "-"]])


ROWS = {"get": measure_get, "evict": measure_eviction, "feed": measure_feed, "hit-rate": measure_hit_rates, "memory": measure_memory,
        "stall": measure_stalls}


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser("tools/bench namespaces", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--generator", metavar="BINARY", help="keel_bench_closed_loop; by default it is built in build/release")
    parser.add_argument("--only", type=lambda text: text.split(","), default=list(ROWS), metavar="A,B", help="these rows")
    parser.add_argument("--scale", type=float, default=1, help="a factor for sizes and durations")
    parser.add_argument("--rounds", type=positive, default=3, help="default: 3; the CPU rows have two or three times as many")
    options = parser.parse_args(arguments)
    if set(options.only) - ROWS.keys() or options.scale <= 0:
        parser.error("the rows are %s, and the scale must be positive" % ", ".join(ROWS))
    run = Run(options.server, options.generator or build_generator(), options.scale, options.rounds)
    os.sched_setaffinity(0, {LOAD_CORE})
    for name in options.only:
        with ExitStack() as stack:
            ROWS[name](run, stack)
    return 0
