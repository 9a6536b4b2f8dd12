# SPDX-License-Identifier: BSD-3-Clause
"""Decides in O(n log n) whether a history of registers is linearizable. Each key is checked separately.

No search is needed because written values are unique, so each read names its write (Gibbons and Korach, "Testing Shared
Memories", 1997):

1. A write with an unknown outcome took effect if its value was seen: by a read, or by a compare-and-set that took effect.
   Otherwise it is left out, which cannot invalidate any linearization. Its end is infinitely late.
2. A write, the reads of its value, the compare-and-set that replaced the value, the reads of that one, and so on, form a
   chain. Every linearization has the operations of a chain together and in this order, so real time must allow that order.

       write a, {read a, read a}, cas a->b, {read b}, cas b->c

3. Chain A must precede chain B if an operation of A ended before one of B started. This relation must have no cycle. If it
   has one, it has one of two chains: take the member of the cycle with the earliest end, and its predecessor.
"""
import bisect
import collections
import dataclasses
import itertools
import math
from collections.abc import Iterable

from .history import INITIAL, Kind, Operation, Outcome

# The write of the initial value, before all other operations.
CREATION = Operation("", Kind.WRITE, Outcome.OK, -math.inf, -math.inf, INITIAL)


@dataclasses.dataclass
class Witness:
    """Why a history is not linearizable, and the operations that show it."""
    reason: str
    operations: list[Operation]

    def __str__(self) -> str:
        shown = sorted(set(self.operations) - {CREATION}, key=lambda operation: operation.start)
        return "\n  ".join([self.reason, *map(str, shown)])


class _NotLinearizable(Exception):
    def __init__(self, reason: str, *operations: Operation) -> None:
        self.witness = Witness(reason, list(operations))


@dataclasses.dataclass
class _Chain:
    head: Operation
    first_to_end: Operation
    last_to_start: Operation


def find_violation(history: Iterable[Operation]) -> Witness | None:
    by_key = collections.defaultdict(list)
    for operation in history:
        by_key[operation.key].append(operation)
    try:
        for operations in by_key.values():
            _check_order_of_chains(_build_chains(_effective(operations)))
    except _NotLinearizable as error:
        return error.witness
    return None


def _end(operation: Operation) -> float:
    return operation.end if operation.outcome is Outcome.OK else math.inf


def _effective(operations: list[Operation]) -> list[Operation]:
    """The operations that must have taken effect (rule 1)."""
    writes = {INITIAL: CREATION}
    for operation in operations:
        if operation.kind is not Kind.READ and writes.setdefault(operation.value, operation) is not operation:
            raise ValueError(f"the value of this write is not unique: {operation}")
    effective = [CREATION] + [operation for operation in operations if operation.outcome is Outcome.OK]
    included = set(effective)
    for operation in effective:  # grows during the loop
        if operation.kind is Kind.WRITE:
            continue
        write = writes.get(operation.value if operation.kind is Kind.READ else operation.expected)
        if write is None:
            raise _NotLinearizable("an operation saw a value that no client wrote", operation)
        if write.outcome is Outcome.REFUSED:
            raise _NotLinearizable("an operation saw the value of a refused write", write, operation)
        if write not in included:
            included.add(write)
            effective.append(write)
    return effective


def _build_chains(effective: list[Operation]) -> list[_Chain]:
    reads: dict[str, list[Operation]] = collections.defaultdict(list)
    successors: dict[str, Operation] = {}
    for operation in effective:
        if operation.kind is Kind.READ:
            reads[operation.value].append(operation)
        elif operation.kind is Kind.CAS and successors.setdefault(operation.expected, operation) is not operation:
            raise _NotLinearizable("two compare-and-set operations replaced the same value", successors[operation.expected], operation)
    chains = []
    for head in effective:
        if head.kind is Kind.WRITE:
            stages = [[head], reads[head.value]]
            write = head
            while write.value in successors:
                write = successors.pop(write.value)
                stages += [[write], reads[write.value]]
            chains.append(_ordered_chain(stages))
    if successors:
        raise _NotLinearizable("compare-and-set operations replaced each other's values in a cycle", *successors.values())
    return chains


def _ordered_chain(stages: list[list[Operation]]) -> _Chain:
    """Rule 2. The operations of one stage may have any order."""
    head = last_to_start = stages[0][0]
    for stage in stages[1:]:
        for operation in stage:
            if _end(operation) < last_to_start.start:
                raise _NotLinearizable("an operation ended before another started, but their values require the opposite order",
                                       head, operation, last_to_start)
        last_to_start = max([last_to_start, *stage], key=lambda operation: operation.start)
    return _Chain(head, min(itertools.chain(*stages), key=_end), last_to_start)


def _later_start(one: _Chain, other: _Chain) -> _Chain:
    return one if one.last_to_start.start >= other.last_to_start.start else other


def _check_order_of_chains(chains: list[_Chain]) -> None:
    """Rule 3."""
    chains.sort(key=lambda chain: _end(chain.first_to_end))
    ends = [_end(chain.first_to_end) for chain in chains]
    # latest[i] is the chain with the latest start among chains[0] to chains[i].
    latest = list(itertools.accumulate(chains, _later_start))
    for index, chain in enumerate(chains):
        predecessors = min(index, bisect.bisect_left(ends, chain.last_to_start.start))
        if predecessors and ends[index] < latest[predecessors - 1].last_to_start.start:
            other = latest[predecessors - 1]
            raise _NotLinearizable("a value was seen after it had been overwritten: a stale read or a lost write",
                                   other.first_to_end, other.last_to_start, chain.first_to_end, chain.last_to_start,
                                   other.head, chain.head)
