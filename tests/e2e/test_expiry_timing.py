# SPDX-License-Identifier: BSD-3-Clause
"""Expiry as clients see it in time. keel promises more than its peers: see the tests marked keel_only."""
import time

from expiry import watch_mass_expiry
from keel import info_of, keel_only, wait_for


def test_a_key_is_there_until_its_time_and_not_after(c):
    began = time.monotonic()
    c("SET", "k", "v", "PX", "150")
    asked = acknowledged = time.monotonic()
    while c("GET", "k") is not None:
        assert asked - acknowledged < 1, "a GET sent long after the expiry time found the key"
        asked = time.monotonic()
    assert time.monotonic() - began >= 0.145  # the turn's moment, in whole milliseconds, lies a little before the command
    assert c("TTL", "k") == -2 and c("EXISTS", "k") == 0 and c("TYPE", "k") == "none"


def test_every_way_to_set_a_time(c):
    now = int(time.time())
    ways = [("SET", "a", "v", "EX", "100"), ("SET", "b", "v", "PX", "100000"), ("SET", "c", "v", "EXAT", now + 100),
            ("SET", "d", "v", "PXAT", (now + 100) * 1000), ("SETEX", "e", "100", "v"), ("PSETEX", "f", "100000", "v")]
    for way in ways:
        assert c(*way) == "OK"
    for key in "abcdef":
        ttl, at = c("TTL", key), c("EXPIRETIME", key)
        assert now + 99 - time.time() <= ttl <= 100
        assert now + 99 <= at <= time.time() + 101


def test_a_past_time_deletes(c):
    c("SET", "k", "v")
    assert c("EXPIREAT", "k", "1") == 1
    assert c("EXISTS", "k") == 0
    c("SET", "k", "v")
    assert c("PEXPIRE", "k", "-5") == 1
    assert c("DBSIZE") == 0
    c("SET", "k", "v", "PXAT", "1")
    assert c("GET", "k") is None


def test_ttl_counts_down(c):
    c("SET", "k", "v", "PX", "500000")
    began = time.monotonic()
    first = c("PTTL", "k")
    time.sleep(0.1)
    assert 50 <= first - c("PTTL", "k") <= (time.monotonic() - began) * 1000 + 300
    assert c("PERSIST", "k") == 1 and c("TTL", "k") == -1


def test_time_goes_on_during_slow_commands(server, c):
    """What is sent with a slow command, or waits for it, sees the time it took; what is inside of it does not."""
    replies = c.pipeline([("SET", "k", "v", "PX", "2000"), ("EXISTS", "k"), ("DEBUG", "SLEEP", "2.1"), ("EXISTS", "k")])
    assert replies == ["OK", 1, "OK", 0]
    with server.client() as waits:
        waits.send("BLPOP", "list", "3")
        wait_for(lambda: int(server.info("clients")["blocked_clients"]) == 1)
        replies = c.pipeline([("MULTI",), ("RPUSH", "list", "x"), ("PEXPIRE", "list", "30"), ("DEBUG", "SLEEP", "0.06"), ("EXISTS", "list"), ("EXEC",)])
        assert replies[-1] == [1, 1, "OK", 1]
        assert waits.read() is None


def test_untouched_keys_go_by_themselves(c):
    for i in range(1000):
        c("SET", "k%d" % i, "v", "PX", "100")
    c("SET", "stays", "v")
    wait_for(lambda: c("DBSIZE") == 1, 5)
    assert c("GET", "stays") == b"v"


def test_due_keys_are_invisible_to_every_command(c):
    c("DEBUG", "SET-ACTIVE-EXPIRE", "0")
    try:
        for i in range(10):
            c("SET", "k%d" % i, "v", "PX", "1")
        time.sleep(0.02)
        assert c("KEYS", "*") == [] and c("SCAN", "0", "COUNT", "1000") == [b"0", []]
        assert c("RENAME", "k0", "x").code == "ERR" and c("COPY", "k1", "y") == 0 and c("TOUCH", "k2") == 0
        assert c("SETNX", "k3", "new") == 1 and c("GETSET", "k4", "new") is None and c("APPEND", "k5", "x") == 1
        assert c("INCR", "k6") == 1 and c("TTL", "k6") == -1 and c("SET", "k7", "v", "XX") is None
        assert c("OBJECT", "ENCODING", "k8") is None and c("DEL", "k8") == 0 and c("PERSIST", "k9") == 0
    finally:
        c("DEBUG", "SET-ACTIVE-EXPIRE", "1")


@keel_only
def test_expiry_is_on_time_beside_many_other_keys(c, time_limit):
    """No sampling: 1,000 keys due one after the other go within milliseconds, beside 100,000 keys that are not due."""
    for start in range(0, 100_000, 5000):
        c.pipeline(("SET", "other:%d" % i, "x", "EX", 100_000 + i % 5000) for i in range(start, start + 5000))
    base = int(time.time() * 1000) + 3000
    c("CONFIG", "RESETSTAT")
    c.pipeline(("SET", "probe:%d" % i, "x", "PXAT", base + i) for i in range(1000))
    late = 0
    while True:
        # The due time of the k-th expired key is base + k: what is still there beyond that is late.
        now = time.time() * 1000
        gone = 101_000 - c("DBSIZE")
        if gone >= 1000:
            break
        late = max(late, now - (base + gone))
        assert now < base + 20_000
        time.sleep(0.0005)
    time_limit(late / 1000, 0.03, "delay of a key's expiry")
    assert int(info_of(c)["expired_keys"]) == 1000


@keel_only
def test_very_many_keys_due_at_once_do_not_stop_the_server(server, c, time_limit):
    c("DEBUG", "SET-ACTIVE-EXPIRE", "0")
    for start in range(0, 200_000, 5000):
        c.pipeline(("SET", "due:%d" % i, "x", "PX", 1) for i in range(start, start + 5000))
    began = time.monotonic()
    sizes, slowest = watch_mass_expiry(c, "DBSIZE")
    assert any(0 < size < 200_000 for size in sizes), "clients are served while the keys expire"
    time_limit(slowest, 0.05, "a request while the keys expire")
    time_limit(time.monotonic() - began, 3, "expiry of 200,000 keys")


@keel_only
def test_an_idle_server_wakes_up_for_a_deadline(start, time_limit):
    server = start({"hz": 1, "notify-keyspace-events": "Ex"})
    with server.client() as c, server.client() as listener:
        listener("SUBSCRIBE", "__keyevent@0__:expired")
        c("DEBUG", "PAUSE-CRON", "1")
        c.pipeline(("SET", "k%d" % i, "v", "PX", 300 + i * 30) for i in range(5))
        assert {listener.read()[2] for _ in range(5)} == {b"k%d" % i for i in range(5)}
        c("DEBUG", "PAUSE-CRON", "0")
        c.pipeline(("SET", "k%d" % i, "v", "PX", 300 + i * 50) for i in range(5))
        assert len([listener.read() for _ in range(5)]) == 5 and c("DBSIZE") == 0
        lag_ms = float(info_of(c)["expire_lag_ms_max"])
    time_limit(lag_ms / 1000, 0.1, "delay of expiry on an idle server")


@keel_only
def test_fields_go_on_time(c, time_limit):
    """No sampling: 500 fields due one after the other go within milliseconds, beside 20,000 that are not due."""
    for start in range(0, 20_000, 1000):
        c("HSETEX", "other", "EX", "100000", "FIELDS", "1000", *[w for i in range(1000) for w in ("f%d" % (start + i), "x")])
    base = int(time.time() * 1000) + 3000
    c.pipeline(("HSETEX", "probe", "PXAT", base + i, "FIELDS", "1", "p%d" % i, "x") for i in range(500))
    c("HSET", "probe", "stays", "x")
    worst = 0
    while True:
        asked = time.time() * 1000
        left = c("HLEN", "probe") - 1
        late = asked - base - (500 - left)
        worst = max(worst, late if 0 < left < 500 else 0)
        if left == 0:
            break
        assert asked < base + 20_000
        time.sleep(0.005)
    time_limit(worst / 1000, 0.05, "delay of a field's expiry")
    assert c("HLEN", "other") == 20_000
    assert info_of(c, "stats")["expired_subkeys"] == "500"
