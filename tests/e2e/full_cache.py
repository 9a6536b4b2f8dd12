# SPDX-License-Identifier: BSD-3-Clause
"""A server whose cache has filled `maxmemory auto`, and a check of its peak memory that needs no cgroup."""
import contextlib
import pathlib
import random
import re

import pytest

from keel import hang_timeout, info_of
from resp import Error

MB = 1 << 20
LIMIT = 128 * MB
CONFIG = {"memory-limit": LIMIT, "maxmemory": "auto", "maxmemory-policy": "volatile-lru"}
AOF = {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}
RANDOM = random.Random(0)


def number(c, section, field):
    return int(info_of(c, section)[field])


def fill_cache(c, tag=""):
    value = RANDOM.randbytes(50_000)
    for batch in range(1000):
        c.pipeline(["SET", "%scache:%d:%d" % (tag, batch, i), value, "EX", 100_000] for i in range(20))
        if number(c, "stats", "evicted_keys") > 0:
            return
    pytest.fail("the cache has not filled the memory")


def peak_bytes(server):
    """The peak of the resident memory, without the program's own pages, which the kernel can drop."""
    status = pathlib.Path("/proc/%d/status" % server.pid).read_text()
    kb = {name: int(value) for name, value in re.findall(r"(\w+):\s*(\d+) kB", status)}
    return (kb["VmHWM"] - kb["RssFile"]) * 1024


@contextlib.contextmanager
def within_the_limit(server, limit=LIMIT):
    pathlib.Path("/proc/%d/clear_refs" % server.pid).write_text("5")
    yield
    assert peak_bytes(server) < limit


def connect(server):
    return server.client(timeout=hang_timeout(120))


def is_oom(reply):
    return isinstance(reply, Error) and "OOM" in reply and "memory-limit" in reply


def fill_hash(c, key, megabytes):
    for part in range(megabytes):
        c("HSET", key, *(word for i in range(10) for word in ("%d:%d" % (part, i), RANDOM.randbytes(100_000))))
