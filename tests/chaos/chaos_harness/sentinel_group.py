# SPDX-License-Identifier: BSD-3-Clause
"""One primary with two replicas, monitored by three Sentinels."""
from . import config
from .deployment import Shard
from .node import Node
from .voter_group import ReplicationGroup


def _fields(reply: list[str]) -> dict[str, str]:
    return dict(zip(reply[::2], reply[1::2]))


def _is_up(entry: dict[str, str]) -> bool:
    return not {"s_down", "disconnected"} & set(entry["flags"].split(","))


class SentinelGroup(ReplicationGroup):
    def create(self) -> None:
        super().create()  # first, so that the Sentinels find the replicas in their first INFO
        for _ in range(3):
            sentinel = self.new_node(sentinel=True)
            self.configure_sentinel(sentinel, self.shards[0].primary)
            sentinel.start()
            self.sentinels.append(sentinel)
        self.settle()

    def configure_sentinel(self, sentinel: Node, primary: Node) -> None:
        sentinel.write_config(config.sentinel_config(self.options, sentinel.host_name, primary.endpoint))

    def request_failover(self, shard: Shard, target: Node) -> None:
        sentinel = self.sentinels[shard.members.index(target) % len(self.sentinels)]
        # NOGOODSLAVE is a valid answer until the Sentinel has a recent INFO of a replica.
        sentinel.insist("SENTINEL", "FAILOVER", config.GROUP)

    def failure_reports(self) -> int:
        return sum(sentinel.log.read_bytes().count(b"+odown") for sentinel in self.sentinels)

    def reported_primary(self) -> str:
        return str(self.sentinels[0].call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", config.GROUP)[0])

    def members_known_to(self, sentinel: Node, kind: str) -> list[dict[str, str]]:
        return [_fields(entry) for entry in sentinel.call("SENTINEL", kind, config.GROUP)]

    def topology_problem(self) -> str | None:
        return next(filter(None, map(self._sentinel_problem, self.sentinels)), None)

    def _sentinel_problem(self, sentinel: Node) -> str | None:
        shard = self.shards[0]
        primary = _fields(sentinel.call("SENTINEL", "MASTER", config.GROUP))
        if not shard.primary.is_at(primary["ip"]) or primary["flags"] != "master":
            return f"{shard.primary} is primary, but {sentinel} reports {primary['ip']} with flags {primary['flags']}"
        for kind, nodes in ("REPLICAS", shard.replicas), ("SENTINELS", [node for node in self.sentinels if node is not sentinel]):
            reachable = [entry["ip"] for entry in self.members_known_to(sentinel, kind) if _is_up(entry)]
            for node in nodes:
                if not any(map(node.is_at, reachable)):
                    return f"{sentinel} does not list {node} as reachable in SENTINEL {kind}"
        return None
