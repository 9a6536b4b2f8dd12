# SPDX-License-Identifier: BSD-3-Clause
"""A miss is answered at maxmemory and while writes are refused, and a replica never has a part of a row."""
import os
import resource
import signal

import pytest

import metrics_port
from aof import incremental
from group import call, replica_of, restarted, together
from keel import keel_only, wait_for
from levels import code
from model_store import BEHIND, THROUGH, Database, ModelConnector, start_replica, start_store, store_config
from played_connector import NEVER, wait_blocked

pytestmark = keel_only
READ = "read-through"
ANN = {b"name": b"Ann", b"visits": b"1"}
GET_KEY = "return redis.call('GET', KEYS[1])"


def start_reader(start, config=None):
    return ModelConnector(start({**store_config(READ), **(config or {})}), Database())


def used_memory(server):
    return int(server.info("memory")["used_memory"])


def limit_memory(server, free_bytes):
    limit = used_memory(server) + free_bytes
    assert call(server, "CONFIG", "SET", "maxmemory", limit) == "OK"
    return limit


def fields(server, key):
    reply = call(server, "HGETALL", key)
    return dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else code(reply)


# ---- maxmemory

@pytest.mark.parametrize("other_keys", [10, 20000])
def test_noeviction_drops_only_clean_rows(start, other_keys):
    store = start_store(start, BEHIND, config={"repl-backlog-size": "16kb"})
    value = b"v" * 50_000
    store.rows.update({f"s:{i}": value for i in range(100)})
    with store.server.client() as c:
        c("EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'other:' .. i, i, 'EX', 1000) end", 0, other_keys)
        assert c("SET", "s:pending", "a") == "OK"
        limit = limit_memory(store.server, 1_500_000)
        assert all(c("GET", f"s:{i}") == value for i in range(100))
        assert int(store.server.info("memory")["mem_counted_for_evict"]) < limit + 500_000 and 5 < len(c("KEYS", "s:*")) < 40
        assert [c("SET", key, value) for key in ("s:a", "s:b", "s:c", "plain")] == ["OK"] * 4
        assert len(c("KEYS", "other:*")) == other_keys and store.sync() == 0 and store.rows["s:pending"] == b"a"


def test_memory_that_is_full_of_clean_rows_is_no_problem(start):
    store = start_reader(start)
    store.rows.update({f"s:{i}": b"v" * 50_000 for i in range(40)})
    metrics_port.enable(store.server)
    assert store("EXISTS", *store.rows) == 40
    limit_memory(store.server, 100_000)
    assert "memory_near_limit" not in metrics_port.problems(store.server)
    assert store("CONFIG", "SET", "maxmemory", 1) == "OK"
    wait_for(lambda: "memory_near_limit" in metrics_port.problems(store.server))


@pytest.mark.parametrize("policy", ["noeviction", "volatile-ttl", "allkeys-lru"])
def test_a_miss_is_answered_without_any_free_memory(start, policy):
    store = start_reader(start, {"maxmemory-policy": policy})
    store.rows.update({f"s:{i}": b"%d" % i for i in range(40)})
    keys, values = list(store.rows), list(store.rows.values())
    replica = start_replica(start, store, READ)
    with store.server.client() as c, store.server.client() as queued:
        assert queued.pipeline([["MULTI"], ["GET", "s:1"], ["GET", "s:1"]]) == ["OK", "QUEUED", "QUEUED"]
        assert c("CONFIG", "SET", "maxmemory", 1) == "OK"
        assert c("MGET", *keys) == values and c.pipeline(["GET", key] for key in keys) == values
        assert c("EVAL", GET_KEY, 1, "s:2") == b"2" and queued("EXEC") == [b"1", b"1"]
        assert c("DBSIZE") == 0 and "cannot cache the rows" in store.server.log()
        store.rows["s:1"] = b"new"
        assert c("GET", "s:1") == b"new"
    together(store.server, replica.server)


@pytest.mark.parametrize("words", [["COPY", "s:1", "plain"], ["BITOP", "OR", "plain", "s:1"]], ids=["copy", "bitop"])
def test_a_replica_gets_an_uncached_row_that_a_write_reads(start, words):
    store = start_reader(start)
    store.rows["s:1"] = b"v" * 1_000_000
    replica = start_replica(start, store, READ)
    copies = 0
    for megabytes in range(1, 8):  # with some of these limits, the row is not cached but the write is admitted
        assert call(store.server, "CONFIG", "SET", "maxmemory", 0) == "OK"
        call(store.server, "DEL", "plain", "s:1")
        limit_memory(store.server, megabytes * 1_000_000)
        store(*words)
        length = call(store.server, "STRLEN", "plain")
        copies += length > 0
        together(store.server, replica.server)
        assert call(replica.server, "STRLEN", "plain") == length
    assert copies > 0


def test_a_store_does_not_free_the_scripts_of_a_transaction_from_maxmemory(start):
    store = start_reader(start)
    limit_memory(store.server, 2_000_000)
    scripts = [["EVAL", "return redis.call('SETRANGE', KEYS[1], 1000000, 'x')", 1, f"k{i}"] for i in range(20)]
    with store.server.client() as c:
        replies = c.pipeline([["MULTI"], *scripts, ["EXEC"]])[-1]
    assert replies[0] == 1_000_001 and "OOM" in str(replies[-1])


def test_a_row_that_alone_exceeds_the_limit_is_read_with_one_query(start):
    store = start_reader(start)
    store.rows["s:1"] = b"v" * 1_000_000
    limit_memory(store.server, 1_500_000)
    assert store("GET", "s:1") == store.rows["s:1"] and store.database.loads == ["s:1"]


def test_rows_that_exceed_their_namespace_are_read_with_one_query_each(start):
    store = start_reader(start, {"namespace": "rows s: maxmemory 100kb"})
    store.rows.update({f"s:{i}": b"v" * 60_000 for i in range(8)})
    assert store("MGET", *store.rows) == list(store.rows.values()) and len(store.database.loads) == 8


def test_reads_do_not_grow_the_feed_of_a_full_namespace(start):
    store = start_reader(start, {"namespace": "rows s feed changes"})
    store.rows.update({f"s:{i}": b"v" for i in range(8)})
    assert store("SET", "spare", "v" * 200_000) == store("NAMESPACE", "SET", "rows", "maxmemory", "100kb") == "OK"
    assert all(store("GET", key) == b"v" for key in store.rows) and store("XLEN", "changes") == 1


def test_an_uncached_row_is_not_served_after_its_invalidation(start):
    store = start_reader(start)
    store.rows.update({"s:1": b"old", "s:2": b"b"})
    assert store("CONFIG", "SET", "maxmemory", 1) == "OK"
    store.hold(lambda job: job.arguments == [b"2"])
    reader = store.send("MGET", "s:1", "s:2")
    job = store.held()
    wait_blocked(store.server, 2)
    store.rows["s:1"] = b"new"
    assert store.invalidate("s:1") == 0 and job.finish() == 1
    assert reader.read() == [b"new", b"b"]


def test_a_client_does_not_keep_an_uncached_row(start):
    store = start_reader(start)
    store.rows["s:1"] = b"a"
    with store.server.client(resp=3) as c:
        assert c.pipeline([["CONFIG", "SET", "maxmemory", 1], ["CLIENT", "TRACKING", "ON"]]) == ["OK", "OK"]
        assert c("GET", "s:1") == b"a" and c.read() == [b"invalidate", [b"s:1"]]


@pytest.mark.parametrize("mode", [BEHIND, THROUGH])
def test_a_write_to_an_uncached_row_replicates_all_of_it(start, mode):
    store = start_store(start, mode, "type hash")
    store.rows["s:1"] = {**ANN, b"plan": b"gold"}
    replica = start_replica(start, store, mode, "type hash")
    store.hold()
    assert store("CONFIG", "SET", "maxmemory", 1) == "OK"
    writer = store.send("HDEL", "s:1", "plan")
    wait_for(lambda: replica("KEYS", "s:1") == [b"s:1"])
    together(store.server, replica.server)
    store.release()
    assert writer.read() == 1 and store.sync() == 0 and store.rows["s:1"] == ANN


# ---- Refused writes

def fail_snapshot(server):
    os.mkdir(server.file("dump.rdb"))
    assert call(server, "CONFIG", "SET", "save", "3600 1") == "OK"
    call(server, "BGSAVE")
    wait_for(lambda: code(call(server, "PING")) == "MISCONF")
    os.rmdir(server.file("dump.rdb"))


def require_replica(server):
    assert call(server, "CONFIG", "SET", "min-replicas-to-write", 1) == "OK"


@pytest.mark.parametrize("refuse_writes, error", [(fail_snapshot, "MISCONF"), (require_replica, "NOREPLICAS")])
def test_rows_are_cached_while_writes_are_refused(start, refuse_writes, error):
    store = start_reader(start)
    store.rows["s:1"] = b"a"
    refuse_writes(store.server)
    assert [store("GET", "s:1"), store("GET", "s:1"), store("SET", "k", "v")] == [b"a", b"a", error]
    assert store.database.loads == ["s:1"]


@pytest.mark.parametrize("fsync", ["always", "everysec"])
def test_misses_do_not_fill_the_buffer_of_a_failing_aof(start, fsync):
    store = start_reader(start, {"appendfsync": fsync})
    server, value = store.server, b"v" * 50_000
    store.rows.update({f"s:{i}": value for i in range(20)})
    assert store("SET", "fill", "v" * 100_000) == "OK"  # the log file must stay below the limit
    wait_for(lambda: os.path.getsize(incremental(server)) > 100_000)
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (os.path.getsize(incremental(server)), resource.RLIM_INFINITY))
    store.send("SET", "k", "v")
    wait_for(lambda: server.info("persistence")["aof_last_write_status"] == "err")
    buffered = server.info("persistence")["aof_buffer_length"]
    assert all(store("GET", key) == value for key in store.rows)
    assert server.info("persistence")["aof_buffer_length"] == buffered
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
    wait_for(lambda: store("GET", "s:1") == value and store("KEYS", "s:*") == [b"s:1"])


# ---- Replicas

@pytest.mark.parametrize("mode", [BEHIND, THROUGH])
def test_a_failover_to_a_replica_without_the_store_is_refused(start, mode):
    store = start_store(start, mode, "type hash")
    store.rows["s:2"] = {b"name": b"Bob", b"visits": b"20"}
    replica = replica_of(start, store.server)
    together(store.server, replica)
    assert "Settings mismatch" in call(store.server, "FAILOVER")
    assert code(call(replica, "HINCRBY", "s:2", "visits", 1)) == "READONLY"
    replica.wait_log("This replica cannot be promoted")
    assert store("HINCRBY", "s:2", "visits", 1) == 21 and store.sync() == 0
    assert store.rows["s:2"] == {b"name": b"Bob", b"visits": b"21"}


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-ttl", "volatile-random"])
def test_a_replica_evicts_other_keys_but_no_rows_that_its_primary_may_write(start, policy):
    store = start_store(start, BEHIND, "type hash")
    store.rows["s:1"] = dict(ANN)
    replica = start_replica(start, store, BEHIND, "type hash")
    assert fields(store.server, "s:1") == ANN and store("SET", "other", "v", "EX", 2 * NEVER) == "OK"
    together(store.server, replica.server)
    assert replica("CONFIG", "SET", "replica-ignore-maxmemory", "no", "maxmemory-policy", policy, "maxmemory", 1) == "OK"
    wait_for(lambda: replica("EXISTS", "other") == 0)
    assert store("HINCRBY", "s:1", "visits", 1) == 2
    wait_for(lambda: replica("HGET", "s:1", "visits") == b"2")
    assert fields(replica.server, "s:1") == {**ANN, b"visits": b"2"}


def test_a_writable_replica_cannot_remove_rows_that_its_primary_may_write(start):
    store = start_store(start, BEHIND, "type hash")
    store.rows["s:1"] = dict(ANN)
    replica = replica_of(start, store.server, {"appendonly": "yes", "replica-read-only": "no",
                                               "backing-store": store_config(BEHIND, "type hash")["backing-store"]})
    assert fields(store.server, "s:1") == ANN
    together(store.server, replica)
    for request in ("FLUSHALL", "FLUSHDB", "DEL s:1", "HDEL s:1 name", "PEXPIRE s:1 1", "RENAME s:1 x", "MOVE s:1 1", "SWAPDB 0 1"):
        assert code(call(replica, *request.split())) in ("READONLY", "ERR"), request
    assert store("HINCRBY", "s:1", "visits", 1) == 2
    together(store.server, replica)


@pytest.mark.parametrize("base", ["commands", "snapshot"])
def test_a_replay_applies_a_write_to_a_row_whose_ttl_has_passed(start, base):
    store = start_store(start, BEHIND, "type hash fresh 2")
    store.rows.update({"s:1": dict(ANN), "s:2": dict(ANN)})
    replica = start_replica(start, store, BEHIND, "type hash fresh 2")
    store.hold()
    assert store("EXISTS", "s:1", "s:2") == 2
    together(store.server, replica.server)
    for server in (store.server, replica.server) if base == "snapshot" else ():
        call(server, "BGREWRITEAOF")
        wait_for(lambda server=server: server.info("persistence")["aof_rewrite_in_progress"] == "0")
    assert store("HINCRBY", "s:1", "visits", 1) == 2
    wait_for(lambda: store("KEYS", "s:2") == [])
    together(store.server, replica.server)
    for server in (replica.server, store.server):
        restarted(server, signal.SIGKILL)
        wait_for(lambda: fields(replica.server, "s:1") == {**ANN, b"visits": b"2"})
    together(store.server, replica.server)
