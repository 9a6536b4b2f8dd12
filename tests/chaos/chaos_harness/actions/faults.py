# SPDX-License-Identifier: BSD-3-Clause
"""Kills, pauses, partitions, slow links and full disks. At most one member of a shard is affected at a time."""
import contextlib
from collections.abc import Iterator

from ..deployment import Shard
from ..node import Node
from ..time_limits import Failure, detection_seconds
from ..violation import CommandFailed
from .registry import Step, action

FAULTS = ("kill", "pause", "partition")


@contextlib.contextmanager
def outage(step: Step, fault: str, *nodes: Node) -> Iterator[None]:
    """After a failed check the fault stays, so that the saved state shows it."""
    step.note(f"{fault} {' '.join(map(str, nodes))}")
    for node in nodes:
        step.snapshots.count_fault(node)
    if fault == "partition":
        step.deployment.isolate(*nodes)
        yield
        step.deployment.network.heal()
    else:
        begin, end = {"kill": (Node.kill, Node.start), "pause": (Node.pause, Node.resume)}[fault]
        for node in nodes:
            begin(node)
        yield
        for node in nodes:
            end(node)
    step.note(f"end of the {fault}")


@contextlib.contextmanager
def slow_link(step: Step, node: Node, kilobytes_per_second: int) -> Iterator[None]:
    step.note(f"limit the link to {node} to {kilobytes_per_second} kB/s")
    step.deployment.network.limit_rate(node.name, kilobytes_per_second)
    yield
    step.deployment.network.restore_rate(node.name)


@contextlib.contextmanager
def full_disk(step: Step, node: Node) -> Iterator[None]:
    step.note(f"fill the disk of {node}")
    step.snapshots.count_fault(node)
    with node.volume.full():
        yield
    if not step.deployment.keel and node.has_exited():  # Redis and Valkey exit after some failed writes
        node.kill()
        node.start()


def cut_power(step: Step, nodes: list[Node]) -> None:
    for node in nodes:
        node.pause()  # so that no server outlives another
    for node in nodes:
        node.kill()
        step.note(f"kill {node}, and drop {node.volume.drop_unsynced_aof_bytes()} bytes of its AOF")


def congest(step: Step, shard: Shard, kilobytes: int) -> None:
    """Puts one large write into the replication stream. The request is small, so the primary reads it at once."""
    script = "redis.call('SET', KEYS[1], string.rep('x', ARGV[1] * 1000)) redis.call('SET', KEYS[1], 1)"
    with contextlib.suppress(CommandFailed):  # a failover may have begun
        shard.primary.call("EVAL", script, 1, step.deployment.probe_key(shard), kilobytes)


def _fail_primary(step: Step, fault: str) -> None:
    shard = step.any_shard()
    with outage(step, fault, shard.primary):
        step.replace_primary(shard)
        step.linger(0, 1)


@action(lossless=False, weight=0.3)
def kill_primary(step: Step) -> None:
    """Kill a primary, and restart it after it was replaced."""
    _fail_primary(step, "kill")


@action(lossless=False)
def pause_primary(step: Step) -> None:
    """Stop a primary with SIGSTOP until it was replaced."""
    _fail_primary(step, "pause")


@action(lossless=False)
def partition_primary(step: Step) -> None:
    """Separate a primary from all nodes, but not from clients, until it was replaced."""
    _fail_primary(step, "partition")


@action(lossless=False)
def brief_primary_outage(step: Step) -> None:
    """End the outage of a primary at about the time of the failover."""
    options = step.deployment.options
    timeout = detection_seconds(options) or 2
    with outage(step, step.rng.choice(FAULTS if options.survives_restart else FAULTS[1:]), step.any_shard().primary):
        step.linger(max(0.2, timeout - 2), timeout + 2)


@action(lossless=True)
def replica_outage(step: Step) -> None:
    """Kill, pause or partition a replica for a few seconds."""
    shard, replica = step.any_replica()
    with outage(step, step.rng.choice(FAULTS), replica):
        step.linger(0.5, 4)
        step.deployment.await_writes(shard, Failure.NONE, replica)


@action(lossless=False)
def kill_primary_of_slow_replica(step: Step) -> None:
    """Kill a primary while one of its replicas lags behind a slow link."""
    shard, replica = step.any_replica()
    with slow_link(step, replica, 200):
        congest(step, shard, 200)
        step.linger(0.2, 0.8)
        with outage(step, "kill", shard.primary):
            step.replace_primary(shard)


@action(lossless=True, when=lambda options: options.persistent)
def full_replica_disk(step: Step) -> None:
    """Fill the disk of a replica for a few seconds."""
    shard, replica = step.any_replica()
    with full_disk(step, replica):
        congest(step, shard, 8)  # more than the last page of the AOF can take
        step.linger(2, 6)
        step.deployment.await_writes(shard, Failure.NONE, replica)
