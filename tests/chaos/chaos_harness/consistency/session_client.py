# SPDX-License-Identifier: BSD-3-Clause
"""A client that writes to a primary, takes a token in the same request, and reads from any member of the shard.

It has two sessions. The durable one covers only confirmed writes, so its reads never get SESSIONLOST. The volatile
one covers EVENTUAL writes and whatever its reads saw; a failover may end it, but only with SESSIONLOST.
"""
import collections
import itertools
import random
import time
from typing import Any

from ..clients import Command
from ..deployment import Deployment
from ..driver import Driver
from ..violation import Check, Violation
from .connection import ServerError
from .history import clock_time
from .routing import Router, login
from .session import ConfirmedEntries, Entry, Session, require_entry

TIMEOUT: Command = ("TIMEOUT", 200)
SOCKET_TIMEOUT_SECONDS = 0.6
GUARANTEES = ("read-your-writes", "monotonic", "MAXAGE")
MAXAGES_MS = (50, 300, 1000)
PUSH_SCRIPT = "return {redis.call('RPUSH', KEYS[1], ARGV[1]), redis.call('CONSISTENCY', 'TOKEN', unpack(ARGV, 2))}"


def _key(tag: str) -> str:
    return f"{{{tag}}}:session"


def _tokens(session: Session) -> Command:
    return (session.token,) if session.token else ()


def _after(session: Session) -> Command:
    return ("CONSISTENCY", "AFTER", session.token, *TIMEOUT) if session.token else ()


class SessionClient(Driver):
    def __init__(self, name: str, deployment: Deployment, level: str, confirmed: ConfirmedEntries, rng: random.Random) -> None:
        super().__init__(rng, seconds_between=0.04, seconds_after_error=0.05)
        self.counts: collections.Counter[str] = collections.Counter()  # checked reads from replicas by kind, and lost sessions
        self._name = name
        self._deployment = deployment
        self._level = level
        self._confirmed = confirmed
        # After READONLY, a cluster replica would start a script that writes, and fail it instead of redirecting it.
        self._writer = Router(deployment, login("plain"), SOCKET_TIMEOUT_SECONDS)
        self._reader = Router(deployment, login("plain") + [("READONLY",)] * deployment.options.cluster, SOCKET_TIMEOUT_SECONDS)
        self._sequence = itertools.count()
        self._durable = Session()
        self._volatile = Session()
        self._host = ""
        self._request = ""

    def attempt(self, tags: list[str]) -> bool:
        tag = self.rng.choice(tags)
        steps = self.rng.choice([(self._write_confirmed, self._read_own_write), (self._write_eventual, self._read_monotonic),
                                 (self._read_own_write,), (self._read_monotonic,), (self._read_bounded,)])
        for step in steps:
            try:
                step(tag)
            except (OSError, ServerError) as error:
                self.last_error = f"{self._request}: {error!r}"
                if isinstance(error, ServerError):
                    self._handle_error(error, may_be_lost=step not in (self._read_own_write, self._read_bounded))
                return False
        return True

    def restart_volatile_session(self) -> None:
        """After a migration, a slot's new shard cannot know what a failover of its old shard discarded."""
        self._volatile = Session()

    def _handle_error(self, error: ServerError, may_be_lost: bool) -> None:
        """A confirmed write may get SESSIONLOST too: CONSISTENCY TOKEN also reports a lost earlier write of its connection."""
        code = str(error).partition("no session token: ")[2].partition(" ")[0] or error.code  # inside a script it follows ERR
        if code == "SESSIONLOST":
            if not may_be_lost:
                raise Violation(Check.SESSIONS, f"a token of confirmed writes was lost: {self.last_error}")
            self.counts["SESSIONLOST"] += 1
            self.restart_volatile_session()
        elif not error.expected and code not in ("TRYAGAIN", "NOREPLICAS"):
            raise Violation(Check.CLIENTS, self.last_error)

    def _write_confirmed(self, tag: str) -> None:
        self._push(tag, ("CONSISTENCY", self._level, *TIMEOUT), self._durable)
        self._confirmed.add(tag, self._durable.entries[tag], time.monotonic())

    def _write_eventual(self, tag: str) -> None:
        self._push(tag, _after(self._volatile), self._volatile)

    def _push(self, tag: str, prefix: Command, session: Session) -> None:
        write_id = f"{self._name}-{next(self._sequence)}"
        if self.rng.random() < 0.5:
            commands = [(*prefix, "EVAL", PUSH_SCRIPT, 1, _key(tag), write_id, *_tokens(session))]
        else:
            commands = self._with_token(prefix, ("RPUSH", _key(tag), write_id), session)
        host, preamble = self._writer.route(tag)
        length, token = self._send(self._writer, host, tag, preamble + commands)
        session.advance(token, tag, Entry(length - 1, write_id))

    def _read_own_write(self, tag: str) -> None:
        entry = self._durable.entries.get(tag)
        if entry:
            found = self._read(tag, [(*_after(self._durable), "LINDEX", _key(tag), entry.index)])
            self._check("read-your-writes", entry, found)

    def _read_monotonic(self, tag: str) -> None:
        session = self._volatile
        entry = session.entries.get(tag)
        first = entry.index if entry else 0
        commands = self._with_token(_after(session), ("LRANGE", _key(tag), first, -1), session)
        ids, token = self._read(tag, commands)
        self._check("monotonic", entry, ids[0] if ids else None)
        session.advance(token, tag, Entry(first + len(ids) - 1, ids[-1]) if ids else None)

    def _read_bounded(self, tag: str) -> None:
        maxage_ms = self.rng.choice(MAXAGES_MS)
        entry = self._confirmed.required_by_maxage(tag, time.monotonic(), maxage_ms)
        if entry:
            command: Command = ("CONSISTENCY", "MAXAGE", maxage_ms, *TIMEOUT, "LINDEX", _key(tag), entry.index)
            self._check("MAXAGE", entry, self._read(tag, [command]))

    def _with_token(self, prefix: Command, command: Command, session: Session) -> list[Command]:
        take_token: Command = ("CONSISTENCY", "TOKEN", *_tokens(session))
        execute: Command = (*prefix, "EXEC")
        return [("MULTI",), command, take_token, execute]

    def _read(self, tag: str, commands: list[Command]) -> Any:
        """Mostly from a replica, but also from a current or a deposed primary."""
        shards = self._deployment.shards
        if len(shards) > 1:
            primary = self._reader.primary_of(tag)
            shards = [shard for shard in shards if any(node.is_at(primary) for node in shard.members)] or shards
        shard = self.rng.choice(shards)
        return self._send(self._reader, self.rng.choice(shard.members + shard.replicas).endpoint, tag, commands)

    def _send(self, router: Router, host: str, tag: str, commands: list[Command]) -> Any:
        text = "; ".join(" ".join(map(str, command)) for command in commands).replace(PUSH_SCRIPT, "PUSH_SCRIPT")
        self._host, self._request = host, f"{clock_time(time.monotonic())} {self._name} to {host}: {text}"
        with router.connect(host, tag) as connection:
            return connection.pipeline(commands)

    def _check(self, guarantee: str, entry: Entry | None, found: str | None) -> None:
        require_entry(entry, found, f"{guarantee} read {self._request}")
        if entry and not any(shard.primary.is_at(self._host) for shard in self._deployment.shards):
            self.counts[guarantee] += 1
