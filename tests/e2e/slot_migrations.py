# SPDX-License-Identifier: BSD-3-Clause
"""Starts and observes atomic slot migrations."""
from clusters import ask, id_of, order, slot_of
from keel import wait_for

ENDED = ("success", "failed", "cancelled")
TAG = "{move}"
SLOT = slot_of(TAG)  # belongs to the first of two or three primaries


def text_of(value):
    return value.decode() if isinstance(value, bytes) else value


def fields(flat):
    return {text_of(name): text_of(value) for name, value in zip(flat[::2], flat[1::2])}


def jobs(node):
    """CLUSTER GETSLOTMIGRATIONS, newest first."""
    return [fields(job) for job in ask(node, "GETSLOTMIGRATIONS")]


def begin(source, target, first=SLOT, last=SLOT):
    order(source, "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", id_of(target))


def wait_state(node, *states, seconds=30):
    """The node's newest job, once it is in one of these states."""
    seen = []

    def is_there():
        seen[:] = jobs(node)[:1]
        return seen and seen[0]["state"] in states + ENDED
    try:
        wait_for(is_there, seconds)
    except AssertionError:
        raise AssertionError("no job reached %s: %s" % (states, seen)) from None
    assert seen[0]["state"] in states, seen[0]
    return seen[0]


def migrate(source, target, first=SLOT, last=SLOT):
    begin(source, target, first, last)
    job = wait_state(source, "success")
    wait_state(target, "success")
    return job


def run(node, *words):
    with node.client() as c:
        return c(*words)


def hold_snapshot(node, is_held=True):
    """While held, a snapshot of at least 2,000 keys takes minutes."""
    assert run(node, "CONFIG", "SET", "slice-delay", 1_000_000 if is_held else 0) == "OK"


def stored(node, slot=SLOT):
    """Keys of the slot in database 0, including hidden ones."""
    return ask(node, "COUNTKEYSINSLOT", slot)


def put_keys(node, count, value="v", prefix=TAG):
    with node.client() as c:
        assert set(c.pipeline(["SET", "%s%d" % (prefix, i), value] for i in range(count))) == {"OK"}


def put_all_types(c, size=700):
    """Each type in each encoding, with TTLs on keys and on fields."""
    many = [str(i) for i in range(size)]
    pairs = [word for i in many for word in (i, "value-" + i)]
    commands = [["SET", "integer", 12], ["SET", "text", "a\r\nb"], ["SET", "long", "x" * 600_000], ["SET", "ttl", "v", "EX", 9000],
                ["RPUSH", "short-list", "a", 1], ["RPUSH", "list", *pairs * 4, "y" * 20_000],
                ["SADD", "integers", 1, 2], ["SADD", "short-set", "a"], ["SADD", "set", *pairs],
                ["ZADD", "short-zset", 1.5, "a"], ["ZADD", "zset", *pairs, "inf", "top", "-inf", "bottom", 0.1, "tenth"],
                ["HSET", "short-hash", "a", 1], ["HSET", "hash", *pairs], ["EXPIRE", "hash", 9000],
                ["HSET", "short-timed", "a", 1, "b", 2], ["HEXPIRE", "short-timed", 9000, "FIELDS", 1, "a"],
                ["HSET", "timed", *pairs], ["HEXPIRE", "timed", 9000, "FIELDS", 2, 3, 5], ["HEXPIRE", "timed", 7000, "FIELDS", 1, 4],
                ["XADD", "stream", "1-1", "f", "v"], ["XADD", "stream", "2-1", "f", "w"]]
    for command, name, *rest in commands:
        assert not hasattr(c(command, TAG + name, *rest), "code")
    assert c("XGROUP", "CREATE", TAG + "stream", "group", 0) == "OK"
    assert len(c("XREADGROUP", "GROUP", "group", "ann", "COUNT", 1, "STREAMS", TAG + "stream", ">")) == 1


def contents(c):
    """All keys of SLOT in the selected database, in a form that is the same on keel and Valkey."""
    def value(key):
        kind = c("TYPE", key)
        if kind == "hash":
            names = sorted(c("HKEYS", key))
            return names, c("HMGET", key, *names), c("HPEXPIRETIME", key, "FIELDS", len(names), *names)
        if kind == "stream":
            return c("XRANGE", key, "-", "+"), [entry[:2] for entry in c("XPENDING", key, "group", "-", "+", 10)]
        if kind == "zset":
            flat = c("ZRANGE", key, 0, -1, "WITHSCORES")
            return flat[::2], [float(score) for score in flat[1::2]]
        if kind == "set":
            return sorted(c("SMEMBERS", key))
        return c("GET", key) if kind == "string" else c("LRANGE", key, 0, -1)
    return {key: (value(key), c("PEXPIRETIME", key)) for key in c("CLUSTER", "GETKEYSINSLOT", SLOT, 100_000)}
