# SPDX-License-Identifier: BSD-3-Clause
"""Measures CLUSTER MIGRATESLOTS between two primaries without replicas or persistence, for keel and Valkey in alternating rounds.

    tools/bench cluster --only atomic [--rounds N] [--scale X] [--valkey BINARY]

A third of the slots moves, with 1 million keys of 64 bytes, while a client overwrites 30,000 of these keys per second. Two more
clients send GET and SET to other slots, one on each node. Afterwards every key must be on the target with its last value.

seconds      from the command until the source reports success and has no key of the slots left
CPU s        of both nodes with their threads and child processes, until they have also freed the keys and reaped the children
net CPU s    the same, less what the clients cost in the same time before the migration
write ms     the longest wait of a write to a moving slot, including its redirection
pause_ms     as the source reports it; Valkey does not
p99 ms       of the clients of other slots, before and during the migration
"""
import binascii
import contextlib
import itertools
import os
import statistics
import time
from collections.abc import Callable
from typing import Any

from . import checks
from .cpu_time import children_seconds, process_ns
from .launcher import Server
from .migration_load import Client, Sample
from .ports import free_cluster_ports
from .resp import encode
from .results import Metrics, format_metrics

KEYS = 1_000_000
WRITES_PER_SECOND, WRITES_PER_PIPELINE = 30_000, 30
OTHER_REQUESTS_PER_SECOND = 2000
MOVING, STAYING, TARGET_SLOTS = range(0, 5461), range(5461, 10923), range(10923, 16384)
OLD_VALUE, NEW_VALUE = b"o" * 64, b"n" * 64
BASELINE_SECONDS = 3.0
POLL_SECONDS = 0.005
PATIENCE_SECONDS = 120


def wait_until(condition: Callable[[], object], description: str) -> None:
    checks.wait_until(description, condition, PATIENCE_SECONDS, POLL_SECONDS)


class Keyspace:
    """Key number n is in slot n modulo the number of moving slots."""

    def __init__(self, count: int) -> None:
        self.count = count
        self.tags: dict[int, bytes] = {}
        for number in itertools.count():
            self.tags.setdefault(binascii.crc_hqx(b"%d" % number, 0) % 16384, b"{%d}" % number)
            if len(self.tags) == 16384:
                break

    def name(self, number: int) -> bytes:
        return b"%s:%d" % (self.tags[number % len(MOVING)], number)

    def by_slot(self) -> list[range]:
        return [range(slot, self.count, len(MOVING)) for slot in MOVING if slot < self.count]

    def write_request(self, number: int) -> bytes:
        name = self.name(number % self.count)
        return b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n" % (len(name), name, len(NEW_VALUE), NEW_VALUE)


class Node(Server):
    def __init__(self, stack: contextlib.ExitStack, binary: str, port: int) -> None:
        super().__init__(stack, binary, port=port)
        self.start("--save", "", "--cluster-enabled", "yes")
        self._stream = self.connect(PATIENCE_SECONDS).makefile("rwb")

    def call(self, *arguments: object) -> Any:
        self._stream.write(encode(arguments))
        self._stream.flush()
        return self._read_reply()

    def _read_reply(self) -> Any:
        line = self._stream.readline()
        kind, text = line[:1], line[1:-2]
        if kind == b"*":
            return [self._read_reply() for _ in range(int(text))]
        if kind == b"$":
            return None if text == b"-1" else self._stream.read(int(text) + 2)[:-2]
        if kind not in (b"+", b":"):
            raise RuntimeError(f"the node on port {self.port} answered {line!r}")
        return int(text) if kind == b":" else text

    def migration(self) -> dict[bytes, Any]:
        """Empty if none has started."""
        for fields in self.call("CLUSTER", "GETSLOTMIGRATIONS"):
            job = dict(zip(fields[::2], fields[1::2]))
            if job[b"state"] in (b"failed", b"cancelled"):
                raise RuntimeError(f"the migration has failed: {job[b'message'].decode()}")
            return job
        return {}

    def has_background_work(self) -> bool:
        return bool(self.children()) or b"lazyfree_pending_objects:0\r" not in self.call("INFO", "memory")

    def cpu_seconds(self) -> float:
        """Of all threads, and of the children that have been reaped."""
        return process_ns(self.pid) / 1e9 + children_seconds(self.pid)


def form_cluster(source: Node, target: Node) -> None:
    for epoch, (node, first, last) in enumerate([(source, MOVING[0], STAYING[-1]), (target, TARGET_SLOTS[0], TARGET_SLOTS[-1])], 1):
        node.call("CLUSTER", "ADDSLOTSRANGE", first, last)
        node.call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
    source.call("CLUSTER", "MEET", "127.0.0.1", target.port)
    wait_until(lambda: all(b"cluster_state:ok" in node.call("CLUSTER", "INFO") for node in (source, target)), "cluster_state:ok")


def other_client(node: Node, key: bytes) -> Client:
    node.call("SET", key, OLD_VALUE)
    requests = encode(("GET", key)), encode(("SET", key, OLD_VALUE))
    return Client([node.port], lambda number: requests[number % 2], OTHER_REQUESTS_PER_SECOND, 1)


def verify(source: Node, target: Node, keys: Keyspace, writes: int) -> None:
    sizes = source.call("DBSIZE"), target.call("DBSIZE")
    if sizes != (1, keys.count + 1):  # each node also has the key of its other client
        raise RuntimeError(f"source and target have {sizes} keys instead of {(1, keys.count + 1)}")
    for numbers in keys.by_slot():
        if target.call("MGET", *map(keys.name, numbers)) != [NEW_VALUE if number < writes else OLD_VALUE for number in numbers]:
            raise RuntimeError(f"a key of slot {numbers[0]} is missing on the target, or has lost a write")


def waits_ms(samples: list[Sample], begin: float, end: float) -> list[float]:
    """Of the requests that were outstanding at some time in the interval, in ascending order."""
    return sorted(1000 * wait for sent, wait in samples if sent <= end and sent + wait >= begin)


def p99_ms(samples: list[Sample], begin: float, end: float) -> float:
    waits = waits_ms(samples, begin, end)
    return waits[int(len(waits) * 0.99)]


def measure_migration(source: Node, target: Node, keys: Keyspace, clients: list[Client]) -> Metrics:
    def clocks() -> tuple[float, float]:
        return time.monotonic(), source.cpu_seconds() + target.cpu_seconds()
    target_id = target.call("CLUSTER", "MYID")
    time.sleep(0.5)
    baseline, cpu_at_baseline = clocks()
    wait_until(lambda: source.migration() or time.monotonic() > baseline + BASELINE_SECONDS, "the baseline")  # polls as below
    began, cpu_at_begin = clocks()
    source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", MOVING[0], MOVING[-1], "NODE", target_id)
    wait_until(lambda: source.migration()[b"state"] == b"success" and source.call("DBSIZE") == 1, "the end of the migration")
    ended = time.monotonic()
    wait_until(lambda: not source.has_background_work() and not target.has_background_work(), "the end of background work")
    idle, cpu_at_idle = clocks()
    writes, *others = [client.finish() for client in clients]
    verify(source, target, keys, len(writes))
    cpu, load_cpu = cpu_at_idle - cpu_at_begin, (cpu_at_begin - cpu_at_baseline) / (began - baseline) * (idle - began)
    figures = {"seconds": ended - began, "CPU s": cpu, "net CPU s": cpu - load_cpu, "write ms": waits_ms(writes, began, idle)[-1]}
    if b"pause_ms" in source.migration():
        figures["pause_ms"] = source.migration()[b"pause_ms"]
    for name, samples in zip(("source", "target"), others):
        figures[f"{name} p99 ms before"] = p99_ms(samples, baseline, began)
        figures[f"{name} p99 ms during"] = p99_ms(samples, began, ended)
    return figures


def measure(binary: str, keys: Keyspace) -> Metrics:
    with contextlib.ExitStack() as stack:
        source, target = (Node(stack, binary, port) for port in free_cluster_ports(2))
        form_cluster(source, target)
        for numbers in keys.by_slot():
            source.call("MSET", *(argument for number in numbers for argument in (keys.name(number), OLD_VALUE)))
        clients = [Client([source.port, target.port], keys.write_request, WRITES_PER_SECOND, WRITES_PER_PIPELINE),
                   other_client(source, keys.tags[STAYING[0]]), other_client(target, keys.tags[TARGET_SLOTS[0]])]
        for client in clients:
            stack.callback(client.kill)
        figures = measure_migration(source, target, keys, clients)
    return figures


def print_figures(label: str, name: str, figures: Metrics) -> None:
    print(f"{label:11} {name:14}", format_metrics(figures), flush=True)


def print_goals(keel: Metrics, valkey: Metrics | None) -> None:
    goals = [(f"{title}, keel / Valkey", keel[title] / valkey[title], 0.5) for title in ("seconds", "CPU s", "net CPU s") if valkey]
    goals += [(title, keel[title], 50) for title in ("write ms", "pause_ms") if title in keel]
    goals += [(f"{node} p99, during / before", keel[f"{node} p99 ms during"] / keel[f"{node} p99 ms before"], 2)
              for node in ("source", "target")]
    for title, value, limit in goals:
        print(f"{title:30} {value:8.2f}  goal: at most {limit:<4} {'met' if value <= limit else 'MISSED'}")


def run(keel: str, valkey: str, scale: float, rounds: int) -> dict[str, Metrics]:
    """Returns the medians of the rounds."""
    servers = {"keel": keel} | ({"Valkey": os.path.abspath(valkey)} if os.path.isfile(valkey) else {})
    if "Valkey" not in servers:
        print("Valkey was not found, so only keel is measured. Run tools/newest_peers, or pass --valkey")
    keys = Keyspace(max(1, int(KEYS * scale)))
    results: dict[str, list[Metrics]] = {name: [] for name in servers}
    for number in range(1, rounds + 1):
        for name, binary in servers.items():
            results[name].append(measure(binary, keys))
            print_figures(f"atomic {number}", name, results[name][-1])
    medians = {name: {title: statistics.median(one[title] for one in all_rounds) for title in all_rounds[0]}
               for name, all_rounds in results.items()}
    for name, figures in medians.items():
        print_figures("median", name, figures)
    print_goals(medians["keel"], medians.get("Valkey"))
    return medians
