# SPDX-License-Identifier: BSD-3-Clause
"""Operator actions during which a server crashes and restarts. plan.py adds one to the actions of a seed.

Most are an ordinary action, with a crash at one of its calls of Step.crash_point().
"""
from collections.abc import Callable

from ..options import Options
from . import cluster, maintenance, resharding, sentinel, upgrade
from .registry import ACTIONS, Function, Step, action


def _keeps_moved_keys(options: Options) -> bool:
    """Otherwise the target of a migration may restart without keys that the source has deleted."""
    return options.cluster and options.survives_restart


@action(lossless=False, keel_only=True, weight=0)
def crash_in_planned_failover(step: Step) -> None:
    """Crash a member of a shard just after the request for a failover."""
    shard, target = step.any_replica()
    step.schedule_crash(points=1)
    step.note(f"planned failover from {shard.primary}")
    step.deployment.request_failover(shard, target)
    step.crash_point(shard)
    step.linger(2, 3)  # the failover may still begin


@action(lossless=False, when=_keeps_moved_keys, keel_only=True, weight=0)
def crash_in_reshard(step: Step) -> None:
    """Crash a member of the source or the target when half of a slot has moved, and then repeat the migration."""
    migration = resharding.busy_migration(step)
    step.schedule_crash(points=1)
    migration.open()
    migration.move(migration.remaining_keys()[::2])
    step.crash_point(step.rng.choice([migration.source, migration.target]))
    step.cluster.settle()
    migration.run()


def _register(function: Function, points: int = 1, when: Callable[[Options], bool] | None = None) -> str:
    def run(step: Step) -> None:
        step.schedule_crash(points)
        function(step)
        assert step.points_until_crash <= 0, f"{function.__name__} has fewer than {points} crash points"
    run.__name__, run.__doc__ = f"crash_in_{function.__name__}", f"Crash a server during {function.__name__}."
    action(lossless=False, when=when or ACTIONS[function.__name__].applies, keel_only=True, weight=0)(run)
    return run.__name__


NAMES = [
    crash_in_planned_failover.__name__,
    crash_in_reshard.__name__,
    _register(maintenance.rolling_restart, points=2),
    _register(maintenance.rolling_new_addresses, points=2),
    _register(maintenance.rolling_empty_volumes, points=2),
    _register(maintenance.swap_addresses),
    _register(maintenance.replace_replica, points=2),
    _register(maintenance.reuse_address),
    _register(maintenance.stale_volume),
    _register(cluster.reset_replica),
    _register(cluster.exchange_replicas),
    _register(resharding.add_and_remove_shard, points=2, when=_keeps_moved_keys),
    _register(sentinel.rewrite_sentinel_conf, points=3),
    _register(sentinel.reset_sentinels, points=3),
    _register(sentinel.repoint_replica),
]
_register(upgrade.upgrade_rest, points=2)  # only for --actions
