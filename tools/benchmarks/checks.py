# SPDX-License-Identifier: BSD-3-Clause
"""How a benchmark fails, and waits that end in a failure."""
import time
from typing import Callable


class RowFailed(SystemExit):
    """The measurement is invalid. Unless the benchmark catches it, the run ends with this message and the exit status 1."""


def require(condition: bool, problem: str) -> None:
    if not condition:
        raise RowFailed(problem)


def wait_until(what: str, condition: Callable[[], object], timeout_s: float = 600, poll_s: float = 0.01) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        require(time.monotonic() < deadline, "timeout while waiting for " + what)
        time.sleep(poll_s)
