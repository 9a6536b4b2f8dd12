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
from ..ledger import Promise
from ..node import Node
from ..options import Options
from ..replies import ReplyWatch
from ..sentinel_group import SentinelGroup
from ..sites.group import SiteGroup
from ..sites.suite import SiteSuite
from ..snapshot_load import SnapshotLoad
from ..time_limits import Failure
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
    replies: ReplyWatch
    sites: SiteSuite | None
    max_promise: Promise = Promise.ACKNOWLEDGED
    points_until_crash: int = 0

    @property
    def cluster(self) -> Cluster:
        assert isinstance(self.deployment, Cluster)
        return self.deployment

    @property
    def sentinel_group(self) -> SentinelGroup:
        assert isinstance(self.deployment, SentinelGroup)
        return self.deployment

    @property
    def site_group(self) -> SiteGroup:
        assert isinstance(self.deployment, SiteGroup)
        return self.deployment

    def note(self, text: str) -> None:
        self.deployment.note(text)

    def any_shard(self) -> Shard:
        """One that can fail over, if there is any."""
        shards = self.deployment.shards
        return self.rng.choice([shard for shard in shards if shard.replicas] or shards)

    def any_replica(self) -> tuple[Shard, Node]:
        shard = self.any_shard()
        return shard, self.rng.choice(shard.replicas)

    def linger(self, shortest: float, longest: float) -> None:
        """Lets a condition last for a random number of seconds."""
        time.sleep(self.rng.uniform(shortest, longest))

    def replace_primary(self, shard: Shard) -> None:
        """Waits for the successor of a primary that was killed, paused or partitioned."""
        failure = Failure.SILENCE if shard.primary.started else Failure.CRASH
        self.await_successor(shard, Failure.DEPOSED if self.deployment.promote_by_hand(shard, self.rng) else failure)

    def await_successor(self, shard: Shard, failure: Failure) -> None:
        old = shard.primary
        shard.primary = self.deployment.await_writes(shard, failure, old)
        if self.consistency and old.started:
            self.consistency.read_from_deposed(shard, old)
        self.replies.check_deposed(old)

    def schedule_crash(self, points: int) -> None:
        """Selects one of the next calls of crash_point()."""
        if not self.deployment.options.voters:
            self.deployment.persist()  # replicas copy whatever their primary restarts with
        self.points_until_crash = self.rng.randint(1, points)

    def crash_point(self, shard: Shard, joining: Node | None = None) -> None:
        """If a crash is scheduled for this point, kills a member of the shard and starts it again.

        `joining` may lack data. The crash of another member is then a second fault, which not every configuration survives.
        """
        self.points_until_crash -= 1
        if self.points_until_crash != 0:
            return
        options = self.deployment.options
        elects_empty_replica = options.cluster and options.timing["cluster-replica-validity-factor"] == 0
        survives_second_fault = options.has_aof if options.voters else options.persistent and not elects_empty_replica
        victim = joining if joining and not survives_second_fault else self.rng.choice([shard.primary, *shard.members])
        self.linger(0, self.rng.choice([0.005, 0.3]))
        self.note(f"kill and start {victim}")
        victim.kill()
        victim.start()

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
            self.crash_point(shard, node)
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
