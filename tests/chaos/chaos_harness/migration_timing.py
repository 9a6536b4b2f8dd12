"""Stops an atomic slot migration at a chosen moment, so that a fault can hit that moment on a machine of any speed.

A handover takes a few milliseconds. To step through it, the source, the target and their replicas run in turns, while SIGSTOP
holds the others. Each turn delivers about one message of the protocol.
"""
import contextlib
import itertools
import random
import time
from collections.abc import Callable

from .migration import ENDED, AtomicMigration
from .node import Node
from .violation import PATIENCE, Check, CommandFailed, Violation

TURN_SECONDS = 0.008
SLICE_DELAY_US = 150_000
# The states of CLUSTER GETSLOTMIGRATIONS from the end of the snapshot on, in their order.
STATES = {"source": ("replicating", "waiting-to-pause", "failover-paused", "failover-granted", "in-doubt", "cleaning-up", *ENDED),
          "target": ("waiting-for-paused", "failover-requested", "failover-granted", *ENDED)}
HANDOVER_STATES = ("failover-paused", "failover-granted", "in-doubt", "cleaning-up")  # of the source
HANDOVER_MOMENTS = [("source", "failover-paused"), ("target", "failover-requested"), ("source", "failover-granted"),
                    ("target", "failover-granted"), ("target", "success"), ("source", "cleaning-up")]
OTHER_MOMENTS = [("source", "replicating"), ("target", "waiting-for-paused"), ("source", "success")]


class MigrationTimer:
    def __init__(self, migration: AtomicMigration, rng: random.Random, note: Callable[[str], None]) -> None:
        self._migration = migration
        self._rng = rng
        self._note = note
        self._source, self._target = migration.source.primary, migration.target.primary
        self._groups = {"source": [self._source], "target": [self._target],
                        "replicas": migration.source.replicas + migration.target.replicas}
        self._states = {"source": "unknown", "target": "unknown"}

    def start_slowly(self) -> None:
        """Starts the migration with a snapshot that lasts long enough for writes to arrive during it."""
        self._source.call("CONFIG", "SET", "slice-delay", SLICE_DELAY_US)
        self._migration.start()
        time.sleep(self._rng.uniform(0, 0.6))

    def restore_speed(self) -> None:
        self._source.insist("CONFIG", "SET", "slice-delay", 0)

    def run_to_random_moment(self) -> None:
        """Starts the migration. On return, the nodes of both shards are stopped."""
        self.start_slowly()
        choice = self._rng.random()
        if choice < 0.25:
            self._states = {"source": self._migration.state_on(self._source), "target": self._migration.state_on(self._target)}
            self._hold()
        else:
            self._hold(self._source)
            self.restore_speed()
            self._step_to(*self._rng.choice(OTHER_MOMENTS if choice < 0.4 else HANDOVER_MOMENTS))
        self._migration.hit_handover = self._states["source"] in HANDOVER_STATES
        self._note(f"the source is in the state {self._states['source']}, and the target in {self._states['target']}")

    def release(self, *except_for: Node) -> None:
        for node in itertools.chain(*self._groups.values()):
            if node not in except_for:
                node.resume()
        if self._source.started and self._source not in except_for:
            self.restore_speed()

    def _hold(self, *except_for: Node) -> None:
        for node in itertools.chain(*self._groups.values()):
            if node not in except_for:
                node.pause()

    def _step_to(self, role: str, state: str) -> None:
        wanted = STATES[role][STATES[role].index(state):]
        turns = itertools.cycle(("source", "replicas", "target", "replicas"))
        deadline = time.monotonic() + PATIENCE
        while self._states[role] not in wanted and not {"failed", "cancelled"} & set(self._states.values()):
            if time.monotonic() > deadline:
                self.release()
                raise Violation(Check.MIGRATIONS, f"after {PATIENCE:.0f} s, the states are {self._states}")
            self._take_turn(next(turns))
        for _ in range(self._rng.choice((0, 0, 1, 2))):  # some steps of the protocol have no state of their own
            self._take_turn(next(turns))

    def _take_turn(self, role: str) -> None:
        nodes = self._groups[role]
        for node in nodes:
            node.resume()
        time.sleep(TURN_SECONDS)
        for node in nodes:
            with contextlib.suppress(CommandFailed):  # a replica may be loading
                state = self._migration.state_on(node)  # the reply also shows that the node has run
                if role in self._states:
                    self._states[role] = state
            node.check_alive(Check.PROCESS)
            node.pause()
