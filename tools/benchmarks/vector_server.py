# SPDX-License-Identifier: BSD-3-Clause
"""A server with one vector set, and what the vector benchmarks measure on it. Elements are named by their position."""
import itertools
from contextlib import ExitStack
from typing import Any, Iterable, Mapping, Optional, Sequence

import redis  # type: ignore[import]

from .cpu_time import process_ns
from .launcher import Server
from .machine import SERVER_CORE, on_core
from .recall_chart import Point
from .resp import Request
from .vector_data import VectorData

KEY = "vectors"
Results = Sequence[Sequence[bytes]]  # names, for each query


def recall_of(found: Results, exact: Results) -> float:
    return sum(len(set(a) & set(b)) for a, b in zip(found, exact)) / sum(map(len, exact))


class VectorServer(Server):
    timeout_s = 600

    def __init__(self, stack: ExitStack, binary: str, data: VectorData, environment: Optional[Mapping[str, str]] = None) -> None:
        super().__init__(stack, binary, prefix=on_core(SERVER_CORE), environment=environment)
        self.start("--dir", self.directory, "--save", "")
        self.data = data
        self.client = redis.Redis("127.0.0.1", self.port)

    def run(self, requests: Iterable[Request], pipeline: int = 1) -> tuple[list[Any], float]:
        """Returns the replies, and the CPU microseconds for each."""
        remaining = iter(requests)
        replies: list[Any] = []
        started_ns = process_ns(self.pid)
        while batch := list(itertools.islice(remaining, pipeline)):
            sender = self.client.pipeline(transaction=False)
            for request in batch:
                sender.execute_command(*request)
            replies += sender.execute()
        return replies, (process_ns(self.pid) - started_ns) / 1000 / len(replies)

    def insertion(self, number: int, *options: object) -> Request:
        attributes = ("SETATTR", '{"class":%d}' % self.data.classes[number]) if self.data.classes else ()
        return ("VADD", KEY, "FP32", self.data.elements[number], number, *attributes, *options)

    def add(self, numbers: Iterable[int], *options: object) -> float:
        return self.run((self.insertion(number, *options) for number in numbers), 100)[1]

    def search(self, *options: object, by_class: bool = False) -> tuple[Results, float]:
        return self.run(("VSIM", KEY, "FP32", query, *options, *(("FILTER", ".class == %d" % (i % 10)) if by_class else ()))
                        for i, query in enumerate(self.data.queries))

    def point(self, exact: Results, *options: object, by_class: bool = False) -> Point:
        found, cpu_us = self.search(*options, by_class=by_class)
        return Point(recall_of(found, exact), cpu_us)

    def used_memory(self) -> int:
        """Without the buffers of the connection that has done the work."""
        self.client.connection_pool.disconnect()
        self.wait_until("the connection to close", lambda: self.client.info("clients")["connected_clients"] == 1)
        return int(self.client.info("memory")["used_memory"])


def exact_results(binary: str, data: VectorData) -> tuple[Results, Results]:
    """From a scan of the unquantized vectors: without a filter, and by class."""
    with ExitStack() as stack:
        server = VectorServer(stack, binary, data)
        server.add(range(len(data.elements)), "NOQUANT", "M", 4, "EF", 4)
        results = server.search("TRUTH")[0], server.search("TRUTH", by_class=True)[0]
    return results
