# SPDX-License-Identifier: BSD-3-Clause
"""Short requests that would add much: they are refused before they take a namespace or the server far beyond its limit."""
import pytest

from group import QUICK, digest, linked, replica_of, restarted, together
from keel import info_of, keel_only
from levels import AOF, code
from namespaces import MB, existing, limit_server, start_with, usage, write

pytestmark = keel_only

CACHE = "cache cache: policy allkeys-lru"
CACHED = range(1000)


def paddings(key, size):
    return [["SETBIT", key, 8 * size, 1], ["SETRANGE", key, size, "x"], ["BITFIELD", key, "GET", "u8", 0, "SET", "u8", 8 * size, 1]]


def reservations(key, size):
    return [["BF.RESERVE", key, 0.01, size], ["CF.RESERVE", key, size], ["CMS.INITBYDIM", key, size // 4, 1],
            ["TOPK.RESERVE", key, 1, size // 8, 1, 0.9]]


def assert_refused(c, requests, text):
    before = c("DEBUG", "DIGEST")
    for request in requests:
        reply = c(*request)
        assert code(reply) == "OOM" and text in reply, (request, reply)
    assert c("DEBUG", "DIGEST") == before


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_a_value_that_exceeds_its_namespace_is_refused(start, policy):
    with start_with(start, CACHE, "orders order: maxmemory 2mb policy " + policy).client() as c:
        limit_server(c, 24 * MB)
        assert write(c, "cache:", CACHED) == [] and c("SET", "order:old", "x") == "OK" and c("SETRANGE", "large", 4 * MB, "x")
        assert c("JSON.SET", "order:json", "$", str([[]] * 100)) == "OK"
        requests = [*paddings("order:new", 20 * MB), *paddings("order:old", 20 * MB), *reservations("order:new", 8 * MB),
                    ["COPY", "large", "order:new"], ["RENAME", "large", "order:old"], ["RENAMENX", "large", "order:new"],
                    ["BITOP", "NOT", "order:new", "large"], ["JSON.ARRAPPEND", "order:json", "$[*]", '"%s"' % ("x" * 50_000)],
                    ["EVAL", "return redis.call('SETBIT', 'order:new', 4e9, 1)", 0]]
        assert_refused(c, requests, "namespace 'orders'")
        assert code(c.pipeline([["MULTI"], ["SETBIT", "order:new", 4 * 10**9, 1], ["EXEC"]])[-1][0]) == "OOM"
        assert usage(c)["orders"]["refused"] == len(requests) + 1 and existing(c, "cache:", CACHED) == len(CACHED)
        assert c("SETRANGE", "order:new", MB, "x") == MB + 1


def test_a_value_that_exceeds_the_server_evicts_nothing(start):
    with start({"maxmemory-policy": "allkeys-lru"}).client() as c:
        limit_server(c, 8 * MB)
        assert write(c, "cache:", CACHED) == []
        assert_refused(c, paddings("new", 400 * MB), "'maxmemory'")
        assert info_of(c)["evicted_keys"] == "0"


@pytest.mark.parametrize("limited", ["server", "namespace"])
def test_keys_that_cannot_be_evicted_leave_less_room(start, limited):
    config = {"maxmemory": "32mb"} if limited == "server" else {}
    with start_with(start, "orders order:" + ("" if config else " maxmemory 32mb"), config=config).client() as c:
        assert c("SETRANGE", "order:1", 20 * MB, "x") == 20 * MB + 1
        assert_refused(c, [*paddings("order:2", 20 * MB), ["COPY", "order:1", "order:2"]], "'maxmemory'")
        assert c("SETBIT", "order:1", 8 * 21 * MB, 1) == 0, "only the growth counts"
        assert c("BITOP", "NOT", "order:1", "order:1") == 21 * MB + 1, "it replaces as much"
        assert c("RENAME", "order:1", "order:2") == "OK"
        script = "redis.call('SET', 'order:begun', 1) return redis.call('SETRANGE', 'order:3', ARGV[1], 'x')"
        assert c("EVAL", script, 0, 20 * MB) == 20 * MB + 1, "a script that has written runs to its end"


def test_a_value_that_the_process_cannot_hold_is_refused(start):
    with start({"memory-limit": "256mb"}).client() as c:
        assert_refused(c, paddings("new", 400 * MB) + reservations("new", 400 * MB), "'memory-limit'")
        assert c("SETRANGE", "new", MB, "x") == MB + 1


def test_replicas_and_the_aof_are_not_limited(start):
    small = "orders order: maxmemory 64kb"
    server = start({**QUICK, **AOF})
    replica = replica_of(start, server, {"namespace": small, "replica-ignore-maxmemory": "no"})
    linked(replica)
    with server.client() as c:
        for number in range(3):
            assert code(c(*paddings("order:%d" % number, 2 * MB)[number])) != "OOM"
        assert c("COPY", "order:0", "order:copy") == 1 and c("FT.DICTADD", "order:words", *range(5000)) == 5000
    expected = together(server, replica)
    server.args += ["--namespace", *small.split()]
    restarted(server)
    assert digest(server) == expected


def words(number):
    return ["%d-%d-%s" % (number, i, "w" * 100) for i in range(100)]


@pytest.mark.parametrize("request_of", [
    lambda n: ["FT.DICTADD", "app:words", *words(n)],
    lambda n: ["FT.DICTADD", "app:%d%s" % (n, "n" * 10_000), "word"],
    lambda n: ["FT.SYNUPDATE", "index", "group", *words(n)],
    lambda n: ["FT.ALIASADD", "%d%s" % (n, "a" * 10_000), "index"],
    lambda n: ["FT.ALTER", "index", "SCHEMA", "ADD", "%d%s" % (n, "f" * 10_000), "TAG"],
    lambda n: ["FT.CREATE", "i%d" % n, "PREFIX", 1, "app:", "SCHEMA", "f" * 10_000, "TAG"],
], ids=["words", "dictionaries", "synonyms", "aliases", "fields", "indexes"])
def test_search_definitions_are_limited_by_their_namespace(start, request_of):
    server = start_with(start, "app app: maxmemory 256kb", config={"maxmemory-policy": "allkeys-lru"})
    with server.client() as admin, server.client() as c:
        assert admin("ACL", "SETUSER", "app", "on", "nopass", "~app:*", "+@all") == c("AUTH", "app", "") == "OK"
        assert c("FT.CREATE", "index", "PREFIX", 1, "app:", "SCHEMA", "t", "TEXT") == "OK"
        replies = [c(*request_of(number)) for number in range(60)]
        assert code(replies[5]) != "OOM" and code(replies[-1]) == "OOM" and "namespace 'app'" in replies[-1]
        assert admin("FT.DICTADD", "other:words", *words(0)) == 100
        assert c("SET", "app:key", 1) == c("FT.DROPINDEX", "index") == "OK"
        assert admin("FLUSHALL") == "OK" and c("FT.DICTADD", "app:words", *words(0)) == 100
