# SPDX-License-Identifier: BSD-3-Clause
"""The record of all writes, and its comparison with the data that the servers hold.

Each write has a unique id and belongs to one hash tag. The writes since the last check are pending. A check is made while
the clients wait and all replicas are equal, so whatever it finds is on every node and is promised from then on.
"""
import collections
import dataclasses
import enum
from collections.abc import Callable

from .violation import Check, Violation


class Kind(enum.Enum):
    COUNTER = "INCR"
    KEY = "SET"
    PUSH = "RPUSH"
    POP = "LMOVE"
    SCRIPT = "EVAL"
    TRANSACTION = "MULTI"


class Promise(enum.IntEnum):
    """Which writes must exist after a step. Each level includes those before it."""
    NOTHING = 0
    CHECKED = 1       # found by an earlier check, or on all replicas before the action began
    CONFIRMED = 2     # WAIT reported a majority of voters
    ACKNOWLEDGED = 3  # the client got a successful reply


@dataclasses.dataclass
class Write:
    kind: Kind
    tag: str
    id: str
    acknowledged: bool = False
    confirmed: bool = False
    replicated: bool = False
    attempts: int = 1  # a client library may repeat a request whose reply was lost
    reply: object = None

    def is_promised(self, promise: Promise) -> bool:
        return ((self.acknowledged and promise >= Promise.ACKNOWLEDGED) or (self.confirmed and promise >= Promise.CONFIRMED)
                or (self.replicated and promise >= Promise.CHECKED))


@dataclasses.dataclass
class Contents:
    """The data of one hash tag."""
    counter: int = 0
    keys: list[str] = dataclasses.field(default_factory=list)
    queue: list[str] = dataclasses.field(default_factory=list)
    done: list[str] = dataclasses.field(default_factory=list)  # what LMOVE took from the queue
    script_runs: dict[str, int] = dataclasses.field(default_factory=dict)
    script_total: int = 0
    debits: list[str] = dataclasses.field(default_factory=list)
    credits: list[str] = dataclasses.field(default_factory=list)

    def copies(self) -> collections.Counter[str]:
        return collections.Counter(self.keys + self.queue + self.done + self.debits) + collections.Counter(self.script_runs)


class Ledger:
    def __init__(self) -> None:
        self.acknowledged = 0
        self.promised = 0
        self._pending: list[Write] = []
        self._writes: dict[str, Write] = {}
        self._checked: dict[str, Contents] = collections.defaultdict(Contents)
        # Increments that got no reply. They can still be in a socket buffer, and take effect after a check.
        self._unanswered_increments: collections.Counter[str] = collections.Counter()

    def record(self, write: Write) -> None:
        self._pending.append(write)
        self._writes[write.id] = write

    def mark_replicated(self, await_replication: Callable[[], bool]) -> None:
        """Promises the writes that are acknowledged now, if they then reach all replicas."""
        writes = [write for write in self._pending if write.acknowledged]
        if await_replication():
            for write in writes:
                write.replicated = True

    def check_coverage(self) -> None:
        if not self.promised:
            raise Violation(Check.WRITES, "no write had to survive its step, so the run could not have found a loss")

    def verify(self, data: dict[str, Contents], promise: Promise) -> None:
        problems = []
        for tag, contents in data.items():
            pending = [write for write in self._pending if write.tag == tag]
            promised = [write for write in pending if write.is_promised(promise)]
            before = self._checked[tag] if promise >= Promise.CHECKED else Contents()
            increments = [write for write in pending if write.kind is Kind.COUNTER]
            ceiling = self._checked[tag].counter + self._unanswered_increments[tag] + sum(write.attempts for write in increments)
            found = (_lost(contents, before, promised) + self._surplus(tag, contents) + _torn(contents)
                     + _counter_problems(contents.counter, before.counter, ceiling, promised))
            problems += [f"{{{tag}}}: {problem}" for problem in found]
            self._unanswered_increments[tag] += sum(write.attempts - write.acknowledged for write in increments)
            self._checked[tag] = contents
            self.acknowledged += sum(write.acknowledged for write in pending)
            self.promised += len(promised)
        self._pending.clear()
        if problems:
            raise Violation(Check.WRITES, f"{len(problems)} problems among {promise.name.lower()} writes: {'; '.join(problems[:5])}")

    def _surplus(self, tag: str, contents: Contents) -> list[str]:
        problems = []
        for write_id, copies in contents.copies().items():
            write = self._writes.get(write_id)
            if write is None or write.tag != tag:
                problems.append(f"{write_id} exists, but no client wrote it")
            elif copies > write.attempts:
                problems.append(f"{write.kind.value} {write_id} exists {copies} times")
        return problems


def _lost(contents: Contents, before: Contents, promised: list[Write]) -> list[str]:
    copies, done = contents.copies(), set(contents.done)
    problems = [f"{write_id} is lost, although an earlier check found it" for write_id in before.copies() - copies]
    problems += [f"{write_id} is back in the queue" for write_id in before.done if write_id not in done and copies[write_id]]
    for write in promised:
        if write.kind is Kind.POP:
            if write.reply is not None and write.reply not in done:
                problems.append(f"LMOVE of {write.reply} is lost")
        elif write.kind is not Kind.COUNTER and not copies[write.id]:
            problems.append(f"{write.kind.value} {write.id} is lost")
    return problems


def _torn(contents: Contents) -> list[str]:
    problems = []
    if contents.debits != contents.credits:
        problems.append("a transaction was applied in part")
    if sum(contents.script_runs.values()) != contents.script_total:
        problems.append("a script was applied in part")
    return problems


def _counter_problems(value: int, before: int, ceiling: int, promised: list[Write]) -> list[str]:
    replies = [write.reply for write in promised if write.kind is Kind.COUNTER and isinstance(write.reply, int)]
    problems = [f"{count} INCRs returned {reply}" for reply, count in collections.Counter(replies).items() if count > 1]
    floor = max([before + len(replies), *replies])
    if not floor <= value <= ceiling:
        problems.append(f"the counter is {value}, not between {floor} and {ceiling}")
    return problems
