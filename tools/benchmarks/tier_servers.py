# SPDX-License-Identifier: BSD-3-Clause
"""What the tier benchmarks share: options, the load generator, and keel and memcached with an optional memory limit."""
import argparse
import getpass
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, Callable, Iterable

import redis  # type: ignore[import]

from .consistency_speed import Metrics, RowFailed, data_file_system
from .gate import ROOT, free_port
from .memory_cgroup import MemoryCgroup
from .realistic_workloads import LOAD_CORE, SERVER_CORE, require

MB = 1 << 20
KEY_BYTES, VALUE_BYTES = 20, 1024
CGROUP_FACTOR = 1.3
TIMEOUT_S = 1800
FAILURES = (RowFailed, OSError, redis.RedisError, subprocess.SubprocessError)
Options = argparse.Namespace
Row = Callable[[ExitStack, Options], None]


def parse_size(text: str) -> int:
    match = re.fullmatch(r"([1-9]\d*)(mb|gb)", text.lower())
    if not match:
        raise argparse.ArgumentTypeError("expected a size such as 128mb or 1gb")
    return int(match[1]) * (MB if match[2] == "mb" else 1024 * MB)


def make_parser(name: str, description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="tools/bench " + name, description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", metavar="BINARY", default=os.path.join(ROOT, "build", "release", "keel-server"))
    parser.add_argument("--maxmemory", metavar="SIZE", type=parse_size, default="128mb", help="default 128mb")
    parser.add_argument("--generator", metavar="BINARY", help="default: compile bench_load/tier_load_main.cpp")
    return parser


def run_rows(options: Options, rows: Iterable[Row]) -> int:
    """Returns the exit status. A failed row does not prevent the following ones."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that servers, files and cgroups are removed
    if not os.path.exists(options.server):
        raise SystemExit("%s does not exist: run tools/start --build-only, or use --server" % options.server)
    if data_file_system() in ("tmpfs", "ramfs"):
        raise SystemExit("%s is in memory; set TMPDIR to a directory on a disk" % tempfile.gettempdir())
    status = 0
    with tempfile.TemporaryDirectory(prefix="keel-tier-") as directory:
        if not options.generator:
            options.generator = os.path.join(directory, "tier_load")
            subprocess.run([os.environ.get("CXX", "c++"), "-std=c++20", "-O2", "-I", ROOT, "-o", options.generator,
                            os.path.join(ROOT, "tools", "bench_load", "tier_load_main.cpp")], check=True)
        for row in rows:
            try:
                with ExitStack() as stack:
                    row(stack, options)
            except FAILURES as error:
                print("FAILED: %s" % error, file=sys.stderr)
                status = 1
    return status


def report(text: str) -> None:
    print(text, flush=True)


class Server:
    """Closing `stack` kills the process, and removes its files and its cgroup. A `limit` of 0 means no cgroup."""

    def __init__(self, stack: ExitStack, options: Options, limit: int) -> None:
        self.stack = stack
        self.port = free_port()
        self.generator = [options.generator]
        self.cgroup = MemoryCgroup(stack, limit) if limit else None
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="keel-tier-")))

    def start(self, command: list[str]) -> None:
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(self.cgroup.wrap(command) if self.cgroup else command,
                                            cwd=self.directory, stdout=log, stderr=log)
        self.stack.callback(self.kill)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def log_tail(self) -> str:
        return "\n".join((self.directory / "log").read_text(errors="replace").splitlines()[-12:])

    def check_running(self) -> None:
        if self.cgroup and self.cgroup.oom_kills():
            raise RowFailed("the kernel killed a process at the cgroup's memory limit. The server's log ends with:\n" + self.log_tail())
        if self.process.poll() is not None:
            raise RowFailed("the server exited with %d. Its log ends with:\n%s" % (self.process.returncode, self.log_tail()))

    def wait_until(self, what: str, condition: Callable[[], object], seconds: float = 60) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.check_running()
            with suppress(ConnectionError, redis.ConnectionError):  # starting or loading
                if condition():
                    return
            time.sleep(0.01)
        raise RowFailed("timeout while waiting for " + what)

    def cpu_seconds(self) -> float:
        """Of all threads."""
        return time.clock_gettime(~self.process.pid << 3 | 2)  # the ID that clock_getcpuclockid(3) returns

    def read_proc(self, file: str, field: str) -> int:
        return int(Path("/proc/%d/%s" % (self.process.pid, file)).read_text().split("\n%s:" % field)[1].split()[0])

    def resident_mb(self) -> float:
        return self.read_proc("status", "VmRSS") / 1024

    def load(self, command: str, keys: int, **options: int) -> Metrics:
        """The options are those of tier_load_main.cpp."""
        arguments = [text for name, value in dict(options, port=self.port, keys=keys).items() for text in ("--" + name, str(value))]
        cpu, read = self.cpu_seconds(), self.read_proc("io", "read_bytes")
        done = subprocess.run([*self.generator, command, *arguments], capture_output=True, text=True, timeout=TIMEOUT_S)
        self.check_running()
        require(done.returncode == 0, done.stderr.strip())
        result = json.loads(done.stdout)
        count = result["requests"]
        return dict(result, per_second=count / result["seconds"], cpu_us=1e6 * (self.cpu_seconds() - cpu) / count,
                    read_bytes=(self.read_proc("io", "read_bytes") - read) / count)

    def write_all(self, keys: int, **options: int) -> Metrics:
        return self.load("SET", keys, connections=4, pipeline=32, **options)

    def verify_all(self, keys: int, **options: int) -> Metrics:
        return self.load("GET", keys, connections=16, pipeline=16, **options)


class Keel(Server):
    """With `pinned`, all threads of the server run on one core, and the load generator on another."""

    def __init__(self, stack: ExitStack, options: Options, mode: str, maxmemory: int, *, disk: int = 0, limit: int = 0,
                 pinned: bool = False) -> None:
        super().__init__(stack, options, limit)
        binary = os.path.abspath(options.server)
        self.command = [binary, "--bind", "127.0.0.1", "--port", str(self.port), "--save", "", "--enable-debug-command", "yes",
                        "--repl-diskless-sync-delay", "0", "--maxmemory", str(maxmemory), "--tier-mode", mode]
        if mode == "disk":
            self.command += ["--tier-max-size", str(disk or 30 * maxmemory)]
        if pinned:
            self.command[:0] = ["taskset", "-c", str(SERVER_CORE)]
            self.generator[:0] = ["taskset", "-c", str(LOAD_CORE)]
        self.client = redis.Redis("127.0.0.1", self.port, socket_timeout=TIMEOUT_S)
        self.start_and_load()

    def start_and_load(self) -> None:
        self.start(self.command)
        self.wait_until("keel to start", lambda: not self.info()["loading"], TIMEOUT_S)

    def info(self) -> Any:
        """Only some sections, because others scan the keyspace in the background."""
        return self.client.execute_command("INFO", "memory", "persistence", "stats", "replication", "tier")

    def settle(self) -> None:
        self.wait_until("the tier to become idle", lambda: self.info()["tier_pending_bytes"] == 0)

    def load(self, command: str, keys: int, **options: int) -> Metrics:
        """Adds the shares of the requests that read a cold value, and that promoted one."""
        before = self.info()
        result = super().load(command, keys, **options)
        after = self.info()
        disk, compressed, promoted = ((after[name] - before[name]) / result["requests"]
                                      for name in ("tier_disk_hits", "tier_compressed_hits", "tier_promoted_values"))
        return dict(result, cold=disk + compressed, promoted=promoted)


class Memcached(Server):
    """Without CAS values, for smaller keys. An extstore thread has one read outstanding, so the default of one is slow."""

    def __init__(self, stack: ExitStack, options: Options, limit: int, disk_threads: int) -> None:
        require(bool(shutil.which("memcached")), "memcached is not installed (apt install memcached)")
        super().__init__(stack, options, limit)
        megabytes = options.maxmemory // MB
        self.start(["memcached", "-l", "127.0.0.1", "-p", str(self.port), "-U", "0", "-u", getpass.getuser(), "-m", str(megabytes), "-C",
                    "-t", str(min(4, len(os.sched_getaffinity(0)))), "-o",
                    "ext_path=extstore:%dM,ext_threads=%d,ext_max_sleep=1000,ext_item_age=0" % (30 * megabytes, disk_threads)])
        self.wait_until("memcached to start", self.stats)

    def call(self, command: bytes) -> str:
        with socket.create_connection(("127.0.0.1", self.port), 60) as connection, connection.makefile() as reply:
            connection.sendall(command + b"\r\nquit\r\n")
            return reply.read()

    def stats(self) -> dict[str, int]:
        return {name: int(value) for name, value in re.findall(r"STAT (\w+) (\d+)\n", self.call(b"stats"))}

    def load(self, command: str, keys: int, **options: int) -> Metrics:
        before = self.stats()["get_extstore"]
        result = super().load(command, keys, memcached=1, **options)
        return dict(result, cold=(self.stats()["get_extstore"] - before) / result["requests"])

    def fill(self, keys: int) -> None:
        """memcached evicts when clients write faster than extstore, so each step waits for the previous ones."""
        step = 1024
        for first in range(0, keys, step):
            self.write_all(min(step, keys - first), first=first)
            self.wait_until("extstore to write", lambda: self.stats()["extstore_objects_written"] >= first - step)
            with open(self.directory / "extstore", "rb") as file:
                os.fdatasync(file)  # dirty pages count toward the limit, and cgroup v1 does not throttle their writer
        for default in (b"max_sleep 1000000", b"item_age 4294967295"):  # eager writing would cost CPU time during the reads
            require(self.call(b"extstore " + default) == "OK\n", "memcached refused " + default.decode())
        held = self.stats()["curr_items"]
        require(held == keys, "memcached holds only %d of %d keys; lower --multiple" % (held, keys))
