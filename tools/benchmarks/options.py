# SPDX-License-Identifier: BSD-3-Clause
"""Default paths and argument types for the benchmarks' options."""
import os
from pathlib import Path

ROOT = str(Path(__file__).resolve().parents[2])
RELEASE = os.path.join(ROOT, "build", "release")
KEEL_SERVER = os.path.join(RELEASE, "keel-server")
PEERS = os.path.join(ROOT, "build", "peers")
BENCH_LOAD = os.path.join(ROOT, "tools", "bench_load")


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)
