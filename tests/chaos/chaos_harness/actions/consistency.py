# SPDX-License-Identifier: BSD-3-Clause
"""Actions that only --consistency selects."""
from ..time_limits import Failure
from .faults import cut_power
from .registry import Step, action


@action(lossless=False, when=lambda options: options.levels == ("STRONG",), weight=12)
def kill_group(step: Step) -> None:
    """Kill all servers of a shard at once, and drop the unsynced ends of their AOFs."""
    deployment, shard = step.deployment, step.any_shard()
    cut_power(step, shard.members)
    if deployment.options.elections:  # the replicas must have every confirmed write without the primary's disk
        for node in shard.replicas:
            node.start()
        step.await_successor(shard, Failure.POWER_LOSS)
    for node in step.rng.sample(shard.members, len(shard.members)):
        if not node.started:
            node.start()
            step.linger(0, 0.5)
    deployment.await_writes(shard, Failure.POWER_LOSS)


@action(lossless=False, when=lambda options: bool(options.levels), weight=2)
def partition_replica_from_primary(step: Step) -> None:
    """Separate one replica from its primary. Both still reach the third voter, so clients must make progress."""
    shard, replica = step.any_replica()
    step.note(f"partition {replica} from {shard.primary}")
    step.deployment.network.partition([replica.name], [shard.primary.name])
    step.linger(1, 3)
    step.workload.await_progress()
    step.deployment.network.heal()
    step.note("end of the partition")
