# SPDX-License-Identifier: BSD-3-Clause
"""The server's side of read-through backing stores. The tests play the connector."""
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import time

import pytest

import metrics_port
import test_audit_log
import test_voters
from group import QUICK, linked, replica_of, restarted, together
from keel import BINARY, ROOT, config_get, hang_timeout, keel_only, wait_for
from levels import code
from played_connector import NEVER, PlayedConnector, queue, send_all, store_line, wait_blocked
from resp import Error

pytestmark = keel_only
STALE_S = 3600
# s: strings, h: hashes, old: serves stale values, quick: times out, brief: short lifetimes, far: in database 3.
STORES = {"backing-store": [store_line("s"), store_line("h", "type hash"), store_line("old", f"stale {STALE_S}"),
                            store_line("quick", "timeout 50"), store_line("brief", f"fresh 1 absent 1 stale {STALE_S}"),
                            store_line("far", "db 3")]}
NOT_ALLOWED = Error("ERR not allowed on a key of backing store 's'")
GET_KEY = "return redis.call('GET', KEYS[1])"


@pytest.fixture
def server(start):
    return start({**STORES, **QUICK})


@pytest.fixture
def strings(server):
    return PlayedConnector(server, "s")


@pytest.fixture
def hashes(server):
    return PlayedConnector(server, "h")


@pytest.fixture
def old(server, c):
    """Its key old:1 has the stale value `before`."""
    connector = PlayedConnector(server, "old")
    connector.serve(c, ["GET", "old:1"], "VALUE", "before")
    assert connector.invalidate() == 0
    return connector


# ---- Settings

@pytest.mark.parametrize("lines, message", [
    ("a a:", "expected a name"),
    ("a a: read-through fresh", "expected a name"),
    ("a.b a: read-through", "the name may only"),
    ("a a: write-around", "write-behind"),
    ("a a: write-behind", "appendonly"),
    ("a a: write-behind delay -1\nappendonly yes", "delay must be"),
    ("a a: write-through max-pending 0", "max-pending must be"),
    ("a a: write-through delay 5", "delay"),
    ("a a: read-through max-pending 5", "max-pending"),
    ("a a: read-through type list", "string or hash"),
    ("a a: read-through fresh 0", "fresh must be"),
    ("a a: read-through absent 0", "absent must be"),
    ("a a: read-through stale -1", "stale must be"),
    ("a a: read-through timeout 1s", "timeout must be"),
    ("a a: read-through fresh 4294967297", "fresh must be"),
    ("a a: read-through color 5", "unknown option"),
    ("a a: read-through db 16", "db 16"),
    ("a a: read-through\nbacking-store b a:b read-through", "overlaps"),
])
def test_a_bad_setting_is_refused_at_startup_and_by_check_config(start, lines, message):
    server = start({"backing-store": lines}, ready=False)
    assert server.wait_exit() == 1 and message in server.log() + server.stderr()
    check = subprocess.run([BINARY, "--check-config", server.config_file], capture_output=True, text=True, timeout=hang_timeout(5))
    assert check.returncode == 1 and message in check.stdout + check.stderr


def test_the_setting_survives_config_rewrite(start):
    server = start({"backing-store": ['a "a \\xff" read-through', 'B-2_ "a \\xff" READ-THROUGH TYPE HASH db 1 stale 7 timeout 9']})
    with server.client() as c:
        before = config_get(c, "backing-store")
        assert "type string db 0 fresh 300 stale 0 absent 5 timeout 1000" in before
        assert c.pipeline([["CONFIG", "SET", "hz", 20], ["CONFIG", "REWRITE"], ["CONFIG", "REWRITE"]]) == ["OK"] * 3
    assert server.config_text().count("backing-store ") == 2
    with server.restart().client() as c, server.client(resp=3) as c3:
        assert config_get(c, "backing-store") == before
        described = {b"prefix": b"a \xff", b"mode": b"read-through", b"type": b"hash", b"db": 1, b"timeout": 9, b"protocol": 2,
                     b"traces": 1, b"schema": 0}
        assert c3("STORE", "DESCRIBE", "B-2_") == described
        assert c("STORE", "DESCRIBE", "B-2_") == [word for pair in described.items() for word in pair]


@pytest.mark.parametrize("config", [{}, STORES], ids=["no stores", "stores"])
def test_an_unknown_store_or_job(start, config):
    with start(config).client() as c:
        for subcommand in ("DESCRIBE", "NEXT", "INVALIDATE"):
            assert c("STORE", subcommand, "other") == Error("ERR no such backing store")
        assert [c("STORE", "DONE", job, "ABSENT") for job in (-1, 0, 1)] == [0] * 3


# ---- The connector's commands

def test_bad_arguments_leave_the_job_open(c, strings):
    c.send("GET", "s:1")
    for options in ("COUNT 0", "COUNT x", "COUNT", "BLOCK -1", "BLOCK 0.5", "NOW"):
        assert code(strings.jobs(*options.split())) == "ERR", options
    job = strings.take()
    for result in ("", "VALUE", "VALUE a b", "FIELDS a", "ABSENT a", "FAILED", "REJECTED", "SAVED a"):
        assert code(strings.done(job, *result.split())) == "ERR", result
    assert code(strings.done("x", "ABSENT")) == code(strings.invalidate("s:1", "h:1")) == "ERR"
    assert [strings.done(job, "value", value) for value in "ab"] == [1, 0]
    assert c.read() == c("GET", "s:1") == b"a"


def test_store_is_refused_in_transactions_and_scripts(c):
    for words in map(str.split, ("DESCRIBE s", "NEXT s", "DONE 1 ABSENT", "INVALIDATE s")):
        assert list(map(code, c.pipeline([["MULTI"], ["STORE", *words], ["EXEC"]]))) == ["OK", "ERR", "EXECABORT"]
        assert "not allowed" in c("EVAL", "return redis.call('STORE', unpack(ARGV))", 0, *words)


def test_next_blocks_and_connectors_share_the_jobs(server, c, strings):
    assert strings.jobs() == strings.jobs("BLOCK", 10) == []
    strings.client.send("STORE", "NEXT", "s", "BLOCK", 2**63 - 1)
    wait_blocked(server, 1)
    c.send("MGET", "s:1", "s:2", "plain", "s:3", "s:4", "s:1")
    second = PlayedConnector(server, "s")
    batches = [strings.client.read(), second.jobs("COUNT", 2), second.jobs("COUNT", 2**63 - 1)]
    assert list(map(len, batches)) == [1, 2, 1]
    strings.wait_info(connectors=2, queued=4)
    assert second.done(batches[0][0][0], "VALUE", "not its job") == 0
    for connector, jobs in zip((strings, second, second), batches):
        results = [["STORE", "DONE", job, "VALUE", key] for job, _, key in reversed(jobs)]
        assert connector.client.pipeline(results + [["STORE", "NEXT", "s"]]) == [1] * len(jobs) + [[]]
    assert c.read() == [b"1", b"2", None, b"3", b"4", b"1"]


def test_the_jobs_of_a_closed_connection_are_handed_out_again(server, c, strings):
    lost = PlayedConnector(server, "s")
    c.send("GET", "s:1")
    lost.take()
    lost.client.close()
    strings.answer("VALUE", "a")
    assert c.read() == b"a"
    strings.wait_info(connectors=1, errors=0)


def test_keys_and_values_are_binary_safe(c, c3, strings, hashes):
    for key, value in ((b"", b""), (b"\0\r\n\xff", bytes(range(256)) * 4000), (b"7", b"007"), (b"8", b"-8")):
        c.send("GET", b"s:" + key)
        assert strings.done(strings.take(key), "VALUE", value) == 1
        assert c.read() == value
        assert hashes.serve(c3, ["HGETALL", b"h:" + key], "FIELDS", key, value, "n", 1) == {key: value, b"n": b"1"}


def test_a_bad_result_rejects_the_load(c, strings, hashes):
    wide = [word for i in range(600) for word in (i, "v")]
    for connector, *result in ((strings, "FIELDS", "a", 1), (hashes, "VALUE", "a"), (hashes, "FIELDS", "a", 1, "a", 2),
                               (hashes, "FIELDS", *wide, 0, "again")):
        c.send("EXISTS", connector.name + ":1")
        assert code(connector.done(connector.take(), *result)) == code(c.read()) == "STOREREJECTED"
    assert c("DBSIZE") == 0


# ---- Reads and writes

def test_every_read_loads(c, strings):
    for request, reply in (("GET s:1", b"abc"), ("EXISTS plain s:2", 1), ("TYPE s:3", "string"), ("STRLEN s:4", 3),
                           ("GETRANGE s:5 1 1", b"b"), ("TOUCH s:6", 1), ("COPY s:7 copy", 1), ("BITOP OR bits s:8", 3),
                           ("LLEN s:9", "WRONGTYPE"), ("WATCH s:10", "OK"), ("CONSISTENCY EVENTUAL GET s:11", b"abc")):
        assert code(strings.serve(c, request.split(), "VALUE", "abc")) == reply, request


def test_introspection_and_other_keys_load_nothing(c, strings):
    for request in ("OBJECT ENCODING s:1", "MEMORY USAGE s:1", "RANDOMKEY", "GET s", "GET S:1", "GET far:1"):
        assert c(*request.split()) is None, request
    assert c("KEYS", "s:1") == [] and c("SPUBLISH", "s:1", "a") == 0
    assert c("SELECT", 1) == c("SET", "s:1", "a") == "OK"
    assert strings.jobs() == []


def test_waiting_clients_share_one_load_even_if_the_first_disconnects(server, c, strings):
    with contextlib.ExitStack() as stack:
        first, *others = [stack.enter_context(server.client()) for _ in range(30)]
        first.send("GET", "s:1")
        job = strings.take()
        for client in others:
            client.send("GET", "s:1")
        wait_blocked(server, 30)
        first.close()
        assert c("SET", "plain", "a") == "OK" and strings.jobs() == []
        strings.done(job, "VALUE", "a")
        assert {client.read() for client in others} == {b"a"}
    strings.wait_info(misses=30, coalesced=29, loads=1, hits=0, queued=0)


def test_a_missing_row_is_cached(c, hashes):
    for result in ("ABSENT", "FIELDS"):
        assert hashes.serve(c, ["HGETALL", "h:" + result], result) == []
        assert c("EXISTS", "h:" + result) == c("DBSIZE") == 0
    hashes.wait_info(absent_keys=2, absent_hits=2, loads=2)


def test_the_negative_cache_is_bounded(c, strings):
    for i in range(20):
        assert strings.serve(c, ["GET", f"s:{i}".ljust(1 << 20)], "ABSENT") is None
    wait_for(lambda: 0 < strings.info()["absent_keys"] <= 16)


def test_values_and_missing_rows_are_loaded_again_after_their_lifetime(server, c):
    brief = PlayedConnector(server, "brief")
    assert STALE_S <= brief.serve(c, ["TTL", "brief:1"], "VALUE", "a") <= STALE_S + 1
    assert brief.serve(c, ["GET", "brief:2"], "ABSENT") is None
    brief.wait_info(absent_keys=0)
    assert brief.serve(c, ["GET", "brief:2"], "VALUE", "b") == b"b"
    assert brief.serve(c, ["GET", "brief:1"], "ABSENT") is None


def test_writes_are_refused(c, strings):
    c.pipeline([["SET", "plain", "a"], ["RPUSH", "list", 1]])
    strings.serve(c, ["GET", "s:1"], "VALUE", 1)
    for request in ("SET s:1 a", "SET s:2 a", "INCR s:1", "MSET plain b s:1 a", "EXPIRE s:1 1", "PERSIST s:1", "GETDEL s:1",
                    "GETEX s:1 PERSIST", "RENAME s:1 a", "RENAME plain s:2", "MOVE s:1 1", "COPY plain s:2", "SWAPDB 0 1", "SWAPDB 1 0",
                    "RESTORE s:2 0 a", "BLPOP s:2 1", "LMOVE list s:2 LEFT LEFT", "SUNIONSTORE s:2 a", "JSON.SET s:2 $ 1",
                    "SORT list STORE s:2", "SORT list BY s:*", "SORT list GET *", "SORT_RO list GET s:a*->f"):
        assert c(*request.split()) == NOT_ALLOWED, request
        assert str(NOT_ALLOWED) in c("EVAL", "return redis.call(unpack(ARGV))", 0, *request.split()), request
    assert c("MGET", "s:1", "plain") == [b"1", b"a"] and c("DBSIZE") == 3
    assert c("SORT", "list", "GET", "other:*") == [None] and c("SWAPDB", 1, 2) == "OK"
    assert c("COPY", "plain", "s:2", "DB", 1) == 1 and c("SELECT", 1) == "OK"
    assert c("MOVE", "s:2", 0) == c("COPY", "s:2", "s:3", "DB", 0) == NOT_ALLOWED


def test_a_key_without_a_ttl_stays_until_it_is_deleted(start):
    server = start()
    with server.client() as c:
        assert c("SET", "s:1", "mine") == c("SAVE") == "OK"
    strings = PlayedConnector(server.restart(**STORES), "s")
    server.wait_log("keys without a TTL")
    assert strings.invalidate("s:1") == strings.invalidate() == 0
    with server.client() as c:
        assert c("GET", "s:1") == b"mine" and c("DEL", "s:1") == 1
        assert strings.serve(c, ["GET", "s:1"], "VALUE", "row") == b"row"


def test_a_load_publishes_no_keyspace_event(c, c3, strings, hashes):
    c("CONFIG", "SET", "notify-keyspace-events", "EA")
    c3("PSUBSCRIBE", "*")
    strings.serve(c, ["GET", "s:1"], "VALUE", "a")
    hashes.serve(c, ["HLEN", "h:1"], "FIELDS", "a", 1)
    assert strings.invalidate("s:1", "s:1", "s:2") == 1
    assert c3.read()[2:] == [b"__keyevent@0__:del", b"s:1"]


# ---- Invalidation

@pytest.mark.parametrize("invalidation", ["DEL s:1", "UNLINK plain s:1", "STORE INVALIDATE s s:1", "STORE INVALIDATE s", "FLUSHDB",
                                          "FLUSHALL ASYNC", "EVAL redis.call('DEL','s:1') 0"])
def test_an_invalidation_discards_values_missing_rows_and_running_loads(c, strings, invalidation):
    for result, reply in ((["VALUE", "a"], b"a"), (["ABSENT"], None), (["VALUE", "b"], b"b")):
        c.send("GET", "s:1")
        for outdated in (["VALUE", "outdated"], ["ABSENT"]):
            job = strings.take()
            strings.client(*invalidation.split())
            assert strings.done(job, *outdated) == 0
        strings.answer(*result)
        assert c.read() == c("GET", "s:1") == reply
        strings.client(*invalidation.split())


def test_an_invalidation_discards_a_rejection(c, strings):
    c.send("GET", "s:1")
    job = strings.take()
    strings.invalidate("s:1")
    assert strings.done(job, "REJECTED", "several rows") == 0
    strings.answer("VALUE", "a")
    assert c.read() == b"a"


def test_all_keys_are_stale_before_the_sweep_reaches_them(c, strings):
    c("DEBUG", "POPULATE", 50000)
    keys = [f"s:{i}" for i in range(100)]
    for value, count in (("a", 100), ("b", 50)):
        send_all(c, "STORE INVALIDATE s", "MGET " + " ".join(keys[:count]))
        strings.client.pipeline(["STORE", "DONE", job, "VALUE", value] for job, _, _ in strings.jobs("COUNT", 100, "BLOCK", 0))
        assert [c.read(), c.read()] == [0, [value.encode()] * count]
    wait_for(lambda: c("DBSIZE") == 50050)
    assert c("MGET", *keys[:50]) == [b"b"] * 50


def test_a_row_that_changes_during_every_load_times_out(server, c):
    quick = PlayedConnector(server, "quick")
    c.send("GET", "quick:1")
    while jobs := quick.jobs("BLOCK", 100):
        quick.invalidate("quick:1")
        assert quick.done(jobs[0][0], "VALUE", "outdated") == 0
    assert code(c.read()) == "STOREDOWN"


# ---- Failures

def test_without_an_answer_a_read_times_out(server, c):
    assert "keel-store" in c("GET", "quick:1")
    c.send("MGET", "plain", "quick:2")
    PlayedConnector(server, "quick").jobs("BLOCK", 100)
    assert code(c.read()) == "STOREDOWN"


def test_a_failure_is_retried_and_a_rejection_is_not(c, strings):
    c.send("GET", "s:1")
    strings.answer("FAILED", "connection reset")
    strings.answer("VALUE", "a")
    assert c.read() == b"a"
    for _ in range(6):
        assert strings.serve(c, ["GET", "s:x"], "REJECTED", "not an\r\nid") == Error("STOREREJECTED not an  id")
    strings.wait_info(breaker="closed", errors=7, queued=0)


def test_an_open_breaker_serves_stale_values_and_fails_misses_until_a_probe_succeeds(server, c, old, strings):
    old.serve(c, ["GET", "old:2"], "VALUE", "fresh")
    assert old.open_breaker(c, "old:1") == b"before"
    server.wait_log("'old' is down: connection refused")
    assert c("MGET", "old:1", "old:2") == [b"before", b"fresh"]
    assert c("EVAL", GET_KEY, 1, "old:1") == b"before"
    assert c("MGET", "old:1", "old:3") == Error("STOREDOWN can't load from backing store 'old': connection refused")
    old.wait_info(breaker="open", stale_reads=3, errors=5)
    assert 0 < c("TTL", "old:1") <= STALE_S
    assert old.invalidate("old:2") == 1 and code(c("EXISTS", "old:2")) == "STOREDOWN"
    assert strings.serve(c, ["GET", "s:1"], "VALUE", "a") == b"a"
    old.answer("FAILED", "still down")
    assert "still down" in c("GET", "old:3")
    old.answer("ABSENT")
    server.wait_log("'old' answers again")
    assert old.serve(c, ["GET", "old:1"], "VALUE", "after") == b"after"


def test_a_rejected_probe_does_not_keep_the_breaker_open(c, strings):
    strings.open_breaker(c, "s:x")
    strings.answer("REJECTED", "not an id")
    assert strings.info()["breaker"] == "closed"


def test_a_stale_value_is_not_served_after_a_rejection(c, old):
    assert code(old.serve(c, ["GET", "old:1"], "REJECTED", "several rows")) == "STOREREJECTED"
    assert code(old.open_breaker(c, "old:1")) == "STOREDOWN"


@pytest.mark.parametrize("key", ["old:1", "old:2"], ids=["stale", "missing"])
@pytest.mark.parametrize("setting", ["maxmemory", "min-replicas-to-write"])
def test_a_load_that_ends_while_writes_are_refused_is_answered(c, old, setting, key):
    c.send("GET", key)
    job = old.take()
    old.client("CONFIG", "SET", setting, 1)
    assert old.done(job, "VALUE", "after") == 1 and c.read() == b"after"


# ---- Pipelines, transactions and scripts

def test_a_pipeline_loads_in_parallel_and_replies_in_order(c, strings):
    send_all(c, "INCR n", "GET s:1", "GET", "NOSUCH s:4", "MOVE s:4", "GET s:2", "INCR n", "GET s:3", "DEL s:1", "GET s:1",
             "SELECT 1", "GET s:4")
    jobs = {key: job for job, _, key in strings.jobs("COUNT", 9, "BLOCK", 0)}
    assert list(jobs) == [b"1", b"2", b"3"]
    strings.done(jobs[b"3"], "ABSENT")
    strings.done(jobs[b"2"], "REJECTED", "no")
    strings.done(jobs[b"1"], "VALUE", "a")
    strings.done(strings.take(b"1"), "VALUE", "b")
    assert [code(c.read()) for _ in range(12)] == [1, b"a", "ERR", "ERR", "ERR", "STOREREJECTED", 2, None, 1, b"b", "OK", None]


def test_the_failure_of_a_discarded_request_is_not_kept(c, strings):
    send_all(c, "GET s:1", "MULTI", "GET s:2", "DISCARD")
    for job, _, _ in strings.jobs("COUNT", 2, "BLOCK", 0):
        strings.done(job, "REJECTED", "no")
    assert [code(c.read()) for _ in range(4)] == ["STOREREJECTED", "OK", "QUEUED", "OK"]
    strings.serve(c, ["GET", "s:3"], "ABSENT")
    assert strings.serve(c, ["GET", "s:2"], "VALUE", "a") == b"a"


def test_exec_loads_all_keys_before_it_runs(server, c, strings):
    queue(c, "INCR n", "GET s:1", "SELECT 3", "GET s:2", "GET far:1")
    assert strings.jobs() == []
    c.send("EXEC")
    strings.answer("VALUE", "outdated")
    assert strings.invalidate("s:1") == 1
    PlayedConnector(server, "far").answer("VALUE", "b")
    assert strings.client("GET", "n") is None
    strings.answer("VALUE", "a")
    assert c.read() == [1, b"a", "OK", None, b"b"]


def test_a_transaction_with_a_failed_load_or_a_write_does_not_run(c):
    for request, cause in (("GET quick:1", "STOREDOWN"), ("SET s:1 a", "not allowed")):
        queue(c, "INCR n", request)
        reply = c("EXEC")
        assert code(reply) == "EXECABORT" and cause in reply and c("GET", "n") is None


@pytest.mark.parametrize("deletion", ["DEL s:1", "FLUSHDB"])
def test_a_key_that_the_transaction_deleted_is_not_null(c, strings, deletion):
    queue(c, deletion, "GET s:1")
    assert code(strings.serve(c, ["EXEC"], "VALUE", "a")[1]) == "STOREMISS"


@pytest.mark.parametrize("result", [["VALUE", "a"], ["ABSENT"]], ids=["value", "null"])
def test_watch_sees_an_invalidation_but_not_its_own_load(c, strings, result):
    assert strings.serve(c, ["WATCH", "s:1"], *result) == "OK"
    queue(c, "INCR n")
    assert c("EXEC") == [1] and c("WATCH", "s:1") == "OK"
    strings.invalidate("s:1")
    queue(c, "GET s:1")
    assert c("EXEC") is None


def test_watch_sees_a_reload_only_if_the_value_changed(server, c, c3):
    brief = PlayedConnector(server, "brief")
    brief.serve(c, ["WATCH", "brief:1"], "VALUE", "a")
    brief.serve(c3, ["WATCH", "brief:2"], "VALUE", "a")
    time.sleep(1.05)
    queue(c, "GET brief:1")
    queue(c3, "GET brief:2")
    assert brief.serve(c, ["EXEC"], "VALUE", "a") == [b"a"]
    assert brief.serve(c3, ["EXEC"], "VALUE", "b") is None


def test_a_script_loads_its_declared_keys_or_does_not_run(c, strings):
    c("FUNCTION", "LOAD", f"#!lua name=lib\nredis.register_function('get', function(KEYS) {GET_KEY} end)")
    for command, script in (("EVAL", GET_KEY), ("EVAL_RO", GET_KEY), ("FCALL", "get")):
        assert strings.serve(c, [command, script, 1, "s:" + command], "VALUE", "a") == b"a"
    assert code(c("EVAL", "redis.call('INCR', 'n')", 1, "quick:1")) == "STOREDOWN" and c("GET", "n") is None


def test_an_undeclared_key_of_a_script_is_loaded_for_the_next_attempt(c, old):
    for key in ("old:1", "old:2"):
        request = ["EVAL", "return redis.call('GET', ARGV[1])", 0, key]
        assert code(c(*request)) == "STOREMISS"
        old.answer("VALUE", "after")
        assert c(*request) == b"after"


# ---- Client tracking, ACLs, the audit log, CLIENT PAUSE

def test_invalidations_reach_tracking_clients(server, c, c3):
    c3("CLIENT", "TRACKING", "ON")
    for name in ("s", "old"):
        connector, key = PlayedConnector(server, name), name.encode() + b":1"
        for invalidation in (["DEL", key], ["STORE", "INVALIDATE", name, key], ["STORE", "INVALIDATE", name]):
            for result, reply in ((["VALUE", "a"], b"a"), (["ABSENT"], None)):
                assert connector.serve(c3, ["GET", key], *result) == reply and c3("PING") == "PONG"
                c(*invalidation)
                assert c3.read() == [b"invalidate", [key]]


@pytest.mark.parametrize("result, reply", [(["VALUE", "a"], b"a"), (["ABSENT"], None)], ids=["value", "null"])
def test_a_tracked_reply_is_invalidated_when_it_is_no_longer_fresh(server, c3, result, reply):
    c3("CLIENT", "TRACKING", "ON")
    assert PlayedConnector(server, "brief").serve(c3, ["GET", "brief:1"], *result) == reply
    assert c3.read() == [b"invalidate", [b"brief:1"]]


def test_that_includes_an_undeclared_key_of_a_script(server, c, c3):
    c3("CLIENT", "TRACKING", "ON")
    PlayedConnector(server, "brief").serve(c, ["GET", "brief:1"], "VALUE", "a")
    c3("EVAL", "return redis.call('GET', 'brief:1')", 0)  # STOREMISS on a slow machine, which is tracked too
    assert c3.read() == [b"invalidate", [b"brief:1"]]


def test_a_connector_needs_only_store_and_a_denied_read_loads_nothing(c, strings):
    c("ACL", "SETUSER", "connector", "on", ">secret", "+store")
    c("ACL", "SETUSER", "reader", "on", ">secret", "+@all", "-@admin", "%R~s:1")
    assert strings.client("AUTH", "connector", "secret") == c("AUTH", "reader", "secret") == "OK"
    denied = ["GET s:2", "DEL s:1", "STORE DESCRIBE s", "STORE NEXT s", "STORE DONE 1 ABSENT", "STORE INVALIDATE s"]
    send_all(c, "GET s:1", *denied)
    strings.answer("VALUE", "a")
    assert c.read() == b"a" and {code(c.read()) for _ in denied} == {"NOPERM"}
    assert strings.jobs() == [] and strings.invalidate("s:1") == 1


def test_the_audit_log_has_no_routine_traffic_and_no_values(start):
    server = start({**STORES, "audit-file": test_audit_log.FILE, "audit-commands": '"+store +get"', "user": "guest on nopass"})
    strings = PlayedConnector(server, "s")
    with server.client() as c:
        c("STORE", "DESCRIBE", "s")
        strings.serve(c, ["GET", "s:1"], "VALUE", "confidential")
        strings.invalidate("s:1")
        strings.invalidate()
        c("AUTH", "guest", "any")
        assert code(c("STORE", "DONE", 1, "VALUE", "confidential")) == "NOPERM"
    commands = test_audit_log.select(test_audit_log.shut_down(server), "command")
    assert commands == [("store|describe",), ("get",), ("store|invalidate",), ("store|done",)]
    assert "confidential" not in server.text(test_audit_log.FILE) + server.log()


def test_a_write_pause_delays_loads_but_not_hits(c, c3, strings):
    strings.serve(c, ["GET", "s:1"], "VALUE", "a")
    c3("CLIENT", "PAUSE", NEVER, "WRITE")
    c.send("GET", "s:2")
    strings.client.send("STORE", "DONE", strings.take(), "VALUE", "b")
    assert strings.client.drain(0.1) == b""
    assert c3("GET", "s:1") == b"a" and c3("DBSIZE") == 1
    c3("CLIENT", "UNPAUSE")
    assert strings.client.read() == 1 and c.read() == b"b"


def test_a_write_pause_does_not_open_the_breaker(server, c):
    c("CLIENT", "PAUSE", NEVER, "WRITE")
    assert {code(c("GET", "quick:1")) for _ in range(6)} == {"STOREDOWN"}
    c("CLIENT", "UNPAUSE")
    assert PlayedConnector(server, "quick").info()["breaker"] == "closed"


# ---- Persistence and replication

def load_and_change_rows(server):
    """Leaves s:1, h:1 and old:1 in database 0, and far:1 in database 3."""
    strings, hashes, old, far = (PlayedConnector(server, name) for name in ("s", "h", "old", "far"))
    with server.client() as c:
        for key in ("old:1", "old:2"):
            old.serve(c, ["GET", key], "VALUE", "outdated")
        hashes.serve(c, ["HLEN", "h:1"], "FIELDS", "a", 1, "b", 2)
        assert old.invalidate() == hashes.invalidate() == 0
        assert old.serve(c, ["GET", "old:1"], "VALUE", "before") == b"before"
        assert old.serve(c, ["GET", "old:2"], "ABSENT") is None
        assert hashes.serve(c, ["HGETALL", "h:1"], "FIELDS", "a", 3) == [b"a", b"3"]
        for key in ("s:1", "s:2"):
            assert strings.serve(c, ["GET", key], "VALUE", "a") == b"a"
        assert strings.invalidate("s:2") == 1 and c("DBSIZE") == 3
        c("SELECT", 3)
        assert far.serve(c, ["GET", "far:1"], "VALUE", "a") == b"a"


# With stale hashes, a reload replaces the previous fields.
DURABLE = {"backing-store": [line + f" stale {STALE_S}" for line in STORES["backing-store"]], "appendonly": "yes", **QUICK}


def test_the_aof_restores_the_keys_as_stale(start):
    server = start(DURABLE)
    load_and_change_rows(server)
    with server.client() as c:
        digest = c("DEBUG", "DIGEST")
    restarted(server, signal.SIGKILL)
    assert not any(b"STORE" in path.read_bytes() for path in pathlib.Path(server.dir).glob("*/*.aof"))
    with server.client() as c:
        assert c("DEBUG", "DIGEST") == digest
        assert PlayedConnector(server, "s").serve(c, ["GET", "s:1"], "VALUE", "b") == b"b"
        assert PlayedConnector(server, "old").open_breaker(c, "old:1") == b"before"


def test_a_loading_server_refuses_connectors_and_reads(server, c):
    c.pipeline([["DEBUG", "POPULATE", 20000], ["SAVE"]])
    server.kill()
    server.wait_exit()
    server.args = ["--key-load-delay", "3000", "--loading-process-events-interval-bytes", "1024"]
    with server.start(ready="loading").client() as client:
        requests = ("STORE INVALIDATE s", "STORE NEXT s", "GET s:1", "WATCH s:1")
        assert set(map(code, client.pipeline(map(str.split, requests)))) == {"LOADING"}
    server.kill(signal.SIGKILL)


def test_a_replica_serves_only_what_is_fresh_on_the_primary(start):
    server = start(DURABLE)
    replica = replica_of(start, server, {"backing-store": DURABLE["backing-store"]})
    linked(replica)
    load_and_change_rows(server)
    together(server, replica)
    idle = PlayedConnector(replica, "s")
    with server.client() as c, replica.client(resp=3) as r:
        assert idle.invalidate("s:1") == idle.invalidate() == 0
        assert r("HGETALL", "h:1") == {b"a": b"3"}
        for key in ("s:1", "h:1"):
            assert r("PEXPIRETIME", key) == c("PEXPIRETIME", key)
        assert code(r("GET", "s:2")) == code(r("GET", "old:2")) == code(r("EVAL_RO", GET_KEY, 1, "s:2")) == "STOREMISS"
        assert idle.jobs("BLOCK", 10) == []
        assert r("CLIENT", "TRACKING", "ON") == "OK" and r("GET", "old:1") == b"before"
        c("STORE", "INVALIDATE", "old")
        assert r.read() == [b"invalidate", [b"old:1"]]
        assert code(r("GET", "old:1")) == "STOREMISS"
    together(server, replica)


def test_a_promotion_makes_keys_stale_and_a_demotion_ends_loads(start, server, c, strings):
    strings.serve(c, ["GET", "s:1"], "VALUE", "a")
    replica = replica_of(start, server, STORES)
    together(server, replica)
    successor = PlayedConnector(replica, "s")
    successor.client.send("STORE", "NEXT", "s", "BLOCK", 0)
    wait_blocked(replica, 1)
    with replica.client() as r:
        send_all(r, "GET s:1", "REPLICAOF NO ONE", "GET s:1")
        assert successor.done(successor.client.read()[0][0], "VALUE", "b") == 1
        assert [r.read() for _ in range(3)] == [b"a", "OK", b"b"]
    c.send("GET", "s:2")
    job = strings.take()
    assert strings.client.pipeline([["REPLICAOF", "127.0.0.1", replica.port], ["STORE", "DONE", job, "VALUE", "late"]]) == ["OK", 0]
    assert code(c.read()) == "STOREMISS"
    together(replica, server)


def test_voters_load_at_each_level_and_again_after_an_election(start):
    servers = test_voters.group(start, config=DURABLE)
    for leader, value in ((servers[0], b"a"), (servers[1], b"b")):
        test_voters.promote(leader)
        assert test_voters.ready(servers) is leader
        with leader.client() as c:
            for level in ("QUORUM", "STRONG"):
                assert PlayedConnector(leader, "s").serve(c, ["CONSISTENCY", level, "GET", "s:" + level], "VALUE", value) == value
        together(leader, *(server for server in servers if server is not leader))


# ---- Memory and metrics

def test_loads_evict_and_evicted_keys_are_loaded_again(start, server, c, strings):
    replica = replica_of(start, server, STORES)
    linked(replica)
    value = b"v" * 100000
    c("CONFIG", "SET", "repl-backlog-size", "16kb", "maxmemory-policy", "volatile-ttl",
      "maxmemory", int(server.info("memory")["used_memory"]) + 3000000)
    keys = [b"s:%d" % i for i in range(60)]
    for key in keys:
        assert strings.serve(c, ["GET", key], "VALUE", value) == value
    evicted = set(keys) - set(c("KEYS", "*"))
    assert strings.serve(c, ["GET", min(evicted)], "VALUE", "again") == b"again"
    together(server, replica)


@pytest.mark.parametrize("mode", ["compress", "disk"])
def test_cold_values_are_served_replaced_and_made_stale(start, mode):
    server = start({**DURABLE, "tier-mode": mode, "tier-max-size": "32mb", "tier-always": "yes"})
    load_and_change_rows(server)
    strings, value = PlayedConnector(server, "s"), b"abc" * 1000
    with server.client() as c:
        assert strings.serve(c, ["GET", "s:2"], "VALUE", value) == value
        assert c("OBJECT", "TIER", "s:2") == {"compress": b"compressed", "disk": b"disk"}[mode]
        assert strings.serve(c, ["MGET", "s:2", "s:3"], "VALUE", "b") == [value, b"b"]
        strings.invalidate()
        assert strings.open_breaker(c, "s:2") == value


def test_prometheus_and_info_report_the_same_counters(server, c, strings):
    metrics_port.enable(server)
    for key, *result in (("s:1", "VALUE", "a"), ("s:2", "ABSENT"), ("s:3", "REJECTED", "no")):
        strings.serve(c, ["GET", key], *result)
    c.pipeline([["GET", "s:1"], ["MGET", "s:1", "s:2"], ["DEL", "s:1"]])
    counters = dict(hits=2, absent_hits=1, misses=3, coalesced=0, loads=2, stale_reads=0, errors=1, invalidations=1)
    info = strings.info()
    seconds = info.pop("load_usec") / 1e6
    assert seconds > 0 and info == dict(counters, breaker="closed", connectors=1, queued=0, absent_keys=1)
    expected = dict({name + "_total": value for name, value in counters.items()}, breaker_open=0, connectors=1, queued_loads=0,
                    absent_keys=1, load_seconds_total=pytest.approx(seconds))
    samples = metrics_port.scrape(server)
    assert {name: samples['keel_store_%s{store="s"}' % name] for name in expected} == expected
    assert "store_s" in server.info("all")
    c("CONFIG", "RESETSTAT")
    strings.wait_info(**dict.fromkeys(counters, 0), absent_keys=1)


def test_an_open_breaker_is_a_problem_but_the_server_stays_ready(server, c, strings, hashes):
    metrics_port.enable(server)
    strings.open_breaker(c, "s:1")
    hashes.open_breaker(c, "h:1")
    assert strings.problems() == {"store_down"} and metrics_port.is_ready(server)
    assert metrics_port.scrape(server)['keel_store_breaker_open{store="s"}'] == 1
    assert [row["name"] for row in metrics_port.api(server, "status")["stores"] if row["breaker_open"]] == ["s", "h"]
    strings.answer("ABSENT")
    hashes.answer("ABSENT")
    assert strings.problems() == set()


# ---- The example of the manual

def test_the_file_connector_serves_only_the_files_in_its_directory(start, tmp_path):
    values = tmp_path / "values"
    (values / "directory").mkdir(parents=True)
    (values / "a.txt").write_bytes(b"\xff\r\n")
    (tmp_path / "outside").write_text("private")
    (values / "link").symlink_to(tmp_path / "outside")
    server = start({**STORES, "unixsocket": "keel.sock"})
    connector = subprocess.Popen([sys.executable, os.path.join(ROOT, "docs/examples/file_connector.py"),
                                  "unix://" + server.file("keel.sock"), "s", values])
    server.at_end(connector.wait)
    server.at_end(connector.kill)
    with server.client() as c:
        assert c("MGET", "s:a.txt", "s:b") == [b"\xff\r\n", None]
        for name in ("../outside", tmp_path / "outside", "link", "directory", "./a.txt", "..", "", "a\0", "a" * 300):
            assert code(c("GET", f"s:{name}")) == "STOREREJECTED", name
        (values / "b").write_text("new")
        assert c("CLIENT", "KILL", "TYPE", "normal") >= 1 and c("DEL", "s:b") == 0
        assert c("GET", "s:b") == b"new"
        values.rename(tmp_path / "moved")
        assert code(c("GET", "s:c")) == "STOREDOWN"
