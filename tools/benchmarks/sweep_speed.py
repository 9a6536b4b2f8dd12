# SPDX-License-Identifier: BSD-3-Clause
"""Measures every command family in keel, Redis 8.8 and Valkey: small values in deep pipelines, and large values.

    tools/bench sweep [--only TEXT,...] [--rounds N] [--scale F] [--json FILE]
                      [--server BINARY] [--redis88 BINARY] [--valkey BINARY]

--only selects the rows whose name contains one of the texts, for example `large list,PFCOUNT`. The rows are in sweep_rows.py.

A row's time is the CPU time of all threads of the server, from the first request until lazy freeing has finished. It
excludes the row's setup, and is the median of rounds in which the servers take turns. The ratio is keel's time over that of
the faster peer. The servers have default settings and run on the first core, and the client runs on the last.

An error reply, or a difference between the servers' replies or key counts, ends the run with status 1.
"""
import argparse
import json
import os
import re
import statistics
import time
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Dict, List, Sequence

from .checks import wait_until
from .cpu_time import process_ns
from .machine import LOAD_CORE, SERVER_CORE, output_of
from .node import Node
from .options import KEEL_SERVER, PEERS
from .resp import Request, encode
from .sweep_rows import PIPELINE, Row, Section, sections

END_REQUEST, END_REPLY = encode(("ECHO", "end of batch")), b"$12\r\nend of batch\r\n"
WORST_ROWS = 15


def encode_batches(requests: Sequence[Request], pipeline: int = PIPELINE) -> List[bytes]:
    """Each batch ends with an ECHO, so that the client finds the end of the replies without parsing them."""
    return [b"".join(map(encode, requests[i:i + pipeline])) + END_REQUEST for i in range(0, len(requests), pipeline)]


class SweptServer(Node):
    def __init__(self, stack: ExitStack, name: str, binary: str) -> None:
        super().__init__(stack, binary)
        self.name = name
        self.do("PING")  # all threads have started
        self.pin_threads(SERVER_CORE)

    def cpu_ns(self) -> int:
        return process_ns(self.pid)

    def is_sleeping(self) -> bool:
        for thread in self.threads():
            with open("/proc/%d/task/%d/stat" % (self.pid, thread), encoding="utf-8") as stat:
                if stat.read().rsplit(")", 1)[1].split()[0] != "S":
                    return False
        return True

    def cpu_ns_when_idle(self) -> int:
        """Reads the clock before it sends INFO, which would otherwise dominate a short row."""
        while True:
            wait_until(self.name + " to become idle", self.is_sleeping)
            now = self.cpu_ns()
            if self.info("memory")["lazyfree_pending_objects"] == "0":
                return now
            time.sleep(0.01)

    def exchange(self, batches: Sequence[bytes]) -> bytes:
        replies = bytearray()
        for batch in batches:
            self.socket.sendall(batch)
            start = len(replies)
            while not replies.endswith(END_REPLY, start):
                received = self.socket.recv(1 << 18)
                if not received:
                    raise SystemExit("%s closed the connection" % self.name)
                replies += received
            del replies[-len(END_REPLY):]
        return bytes(replies)

    def ask(self, *arguments: object) -> bytes:
        return self.exchange(encode_batches([arguments]))

    def check_no_errors(self, what: str, replies: bytes) -> None:
        if self.info("stats")["total_error_replies"] != "0":
            raise SystemExit("%s: %s replied with an error: %r" % (what, self.name, re.findall(rb"(?m)^-[A-Z]+ [^\r]*", replies)[:1]))

    def prepare(self, what: str, batches: Sequence[bytes]) -> None:
        self.check_no_errors("setup of " + what, self.exchange(batches))


@dataclass
class Result:
    name: str
    milliseconds: Dict[str, float]

    @property
    def ratio(self) -> float:
        return self.milliseconds["keel"] / min(value for server, value in self.milliseconds.items() if server != "keel")

    def __str__(self) -> str:
        return "%-52s%s %7.2f" % (self.name, "".join("%10.2f" % value for value in self.milliseconds.values()), self.ratio)


def measure_row(servers: List[SweptServer], section: Section, row: Row, rounds: int) -> Result:
    name = section.name_of(row)
    setup = encode_batches([*section.reset, *row.setup()])
    batches = encode_batches(row.requests(), row.pipeline)
    times: Dict[str, List[float]] = {server.name: [] for server in servers}
    for number in range(rounds):
        outcomes = {}
        first = number % len(servers)
        for server in servers[first:] + servers[:first]:
            server.prepare(name, setup)
            if row.derive is not None:
                batches = encode_batches(row.derive(server.ask), row.pipeline)
            server.cpu_ns_when_idle()
            before = server.cpu_ns()
            replies = server.exchange(batches)
            times[server.name].append((server.cpu_ns_when_idle() - before) / 1e6)
            server.check_no_errors(name, replies)
            if number == 0:
                outcomes[server.name] = (row.compare(replies), server.ask("DBSIZE"))
        if any(outcome != outcomes["keel"] for outcome in outcomes.values()):
            details = "\n".join("%s: %.300r" % pair for pair in outcomes.items())
            raise SystemExit("%s: the replies or key counts differ\n%s" % (name, details))
    return Result(name, {server: statistics.median(values) for server, values in times.items()})


def measure_section(servers: List[SweptServer], section: Section, rows: List[Row], rounds: int) -> List[Result]:
    data = encode_batches([("FLUSHALL", "SYNC"), *section.data()])
    for server in servers:
        server.prepare(section.name, data)
    results = []
    for row in rows:
        results.append(measure_row(servers, section, row, rounds))
        print(results[-1], flush=True)
    return results


def print_summary(results: List[Result]) -> None:
    print("\nWorst rows:")
    for result in sorted(results, key=lambda result: -result.ratio)[:WORST_ROWS]:
        print(result)
    print("\n%d rows, geometric mean of the ratios %.2f" % (len(results), statistics.geometric_mean(result.ratio for result in results)))


def parse_options(arguments: List[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/bench sweep", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--redis88", default=os.path.join(PEERS, "redis88-server"))
    parser.add_argument("--valkey", default=os.path.join(PEERS, "valkey-server"))
    parser.add_argument("--only", default="")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies the number of requests and the size of large values")
    parser.add_argument("--json")
    options = parser.parse_args(arguments)
    if options.rounds < 1 or options.scale <= 0:
        parser.error("--rounds and --scale must be positive")
    for binary in (options.server, options.redis88, options.valkey):
        if not os.path.exists(binary):
            parser.error("%s does not exist; see tools/start --build-only and tools/newest_peers" % binary)
    return options


def main(arguments: List[str]) -> int:
    options = parse_options(arguments)
    texts = options.only.split(",")
    selection = [(section, [row for row in section.rows if any(text in section.name_of(row) for text in texts)])
                 for section in sections(options.scale)]
    if not any(rows for _, rows in selection):
        raise SystemExit("--only %s matches no row" % options.only)
    results: List[Result] = []
    with ExitStack() as stack:
        servers = []
        for name, binary in (("keel", options.server), ("Redis", options.redis88), ("Valkey", options.valkey)):
            print("%s: %s" % (name, output_of(os.path.abspath(binary), "--version")))
            servers.append(SweptServer(stack, name, os.path.abspath(binary)))
        os.sched_setaffinity(0, {LOAD_CORE})
        print("\n%-52s%s %7s" % ("CPU time, ms", "".join("%10s" % server.name for server in servers), "ratio"))
        for section, rows in selection:
            if rows:
                results += measure_section(servers, section, rows, options.rounds)
    print_summary(results)
    if options.json:
        with open(options.json, "w", encoding="utf-8") as file:
            json.dump({result.name: {"cpu_ms": result.milliseconds, "ratio": result.ratio} for result in results}, file, indent=1)
    return 0
