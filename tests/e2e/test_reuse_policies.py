# SPDX-License-Identifier: BSD-3-Clause
"""allkeys-reuse and volatile-reuse keep the working set through a scan, a restart and a change of policy."""
import itertools

import pytest

import aof
import clusters
import group
from keel import info_of, keel_only, plain_only, wait_for
from slicing import stat

pytestmark = keel_only

VALUE = "v" * 1000
HOT = ["{t}hot:%d" % i for i in range(1000)]
CACHE_BYTES = 5_000_000
SCANNED = ("{t}scanned:%d" % i for i in itertools.count())


def insert(c, keys):
    for first in range(0, len(keys), 50):
        assert set(c.pipeline(["SET", key, VALUE, "EX", 100000] for key in keys[first:first + 50])) == {"OK"}


def scan(c, count):
    insert(c, list(itertools.islice(SCANNED, count)))


def limit_memory(c, extra_bytes):
    assert c("CONFIG", "SET", "maxmemory", stat(c, "used_memory") + extra_bytes) == "OK"


def warm_up(c):
    insert(c, HOT)
    for _ in range(3):
        scan(c, 1000)
        assert c("TOUCH", *HOT) == len(HOT)


def hot_share_after_scan(c):
    """The scan is three times as large as the cache."""
    limit_memory(c, CACHE_BYTES - c("DBSIZE") * len(VALUE))
    scan(c, 3 * CACHE_BYTES // len(VALUE))
    assert stat(c, "evicted_keys") > 10_000
    return c("EXISTS", *HOT) / len(HOT)


@pytest.mark.parametrize("policy, survives", [("allkeys-reuse", True), ("volatile-reuse", True), ("allkeys-lru", False)])
def test_a_scan(start, policy, survives):
    with start({"maxmemory-policy": policy}).client() as c:
        assert info_of(c, "memory")["maxmemory_policy"] == policy
        warm_up(c)
        share = hot_share_after_scan(c)
        assert share > 0.95 if survives else share < 0.3


@plain_only
def test_a_scan_of_one_slot(start):
    with clusters.cluster(start, 1, config={"maxmemory-policy": "allkeys-reuse"})[0].client() as c:
        warm_up(c)
        assert hot_share_after_scan(c) > 0.95


@plain_only
@pytest.mark.parametrize("load", ["disabled", "swapdb"])
def test_reuse_counts_survive_a_full_sync_and_a_restart(start, snapshot_method, load):
    config = {"maxmemory-policy": "allkeys-reuse", "repl-diskless-load": load, "shutdown-on-sigterm": "save"}
    server = group.primary(start, config)
    with server.client() as c:
        warm_up(c)
    replica = group.replica_of(start, server, config)
    group.linked(replica)
    for node in (replica, server.restart()):
        with node.client() as c:
            assert c("REPLICAOF", "NO", "ONE") == "OK"
            assert c("OBJECT", "FREQ", HOT[0]) == 8
            assert hot_share_after_scan(c) > 0.95


def test_a_new_working_set_replaces_the_old_one(start):
    keys = ["new:%d" % i for i in range(3800)]
    with start({"maxmemory-policy": "allkeys-reuse"}).client() as c:
        warm_up(c)
        hot_share_after_scan(c)
        for _ in range(20):
            insert(c, keys)
            scan(c, 500)
        assert c("EXISTS", *keys) > 0.95 * len(keys)


@pytest.mark.parametrize("other", ["allkeys-lru", "allkeys-lfu"])
def test_keys_in_use_stay_after_a_change_to_another_policy(start, other):
    with start({"maxmemory-policy": "allkeys-reuse"}).client() as c:
        warm_up(c)
        assert c("CONFIG", "SET", "maxmemory-policy", other) == "OK"
        limit_memory(c, -1_000_000)
        wait_for(lambda: stat(c, "evicted_keys") > 700)
        assert c("EXISTS", *HOT) > 0.95 * len(HOT)


@pytest.mark.parametrize("other, cold", [("allkeys-lru", ["IDLETIME", 1000]), ("allkeys-lfu", ["FREQ", 0])])
def test_keys_in_use_stay_after_a_change_from_another_policy(start, other, cold):
    with start({"maxmemory-policy": other, "lfu-decay-time": 0}).client() as c:
        insert(c, HOT + HOT)
        payload = c("DUMP", HOT[0])
        c.pipeline(["RESTORE", i, 0, payload, *cold] for i in range(3000))
        assert c("CONFIG", "SET", "maxmemory-policy", "allkeys-reuse") == "OK"
        limit_memory(c, -1_000_000)
        wait_for(lambda: stat(c, "evicted_keys") > 500)
        assert c("EXISTS", *HOT) > 0.95 * len(HOT)


def test_volatile_reuse_spares_keys_without_a_ttl(start):
    with start({"maxmemory-policy": "volatile-reuse"}).client() as c:
        assert c("SET", "permanent", 1) == "OK"
        warm_up(c)
        assert c("CONFIG", "SET", "maxmemory", 1) == "OK"
        assert c("SET", "k", 1).code == "OOM"
        wait_for(lambda: c("KEYS", "*") == [b"permanent"])


def test_under_volatile_reuse_only_keys_that_get_a_ttl_advance_the_clock(start):
    with start({"maxmemory-policy": "volatile-reuse"}).client() as c:
        insert(c, ["k"])
        c.pipeline(["SET", i, 1] for i in range(100))
        assert c.pipeline([["GET", "k"], ["OBJECT", "FREQ", "k"]])[1] == 5
        c.pipeline(["EXPIRE", i, 1000] for i in range(100))
        assert c.pipeline([["GET", "k"], ["OBJECT", "FREQ", "k"]])[1] == 6
        assert c.pipeline([["SET", "k", 1], ["EXPIRE", "k", 1000], ["OBJECT", "FREQ", "k"]])[2] == 6


def test_keys_from_lru_get_no_advantage_over_new_keys(start):
    with start({"maxmemory-policy": "allkeys-lru"}).client() as c:
        scan(c, 3000)
        assert c("CONFIG", "SET", "maxmemory-policy", "allkeys-reuse") == "OK"
        limit_memory(c, 0)
        insert(c, HOT)
        assert c("EXISTS", *HOT) > 0.95 * len(HOT)


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_a_restart_from_the_aof(start, snapshot_method, preamble):
    """Evicted keys stay deleted. Only an RDB preamble keeps the reuse counts."""
    server = aof.log_of(start, {"maxmemory-policy": "allkeys-reuse", "aof-use-rdb-preamble": preamble, "appendfsync": "no"})
    with server.client() as c:
        warm_up(c)
        c("BGREWRITEAOF")
        aof.rewritten(server)
        assert hot_share_after_scan(c) > 0.95
        assert c("CONFIG", "SET", "maxmemory", 0) == "OK"
        before = c("DEBUG", "DIGEST")
    with server.restart().client() as c:
        assert c("DEBUG", "DIGEST") == before
        if preamble == "no":
            warm_up(c)
        assert hot_share_after_scan(c) > 0.95


@pytest.mark.parametrize("policy", ["allkeys-reuse", "volatile-reuse"])
def test_the_working_set_stays_when_maxmemory_drops_to_a_fifth(start, policy):
    with start({"maxmemory-policy": policy}).client() as c:
        scan(c, 16_000)
        warm_up(c)
        assert c("CONFIG", "SET", "maxmemory", stat(c, "used_memory") // 5) == "OK"
        wait_for(lambda: stat(c, "evicted_keys") > 14_000 and stat(c, "mem_counted_for_evict") <= stat(c, "maxmemory"))
        assert c("DBSIZE") > 2000
        assert c("EXISTS", *HOT) > 0.95 * len(HOT)
        assert hot_share_after_scan(c) > 0.95


def test_keys_that_are_read_once_after_a_delay_stay_until_then(start):
    """Like job results. The keys that have been read must not displace those that have not."""
    delay, count, misses = 1000, 16_000, 0
    with start({"maxmemory-policy": "allkeys-reuse"}).client() as c:
        limit_memory(c, 4 * delay * len(VALUE) * 11 // 10)
        for first in range(0, count, 50):
            insert(c, range(first, first + 50))
            if first >= delay:
                misses += 50 - c("TOUCH", *range(first - delay, first - delay + 50))
        assert stat(c, "evicted_keys") > count / 2
        assert misses < 0.05 * count
        for _ in range(5):
            insert(c, HOT)
            scan(c, 500)
        assert hot_share_after_scan(c) > 0.9
