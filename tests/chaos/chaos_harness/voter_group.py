# SPDX-License-Identifier: BSD-3-Clause
"""One primary with two replicas and no Sentinel. The voters elect the replica that the operator promotes, or choose one."""
import random

from . import config
from .deployment import Deployment, Shard
from .node import Node


class ReplicationGroup(Deployment):
    """What groups with and without Sentinels have in common."""

    def create(self) -> None:
        primary = self.new_node()
        primary.write_config(self.template(primary))
        primary.start()
        self.shards.append(Shard([primary], primary))
        for _ in range(0 if self.options.single else 2):
            self.join(self.new_node(), self.shards[0])
        self.settle()

    def shard_of(self, tag: str) -> Shard:
        return self.shards[0]

    def join(self, node: Node, shard: Shard) -> None:
        self.configure(node, shard)
        node.start()
        if node not in shard.members:
            shard.members.append(node)

    def remove(self, node: Node, shard: Shard) -> None:
        shard.members.remove(node)
        if self.options.voters:
            node.call("CONFIG", "SET", "consistency-voters", 0)
        node.stop()


class VoterGroup(ReplicationGroup):
    def request_failover(self, shard: Shard, target: Node) -> None:
        shard.primary.call("FAILOVER", "TO", target.endpoint, config.PORT, "TIMEOUT", 10000)

    def promote_by_hand(self, shard: Shard, rng: random.Random) -> bool:
        if self.options.elections or rng.random() < 0.3:
            return False
        candidate = rng.choice(shard.replicas)
        self.note(f"REPLICAOF NO ONE on {candidate}")
        candidate.call("REPLICAOF", "NO", "ONE")
        return True
