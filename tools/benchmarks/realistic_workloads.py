# SPDX-License-Identifier: BSD-3-Clause
"""One measurement of each workload of realistic_speed.py, on newly started servers, with the checks of its results."""
import fcntl
import hashlib
import os
import shutil
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass
from typing import Dict

from . import launcher
from .checks import require
from .closed_loop import run_load
from .cpu_time import children_seconds, coarse_seconds
from .machine import REPLICA_CORE, SERVER_CORE, on_core
from .options import ROOT
from .resp import call, expect, parse_info
from .results import Metrics

CACHE_WARM_UP_REQUESTS = 40_000
SESSIONS = 100_000


@dataclass
class Programs:
    generator: str = ""
    node_modules: str = ""


class Server(launcher.Server):
    """One server, whose threads and children all run on one core."""

    poll_s = 0.02

    def __init__(self, stack: ExitStack, binary: str, *settings: str, core: int = SERVER_CORE) -> None:
        super().__init__(stack, binary, prefix=on_core(core))
        self.start(*settings)

    def cpu_seconds(self) -> float:
        """Of all threads, and of child processes that have exited."""
        return coarse_seconds(self.pid) + children_seconds(self.pid)

    def info(self) -> Dict[str, str]:
        """Only some sections, because others make keel scan the keyspace in the background."""
        return parse_info(call(self.port, "INFO", "memory", "persistence", "stats", "replication"))

    def wait_for_children(self) -> None:
        """A child's CPU time is added to the server's when it has exited."""
        def is_idle() -> bool:
            info = self.info()
            return info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == info["rdb_bgsave_in_progress"] == "0"
        self.wait_until("the end of an AOF rewrite or a snapshot", is_idle)


class Meter:
    """The CPU time and the INFO counters of a server since the meter was created."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.info_before = server.info()
        self.cpu_before = server.cpu_seconds()

    def stop(self, load: Metrics, operations: int) -> Metrics:
        self.server.wait_for_children()
        cpu_seconds = self.server.cpu_seconds() - self.cpu_before
        self.info_after = self.server.info()
        require(load["successes"] == operations, "%d of %d operations were completed" % (load["successes"], operations))
        require(cpu_seconds >= 0.05, "the run is too short to measure its CPU time; increase --scale")
        return {"cpu_us": 1e6 * cpu_seconds / operations, "per_second": operations / load["seconds"], "busy": cpu_seconds / load["seconds"],
                "commands": self.count("total_commands_processed") / operations}

    def count(self, field: str) -> int:
        return int(self.info_after[field]) - int(self.info_before[field])

    def check_lookups(self, load: Metrics) -> None:
        counted = (self.count("keyspace_hits"), self.count("keyspace_misses"))
        require(counted == (load["hits"], load["misses"]),
                "the server counted %d hits and %d misses, the client %d and %d" % (*counted, load["hits"], load["misses"]))

    def check_no_errors(self) -> None:
        require(self.count("total_error_replies") == 0, "error replies: " + call(self.server.port, "INFO", "errorstats"))


# --- cache ---
def measure_cache(stack: ExitStack, binary: str, programs: Programs, requests: int) -> Metrics:
    server = Server(stack, binary, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
    command = [programs.generator, "--port", server.port, "--request", "cache", "--connections", 50, "--keys", 1_000_000]
    run_load([*command, "--count", CACHE_WARM_UP_REQUESTS, "--seed", 1])
    require(server.info()["evicted_keys"] != "0", "the warm-up did not fill the cache")
    meter = Meter(server)
    load = run_load([*command, "--count", requests, "--seed", 2])
    metrics = meter.stop(load, requests)
    meter.check_no_errors()
    meter.check_lookups(load)
    return {**metrics, "hit_rate": load["hits"] / (load["hits"] + load["misses"]), "keys": int(call(server.port, "DBSIZE")[1:]),
            "evicted": meter.count("evicted_keys"), "expired": meter.count("expired_keys"),
            "resident_mib": int(meter.info_after["used_memory_rss"]) / 2**20}


# --- job queue ---
def install_node_modules() -> str:
    """Installs the locked npm packages of the black-box tests, in the directory that these use. Returns its node_modules."""
    require(bool(shutil.which("node") and shutil.which("npm")), "the queue workload needs node and npm; install them, or use --only")
    source = os.path.join(ROOT, "tests", "e2e", "npm")
    with open(os.path.join(source, "package-lock.json"), "rb") as file:
        directory = os.path.join(ROOT, "build", "npm", hashlib.sha256(file.read()).hexdigest()[:16])
    os.makedirs(directory, exist_ok=True)
    marker = os.path.join(directory, "installed")
    with open(os.path.join(directory, "lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(marker):
            shutil.copytree(source, directory, dirs_exist_ok=True)
            done = subprocess.run(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts"],
                                  cwd=directory, capture_output=True, text=True)
            require(done.returncode == 0, "npm could not install BullMQ: " + done.stderr.strip())
            open(marker, "wb").close()
    return os.path.join(directory, "node_modules")


def measure_queue(stack: ExitStack, binary: str, programs: Programs, jobs: int) -> Metrics:
    server = Server(stack, binary)
    meter = Meter(server)
    script = os.path.join(os.path.dirname(__file__), "realistic_queue.js")
    load = run_load(["node", script, server.port, jobs], {"NODE_PATH": programs.node_modules})
    metrics = meter.stop(load, jobs)
    meter.check_no_errors()
    return metrics


# --- session store ---
def wait_for_replica(primary: Server, replica: Server) -> None:
    offset = int(primary.info()["master_repl_offset"])

    def is_in_sync() -> bool:
        info = replica.info()
        return (info["master_link_status"] == "up" and int(info["master_repl_offset"]) >= offset
                and "state=online" in primary.info().get("slave0", ""))
    replica.wait_until("the replica to sync", is_in_sync)


def check_sessions(primary: Server, replica: Server) -> None:
    for server in (primary, replica):
        expect(":%d" % SESSIONS, server.port, "DBSIZE")
        info = server.info()
        require(info["aof_enabled"] == "1" and info["aof_last_write_status"] == info["aof_last_bgrewrite_status"] == "ok",
                "the AOF could not be written; check the free space in %s" % server.directory)
    digests = {call(server.port, "DEBUG", "DIGEST") for server in (primary, replica)}
    require(len(digests) == 1 and min(digests).startswith("+"), "DEBUG DIGEST of primary and replica: " + ", ".join(digests))


def measure_sessions(stack: ExitStack, binary: str, programs: Programs, requests: int) -> Metrics:
    settings = ("--appendonly", "yes", "--appendfsync", "everysec", "--repl-diskless-sync-delay", "0", "--enable-debug-command", "local")
    primary = Server(stack, binary, *settings)
    replica = Server(stack, binary, *settings, "--replicaof", "127.0.0.1", str(primary.port), core=REPLICA_CORE)
    wait_for_replica(primary, replica)
    command = [programs.generator, "--port", primary.port, "--connections", 8, "--pipeline", 16, "--keys", SESSIONS]
    run_load([*command, "--request", "create-sessions"])
    wait_for_replica(primary, replica)
    for server in (primary, replica):  # so that every run starts at the same distance from the next automatic rewrite
        server.wait_for_children()
        require(call(server.port, "BGREWRITEAOF").startswith("+"), "BGREWRITEAOF was refused")
    for server in (primary, replica):
        server.wait_for_children()

    meters = Meter(primary), Meter(replica)
    load = run_load([*command, "--request", "sessions", "--count", requests])
    wait_for_replica(primary, replica)
    of_primary, of_replica = (meter.stop(load, requests) for meter in meters)
    for meter in meters:
        meter.check_no_errors()
    meters[0].check_lookups(load)
    require(meters[0].count("sync_full") == 0, "the replica needed a full resynchronization during the run")
    check_sessions(primary, replica)
    return {**of_primary, "cpu_us": of_primary["cpu_us"] + of_replica["cpu_us"], "primary_us": of_primary["cpu_us"],
            "replica_us": of_replica["cpu_us"], "rewrites": sum(meter.count("aof_rewrites") for meter in meters)}
