# SPDX-License-Identifier: BSD-3-Clause
"""MEMORY PREFIXES."""
import pytest

from clusters import cluster
from keel import keel_only, plain_only
from resp import Error

pytestmark = keel_only


def as_dict(flat):
    return {name.decode(): value for name, value in zip(flat[::2], flat[1::2])}


def report(c, *options):
    reply = as_dict(c("MEMORY", "PREFIXES", *options))
    reply["prefixes"] = {row["prefix"]: row for row in map(as_dict, reply["prefixes"])}
    return reply


def key_counts(c, *options):
    return {prefix: row["keys"] for prefix, row in report(c, *options)["prefixes"].items()}


def test_a_small_database_is_exact(c):
    assert report(c) == {"exact": 1, "sampled-keys": 0, "prefixes": {}}
    c("SET", "user:1", "x" * 5000, "EX", 1000)
    c("HSET", "user:2:profile", "f", "v")
    c("MSET", "token1", "v", "token2", "v", "a/b", "v")
    found = report(c)
    assert (found["exact"], found["sampled-keys"], list(found["prefixes"])) == (1, 5, [b"user:", b""])
    assert found["prefixes"][b"user:"] == {
        "prefix": b"user:", "keys": 2, "keys-margin": b"0", "bytes-margin": b"0", "no-ttl-share": b"0.5", "no-ttl-margin": b"0",
        "bytes": c("MEMORY", "USAGE", "user:1") + c("MEMORY", "USAGE", "user:2:profile")}
    assert key_counts(c, "separator", "/") == {b"": 4, b"a/": 1}
    assert key_counts(c, "COUNT", 1) == {b"user:": 2}
    c("SELECT", 1)
    assert key_counts(c) == {}


def test_bad_arguments_and_help(c):
    for options in (["COUNT"], ["SEPARATOR"], ["other"]):
        assert c("MEMORY", "PREFIXES", *options) == Error("ERR syntax error")
    for count in (0, -1, 1001):
        assert c("MEMORY", "PREFIXES", "COUNT", count) == Error("ERR COUNT must be between 1 and 1000")
    assert c("MEMORY", "PREFIXES", "COUNT", "x") == Error("ERR value is not an integer or out of range")
    for separator in ("", ":" * 129):
        assert c("MEMORY", "PREFIXES", "SEPARATOR", separator) == Error("ERR SEPARATOR must have 1 to 128 bytes")
    assert "PREFIXES [SEPARATOR <separator>] [COUNT <count>]" in c("MEMORY", "HELP")


def test_access_counters_do_not_change(server, c):
    c("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", 0, "lfu-decay-time", 0)
    c("SET", "a:1", "v")
    before = c("OBJECT", "FREQ", "a:1"), server.info("stats")["keyspace_hits"]
    assert key_counts(c) == {b"a:": 1}
    hits = server.info("stats")["keyspace_hits"]
    assert (c("OBJECT", "FREQ", "a:1"), hits) == before


def test_only_readable_keys_are_counted(start):
    with start().client() as c:
        c("MSET", "own:1", "v", "own:2", "v", "shared:1", "v", "shared:x", "v", "written:1", "v", "secret:1", "v")
        c("ACL", "SETUSER", "ann", "on", "nopass", "+@all", "~own:*", "%W~written:*", "(+memory %R~shared:[0-9])", "(+get ~*)")
        c("AUTH", "ann", "any")
        assert key_counts(c) == {b"own:": 2, b"shared:": 1}
        assert as_dict(c("EVAL", "return redis.call('MEMORY', 'PREFIXES')", 0))["sampled-keys"] == 3


@pytest.mark.parametrize("mode", ["standalone", pytest.param("cluster", marks=plain_only)])
def test_a_large_database_is_sampled(start, mode):
    config = {"enable-debug-command": "yes"}
    server = start(config) if mode == "standalone" else cluster(start, 1, config=config)[0]
    with server.client() as c:
        c("DEBUG", "POPULATE", 30_000, "user")
        c("DEBUG", "POPULATE", 10_000, "{cart}")

        def is_covered():
            found = report(c)
            assert found["exact"] == 0 and 0 < found["sampled-keys"] <= 4096
            row = found["prefixes"].get(b"{cart}:")
            return row and abs(row["keys"] - 10_000) <= float(row["keys-margin"]) * row["keys"]
        assert sum(bool(is_covered()) for _ in range(100)) >= 70  # 95 are expected
