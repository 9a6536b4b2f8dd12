# SPDX-License-Identifier: BSD-3-Clause
"""Settings, values and disk faults for the tests of the tiers."""
import contextlib
import functools
import hashlib
import itertools
import json
import os

from keel import info_of, wait_for
from resp import Error
from slicing import stat

MB = 1 << 20
LOG = "tier/values.log"
ALL_CALLS = 10**9
BASE = {"tier-max-size": "64mb", "repl-diskless-sync-delay": 0, "hz": 100, "tier-timeout": 600_000}  # tests hold disk calls
ROOMY = {**BASE, "tier-mode": "disk", "maxmemory": "1gb"}  # only cool_all() makes values cold
ALWAYS = {**BASE, "tier-mode": "disk", "tier-always": "yes"}


def key(number):
    return "{move}%06d" % number


def noise(number, version=0, size=4000):
    """An incompressible value."""
    return hashlib.shake_128(b"%d/%d" % (number, version)).digest(size)


@functools.cache
def document(number, version=0):
    """About 1 KB of compressible JSON."""
    orders = [{"id": number * 10 + i, "status": "delivered", "currency": "EUR", "address": "%d Harbour Street" % i} for i in range(12)]
    return json.dumps({"customer": number, "version": version, "orders": orders}).encode()


def batches(numbers):
    return (numbers[first:first + 25] for first in range(0, len(numbers), 25))


def write(c, numbers, value=noise, version=0):
    for batch in batches(numbers):
        assert set(c.pipeline(["SET", key(n), value(n, version)] for n in batch)) == {"OK"}, info_of(c, "tier")


def check(c, numbers, value=noise, version=0):
    for batch in batches(numbers):
        for n, reply in zip(batch, c.pipeline(["GET", key(n)] for n in batch)):
            assert reply == value(n, version), key(n)


def write_until_oom(c, value=noise):
    """Returns the numbers of the keys that were accepted. The last writes are single, and fill the room of the pipeline's buffer."""
    accepted = []
    numbers = iter(range(100_000))
    for batch_size in (25, 1):
        errors = set()
        while not errors:
            batch = list(itertools.islice(numbers, batch_size))
            assert batch, "no write was refused"
            replies = c.pipeline(["SET", key(n), value(n)] for n in batch)
            accepted += [n for n, reply in zip(batch, replies) if reply == "OK"]
            errors = {reply.code for reply in replies if reply != "OK"}
        assert errors == {"OOM"}
    return accepted


def configure(c, *pairs):
    assert c("CONFIG", "SET", *pairs) == "OK"


def start_limited(start, config=None, megabytes=4, **more):
    """A server with this much memory for data, also after a restart."""
    server = start({**ROOMY, **(config or {})}, **more)
    with server.client() as c:
        limit = stat(c, "used_memory") + megabytes * MB
        configure(c, "maxmemory", limit)
    server.args += ["--maxmemory", str(limit)]
    return server


def wait_until_settled(c):
    def is_settled():
        info = info_of(c)
        used = int(info["used_memory"]) - int(info["mem_not_counted_for_evict"])
        return info["tier_pending_bytes"] == "0" and used < int(info["maxmemory"]) + MB / 4
    wait_for(is_settled, what="memory use within maxmemory")


def wait_for_limit(c, reason):
    wait_for(lambda: info_of(c, "tier")["tier_limited_by"] == reason, what="tier_limited_by:" + reason)


def cool_all(c):
    configure(c, "tier-always", "yes")
    configure(c, "tier-always", "no")


def tier_of(c, name):
    return c("OBJECT", "TIER", name).decode()


def allocated_bytes(server):
    return os.stat(server.file(LOG)).st_blocks * 512


def is_ioerr(reply):
    return isinstance(reply, Error) and reply.startswith("IOERR can't read the value from the tier: ")


@contextlib.contextmanager
def fault(c, *arguments):
    assert c("DEBUG", "TIER-FAULT", *arguments) == "OK"
    try:
        yield
    finally:
        assert c("DEBUG", "TIER-FAULT", "RESET") == "OK"


def held_reads(c):
    return fault(c, "READ-DELAY", 600_000)


def overwrite_log(server, offset, data):
    with open(server.file(LOG), "r+b", buffering=0) as log:
        os.pwrite(log.fileno(), data, offset)
        os.fsync(log.fileno())


def corrupt(server, name, distance=30):
    """Flips a bit in the key's last record, at this distance from the start of the key. A second call restores it."""
    with open(server.file(LOG), "rb") as log:
        content = log.read()
    offset = content.rindex(name.encode()) + distance
    overwrite_log(server, offset, bytes([content[offset] ^ 0x40]))
