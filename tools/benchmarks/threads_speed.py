# SPDX-License-Identifier: BSD-3-Clause
"""Measures what I/O threads take off the thread that runs commands.

    tools/bench threads [--only get,set,tls_get,busy_get,quota_get] [--scale X] [--rounds N] [--peer BINARY,BINARY...]

Microseconds of processor time for a request: of the main thread, and of all threads. 200 connections of redis-benchmark send
single requests, and wait for each reply. keel runs with `io-threads` 1 and 4, peers with one thread: where threads of theirs
wait for work, they use the processor, so their times say nothing.

How fast the main thread could serve is a projection: it holds on a machine where the other threads have cores of their own.

busy_get and quota_get check that threads do no harm when CPU time is scarce. They compare keel's throughput with `io-threads` 2
and 4 to that with 1, in runs of a few seconds. busy_get confines the server and the clients to two cores, which they share with
two busy processes. quota_get limits the server to half a core, in a cgroup; it is skipped if no cgroup can be created.
"""
import contextlib
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable, Dict, Iterator, List, Optional, Tuple

from .gate import free_port

KINDS = ["get", "set", "tls_get", "busy_get", "quota_get"]
QUOTA_US, PERIOD_US = 50_000, 100_000
Figures = Dict[str, Dict[str, float]]


class Server:
    def __init__(self, binary: str, threads: int, tls: bool) -> None:
        self.folder = tempfile.mkdtemp(prefix="keel-threads-")
        self.port = free_port()
        words = ["--bind", "127.0.0.1", "--save", "", "--dir", self.folder]
        self.client: List[str] = []
        if threads > 1:
            words += ["--io-threads", str(threads)]
        if tls:
            certificate, key = (os.path.join(self.folder, name) for name in ("crt", "key"))
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate, "-days",
                            "2", "-subj", "/CN=localhost"], check=True, capture_output=True)
            words += ["--port", "0", "--tls-port", str(self.port), "--tls-cert-file", certificate, "--tls-key-file", key,
                      "--tls-ca-cert-file", certificate, "--tls-auth-clients", "no"]
            self.client = ["--tls", "--cacert", certificate]
        else:
            words += ["--port", str(self.port)]
        self.process = subprocess.Popen([binary, *words], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for _ in range(200):
            with socket.socket() as s:
                if s.connect_ex(("127.0.0.1", self.port)) == 0:
                    return
            time.sleep(0.05)
        raise SystemExit("%s did not start" % binary)

    def cpu_us(self) -> Tuple[float, float]:
        """Of the main thread, and of all."""
        used: Dict[int, float] = {}
        for thread in os.listdir("/proc/%d/task" % self.process.pid):
            with open("/proc/%d/task/%s/schedstat" % (self.process.pid, thread), encoding="ascii") as f:
                used[int(thread)] = int(f.read().split()[0]) / 1000
        return used[self.process.pid], sum(used.values())

    def commands(self) -> int:
        with socket.create_connection(("127.0.0.1", self.port), timeout=10) as s, s.makefile("rb") as reply:
            s.sendall(b"INFO stats\r\n")
            return next(int(line.split(b":")[1]) for line in reply if line.startswith(b"total_commands_processed:"))

    def benchmark(self, command: str, requests: int) -> List[str]:
        return ["redis-benchmark", "-p", str(self.port), "-c", "200", "--threads", "3", "-r", "100000", "-t", command, "-n",
                str(requests), "-q", *self.client]

    def load(self, command: str, requests: int) -> None:
        subprocess.run(self.benchmark(command, requests), check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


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
    server = Server(binary, threads, kind.startswith("tls_"))
    try:
        server.load("set", requests // 10)
        main, both = server.cpu_us()
        began = time.monotonic()
        server.load(kind.replace("tls_", ""), requests)
        took = time.monotonic() - began
        main_after, both_after = server.cpu_us()
        return {"main": (main_after - main) / requests, "all": (both_after - both) / requests, "a second": requests / took}
    finally:
        server.stop()


def measure_throughput(binary: str, threads: int, seconds: float, cgroup: Optional[str]) -> Dict[str, float]:
    """Counts GETs in the server, because redis-benchmark's run time is a multiple of 250 ms."""
    server = Server(binary, threads, False)
    with contextlib.ExitStack() as stack:
        stack.callback(server.stop)
        server.load("set", 5000)
        if cgroup:
            with open(os.path.join(cgroup, "cgroup.procs"), "w", encoding="ascii") as f:
                f.write(str(server.process.pid))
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


def compare(kind: str, setups: List[Tuple[str, int]], rounds: int, once: Callable[[str, int], Dict[str, float]]) -> Figures:
    """Medians of rounds in which the servers take turns."""
    measured = [[once(name, threads) for name, threads in setups] for _ in range(rounds)]
    results: Figures = {}
    for (name, threads), tries in zip(setups, zip(*measured)):
        label = "%s, %d" % (name, threads)
        row = results[label] = {key: statistics.median(one[key] for one in tries) for key in tries[0]}
        if threads > 1:
            row["over one thread"] = row["a second"] / results["%s, 1" % name]["a second"]
        print("%-9s %-18s %s" % (kind, label, "  ".join("%s %.2f" % item for item in row.items())), flush=True)
    return results


def run_kind(servers: Dict[str, str], kind: str, scale: float, rounds: int) -> Figures:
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


def run(servers: Dict[str, str], only: List[str], scale: float, rounds: int) -> Dict[str, Figures]:
    return {kind: run_kind(servers, kind, scale, rounds) for kind in only or KINDS}
