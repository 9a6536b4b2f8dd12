# SPDX-License-Identifier: BSD-3-Clause
"""A script that writes undeclared keys cannot wait for a forkless snapshot. Their old values still keep `memory-limit`."""
import json
import time

import pytest

from full_cache import CONFIG, connect, fill_cache, number, within_the_limit
from group import digest, together
from keel import keel_only, wait_for
from levels import call
from slicing import FORKLESS, HOLD_US, fill, finish_snapshot, load_into, set_delay

pytestmark = keel_only

STARTED = "Background saving started"
PARTS = 1000
PART = json.dumps("\1" * 25_000)  # it takes six times as much in a snapshot as in memory


def fill_large(c):
    c("JSON.SET", "large", "$", "[]")
    for _ in range(PARTS):
        c("JSON.ARRAPPEND", "large", "$", PART)


def fill_small(c):
    for i in range(PARTS):
        c("JSON.SET", "small:%d" % i, "$", "[%s]" % PART)


LOADS = {"one value": (fill_large, "redis.call('JSON.ARRAPPEND', 'large', '$', 1)"),
         "many values": (fill_small, "for i = 0, %d do redis.call('JSON.ARRAPPEND', 'small:' .. i, '$', 1) end" % (PARTS - 1))}


def fill_nearly(c):
    fill_cache(c)
    c("DEL", *c("KEYS", "cache:*")[:40])  # so that no write waits for eviction


def hold_within_a_value(c, writer):
    """Leaves the snapshot in the middle of the value "first"."""
    assert c("BGSAVE") == STARTED
    writer.send("SADD", "first", "new")
    wait_for(lambda: number(c, "clients", "blocked_clients") == 1)
    set_delay(c, 20_000)
    time.sleep(0.3)  # for some of its hundreds of steps
    set_delay(c, HOLD_US)


@pytest.mark.parametrize("is_within_a_value", [False, True], ids=["between values", "within a value"])
@pytest.mark.parametrize("load", LOADS)
def test_the_script_waits_for_the_disk(start, load, is_within_a_value):
    prepare, script = LOADS[load]
    server = start({**CONFIG, **FORKLESS})
    with connect(server) as c, connect(server) as writer:
        prepare(c)
        fill(c, "first", "set", 100_000)
        fill_nearly(c)
        before = digest(server)
        set_delay(c, HOLD_US)
        assert c("CONFIG", "SET", "rdb-key-save-delay", 2000) == "OK"
        if is_within_a_value:
            hold_within_a_value(c, writer)
        else:
            assert c("BGSAVE") == STARTED
        with within_the_limit(server):
            assert c("EVAL", script, 0) is None
        assert number(c, "memory", "memory_overflows") == 0
        set_delay(c, 0)
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
        assert load_into(start(), server.file("dump.rdb")) == before != digest(server)


@pytest.mark.parametrize("load", LOADS)
def test_the_snapshot_fails_if_the_disk_hangs(start, load):
    prepare, script = LOADS[load]
    server = start({**CONFIG, **FORKLESS, "rdb-key-save-delay": HOLD_US, "snapshot-stall-timeout": 1})
    with connect(server) as c:
        prepare(c)
        fill_nearly(c)
        set_delay(c, HOLD_US)
        assert c("BGSAVE") == STARTED
        with within_the_limit(server):
            assert c("EVAL", script, 0) is None
        assert number(c, "memory", "memory_overflows") == 0
        set_delay(c, 0)
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "err"
        server.wait_log("changed more unsaved data than fits in memory-limit")


@pytest.mark.parametrize("parts, syncs", [(480, 1), (PARTS, 2)], ids=["within the size of the data", "beyond it"])
def test_the_script_does_not_wait_for_a_diskless_resync(start, parts, syncs):
    server, replica = start({**CONFIG, **FORKLESS, "snapshot-stall-timeout": 600}), start()
    with connect(server) as c:
        if parts == PARTS:
            fill_large(c)
        else:
            c.pipeline([["JSON.SET", "large", "$", "[]"], *[["JSON.ARRAPPEND", "large", "$", json.dumps("x" * 100_000)]] * parts])
        fill_nearly(c)
        set_delay(c, HOLD_US)
        assert call(replica, "REPLICAOF", "127.0.0.1", server.port) == "OK"
        wait_for(lambda: number(c, "persistence", "rdb_bgsave_in_progress") == 1)
        assert c("EVAL", LOADS["one value"][1], 0) is None
        set_delay(c, 0)
        wait_for(lambda: replica.info("replication")["master_link_status"] == "up", 60)
        together(server, replica)
        assert number(c, "stats", "sync_full") == syncs
