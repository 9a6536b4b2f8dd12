# SPDX-License-Identifier: BSD-3-Clause
"""Slows the load down while a run only waits for a timeout, so that many seeds can share a core."""
import threading
import time

FULL_RATE_SECONDS = 3
IDLE_DELAY_SECONDS = 1


class Pace:
    def __init__(self) -> None:
        self._full_rate_until = 0.0
        self._changed = threading.Condition()

    def speed_up(self) -> None:
        with self._changed:
            self._full_rate_until = time.monotonic() + FULL_RATE_SECONDS
            self._changed.notify_all()

    def throttle(self) -> None:
        """Called by a thread of the load between two requests."""
        with self._changed:
            self._changed.wait_for(lambda: time.monotonic() < self._full_rate_until, IDLE_DELAY_SECONDS)
