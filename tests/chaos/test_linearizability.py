# SPDX-License-Identifier: BSD-3-Clause
"""The linearizability checker: hand-made histories, and random ones compared with a search. These tests start no server."""
import collections
import dataclasses
import random

import pytest

from chaos_harness.consistency.history import INITIAL, Kind, Operation, Outcome
from chaos_harness.consistency.linearizability import find_violation

OK, UNKNOWN, REFUSED = Outcome.OK, Outcome.UNKNOWN, Outcome.REFUSED


def read(value, start, end, outcome=OK, key="k"):
    return Operation(key, Kind.READ, outcome, start, end, value)


def write(value, start, end, outcome=OK, key="k"):
    return Operation(key, Kind.WRITE, outcome, start, end, value)


def cas(expected, value, start, end, outcome=OK):
    return Operation("k", Kind.CAS, outcome, start, end, value, expected)


def search(operations, value=INITIAL):
    """The definition of linearizability for one key: tries every order, with and without each operation of unknown outcome."""
    required = [operation for operation in operations if operation.outcome is OK]
    if not required:
        return True
    first_end = min(operation.end for operation in required)
    for operation in operations:
        needs = {Kind.READ: operation.value, Kind.WRITE: value, Kind.CAS: operation.expected}[operation.kind]
        if operation.outcome is not REFUSED and operation.start <= first_end and needs == value:
            if search([other for other in operations if other is not operation], operation.value):
                return True
    return False


GOOD = {
    "nothing": [],
    "a key that does not exist": [read(INITIAL, 0, 1)],
    "a sequence": [write("a", 0, 1), read("a", 2, 3), cas("a", "b", 4, 5), read("b", 6, 7)],
    "reads during a write": [write("a", 0, 9), read(INITIAL, 1, 2), read("a", 3, 4)],
    "concurrent writes in either order": [write("a", 0, 5), write("b", 1, 6), read("a", 7, 8)],
    "equal times are concurrent": [write("a", 0, 1), read(INITIAL, 1, 2)],
    "an unknown write never takes effect": [write("a", 0, 1, UNKNOWN), read(INITIAL, 2, 3)],
    "an unknown write takes effect much later": [write("a", 0, 1, UNKNOWN), write("b", 2, 3), read("b", 4, 5), read("a", 6, 7)],
    "a chain of unknown operations": [cas("b", "c", 0, 1, UNKNOWN), cas("a", "b", 2, 3, UNKNOWN), write("a", 4, 5, UNKNOWN),
                                      read("c", 6, 7)],
    "an unknown compare-and-set loses": [write("a", 0, 1), cas("a", "b", 2, 3, UNKNOWN), cas("a", "c", 4, 5)],
    "a refused write has no effect": [write("a", 0, 1), write("b", 2, 3, REFUSED), read("a", 4, 5)],
    "a failed read says nothing": [write("a", 0, 1), read(INITIAL, 2, 3, UNKNOWN), read(INITIAL, 2, 3, REFUSED)],
}
BAD = {
    "a stale read": ([write("a", 0, 1), write("b", 2, 3), read("a", 4, 5)], "overwritten"),
    "a lost write": ([write("a", 0, 1), read(INITIAL, 2, 3)], "overwritten"),
    "a value goes back during a write": ([write("a", 0, 9), read("a", 1, 2), read(INITIAL, 3, 4)], "overwritten"),
    "readers disagree on the order": ([write("a", 0, 1), write("b", 0, 1), read("a", 2, 3), read("b", 4, 5)], "overwritten"),
    "an unknown write is seen and then lost": ([write("a", 0, 1), write("b", 2, 3, UNKNOWN), read("b", 4, 5), read("a", 6, 7)],
                                               "overwritten"),
    "an unknown write takes effect twice": ([write("a", 0, 1, UNKNOWN), read("a", 2, 3), write("b", 4, 5), read("a", 6, 7)],
                                            "overwritten"),
    "a compare-and-set of an old value": ([write("a", 0, 1), write("b", 2, 3), cas("a", "c", 4, 5)], "overwritten"),
    "a read from the future": ([read("a", 0, 1), write("a", 2, 3, UNKNOWN)], "opposite order"),
    "a lost compare-and-set": ([write("a", 0, 1), cas("a", "b", 2, 3), read("a", 4, 5)], "opposite order"),
    "a refused write is read": ([write("a", 0, 1, REFUSED), read("a", 2, 3)], "refused"),
    "a refused write is replaced": ([write("a", 0, 1, REFUSED), cas("a", "b", 2, 3, UNKNOWN), read("b", 4, 5)], "refused"),
    "a value from nowhere": ([read("a", 0, 1)], "no client wrote"),
    "two clients get a lock": ([cas(INITIAL, "a", 0, 3), cas(INITIAL, "b", 1, 2)], "same value"),
    "a cycle": ([cas("a", "b", 0, 1), cas("b", "a", 0, 1)], "cycle"),
}


@pytest.mark.parametrize("name", GOOD)
def test_accepts(name):
    assert search(GOOD[name])
    assert find_violation(GOOD[name]) is None


@pytest.mark.parametrize("name", BAD)
def test_rejects(name):
    history, reason = BAD[name]
    assert not search(history)
    assert reason in find_violation(history).reason


def test_keys_are_independent():
    history = [write("a", 0, 1, key="x"), write("b", 2, 3, key="y"), read("a", 4, 5, key="x")]
    assert find_violation(history) is None
    assert "no client wrote" in find_violation(history + [read("a", 6, 7, key="y")]).reason


def test_values_must_be_unique():
    with pytest.raises(ValueError, match="not unique"):
        find_violation([write("a", 0, 1), write("a", 2, 3)])


def execute(rng, count, spread):
    """The history of a correct register. Operation i takes effect at time i, if at all; an unknown one may have ended before."""
    history, values = [], [INITIAL]
    for now in range(count):
        kind, outcome = rng.choice(list(Kind)), rng.choice([OK, OK, OK, UNKNOWN, UNKNOWN, REFUSED])
        applied = outcome is OK or (outcome is UNKNOWN and rng.random() < 0.5)
        start = now - rng.randint(0, spread)
        end = now + rng.randint(0, spread) if outcome is OK else start
        value = values[-1] if kind is Kind.READ else f"v{now}"
        history.append(Operation("k", kind, outcome, start, end, value, values[-1] if applied else rng.choice(values[-3:])))
        if applied and kind is not Kind.READ:
            values.append(value)
    return history


def corrupt(rng, history):
    """Changes the time, the outcome, or the seen value of one operation."""
    index = rng.randrange(len(history))
    operation, shift = history[index], rng.randint(-5, 5)
    seen = rng.choice([INITIAL, "stray"] + [other.value for other in history])
    history[index] = dataclasses.replace(operation, **rng.choice([
        {"start": operation.start + shift, "end": operation.end + shift}, {"outcome": rng.choice(list(Outcome))},
        {"value": seen} if operation.kind is Kind.READ else {"expected": seen}]))


@pytest.mark.parametrize("seed", range(4))
def test_agrees_with_a_search_of_all_orders(seed):
    rng, verdicts = random.Random(seed), collections.Counter()
    for _ in range(1500):
        history = execute(rng, rng.randint(2, 8), rng.randint(0, 3))
        for _ in range(rng.randint(1, 5)):
            corrupt(rng, history)
        rng.shuffle(history)
        witness = find_violation(history)
        assert (witness is None) == search(history), "\n".join(map(repr, history))
        verdicts[witness and witness.reason] += 1
    assert verdicts[None] > 300 and verdicts.total() - verdicts[None] > 300
    assert len(verdicts) == 7, "every reason occurs"


def test_a_long_history_with_many_unknown_outcomes_has_a_short_witness():
    history = execute(random.Random(1), 50_000, spread=30)
    assert find_violation(history) is None
    old = next(operation for operation in history[25_000:] if operation.kind is Kind.WRITE and operation.outcome is OK)
    stale = read(old.value, 26_000, 26_001)
    witness = find_violation(history + [stale])
    assert stale in witness.operations
    assert str(stale) in str(witness) and len(str(witness).splitlines()) <= 7
