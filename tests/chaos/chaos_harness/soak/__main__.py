# SPDX-License-Identifier: BSD-3-Clause
"""Runs a small shop on a cluster, through resharding, failovers and restores (tests/chaos/README.md).

Exit status: 0 if all checks pass, 1 if one fails, 77 if root or a program is missing.
"""
import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from .. import sandbox
from ..__main__ import program

MISSING_REQUIREMENT = 77


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("tools/soak", description=__doc__)
    add = parser.add_argument
    add("--server", type=program, default=str(Path(__file__).parents[4] / "build/release/keel-server"),
        help="keel-server, with the other programs in tools/ next to it (default: the release build)")
    add("--minutes", type=float, default=20, help="the duration (default: 20). A shorter run checks neither growth nor coverage")
    add("--seed", type=int, default=1, help="selects the requests, the faults and the times to restore (default: 1)")
    add("--idle-machine", action="store_true", help="also fail if the latency between the steps grows")
    add("--controls", action="store_true", help="instead, break each guarantee, and fail unless its check reports that")
    add("--logs", type=Path, metavar="DIRECTORY", help="where the run creates its directory (default: /var/tmp)", default="/var/tmp")
    add("--keep", action="store_true", help="keep that directory even if the run passes")
    add("--sandboxed", type=Path, help=argparse.SUPPRESS)
    return parser


def launch(arguments: argparse.Namespace) -> int:
    from .web import node_modules
    missing = sandbox.missing_requirement()
    if missing:
        pytest.skip(missing)
    node_modules()  # the sandbox has no network to install them
    arguments.logs.mkdir(parents=True, exist_ok=True)
    directory = tempfile.mkdtemp(prefix="keel-soak-", dir=arguments.logs.absolute())
    print(f"seed {arguments.seed}; logs and data: {directory}", flush=True)
    status = subprocess.call([*sandbox.ENTER, sys.executable, "-B", "-m", __package__, *sys.argv[1:], "--sandboxed", directory],
                             stdin=subprocess.DEVNULL, start_new_session=True)
    if status in (0, MISSING_REQUIREMENT) and not arguments.keep:
        shutil.rmtree(directory)
    return status


def run_sandboxed(arguments: argparse.Namespace) -> int:
    from .controls import run_controls
    from .run import Soak
    soak = Soak(arguments.server, arguments.seed, arguments.sandboxed)
    passed = soak.execute(lambda: run_controls(soak) if arguments.controls else soak.run_periods(arguments.minutes, arguments.idle_machine))
    return 0 if passed else 1


def main() -> int:
    arguments = make_parser().parse_args()
    os.environ["KEEL_SERVER"] = str(arguments.server)  # the modules of tests/e2e read it when they are imported
    try:
        return run_sandboxed(arguments) if arguments.sandboxed else launch(arguments)
    except pytest.skip.Exception as missing:
        print(missing)
        return MISSING_REQUIREMENT


if __name__ == "__main__":
    sys.exit(main())
