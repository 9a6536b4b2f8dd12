# SPDX-License-Identifier: BSD-3-Clause
"""LATENCY REQUESTS, CLIENT TRACEPARENT and the histogram of waits. test_wait_reasons.py covers each WaitReason."""
import resource
import time

import pytest

import levels
import metrics_port
import model_store
from keel import keel_only, keep_pipelines_whole, stopped, wait_for
from levels import LONG_MS, call, code
from request_phases import DELAY_US, inject_delay, traces
from resp import encode

pytestmark = keel_only

TRACE_ID = "4bf92f3577b34da6a3ce929d0e0e4736"
ALL = {"trace-slower-than": 0}
ONLY_SAMPLED = {"trace-slower-than": -1}
NONE_IS_SLOW = {"trace-slower-than": 1000 * LONG_MS}
FSYNC = {"appendonly": "yes", "appendfsync": "always"}
SLEEP = ["DEBUG", "SLEEP", 1.2 * DELAY_US / 1e6]


def parent(number=1, flags="01"):
    return ["CLIENT", "TRACEPARENT", "00-%s-%016x-%s" % (TRACE_ID, number, flags)]


def children(server):
    """By the number of their parent."""
    found = traces(server, trace_id=TRACE_ID)
    by_parent = {int(trace.parent_span_id, 16): trace for trace in found}
    assert len(by_parent) == len(found)
    return by_parent


def send(client, *requests):
    client.send_raw(b"".join(encode(*request) for request in requests))


def wait_until_executed(server, command, calls=1):
    wait_for(lambda: server.info("commandstats").get("cmdstat_" + command, "").startswith("calls=%d," % calls), 30)


def wait_until_blocked(server):
    wait_for(lambda: server.info("clients")["blocked_clients"] == "1", 30)


def wait_count(server, reason):
    return metrics_port.scrape(server).get('keel_request_wait_seconds_count{reason="%s"}' % reason, 0)


# ---- Selection

@pytest.mark.parametrize("config", [{}, {"slowlog-log-slower-than": -1}, FSYNC, {"trace-sample-rate": 1}], ids=str)
def test_a_slow_command_is_recorded_once(start, config):
    server = start(config)
    with server.client() as c:
        client_id = c.pipeline([["CLIENT", "ID"], ["CLIENT", "SETNAME", "shop"], ["SELECT", 3]])[0]
        before = time.time()
        assert c(*SLEEP) == "OK"
        after = time.time()
    [trace] = [trace for trace in traces(server) if trace.command.startswith("debug")]
    assert (trace.client_id, trace.client_name, trace.user, trace.db) == (client_id, "shop", "default", 3)
    assert (trace.error, trace.parent_span_id, list(trace.usec)) == ("", "", ["execution"])
    assert trace.duration_usec >= DELAY_US and before - 1 < trace.start_usec / 1e6 < after


def test_a_flood_of_requests_does_not_displace_the_slowest(start):
    server = start(ALL)
    with server.client() as c:
        c.pipeline([SLEEP] + [["GET", "key"]] * 1000)
        durations = [trace.duration_usec for trace in traces(server)]
        assert len(durations) == 128 and durations == sorted(durations, reverse=True) and durations[0] >= DELAY_US
        assert [len(c("LATENCY", "REQUESTS", *count)) for count in ([], [0], [3], [1000])] == [10, 0, 3, 128]
        assert [code(c("LATENCY", "REQUESTS", *count)) for count in ([-2], ["x"], [1, 1])] == ["ERR"] * 3
        assert c.pipeline([["CONFIG", "SET", "trace-slower-than", -1], ["LATENCY", "RESET"], SLEEP]) == ["OK", 0, "OK"]
    assert traces(server) == []


@pytest.mark.parametrize("config", [ONLY_SAMPLED, {**NONE_IS_SLOW, **FSYNC}], ids=str)
def test_sampling_does_not_fall_into_step_with_a_pipeline(start, config):
    server = start(config)
    with server.client() as c:
        assert [code(c("CONFIG", "SET", "trace-sample-rate", rate)) for rate in (-0.1, 1.1, "nan", 0.01)] == ["ERR"] * 3 + ["OK"]
        c.pipeline([["GET", "key"], ["STRLEN", "key"]] * 3200)
    sampled = traces(server)
    assert 20 < len(sampled) < 120  # 64 are expected; a count outside has a probability below 1e-9
    assert {trace.command for trace in sampled} >= {"get", "strlen"}
    assert len({trace.trace_id for trace in sampled}) == len(sampled)


def test_waiting_for_data_does_not_make_a_request_slow(start):
    server = start(metrics_port.monitored({"trace-slower-than": DELAY_US}))
    with server.client() as c:
        client_id = c("CLIENT", "ID")
        c.send("BLPOP", "list", 0)
        wait_until_blocked(server)
        inject_delay()
        assert [call(server, "CLIENT", "UNBLOCK", client_id), c.read()] == [1, None]
    assert [trace for trace in traces(server, command="blpop") if trace.usec["execution"] < DELAY_US - 1] == []
    samples = metrics_port.scrape(server)
    assert samples['keel_request_wait_seconds_sum{reason="keys"}'] >= DELAY_US / 1e6
    assert [samples['keel_request_wait_seconds_bucket{reason="keys",le="%s"}' % le] for le in (0.032768, "+Inf")] == [0, 1]
    assert call(server, "CONFIG", "RESETSTAT") == "OK"
    assert wait_count(server, "keys") == 0


def test_transactions_and_scripts_are_recorded_as_a_whole(start):
    server = start(ALL)
    with server.client() as c:
        client_id = c("CLIENT", "ID")
        c.pipeline([["MULTI"], ["INCR", "key"], ["EXEC"], ["EVAL", "return redis.call('GET', 'key')", 0]])
    assert sorted(trace.command for trace in traces(server, client_id=client_id)) == ["client|id", "eval", "exec", "multi"]
    assert traces(server, command="get") == []


def test_a_trace_has_no_user_data_and_key_names_only_on_request(start):
    server = start({"trace-sample-rate": 1})
    with server.client() as c:
        c.pipeline([["SET", "SECRET", "SECRET"], ["LPOP", "SECRET"], ["AUTH", "SECRET", "SECRET"], ["SECRET"], ["CONFIG", "SECRET"],
                    ["EVAL", "return redis.error_reply('SECRET SECRET')", 0]])
        assert "SECRET" not in str(traces(server)).upper()
        errors = {"set": "", "lpop": "WRONGTYPE", "auth": "WRONGPASS", "unknown": "ERR", "config": "ERR", "eval": "ERR"}
        assert errors.items() <= {trace.command: trace.error for trace in traces(server)}.items()
        c.pipeline([["CONFIG", "SET", "trace-key-names", "yes"], ["MSET", *["k" * 200, "value"] * 20], ["GET"], ["OBJECT", "x"]])
    assert [traces(server, command=name)[0].keys for name in ("mset", "get")] == [[b"k" * 128] * 8, []]


# ---- CLIENT TRACEPARENT

@pytest.mark.parametrize("config", [ONLY_SAMPLED, NONE_IS_SLOW, {**NONE_IS_SLOW, **FSYNC}, {**ALL, "trace-sample-rate": 1}], ids=str)
def test_a_parent_applies_to_one_request_or_transaction(start, config):
    server = start(config)
    read = ["STRLEN", "key"]
    with server.client() as c:
        c.pipeline([read, parent(1), ["SET", "key", 1], read,
                    parent(2), ["MULTI"], read, ["EXEC"], read,
                    ["MULTI"], parent(3), ["INCR", "key"], ["EXEC"], read,
                    parent(99), parent(4), ["ASKING"], ["CONSISTENCY", "EVENTUAL", "GET", "key"], read,
                    parent(5), ["GET"], read,
                    parent(6), ["BLPOP", "list", 0.001], read,
                    parent(7), ["RESET"], read])
    assert {number: trace.command for number, trace in children(server).items()} == {
        1: "set", 2: "exec", 3: "exec", 4: "get", 5: "get", 6: "blpop", 7: "reset"}


def test_the_child_of_an_unsampled_parent_is_recorded_only_if_it_is_slow(start):
    server = start({**NONE_IS_SLOW, "trace-sample-rate": 1})
    with server.client() as c:
        c.pipeline([parent(1, "00"), ["PING"], ["CONFIG", "SET", "trace-slower-than", DELAY_US], parent(2, "00"), SLEEP])
        assert c.pipeline([parent(0), SLEEP])[0].code == "ERR"
    assert list(children(server)) == [2]


def test_a_request_during_a_slow_script_uses_up_its_parent(start):
    server = start({**ONLY_SAMPLED, "busy-reply-threshold": 1})
    with server.client() as c, server.client() as script, server.client() as admin:
        assert c(*parent()) == "OK"
        script.send("EVAL", "while true do end", 0)
        wait_for(lambda: code(admin("GET", "key")) == "BUSY", 30)
        assert [c("GET", "key").code, admin("SCRIPT", "KILL"), script.read().code, c("PING")] == ["BUSY", "OK", "ERR", "PONG"]
    assert children(server)[1].error == "BUSY"


def test_the_keys_of_a_traced_pipeline_are_loaded_together(start):
    store = model_store.start_store(start, model_store.THROUGH, "timeout %d" % LONG_MS)
    store.hold(lambda job: job.kind == b"load")
    with store.server.client() as c:
        send(c, parent(1), ["GET", "s:1"], parent(2), ["GET", "s:2"])
        for job in [store.held(), store.held()]:
            job.finish()
        assert [c.read() for _ in range(4)] == ["OK", None] * 2


def test_the_wait_of_a_queued_command_is_in_the_trace_of_its_transaction(start):
    server = start(NONE_IS_SLOW)
    with server.client() as c:
        send(c, ["CLIENT", "PAUSE", LONG_MS, "WRITE"], parent(), ["MULTI"], ["SET", "key", 1], ["EXEC"])
        wait_until_blocked(server)
        inject_delay()
        assert call(server, "CLIENT", "UNPAUSE") == "OK"
        assert [c.read() for _ in range(5)][-1] == ["OK"]
    joined = {trace.command: trace for trace in traces(server, trace_id=TRACE_ID)}
    assert set(joined) == {"set", "exec"} and joined["set"].usec["pause"] >= DELAY_US


# ---- Waits before the reply

@pytest.mark.parametrize("event, error", [("LPUSH list 1", ""), ("CLIENT UNBLOCK {} ERROR", "UNBLOCKED"),
                                          ("CLIENT KILL ID {}", "DISCONNECTED")])
def test_the_end_of_a_blocked_request_is_recorded(start, event, error):
    server = start({**ONLY_SAMPLED, **FSYNC})
    with server.client() as c:
        client_id = c("CLIENT", "ID")
        send(c, parent(), ["BLPOP", "list", 0])
        wait_until_blocked(server)
        inject_delay()
        assert call(server, *event.format(client_id).split()) == 1
        wait_for(lambda: children(server), 30)
    trace = children(server)[1]
    assert trace.error == error and trace.usec["keys"] >= DELAY_US and ("fsync" in trace.usec) == (not error)


def test_pause(start):
    server = start()
    with server.client() as c:
        assert c("CLIENT", "PAUSE", LONG_MS, "WRITE") == "OK"
        c.send("SET", "key", 1)
        wait_until_blocked(server)
        inject_delay()
        assert [call(server, "CLIENT", "UNPAUSE"), c.read()] == ["OK", "OK"]
    [trace] = traces(server, command="set")
    assert trace.usec["pause"] >= DELAY_US


def test_eviction(start):
    server = start({**ALL, "maxmemory-policy": "allkeys-lru"})
    limit = int(server.info("memory")["used_memory"]) + (4 << 20)
    with server.client() as c:
        assert c("DEBUG", "POPULATE", 100_000, "key", 200) == "OK"
        assert c.pipeline([["CONFIG", "SET", "maxmemory", limit], ["SET", "key", 1]]) == ["OK", "OK"]
    [trace] = traces(server, command="set")
    assert trace.usec["eviction"] > 0


# ---- Held replies

@pytest.mark.parametrize("threads", [1, 4])
def test_fsync(start, threads):
    server = start(metrics_port.monitored({**levels.AOF, "io-threads": threads}))
    with server.client() as c:
        assert c("CONFIG", "SET", "appendfsync", "always") == "OK"
        keep_pipelines_whole(c)
        with levels.stalled_fsync(server):
            send(c, *[["SET", "key", 1]] * 50)
            wait_until_executed(server, "set", 50)
            c.send("GET", "key")
            wait_until_executed(server, "get")
            inject_delay()
        assert [c.read() for _ in range(51)] == ["OK"] * 50 + [b"1"]
    writes, [read] = traces(server, command="set"), traces(server, command="get")
    assert 0 < len(writes) < 50 and all(trace.usec["fsync"] >= DELAY_US for trace in [*writes, read])
    assert wait_count(server, "fsync") == 51


def test_the_number_of_held_traces_is_bounded(start):
    server = start(metrics_port.monitored({**FSYNC, "trace-sample-rate": 1}))
    for round_number in 1, 2:
        with server.client() as c, levels.stalled_fsync(server):
            client_id = c("CLIENT", "ID")
            send(c, *[["SET", "key", 1]] * 4100)
            wait_until_executed(server, "set", 4100 * round_number)
            assert call(server, "CLIENT", "KILL", "ID", client_id) == 1
        assert metrics_port.scrape(server)["keel_request_traces_dropped_total"] == 4 * round_number
    assert {trace.error for trace in traces(server, command="set")} == {"DISCONNECTED"}


def test_a_reply_that_no_longer_needs_its_fsync_is_recorded(start):
    server = start({**ONLY_SAMPLED, **FSYNC})
    with server.client() as c, levels.stalled_fsync(server):
        send(c, parent(), ["SET", "key", 1])
        wait_until_executed(server, "set")
        assert [call(server, "CONFIG", "SET", "appendfsync", "no"), c.read(), c.read()] == ["OK"] * 3
        assert "fsync" in children(server)[1].usec


def test_a_write_that_the_aof_refuses_has_that_error(start):
    server = start({**ALL, **FSYNC})
    limits = resource.prlimit(server.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, (100_000, limits[1]))
    reply = call(server, "SET", "key", "x" * 200_000)
    resource.prlimit(server.pid, resource.RLIMIT_FSIZE, limits)
    assert [trace.error for trace in traces(server, command="set")] == [reply.code] == ["MISCONF"]
    wait_for(lambda: call(server, "SET", "key", 1) == "OK", 30)


def test_quorum(start):
    primary, *replicas = levels.voter_group(start, {"consistency-election-timeout": LONG_MS})
    levels.without_quorum_check(primary)
    with primary.client() as c:
        with stopped(replicas[0]), stopped(replicas[1]):
            send(c, ["CONSISTENCY", "QUORUM", "TIMEOUT", 2 * DELAY_US // 1000, "SET", "key", 1], ["CONSISTENCY", "QUORUM", "INCR", "key"])
            assert c.read().code == "UNCERTAIN"
            assert traces(primary, command="incr") == []
            inject_delay()
        assert c.read() == 2
    for command, error in ("set", "UNCERTAIN"), ("incr", ""):
        [trace] = traces(primary, command=command)
        assert trace.error == error and trace.usec["quorum"] >= DELAY_US


@pytest.mark.parametrize("value, error", [("good", ""), (model_store.BAD, "STOREREJECTED")])
def test_write_through(start, value, error):
    store = model_store.start_store(start, model_store.THROUGH)
    store.hold()
    with store.server.client() as c:
        c.send("SET", "s:1", value)
        job = store.held()
        inject_delay()
        store.release()
        job.finish()
        assert code(c.read()) == (error or "OK")
    # A preempted write to the AOF has a trace of its own.
    [trace] = [trace for trace in traces(store.server, command="set") if list(trace.usec) != ["aof_write"]]
    assert trace.error == error and trace.usec["write_through"] >= DELAY_US


def test_strong_waits_for_the_local_fsync_and_then_for_the_quorum(start):
    primary, *replicas = levels.voter_group(start, {**levels.AOF, "consistency-election-timeout": LONG_MS})
    levels.without_quorum_check(primary)
    with primary.client() as c:
        assert c("CONSISTENCY", "STRONG", "SET", "key", 1) == "OK"
        with stopped(replicas[0]), stopped(replicas[1]):
            with levels.stalled_fsync(primary):
                send(c, parent(), ["CONSISTENCY", "STRONG", "INCR", "key"])
                wait_until_executed(primary, "incr")
                inject_delay()
            wait_for(lambda: primary.info("persistence")["aof_pending_bio_fsync"] == "0", 30)
            inject_delay()
        assert [c.read(), c.read()] == ["OK", 2]
    usec = children(primary)[1].usec
    assert usec["fsync"] >= DELAY_US and usec["quorum"] >= DELAY_US


# ---- Delays after the command

@pytest.mark.parametrize("config, phase", [({"appendonly": "yes"}, "aof_write"), ({"notify-keyspace-events": "KEA"}, "effects")])
def test_slow_work_between_a_command_and_its_reply_is_recorded(start, config, phase):
    server = start({**config, "trace-slower-than": 20})
    with server.client() as c, server.client() as subscriber:
        subscriber("PSUBSCRIBE", "*")

        def is_recorded():  # the write is postponed if an fsync is running
            assert c("MSET", *(word for number in range(2000) for word in (number, "x" * 500))) == "OK"
            return any(phase in trace.usec for trace in traces(server, command="mset"))
        wait_for(is_recorded)
