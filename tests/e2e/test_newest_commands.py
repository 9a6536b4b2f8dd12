# SPDX-License-Identifier: BSD-3-Clause
"""Commands and options of Redis 8.4 to 8.10 and Valkey 9, where one client, or one server, is not enough to see the fact.
tests/datatypes has what one client sees."""
import time

import pytest

from aof import crash, digest, rewritten
from group import primary, replica_of, together
from keel import PATIENCE, keel_only
from resp import Error
from test_blocking import blocked, silent, waiting

pytestmark = keel_only


def test_blmovem_waits_until_there_are_exactly_as_many(server, c):
    c("RPUSH", "src", "1", "2")
    b = waiting(server, c, "BLMOVEM", "src", "dst", "LEFT", "RIGHT", "0", "EXACTLY", "5", "BULK")
    c("RPUSH", "src", "3")
    c("LINSERT", "src", "BEFORE", "1", "0")
    silent(b)
    assert c("LRANGE", "src", "0", "-1") == [b"0", b"1", b"2", b"3"] and c("EXISTS", "dst") == 0
    c("RPUSH", "other", "4")
    c("LMOVE", "other", "src", "LEFT", "RIGHT")
    assert b.read() == [b"0", b"1", b"2", b"3", b"4"]
    assert c("LLEN", "dst") == 5 and c("EXISTS", "src") == 0
    blocked(c, 0)


def test_blmovem_takes_what_comes_up_to_its_count(server, c):
    b = waiting(server, c, "BLMOVEM", "src", "dst", "LEFT", "LEFT", "0", "COUNT", "3", "OBO")
    c("RPUSH", "src", "a", "b")
    assert b.read() == [b"b", b"a"] and c("LRANGE", "dst", "0", "-1") == [b"b", b"a"]


def test_a_small_wish_is_served_before_an_older_large_one(server, c):
    large = waiting(server, c, "BLMOVEM", "src", "dst", "LEFT", "RIGHT", "0", "EXACTLY", "3", "BULK")
    small = waiting(server, c, "BLMOVEM", "src", "dst", "LEFT", "RIGHT", "0", "EXACTLY", "2", "BULK")
    c("RPUSH", "src", "a", "b")
    assert small.read() == [b"a", b"b"]
    c("RPUSH", "src", "c", "d", "e")
    assert large.read() == [b"c", b"d", b"e"]


@pytest.mark.parametrize("words", [[], ["COUNT", "2", "OBO"], ["EXACTLY", "3", "BULK"]])
def test_blmovem_gives_up(c, words):
    c("RPUSH", "few", "1", "2")
    key = "few" if "EXACTLY" in words else "none"
    c.send("BLMOVEM", key, "dst", "LEFT", "LEFT", "0.05", *words)
    assert c.raw() == b"*-1\r\n"
    assert c.pipeline([["MULTI"], ["BLMOVEM", key, "dst", "LEFT", "LEFT", "0", *words], ["EXEC"]])[-1] == [None]


STEPS = """
RPUSH l a b c d e f g h i
LMOVEM l m LEFT LEFT COUNT 3 OBO
LMOVEM l m RIGHT RIGHT COUNT 2 BULK
EXPIRE l 1000
LMOVEM l l LEFT LEFT COUNT 9 OBO
LMOVEM l l LEFT RIGHT EXACTLY 2 BULK
BLMOVEM l m LEFT RIGHT 0
INCREX n BYINT 7 EX 1000
INCREX n BYFLOAT 0.1 EX 5 ENX
INCREX n BYFLOAT 100 UBOUND 9.5 SATURATE
INCREX gone
INCREX gone EXAT 1
ZADD z 1 a 2 b
SADD s b c
ZUNIONSTORE counts 2 z s AGGREGATE COUNT
ZINTERSTORE common 2 z s WEIGHTS 2 0.1 AGGREGATE COUNT
HSETEX h NX FIELDS 1 f 1
HSETEX h XX FNX FIELDS 2 g 2 i 3
HSETEX h NX FIELDS 1 f 9
XADD st 1-0 f v
XADD st 2-0 f v
XGROUP CREATE st g 0
XREADGROUP GROUP g a COUNT 1 STREAMS st >
XREADGROUP GROUP g b CLAIM 0 STREAMS st >
""".strip().splitlines()


def test_replicas_and_the_next_start_have_the_same_data(start):
    first = primary(start, {"appendonly": "yes"})
    second = replica_of(start, first)
    together(first, second)
    with first.client() as c:
        for line in STEPS:
            assert not isinstance(c(*line.split()), Error), line
        assert c("LRANGE", "l", "0", "-1") == [b"d", b"g", b"f"] and 900 < c("TTL", "l") <= 1000
        assert c("ZRANGE", "counts", "0", "-1", "WITHSCORES") == [b"a", b"1", b"c", b"1", b"b", b"2"]
    before = together(first, second)
    crash(first)
    assert digest(first) == before


def pending_stream(c, *entries):
    for entry in entries:
        c("XADD", "s", entry, "f", "v")
    c("XGROUP", "CREATE", "s", "g", "0")
    c("XREADGROUP", "GROUP", "g", "a", "STREAMS", "s", ">")


def test_a_waiting_consumer_gets_what_another_left_pending(server, c, time_limit):
    began = time.monotonic()
    pending_stream(c, "1-0", "2-0")
    b = waiting(server, c, "XREADGROUP", "GROUP", "g", "b", "BLOCK", "0", "CLAIM", "3000", "STREAMS", "s", ">")
    later = waiting(server, c, "XREADGROUP", "GROUP", "g", "later", "BLOCK", "0", "CLAIM", "3300", "STREAMS", "s", ">")
    (name, entries), = b.read()
    assert name == b"s" and [(e[0], e[3]) for e in entries] == [(b"1-0", 1), (b"2-0", 1)]
    assert all(3000 <= e[2] for e in entries) and 2.95 < time.monotonic() - began
    time_limit(max(e[2] for e in entries) / 1000 - 3, 0.1, "delay of the claim")
    time_limit(time.monotonic() - began - 3, 0.2, "delay of the reply")
    (_, entries), = later.read()
    assert [(e[0], e[3]) for e in entries] == [(b"1-0", 2), (b"2-0", 2)] and all(e[2] >= 3300 for e in entries)
    blocked(c, 0)


def test_a_waiting_consumer_gets_new_entries_before_that(server, c):
    pending_stream(c, "1-0")
    b = waiting(server, c, "XREADGROUP", "GROUP", "g", "b", "BLOCK", "0", "CLAIM", "60000", "STREAMS", "s", ">")
    c("XADD", "s", "2-0", "f", "v")
    assert b.read() == [[b"s", [[b"2-0", [b"f", b"v"], 0, 0]]]]


def test_what_is_pending_for_long_waits_for_the_end_of_a_pause(server, c):
    pending_stream(c, "1-0")
    b = waiting(server, c, "XREADGROUP", "GROUP", "g", "b", "BLOCK", "0", "CLAIM", "2500", "STREAMS", "s", ">")
    before = server.cpu_seconds()
    c("CLIENT", "PAUSE", "5500", "ALL")
    silent(b, 3)
    assert server.cpu_seconds() - before < 0.2 * PATIENCE, "it does not look all the time"
    assert b.read()[0][1][0][0] == b"1-0"


def test_a_claim_that_finds_nothing_ends_in_time(server, c):
    pending_stream(c, "1-0")
    c.send("XREADGROUP", "GROUP", "g", "b", "BLOCK", "100", "CLAIM", "60000", "STREAMS", "s", ">")
    assert c.raw() == b"*-1\r\n"


def test_a_message_that_came_is_known_to_replicas_and_after_a_start(start):
    first = primary(start, {"appendonly": "yes"})
    second = replica_of(start, first)
    together(first, second)
    with first.client() as c, second.client() as r:
        c("XADD", "s", "0-1", "f", "v")
        c("XCFGSET", "s", "IDMP-DURATION", "86400", "IDMP-MAXSIZE", "2")
        made = [c("XADD", "s", "MAXLEN", "~", "1000", "IDMP", "p", str(i), "*", "f", "v") for i in range(4)]
        c.pipeline([["MULTI"], ["XADD", "t", "IDMPAUTO", "p", "*", "f", "v"], ["RENAME", "t", "u"], ["EXEC"]])
        c("EVAL", "return redis.call('XADD', KEYS[1], 'IDMP', 'p', 'm', '*', 'f', 'v')", "1", "u")
        together(first, second)
        assert c("XINFO", "STREAM", "u") == r("XINFO", "STREAM", "u") and b"iids-tracked" in r("XINFO", "STREAM", "u")
        told = c("XINFO", "STREAM", "s", "FULL")
        assert told[told.index(b"iids-tracked") + 1] == 2 and r("XINFO", "STREAM", "s", "FULL") == told
    for ended in (crash, rewritten_and_crashed):
        ended(first)
        with first.client() as c:
            assert c("XINFO", "STREAM", "s", "FULL") == told, ended
    with first.client() as c:
        assert [c("XADD", "s", "IDMP", "p", str(i), "*", "f", "v") for i in (3, 2)] == made[:1:-1]
        assert c("XLEN", "s") == 5


def rewritten_and_crashed(server):
    with server.client() as c:
        c("BGREWRITEAOF")
    rewritten(server)
    crash(server)
