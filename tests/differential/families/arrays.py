# SPDX-License-Identifier: BSD-3-Clause
"""The AR* commands.

Redis' DEBUG DIGEST also hashes the gaps of an array. So commands that choose where to write are not spoiled, and an array
with a huge index is deleted at once.
"""
from compare import Step, exact

WEIGHT = 10
PEERS = ("redis 8.8",)
LAST = 2**64 - 2
READS = {"array": ([b"ARSCAN", b"", b"0", b"%d" % LAST], exact)}
VALUES = [b"", b"0", b"7", b"-300", b"007", b"1.5", b"2.0", b"-0.25", b"0.1", b"1e3", b"inf", b"9223372036854775807",
          b"a", b"Ab", b"a b\nc", b"\xff", b"x" * 200, b"xy" * 150]
PATTERNS = {b"EXACT": VALUES, b"MATCH": [b"", b"a", b"B", b"0", b"yx"], b"GLOB": [b"*", b"", b"a*", b"?", b"[0-9]*", b"*Y"],
            b"RE": [b"^a", b"b.c$", b"^-?[[:digit:]]+$", b"(xy){3,}|7", b"\\<b", b"\\d\\.", b"", b"(", b"[a", b"(a)\\1"]}


def one(g):
    return g.choice(COMMANDS)(g)


def _key(g):
    return g.choice([b"array:1", b"array:2", b"array:3"])


def _index(g):
    return g.rng.randrange(g.choice([8, 8, 30, 300]))


def _range(g):
    return [_index(g), _index(g)]


def _values(g):
    return g.rng.choices(VALUES, k=g.choice([1, 1, 3, 30]))


def _grep(g):
    predicates = [(chance, [g.anycase(test), g.choice(PATTERNS[test])]) for chance, test in zip((1, 0.5), g.rng.sample(list(PATTERNS), 2))]
    options = g.some(*predicates, (0.3, [b"AND"]), (0.1, [b"OR"]), (0.3, [b"NOCASE"]), (0.3, [b"WITHVALUES"]),
                     (0.3, [b"LIMIT", g.small(0, 5)]))
    has_regex = b"RE" in map(bytes.upper, options)  # Redis accepts some malformed expressions
    return Step([b"ARGREP", _key(g)] + [g.choice([b"-", b"+", _index(g)]) for _ in range(2)] + options, fixed=has_regex)


def _aggregate(g):
    operation = g.choice([b"SUM", b"MIN", b"MAX", b"AND", b"OR", b"XOR", b"USED", b"MATCH"])
    return Step([b"AROP", _key(g), *_range(g), g.anycase(operation)] + g.some((operation == b"MATCH", [g.choice(VALUES)])))


def _highest_indexes(g):
    index, cursor = (g.choice([2**63, LAST]) + g.rng.randint(-2, 1) for _ in range(2))
    commands = [[b"ARSET", index, b"a", b"b"], [b"ARSEEK", cursor], [b"ARINSERT", b"c", b"d"], [b"ARNEXT"], [b"ARLEN"],
                [b"ARLASTITEMS", 3], [b"ARSCAN", LAST, 0], [b"ARRING", 3, b"e"], [b"ARSCAN", 0, LAST], [b"DEL"]]
    requests = [[name, b"array:high", *arguments] for name, *arguments in commands]
    return Step(requests[0], session=lambda client: client.pipeline(requests), fixed=True)


COMMANDS = [
    _grep, _grep, _aggregate, _aggregate, _highest_indexes,
    lambda g: Step([b"ARSET", _key(g), _index(g), *_values(g)], fixed=True),
    lambda g: Step([b"ARMSET", _key(g)] + [argument for value in _values(g) for argument in (_index(g), value)], fixed=True),
    lambda g: Step([b"ARSEEK", _key(g), _index(g)], fixed=True),
    lambda g: Step([b"ARINSERT", _key(g), *_values(g)], fixed=True),
    lambda g: Step([b"ARRING", _key(g), g.small(0, 40), *_values(g)], fixed=True),
    lambda g: Step([g.choice([b"ARDEL", b"ARDELRANGE", b"ARMGET"]), _key(g), *_range(g)] + g.some((0.3, _range(g)))),
    lambda g: Step([b"ARGET", _key(g) if g.chance(0.8) else g.key(), g.small(0, 8)]),
    lambda g: Step([b"ARGETRANGE", _key(g), *_range(g)]),
    lambda g: Step([b"ARSCAN", _key(g), *_range(g)] + g.some((0.5, [b"LIMIT", g.small(0, 5)]))),
    lambda g: Step([b"ARLASTITEMS", _key(g), g.small(-1, 20)] + g.some((0.5, [b"REV"]))),
    lambda g: Step([g.choice([b"ARLEN", b"ARCOUNT", b"ARNEXT"]), _key(g)]),
]
