# SPDX-License-Identifier: BSD-3-Clause
"""Time series, filters and sketches in the streams and files of Redis and of earlier keel releases. test_types_replies.py has the
cases that were recorded from Redis."""
import json
import os
import pathlib
import shutil
import struct

import pytest

import aof
import group
import played_peer
from keel import keel_only, plain_only
from resp import Error, encode
from test_types_replies import RECORDS, as_recorded
from value_types import TYPES, execute, requests

pytestmark = [keel_only, plain_only]

LAST_TIME = 2**63 - 1
START = 1_700_000_000_000
DUMPS = {record["name"]: record.get("dumps") for record in RECORDS}


def samples(server, key="k"):
    return group.call(server, "TS.RANGE", key, "-", "+")


def type_version(payload):
    return int.from_bytes(payload[2:10], "big") % 1024


@pytest.fixture
def replicated(start):
    """A primary with an AOF, and a check that all who apply its stream have its data: by keel's rules, and by Redis'."""
    server = aof.log_of(start, group.QUICK)
    replica = group.replica_of(start, server)
    group.linked(replica)

    def check():
        digest = group.together(server, replica)
        assert group.syncs(server)[0] == 1
        assert aof.digest(played_peer.load_aof(start, played_peer.empty_snapshot("Redis"), played_peer.propagated(server))) == digest
        assert aof.digest(server.restart()) == digest
    return server, check


# ---- Loading and saving

def test_a_negative_timestamp_of_redis_loads(c):
    def number(value):
        return b"\x02\x81" + struct.pack(">Q", value % 2**64)
    execute(c, "TS.CREATE k UNCOMPRESSED CHUNK_SIZE 48;DEBUG SET-SKIP-CHECKSUM-VALIDATION 1")
    data = struct.pack("<qdqdqd", 5, 1, -3, 2, -1, 3)
    header = b"\x05\x01k" + b"".join(map(number, (0, 48, 1, -1))) + b"\x04" + struct.pack("<d", 3) + b"".join(map(number, (3, 1, 0, 0, 0)))
    chunks = b"".join(map(number, (1, 5, 3, 48))) + b"\x05\x30" + data
    payload = bytes.fromhex(DUMPS["ts_version_7"]["a"])[:10] + header + chunks + b"\x00\x0a\x00" + bytes(8)
    assert c("RESTORE", "k", 0, payload, "REPLACE") == "OK"
    assert c("TS.RANGE", "k", "-", "+") == [[5, "1"], [LAST_TIME - 2, "2"], [LAST_TIME, "3"]]


@pytest.mark.parametrize("dialect", ["oldest", "redis-7.2"])
def test_a_series_is_saved_as_redistimeseries_1_10_saves_it(c, dialect):
    execute(c, f"CONFIG SET rdb-compatible-with {dialect} rdbcompression no;TS.CREATE a CHUNK_SIZE 48 LABELS x y;TS.MADD a 1 1.5 a 2 2.5")
    saved, recorded = c("DUMP", "a"), bytes.fromhex(DUMPS["ts_version_7"]["a"])
    labels = b"\x05\x01x\x05\x01y"
    policy = recorded.index(labels) - 5  # unset in the record
    assert saved[:policy] == recorded[:policy] and saved.index(labels) == recorded.index(labels)
    execute(c, "TS.ALTER a IGNORE 1 1")
    assert type_version(c("DUMP", "a")) == 8


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_the_files_of_an_earlier_release_give_the_same_values(start, tmp_path, appendonly):
    """Release f4801fab has run `commands`, written the files, and replied to `reads`. This host lacks the alias Asia/Calcutta."""
    recorded = json.loads(pathlib.Path(__file__).with_name("types_files_f4801fab.json").read_text())
    (tmp_path / "Asia").mkdir()
    shutil.copy("/usr/share/zoneinfo/Asia/Kolkata", tmp_path / "Asia")
    server = start({"appendonly": appendonly}, environment={"TZDIR": str(tmp_path)})
    server.kill()
    server.wait_exit()
    if appendonly == "yes":
        shutil.rmtree(server.file(aof.FOLDER))
        os.mkdir(server.file(aof.FOLDER))
        for name, content in recorded["files"].items():
            pathlib.Path(server.file(aof.FOLDER), name).write_bytes(bytes.fromhex(content))
    else:
        pathlib.Path(server.file("dump.rdb")).write_bytes(bytes.fromhex(recorded["snapshot"]))
    with aof.again(server).client() as c:
        assert {read: as_recorded(c(*read.split())) for read in recorded["reads"]} == recorded["reads"]
        # That release must be able to load its rules again, as a replica or after a rollback.
        for key in "base", "zone":
            assert type_version(c("DUMP", key)) == 1
            execute(c, f"TS.CREATERULE {key} {key}:day AGGREGATION sum 1d TIMEZONE Asia/Calcutta")
            assert type_version(c("DUMP", key)) == 2


# ---- Commands from Redis

@pytest.mark.parametrize("commands, read, reply", [
    ("TS.ADD k 1 1e-400;TS.INCRBY k -1e-400 TIMESTAMP 2", "TS.RANGE k - +", [[1, "0"], [2, "0"]]),
    ("TS.INCRBY k 1 TIMESTAMP -1", "TS.GET k", [LAST_TIME, "1"]),
    ("TS.ADD k 1 1;TS.ADD k 1 2 LABELS x y on_duplicate sum", "TS.GET k", [1, "3"]),
    ("TS.CREATE k DUPLICATE_POLICY LAST;TS.MADD k 1 1 k 1 nan", "TS.GET k", [1, "1"]),
    ("TS.ADD k 1 1 RETENTION 10;TS.ADD k 999 2;TS.DEL k 999 999", "TS.GET k", [1, "1"]),
    ("TS.ADD k 1 1;TS.ADD k 999 2;TS.ALTER k RETENTION 1;TS.ALTER k RETENTION 0", "TS.RANGE k 1 1", [[1, "1"]]),
    ("BF.INSERT k CAP 10 ERR 0.1 NONSC ITEM a", "BF.INFO k CAPACITY", [10]),
    ("CF.INSERT k CAP 10 ITEM a a", "CF.COUNT k a", 2),
])
def test_a_replica_applies_the_rules_of_redis(start, commands, read, reply):
    with played_peer.PlayedPrimary("Redis") as primary:
        replica = group.replica_of(start, primary, {"appendonly": "yes"})
        primary.accept()
        group.linked(replica)
        aof.rewritten(replica, 0)
        primary.send(requests(commands, "k"), replica)
    assert group.call(replica, *read.split()) == reply
    assert group.call(replica.restart(), *read.split()) == reply


# ---- Commands for replicas

def test_writes_have_the_same_effect_under_all_rules(replicated):
    server, check = replicated
    with server.client() as c:
        execute(c, "TS.CREATE counter IGNORE 10 5;TS.INCRBY counter 1 TIMESTAMP 1;TS.INCRBY counter .5 TIMESTAMP 1;"
                   "TS.DECRBY counter 1 TIMESTAMP 2;TS.INCRBY counter +0x10 TIMESTAMP 3;TS.ADD counter 3 17 ON_DUPLICATE LAST")
        assert samples(server, "counter") == [[1, "1.5"], [2, "5E-1"], [3, "17"]]
        execute(c, "TS.CREATE k DUPLICATE_POLICY LAST;TS.MADD k 1 1 k 1 nan k 2 2;TS.MADD k 3 .5 k 4 007 k 5 -NaN;"
                   "TS.ADD k 1 5 LABELS x y UNCOMPRESSED ON_DUPLICATE SUM;TS.ALTER k UNCOMPRESSED LABELS retention 1;"
                   "TS.ALTER k LABELS retention 1 z DUPLICATE_POLICY MAX;TS.MADD k 2 1 k 2 3 k 4 5;"
                   "TS.INCRBY typed 1 TIMESTAMP 1 LABELS type TIMESTAMP unit ms;TS.INCRBY typed 1 LABELS type TIMESTAMP unit ms")
        assert samples(server) == [[1, "6"], [2, "3"], [3, "5E-1"], [4, "7"], [5, "NaN"]]
    assert not {b".5", b"007", b"+0x10", b"-NaN"} & {argument for command in played_peer.propagated(server) for argument in command}
    check()


def test_a_copy_of_a_filter_or_sketch_is_sent_as_restore(start):
    server = aof.log_of(start)
    kinds = [kind for kind in TYPES.values() if kind.category in ("bloom", "cuckoo", "cms", "topk", "tdigest")]
    with server.client() as c:
        for number, kind in enumerate(kinds):
            execute(c, f"{kind.small};COPY @ @:copy;EXPIRE @ 1000;{kind.write};COPY @ @:copy DB 1;COPY @ @:copy REPLACE", str(number))
        assert len(kinds) >= 5 and c("TTL", "0:copy") > 0
    names = [command[0].upper() for command in played_peer.propagated(server)]
    assert b"COPY" not in names and names.count(b"RESTORE") == 3 * len(kinds)
    digest = aof.digest(server)
    assert aof.digest(server.restart()) == digest


@pytest.mark.parametrize("db", [0, 1])
def test_a_copy_of_a_large_filter_does_not_overflow_the_replicas_buffer(replicated, db):
    server, check = replicated
    with server.client() as c:
        execute(c, "CONFIG SET rdbcompression no repl-backlog-size 100kb;BF.RESERVE k 0.001 2000000;BF.ADD k x;EXPIRE k 1000")
        assert c("CONFIG", "SET", "client-output-buffer-limit", "replica 1mb 0 0") == "OK"
        assert c("COPY", "k", "copy", "DB", db) == 1
    command = played_peer.propagated(server)[-1]
    assert sum(map(len, command)) < 1000
    check()
    digest = aof.digest(server)
    with server.client() as c:  # like Redis, this user cannot copy the filter
        execute(c, f"SELECT {db};DEL copy;SELECT 0;ACL SETUSER peer on nopass ~* allcommands -copy;AUTH peer any")
        assert c(*command) is None
    assert aof.digest(server) == digest


# ---- Retention

def fill(c, count, options=""):
    execute(c, f"TS.CREATE k RETENTION 86400000 DUPLICATE_POLICY SUM {options}")
    c("TS.MADD", *(argument for i in range(count) for argument in ("k", START + i * 1000, i)))
    return c("TS.RANGE", "k", "-", "+")


@pytest.mark.parametrize("count", [100, 5000])
def test_deleting_samples_with_a_wrong_date_restores_the_others(replicated, count):
    server, check = replicated
    with server.client() as c:
        before = fill(c, count)
        c("TS.MADD", *(argument for i in range(128) for argument in ("k", START * 1000 + i, 1)))
        assert c("RESTORE", "k", 0, c("DUMP", "k"), "REPLACE") == "OK"  # they are also saved
        assert len(samples(server)) == 128 == c("TS.DEL", "k", START * 1000, "+")
    assert samples(server) == before
    check()


@pytest.mark.parametrize("count, rule", [(100, False), (5000, False), (100, True)])
def test_a_shorter_retention_can_be_undone(replicated, count, rule):
    server, check = replicated
    with server.client() as c:
        before = fill(c, count)
        if rule:
            execute(c, "TS.CREATE sums;TS.CREATERULE k sums AGGREGATION sum 5000")
        execute(c, "TS.ALTER k RETENTION 8640")
        assert samples(server) == before[-9:]
        execute(c, "TS.ALTER k RETENTION 86400000")
    assert samples(server) == before
    check()


def test_deleted_samples_do_not_return(replicated):
    server, check = replicated
    with server.client() as c:
        before = fill(c, 100)
        assert execute(c, f"TS.ALTER k RETENTION 1;TS.DEL k - {START + 49000};TS.ALTER k RETENTION 0")[1] == 0
        assert samples(server) == before[50:]
        assert execute(c, "TS.ALTER k RETENTION 1;TS.DEL k - +")[1] == 1
    assert samples(server) == []
    check()


def test_expired_samples_are_deleted_also_if_the_series_keeps_being_loaded(c):
    execute(c, "TS.CREATE k RETENTION 10")
    for first in range(0, 3000, 50):
        c("TS.MADD", *(argument for time in range(first, first + 50) for argument in ("k", time, 1)))
        assert c("RESTORE", "k", 0, c("DUMP", "k"), "REPLACE") == "OK"
    execute(c, "TS.ALTER k RETENTION 0")
    assert 128 <= len(c("TS.RANGE", "k", "-", "+")) <= 11 + 256


# ---- Rollups

def replaced_rule(between):
    """The first rule has kept two expired samples. The late sample makes the second rule read its bucket."""
    return ("TS.CREATE k RETENTION 10;TS.CREATE old;TS.CREATE new;TS.CREATERULE k old AGGREGATION sum 1000;"
            f"TS.MADD k 1 1 k 2 2 k 48 0 k 50 4;TS.DELETERULE k old;{between}TS.CREATERULE k new AGGREGATION sum 1000;"
            "TS.ADD k 45 8;TS.ADD k 1001 1")


@pytest.mark.parametrize("between, total", [("", "15"), ("TS.ADD k 51 0;", "12"), ("TS.DEL k 48 48;", "12")])
def test_a_replaced_rule_of_an_earlier_release_gives_the_same_sum(start, between, total):
    """The totals are those of a6beb253, which logs these commands verbatim."""
    server = aof.log_of(start)
    server.kill()
    server.wait_exit()
    [log] = pathlib.Path(server.file(aof.FOLDER)).glob("*.incr.aof")
    log.write_bytes(log.read_bytes() + b"".join(encode(*command.split()) for command in replaced_rule(between).split(";")))
    assert samples(aof.again(server), "new") == [[0, total]]


@pytest.mark.parametrize("between", ["snapshot", "copy"])
def test_a_replaced_rule_of_an_earlier_release_sees_loaded_and_copied_samples(start, between):
    before, after = replaced_rule("|COPY k copy;RENAME copy k;" if between == "copy" else "|").split("|")
    server = start()
    with server.client() as c:
        execute(c, before + "SAVE")
    base = pathlib.Path(server.file("dump.rdb")).read_bytes()
    assert samples(played_peer.load_aof(start, base, requests(after, "k")), "new") == [[0, "15"]]


def test_a_replaced_rule_sees_no_expired_samples(replicated):
    server, check = replicated
    with server.client() as c:
        execute(c, replaced_rule(""))
    assert samples(server, "new") == [[0, "12"]]
    check()


@pytest.mark.parametrize("write", ["TS.ADD a 55 101375", "TS.MADD a 120 1 a 55 101375", "TS.DEL a 10 30"])
def test_a_late_change_corrects_a_variance_that_redis_computed(replicated, write):
    server, check = replicated
    with server.client() as c:
        for key, payload in DUMPS["ts_std_late"].items():
            assert not isinstance(c("RESTORE", key, 0, bytes.fromhex(payload)), Error)
        execute(c, "TS.CREATERULE a d AGGREGATION std.p 100;TS.ADD a 110 101325;" + write)
        [[_, expected]] = c("TS.RANGE", "a", 0, 99, "AGGREGATION", "std.p", 100)
        assert float(samples(server, "d")[0][1]) == pytest.approx(float(expected), rel=1e-9)
    check()
