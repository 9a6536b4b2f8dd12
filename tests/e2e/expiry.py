# SPDX-License-Identifier: BSD-3-Clause
"""Observes the active expiry of many keys or hash fields whose TTLs have already expired."""
import time

from keel import wait_for


def watch_mass_expiry(c, *count_command):
    """Enables active expiry and repeats a command that counts what is left, until it returns 0. Returns the counts and the
    longest round trip in seconds.

    The first counts are pipelined with the command that enables expiry, and span several event-loop iterations. So they show
    whether expiry yields to clients, however the test process is scheduled."""
    time.sleep(0.01)  # TTLs of one millisecond expire
    counts = c.pipeline([("DEBUG", "SET-ACTIVE-EXPIRE", "1")] + [count_command] * 2000)[1:]
    round_trips = []

    def is_done():
        began = time.monotonic()
        counts.append(c(*count_command))
        round_trips.append(time.monotonic() - began)
        return counts[-1] == 0
    wait_for(is_done, 60, 0, "the end of expiry")
    return counts, max(round_trips)
