# SPDX-License-Identifier: BSD-3-Clause
"""Measures JSON, time series and Bloom filters: memory, CPU time and stalls.

    tools/bench types [--server BINARY] [--requests N] [--only timeseries] [--older BINARY]

Memory is the growth of used_memory, including keys and indexes. CPU time is that of the main thread, with 50 clients and
pipelines of 16; the best of three runs counts. A stall is the CPU time between two polls for requests (slice_timer.py).
"""
import argparse
import contextlib
import itertools
import json
import random
import statistics
import subprocess
import tempfile
from typing import Any, Iterable, Iterator, Sequence

from .checks import wait_until
from .options import KEEL_SERVER
from .redis_py import main_thread_seconds, started
from .slice_timer import SliceTimer, compile_library
from .timeseries_speed import measure_timeseries

Request = Sequence[Any]
START_MS = 1_700_000_000_000


def record(number: int) -> dict[str, Any]:
    return {"id": number, "name": "Customer %06d" % number, "email": "c%06d@example.com" % number, "active": True,
            "balance": random.randrange(10**5) / 100, "tags": ["new", "mobile"], "address": {"city": "Lisbon", "zip": "1000-001"}}


def text_of(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def document(records: int) -> str:
    return text_of({"rows": [record(i) for i in range(records)], "version": 1})


def send_all(client: Any, requests: Iterable[Request]) -> None:
    remaining = iter(requests)
    while batch := list(itertools.islice(remaining, 1000)):
        pipeline = client.pipeline(transaction=False)
        for request in batch:
            pipeline.execute_command(*request)
        pipeline.execute()


def used_memory(client: Any) -> int:
    client.connection_pool.disconnect()  # frees the buffers of the connection
    wait_until("other connections to close", lambda: client.info("clients")["connected_clients"] == 1)
    return int(client.info("memory")["used_memory"])


def memory_of(binary: str, requests: Iterable[Request]) -> int:
    with started(binary) as client:
        before = used_memory(client)
        send_all(client, requests)
        return used_memory(client) - before


def slow_samples(key: str, count: int, jitter_ms: int = 0) -> Iterator[Request]:
    """One sample per second. The value has two decimals and changes by at most 0.05."""
    cents = 2000
    for first in range(0, count, 100):
        request: list[Any] = ["TS.MADD"]
        for second in range(first, first + 100):
            cents += random.randint(-5, 5)
            request += [key, START_MS + 1000 * second + random.randint(0, jitter_ms), cents / 100]
        yield request


def measure_memory(binary: str) -> None:
    for texts in ([text_of(record(i)) for i in range(100_000)], [document(12) for _ in range(10_000)]):
        size = sum(map(len, texts))
        used = memory_of(binary, (["JSON.SET", "doc:%d" % i, "$", text] for i, text in enumerate(texts)))
        print("JSON of %d bytes: %.2f bytes per byte of text" % (size / len(texts), used / size))
    for labels in map(str.split, ("", "LABELS site lisbon unit celsius")):
        used = memory_of(binary, (["TS.ADD", "series:%d" % i, START_MS, 20.25, *labels] for i in range(100_000)))
        print("series with one sample and %d labels: %d bytes" % (len(labels) // 2, used / 100_000))
    for jitter_ms in (0, 40):
        used = memory_of(binary, itertools.chain([["TS.CREATE", "s"]], slow_samples("s", 2_000_000, jitter_ms)))
        print("sample with %d ms of jitter: %.2f bytes" % (jitter_ms, used / 2_000_000))


def cpu_us(client: Any, requests: int, command: str) -> float:
    port = client.info("server")["tcp_port"]
    before = main_thread_seconds(client)
    subprocess.run(["redis-benchmark", "-h", "127.0.0.1", "-p", str(port), "-n", str(requests), "-P", "16", "-r", "10000", "-q",
                    *command.replace("#", "__rand_int__").split()], check=True, stdout=subprocess.DEVNULL)
    return (main_thread_seconds(client) - before) * 1e6 / requests


def measure_cpu(client: Any, requests: int) -> None:
    send_all(client, (["JSON.SET", "doc:%012d" % i, "$", document(12)] for i in range(10_000)))
    client.execute_command("BF.RESERVE", "filter", 0.01, 3 * requests)
    for commands in (["SET key:# value", "TS.ADD series:# * 20.25 ON_DUPLICATE LAST", "BF.ADD filter #:#"],
                     ["GET key:#", "JSON.GET doc:# $.version", "JSON.GET doc:# $.rows[6].address.city",
                      "JSON.NUMINCRBY doc:# $.version 1", "JSON.NUMINCRBY doc:# $.rows[6].id 1"]):
        runs = [[cpu_us(client, requests, command) for command in commands] for _ in range(3)]
        best = [min(times) for times in zip(*runs)]
        for command, time in zip(commands, best):
            print("%-45s %.2f us, %.1f times %s" % (command, time, time / best[0], commands[0].split()[0]))


def measure_documents_and_digests(client: Any, requests: int) -> None:
    vector = [random.uniform(-1, 1) for _ in range(384)]
    for name, numbers in (("384 doubles", vector), ("384 numbers with six decimals", [round(number, 6) for number in vector])):
        client.execute_command("JSON.SET", "vector", "$", text_of(numbers))
        best = min(cpu_us(client, requests // 50, "JSON.GET vector") for _ in range(3))
        print("JSON.GET of %s: %.1f us" % (name, best))
    for compression in (100, 1000, 10_000):
        client.execute_command("TDIGEST.CREATE", "digest:%d" % compression, "COMPRESSION", compression)
        best = min(cpu_us(client, requests // 10, "TDIGEST.ADD digest:%d #" % compression) for _ in range(3))
        print("TDIGEST.ADD with compression %d: %.2f us" % (compression, best))


def measure_stall(client: Any, timer: SliceTimer, command: str, preparation: Sequence[Request] = ()) -> None:
    stalls = []
    for _ in range(5):
        send_all(client, preparation)
        client.ping()
        with timer.record() as slices_us:
            for request in ("PING", command, "PING"):
                client.execute_command(*request.split())
        stalls.append(max(slices_us) / 1000)
    print("%-70s stall: median %.2f ms, maximum %.2f ms" % (command, statistics.median(stalls), max(stalls)))


def measure_stalls(client: Any, timer: SliceTimer) -> None:
    large = document(35_000)
    print("a document of %.1f MB, and 10,000 series of 100 samples" % (len(large) / 1e6))
    for command in ('JSON.SET large $.rows[20000].name "another-and-much-longer-name"', "UNLINK large", "JSON.GET large"):
        measure_stall(client, timer, command, [["JSON.SET", "large", "$", large]])
    for i in range(10_000):
        send_all(client, [["TS.CREATE", i, "LABELS", "kind", "meter", "site", i % 50], *slow_samples(str(i), 100)])
    for options in ("FILTER kind=meter", "AGGREGATION avg 60000 FILTER kind=meter", "FILTER kind=meter GROUPBY site REDUCE sum"):
        measure_stall(client, timer, "TS.MRANGE - + " + options)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench types")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--requests", type=int, default=1_000_000)
    parser.add_argument("--only", choices=["timeseries"], help="measure only the tables of timeseries_speed.py")
    parser.add_argument("--older", help="another keel-server, which those tables compare with")
    options = parser.parse_args(arguments)
    random.seed(1)
    measure_timeseries(options.server, options.older)
    if options.only:
        return 0
    measure_memory(options.server)
    with started(options.server) as client:
        measure_cpu(client, options.requests)
        measure_documents_and_digests(client, options.requests)
    with contextlib.ExitStack() as stack:
        timer = SliceTimer(stack, compile_library(stack.enter_context(tempfile.TemporaryDirectory())))
        measure_stalls(stack.enter_context(started(options.server, **timer.environment)), timer)
    return 0
