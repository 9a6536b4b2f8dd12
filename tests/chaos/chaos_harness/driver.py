# SPDX-License-Identifier: BSD-3-Clause
"""One client of the workload, which runs it in a thread of its own."""
import abc
import random


class Driver(abc.ABC):
    def __init__(self, rng: random.Random, seconds_between: float, seconds_after_error: float, awaited: bool = True) -> None:
        self.rng = rng
        self.seconds_between = seconds_between  # on average
        self.seconds_after_error = seconds_after_error
        self.awaited = awaited  # whether it must make progress when the deployment has settled
        self.successes = 0
        self.last_error = ""

    @abc.abstractmethod
    def attempt(self, tags: list[str]) -> bool:
        """Sends a request for one of the hash tags, and returns whether it succeeded. May raise a Violation."""

    def recover(self) -> None:
        """Called after a failed attempt."""
