# SPDX-License-Identifier: BSD-3-Clause
"""Measures what an ordered namespace saves SCAN, and what it costs SET.

    tools/bench key-ranges [--server BINARY] [--keys N] [--writes N] [--rounds N]

SCAN with COUNT 1000 looks for the 111 keys of a prefix, in a namespace with and without `ordered yes`. Its server time is
that of INFO commandstats. SET inserts new keys in ascending and in random order, and then overwrites them, in pipelines of
1,000. Its CPU time is that of the main thread. All figures are medians of the rounds.
"""
import argparse
import random
import statistics
from contextlib import ExitStack
from typing import Any

from .checks import require, wait_until
from .cpu_time import main_thread_ms
from .node import Node
from .options import KEEL_SERVER, positive
from .redis_py import started
from .resp import encode
from .results import Comparison, print_markdown_table

MATCHES = 111
PIPELINE = 1000
CASES = {"without the index": "no", "with the index": "yes"}


def scan_once(client: Any) -> tuple[float, float]:
    """Returns the calls, and their time in milliseconds."""
    client.config_resetstat()
    require(len(set(client.scan_iter("key:2000-*", 1000))) == MATCHES, "SCAN did not find exactly the matching keys")
    stats = client.info("commandstats")["cmdstat_scan"]
    return stats["calls"], stats["usec"] / 1000


def measure_scan(binary: str, keys: int, rounds: int) -> Comparison:
    """By case: `calls` and `server_ms`."""
    results: Comparison = {}
    with started(binary) as client:
        client.execute_command("DEBUG", "POPULATE", max(keys - MATCHES, 0), "key")
        for number in range(MATCHES):
            client.set("key:2000-%d" % number, "value")
        client.execute_command("NAMESPACE", "ADD", "keys", "key:")
        for case, ordered in CASES.items():
            client.execute_command("NAMESPACE", "SET", "keys", "ordered", ordered)
            wait_until("the background scan", lambda: not client.info("namespaces")["namespace_keys"]["scanning"])
            calls, times = zip(*(scan_once(client) for _ in range(rounds)))
            results[case] = {"calls": statistics.median(calls), "server_ms": statistics.median(times)}
    return results


def set_us(node: Node, numbers: list[int]) -> float:
    before_ms = main_thread_ms(node.pid)
    for first in range(0, len(numbers), PIPELINE):
        batch = numbers[first:first + PIPELINE]
        node.socket.sendall(b"".join(encode(("SET", "key:%012d" % number, "v" * 32)) for number in batch))
        expected = b"+OK\r\n" * len(batch)
        require(node.file.read(len(expected)) == expected, "a SET failed")
    return (main_thread_ms(node.pid) - before_ms) * 1000 / len(numbers)


def set_once(binary: str, ordered: str, shuffled: list[int]) -> dict[str, float]:
    with ExitStack() as stack:
        node = Node(stack, binary)
        node.do("NAMESPACE", "ADD", "keys", "key:", "ordered", ordered)
        ascending_us = set_us(node, sorted(shuffled))
        node.do("FLUSHALL", "SYNC")
        before = int(node.info("memory")["used_memory"])
        random_us = set_us(node, shuffled)
        bytes_per_key = (int(node.info("memory")["used_memory"]) - before) / len(shuffled)
        overwrite_us = set_us(node, shuffled)
    return {"ascending_us": ascending_us, "random_us": random_us, "overwrite_us": overwrite_us, "bytes": bytes_per_key}


def measure_set(binary: str, writes: int, rounds: int) -> Comparison:
    """By case: `ascending_us`, `random_us` and `overwrite_us` per SET, and `bytes` per key."""
    shuffled = random.Random(1).sample(range(writes), writes)
    runs = [{case: set_once(binary, ordered, shuffled) for case, ordered in CASES.items()} for _ in range(rounds)]
    return {case: {name: statistics.median(run[case][name] for run in runs) for name in runs[0][case]} for case in CASES}


def measure_rows(binary: str, keys: int = 5_000_000, writes: int = 1_000_000, rounds: int = 3) -> list[list[str]]:
    """Rows of a table with the columns: measurement, without the index, with the index."""
    scans, sets = measure_scan(binary, keys, rounds), measure_set(binary, writes, rounds)
    rows = [[f"{MATCHES} keys among {keys:,}, by SCAN with COUNT 1000: calls; server time",
             *("{calls:,.0f}; {server_ms:.3f} ms".format(**scans[case]) for case in CASES)]]
    for label, name, unit in [(f"SET of {writes:,} new keys in ascending order", "ascending_us", "µs"),
                              ("the same in random order", "random_us", "µs"), ("SET of existing keys", "overwrite_us", "µs"),
                              ("memory per key", "bytes", "bytes")]:
        rows.append([label, *("%.2f %s" % (sets[case][name], unit) for case in CASES)])
    return rows


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench key-ranges")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--keys", type=positive, default=5_000_000)
    parser.add_argument("--writes", type=positive, default=1_000_000)
    parser.add_argument("--rounds", type=positive, default=3)
    options = parser.parse_args(arguments)
    print_markdown_table(["measurement", *CASES], measure_rows(options.server, options.keys, options.writes, options.rounds))
    return 0
