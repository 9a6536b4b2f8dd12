# SPDX-License-Identifier: BSD-3-Clause
"""A cluster. A shard has one replica, or two if they are voters."""
import binascii
import dataclasses
import itertools
import subprocess

from . import config
from .deployment import Deployment, Shard
from .node import Argument, Node, Server, parse_fields
from .violation import PATIENCE, Check, CommandFailed, require

SLOTS = 16384


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


@dataclasses.dataclass
class Entry:
    """A line of CLUSTER NODES."""
    address: str
    flags: set[str]
    primary_id: str
    epoch: int
    connected: bool
    slots: list[range]


def view_of(node: Server) -> dict[str, Entry]:
    view = {}
    for line in node.call("CLUSTER", "NODES").splitlines():
        node_id, address, flags, primary_id, _, _, epoch, link, *slots = line.split()
        bounds = [part.split("-") for part in slots if not part.startswith("[")]
        view[node_id] = Entry(address.partition("@")[0].rpartition(":")[0], set(flags.split(",")), primary_id, int(epoch),
                              link == "connected", [range(int(pair[0]), int(pair[-1]) + 1) for pair in bounds])
    return view


def key_in(slots: range, prefix: str) -> str:
    return next(key for key in (f"{prefix}{number}" for number in itertools.count()) if slot_of(key) in slots)


class Cluster(Deployment):
    def create(self) -> None:
        self.ids: dict[Node, str] = {}
        self._probe_keys: dict[Shard, str] = {}
        count = self.options.shards
        for number in range(count):
            primary = self.new_node()
            self._start_empty(primary)
            slots = range(number * SLOTS // count, (number + 1) * SLOTS // count)
            primary.call("CLUSTER", "ADDSLOTSRANGE", slots[0], slots[-1])
            primary.call("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
            self.add_shard(Shard([primary], primary), key_in(slots, "probe"))
        replicas = [(self.new_node(), shard) for shard in self.shards for _ in range(2 if self.options.voters else 1)]
        for node, _ in replicas:
            self._start_empty(node)
        for node, other in itertools.combinations(self.nodes, 2):
            node.call("CLUSTER", "MEET", other.address, config.PORT)
        for node, shard in replicas:
            self.replicate(node, shard)
        self.settle()

    def add_shard(self, shard: Shard, probe_key: str) -> None:
        """From now on the shard must accept writes to this key."""
        self.shards.append(shard)
        self._probe_keys[shard] = probe_key

    def new_shard(self) -> Shard:
        """Adds a primary without slots, and its replicas, to the running cluster."""
        primary = self.new_node()
        self._start_empty(primary)
        primary.call("CLUSTER", "MEET", self.shards[0].primary.address, config.PORT)
        shard = Shard([primary], primary)
        for _ in self.shards[0].replicas:
            self.join(self.new_node(), shard)
        self.shards.append(shard)
        require(Check.PRIMARY, lambda: self.shard_problem(shard) or self.topology_problem())
        self.shards.remove(shard)
        return shard

    def configure(self, node: Node, shard: Shard) -> None:
        node.write_config(self.template(node))

    def shard_of(self, tag: str) -> Shard:
        view = view_of(self.shards[0].primary)
        return next(shard for shard in self.shards if any(slot_of(tag) in slots for slots in view[self.ids[shard.primary]].slots))

    def probe_key(self, shard: Shard) -> str:
        return self._probe_keys[shard]

    def join(self, node: Node, shard: Shard) -> None:
        if node in self.ids:
            self.forget(node)
        self._start_empty(node)
        self.introduce(node, shard)

    def introduce(self, node: Node, shard: Shard) -> None:
        """Makes a running node that knows no other node a replica in the shard."""
        self.ids[node] = node.call("CLUSTER", "MYID")
        node.call("CLUSTER", "MEET", shard.primary.address, config.PORT)
        self.replicate(node, shard)

    def replicate(self, node: Node, shard: Shard) -> None:
        # The command fails until the handshake with the primary is complete.
        node.insist("CLUSTER", "REPLICATE", self.ids[shard.primary])
        if node not in shard.members:
            shard.members.append(node)

    def forget(self, node: Node) -> None:
        node_id = self.ids.pop(node)
        for other in self.servers:
            try:
                if other is not node:
                    other.call("CLUSTER", "FORGET", node_id)
            except CommandFailed as error:
                if "Unknown node" not in str(error):  # FORGET spreads over the bus
                    raise

    def remove(self, node: Node, shard: Shard) -> None:
        try:
            self.cli("del-node", f"{self.shards[0].primary.address}:{config.PORT}", self.ids[node])
        except CommandFailed as error:
            if "Unknown node" not in str(error):  # FORGET spread over the bus faster than redis-cli sent it
                raise
            node.call("CLUSTER", "RESET", "SOFT")
        shard.members.remove(node)
        self.forget(node)
        self.settle()  # while the node still runs: it must not disturb its former shard
        node.stop()

    def request_failover(self, shard: Shard, target: Node) -> None:
        target.call("CLUSTER", "FAILOVER")

    def failure_reports(self) -> int:
        return sum(int(parse_fields(node.call("CLUSTER", "INFO")).get("cluster_stats_messages_fail_sent", 0)) for node in self.servers)

    def migrate(self, source: Node, target: Node, keys: list[str], timeout_ms: int = 20000, copy: bool = False) -> None:
        auth: list[Argument] = ["AUTH2", "admin", config.PASSWORD] if self.options.acl else []
        flags = ["REPLACE", "COPY"] if copy else ["REPLACE"]
        source.call("MIGRATE", target.endpoint, config.PORT, "", 0, timeout_ms, *flags, *auth, "KEYS", *keys)

    def cli(self, *arguments: str) -> None:
        """Runs `redis-cli --cluster`."""
        command = ["redis-cli", "--no-auth-warning"]
        if self.options.acl:
            command += ["--user", "admin", "--pass", config.PASSWORD]
        if self.options.tls:
            command += ["--tls", "--cacert", str(config.CERTIFICATE), "--cert", str(config.CERTIFICATE), "--key", str(config.KEY)]
        done = subprocess.run([*command, "--cluster", *arguments, "--cluster-yes"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=2 * PATIENCE)
        if done.returncode != 0:
            raise CommandFailed(f"redis-cli --cluster {' '.join(arguments)}: {' | '.join(done.stdout.splitlines()[-4:])}")

    def topology_problem(self) -> str | None:
        slot_maps = []
        for node in self.servers:
            view = view_of(node)
            problem = self._view_problem(view)
            if problem:
                return f"in CLUSTER NODES of {node}, {problem}"
            if parse_fields(node.call("CLUSTER", "INFO"))["cluster_state"] != "ok":
                return f"{node} has cluster_state:fail"
            slot_maps.append([(view[self.ids[shard.primary]].epoch, view[self.ids[shard.primary]].slots) for shard in self.shards])
        if any(slot_map != slot_maps[0] for slot_map in slot_maps):
            return "the nodes disagree on slots or config epochs"
        covered = sum(len(slots) for _, ranges in slot_maps[0] for slots in ranges)
        return None if covered == SLOTS else f"only {covered} slots have an owner"

    def _view_problem(self, view: dict[str, Entry]) -> str | None:
        for shard in self.shards:
            for node in shard.members:
                entry = view.get(self.ids[node])
                if entry is None:
                    return f"{node} is missing"
                if entry.flags & {"fail", "fail?", "handshake", "noaddr"} or not entry.connected:
                    return f"{node} is unreachable ({','.join(sorted(entry.flags))})"
                if "myself" not in entry.flags and entry.address != node.address:
                    return f"{node} has the address {entry.address} instead of {node.address}"
                if entry.primary_id != ("-" if node is shard.primary else self.ids[shard.primary]):
                    return f"{node} has the wrong role or primary"
        return None

    def _start_empty(self, node: Node) -> None:
        node.write_config(self.template(node))
        node.start()
        self.ids[node] = node.call("CLUSTER", "MYID")
