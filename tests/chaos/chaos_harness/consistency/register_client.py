# SPDX-License-Identifier: BSD-3-Clause
"""A client that reads, writes and compares-and-sets registers at a consistency level, and records each request once."""
import dataclasses
import enum
import itertools
import random
import time
from collections.abc import Callable

from ..clients import Command
from ..driver import Driver
from ..violation import Check, Violation
from .connection import REFUSALS, Connection, ServerError
from .history import INITIAL, Kind, Operation, Outcome
from .routing import Router, login

READ_SCRIPT = "return redis.call('GET', KEYS[1])"
WRITE_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"
CAS_SCRIPT = "local old = redis.call('GET', KEYS[1]) or '' if old == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old"


class Selector(enum.Enum):
    """How a client selects its level."""
    USER = "user"
    CONNECTION = "connection"
    PREFIX = "prefix"
    NONE = "default"


@dataclasses.dataclass(frozen=True)
class Level:
    name: str
    selector: Selector
    timeout_ms: int | None = None  # a user has no timeout of its own

    @property
    def setup(self) -> list[Command]:
        if self.selector is Selector.USER:
            return login(self.name.lower())
        return login("plain") + [self._command] * (self.selector is Selector.CONNECTION)

    @property
    def prefix(self) -> Command:
        return self._command if self.selector is Selector.PREFIX else ()

    @property
    def _command(self) -> Command:
        if self.timeout_ms:
            return "CONSISTENCY", self.name, "TIMEOUT", self.timeout_ms
        return "CONSISTENCY", self.name


@dataclasses.dataclass
class Request:
    """An operation in progress. The function that sends it updates it from the reply."""
    connection: Connection
    preamble: list[Command]
    key: str
    kind: Kind
    value: str
    expected: str
    outcome: Outcome = Outcome.OK

    def send(self, *commands: Command) -> object:
        return self.connection.pipeline([*self.preamble, *commands])


Form = Callable[[Request], None]


class RegisterClient(Driver):
    KINDS: tuple[Kind, ...] = (Kind.READ, Kind.READ, Kind.WRITE, Kind.CAS, Kind.CAS)

    def __init__(self, name: str, router: Router, level: Level, history: list[Operation], rng: random.Random) -> None:
        super().__init__(rng, seconds_between=0.03, seconds_after_error=0.05)
        self.name = name
        self.router = router
        self._level = level
        self._history = history
        self._sequence = itertools.count()
        self._last_seen: dict[str, str] = {}

    def attempt(self, tags: list[str]) -> bool:
        return self.perform(self.rng.choice(self.KINDS), self.rng.choice(tags))

    def perform(self, kind: Kind, tag: str) -> bool:
        """Whether the operation was confirmed. A failure before the request is sent is not an operation."""
        try:
            host, preamble = self.router.route(tag)
            with self.router.connect(host, tag) as connection:
                key = f"{{{tag}}}:register"
                value = INITIAL if kind is Kind.READ else f"{self.name}-{next(self._sequence)}"
                request = Request(connection, preamble, key, kind, value, self._last_seen.get(key, INITIAL))
                self._record(request, self.rng.choice(self.forms(kind)))
                return request.outcome is Outcome.OK
        except (OSError, ServerError) as error:
            self.last_error = f"{self.name}: {kind.value} on {{{tag}}}: {error!r}"
            if isinstance(error, ServerError) and not error.expected:
                raise Violation(Check.CLIENTS, self.last_error) from None
            return False

    def forms(self, kind: Kind) -> list[Form]:
        forms: dict[Kind, list[Form]] = {
            Kind.READ: [self._get, self._get, self._get_in_multi, self._get_in_script],
            Kind.WRITE: [self._set, self._set_in_multi, self._set_in_script, self._swap],
            Kind.CAS: [self._cas_in_script, self._cas_with_watch],
        }
        return forms[kind]

    def _record(self, request: Request, form: Form) -> None:
        origin = f"{self.name} to {request.connection.host}, {self._level.name} by {self._level.selector.value}, {form.__name__.strip('_')}"
        start = time.monotonic()
        try:
            form(request)
        except (OSError, ServerError) as error:
            refused = isinstance(error, ServerError) and error.code in REFUSALS
            request.outcome = Outcome.REFUSED if refused else Outcome.UNKNOWN
            origin += f": {str(error)[:60]}"
            raise
        finally:
            self._history.append(Operation(request.key, request.kind, request.outcome, start, time.monotonic(), request.value,
                                           request.expected, origin))
        if request.outcome is Outcome.OK:
            self._last_seen[request.key] = request.value

    def _command(self, request: Request, *command: str | int) -> str:
        return str(request.send((*self._level.prefix, *command)) or INITIAL)

    def _transaction(self, request: Request, *command: str | int) -> str | None:
        """Returns None if WATCH aborted it. The prefix may precede MULTI, the queued command or EXEC."""
        commands: list[Command] = [("MULTI",), command, ("EXEC",)]
        position = self.rng.randrange(len(commands))
        commands[position] = (*self._level.prefix, *commands[position])
        replies = request.send(*commands)
        return str(replies[0] or INITIAL) if isinstance(replies, list) else None

    def _get(self, request: Request) -> None:
        request.value = self._command(request, "GET", request.key)

    def _get_in_multi(self, request: Request) -> None:
        value = self._transaction(request, "GET", request.key)
        if value is None:
            raise ServerError("EXEC returned nil without WATCH")
        request.value = value

    def _get_in_script(self, request: Request) -> None:
        request.value = self._command(request, self.rng.choice(["EVAL", "EVAL_RO"]), READ_SCRIPT, 1, request.key)

    def _set(self, request: Request) -> None:
        self._command(request, "SET", request.key, request.value)

    def _set_in_multi(self, request: Request) -> None:
        if self._transaction(request, "SET", request.key, request.value) is None:
            raise ServerError("EXEC returned nil without WATCH")

    def _set_in_script(self, request: Request) -> None:
        self._command(request, "EVAL", WRITE_SCRIPT, 1, request.key, request.value)

    def _swap(self, request: Request) -> None:
        """With its reply it is a successful compare-and-set, and without it a plain write."""
        request.expected = self._command(request, "SET", request.key, request.value, "GET")
        request.kind = Kind.CAS

    def _cas_in_script(self, request: Request) -> None:
        found = self._command(request, "EVAL", CAS_SCRIPT, 1, request.key, request.expected, request.value)
        if found != request.expected:
            request.kind, request.value = Kind.READ, found

    def _cas_with_watch(self, request: Request) -> None:
        request.send(("WATCH", request.key))
        try:
            request.expected = self._command(request, "GET", request.key)
        except ServerError:
            request.connection.call("UNWATCH")
            raise
        if self._transaction(request, "SET", request.key, request.value) is None:
            request.outcome = Outcome.REFUSED
