# SPDX-License-Identifier: BSD-3-Clause
"""Faults in the middle of a full resynchronization. plan.py adds one to the actions of a seed."""
from ..deployment import Shard
from ..node import Node
from ..snapshot_load import count_snapshots
from ..time_limits import Failure
from ..violation import Check, require
from .faults import FAULTS, outage
from .maintenance import restart_empty
from .registry import Step, action

KEY_SAVE_DELAY_US = 3000


def _full_resyncs(shard: Shard) -> int:
    return sum(count for node in shard.members for (_, kind), count in count_snapshots(node.log).items() if kind == "full resyncs")


def _begin_full_resync(step: Step, shard: Shard, replica: Node) -> None:
    """Returns while the primary sends its snapshot. Later snapshots have the usual speed."""
    primary, before = shard.primary, _full_resyncs(shard)
    usual = primary.call("CONFIG", "GET", "rdb-key-save-delay")[1]
    primary.call("CONFIG", "SET", "rdb-key-save-delay", KEY_SAVE_DELAY_US)
    restart_empty(step, shard, replica, new_address=False)
    require(Check.REPLICAS, lambda: None if _full_resyncs(shard) > before else f"no full resynchronization of {replica} has begun")
    primary.insist("CONFIG", "SET", "rdb-key-save-delay", usual)
    step.linger(0, 1)


@action(lossless=True, weight=0)
def replica_fails_in_resync(step: Step) -> None:
    """Kill, pause or partition an empty replica while it receives the snapshot."""
    shard, replica = step.any_replica()
    _begin_full_resync(step, shard, replica)
    step.snapshots.count_fault(shard.primary)
    with outage(step, step.rng.choice(FAULTS), replica):
        step.linger(0.2, 2)
        step.deployment.await_writes(shard, Failure.NONE, replica)


# In the other topologies, the rest of the shard has no majority or no data.
@action(lossless=False, when=lambda options: options.topology == "sentinel", keel_only=True, weight=0)
def primary_fails_in_resync(step: Step) -> None:
    """Kill, pause or partition a primary while it sends a snapshot to an empty replica."""
    shard, replica = step.any_replica()
    _begin_full_resync(step, shard, replica)
    with outage(step, step.rng.choice(FAULTS), shard.primary):
        step.replace_primary(shard)
