# SPDX-License-Identifier: BSD-3-Clause
"""Shards of nodes, and the operations that all topologies have. Subclasses know the commands of one topology."""
import abc
import dataclasses
import random
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from . import config
from .network import Network
from .node import Node, NodeSettings
from .options import Options
from .time_limits import Failure, repair_seconds, write_limit
from .violation import Check, CommandFailed, Violation, poll, require, require_within

FAILOVER_ATTEMPTS = 3
REPLICATION_TIMEOUT_MS = 10000


def is_keel(binary: Path) -> bool:
    return "keel" in subprocess.run([binary, "--version"], capture_output=True, text=True, check=True).stdout.lower()


@dataclasses.dataclass(eq=False)
class Shard:
    members: list[Node]
    primary: Node  # as last observed

    @property
    def replicas(self) -> list[Node]:
        return [node for node in self.members if node is not self.primary]


class Deployment(abc.ABC):
    def __init__(self, options: Options, binary: Path, logs: Path, note: Callable[[str], None], settings: list[NodeSettings]) -> None:
        self.options = options
        self.binary = binary
        self.keel = is_keel(binary)
        self.note = note
        self.network = Network(options.ipv6)
        self.nodes: list[Node] = []  # all that have a host, including Sentinels
        self.shards: list[Shard] = []
        self.sentinels: list[Node] = []
        self.unplanned_failovers = 0
        self.logs = logs
        self._settings = settings
        self._created = 0

    @abc.abstractmethod
    def create(self) -> None:
        """Starts and connects all nodes."""

    @abc.abstractmethod
    def shard_of(self, tag: str) -> Shard:
        """The shard that stores the keys with this hash tag."""

    @abc.abstractmethod
    def join(self, node: Node, shard: Shard) -> None:
        """Starts a node that has an empty volume, and makes it a replica in the shard."""

    @abc.abstractmethod
    def remove(self, node: Node, shard: Shard) -> None:
        """Takes a running replica out of the shard, and stops it."""

    @abc.abstractmethod
    def request_failover(self, shard: Shard, target: Node) -> None:
        """Sends the command for a planned failover. Sentinel chooses its own target."""

    def promote_by_hand(self, shard: Shard, rng: random.Random) -> bool:
        """Called when a primary has failed. Returns whether the operator has promoted a replica."""
        return False

    def configure(self, node: Node, shard: Shard) -> None:
        """Writes the configuration of a replica from the template, as an orchestrator does before it starts a container."""
        node.write_config(self.template(node) + [f"replicaof {shard.primary.endpoint} {config.PORT}"])

    def topology_problem(self) -> str | None:
        """What Sentinels or cluster nodes do not yet agree on."""
        return None

    def failure_reports(self) -> int:
        """A number that changes when the failure detector declares a node down."""
        return 0

    def probe_key(self, shard: Shard) -> str:
        return "probe"

    def template(self, node: Node) -> list[str]:
        return config.server_config(self.options, node.host_name)

    @property
    def servers(self) -> list[Node]:
        return [node for shard in self.shards for node in shard.members]

    @property
    def entry_points(self) -> list[Node]:
        """The nodes that the clients of the ledger are configured with."""
        return self.sentinels or self.servers

    def new_node(self, address: str | None = None, sentinel: bool = False) -> Node:
        self._created += 1
        node = Node(f"{'s' if sentinel else 'n'}{self._created}", self.binary, self.options, self.network, self.logs, sentinel,
                    self._settings)
        self.network.attach(node.name, address or self.network.new_address())
        self.nodes.append(node)
        return node

    def discard(self, node: Node) -> str:
        """Removes the host of a stopped node. Returns its address."""
        self.nodes.remove(node)
        return self.network.detach(node.name)

    def isolate(self, *nodes: Node) -> None:
        self.network.partition([node.name for node in nodes], [node.name for node in self.nodes if node not in nodes])

    def settle(self) -> None:
        """Waits until each shard has one writable primary with all replicas connected, and all nodes agree on it."""
        expected = [shard.primary for shard in self.shards]

        def problem() -> str | None:
            self.check_alive()
            return next(filter(None, map(self.shard_problem, self.shards)), None) or self.topology_problem() or \
                next(filter(None, (self.write_problem(shard, shard.primary) for shard in self.shards)), None)
        require(Check.PRIMARY, problem)
        for shard, primary in zip(self.shards, expected):
            if shard.primary is not primary:
                self.note(f"{shard.primary} has replaced {primary}")
                self.unplanned_failovers += 1

    def switch_over(self, shard: Shard, target: Node, request: Callable[[Shard, Node], None] | None = None) -> None:
        """A planned failover. The request is repeated, because it may time out on a loaded machine."""
        old, reports = shard.primary, self.failure_reports()
        for _ in range(FAILOVER_ATTEMPTS):
            self.note(f"planned failover from {old}")
            (request or self.request_failover)(shard, target)
            problem = poll(lambda: self._replacement_problem(shard, old), 15)
            if problem is None:
                break
        else:
            raise Violation(Check.COMMAND, f"after {FAILOVER_ATTEMPTS} requests for a failover, {problem}")
        self.settle()
        self.unplanned_failovers += self.failure_reports() != reports

    def await_writes(self, shard: Shard, failure: Failure, *faulty: Node) -> Node:
        """Returns the member, other than the faulty ones, that serves writes within the time limit for the failure."""
        # After a split vote, Redis and Valkey wait for several timeouts.
        limit = write_limit(self.options, failure) + (0 if self.keel else 2 * repair_seconds(self.options))
        began = time.monotonic()
        problems: dict[Node, str | None] = {}

        def problem() -> str | None:
            self.check_alive()
            problems.update({node: self._availability_problem(shard, node) for node in shard.members if node not in faulty})
            return f"with {failure.value}, {'; '.join(map(str, problems.values()))}" if all(problems.values()) else None
        require_within(Check.AVAILABILITY, limit, problem)
        primary = next(node for node, found in problems.items() if not found)
        self.note(f"with {failure.value}, {primary} serves writes after {time.monotonic() - began:.1f} of {limit:.0f} s")
        return primary

    def await_replication(self) -> bool:
        """Whether the primaries are unchanged, and all replicas acknowledge the writes made so far."""
        try:
            return all(shard.primary.pipeline([("SET", self.probe_key(shard), 1), ("WAIT", len(shard.replicas), REPLICATION_TIMEOUT_MS)])[1]
                       >= len(shard.replicas) for shard in self.shards)
        except CommandFailed:
            return False

    def persist(self) -> None:
        """Returns when the files of every server have the writes that it has received so far."""
        def unsynced(shard: Shard) -> str | None:
            problem = self.shard_problem(shard)
            counts = [1, len(shard.replicas)]
            synced = shard.primary.pipeline([("SET", self.probe_key(shard), 1), ("WAITAOF", *counts, REPLICATION_TIMEOUT_MS)])[1]
            return problem or (None if synced == counts else f"WAITAOF on {shard.primary} returns {synced}")
        if self.options.has_aof:
            for shard in self.shards:
                require(Check.REPLICAS, lambda: unsynced(shard))
        elif self.options.persistent:
            for node in self.servers:
                node.insist("SAVE")

    def write_problem(self, shard: Shard, node: Node) -> str | None:
        reply = node.call("SET", self.probe_key(shard), 1)
        return None if reply == "OK" else f"{node} answers SET with {reply}"

    def check_alive(self) -> None:
        for node in self.nodes:
            node.check_alive(Check.PROCESS)

    def _availability_problem(self, shard: Shard, node: Node) -> str | None:
        """With voters, a majority must acknowledge the write."""
        key = self.probe_key(shard)
        try:
            info = node.info("replication")
            if info["role"] != "master":
                return f"{node} is a replica" + (f" ({info['consistency_state']})" if self.options.voters else "")
            if self.options.levels:
                node.call("CONSISTENCY", self.options.levels[-1], "SET", key, 1)
            elif not self.options.voters or not shard.replicas:
                return self.write_problem(shard, node)
            elif node.pipeline([("SET", key, 1), ("WAIT", 1, 1000)])[1] < 1:
                return f"no voter acknowledges the writes of {node}"
        except CommandFailed as error:
            return str(error)
        return None

    def _replacement_problem(self, shard: Shard, old: Node) -> str | None:
        self.check_alive()
        for node in shard.members:
            if node is not old and node.is_primary() and self.write_problem(shard, node) is None:
                self.note(f"{node} is primary")
                shard.primary = node
                return None
        return f"no replica has replaced {old}"

    def shard_problem(self, shard: Shard) -> str | None:
        infos = {node: node.info("replication") for node in shard.members}
        primaries = [node for node, info in infos.items() if info["role"] == "master"]
        if len(primaries) != 1:
            return f"the shard of {' '.join(map(str, shard.members))} has {len(primaries)} primaries {' '.join(map(str, primaries))}"
        shard.primary = primaries[0]
        for node in shard.replicas:
            info = infos[node]
            if info["master_link_status"] != "up" or not shard.primary.is_at(info["master_host"]):
                return (f"{node} does not replicate from {shard.primary}: its link to {info['master_host']} is "
                        f"{info['master_link_status']} {info.get('master_link_error', '')}")
        return _voter_problem(shard, infos) if self.options.voters else None


def _voter_problem(shard: Shard, infos: dict[Node, dict[str, str]]) -> str | None:
    for node in shard.members if len(shard.members) == 3 else [shard.primary]:
        if infos[node]["consistency_state"] != "ready":
            return f"{node} has consistency_state:{infos[node]['consistency_state']}"
    absent = [value for name, value in infos[shard.primary].items() if name.startswith("consistency_voter") and "state=away" in value]
    return f"{shard.primary} lists an absent voter: {absent[0]}" if absent else None
