# SPDX-License-Identifier: BSD-3-Clause
"""A server with search indexes, and the table in which the search benchmarks report."""
import itertools
import statistics
from contextlib import ExitStack
from typing import Any, Callable, Iterable, Mapping, NamedTuple, Optional

import redis  # type: ignore[import]

from .checks import require
from .cpu_time import process_ns
from .launcher import Server
from .machine import SERVER_CORE, on_core
from .resp import Request, encode, parse_info
from .results import print_markdown_table

INDEX = "index"


class Row(NamedTuple):
    title: str
    keel: float
    yardstick: str = ""
    reference: float = 0


def print_rows(title: str, rows: Iterable[Row]) -> None:
    def number(value: float) -> str:
        return ("%.3g" if value < 100 else "%.0f") % value
    print_markdown_table([title, "keel", "yardstick", "ratio"], (
        [row.title, number(row.keel),
         *(("%s: %s" % (row.yardstick, number(row.reference)), "%.3f" % (row.keel / row.reference)) if row.reference else ("", ""))]
        for row in rows))


def compare(title: str, rounds: int, keel: Callable[[], float], yardstick: str, reference: Callable[[], float]) -> Row:
    """The medians of alternating runs."""
    runs = [(keel(), reference()) for _ in range(rounds)]
    return Row(title, statistics.median(run[0] for run in runs), yardstick, statistics.median(run[1] for run in runs))


class SearchServer(Server):
    timeout_s = 600
    poll_s = 0.02

    def __init__(self, stack: ExitStack, binary: str, *schema: object, environment: Optional[Mapping[str, str]] = None,
                 port: Optional[int] = None, settings: Iterable[object] = ()) -> None:
        """With a schema, it has an index on all hashes."""
        super().__init__(stack, binary, port=port, prefix=on_core(SERVER_CORE), environment=environment)
        self.start("--dir", self.directory, "--save", "", *settings)
        self.connection = redis.Connection("127.0.0.1", self.port, socket_timeout=self.timeout_s)
        stack.callback(self.connection.disconnect)
        self.has_index = False
        self.empty_bytes = int(self.info()["used_memory"])
        if schema:
            self.create_index(*schema)

    def replies(self, requests: Iterable[Request], pipeline: int = 1) -> list[Any]:
        remaining = iter(requests)
        replies: list[Any] = []
        while batch := list(itertools.islice(remaining, pipeline)):
            self.connection.send_packed_command([b"".join(map(encode, batch))])
            replies += [self.connection.read_response() for _ in batch]
        return replies

    def call(self, *arguments: object) -> Any:
        return self.replies([arguments])[0]

    def info(self) -> dict[str, str]:
        return parse_info(self.call("INFO", "memory", "clients").decode())

    def create_index(self, *schema: object) -> None:
        self.call("FT.CREATE", INDEX, "SCHEMA", *schema)
        self.has_index = True

    def wait_for_index(self) -> None:
        def is_complete() -> bool:
            reply = self.call("FT.INFO", INDEX)
            info = dict(zip(reply[::2], reply[1::2]))
            require(int(info[b"hash_indexing_failures"]) == 0, "some documents could not be indexed")
            return int(info[b"indexing"]) == int(info[b"pending_vectors"]) == 0
        if self.has_index:
            self.wait_until("the end of indexing", is_complete)

    def query_us(self, requests: Iterable[Request], pipeline: int = 1) -> float:
        started_ns = process_ns(self.pid)
        count = len(self.replies(requests, pipeline))
        return (process_ns(self.pid) - started_ns) / 1000 / count

    def write_us(self, requests: Iterable[Request]) -> float:
        """Pipelined, and including background indexing."""
        started_ns = process_ns(self.pid)
        count = len(self.replies(requests, 100))
        self.wait_for_index()
        return (process_ns(self.pid) - started_ns) / 1000 / count

    def restart_ms(self) -> float:
        """CPU time until the last snapshot is loaded and indexed."""
        self.connection.disconnect()
        self.kill()
        self.respawn()
        self.wait_until_ready()
        self.wait_for_index()
        return process_ns(self.pid) / 1e6

    def data_bytes(self) -> int:
        """Without the buffers of the connection that has done the work."""
        self.connection.disconnect()
        self.wait_until("the connection to close", lambda: self.info()["connected_clients"] == "1")
        return int(self.info()["used_memory"]) - self.empty_bytes
