# SPDX-License-Identifier: BSD-3-Clause
"""The clients of one run of --namespaces, and the checks of their keys."""
import itertools

from ..consistency.connection import ServerError
from ..deployment import Deployment, Shard
from ..driver import Driver
from ..node import Node
from ..violation import Check, Violation, require
from .clients import CacheWriter, DurableWriter, LockWriter, OrderWriter, Value, cache_page
from .consumer import FeedConsumer

MIN_CONFIRMED_WRITES = 20  # of each writer in a run
MIN_EVICTIONS = 100
FILL_PAGES = 100


def _evicted_from_cache(node: Node) -> int:
    fields = node.info("namespaces").get("namespace_cache", "evicted=0")
    return int(dict(field.split("=") for field in fields.split(","))["evicted"])


def _read_values(node: Node, prefix: str) -> dict[str, Value]:
    keys = node.call("KEYS", prefix + "*")
    types = node.pipeline([("TYPE", key) for key in keys])
    replies = node.pipeline([("HGETALL" if kind == "hash" else "GET", key) for key, kind in zip(keys, types)])
    return {key: dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else reply for key, reply in zip(keys, replies)}


class NamespaceSuite:
    def __init__(self, deployment: Deployment, seed: int) -> None:
        self._deployment = deployment
        self._cache = CacheWriter(deployment, seed)
        self._writers: list[DurableWriter] = [OrderWriter("orders1", deployment, seed), OrderWriter("orders2", deployment, seed),
                                              LockWriter("locks", deployment, seed)]
        self._consumer = FeedConsumer(deployment, seed)
        self._evicted: dict[tuple[Node, int], int] = {}  # for each start of a node, as of the last check
        self._evicted_by_fill = 0

    @property
    def drivers(self) -> list[Driver]:
        return [self._cache, *self._writers, self._consumer]

    def fill_cache(self) -> None:
        """Brings each shard to its limit before the first action."""
        numbers = itertools.count()

        def problem(shard: Shard) -> str | None:
            keys = [f"cache:{{{self._deployment.probe_key(shard)}}}:fill-{next(numbers)}" for _ in range(FILL_PAGES)]
            shard.primary.pipeline([command for key in keys for command in cache_page(key)])
            return None if _evicted_from_cache(shard.primary) else f"the cache of {shard.primary} does not evict"
        for shard in self._deployment.shards:
            require(Check.MEMORY, lambda: problem(shard))
        self._evicted_by_fill = self._count_evictions()

    def empty_cache(self) -> None:
        """Before the final restart, whose comparison of digests does not allow for evictions."""
        def delete(node: Node) -> None:
            node.pipeline([("DEL", key) for key in node.call("KEYS", "cache:*")])
        for shard in self._deployment.shards:
            require(Check.PRIMARY, lambda: delete(shard.primary))

    def verify(self) -> None:
        """Called while the clients are paused."""
        self._count_evictions()
        values: dict[str, Value] = {}
        require(Check.PRIMARY, lambda: values.update(self._read("order:") | self._read("lock:")))
        wrong = [f"{key} is {values.get(key)} instead of {value}" for writer in self._writers for key, value in writer.confirmed.items()
                 if values.get(key) not in (value, writer.uncertain.get(key, value))]
        if wrong:
            raise Violation(Check.DURABLE, f"{len(wrong)} keys differ: {'; '.join(wrong[:5])}")
        require(Check.FEED, self._feed_problem)

    def check_coverage(self) -> None:
        scarce = [f"{writer.confirmed_writes} confirmed writes of {writer.name}" for writer in self._writers
                  if writer.confirmed_writes < MIN_CONFIRMED_WRITES]
        scarce += [f"{self._flood_evictions()} evictions from the cache"] if self._flood_evictions() < MIN_EVICTIONS else []
        if scarce:
            raise Violation(Check.CLIENTS, f"the run has only {', '.join(scarce)}")

    def summary(self) -> str:
        events = self._consumer.events
        return (f"{sum(writer.confirmed_writes for writer in self._writers)} writes of orders and locks were confirmed during at least "
                f"{self._flood_evictions()} evictions; {events.total()} feed entries, {events['expired']} of them expirations, "
                f"rebuilt {len(self._consumer.orders)} orders")

    def _read(self, prefix: str) -> dict[str, Value]:
        return {key: value for shard in self._deployment.shards for key, value in _read_values(shard.primary, prefix).items()}

    def _feed_problem(self) -> str | None:
        """A reservation can still expire, and a request that has timed out can still take effect."""
        try:
            for shard in self._deployment.shards:
                self._consumer.consume(shard.primary.endpoint)
        except (OSError, ServerError) as error:
            return f"the consumer gets {error!r}"
        stored, rebuilt = self._read("order:"), self._consumer.orders
        problems = [f"{key} is {stored.get(key)}, but {rebuilt.get(key)} by the feed" for key in sorted(stored.keys() | rebuilt.keys())
                    if stored.get(key) != rebuilt.get(key)]
        problems += [f"{key} has not expired" for key in stored if ":reservation:" in key]
        return "; ".join(problems[:5]) or None

    def _count_evictions(self) -> int:
        self._evicted.update({(node, node.starts): _evicted_from_cache(node) for node in self._deployment.servers})
        return sum(self._evicted.values())

    def _flood_evictions(self) -> int:
        return sum(self._evicted.values()) - self._evicted_by_fill
