# SPDX-License-Identifier: BSD-3-Clause
"""What an action is, and what it can use.

An action starts on a settled deployment while clients write. When it returns, it must have ended its faults and started the
nodes that it stopped. The caller then waits for the deployment to settle and runs the checks.
"""
import dataclasses
import random
import time
from collections.abc import Callable
from pathlib import Path

from ..cluster import Cluster
from ..consistency.suite import ConsistencySuite
from ..deployment import Deployment, Shard
from ..node import Node
from ..options import Options
from ..sentinel_group import SentinelGroup
from ..snapshot_load import SnapshotLoad
from ..workload import Workload


@dataclasses.dataclass
class Step:
    deployment: Deployment
    workload: Workload
    rng: random.Random
    server: Path  # the binary under test; during an upgrade, nodes may still run an older one
    lossless: bool
    consistency: ConsistencySuite | None
    snapshots: SnapshotLoad

    @property
    def cluster(self) -> Cluster:
        assert isinstance(self.deployment, Cluster)
        return self.deployment

    @property
    def sentinel_group(self) -> SentinelGroup:
        assert isinstance(self.deployment, SentinelGroup)
        return self.deployment

    def note(self, text: str) -> None:
        self.deployment.note(text)

    def any_shard(self) -> Shard:
        return self.rng.choice(self.deployment.shards)

    def any_replica(self) -> tuple[Shard, Node]:
        shard = self.any_shard()
        return shard, self.rng.choice(shard.replicas)

    def linger(self, shortest: float, longest: float) -> None:
        """Lets a condition last for a random number of seconds."""
        time.sleep(self.rng.uniform(shortest, longest))

    def replace_primary(self, shard: Shard) -> None:
        """Waits for the successor of a failed primary."""
        old = shard.primary
        self.deployment.on_primary_failure(shard, self.rng)
        self.deployment.await_replacement(shard)
        if self.consistency and old.started:
            self.consistency.read_from_deposed(shard, old)

    def switch_over(self, shard: Shard, target: Node | None = None) -> None:
        if self.deployment.options.sentinels and not self.deployment.keel:
            self.lossless = False  # the Sentinel of Redis and Valkey does not stop writes to the old primary
        self.deployment.switch_over(shard, target or self.rng.choice(shard.replicas))

    def roll(self, shard: Shard, restart: Callable[[Node], None]) -> None:
        """Restarts the replicas one at a time, and then the primary after a planned failover."""
        old = shard.primary
        for node in shard.replicas + [old]:
            if node is shard.primary:
                self.switch_over(shard)
            restart(node)
            self.deployment.settle()


Function = Callable[[Step], None]


@dataclasses.dataclass(frozen=True)
class Action:
    name: str
    summary: str
    run: Function
    applies: Callable[[Options], bool]
    lossless: bool
    keel_only: bool
    weight: float


ACTIONS: dict[str, Action] = {}


def action(*, lossless: bool, when: Callable[[Options], bool] = lambda options: True, keel_only: bool = False,
           weight: float = 1) -> Callable[[Function], Function]:
    """Registers an action.

    lossless: every acknowledged write must survive it, even with asynchronous replication.
    keel_only: it tests a guarantee that Redis and Valkey do not give, so control runs omit it.
    weight: how often seeds select it; 0 for never.
    """
    def register(function: Function) -> Function:
        name = function.__name__
        assert function.__doc__ and name not in ACTIONS
        ACTIONS[name] = Action(name, function.__doc__.splitlines()[0], function, when, lossless, keel_only, weight)
        return function
    return register
