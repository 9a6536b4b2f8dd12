# SPDX-License-Identifier: BSD-3-Clause
"""The clients of one run of --queries, the replies that they expect, and the checks between the steps."""
import dataclasses
import random
from collections.abc import Callable
from typing import Any

from .. import config
from ..deployment import Deployment
from ..driver import Driver
from ..node import Node
from ..violation import Check, Violation, require
from .clients import DocumentWriter, IndexOperator, QueryReader
from .dataset import DOCUMENTS_PER_TAG, INDEXES, Query, make_counted_keys, make_documents, make_queries, make_samples

READERS = 3
VARIANTS = 4  # of each kind of query
MIN_ANSWERS = 10  # of each kind in a run
MIN_SUCCESS_RATE = 0.9  # in a step without a fault
FAULTLESS_ACTIONS = {"migrate_slots", "reshard", "reshard_back_and_forth"}


def check_key_count(deployment: Deployment) -> None:
    """The clients must be paused. A key that is on two primaries counts once."""
    def problem() -> str | None:
        keys = {key for shard in deployment.shards for key in shard.primary.call("KEYS", "*")}
        counts = {node.call("CLUSTER", "FANOUT", "DBSIZE") for node in deployment.servers}
        return None if counts == {len(keys)} else f"CLUSTER FANOUT DBSIZE returns {counts} for {len(keys)} keys"
    require(Check.QUERIES, problem)


class QuerySuite:
    def __init__(self, deployment: Deployment, seed: int) -> None:
        rng = random.Random(f"{seed}/queries")
        self._deployment = deployment
        self._documents = make_documents(rng)
        self._samples = {tag: make_samples(rng, tag) for tag in self._documents}
        self._queries = [query for _ in range(VARIANTS) for query in make_queries(rng)]
        self._expected: dict[Query, Any] = {}
        self._readers = [QueryReader(f"reader{number}", deployment, seed, self._queries, self._expected) for number in range(READERS)]
        self._operator = IndexOperator(deployment, seed)
        self.drivers: list[Driver] = [*self._readers, DocumentWriter(deployment, seed, self._documents), self._operator]
        self._sent = self._answered = 0  # as of the last check
        self._checked: tuple[set[str], set[str]] = set(), set()  # the created and dropped indexes, likewise

    def fill(self) -> None:
        deployment = self._deployment
        reference = deployment.new_node()
        reference.write_config(config.server_config(dataclasses.replace(deployment.options, topology="standalone"), reference.host_name))
        reference.start()
        self._load(lambda tag: reference)
        self._expected.update({query: reference.pipeline([("SELECT", query.database), query.command])[1] for query in self._queries})
        reference.stop()
        deployment.discard(reference)
        self._load(lambda tag: deployment.shard_of(tag).primary)
        require(Check.REPLICAS, lambda: None if deployment.await_replication() else "a replica lacks the documents")
        deployment.persist()
        require(Check.INDEXES, self._index_problem)

    def verify(self, action: str | None) -> None:
        """Called while the clients are paused. `action`: that of the step, unless there was an unplanned failover."""
        sent = sum(reader.sent for reader in self._readers) - self._sent
        answered = sum(reader.answered.total() for reader in self._readers) - self._answered
        self._sent += sent
        self._answered += answered
        self._deployment.note(f"{answered} of {sent} queries were answered")
        if action in FAULTLESS_ACTIONS and answered < MIN_SUCCESS_RATE * sent:
            raise Violation(Check.CLIENTS, f"only {answered} of {sent} queries were answered; {self._readers[0].last_error}")
        require(Check.INDEXES, self._index_problem)
        self._checked = set(self._operator.created), set(self._operator.dropped)
        check_key_count(self._deployment)

    def allow_rollback(self) -> None:
        """All nodes have lost what they had not saved. As for keys, only the changes up to the last check must survive."""
        self._operator.created &= self._checked[0]
        self._operator.dropped &= self._checked[1]

    def check_coverage(self) -> None:
        counts = {query.kind: sum(reader.answered[query.kind] for reader in self._readers) for query in self._queries}
        if min(counts.values()) < MIN_ANSWERS or not self._operator.dropped:
            raise Violation(Check.CLIENTS, f"the run has only the answers {counts}, and {len(self._operator.dropped)} dropped indexes; "
                                           f"{self._operator.last_error}")

    def summary(self) -> str:
        return f"{self._answered} of {self._sent} queries were answered; {len(self._operator.dropped)} indexes were created and dropped"

    def _load(self, primary_of: Callable[[str], Node]) -> None:
        for name, definition in INDEXES.items():
            primary_of(name).call("FT.CREATE", name, *definition.split())
        for tag, documents in self._documents.items():
            primary_of(tag).pipeline([*documents, *self._samples[tag]])
        for key in make_counted_keys():
            primary_of(key).pipeline([("SELECT", 1), ("SET", key, 1), ("SELECT", 0)])

    def _index_problem(self) -> str | None:
        first, *others = self._deployment.servers
        names = set(first.call("FT._LIST"))
        for node in others:
            if different := names ^ set(node.call("FT._LIST")):
                return f"only one of {first} and {node} has {sorted(different)}"
        if missing := (self._operator.created | INDEXES.keys()) - names:
            return f"{sorted(missing)} are missing"
        if returned := self._operator.dropped & names:
            return f"{sorted(returned)} have returned"
        totals = {name: first.call("FT.SEARCH", name, "*", "LIMIT", 0, 0)[0] for name in names - {"all"}}
        return None if set(totals.values()) == {len(self._documents) * DOCUMENTS_PER_TAG} else f"they have {totals} documents"
