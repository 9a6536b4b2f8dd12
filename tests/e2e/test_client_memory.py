# SPDX-License-Identifier: BSD-3-Clause
"""The memory that one client holds is limited, and does not cost the keys of a cache."""
import pytest

from keel import keel_only
from resp import Closed

pytestmark = keel_only
MB = 1 << 20


@pytest.mark.parametrize("size", [1000, MB])
def test_queued_commands_count_for_the_query_buffer_limit(start, size):
    server = start({"client-query-buffer-limit": "4mb"})
    megabyte = [["SET", "key", "x" * size]] * (MB // size)
    with server.client() as c:
        for _ in range(3):
            assert set(c.pipeline([["MULTI"], *megabyte * 3, ["EXEC"]])[-1]) == {"OK"}
        assert c("MULTI") == "OK"
        with pytest.raises((Closed, OSError)):
            for _ in range(6):
                c.pipeline(megabyte)
    assert server.info("stats")["client_query_buffer_limit_disconnections"] == "1"


def start_cache(start, free_bytes, keys=20000):
    server = start({"maxmemory-policy": "allkeys-lru"})
    with server.client() as c:
        assert c("DEBUG", "POPULATE", keys, "key", 400) == "OK"
        assert c("CONFIG", "SET", "maxmemory", int(server.info("memory")["used_memory"]) + free_bytes) == "OK"
    return server


@pytest.mark.parametrize("before, command", [
    (["PING"], ["SET", "big"]), (["MULTI"], ["SET", "big"]), (["CLIENT", "PAUSE", 500, "WRITE"], ["RPUSH", "big"]),
    (["PING"], ["EVAL", "return redis.call('SET', 'big', ARGV[1])", 0])], ids=["set", "multi", "paused", "script"])
def test_a_value_larger_than_maxmemory_is_refused_without_evicting(start, before, command):
    server = start_cache(start, 4 * MB)
    with server.client() as c:
        c(*before)
        assert c(*command, b"x" * (2 * int(server.info("memory")["maxmemory"]))).code == "OOM"
    assert server.info("stats")["evicted_keys"] == "0"
    with server.client() as c:
        assert c("SET", "fits", b"x" * (6 * MB)) == "OK"
    assert int(server.info("stats")["evicted_keys"]) > 0


@pytest.mark.parametrize("redirect", [False, True])
def test_a_tracking_client_that_never_reads_does_not_empty_the_cache(start, redirect):
    server = start_cache(start, 6 * MB)
    with server.client(resp=3) as receiver, server.client() as tracker, server.client() as writer:
        if redirect:
            assert tracker("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", receiver("CLIENT", "ID")) == "OK"
        else:
            assert receiver("CLIENT", "TRACKING", "ON", "BCAST") == "OK"
        for i in range(3000):
            assert writer("SET", "k" * 10000, i) == "OK"
        assert server.info("stats")["evicted_keys"] == "0"
        receiver.send("PING")
        assert list(iter(receiver.read, "PONG"))[-1] == [b"invalidate", None]
        writer("SET", "later", 1)
        assert receiver.read() == [b"invalidate", [b"later"]]
