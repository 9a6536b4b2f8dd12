# SPDX-License-Identifier: BSD-3-Clause
"""Measures queries over all shards of a cluster, on generated documents and time series.

All servers share one core. CPU time is that of all threads, including the network and the cluster bus. Queries are not pipelined,
and the median of the rounds counts.

  cpu      three shards together, against one server with the same data
  frozen   one of three shards is stopped with SIGSTOP: other requests while queries wait for it, and when those fail
  wide     CPU time and memory of a coordinator that has no slots, with --shards shards and a fifth of the data
"""
import argparse
import binascii
import itertools
import os
import random
import select
import signal
import statistics
import struct
import time
from contextlib import ExitStack
from typing import Callable, Iterator, Sequence

from .checks import require
from .cpu_time import process_ns
from .launcher import wait_while_running
from .machine import LOAD_CORE
from .options import add_server_options, find_servers, positive
from .ports import free_cluster_ports
from .resp import Request, encode, parse_info, read_reply
from .results import print_markdown_table
from .search_server import INDEX, Row, SearchServer, compare, print_rows

PARTS = ("cpu", "frozen", "wide")
SLOTS = 16384
DIMENSION = 32
DOCUMENTS_PER_SERIES = 200
SAMPLES = 1000
ROUND_SECONDS = 0.4
CLIENTS = 32
FROZEN_TIMEOUT_MS = 2000
SCHEMA = f"body TEXT brand TAG SORTABLE price NUMERIC SORTABLE vector VECTOR FLAT 6 TYPE FLOAT32 DIM {DIMENSION} DISTANCE_METRIC L2"


def random_vector(rng: random.Random) -> bytes:
    return struct.pack(f"<{DIMENSION}f", *(rng.random() for _ in range(DIMENSION)))


QUERIES: dict[str, Request] = {
    "ranked text": ("FT.SEARCH", INDEX, "w3|w5|w8"),
    "filter and sort": ("FT.SEARCH", INDEX, "w1 @price:[1000 90000]", "SORTBY", "price"),
    "aggregation": ("FT.AGGREGATE", INDEX, *"w4 GROUPBY 1 @brand REDUCE COUNT 0 AS count REDUCE AVG 1 @price AS mean".split()),
    "exact KNN": ("FT.SEARCH", INDEX, "*=>[KNN 10 @vector $point]", "PARAMS", 2, "point", random_vector(random.Random(0)), "DIALECT", 2),
    "TS.MRANGE": tuple("TS.MRANGE - + AGGREGATION avg 100 FILTER kind=sensor".split()),
    "TS.MRANGE with GROUPBY": tuple("TS.MRANGE - + AGGREGATION avg 100 FILTER kind=sensor GROUPBY room REDUCE max".split()),
    "a rare word": ("FT.SEARCH", INDEX, "w9000"),
}


def generate_writes(documents: int) -> Iterator[Request]:
    """The frequencies of the words follow Zipf's law."""
    rng = random.Random(1)
    words = [f"w{rank}" for rank in range(1, 10_001)]
    weights = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    for number in range(documents):
        yield ("HSET", f"doc:{number}", "body", " ".join(rng.choices(words, cum_weights=weights, k=rng.randint(5, 25))),
               "brand", f"b{rng.randrange(50)}", "price", rng.randrange(100_000), "vector", random_vector(rng))
        if number % DOCUMENTS_PER_SERIES == 0:
            key = f"series:{number}"
            yield "TS.CREATE", key, "LABELS", "kind", "sensor", "room", rng.randrange(10)
            yield ("TS.MADD", *(argument for sample in range(SAMPLES) for argument in (key, sample, rng.randrange(100))))


def shard_of(key: object, shards: int) -> int:
    return binascii.crc_hqx(str(key).encode(), 0) % SLOTS * shards // SLOTS


def start_cluster(stack: ExitStack, binary: str, shards: int, empty_nodes: int = 0) -> list[SearchServer]:
    nodes = [SearchServer(stack, binary, port=port, settings=("--cluster-enabled", "yes", "--cluster-fanout-queries", "yes"))
             for port in free_cluster_ports(shards + empty_nodes)]
    for number, node in enumerate(nodes):
        node.call("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        if slots := [slot for slot in range(SLOTS) if slot * shards // SLOTS == number]:
            node.call("CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])
    for node, other in itertools.combinations(nodes, 2):
        node.call("CLUSTER", "MEET", "127.0.0.1", other.port)

    def has_joined(node: SearchServer) -> bool:
        return b"cluster_state:ok" in node.call("CLUSTER", "INFO") and node.call("CLUSTER", "NODES").count(b"master") == len(nodes)
    wait_while_running(nodes, "the cluster to form", lambda: all(map(has_joined, nodes)), 120, 0.1)
    return nodes


def load(shards: Sequence[SearchServer], writes: Sequence[Request]) -> None:
    shards[0].create_index(*SCHEMA.split())
    for number, shard in enumerate(shards):
        shard.replies((write for write in writes if shard_of(write[1], len(shards)) == number), 100)
    shards[0].wait_for_index()
    total = shards[0].call("FT.SEARCH", INDEX, "*", "LIMIT", 0, 0)[0]
    require(total == sum(write[0] == "HSET" for write in writes), "the index has %d documents" % total)


def latencies_us(server: SearchServer, request: Request, is_done: Callable[[], object]) -> list[float]:
    times: list[float] = []
    with server.connect() as connection, connection.makefile("rb") as replies:
        while not times or not is_done():
            started = time.monotonic()
            connection.sendall(encode(request))
            read_reply(replies)
            times.append((time.monotonic() - started) * 1e6)
    return sorted(times)


def after(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() >= end


def cpu_us(servers: Sequence[SearchServer], query: Request) -> list[float]:
    """Of each server, for a query that is sent to the first."""
    started_ns = [process_ns(server.pid) for server in servers]
    count = len(latencies_us(servers[0], query, after(ROUND_SECONDS)))
    return [(process_ns(server.pid) - started) / 1000 / count for server, started in zip(servers, started_ns)]


def measure_cpu(shards: Sequence[SearchServer], single: SearchServer, rounds: int) -> Iterator[Row]:
    for title, query in QUERIES.items():
        reply, expected = shards[0].call(*query), single.call(*query)
        require(len(reply) == len(expected) and reply[0] == expected[0], "%s: the cluster's reply differs" % title)
        yield compare(title, rounds, lambda: sum(cpu_us(shards, query)), "one server", lambda: cpu_us([single], query)[0])


def measure_frozen(stack: ExitStack, shards: Sequence[SearchServer]) -> Iterator[Row]:
    coordinator = shards[0]
    request = "HGET", next(key for key in map("doc:{}".format, itertools.count()) if shard_of(key, len(shards)) == 0), "price"
    clients = [stack.enter_context(coordinator.connect()) for _ in range(CLIENTS)]
    before = latencies_us(coordinator, request, after(FROZEN_TIMEOUT_MS / 1000))
    shards[-1].child.send_signal(signal.SIGSTOP)
    started, is_overdue = time.monotonic(), after(60)
    for client in clients:
        client.sendall(encode((*QUERIES["a rare word"], "TIMEOUT", FROZEN_TIMEOUT_MS)))
    during = latencies_us(coordinator, request, lambda: select.select(clients, [], [], 0)[0] or is_overdue())
    yield Row("ms until the first query fails", (time.monotonic() - started) * 1000, "its timeout", FROZEN_TIMEOUT_MS)
    require(not is_overdue() and all(client.recv(1) == b"-" for client in clients), "a query has not failed")
    yield Row("ms until the last query fails", (time.monotonic() - started) * 1000, "its timeout", FROZEN_TIMEOUT_MS)
    for title, share in ("median", 0.5), ("p99", 0.99), ("maximum", 1):
        frozen, healthy = (times[int(share * (len(times) - 1))] for times in (during, before))
        yield Row("HGET on the coordinator, %s in µs" % title, frozen, "before", healthy)


def memory_row(title: str, server: SearchServer) -> list[str]:
    info = parse_info(server.call("INFO", "memory").decode())
    return [title, *("%.1f" % (int(info[name]) / 1e6) for name in ("used_memory", "used_memory_peak", "used_memory_rss"))]


def measure_wide(stack: ExitStack, binary: str, options: argparse.Namespace) -> None:
    *shards, coordinator = start_cluster(stack, binary, options.shards, empty_nodes=1)
    load(shards, list(generate_writes(options.documents // 5)))
    memory, cpu = [memory_row("before the first query", coordinator)], []
    for title, query in QUERIES.items():
        coordinator.call(*query)
        runs = [cpu_us([coordinator, *shards], query) for _ in range(options.rounds)]
        cpu.append([title, "%.0f" % statistics.median(run[0] for run in runs), "%.0f" % statistics.median(sum(run[1:]) for run in runs)])
    memory.append(memory_row("after the queries of one client", coordinator))
    clients = [stack.enter_context(coordinator.connect()) for _ in range(CLIENTS)]
    for query in QUERIES.values():
        for client in clients:
            client.sendall(encode(query))
        for client in clients:
            with client.makefile("rb") as replies:
                read_reply(replies)
    memory.append(memory_row("after those of %d clients at once" % CLIENTS, coordinator))
    print_markdown_table(["%d shards, %d documents: µs of CPU" % (len(shards), options.documents // 5), "coordinator", "all shards"], cpu)
    print_markdown_table(["the coordinator's memory in MB", "used", "peak", "resident"], memory)


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench fanout", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    add_server_options(parser, peers=[])
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--documents", type=positive, default=100_000)
    parser.add_argument("--shards", type=positive, default=30, help="in the part `wide`")
    parser.add_argument("--rounds", type=positive, default=5)
    options = parser.parse_args(arguments)
    binary = find_servers(options)["keel"]
    os.sched_setaffinity(0, {LOAD_CORE})
    with ExitStack() as stack:
        if {"cpu", "frozen"} & set(options.only):
            writes = list(generate_writes(options.documents))
            shards = start_cluster(stack, binary, 3)
            load(shards, writes)
        if "cpu" in options.only:
            single = SearchServer(stack, binary)
            load([single], writes)
            print_rows("3 shards, %d documents: µs of CPU" % options.documents, measure_cpu(shards, single, options.rounds))
        if "frozen" in options.only:
            print_rows("%d queries wait for a frozen shard" % CLIENTS, measure_frozen(stack, shards))
    if "wide" in options.only:
        with ExitStack() as stack:
            measure_wide(stack, binary, options)
    return 0
