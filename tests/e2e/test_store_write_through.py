# SPDX-License-Identifier: BSD-3-Clause
"""The server's side of write-through: replies that wait for the commit. Role changes are in test_store_fencing.py."""
import concurrent.futures
import random

import pytest

from group import together
from keel import SEED, keel_only, stopped, wait_for
from levels import code, voter_group, without_quorum_check
from model_store import BAD, BEHIND, THROUGH, VIOLATION, Database, ModelConnector, has_no_reply, start_replica, start_store, store_config
from played_connector import NEVER, queue, send_all, store_line
from resp import Error

pytestmark = keel_only
REJECTED = Error("STOREREJECTED " + VIOLATION.decode())
ROWS = {"s:1": b"10", "s:2": b"20"}
VARIANTS = {"no aof": {"appendonly": "no"}, "fsync": {"appendfsync": "always"},
            "tier": {"tier-mode": "disk", "tier-max-size": "32mb", "tier-always": "yes"},
            "strong": {"consistency-voters": 1, "consistency-timeout": NEVER}}
all_variants = pytest.mark.parametrize("store", VARIANTS, indirect=True)


@pytest.fixture
def store(start, request):
    store = start_store(start, THROUGH, config=VARIANTS[getattr(request, "param", "no aof")])
    store.rows.update(ROWS)
    return store


@pytest.fixture
def server(store):
    return store.server


def connect(server):
    """With voters, the connection is at the level STRONG."""
    client = server.client()
    if client("CONFIG", "GET", "consistency-voters")[1] != b"0":
        assert client("CONSISTENCY", "STRONG") == "OK"
    return client


@pytest.fixture
def c(server):
    with connect(server) as client:
        yield client


def start_write(store, *words):
    """The client that waits for its reply, and the held job."""
    store.hold()
    return store.send(*words), store.held()


def read_all(client, count):
    return [client.read() for _ in range(count)]


# ---- Held replies

@all_variants
@pytest.mark.parametrize("request_, reply, value", [("INCR s:1", 11, b"11"), ("DEL s:1", 1, None)])
def test_the_writer_and_the_readers_of_a_key_wait_for_the_commit(store, c, request_, reply, value):
    store.hold()
    send_all(c, request_)
    job = store.held()
    reader = store.send("GET", "s:1")
    assert store("GET", "s:2") == b"20" and store("INCR", "plain") == 1 and store("FLUSHALL") == "ERR"
    assert store("EVAL", "return redis.call('GET', 's:1')", 0) == store("EVAL", "return redis.call('SET', 's:1', 1)", 0) == "STOREMISS"
    assert store.invalidate("s:1") == 0 and store.sync(1) == 1
    assert has_no_reply(c) and has_no_reply(reader)
    assert job.rows == {"s:1": value} and job.finish() == 1
    assert c.read() == reply and reader.read() == value and c("TTL", "s:1") != -1 and c("KEYS", "keel:*") == []


def test_a_write_that_changes_nothing_needs_no_commit(store, c):
    store.hold()
    assert [c("SETNX", "s:1", "a"), c("DEL", "s:3"), code(c("INCRBY", "s:1", "x"))] == [0, 0, "ERR"] and c("TTL", "s:1") > 0


def test_pipelines_and_other_clients_share_a_batch(store, c):
    first, job = start_write(store, "SET", "s:0", "a")
    send_all(c, "SET s:1 a", "SET s:2 a")
    other = store.send("SET", "s:3", "a")
    store.wait_info(pending=4)
    assert job.finish() == 1 and first.read() == "OK" and has_no_reply(c)
    store.release()
    assert read_all(c, 2) + [other.read()] == ["OK"] * 3 and list(map(len, store.database.batches)) == [1, 3]


@all_variants
def test_a_pipeline_of_held_and_plain_replies_keeps_its_order(store, c):
    large = b"v" * 300000
    c("MSET", "large", large, "s:large", large)
    steps = [("INCR n", 1), ("INCR s:1", 11), ("GET large", large), ("SET s:large bad GET", REJECTED), ("PING", "PONG"),
             ("SET s:2 bad", REJECTED), ("SET s:3 a", "OK"), ("INCR n", 2), ("INCR s:1", 12), ("GET s:2", b"20"),
             ("GETDEL s:large", large), ("BLPOP list 0.01", None), ("SET s:4 bad", REJECTED), ("RESET", "RESET"), ("SET s:5 a", "OK"),
             ("QUIT", "OK")]
    assert c.pipeline(request.split() for request, _ in steps) == [reply for _, reply in steps]
    assert store.rows == {"s:1": b"12", "s:2": b"20", "s:3": b"a", "s:5": b"a"}


@all_variants
def test_concurrent_pipelines_agree_with_the_database(store):
    def run(number):
        rng, counts = random.Random(SEED + number), []
        with connect(store.server) as c:
            for _ in range(10):
                steps = rng.choices([("INCR s:n", None), ("SET s:n bad", REJECTED), (f"MSET s:a {number} s:b {number}", "OK"),
                                     ("MSET s:b x s:c bad", REJECTED), (f"SET s:{number} a", "OK"), ("PING", "PONG")], k=6)
                for (request, expected), reply in zip(steps, c.pipeline(request.split() for request, _ in steps)):
                    assert expected in (None, reply), request
                    if expected is None:
                        assert isinstance(reply, int) and int(store.rows["s:n"]) >= reply, reply
                        counts.append(reply)
                assert len(set(c("MGET", "s:a", "s:b"))) == 1
        return counts
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        counts = sum(pool.map(run, range(4)), [])
    assert sorted(counts) == list(range(1, int(store.rows["s:n"]) + 1))


def test_suppressed_replies_stay_suppressed(store, c):
    send_all(c, "CLIENT REPLY OFF", "SET s:1 bad", "INCR s:2", "CLIENT REPLY ON", "CLIENT REPLY SKIP", "SET s:3 bad", "MGET s:1 s:2 s:3")
    assert read_all(c, 2) == ["OK", [b"10", b"21", None]] and store.rows == {"s:1": b"10", "s:2": b"21"}


@pytest.mark.parametrize("value, row", [(b"a", b"a"), (BAD, b"10")])
@pytest.mark.parametrize("is_killed", [False, True], ids=["closed", "killed"])
def test_a_write_is_completed_after_its_client_has_disconnected(store, c, value, row, is_killed):
    client_id = c("CLIENT", "ID")
    store.hold()
    c.send("SET", "s:1", value)
    job = store.held()
    if is_killed:
        assert store("CLIENT", "KILL", "ID", client_id) == 1 and c.drain(20) == b""
    c.close()
    store.server.wait_until_idle()
    job.finish()
    assert store("GET", "s:1") == store.rows["s:1"] == row


@pytest.mark.parametrize("ending", [b"QUIT\r\n", b"*1\r\nx\r\n", b"SHUTDOWN NOSAVE NOW\r\n", b"CLIENT KILL SKIPME no TYPE normal\r\n"],
                         ids=["quit", "protocol error", "shutdown", "kill"])
def test_closing_the_connection_does_not_release_a_held_reply(store, ending):
    writer, _ = start_write(store, "INCR", "s:1")
    store.server.expect_exit = b"SHUTDOWN" in ending
    writer.send_raw(ending)
    assert b":11" not in writer.drain(0.1)


def test_a_rejection_keeps_the_push_messages_of_the_connection(store, c3):
    c3("CLIENT", "TRACKING", "ON")
    c3("SUBSCRIBE", "news")
    assert c3("GET", "s:1") == b"10"
    store.hold()
    c3.send("SET", "s:1", BAD)
    job = store.held()
    assert store("PUBLISH", "news", "a") == 1
    job.finish()
    assert sorted(read_all(c3, 3), key=str) == [REJECTED, [b"invalidate", [b"s:1"]], [b"message", b"news", b"a"]]
    assert c3("GET", "s:1") == b"10"


def test_permissions_are_checked_again_after_waiting(store, c):
    c("ACL", "SETUSER", "app", "on", "nopass", "+@all", "~*")
    c("AUTH", "app", "any")
    _, job = start_write(store, "INCR", "s:1")
    send_all(c, "INCR n", "INCR s:1")
    assert c.read() == 1 and store("ACL", "SETUSER", "app", "-incr") == "OK"
    store.release()
    assert job.finish() == 1 and code(c.read()) == "NOPERM"


# ---- Transactions and scripts

def test_the_keys_of_a_request_commit_together(store, c):
    _, job = start_write(store, "SET", "s:0", "a")
    script = "redis.call('DEL', KEYS[1]) redis.call('SET', 's:f', 'bad') return redis.call('INCR', 'n')"
    clients = [store.send(*words) for words in (["MSET", "s:a", 1, "s:b", BAD], ["MSET", "s:c", 1, "s:d", 1], ["EVAL", script, 1, "s:2"])]
    queue(c, "INCR s:1", "INCR s:1", "SET s:e bad", "INCR n")
    c.send("EXEC")
    store.wait_info(pending=9)
    store.release()
    job.finish()
    assert [client.read() for client in (*clients, c)] == [REJECTED, "OK", REJECTED, REJECTED]
    assert store.database.batches[1:] == [{"s:c": b"1", "s:d": b"1"}]
    assert c("MGET", "s:1", "s:2", "s:a", "s:e", "n") == [b"10", b"20", None, None, b"2"]
    store.wait_info(pending=0, failed=0, breaker="closed")


def test_a_large_request_is_not_split_even_after_a_failure(store):
    writer, job = start_write(store, "MSET", *(word for i in range(1500) for word in (f"s:{i}", "v" * 1000)))
    store.release()
    job.finish("FAILED", "connection reset")
    assert writer.read() == "OK" and list(map(len, store.database.batches)) == [1500]


def test_a_request_sees_its_own_writes_and_a_failed_script_commits_them(store, c):
    queue(c, "INCR s:1", "GET s:1", "DEL s:1", "EXISTS s:1", "EVAL return(redis.call('INCR','s:1')) 0")
    assert c("EXEC") == [11, b"11", 1, 0, 1]
    assert store("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[1]) error('x')", 1, "s:2") == "ERR"
    assert store.database.batches == [{"s:1": b"1"}, {"s:2": b"22"}]


def test_a_request_writes_to_one_write_through_store_but_a_pipeline_to_several(start):
    lines = [store_line("s", mode=THROUGH), store_line("t", mode=THROUGH), store_line("b", mode=BEHIND)]
    store = start_store(start, THROUGH, config={"backing-store": lines})
    other, _ = (ModelConnector(store.server, store.database, name).ready() for name in "tb")
    c = store.client
    queue(c, "SET s:1 a", "SET t:1 a")
    assert code(c("EXEC")) == "EXECABORT" and store("MSET", "s:1", "a", "t:1", "a") == "ERR" and c("DBSIZE") == 0
    assert store("EVAL", "redis.call('SET', 's:1', 'a') redis.call('SET', 't:1', 'a')", 0) == "ERR" and store.rows == {"s:1": b"a"}
    assert c("EVAL", "return redis.call('SET', KEYS[1], redis.call('GET', KEYS[2]))", 2, "t:1", "s:1") == "OK"
    assert c("MSET", "s:1", "b", "b:1", "b") == "OK"
    store.hold()
    send_all(c, "SET s:2 a", "SET t:2 bad", "SET t:3 a", "SET s:3 bad")
    other.wait_info(saved=2)
    assert has_no_reply(c)
    store.release()
    assert read_all(c, 4) == ["OK", REJECTED, "OK", REJECTED]


def test_watch_waits_for_the_commit_and_sees_later_writes(store, c):
    _, job = start_write(store, "INCR", "s:1")
    store.release()
    send_all(c, "WATCH s:1", "MULTI", "INCR s:1", "EXEC", "WATCH s:1")
    assert has_no_reply(c) and job.finish() == 1 and read_all(c, 5) == ["OK", "OK", "QUEUED", [12], "OK"]
    assert store("INCR", "s:1") == 13
    queue(c, "INCR s:1")
    assert c("EXEC") is None


# ---- Failures

def test_a_rejected_write_is_dropped_on_the_replica(start, store):
    replica = start_replica(start, store, THROUGH)
    store.database.rejected_values.append(None)
    assert store("SET", "s:1", BAD) == store("DEL", "s:2") == "STOREREJECTED" and store("SET", "s:3", "a") == "OK"
    together(store.server, replica.server)
    assert replica("KEYS", "*") == [b"s:3"] and replica("TTL", "s:3") > 0


@pytest.mark.parametrize("fault", ["failed", "closed"])
def test_a_write_that_may_have_committed_is_not_reported_as_rejected(store, fault):
    writer, job = start_write(store, "SET", "s:1", "a")
    assert job.execute() == ["SAVED"]
    store.database.rejected_values.append(b"a")
    store.release()
    job.finish("FAILED", "connection reset") if fault == "failed" else job.client.close()
    assert code(writer.read()) in ("OK", "UNCERTAIN") and store("GET", "s:1") == b"a"


@pytest.mark.parametrize("commits", [True, False], ids=["late commit", "no commit"])
def test_after_a_timeout_the_key_is_unavailable_until_no_late_commit_is_possible(start, commits):
    store = start_store(start, THROUGH, "timeout 200 stale 3600")
    store.rows.update(ROWS)
    jobs = []
    store.hold(lambda job: job.kind == b"save" and (jobs or job.rows) and not jobs.append(job))
    wait_for(lambda: store("SET", "s:1", "a") == "UNCERTAIN" and jobs)  # on a slow machine, a write times out before its batch
    waiting = [store.send("GET", "s:1"), store.send("SET", "s:1", "b")]
    assert [code(client.read()) for client in waiting] == ["STOREDOWN"] * 2
    job = store.held()
    assert not commits or job.execute() == ["SAVED"]
    store.release()
    store.wait_info(pending=0)
    assert job.execute() == ["FENCED"] and store.rows["s:1"] == (b"a" if commits else b"10")
    wait_for(lambda: store("GET", "s:1") == store.rows["s:1"])


def test_after_five_failures_writes_fail_at_once(store, c):
    assert c("GET", "s:2") == b"20"
    store.is_down = True
    writer = store.send("SET", "s:1", "a")
    store.wait_info(breaker="open")
    assert store("SET", "s:2", "a") == store("EVAL", "redis.call('SET', 's:2', 1)", 0) == "STOREDOWN" and c("GET", "s:2") == b"20"
    store.is_down = False
    assert writer.read() == "OK" and c("INCR", "s:2") == 21


def test_max_pending_and_maxmemory_leave_a_held_write_alone(start):
    store = start_store(start, THROUGH, "max-pending 2", {"maxmemory-policy": "allkeys-lru"})
    writer, job = start_write(store, "MSET", "s:1", "a", "s:2", "a", "s:3", "a")
    assert store("SET", "s:4", "a") == "STOREFULL" and store("CONFIG", "SET", "maxmemory", 1) == "OK"
    assert store("DBSIZE") == 3 and job.finish() == 1 and writer.read() == "OK"


def test_a_timeout_during_a_write_pause_changes_no_data(start):
    store = start_store(start, THROUGH, "timeout 100")
    store.hold()
    replies = store.client.pipeline([["SET", "s:1", "a"], ["CLIENT", "PAUSE", NEVER, "WRITE"], ["DEBUG", "DIGEST"]])
    assert code(replies[0]) == "UNCERTAIN" and store("DEBUG", "DIGEST") == replies[2] and store("CLIENT", "UNPAUSE") == "OK"
    store.release()
    store.wait_info(pending=0)


def test_a_reload_during_a_write_leaves_no_wrong_copy(store):
    writer, job = start_write(store, "SET", "s:1", BAD)
    assert store("DEBUG", "RELOAD") == "OK"
    store.release()
    job.finish()
    assert code(writer.read()) in ("STOREREJECTED", "UNCERTAIN") and store("GET", "s:1") == b"10"


def test_a_level_waits_for_both_the_voters_and_the_database(start):
    primary, *replicas = voter_group(start, store_config(THROUGH))
    store = ModelConnector(primary, Database()).ready()
    for level in ("QUORUM", "STRONG"):
        writer, job = start_write(store, "CONSISTENCY", level, "SET", "s:1", level)
        assert store("CONSISTENCY", level, "SET", "plain", 1) == "OK" and has_no_reply(writer)
        assert job.finish() == 1 and writer.read() == "OK"
        store.release()
        assert store("CONSISTENCY", level, "SET", "s:1", BAD) == "STOREREJECTED"
    without_quorum_check(primary)
    with stopped(replicas[0]), stopped(replicas[1]):
        writer, job = start_write(store, "CONSISTENCY", "QUORUM", "SET", "s:2", "a")
        assert job.finish() == 1 and has_no_reply(writer)
    assert writer.read() == "OK"


def test_a_string_that_only_grows_is_saved(store):
    for key in ("s:1", "s:new"):
        assert store("BITFIELD", key, "OVERFLOW", "FAIL", "INCRBY", "u2", 20, 100) == [None]
    assert store("MGET", "s:1", "s:new") == [store.rows["s:1"], store.rows["s:new"]] == [b"10\0", b"\0\0\0"]


def test_a_request_saves_its_keys_in_the_order_of_their_first_writes(store):
    assert store("MSET", "s:b", 1, "s:c", 1, "s:a", 1, "s:b", 2) == "OK"
    assert list(store.database.batches[-1]) == ["s:b", "s:c", "s:a"]
