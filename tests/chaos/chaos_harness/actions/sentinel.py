# SPDX-License-Identifier: BSD-3-Clause
"""Actions for groups with Sentinels."""
from .. import config
from ..deployment import Shard
from ..options import Options
from ..time_limits import Failure, detection_seconds
from ..violation import Check, Violation, require
from .faults import FAULTS, outage
from .registry import Step, action


def with_sentinels(options: Options) -> bool:
    return options.sentinels


def without_voters(options: Options) -> bool:
    return options.sentinels and not options.voters


@action(lossless=True, when=with_sentinels)
def rewrite_sentinel_conf(step: Step) -> None:
    """Restart each Sentinel with a sentinel.conf from the template, without its id and epochs."""
    group = step.sentinel_group
    for sentinel in group.sentinels:
        step.note(f"restart {sentinel} with a new sentinel.conf")
        sentinel.stop()
        group.configure_sentinel(sentinel, group.shards[0].primary)
        sentinel.start()
        step.crash_point(group.shards[0])
        group.settle()


@action(lossless=True, when=with_sentinels)
def reset_sentinels(step: Step) -> None:
    """Send SENTINEL RESET to each Sentinel."""
    for sentinel in step.deployment.sentinels:
        sentinel.call("SENTINEL", "RESET", config.GROUP)
        step.crash_point(step.deployment.shards[0])
        step.deployment.settle()


@action(lossless=False, when=with_sentinels)
def fail_sentinel_and_primary(step: Step) -> None:
    """Kill, pause or partition a primary together with one Sentinel."""
    shard = step.any_shard()
    with outage(step, step.rng.choice(FAULTS), shard.primary, step.rng.choice(step.deployment.sentinels)):
        step.replace_primary(shard)


@action(lossless=False, when=with_sentinels)
def pre_stop_hook(step: Step) -> None:
    """Pause writes on the primary, send SENTINEL FAILOVER, and restart the old primary."""
    group, shard = step.sentinel_group, step.any_shard()
    old = shard.primary
    step.note(f"CLIENT PAUSE WRITE on {old}")
    old.call("CLIENT", "PAUSE", 600_000, "WRITE")
    step.linger(3, 3.5)
    group.request_failover(shard, shard.replicas[0])
    shard.primary = group.await_writes(shard, Failure.SILENCE, old)
    old.kill()
    old.start()


@action(lossless=False, when=without_voters)
def replace_primary_at_maxmemory(step: Step) -> None:
    """Partition a primary that is at its maxmemory. It must become a replica when it returns."""
    shard = step.any_shard()
    old = shard.primary
    old.call("CONFIG", "SET", "maxmemory", 1)
    with outage(step, "partition", old):
        step.replace_primary(shard)
    require(Check.PRIMARY, lambda: f"{old} and {shard.primary} are both primaries" if old.is_primary() else None)
    old.reconfigure("maxmemory", 0)


@action(lossless=True, when=without_voters)
def repoint_replica(step: Step) -> None:
    """Make a replica a primary, or a replica of its sibling, by hand. Sentinel must undo that."""
    node, sibling = step.rng.sample(step.any_shard().replicas, 2)
    target = step.rng.choice([("NO", "ONE"), (sibling.endpoint, str(config.PORT))])
    step.note(f"REPLICAOF {' '.join(target)} on {node}")
    node.call("REPLICAOF", *target)
    step.crash_point(step.deployment.shards[0], node)


@action(lossless=False, when=without_voters)
def detach_priority_zero_replica(step: Step) -> None:
    """Send REPLICAOF NO ONE to a replica with priority 0, and kill the primary. The other replica must be promoted."""
    group = step.sentinel_group
    shard, node = step.any_replica()
    node.call("CONFIG", "SET", "replica-priority", 0)

    def unaware() -> str | None:
        for sentinel in group.sentinels:
            replicas = group.members_known_to(sentinel, "REPLICAS")
            if not any(node.is_at(entry["ip"]) and entry["slave-priority"] == "0" for entry in replicas):
                return f"{sentinel} does not know the priority of {node}"
        return None
    require(Check.COMMAND, unaware)
    step.note(f"REPLICAOF NO ONE on {node}, which has priority 0")
    node.call("REPLICAOF", "NO", "ONE")
    step.workload.await_progress()
    old = shard.primary
    with outage(step, "kill", old):
        require(Check.PRIMARY, lambda: f"Sentinel still reports {old}" if old.is_at(group.reported_primary()) else None)
        if node.is_at(group.reported_primary()):
            raise Violation(Check.PRIMARY, f"Sentinel promoted {node}, which has priority 0")
    node.reconfigure("replica-priority", 100)


@action(lossless=False, when=lambda options: without_voters(options) and options.persistent, keel_only=True)
def empty_replica_returns_first(step: Step) -> None:
    """Stop all servers. One replica returns first, with an empty volume."""
    shard, first = step.any_replica()
    step.note(f"stop all servers; {first} returns first, empty")
    for node in shard.replicas + [shard.primary]:
        node.stop()
    first.volume.erase()
    step.deployment.join(first, shard)
    timeout = detection_seconds(step.deployment.options)
    step.linger(timeout + 4, timeout + 6)
    for node in [shard.primary] + shard.replicas:
        if node is not first:
            node.start()


@action(lossless=True, when=lambda options: without_voters(options) and not options.names, keel_only=True)
def foreign_replica_at_address(step: Step) -> None:
    """Give the address of a dead replica to a replica of another group that has the same name and a higher epoch."""
    group = step.sentinel_group
    shard, node = step.any_replica()
    node.kill()
    address = group.discard(node)
    step.note(f"a replica of another group gets the address of {node}")
    primary, replica, sentinel = group.new_node(), group.new_node(address), group.new_node(sentinel=True)
    primary.write_config(group.template(primary))
    primary.start()
    primary.call("SET", "foreign", 1)
    group.configure(replica, Shard([primary], primary))
    replica.start()
    require(Check.COMMAND, lambda: None if replica.call("EXISTS", "foreign") else f"{replica} has no data")
    sentinel.write_config(config.sentinel_config(group.options, sentinel.host_name, primary.endpoint)
                          + [f"sentinel config-epoch {config.GROUP} 100", "sentinel current-epoch 100"])
    sentinel.start()
    step.linger(7, 9)
    for foreign in sentinel, replica, primary:
        foreign.kill()
        group.discard(foreign)
    group.network.attach(node.name, address)
    group.nodes.append(node)
    node.start()
