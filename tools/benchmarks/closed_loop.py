# SPDX-License-Identifier: BSD-3-Clause
"""Builds keel_bench_closed_loop, and runs it or another load generator that prints one line of JSON."""
import json
import os
import subprocess
import sys
from typing import Optional, Sequence

from .checks import RowFailed, require
from .machine import LOAD_CORE, on_core
from .options import RELEASE
from .results import Metrics

LOAD_TIMEOUT_SECONDS = 600


def build_generator(target: str = "keel_bench_closed_loop") -> str:
    done = subprocess.run(["cmake", "--build", RELEASE, "--target", target], stdout=sys.stderr)
    require(done.returncode == 0, "the load generator could not be built; run tools/start --build-only first")
    return os.path.join(RELEASE, "tools", target)


def run_load(command: Sequence[object], environment: Optional[dict[str, str]] = None) -> Metrics:
    try:
        done = subprocess.run([*on_core(LOAD_CORE), *map(str, command)], capture_output=True, text=True,
                              env={**os.environ, **(environment or {})}, timeout=LOAD_TIMEOUT_SECONDS)
    except subprocess.TimeoutExpired:
        raise RowFailed("%s did not finish within %d s" % (command[0], LOAD_TIMEOUT_SECONDS)) from None
    require(done.returncode == 0, "%s exited with %d: %s" % (command[0], done.returncode, done.stderr.strip()))
    return dict(json.loads(done.stdout))
