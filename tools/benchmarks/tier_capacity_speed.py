# SPDX-License-Identifier: BSD-3-Clause
"""Checks that the disk tier holds ten times maxmemory, with each server in a cgroup of 1.3 times maxmemory and no swap.

Incompressible values of 1,024 bytes are written. They are saved with each snapshot method and reloaded by a restart, and then
replicated. After the replica has stopped, every key is overwritten ten times, in a new random order and with new values each
time. All values are read and compared after each restart, on the replica, and at the end.

Exits with 1 after an OOM kill, an error, an eviction or a wrong value, or if values.log exceeds tier-max-size. Anonymous memory
(of the cgroup, so including a forked child) and the file size are sampled every 10 ms. Write amplification is the bytes written
to values.log over those of the keys and values sent. TMPDIR needs free space of 45 times maxmemory.
"""
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from typing import Iterator

from .checks import require
from .options import positive
from .tier_servers import CGROUP_FACTOR, KEY_BYTES, MB, TIMEOUT_S, VALUE_BYTES, Keel, Options, make_parser, parse_size, report, run_rows


class LimitedServer(Keel):
    def __init__(self, stack: ExitStack, options: Options) -> None:
        super().__init__(stack, options, "disk", options.maxmemory, disk=options.tier_max_size, limit=options.limit)
        self.options = options
        self.peak_memory = self.peak_file = 0

    def sample_until(self, stop: threading.Event) -> None:
        assert self.cgroup
        self.peak_memory = self.peak_file = 0
        while not stop.wait(0.01):
            self.peak_memory = max(self.peak_memory, self.cgroup.anonymous_bytes())
            with suppress(FileNotFoundError):  # during a restart
                self.peak_file = max(self.peak_file, (self.directory / "tier" / "values.log").stat().st_size)

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Reports the duration and the peaks of the block, also if it fails, and then checks the server."""
        stop, start = threading.Event(), time.monotonic()
        sampler = threading.Thread(target=self.sample_until, args=(stop,))
        sampler.start()
        try:
            yield
        finally:
            stop.set()
            sampler.join()
            report("%-20s %6.1f s   peak anonymous memory %6.1f MB (%.2f times maxmemory)   file %5.0f MB" % (
                name, time.monotonic() - start, self.peak_memory / MB, self.peak_memory / self.options.maxmemory, self.peak_file / MB))
        self.check_running()
        require(self.peak_file <= self.options.tier_max_size, "values.log exceeded tier-max-size")
        info, keys = self.info(), self.client.dbsize()
        require(keys == self.options.keys, "the server has %d of %d keys" % (keys, self.options.keys))
        for field in ("evicted_keys", "tier_errors"):
            require(info[field] == 0, "%s is %d:\n%s" % (field, info[field], self.log_tail()))

    def verify(self, version: int = 0) -> None:
        with self.step("  verify"):
            self.verify_all(self.options.keys, version=version)


def save_and_reload(server: LimitedServer, method: str) -> None:
    server.client.config_set("snapshot-method", method)
    with server.step("BGSAVE, " + method):
        server.client.execute_command("BGSAVE")
        server.wait_until("the snapshot", lambda: not server.info()["rdb_bgsave_in_progress"], TIMEOUT_S)
        require(server.info()["rdb_last_bgsave_status"] == "ok", "BGSAVE failed:\n" + server.log_tail())
    server.kill()
    with server.step("  restart"):
        server.respawn()
        server.wait_until_ready()
    (server.directory / "dump.rdb").unlink()  # the next restart must depend on the next snapshot
    server.verify()


def replicate(primary: LimitedServer, replica: LimitedServer) -> None:
    def is_in_sync() -> bool:
        primary.check_running()
        require(primary.info()["sync_full"] <= 1, "the first full sync failed:\n" + replica.log_tail())
        return bool(replica.info()["master_link_status"] == "up")

    with replica.step("full sync, replica"), primary.step("full sync, primary"):
        replica.client.execute_command("REPLICAOF", "127.0.0.1", primary.port)
        replica.wait_until("the full sync", is_in_sync, TIMEOUT_S)
    replica.verify()


def overwrite(server: LimitedServer, options: Options) -> None:
    written = [server.info()["tier_disk_written_bytes"]]
    for version in range(1, options.rounds + 1):
        with server.step("overwrite %d" % version):
            server.write_all(options.keys, version=version)
        written.append(server.info()["tier_disk_written_bytes"])
    server.verify(options.rounds)
    sent = options.keys * (KEY_BYTES + VALUE_BYTES)
    report("write amplification: %.2f over all rounds, %.2f in the last" % (
        (written[-1] - written[0]) / options.rounds / sent, (written[-1] - written[-2]) / sent))


def check_capacity(stack: ExitStack, options: Options) -> None:
    report("%d keys, %d MB of values; maxmemory %d MB, cgroup %d MB, tier-max-size %d MB" % (
        options.keys, options.keys * VALUE_BYTES // MB, options.maxmemory // MB, options.limit // MB, options.tier_max_size // MB))
    primary = LimitedServer(stack, options)
    with primary.step("write"):
        primary.write_all(options.keys)
    for method in ("fork", "forkless"):
        save_and_reload(primary, method)
    with ExitStack() as replica_stack:
        replicate(primary, LimitedServer(replica_stack, options))
    overwrite(primary, options)
    report("passed")


def main(arguments: list[str]) -> int:
    parser = make_parser("tier-capacity", __doc__)
    parser.add_argument("--rounds", metavar="N", type=positive, default=10, help="overwrites of each key (default 10)")
    parser.add_argument("--tier-max-size", metavar="SIZE", type=parse_size, help="default 15 times maxmemory")
    parser.add_argument("--limit", metavar="SIZE", type=parse_size, help="of each cgroup (default 1.3 times maxmemory)")
    options = parser.parse_args(arguments)
    options.keys = 10 * options.maxmemory // VALUE_BYTES
    options.tier_max_size = options.tier_max_size or 15 * options.maxmemory
    options.limit = options.limit or int(CGROUP_FACTOR * options.maxmemory)
    return run_rows(options, [check_capacity])
