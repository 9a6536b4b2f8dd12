# SPDX-License-Identifier: BSD-3-Clause
"""The clients of --sites, and the checks of a settled group whose clients are paused."""
import time
from typing import Any, NamedTuple

from ..driver import Driver
from ..node import Argument, Node
from ..violation import Check, Violation, require
from .clients import (HASH_COUNTERS, LONG_TTL_MS, STRING_COUNTER, ConflictWriter, DeliveryWriter, Incrementer, TransferReader,
                      TransferWriter, counter_key)
from .deliveries import Deliveries
from .group import NAMES, PREFIX, SiteGroup, links_of
from .increments import Increments, Outcome

MIN_CONFIRMED = 20
READS: dict[str, tuple[Argument, ...]] = {"string": ("GET",), "none": ("GET",), "hash": ("HGETALL",), "set": ("SMEMBERS",),
                                          "zset": ("ZRANGE", 0, -1, "WITHSCORES")}


class Entry(NamedTuple):
    kind: str
    value: Any
    expiry_ms: int


def read_shared_keys(node: Node) -> dict[str, Entry]:
    """With ordinary commands, so that the comparison does not depend on SITE DIGEST."""
    keys = node.call("KEYS", PREFIX + "*")
    kinds = node.pipeline([("TYPE", key) for key in keys])
    values = node.pipeline([(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, kinds)])
    values = [dict(zip(value[::2], value[1::2])) if kind == "hash" else sorted(value) if kind == "set" else value
              for kind, value in zip(kinds, values)]
    return dict(zip(keys, map(Entry, kinds, values, node.pipeline([("PEXPIRETIME", key) for key in keys]))))


class SiteSuite:
    def __init__(self, group: SiteGroup, seed: int) -> None:
        self._group = group
        self._increments = Increments()
        self._deliveries = Deliveries()
        self._keys = self._conflicts = 0
        self.drivers: list[Driver] = []
        for site in range(len(NAMES)):
            self.drivers += [Incrementer(group, site, seed, self._increments), ConflictWriter(group, site, seed),
                             TransferWriter(group, site, seed, 0.08), TransferReader(group, site, seed, 0.08),
                             DeliveryWriter(group, site, seed, self._deliveries)]

    def allow_loss(self, site: str, listed: set[str]) -> None:
        self._deliveries.listed |= listed
        self._increments.allow_loss(site, lambda counter: counter_key(counter) in listed)

    def verify(self) -> None:
        self._group.refusals = frozenset()
        require(Check.LINKS, self._link_problem)
        require(Check.HISTORY, lambda: self._history_problem() or self._expiry_problem() or self._history_problem())
        require(Check.SITES, self._difference)
        data = read_shared_keys(self._group.servers[0])
        self._deliveries.verify(data)
        counters = {key.removeprefix(STRING_COUNTER): entry.value for key, entry in data.items() if key.startswith(STRING_COUNTER)}
        counters |= data[HASH_COUNTERS].value if HASH_COUNTERS in data else {}
        self._increments.verify({int(number): int(value) for number, value in counters.items()})
        self._keys = len(data)
        self._conflicts = max(self._conflicts, *(int(node.info("sites")["site_conflicts"]) for node in self._group.servers))

    def check_coverage(self) -> None:
        for name in NAMES:
            if self._increments.count(Outcome.CONFIRMED, name) < MIN_CONFIRMED:
                raise Violation(Check.CLIENTS, f"site {name} has confirmed fewer than {MIN_CONFIRMED} increments")
        if not self._group.delay.packets:
            raise Violation(Check.COMMAND, "no packet was delayed")

    def summary(self) -> str:
        increments = ", ".join(f"{self._increments.count(outcome)} {outcome.name.lower()}" for outcome in Outcome)
        return (f"{len(self._deliveries.acknowledged)} shared writes were confirmed, and {self._deliveries.lost} listed ones lost; "
                f"increments: {increments}; {self._keys} shared keys are equal on {len(self._group.servers)} servers; "
                f"up to {self._conflicts} conflicts on a server; {self._group.delay.packets} delayed packets")

    def _link_problem(self) -> str | None:
        self._group.check_alive()
        for site in self._group.shards:
            problem = self._group.shard_problem(site)
            links = links_of(site.primary)
            if problem or sum("link=up" in link for link in links) != len(NAMES) - 1:
                return problem or f"{site.primary} has the links {links}"
        return None

    def _history_problem(self) -> str | None:
        self._group.check_alive()
        for node in self._group.servers:
            info = node.info("sites")
            for field in "site_journal_keys", "site_journal_disk_bytes":
                if info[field] != "0":
                    return f"{node} has {field}:{info[field]}"
        return None

    def _expiry_problem(self) -> str | None:
        """Clocks differ, so the servers agree on a key with a short TTL only when it has been removed."""
        for node in (site.primary for site in self._group.shards):
            stored, visible = node.pipeline([("MULTI",), ("DBSIZE",), ("KEYS", "*"), ("EXEC",)])[-1]
            if stored != len(visible):
                return f"{node} keeps {stored - len(visible)} expired keys"
            times = node.pipeline([("PEXPIRETIME", key) for key in visible if key.startswith(PREFIX)])
            if any(expiry_ms != -1 and expiry_ms < 1000 * time.time() + LONG_TTL_MS / 2 for expiry_ms in times):
                return f"{node} has a key with a short TTL"
        return None

    def _difference(self) -> str | None:
        first, *others = self._group.servers
        expected, digest = read_shared_keys(first), first.call("SITE", "DIGEST")
        for node in others:
            data = read_shared_keys(node)
            for key in sorted(expected.keys() | data.keys()):
                if data.get(key) != expected.get(key):
                    return f"{key} is {expected.get(key)!s:.300} on {first}, and {data.get(key)!s:.300} on {node}"
            if node.call("SITE", "DIGEST") != digest:
                return f"SITE DIGEST differs between {first} and {node}, whose visible keys are equal"
        return None
