# SPDX-License-Identifier: BSD-3-Clause
"""The cores that the benchmarks use, and facts about the machine for their reports."""
import os
import subprocess
import tempfile

CORES = sorted(os.sched_getaffinity(0))  # as of the start: a benchmark may pin itself later
SERVER_CORE, REPLICA_CORE, LOAD_CORE = CORES[0], CORES[len(CORES) // 2], CORES[-1]


def on_core(core: int) -> list[str]:
    """The prefix of a command whose threads and children all run on this core."""
    return ["taskset", "-c", str(core)]


def output_of(*command: str) -> str:
    """The first line."""
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.partition("\n")[0]


def data_file_system() -> str:
    return output_of("findmnt", "--noheadings", "--output", "FSTYPE", "--target", tempfile.gettempdir())
