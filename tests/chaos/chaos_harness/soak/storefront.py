# SPDX-License-Identifier: BSD-3-Clause
"""The cache, product images, orders with their feed, product search, and sales as time series."""
import importlib
import json
import logging
import random
import struct
import zlib
from typing import Any

import encryption  # type: ignore[import]

from .. import config
from ..node import Argument, Node
from .deployment import ShopCluster
from .service import Data, RedisPyService, Service, as_dict, difference

change_feed = importlib.import_module("change_feed")  # the manual's consumer
NOISE = random.Random(0).randbytes(1 << 22).hex()
NOISE_BYTES = 12_000  # in each value


def content(name: str, size: int) -> str:
    """Includes the text that must be in no file. It compresses well, so that snapshots take little CPU time."""
    start = zlib.crc32(name.encode()) % (len(NOISE) - NOISE_BYTES)
    return f"{name} {encryption.PLANTED} {NOISE[start:start + NOISE_BYTES]}".ljust(size)


def summary(text: str | None) -> str | None:
    return text and f"{text[:30]}... with CRC {zlib.crc32(text.encode())}"


class Cache(RedisPyService):
    """Has five times as many pages as fit. A page may be missing, but never wrong. Its writes cause the AOF rewrites."""
    pattern = "cache:*"
    operations_per_second = 8
    initial_operations = 250
    PAGES = 1000
    PAGE_BYTES = 120_000

    def operate(self, number: int, rng: random.Random) -> None:
        key = f"cache:{rng.randrange(self.PAGES)}"
        page, cached = content(key, self.PAGE_BYTES), self.send("GET", key)
        if cached is None:
            self.send("SET", key, page, "EX", rng.choice([5, 600, 600, 600]))
        else:
            self.check_reply(key, cached, page)

    def decode(self, reply: Any) -> Any:
        return summary(reply)

    def data_problem(self, servers: list[Node], expected: Data) -> str | None:
        pages = self.read(servers)
        return difference({key: summary(content(key, self.PAGE_BYTES)) for key, page in pages.items() if page is not None}, pages)


class Images(RedisPyService):
    """Rarely used and never evicted, so they go to the disk tier."""
    pattern = "image:*"
    operations_per_second = 1
    initial_operations = IMAGES = 800
    IMAGE_BYTES = 60_000

    def operate(self, number: int, rng: random.Random) -> None:
        key, image = f"image:{number % self.IMAGES}", content(f"image {number}", self.IMAGE_BYTES)
        self.send("SET", key, image)
        self.expected[key] = summary(image)
        other = f"image:{rng.randrange(self.IMAGES)}"
        self.check_reply(other, summary(self.send("GET", other)), self.expected.get(other))

    def decode(self, reply: Any) -> Any:
        return summary(reply)


class Orders(RedisPyService):
    """One STRONG script creates an order, charges the customer's account, and deletes the customer's oldest order."""
    pattern = "order:*"
    operations_per_second = 2
    CUSTOMERS = 50
    KEPT = 4 * CUSTOMERS
    PLACE = """if redis.call('HSETNX', KEYS[1], 'amount', ARGV[1]) == 1 then redis.call('HINCRBY', KEYS[2], 'amount', ARGV[1]) end
               redis.call('DEL', KEYS[3])
               return redis.call('HGET', KEYS[2], 'amount')"""

    def __init__(self, cluster: ShopCluster, seed: int) -> None:
        super().__init__(cluster, seed)
        self.placed: set[str] = set()

    def operate(self, number: int, rng: random.Random) -> None:
        order, account, oldest = (f"order:{{{number % self.CUSTOMERS}}}:{name}" for name in (number, "account", number - self.KEPT))
        amount = rng.randint(1, 500)
        total = str(int(self.expected.get(account, 0)) + amount)
        self.check_reply(order, self.send("EVAL", self.PLACE, 3, order, account, oldest, amount), total)
        self.expected |= {order: str(amount), account: total}
        self.expected.pop(oldest, None)
        self.placed |= {order, account}

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "HGET", key, "amount"


class Feed(Service):
    """Rebuilds the orders from their feed. Its own keys are the streams, which it must leave empty."""
    pattern = "changes*"
    operations_per_second = 0.5

    def __init__(self, cluster: ShopCluster, seed: int, orders: Orders) -> None:
        super().__init__(cluster, seed)
        self._orders = orders
        self._copy: Data = {}
        self._seen: set[str] = set()
        logging.basicConfig(filename=cluster.logs / "clients.log", format="%(asctime)s feed: %(message)s", datefmt="%H:%M:%S")
        self._client = change_feed.connect(cluster.nodes[0].address, config.PORT, socket_timeout=5, ssl=True, ssl_check_hostname=False,
                                           ssl_certfile=config.CERTIFICATE, ssl_keyfile=config.KEY, ssl_ca_certs=config.CERTIFICATE,
                                           **config.credentials(cluster.options, "billing"))

    def operate(self, number: int, rng: random.Random) -> None:
        change_feed.poll(self._client, "orders", "billing", self._apply)

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "XLEN", key

    def decode(self, reply: Any) -> Any:
        return reply or None

    def problem(self) -> str | None:
        self.operate(0, self.rng)
        unmatched = sorted(self._seen ^ self._orders.placed)
        if unmatched:
            return f"{unmatched[:3]} were placed without an entry, or have an entry without being placed"
        return difference(self._orders.expected, self._copy) or super().problem()

    def _apply(self, change: Any) -> None:
        key = change.key.decode()
        if change.is_removal:
            self._copy.pop(key, None)
        else:
            self._copy[key] = change.value[b"amount"].decode()
            self._seen.add(key)


class Products(RedisPyService):
    """JSON documents in an index. Each version has a new word, so the index must also release terms."""
    pattern = "product:*"
    operations_per_second = 1
    initial_operations = PRODUCTS = 300
    COLORS = ("red", "green", "blue", "black")
    KINDS = ("bike", "lamp", "chair")
    SCHEMA = ("$.title AS title TEXT $.kind AS kind TAG $.price AS price NUMERIC"
              " $.look AS look VECTOR HNSW 6 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2")

    def prepare(self) -> None:
        self.cluster.primaries[0].call(*f"FT.CREATE products ON JSON PREFIX 1 product: SCHEMA {self.SCHEMA}".split())
        super().prepare()

    def operate(self, number: int, rng: random.Random) -> None:
        key = f"product:{number % self.PRODUCTS}"
        if rng.random() < 0.1:
            self.send("JSON.DEL", key)
            self.expected.pop(key, None)
        else:
            product = {"title": f"{rng.choice(self.COLORS)} model{number}", "kind": rng.choice(self.KINDS), "price": rng.randrange(1000),
                       "look": [rng.randrange(100) for _ in range(4)]}
            self.send("JSON.SET", key, "$", json.dumps(product))
            self.expected[key] = product
        if number >= self.initial_operations:
            self._search(rng)

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "JSON.GET", key

    def decode(self, reply: Any) -> Any:
        return json.loads(reply)

    def data_problem(self, servers: list[Node], expected: Data) -> str | None:
        indexed = self._documents(servers[0].call("FT.SEARCH", "products", "*", "LIMIT", 0, self.PRODUCTS))
        return super().data_problem(servers, expected) or difference(expected, indexed)

    def _search(self, rng: random.Random) -> None:
        color, kind, price = rng.choice(self.COLORS), rng.choice(self.KINDS), rng.randrange(800)
        query = f"{color} @kind:{{{kind}}} @price:[{price} {price + 200}]"
        matches = {key: product for key, product in self.expected.items()
                   if product["title"].startswith(color) and product["kind"] == kind and price <= product["price"] <= price + 200}
        parameters: list[Argument] = []
        if rng.random() < 0.3:  # more neighbors than matches, so that the result is exact
            query, parameters = f"({query})=>[KNN 100 @look $look]", ["PARAMS", 2, "look", struct.pack("<4f", 1, 2, 3, 4)]
        reply = self.send("FT.SEARCH", "products", query, *parameters, "LIMIT", 0, 100, "DIALECT", 2, has_keys=False)
        self.check_reply(query, (reply[0], self._documents(reply)), (len(matches), matches))

    def _documents(self, reply: list[Any]) -> Data:
        return {key: json.loads(as_dict(fields)["$"]) for key, fields in as_dict(reply[1:]).items()}


class Sales(RedisPyService):
    """Time series with a retention, each with a rule that sums it. A timestamp counts the samples of its series."""
    pattern = "sales:*"
    operations_per_second = 1
    SERIES = 12
    RETENTION = 12
    BUCKET = 4

    def prepare(self) -> None:
        for series in range(self.SERIES):
            raw, sums = self._keys(series)
            node = self.cluster.shard_of(str(series)).primary
            for key in raw, sums:
                node.call("TS.CREATE", key, "RETENTION", self.RETENTION, "DUPLICATE_POLICY", "LAST", "LABELS", "region", series % 4)
                self.expected[key] = []
            node.call("TS.CREATERULE", raw, sums, "AGGREGATION", "sum", self.BUCKET)

    def operate(self, number: int, rng: random.Random) -> None:
        timestamp, series = divmod(number, self.SERIES)
        (raw, sums), value = self._keys(series), rng.randrange(100)
        self.send("TS.ADD", raw, timestamp, value)
        self._record(raw, timestamp, value)
        if timestamp and timestamp % self.BUCKET == 0:
            self._record(sums, timestamp - self.BUCKET, sum(value for _, value in self.expected[raw][-self.BUCKET - 1:-1]))
        if rng.random() < 0.3:
            reply = self.send("CLUSTER", "FANOUT", "TS.MRANGE", "-", "+", "FILTER", f"region={series % 4}", has_keys=False)
            keys = [key for other in range(series % 4, self.SERIES, 4) for key in self._keys(other)]
            self.check_reply("TS.MRANGE", sorted((key, self.decode(samples)) for key, _, samples in reply),
                             sorted((key, self.expected[key]) for key in keys))

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "TS.RANGE", key, "-", "+"

    def decode(self, reply: Any) -> Any:
        return [(timestamp, float(value)) for timestamp, value in reply]

    def _keys(self, series: int) -> tuple[str, str]:
        return f"sales:{{{series}}}:raw", f"sales:{{{series}}}:sums"

    def _record(self, key: str, timestamp: int, value: int) -> None:
        kept = [sample for sample in self.expected[key] if timestamp - self.RETENTION <= sample[0] < timestamp]
        self.expected[key] = [*kept, (timestamp, value)]
