# SPDX-License-Identifier: BSD-3-Clause
"""Sorted sets over the wire: what a big one answers, what its memory is, the digests of the peers, and waiting for members.
Commands and options one by one are compared with redis-server in tests/differential (family zsets)."""
import os
import random
import subprocess
import tempfile

import pytest

import keel
from keel import PATIENCE, PEER, SANITIZED, free_port, info_of, keel_only, wait_for
from resp import Client, Error

BIG = 100_000 if SANITIZED else 1_000_000


def add_many(c, key, pairs, at_once=500):
    """(score, member) pairs, some hundred a command, many commands on the way at once."""
    waiting = 0
    for i in range(0, len(pairs), at_once):
        c.send("ZADD", key, *[w for pair in pairs[i:i + at_once] for w in pair])
        waiting += 1
        if waiting == 50:
            for _ in range(waiting):
                c.read()
            waiting = 0
    for _ in range(waiting):
        c.read()


# ---- A big set ----

@pytest.fixture(scope="module")
def big():
    """A server with `z`: members m0... with random scores, and the same sorted here."""
    server = keel.Server()
    rng = random.Random(20)
    pairs = [(rng.randrange(10**9), "member:%07d" % i) for i in range(BIG)]
    with server.client() as c:
        add_many(c, "z", pairs)
        yield c, sorted((score, member.encode()) for score, member in pairs)
    wrong = server.stop()
    assert not wrong, wrong


def test_big_ranks(big):
    c, pairs = big
    assert c("ZCARD", "z") == BIG
    for rank in (0, 1, 43, 44, BIG // 3, BIG - 1):
        score, member = pairs[rank]
        assert c("ZRANK", "z", member) == rank
        assert c("ZREVRANK", "z", member) == BIG - 1 - rank
        assert c("ZSCORE", "z", member) == b"%d" % score
        assert c("ZRANGE", "z", rank, rank) == [member]


def test_big_ranges(big):
    c, pairs = big
    for at in (0, BIG // 7, BIG - 2000):
        names = [member for _, member in pairs[at:at + 1000]]
        assert c("ZRANGE", "z", at, at + 999) == names
        assert c("ZRANGE", "z", BIG - at - 1000, BIG - at - 1, "REV") == names[::-1]
        low, high = pairs[at][0], pairs[at + 999][0]
        inside = [m for s, m in pairs[max(at - 50, 0):at + 1050] if low <= s <= high]
        assert c("ZRANGEBYSCORE", "z", low, high) == inside
        assert c("ZCOUNT", "z", low, high) == len(inside)
        assert c("ZRANGEBYSCORE", "z", low, "+inf", "LIMIT", 0, 10) == inside[:10]
        assert c("ZREVRANGEBYSCORE", "z", high, "-inf", "LIMIT", 5, 10) == inside[::-1][5:15]


def test_big_offset_costs_nothing(big):
    c, pairs = big
    offset = BIG - 100
    assert c("ZRANGEBYSCORE", "z", "-inf", "+inf", "LIMIT", offset, 5) == [m for _, m in pairs[offset:offset + 5]]
    assert c("ZREVRANGEBYSCORE", "z", "+inf", "-inf", "LIMIT", offset, 5) == [m for _, m in pairs[::-1][offset:offset + 5]]


def test_big_scan_shows_all(big):
    c, pairs = big
    seen, cursor = {}, b"0"
    while True:
        cursor, flat = c("ZSCAN", "z", cursor, "COUNT", 5000)
        seen.update(zip(flat[::2], flat[1::2]))
        if cursor == b"0":
            break
    assert seen == {member: b"%d" % score for score, member in pairs}


def test_big_random_members(big):
    c, pairs = big
    drawn = c("ZRANDMEMBER", "z", 1000, "WITHSCORES")
    assert len(set(drawn[::2])) == 1000
    assert all(c("ZSCORE", "z", m) == s for m, s in list(zip(drawn[::2], drawn[1::2]))[:50])


@keel_only
@pytest.mark.skipif(SANITIZED, reason="a sanitized build has another allocator")
def test_big_memory(big):
    c, _ = big
    payload = 14 + 8
    assert c("MEMORY", "USAGE", "z", "SAMPLES", 0) / BIG - payload < 40


def test_big_store_and_removal(big):
    c, pairs = big
    half = BIG // 2
    assert c("ZRANGESTORE", "part", "z", 0, half - 1) == half
    assert c("ZRANGE", "part", -3, -1) == [m for _, m in pairs[half - 3:half]]
    assert c("ZDIFFSTORE", "rest", 2, "z", "part") == BIG - half
    assert c("ZRANGE", "rest", 0, 2) == [m for _, m in pairs[half:half + 3]]
    assert c("ZUNIONSTORE", "all", 2, "part", "rest") == BIG
    assert c("ZINTERCARD", 2, "all", "z") == BIG
    assert c("ZINTERSTORE", "none", 2, "part", "rest") == 0
    assert c("ZREMRANGEBYRANK", "part", 10, half - 11) == half - 20
    assert c("ZRANGE", "part", 0, -1) == [m for _, m in pairs[:10] + pairs[half - 10:half]]
    assert c("ZPOPMIN", "rest", 2) == [w for s, m in pairs[half:half + 2] for w in (m, b"%d" % s)]
    assert c("UNLINK", "part", "rest", "all") == 3


# ---- As the peer sees it ----

@pytest.mark.skipif(not PEER, reason="no redis-server to compare with")
@pytest.mark.parametrize("members", [5, 128, 129, 1000])
def test_digest_is_that_of_the_peer(start, members):
    ours = start().client()
    rng = random.Random(members)
    words = []
    for i in range(members):
        long_forms = ["0.1", repr(rng.uniform(-1e9, 1e9)), "5e-324", "1e300"] if keel.PEER_IS_7_0 else ["0.5"]
        words += [rng.choice([str(i), "inf", "-inf", *long_forms]), "m%d" % i]
    port = free_port()
    with tempfile.TemporaryDirectory() as folder:
        process = subprocess.Popen([PEER, "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", folder, "--enable-debug-command", "yes"],
                                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, cwd=folder, env=dict(os.environ, LC_ALL="C"))
        try:
            def answers():
                try:
                    return Client(port)
                except OSError:
                    return None
            theirs = wait_for(answers, what="redis-server to listen")
            for c in (ours, theirs):
                c("ZADD", "z", *words)
            rows, peer_rows = (c("ZRANGE", "z", 0, -1, "WITHSCORES") for c in (ours, theirs))
            assert rows[::2] == peer_rows[::2]
            assert [float(s) for s in rows[1::2]] == [float(s) for s in peer_rows[1::2]]
            assert ours("DEBUG", "DIGEST") == theirs("DEBUG", "DIGEST")
            assert ours("DEBUG", "DIGEST-VALUE", "z") == theirs("DEBUG", "DIGEST-VALUE", "z")
            theirs.close()
        finally:
            process.terminate()
            process.wait(10)


# ---- What redis-server 7.0 lacks ----

@keel_only
def test_rank_with_score(c, c3):
    c("ZADD", "z", "1.5", "a", "2", "b")
    assert c("ZRANK", "z", "b", "WITHSCORE") == [1, b"2"]
    assert c("ZREVRANK", "z", "b", "withscore") == [0, b"2"]
    assert c3("ZRANK", "z", "a", "WITHSCORE") == [0, 1.5]
    assert c("ZRANK", "z", "none", "WITHSCORE") is None
    assert c("ZRANK", "none", "a", "WITHSCORE") is None
    assert c("ZRANK", "z", "a", "SCORE") == Error("ERR syntax error")


# ---- Waiting ----

def waiting(server, c, *words, resp=2):
    """A client whose command waits."""
    before = int(info_of(c, "clients")["blocked_clients"])
    client = server.client(resp=resp)
    client.send(*words)
    wait_for(lambda: int(info_of(c, "clients")["blocked_clients"]) == before + 1, what="a blocked client")
    return client


def test_bzpopmin_is_served_by_zadd(server, c):
    b = waiting(server, c, "BZPOPMIN", "a", "b", "0")
    assert c("ZADD", "b", "2", "y", "1", "x") == 2
    assert b.read() == [b"b", b"x", b"1"]
    assert c("ZRANGE", "b", 0, -1) == [b"y"]


def test_bzpopmax_takes_the_highest(server, c):
    b = waiting(server, c, "BZPOPMAX", "a", "0", resp=3)
    c("ZADD", "a", "1", "x", "2.5", "y")
    assert b.read() == [b"a", b"y", 2.5]


def test_bzmpop_takes_as_many_as_there_are(server, c):
    b = waiting(server, c, "BZMPOP", "0", "2", "a", "b", "MAX", "COUNT", "10")
    c("ZADD", "b", "1", "x", "2", "y")
    assert b.read() == [b"b", [[b"y", b"2"], [b"x", b"1"]]]
    assert c("EXISTS", "b") == 0


def test_a_stored_result_serves_too(server, c):
    c("ZADD", "src", "1", "x")
    for command in (("ZUNIONSTORE", "w", "1", "src"), ("ZRANGESTORE", "w", "src", "0", "-1"), ("ZINCRBY", "w", "1", "x"), ("RENAME", "src", "w")):
        b = waiting(server, c, "BZPOPMIN", "w", "0")
        c(*command)
        assert b.read() == [b"w", b"x", b"1"], command


def test_waiting_ends_in_order_and_in_time(server, c):
    clients = [waiting(server, c, "BZPOPMIN", "q", "0") for _ in range(4)]
    for i, client in enumerate(clients):
        c("ZADD", "q", i, "m%d" % i)
        assert client.read() == [b"q", b"m%d" % i, b"%d" % i]
    assert c("BZPOPMIN", "q", "0.05") is None
    assert c("BZMPOP", "0.05", "1", "q", "MIN") is None


def test_another_type_does_not_wake(server, c):
    b = waiting(server, c, "BZPOPMIN", "k", "0")
    c("SET", "k", "x")
    with pytest.raises(TimeoutError):
        b.fill(0.1 * PATIENCE)
    c("DEL", "k")
    c("ZADD", "k", "1", "x")
    assert b.read() == [b"k", b"x", b"1"]


# ---- Scores as text ----

@keel_only  # Redis 7.0 answers 2.2999999999999998
@pytest.mark.parametrize("others", [0, 200], ids=["listpack", "skiplist"])
def test_a_score_is_the_shortest_text_that_reads_back(c, c3, others):
    c("ZADD", "z", "2.3", "a", "0.1", "b")
    if others:
        c("ZADD", "z", *[word for i in range(others) for word in (1000 + i, "m%d" % i)])
    assert c("ZSCORE", "z", "a") == b"2.3" and c("ZMSCORE", "z", "b") == [b"0.1"]
    assert c("ZRANGE", "z", "0", "1", "WITHSCORES") == [b"b", b"0.1", b"a", b"2.3"]
    assert c("ZRANK", "z", "a", "WITHSCORE") == [1, b"2.3"]
    assert c("ZSCAN", "z", "0", "MATCH", "a", "COUNT", "1000") == [b"0", [b"a", b"2.3"]]
    c3.send("ZSCORE", "z", "a")
    assert c3.raw() == b",2.3\r\n"
    assert c("ZINCRBY", "z", "0.2", "b") == b"0.30000000000000004"  # what 0.1 + 0.2 is
    assert c("ZPOPMIN", "z") == [b"b", b"0.30000000000000004"]


@keel_only
def test_minus_zero_is_zero_in_every_form(c):
    c("ZADD", "z", "-0", "a")
    c("ZADD", "z", *[word for i in range(300) for word in (1, i)])
    c("ZADD", "z", "-0", "b")
    assert c("ZMSCORE", "z", "a", "b") == [b"0", b"0"]


def test_weight_0_of_an_infinite_score_depends_on_the_order_as_in_redis(c):
    """ZINTERSTORE is propagated as written, so a result of keel's own would differ from that of a Redis replica."""
    c("ZADD", "i", "inf", "m"), c("ZADD", "j", "1", "m")
    assert c("ZINTER", "2", "i", "j", "WEIGHTS", "0", "1", "WITHSCORES") == [b"m", b"1"]
    assert c("ZINTER", "2", "j", "i", "WEIGHTS", "1", "0", "WITHSCORES") == [b"m", b"0"]


@keel_only
def test_hexadecimal_numbers_and_blanks_are_refused(c):
    for number in ("0x10", " 1"):
        for words in (["ZADD", "z", number, "m"], ["ZINCRBY", "z", number, "m"], ["GEOADD", "g", number, "1", "m"]):
            assert c(*words) == Error("ERR value is not a valid float"), words
    c("ZADD", "z", "5", "m")
    for least in ("0x1", " 1", "( 1"):
        assert getattr(c("ZRANGEBYSCORE", "z", least, "20"), "code", None) == "ERR", least


@pytest.mark.parametrize("others, each", [(3, 20), (100, 40), (20, 2000)])
def test_difference_of_many_inputs_with_long_members(c, others, each):
    """The others hold fewer members than the first input, or more; there are more small ones than get an index."""
    draw = random.Random(others)
    first = {b"m%d" % i + b"x" * (2000 if i % 500 == 0 else 0): i for i in range(3 * each + 5000)}
    add_many(c, "first", [(score, member) for member, score in first.items()])
    candidates = list(first) + [b"absent%d" % i for i in range(len(first))]
    keys, left = ["other%d" % i for i in range(others)], dict(first)
    for key in keys:
        members = draw.sample(candidates, each)
        add_many(c, key, [(1, member) for member in members])
        for member in members:
            left.pop(member, None)
    expected = [word for member, score in left.items() for word in (member, b"%d" % score)]
    assert c("ZDIFF", 1 + others, "first", *keys, "WITHSCORES") == expected
    few = list(first)[:20]
    add_many(c, "few", [(first[member], member) for member in few])
    assert c("ZDIFF", 1 + others, "few", *keys) == [member for member in few if member in left]
