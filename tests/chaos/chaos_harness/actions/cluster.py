# SPDX-License-Identifier: BSD-3-Clause
"""Actions on the nodes of a cluster."""
import threading

from ..deployment import Shard
from ..node import Node
from ..options import Options
from ..time_limits import Failure, detection_seconds
from ..workload import TAGS
from .faults import FAULTS, congest, outage, slow_link
from .registry import Step, action


def in_cluster(options: Options) -> bool:
    return options.cluster


@action(lossless=False, when=in_cluster, weight=1.5)
def fail_several_shards(step: Step) -> None:
    """Fail the largest minority of primaries, and a replica in each other shard, at once."""
    shards = step.rng.sample(step.cluster.shards, len(step.cluster.shards))
    minority = (len(shards) - 1) // 2
    victims = [shard.primary for shard in shards[:minority]] + [shard.replicas[0] for shard in shards[minority:]]
    with outage(step, step.rng.choice(FAULTS), *victims):
        for shard in shards[:minority]:
            step.replace_primary(shard)
        for shard in shards[minority:]:
            step.cluster.await_writes(shard, Failure.NONE, *victims)


@action(lossless=False, when=in_cluster)
def fail_all_primaries(step: Step) -> None:
    """Pause or partition all primaries at once, so that no election is possible until they return."""
    with outage(step, step.rng.choice(FAULTS[1:]), *(shard.primary for shard in step.cluster.shards)):
        timeout = detection_seconds(step.cluster.options)
        step.linger(timeout, timeout + 3)


@action(lossless=True, when=in_cluster)
def reset_replica(step: Step) -> None:
    """Send CLUSTER RESET HARD to a replica, restart it, and add it again."""
    shard, node = step.any_replica()
    step.note(f"reset {node}")
    node.call("CLUSTER", "RESET", "HARD")
    step.cluster.forget(node)
    step.linger(0, 2)
    node.stop()
    node.start()
    step.cluster.introduce(node, shard)
    step.crash_point(shard, node)


@action(lossless=True, when=in_cluster)
def exchange_replicas(step: Step) -> None:
    """Repoint two replicas, each to the primary of the other."""
    cluster = step.cluster
    first, second = step.rng.sample(cluster.shards, 2)
    for node, source, target in (first.replicas[0], first, second), (second.replicas[0], second, first):
        step.note(f"{node} replicates from {target.primary}")
        source.members.remove(node)
        cluster.replicate(node, target)
    step.crash_point(target, node)


@action(lossless=False, when=lambda options: options.topology == "cluster" and options.persistence == "aof-always", weight=4)
def restart_replica_of_dead_primary(step: Step) -> None:
    """Kill a primary and its replica. Only the replica returns, and must take over with the data of its AOF."""
    shard, replica = step.any_replica()
    replica.reconfigure("cluster-replica-validity-factor", 0)  # otherwise it must have synced since its start
    with outage(step, "kill", shard.primary):
        with outage(step, "kill", replica):
            step.linger(0, 1)
        step.replace_primary(shard)
    replica.reconfigure("cluster-replica-validity-factor", step.cluster.options.timing["cluster-replica-validity-factor"])


@action(lossless=True, when=in_cluster)
def failover_of_busy_primary(step: Step) -> None:
    """Send CLUSTER FAILOVER over a slow link, so that the primary reads it together with writes of clients."""
    cluster = step.cluster
    shard = cluster.shard_of(step.rng.choice(TAGS))
    step.workload.tags = [tag for tag in TAGS if cluster.shard_of(tag) is shard]

    def request(shard: Shard, target: Node) -> None:
        shard.primary.pause()
        large_write = threading.Thread(target=congest, args=(step, shard, 100))
        large_write.start()
        step.linger(0.2, 0.3)
        cluster.request_failover(shard, target)
        step.linger(0.1, 0.2)
        shard.primary.resume()
        large_write.join()
    replica = step.rng.choice(shard.replicas)
    with slow_link(step, replica, 200):
        cluster.switch_over(shard, replica, request)
