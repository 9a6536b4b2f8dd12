# SPDX-License-Identifier: BSD-3-Clause
"""Measures the CPU time of keel, Redis 8.8 and Valkey as applications usually run them, and prints a Markdown table.

No request is pipelined. Unless a row says otherwise, 50 clients use random keys with values of 200 bytes. The rows
with larger values have 50 MB of data. Values are random bytes. All settings are the defaults, except:

without io_uring   keel has io-uring no, as in a container whose seccomp profile refuses io_uring.
TLS                RSA 2048, no client certificates, no session resumption. Servers and clients run with
                   OPENSSL_CONF=/dev/null, so that the host's openssl.cnf selects no key exchange for them.
AOF and replica    The primary and its replica both have appendonly yes, with everysec and automatic rewrites. The load
                   waits for the replica after every 200 MB. $TMPDIR should be on a disk.

The token-bucket script calls TIME, HMGET, HSET and PEXPIRE. The cjson script decodes, changes and stores a document of
400 bytes. The load is keel_bench_closed_loop, or redis-benchmark for TLS, new connections and scripts.

Each round starts every server afresh, in an order that rotates, and gives it the same number of requests. CPU time is
user and system time of all threads and child processes, of the primary and the replica. The table shows the medians
of the rounds, and keel's ratio to the better peer. The primary runs on the first core and the load on the last. The
replica runs on a third core if there is one, otherwise with the load.

An error reply, a missing key or a full resynchronization ends the run with the exit status 1.
"""
import argparse
import json
import math
import os
import statistics
import subprocess
import sys
from contextlib import ExitStack
from typing import Callable

from .checks import RowFailed
from .closed_loop import build_generator
from .deployed_rows import ROWS, Contender, Deployment, Row
from .launcher import temporary_directory
from .options import add_server_options, find_servers, positive
from .results import Metrics, format_metrics, print_markdown_table
from .tls import Certificate

Rounds = dict[str, list[Metrics]]  # by server


def parse_options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/bench deployed", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--baseline", metavar="BINARY", default="", help="a second keel-server to compare with")
    parser.add_argument("--generator", metavar="BINARY", help="keel_bench_closed_loop; by default it is built in build/release")
    parser.add_argument("--only", metavar="A,B", default=",".join(ROWS), help="rows: " + ", ".join(ROWS))
    parser.add_argument("--rounds", metavar="N", type=positive, default=3, help="default: %(default)s")
    parser.add_argument("--scale", metavar="F", type=float, default=1, help="multiplies the number of requests, but not the data sets")
    parser.add_argument("--json", metavar="FILE", help="also writes the results of each round")
    options = parser.parse_args(arguments)
    options.only = list(dict.fromkeys(options.only.split(",")))
    if not set(options.only) <= set(ROWS):
        parser.error("--only takes " + ", ".join(ROWS))
    if not 0 < options.scale < math.inf:
        parser.error("--scale must be positive")
    return options


def measure_row(name: str, servers: list[str], options: argparse.Namespace, deploy: Callable[[ExitStack, Row, str], Deployment]) -> Rounds:
    rounds: Rounds = {server: [] for server in servers}
    order = list(servers)
    for number in range(1, options.rounds + 1):
        for server in order:
            with ExitStack() as stack:
                rounds[server].append(deploy(stack, ROWS[name], server).measure(math.ceil(ROWS[name].requests * options.scale)))
            print("%s, round %d, %s: %s" % (name, number, server, format_metrics(rounds[server][-1])), file=sys.stderr)
        order.append(order.pop(0))
    return rounds


def print_results(results: dict[str, Rounds], ours: list[str], peers: list[str]) -> None:
    cpu_us = {name: {server: statistics.median(metrics["cpu_us"] for metrics in measured) for server, measured in rounds.items()}
              for name, rounds in results.items()}
    ratios = {server: {name: row[server] / min(row[peer] for peer in peers) for name, row in cpu_us.items()} for server in ours if peers}
    lines = [[ROWS[name].title, *("{:,.1f}".format(row[server]) for server in ours + peers),
              *("%.2f" % ratios[one][name] for one in ratios)] for name, row in cpu_us.items()]
    summaries: dict[str, Callable[[list[float]], float]] = {"geometric mean": statistics.geometric_mean, "worst": max}
    for title, summarize in summaries.items() if ratios else ():
        lines.append([title, *[""] * len(ours + peers), *("%.2f" % summarize(list(ratios[one].values())) for one in ratios)])
    ratio_titles = ["ratio" if one == "keel" else "ratio of " + one for one in ratios]
    print_markdown_table(["CPU per request, µs", *ours, *peers, *ratio_titles], lines)


def run(options: argparse.Namespace) -> None:
    binaries = find_servers(options, {"baseline": options.baseline})
    ours = [server for server in binaries if server in ("keel", "baseline")]
    generator = os.path.abspath(options.generator or build_generator())
    results = {}
    with ExitStack() as files:
        certificate = Certificate(temporary_directory(files))

        def deploy(stack: ExitStack, row: Row, server: str) -> Deployment:
            return Deployment(stack, row, Contender(binaries[server], server in ours), generator, certificate)
        for name in options.only:
            results[name] = measure_row(name, list(binaries), options, deploy)
            if options.json:
                with open(options.json, "w", encoding="utf-8") as file:
                    json.dump(results, file, indent=2)
    print_results(results, ours, [server for server in binaries if server not in ours])


def main(arguments: list[str]) -> int:
    try:
        run(parse_options(arguments))
    except (RowFailed, OSError, subprocess.SubprocessError) as error:
        print("tools/bench deployed: %s" % error, file=sys.stderr)
        return 1
    return 0
