# SPDX-License-Identifier: BSD-3-Clause
"""A failing, full or corrupt disk tier gives errors that name the cause, never a null or a wrong value."""
import os

import pytest

import aof
import group
from keel import both_snapshot_methods, keel_only, plain_only, wait_for
from resp import Error
from slicing import finish_snapshot, load_into, stat
from surroundings import SmallDisk
from test_verify import check as verify, status, verdicts, wait_online
from tiers import (ALL_CALLS, ALWAYS, LOG, MB, ROOMY, check, configure, cool_all, corrupt, fault, is_ioerr, key, noise, overwrite_log,
                   start_limited, tier_of, wait_for_limit, write, write_until_oom)

pytestmark = keel_only

A, B = key(0), key(1)
SETUP = [["FLUSHALL"], ["MSET", "a", 1, "b", 2, "weight:x", 2, "weight:y", 1], ["RPUSH", "list", "x", "y"], ["RPUSH", "to", "z"],
         ["JSON.SET", "json", "$", '{"n":1}'], ["SADD", "set", 1]]
# Each step is a pipeline whose last reply counts.
STEPS = [[["MGET", "a", "b"]], [["INCR", "a"]], [["SET", "a", 5, "GET"]], [["RENAME", "a", "c"]], [["MOVE", "a", 1]], [["DUMP", "set"]],
         [["LMOVE", "list", "to", "LEFT", "LEFT"]], [["BLPOP", "list", 0]], [["JSON.NUMINCRBY", "json", "$.n", 1]],
         [["SUNIONSTORE", "b", "set"]], [["SORT", "list", "BY", "weight:*", "GET", "weight:*", "STORE", "to"]],
         [["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]],
         [["EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", 2, "a", "b"]],
         [["EVAL", "return redis.call('INCR', 'a')", 0]]]


def start_with_cold_values(start, config=None):
    server = start({**ROOMY, **(config or {})})
    with server.client() as c:
        write(c, range(10))
        cool_all(c)
    return server


@pytest.mark.parametrize("step", STEPS, ids=lambda step: step[0][0])
def test_each_read_fails_in_turn(start, c, step):
    """A request either has its whole effect, or fails and has none."""
    c.pipeline(SETUP)
    before, expected, after = c("DEBUG", "DIGEST"), c.pipeline(step)[-1], c("DEBUG", "DIGEST")
    with start(ROOMY).client() as cold:
        for skipped in range(20):
            cold.pipeline(SETUP)
            cool_all(cold)
            errors = stat(cold, "tier_errors")
            with fault(cold, "FAIL-READS", skipped, 1):
                reply = cold.pipeline(step)[-1]
            if isinstance(reply, Error):
                assert "IOERR can't read the value from the tier" in reply and "Input/output error" in reply
                assert cold("DEBUG", "DIGEST") == before and stat(cold, "tier_errors") > errors
                reply = cold.pipeline(step)[-1]
            assert (reply, cold("DEBUG", "DIGEST")) == (expected, after)
            if stat(cold, "tier_errors") == errors:
                break
        assert 0 < skipped < 19


@pytest.mark.parametrize("failures", [1, 3], ids=["retried at once", "retried later"])
def test_each_write_fails_in_turn(start, failures):
    """There is a server for each call, so that their retry delays overlap."""
    servers = [start(ALWAYS) for _ in range(6)]
    for skipped, server in enumerate(servers):
        with server.client() as c:
            assert c("DEBUG", "TIER-FAULT", "FAIL-WRITES", skipped, failures) == "OK"
            for version in range(2):
                for number in range(3):
                    write(c, [number], version=version)
                check(c, range(3), version=version)
    for server in servers:
        with server.client() as c:
            wait_for(lambda: stat(c, "tier_disk_keys") == 3)
            assert stat(c, "tier_errors") > 0
            check(c, range(3), version=1)


@pytest.mark.parametrize("arguments, cause, limit", [(["FAIL-WRITES", 2, ALL_CALLS], "Input/output error", "disk-error"),
                                                     (["SPACE", 5 * MB], "No space left", "disk-size")])
def test_a_disk_that_refuses_writes(start, arguments, cause, limit):
    server = start_limited(start)
    with server.client() as c:
        with fault(c, *arguments):
            accepted = write_until_oom(c)
            wait_for_limit(c, limit)
            server.wait_log(cause)
            check(c, accepted)
        on_disk = stat(c, "tier_disk_keys")
        wait_for(lambda: c("SET", "probe", noise(0)) == "OK" and stat(c, "tier_disk_keys") > on_disk)
        write(c, range(200_000, 201_500))
        check(c, accepted)


def test_one_failed_write_evicts_nothing(start):
    with start_limited(start, {"maxmemory-policy": "allkeys-lru"}).client() as c:
        write(c, range(2000))
        with fault(c, "FAIL-WRITES", 0, 1):
            write(c, range(2000, 3000))
        assert c("DBSIZE") == 3000


def test_writes_do_not_load_all_values_while_none_can_be_cooled(start):
    """RENAME is otherwise allowed above maxmemory."""
    with start_limited(start).client() as c:
        write(c, range(2000), lambda number, version: noise(number, version, 20_000))
        with fault(c, "FAIL-WRITES", 0, ALL_CALLS):
            replies = c.pipeline(["RENAME", key(n), n] for n in range(2000))
            assert {reply.split()[0] for reply in replies} == {"OK", "OOM"}
            assert stat(c, "tier_disk_keys") > 800


def test_a_full_file_system_leads_to_eviction(start):
    server = start_limited(start, {"maxmemory-policy": "allkeys-lru"}, surroundings=[SmallDisk(6)])
    with server.client() as c:
        write(c, range(4000))
        server.wait_log("No space left")
        configure(c, "maxmemory", "1gb")
        remaining = [n for n in range(4000) if c("EXISTS", key(n))]
        assert 500 < len(remaining) == 4000 - stat(c, "evicted_keys") < 4000
        check(c, remaining)


@pytest.mark.parametrize("calls", ["FAIL-READS", "FAIL-WRITES"])
def test_a_failed_compaction_loses_nothing(start, calls):
    with start(ROOMY).client() as c:
        write(c, range(9000))
        cool_all(c)
        with fault(c, calls, 0, ALL_CALLS):
            c("DEL", *(key(n) for n in range(9000) if n % 10))
            configure(c, "tier-max-size", "32mb")
            wait_for(lambda: stat(c, "tier_errors"))
        wait_for(lambda: stat(c, "tier_disk_file_bytes") <= 32 * MB)
        check(c, range(0, 9000, 10))


def test_compaction_passes_a_corrupt_record(start):
    server = start(ROOMY)
    with server.client() as c:
        write(c, range(9000))
        cool_all(c)
        corrupt(server, A, -2)
        c("DEL", *(key(n) for n in range(9000) if n % 10))
        configure(c, "tier-max-size", "32mb")
        wait_for(lambda: stat(c, "tier_disk_file_bytes") <= 32 * MB)
        assert is_ioerr(c("GET", A))
        check(c, range(10, 9000, 10))


@pytest.mark.parametrize("threads", [0, 1])
def test_corruption_of_each_part_of_a_record(start, threads):
    server = start_with_cold_values(start)
    with server.client() as c, fault(c, "THREADS", threads):
        for distance in [*range(-20, 0), *range(len(A), len(A) + 4), 4000]:
            corrupt(server, A, distance)
            assert is_ioerr(c("GET", A)), distance
            corrupt(server, A, distance)
        corrupt(server, B, 0)
        assert "checksum" in c("GET", B)
        check(c, [0, *range(2, 10)])


@pytest.mark.parametrize("size", [0, 100])
def test_a_truncated_log(start, size):
    server = start_with_cold_values(start)
    with server.client() as c:
        write(c, [100])
        os.truncate(server.file(LOG), size)
        assert all(is_ioerr(c("GET", key(n))) for n in range(10))
        check(c, [100])
        assert c("DEL", A) == 1
        write(c, [1], version=1)
        cool_all(c)
        check(c, [1], version=1)
        assert c("EXISTS", key(2)) == 1


def test_an_older_record_of_the_same_key_is_not_accepted(start):
    server = start(ALWAYS)
    with server.client() as c, open(server.file(LOG), "rb") as log:
        write(c, [0])
        old = log.read(4096)
        write(c, [0], version=1)
        log.seek(0)
        overwrite_log(server, log.read().rindex(A.encode()) - old.index(A.encode()), old)
        assert is_ioerr(c("GET", A))


@both_snapshot_methods
def test_a_snapshot_fails_and_names_the_key(start, server):
    cold = start_with_cold_values(start, {"save": "9000 9000", "shutdown-on-sigterm": "nosave"})
    with cold.client() as c:
        saved = c("DEBUG", "DIGEST")
        cool_all(c)
        assert c("SAVE") == "OK"
        corrupt(cold, A)
        c("BGSAVE")
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "err"
        assert A in cold.log()
        assert isinstance(c("SAVE"), Error)
        assert load_into(server, cold.file("dump.rdb")) == saved
        assert c("SET", "k", 1).code == "MISCONF"
        assert c("DEL", A) == 1
        assert c("SAVE") == c("SET", "k", 1) == "OK"


@both_snapshot_methods
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_the_aof_restores_a_corrupt_value(start, preamble):
    server = start_with_cold_values(start, {"appendonly": "yes", "aof-use-rdb-preamble": preamble})
    with server.client() as c:
        corrupt(server, A)
        assert is_ioerr(c("APPEND", A, "x"))
        c("BGREWRITEAOF")
        wait_for(lambda: aof.persistence(server)["aof_last_bgrewrite_status"] == "err")
        assert A in server.log()
    with server.restart().client() as c:
        check(c, range(10))


@pytest.fixture
def corrupt_replica(start):
    """A primary, and its replica that cannot read A."""
    primary = start_with_cold_values(start)
    replica = group.replica_of(start, primary, ROOMY)
    wait_online(primary, replica)
    with replica.client() as c:
        cool_all(c)
        assert tier_of(c, A) == "disk"
    corrupt(replica, A)
    return primary, replica


@pytest.mark.parametrize("requests", [[["APPEND", A, "x"]], [["MULTI"], ["INCR", "n"], ["APPEND", A, "x"], ["EXEC"]]])
def test_a_replica_that_cannot_read_does_a_full_resync(corrupt_replica, requests):
    primary, replica = corrupt_replica
    with primary.client() as c:
        c.pipeline(requests)
    wait_for(lambda: group.syncs(primary)[0] == 2)
    group.together(primary, replica)


@plain_only
def test_verify_repairs_an_unreadable_value(corrupt_replica):
    primary, replica = corrupt_replica
    assert [(one["status"], one["keys"]) for one in verify(primary)] == [("different", [[0, A.encode()]])]
    assert verdicts(verify(primary, "REPAIR")) == ["repaired"]
    group.together(primary, replica)


@plain_only
def test_verify_keeps_the_replicas_copy_of_a_value_that_the_primary_cannot_read(corrupt_replica):
    primary, replica = corrupt_replica
    corrupt(primary, B)
    for options in ([], ["REPAIR"]):
        assert [(one["status"], one["keys"]) for one in verify(primary, *options)] == [("primary-faulty", [[0, A.encode()]])]
    with primary.client() as c:
        assert status(c)["unreadable-keys"] == [[0, B.encode()]]
        assert c.pipeline([["ACL", "SETUSER", "ann", "on", "nopass", "+verify|status"], ["AUTH", "ann", ""]]) == ["OK", "OK"]
        assert status(c)["unreadable-keys"] == []
    with replica.client() as c:
        check(c, [1])


@plain_only
def test_a_failover_and_a_repair_restore_a_value_that_the_primary_cannot_read(start):
    primary = start_with_cold_values(start)
    replica = group.replica_of(start, primary, ROOMY)
    wait_online(primary, replica)
    corrupt(primary, A)
    assert [(one["status"], one["keys"]) for one in verify(primary, "REPAIR")] == [("primary-faulty", [])]
    assert group.replication(primary)["verify_different_replicas"] == "0"
    assert "this primary cannot read some of its values" in primary.log()
    assert group.call(primary, "FAILOVER") == "OK"
    wait_for(lambda: group.replication(replica)["role"] == "master")
    wait_online(replica, primary)
    assert verdicts(verify(replica, "REPAIR")) == ["repaired"]
    assert (group.syncs(primary)[0], group.syncs(replica)[0]) == (1, 0)
    with primary.client() as c:
        check(c, range(10))


def test_a_directory_on_tmpfs_is_reported(start):
    assert "is on tmpfs" in start(ROOMY, surroundings=[SmallDisk(8)]).log()
