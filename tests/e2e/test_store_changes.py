# SPDX-License-Identifier: BSD-3-Clause
"""What a save of a hash changes, how old its other fields may be, and writes that depend on their order."""
import itertools
import pathlib
import signal

import pytest

from group import restarted, together
from keel import keel_only, wait_for
from model_store import BAD, BEHIND, THROUGH, Database, Job, ModelConnector, marker, start_replica, start_store, store_config
from played_connector import PlayedConnector, queue, store_line

pytestmark = keel_only
both_modes = pytest.mark.parametrize("mode", [BEHIND, THROUGH])
HASHES = "type hash"
MARKER = marker("s:1", "changed")


def user(name="Ann", visits=0, **others):
    return {key.encode(): str(value).encode() for key, value in {"name": name, "visits": visits, "banned": 0, **others}.items()}


def start_users(start, mode=BEHIND, options="", is_released=False):
    server = start(store_config(mode, f"{HASHES} {options}"))
    store = ModelConnector(server, Database(), is_released=is_released).ready()
    store.rows.update({"s:1": user(), "s:2": user("Bob"), "s:3": user("Cy")})
    return store


def update(store, **columns):
    """As an application does with SQL."""
    with store.database.lock:
        store.rows["s:1"] = store.rows["s:1"] | {name.encode(): str(value).encode() for name, value in columns.items()}


def run(store, *requests):
    with store.server.client() as c:
        return [c(*request.split()) for request in requests]


def without_the_store(store, *requests):
    """Restarts the server for these requests, and again with its configuration."""
    config, text = pathlib.Path(store.server.config_file), store.server.config_text()
    config.write_text(text.replace("backing-store ", "# "))
    store.server.restart()
    replies = run(store, *requests)
    config.write_text(text)
    return replies


def play_older_release(store):
    (name, fence), = store.database.fences.items()
    store.database.fences[name] = fence._replace(state=b" ".join(fence.state.split()[:4]))


@pytest.fixture
def store(start):
    return start_users(start)


# ---- Changed fields

@both_modes
def test_a_save_changes_only_the_written_fields(start, mode):
    store = start_users(start, mode)
    script = "redis.call('HSET', KEYS[1], 'e', 5, 'f', 6) redis.call('HDEL', KEYS[1], 'f', 'missing')"
    for request, changed in ((["HINCRBY", "s:1", "visits", 1], "visits"), (["HSET", "s:1", "a", 1, "b", 2], "a b"),
                             (["HDEL", "s:1", "a", "missing"], "a"), (["HGETDEL", "s:1", "FIELDS", 2, "b", "missing"], "b"),
                             (["HSETNX", "s:1", "c", 3], "c"), (["HINCRBYFLOAT", "s:1", "c", 0.5], "c"),
                             (["HSETEX", "s:1", "FIELDS", 1, "d", 4], "d"), (["EVAL", script, 1, "s:1"], "e f")):
        assert store("EXISTS", "s:1") == 1
        update(store, banned=changed)
        store.hold()
        writer = store.send(*request)
        if mode == BEHIND:
            writer.read()
            store.send("STORE", "SYNC", "s", 0)
        job = store.held()
        assert [(step.changed, step.is_new) for step in job.steps] == [(changed.encode().split(), 0)]
        assert job.finish() == 1 and store.rows["s:1"][b"banned"] == changed.encode()
        store.release()
    assert store.rows["s:1"] == user(visits=1, banned="e f", c=3.5, d=4, e=5) and store("KEYS", "*") == [b"s:1"]


def test_new_replaced_and_vanished_rows(store):
    store.database.defaults = {b"token": b"t"}
    assert run(store, "HSET s:4 name Di", "DEL s:2", "HSET s:2 name Bo", "HINCRBY s:3 visits 1") == [1, 1, 1, 1]
    del store.rows["s:3"]
    assert store.sync() == 1 and store.failed() == ["s:3"]
    assert store.rows == {"s:1": user(), "s:2": {b"name": b"Bo"}, "s:4": {b"name": b"Di", b"token": b"t"}}
    assert store("STORE", "DISCARD", "s", "s:3") == 1 and store("KEYS", "keel:*") == []


@pytest.mark.parametrize("event", ["crash", "rewrite", "reload", "failover"])
def test_the_changed_fields_survive(start, store, event):
    successor = start_replica(start, store, BEHIND, HASHES) if event == "failover" else store
    assert run(store, "HINCRBY s:1 visits 1", "HDEL s:1 name", "HINCRBY s:1 visits 1", "HSET s:4 name Di") == [1, 1, 2, 1]
    assert run(store, "DEL s:2", "HSET s:2 name Bo") == [1, 1]
    update(store, banned=1)
    store.rows["s:4"] = user("other", 4)
    if event == "failover":
        together(store.server, successor.server)
        assert successor("REPLICAOF", "NO", "ONE") == "OK"
    elif event == "reload":
        assert store("DEBUG", "RELOAD") == "OK"
    else:
        if event == "rewrite":
            store("BGREWRITEAOF")
            wait_for(lambda: store.server.info()["aof_rewrite_in_progress"] == store.server.info()["aof_rewrite_scheduled"] == "0")
        restarted(store.server, signal.SIGKILL)
    assert successor.ready().sync() == 0 and successor("KEYS", "keel:*") == []
    assert store.rows["s:1"] == {b"visits": b"2", b"banned": b"1"} and store.rows["s:4"] == user("Di", 4)
    assert store.rows["s:2"] == {b"name": b"Bo"}


@pytest.mark.parametrize("crashes", [False, True])
@pytest.mark.parametrize("result, name", [((), "SQL"), (("FAILED", "timeout"), "keel")])
def test_after_a_commit_only_the_later_fields_remain_changed(store, crashes, result, name):
    store("HSET", "s:1", "name", "keel")
    job = store.start_batch()
    assert store("HINCRBY", "s:1", "visits", 1) == 1
    store.hold(lambda job: job.rows)
    job.finish(*result)
    wait_for(lambda: result or b"name" not in store("GET", MARKER))
    update(store, name="SQL")
    if crashes:
        restarted(store.server, signal.SIGKILL)
    store.release()
    assert store.ready().sync() == 0 and store.rows["s:1"] == user(name, 1)


def test_a_further_write_of_a_changed_field_adds_nothing_to_the_stream(store):
    def growth():
        before = int(store.server.info()["master_repl_offset"])
        store("HINCRBY", "s:1", "visits", 1)
        return int(store.server.info()["master_repl_offset"]) - before
    assert growth() > growth() == len(b"*4\r\n$7\r\nHINCRBY\r\n$3\r\ns:1\r\n$6\r\nvisits\r\n$1\r\n1\r\n")


def test_a_long_marker_grows_in_place(store):
    """Copying it for each further field would take quadratic time. Its spare capacity shows that."""
    fields = [b"%01000d" % i for i in range(150)]
    with store.server.client() as c:
        assert set(c.pipeline([["HSET", "s:1", field, 1] for field in fields])) == {1}
        text, size = c("GET", MARKER), c("MEMORY", "USAGE", MARKER)
        assert text.endswith(b"".join(b"1000:" + field for field in fields)) and size > len(text) * 3 // 2
        assert c.pipeline([["GET", MARKER], ["HDEL", "s:1", "name"], ["GET", MARKER]]) == [text, 1, text + b"-4:name"]
    update(store, banned=1)
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows["s:1"] == {b"visits": b"0", b"banned": b"1"} | dict.fromkeys(fields, b"1")


def test_the_markers_that_an_older_release_leaves_behind_are_not_trusted(store):
    """A server without the store plays that release, which also writes a shorter fence state."""
    assert run(store, "HINCRBY s:1 visits 1", "HINCRBY s:2 visits 1") == [1, 1]
    assert without_the_store(store, "HSET s:1 name written", "EXPIRE s:2 1000") == [0, 1]
    play_older_release(store)
    store.server.restart()
    assert store.ready().sync() == 0 and store.rows["s:1"] == user("written", 1) and store("KEYS", "keel:*") == []


def test_hashes_from_a_time_without_the_store_are_never_saved(store):
    assert store("HSET", "s:3", "name", "pending") == 0
    assert without_the_store(store, "HINCRBY s:1 visits 1", "HSET s:2 name x") == [1, 1]
    for _ in range(2):
        store.server.restart()
        assert store.ready().sync() == 2 and store.failed() == ["s:1", "s:2"]
    assert store("STORE", "RETRY", "s") == 2 and store.sync() == 2 and "no such store" in str(store("STORE", "FAILED", "s"))
    for request in (["HINCRBY", "s:1", "visits", 1], ["HDEL", "s:1", "visits"], ["DEL", "s:3", "s:1"],
                    ["EVAL", "return redis.call('DEL', ARGV[1])", 0, "s:1"]):
        assert store(*request) == "STOREREJECTED", request

    wait_for(lambda: store("EXISTS", MARKER, marker("s:2", "changed")) == 2)
    with store.database.lock:
        store.database.fences["s", b"-"] = store.database.fences["s", b"-"]._replace(token=b"another-1")
    store.server.restart()
    store.wait_info(fence="refused")
    assert store("STORE", "TAKEOVER", "s", "KEEP") == "OK" and store.ready().sync() == 2
    assert run(store, "STORE DISCARD s s:1 s:2", "HGET s:1 name", "KEYS keel:*") == [2, b"Ann", []]
    assert store.sync() == 0 and store.rows == {"s:1": user(), "s:2": user("Bob"), "s:3": user("pending")}


def test_a_pending_field_that_is_lost_without_the_store_is_not_saved_as_null(store):
    assert run(store, "HSET s:1 visits 5", "HSET s:2 visits 5", "HDEL s:2 banned") == [0, 0, 1]
    assert run(store, "HSET s:3 visits 5", "HDEL s:3 visits") == [0, 1]
    assert without_the_store(store, "DEL s:2", "HSET s:2 name x", "HEXPIRE s:1 1000 FIELDS 1 visits") == [1, 1, [1]]
    for _ in range(2):
        store.server.restart()
        assert store.ready().sync() == 2 and store.failed() == ["s:1", "s:2"]
    assert store.rows == {"s:1": user(), "s:2": user("Bob"), "s:3": {b"name": b"Cy", b"banned": b"0"}}


def test_a_store_without_any_write_knows_the_hashes_from_a_time_without_it(store):
    assert without_the_store(store, "HSET s:1 visits 1") == [1]
    store.server.restart()
    assert store.ready().sync() == 1 and "no such store" in str(store("STORE", "FAILED", "s"))
    assert store("HINCRBY", "s:2", "visits", 1) == 1 and store.sync() == 1 and store.rows["s:1"] == user()


def test_a_promoted_replica_knows_the_hashes_from_a_time_without_the_store(start, store):
    successor = start_replica(start, store, BEHIND, HASHES)
    assert store("HSET", "s:3", "name", "x") == 0 and store.sync() == 0
    assert without_the_store(store, "HINCRBY s:1 visits 1") == [1]
    together(store.server, successor.server)
    assert successor("REPLICAOF", "NO", "ONE") == "OK"
    assert successor.ready().sync() == 1 and successor.failed() == ["s:1"] and store.rows["s:1"] == user()


def test_the_queue_of_an_older_release_gets_markers(store):
    assert store("HSET", "s:3", "name", "x") == 0 and store.sync() == 0
    assert without_the_store(store, "HSET s:1 name older") == [1]
    play_older_release(store)
    store.database.is_valid = lambda rows: rows["s:1"] == user()
    store.server.restart()
    assert store.ready().sync() == 1 and store("GET", MARKER).startswith(b"whole ")
    wait_for(lambda: len(store.database.fences["s", b"-"].state.split()) == 8)
    without_the_store(store, "HSET s:2 name x")
    store.database.is_valid = lambda rows: True
    store.server.restart()
    assert store.ready().sync() == 1 and store.rows["s:1"] == {b"name": b"older"} and store.rows["s:2"] == user("Bob")


def test_markers_stay_valid_if_the_database_returns_to_an_older_fence_row(store):
    assert store("HINCRBY", "s:1", "visits", 1) == 1
    with store.database.lock:
        play_older_release(store)
        fence = store.database.fences["s", b"-"]
        store.database.fences["s", b"-"] = fence._replace(token=fence.token.split(b"-")[0] + b"-0")
    wait_for(lambda: len(store.database.fences["s", b"-"].state.split()) > 4)
    update(store, banned=1)
    restarted(store.server, signal.SIGKILL)
    assert store.ready().sync() == 0 and store.rows["s:1"] == user(visits=1, banned=1)


def test_clients_cannot_change_a_marker_and_it_is_not_evicted(store):
    store("HINCRBY", "s:1", "visits", 1)
    run(store, "SET other x", "CONFIG SET maxmemory-policy allkeys-lru")
    before = store("GET", MARKER)
    for request in (["DEL", MARKER], ["APPEND", MARKER, "4:name"], ["HSET", MARKER, "a", 1], ["EXPIRE", MARKER, 1],
                    ["RENAME", "other", MARKER], ["COPY", "other", MARKER, "REPLACE"], ["MOVE", MARKER, 1],
                    ["SET", marker("s:2", "changed"), before], ["EVAL", "return redis.call('DEL', ARGV[1])", 0, MARKER]):
        assert store(*request) == "ERR", request
    store("CONFIG", "SET", "maxmemory", 1)
    wait_for(lambda: store("SET", "other", "x") == "OOM" and store("EXISTS", "other") == 0)
    assert store("GET", MARKER) == before and store.sync() == 0 and store("EXISTS", MARKER) == 0


def test_a_released_connector_gets_whole_rows_and_one_warning(start):
    store = start_users(start, is_released=True)
    for visits in (1, 2):
        assert store("HINCRBY", "s:1", "visits", 1) == visits and store.sync() == 0
    assert store.rows["s:1"] == user(visits=2) and store.server.log().count("saves whole rows") == 1


# ---- The age of the other fields

@both_modes
@pytest.mark.parametrize("is_released", [False, True])
def test_a_save_does_not_renew_a_hash(start, mode, is_released):
    store = start_users(start, mode, is_released=is_released)
    expiry = store("PEXPIRETIME", "s:1")
    ttl = store("PTTL", "s:1")
    wait_for(lambda: store("PTTL", "s:1") < ttl)
    assert store("HINCRBY", "s:1", "visits", 1) == 1 and store.sync() == 0 and store("PEXPIRETIME", "s:1") == expiry


@both_modes
def test_a_key_that_is_written_continuously_is_loaded_again(start, mode):
    store = start_users(start, mode, "fresh 1")
    replies = [store("HINCRBY", "s:1", "visits", 1)]
    update(store, banned=1)
    wait_for(lambda: replies.append(store("HINCRBY", "s:1", "visits", 1)) or store("HGET", "s:1", "banned") == b"1")
    assert replies == list(range(1, len(replies) + 1)) and store.sync() == 0
    assert store.rows["s:1"] == user(visits=len(replies), banned=1)


@pytest.mark.parametrize("keys", [["s:1"], []])
@pytest.mark.parametrize("moment", ["queued", "running", "successor"])
@pytest.mark.parametrize("options", ["", "stale 3600"])
def test_an_invalidation_reaches_a_pending_hash(start, keys, moment, options):
    store = start_users(start, BEHIND, options)
    visits = store("HINCRBY", "s:1", "visits", 1)
    job = None if moment == "queued" else store.start_batch()
    result = job and job.execute()
    if moment == "successor":
        visits = store("HINCRBY", "s:1", "visits", 1)
    update(store, banned=1)
    assert store.invalidate(*keys) == 0
    reader = store.send("HMGET", "s:1", "visits", "banned")
    store.release()
    if job:
        job.finish(*result)
    assert reader.read() == [b"%d" % visits, b"1"]


def test_an_invalidation_reaches_replicas_and_client_side_caches(start, store):
    replica = start_replica(start, store, BEHIND, HASHES)
    store("HINCRBY", "s:1", "visits", 1)
    with store.server.client(resp=3) as c:
        assert c("CLIENT", "TRACKING", "ON") == "OK" and c("HGET", "s:1", "banned") == b"0"
        together(store.server, replica.server)
        store.invalidate("s:1")
        assert c.read() == [b"invalidate", [b"s:1"]]
    wait_for(lambda: replica("HGET", "s:1", "banned") == "STOREMISS")


def test_a_client_side_copy_of_a_pending_hash_ends_with_its_freshness(start):
    store = start_users(start, BEHIND, "fresh 1 stale 3600")
    store("HINCRBY", "s:1", "visits", 1)
    with store.server.client(resp=3) as c:
        assert c("CLIENT", "TRACKING", "ON") == "OK" and c("HGET", "s:1", "banned") == b"0"
        assert c.read() == [b"invalidate", [b"s:1"]]


@both_modes
def test_the_defaults_of_an_inserted_row_arrive(start, mode):
    store = start_users(start, mode)
    store.database.defaults = {b"token": b"t"}
    assert store("HSET", "s:4", "name", "Di") == 1 and store("HINCRBY", "s:4", "visits", 1) == 1 and store.sync() == 0
    assert store("HGET", "s:4", "token") == b"t" and store.rows["s:4"] == {b"name": b"Di", b"visits": b"1", b"token": b"t"}


def test_an_undeclared_key_of_a_script_is_not_served_while_it_is_outdated(store):
    script = "return redis.call('HGET', 's:1', 'banned')"
    assert store("HINCRBY", "s:1", "visits", 1) == 1 and store("EVAL", script, 0) == b"0"
    update(store, banned=1)
    store.invalidate()
    assert store("EVAL", script, 0) == "STOREMISS"
    wait_for(lambda: store("EVAL", script, 0) == b"1")


@pytest.mark.parametrize("fault", ["down", "hung", "rejected"])
def test_an_outdated_hash_stays_usable_while_it_cannot_be_saved(start, fault):
    store = start_users(start, BEHIND, "timeout 500" if fault == "hung" else "")
    wait_for(lambda: store("HINCRBY", "s:1", "visits", 1) == 1)
    store.is_down = fault == "down"
    store.database.is_valid = lambda rows: fault != "rejected"
    store.hold(lambda job: fault == "hung")
    store.invalidate("s:1")
    with store.server.client() as c:
        assert c.pipeline([["HINCRBY", "s:1", "visits", 1]] * 100) == list(range(2, 102))
        queue(c, "HGET s:1 visits")
        assert c("EXEC") == [b"101"]


# ---- Writes that depend on their order

def require_unique_names(store):
    store.database.is_valid = lambda rows: len({row[b"name"] for row in rows.values()}) == len(rows)


def names(store):
    return [row[b"name"].decode() for _, row in sorted(store.rows.items())]


@pytest.mark.parametrize("is_released", [False, True])
def test_a_rejected_key_is_retried_after_other_writes(start, is_released):
    store = start_users(start, is_released=is_released)
    require_unique_names(store)
    run(store, "HINCRBY s:1 visits 1", "HSET s:2 name Robert", "HSET s:1 name Bob")
    assert store.sync() == 0 and names(store) == ["Bob", "Robert", "Cy"]


def test_a_child_row_is_saved_after_its_parent_in_another_store(start):
    children = start_store(start, BEHIND, config={"backing-store": [store_line(name, "delay 0", BEHIND) for name in "st"]})
    parents = ModelConnector(children.server, children.database, "t").ready()
    children.database.is_valid = lambda rows: "s:1" not in rows or "t:1" in rows
    assert children("SET", "s:1", "child") == "OK" and children.sync() == 1
    assert parents("SET", "t:1", "parent") == "OK" and parents.sync() == 0
    assert children.sync() == 0 and children.rows == {"s:1": b"child", "t:1": b"parent"}


@pytest.mark.parametrize("requests, expected", [
    (["HSET s:1 name tmp", "HSET s:2 name Ann", "HSET s:1 name Bob", "HINCRBY s:2 visits 1"], ["Bob", "Ann", "Cy"]),
    (["HSET s:1 name tmp", "HSET s:2 name Ann", "HSET s:3 name Bob", "HSET s:1 name Cy"], ["Cy", "Ann", "Bob"]),
    (["DEL s:1", "HSET s:2 name Ann", "HSET s:1 name Bob"], ["Bob", "Ann", "Cy"]),
    (["HSET s:1 name tmp", "HSET s:3 name Ann", "HSET s:3 name Bob", "HSET s:2 name Ann", "HSET s:1 name Bob"], None)])
def test_unique_values_are_exchanged_through_a_temporary_one(store, requests, expected):
    """In the last case, the write of s:3 is invalid."""
    require_unique_names(store)
    run(store, *requests)
    assert store.sync() == (0 if expected else 1) and names(store) == (expected or ["Bob", "Ann", "Cy"])
    assert store.failed() == ([] if expected else ["s:3"])


def test_an_exchange_is_replayed_after_a_failure_of_one_of_its_keys(store):
    require_unique_names(store)
    store("HSET", "s:1", "name", "tmp")
    job = store.start_batch()
    run(store, "HSET s:2 name Ann", "HSET s:1 name Bob")
    store.release()
    job.finish("FAILED", "connection reset")
    assert store.sync() == 0 and names(store) == ["Bob", "Ann", "Cy"]


def test_an_exchange_is_replayed_although_other_saves_are_always_due(store):
    def expedite_another(job):
        if job.rows:
            key = f"s:9{next(numbers)}"
            loader.serve(writer, ["HSET", key, "name", key], "ABSENT")
            store.invalidate(key)

    numbers = itertools.count()
    loader, writer = PlayedConnector(store.server, "s"), store.send("PING")
    require_unique_names(store)
    run(store, "HSET s:1 name tmp", "HSET s:2 name Ann", "HSET s:1 name Bob")
    assert writer.read() == "PONG"
    store.hold(expedite_another)
    left = store.sync(20000)
    store.release()
    assert left == 0 and [store.rows[key][b"name"] for key in ("s:1", "s:2")] == [b"Bob", b"Ann"]


def test_sync_does_not_wait_for_the_endless_retries_of_a_rejected_key(start):
    """With many such keys, one of them is always being retried."""
    store = start_store(start, BEHIND, "delay 0")
    assert store("SET", "s:1", BAD) == "OK" and store.sync() == 1
    assert store("SET", "s:2", "first retry") == "OK" and store.sync() == 1
    store.hold(lambda job: "s:1" in job.rows)
    assert store("SET", "s:2", "second retry") == "OK"
    job = store.held()
    assert store.sync() == 1
    assert store("SET", "s:1", "a") == "OK"
    waiting = store.send("STORE", "SYNC", "s", 0)
    store.release()
    assert job.finish() == 1 and waiting.read() == 0


def test_strings_are_exchanged_beside_an_invalid_key(start):
    store = start_store(start, BEHIND)
    store.rows.update({"s:1": b"1", "s:2": b"2"})
    store.database.is_valid = lambda rows: len(set(rows.values())) == len(rows)
    run(store, "SET s:1 0", f"SET s:3 {BAD.decode()}", "SET s:2 1", "SET s:1 2")
    assert store.sync() == 1 and store.rows == {"s:1": b"2", "s:2": b"1"}


def test_the_journal_is_bounded(start):
    store = start_store(start, BEHIND)
    before = int(store.server.info()["used_memory"])
    with store.server.client() as c:
        for _ in range(10):
            c.pipeline([["SET", "s:1", "x" * 1000]] * 1000)
    assert int(store.server.info()["used_memory"]) - before < 5_000_000


@both_modes
def test_a_feed_distinguishes_dropped_writes_and_copies_from_deleted_rows(start, mode):
    store = start_store(start, mode, config={"namespace": "rows s: feed changes"})
    store.rows.update({"s:1": b"a", "s:2": b"b"})
    store.database.is_valid = lambda rows: "s:1" in rows
    for request in (["SET", "s:1", BAD], ["DEL", "s:1"]):
        store(*request)
        if mode == BEHIND:
            assert store.sync() == 1
            wait_for(lambda: store("STORE", "DISCARD", "s", "s:1") == 1)
    assert store("GET", "s:2") == b"b" and store.invalidate("s:2") == store("DEL", "s:2") == 1 and store.sync() == 0
    assert [b" ".join(entry[1::2]) for _, entry in store("XRANGE", "changes", "-", "+")] == [
        b"set s:1", b"invalidated s:1", b"del s:1", b"invalidated s:1", b"invalidated s:2", b"del s:2"]


def test_a_field_is_incremented_once_all_connections_load_it(store):
    def report(*columns):
        """The model's connection names its columns from its next job on."""
        store.options = ["CHANGES", "COLUMNS", *columns]
        store("EXISTS", f"s:{next(ids)}")
        store("EXISTS", f"s:{next(ids)}")

    ids = itertools.count(100)
    assert store("EXISTS", "s:1") == 1
    update(store, views=100)
    report("views", "likes")  # as after an upgrade of the connector
    assert store("HINCRBY", "s:1", "views", 1) == 101 and store.sync() == 0
    with store.server.client() as lagging:
        for fields in lagging("STORE", "NEXT", "s", "COLUMNS", "views"):
            Job(store, lagging, fields).finish()
        update(store, likes=5)
        assert store("HINCRBY", "s:1", "likes", 1) == "STOREREJECTED"
    assert wait_for(lambda: (reply := store("HINCRBY", "s:1", "likes", 1)) != "STOREREJECTED" and reply) == 6
    assert store("HINCRBY", "s:1", "other", 1) == "STOREREJECTED"
    ModelConnector(store.server, store.database, is_released=True)
    wait_for(lambda: store("HINCRBY", "s:1", "other", 1) == 1)
