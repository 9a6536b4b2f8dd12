# SPDX-License-Identifier: BSD-3-Clause
"""The consistency clients of one run, and the checks of their history.

Roaming clients follow the primary. Pinned clients stay with the server that was primary when the step began: clients reach
both sides of a partition, so they keep sending to a deposed primary.
"""
import collections
import concurrent.futures
import contextlib
import itertools
import random
from pathlib import Path

from ..clients import TIMEOUT_SECONDS
from ..deployment import Deployment, Shard
from ..driver import Driver
from ..node import Node
from ..violation import Check, Violation, require
from ..workload import TAGS
from .controls import WaitClient
from .history import Kind, Operation, Outcome
from .linearizability import find_violation
from .register_client import Level, RegisterClient, Selector
from .routing import Router
from .session import ConfirmedEntries
from .session_client import GUARANTEES, SessionClient

PINNED_TIMEOUT_MS = 150  # short, so that a partitioned primary gets many requests
LATE_READ_TIMEOUT_SECONDS = 20
SELECTORS = (Selector.USER, Selector.CONNECTION, Selector.PREFIX)
MIN_OPERATIONS = 20  # of each kind in a run
MIN_SESSION_READS = 5


class PinnedDriver(Driver):
    """Runs a client against one server, whatever its role is."""

    def __init__(self, client: RegisterClient, kinds: tuple[Kind, ...], awaited: bool = False) -> None:
        super().__init__(client.rng, seconds_between=0.05, seconds_after_error=0.05, awaited=awaited)
        self.client = client
        self._kinds = kinds
        self._tags: list[str] = []

    def pin(self, node: Node, tags: list[str]) -> None:
        self.client.router.pinned = node.endpoint
        self._tags = tags

    def attempt(self, tags: list[str]) -> bool:
        candidates = [tag for tag in tags if tag in self._tags]
        return bool(candidates) and self.client.perform(self.rng.choice(self._kinds), self.rng.choice(candidates))


class ConsistencySuite:
    def __init__(self, deployment: Deployment, seed: int) -> None:
        self._deployment = deployment
        self._options = options = deployment.options
        self._seed = seed
        self._rng = random.Random(f"{seed}/consistency")
        self._history: list[Operation] = []
        self._numbers = itertools.count(1)
        self._tags: dict[Shard, list[str]] = {}
        self._idle: dict[Node, RegisterClient] = {}
        self._executor = concurrent.futures.ThreadPoolExecutor()
        self._late_reads: list[concurrent.futures.Future[bool]] = []
        self._roaming = [self._new_client("roaming", self._level(selector)) for selector in SELECTORS]
        self._auditor = self._new_client("auditor", self._level())
        # A group's second pinned client only reads, so that it is never waiting for a write when a stale read is possible.
        mixes = [self._auditor.KINDS] * options.shards + [(Kind.READ,)] * (options.shards == 1)
        self._pinned = [PinnedDriver(self._new_client("pinned", self._level(timeout_ms=PINNED_TIMEOUT_MS)), kinds) for kinds in mixes]
        self._replica_readers = [PinnedDriver(self._new_client("replica", Level("EVENTUAL", Selector.NONE)), (Kind.READ,), awaited=True)
                                 for _ in range(2 if options.control == "replica-reads" else 0)]
        confirmed = ConfirmedEntries()
        self._sessions = [SessionClient(f"s{number}", deployment, self._rng.choice(options.levels), confirmed,
                                        random.Random(f"{seed}/session{number}")) for number in range(0 if options.control else 2)]

    @property
    def drivers(self) -> list[Driver]:
        return [*self._roaming, *self._pinned, *self._replica_readers, *self._sessions]

    def begin_step(self) -> None:
        """Called while the clients are paused."""
        shards = self._deployment.shards
        owners = {tag: self._deployment.shard_of(tag) for tag in TAGS}
        self._tags = {shard: [tag for tag in TAGS if owners[tag] is shard] for shard in shards}
        for number, driver in enumerate(self._pinned):
            shard = shards[number % len(shards)]
            driver.pin(shard.primary, self._tags[shard])
        for driver, replica in zip(self._replica_readers, shards[0].replicas):
            driver.pin(replica, TAGS)
        for session in self._sessions:
            session.restart_volatile_session()
        for client in self._idle.values():
            client.router.close()
        self._idle.clear()
        for shard in filter(self._tags.get, shards):
            client = self._idle[shard.primary] = self._client_of(shard.primary, LATE_READ_TIMEOUT_SECONDS)
            client.perform(Kind.READ, self._tags[shard][0])  # connects now, because a paused server answers no AUTH

    def read_from_deposed(self, shard: Shard, old: Node) -> None:
        """Confirms a write on the new primary, and then reads the key from the old one, which is still paused or partitioned.

        A paused server finds the read in its socket when it resumes.
        """
        reader = self._idle.pop(old, None)
        if reader is None:
            return
        tag = self._rng.choice(self._tags[shard])
        writer = self._client_of(shard.primary)
        with contextlib.closing(writer.router):
            self._insist(writer, Kind.WRITE, tag)
        self._late_reads.append(self._executor.submit(reader.perform, Kind.READ, tag))
        concurrent.futures.wait(self._late_reads, timeout=0.2)

    def verify(self) -> None:
        """Called while the clients are paused. Reads every register, so that a lost write shows, and checks the history."""
        while self._late_reads:
            self._late_reads.pop().result()
        for tag in TAGS:
            self._insist(self._auditor, Kind.READ, tag)
        witness = find_violation(self._history)
        if witness:
            raise Violation(Check.LINEARIZABLE, str(witness))

    def check_coverage(self) -> None:
        """A history with few confirmed operations is linearizable whatever the servers do."""
        confirmed = collections.Counter(operation.kind for operation in self._history if operation.outcome is Outcome.OK)
        scarce = [f"{confirmed[kind]} confirmed operations of kind {kind.value}" for kind in set(self._auditor.KINDS)
                  if confirmed[kind] < MIN_OPERATIONS]
        if self._sessions and not self._options.single:
            counts = self._session_counts()
            scarce += [f"{counts[kind]} {kind} reads from replicas" for kind in GUARANTEES if counts[kind] < MIN_SESSION_READS]
        if scarce:
            raise Violation(Check.CLIENTS, f"the run has only {', '.join(scarce)}")

    def summary(self) -> str:
        outcomes = collections.Counter(operation.outcome for operation in self._history)
        sessions = self._session_counts()
        return (f"linearizable: {', '.join(f'{outcomes[outcome]} {outcome.value}' for outcome in Outcome)}; "
                f"replica reads: {', '.join(f'{sessions[kind]} {kind}' for kind in GUARANTEES)}; {sessions['SESSIONLOST']} SESSIONLOST")

    def save_history(self, path: Path) -> None:
        path.write_text("".join(f"{operation}\n" for operation in sorted(self._history, key=lambda operation: operation.start)))

    def _session_counts(self) -> collections.Counter[str]:
        return sum((session.counts for session in self._sessions), collections.Counter())

    def _insist(self, client: RegisterClient, kind: Kind, tag: str) -> None:
        """Sends new operations until one is confirmed."""
        require(Check.CLIENTS, lambda: None if client.perform(kind, tag) else client.last_error or f"{client.name} got no confirmation")

    def _level(self, selector: Selector | None = None, timeout_ms: int | None = None) -> Level:
        if not self._options.levels:
            return Level("WAIT", Selector.NONE)
        return Level(self._rng.choice(self._options.levels), selector or self._rng.choice(SELECTORS), timeout_ms)

    def _new_client(self, role: str, level: Level, timeout_seconds: float = TIMEOUT_SECONDS) -> RegisterClient:
        name = f"{role}{next(self._numbers)}"
        return (RegisterClient if self._options.levels else WaitClient)(
            name, Router(self._deployment, level.setup, timeout_seconds), level, self._history, random.Random(f"{self._seed}/{name}"))

    def _client_of(self, node: Node, timeout_seconds: float = TIMEOUT_SECONDS) -> RegisterClient:
        client = self._new_client("direct", self._level(), timeout_seconds)
        client.router.pinned = node.endpoint
        return client
