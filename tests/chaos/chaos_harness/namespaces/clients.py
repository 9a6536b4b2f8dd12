# SPDX-License-Identifier: BSD-3-Clause
"""The writers of the cache, the orders and the locks.

Each order and lock has one writer. After a failed request that writer leaves the key alone, so the key has its last confirmed
value or, if the request takes effect at any later time, the value of that request.
"""
import abc
import collections
import itertools
import random
from typing import Any

from .. import config
from ..clients import TIMEOUT_SECONDS, Command
from ..consistency.connection import ServerError
from ..consistency.routing import Router, login
from ..deployment import Deployment
from ..driver import Driver
from ..violation import Check, Violation

Value = str | dict[str, str] | None  # a string, a hash, or no key
PAGE_BYTES = 16_000
PAGES_PER_REQUEST = 12
PAGES_PER_MOVING_TAG = 100
DAY_SECONDS = 86_400  # outlasts the run
OPEN_KEYS_PER_TAG = 3
RELEASE = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"


def cache_page(key: str) -> list[Command]:
    """SETRANGE takes much memory with a short request, so the AOF fits on a node's volume."""
    return [("SETRANGE", key, PAGE_BYTES, "x"), ("EXPIRE", key, DAY_SECONDS)]


class PlainDriver(Driver):
    """A client without a consistency level."""

    def __init__(self, name: str, deployment: Deployment, seed: int, seconds_between: float, timeout_seconds: float = TIMEOUT_SECONDS,
                 user: str = "app") -> None:
        super().__init__(random.Random(f"{seed}/{name}"), seconds_between, seconds_after_error=0.1)
        self.name = name
        self.router = Router(deployment, login(user) if config.credentials(deployment.options, user) else [], timeout_seconds)
        self.numbers = itertools.count()

    @abc.abstractmethod
    def request(self, tags: list[str]) -> None:
        """Raises the error of a failed request."""

    def attempt(self, tags: list[str]) -> bool:
        try:
            self.request(tags)
            return True
        except (OSError, ServerError) as error:
            self.last_error = f"{self.name}: {error!r}"
            if isinstance(error, ServerError) and not error.expected:
                self.handle_unexpected(error)
            return False

    def handle_unexpected(self, error: ServerError) -> None:
        raise Violation(Check.MEMORY if error.code == "OOM" else Check.CLIENTS, self.last_error)

    def send(self, tag: str, commands: list[Command]) -> Any:
        with self.router.connect(self.router.primary_of(tag), tag) as connection:
            return connection.pipeline(commands)


class CacheWriter(PlainDriver):
    """Floods a slot of each shard that never moves. The other slots get few pages: a target refuses over half of its maxmemory."""

    def __init__(self, deployment: Deployment, seed: int) -> None:
        super().__init__("cache", deployment, seed, seconds_between=0.04)
        self._deployment = deployment

    def request(self, tags: list[str]) -> None:
        if self.rng.random() < 0.7:
            tag = self._deployment.probe_key(self.rng.choice(self._deployment.shards))
            numbers = list(itertools.islice(self.numbers, PAGES_PER_REQUEST))
        else:
            tag, numbers = self.rng.choice(tags), self.rng.sample(range(PAGES_PER_MOVING_TAG), PAGES_PER_REQUEST)
        self.send(tag, [command for number in numbers for command in cache_page(f"cache:{{{tag}}}:{number}")])

    def handle_unexpected(self, error: ServerError) -> None:
        if error.code != "OOM":  # only the orders and locks must never get it
            super().handle_unexpected(error)


class DurableWriter(PlainDriver):
    def __init__(self, name: str, deployment: Deployment, seed: int) -> None:
        super().__init__(name, deployment, seed, seconds_between=0.03)
        self.confirmed_writes = 0
        self.confirmed: dict[str, Value] = {}
        self.uncertain: dict[str, Value] = {}
        self._open: dict[str, list[str]] = collections.defaultdict(list)  # by hash tag: the keys that may be written again

    def take_key(self, prefix: str, tag: str) -> str:
        """A new or an open key. It is open again when its write is confirmed."""
        keys = self._open[tag]
        del keys[:-OPEN_KEYS_PER_TAG]
        if keys and self.rng.random() < 0.6:
            return keys.pop(self.rng.randrange(len(keys)))
        key = f"{prefix}{{{tag}}}:{self.name}-{next(self.numbers)}"
        self.confirmed[key] = None
        return key

    def write(self, tag: str, commands: list[Command], values: dict[str, Value]) -> Any:
        self.uncertain.update(values)
        reply = self.send(tag, commands)
        for key in values:
            self.confirmed[key] = self.uncertain.pop(key)
        self._open[tag] += values
        self.confirmed_writes += 1
        return reply


class OrderWriter(DurableWriter):
    """Orders are strings and hashes. A reservation expires within a second, so only the feed's check covers it."""

    def request(self, tags: list[str]) -> None:
        tag, choice, number = self.rng.choice(tags), self.rng.random(), next(self.numbers)
        if choice < 0.1:
            self.send(tag, [("SET", f"order:{{{tag}}}:reservation:{self.name}-{number}", number, "PX", self.rng.randint(20, 800))])
            return
        keys = [self.take_key("order:", tag) for _ in range(2 if choice < 0.3 else 1)]
        changes = {key: self._change(key, f"{self.name}-{number}") for key in keys}
        commands = [command for command, _ in changes.values()]
        self.write(tag, commands if len(keys) == 1 else [("MULTI",), *commands, ("EXEC",)],
                   {key: value for key, (_, value) in changes.items()})

    def _change(self, key: str, text: str) -> tuple[Command, Value]:
        """A command, and the value that it leaves."""
        old = self.confirmed[key]
        if old is not None and self.rng.random() < 0.2:
            return ("DEL", key), None
        if isinstance(old, str):
            return ("APPEND", key, text), old + text
        if old is None and self.rng.random() < 0.5:
            return ("SET", key, text), text
        field = self.rng.choice(["item", "address", "state"])
        return ("HSET", key, field, text), (old or {}) | {field: text}


class LockWriter(DurableWriter):
    """Acquires a free lock. A held one is released, or must be refused to a second owner."""

    def request(self, tags: list[str]) -> None:
        tag = self.rng.choice(tags)
        key, token = self.take_key("lock:", tag), f"{self.name}-{next(self.numbers)}"
        owner = self.confirmed[key]
        command: Command = ("SET", key, token, "NX", "EX", DAY_SECONDS)
        expected: str | int | None = None if owner else "OK"
        value = owner or token
        is_release = isinstance(owner, str) and self.rng.random() < 0.5
        if is_release:
            command, expected = ("EVAL", RELEASE, 1, key, str(owner)), 1
        reply = self.write(tag, [command], {key: None if is_release else value})
        if reply != expected:
            raise Violation(Check.DURABLE, f"{key} had the confirmed value {owner}, but {command[0]} returned {reply}")
