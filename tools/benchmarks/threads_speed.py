# SPDX-License-Identifier: BSD-3-Clause
"""Measures what I/O threads take off the thread that runs commands.

    tools/bench threads [--only get,set,tls_get,busy_get,quota_get] [--scale X] [--rounds N] [--peer BINARY,BINARY...]

Microseconds of processor time for a request: of the main thread, and of all threads. 200 connections of redis-benchmark send
single requests, and wait for each reply. keel runs with `io-threads` 1 and 4, peers with one thread: where threads of theirs
wait for work, they use the processor, so their times say nothing.

How fast the main thread could serve is a projection: it holds on a machine where the other threads have cores of their own.
The threads are therefore kept active in these rows.

busy_get and quota_get check that threads do no harm when CPU time is scarce. They compare keel's throughput with `io-threads` 2
and 4 to that with 1, in runs of a few seconds. busy_get confines the server and the clients to two cores, which they share with
two busy processes. quota_get limits the server to half a core, in a cgroup; it is skipped if no cgroup can be created.
"""
import contextlib
import os
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Dict, Iterator, List, Optional, Sequence, Tuple

from . import launcher
from .cpu_time import thread_ns
from .results import Comparison
from .tls import ENVIRONMENT as TLS_ENVIRONMENT, Certificate

KINDS = ["get", "set", "tls_get", "busy_get", "quota_get"]
QUOTA_US, PERIOD_US = 50_000, 100_000


class Server(launcher.Server):
    def __init__(self, stack: contextlib.ExitStack, binary: str, threads: int, tls: bool, *more: str) -> None:
        super().__init__(stack, binary, environment=TLS_ENVIRONMENT)
        self.tls = tls
        settings = ["--save", "", "--dir", str(self.directory)]
        self.client: List[str] = []
        if threads > 1:
            settings += ["--io-threads", str(threads)]
        if tls:
            certificate = Certificate(self.directory)
            settings += certificate.server_settings
            self.client = certificate.client_options
        self.start(*settings, *more)

    def address_options(self) -> Sequence[object]:
        return ("--bind", "127.0.0.1", "--port", 0, "--tls-port", self.port) if self.tls else super().address_options()

    def is_ready(self) -> bool:
        """Only connects, which also works with TLS."""
        self.connect().close()
        return True

    def cpu_us(self) -> Tuple[float, float]:
        """Of the main thread, and of all."""
        used = {thread: thread_ns(self.pid, thread) / 1000 for thread in self.threads()}
        return used[self.pid], sum(used.values())

    def commands(self) -> int:
        with self.connect(timeout_s=10) as s, s.makefile("rb") as reply:
            s.sendall(b"INFO stats\r\n")
            return next(int(line.split(b":")[1]) for line in reply if line.startswith(b"total_commands_processed:"))

    def benchmark(self, command: str, requests: int) -> List[str]:
        return ["redis-benchmark", "-p", str(self.port), "-c", "200", "--threads", "3", "-r", "100000", "-t", command, "-n",
                str(requests), "-q", *self.client]

    def load(self, command: str, requests: int) -> None:
        subprocess.run(self.benchmark(command, requests), check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                       env={**os.environ, **TLS_ENVIRONMENT})


@contextlib.contextmanager
def busy_cores() -> Iterator[None]:
    """Confines this process and its new children to two cores, and starts a busy process for each."""
    allowed = os.sched_getaffinity(0)
    cores = sorted(allowed)[:2]
    with contextlib.ExitStack() as stack:
        os.sched_setaffinity(0, cores)
        stack.callback(os.sched_setaffinity, 0, allowed)
        for _ in cores:
            # It also ends if this process is killed.
            spin = "import os\nwhile os.getppid() == %d: sum(range(100000))" % os.getpid()
            process = stack.enter_context(subprocess.Popen([sys.executable, "-c", spin]))
            stack.callback(process.kill)
        yield


@contextlib.contextmanager
def cpu_quota() -> Iterator[Optional[str]]:
    """Yields the directory of a new cgroup with a CPU quota, or None if it cannot be created."""
    version_2 = os.path.exists("/sys/fs/cgroup/cgroup.controllers")
    limits = {"cpu.max": "%d %d" % (QUOTA_US, PERIOD_US)} if version_2 else {
        "cpu.cfs_period_us": str(PERIOD_US), "cpu.cfs_quota_us": str(QUOTA_US)}
    with contextlib.ExitStack() as stack:
        cgroup: Optional[str] = None
        try:
            directory = tempfile.mkdtemp(prefix="keel-threads-", dir="/sys/fs/cgroup" if version_2 else "/sys/fs/cgroup/cpu")
            stack.callback(os.rmdir, directory)
            for name, value in limits.items():
                with open(os.path.join(directory, name), "w", encoding="ascii") as f:
                    f.write(value)
            cgroup = directory
        except OSError as error:
            print("quota_get is skipped: cannot create a cgroup with a CPU quota (%s)" % error, flush=True)
        yield cgroup


def measure(binary: str, threads: int, kind: str, requests: int) -> Dict[str, float]:
    with contextlib.ExitStack() as stack:
        server = Server(stack, binary, threads, kind.startswith("tls_"),
                        *(("--io-threads-always-active", "yes") if threads > 1 else ()))
        server.load("set", requests // 10)
        main, both = server.cpu_us()
        began = time.monotonic()
        server.load(kind.replace("tls_", ""), requests)
        took = time.monotonic() - began
        main_after, both_after = server.cpu_us()
    return {"main": (main_after - main) / requests, "all": (both_after - both) / requests, "a second": requests / took}


def measure_throughput(binary: str, threads: int, seconds: float, cgroup: Optional[str]) -> Dict[str, float]:
    """Counts GETs in the server, because redis-benchmark's run time is a multiple of 250 ms."""
    with contextlib.ExitStack() as stack:
        server = Server(stack, binary, threads, False)
        server.load("set", 5000)
        if cgroup:
            with open(os.path.join(cgroup, "cgroup.procs"), "w", encoding="ascii") as f:
                f.write(str(server.pid))
        load = stack.enter_context(subprocess.Popen(server.benchmark("get", 10_000_000), stdout=subprocess.DEVNULL,
                                                    stderr=subprocess.DEVNULL))
        stack.callback(load.kill)
        time.sleep(0.3)  # the clients connect
        before, (main, both), began = server.commands(), server.cpu_us(), time.monotonic()
        time.sleep(seconds)
        requests, (main_after, both_after), took = server.commands() - before, server.cpu_us(), time.monotonic() - began
        if load.poll() is not None:
            raise SystemExit("redis-benchmark ended early")
    return {"main": (main_after - main) / requests, "all": (both_after - both) / requests, "a second": requests / took}


def compare(kind: str, setups: List[Tuple[str, int]], rounds: int, once: Callable[[str, int], Dict[str, float]]) -> Comparison:
    """Medians of rounds in which the servers take turns."""
    measured = [[once(name, threads) for name, threads in setups] for _ in range(rounds)]
    results: Comparison = {}
    for (name, threads), tries in zip(setups, zip(*measured)):
        label = "%s, %d" % (name, threads)
        row = results[label] = {key: statistics.median(one[key] for one in tries) for key in tries[0]}
        if threads > 1:
            row["over one thread"] = row["a second"] / results["%s, 1" % name]["a second"]
        print("%-9s %-18s %s" % (kind, label, "  ".join("%s %.2f" % item for item in row.items())), flush=True)
    return results


def run_kind(servers: Dict[str, str], kind: str, scale: float, rounds: int) -> Comparison:
    if kind not in ("busy_get", "quota_get"):
        setups = [(name, threads) for name in servers for threads in ((1, 4) if name.startswith("keel") else (1,))]
        return compare(kind, setups, rounds, lambda name, threads: measure(servers[name], threads, kind, int(500_000 * scale)))
    setups = [(name, threads) for name in servers if name.startswith("keel") for threads in (1, 2, 4)]
    with contextlib.ExitStack() as stack:
        cgroup = None
        if kind == "busy_get":
            stack.enter_context(busy_cores())
        elif (cgroup := stack.enter_context(cpu_quota())) is None:
            return {}
        rows = compare(kind, setups, rounds, lambda name, threads: measure_throughput(servers[name], threads, 4 * scale, cgroup))
    return rows


def run(servers: Dict[str, str], only: List[str], scale: float, rounds: int) -> Dict[str, Comparison]:
    return {kind: run_kind(servers, kind, scale, rounds) for kind in only or KINDS}
