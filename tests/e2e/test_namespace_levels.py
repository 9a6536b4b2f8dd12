# SPDX-License-Identifier: BSD-3-Clause
"""The consistency level of a namespace, for clients that never ask for one."""
import contextlib
import resource

import pytest

from group import together
from keel import info_of, keel_only, wait_for
from levels import AOF, LONG_MS, call, code, single_voter, stalled_fsync, stats, voter_group, wait_until_ready
from namespaces import MB
from test_consistency_group import unconfirmed

pytestmark = keel_only

ORDERS = {**AOF, "namespace": "orders order: consistency strong"}
SET_UNDECLARED = "return redis.call('SET', 'order:' .. ARGV[1], 1)"


@pytest.fixture(scope="module")
def shared_group(start_for_file):
    return voter_group(start_for_file, ORDERS)


@pytest.fixture
def servers(shared_group):
    wait_until_ready(shared_group)
    assert call(shared_group[0], "CONFIG", "SET", "consistency-timeout", LONG_MS) == "OK"
    assert call(shared_group[0], "FLUSHALL") == "OK"
    return shared_group


def test_replies_about_its_keys_wait_for_the_voters(servers):
    primary = servers[0]
    eventual = ["CONSISTENCY", "EVENTUAL"]
    cases = [(["SET", "other", 1], "OK"), (["SET", "order:1", 1], "UNCERTAIN"), (["GET", "other"], b"1"),
             (["GET", "order:1"], "UNCERTAIN"), (["MGET", "other", "order:1"], "UNCERTAIN"), (["MGET", "other"], [b"1"]),
             ([*eventual, "GET", "order:1"], b"1"), ([*eventual, "INCR", "order:1"], "UNCERTAIN"),
             (["RENAME", "other", "order:2"], "UNCERTAIN"), (["DEL", "order:2"], "UNCERTAIN"), (["DBSIZE"], 1),
             (["EVAL", SET_UNDECLARED, 0, 3], "UNCERTAIN"), (["EVAL", "return redis.call('GET', 'order:3')", 0], "UNCERTAIN"),
             ([*eventual, "EVAL", "return redis.call('GET', 'order:3')", 0], b"1"),
             (["EVAL", "return redis.call('SET', 'other', 2)", 0], "OK"),
             (["MULTI"], "OK"), (["SET", "other", 3], "QUEUED"), (["EVAL", SET_UNDECLARED, 0, 4], "QUEUED"), (["EXEC"], "UNCERTAIN"),
             (["MULTI"], "OK"), (["GET", "order:4"], "QUEUED"), (["EXEC"], "UNCERTAIN"),
             (["MULTI"], "OK"), (["GET", "other"], "QUEUED"), (["EXEC"], [b"3"]),
             (["SELECT", 1], "OK"), (["SET", "order:5", 1], "OK"), (["MOVE", "order:5", 0], "UNCERTAIN"), (["FLUSHDB"], "OK"),
             (["SELECT", 0], "OK"), (eventual, "OK"), (["GET", "order:5"], b"1"), (["FLUSHDB"], "UNCERTAIN")]
    with primary.client() as c:
        assert c("CONFIG", "SET", "consistency-timeout", 50) == "OK"
        with unconfirmed(*servers):
            requests, expected = zip(*cases, strict=True)
            assert list(zip(requests, map(code, c.pipeline(requests)), strict=True)) == cases
    assert int(stats(primary)["strong"]["uncertain"]) >= expected.count("UNCERTAIN")


def test_exec_has_the_level_of_its_watched_keys(servers):
    def transaction(expected, *commands):
        return [(["MULTI"], "OK"), *((command, "QUEUED") for command in commands), (["EXEC"], expected)]
    watch, write = (["WATCH", "order:1"], "OK"), ["SET", "other", 1]
    cases = [watch, *transaction("UNCERTAIN"), *transaction(["OK"], write),
             watch, (write, "OK"), (["WATCH", "another"], "OK"), (["SELECT", 1], "OK"), *transaction("UNCERTAIN", write),
             watch, *transaction(["OK"], write), (["SELECT", 0], "OK"),
             watch, (["UNWATCH"], "OK"), *transaction(["OK"], write),
             (["CONSISTENCY", "EVENTUAL"], "OK"), watch, *transaction(["OK"], write)]
    requests, expected = zip(*cases, strict=True)
    assert call(servers[0], "CONFIG", "SET", "consistency-timeout", 50) == "OK"
    with servers[0].client() as pipelined, servers[0].client() as single, unconfirmed(*servers):
        assert tuple(map(code, pipelined.pipeline(requests))) == expected
        assert tuple(code(single(*request)) for request in requests) == expected


def test_a_replica_serves_its_keys_only_on_request(servers):
    assert call(servers[0], "MSET", "order:1", 1, "other", 2) == "OK"
    together(*servers)
    read = ["EVAL", "return redis.call('GET', KEYS[1])", 1, "order:1"]
    with servers[1].client() as c:
        assert c("GET", "other") == b"2"
        assert c("GET", "order:1").code == c(*read).code == "READONLY"
        assert "namespace has consistency strong" in c("EVAL", "return redis.call('GET', 'order:1')", 0)
        assert c("CONSISTENCY", "EVENTUAL", "GET", "order:1") == c("CONSISTENCY", "EVENTUAL", *read) == b"1"


def test_a_blocked_write_gets_the_level_of_a_new_namespace(start):
    server = single_voter(start, AOF)
    with server.client() as c, server.client() as blocked:
        blocked.send("BLMOVE", "list", "order:list", "LEFT", "LEFT", 0)
        wait_for(lambda: info_of(c)["blocked_clients"] == "1")
        wait_until_ready([server])
        assert c("NAMESPACE", "ADD", "orders", "order:", "consistency", "strong") == "OK"
        assert c("RPUSH", "list", "a") == 1 and blocked.read() == b"a"
        assert stats(server)["strong"]["requests"] == "1"
        assert c.pipeline([["LLEN", "order:list"], ["NAMESPACE", "REMOVE", "orders"], ["LLEN", "order:list"]]) == [1, "OK", 1]
        assert stats(server)["strong"]["requests"] == "2"


@pytest.mark.parametrize("voters", [1, 3])
def test_one_fsync_confirms_an_order_among_many_other_writes(start, voters):
    """Under `appendfsync no`, no second one would follow."""
    servers = [single_voter(start, ORDERS)] if voters == 1 else voter_group(start, ORDERS)
    wait_until_ready(servers)
    with servers[0].client() as c, servers[0].client() as order:
        def write_in_separate_iterations(count):
            for _ in range(count):
                assert c.pipeline([["INCR", "other"], ["WAIT", voters - 1, 0]])[1] == voters - 1
        write_in_separate_iterations(100)
        with stalled_fsync(*servers):
            order.send("SET", "order:1", 1)
            wait_for(lambda: all(server.info("persistence")["aof_pending_bio_fsync"] == "1" for server in servers))
            write_in_separate_iterations(5)
        assert order.read() == "OK"


def test_settings_that_its_level_needs_cannot_be_turned_off(start):
    with single_voter(start, ORDERS).client() as c:
        assert c("SET", "order:1", 1) == "OK"
        assert "needs `appendonly yes`" in c("CONFIG", "SET", "appendonly", "no")
        assert "needs `consistency-voters`" in c("CONFIG", "SET", "consistency-voters", 0)
        assert c("SET", "order:2", 1) == "OK"


def test_durable_writes_to_evictable_keys_are_reported(start):
    server = single_voter(start, {**AOF, "maxmemory": 1000 * MB, "maxmemory-policy": "volatile-lru"})
    strong = ["CONSISTENCY", "STRONG"]
    with server.client() as c:
        assert c.pipeline([[*strong, "SET", "order:1", 1], ["SET", "cache:1", 1, "EX", 100], [*strong, "GET", "cache:1"]])[2] == b"1"
        assert stats(server)["evictable_writes"] == 0
        assert c.pipeline([[*strong, "SET", "lock:%d" % i, 1, "EX", 100] for i in range(2)]) == ["OK"] * 2
        assert c("NAMESPACE", "ADD", "locks", "lock:", "consistency", "strong") == "OK"
        assert c("SET", "lock:3", 1, "EX", 100) == "OK"
    assert stats(server)["evictable_writes"] == 2
    assert server.log().count("the eviction policy can delete that key") == 1


def test_sources_and_the_cache_of_an_order_are_not_reported(start):
    server = single_voter(start, {**AOF, "maxmemory": 1000 * MB, "maxmemory-policy": "allkeys-lru",
                                  "namespace": [ORDERS["namespace"], "cache cache:"]})
    with server.client() as c:
        assert c.pipeline([["SET", "draft", 1], ["COPY", "draft", "order:1"], ["MSET", "order:2", 1, "cache:2", 1]]) == ["OK", 1, "OK"]
        assert c.pipeline([["MULTI"], ["GET", "order:1"], ["SET", "cache:1", 1], ["EXEC"]])[3] == [b"1", "OK"]
        assert stats(server)["evictable_writes"] == 0
        assert c.pipeline([["CONSISTENCY", "STRONG", "SET", "cache:3", 1], ["MSET", "order:4", 1, "lock:4", 1]]) == ["OK", "OK"]
        assert stats(server)["evictable_writes"] == 2


@contextlib.contextmanager
def full_disk(server):
    """A write of `cache:last` has failed to reach the AOF, which cannot grow until the block ends."""
    aof_bytes = int(server.info("persistence")["aof_current_size"])
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (aof_bytes, resource.RLIM_INFINITY))
    try:
        with server.client() as writer:
            writer.send("SET", "cache:last", "v" * MB)
            wait_for(lambda: server.info("persistence")["aof_last_write_status"] == "err")
        yield
    finally:
        resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))


@pytest.mark.parametrize("earlier_read", [False, True])
@pytest.mark.parametrize("flush", [["PING"], ["FLUSHDB"], ["FLUSHALL"]], ids=lambda words: words[0])
def test_synced_keys_stay_readable_when_other_keys_fill_the_disk(start, earlier_read, flush):
    server = single_voter(start, {**AOF, "namespace": "orders order: consistency strong flush no"})
    orders = ["order:%d" % i for i in range(100)]
    with server.client() as c:
        assert c("FLUSHALL", "FORCE") == c("MSET", *(word for key in orders for word in (key, 1))) == "OK"
        if earlier_read:
            assert c("GET", orders[0]) == b"1"
        assert c.pipeline([["SELECT", 1], ["SET", "fill", "v" * MB], flush, ["SELECT", 0]])[-1] == "OK"
        assert c("MSET", *(word for i in range(20_000) for word in ("cache:%d" % i, 1))) == "OK"
        assert c("CONFIG", "SET", "consistency-timeout", 50) == "OK"
        with full_disk(server):
            assert c.pipeline([["GET", key] for key in orders]) == c("MGET", *orders) == [b"1"] * len(orders)
            assert code(c("MGET", orders[0], "cache:last")) == "UNCERTAIN", "that key is not on disk"


def test_a_key_that_is_not_synced_is_not_read(start):
    server = single_voter(start, {**AOF, "namespace": "orders order: consistency strong"})
    with server.client() as c:
        assert c("MSET", "order:1", 1, "new:1", 1) == c("CONFIG", "SET", "consistency-timeout", 50) == "OK"
        with stalled_fsync(server):
            assert c("SET", "new:1", 2) == c("NAMESPACE", "ADD", "new", "new:", "consistency", "strong") == "OK"
            assert code(c("GET", "new:1")) == "UNCERTAIN"
        for write in (["SET", "order:1", 2], ["FLUSHDB"]):
            wait_for(lambda: c("SET", "order:1", 1) == "OK", 30)
            with stalled_fsync(server):
                assert code(c(*write)) == code(c("GET", "order:1")) == code(c("GET", "order:1")) == "UNCERTAIN"
