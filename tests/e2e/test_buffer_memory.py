# SPDX-License-Identifier: BSD-3-Clause
"""The buffers of the AOF, of replication, of scripts and of replies do not take the memory of keys."""
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from group import linked, primary, replica_of
from keel import SANITIZED, info_of, keel_only, wait_for
from resp import encode

pytestmark = keel_only
MB = 1 << 20
AOF = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}


def used_memory(c):
    return int(info_of(c, "memory")["used_memory"])


@pytest.mark.parametrize("size", [20_000, 200_000])
def test_writes_that_await_their_fsync_evict_no_key(start, size):
    with start({**AOF, "appendfsync": "everysec", "maxmemory-policy": "allkeys-lru"}).client() as c:
        assert c("MSET", "first", "x", "key", "x" * size) == "OK"
        assert c("CONFIG", "SET", "maxmemory", used_memory(c) + 2 * MB) == "OK"
        assert {c("SET", "key", "x" * size) for _ in range(20 * MB // size)} == {"OK"}
        assert info_of(c, "stats")["evicted_keys"] == "0"


@pytest.mark.parametrize("reader", ["aof", "replica", "script"])
def test_the_buffer_of_a_large_value_is_freed(start, reader):
    server = primary(start, {**AOF, "appendfsync": "no"} if reader == "aof" else {"repl-backlog-size": "1mb"})
    if reader == "replica":
        linked(replica_of(start, server))
    with server.client() as c:
        before = used_memory(c)
        assert c("SET", "key", "x" * 16 * MB) == "OK"
        if reader == "script":
            assert c("EVAL", "local n = #redis.call('GET', KEYS[1]) collectgarbage() return n", 1, "key") == 16 * MB
        assert c("DEL", "key") == 1
        wait_for(lambda: used_memory(c) < before + 8 * MB, what="the release of the buffer")


def peak_resident_memory(server):
    with open(f"/proc/{server.pid}/status") as f:
        return int(re.search(r"VmHWM:\s+(\d+) kB", f.read())[1]) * 1024


@pytest.mark.skipif(SANITIZED, reason="a sanitizer's memory is not the server's")
@pytest.mark.parametrize("size", [1000, 10_000])
def test_the_pages_of_sent_replies_are_reused(start, size):
    """Ten clients pipeline GETs for 1 MB of replies each, and read them promptly."""
    server = start()
    count = MB // size
    reply = b"$%d\r\n%s\r\n" % (size, b"x" * size)

    def read_repeatedly(_):
        with server.connect() as s, s.makefile("rb") as replies:
            for _ in range(100):
                s.sendall(encode("GET", "key") * count)
                assert replies.read(len(reply) * count).endswith(reply)

    with server.client() as c:
        assert c("SET", "key", "x" * size) == "OK"
    before = peak_resident_memory(server)
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(read_repeatedly, range(10)))
    assert peak_resident_memory(server) < before + 24 * MB
