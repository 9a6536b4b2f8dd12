# SPDX-License-Identifier: BSD-3-Clause
"""A pipeline has the effects of its commands sent one by one, although its commands share their admission checks and
reuse the entries that were prefetched for them."""
import random

import pytest

from keel import keel_only
from resp import Error, encode

pytestmark = keel_only


def random_command(draw):
    key, other = ("key%d" % draw.randrange(6) for _ in range(2))
    value = draw.choice(["1", "200", "ab", "cd", "x" * 40, "y" * 40, "z" * 300, "w" * 2000])
    db = draw.randrange(2)
    if draw.random() < 0.12:
        return draw.choice([
            ("SELECT", db), ("SWAPDB", 0, 1), ("FLUSHDB",), ("FLUSHALL", "ASYNC"), ("MULTI",), ("EXEC",), ("EXEC",), ("EXEC",),
            ("WATCH", key), ("EVAL", "redis.call('DEL', KEYS[1]) return redis.call('SET', KEYS[2], 'lua')", 2, key, other),
            ("CONFIG", "SET", "maxmemory", draw.choice([0, 0, 0, 1])),
            ("CONFIG", "SET", "min-replicas-to-write", draw.choice([0, 0, 0, 1])),
            ("ACL", "SETUSER", "default", "resetkeys", draw.choice(["allkeys", "allkeys", "~key[0-2]"]))])
    return draw.choice([
        ("GET", key), ("GET", key), ("GET",), ("MGET", key, other, key), ("SET", key, value), ("SET", key, value, "EX", 9000),
        ("MSET", key, value, other, "v", key, "last"), ("INCR", key), ("APPEND", key, value), ("DEL", key, other), ("GETDEL", key),
        ("RENAME", key, other), ("MOVE", key, db), ("COPY", key, other, "REPLACE"), ("EXPIRE", key, 9000), ("EXPIRE", key, -1),
        ("PERSIST", key), ("HSET", key, "f", value), ("HGET", key, "f"), ("HDEL", key, "f"), ("RPUSH", key, value), ("LPOP", key),
        ("SADD", key, value), ("SREM", key, value), ("ZADD", key, 1, value), ("ZPOPMIN", key), ("TYPE", key)])


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_random_pipeline_equals_single_commands(start, appendonly):
    draw = random.Random(36)
    commands = [random_command(draw) for _ in range(6000)]
    piped, single = (start({"appendonly": appendonly}).client() for _ in range(2))
    for at in range(0, len(commands), 100):
        batch = commands[at:at + 100]
        assert list(zip(batch, piped.pipeline(batch))) == [(words, single(*words)) for words in batch]


def test_observers_that_begin_inside_a_pipeline_see_the_rest(server, c, c3):
    subscriber = server.client()
    subscriber("SUBSCRIBE", "__keyevent@0__:set")
    c.pipeline([("SET", "a", 1), ("CONFIG", "SET", "notify-keyspace-events", "E$"), ("SET", "b", 1),
                ("CONFIG", "SET", "notify-keyspace-events", ""), ("SET", "c", 1), ("PUBLISH", "__keyevent@0__:set", "end")])
    assert [subscriber.read()[2] for _ in range(2)] == [b"b", b"end"]

    assert c.pipeline([("SET", "a", 1), ("WATCH", "a"), ("SET", "a", 2), ("MULTI",), ("EXEC",)])[-1] is None

    assert c3.pipeline([("GET", "a"), ("CLIENT", "TRACKING", "ON"), ("GET", "b")]) == [b"2", "OK", b"1"]
    c.pipeline([("SET", "a", 3), ("SET", "b", 3)])
    assert list(c3.read()) == [b"invalidate", [b"b"]]


def test_session_state_changes_inside_a_pipeline(c):
    commands = [("INCR", "n"), ("CLIENT", "REPLY", "SKIP"), ("INCR", "n"), ("INCR", "n"), ("SUBSCRIBE", "news"), ("INCR", "n"),
                ("RESET",), ("INCR", "n")]
    c.send_raw(b"".join(encode(*words) for words in commands))
    replies = [c.read() for _ in range(6)]
    assert replies[:2] == [1, 3] and isinstance(replies[3], Error) and replies[5] == 4


def test_a_large_range_is_not_changed_by_the_writes_behind_it(c):
    value = bytes(range(256)) * 400
    c("SET", "k", value)
    replies = c.pipeline([("GETRANGE", "k", 7, -9), ("GETRANGE", "k", 5, 20_000), ("SETRANGE", "k", 100, "changed"),
                          ("GETRANGE", "k", 100, -1), ("DEL", "k")])
    assert replies == [value[7:-8], value[5:20_001], len(value), b"changed" + value[107:], 1]


def test_no_touch_holds_after_touch(c):
    c("SET", "k", "v")
    for key in "ab":
        c("RESTORE", key, 0, c("DUMP", "k"), "IDLETIME", 5000)
    c("CLIENT", "NO-TOUCH", "ON")
    *_, touched, read = c.pipeline([("TOUCH", "a"), ("GET", "b"), ("OBJECT", "IDLETIME", "a"), ("OBJECT", "IDLETIME", "b")])
    assert touched < 5000 <= read
