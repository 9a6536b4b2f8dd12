# SPDX-License-Identifier: BSD-3-Clause
"""Runs keel_bench_load, the open-loop load generator, while a benchmark does something else."""
import json
import os
import subprocess
import warnings
from contextlib import contextmanager
from typing import Callable, Iterator, Mapping

from .checks import require, wait_until
from .results import Metrics

CLIENTS = 8


def set_real_time_priority(pid: int) -> None:
    """So that a process that shares a core with the load generator does not delay it."""
    try:
        os.sched_setscheduler(pid, os.SCHED_FIFO, os.sched_param(1))
    except PermissionError:
        warnings.warn("real-time priority is not permitted: latencies include the load generator's waits for its core")


@contextmanager
def running(generator: str, options: Mapping[str, int], count_connections: Callable[[], int]) -> Iterator[Metrics]:
    """GETs and SETs of random keys during the block. Afterwards the dictionary has the results of keel_bench_load."""
    options = {"seconds": 3600, "clients": CLIENTS, "sets": 50, "sleep": 1, **options}
    results: Metrics = {}
    connections = count_connections() + CLIENTS
    with subprocess.Popen([generator, *(text for name, value in options.items() for text in ("--" + name, str(value)))],
                          stdout=subprocess.PIPE) as process:
        try:
            set_real_time_priority(process.pid)
            wait_until("the load generator", lambda: process.poll() is not None or count_connections() >= connections)
            yield results
        finally:
            process.terminate()
        output = process.communicate()[0]
    require(process.returncode == 0, "%s exited with %d; if it is out of date, delete it" % (generator, process.returncode))
    results.update(json.loads(output))
    require(not results["errors"], "%d requests of the load generator failed" % results["errors"])
