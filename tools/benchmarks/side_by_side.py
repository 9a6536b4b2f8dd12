# SPDX-License-Identifier: BSD-3-Clause
"""Tries the same thing in several groups of servers at once, since most of the time is spent waiting."""
import math
import threading
from typing import Callable, List, Protocol, TypeVar


class Stoppable(Protocol):
    def stop(self) -> None: ...


Group = TypeVar("Group", bound=Stoppable)


def times(make: Callable[[], Group], once: Callable[[Group], float], tries: int, groups: int) -> List[float]:
    """What `once` returned in all tries, the smallest first."""
    figures: List[float] = []

    def work() -> None:
        group = make()
        try:
            for _ in range(max(1, math.ceil(tries / groups))):
                figures.append(once(group))
        finally:
            group.stop()

    threads = [threading.Thread(target=work) for _ in range(groups)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return sorted(figures)
