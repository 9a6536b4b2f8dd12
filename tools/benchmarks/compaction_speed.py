# SPDX-License-Identifier: BSD-3-Clause
"""Measures the resident memory that remains 20 s after 90 % of the keys were deleted, for every type and index.

    tools/bench compaction [--server BINARY] [--redis88 BINARY] [--valkey BINARY] [--only A,B] [--megabytes N] [--jobs N]
                           [--activedefrag]

Each server has its default settings, and is filled until used_memory has grown by the given size. All keys but every
tenth are then deleted. A cell shows the process's resident memory before and after that. The exit status is 1 if keel
keeps more than 40 %. The data sets are in compaction_cases.py. A cell is empty if the peer lacks the type: the Redis of
tools/newest_peers has no modules. The peers defragment only with --activedefrag, which needs a build with their own jemalloc.
"""
import argparse
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Optional, Sequence

from .checks import RowFailed
from .compaction_cases import CASES, Case, deletions, fill
from .launcher import interrupt_on_sigterm
from .node import Node
from .options import add_server_options, find_servers, positive
from .resp import parse_info
from .results import print_markdown_table

GOAL = 0.4
WAIT_S = 20
MEGABYTE = 1 << 20
ACTIVE_DEFRAG = ("--activedefrag", "yes", "--active-defrag-ignore-bytes", "4mb")


def resident_megabytes(node: Node) -> float:
    return int(parse_info(Path(f"/proc/{node.pid}/status").read_text())["VmRSS"].split()[0]) / 1024


def measure(binary: str, case: Case, megabytes: int, settings: Sequence[str]) -> Optional[tuple[float, float]]:
    """Megabytes before and after. None if the server lacks a command."""
    with ExitStack() as stack:
        node = Node(stack, binary, *case.settings, *settings)
        try:
            keys = fill(node, case, megabytes * MEGABYTE)
        except RowFailed as error:
            if "unknown command" not in str(error):
                raise
            return None
        before = resident_megabytes(node)
        for request in deletions(keys):
            node.do(*request)
        time.sleep(WAIT_S)
        after = resident_megabytes(node)
    return before, after


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench compaction", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--only", default=",".join(CASES), help="default: %(default)s")
    parser.add_argument("--megabytes", type=positive, default=100)
    parser.add_argument("--jobs", type=positive, default=3, help="servers that run at once")
    parser.add_argument("--activedefrag", action="store_true", help="enable the defragmentation of the peers")
    parser.set_defaults(rounds=1)
    options = parser.parse_args(arguments)
    names = options.only.split(",")
    if unknown := set(names) - set(CASES):
        parser.error("unknown cases: " + ", ".join(sorted(unknown)))
    servers = find_servers(options)
    interrupt_on_sigterm()
    pool = ThreadPoolExecutor(options.jobs)
    try:
        runs = {(name, server): pool.submit(measure, binary, CASES[name], options.megabytes,
                                            ACTIVE_DEFRAG if options.activedefrag and server != "keel" else ())
                for name in names for server, binary in servers.items() if server in ("keel", *CASES[name].peers)}
        sizes = {row: result for row, run in runs.items() if (result := run.result())}
    finally:
        pool.shutdown(cancel_futures=True)
    cells = {row: "%.0f → %.0f MB, %.0f %%" % (before, after, 100 * after / before) for row, (before, after) in sizes.items()}
    print_markdown_table(["data", *servers], ([name, *(cells.get((name, server), "") for server in servers)] for name in names))
    misses = [name for (name, server), (before, after) in sizes.items() if server == "keel" and after > GOAL * before]
    if misses:
        print("\nAbove the goal of %.0f %%: %s" % (100 * GOAL, ", ".join(misses)))
    return 1 if misses else 0
