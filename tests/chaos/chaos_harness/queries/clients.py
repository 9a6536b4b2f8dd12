# SPDX-License-Identifier: BSD-3-Clause
"""The clients of --queries. Queries and index commands go to any node, also to replicas and to nodes with a fault."""
import collections
import itertools
from typing import Any

from ..clients import Command
from ..consistency.connection import ServerError
from ..deployment import Deployment
from ..namespaces.clients import PlainDriver
from ..violation import Check, Violation
from .dataset import SAMPLES, SERIES_PER_TAG, Query

PATIENT_SECONDS = 10  # so that many requests outlast a failover
NOTES_PER_TAG = 4
MAX_INDEXES = 4


class AnyNodeDriver(PlainDriver):
    def __init__(self, name: str, deployment: Deployment, seed: int, seconds_between: float) -> None:
        super().__init__(name, deployment, seed, seconds_between, PATIENT_SECONDS, "admin")
        self._deployment = deployment

    def send_to_any_node(self, *commands: Command) -> Any:
        self.node = self.rng.choice(self._deployment.servers)
        with self.router.connect(self.node.endpoint, "") as connection:
            return connection.pipeline(list(commands))


class QueryReader(AnyNodeDriver):
    def __init__(self, name: str, deployment: Deployment, seed: int, queries: list[Query], expected: dict[Query, Any]) -> None:
        super().__init__(name, deployment, seed, seconds_between=0.04)
        self._queries = itertools.cycle(self.rng.sample(queries, len(queries)))
        self._expected = expected
        self.sent = 0
        self.answered: collections.Counter[str] = collections.Counter()  # by kind

    def request(self, tags: list[str]) -> None:
        query = next(self._queries)
        self.sent += 1
        reply = self.send_to_any_node(("SELECT", query.database), query.in_cluster)
        if difference := query.difference(reply, self._expected[query]):
            raise Violation(Check.QUERIES, f"{self.node} answers {query.in_cluster} with {difference}")
        self.answered[query.kind] += 1


class DocumentWriter(PlainDriver):
    def __init__(self, deployment: Deployment, seed: int, documents: dict[str, list[Command]]) -> None:
        super().__init__("documents", deployment, seed, seconds_between=0.02)
        self._documents = documents

    def request(self, tags: list[str]) -> None:
        tag, version = self.rng.choice(tags), next(self.numbers)
        note = f"note:{{{tag}}}:{self.rng.randrange(NOTES_PER_TAG)}"
        commands: list[Command] = [(*self.rng.choice(self._documents[tag]), "version", version), ("HSET", note, "version", version),
                                   ("DEL", note), ("TS.ADD", f"series:{{{tag}}}:{version % SERIES_PER_TAG}", SAMPLES + version, 1)]
        command = self.rng.choice(commands)
        try:
            self.send(tag, [command])
        except ServerError as error:
            if error.code != "ASK":
                raise
            host, prefix = self.router.route(tag)
            with self.router.connect(host, tag) as connection:
                connection.pipeline([*prefix, command])


class IndexOperator(AnyNodeDriver):
    """Each name is created once. After an error, the index may exist or not."""

    def __init__(self, deployment: Deployment, seed: int) -> None:
        super().__init__("indexes", deployment, seed, seconds_between=0.3)
        self.awaited = False
        self.created: set[str] = set()
        self.dropped: set[str] = set()
        self._recent: list[str] = []

    def request(self, tags: list[str]) -> None:
        if len(self._recent) > self.rng.randrange(MAX_INDEXES):
            name = self._recent.pop(0)
            self.created.discard(name)
            self.send_to_any_node(("FT.DROPINDEX", name))
            self.dropped.add(name)
        else:
            name = f"index{next(self.numbers)}"
            self._recent.append(name)
            self.send_to_any_node(("FT.CREATE", name, "PREFIX", 1, "doc:", "SCHEMA", "rank", "NUMERIC"))
            self.created.add(name)

    def handle_unexpected(self, error: ServerError) -> None:
        """A command that has missed a node gets a plain ERR."""
