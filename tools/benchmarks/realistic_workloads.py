# SPDX-License-Identifier: BSD-3-Clause
"""One measurement of each workload of realistic_speed.py, on newly started servers, with the checks of its results."""
import fcntl
import hashlib
import os
import shutil
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass

from .checks import require
from .closed_loop import run_load
from .machine import REPLICA_CORE
from .options import ROOT
from .pinned_server import PinnedServer, check_aof, rewrite_aofs, wait_for_replica
from .resp import call, expect
from .results import Metrics

CACHE_WARM_UP_REQUESTS = 40_000
SESSIONS = 100_000


@dataclass
class Programs:
    generator: str = ""
    node_modules: str = ""


class Meter:
    """The CPU time and the INFO counters of a server since the meter was created."""

    def __init__(self, server: PinnedServer) -> None:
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
    server = PinnedServer(stack, binary, "--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru")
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
    server = PinnedServer(stack, binary)
    meter = Meter(server)
    script = os.path.join(os.path.dirname(__file__), "realistic_queue.js")
    load = run_load(["node", script, server.port, jobs], {"NODE_PATH": programs.node_modules})
    metrics = meter.stop(load, jobs)
    meter.check_no_errors()
    return metrics


# --- session store ---
def check_sessions(primary: PinnedServer, replica: PinnedServer) -> None:
    for server in (primary, replica):
        expect(":%d" % SESSIONS, server.port, "DBSIZE")
        check_aof(server)
    digests = {call(server.port, "DEBUG", "DIGEST") for server in (primary, replica)}
    require(len(digests) == 1 and min(digests).startswith("+"), "DEBUG DIGEST of primary and replica: " + ", ".join(digests))


def measure_sessions(stack: ExitStack, binary: str, programs: Programs, requests: int) -> Metrics:
    settings = ("--appendonly", "yes", "--appendfsync", "everysec", "--repl-diskless-sync-delay", "0", "--enable-debug-command", "local")
    primary = PinnedServer(stack, binary, *settings)
    replica = PinnedServer(stack, binary, *settings, "--replicaof", "127.0.0.1", str(primary.port), core=REPLICA_CORE)
    wait_for_replica(primary, replica)
    command = [programs.generator, "--port", primary.port, "--connections", 8, "--pipeline", 16, "--keys", SESSIONS]
    run_load([*command, "--request", "create-sessions"])
    wait_for_replica(primary, replica)
    rewrite_aofs(primary, replica)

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
