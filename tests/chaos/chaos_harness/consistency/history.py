# SPDX-License-Identifier: BSD-3-Clause
"""The record of all operations on registers. A register is a key whose every write has a value of its own."""
import dataclasses
import datetime
import enum
import time

INITIAL = ""  # the value of a key that does not exist

_WALL_CLOCK_OFFSET = time.time() - time.monotonic()


class Kind(enum.Enum):
    READ = "read"
    WRITE = "write"
    CAS = "cas"  # a compare-and-set that returns another value than the expected one is recorded as a read


class Outcome(enum.Enum):
    OK = "ok"            # took effect between its start and its end
    UNKNOWN = "unknown"  # takes effect at any time after its start, or never
    REFUSED = "refused"  # never takes effect


@dataclasses.dataclass(frozen=True, eq=False)
class Operation:
    key: str
    kind: Kind
    outcome: Outcome
    start: float  # time.monotonic() before the request was sent
    end: float    # and after its reply, error or timeout
    value: str    # read or written
    expected: str = INITIAL
    origin: str = ""  # the client, the server, the form of the request and its error; not used by the checker

    def __str__(self) -> str:
        values = f"{self.expected or 'nil'} -> {self.value}" if self.kind is Kind.CAS else self.value or "nil"
        interval = f"{clock_time(self.start)} to {clock_time(self.end)}"
        return f"{interval} {self.key} {self.kind.value} {values}: {self.outcome.value} ({self.origin})"


def clock_time(monotonic: float) -> str:
    """The time of day, as in the servers' logs."""
    return datetime.datetime.fromtimestamp(monotonic + _WALL_CLOCK_OFFSET).strftime("%H:%M:%S.%f")[:-2]
