#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs a range of seeds of each simulation that ctest lists, and prints the failures and the CPU time per seed.

Controls (--without) and entries that repeat particular seeds (--from) are left out.
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def list_simulations(build: Path, pattern: str) -> dict[str, list[str]]:
    """The command of each entry, without its number of seeds."""
    listing = subprocess.check_output(["ctest", "--test-dir", str(build), "--show-only=json-v1", "-L", "^sim$"])
    found = {}
    for test in json.loads(listing)["tests"]:
        command = test.get("command", [])
        if command[-2:] == ["--from", "@SEED@"]:  # the long form
            del command[-2:]
        if re.search(pattern, test["name"]) and "--seeds" in command and not {"--without", "--from"} & set(command):
            at = command.index("--seeds")
            found[test["name"]] = command[command.index("nice"):at] + command[at + 2:]
    return found


def run_seeds(name: str, command: list[str], first: int, count: int) -> bool:
    with subprocess.Popen([*command, "--from", str(first), "--seeds", str(count)],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        assert process.stdout is not None
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode == 0:
        print(f"{name}: passed, {(usage.ru_utime + usage.ru_stime) / count:.4f} s per seed", flush=True)
    else:
        print(f"{name}: FAILED ({process.returncode}); trace with {shlex.join(command)} --seed N\n{output}", flush=True)
    return process.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seeds", type=int, help="the number of seeds of each simulation")
    parser.add_argument("--from", dest="first", type=int, default=1, help="the first seed")
    parser.add_argument("--only", default="", help="a regular expression for the names of the ctest entries")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="simulations that run at once")
    parser.add_argument("--build", type=Path, default=Path(__file__).resolve().parents[1] / "build/release")
    options = parser.parse_args()
    simulations = list_simulations(options.build, options.only)
    if not simulations or options.seeds < 1:
        parser.error("no simulation or no seed is selected")
    with ThreadPoolExecutor(options.jobs) as pool:
        runs = [pool.submit(run_seeds, name, command, options.first, options.seeds)
                for name, command in simulations.items()]
    return 0 if all(run.result() for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
