"""Atomic slot migrations with cancels, faults and failovers. Only --migrations selects these actions, and each runs one migration."""
import contextlib
import threading
from collections.abc import Callable, Iterator

from ..deployment import Shard
from ..migration import AtomicMigration
from ..migration_counts import record_migration
from ..migration_timing import MigrationTimer
from ..node import Node
from ..options import Options
from ..snapshot_load import FILL, HASH_FIELDS, large_hash
from .faults import outage
from .registry import Function, Step, action

NAMES: list[str] = []
SLICED_READERS = 4


def migration_action(*, lossless: bool, when: Callable[[Options], bool] = lambda options: True) -> Callable[[Function], Function]:
    def register(function: Function) -> Function:
        NAMES.append(function.__name__)
        return action(lossless=lossless, when=lambda options: options.migrations and when(options), keel_only=True, weight=0)(function)
    return register


def _read_large_hash(step: Step, migration: AtomicMigration) -> None:
    """Sliced reads run one at a time, so some of these are queued when the slot moves."""
    source, key = migration.source.primary, large_hash(migration.tags[0])
    source.insist("EVAL", FILL, 1, key, 0, HASH_FIELDS)
    for _ in range(SLICED_READERS):
        step.replies.repeat(source, [("HGETALL", key)])


@contextlib.contextmanager
def checked_migration(step: Step) -> Iterator[tuple[AtomicMigration, MigrationTimer]]:
    """Directs all writes to the slots of a migration, which the block must start. Afterwards it checks the outcome."""
    cluster = step.cluster
    failovers = cluster.unplanned_failovers
    migration = AtomicMigration(cluster, step.rng)
    _read_large_hash(step, migration)
    migration.fill()
    step.workload.tags = migration.tags
    step.workload.await_progress()
    timer = MigrationTimer(migration, step.rng, step.note)
    yield migration, timer
    timer.restore_speed()
    migration.await_end()
    step.workload.await_progress()
    outcome = migration.verify(step.lossless and cluster.unplanned_failovers == failovers)
    step.note(f"the migration was {outcome}")
    record_migration(cluster.logs, outcome, migration.hit_handover)


@contextlib.contextmanager
def peer_held(step: Step, migration: AtomicMigration, timer: MigrationTimer, shard: Shard) -> Iterator[None]:
    """Resumes the other shard's primary up to a second late, or the handover would end before a slow operation begins."""
    peer = (migration.target if shard is migration.source else migration.source).primary
    timer.release(peer)
    resumption = threading.Timer(step.rng.uniform(0, 1), peer.resume)
    resumption.start()
    yield
    resumption.join()


@migration_action(lossless=True)
def migrate_slots(step: Step) -> None:
    """Migrate slots atomically, without a fault."""
    with checked_migration(step) as (migration, timer):
        migration.must_move = True
        timer.start_slowly()


@migration_action(lossless=True)
def partition_migration(step: Step) -> None:
    """Separate the two primaries of a migration from each other, but from no other node."""
    with checked_migration(step) as (migration, timer):
        timer.run_to_random_moment()
        source, target = migration.source.primary, migration.target.primary
        step.note(f"partition {source} from {target}")
        step.cluster.network.partition([source.name], [target.name])
        timer.release()
        step.linger(0.5, 7)  # the handover times out after 5 s
        step.cluster.network.heal()


def _cancel(step: Step, role: str) -> None:
    with checked_migration(step) as (migration, timer):
        timer.run_to_random_moment()
        node = migration.shard(role).primary
        node.resume()
        if role == "source" and step.rng.random() < 0.5:
            migration.cancel_exports()
        else:
            migration.cancel_by_name(node)
        timer.release()


def _fail(step: Step, role: str, fault: str) -> None:
    with checked_migration(step) as (migration, timer):
        timer.run_to_random_moment()
        shard = migration.shard(role)
        victim = shard.primary
        with outage(step, fault, victim):
            timer.release(*([victim] if fault == "pause" else []))
            if fault != "kill" and step.rng.random() < 0.3:
                step.linger(0.2, 4)
            else:
                step.replace_primary(shard)
                step.linger(0, 1)


def _restart(step: Step, role: str) -> None:
    options = step.cluster.options
    with checked_migration(step) as (migration, timer):
        timer.run_to_random_moment()
        shard = migration.shard(role)
        node = shard.primary
        # Otherwise a killed primary may return with older data, which its replicas then copy.
        may_kill = options.voters or options.persistence in ("none", "aof-always")
        if may_kill and step.rng.random() < 0.7:
            with outage(step, "kill", node):
                timer.release()
            return
        step.note(f"restart {node}")
        with peer_held(step, migration, timer, shard):
            node.stop()
            node.start()


def _fail_over(step: Step, role: str) -> None:
    with checked_migration(step) as (migration, timer):
        def request(shard: Shard, replica: Node) -> None:
            if migration.name:  # the request is being repeated
                step.cluster.request_failover(shard, replica)
                return
            timer.run_to_random_moment()
            with peer_held(step, migration, timer, shard):
                step.cluster.request_failover(shard, replica)
        step.cluster.switch_over(migration.shard(role), step.rng.choice(migration.shard(role).replicas), request)


def _kill_unreplicated(step: Step, role: str) -> None:
    with checked_migration(step) as (migration, timer):
        timer.run_to_random_moment()
        shard = migration.shard(role)
        victim = shard.primary
        step.note(f"partition {victim} from its replicas")
        step.cluster.network.partition([victim.name], [node.name for node in shard.replicas])
        timer.release()
        step.linger(0.1, 1.5)
        with outage(step, "kill", victim):
            step.replace_primary(shard)
            step.cluster.network.heal()  # only now, because the kernel still retransmits what the dead process wrote


def _register_for(role: str) -> None:
    def register(name: str, summary: str, run: Function, lossless: bool = False, needs_voters: bool = False) -> None:
        run.__name__, run.__doc__ = f"{name}_migration_{role}", summary.format(f"the {role} of a migration")
        migration_action(lossless=lossless, when=lambda options: options.voters or not needs_voters)(run)
    register("cancel", "Send a cancel command to {}.", lambda step: _cancel(step, role), lossless=True)
    register("kill", "Kill {}, and restart it after it was replaced.", lambda step: _fail(step, role, "kill"))
    register("pause", "Stop {} with SIGSTOP, briefly or until it was replaced.", lambda step: _fail(step, role, "pause"))
    register("partition", "Separate {} from all nodes, briefly or until it was replaced.", lambda step: _fail(step, role, "partition"))
    register("restart", "Kill or shut down {}, and start it at once.", lambda step: _restart(step, role))
    register("failover", "Send CLUSTER FAILOVER to a replica of {}.", lambda step: _fail_over(step, role), lossless=True)
    register("kill_unreplicated", "Separate {} from its replicas, and then kill it.", lambda step: _kill_unreplicated(step, role),
             needs_voters=True)


_register_for("source")
_register_for("target")
