# SPDX-License-Identifier: BSD-3-Clause
"""Measures keel-backup, with its archive in a directory below $TMPDIR. All values are random hexadecimal digits.

loss     A client writes at a fixed rate until the server and keel-backup get SIGKILL. The kills of the rounds are spread
         over the upload interval. The result is the time from the last restored write to the kill.
restore  The archive has a snapshot of 100-byte values and the SETs that followed. It reports the time of `restore --dir`
         and of loading the result, with the archive in the page cache, and the peak RSS of keel-backup.
value    The same for one large value, which is both in the snapshot and in the stream.
cpu      The server's CPU time per SET of 64 bytes in pipelines of 16: the median of alternating rounds.

The RSS of `restore --into` excludes its temporary server. The default sizes need about 6 GB of memory and of disk space.
"""
import argparse
import json
import os
import socket
import statistics
import subprocess
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Callable

import redis  # type: ignore[import]

from . import launcher
from .launcher import Process, temporary_directory
from .options import RELEASE, positive
from .resp import encode

UPLOAD_INTERVAL_S = 5  # the default of keel-backup
SET = b"*3\r\n$3\r\nSET\r\n$12\r\nkey:%08d\r\n$100\r\n%s\r\n"
OK = b"+OK\r\n"
Results = dict[str, float]


def sets(first: int, count: int, keys: int) -> bytes:
    values = os.urandom(50 * count).hex().encode()
    return b"".join([SET % ((first + i) % keys, values[100 * i:100 * i + 100]) for i in range(count)])


class Tool(Process):
    """One run of keel-backup."""

    timeout_s, poll_s, retried_errors = 600, 0.02, ()

    def peak_rss_mb(self) -> float:
        """0 after the exit. ru_maxrss would include the children of the process, and Python before the exec."""
        lines = Path(f"/proc/{self.pid}/status").read_text().splitlines()
        return sum(int(line.split()[1]) * 1024 / 1e6 for line in lines if line.startswith("VmHWM:"))

    def finish(self) -> float:
        """Waits for a successful exit, and returns the peak RSS."""
        peak = 0.0
        while self.child.poll() is None:
            peak = max(peak, self.peak_rss_mb())
            time.sleep(0.005)
        if self.child.returncode != 0:
            raise self.failure("has failed")
        return peak


class Server(launcher.Server):
    timeout_s, poll_s, retried_errors = 600, 0.02, (redis.ConnectionError,)

    def __init__(self, stack: ExitStack, program: Path, directory: Path, *arguments: object) -> None:
        super().__init__(stack, str(program), directory=directory)
        self.address = f"127.0.0.1:{self.port}"
        self.client = redis.Redis("127.0.0.1", self.port)
        self.start("--dir", directory, "--save", "", "--repl-diskless-sync-delay", 0, "--client-output-buffer-limit", "replica 0 0 0",
                   *arguments)
        self.writer = stack.enter_context(self.connect(timeout_s=None))  # MSG_WAITALL needs a blocking socket

    def is_ready(self) -> bool:
        return bool(self.client.info("persistence")["loading"] == 0)

    def read_replies(self, count: int) -> None:
        if self.writer.recv(len(OK) * count, socket.MSG_WAITALL) != OK * count:
            raise self.failure("has refused a write")

    def write(self, count: int, keys: int) -> None:
        for first in range(0, count, 5000):
            batch = min(5000, count - first)
            self.writer.sendall(sets(first, batch, keys))
            self.read_replies(batch)

    def cpu_seconds(self) -> float:
        info = self.client.info("cpu")
        return float(info["used_cpu_user"] + info["used_cpu_sys"])


class Setup(ExitStack):
    """A temporary directory with an archive, and the processes that use it."""

    def __init__(self, options: argparse.Namespace) -> None:
        super().__init__()
        self.options = options
        self.directory = temporary_directory(self)

    def server(self, name: str, *arguments: object) -> Server:
        return Server(self, self.options.server, self.directory / name, *arguments)

    def tool(self, command: str, *arguments: object) -> Tool:
        tool = Tool(self, str(self.options.backup))
        tool.spawn(command, self.directory / "archive", "--spool-dir", self.directory, "--server-program", self.options.server, *arguments)
        return tool

    def back_up(self, server: Server, *arguments: object) -> Tool:
        """Returns when the first snapshot is archived."""
        backup = self.tool("run", "--server", server.address, *arguments)
        backup.wait_until("the first snapshot", lambda: server.client.info("replication")["backup_lag_seconds"] >= 0)
        return backup

    def restore(self) -> tuple[Server, Results]:
        began = time.monotonic()
        rss = self.tool("restore", "--dir", self.directory / "restored").finish()
        extracted = time.monotonic()
        server = self.server("restored", "--appendonly", "yes")
        loaded = time.monotonic()
        return server, {"restore --dir, s": extracted - began, "load, s": loaded - extracted,
                        "restore and load, s": loaded - began, "RSS of restore --dir, MB": rss}

    def size_mb(self, pattern: str) -> float:
        return sum(path.stat().st_size for path in self.directory.glob(pattern) if path.is_file()) / 1e6


def measure_kill(options: argparse.Namespace, seconds: float) -> tuple[float, float]:
    """The seconds of lost writes, and the achieved rate."""
    batch = max(options.rate // 100, 1)
    with closing(Setup(options)) as setup:
        server = setup.server("source")
        backup = setup.back_up(server)
        times = [time.monotonic()]  # the start, and when each batch was acknowledged
        while times[-1] < times[0] + seconds:
            time.sleep(max(0, times[0] + len(times) * batch / options.rate - time.monotonic()))
            server.writer.sendall(sets(len(times) * batch, batch - 1, 100_000) + encode(("SET", "batch", len(times))))
            server.read_replies(batch)
            times.append(time.monotonic())
        backup.kill()  # first, or it would upload its spool when the connection breaks
        server.kill()
        restored = int(setup.restore()[0].client.get("batch") or 0)
        return times[-1] - times[restored], (len(times) - 1) * batch / (times[-1] - times[0])


def measure_loss(options: argparse.Namespace) -> Results:
    kills = [measure_kill(options, UPLOAD_INTERVAL_S * (1 + (i + 0.5) / options.rounds)) for i in range(options.rounds)]
    lost, rates = zip(*kills)
    return {"worst loss, s": max(lost), "median loss, s": statistics.median(lost), "lowest rate, writes/s": min(rates)}


def measure_round_trip(options: argparse.Namespace, fill: Callable[[Server], object], write: Callable[[Server], object]) -> Results:
    with closing(Setup(options)) as setup:
        source = setup.server("source")
        fill(source)
        backup = setup.back_up(source, "--spool-size", "8gb")
        # So many writes would cause a second snapshot, and the restore would skip most of them.
        source.writer.sendall(encode(("ACL", "SETUSER", "default", "-psync")))
        source.read_replies(1)
        write(source)
        source.client.set("complete", 1)
        written = time.monotonic()

        def is_archived() -> bool:
            source.client.incr("polls")  # an idle server is archived only once a minute
            return bool(time.monotonic() - written > source.client.info("replication")["backup_lag_seconds"] + 1)

        def check_and_stop(server: Server) -> None:
            if server.client.dbsize() != keys or not server.client.exists("complete"):
                raise server.failure("lacks keys after the restore")
            server.kill()

        backup.wait_until("the writes to be archived", is_archived)
        run_rss, keys = backup.peak_rss_mb(), source.client.dbsize()
        backup.child.terminate()
        backup.finish()
        source.kill()
        restored, results = setup.restore()
        check_and_stop(restored)
        target, began = setup.server("target"), time.monotonic()
        results["RSS of restore --into, MB"] = setup.tool("restore", "--into", target.address).finish()
        results["restore --into, s"] = time.monotonic() - began
        check_and_stop(target)
        return {"archive, MB": setup.size_mb("archive/**/*"), "restored snapshot, MB": setup.size_mb("restored/**/*.rdb"),
                "restored writes, MB": setup.size_mb("restored/**/*.aof"), "RSS of run, MB": run_rss, **results}


def measure_restore(options: argparse.Namespace) -> Results:
    return measure_round_trip(options, lambda server: server.write(options.keys, options.keys),
                              lambda server: server.write(options.writes, options.keys))


def measure_value(options: argparse.Namespace) -> Results:
    def write(server: Server) -> None:
        server.client.set("large", os.urandom(options.value_mb * 500_000).hex())
    return measure_round_trip(options, write, write)


def cpu_per_set_us(server: Server, requests: int) -> float:
    before = server.cpu_seconds()
    subprocess.run(f"redis-benchmark -h 127.0.0.1 -p {server.port} -t set -d 64 -P 16 -r 100000 -n {requests} -q".split(),
                   check=True, stdout=subprocess.DEVNULL)
    return (server.cpu_seconds() - before) / requests * 1e6


def measure_cpu(options: argparse.Namespace) -> Results:
    with closing(Setup(options)) as setup:
        servers = {name: setup.server(name) for name in ("no backup", "a backup", "a replica")}
        setup.back_up(servers["a backup"])
        replica = setup.server("replica", "--replicaof", "127.0.0.1", servers["a replica"].port)
        replica.wait_until("the full sync", lambda: replica.client.info("replication")["master_link_status"] == "up")
        rounds = [{name: cpu_per_set_us(server, options.requests) for name, server in servers.items()} for _ in range(options.rounds)]
        return {f"CPU per SET with {name}, µs": statistics.median(one[name] for one in rounds) for name in servers}


PARTS = {"loss": measure_loss, "restore": measure_restore, "value": measure_value, "cpu": measure_cpu}


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench backup", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default=Path(RELEASE, "keel-server"), type=lambda path: Path(path).absolute())
    parser.add_argument("--backup", default=Path(RELEASE, "tools/keel-backup"), type=lambda path: Path(path).absolute())
    parser.add_argument("--only", default=",".join(PARTS), help="the parts to run (%(default)s)")
    parser.add_argument("--json", type=Path, help="also write the results to this file")
    for name, default, meaning in [("rounds", 5, "loss, cpu: rounds"), ("rate", 50_000, "loss: writes per second"),
                                   ("keys", 10_000_000, "restore: keys"), ("writes", 10_000_000, "restore: SETs after the snapshot"),
                                   ("value-mb", 400, "value: its size"), ("requests", 1_000_000, "cpu: SETs per round")]:
        parser.add_argument("--" + name, type=positive, default=default, metavar="N", help=meaning + " (%(default)s)")
    options = parser.parse_args(arguments)
    if not set(options.only.split(",")) <= set(PARTS):
        parser.error("--only takes " + ", ".join(PARTS))
    if options.keys > 10 ** 8:
        parser.error("--keys is at most 100000000")
    for program in options.server, options.backup:
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing: run tools/start --build-only")
    results = {}
    print("| part | measurement | result |\n| --- | --- | ---: |")
    for part in options.only.split(","):
        results[part] = PARTS[part](options)
        for name, value in results[part].items():
            print(f"| {part} | {name} | {value:,.2f} |", flush=True)
    if options.json:
        options.json.write_text(json.dumps(results, indent=1))
    return 0
