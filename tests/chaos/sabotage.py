# SPDX-License-Identifier: BSD-3-Clause
"""Actions that break one guarantee each. test_harness.py loads them with `tools/chaos --load`."""
import os
import signal

from chaos_harness import checks, replies, time_limits, violation
from chaos_harness.actions.migration import checked_migration
from chaos_harness.actions.registry import action
from chaos_harness.actions.sites import remove_and_rejoin
from chaos_harness.cluster import slot_of
from chaos_harness.consistency.connection import encode
from chaos_harness.queries.dataset import INDEXES
from chaos_harness.queries.suite import FAULTLESS_ACTIONS
from chaos_harness.sites.clients import DELIVERY_KEY, STRING_COUNTER, TRANSFER_KEYS
from chaos_harness.sites.group import PREFIX
from chaos_harness.workload import TAGS


def expect_timeout():
    violation.PATIENCE = 3


def any_key(step, pattern):
    step.workload.await_progress(30)
    return step.any_shard().primary.call("KEYS", pattern)[0]


@action(lossless=True, weight=0)
def lose_write(step):
    """Delete a key that a client wrote."""
    step.any_shard().primary.call("DEL", any_key(step, "*:key:*"))


@action(lossless=True, weight=0)
def repeat_write(step):
    """Queue an element again that a transaction wrote."""
    primary, key = step.any_shard().primary, any_key(step, "*:debits")
    for _ in range(10):  # more often than a client can have sent it
        primary.call("RPUSH", key.replace("debits", "queue"), primary.call("LINDEX", key, 0))


@action(lossless=True, weight=0)
def second_primary(step):
    """Make a replica a primary on its own."""
    _, replica = step.any_replica()
    step.workload.pause()
    replica.call("CONFIG", "SET", "consistency-voters", 0)
    replica.call("REPLICAOF", "NO", "ONE")
    violation.require(violation.Check.COMMAND, lambda: None if replica.is_primary() else "still a replica")
    expect_timeout()


@action(lossless=True, weight=0)
def diverge_replica(step):
    """Write to a replica just before the comparison. Any earlier, its voters would not become ready."""
    _, replica = step.any_replica()
    replica.call("CONFIG", "SET", "replica-read-only", "no")
    check_replicas = checks.check_replicas
    checks.check_replicas = lambda deployment: (replica.call("SET", "stray", 1), expect_timeout(), check_replicas(deployment))


@action(lossless=True, weight=0)
def stop_persisting(step):
    """Turn the AOF of a replica off, so that it restarts with old data."""
    step.any_replica()[1].call("CONFIG", "SET", "appendonly", "no")


@action(lossless=True, weight=0)
def crash(step):
    """Kill a replica without the harness knowing."""
    os.kill(int(step.any_replica()[1].info("server")["process_id"]), signal.SIGKILL)


@action(lossless=True, weight=0)
def wrong_type(step):
    """Make the clients' commands fail."""
    for tag in TAGS:
        step.any_shard().primary.call("SET", f"{{{tag}}}:script", 1)
    step.workload.await_progress(1000)


@action(lossless=True, weight=0)
def stall_voters(step):
    """Pause both replicas, and expect writes."""
    shard = step.any_shard()
    for node in shard.replicas:
        node.pause()
    time_limits.ALLOWANCE = 1
    step.deployment.await_writes(shard, time_limits.Failure.NONE, *shard.replicas)


@action(lossless=True, weight=0)
def withhold_reply(step):
    """Send a request that never ends."""
    step.replies.repeat(step.any_shard().primary, [("BLPOP", "never", 0)])
    replies.ALLOWANCE = 3


@action(lossless=True, weight=0)
def lose_session_writes(step):
    """Delete the lists of the session clients (--consistency)."""
    step.any_shard().primary.call("DEL", *(f"{{{tag}}}:session" for tag in TAGS))
    step.workload.await_progress(1000)


def migrate_and_then(step, damage):
    """Calls damage(migration) between the end of a migration and its checks (--migrations)."""
    with checked_migration(step) as (migration, _):
        migration.start()
        migration.await_end()
        damage(migration)


@action(lossless=True, weight=0)
def lose_migrated_write(step):
    """Delete the migrated keys that clients wrote."""
    def damage(migration):
        step.workload.await_progress(30)
        target = migration.target.primary
        for key in target.call("KEYS", f"{{{migration.tags[0]}}}:key:*"):
            target.call("DEL", key)
    migrate_and_then(step, damage)


@action(lossless=True, weight=0)
def repeat_migrated_write(step):
    """Apply increments to a migrated counter that no client sent."""
    migrate_and_then(step, lambda migration: migration.target.primary.call("INCRBY", f"{{{migration.tags[0]}}}:counter", 100))


@action(lossless=True, weight=0)
def lose_migrated_ttl(step):
    """Remove the TTL of a migrated key."""
    migrate_and_then(step, lambda migration: migration.target.primary.call("PERSIST", f"{{{migration.tags[0]}}}:filler:2"))


@action(lossless=True, weight=0)
def leave_copy(step):
    """Put a key of a migrated slot on the source."""
    def damage(migration):
        source, slot = migration.source.primary, slot_of(migration.tags[0])
        source.call("CLUSTER", "SETSLOT", slot, "IMPORTING", step.cluster.ids[migration.target.primary])
        source.pipeline([("ASKING",), ("SET", f"{{{migration.tags[0]}}}:copy", 1)])
        source.call("CLUSTER", "SETSLOT", slot, "STABLE")
        verify = migration.verify
        migration.verify = lambda lossless: (expect_timeout(), verify(lossless))
    migrate_and_then(step, damage)


@action(lossless=True, weight=0)
def stall_migration(step):
    """Hold the snapshot of a migration."""
    with checked_migration(step) as (migration, timer):
        migration.source.primary.call("CONFIG", "SET", "slice-delay", 600_000_000)
        migration.start()
        timer.restore_speed = lambda: None
        step.cluster.settle = expect_timeout


def remove_namespaces(step, policy, *names):
    for node in step.deployment.servers:
        node.pipeline([("CONFIG", "SET", "maxmemory-policy", policy), *(("NAMESPACE", "REMOVE", name) for name in names)])


@action(lossless=True, weight=0)
def evict_without_namespaces(step):
    """Put the cache and the locks under volatile-lru."""
    remove_namespaces(step, "volatile-lru", "cache", "locks")
    step.workload.await_progress(150)


@action(lossless=True, weight=0)
def refuse_without_namespaces(step):
    """Put the cache under noeviction."""
    remove_namespaces(step, "noeviction", "cache")
    step.workload.await_progress(150)


@action(lossless=True, weight=0)
def lose_feed_entry(step):
    """Delete an entry that the consumer has not read."""
    primary = step.any_shard().primary
    with step.workload.paused():
        primary.call("SET", "order:unseen", 1)
        [entry_id] = [entry_id for entry_id, fields in primary.call("XRANGE", "changes", "-", "+") if "order:unseen" in fields]
        primary.call("XDEL", "changes", entry_id)
    step.workload.await_progress()
    violation.PATIENCE = 10


@action(lossless=True, weight=0)
def query_one_shard(step):
    """Let each node answer TS.MRANGE alone."""
    for node in step.cluster.servers:
        node.call("CONFIG", "SET", "cluster-fanout-queries", "no")
    step.workload.await_progress(50)


@action(lossless=True, weight=0)
def drop_index(step):
    """Drop an index that must exist."""
    INDEXES["lost"] = "SCHEMA rank NUMERIC"
    step.any_shard().primary.pipeline([("FT.CREATE", "lost", *INDEXES["lost"].split()), ("FT.DROPINDEX", "lost")])
    violation.PATIENCE = 10


@action(lossless=True, weight=0)
def refuse_queries(step):
    """Let the replicas refuse all clients, in a step that claims to have no fault."""
    FAULTLESS_ACTIONS.add("refuse_queries")
    replicas = [shard.replicas[0] for shard in step.cluster.shards]
    for node in replicas:
        node.pipeline([("CONFIG", "SET", "maxclients", 1), ("CLIENT", "KILL", "TYPE", "normal")])
    step.workload.await_progress(50)
    for node in replicas:
        node.call("CONFIG", "SET", "maxclients", 1000)


@action(lossless=True, weight=0)
def repeat_increments(step):
    """Apply the increments of a shared counter again."""
    node = step.any_shard().primary
    node.call("INCRBY", STRING_COUNTER + "0", node.call("GET", STRING_COUNTER + "0"))


@action(lossless=True, weight=0)
def split_transaction(step):
    """Send one write of a transfer alone."""
    step.any_shard().primary.call("INCR", TRANSFER_KEYS[0])


@action(lossless=True, weight=0)
def diverge_site(step):
    """Add a shared key to the AOF of a single server, so that no record has it."""
    node = step.deployment.shards[-1].primary
    node.stop()
    manifest = next(node.volume.path.glob("appendonlydir/*.manifest"))
    manifest.with_name("appendonly.aof.9999.incr.aof").write_text(encode(("SET", PREFIX + "stray", 1)))
    manifest.write_text(manifest.read_text() + "file appendonly.aof.9999.incr.aof seq 9999 type i\n")
    node.start()
    violation.PATIENCE = 20


@action(lossless=True, weight=0)
def stop_link(step):
    """Restart a server with a clock that is too little ahead to be checked, but enough to stop its links."""
    node = step.deployment.shards[-1].primary
    node.stop()
    step.site_group.clocks[node].set_offset(40)
    node.start()
    violation.PATIENCE = 10


@action(lossless=False, weight=0)
def omit_unsent_keys(step):
    """Remove a site, whose list of unsent keys is incomplete."""
    remove_and_rejoin(step, lambda key: not (key.startswith(DELIVERY_KEY) and key.endswith(tuple("02468"))))


@action(lossless=True, weight=0)
def keep_expired_key(step):
    """Disable the removal of expired keys at all sites."""
    for node in step.deployment.servers:
        node.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    step.any_shard().primary.call("SET", PREFIX + "expired", 1, "PX", 100)
    violation.PATIENCE = 10
