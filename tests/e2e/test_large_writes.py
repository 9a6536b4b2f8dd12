# SPDX-License-Identifier: BSD-3-Clause
"""A large argument is one block that the keyspace, the AOF and the backlog share."""
import random

import pytest

from group import call, primary, replica_of, syncs, together
from keel import keel_only, stopped, wait_for
from slicing import stat

pytestmark = keel_only

MB = 1 << 20
AOF = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}


def noise(seed, size=100_000):
    return random.Random(seed).randbytes(size)


def test_later_changes_of_a_value_reach_neither_the_aof_nor_a_replica_early(start):
    server = primary(start, AOF)
    middle = replica_of(start, server, AOF)
    last = replica_of(start, middle, AOF)
    together(server, middle, last)
    requests = [
        ["SET", "a", noise(1)], ["SETBIT", "a", 7, 1], ["BITFIELD", "a", "INCRBY", "u8", 8, 1], ["APPEND", "a", noise(2)],
        ["SET", "b", noise(3), "EX", 1000], ["BITFIELD", "b", "INCRBY", "u8", 0, 1], ["SET", "b", noise(4), "KEEPTTL", "GET"],
        ["MSET", "c", noise(5), "small", 1, "c", noise(6)], ["SETEX", "d", 1000, noise(7)], ["HSET", "hash", noise(8), noise(9)],
        ["SET", noise(10), noise(11)], ["PUBLISH", "channel", noise(12)], ["SELECT", 1],
        ["MULTI"], ["SET", "e", noise(13)], ["BITFIELD", "e", "INCRBY", "u8", 0, 1], ["SET", "f", noise(14, 3 * MB)], ["EXEC"],
        ["EVAL", "redis.call('SET', 'g', ARGV[1]) redis.call('APPEND', 'g', ARGV[1])", 0, noise(15)], ["SET", "h", noise(16)], ["DEL", "h"]]
    with server.client() as c:
        c.pipeline(requests)
        assert stat(c, "total_error_replies") == 0
    expected = together(server, middle, last)
    assert [syncs(server)[0], syncs(middle)[0]] == [1, 1]
    for node in (last, middle, server):
        assert [call(node, "DEBUG", "LOADAOF"), call(node, "DEBUG", "DIGEST")] == ["OK", expected]


def test_a_partial_resync_continues_inside_large_values(start):
    server = primary(start, {"repl-backlog-size": "10mb"})
    replica = replica_of(start, server)
    together(server, replica)
    with server.client() as c, stopped(replica):
        c.pipeline(["SET", "key:%d" % (i % 3), noise(i, MB)] for i in range(8))
        assert c("CLIENT", "KILL", "TYPE", "replica") == 1
    together(server, replica)
    assert syncs(server) == (1, 1)


@pytest.mark.parametrize("options", [[], ["EX", 1000]])
def test_a_value_is_in_memory_once(start, options):
    server = primary(start, {**AOF, "repl-backlog-size": "64mb"})
    replica = replica_of(start, server, {**AOF, "repl-backlog-size": "64mb"})
    together(server, replica)
    before = [int(node.info("memory")["used_memory"]) for node in (server, replica)]
    with server.client() as c:
        c.pipeline(["SET", i, noise(i, 2 * MB - 10_000), *options] for i in range(10))
    together(server, replica)
    for node, used in zip((server, replica), before):
        assert int(node.info("memory")["used_memory"]) - used < 30 * MB


def test_maxmemory_counts_a_shared_value_as_data_until_it_is_deleted(start):
    server = primary(start, {**AOF, "repl-backlog-size": "64mb"})
    together(server, replica_of(start, server))
    value = noise(0, MB - 10_000)
    with server.client() as c:
        assert c("CONFIG", "SET", "maxmemory", stat(c, "used_memory") + 10 * MB) == "OK"
        for _ in range(3):
            assert 8 <= [c("SET", i, value) for i in range(15)].count("OK") <= 11
            assert c.pipeline([["WAIT", 1, 0], ["FLUSHALL", "SYNC"]]) == [1, "OK"]
        assert stat(c, "mem_not_counted_for_evict") > 20 * MB


def test_a_deleted_value_that_a_replica_has_yet_to_receive_does_not_count_for_maxmemory(start):
    server = primary(start, {"maxmemory": "40mb"})
    replica = replica_of(start, server)
    together(server, replica)
    with server.client() as c, stopped(replica):
        assert [c("SET", "key", noise(0, 30 * MB)), c("DEL", "key")] == ["OK", 1]
        wait_for(lambda: stat(c, "used_memory") - stat(c, "mem_not_counted_for_evict") < 10 * MB, 30)
    together(server, replica)


def test_the_backlog_does_not_keep_a_value_that_is_larger_than_itself(start):
    server = primary(start, {"repl-backlog-size": "1mb"})
    together(server, replica_of(start, server))
    with server.client() as c:
        before = stat(c, "used_memory")
        assert c.pipeline([["SET", "key", noise(0, 30 * MB)], ["DEL", "key"], ["WAIT", 1, 0]]) == ["OK", 1, 1]
        wait_for(lambda: stat(c, "used_memory") < before + 3 * MB, 30)
        assert stat(c, "repl_backlog_histlen") >= MB
