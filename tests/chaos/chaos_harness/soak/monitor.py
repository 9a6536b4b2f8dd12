# SPDX-License-Identifier: BSD-3-Clause
"""Samples the resources of all processes and the counters of the servers, also during the steps. samples.csv has the former."""
import collections
import contextlib
import os
import threading
import time
from pathlib import Path

from ..node import Node, parse_fields
from ..violation import Check, CommandFailed, Violation
from .backup import Backup
from .database import Database
from .deployment import ShopCluster
from .trend import ALLOWANCES, MEDIAN, growth, quantile

SAMPLE_SECONDS = 10
MB = 1 << 20
# Each must rise on some node. The run never requests a rewrite or a snapshot.
COUNTERS = ("evicted_keys", "expired_keys", "tier_disk_hits", "aof_rewrites", "rdb_saves", "sync_partial_ok",
            "store_users.loads", "store_users.invalidations", "store_users.saved", "store_pages.saved")
ERROR_COUNTERS = ("tier_errors", "unexpected_error_replies", "aof_load_commands_failed", "aof_rewrites_consecutive_failures",
                  "rdb_saves_consecutive_failures")


def _numbers(info: str) -> dict[str, int]:
    """The line `store_users:hits=1` becomes `store_users.hits`."""
    fields = parse_fields(info)
    fields |= {f"{name}.{part.partition('=')[0]}": part.partition("=")[2] for name, text in fields.items() for part in text.split(",")}
    return {name: int(text) for name, text in fields.items() if text.isdigit()}


def _process_usage(pid: int) -> dict[str, float]:
    status = parse_fields(Path(f"/proc/{pid}/status").read_text())
    if "RssAnon" not in status:
        raise ProcessLookupError(pid)
    return {"RSS MB": int(status["RssAnon"].split()[0]) / 1024, "threads": int(status["Threads"]),
            "descriptors": len(os.listdir(f"/proc/{pid}/fd"))}


def _disk_usage(directory: Path, pid: int) -> dict[str, float]:
    """Includes the files that are deleted but still open."""
    blocks = 0
    for parent, _, names in *os.walk(directory), *os.walk(f"/proc/{pid}/fd"):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = os.stat(os.path.join(parent, name))
                blocks += status.st_blocks if status.st_nlink == 0 or not parent.startswith("/proc/") else 0
    return {"disk MB": blocks * 512 / MB}


class Monitor:
    def __init__(self, cluster: ShopCluster, database: Database, backup: Backup) -> None:
        self._cluster = cluster
        self._backup = backup
        self._nodes = cluster.servers
        self._tools = {f"keel-store {node}": database.connectors[node].process for node in self._nodes}
        self._tools["keel-backup"] = backup.writer.process
        self._lock = threading.Lock()
        self._series: dict[tuple[str, str], list[float]] = collections.defaultdict(list)  # by process and resource
        self._reported = collections.Counter[tuple[str, str]]()
        self._counters = collections.Counter[str]()  # the highest value on any node
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self) -> None:
        self._thread.start()

    def sample(self) -> None:
        keys = []
        for node in self._nodes:
            with contextlib.suppress(CommandFailed, OSError):  # it is killed or paused
                keys.append(self._sample_server(node))
        if len(keys) == len(self._nodes):  # the keys of one server depend on the slots that it has at the time
            self._record("cluster", {"keys": sum(keys)})
        for name, process in self._tools.items():
            with contextlib.suppress(OSError):  # check_health() reports an exit
                self._record(name, _process_usage(process.pid))
        self._record("keel-backup", _disk_usage(self._backup.directory, self._backup.writer.process.pid))

    def report(self) -> list[str]:
        """For each program and resource, the highest median of a process since the last report."""
        programs: dict[str, dict[str, float]] = collections.defaultdict(lambda: collections.defaultdict(float))
        with self._lock:
            for (process, resource), samples in self._series.items():
                usage, recent = programs[process.split()[0]], samples[self._reported[process, resource]:]
                usage[resource] = max(usage[resource], quantile(recent or [0], MEDIAN))
                self._reported[process, resource] = len(samples)
        return [f"{program}: " + ", ".join(f"{resource} {round(value, 1):g}" for resource, value in usage.items())
                for program, usage in programs.items()]

    def coverage(self) -> dict[str, int]:
        return {name: self._counters[name] for name in COUNTERS} | {"expired backup objects": self._backup.expired_objects()}

    def check_coverage(self) -> None:
        unused = [name for name, count in self.coverage().items() if not count]
        if unused:
            raise Violation(Check.COVERAGE, f"there were no {', '.join(unused)}")

    def check_health(self) -> None:
        self._cluster.check_alive()
        problems = [f"{name} exited with status {tool.returncode}" for name, tool in self._tools.items() if tool.poll() is not None]
        problems += [f"a server has reported {name}:{self._counters[name]}" for name in ERROR_COUNTERS if self._counters[name]]
        problems += ["the sampling thread has failed"] if self._thread.ident and not self._thread.is_alive() else []
        if problems:
            raise Violation(Check.PROCESS, "; ".join(problems))

    def check_growth(self) -> None:
        with self._lock:
            problems = [f"{process}: {resource} {found}" for (process, resource), samples in self._series.items()
                        if (found := growth(samples, ALLOWANCES[resource]))]
        if problems:
            raise Violation(Check.FLAT, "; ".join(problems))

    def _run(self) -> None:
        while True:
            self.sample()
            time.sleep(SAMPLE_SECONDS)

    def _sample_server(self, node: Node) -> int:
        """Returns its number of keys."""
        info = _numbers(node.call_on_new_connection(2, "INFO", "server", "memory", "persistence", "stats", "tier", "stores", "namespaces"))
        self._counters |= collections.Counter({name: info[name] for name in COUNTERS + ERROR_COUNTERS})

        def total(field: str) -> int:
            return sum(value for name, value in info.items() if name.startswith("namespace_") and name.endswith(field))
        # The tier holds used_memory at maxmemory, so a leak would only displace values.
        overhead = info["used_memory"] - total(".bytes") - info["mem_total_replication_buffers"]
        pid = info["process_id"]
        self._record(f"keel-server {node}", _process_usage(pid) | _disk_usage(self._cluster.directory_of(node), pid)
                     | {"overhead MB": overhead / MB})
        return total(".keys")

    def _record(self, process: str, usage: dict[str, float]) -> None:
        with self._lock, (self._cluster.logs / "samples.csv").open("a") as file:
            for resource, value in usage.items():
                self._series[process, resource].append(value)
                print(f"{time.strftime('%H:%M:%S')},{process},{resource},{value:.2f}", file=file)
