# SPDX-License-Identifier: BSD-3-Clause
"""Measures the CPU time of keel, Redis 8.8 and Valkey under three application workloads, and prints Markdown tables.

cache     An operation is one request of a web application with a cache-aside cache. 50 workers have a connection each.
          A request reads 1 to 20 keys with MGET, and then stores its misses with one pipeline of SET EX. One request
          in 20 also deletes a key. The popularity of the million keys follows Zipf's law with the exponent 0.99. Of
          the values, 70 % have 32 to 256 bytes, 25 % up to 2 KiB, and 5 % up to 16 KiB. A tenth of the keys have a TTL
          of 1 to 3 seconds, the others of 5 to 60 minutes. maxmemory is 64mb with allkeys-lru. A warm-up fills it.
queue     An operation is one BullMQ job, from add() to its completion. In one Node.js process, 16 producers share a
          connection and add one job at a time, with about 300 bytes of JSON. They pause at a backlog of 1,000 jobs. Two
          workers have a concurrency of 25 each. One job in 50 fails once and is retried after 10 ms. The last 1,000
          completed jobs are kept. Node.js, not the server, limits the throughput.
sessions  An operation is one request of a web application with 100,000 sessions of 200 to 1,000 bytes. Each of 8
          processes multiplexes 16 concurrent requests on one connection. A request reads a random session with GET.
          Then 75 % renew its TTL with EXPIRE, 20 % store it with SET EX, and 5 % replace it with DEL and SET EX. The
          primary and its replica both write an AOF with everysec. Their CPU times are added, with automatic rewrites.

All other settings are the defaults. Each round starts every server afresh, in an order that rotates, and gives it the
same number of operations. CPU time is user and system time of all threads and child processes. The tables show the
medians of the rounds. "busy" is the CPU time of the server (the primary) over the duration of the load. "commands"
includes those that scripts call. The server runs on the first core and the load on the last. The replica runs on a
third core if there is one, otherwise with the load. $TMPDIR should be on a disk.

The clients check every value that they read. A wrong reply, an error reply, or a replica that differs from its primary
ends the run with the exit status 1. A missed goal does not.
"""
import argparse
import json
import math
import statistics
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Any, Callable, Dict, List

from .checks import RowFailed, require
from .closed_loop import build_generator
from .options import add_server_options, find_servers
from .realistic_workloads import Programs, install_node_modules, measure_cache, measure_queue, measure_sessions
from .results import Metrics, print_markdown_table

GOAL = 0.75
# The commands per operation vary with the hit rate, and with how often a worker finds the queue empty.
MAX_COMMAND_RATIO = 1.2
COLUMNS = {"CPU per operation, µs": "{cpu_us:.2f}", "range": "{min_cpu_us:.2f} to {max_cpu_us:.2f}", "operations/s": "{per_second:,.0f}",
           "busy": "{busy:.0%}", "commands per operation": "{commands:.2f}"}


@dataclass
class Workload:
    measure: Callable[[ExitStack, str, Programs, int], Metrics]
    operations: int
    columns: Dict[str, str]


WORKLOADS = {
    "cache": Workload(measure_cache, 60_000, {"hit rate": "{hit_rate:.1%}", "keys": "{keys:,.0f}", "evicted": "{evicted:,.0f}",
                                              "expired": "{expired:,.0f}", "RSS, MiB": "{resident_mib:.0f}"}),
    "queue": Workload(measure_queue, 8_000, {}),
    "sessions": Workload(measure_sessions, 300_000, {"primary, µs": "{primary_us:.2f}", "replica, µs": "{replica_us:.2f}",
                                                     "AOF rewrites": "{rewrites:.0f}"}),
}


def parse_options(arguments: List[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/bench realistic", description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--generator", metavar="BINARY", help="keel_bench_closed_loop; by default it is built in build/release")
    parser.add_argument("--only", metavar="A,B", default=",".join(WORKLOADS), help="default: %(default)s")
    parser.add_argument("--rounds", metavar="N", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--scale", metavar="F", type=float, default=1, help="multiplies the number of operations, but not the data sets")
    parser.add_argument("--json", metavar="FILE", help="also writes the results, with those of each round")
    options = parser.parse_args(arguments)
    options.only = list(dict.fromkeys(options.only.split(",")))
    if not set(options.only) <= set(WORKLOADS):
        parser.error("--only takes " + ", ".join(WORKLOADS))
    if options.rounds < 1 or not 0 < options.scale < math.inf:
        parser.error("--rounds and --scale must be positive")
    return options


def prepare_programs(options: argparse.Namespace) -> Programs:
    programs = Programs()
    if options.only != ["queue"]:
        programs.generator = options.generator or build_generator()
    if "queue" in options.only:
        programs.node_modules = install_node_modules()
    return programs


def summarize(rounds: List[Metrics]) -> Metrics:
    times = [metrics["cpu_us"] for metrics in rounds]
    medians = {field: statistics.median(metrics[field] for metrics in rounds) for field in rounds[0]}
    return {**medians, "min_cpu_us": min(times), "max_cpu_us": max(times)}


def measure_workload(name: str, servers: Dict[str, str], programs: Programs, options: argparse.Namespace) -> Dict[str, Any]:
    operations = math.ceil(WORKLOADS[name].operations * options.scale)
    rounds: Dict[str, List[Metrics]] = {server: [] for server in servers}
    order = list(servers)
    for number in range(1, options.rounds + 1):
        for server in order:
            print("measuring: %s, round %d, %s" % (name, number, server), file=sys.stderr)
            with ExitStack() as stack:
                rounds[server].append(WORKLOADS[name].measure(stack, servers[server], programs, operations))
        order.append(order.pop(0))
    medians = {server: summarize(rounds[server]) for server in servers}
    commands = {server: round(metrics["commands"], 2) for server, metrics in medians.items()}
    require(max(commands.values()) <= MAX_COMMAND_RATIO * min(commands.values()),
            "the servers did not do the same work; commands per operation: %s" % commands)
    peer = min((server for server in servers if server != "keel"), key=lambda server: medians[server]["cpu_us"], default=None)
    return {"operations": operations, "rounds": rounds, "medians": medians, "better_peer": peer,
            "ratio": medians["keel"]["cpu_us"] / medians[peer]["cpu_us"] if peer else None}


def print_table(name: str, result: Dict[str, Any]) -> None:
    columns = {**COLUMNS, **WORKLOADS[name].columns}
    print_markdown_table([name, *columns], ([server, *(cell.format(**metrics) for cell in columns.values())]
                                            for server, metrics in result["medians"].items()))
    if result["better_peer"]:
        print("\n%s: keel needs %.2f of %s's CPU time; the goal of %.2f is %s" % (
            name, result["ratio"], result["better_peer"], GOAL, "met" if result["ratio"] <= GOAL else "missed"), flush=True)


def main(arguments: List[str]) -> int:
    options = parse_options(arguments)
    results = {}
    try:
        servers = find_servers(options)
        programs = prepare_programs(options)
        for name in options.only:
            results[name] = measure_workload(name, servers, programs, options)
            print_table(name, results[name])
            if options.json:
                with open(options.json, "w", encoding="utf-8") as file:
                    json.dump(results, file, indent=2)
    except (RowFailed, OSError, subprocess.CalledProcessError) as error:
        print("tools/bench realistic: %s" % error, file=sys.stderr)
        return 1
    return 0
