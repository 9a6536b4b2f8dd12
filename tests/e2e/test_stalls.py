# SPDX-License-Identifier: BSD-3-Clause
"""No event-loop iteration does more than a bounded part of a background task or of a long command.

The test runs the loop one iteration at a time, and each reading of the clock costs a fixed time (stepped_loop.py). A slice of
250 us is then 10 steps of 25 us on any machine and under any load. A task's work is the change of a counter in one iteration.
Where the server has no such counter, it is the number of clock readings, one for each step.

Each timed task also runs with a clock that stands still within an iteration. Its slice then has no end, and the same check must
fail. This control also fails if a task without a counter has stopped reading the clock.
"""
import contextlib
import dataclasses
import re
import time
from typing import Callable, Optional

import pytest

import clusters
import group
import slot_migrations
import stepped_loop
from keel import SANITIZED, TIER, Server, hang_timeout, info_of, keel_only, plain_only, wait_for
from levels import PATIENT, call, wait_until_ready
from played_connector import NEVER, store_line
from resp import Error
from slicing import FORKLESS, HOLD_US, READS, fill, on_key, set_delay, stat, wait_for_blocked
from slot_migrations import SLOT, TAG

pytestmark = [keel_only, plain_only, pytest.mark.skipif(bool(TIER), reason="the limits are for values in memory")]

KEYS = 20_000
KB = 1024
MAX_READINGS = 100  # includes those of the loop and of the periodic tasks


@dataclasses.dataclass
class Task:
    """The functions take SteppedLoop's `step`."""

    server: Server
    begin: Callable
    is_done: Optional[Callable] = None  # for a task without a counter
    progress: Optional[Callable] = None  # the counter
    total: int = 0  # the task is done when the counter has changed by this much
    limit: int = MAX_READINGS  # for one iteration
    step_us: int = 25


class Stall(AssertionError):
    pass


def largest_slice(task, step_us):
    loop, = task.server.surroundings
    end = time.monotonic() + hang_timeout(120)
    largest = 0
    with loop.stepping(step_us) as step:
        first = count = task.progress(step) if task.progress else 0
        assert not isinstance(task.begin(step), Error)
        while not (abs(count - first) >= task.total if task.progress else task.is_done(step)):
            assert time.monotonic() < end, "the task does not end; its counter went from %d to %d" % (first, count)
            if task.progress:
                # The request waits for a further iteration if other clients have used up this one.
                before, iterations = count, len(loop.clock_readings)
                count = task.progress(step)
                largest = max(largest, abs(count - before) // (len(loop.clock_readings) - iterations))
    return largest if task.progress else max(loop.clock_readings)


def check_slices(task, step_us):
    work = largest_slice(task, step_us)
    if work > task.limit:
        raise Stall("one iteration did %d units of work; the limit is %d" % (work, task.limit))


@pytest.fixture(scope="module")
def library(tmp_path_factory):
    return stepped_loop.build(tmp_path_factory.mktemp("loop"))


class Servers:
    def __init__(self, start, library, cleanup):
        self.start, self._library, self._cleanup = start, library, cleanup

    def stepped(self, config=None, **more):
        config = {**group.QUICK, "shutdown-timeout": 0, **(config or {})}
        return self.start(config, **{**more, "surroundings": [stepped_loop.SteppedLoop(self._library)]})

    def client(self, server):
        return self._cleanup.enter_context(server.client())


@pytest.fixture
def task(request, start, library):
    with contextlib.ExitStack() as cleanup:
        yield request.param(Servers(start, library, cleanup))


def command(*words):
    return lambda step: step(*words)


def counter(section, name):
    return lambda step: int(info_of(step, section)[name])


def repeat(server, count, *words):
    """Runs a command inside the server. `#` in its arguments stands for the numbers from 0."""
    arguments = ", ".join("'%s'" % str(word).replace("#", "' .. i .. '") for word in words)
    assert call(server, "EVAL", "for i = 0, %d do redis.call(%s) end" % (count - 1, arguments), 0) is None


def populate(server, count, prefix="key", size=10):
    assert call(server, "DEBUG", "POPULATE", count, prefix, size) == "OK"


# ---- Memory

def expiry(servers, name, *write):
    server = servers.stepped()
    assert call(server, "DEBUG", "SET-ACTIVE-EXPIRE", 0) == "OK"
    repeat(server, KEYS, *write)
    return Task(server, command("DEBUG", "SET-ACTIVE-EXPIRE", 1), progress=counter("stats", name), total=KEYS, limit=400)


def key_expiry(servers):
    return expiry(servers, "expired_keys", "SET", "key:#", 1, "PX", 1)


def field_expiry_in_one_hash(servers):
    return expiry(servers, "expired_subkeys", "HSETEX", "hash", "PX", 1, "FIELDS", 1, "field:#", 1)


def field_expiry_in_many_hashes(servers):
    return expiry(servers, "expired_subkeys", "HSETEX", "hash:#", "PX", 1, "FIELDS", 1, "field", 1)


def eviction(servers):
    server = servers.stepped({"maxmemory-policy": "allkeys-lru"})
    populate(server, KEYS)
    return Task(server, command("CONFIG", "SET", "maxmemory", 1), progress=counter("stats", "evicted_keys"), total=KEYS, limit=250)


def compaction(servers):
    if SANITIZED:
        pytest.skip("a sanitizer replaces the allocators")
    server = servers.stepped()
    assert call(server, "DEBUG", "PAUSE-CRON", 1) == "OK"
    populate(server, 10 * KEYS, size=100)
    assert call(server, "EVAL", "for i = 0, ARGV[1] do if i % 2 == 0 then redis.call('DEL', 'key:' .. i) end end", 0, 10 * KEYS) is None
    states = []

    def has_run(step):
        states.append(info_of(step, "memory")["active_defrag_running"])
        return "1" in states and states[-1] == "0"
    return Task(server, command("DEBUG", "PAUSE-CRON", 0), has_run)


def key_sizes(servers):
    server = servers.stepped()
    populate(server, 5 * KEYS)
    return Task(server, command("PING"), lambda step: info_of(step, "keysizes")["keysizes_age_seconds"] != "-1", limit=200)


def tier_cooling(servers):
    server = servers.stepped({"tier-mode": "compress", "maxmemory": "1gb"})
    populate(server, KEYS, size=1000)
    half = int(server.info("memory")["used_memory"]) // 2
    return Task(server, command("CONFIG", "SET", "maxmemory", half), progress=counter("tier", "tier_cooled_values"),
                total=KEYS // 4, limit=100)


# ---- Long reads

def sliced_reply(servers, server, words, total_bytes):
    """The work is the size of the reply so far."""
    reader = servers.client(server)
    reader_id = reader("CLIENT", "ID")

    def reply_bytes(step):
        return sum(map(int, re.findall(rb" (?:argv-mem|omem|tot-net-out)=(\d+)", step("CLIENT", "LIST", "ID", reader_id))))
    return Task(server, lambda _: reader.send(*words), progress=reply_bytes, total=total_bytes, limit=256 * KB)


def read_of(kind):
    def read(servers):
        server = servers.stepped()
        fill(servers.client(server), "large", kind, 2 * KEYS)
        return sliced_reply(servers, server, on_key(READS[kind], "large"), 2 * KEYS * 30)
    read.__name__ = READS[kind][0].lower()
    return read


def keys(servers):
    server = servers.stepped()
    populate(server, 2 * KEYS, "x" * 20)
    return sliced_reply(servers, server, ["KEYS", "*"], 2 * KEYS * 30)


def ts_range(servers):
    server = servers.stepped()
    repeat(server, 2 * KEYS, "TS.ADD", "series", "1700000000#", "1000000.5")
    return sliced_reply(servers, server, ["TS.RANGE", "series", "-", "+"], 2 * KEYS * 30)


# ---- Snapshots

def snapshot(server):
    return Task(server, command("BGSAVE"), lambda step: info_of(step, "persistence")["rdb_bgsave_in_progress"] == "0")


def forkless_snapshot_of_many_keys(servers):
    server = servers.stepped(FORKLESS)
    populate(server, 5 * KEYS)
    return snapshot(server)


def forkless_snapshot_of_one_value(servers):
    server = servers.stepped(FORKLESS)
    fill(servers.client(server), "large", "hash", 3 * KEYS)
    return snapshot(server)


# ---- Replication

def replicaof(primary):
    return {"replicaof": "127.0.0.1 %d" % primary.port}


def full_sync(servers):
    primary, replica = group.primary(servers.start), servers.stepped()
    populate(primary, 5 * KEYS)

    def loaded_keys(step):
        return int(re.search(r"keys=(\d+)", info_of(step, "keyspace").get("db0", "keys=0"))[1])
    return Task(replica, command("REPLICAOF", "127.0.0.1", primary.port), progress=loaded_keys, total=5 * KEYS, limit=25_000,
                step_us=250)


def apply_queue(servers):
    """The replica queues the stream behind a write to a key that it is reading."""
    config = {**PATIENT, "consistency-voters": 3, "hz": 100, "shutdown-timeout": 0}
    primary = servers.start(config)
    replica, other = servers.stepped({**config, **replicaof(primary)}), servers.start({**config, **replicaof(primary)})
    wait_until_ready([primary, replica, other])
    writer, control = servers.client(primary), servers.client(replica)
    fill(writer, "large", "set")
    group.together(primary, replica)
    set_delay(control, HOLD_US)
    servers.client(replica).send("SMEMBERS", "large")
    wait_for_blocked(control, 1)
    assert writer("SADD", "large", "new") == 1
    assert set(writer.pipeline(["SET", i, 1] for i in range(2000))) == {"OK"}
    end = stat(writer, "master_repl_offset")
    wait_for(lambda: stat(control, "slave_read_repl_offset") >= end, what="a queued stream")
    return Task(replica, command("CONFIG", "SET", "slice-delay", 0), progress=command("DBSIZE"), total=2000, limit=160)


def replication_stream(servers):
    primary = group.primary(servers.start)
    replica = servers.stepped(replicaof(primary))
    group.together(primary, replica)
    commands = [["SET", i, "x" * 1000] for i in range(4000)]
    return Task(replica, lambda _: servers.client(primary).pipeline(commands), progress=command("DBSIZE"), total=4000, limit=1000)


def verify(servers):
    primary = servers.stepped({"hz": 100})
    populate(primary, 2 * KEYS)
    group.together(primary, group.replica_of(servers.start, primary))
    wait_for(lambda: "state=online" in group.replication(primary)["slave0"])
    return Task(primary, command("VERIFY", "START"), lambda step: b"running" not in step("VERIFY", "STATUS"))


# ---- Slot migration

def slot_migration(servers):
    config = {"cluster-node-timeout": NEVER, "cluster-manual-failover-timeout": NEVER, "cluster-ping-interval": 100}
    source, target = clusters.cluster(servers.stepped, 2, config=config)
    populate(source, 2 * KEYS, TAG)
    return source, target, ["CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", clusters.id_of(target)]


def slot_export(servers):
    source, _, migrate = slot_migration(servers)

    def has_ended(step):
        return slot_migrations.fields(step("CLUSTER", "GETSLOTMIGRATIONS")[0])["state"] == "success"
    return Task(source, command(*migrate), has_ended)


def slot_deletion(servers):
    """It is a settle task, which runs a second time in an iteration with periodic tasks."""
    source, _, migrate = slot_migration(servers)
    return Task(source, command(*migrate), progress=command("CLUSTER", "COUNTKEYSINSLOT", SLOT), total=2 * KEYS, limit=5000)


def slot_import(servers):
    source, target, migrate = slot_migration(servers)
    return Task(target, lambda _: call(source, *migrate), progress=command("CLUSTER", "COUNTKEYSINSLOT", SLOT), total=2 * KEYS,
                limit=8000)


# ---- Backing stores

def store_invalidation(servers):
    primary = group.primary(servers.start)
    repeat(primary, KEYS, "SET", "s:#", 1, "EX", NEVER)
    server = servers.stepped({"backing-store": store_line("s"), **replicaof(primary)})
    group.together(primary, server)

    def invalidate(step):
        assert step("REPLICAOF", "NO", "ONE") == "OK"
        return step("STORE", "INVALIDATE", "s")
    return Task(server, invalidate, progress=command("DBSIZE"), total=KEYS, limit=2000)


TIMED = [key_expiry, field_expiry_in_one_hash, field_expiry_in_many_hashes, eviction, compaction, key_sizes, tier_cooling,
         keys, *map(read_of, READS), ts_range, forkless_snapshot_of_many_keys, forkless_snapshot_of_one_value, full_sync,
         apply_queue, verify, slot_export, slot_deletion]
COUNTED = [replication_stream, slot_import, store_invalidation]  # their slices are a number of bytes or keys


@pytest.mark.parametrize("task", TIMED + COUNTED, indirect=True)
def test_each_slice_is_bounded(task):
    check_slices(task, task.step_us)


@pytest.mark.parametrize("task", TIMED, indirect=True)
def test_a_slice_without_end_fails_the_check(task):
    with pytest.raises(Stall):
        check_slices(task, step_us=0)


# ---- All at once

def test_tasks_share_one_budget(start, library):
    """Each task reads the clock after each step, so the readings of an iteration measure its length."""
    step_us, budget_us = 25, 600
    with contextlib.ExitStack() as cleanup:
        servers = Servers(start, library, cleanup)
        server = servers.stepped(FORKLESS)
        repeat(server, 3 * KEYS, "HSET", "doc:#", "n", "#")
        for key in "ab":
            repeat(server, 5 * KEYS, "ZADD", key, "#", key + "#")
        assert call(server, "DEBUG", "SET-ACTIVE-EXPIRE", 0) == "OK"
        repeat(server, 3 * KEYS, "SET", "short:#", 1, "PX", 1)
        readers = [servers.client(server) for _ in range(2)]
        loop, = server.surroundings
        with loop.stepping(step_us) as step:
            readers[0].send("ZUNIONSTORE", "union", 2, "a", "b")
            readers[1].send("KEYS", "none*")
            for words in ("FT.CREATE index PREFIX 1 doc: SCHEMA n NUMERIC", "BGSAVE", "NAMESPACE ADD docs doc: ordered yes",
                          "DEBUG SET-ACTIVE-EXPIRE 1"):
                assert not isinstance(step(*words.split()), Error)
            first = len(loop.clock_readings)
            for _ in range(50):
                step("PING")
            readings = sorted(loop.clock_readings[first:])
            assert info_of(step, "persistence")["rdb_bgsave_in_progress"] == "1"
            assert info_of(step, "clients")["blocked_clients"] == "2"
            assert 0 < int(info_of(step, "stats")["expired_keys"]) < 3 * KEYS
    loop_readings = 45  # those of the loop, and the first and last one of each task
    assert readings[len(readings) * 9 // 10] <= budget_us // step_us + loop_readings


# ---- Lazy freeing, which is not sliced: another thread does all of it

REMOVALS = ["UNLINK large", "DEL large", "SET large 1", "RENAME small large", "PEXPIRE large 1", "FLUSHDB", "FLUSHALL",
            "CONFIG SET maxmemory-policy allkeys-random maxmemory 1"]
EAGER = ["lazyfree-lazy-" + cause for cause in ("eviction", "expire", "server-del", "user-del", "user-flush")]


def check_lazy_freeing(c, removal):
    def lazily_freed():
        memory = info_of(c, "memory")
        return int(memory["lazyfree_pending_objects"]) + int(memory["lazyfreed_objects"])
    fill(c, "large", "set", 1000)
    assert c("SET", "small", 1) == "OK"
    before, expired = lazily_freed(), stat(c, "expired_keys")
    assert not isinstance(c(*removal.split()), Error)
    wait_for(lambda: stat(c, "expired_keys") > expired if removal.startswith("PEXPIRE") else c("TYPE", "large") != "set")
    if lazily_freed() == before:
        raise Stall("the event loop freed the value")


@pytest.mark.parametrize("removal", REMOVALS)
def test_a_large_value_is_freed_in_the_background(c, removal):
    check_lazy_freeing(c, removal)


@pytest.mark.parametrize("removal", REMOVALS[1:])
def test_freeing_in_the_event_loop_fails_the_check(c, removal):
    assert c("CONFIG", "SET", *(word for name in EAGER for word in (name, "no"))) == "OK"
    with pytest.raises(Stall):
        check_lazy_freeing(c, removal)
