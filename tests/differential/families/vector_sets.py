# SPDX-License-Identifier: BSD-3-Clause
"""Vector sets. Each step is the whole life of one small set, because DUMP, COPY and DEBUG DIGEST of a set differ from Redis'."""
import json
import struct

from compare import Step, exact, kind
from resp import Error

WEIGHT = 2
PEERS = ("redis 8.8",)
KEY = "vector-set"
NAMES = ["a", "b", "bb", "c", "\0", "10", ""]
VALUES = [0, 1, 5, -2, 2.5, "5", "abc", "b", "", [1, "b"], []]
OPERATORS = "and or && || == != < <= > >= in + - * / % **".split()
BAD_OPTIONS = ["FOO", "M 3", "M 5", "M", "EF 0", "EF 1000001", "BIN", "COUNT 0", "EPSILON 0", "FILTER-EF 0", "FILTER (1"]


def one(g):
    dimension = g.choice([1, 2, 3, 9, 70])
    reduction = ["REDUCE", g.rng.randint(1, dimension - 1)] if dimension > 1 and g.chance(0.3) else []
    options = g.choice([[], ["Q8"], ["NOQUANT"], ["BIN"]]) + g.some((0.3, ["M", 8]))

    def add():
        return ["VADD", KEY, *(reduction if g.chance(0.97) else []), *_vector(g, dimension), g.choice(NAMES), *options,
                *g.some((0.6, ["SETATTR", _attributes(g)]), (0.1, ["EF", 50]), (0.05, g.choice(BAD_OPTIONS).split()))]

    commands = [g.choice([add, lambda: _search(g, dimension), lambda: _other(g)])() for _ in range(30)] + [["DEL", KEY]]
    return Step(commands[0], session=lambda client: list(zip(commands, client.pipeline(commands))),
                same=lambda ours, theirs: all(_same(command, a, b) for (command, a), (_, b) in zip(ours, theirs)))


def _vector(g, dimension):
    values = [round(g.rng.uniform(-9, 9), 3) for _ in range(dimension + g.chance(0.03))]
    return ["VALUES", len(values), *values] if g.chance(0.5) else ["FP32", struct.pack("<%df" % len(values), *values)]


def _attributes(g):
    return json.dumps({name: g.choice(VALUES + [True, False, None, {}]) for name in "xyz" if g.chance(0.9)})


def _expression(g, depth):
    if depth == 0 or g.chance(0.2):
        return g.choice(["", "", "not ", "!"]) + (g.choice([".x", ".y", ".z"]) if g.chance(0.5) else json.dumps(g.choice(VALUES)))
    return g.choice(["%s %s %s", "(%s %s %s)"]) % (_expression(g, depth - 1), g.choice(OPERATORS), _expression(g, depth - 1))


def _search(g, dimension):
    return ["VSIM", KEY, *(["ELE", g.choice(NAMES)] if g.chance(0.3) else _vector(g, dimension)), *g.some(
        (0.6, ["WITHSCORES"]), (0.3, ["WITHATTRIBS"]), (0.6, ["FILTER", _expression(g, 2)]), (0.2, ["EPSILON", "0.43217"]),
        (0.2, ["TRUTH"]), (0.8, ["NOTHREAD"]), (0.05, g.choice(BAD_OPTIONS).split()))]


def _other(g):
    name = g.choice(NAMES)
    start, end = (g.choice([infinite, "[" + g.choice(NAMES), "(" + g.choice(NAMES)]) for infinite in "-+")
    command, *arguments = g.choice([
        ["VCARD"], ["VDIM"], ["VINFO"], ["TYPE"], ["VEMB", name], ["VEMB", name, "RAW"], ["VGETATTR", name], ["VISMEMBER", name],
        ["VREM", name], ["VSETATTR", name, g.choice(["", _attributes(g)])], ["VRANDMEMBER", g.choice([0, 10, "x"])], ["VLINKS", "none"],
        ["VRANGE", start, end, *g.some((0.5, [g.choice([-1, 0, 2])]))]])
    return [command, KEY, *arguments]


def _rows(reply, width):
    if isinstance(reply, dict):
        return [[name, *(rest if width == 3 else [rest])] for name, rest in reply.items()]
    return [reply[at:at + width] for at in range(0, len(reply), width)]


def _same(command, ours, theirs):
    if isinstance(ours, Error) or kind(ours) is not kind(theirs) or not ours:
        return exact(ours, theirs)
    if command[0] == "VINFO":
        return all(a == b or a[0] == b[0] in ("max-level", "vset-uid", "hnsw-max-node-uid")
                   for a, b in zip(_rows(ours, 2), _rows(theirs, 2), strict=True))
    if command[0] == "VEMB":  # equal doubles can be printed with different last digits
        at = 2 if "RAW" in command else 0
        return exact(ours[:at], theirs[:at]) and [(kind(x), float(x)) for x in ours[at:]] == [(kind(x), float(x)) for x in theirs[at:]]
    if command[0] not in ("VSIM", "VRANDMEMBER"):
        return exact(ours, theirs)
    # Ties have no order, and float sums are rounded differently.
    ours, theirs = (_rows(reply, 1 + ("WITHSCORES" in command) + ("WITHATTRIBS" in command)) for reply in (ours, theirs))
    if "WITHSCORES" not in command:
        return sorted(ours) == sorted(theirs)
    return len(ours) == len(theirs) and all(abs(float(a[1]) - float(b[1])) < 1e-6 for a, b in zip(ours, theirs)) and all(
        a[::2] == b[::2] and abs(float(a[1]) - float(b[1])) < 1e-6 for a, b in zip(sorted(ours), sorted(theirs)))
