# SPDX-License-Identifier: BSD-3-Clause
"""The HEXPIRE family, HGETEX, HSETEX and HGETDEL. Against Redis 8.8, options also follow the fields."""
from compare import Step, exact, near
from families.hashes import pairs

WEIGHT = 15
PEERS = ("redis 8.0", "redis 8.8")


def one(g):
    return g.choice(MAKERS)(g)


def _key(g):
    return g.choice([b"ttl:1", b"ttl:2"]) if g.chance(0.95) else b"ttl:string"


def _fields(g, with_values=False):
    names = [b"f%d" % g.rng.randint(0, 5) for _ in range(g.rng.randint(1, 3))]
    return [g.anycase(b"FIELDS"), len(names)] + [w for name in names for w in ([name, g.value()] if with_values else [name])]


def _command(g, head, fields, *options):
    if g.peer == "redis 8.0":  # a mutation could produce an order that only keel accepts
        return Step(head + g.some(*options) + fields, fixed=True)
    return Step(head + g.some((1, fields), *options))


def _expire(g):
    name = g.choice([b"EXPIRE", b"PEXPIRE", b"EXPIREAT", b"PEXPIREAT"])
    return _command(g, [b"H" + name, _key(g), g.expiry(name)], _fields(g), (0.6, [g.anycase(g.choice([b"NX", b"XX", b"GT", b"LT"]))]))


def _read_ttl(g):
    name, tolerance = g.choice([(b"HTTL", 60), (b"HPTTL", 60_000), (b"HEXPIRETIME", 60), (b"HPEXPIRETIME", 60_000)])

    def same(ours, theirs):
        if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
            return all(map(near(tolerance), ours, theirs))
        return exact(ours, theirs)

    return Step([name, _key(g)] + _fields(g), same)


def _set(g):
    return _command(g, [b"HSETEX", _key(g)], _fields(g, True), (0.8, g.expiry_option(b"KEEPTTL")), (0.3, [g.choice([b"FNX", b"FXX"])]))


MAKERS = [
    _expire, _expire, _read_ttl, _read_ttl, _set, _set, _set,
    lambda g: _command(g, [b"HGETEX", _key(g)], _fields(g), (0.8, g.expiry_option(b"PERSIST"))),
    lambda g: Step([g.choice([b"HGETDEL", b"HPERSIST"]), _key(g)] + _fields(g)),
    lambda g: Step([g.choice([b"HSET", b"HSETNX", b"HINCRBY", b"HINCRBYFLOAT"]), _key(g), b"f1", g.number()]),
    lambda g: Step([b"HGETALL", _key(g)], pairs),
    lambda g: Step(g.choice([[b"SET", b"ttl:string", b"v"], [b"DEL", _key(g)], [b"COPY", b"ttl:1", b"ttl:2", b"REPLACE"]])),
]
