# SPDX-License-Identifier: BSD-3-Clause
"""Saves and AOF rewrites while an action runs, and the count of all snapshots of a run.

The clients write too little data for a forkless snapshot to need more than a few steps. Each shard therefore gets filler keys and
one large hash. The hash is modified during snapshots, and the comparisons of DEBUG DIGEST cover it.
"""
import collections
import contextlib
import random
import re
import threading
from collections.abc import Iterator
from pathlib import Path

from .deployment import Deployment, Shard
from .node import Argument, Node, parse_fields
from .pace import Pace
from .violation import CommandFailed

FILLER_KEYS = 500
HASH_FIELDS = 3900  # enough for a sliced HGETALL
# One HSET: with a tier, each command serializes the whole hash, and thousands would stall the node until it is replaced.
FILL = ("for i = 1, ARGV[1] do redis.call('SET', KEYS[1] .. i, i) end "
        "local fields = {} for i = 1, ARGV[2] do fields[2 * i - 1], fields[2 * i] = i, string.rep('x', 70) end "
        "redis.call('HSET', KEYS[1], unpack(fields))")
SECONDS_BETWEEN_REQUESTS = 0.4
REPLY_TIMEOUT = 0.3  # the node may be paused, or the write may wait for the snapshot
# Without persistence a node must restart empty, so it gets no command that writes a file.
COMMANDS = {"rdb": ["BGSAVE"], "aof": ["BGREWRITEAOF", "BGREWRITEAOF", "BGSAVE"]}
KINDS = {"saving": "saves", "append only file rewriting": "AOF rewrites", "RDB transfer": "full resyncs"}
STARTED = re.compile(f"Background ({'|'.join(KINDS)}) started (without fork|by pid)")


def large_hash(tag: str) -> str:
    return f"{{{tag}}}:filler"


def count_snapshots(log: Path) -> collections.Counter[tuple[str, str]]:
    """The snapshots that a node has started, by method and kind."""
    return collections.Counter(("forkless" if origin == "without fork" else "forked", KINDS[kind])
                               for kind, origin in STARTED.findall(log.read_text(errors="replace")))


def _in_progress(info: dict[str, str]) -> bool:
    return "1" in (info.get("rdb_bgsave_in_progress"), info.get("aof_rewrite_in_progress"))


class SnapshotLoad:
    def __init__(self, deployment: Deployment, seed: int, logs: Path, pace: Pace) -> None:
        self._pace = pace
        self._deployment = deployment
        self._logs = logs
        self._rng = random.Random(f"{seed}/snapshot-load")
        self._commands = COMMANDS.get(deployment.options.persistence.partition("-")[0], [])
        self._hashes: dict[Shard, str] = {}
        self._write_delays: dict[tuple[Node, int], int] = {}  # for each start of a node
        self._faults = 0

    def fill(self) -> None:
        for shard in self._deployment.shards:
            self._hashes[shard] = large_hash(self._deployment.probe_key(shard))
            shard.primary.insist("EVAL", FILL, 1, self._hashes[shard], FILLER_KEYS, HASH_FIELDS)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """Starts a snapshot on every server, because most actions begin with their fault. Random servers follow."""
        for node in self._deployment.servers:
            self._request_snapshot(node)
        ended = threading.Event()
        thread = threading.Thread(target=self._run, args=(ended,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            self._pace.speed_up()
            thread.join()

    def count_fault(self, node: Node) -> None:
        """To be called just before a fault of the node."""
        with contextlib.suppress(CommandFailed):
            self._faults += _in_progress(self._sample(node))

    def summary(self) -> str:
        counts = sum(map(count_snapshots, self._logs.glob("n*.log")), collections.Counter[tuple[str, str]]())
        methods = [f"{method}: " + ", ".join(f"{counts[method, kind]} {kind}" for kind in KINDS.values())
                   for method in ("forkless", "forked")]
        return "; ".join([*methods, f"{self._faults} faults hit a snapshot",
                          f"at least {sum(self._write_delays.values())} writes waited for one"])

    def _run(self, ended: threading.Event) -> None:
        while not ended.wait(self._rng.uniform(0, 2 * SECONDS_BETWEEN_REQUESTS)):
            shard = self._rng.choice(list(self._hashes))
            self._request_snapshot(self._rng.choice([shard.primary, *shard.members]))
            with contextlib.suppress(CommandFailed):  # the primary may have changed, or the slot may have moved
                self._call(shard.primary, "HINCRBY", self._hashes[shard], "changes", 1)
            self._pace.throttle()

    def _request_snapshot(self, node: Node) -> None:
        with contextlib.suppress(CommandFailed):  # the node may be down or loading
            if not _in_progress(self._sample(node)) and self._commands:
                self._call(node, self._rng.choice(self._commands))

    def _sample(self, node: Node) -> dict[str, str]:
        start = node.starts
        info = parse_fields(self._call(node, "INFO", "persistence", "stats"))
        self._write_delays[node, start] = max(self._write_delays.get((node, start), 0), int(info.get("total_write_delays", 0)))
        return info

    @staticmethod
    def _call(node: Node, *arguments: Argument) -> str:
        return str(node.call_on_new_connection(REPLY_TIMEOUT, *arguments))
