# SPDX-License-Identifier: BSD-3-Clause
"""The server's side of write-behind. Role changes are in test_store_fencing.py."""
import pathlib
import random
import signal

import pytest

import aof
import metrics_port
from group import restarted, together
from keel import both_snapshot_methods, config_get, keel_only, wait_for
from levels import code
from migrations import migrate_request
from model_store import (BAD, BEHIND, VIOLATION, Database, ModelConnector, has_no_reply, marker, start_replica, start_store,
                         store_config)
from played_connector import NEVER, queue, store_line
from slicing import FORKLESS, HOLD_US, finish_snapshot, load_into, set_delay

pytestmark = keel_only
ROWS = {"s:1": b"10", "s:2": b"20", "s:3": b"30"}
CHANGED = {"s:1": b"11", "s:3": b"30", "s:4": b"new"}


@pytest.fixture
def store(start):
    store = start_store(start, BEHIND, "stale 3600")
    store.rows.update(ROWS)
    return store


@pytest.fixture
def server(store):
    return store.server


def change(store):
    """Leaves the three pending keys that turn ROWS into CHANGED, and a clean one."""
    store.rows.update(ROWS)
    assert [store(*request.split()) for request in ("INCR s:1", "DEL s:2", "GET s:3", "SET s:4 new")] == [11, 1, b"30", "OK"]


def set_keys(store, count, value="v"):
    assert store("MSET", *(word for i in range(count) for word in (f"s:{i}", value))) == "OK"


# ---- Settings and commands

def test_the_setting_needs_the_aof_and_survives_config_rewrite(start):
    server = start({"appendonly": "yes", "backing-store": ["a a: write-behind", "b b: WRITE-BEHIND delay 0 max-pending 7",
                                                           "c c: write-through max-pending 8", "d d: read-through"]})
    with server.client() as c:
        before = config_get(c, "backing-store")
        assert all(text in before for text in ("delay 100", "max-pending 100000", "delay 0", "max-pending 7", "max-pending 8"))
        assert "write-behind" in c("CONFIG", "SET", "hz", 20, "appendonly", "no")
        assert config_get(c, "appendonly") == "yes" and c("CONFIG", "REWRITE") == "OK"
    assert server.info()["aof_enabled"] == server.info()["repl_backlog_active"] == "1"
    with server.restart().client(resp=3) as c:
        assert config_get(c, "backing-store") == before
        assert [c("STORE", "DESCRIBE", name)[b"mode"] for name in "bcd"] == [b"write-behind", b"write-through", b"read-through"]


def test_operator_commands_check_the_store_the_role_and_the_arguments(start):
    store = start_store(start, BEHIND, config={"backing-store": [store_line("s", mode=BEHIND), store_line("r")]})
    replica = start_replica(start, store, BEHIND)
    for request in ("SYNC @ 1", "FAILED @", "RETRY @", "DISCARD @ @:1", "TAKEOVER @ KEEP"):
        for node, name in ((store, "r"), (store, "unknown"), (replica, "s")):
            assert node("STORE", *request.replace("@", name).split()) == "ERR", (request, name)
    for request in ("SYNC s", "SYNC s -1", "SYNC s x", "FAILED s COUNT", "FAILED s COUNT -1", "FAILED s ALL", "DISCARD s", "TAKEOVER s",
                    "TAKEOVER s KEEP", "TAKEOVER s DROP"):
        assert store("STORE", *request.split()) == "ERR", request
    assert store("SET", "s:1", "a") == "OK" and store.sync(2**63 - 1) == 0
    assert replica("SET", "s:1", "a") == "READONLY" and replica.info()["fence"] == "none"
    assert store("EVAL", "return redis.call('STORE', 'SYNC', 's', 0)", 0) == "ERR"


def test_neither_writers_nor_connectors_need_permissions_for_markers_and_ttls(start):
    users = ["connector on nopass +store|describe +store|next +store|done +store|invalidate", "app on nopass +incr +del ~s:[12]",
             "developer on nopass +@all -@admin ~*"]
    server = start({**store_config(BEHIND), "user": users})
    store = ModelConnector(server, Database(), login=("connector", "any")).ready()
    store.rows.update(ROWS)
    with server.client() as c:
        c("AUTH", "app", "any")
        assert [c("INCR", "s:1"), c("DEL", "s:2"), code(c("DEL", "s:3"))] == [11, 1, "NOPERM"]
        for user in ("connector", "developer"):
            c("AUTH", user, "any")
            for request in ("SYNC s 1", "FAILED s", "RETRY s", "DISCARD s s:1", "TAKEOVER s DROP"):
                assert code(c("STORE", *request.split())) == "NOPERM"
    assert store.sync() == 0 and store.rows == {"s:1": b"11", "s:3": b"30"} and store("KEYS", "*") == [b"s:1"]


# ---- Pending keys

def test_writes_coalesce_and_a_saved_key_gets_a_ttl(store, c):
    change(store)
    assert c.pipeline([["INCR", "s:1"], ["DECR", "s:1"], ["TTL", "s:1"], ["GET", "s:2"], ["DEL", "s:2"]]) == [12, 11, -1, None, 0]
    assert sorted(c("KEYS", "*")) == [marker("s:2"), b"s:1", b"s:3", b"s:4"] and store.rows == ROWS
    assert store.sync() == 0 and store.database.batches == [{"s:1": b"11", "s:2": None, "s:4": b"new"}]
    assert NEVER < c("TTL", "s:1") <= NEVER + 3600 and c("DBSIZE") == 3
    assert store.database.loads == ["s:1", "s:2", "s:3"]


def test_an_undeclared_key_of_a_script_is_not_changed_while_it_is_stale(store):
    assert store("GET", "s:1") == b"10" and store.invalidate() == 0
    store.rows["s:1"] = b"50"
    assert store("EVAL", "return redis.call('INCR', 's:1')", 0) == "STOREMISS" and store("INCR", "s:1") == 51


def test_a_store_in_another_database_with_binary_keys(start):
    store = start_store(start, BEHIND, "db 3")
    rows = {"s:": b"", "s:\0\r\n\udcff": bytes(range(256)), "s:{a}b": b"007", "s:}{": b"-8"}
    with store.server.client() as c:
        c.pipeline([["SET", "s:plain", 1], ["SELECT", 3], *(["SET", *row] for row in rows.items())])
        assert store("FLUSHDB") == "OK" and store.sync() == 0 and store.rows == rows
        assert c("DEL", *rows) == 4
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows == {} and store.server.info("keyspace") == {}


def test_an_empty_prefix_does_not_save_markers_as_rows(start):
    store = start_store(start, BEHIND, config={"backing-store": f's "" write-behind delay {NEVER} timeout {NEVER}'})
    store.rows.update(ROWS)
    assert store("DEL", "1") == 1 and store.sync() == 0 and store("DEL", "2") == 1
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.database.batches == [{"s:1": None}, {"s:2": None}]


@pytest.mark.parametrize("first, second, value", [("SET s:1 a", "APPEND s:1 b", b"ab"), ("SET s:1 a", "DEL s:1", None),
                                                  ("DEL s:1", "INCR s:1", b"1"), ("SET s:1 bad", "SET s:1 b", b"b")])
def test_a_key_that_changes_during_its_save_stays_pending(store, c, first, second, value):
    c(*first.split())
    job = store.start_batch()
    c(*second.split())
    job.finish()
    assert c("GET", "s:1") == value and c("TTL", "s:1") < 0 and store.info()["pending"] == 1
    store.release()
    assert store.sync() == 0 and store.rows.get("s:1") == value and store.failed() == []


@pytest.mark.parametrize("is_saved", [False, True], ids=["pending", "saved"])
def test_a_write_cancels_a_running_load(store, c, is_saved):
    store.hold(lambda job: job.kind == b"load")
    reader = store.send("GET", "s:1")
    job = store.held()
    store.release()
    assert c("SET", "s:1", "new") == "OK" and (not is_saved or store.sync() == 0)
    assert job.finish("VALUE", "10") == 0 and reader.read() == c("GET", "s:1") == b"new"


def test_a_write_removes_the_negative_cache_entry(store, c):
    assert c("GET", "s:4") is None and c("SET", "s:4", "a") == "OK" and store.sync() == 0
    c("CONFIG", "SET", "maxmemory-policy", "allkeys-random", "maxmemory", 1)
    wait_for(lambda: c("DBSIZE") == 0)
    c("CONFIG", "SET", "maxmemory", 0)
    assert c("GET", "s:4") == b"a"


def test_invalidations_and_flushes_lose_no_write_and_delete_no_row(store, c):
    change(store)
    assert store.invalidate("s:1", "s:2", "s:3") == 1 and store.invalidate() == 0
    for request in ("FLUSHALL", "FLUSHDB ASYNC", "EVAL redis.call('FLUSHALL') 0"):
        assert "backing store 's' has unsaved writes" in c(*request.split())
    assert c("MGET", "s:1", "s:2") == [b"11", None] and c("TTL", "s:1") == -1
    assert store.sync() == 0 and c("FLUSHALL") == "OK" and store.sync() == 0 and store.rows == CHANGED
    queue(c, "SET s:5 a", "FLUSHALL")
    assert "unsaved writes" in c("EXEC")[1]
    assert store.sync() == 0 and "unsaved writes" in c("EVAL", "redis.call('SET', 's:6', 'a') redis.call('FLUSHDB')", 0)
    assert store.sync() == 0 and store.rows == {**CHANGED, "s:5": b"a", "s:6": b"a"}


def test_migrate_without_cluster_mode_loses_no_write_and_deletes_no_row(start, store):
    change(store)
    target = start()
    assert store(*migrate_request(target.port, store("KEYS", "*"))) in ("ERR", "NOKEY")
    assert store.sync() == 0 and store.rows == CHANGED and target.info("keyspace") == {}


def test_the_previous_ttl_of_a_pending_key_has_no_effect_and_expiry_deletes_no_row(start):
    store = start_store(start, BEHIND, "fresh 1")
    replica = start_replica(start, store, BEHIND, "fresh 1")
    change(store)
    wait_for(lambda: store("KEYS", "s:3") == [])
    together(store.server, replica.server)
    assert replica("MGET", "s:1", "s:2") == [b"11", None]
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows == CHANGED


# ---- Batches

@pytest.mark.parametrize("options, count", [("delay 0", 1), ("delay 30", 1), ("", 1000), ("max-pending 10", 5)])
def test_a_batch_starts_without_sync(start, options, count):
    store = start_store(start, BEHIND, options)
    set_keys(store, count)
    store.wait_info(saved=count, pending=0)
    assert len(store.rows) == count and store.database.loads == []


def test_a_key_that_is_written_continuously_is_saved(start):
    store = start_store(start, BEHIND, "delay 50")
    wait_for(lambda: store.client("INCR", "s:1") and len(store.database.batches) >= 2, pause=0.001)


@pytest.mark.parametrize("count, size, limit", [(2500, 1, 1000), (30, 100000, 11), (2, 2000000, 1)])
def test_the_size_of_a_batch_is_limited(store, count, size, limit):
    set_keys(store, count, "v" * size)
    assert store.sync() == 0
    sizes = list(map(len, store.database.batches))
    assert sum(sizes) == count and max(sizes) <= limit


def test_sync_waits_only_for_earlier_writes(store, c):
    change(store)
    store.hold()
    waiting = store.send("STORE", "SYNC", "s", 0)
    job = store.held()
    assert store.sync(10) == 3 and has_no_reply(waiting)
    store.send("STORE", "SYNC", "s", 0).close()
    c("MSET", "s:1", "later", "s:5", "later")
    second = store.send("STORE", "SYNC", "s", 0)
    assert job.finish() == 1 and waiting.read() == 0 and has_no_reply(second)
    store.release()
    assert second.read() == 0 and store.rows["s:1"] == b"later"


def test_a_result_of_the_wrong_kind_leaves_the_job_open(store):
    change(store)
    save = store.start_batch()
    store.hold(lambda job: job.kind == b"load")
    reader = store.send("GET", "s:5")
    for job, results in ((store.held(), ("SAVED", "FENCED", "FENCE a b")), (save, ("ABSENT", "VALUE a", "FENCE a b", "SAVED a"))):
        assert {code(job.finish(*result.split())) for result in results} == {"ERR"}
        assert store.done(job.id, "FAILED", "not its job") == 0 and job.finish() == 1
    assert reader.read() is None and save.finish("SAVED") == 0


def test_a_quiet_result_has_only_error_replies(store):
    change(store)
    job = store.start_batch()
    assert code(job.finish("QUIET", "ABSENT")) == "ERR"
    job.client.send("STORE", "DONE", job.id, "QUIET", *job.execute())
    assert job.client("PING") == "PONG" and store.sync() == 0


def test_max_pending_bounds_the_queue(start):
    store = start_store(start, BEHIND, "max-pending 4", metrics_port.monitored())
    store.hold()
    change(store)
    assert store("MSET", "s:5", 1, "s:6", 1) == "OK"
    for request in ("SET s:7 a", "DEL s:3", "MSET s:1 a s:7 a", "EVAL redis.call('SET','s:7',1) 0"):
        assert store(*request.split()) == "STOREFULL", request
    queue(store.client, "INCR n", "SET s:7 a")
    assert "STOREFULL" in store.client("EXEC") and store("INCR", "n") == 1
    assert [store("INCR", "s:1"), store("INCR", "s:2"), store("DEL", "s:4"), store("GET", "s:7")] == [12, 1, 1, None]
    assert store("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, "s:3") == b"30"
    assert store.info()["pending"] == 5 and store.problems() == {"store_full"}
    store.release()
    assert store.sync() == 0 and store("SET", "s:7", "a") == "OK"


def test_a_transaction_that_crosses_max_pending_runs_completely(start):
    store = start_store(start, BEHIND, "max-pending 2")
    queue(store.client, *(f"SET s:{i} a" for i in range(5)))
    assert store.client("EXEC") == ["OK"] * 5 and store.sync() == 0
    assert store("EVAL", "for i = 0, 4 do redis.call('SET', 's:' .. i, 'b') end", 0) is None


# ---- Failures

def test_a_failed_batch_is_fenced_off_and_retried_with_half_the_size(store):
    set_keys(store, 8)
    failed = store.start_batch()
    store.hold(lambda job: job.kind == b"save")
    failed.finish("FAILED", "connection reset")
    empty = store.held()
    assert empty.rows == {} and empty.finish() == 1 and failed.execute() == ["FENCED"]
    retry = store.held()
    assert len(retry.rows) == 4 and retry.finish() == 1
    store.release()
    assert store.sync() == 0 and len(store.rows) == 8 and store.info()["save_errors"] == 1


@pytest.mark.parametrize("fault", ["closed", "closed after the commit", "repeated", "silent"])
def test_a_batch_without_a_result_is_saved_again(start, fault):
    store = start_store(start, BEHIND, "timeout 200" if fault == "silent" else "")
    store("MSET", "s:1", "old", "s:2", "old")
    job = store.start_batch()
    store("SET", "s:1", "new")
    store.release()
    if fault in ("closed after the commit", "repeated"):
        assert job.execute() == ["SAVED"]
    if fault == "repeated":
        job.finish()
    elif fault != "silent":
        job.client.close()
    assert store.sync() == 0 and job.execute() == ["FENCED"] and store.rows == {"s:1": b"new", "s:2": b"old"}


def test_an_outage_is_reported_and_only_writes_that_need_a_load_fail(store, c):
    metrics_port.enable(store.server)
    change(store)
    store.invalidate()
    store.is_down = True
    waiting = store.send("STORE", "SYNC", "s", 0)
    assert c("GET", "s:3") == b"30"
    for request in ("INCR s:3", "DEL s:3", "SET s:3 a NX", "INCR s:5"):
        assert store(*request.split()) == "STOREDOWN", request
    assert store("EVAL", "return redis.call('INCR', KEYS[1])", 1, "s:3") in ("STOREDOWN", "STOREMISS")
    queue(c, "GET s:3", "INCR s:3")
    assert "STOREDOWN" in c("EXEC")
    wait_for(lambda: store.info()["save_errors"] >= 5)
    assert c("INCR", "s:1") == 12 and c("SET", "s:3", "a") == "OK"
    store.wait_info(breaker="open", fence="held", pending=4)
    assert store.problems() == {"store_down"}
    store.is_down = False
    assert waiting.read() == store.sync() == 0 and store.rows == {**CHANGED, "s:1": b"12", "s:3": b"a"}


def test_rejected_rows_block_no_others(store, c):
    set_keys(store, 100)
    c("MSET", "s:7", BAD, "s:70", BAD)
    assert store.sync() == store.sync() == 2 and len(store.rows) == 98
    assert sorted(c("STORE", "FAILED", "s")) == [[b"s:7", VIOLATION], [b"s:70", VIOLATION]]
    assert len(c("STORE", "FAILED", "s", "COUNT", 1)) == 1
    assert c("GET", "s:7") == BAD and c("TTL", "s:7") == -1 and store("FLUSHALL") == "ERR"
    assert c("STORE", "RETRY", "s") == store.sync() == 2
    c("SET", "s:1", "pending")
    assert c("STORE", "DISCARD", "s", "s:1", "s:2") == c("STORE", "RETRY", "s", "s:1") == 0
    assert store.sync() == 2 and store.rows["s:1"] == b"pending"


@pytest.mark.parametrize("remedy, rows", [("MSET s:1 a s:2 b", [b"a", b"b"]), ("STORE RETRY s s:1 s:2", [BAD, None]),
                                          ("STORE DISCARD s s:1 s:2", [b"10", b"20"]), ("restart", [BAD, None])])
def test_a_rejected_write_or_delete_is_resolved(store, remedy, rows):
    store.database.rejected_values.append(None)
    assert store("SET", "s:1", BAD) == "OK" and store("DEL", "s:2") == 1
    assert store.sync() == 2 and store.failed() == ["s:1", "s:2"]
    store.database.rejected_values.clear()
    if remedy != "restart":
        assert store(*remedy.split()) in ("OK", 2) and store.sync() == 0 and store.failed() == []
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store("MGET", "s:1", "s:2") == [store.rows.get("s:1"), store.rows.get("s:2")] == rows


def test_a_discard_during_a_retry_leaves_no_wrong_copy(store):
    assert store("SET", "s:1", BAD) == "OK" and store.sync() == 1
    store.database.rejected_values.clear()
    store.hold()
    store("STORE", "RETRY", "s")
    job = store.start_batch()
    store("STORE", "DISCARD", "s", "s:1")
    store.send("GET", "s:1").drain(0.05)
    job.finish()
    assert store("GET", "s:1") == store.rows["s:1"]


# ---- Transactions, scripts, notifications and CLIENT PAUSE

def test_transactions_and_scripts_see_their_own_writes(store, c):
    queue(c, "DEL s:1", "GET s:1", "INCR s:1", "SET s:2 a", "DEL s:2", "EXISTS s:2")
    assert c("EXEC") == [1, None, 1, "OK", 1, 0]
    script = "redis.call('DEL', KEYS[1]) redis.call('INCR', KEYS[1]) redis.call('SET', 's:4', 4) redis.call('INCR', 's:4') error('x')"
    assert store("EVAL", script, 1, "s:3") == "ERR"
    assert store("EVAL", "return redis.call('INCR', 's:5')", 0) == "STOREMISS"
    assert store.sync() == 0 and store.rows == {"s:1": b"1", "s:3": b"1", "s:4": b"5"} and c("DBSIZE") == 3


def test_a_save_is_no_change_for_watch_and_keyspace_events(store, c, c3):
    c("CONFIG", "SET", "notify-keyspace-events", "EA")
    c3("PSUBSCRIBE", "*")
    change(store)
    assert c("WATCH", "s:1", "s:2") == "OK" and store.sync() == 0
    queue(c, "GET s:2", "APPEND s:1 a")
    assert c("EXEC") == [None, 3]
    assert [c3.read()[2].split(b":")[1] for _ in range(4)] == [b"incrby", b"del", b"set", b"append"]


def test_a_discard_is_a_change_for_watch_and_tracking(store, c, c3):
    store.database.rejected_values.append(None)
    c3("CLIENT", "TRACKING", "ON")
    for key, request, value in ((b"s:1", "SET s:1 bad", BAD), (b"s:2", "DEL s:2", None)):
        c(*request.split())
        assert store.sync() == 1 and c("WATCH", key) == "OK" and c3("GET", key) == value
        assert store("STORE", "DISCARD", "s", key) == 1
        queue(c, "PING")
        assert c("EXEC") is None and c3.read() == [b"invalidate", [key]]


def test_a_commit_during_a_write_pause_changes_no_data(store, c):
    change(store)
    job = store.start_batch()
    c("CLIENT", "PAUSE", NEVER, "WRITE")
    before = c("DEBUG", "DIGEST")
    job.client.send("STORE", "DONE", job.id, *job.execute())
    store.server.wait_until_idle()
    assert c("DEBUG", "DIGEST") == before and c("CLIENT", "UNPAUSE") == "OK"
    assert store.sync() == 0 and c("TTL", "s:1") > 0 and c("DBSIZE") == 3


# ---- Memory and persistence

@pytest.mark.parametrize("policy", ["volatile-ttl"] + [f"{keys}-{order}" for keys in ("allkeys", "volatile")
                                                       for order in ("lru", "lfu", "lrm", "random", "reuse")])
def test_a_pending_key_is_evicted_only_after_its_save(store, c, policy):
    c("CONFIG", "SET", "maxmemory-policy", policy)
    change(store)
    job = store.start_batch()
    c("CONFIG", "SET", "maxmemory", 1)
    wait_for(lambda: store("SET", "s:1", 11) == "OOM" and c("KEYS", "s:3") == [])
    assert c("DBSIZE") == 3 and job.finish() == 1
    store.release()
    assert store.sync() == 0
    wait_for(lambda: c("DBSIZE") == 0)
    c("CONFIG", "SET", "maxmemory", 0)
    assert c("MGET", "s:1", "s:2", "s:3") == [b"11", None, b"30"] and store.sync() == 0 and store.rows == CHANGED


@pytest.mark.parametrize("setting, error", [("maxmemory", "OOM"), ("min-replicas-to-write", "NOREPLICAS")])
def test_the_queue_drains_while_writes_are_refused(store, setting, error):
    change(store)
    assert store("CONFIG", "SET", setting, 1) == "OK" and store("SET", "s:3", "a") == error
    assert store.sync() == 0 and store.rows == CHANGED


@pytest.mark.parametrize("mode", ["compress", "disk"])
def test_cold_values_are_saved(start, mode):
    store = start_store(start, BEHIND, "type hash", {"tier-mode": mode, "tier-max-size": "32mb", "tier-always": "yes"})
    value = b"abc" * 1000
    assert store("HSET", "s:1", "a", value) == 1 and store.sync() == 0 and store("HSET", "s:1", "b", 1) == 1
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows == {"s:1": {b"a": value, b"b": b"1"}} and store("TTL", "s:1") > 0


def test_an_unreadable_cold_value_does_not_delete_the_row(start):
    store = start_store(start, BEHIND, config={"tier-mode": "disk", "tier-max-size": "32mb", "tier-always": "yes"})
    value = random.randbytes(100000)
    set_keys(store, 40, value)
    store.server.wait_until_idle()
    assert store("DEBUG", "TIER-FAULT", "FAIL-READS", 0, 1000000) == "OK"
    store.sync(100)
    store("DEBUG", "TIER-FAULT", "RESET")
    store("STORE", "RETRY", "s")
    assert store.sync() == 0 and len(store.rows) == 40
    assert all(row == value for batch in store.database.batches for row in batch.values())


def test_rows_on_a_hung_tier_disk_are_saved_when_it_recovers(start):
    store = start_store(start, BEHIND, config={"tier-mode": "disk", "tier-max-size": "32mb", "tier-always": "yes"})
    set_keys(store, 40, random.randbytes(100000))
    store.server.wait_until_idle()
    assert store("DEBUG", "TIER-FAULT", "READ-DELAY", 600_000) == store("CONFIG", "SET", "tier-timeout", 100) == "OK"
    store.sync(100)
    assert store.server.info("tier")["tier_errors"] != "0" and len(store.rows) < 40
    assert store("CONFIG", "SET", "tier-timeout", 600_000) == store("DEBUG", "TIER-FAULT", "RESET") == "OK"
    assert store.sync() == 0 and len(store.rows) == 40


@both_snapshot_methods
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_pending_keys_survive_an_aof_rewrite(start, preamble):
    store = start_store(start, BEHIND, config={"aof-use-rdb-preamble": preamble, "appendfsync": "always"})
    assert store("SET", "s:4", "old") == "OK" and store.sync() == 0
    change(store)
    store("BGREWRITEAOF")
    aof.rewritten(store.server)
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows == CHANGED


@pytest.mark.parametrize("command", ["RELOAD", "LOADAOF"])
def test_pending_keys_survive_a_reload_during_a_save(store, command):
    store("SET", "s:4", "old")
    job = store.start_batch()
    change(store)
    assert store("DEBUG", command) == "OK"
    job.finish()
    store.release()
    assert store.ready().sync() == 0 and store.rows == CHANGED


def test_a_forkless_snapshot_has_the_pending_keys_of_its_start(start):
    store = start_store(start, BEHIND, "stale 3600", FORKLESS)
    c = store.client
    c.pipeline(["SET", i, i] for i in range(5000))
    change(store)
    before = c("DEBUG", "DIGEST")
    set_delay(c, HOLD_US)
    assert c("BGSAVE") == "Background saving started"
    assert store.sync() == 0 and c("INCR", "s:3") == 31 and c("DEL", "s:1") == 1
    assert aof.persistence(store.server)["rdb_bgsave_in_progress"] == "1"
    set_delay(c, 0)
    finish_snapshot(c)
    assert load_into(start(), store.server.file("dump.rdb")) == before


def test_prometheus_info_and_the_dashboard_report_the_queue(store, server):
    metrics_port.enable(server)
    change(store)
    assert store.sync() == 0 and store("SET", "s:5", BAD) == "OK" and store.sync() == 1 and store("INCR", "s:1") == 12
    wait_for(lambda: store.info()["oldest_pending_ms"] > 0)
    info, samples = store.info(), metrics_port.scrape(server)
    assert list(info)[-7:] == ["fence", "pending", "failed", "oldest_pending_ms", "saved", "batches", "save_errors"]
    expected = dict(fence_held=1, fence_refused=0, pending_keys=2, failed_keys=1, saved_keys_total=3, batches_total=info["batches"],
                    save_errors_total=info["save_errors"], max_pending_keys=100000)
    assert {name: samples['keel_store_%s{store="s"}' % name] for name in expected} == expected
    assert samples['keel_store_oldest_pending_seconds{store="s"}'] > 0
    assert dict(mode=BEHIND, fence="held", pending=2, failed=1).items() <= metrics_port.api(server, "status")["stores"][0].items()
    assert store.problems() == {"store_rejected"} and metrics_port.is_ready(server)
    store("CONFIG", "RESETSTAT")
    store.wait_info(saved=0, batches=0, save_errors=0, pending=2, failed=1)


def test_a_few_keys_among_many_pending_ones_are_evicted(store, c):
    store.hold()
    assert c("EVAL", "for i = 1, 30000 do redis.call('SET', 's:' .. i, i) end", 0) is None
    store.held()
    limit = int(c("INFO", "memory").split(b"used_memory:")[1].split()[0]) + 4_000_000
    assert c("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", limit) == "OK"
    assert [c("SETRANGE", f"other:{i}", 500_000, "x") for i in range(60)] == [500_001] * 60
    assert 30000 < c("DBSIZE") < 30060


def test_a_write_supersedes_a_delete_that_outlived_a_time_as_read_through(store, server):
    store.hold()
    assert store("DEL", "s:1") == 1
    config = pathlib.Path(server.config_file)
    original = config.read_text()
    config.write_text(original.replace(BEHIND, "read-through").replace(f"delay {NEVER}", ""))
    restarted(server)
    store.hold(lambda job: False)
    assert store("GET", "s:1") == b"10"
    config.write_text(original)
    server.restart()
    assert store.ready()("INCR", "s:1") == 11 and store.sync() == 0
    assert store("KEYS", "*") == [b"s:1"] and store.rows["s:1"] == b"11"
