# SPDX-License-Identifier: BSD-3-Clause
"""Measures arrays in keel and Redis 8.8: memory, CPU time, and how long other clients wait.

    tools/bench arrays [--server BINARY] [--redis88 BINARY] [--elements N] [--requests N] [--rounds N]

Memory is the growth of used_memory. CPU time is that of the main thread, in pipelines of 100 with random indexes. The
wait is the longest slice of a command (slice_timer.py). Times are medians of the rounds.
"""
import argparse
import random
import statistics
from contextlib import ExitStack
from typing import Callable, Iterator

from .cpu_time import main_thread_ms
from .launcher import temporary_directory
from .node import Node
from .options import add_server_options, find_servers, positive
from .resp import Request, encode, read_reply
from .results import print_markdown_table
from .slice_timer import SliceTimer, compile_library

PIPELINE = 100
Row = tuple[str, float]


def text(number: int) -> str:
    return "value:%010d" % number


# By key: the description, the distance between indexes, and the element.
ARRAYS: dict[str, tuple[str, int, Callable[[int], object]]] = {
    "integers": ("integers below 2^31", 1, lambda i: i * 2654435761 % 2**31),
    "strings": ("16-byte strings", 1, text),
    "sparse": ("16-byte strings at every hundredth index", 100, text),
}
# The description, the approximate cost in point reads, and the request for a random element.
REQUESTS: list[tuple[str, int, Callable[[int], Request]]] = [
    ("ARGET, integers", 1, lambda i: ("ARGET", "integers", i)),
    ("ARGET, strings", 1, lambda i: ("ARGET", "strings", i)),
    ("ARGET, sparse", 1, lambda i: ("ARGET", "sparse", 100 * i)),
    ("ARGETRANGE of 100", 50, lambda i: ("ARGETRANGE", "strings", i, i + 99)),
    ("ARSCAN of 100, sparse", 100, lambda i: ("ARSCAN", "sparse", 100 * i, 100 * i + 9999)),
    ("AROP SUM of 1,000", 50, lambda i: ("AROP", "integers", i, i + 999, "SUM")),
    ("ARGREP MATCH in 1,000", 100, lambda i: ("ARGREP", "strings", i, i + 999, "MATCH", "777")),
    ("ARGREP RE in 1,000", 500, lambda i: ("ARGREP", "strings", i, i + 999, "RE", "7[0-4]7$")),
    ("ARSET, same size", 1, lambda i: ("ARSET", "strings", i, text(i + 1))),
    ("ARSET, another size", 1, lambda i: ("ARSET", "integers", i, i)),
    ("ARINSERT", 1, lambda i: ("ARINSERT", "log", text(i))),
    ("ARRING of 10,000", 1, lambda i: ("ARRING", "ring", 10_000, text(i))),
    ("ARDEL", 1, lambda i: ("ARDEL", "strings", i)),
]


def measure_memory(node: Node, elements: int) -> Iterator[Row]:
    for key, (description, step, element) in ARRAYS.items():
        before = int(node.info("memory")["used_memory"])
        for first in range(0, elements, PIPELINE):
            numbers = range(first, min(first + PIPELINE, elements))
            node.do("ARMSET", key, *(argument for i in numbers for argument in (i * step, element(i))))
        yield "bytes per element: " + description, (int(node.info("memory")["used_memory"]) - before) / elements


def longest_slice_ms(node: Node, timer: SliceTimer, request: Request) -> float:
    node.do("COPY", "strings", "k", "REPLACE")
    with timer.record() as slices_us:
        node.do("PING")
        node.do(*request)
        node.do("PING")
    return max(slices_us) / 1000


def measure_waits(node: Node, timer: SliceTimer, elements: int, rounds: int) -> Iterator[Row]:
    requests: list[Request] = [
        ("ARGETRANGE", "k", 0, min(elements, 1_000_000) - 1), ("ARGREP", "k", "-", "+", "RE", "7[0-4]7$"),
        ("AROP", "k", 0, elements, "SUM"), ("ARINFO", "k", "FULL"), ("ARRING", "k", elements // 2 + 1, "x"),
        ("ARDELRANGE", "k", 1, elements), ("COPY", "k", "copy", "REPLACE")]
    for request in requests:
        waits = [longest_slice_ms(node, timer, request) for _ in range(rounds)]
        yield "longest wait, ms: " + " ".join(map(str, request)), statistics.median(waits)


def cpu_us(node: Node, requests: list[Request]) -> float:
    batches = [list(map(encode, requests[first:first + PIPELINE])) for first in range(0, len(requests), PIPELINE)]
    before_ms = main_thread_ms(node.pid)
    for batch in batches:
        node.socket.sendall(b"".join(batch))
        for _ in batch:
            read_reply(node.file)
    return (main_thread_ms(node.pid) - before_ms) * 1000 / len(requests)


def measure_cpu(node: Node, elements: int, requests: int, rounds: int) -> Iterator[Row]:
    rng = random.Random(1)
    for description, cost, request in REQUESTS:
        times = [cpu_us(node, [request(rng.randrange(elements)) for _ in range(max(requests // cost, 1))]) for _ in range(rounds)]
        yield "CPU, µs: " + description, statistics.median(times)


def measure(binary: str, library: str, options: argparse.Namespace) -> dict[str, float]:
    with ExitStack() as stack:
        timer = SliceTimer(stack, library)
        node = Node(stack, binary, environment=timer.environment)
        rows = [*measure_memory(node, options.elements), *measure_waits(node, timer, options.elements, options.rounds),
                *measure_cpu(node, options.elements, options.requests, options.rounds)]
    return dict(rows)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench arrays")
    add_server_options(parser, peers=["redis88"])
    parser.add_argument("--elements", type=positive, default=1_000_000)
    parser.add_argument("--requests", type=positive, default=100_000)
    parser.add_argument("--rounds", type=positive, default=3)
    options = parser.parse_args(arguments)
    with ExitStack() as stack:
        library = compile_library(str(temporary_directory(stack)))
        results = {name: measure(binary, library, options) for name, binary in find_servers(options).items()}
    redis = results.get("Redis", {})
    print_markdown_table(["measurement", *results, "ratio"], (
        [row, *("%.2f" % figures[row] for figures in results.values()), "%.3f" % (ours / redis[row]) if redis.get(row) else ""]
        for row, ours in results["keel"].items()))
    return 0
