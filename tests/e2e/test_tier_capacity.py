# SPDX-License-Identifier: BSD-3-Clause
"""Data that fits also fits after a restart, in any order, and values of any size become cold."""
import json
import random

import pytest

import aof
import group
from keel import info_of, keel_only, plain_only, wait_for
from slicing import READS, WRITES, fill, on_key, stat, wait_for_blocked
from test_verify import check as verify, verdicts, wait_online
from tiers import (ALL_CALLS, MB, ROOMY, allocated_bytes, check, configure, cool_all, corrupt, document, fault, held_reads, is_ioerr, key,
                   noise, start_limited, tier_of, wait_until_settled, write)

pytestmark = keel_only

LRU = {"maxmemory-policy": "allkeys-lru"}
AOF = {"appendonly": "yes", "appendfsync": "no", "aof-use-rdb-preamble": "no", "auto-aof-rewrite-percentage": 0}
# Writes ARGV[3] strings that share the 700 random letters of their kind. They shrink only with a dictionary for that kind.
WRITE_KIND = """
local kind, template = ARGV[1], {}
math.randomseed(tonumber(kind))
for i = 1, 700 do template[i] = string.char(33 + kind * 30 + math.random(29)) end
template = table.concat(template)
for i = ARGV[2], ARGV[2] + ARGV[3] - 1 do redis.call('SET', kind .. ':' .. i, template .. redis.sha1hex(kind .. i)) end"""


def key_counts(c):
    return [line.split(",")[0] for line in c("INFO", "keyspace").decode().split()]


def reloaded(start, server, source, config, megabytes):
    """A server that has loaded the data of `server`."""
    if source == "replica":
        replica = start_limited(start, {**config, "replica-ignore-maxmemory": "no"}, megabytes)
        assert group.call(replica, "REPLICAOF", "127.0.0.1", server.port) == "OK"
        group.linked(replica, seconds=120)
        return replica
    if source == "rdb":
        assert group.call(server, "SAVE") == "OK"
    return server.restart()


def assert_all_kept(server, counts):
    with server.client() as c:
        assert c("SET", "more", 1) == "OK" or group.replication(server)["role"] == "slave"
        c("DEL", "more")
        wait_until_settled(c)
        assert (key_counts(c), stat(c, "evicted_keys")) == (counts, 0)


@pytest.mark.parametrize("source", ["rdb", "aof", "replica"])
def test_each_database_has_another_kind_of_value(start, source):
    config = {**LRU, "tier-mode": "compress", **(AOF if source == "aof" else {})}
    server = start_limited(start, config, 5)
    with server.client() as c:
        for kind in range(3):
            c("SELECT", kind)
            for first in range(0, 5000, 100):
                assert c("EVAL", WRITE_KIND, 0, kind, first, 100) is None
        counts = key_counts(c)
        assert stat(c, "evicted_keys") == 0
    assert_all_kept(reloaded(start, server, source, config, 5), counts)


def order_and_fragment(n):
    pick = random.Random(n).randrange
    order = json.dumps({"order_id": n, "customer": {"id": pick(10**6), "email": "u%x@example.com" % pick(10**6)}, "status": "delivered",
                        "items": [{"sku": "SKU-%d" % pick(9999), "quantity": pick(5), "unit_price": pick(9999) / 100} for _ in range(4)]})
    fragment = ('<div class="product-card col-md-4" data-id="%d"><a href="/products/%x"><img src="/static/img/%d.jpg" loading="lazy"></a>'
                '<h3 class="title">Item %x</h3><span class="price text-muted">%d.99</span>'
                '<button type="submit" class="btn btn-primary add-to-cart">Add to cart</button></div>')
    return [["SET", "order:%d" % n, order], ["SET", "html:%d" % n, fragment % (n, pick(10**6), pick(10**5), pick(10**6), pick(500))]]


def test_one_of_two_mixed_kinds_is_moved_to_another_database(start):
    config = {**LRU, "tier-mode": "compress"}
    server = start_limited(start, config)
    groups = [range(first, first + 100) for first in range(0, 8000, 100)]
    with server.client() as c:
        for numbers in groups:
            assert set(c.pipeline(request for n in numbers for request in order_and_fragment(n))) == {"OK"}
        for numbers in groups:
            assert set(c.pipeline(["MOVE", "html:%d" % n, 1] for n in numbers)) == {1}
        counts = key_counts(c)
        assert stat(c, "evicted_keys") == 0
    assert_all_kept(reloaded(start, server, "rdb", config, 4), counts)


def write_mixed_data(c, total_bytes):
    """Rounds of about 3 MB, in four databases."""
    for n in range(total_bytes // (3 * MB) + 1):
        c("SELECT", n % 4)
        write(c, range(n * 100, n * 100 + 100))
        for i in range(10):
            members = [noise(n * 1000 + i * 50 + j, 1, 200) for j in range(50)]
            pairs = [word for pair in enumerate(members) for word in pair]
            name = "%d:%d" % (n, i)
            assert c.pipeline([["HSET", "h" + name, *pairs], ["ZADD", "z" + name, *pairs], ["SADD", "s" + name, *members],
                               ["RPUSH", "l" + name, *members], ["JSON.SET", "j" + name, "$", '["%s"]' % members[0].hex()],
                               ["SET", "small" + name, i, "EX", 9000]]) == [50] * 4 + ["OK"] * 2
        assert c("SET", "large:%d" % n, noise(n, 2, 1200_000)) == "OK"
        for i in range(12):
            assert c("RPUSH", "long:%d" % n, *(noise(n * 1000 + i * 10 + j, 3, 10_000) for j in range(10))) == 10 * i + 10


@pytest.mark.parametrize("source", ["rdb", "aof", "replica"])
def test_ten_times_maxmemory_of_mixed_data_restarts_without_an_eviction(start, source):
    config = {**LRU, "tier-max-size": "256mb", "rdbcompression": "no", **(AOF if source == "aof" else {})}
    server = start_limited(start, config)
    with server.client() as c:
        limit = stat(c, "maxmemory")
        write_mixed_data(c, 11 * limit)
        counts = key_counts(c)
        assert stat(c, "evicted_keys") == 0
    loaded = reloaded(start, server, source, config, 4)
    assert_all_kept(loaded, counts)
    with loaded.client() as c:
        assert stat(c, "tier_disk_bytes") > 10 * limit
        assert c("GET", "large:0") == noise(0, 2, 1200_000)
        assert c("LINDEX", "long:0", -1) == noise(119, 3, 10_000)
        check(c, range(100))


@pytest.mark.parametrize("mode, tier", [("compress", "compressed"), ("disk", "disk")])
def test_large_values_of_each_type(start, mode, tier):
    kinds = ("hash", "set", "zset", "list", "string")
    with start({**ROOMY, "tier-mode": mode}).client() as c:
        for kind in kinds:
            fill(c, kind, kind, 45_000 if kind == "list" else 30_000)
        assert c("JSON.SET", "json", "$", str(["v" * 1000] * 1500).replace("'", '"')) == "OK"
        assert min(c("MEMORY", "USAGE", name, "SAMPLES", 0) for name in (*kinds, "json")) > MB
        digest = c("DEBUG", "DIGEST")
        for requests in ([on_key(READS.get(kind, ["GET"]), kind) for kind in ("list", "string")], [["JSON.ARRLEN", "json"]]):
            replies = c.pipeline(requests)
            cool_all(c)
            assert {tier_of(c, name) for name in (*kinds, "json")} == {tier}
            assert c.pipeline(requests) == replies
        assert stat(c, "tier_blocking_reads") == 0
        assert c("DEBUG", "RELOAD") == "OK"
        cool_all(c)
        assert c("DEBUG", "DIGEST") == digest
        for kind in kinds:
            assert c(*on_key(WRITES[kind], kind)) > 0
            assert tier_of(c, kind) == "memory"


def test_a_value_larger_than_maxmemory(start):
    value = noise(0, 0, 18 * MB)
    server = start({**ROOMY, **LRU})
    with server.client() as c:
        assert c("SET", "large", value) == "OK"
        write(c, range(100))
        configure(c, "maxmemory", stat(c, "used_memory_startup") + 6 * MB)
        wait_for(lambda: tier_of(c, "large") == "disk")
        assert allocated_bytes(server) < 24 * MB
        assert c("GET", "large") == value
        assert (c("DBSIZE"), stat(c, "evicted_keys"), stat(c, "tier_blocking_reads")) == (101, 0, 0)
        assert c("DEL", "large") == 1
        wait_for(lambda: allocated_bytes(server) < 5 * MB)


@pytest.mark.parametrize("read", ["HLEN", "HKEYS", "HVALS", "JSON.ARRLEN"])
def test_reading_a_collection_larger_than_maxmemory_evicts_nothing(start, read):
    server = start({**ROOMY, **LRU})
    with server.client() as c, server.client() as reader:
        if read == "JSON.ARRLEN":
            assert c("JSON.SET", "large", "$", json.dumps(["v" * 1000] * 10_000)) == "OK"
        else:  # one field takes most of its memory
            assert c("HSET", "large", "blob", noise(0, 0, 10 * MB), *(n // 2 for n in range(40_000))) == 20_001
        write(c, range(100))
        cool_all(c)
        wait_for(lambda: stat(c, "used_memory") < stat(c, "used_memory_startup") + 4 * MB)
        configure(c, "maxmemory", stat(c, "used_memory") + 2 * MB)
        reader.send(read, "large")
        wait_for(lambda: c("SET", "other", 1) == "OK" and (stat(c, "tier_disk_hits") or stat(c, "evicted_keys")))
        assert reader.read()
        wait_until_settled(c)
        assert (c("DBSIZE"), stat(c, "evicted_keys")) == (102, 0)


@pytest.mark.parametrize("sizes", [[10_000] * 1000, [10 * MB] + [1] * 600], ids=["even", "skewed"])
def test_writing_to_a_collection_larger_than_maxmemory_evicts_nothing(start, sizes):
    with start({**ROOMY, **LRU}).client() as c:
        assert c("HSET", "large", *(word for n, size in enumerate(sizes) for word in (n, noise(n, 0, size)))) == len(sizes)
        write(c, range(100))
        cool_all(c)
        wait_for(lambda: stat(c, "used_memory") < stat(c, "used_memory_startup") + 4 * MB)
        configure(c, "maxmemory", stat(c, "used_memory") + 6 * MB)
        for n in range(4):
            assert c("HSET", "large", "new%d" % n, 1) == 1
            assert c("SET", "other", n) == "OK"
            wait_for(lambda: c("OBJECT", "TIER", "large") in (b"disk", None))
        assert (c("DBSIZE"), stat(c, "evicted_keys")) == (102, 0)


@pytest.mark.parametrize("write_large", [["SET", "large", noise(0, 0, 5 * MB)],
                                         ["HSET", "large", *(word for n in range(500) for word in (n, noise(n, 0, 10_000)))]],
                         ids=["string", "hash"])
def test_an_incompressible_value_that_takes_half_of_the_memory_stays_hot(start, write_large):
    server = start({**ROOMY, "tier-mode": "compress"})
    with server.client() as c:
        assert c(*write_large) in ("OK", 500)
        write(c, range(1000), document)
    with server.client() as c:
        wait_for(lambda: stat(c, "connected_clients") == 1)
        configure(c, "tier-hot-percent", 0, "maxmemory", stat(c, "used_memory") - 3 * MB)
        wait_for(lambda: info_of(c, "tier")["tier_limited_by"] in ("keys", "large-values") and stat(c, "tier_pending_bytes") == 0)
        assert c("SET", "other", 1).code == "OOM"
        assert stat(c, "tier_uncompressed_keys") == 0
        configure(c, "tier-mode", "disk")
        wait_for(lambda: tier_of(c, "large") == "disk")


def test_tier_min_value_applies_to_the_whole_of_a_skewed_collection(start):
    with start({**ROOMY, "tier-min-value": "200kb"}).client() as c:
        for n in range(20):
            assert c("HSET", n, "blob", noise(n, 0, 500_000), *(i // 2 for i in range(1200))) == 601
        configure(c, "maxmemory", stat(c, "used_memory") - 8 * MB)
        wait_for(lambda: stat(c, "tier_disk_keys") >= 15)


@pytest.mark.parametrize("requests", [[["BITOP", "OR", "result", *"abc"]],
                                      [["MULTI"], *(["APPEND", name, "x"] for name in "abc"), ["SET", "result", 1], ["EXEC"]]],
                         ids=["command", "transaction"])
def test_a_replica_applies_a_request_whose_large_values_exceed_maxmemory(start, requests):
    primary = start({"repl-diskless-sync-delay": 0})
    replica = reloaded(start, primary, "replica", {}, 4)
    with primary.client() as c, replica.client() as on_replica:
        configure(on_replica, "replica-ignore-maxmemory", "yes")
        for name in "abc":
            assert c("SETRANGE", name, 9 * MB, "x") == 9 * MB + 1
        wait_for(lambda: all(on_replica("OBJECT", "TIER", name) == b"disk" for name in "abc"))
        c.pipeline(requests)
        wait_for(lambda: on_replica("DBSIZE") == 4)


def test_large_and_small_values_share_a_small_log(start):
    server = start_limited(start, {"tier-max-size": "32mb"})
    with server.client() as c:
        for version in range(8):
            write(c, range(version % 2, 1500, 2), version=version)
            for n in range(4):
                assert c("SET", n, noise(n, version, 1500_000 + 100_000 * version)) == "OK"
            assert allocated_bytes(server) <= 33 * MB
        assert c("MGET", 0, 3) == [noise(n, 7, 2200_000) for n in (0, 3)]
        check(c, range(1, 1500, 2), version=7)


def test_an_aof_builds_a_list_larger_than_maxmemory_without_reloading_it(start):
    server = aof.log_of(start, {**ROOMY, **LRU, **AOF})
    with server.client() as c:
        c.pipeline(["RPUSH", "list", noise(n, 0, 40_000)] for n in range(200))
        limit = stat(c, "used_memory_startup") + 3 * MB
    with server.restart(maxmemory=limit).client() as c:
        wait_for(lambda: tier_of(c, "list") == "disk")
        assert (stat(c, "tier_disk_reads"), stat(c, "evicted_keys")) == (0, 0)
        assert c("LINDEX", "list", -1) == noise(199, 0, 40_000)


@plain_only
def test_disk_faults_with_a_large_value(start):
    value = noise(0, 0, 5 * MB)
    server = start(ROOMY)
    with server.client() as c, server.client() as waiter:
        assert c("SET", key(0), value) == "OK"
        replica = group.replica_of(start, server)
        wait_online(server, replica)
        with fault(c, "FAIL-WRITES", 0, 1):
            cool_all(c)
        assert tier_of(c, key(0)) == "disk"
        assert verdicts(verify(server)) == ["equal"]
        with fault(c, "FAIL-READS", 0, ALL_CALLS):
            assert is_ioerr(c("STRLEN", key(0)))
        corrupt(server, key(0), 4 * MB)
        assert is_ioerr(c("STRLEN", key(0)))
        corrupt(server, key(0), 4 * MB)
        with held_reads(c):
            waiter.send("STRLEN", key(0))
            wait_for_blocked(c, 1)
            configure(c, "tier-timeout", 20)
            assert "tier-timeout" in waiter.read()
            configure(c, "tier-timeout", 600_000)
        wait_for(lambda: c("GET", key(0)) == value)
