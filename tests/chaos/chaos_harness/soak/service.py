# SPDX-License-Identifier: BSD-3-Clause
"""A client that knows exactly which data it has.

Invariants:
  1. A service is the only writer of its keys, and has one operation in progress.
  2. An operation depends only on its number, is idempotent, and is repeated until it succeeds. So after finish(), the servers
     must have exactly `expected`.
  3. Keys are written in turn, so a request that has timed out is long gone when its key is written again.
"""
import abc
import contextlib
import dataclasses
import random
import re
import time
from typing import Any

from .. import config
from ..clients import ClusterClient, ErrorReply, access_to
from ..driver import Driver
from ..node import Argument, Node
from ..violation import Check, Violation, require
from .deployment import ShopCluster

Data = dict[str, Any]
# What a failover or a slow machine explains. OOM, MISCONF, IOERR, NOPERM and STOREREJECTED are not among them.
TRANSIENT_ERROR = re.compile(r"MOVED|TRYAGAIN|CLUSTERDOWN|LOADING|NOREPLICAS|UNCERTAIN|UNBLOCKED|STOREDOWN|EXECABORT")
KEYS_PER_PIPELINE = 50


class Unavailable(Exception):
    """The operation must be repeated."""


def as_dict(pairs: list[Any]) -> Data:
    return dict(zip(pairs[::2], pairs[1::2]))


def difference(expected: Data, actual: Data) -> str | None:
    keys = sorted(key for key in expected.keys() | actual.keys() if expected.get(key) != actual.get(key))
    examples = [f"{key} is {actual.get(key)!r:.300} instead of {expected.get(key)!r:.300}" for key in keys[:3]]
    return f"{len(keys)} keys differ: {'; '.join(examples)}" if keys else None


class Service(Driver):
    pattern: str  # of its keys
    operations_per_second: float
    initial_operations = 0  # these fill the working set before the run

    def __init__(self, cluster: ShopCluster, seed: int) -> None:
        self.name = type(self).__name__.lower()
        super().__init__(random.Random(f"{seed}/{self.name}"), 1 / self.operations_per_second, seconds_after_error=0.5)
        self.cluster = cluster
        self.expected: Data = {}
        self.latencies: list[float] = []
        self.failures = 0
        self._seed = seed
        self._number = 0
        self._unfinished = False

    @abc.abstractmethod
    def operate(self, number: int, rng: random.Random) -> None:
        """Writes, updates `expected`, and then checks a read."""

    def read_command(self, key: str) -> tuple[Argument, ...]:
        return "GET", key

    def decode(self, reply: Any) -> Any:
        """Converts the reply to read_command() into a value of `expected`."""
        return reply

    def prepare(self) -> None:
        for _ in range(self.initial_operations):
            self._unfinished = True
            self.finish()

    def attempt(self, tags: list[str]) -> bool:
        began, self._unfinished = time.monotonic(), True
        try:
            self.operate(self._number, random.Random(f"{self._seed}/{self.name}/{self._number}"))
        except (Unavailable, ErrorReply) as error:
            self.failures += 1
            self.last_error = f"{self.name}: {error}"
            with (self.cluster.logs / "clients.log").open("a") as log:
                print(time.strftime("%H:%M:%S"), self.last_error, file=log)
            if isinstance(error, ErrorReply) and not TRANSIENT_ERROR.search(str(error)):
                raise Violation(Check.CLIENTS, self.last_error) from None
            return False
        self.latencies.append(time.monotonic() - began)
        self._number += 1
        self._unfinished = False
        return True

    def finish(self) -> None:
        """Completes the last operation while the service's thread is paused."""
        def problem() -> str | None:
            if not self._unfinished or self.attempt([]):
                return None
            self.recover()
            return self.last_error
        require(Check.CLIENTS, problem)

    def check_reply(self, request: str, actual: Any, expected: Any) -> None:
        if actual != expected:
            raise Violation(Check.SHOP, f"{self.name}: {request} returned {actual!r:.1000} instead of {expected!r:.1000}")

    def read(self, servers: list[Node]) -> Data:
        data: Data = {}
        for node in servers:
            keys = node.call("KEYS", self.pattern)
            for start in range(0, len(keys), KEYS_PER_PIPELINE):
                batch = keys[start:start + KEYS_PER_PIPELINE]
                data.update(zip(batch, map(self.decode, node.pipeline([self.read_command(key) for key in batch]))))
        return data

    def data_problem(self, servers: list[Node], expected: Data) -> str | None:
        """Compares the primaries, or a restored server, with a record."""
        return difference(expected, self.read(servers))

    def problem(self) -> str | None:
        """What is wrong in the running shop, after finish()."""
        return self.data_problem(self.cluster.primaries, self.expected)


class RedisPyService(Service):
    """Uses redis-py's cluster client, as the ACL user of its prefix."""

    def __init__(self, cluster: ShopCluster, seed: int) -> None:
        super().__init__(cluster, seed)
        credentials = config.credentials(cluster.options, self.pattern.partition(":")[0])
        self._client = ClusterClient(dataclasses.replace(access_to(cluster), credentials=credentials))

    def send(self, *command: Any, has_keys: bool = True) -> Any:
        """A command without keys goes to the node that redis-py uses for searches."""
        try:
            return self._client.send([command], **({} if has_keys else {"target_nodes": "default-node"}))
        except ErrorReply:
            raise
        except Exception as error:  # the cluster client also raises built-in exceptions while the topology changes
            raise Unavailable(f"{command[0]}: {error!r}") from None

    def recover(self) -> None:
        with contextlib.suppress(Exception):  # the next request reports the error
            self._client.recover()
