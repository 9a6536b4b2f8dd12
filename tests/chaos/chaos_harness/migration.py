"""One atomic slot migration: its commands, its state on the nodes, and the checks of its outcome."""
import random
from collections.abc import Iterator

from .cluster import Cluster, slot_of, view_of
from .deployment import Shard
from .node import Node
from .violation import Check, CommandFailed, Violation, require
from .workload import TAGS

ENDED = ("success", "failed", "cancelled")
FILLER_KEYS = 300
# Half of the keys have a TTL, which outlasts the run.
FILL = ("for i = 1, ARGV[1] do redis.call('SET', KEYS[1] .. i, i) "
        "if i % 2 == 0 then redis.call('EXPIRE', KEYS[1] .. i, 86400) end end")
Job = dict[str, str]


def jobs_of(node: Node) -> list[Job]:
    """CLUSTER GETSLOTMIGRATIONS, newest first. A replica lists the unfinished migrations of its primary."""
    return [dict(zip(fields[::2], fields[1::2])) for fields in node.call("CLUSTER", "GETSLOTMIGRATIONS")]


def _slots_of(cluster: Cluster, shard: Shard) -> set[int]:
    return {slot for slots in view_of(shard.primary)[cluster.ids[shard.primary]].slots for slot in slots}


def _redirections(cluster: Cluster, node: Node) -> int:
    """The errors that only a migration key by key may cause. Session reads and queries over all shards also get TRYAGAIN."""
    codes = ("ASK",) if cluster.options.consistency or cluster.options.queries else ("ASK", "TRYAGAIN")
    errors = node.info("errorstats")
    return sum(int(errors.get(f"errorstat_{code}", "count=0").partition("=")[2]) for code in codes)


class AtomicMigration:
    """Moves the slots of one or two hash tags, each with a few adjacent slots, to another shard."""

    def __init__(self, cluster: Cluster, rng: random.Random) -> None:
        self._cluster = cluster
        owners = {tag: cluster.shard_of(tag) for tag in TAGS}
        self.source = owners[rng.choice(TAGS)]
        self.target = rng.choice([shard for shard in cluster.shards if shard is not self.source])
        candidates = [tag for tag in TAGS if owners[tag] is self.source]
        self.tags = rng.sample(candidates, min(len(candidates), rng.randint(1, 2)))
        others = [cluster.probe_key(self.source), *(tag for tag in TAGS if tag not in self.tags)]
        adjacent = {slot_of(tag) + offset for tag in self.tags for offset in range(-rng.randint(0, 3), rng.randint(1, 4))}
        self.slots = sorted(adjacent & _slots_of(cluster, self.source) - set(map(slot_of, others)))
        self.name = ""
        self.must_move: bool | None = None  # an action sets this if it knows the outcome
        self.hit_handover = False
        self._starts_on_target = rng.random() < 0.5
        self._redirections = {node: _redirections(cluster, node) for node in cluster.servers}

    def shard(self, role: str) -> Shard:
        return {"source": self.source, "target": self.target}[role]

    def fill(self) -> None:
        """The clients write too few keys for a snapshot of several steps."""
        for tag in self.tags:
            self.source.primary.insist("EVAL", FILL, 1, f"{{{tag}}}:filler:", FILLER_KEYS)
        members = self.source.members
        offset = int(self.source.primary.info("replication")["master_repl_offset"])
        require(Check.REPLICAS, lambda: next((f"{node} has not received the filler keys" for node in members
                                              if int(node.info("replication")["master_repl_offset"]) < offset), None))

    def start(self) -> None:
        source, target = self.source.primary, self.target.primary
        bounds = [bound for pair in self._ranges() for bound in pair]
        if self._starts_on_target:
            self.name = target.call("CLUSTER", "MIGRATION", "IMPORT", *bounds)
        else:
            source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *bounds, "NODE", self._cluster.ids[target])
            self.name = jobs_of(source)[0]["name"]
        self._cluster.note(f"{'MIGRATION IMPORT' if self._starts_on_target else 'MIGRATESLOTS'} {self.name}: slots "
                           f"{' '.join(f'{first}-{last}' for first, last in self._ranges())} from {source} to {target}")

    def state_on(self, node: Node) -> str:
        return next((job["state"] for job in jobs_of(node) if job["name"] == self.name), "unknown")

    def cancel_by_name(self, node: Node) -> None:
        count = node.call("CLUSTER", "MIGRATION", "CANCEL", "ID", self.name)
        self._cluster.note(f"MIGRATION CANCEL on {node} returns {count}")
        if count:
            self.must_move = False

    def cancel_exports(self) -> None:
        self._cluster.note(f"CANCELSLOTMIGRATIONS on {self.source.primary}")
        try:
            self.source.primary.call("CLUSTER", "CANCELSLOTMIGRATIONS")
        except CommandFailed as error:
            if "No migrations ongoing" not in str(error) and "Too late to cancel" not in str(error):
                raise
            self._cluster.note(str(error))
        else:
            self.must_move = False

    def await_end(self) -> None:
        """To be called after the faults have ended. The cluster then agrees on one owner for each slot."""
        def problem() -> str | None:
            self._cluster.check_alive()
            return next((f"{node} has the {job['operation']} {job['name']} in the state {job['state']} {job['message']}"
                         for node in self._cluster.servers for job in jobs_of(node) if job["state"] not in ENDED), None)
        self._cluster.settle()
        require(Check.MIGRATIONS, problem)
        self._cluster.settle()
        require(Check.MIGRATIONS, problem)  # a failover may have resumed the migration

    def verify(self, lossless: bool) -> str:
        """Returns how the migration has ended. `lossless`: no primary has failed meanwhile."""
        reports = {node: job for node in self.source.members + self.target.members for job in jobs_of(node) if job["name"] == self.name}
        self._cluster.note("; ".join(f"{node} reports {job['state']} {job['message']}".strip() for node, job in reports.items())
                           or "no node remembers the migration")
        owner = self._owner()
        has_moved = owner is self.target
        where = f"the slots belong to {owner.primary}"
        if lossless and self.must_move not in (None, has_moved):
            raise Violation(Check.MIGRATIONS, f"{where}, but the migration had to {'succeed' if self.must_move else 'be cancelled'}")
        for node, job in reports.items():
            # Without voters, the source gives up a target that fails, even if that has already taken the slots.
            is_final = lossless or self._cluster.options.voters or node in self.source.members
            if is_final and job["state"] == ("cancelled" if has_moved else "success"):
                raise Violation(Check.MIGRATIONS, f"{where}, but {node} reports {job['state']}")
        require(Check.MIGRATIONS, lambda: "; ".join(self._leftovers(owner)) or None)
        self._check_filler(owner.primary)
        for node, before in self._redirections.items():
            if _redirections(self._cluster, node) > before:
                raise Violation(Check.CLIENTS, f"{node} has answered ASK or TRYAGAIN during an atomic migration")
        return "completed" if has_moved else "cancelled" if any(job["state"] == "cancelled" for job in reports.values()) else "rolled back"

    def _ranges(self) -> list[tuple[int, int]]:
        firsts = [slot for slot in self.slots if slot - 1 not in self.slots]
        return list(zip(firsts, (slot for slot in self.slots if slot + 1 not in self.slots)))

    def _owner(self) -> Shard:
        for shard in self.source, self.target:
            if _slots_of(self._cluster, shard).issuperset(self.slots):
                return shard
        raise Violation(Check.MIGRATIONS, f"neither {self.source.primary} nor {self.target.primary} owns all of the slots {self.slots}")

    def _leftovers(self, owner: Shard) -> Iterator[str]:
        """COUNTKEYSINSLOT includes the hidden keys of an import."""
        for node in self._cluster.servers:
            counts = node.pipeline([("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in self.slots]) if node not in owner.members else []
            for slot, count in zip(self.slots, counts):
                if count:
                    yield f"{node} has {count} keys in slot {slot}, which belongs to {owner.primary}"

    def _check_filler(self, owner: Node) -> None:
        numbers = range(1, FILLER_KEYS + 1)
        for tag in self.tags:
            keys = [f"{{{tag}}}:filler:{number}" for number in numbers]
            values, *ttls = owner.pipeline([("MGET", *keys), *(("TTL", key) for key in keys)])
            wrong = [key for number, key, value, ttl in zip(numbers, keys, values, ttls)
                     if value != str(number) or (ttl > 0) != (number % 2 == 0)]
            if wrong:
                raise Violation(Check.WRITES, f"on {owner}, {len(wrong)} keys such as {wrong[0]} have lost their value or their TTL")
