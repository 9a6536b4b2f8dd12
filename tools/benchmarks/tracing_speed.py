# SPDX-License-Identifier: BSD-3-Clause
"""Measures what request tracing costs: the CPU time of all server threads per request.

The cases alternate on one server, and each ratio is the median over the rounds. 50 connections use 100,000 keys. Spans are
exported to a collector on the loopback interface, which only counts them.
"""
import argparse
import http.server
import os
import statistics
import threading
from contextlib import ExitStack

from .checks import require
from .closed_loop import build_generator, run_load
from .cpu_time import process_ns
from .machine import LOAD_CORE, SERVER_CORE
from .node import Node
from .options import KEEL_SERVER, positive
from .results import print_markdown_table

KEYS = 100_000
# trace-slower-than, trace-sample-rate, whether spans are exported
CASES = {"off": (-1, 0.0, False), "default": (10_000, 0.0, False), "1 %": (10_000, 0.01, False), "1 %, exported": (10_000, 0.01, True)}
FSYNC = ["--appendonly", "yes", "--appendfsync", "always"]
# request, pipeline, settings
ROWS: dict[str, tuple[str, int, list[str]]] = {
    "GET": ("get", 1, []), "GET, pipelines of 16": ("get", 16, []), "SET, pipelines of 16": ("set", 16, []),
    "SET, pipelines of 16, appendfsync always": ("set", 16, FSYNC)}


class Collector(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    spans = 0

    def do_POST(self) -> None:
        Collector.spans += self.rfile.read(int(self.headers["Content-Length"])).count(b'"spanId"')
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}")


def measure_row(options: argparse.Namespace, endpoint: str, row: str) -> list[str]:
    request, pipeline, settings = ROWS[row]
    cpu_us: dict[str, list[float]] = {name: [] for name in CASES}
    spans_before, sampled = Collector.spans, 0.0
    with ExitStack() as stack:
        node = Node(stack, options.server, "--enable-protected-configs", "yes", *settings)
        node.pin_threads(SERVER_CORE)
        load = [options.generator, "--port", node.port, "--keys", KEYS, "--milliseconds", options.milliseconds]
        node.do("MSET", *(word for number in range(KEYS) for word in ("key:%012d" % number, "x" * 64)))
        for number in range(options.rounds):
            for name, (slower_than, rate, is_exported) in list(CASES.items())[::-1 if number % 2 else 1]:
                node.do("CONFIG", "SET", "trace-slower-than", slower_than, "trace-sample-rate", rate,
                        "otlp-endpoint", endpoint if is_exported else "")
                before_ns = process_ns(node.pid)
                requests = run_load([*load, "--request", request, "--pipeline", pipeline])["successes"]
                if is_exported:
                    sampled += rate * requests
                    node.wait_until("the export", lambda: node.info("stats")["otlp_queued_spans"] == "0")
                cpu_us[name].append((process_ns(node.pid) - before_ns) / 1000 / requests)
    require(Collector.spans - spans_before > 0.9 * sampled - 100, "the collector did not receive the sampled requests")
    ratios = [statistics.median(on / off for on, off in zip(cpu_us[name], cpu_us["off"])) for name in list(CASES)[1:]]
    return [row, *("%.3f" % value for value in (statistics.median(cpu_us["off"]), *ratios))]


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser("tools/bench tracing", description=__doc__)
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--generator", metavar="BINARY", help="keel_bench_closed_loop; by default it is built in build/release")
    parser.add_argument("--rounds", type=positive, default=15)
    parser.add_argument("--milliseconds", type=positive, default=500, help="of each case in a round")
    options = parser.parse_args(arguments)
    options.generator = options.generator or build_generator()
    os.sched_setaffinity(0, {LOAD_CORE})
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Collector) as collector:
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        endpoint = "http://127.0.0.1:%d/v1/traces" % collector.server_port
        rows = [measure_row(options, endpoint, row) for row in ROWS]
        collector.shutdown()
    print_markdown_table(["goal: 1.03", "off, µs", *(name + ", ratio" for name in list(CASES)[1:])], rows)
    return 0
