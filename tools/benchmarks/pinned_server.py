# SPDX-License-Identifier: BSD-3-Clause
"""A server with default settings on one core, for benchmarks that count the CPU time of its threads and children."""
from contextlib import ExitStack
from typing import Mapping, Optional

from .checks import require
from .cpu_time import children_seconds, process_ns
from .launcher import Server
from .machine import SERVER_CORE, on_core
from .resp import call, parse_info


class PinnedServer(Server):
    poll_s = 0.02

    def __init__(self, stack: ExitStack, binary: str, *settings: object, core: int = SERVER_CORE,
                 environment: Optional[Mapping[str, str]] = None) -> None:
        super().__init__(stack, binary, prefix=on_core(core), environment=environment)
        self.start(*settings)

    def cpu_seconds(self) -> float:
        """Of all threads, and of child processes that have exited."""
        return process_ns(self.pid) / 1e9 + children_seconds(self.pid)

    def info(self) -> dict[str, str]:
        """Only some sections, because others make keel scan the keyspace in the background."""
        return parse_info(call(self.port, "INFO", "memory", "persistence", "stats", "replication"))

    def wait_for_children(self) -> None:
        """A child's CPU time is added to the server's when it has exited."""
        def is_idle() -> bool:
            info = self.info()
            return info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == info["rdb_bgsave_in_progress"] == "0"
        self.wait_until("the end of an AOF rewrite or a snapshot", is_idle)


def wait_for_replica(primary: PinnedServer, replica: PinnedServer) -> None:
    offset = int(primary.info()["master_repl_offset"])

    def is_in_sync() -> bool:
        info = replica.info()
        return (info["master_link_status"] == "up" and int(info["master_repl_offset"]) >= offset
                and "state=online" in primary.info().get("slave0", ""))
    replica.wait_until("the replica to sync", is_in_sync)


def rewrite_aofs(*servers: PinnedServer) -> None:
    """Afterwards, every run starts at the same distance from the next automatic rewrite."""
    for server in servers:
        server.wait_for_children()
        reply = call(server.port, "BGREWRITEAOF")
        require(reply.startswith("+") or "already in progress" in reply, "BGREWRITEAOF returned " + reply)
    for server in servers:
        server.wait_for_children()


def check_aof(server: PinnedServer) -> None:
    info = server.info()
    require(info["aof_enabled"] == "1" and info["aof_last_write_status"] == info["aof_last_bgrewrite_status"] == "ok",
            "the AOF could not be written; check the free space in %s" % server.directory)
