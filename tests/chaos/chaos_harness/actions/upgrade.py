# SPDX-License-Identifier: BSD-3-Clause
"""A rolling upgrade (--upgrade-from). A primary fails between the two halves, while both versions run."""
from ..node import Node
from .registry import Step, action


def upgrade_node(step: Step, node: Node) -> None:
    if node.binary != step.server:
        step.note(f"upgrade {node}")
        node.stop()
        node.binary = step.server
        node.start()
        step.deployment.settle()


@action(lossless=True, weight=0)
def upgrade_some(step: Step) -> None:
    """Upgrade one Sentinel, and one replica of each shard."""
    for node in step.deployment.sentinels[:1] + [step.rng.choice(shard.replicas) for shard in step.deployment.shards]:
        upgrade_node(step, node)


@action(lossless=True, weight=0)
def upgrade_rest(step: Step) -> None:
    """Upgrade all other nodes, each primary after a planned failover."""
    for sentinel in step.deployment.sentinels:
        upgrade_node(step, sentinel)
    for shard in step.deployment.shards:
        step.roll(shard, lambda node: upgrade_node(step, node))
