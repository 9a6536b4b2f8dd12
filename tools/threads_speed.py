# SPDX-License-Identifier: BSD-3-Clause
"""Measures what I/O threads take off the thread that runs commands.

    tools/bench threads [--only get,set,tls_get] [--scale X] [--rounds N] [--peer BINARY,BINARY...]

Microseconds of processor time for a request: of the main thread, and of all threads. 200 connections of redis-benchmark send
single requests, and wait for each reply. keel runs with `io-threads` 1 and 4, peers with one thread: where threads of theirs
wait for work, they use the processor, so their times say nothing.

How fast the main thread could serve is a projection: it holds on a machine where the other threads have cores of their own.
"""
import os
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from typing import Dict, List, Tuple

from gate import free_port

KINDS = ["get", "set", "tls_get"]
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

    def load(self, command: str, requests: int) -> None:
        subprocess.run(["redis-benchmark", "-p", str(self.port), "-c", "200", "--threads", "3", "-r", "100000", "-t", command, "-n",
                        str(requests), "-q", *self.client], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)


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


def run(servers: Dict[str, str], only: List[str], scale: float, rounds: int) -> Dict[str, Figures]:
    """Medians of rounds in which the servers take turns."""
    setups = [(name, threads) for name in servers for threads in ((1, 4) if name.startswith("keel") else (1,))]
    results: Dict[str, Figures] = {}
    for kind in only or KINDS:
        results[kind] = {}
        measured = [[measure(servers[name], threads, kind, int(500_000 * scale)) for name, threads in setups]
                    for _ in range(rounds)]
        for setup, tries in zip(setups, zip(*measured)):
            label = "%s, %d" % setup
            results[kind][label] = {key: statistics.median(one[key] for one in tries) for key in tries[0]}
            figures = "  ".join("%s %.2f" % item for item in results[kind][label].items())
            print("%-8s %-18s %s" % (kind, label, figures), flush=True)
    return results
