# SPDX-License-Identifier: BSD-3-Clause
"""Operator actions for all topologies: planned failovers, restarts, and changes of members, addresses and volumes."""
import contextlib

from ..deployment import Shard
from ..node import CONFIG_FILE, Node
from ..violation import CommandFailed
from .faults import congest, slow_link
from .registry import Step, action


def move(step: Step, node: Node, address: str) -> None:
    """Gives a stopped node another address."""
    step.note(f"{node} moves from {node.address} to {address}")
    step.deployment.network.detach(node.name)
    step.deployment.network.attach(node.name, address)


def restart_empty(step: Step, shard: Shard, node: Node, new_address: bool) -> None:
    step.note(f"restart {node} with an empty volume")
    node.stop()
    node.volume.erase()
    if new_address:
        move(step, node, step.deployment.network.new_address())
    step.deployment.join(node, shard)


@action(lossless=True)
def planned_failover(step: Step) -> None:
    """Fail over on request, up to three times."""
    shard = step.any_shard()
    for _ in range(step.rng.randint(1, 3)):
        step.switch_over(shard)
        step.workload.await_progress()


@action(lossless=True)
def failover_over_slow_link(step: Step) -> None:
    """Fail over on request to a replica that lags behind a slow link."""
    shard, replica = step.any_replica()
    with slow_link(step, replica, 500):
        congest(step, shard, 200)
        step.switch_over(shard, replica)


@action(lossless=True)
def rolling_restart(step: Step) -> None:
    """Restart each member of a shard."""
    def restart(node: Node) -> None:
        step.note(f"restart {node}")
        node.stop()
        node.start()
    step.roll(step.any_shard(), restart)


@action(lossless=True)
def rolling_new_addresses(step: Step) -> None:
    """Restart each member of a shard on a new address."""
    shard = step.any_shard()

    def restart(node: Node) -> None:
        node.stop()
        move(step, node, step.deployment.network.new_address())
        step.deployment.configure(node, shard)
        node.start()
    step.roll(shard, restart)


@action(lossless=True)
def rolling_empty_volumes(step: Step) -> None:
    """Restart each member of a shard with an empty volume, on its old address or a new one."""
    shard, new_addresses = step.any_shard(), step.rng.random() < 0.5
    step.roll(shard, lambda node: restart_empty(step, shard, node, new_addresses))


@action(lossless=True)
def swap_addresses(step: Step) -> None:
    """Restart two replicas, each on the address of the other."""
    deployment = step.deployment
    # In a cluster they belong to different shards.
    shards = step.rng.sample(deployment.shards, 2) if deployment.options.cluster else deployment.shards * 2
    nodes = [shards[0].replicas[0], shards[1].replicas[-1]]
    step.note(f"{nodes[0]} and {nodes[1]} swap addresses")
    if deployment.options.voters and not deployment.options.cluster:
        step.lossless = False  # the primary loses its majority meanwhile
    for node in nodes:
        node.stop()
    addresses = [deployment.network.detach(node.name) for node in nodes]
    for node, address in zip(nodes, reversed(addresses)):
        deployment.network.attach(node.name, address)
    for node, shard in zip(nodes, shards):
        deployment.configure(node, shard)
        node.start()
    step.crash_point(shards[0], nodes[0])


@action(lossless=True)
def replace_replica(step: Step) -> None:
    """Add a new replica, and then remove an old one."""
    deployment = step.deployment
    shard, old = step.any_replica()
    new = deployment.new_node()
    step.note(f"add {new}")
    deployment.join(new, shard)
    step.crash_point(shard, new)
    deployment.settle()
    if old is shard.primary:
        old = new
    step.note(f"remove {old}")
    deployment.remove(old, shard)
    deployment.discard(old)
    step.crash_point(shard, shard.replicas[-1])


@action(lossless=True)
def reuse_address(step: Step) -> None:
    """Kill a replica for good, and give its address to a new node that replaces it."""
    deployment = step.deployment
    shard, old = step.any_replica()
    old.kill()
    shard.members.remove(old)
    new = deployment.new_node(deployment.discard(old))
    step.note(f"{new} replaces {old} at {new.address}")
    if deployment.options.cluster:
        step.cluster.forget(old)
    deployment.join(new, shard)
    step.crash_point(shard, new)


@action(lossless=True, when=lambda options: options.persistent)
def stale_volume(step: Step) -> None:
    """Restore a replica from a backup that was taken before a failover."""
    deployment = step.deployment
    shard, node = step.any_replica()
    step.note(f"back up {node}")
    node.stop()
    backup = node.volume.back_up()
    node.start()
    deployment.settle()
    step.switch_over(shard)
    step.workload.await_progress()
    if node is shard.primary:
        step.switch_over(shard)
    step.note(f"restore {node}")
    node.stop()
    node.volume.restore(backup)
    for file in node.volume.path.glob("*.voter"):  # as the manual requires for a restored directory
        file.unlink()
    deployment.configure(node, shard)
    node.start()
    step.crash_point(shard, node)


@action(lossless=False, when=lambda options: options.topology != "voters")
def primary_returns_empty(step: Step) -> None:
    """Kill a primary. After it was replaced, it returns as a primary without data, and may take a write."""
    deployment, shard = step.deployment, step.any_shard()
    node = shard.primary
    step.note(f"kill {node} and erase its data")
    node.kill()
    node.volume.erase(keep=(CONFIG_FILE, "nodes.conf"))
    step.replace_primary(shard)
    node.write_config(deployment.template(node))
    deployment.isolate(node)
    node.start()
    with contextlib.suppress(CommandFailed):
        node.call("SET", deployment.probe_key(shard), "stray")
    deployment.network.heal()


@action(lossless=False, when=lambda options: not options.voters, keel_only=True)
def primary_restarts_empty(step: Step) -> None:
    """Restart a primary without its data before any node notices the failure."""
    node = step.any_shard().primary
    step.note(f"restart {node} without its data")
    node.kill()
    node.volume.erase(keep=(CONFIG_FILE, "nodes.conf"))
    node.start()
