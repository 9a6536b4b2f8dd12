# SPDX-License-Identifier: BSD-3-Clause
"""All clients: the services, and the EVENTUAL writes of the ledger on redis-py and ioredis."""
import dataclasses
import itertools
import time

import backups  # type: ignore[import]

from ..clients import new_redis_py_client
from ..ioredis_client import IoredisClient
from ..ledger import Contents, Ledger, Promise
from ..violation import Check, require
from ..workload import LedgerWriter, Workload, read_contents
from .database import Customers, Database, Reviews
from .deployment import ShopCluster, check_permissions
from .service import TRANSIENT_ERROR, Data, Service
from .storefront import Cache, Feed, Images, Orders, Products, Sales
from .web import Application, Jobs, Sessions, node_modules

LEDGER_TAGS = 12
SECONDS_BETWEEN_LEDGER_WRITES = 0.5


@dataclasses.dataclass(frozen=True)
class Checkpoint:
    """What had been acknowledged at a time."""
    time_ms: int
    services: dict[Service, Data]
    ledger: dict[str, Contents]


class Shop:
    def __init__(self, cluster: ShopCluster, database: Database, seed: int) -> None:
        self._cluster = cluster
        self._failovers = cluster.unplanned_failovers
        self._tags = (f"ledger{number}" for number in itertools.count())
        application, orders = Application(cluster), Orders(cluster, seed)
        self.services = [Products(cluster, seed), Images(cluster, seed), Cache(cluster, seed), orders, Feed(cluster, seed, orders),
                         Sales(cluster, seed), Sessions(cluster, seed, application), Jobs(cluster, seed, application),
                         Customers(cluster, seed, database), Reviews(cluster, seed, database)]
        for service in self.services:
            service.prepare()
        self.ledger = Ledger()
        clients = new_redis_py_client(cluster), IoredisClient(cluster, node_modules() / "ioredis")
        writers = [LedgerWriter(number, client, self.ledger, seed, confirm=True) for number, client in enumerate(clients)]
        for writer in writers:
            writer.seconds_between, writer.expected_error = SECONDS_BETWEEN_LEDGER_WRITES, TRANSIENT_ERROR
        self.workload = Workload([*self.services, *writers])
        self.renew_ledger()

    def verify(self) -> Checkpoint:
        """The clients must be paused."""
        self.workload.check_errors()
        for service in self.services:
            service.finish()
        for service in self.services:
            self.verify_service(service)
        for node in self._cluster.servers:
            check_permissions(node)
        ledger = self.verify_ledger()
        checkpoint = Checkpoint(backups.now(), {service: dict(service.expected) for service in self.services}, ledger)
        time.sleep(0.01)  # the next write gets a later time
        return checkpoint

    def verify_service(self, service: Service) -> None:
        """Waits for workers, the feed's consumer and the connectors."""
        def problem() -> str | None:
            found = service.problem()
            return found and f"{service.name}: {found}"
        require(Check.SHOP, problem)

    def verify_ledger(self) -> dict[str, Contents]:
        cluster = self._cluster
        cluster.settle()
        require(Check.REPLICAS, lambda: None if cluster.await_replication() else "a replica does not acknowledge the writes")
        data = {tag: read_contents(cluster.shard_of(tag).primary, tag) for tag in self.workload.tags}
        self.ledger.verify(data, Promise.ACKNOWLEDGED if cluster.unplanned_failovers == self._failovers else Promise.CONFIRMED)
        self._failovers = cluster.unplanned_failovers
        return data

    def renew_ledger(self) -> None:
        """Its keys only grow, so they are replaced after a verify()."""
        for node in self._cluster.primaries:
            node.pipeline([("UNLINK", key) for key in node.call("KEYS", "{ledger*")])
        self.workload.tags = list(itertools.islice(self._tags, LEDGER_TAGS))
