# SPDX-License-Identifier: BSD-3-Clause
"""Measures the consistency levels, compares them with Valkey and etcd, and prints Markdown tables.

    tools/bench consistency [--only quorum,pipeline,strong,cost,failover,recovery] [--seconds S] [--rounds N]
                            [--valkey BINARY] [--etcd BINARY]

quorum    QUORUM SET against Valkey's SET + WAIT 1, with WAIT sent after the reply to SET, and together with SET
pipeline  QUORUM SET against EVENTUAL SET on the same group, in pipelines of 16
strong    STRONG SET against etcd's Put, with a connection per client, and with all clients on one connection
cost      throughput of 50 clients and latency of one, for GET and SET at each level; a run takes half of --seconds
failover  time until QUORUM writes resume after SIGKILL and SIGSTOP of the primary; twice --rounds of each
recovery  time until STRONG writes resume after a kill, a restart or a full disk of a primary that a client writes to; twice
          --rounds of each. Only consistency-voters 3, appendonly yes and consistency-election-timeout 1000 are set.
          For the full disk, the primary has a tmpfs in its own mount namespace, which needs root or user namespaces

Every group has three servers on loopback, with their data in $TMPDIR. Servers and load generator share all cores. The
cases of a row alternate, and each result is the median of its rounds. A goal is compared with the peer's faster case.
An error reply fails the row, and the exit status is then 1. A missed goal or a missing peer is only reported.
"""
import errno
import http.client
import json
import math
import os
import random
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Callable, Dict, List, Optional, Sequence

from .checks import RowFailed
from .cpu_time import children_seconds, coarse_seconds
from .launcher import Process, Server, wait_while_running
from .machine import data_file_system, output_of
from .ports import free_port
from .resp import call, encode, expect, parse_info
from .results import Metrics, print_markdown_table

KINDS = ["quorum", "pipeline", "strong", "cost", "failover", "recovery"]
CLIENTS = 50
KEYS = 100_000
VALUE_BYTES = 64
VOTERS = ("--consistency-voters", "3")
AOF = ("--appendonly", "yes")
ELECTIONS = ("--consistency-election-timeout", "1000")
QUICK_SETUP = ("--save", "", "--repl-diskless-sync-delay", "0")
ON_SMALL_DISK = ("unshare", "--map-root-user", "--mount", "sh", "-c", 'mount -t tmpfs -o size=64m keel . && cd "$PWD" && exec "$@"', "sh")
FAILOVER_GOAL_SECONDS = 2.5
RECOVERY_GOAL_SECONDS = 3
MAX_OUTAGE_SECONDS = 30
FAILOVER_ERRORS = ("-READONLY", "-NOREPLICAS", "-LOADING", "-TRYAGAIN", "-UNCERTAIN", "-MISCONF")


@dataclass
class Options:
    keel: str
    valkey: str
    etcd: str
    generator: str
    seconds: float
    rounds: int


# --- groups of servers ---
def replication_info(port: int) -> Dict[str, str]:
    return parse_info(call(port, "INFO", "replication"))


class Group:
    """Three server processes."""

    def __init__(self) -> None:
        self.processes: List[Process] = []

    def restart(self, number: int, stop_signal: signal.Signals) -> None:
        self.processes[number].stop(stop_signal)
        self.processes[number].respawn()

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        wait_while_running(self.processes, what, condition, timeout_s=60, poll_s=0.02)

    def cpu_seconds(self) -> float:
        """User and system time of all threads, and of child processes that have exited."""
        return sum(coarse_seconds(process.pid) + children_seconds(process.pid) for process in self.processes)

    def settle(self) -> int:
        """Waits until all servers have applied all writes, and returns the port of the primary."""
        raise NotImplementedError

    def check_successes(self, successes: int) -> None:
        """Checks the load generator's count for the last run, if the servers have their own."""


class RespGroup(Group):
    """A primary with two replicas, of keel or Valkey."""

    def __init__(self, stack: ExitStack, binary: str, settings: Sequence[str] = (), keys: int = KEYS,
                 base_settings: Sequence[str] = QUICK_SETUP, primary_prefix: Sequence[str] = ()) -> None:
        super().__init__()
        self.ports = [free_port() for _ in range(3)]
        for port in self.ports:
            replicaof = ["--replicaof", "127.0.0.1", str(self.ports[0])] if port != self.ports[0] else []
            server = Server(stack, binary, port=port, prefix=() if replicaof else primary_prefix)
            server.start(*base_settings, *settings, *replicaof)
            self.processes.append(server)
        self.settle()
        for first in range(0, keys, 1000):
            pairs = (("key:%012d" % index, "x" * VALUE_BYTES) for index in range(first, first + 1000))
            expect("+OK", self.ports[0], "MSET", *(argument for pair in pairs for argument in pair))

    def settle(self) -> int:
        def is_in_sync() -> bool:
            primary, *replicas = map(replication_info, self.ports)
            return (primary.get("consistency_state", "ready") == "ready"
                    and all("state=online" in primary.get(name, "") for name in ("slave0", "slave1"))
                    and all(replica.get("master_link_status") == "up" and replica.get("consistency_state", "ready") == "ready"
                            and int(replica["master_repl_offset"]) >= int(primary["master_repl_offset"]) for replica in replicas))
        self.wait_until("the replicas to sync", is_in_sync)
        return self.ports[0]


class EtcdGroup(Group):
    """Three etcd members with the default settings."""

    def __init__(self, stack: ExitStack, binary: str) -> None:
        super().__init__()
        ports = [free_port() for _ in range(6)]
        self.ports = ports[:3]
        self.revision = self.previous_revision = 0
        urls = ["http://127.0.0.1:%d" % port for port in ports]
        members = ",".join("member%d=%s" % member for member in enumerate(urls[3:]))
        for number, (client, peer) in enumerate(zip(urls[:3], urls[3:])):
            member = Process(stack, binary)
            member.spawn("--name", "member%d" % number, "--data-dir", "data", "--initial-cluster", members,
                         "--listen-client-urls", client, "--advertise-client-urls", client,
                         "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer)
            self.processes.append(member)
        self.settle()

    @staticmethod
    def status(port: int) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        try:
            connection.request("POST", "/v3/maintenance/status", "{}")
            return json.load(connection.getresponse())
        finally:
            connection.close()

    def settle(self) -> int:
        leaders: List[int] = []

        def is_in_sync() -> bool:
            members = {port: self.status(port) for port in self.ports}
            if not all("leader" in member for member in members.values()):
                return False
            leaders[:] = [port for port, member in members.items() if member["leader"] == member["header"]["member_id"]]
            revisions = {int(member["header"]["revision"]) for member in members.values()}
            self.revision = max(revisions)
            return len(leaders) == 1 and len(revisions) == 1
        self.previous_revision = self.revision
        self.wait_until("the etcd members to sync", is_in_sync)
        return leaders[0]

    def check_successes(self, successes: int) -> None:
        if self.revision - self.previous_revision != successes:
            raise RowFailed("%d Puts succeeded, but etcd's revision grew by %d" % (successes, self.revision - self.previous_revision))


def require_disk() -> None:
    if data_file_system() in ("tmpfs", "ramfs"):
        raise RowFailed("%s is in memory, where fsync does nothing; set TMPDIR to a directory on a disk" % tempfile.gettempdir())


# --- load ---
@dataclass
class Case:
    name: str
    group: Group
    request: str
    level: str = ""
    connections: int = CLIENTS
    pipeline: int = 1


def run_load(options: Options, case: Case, seconds: float) -> Metrics:
    arguments = {"port": case.group.settle(), "request": case.request, "level": case.level, "connections": case.connections,
                 "pipeline": case.pipeline, "milliseconds": max(1, round(seconds * 1000)), "keys": KEYS, "size": VALUE_BYTES}
    cpu_before = case.group.cpu_seconds()
    load = subprocess.run([options.generator, *(text for name, value in arguments.items() for text in ("--" + name, str(value)))],
                          capture_output=True, text=True)
    if load.returncode != 0:
        raise RowFailed("%s: %s" % (case.name, load.stderr))
    result = json.loads(load.stdout)
    if result["successes"] == 0:
        raise RowFailed("%s: no request was sent; increase --seconds" % case.name)
    case.group.settle()  # the work that replicas have left counts as CPU time of this run
    case.group.check_successes(result["successes"])
    return {"per_second": result["successes"] / result["seconds"], "p50_us": result["p50_us"],
            "server_cpu_us": (case.group.cpu_seconds() - cpu_before) / result["successes"] * 1e6,
            "generator_cpu_percent": result["cpu_seconds"] / result["seconds"] * 100}


def run_alternating(options: Options, cases: Sequence[Case], seconds: float) -> Dict[str, Metrics]:
    """Runs a short warm-up and then the rounds. Returns the medians by case, in the order of `cases`."""
    for case in cases:
        run_load(options, case, seconds / 6)
    rounds: Dict[str, List[Metrics]] = {case.name: [] for case in cases}
    for number in range(options.rounds):
        for case in cases if number % 2 == 0 else reversed(cases):
            rounds[case.name].append(run_load(options, case, seconds))
    return {name: {**{metric: statistics.median(run[metric] for run in runs) for metric in runs[0]},
                   "min_per_second": min(run["per_second"] for run in runs),
                   "max_per_second": max(run["per_second"] for run in runs)} for name, runs in rounds.items()}


# --- faults of the primary ---
def measure_outage(group: RespGroup, level: str, fault: Callable[[RespGroup], None], ports: Sequence[int]) -> float:
    """Seconds from the start of the fault until one of `ports` acknowledges a write; infinite if none does."""
    time.sleep(1 + random.random())  # past the timers of the startup, and at a random phase of the periodic ones
    expect("+OK", group.ports[0], "CONSISTENCY", level, "SET", "before", "acknowledged")
    start = time.monotonic()
    fault(group)
    while time.monotonic() < start + MAX_OUTAGE_SECONDS:
        for port in ports:
            try:
                reply = call(port, "CONSISTENCY", level, "SET", "after", "acknowledged")
            except ConnectionError:
                continue  # the server is down, or a change of role has closed the connection
            if reply == "+OK":
                elapsed = time.monotonic() - start
                expect("acknowledged", port, "CONSISTENCY", level, "GET", "before")
                return elapsed
            if not reply.startswith(FAILOVER_ERRORS):
                raise RowFailed("SET after the fault returned " + reply)
        time.sleep(0.01)
    return math.inf


def measure_failover(options: Options, fault: signal.Signals) -> float:
    with ExitStack() as stack:
        group = RespGroup(stack, options.keel, VOTERS + ELECTIONS, keys=0)
        seconds = measure_outage(group, "QUORUM", lambda group: group.processes[0].child.send_signal(fault), group.ports[1:])
    return seconds


def fill_primary_disk(group: RespGroup) -> None:
    with open("/proc/%d/cwd/filler" % group.processes[0].pid, "wb", buffering=0) as filler:
        if os.fstat(filler.fileno()).st_dev == os.stat(group.processes[0].directory).st_dev:
            raise RowFailed("the primary has no file system of its own")
        try:
            while True:
                filler.write(bytes(1 << 20))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
    # This write overflows the AOF's last page. The replicas can still acknowledge it, so it does not show a recovery.
    with suppress(ConnectionError):
        call(group.ports[0], "CONSISTENCY", "STRONG", "SET", "overflow", "x" * os.sysconf("SC_PAGE_SIZE"))


RECOVERY_FAULTS: Dict[str, Callable[[RespGroup], None]] = {
    "a kill": lambda group: group.processes[0].stop(signal.SIGKILL),
    "a kill and an immediate start": lambda group: group.restart(0, signal.SIGKILL),
    "a clean restart": lambda group: group.restart(0, signal.SIGTERM),
    "a full disk": fill_primary_disk,
}


def write_until_error(port: int) -> None:
    """Keeps a write in flight, so that the fault can leave the voters at different offsets."""
    with suppress(OSError), socket.create_connection(("127.0.0.1", port), 10) as connection, connection.makefile("rb") as replies:
        while True:
            connection.sendall(encode(("CONSISTENCY", "STRONG", "INCR", "counter")))
            if not replies.readline().startswith(b":"):
                return


def measure_recovery(options: Options, fault: Callable[[RespGroup], None]) -> float:
    with ExitStack() as stack:
        group = RespGroup(stack, options.keel, VOTERS + AOF + ELECTIONS, base_settings=(),
                          primary_prefix=ON_SMALL_DISK if fault is fill_primary_disk else ())
        primary = group.settle()
        group.wait_until("the first STRONG write", lambda: call(primary, "CONSISTENCY", "STRONG", "SET", "counter", 0) == "+OK")
        threading.Thread(target=write_until_error, args=(primary,), daemon=True).start()
        seconds = measure_outage(group, "STRONG", fault, group.ports)
    return seconds


# --- rows ---
@dataclass
class Report:
    """The cells of the three tables, and the results for --json."""
    goals: List[List[str]] = field(default_factory=list)
    cases: List[List[str]] = field(default_factory=list)
    costs: List[List[str]] = field(default_factory=list)
    results: Dict[str, Any] = field(default_factory=dict)

    def add_comparison(self, title: str, goal: float, reference: str, medians: Dict[str, Metrics]) -> None:
        """Compares the first case with the fastest of the others."""
        for name, metrics in medians.items():
            self.cases.append([name, *(text.format(**metrics) for text in (
                "{per_second:,.0f}", "{min_per_second:,.0f} to {max_per_second:,.0f}", "{p50_us:,.0f}", "{server_cpu_us:.1f}",
                "{generator_cpu_percent:.0f} %"))])
        first, *others = (metrics["per_second"] for metrics in medians.values())
        if others:
            ratio = first / max(others)
            measured = ["{:.2f}x ({:,.0f}/s against {:,.0f}/s)".format(ratio, first, max(others)), "yes" if ratio >= goal else "no"]
        else:
            measured = ["{:,.0f}/s; {} was not found".format(first, reference), "skipped"]
        self.goals.append([title, "%gx %s" % (goal, reference), *measured])

    def add_outages(self, title: str, goal_seconds: float, rounds: List[float]) -> Metrics:
        median, maximum = statistics.median(rounds), max(rounds)
        texts = ["over %d" % MAX_OUTAGE_SECONDS if math.isinf(seconds) else "%.2f" % seconds for seconds in (median, maximum)]
        self.goals.append([title, "%g s" % goal_seconds, "median %s s, maximum %s s of %d" % (texts[0], texts[1], len(rounds)),
                           "yes" if maximum <= goal_seconds else "no"])
        return {"median_seconds": median, "max_seconds": maximum}

    def print_tables(self) -> None:
        for header, rows in (
                (["measurement", "goal", "result", "met"], self.goals),
                (["case", "writes/s", "range of rounds", "p50, us", "CPU of 3 servers per write, us", "load generator CPU"], self.cases),
                (["request", "requests/s, %d clients" % CLIENTS, "p50 of one client, us"], self.costs)):
            if rows:
                print_markdown_table(header, rows)


def quorum_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    cases = [Case("keel, QUORUM SET", RespGroup(stack, options.keel, VOTERS), "set", "QUORUM")]
    if os.path.exists(options.valkey):
        valkey = RespGroup(stack, options.valkey)
        cases += [Case("Valkey, WAIT 1 after the reply to SET", valkey, "set-then-wait"),
                  Case("Valkey, SET and WAIT 1 sent together", valkey, "set-with-wait")]
    medians = run_alternating(options, cases, options.seconds)
    report.add_comparison("QUORUM SET, %d clients" % CLIENTS, 1.5, "Valkey", medians)
    return medians


def pipeline_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    group = RespGroup(stack, options.keel, VOTERS)
    cases = [Case("keel, %s SET, pipelines of 16" % level, group, "set", level, pipeline=16) for level in ("QUORUM", "EVENTUAL")]
    medians = run_alternating(options, cases, options.seconds)
    report.add_comparison("QUORUM SET, pipelines of 16", 0.8, "EVENTUAL", medians)
    return medians


def strong_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    require_disk()
    cases = [Case("keel, STRONG SET", RespGroup(stack, options.keel, VOTERS + AOF), "set", "STRONG")]
    if os.path.exists(options.etcd):
        etcd = EtcdGroup(stack, options.etcd)
        cases += [Case("etcd, Put, a connection per client", etcd, "etcd-put"),
                  Case("etcd, Put, all clients on one connection", etcd, "etcd-put", connections=1, pipeline=CLIENTS)]
    medians = run_alternating(options, cases, options.seconds)
    report.add_comparison("STRONG SET, %d clients" % CLIENTS, 5, "etcd", medians)
    return medians


def cost_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    require_disk()
    memory = RespGroup(stack, options.keel, VOTERS)
    disk = RespGroup(stack, options.keel, VOTERS + AOF)
    lease = RespGroup(stack, options.keel, (*VOTERS, *AOF, "--consistency-lease-reads", "yes"))
    requests = [("%s %s%s" % (level, request.upper(), note), group, request, level) for request in ("set", "get")
                for level, group, note in (("EVENTUAL", memory, ""), ("QUORUM", memory, ""), ("STRONG", disk, " (appendonly yes)"))]
    requests += [("%s GET with lease reads" % level, lease, "get", level) for level in ("QUORUM", "STRONG")]
    cases = [Case(name + suffix, group, request, level, connections) for name, group, request, level in requests
             for suffix, connections in (("", CLIENTS), (", one client", 1))]
    medians = run_alternating(options, cases, options.seconds / 2)
    for name, *_ in requests:
        report.costs.append([name, format(medians[name]["per_second"], ",.0f"), format(medians[name + ", one client"]["p50_us"], ",.0f")])
    return medians


def outage_row(options: Options, report: Report, level: str, goal_seconds: float,
               faults: Dict[str, Callable[[], float]]) -> Dict[str, Metrics]:
    rounds = [{name: measure() for name, measure in faults.items()} for _ in range(2 * options.rounds)]
    results = {name: report.add_outages("%s writes resume after %s of the primary" % (level, name), goal_seconds,
                                        [seconds[name] for seconds in rounds]) for name in faults}
    for name, metrics in results.items():
        if math.isinf(metrics["max_seconds"]):
            raise RowFailed("writes did not resume within %d s after %s" % (MAX_OUTAGE_SECONDS, name))
    return results


def failover_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    return outage_row(options, report, "QUORUM", FAILOVER_GOAL_SECONDS,
                      {fault.name: partial(measure_failover, options, fault) for fault in (signal.SIGKILL, signal.SIGSTOP)})


def recovery_row(options: Options, stack: ExitStack, report: Report) -> Dict[str, Metrics]:
    require_disk()
    return outage_row(options, report, "STRONG", RECOVERY_GOAL_SECONDS,
                      {name: partial(measure_recovery, options, fault) for name, fault in RECOVERY_FAULTS.items()})


def print_environment(options: Options) -> None:
    for name, binary in (("keel", options.keel), ("Valkey", options.valkey), ("etcd", options.etcd)):
        version = output_of(binary, "--version") if os.path.exists(binary) else "not found at %s; its comparison is skipped" % binary
        print("- %s: %s" % (name, version))
    print("- %d cores, load average %.1f, data on %s; %d rounds of %g s; %d keys, values of %d bytes" % (
        len(os.sched_getaffinity(0)), os.getloadavg()[0], data_file_system(), options.rounds, options.seconds, KEYS, VALUE_BYTES),
        flush=True)


def run(options: Options, only: List[str], json_path: Optional[str]) -> int:
    """Returns the exit status."""
    if options.rounds < 1 or options.seconds <= 0:
        raise SystemExit("--rounds and --seconds must be positive")
    rows = {"quorum": quorum_row, "pipeline": pipeline_row, "strong": strong_row, "cost": cost_row, "failover": failover_row,
            "recovery": recovery_row}
    print_environment(options)
    report = Report()
    status = 0
    for kind in only:
        print("measuring: " + kind, file=sys.stderr)
        try:
            with ExitStack() as stack:
                report.results[kind] = rows[kind](options, stack, report)
        except (RowFailed, OSError) as error:
            cause = " ".join(str(error).split())
            report.goals.append([kind, "", cause, "FAILED"])
            report.results[kind] = {"failed": cause}
            status = 1
    report.print_tables()
    if json_path:
        with open(json_path, "w", encoding="utf-8") as file:
            json.dump(report.results, file, indent=1)
    return status
