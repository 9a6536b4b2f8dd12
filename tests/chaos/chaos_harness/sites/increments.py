# SPDX-License-Identifier: BSD-3-Clause
"""Increments that can be identified in the sum, so that a lost one and a repeated one cannot cancel out.

A counter receives DIGITS increments, from all sites. Each adds another power of 8, so an octal digit of the counter shows how
often its increment was applied.
"""
import dataclasses
import enum
import threading
from collections.abc import Callable, Mapping

from ..violation import Check, Violation

BASE = 8
DIGITS = 20


class Outcome(enum.Enum):
    """The value says how often the increment may count."""
    CONFIRMED = (1,)
    UNCERTAIN = (0, 1)
    REFUSED = (0,)


@dataclasses.dataclass
class Increment:
    site: str
    counter: int
    amount: int
    outcome: Outcome = Outcome.UNCERTAIN
    was_seen: bool = False  # at all sites, so it must stay


class Increments:
    def __init__(self) -> None:
        self._all: list[Increment] = []
        self._lock = threading.Lock()

    def begin(self, site: str) -> Increment:
        with self._lock:
            counter, digit = divmod(len(self._all), DIGITS)
            self._all.append(Increment(site, counter, BASE ** digit))
            return self._all[-1]

    def allow_loss(self, site: str, is_listed: Callable[[int], bool]) -> None:
        """Of that site's increments of the counters that SITE UNSENT has listed."""
        for one in self._all:
            if one.site == site and one.outcome is Outcome.CONFIRMED and not one.was_seen and is_listed(one.counter):
                one.outcome = Outcome.UNCERTAIN

    def count(self, outcome: Outcome, site: str | None = None) -> int:
        return sum(one.outcome is outcome and site in (None, one.site) for one in self._all)

    def verify(self, counters: Mapping[int, int]) -> None:
        unexplained = dict(counters)
        for one in self._all:
            times = counters.get(one.counter, 0) // one.amount % BASE
            if times not in one.outcome.value or times < one.was_seen:
                raise Violation(Check.INCREMENTS, f"{one} counts {times} times")
            if times:
                one.was_seen = True
                unexplained[one.counter] -= one.amount
        for counter, rest in unexplained.items():
            if rest:
                raise Violation(Check.INCREMENTS, f"counter {counter} contains {rest}, which no client has added")
