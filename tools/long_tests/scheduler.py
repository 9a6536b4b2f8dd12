# SPDX-License-Identifier: BSD-3-Clause
"""Decides which entry or build starts when. Processes and the clock are behind `Machine`.

Invariants:
  1. An entry starts only if it is expected to end before the deadline, and no job is allowed to run beyond it.
  2. Entries start in the order of the queue. A later one may use free slots if it is expected to end before an earlier one
     can start.
  3. A build runs alone and at most once, when the next entry that fits needs it.
"""
import math
from dataclasses import dataclass
from typing import Callable, NamedTuple, Optional, Protocol

from .entries import Entry


@dataclass(eq=False)
class Job:
    name: str
    entry: Optional[Entry]  # None for a build
    slots: int
    limit_s: float
    expected_end: float


class Result(NamedTuple):
    job: Job
    status: Optional[int]  # None: the job was ended at its limit
    duration_s: float


class Machine(Protocol):
    def now(self) -> float: ...
    def start(self, job: Job) -> None: ...
    def wait(self) -> Result: ...


class Scheduler:
    def __init__(self, machine: Machine, slots: int, deadline: float, queue: list[tuple[Entry, float]]) -> None:
        """`queue` has each entry with its expected duration in seconds."""
        self._machine = machine
        self._slots = slots
        self._deadline = deadline
        self._queue = list(queue)
        self._running: list[Job] = []
        self._is_built: dict[str, bool] = {}

    def run(self, on_result: Callable[[Result], None]) -> None:
        self._start_jobs()
        while self._running:
            result = self._machine.wait()
            self._running.remove(result.job)
            if result.job.entry is None:
                self._is_built[result.job.name] = result.status == 0
            on_result(result)
            self._start_jobs()

    def _start_jobs(self) -> None:
        now = self._machine.now()
        reserved_from = math.inf
        for entry, estimate_s in list(self._queue):
            if not all(self._is_built.get(build, True) for build in entry.builds):
                continue
            build = next((build for build in entry.builds if build not in self._is_built), None)
            slots = self._slots if build or entry.slots is None else min(entry.slots, self._slots)
            start = max(now, self._time_with_free_slots(slots))
            if start + estimate_s > self._deadline:
                continue
            if slots > self._free_slots():
                reserved_from = min(reserved_from, start)
            elif build:
                self._start(Job(build, None, slots, self._deadline - now, now))
            elif now + estimate_s <= reserved_from:
                self._queue.remove((entry, estimate_s))
                self._start(Job(entry.name, entry, slots, min(entry.limit_s, self._deadline - now), now + estimate_s))

    def _start(self, job: Job) -> None:
        self._running.append(job)
        self._machine.start(job)

    def _free_slots(self) -> int:
        return self._slots - sum(job.slots for job in self._running)

    def _time_with_free_slots(self, slots: int) -> float:
        free, time = self._free_slots(), -math.inf
        for job in sorted(self._running, key=lambda job: job.expected_end):
            if free >= slots:
                break
            free, time = free + job.slots, job.expected_end
        return time
