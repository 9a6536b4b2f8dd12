# SPDX-License-Identifier: BSD-3-Clause
"""Faults that leave a server partly working, and restarts that no failure detector notices."""
import contextlib

from .. import config
from ..ledger import Promise
from ..options import Options
from ..time_limits import Failure
from .faults import congest, cut_power, full_disk, outage
from .registry import Step, action

MAX_CLIENTS = 100  # more than the workload and the other nodes need


@action(lossless=False, when=lambda options: options.persistent, keel_only=True, weight=2)
def full_primary_disk(step: Step) -> None:
    """Fill the disk of a primary. A voter with an AOF must hand over."""
    options, shard = step.deployment.options, step.any_shard()
    with full_disk(step, shard.primary):
        congest(step, shard, 8)  # more than the last page of the AOF can take
        if options.voters and options.has_aof:
            step.await_successor(shard, Failure.FULL_DISK)
        step.linger(3, 6)
        if options.voters:
            step.deployment.await_writes(shard, Failure.FULL_DISK)


@action(lossless=False, when=lambda options: options.has_aof, keel_only=True, weight=2)
def hung_primary_disk(step: Step) -> None:
    """Block every fsync of a primary. A voter must hand over."""
    shard = step.any_shard()
    step.note(f"fsync hangs on {shard.primary}")
    with shard.primary.hung_disk():
        if step.deployment.options.voters:
            step.await_successor(shard, Failure.HUNG_DISK)
        else:
            step.linger(3, 7)
    step.note("end of the hung disk")


@action(lossless=False, keel_only=True)
def kill_primary_at_maxclients(step: Step) -> None:
    """Kill a primary while idle clients hold all connections of its replicas."""
    shard = step.any_shard()
    replicas = shard.replicas
    usual = shard.primary.call("CONFIG", "GET", "maxclients")[1]
    with contextlib.ExitStack() as clients:
        for node in replicas:
            step.note(f"{node} is at maxclients")
            clients.enter_context(node.idle_clients(2 * MAX_CLIENTS))
            node.call("CONFIG", "SET", "maxclients", MAX_CLIENTS)
        with outage(step, "kill", shard.primary):
            step.replace_primary(shard)
    for node in replicas:
        node.reconfigure("maxclients", usual)


@action(lossless=False, when=lambda options: options.voters or options.persistent, weight=2)
def restart_primary(step: Step) -> None:
    """Kill or shut down a primary, and start it at once."""
    options, shard = step.deployment.options, step.any_shard()
    node = shard.primary
    if options.survives_restart and step.rng.random() < 0.7:
        step.note(f"kill and start {node}")
        node.kill()
    else:
        step.note(f"restart {node}")
        node.stop()
    node.start()
    step.deployment.await_writes(shard, Failure.RESTART)


def _may_lose_power(options: Options) -> bool:
    return options.persistent and "QUORUM" not in options.levels


@action(lossless=False, when=_may_lose_power, keel_only=True, weight=2)
def power_loss(step: Step) -> None:
    """Kill all nodes at once, and drop the unsynced ends of their AOFs. With voters, one primary may stay down."""
    deployment, options = step.deployment, step.deployment.options
    if not options.levels:
        deployment.persist()
        step.max_promise = Promise.CHECKED
        step.workload.await_progress()
    absent = [step.any_shard().primary] if options.voters and not options.single and step.rng.random() < 0.5 else []
    cut_power(step, deployment.nodes)
    for node in step.rng.sample(deployment.nodes, len(deployment.nodes)):
        if node not in absent:
            node.start()
    step.note("all nodes have started" + "".join(f" except {node}" for node in absent))
    for shard in deployment.shards:
        deployment.await_writes(shard, Failure.POWER_LOSS, *absent)
    for node in absent:
        node.start()


@action(lossless=False)
def drop_packets_one_way(step: Step) -> None:
    """Drop the packets from a primary to all nodes, or those to it, until it was replaced."""
    deployment, shard = step.deployment, step.any_shard()
    sides = [[shard.primary.name], [node.name for node in deployment.nodes if node is not shard.primary]]
    senders, receivers = step.rng.sample(sides, 2)
    step.note(f"drop the packets from {' '.join(senders)} to {' '.join(receivers)}")
    deployment.network.drop_packets(senders, receivers)
    step.replace_primary(shard)
    deployment.network.heal()


@action(lossless=False, when=lambda options: options.voters, weight=2)
def block_connections_to_primary(step: Step) -> None:
    """Block the connections from the voters to their primary, which can still connect to them."""
    network, shard = step.deployment.network, step.any_shard()
    step.note(f"the voters cannot connect to {shard.primary}")
    network.drop_packets([node.name for node in shard.replicas], [shard.primary.name], config.PORT)
    step.await_successor(shard, Failure.CUT_FROM_VOTERS)
    network.heal()


@action(lossless=False, when=lambda options: options.voters)
def block_connections_from_primary(step: Step) -> None:
    """Block the connections from a primary to its voters, which can still connect to it."""
    network, shard = step.deployment.network, step.any_shard()
    step.note(f"{shard.primary} cannot connect to its voters")
    network.drop_packets([shard.primary.name], [node.name for node in shard.replicas], config.PORT)
    step.linger(3, 8)
    step.deployment.await_writes(shard, Failure.NONE)
    network.heal()


@action(lossless=False, when=lambda options: options.voters and (options.cluster or options.sentinels))
def partition_primary_from_voters(step: Step) -> None:
    """Separate a primary from its voters, but not from the Sentinels or the other shards."""
    network, shard = step.deployment.network, step.any_shard()
    step.note(f"partition {shard.primary} from its voters")
    network.partition([shard.primary.name], [node.name for node in shard.replicas])
    step.await_successor(shard, Failure.CUT_FROM_VOTERS)
    network.heal()
