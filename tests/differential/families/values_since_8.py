# SPDX-License-Identifier: BSD-3-Clause
"""String, bitmap and sorted set commands and options that Redis or Valkey added after Redis 8.0."""
from compare import Step, near

WEIGHT = 15
PEERS = ("redis 8.8", "valkey 9.1")
VALUES = [b"", b"1", b"10", b"-7", b"1.5", b"text", b"9223372036854775807", b"\xf0\x0f" * 40]
DIGEST_OF_EMPTY = b"2d06800538d394c2"


def one(g):
    return g.choice(SHARED + (REDIS if g.peer.startswith("redis") else VALKEY))(g)


def _key(g):
    return g.choice([b"a", b"b", b"c"]) if g.chance(0.9) else _zset(g)


def _zset(g):
    return g.choice([b"d", b"e", b"f"])


def _comparison(g):
    keyword = g.choice([b"IFEQ", b"IFNE", b"IFDEQ", b"IFDNE"]) if g.peer.startswith("redis") else b"IFEQ"
    digests = [DIGEST_OF_EMPTY, DIGEST_OF_EMPTY.upper(), b"0" * 16, b"z" * 16, b"12"]
    return [g.anycase(keyword), g.choice(digests if keyword.startswith(b"IFD") else VALUES)]


def _set(g):
    return Step([b"SET", _key(g), g.choice(VALUES)] + g.some(
        (0.7, _comparison(g)), (0.1, _comparison(g)), (0.3, [b"GET"]), (0.3, g.expiry_option(b"KEEPTTL")),
        (0.05, [g.choice([b"NX", b"XX"])])))


def _msetex(g):
    count = g.rng.randint(1, 3)
    return Step([b"MSETEX", count] + [w for _ in range(count) for w in (_key(g), g.choice(VALUES))] + g.some(
        (0.4, [g.choice([b"NX", b"XX"])]), (0.7, g.expiry_option(b"KEEPTTL")), (0.1, g.expiry_option(b"KEEPTTL"))))


def _increx(g):
    keyword, number = g.choice([(b"BYINT", g.integer), (b"BYFLOAT", g.float)])
    return Step([b"INCREX", _key(g)] + g.some(
        (0.8, [keyword, number()]), (0.3, [b"LBOUND", number()]), (0.3, [b"UBOUND", number()]), (0.4, [b"SATURATE"]),
        (0.5, g.expiry_option(b"PERSIST")), (0.2, [b"ENX"])))


def _bitop(g):
    return Step([b"BITOP", g.anycase(g.choice([b"DIFF", b"DIFF1", b"ANDOR", b"ONE"]))] + [_key(g) for _ in range(g.rng.randint(2, 5))])


def _aggregate_count(g):
    head = g.choice([[b"ZUNION"], [b"ZINTER"], [b"ZUNIONSTORE", _zset(g)], [b"ZINTERSTORE", _zset(g)]])
    count = g.rng.randint(1, 3)
    weights = [g.choice([b"0", b"2", b"-1.5", b"inf"]) for _ in range(count)]
    return Step(head + [count] + [_zset(g) for _ in range(count)] + g.some(
        (1, [b"AGGREGATE", g.anycase(b"COUNT")]), (0.4, [b"WEIGHTS"] + weights), (len(head) == 1, [b"WITHSCORES"])))


SHARED = [
    _set, _set, _msetex,
    lambda g: Step([g.choice([b"GET", b"GET", b"DEL"]), _key(g)]),
    lambda g: Step([b"PEXPIRETIME", _key(g)], near(60_000)),
    lambda g: Step([b"ZADD", _zset(g), g.rng.randint(0, 9), g.choice([b"x", b"y", b"z"])]),
    lambda g: Step([b"DEL", _zset(g)]) if g.chance(0.3) else Step([b"ZRANGE", _zset(g), 0, -1, b"WITHSCORES"]),
]
REDIS = [
    _increx, _increx, _increx, _bitop, _aggregate_count,
    lambda g: Step([b"DELEX", _key(g)] + g.some((0.9, _comparison(g)), (0.05, _comparison(g)))),
    lambda g: Step([b"DIGEST", _key(g)]),
]
VALKEY = [lambda g: Step([b"DELIFEQ", _key(g), g.choice(VALUES)])]
