# SPDX-License-Identifier: BSD-3-Clause
"""Checks the history of counters in a backing store: increments, deletes, and reads from keel and from the table.

The operations on each key must be linearizable: some order that respects real time explains every result. A refused
write is not recorded, so its effect would be inexplicable. Increments have random amounts, so that a lost one and a
repeated one do not cancel out. A missing row or key is None.

Times come from one counter. Even a write without a result takes effect before its end, or never: clients have no
timeout, and after UNCERTAIN the server serves the key only when no late commit is possible.
"""
import collections
import dataclasses

UNKNOWN = "unknown"


@dataclasses.dataclass(eq=False)
class Operation:
    key: str
    kind: str  # increment, delete, getdel or read
    start: int
    end: int
    result: object  # UNKNOWN after UNCERTAIN or a lost connection
    amount: int = 0
    port: int = 0  # of the server; 0 for a read from the table
    may_be_lost: bool = False  # acknowledged, but without a guarantee for the fault that followed

    @property
    def is_read(self):
        """A delete that found nothing has written nothing."""
        return self.kind == "read" or not self.result

    def apply(self, value):
        """Returns the new value and the result."""
        if self.kind == "increment":
            total = (value or 0) + self.amount
            return total, total
        return {"read": (value, value), "getdel": (None, value), "delete": (None, int(value is not None))}[self.kind]


class Violation(AssertionError):
    pass


def check(initial, operations):
    by_key = collections.defaultdict(list)
    for operation in operations:
        by_key[operation.key].append(operation)
    for key, history in by_key.items():
        _check_key(initial.get(key), history)


def _check_key(initial, history):
    states = {(initial, frozenset())}  # each possible value, with the running operations that it includes
    running = set()
    events = [(time, operation) for operation in history for time in (operation.start, operation.end)]
    for time, operation in sorted(events, key=lambda event: event[0]):
        if time == operation.start:
            running.add(operation)
            continue
        reachable = _reachable(states, running)
        running.remove(operation)
        is_optional = operation.may_be_lost or operation.result == UNKNOWN
        states = {(value, applied - {operation}) for value, applied in reachable if is_optional or operation in applied}
        if not states:
            values = {value for value, _ in reachable}
            recent = "\n".join([str(other) for other in history if other.start < time][-20:])
            raise Violation(f"{operation} fits none of the values {values}. The key began as {initial}. Its last operations:\n{recent}")


def _reachable(states, running):
    found, unexpanded = set(states), list(states)
    while unexpanded:
        value, applied = unexpanded.pop()
        for operation in running - applied:
            new_value, result = operation.apply(value)
            state = (new_value, applied | {operation})
            if operation.result in (UNKNOWN, result) and state not in found:
                found.add(state)
                unexpanded.append(state)
    return found
