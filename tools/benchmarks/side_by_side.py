# SPDX-License-Identifier: BSD-3-Clause
"""Tries the same thing in several groups of servers at once, since most of the time is spent waiting."""
import math
import threading
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import ExitStack
from typing import Callable, List, TypeVar

from .launcher import interrupt_on_sigterm

Group = TypeVar("Group")


def times(make: Callable[[ExitStack], Group], once: Callable[[Group], float], tries: int, groups: int) -> List[float]:
    """What `once` returned in all tries, the smallest first. After a failure or an interrupt, each group ends its current try."""
    figures: List[float] = []
    has_ended = threading.Event()

    def work() -> None:
        with ExitStack() as stack:
            group = make(stack)
            for _ in range(max(1, math.ceil(tries / groups))):
                if has_ended.is_set():
                    return
                figures.append(once(group))

    interrupt_on_sigterm()
    with ThreadPoolExecutor(groups) as pool:
        try:
            for worker in as_completed([pool.submit(work) for _ in range(groups)]):
                worker.result()
        finally:
            has_ended.set()
    return sorted(figures)
