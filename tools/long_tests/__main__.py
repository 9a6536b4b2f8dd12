# SPDX-License-Identifier: BSD-3-Clause
"""Runs the long tests of a configured build directory, or lists those that are stale. `tools/test --long` starts it."""
import argparse
import math
import os
import random
import signal
import sys
import textwrap
import time
from dataclasses import replace
from pathlib import Path

from .entries import RELEASE_GROUP, Entry, list_entries
from .history import History
from .processes import Processes
from .results import Results
from .scheduler import Scheduler
from .sources import Sources
from .supervisor import GRACE_S

RESERVE_S = GRACE_S + 5  # for ending the jobs that still run
SLOTS_PER_CORE = 4  # as tools/test gives to ctest
MAX_SEED = 1_000_000
LISTED_ENTRIES = 5


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="long_tests", description=__doc__)
    parser.add_argument("--root", type=Path, required=True)
    parser.add_argument("--build", type=Path, required=True)
    parser.add_argument("--jobs", type=int, required=True)
    parser.add_argument("--minutes", type=float, default=math.inf)
    parser.add_argument("--used-seconds", type=float, default=0, help="the share of the budget that the caller has used")
    parser.add_argument("--part")
    parser.add_argument("--area")
    parser.add_argument("--status", action="store_true")
    parser.add_argument("--strict", action="store_true")
    return parser.parse_args()


def select_entries(options: argparse.Namespace) -> list[Entry]:
    entries = list_entries(options.root, options.build)
    if options.part:
        entries = [entry for entry in entries if entry.is_in(options.part)]
    elif not options.status:
        entries = [entry for entry in entries if entry.group != RELEASE_GROUP]
    return [entry for entry in entries if not options.area or options.area in entry.areas]


def stalest_first(entries: list[Entry], sources: Sources, history: History) -> list[Entry]:
    return sorted(entries, key=lambda entry: history.read(entry).rank(sources.of(entry)))


def only_stale(entries: list[Entry], sources: Sources, history: History) -> list[Entry]:
    return [entry for entry in entries if history.read(entry).why_stale(sources.of(entry))]


def describe(entry: Entry, sources: Sources, history: History) -> str:
    record = history.read(entry)
    return f"{record.estimate_s(entry) / 60:6.1f} min  {entry.group:12} {entry.name:42} {record.why_stale(sources.of(entry))}"


def print_status(entries: list[Entry], sources: Sources, history: History, slots: int) -> None:
    stale = stalest_first(only_stale(entries, sources, history), sources, history)
    for entry in stale:
        print(describe(entry, sources, history))
    print(f"\n{'group':12} {'entries':>7} {'stale':>5}  estimated minutes for the stale entries, without builds")
    for group in dict.fromkeys(entry.group for entry in entries):
        own = [entry for entry in stale if entry.group == group]
        minutes = sum(history.read(entry).estimate_s(entry) / max(1, slots // (entry.slots or slots)) for entry in own) / 60
        print(f"{group:12} {sum(entry.group == group for entry in entries):7} {len(own):5}  {minutes:.0f}")


def print_remaining(entries: list[Entry], sources: Sources, history: History, budget_s: float) -> None:
    """An entry that never gets its turn becomes the stalest, and so appears here."""
    stale = stalest_first(only_stale(entries, sources, history), sources, history)
    print(f"{len(stale)} of {len(entries)} entries are stale" + ("; the stalest, and all that failed or were ended:" if stale else ""))
    for position, entry in enumerate(stale):
        record = history.read(entry)
        if position < LISTED_ENTRIES or record.failed or record.ended:
            print(describe(entry, sources, history))
    too_long = {entry.name: estimate_s for entry in stale if (estimate_s := history.read(entry).estimate_s(entry)) > budget_s}
    if too_long:
        minutes = math.ceil((max(too_long.values()) + RESERVE_S) / 60) + 1
        print(f"These never fit into this budget, and need up to --minutes {minutes} plus their builds:")
        print(textwrap.fill(" ".join(too_long), 120, initial_indent="  ", subsequent_indent="  ", break_on_hyphens=False))
    for entry in stale:
        if entry.name in too_long and (ended := history.read(entry).ended):
            print(f"{entry.name} was ended with seed {ended.seed} and no longer fits into this budget. It may hang; "
                  f"finish it with KEEL_SEED={ended.seed} tools/test --long --part {entry.name}")


def choose_seed(entry: Entry, history: History) -> int:
    record = history.read(entry)
    kept = record.failed or record.ended
    return int(os.environ.get("KEEL_SEED") or (kept.seed if kept else random.SystemRandom().randrange(1, MAX_SEED)))


def run(entries: list[Entry], sources: Sources, history: History, options: argparse.Namespace, started: float) -> int:
    budget_s = 60 * options.minutes - RESERVE_S
    queue = stalest_first(entries if math.isinf(budget_s) else only_stale(entries, sources, history), sources, history)
    queue = [replace(entry, hang_limit_s=history.read(entry).hang_limit_s()) for entry in queue]
    seeds = {entry.name: choose_seed(entry, history) for entry in queue}
    processes = Processes(options.root, options.build / "Testing/long", seeds)
    results = Results(options.root, sources, history, seeds)
    scheduler = Scheduler(processes, SLOTS_PER_CORE * options.jobs, started + budget_s,
                          [(entry, history.read(entry).estimate_s(entry)) for entry in queue])
    was_interrupted = False
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        scheduler.run(lambda result: results.add(result, processes.log_of(result.job)))
    except KeyboardInterrupt:
        was_interrupted = True
    finally:
        processes.stop_all()
    outcomes = results.by_outcome
    print(f"\n{'Interrupted' if was_interrupted else 'Finished'} after {time.monotonic() - started:.0f} s at {sources.commit}: "
          f"{len(outcomes['passed'])} passed")
    for outcome in ("FAILED", "skipped", "ended"):
        if outcomes[outcome]:
            print(f"{outcome}: {', '.join(outcomes[outcome])}")
    print_remaining(entries, sources, history, budget_s - options.used_seconds)
    return 130 if was_interrupted else 1 if outcomes["FAILED"] or (options.strict and outcomes["skipped"]) else 0


def main() -> int:
    options = parse_options()
    started = time.monotonic() - options.used_seconds
    entries = select_entries(options)
    if not entries:
        print("No long test matches this selection. `tools/test --long --status` lists the stale entries.", file=sys.stderr)
        return 2
    sources, history = Sources(options.root), History()
    if options.status:
        print_status(entries, sources, history, SLOTS_PER_CORE * options.jobs)
        return 0
    return run(entries, sources, history, options, started)


if __name__ == "__main__":
    sys.exit(main())
