# SPDX-License-Identifier: BSD-3-Clause
"""The CPU time of reads, late writes, DUMP and RESTORE on long time series, and the memory of several kinds of data.

    tools/bench types --only timeseries [--server BINARY] [--older BINARY]

CPU time is that of the main thread for one pipelining client. The servers take turns, and the median of five runs counts.
RESTORE gets the payload of the server under test. Memory is the part of used_memory that DEL frees.
"""
import contextlib
import itertools
import random
import statistics
import struct
from typing import Any, Callable, Iterator, Optional, Sequence

import redis  # type: ignore[import]

from .redis_py import main_thread_seconds, started
from .results import print_markdown_table

Request = Sequence[Any]
Sample = tuple[int, float]
START_MS = 1_700_000_000_000
HOUR_MS = 3_600_000
SAMPLES = 100_000
RUNS = 5


def walk(step: Callable[[], float]) -> Iterator[float]:
    return itertools.accumulate(iter(step, None), initial=2000.0)


def each_second(values: Iterator[float], jitter_ms: int = 0) -> Iterator[Sample]:
    return ((START_MS + 1000 * second + random.randint(0, jitter_ms), value) for second, value in enumerate(values))


def slow_decimals() -> Iterator[float]:
    return (cents / 100 for cents in walk(lambda: random.randint(-5, 5)))


def as_float32(value: float) -> float:
    return float(struct.unpack("f", struct.pack("f", value))[0])


DATA: dict[str, Callable[[], Iterator[Sample]]] = {
    "two decimals": lambda: each_second(slow_decimals()),
    "with 40 ms of jitter": lambda: each_second(slow_decimals(), 40),
    "with 1% NaN": lambda: each_second(float("nan") if random.random() < 0.01 else value for value in slow_decimals()),
    "with 5% of the samples missing": lambda: (sample for sample in each_second(slow_decimals()) if random.random() > 0.05),
    "heavy-tailed intervals": lambda: zip(map(int, walk(lambda: 1 + random.lognormvariate(5, 2))), slow_decimals()),
    "constant": lambda: each_second(itertools.repeat(1.0)),
    "counter with heavy-tailed steps": lambda: each_second(walk(lambda: int(random.lognormvariate(3, 2)))),
    "random doubles": lambda: each_second(iter(random.random, None)),
    "doubles that repeat half of the time": lambda: each_second(walk(lambda: random.choice((0, random.gauss(0, 1))))),
    "widened float32": lambda: each_second(map(as_float32, walk(lambda: random.gauss(0, 1)))),
}


def fill(clients: Sequence[Any], key: str, samples: Iterator[Sample], count: int) -> None:
    for client in clients:
        client.execute_command("TS.CREATE", key, "DUPLICATE_POLICY", "LAST")
    for _ in range(count // 1000):
        arguments = [argument for time, value in itertools.islice(samples, 1000) for argument in (key, time, value)]
        for client in clients:
            client.execute_command("TS.MADD", *arguments)


def cpu_us(client: Any, requests: Sequence[Request]) -> float:
    pipeline = client.pipeline(transaction=False)
    for request in requests:
        pipeline.execute_command(*request)
    before = main_thread_seconds(client)
    pipeline.execute()
    return (main_thread_seconds(client) - before) * 1e6 / len([request for request in requests if request[0] != "CONFIG"])


def cpu_rows(payload: bytes) -> dict[str, Callable[[], list[Request]]]:
    """Each function returns the requests of one run."""
    values = slow_decimals()
    earlier = itertools.count(START_MS, -1000)
    later = itertools.count(START_MS, 1000)
    return {
        "hourly avg of 100,000 samples": lambda: [["TS.RANGE", "read", "-", "+", "AGGREGATION", "avg", HOUR_MS]] * 20,
        "hourly max": lambda: [["TS.RANGE", "read", "-", "+", "AGGREGATION", "max", HOUR_MS]] * 20,
        "last 10 samples": lambda: [["TS.REVRANGE", "read", "-", "+", "COUNT", 10]] * 1000,
        "new sample": lambda: [["TS.ADD", "appended", next(later), next(values)] for _ in range(5000)],
        "late sample": lambda: [["TS.ADD", "late", START_MS + random.randrange(1000 * SAMPLES), next(values)] for _ in range(1000)],
        "backfill, newest first": lambda: [["TS.ADD", "backfilled", next(earlier), next(values)] for _ in range(2000)],
        "DUMP": lambda: [["DUMP", "read"]] * 5,
        "DUMP with rdbcompression no": lambda: [["CONFIG", "SET", "rdbcompression", "no"], *[["DUMP", "read"]] * 5,
                                                ["CONFIG", "SET", "rdbcompression", "yes"]],
        "RESTORE": lambda: [["RESTORE", "restored", 0, payload, "REPLACE"]] * 5,
    }


def freed_bytes(client: Any, key: str) -> int:
    client.config_set("lazyfree-lazy-user-del", "no")
    before = client.info("memory")["used_memory"]
    client.delete(key)
    return int(before - client.info("memory")["used_memory"])


def cells(name: str, results: Sequence[float]) -> list[str]:
    return [name, *("%.2f" % result for result in results), *("%.2f" % (results[0] / older) for older in results[1:])]


def measure_timeseries(server: str, older: Optional[str]) -> None:
    columns = ["server", "older", "ratio"] if older else ["server"]
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(started(binary)).info("server")["tcp_port"] for binary in (server, older) if binary]
        clients = [redis.Redis("127.0.0.1", port) for port in ports]  # DUMP's reply is not text
        for key in ("read", "late"):
            fill(clients, key, DATA["two decimals"](), SAMPLES)
        table = []
        for name, make_requests in cpu_rows(clients[0].dump("read")).items():
            runs = [[cpu_us(client, requests) for client in clients] for requests in (make_requests() for _ in range(RUNS))]
            table.append(cells(name, [statistics.median(times) for times in zip(*runs)]))
        print_markdown_table(["CPU per request, us", *columns], table)
        table = []
        for name, make_samples in DATA.items():
            fill(clients, name, make_samples(), SAMPLES // 5)
            table.append(cells(name, [freed_bytes(client, name) / (SAMPLES // 5) for client in clients]))
        print_markdown_table(["bytes per sample", *columns], table)
