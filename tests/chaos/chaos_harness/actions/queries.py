# SPDX-License-Identifier: BSD-3-Clause
"""Key-by-key migrations that stay open while queries run. Only --queries selects these actions."""
from ..options import Options
from ..queries.suite import check_key_count
from ..violation import Check, require
from .faults import FAULTS, outage
from .registry import Step, action
from .resharding import Migration, busy_migration


def _has_queries(options: Options) -> bool:
    return options.queries


def _move_half(step: Step, migration: Migration) -> None:
    """Some of the other keys are then on both nodes, as after a MIGRATE that timed out."""
    migration.open()
    migration.move(migration.remaining_keys()[::2])
    if copied := [key for key in migration.remaining_keys() if key.startswith(("doc:", "series:"))][::2]:
        step.cluster.migrate(migration.source.primary, migration.target.primary, copied, copy=True)
    step.workload.await_progress(20)
    with step.workload.paused():
        check_key_count(step.cluster)


@action(lossless=True, when=_has_queries, keel_only=True, weight=0)
def reshard_back_and_forth(step: Step) -> None:
    """Move a slot key by key and back again. Halfway, some keys are on both nodes."""
    migration = busy_migration(step)
    for _ in range(2):
        _move_half(step, migration)
        migration.finish()
        step.cluster.settle()
        migration.source, migration.target = migration.target, migration.source


@action(lossless=False, when=_has_queries, keel_only=True, weight=0)
def failover_in_reshard(step: Step) -> None:
    """Kill, pause or partition the source or the target when half of a slot has moved, and finish with its successor."""
    migration = busy_migration(step)
    _move_half(step, migration)
    require(Check.REPLICAS, lambda: None if step.cluster.await_replication() else "a replica lacks the moved keys")
    shard = step.rng.choice([migration.source, migration.target])
    with outage(step, step.rng.choice(FAULTS), shard.primary):
        step.replace_primary(shard)
        step.linger(1, 2)
    step.cluster.settle()
    step.workload.await_progress()
    migration.run()
