# SPDX-License-Identifier: BSD-3-Clause
"""Measures how much of a memory cgroup holds data under a write flood, and what clients that do not read cause.

    tools/bench memory-limit [--server BINARY] [--redis88 BINARY] [--valkey BINARY] [--megabytes N,N]

A primary with an AOF and its replica each get a cgroup of the given size. keel has `maxmemory auto`, and the peers get the
same number of bytes. The policy is allkeys-lru, and all other settings are the defaults. redis-benchmark writes values of
1,000 bytes without a pause. Once the cache is full, the primary rewrites its AOF. The flood then ends, and the replica
must catch up. In a second full cache, twenty clients each send 20,000 GETs of 10 kB without reading.
Needs permission to create cgroups.
"""
import argparse
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Callable

from .checks import RowFailed
from .launcher import Process, Server, wait_while_running
from .memory_cgroup import MemoryCgroup
from .options import add_server_options, find_servers
from .resp import call, encode, parse_info
from .results import print_markdown_table

MEGABYTE = 1 << 20
VALUE_BYTES = 1000
TIMEOUT_S = 900


class LimitedServer(Server):
    def __init__(self, stack: ExitStack, binary: str, limit: int, maxmemory: object) -> None:
        self.cgroup = MemoryCgroup(stack, limit)
        super().__init__(stack, binary, prefix=self.cgroup.command_prefix())
        self.start("--dir", self.directory, "--maxmemory", maxmemory, "--maxmemory-policy", "allkeys-lru")

    def do(self, *arguments: object) -> str:
        return call(self.port, *arguments, timeout=120)

    def info(self) -> dict[str, str]:
        return parse_info(self.do("INFO"))

    def number(self, field: str) -> int:
        return int(self.info().get(field, 0))


@dataclass
class Outcome:
    stage: str = "filling"
    maxmemory: int = 0
    data_share: str = ""
    writes_per_s: str = ""
    full_resyncs: str = ""
    evicted_by_reads: str = ""
    kills: int = 0


def flood(stack: ExitStack, primary: LimitedServer, limit: int) -> Process:
    writer = Process(stack, "redis-benchmark")
    writer.spawn("-p", primary.port, "-t", "set", "-d", VALUE_BYTES, "-r", 100 * limit // VALUE_BYTES, "-P", 16, "-c", 10,
                 "-n", 2_000_000_000, "-q")
    return writer


def write_under_pressure(stack: ExitStack, primary: LimitedServer, replica: LimitedServer, limit: int, out: Outcome) -> None:
    def wait(what: str, condition: Callable[[], object]) -> None:
        out.stage = what
        wait_while_running([primary, replica], what, condition, TIMEOUT_S, 0.2)

    def is_linked() -> bool:
        return replica.info()["master_link_status"] == "up"

    primary.do("CONFIG", "SET", "appendonly", "yes")
    replica.do("REPLICAOF", "127.0.0.1", primary.port)
    wait("the first sync", is_linked)
    writer = flood(stack, primary, limit)
    wait("filling the cache", lambda: primary.number("evicted_keys") > 0)
    started, commands = time.monotonic(), primary.number("total_commands_processed")
    rewrites = primary.number("aof_rewrites")

    def has_begun_rewrite() -> bool:
        """One that is running already began before the cache was full, and makes the command fail."""
        if primary.number("aof_rewrites") == rewrites:
            primary.do("BGREWRITEAOF")
        return primary.number("aof_rewrites") > rewrites

    wait("the AOF rewrite", has_begun_rewrite)
    wait("the AOF rewrite", lambda: primary.number("aof_rewrites") > rewrites + 1 or not primary.number("aof_rewrite_in_progress"))
    out.writes_per_s = "%d" % ((primary.number("total_commands_processed") - commands) / (time.monotonic() - started))
    writer.kill()
    wait("the replica to catch up", lambda: is_linked() and replica.do("DBSIZE") == primary.do("DBSIZE"))
    data = primary.number("used_memory") - primary.number("mem_not_counted_for_evict") - primary.number("used_memory_startup")
    out.data_share = "%.1f %%" % (100 * data / limit)
    out.full_resyncs = "%d" % (primary.number("sync_full") - 1)


def read_under_pressure(server: LimitedServer, limit: int, out: Outcome) -> None:
    out.stage = "unread replies"
    with ExitStack() as stack:
        writer = flood(stack, server, limit)
        server.wait_until("a full cache", lambda: server.number("evicted_keys") > 0, TIMEOUT_S)
        writer.kill()
        server.wait_until("the writer's end", lambda: server.number("connected_clients") == 1)
        server.do("SET", "hot", "x" * 10_000)
        time.sleep(1)
        before, keys = server.number("evicted_keys"), int(server.do("DBSIZE").lstrip(":"))
        for _ in range(20):
            with suppress(OSError):  # the server has closed it
                stack.enter_context(server.connect()).sendall(encode(("GET", "hot")) * 20_000)
        time.sleep(5)
        out.evicted_by_reads = "%.0f %%" % (100 * (server.number("evicted_keys") - before) / keys)


def measure(binary: str, limit: int, maxmemory: object) -> Outcome:
    out = Outcome()
    with ExitStack() as stack:
        servers = [LimitedServer(stack, binary, limit, maxmemory) for _ in range(2)]
        out.maxmemory = servers[0].number("maxmemory")
        try:
            write_under_pressure(stack, servers[0], servers[1], limit, out)
        except (RowFailed, OSError):
            killed = any(server.cgroup.oom_kills() for server in servers)
            out.data_share = "%s during %s" % ("killed" if killed else "failed", out.stage)
        out.kills = sum(server.cgroup.oom_kills() for server in servers)
    with ExitStack() as stack:
        server = LimitedServer(stack, binary, limit, maxmemory)
        server.do("CONFIG", "SET", "save", "")
        try:
            read_under_pressure(server, limit, out)
        except (RowFailed, OSError):
            out.evicted_by_reads = "killed" if server.cgroup.oom_kills() else "failed"
        out.kills += server.cgroup.oom_kills()
    return out


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench memory-limit", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add_server_options(parser)
    parser.add_argument("--megabytes", default="512,8192", help="the limits; default: %(default)s")
    parser.set_defaults(rounds=1)
    options = parser.parse_args(arguments)
    servers = find_servers(options)
    rows = []
    has_failed = False
    for megabytes in map(int, options.megabytes.split(",")):
        maxmemory: object = "auto"
        for name, binary in servers.items():
            out = measure(binary, megabytes * MEGABYTE, maxmemory)
            maxmemory = out.maxmemory
            rows.append(["%d MB" % megabytes, name, out.data_share, out.writes_per_s, out.full_resyncs, out.evicted_by_reads,
                         str(out.kills)])
            if name == "keel" and (out.kills or not out.full_resyncs or out.evicted_by_reads != "0 %"):
                has_failed = True
    print_markdown_table(["limit", "server", "share of data", "writes per second", "full resyncs", "keys evicted by reads",
                          "processes killed"], rows)
    return 1 if has_failed else 0
