# SPDX-License-Identifier: BSD-3-Clause
"""PostgreSQL with a connector for each node. The table `users` is a write-through store, and `pages` a write-behind store."""
import abc
import random
from typing import Any

import store_databases  # type: ignore[import]

from .. import config
from ..node import Argument, Node
from ..violation import Check, require
from .deployment import ShopCluster, address_of
from .service import Data, RedisPyService, difference

ROWS = 150


class Database:
    def __init__(self, cluster: ShopCluster) -> None:
        self.postgres = store_databases.Postgres("--max-connections=200", "--log-min-messages=panic")
        self.postgres.create_tables()
        self.postgres.add_users(range(ROWS))
        self.connectors = {node: self._connector(cluster, node) for node in cluster.nodes}
        self.postgres.sql(self.connectors[cluster.nodes[0]].command("--print-sql").stdout)
        self.start_connectors(cluster.servers)
        for node in cluster.primaries:
            require(Check.COMMAND, lambda: next((store for store in node.info("stores").values() if "fence=held" not in store), None))

    def start_connectors(self, nodes: list[Node]) -> None:
        for node in nodes:
            self.connectors[node].start()

    def stop_connectors(self, nodes: list[Node]) -> None:
        for node in nodes:
            self.connectors[node].close()

    def _connector(self, cluster: ShopCluster, node: Node) -> Any:
        directory = cluster.logs / f"{node}-connector"
        directory.mkdir()
        return store_databases.Connector(directory, [
            f"server {address_of(node)}", "user connector", f"pass {config.PASSWORD}", "tls yes", f"cacert {config.CERTIFICATE}",
            f"cert {config.CERTIFICATE}", f"key {config.KEY}", f"store users {self.postgres.url}", "table users users",
            "listen users users_changed", f"store pages {self.postgres.url}", "table pages pages"])


class Table(RedisPyService):
    operations_per_second = 1

    def __init__(self, cluster: ShopCluster, seed: int, database: Database) -> None:
        super().__init__(cluster, seed)
        self.postgres = database.postgres

    @abc.abstractmethod
    def rows(self) -> Data:
        """The table, in the form of `expected`."""

    def data_problem(self, servers: list[Node], expected: Data) -> str | None:
        """The rows are not restored from keel's backup, whose copies may be stale."""
        return None

    def problem(self) -> str | None:
        cached = self.read(self.cluster.primaries)
        return difference(self.expected, self.rows()) or difference({key: self.expected.get(key) for key in cached}, cached)


class Customers(Table):
    """Writes one column through keel, and the other with SQL. Neither write may undo the other."""
    pattern = "user:*"

    def prepare(self) -> None:
        self.expected = self.rows()

    def operate(self, number: int, rng: random.Random) -> None:
        row, other = number % ROWS, f"user:{rng.randrange(ROWS)}"
        key = f"user:{row}"
        name = f"name{number}" if rng.random() < 0.3 else self.expected[key][0]
        self.postgres.sql("UPDATE users SET name = ? WHERE id = ? AND name <> ?", name, row, name)
        self.send("HSET", key, "visits", ROWS + number)
        self.expected[key] = [name, str(ROWS + number)]
        self.check_reply(f"row {row}", self.postgres.sql("SELECT name, visits FROM users WHERE id = ?", row), [(name, ROWS + number)])
        self.check_reply(other, self.send("HGET", other, "visits"), self.expected[other][1])

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "HMGET", key, "name", "visits"

    def rows(self) -> Data:
        return {f"user:{row}": [name, str(visits)] for row, name, visits in self.postgres.sql("SELECT id, name, visits FROM users")}


class Reviews(Table):
    pattern = "page:*"

    def operate(self, number: int, rng: random.Random) -> None:
        key, other = f"page:{number % ROWS}", f"page:{rng.randrange(ROWS)}"
        if rng.random() < 0.2:
            self.send("DEL", key)
            self.expected.pop(key, None)
        else:
            text = f"review {number} " * 20
            self.send("SET", key, text)
            self.expected[key] = text
        self.check_reply(other, self.send("GET", other), self.expected.get(other))

    def rows(self) -> Data:
        return {f"page:{path}": body.decode() for path, body in self.postgres.pages().items()}
