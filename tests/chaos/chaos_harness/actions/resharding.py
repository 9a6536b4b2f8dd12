# SPDX-License-Identifier: BSD-3-Clause
"""Slot migrations that are finished, abandoned or interrupted."""
import contextlib

from .. import config
from ..cluster import slot_of
from ..deployment import Shard
from ..violation import Check, CommandFailed, require
from ..workload import TAGS
from .cluster import in_cluster
from .faults import congest, outage, slow_link
from .registry import Step, action


class Migration:
    """Moves the slot of one hash tag with the commands that redis-cli sends."""

    def __init__(self, step: Step, tag: str, source: Shard, target: Shard) -> None:
        self._step = step
        self._cluster = step.cluster
        self.slot = slot_of(tag)
        self.source = source
        self.target = target

    def open(self) -> None:
        source, target = self.source.primary, self.target.primary
        self._step.note(f"slot {self.slot} migrates from {source} to {target}")
        target.insist("CLUSTER", "SETSLOT", self.slot, "IMPORTING", self._cluster.ids[source])
        source.insist("CLUSTER", "SETSLOT", self.slot, "MIGRATING", self._cluster.ids[target])

    def remaining_keys(self) -> list[str]:
        keys = sorted(self.source.primary.call("CLUSTER", "GETKEYSINSLOT", self.slot, 10000))
        self._step.rng.shuffle(keys)
        return keys

    def move(self, keys: list[str]) -> None:
        batch = max(4, len(keys) // 25)  # an atomic migration leaves hundreds of filler keys
        for start in range(0, len(keys), batch):
            self._cluster.migrate(self.source.primary, self.target.primary, keys[start:start + batch])
            self._step.linger(0, 0.2)

    def finish(self) -> None:
        while keys := self.remaining_keys():
            self.move(keys)
        for shard in self.target, self.source:
            shard.primary.call("CLUSTER", "SETSLOT", self.slot, "NODE", self._cluster.ids[self.target.primary])

    def run(self) -> None:
        self.open()
        self.finish()
        self._cluster.settle()


def busy_migration(step: Step) -> Migration:
    """Chooses a migration, and directs all writes to its slot."""
    tag = step.rng.choice(TAGS)
    source = step.cluster.shard_of(tag)
    step.workload.tags = [tag]
    step.workload.await_progress(20)
    return Migration(step, tag, source, step.rng.choice([shard for shard in step.cluster.shards if shard is not source]))


@action(lossless=True, when=in_cluster, weight=2)
def reshard(step: Step) -> None:
    """Move two slots, the second over a slow link."""
    busy_migration(step).run()
    migration = busy_migration(step)
    with slow_link(step, migration.target.primary, 250):
        migration.run()


@action(lossless=True, when=in_cluster, weight=2)
def abandon_reshard(step: Step) -> None:
    """Move a third of a slot, cancel the import, and repair the slot with redis-cli --cluster fix."""
    migration = busy_migration(step)
    migration.open()
    # If the target had more keys, redis-cli would make it the owner first, and Redis and Valkey would delete the source's keys.
    migration.move(migration.remaining_keys()[2::3])
    # The source keeps redirecting requests for the moved keys, so clients cannot create a second copy of them.
    step.note(f"SETSLOT STABLE on {migration.target.primary}")
    migration.target.primary.call("CLUSTER", "SETSLOT", migration.slot, "STABLE")
    step.linger(3, 4)
    with step.workload.paused():  # redis-cli assigns the slot before it has moved the keys
        step.cluster.cli("fix", f"{migration.source.primary.address}:{config.PORT}")
        step.cluster.settle()


@action(lossless=False, when=lambda options: options.topology == "cluster-voters", weight=2)
def kill_reshard_target(step: Step) -> None:
    """Kill the target of a migration before its replicas have the moved keys."""
    cluster = step.cluster
    migration = busy_migration(step)
    target = migration.target
    # After a MIGRATE that timed out, a key can exist on both sides. Writes would make the copies differ, as in Redis.
    with step.workload.paused():
        migration.open()
        cluster.network.partition([target.primary.name], [node.name for node in target.replicas])
        with contextlib.suppress(CommandFailed):
            cluster.migrate(migration.source.primary, target.primary, migration.remaining_keys(), timeout_ms=1000)
        with outage(step, "kill", target.primary):
            step.replace_primary(target)
            cluster.network.heal()  # only now, because the kernel still retransmits what the dead process wrote
        cluster.settle()
        migration.run()


@action(lossless=True, when=in_cluster)
def add_and_remove_shard(step: Step) -> None:
    """Add a shard and move a slot to it. Then move the slot back, and remove the shard's nodes."""
    cluster, tag = step.cluster, step.rng.choice(TAGS)
    old, new = cluster.shard_of(tag), cluster.new_shard()
    cluster.add_shard(new, f"{{{tag}}}:probe")
    step.workload.tags = [tag]
    Migration(step, tag, old, new).run()
    step.crash_point(new)
    cluster.settle()
    step.workload.await_progress(20)
    cluster.shards.remove(new)
    Migration(step, tag, new, old).run()
    step.crash_point(old)
    cluster.settle()
    for node in new.replicas + [new.primary]:
        step.note(f"remove {node}")
        cluster.remove(node, new)
        cluster.discard(node)


def _overtake_offset(step: Step, shard: Shard, other: Shard) -> None:
    own, others = (int(one.primary.info("replication")["master_repl_offset"]) for one in (shard, other))
    congest(step, shard, max(0, others - own) // 1000 + 500)


@action(lossless=False, when=in_cluster, keel_only=True, weight=2)
def drain_shard_and_kill_target(step: Step) -> None:
    """Drain a shard, whose nodes then replicate from the target. Kill the target before they have synced."""
    cluster, tag = step.cluster, step.rng.choice(TAGS)
    target, drained = cluster.shard_of(tag), cluster.new_shard()
    size = len(target.members)
    cluster.add_shard(drained, f"{{{tag}}}:probe")
    Migration(step, tag, target, drained).run()
    _overtake_offset(step, drained, target)  # so that an election by offset alone selects an empty node
    cluster.shards.remove(drained)
    Migration(step, tag, drained, target).run()
    require(Check.REPLICAS, lambda: None if cluster.await_replication() else "a replica lacks the moved keys")
    for setting, value in ("repl-diskless-sync-delay", 60), ("rdb-key-save-delay", 100_000):  # both end with the process
        target.primary.call("CONFIG", "SET", setting, value)
    step.note(f"{drained.primary} replicates from {target.primary}")
    cluster.replicate(drained.primary, target)
    for node in drained.replicas:
        require(Check.COMMAND, lambda: None if target.primary.is_at(node.info("replication").get("master_host", ""))
                else f"{node} does not replicate from {target.primary}")
        target.members.append(node)
    step.linger(0.5, 1.5)
    with outage(step, "kill", target.primary):
        step.replace_primary(target)
    cluster.settle()
    while len(target.members) > size:
        node = target.replicas[-1]
        step.note(f"remove {node}")
        cluster.remove(node, target)
        cluster.discard(node)
