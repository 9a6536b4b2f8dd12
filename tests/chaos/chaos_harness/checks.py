# SPDX-License-Identifier: BSD-3-Clause
"""Checks of a settled deployment whose clients are paused."""
from .deployment import Deployment, Shard
from .ledger import Contents
from .node import Node
from .violation import Check, Violation, require
from .workload import TAGS, read_contents


def read_data(deployment: Deployment) -> dict[str, Contents]:
    data: dict[str, Contents] = {}

    def read() -> None:
        data.update({tag: read_contents(deployment.shard_of(tag).primary, tag) for tag in TAGS})
    require(Check.PRIMARY, read)
    return data


def check_replicas(deployment: Deployment) -> None:
    for shard in deployment.shards:
        require(Check.REPLICAS, lambda: _difference(shard))


def check_restart(deployment: Deployment) -> None:
    """Stops all nodes and starts them without a network, so that no node can take its data from another."""
    digests = {node: _digest(node) for node in deployment.servers}
    for node in deployment.sentinels:
        node.stop()
    for node in [node for shard in deployment.shards for node in shard.replicas] + [shard.primary for shard in deployment.shards]:
        node.stop()
    deployment.network.isolate_all()
    for node in deployment.servers:
        node.start()
        if deployment.options.persistent and _digest(node) != digests[node]:
            raise Violation(Check.RESTART, f"{node} has other data than before its shutdown")
    deployment.network.heal()
    for node in deployment.sentinels:
        node.start()
    deployment.settle()


def _digest(node: Node) -> str:
    return str(node.call("DEBUG", "DIGEST"))


def _difference(shard: Shard) -> str | None:
    expected = _digest(shard.primary)
    for node in shard.replicas:
        if _digest(node) != expected:
            offsets = [member.info("replication")["master_repl_offset"] for member in (node, shard.primary)]
            return f"{node} at offset {offsets[0]} differs from {shard.primary} at offset {offsets[1]}"
    return None
