# SPDX-License-Identifier: BSD-3-Clause
"""The CPU time of a process, user and system, from the kernel's three sources."""
import os
import time
from pathlib import Path


def process_ns(pid: int) -> int:
    """Of all threads, including those that have exited."""
    return time.clock_gettime_ns(~pid << 3 | 2)  # the ID that clock_getcpuclockid(3) returns


def thread_ns(pid: int, thread: int) -> int:
    """The kernel updates it at each tick, and when the thread sleeps."""
    return int(Path(f"/proc/{pid}/task/{thread}/schedstat").read_text().split()[0])


def main_thread_ms(pid: int) -> float:
    return thread_ns(pid, pid) / 1e6


def _stat_seconds(pid: int, fields: slice) -> float:
    return sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[fields])) / os.sysconf("SC_CLK_TCK")


def coarse_seconds(pid: int) -> float:
    """Of all threads, in steps of a clock tick."""
    return _stat_seconds(pid, slice(11, 13))


def children_seconds(pid: int) -> float:
    """Of the child processes that have been reaped, in steps of a clock tick."""
    return _stat_seconds(pid, slice(13, 15))
