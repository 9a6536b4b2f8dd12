# SPDX-License-Identifier: BSD-3-Clause
"""BGSAVE of 1 GB under full write load, in a cgroup whose limit is 10 % above the memory in use.

The values are incompressible, so the file is as large as the data, and its page cache is charged to the cgroup too."""
import contextlib
import random
import shutil
import subprocess

import pytest

from keel import SANITIZED, info_of, keel_only, plain_only, wait_for
from surroundings import MemoryLimit

pytestmark = [
    keel_only,
    plain_only,
    pytest.mark.skipif(SANITIZED, reason="a sanitizer keeps freed memory"),
    pytest.mark.skipif(not shutil.which("redis-benchmark"), reason="redis-benchmark is not installed"),
]

KEYS = 128_000
VALUE_BYTES = 8000
WRITERS = 8
BATCH = 500

# Each original value starts with its key. No value that redis-benchmark writes does.
COUNT_ORIGINAL_VALUES = """
local count = 0
for i = 0, ARGV[1] - 1 do
    local key = string.format('key:%012d', i)
    if redis.call('GETRANGE', key, 0, #key - 1) == key and redis.call('STRLEN', key) == tonumber(ARGV[2]) then
        count = count + 1
    end
end
return count
"""


def count_original_values(c):
    return c("EVAL_RO", COUNT_ORIGINAL_VALUES, 0, KEYS, VALUE_BYTES)


def start_nearly_full(start, method, memory_limit="auto"):
    """Returns the server, its cgroup, and the bytes that are free in it."""
    cgroup = MemoryLimit(megabytes=2048)
    server = start({"snapshot-method": method, "memory-limit": memory_limit}, surroundings=[cgroup])
    filler = random.randbytes(VALUE_BYTES)
    with server.client() as c:
        for first in range(0, KEYS, BATCH):
            keys = (b"key:%012d" % i for i in range(first, first + BATCH))
            assert c.pipeline(("SET", key, key + filler[len(key):]) for key in keys) == ["OK"] * BATCH
        # Not the cgroup's usage alone: that may include reclaimable page cache.
        used = min(cgroup.used(), int(info_of(c, "memory")["used_memory_rss"]))
    cgroup.lower_to(used + used // 10)
    wait_for(lambda: int(server.info("memory")["memory_limit"]) < 2048 << 20, what="the server to see the new limit")
    return server, cgroup, used // 10


@contextlib.contextmanager
def bgsave_under_write_load(server, c):
    """The writers are paused until BGSAVE has begun, so the snapshot must have the original values."""
    assert c("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    command = ["redis-benchmark", "-h", "127.0.0.1", "-p", server.port, "-t", "set", "-r", KEYS, "-d", VALUE_BYTES,
               "-c", WRITERS, "-P", 16, "-n", 10 * KEYS, "-l", "-q"]
    load = subprocess.Popen([str(argument) for argument in command], stdout=subprocess.DEVNULL)
    try:
        wait_for(lambda: int(info_of(c, "clients")["blocked_clients"]) == WRITERS, what="paused writers")
        assert c.pipeline([("BGSAVE",), ("CLIENT", "UNPAUSE")]) == ["Background saving started", "OK"]
        yield
    finally:
        load.kill()
        load.wait()


def wait_for_end_of_save(server, cgroup):
    wait_for(lambda: cgroup.killed() or "Background saving terminated" in server.log() or "Background saving error" in server.log(),
             300, what="the end of the save, or an OOM kill")


def test_a_forkless_save_succeeds_with_ten_percent_of_free_memory(start):
    server, cgroup, free_bytes = start_nearly_full(start, "auto")
    c = server.client()
    with bgsave_under_write_load(server, c):
        wait_for_end_of_save(server, cgroup)
    assert cgroup.killed() == 0
    info = info_of(c)
    assert (info["rdb_last_bgsave_status"], info["snapshot_last_method"]) == ("ok", "forkless")
    assert int(info["snapshot_buffer_limit"]) < free_bytes / 2
    assert (KEYS - count_original_values(c)) * VALUE_BYTES > 2 * free_bytes, "the old values would have fitted into memory"

    server.kill()
    server.wait_exit()
    with start({"dir": server.dir}).client() as restored:
        assert restored("DBSIZE") == KEYS
        assert count_original_values(restored) == KEYS


def test_a_forked_save_is_killed_without_a_memory_limit(start):
    server, cgroup, _ = start_nearly_full(start, "fork", memory_limit=0)
    server.expect_exit = True  # the OOM killer may choose the server instead of its child
    with bgsave_under_write_load(server, server.client()):
        wait_for_end_of_save(server, cgroup)
    assert cgroup.killed() > 0
