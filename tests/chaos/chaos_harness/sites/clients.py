# SPDX-License-Identifier: BSD-3-Clause
"""The clients of one site. They try its members in turn, use only a ready one, and never repeat a request."""
import abc
import itertools
import random
import time

from .. import config
from ..clients import TIMEOUT_SECONDS, Command
from ..consistency.connection import REFUSALS, Connection, ServerError
from ..driver import Driver
from ..node import Node
from ..violation import Check, CommandFailed, Violation
from .deliveries import Deliveries
from .group import NAMES, PREFIX, SiteGroup
from .increments import Increments, Outcome

STRING_COUNTER = PREFIX + "counter:"  # the even counters
HASH_COUNTERS = PREFIX + "counters"  # the odd ones
DELIVERY_KEY = PREFIX + "delivery:"
LONG_TTL_MS = 86_400_000
KEY_LIFE_SECONDS = 2  # then writers move to new keys, so that later writes do not hide a wrong merge
TRANSFER_KEYS = [PREFIX + "transfer:" + name for name in ("string", "hash", "set", "zset", "first", "last")]


def transaction(commands: list[Command]) -> list[Command]:
    return [("MULTI",), *commands, ("EXEC",)]


def counter_key(counter: int) -> str:
    return HASH_COUNTERS if counter % 2 else f"{STRING_COUNTER}{counter}"


def is_ready(node: Node) -> bool:
    """Version 0.2.0 has no service state."""
    info = node.call_on_new_connection(TIMEOUT_SECONDS, "INFO", "sites")
    return "site_service:" not in info or "site_service:serving" in info


class SiteClient(Driver):
    def __init__(self, group: SiteGroup, site: int, seed: int, seconds_between: float = 0.04) -> None:
        super().__init__(random.Random(f"{seed}/{type(self).__name__}{site}"), seconds_between, seconds_after_error=0.1)
        self._group = group
        self._site = site
        self._member = 0
        self._connection: Connection | None = None

    @abc.abstractmethod
    def request(self, connection: Connection) -> None: ...

    def attempt(self, tags: list[str]) -> bool:
        options, members = self._group.options, self._group.shards[self._site].members
        node = members[self._member % len(members)]
        try:
            setup: list[Command] = [("AUTH", "app", config.PASSWORD)] if options.acl else []
            if not self._connection:
                self._connection = Connection(options, node.address, TIMEOUT_SECONDS, setup)
                if not is_ready(node):
                    raise OSError("the site is not ready")
            self.request(self._connection)
            return True
        except (OSError, CommandFailed, ServerError) as error:
            self.last_error = f"{type(self).__name__} at {node}: {error!r}"
            if isinstance(error, ServerError) and not error.expected and error.code not in self._group.refusals:
                raise Violation(Check.CLIENTS, self.last_error) from None
            return False

    def recover(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None
        self._member += 1

    def write_durably(self, connection: Connection, *command: str | int) -> bool:
        """Whether the site has confirmed it: at STRONG, or by WAITAOF on a server without voters, which has no levels."""
        if self._group.has_voters(self._group.shards[self._site]):
            connection.call("CONSISTENCY", "STRONG", *command)
            return True
        connection.call(*command)
        return bool(connection.call("WAITAOF", 1, 0, 1000)[0] == 1)


class DeliveryWriter(SiteClient):
    _ids = itertools.count()

    def __init__(self, group: SiteGroup, site: int, seed: int, deliveries: Deliveries) -> None:
        super().__init__(group, site, seed, 0.08)
        self._deliveries = deliveries

    def request(self, connection: Connection) -> None:
        key = f"{DELIVERY_KEY}{NAMES[self._site]}:{next(self._ids)}"
        if self.write_durably(connection, "SET", key, 1):
            self._deliveries.acknowledged.add(key)


class Incrementer(SiteClient):
    """It asks for a confirmation of most of its increments."""

    def __init__(self, group: SiteGroup, site: int, seed: int, increments: Increments) -> None:
        super().__init__(group, site, seed)
        self._increments = increments

    def request(self, connection: Connection) -> None:
        one = self._increments.begin(NAMES[self._site])
        key = counter_key(one.counter)
        command = ["HINCRBY", key, str(one.counter)] if key == HASH_COUNTERS else ["INCRBY", key]
        try:
            if self.rng.random() >= 0.8:
                connection.call(*command, one.amount)
            elif self.write_durably(connection, *command, one.amount):
                one.outcome = Outcome.CONFIRMED
        except ServerError as error:
            if error.code in REFUSALS | self._group.refusals:
                one.outcome = Outcome.REFUSED
            raise


class ConflictWriter(SiteClient):
    """All kinds of mergeable writes, to the same few keys as the other sites."""

    def request(self, connection: Connection) -> None:
        try:
            connection.pipeline(transaction([self._write() for _ in range(4)]) if self.rng.random() < 0.3 else [self._write()])
        except ServerError as error:
            if error.code != "WRONGTYPE" and "not an integer" not in str(error):
                raise

    def _key(self, kind: str) -> str:
        period = int(time.monotonic() / KEY_LIFE_SECONDS) - self.rng.choice([0, 0, 1, 3])
        return f"{PREFIX}{self.rng.choice([kind, kind, 'any'])}:{period}:{self.rng.randrange(2)}"

    def _write(self) -> Command:
        rng = self.rng
        kind = rng.choice(["string", "hash", "set", "zset"])
        key, number, (member, other) = self._key(kind), rng.randint(-99, 99), rng.sample("abcde", 2)
        value, ttl_ms = rng.choice([str(number), f"text{number}"]), rng.choice([rng.randint(1, 1500), LONG_TTL_MS, LONG_TTL_MS])
        writes: dict[str, list[Command]] = {
            "string": [("SET", key, value), ("SET", key, value, "KEEPTTL"), ("PSETEX", key, ttl_ms, value), ("GETEX", key, "PX", ttl_ms),
                       ("MSET", key, value, self._key(kind), number), ("INCRBY", key, number), ("INCR", key), ("DECR", key)],
            "hash": [("HSET", key, member, value, other, number), ("HINCRBY", key, member, number), ("HDEL", key, member)],
            "set": [("SADD", key, member, other), ("SADD", key, number), ("SREM", key, member)],
            "zset": [("ZADD", key, number, member), ("ZADD", key, f"{number}.1", member, 0, other), ("ZREM", key, member),
                     ("ZREMRANGEBYSCORE", key, number, number + 30), ("ZREMRANGEBYRANK", key, 2, 2)],
            "key": [("DEL", key), ("UNLINK", key), ("PERSIST", key), ("PEXPIRE", key, ttl_ms), ("PEXPIRE", key, ttl_ms)],
        }
        return rng.choice(writes["key" if rng.random() < 0.25 else kind])


class TransferWriter(SiteClient):
    """Each transaction or script adds one to a key of each type, and writes its id to two strings."""

    _ids = itertools.count()

    def request(self, connection: Connection) -> None:
        (string, fields, members, scores, first, last), number = TRANSFER_KEYS, next(self._ids)

        def writes(name: str) -> list[Command]:
            return [("SET", first, name), ("INCR", string), ("HINCRBY", fields, NAMES[self._site], 1), ("SADD", members, name),
                    ("ZADD", scores, name, name), ("SET", last, name)]
        if self.rng.random() < 0.3:
            script = " ".join(f"redis.call{command!r}" for command in writes("ID")).replace("'ID'", "ARGV[1]")
            connection.call("EVAL", script, len(TRANSFER_KEYS), *TRANSFER_KEYS, number)
        else:
            connection.pipeline(transaction(writes(str(number))))


class TransferReader(SiteClient):
    """Also reads from the replicas."""

    def request(self, connection: Connection) -> None:
        reads: list[Command] = list(zip(("GET", "HVALS", "SCARD", "ZCARD", "GET", "GET"), TRANSFER_KEYS))
        string, fields, members, scores, first, last = reply = connection.pipeline(transaction(reads))
        if not int(string or 0) == sum(map(int, fields)) == members == scores or first != last:
            raise Violation(Check.TRANSACTIONS, f"{connection.host} returns {dict(zip(TRANSFER_KEYS, reply))}")
        if self.rng.random() < 0.1:
            self.recover()
