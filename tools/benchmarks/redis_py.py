# SPDX-License-Identifier: BSD-3-Clause
"""A server without persistence, for benchmarks that use it only through a redis-py client."""
from contextlib import ExitStack, contextmanager
from typing import Any, Iterator

import redis  # type: ignore[import]

from .cpu_time import main_thread_ms
from .launcher import Server


@contextmanager
def started(binary: str, **environment: str) -> Iterator[Any]:
    """Yields the client."""
    with ExitStack() as stack:
        server = Server(stack, binary, environment=environment)
        server.start("--dir", server.directory, "--save", "", "--logfile", "log", "--enable-debug-command", "yes",
                     "--repl-diskless-sync-delay", 0, "--replica-read-only", "no")
        client = redis.Redis("127.0.0.1", server.port, decode_responses=True)
        client.ping()  # connects, before anything is measured
        yield client


def main_thread_seconds(client: Any) -> float:
    return main_thread_ms(client.info("server")["process_id"]) / 1000
