# SPDX-License-Identifier: BSD-3-Clause
"""Measures VERIFY with a primary and one replica: CPU time, the cost for writes, and the longest stall.

    tools/bench verify [--server BINARY] [--keys N] [--seconds S]

The keys have values of 100 bytes. For the stall, a hash with as many fields is added. CPU time is that of the main thread.
A stall is the latency of a PING, which needs an idle machine; the same figure without a check shows the noise.
"""
import argparse
import os
import random
import time
from typing import Any, Callable

from .checks import wait_until
from .options import KEEL_SERVER
from .redis_py import main_thread_seconds, started

TIMEOUT_S = 600


def field(reply: list[Any], name: str) -> Any:
    return dict(zip(reply[::2], reply[1::2]))[name]


def has_ended(primary: Any, expected: str = "equal") -> bool:
    status = primary.execute_command("VERIFY", "STATUS")
    if field(status, "state") == "running":
        return False
    if [field(replica, "status") for replica in field(status, "replicas")] != [expected]:
        raise RuntimeError("expected a replica that is %s: %s" % (expected, status))
    return True


def measure_check(primary: Any, replica: Any, expected: str, *options: str) -> None:
    millions = primary.dbsize() / 1e6
    before = main_thread_seconds(primary), main_thread_seconds(replica), time.monotonic()
    primary.execute_command("VERIFY", "START", *options)
    wait_until("the end of the check", lambda: has_ended(primary, expected))
    print("%-9s CPU per million keys: primary %.2f s, replica %.2f s; duration %.2f s" % (
        expected, (main_thread_seconds(primary) - before[0]) / millions, (main_thread_seconds(replica) - before[1]) / millions,
        time.monotonic() - before[2]))


def repeat(primary: Any, seconds: float, with_checks: bool, action: Callable[[], object]) -> None:
    """With checks, each starts when the previous one has ended, and the last one runs to its end."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if with_checks:
            primary.execute_command("VERIFY", "START")
        action()
        while not has_ended(primary):
            action()


def set_cost_us(primary: Any, keys: int, seconds: float, with_checks: bool) -> float:
    """A script writes random keys without declaring them, so its time includes the before-write hook."""
    script = primary.register_script("for i = 1, #ARGV do redis.call('set', ARGV[i], string.rep('v', 100)) end")
    primary.config_resetstat()
    repeat(primary, seconds, with_checks, lambda: script(args=["key:%d" % random.randrange(keys) for _ in range(100)]))
    return float(primary.info("commandstats")["cmdstat_evalsha"]["usec_per_call"]) / 100


def isolate_primary(primary: Any, replica: Any) -> None:
    """On two cores the replica's scan would otherwise delay the PINGs or their replies."""
    cores = sorted(os.sched_getaffinity(0))
    primary_pid, replica_pid = (server.info("server")["process_id"] for server in (primary, replica))
    os.sched_setaffinity(primary_pid, cores[:1])
    for pid in (replica_pid, os.getpid()):
        os.sched_setaffinity(pid, cores[1:] or cores)
    os.sched_setscheduler(replica_pid, os.SCHED_IDLE, os.sched_param(0))


def measure_stall(primary: Any, seconds: float, with_checks: bool) -> str:
    times: list[float] = []

    def ping() -> None:
        for _ in range(100):
            before = time.monotonic()
            primary.ping()
            times.append(1000 * (time.monotonic() - before))

    repeat(primary, seconds, with_checks, ping)
    times.sort()
    return "p99 %.2f ms, maximum %.2f ms" % (times[len(times) * 99 // 100], times[-1])


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench verify")
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=float, default=3)
    options = parser.parse_args(arguments)
    modes = {"between checks": False, "during checks": True}
    with started(options.server) as primary, started(options.server) as replica:
        primary.execute_command("DEBUG", "POPULATE", options.keys, "key", 100)
        replica.execute_command("REPLICAOF", "127.0.0.1", primary.info("server")["tcp_port"])
        wait_until("the full sync", lambda: replica.info("replication")["master_link_status"] == "up")
        replica.delete(*("key:%d" % i for i in range(100)))
        print("%d keys, of which the replica lacks 100 at first" % options.keys)
        measure_check(primary, replica, "different")
        measure_check(primary, replica, "repaired", "REPAIR")
        measure_check(primary, replica, "equal")
        for label, with_checks in modes.items():
            print("SET in a script, %s: %.2f us" % (label, set_cost_us(primary, options.keys, options.seconds, with_checks)))
        for first in range(0, options.keys, 1000):
            primary.hset("large", mapping={i: i for i in range(first, first + 1000)})
        primary.wait(1, 1000 * TIMEOUT_S)
        isolate_primary(primary, replica)
        for label, with_checks in modes.items():
            print("PING %s: %s" % (label, measure_stall(primary, options.seconds, with_checks)))
    return 0
