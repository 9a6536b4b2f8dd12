# SPDX-License-Identifier: BSD-3-Clause
"""At maxmemory, a write can use the memory that the command before it has freed.

Redis frees it at once unless the command says ASYNC or UNLINK, and keel in the background.
"""
import pytest

from keel import info_of, keel_only, wait_for
from tiers import key, noise, start_limited, wait_until_settled, write

MB = 1 << 20
POLICIES = ["noeviction", "volatile-lru", "volatile-ttl"]  # no key has a TTL, so the server stays full
WRITES = {
    "commands": [["SET", "a", 1], ["RPUSH", "b", 1]],
    "transaction": [["MULTI"], ["SET", "a", 1], ["RPUSH", "b", 1], ["EXEC"]],
    "script": [["EVAL", "redis.call('SET', 'a', 1) return redis.call('RPUSH', 'b', 1)", 0]],
    "script with flags": [["EVAL", "#!lua\nredis.call('SET', 'a', 1) return redis.call('RPUSH', 'b', 1)", 0]],
}
REMOVALS = [["FLUSHALL"], ["FLUSHDB"], ["FLUSHALL", "SYNC"], ["FLUSHDB", "SYNC"], ["DEL", "large"],
            ["EVAL", "return redis.call('FLUSHALL')", 0], ["EVAL", "return redis.call('DEL', 'large')", 0], ["PEXPIREAT", "large", 1],
            *(pytest.param(removal, marks=keel_only) for removal in (["FLUSHALL", "ASYNC"], ["FLUSHDB", "ASYNC"], ["UNLINK", "large"]))]


def used_memory(c):
    return int(info_of(c, "memory")["used_memory"])


def fill(c, policy):
    """Leaves the server above maxmemory by half of the size of one set, which takes milliseconds to free."""
    assert c("CONFIG", "SET", "maxmemory", 0, "maxmemory-policy", policy) == c("FLUSHALL", "SYNC") == "OK"
    wait_for(lambda: info_of(c, "memory")["lazyfree_pending_objects"] == "0")
    assert c("DEBUG", "POPULATE", 100) == "OK"
    before = used_memory(c)
    assert c("SADD", "large", *(b"%0200d" % i for i in range(10_000))) == 10_000
    assert c("CONFIG", "SET", "maxmemory", used_memory(c) - MB) == "OK" and used_memory(c) > before + 2 * MB
    assert c("SET", "a", 1).code == "OOM"


@pytest.mark.parametrize("removal", REMOVALS, ids=lambda removal: "-".join(map(str, removal)))
def test_writes_behind_a_removal(c, removal):
    for policy, writes in [*((policy, "commands") for policy in POLICIES[1:]), *((POLICIES[0], writes) for writes in WRITES)]:
        fill(c, policy)
        refused = [["SET", "a", 1]] * 200  # they use up the time that one event-loop iteration has for eviction
        replies = c.pipeline([*refused, removal, *WRITES[writes]])[len(refused):]
        assert "OOM" not in repr(replies) and c("EXISTS", "a", "b") == 2, (policy, writes, replies)


@pytest.mark.parametrize("policy", POLICIES)
def test_a_removal_that_frees_too_little(c, policy):
    fill(c, policy)
    assert c("CONFIG", "SET", "maxmemory", 1) == "OK"
    assert c.pipeline([["DEL", "large"], ["SET", "a", 1]])[1].code == "OOM"


def test_a_write_evicts_a_key_that_just_got_a_ttl(c):
    fill(c, "volatile-lru")
    assert c.pipeline([["SET", "a", 1]] * 200 + [["EXPIRE", "large", 9000], ["SET", "a", 1]])[-2:] == [1, "OK"]


def test_flushdb_of_a_few_large_keys_evicts_nothing_elsewhere(c):
    assert c("CONFIG", "RESETSTAT") == c("DEBUG", "POPULATE", 100_000) == c("SELECT", 1) == "OK"
    limit = used_memory(c) + 2 * MB
    members = [b"%0100d" % i for i in range(2000)]
    assert set(c.pipeline(["SADD", n, *members] for n in range(100))) == {2000}
    assert c("CONFIG", "SET", "maxmemory", limit) == "OK"
    replies = c.pipeline([["FLUSHDB"], ["CONFIG", "SET", "maxmemory-policy", "allkeys-lru"], ["SET", "a", 1]])
    assert replies == ["OK"] * 3 and info_of(c, "stats")["evicted_keys"] == "0"


@keel_only
def test_the_tier_cools_values_in_a_script_that_has_flushed_a_database(start):
    script = """
        redis.call('SELECT', 1)
        for i = 1, 100 do redis.call('SET', i, 1) end
        redis.call('FLUSHDB')
        redis.call('SELECT', 0)
        for _, name in ipairs(ARGV) do redis.call('SETRANGE', name, 0, 'x') end
        return tonumber(string.match(redis.call('INFO', 'memory'), 'used_memory:(%d+)'))"""
    with start_limited(start, megabytes=12).client() as c:
        write(c, range(800), lambda number, version: noise(number, version, 40_000))
        wait_until_settled(c)
        assert c("EVAL", script, 0, *map(key, range(800))) < int(info_of(c, "memory")["maxmemory"]) + 8 * MB
