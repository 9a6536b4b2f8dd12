# SPDX-License-Identifier: BSD-3-Clause
"""Backing stores that are added, changed and removed with CONFIG SET."""
import re
import subprocess
import threading

import pytest

import clusters
import metrics_port
import slot_migrations
from group import QUICK, call, linked, primary, replica_of, syncs, together
from keel import config_get, keel_only, plain_only, wait_for
from levels import AOF, code
from model_store import BEHIND, THROUGH, Database, ModelConnector, start_store
from played_connector import NEVER, PlayedConnector, queue, store_line, wait_blocked
from resp import Closed

pytestmark = keel_only
CHANGED = "the settings of the backing store have changed"


def configure(server, value):
    assert call(server, "CONFIG", "SET", "backing-store", value) == "OK"


def refusal(server, value):
    return str(call(server, "CONFIG", "SET", "backing-store", value))


def setting(server):
    with server.client() as c:
        return config_get(c, "backing-store")


def set_when_allowed(server, value):
    wait_for(lambda: refusal(server, value) == "OK", what=value)


# ---- The value

def test_a_prefix_that_is_a_pattern_is_refused(start):
    server = start()
    for value in ("users user:* write-through", "pages page: read-through all * read-through db 1"):
        assert "not a pattern" in refusal(server, value)
    assert setting(server) == ""


def test_a_file_with_a_pattern_as_prefix_loads_with_a_warning(start):
    warning = r"""prefix "user:\*" of backing store 'users' is not a pattern"""
    server = start({"backing-store": "users user:* write-through"})
    server.wait_log(warning)
    checked = subprocess.run([server.binary, server.config_file, "--check-config"], cwd=server.dir,
                             capture_output=True, text=True, timeout=60, check=True)
    assert re.search(warning, checked.stdout)
    configure(server, setting(server))
    configure(server, "users fresh 60")
    configure(server, "users remove")


def test_config_set_changes_only_what_it_names_and_survives_a_rewrite(start):
    server = start(AOF)
    configure(server, 'a "a \\xff" read-through type hash stale 7 fresh b: write-behind db 1')
    configure(server, "c c: write-through")
    configure(server, "a fresh 60")
    configure(server, "fresh b: write-behind delay 5")
    expected = ('a "a \\xff" read-through type hash db 0 fresh 60 stale 7 absent 5 timeout 1000 '
                'fresh "b:" write-behind type string db 1 fresh 300 stale 0 absent 5 timeout 1000 max-pending 100000 delay 5')
    set_when_allowed(server, "c remove")
    assert setting(server) == expected
    configure(server, expected)
    assert set(server.info("stores")) == {"store_a", "store_fresh"}
    assert call(server, "CONFIG", "REWRITE") == "OK"
    assert setting(server.restart()) == expected


def test_a_refused_config_set_changes_nothing(start):
    server = start({"backing-store": "s s: read-through"})
    before = setting(server)
    for value, message in [
            ("", "removes no store"), ("t fresh 5", "no backing store"), ("t remove", "no backing store"),
            ("t t: write-around", "no backing store"), ("s", "expected options"), ("s fresh", "expected options"),
            ("s fresh 0", "fresh must be"), ("s delay 5", "does not apply"), ('t "t: read-through', "quotes"),
            ("s x: read-through", "the prefix of"), ("s s: write-through", "the mode of"), ("s type hash", "the type of"),
            ("s db 1", "the db of"), ("t s:t read-through", "overlaps"), ("t t: write-behind", "appendonly"),
            ("t t: read-through db 16", "db 16"), ("t t: read-through u u: read-through fresh", "expected a name")]:
        assert message in refusal(server, value), value
    with server.client() as c:
        assert c("SET", "t:1", "mine", "EX", NEVER) == "OK"
        for value in ("t t: read-through", "s remove"):
            assert "allow-mismatch" in c("CONFIG", "SET", "backing-store", value, "allow-mismatch", "nothing")
        assert "inside a transaction" in c.pipeline([["MULTI"], ["CONFIG", "SET", "backing-store", "s remove"], ["EXEC"]])[2][0]
        assert c("GET", "t:1") == b"mine"
    assert setting(server) == before and set(server.info("stores")) == {"store_s"}


def test_a_rewrite_keeps_a_store_of_an_included_file_removed(start, tmp_path):
    included = tmp_path / "stores.conf"
    included.write_text("backing-store a a: read-through\nbacking-store b b: read-through\n")
    server = start({"include": included})
    configure(server, "a remove")
    assert call(server, "CONFIG", "REWRITE") == "OK"
    assert set(server.restart().info("stores")) == {"store_b"}


# ---- Adding

def test_the_first_store_applies_to_connected_queued_and_blocked_clients(start):
    server = start(QUICK)
    with server.client() as c, server.client() as queued, server.client() as blocked:
        assert c.pipeline([["SET", "s:1", "copy", "EX", NEVER], ["GET", "s:2"]]) == ["OK", None]
        queue(queued, "SET s:2 x")
        blocked.send("BLMOVE", "list", "s:3", "LEFT", "LEFT", 0)
        wait_blocked(server, 1)
        replies = c.pipeline([["GET", "s:2"], ["CONFIG", "SET", "backing-store", store_line("s")], ["SET", "s:2", "x"]])
        assert replies[:2] == [None, "OK"] and "not allowed" in replies[2]
        assert "not allowed" in queued("EXEC")
        assert c("RPUSH", "list", "x") == 1 and "not allowed" in blocked.read()
        assert PlayedConnector(server, "s").serve(c, ["GET", "s:1"], "VALUE", "row") == b"row"
    metrics_port.enable(server)
    assert metrics_port.scrape(server)['keel_store_loads_total{store="s"}'] == 1


@pytest.mark.parametrize("mode", [BEHIND, THROUGH])
def test_an_added_store_does_not_save_older_keys_over_the_rows(start, mode):
    server = start({**QUICK, **AOF})
    assert call(server, "SET", "s:1", "older") == "OK"
    configure(server, store_line("s", mode=mode))
    store = ModelConnector(server, Database())
    store.rows["s:1"] = b"10"
    store.wait_info(fence="refused", pending=1)
    assert store("INCR", "s:1") == "STOREFENCED" and store("STORE", "TAKEOVER", "s", "DROP") == "OK"
    assert store.ready()("INCR", "s:1") == 11 and store.sync() == 0 and store.rows == {"s:1": b"11"}


@pytest.mark.parametrize("before, after", [(BEHIND, BEHIND), (BEHIND, THROUGH), (THROUGH, BEHIND), (THROUGH, THROUGH)])
def test_a_store_that_is_added_again_does_not_save_keys_from_the_meantime(start, before, after):
    first = start_store(start, before)
    first.rows["s:2"] = b"20"
    assert first("SET", "s:1", "saved") == "OK" and first.sync() == 0
    set_when_allowed(first.server, "s remove")
    assert call(first.server, "INCR", "s:2") == 1
    configure(first.server, store_line("s", mode=after))
    store = ModelConnector(first.server, first.database)
    store.wait_info(fence="refused", pending=1)
    assert store("STORE", "TAKEOVER", "s", "DROP") == "OK"
    assert store.ready()("INCR", "s:2") == 21


@plain_only
def test_a_store_is_added_to_a_running_cluster(start):
    source, target = clusters.cluster(start, 2, config=AOF)
    key, database = "s:" + slot_migrations.TAG, Database()
    database.rows[key] = b"10"
    for node, mismatches in ((source, "1"), (target, "0")):
        configure(node, store_line("s", f"delay {NEVER}", BEHIND))
        wait_for(lambda count=mismatches: all(n.info("settings")["settings_mismatches"] == count for n in (source, target)))
    first, second = (ModelConnector(node, database).ready() for node in (source, target))
    assert first("INCR", key) == 11
    slot_migrations.migrate(source, target)
    assert database.rows[key] == b"11" and second("GET", key) == b"11"


def test_a_replica_that_has_changed_keys_resynchronizes_for_an_added_store(start):
    store = start_store(start, BEHIND, "type hash")
    store.rows["s:1"] = {b"name": b"Ann", b"visits": b"1"}
    assert store("HGET", "s:1", "name") == b"Ann"
    replica = replica_of(start, store.server, {**AOF, "replica-read-only": "no"})
    together(store.server, replica)
    assert call(replica, "DEL", "s:1") == 1 and store("HINCRBY", "s:1", "visits", 1) == 2
    configure(replica, store_line("s", "type hash", BEHIND))
    wait_for(lambda: syncs(store.server)[0] == 2)
    together(store.server, replica)


# ---- Timing

def start_pair_with_a_value(start):
    config = {"backing-store": store_line("s", "stale 3600")}
    server = primary(start, config)
    replica, store = replica_of(start, server, config), PlayedConnector(server, "s")
    with server.client() as c:
        assert store.serve(c, ["GET", "s:1"], "VALUE", "old") == b"old"
    wait_for(lambda: call(replica, "GET", "s:1") == b"old")
    return server, replica, store


def test_a_shorter_fresh_time_applies_to_cached_values(start):
    server, replica, store = start_pair_with_a_value(start)
    configure(replica, "s fresh 1")
    wait_for(lambda: code(call(replica, "GET", "s:1")) == "STOREMISS")
    configure(server, "s fresh 1000")
    with server.client() as c:
        assert store.serve(c, ["GET", "s:1"], "VALUE", "new") == b"new"


def test_a_shorter_stale_time_makes_no_stale_value_fresh(start):
    server, replica, store = start_pair_with_a_value(start)
    store.invalidate()
    wait_for(lambda: code(call(replica, "GET", "s:1")) == "STOREMISS")
    configure(replica, "s stale 0")
    assert code(call(replica, "GET", "s:1")) == "STOREMISS"
    configure(server, "s stale 0")
    with server.client() as c:
        assert store.serve(c, ["GET", "s:1"], "VALUE", "new") == b"new"
    wait_for(lambda: call(replica, "GET", "s:1") == b"new")
    assert server.info("settings")["settings_mismatches"] == "0"


def test_a_replica_judges_freshness_by_the_stale_time_of_its_primary(start):
    server = primary(start, {"backing-store": store_line("s", "stale 3600")})
    replica, store = replica_of(start, server, {"backing-store": store_line("s")}), PlayedConnector(server, "s")
    with server.client() as c:
        assert store.serve(c, ["GET", "s:1"], "VALUE", "old") == b"old"
        wait_for(lambda: call(replica, "GET", "s:1") == b"old")
        store.invalidate()
        wait_for(lambda: code(call(replica, "GET", "s:1")) == "STOREMISS")


def test_longer_lifetimes_keep_the_cache_and_a_shorter_absent_time_applies_at_once(start):
    server = start({"backing-store": store_line("s")})
    store = PlayedConnector(server, "s")
    with server.client() as c:
        assert store.serve(c, ["GET", "s:1"], "VALUE", "a") == b"a" and store.serve(c, ["GET", "s:2"], "ABSENT") is None
        configure(server, f"s fresh {2 * NEVER} stale 60 absent 100")
        assert store.serve(c, ["MGET", "s:1", "s:2"], "VALUE", "b") == [b"a", b"b"]
        assert c("TTL", "s:2") > NEVER + 60


def test_a_new_timeout_applies_to_waiting_clients_and_reconnects_the_connectors(start):
    server = start({"backing-store": store_line("s")})
    busy, idle = PlayedConnector(server, "s"), PlayedConnector(server, "s")
    with server.client() as c:
        c.send("GET", "s:1")
        job = busy.take()
        idle.client.send("STORE", "NEXT", "s", "BLOCK", 0)
        wait_for(lambda: busy.info()["connectors"] == 2)
        configure(server, f"s timeout {NEVER + 1}")
        assert CHANGED in idle.client.read()
        assert busy.done(job, "VALUE", "a") == 1 and c.read() == b"a" and CHANGED in busy.jobs()
        for connector in (busy, idle):
            with pytest.raises(Closed):
                connector.client.read()
        c.send("GET", "s:2")
        PlayedConnector(server, "s").take()
        configure(server, "s timeout 1")
        assert code(c.read()) == "STOREDOWN"


def test_max_pending_and_delay_apply_to_the_queue(start):
    store = start_store(start, BEHIND)
    store.hold()
    assert store("SET", "s:1", "a") == "OK"
    configure(store.server, "s max-pending 1")
    assert store("SET", "s:2", "b") == "STOREFULL"
    configure(store.server, "s max-pending 100")
    store.release()
    assert store("SET", "s:2", "b") == "OK"
    configure(store.server, "s delay 1")
    wait_for(lambda: store.rows == {"s:1": b"a", "s:2": b"b"})


def test_no_write_is_lost_while_the_stores_change(start):
    store = start_store(start, BEHIND, "delay 1")
    replies, stop = [], threading.Event()

    def write():
        with store.server.client() as c:
            while not stop.is_set():
                replies.extend(c.pipeline(["INCR", f"s:{i}"] for i in range(5)))
    writer = threading.Thread(target=write)
    writer.start()
    try:
        for turn in range(20):
            count = len(replies)
            configure(store.server, f"s fresh {NEVER - turn} stale {turn % 3} timeout {NEVER + turn // 5} delay {turn % 4}")
            set_when_allowed(store.server, "t remove" if turn % 2 else store_line("t", mode=THROUGH))
            wait_for(lambda count=count: len(replies) > count)
    finally:
        stop.set()
        writer.join()
    rounds = len(replies) // 5
    assert replies == [n + 1 for n in range(rounds) for _ in range(5)]
    assert store.sync() == 0 and store.rows == {f"s:{i}": b"%d" % rounds for i in range(5)}


# ---- Removing

def test_a_store_is_removed_only_without_pending_keys_and_waiting_requests(start):
    store = start_store(start, BEHIND)
    assert store("SET", "s:1", "a") == "OK"
    assert "unsaved writes" in refusal(store.server, "s remove")
    assert "unsaved writes" in call(store.server, "CONFIG", "SET", "appendonly", "no", "backing-store", "s remove")
    assert store.sync() == 0 and store.server.info("persistence")["aof_enabled"] == "1"
    store.hold(lambda job: job.kind == b"load")
    reader = store.send("GET", "s:2")
    job = store.held()
    assert "requests are waiting" in refusal(store.server, "s remove")
    assert job.finish() == 1 and reader.read() is None
    configure(store.server, "s remove")
    with pytest.raises(Closed):
        while CHANGED in job.client.read():
            pass
    assert store.server.info("stores") == {} and store("RPUSH", "s:2", "x") == 1
    assert store("CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "maxmemory", 1) == "OK"
    wait_for(lambda: store("DBSIZE") == 0)


def test_a_replica_keeps_a_store_until_its_primary_has_removed_it(start):
    config = {"backing-store": store_line("s")}
    server = primary(start, config)
    replica = replica_of(start, server, config)
    linked(replica)
    assert "primary still has" in refusal(replica, "s remove")
    configure(server, "s remove")
    set_when_allowed(replica, "s remove")
    assert call(replica, "REPLICAOF", "NO", "ONE") == "OK"
