# SPDX-License-Identifier: BSD-3-Clause
"""`tools/bench timing`: runs the black-box tests that use the `time_limit` fixture, one at a time, and enforces their limits.

It prints each measured time and its limit, and needs an idle machine. `--only expiry_timing,blocking` instead runs all tests of
these files. In both cases, each `wait_for` times out after the duration that the test states.
"""
import os
import subprocess
import sys

from .options import ROOT

E2E = os.path.join(ROOT, "tests", "e2e")


def run(servers: dict[str, str], only: str) -> int:
    selection = [f"test_{name}.py" for name in only.split(",")] if only else ["-m", "timing"]
    environment = dict(os.environ, KEEL_TEST_TIMING="1", KEEL_SERVER=servers["keel"], KEEL_PEER_SERVER=servers.get("redis", ""))
    return subprocess.call([sys.executable, "-B", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-rfEs", *selection],
                           cwd=E2E, env=environment)
