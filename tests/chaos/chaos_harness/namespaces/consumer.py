# SPDX-License-Identifier: BSD-3-Clause
"""Rebuilds the orders from their change feed, without reading any of them."""
import collections

from ..deployment import Deployment
from ..violation import Check, Violation
from .clients import PlainDriver, Value

READ = ("XREADGROUP", "GROUP", "billing", "consumer", "STREAMS")


class FeedConsumer(PlainDriver):
    def __init__(self, deployment: Deployment, seed: int) -> None:
        super().__init__("consumer", deployment, seed, seconds_between=0.05)
        self.orders: dict[str, Value] = {}
        self.events = collections.Counter[str]()  # with those that were delivered again
        self._shards = deployment.shards

    def request(self, tags: list[str]) -> None:
        self.consume(self.rng.choice(self._shards).primary.endpoint)

    def consume(self, host: str) -> None:
        with self.router.connect(host, "") as connection:
            for stream in connection.call("NAMESPACE", "FEEDS", "orders", "billing"):
                # A read whose reply was lost has made entries pending. Reading all pending ones keeps the stream's order.
                [(_, entries)] = connection.pipeline([(*READ, stream, ">"), (*READ, stream, "0")])
                for _, fields in entries:
                    self._apply(dict(zip(fields[::2], fields[1::2])))
                if entries:
                    connection.call("XACKDEL", stream, "billing", "ACKED", "IDS", len(entries), *(entry_id for entry_id, _ in entries))

    def _apply(self, entry: dict[str, str]) -> None:
        event, key = entry["event"], entry["key"]
        value = entry.get("value") or {name[1:]: text for name, text in entry.items() if name.startswith(".")}
        if not value and event != "del":
            raise Violation(Check.FEED, f"the entry {entry} has no value")
        self.events[event] += 1
        if event in ("del", "expired"):
            self.orders.pop(key, None)
        else:
            self.orders[key] = value
