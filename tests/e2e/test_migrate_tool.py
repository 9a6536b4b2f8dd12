# SPDX-License-Identifier: BSD-3-Clause
"""keel-migrate: its refusals, check and verify, changes without notifications, and each kind of deployment."""

import contextlib
import os
import pathlib
import re
import signal
import stat
import subprocess
import time

import pytest

import certificates
import clusters
import data
import keel
import peer_groups
import sentinels
import value_types
from keel import Error, keel_only, wait_for
from migrate_tool import (CLAIM, DURABLE, FAR_FUTURE_MS, NO_PSYNC, PAUSE, RAISE, Running, Tripwire, Writer, accepts_writes, call,
                          contents, crash_and_restart, fill_all_types, run, start_server)
from proxy import Proxy

pytestmark = keel_only
both_methods = pytest.mark.parametrize("method", ["replication", "scan"])
RAISED = [RAISE, b"\r\nINFO\r\n"]
MANAGED = {"rename-command": ['PSYNC ""', 'SYNC ""', 'CONFIG ""', 'REPLICAOF ""']}
VOLATILE = {"appendonly": "no", "save": '""'}


@pytest.fixture
def old(start):
    server = start_server(start, "redis-7.0")
    with server.client() as client:
        fill_all_types(client, ["redis-7.0"])
    return server


@pytest.fixture
def new(start):
    return start_server(start, "keel")


@pytest.fixture
def tripwire():
    with Tripwire() as proxies:
        yield proxies


def setting(server, name):
    with server.client() as client:
        return keel.config_get(client, name)


def wait_until_equal(sources, target):
    def are_equal():
        with contextlib.suppress(KeyError):  # a key was deleted while it was read
            return contents(*sources) == contents(target)

    wait_for(are_equal, 30, 0.2, "equal data")


def switch_under_writes(sources, targets, *arguments):
    with Writer(sources, keel.SEED) as writer:
        writer.wait_for_writes()
        output = run("switch", *arguments)
    found = contents(*targets)
    assert writer.lost_in(found) == [] and found == contents(*sources)
    return output


# ---- Arguments and refusals


@pytest.mark.parametrize("arguments", [
    "", "sync redis://:secret@127.0.0.1", "redis://:secret@127.0.0.1 a b", "sync redis://:secret@127.0.0.1/3 127.0.0.1",
    "sync redis+sentinel://:secret@127.0.0.1 127.0.0.1", "sync --pass=secret a b", "sync -asecret a b",
    "verify --replace 127.0.0.1 127.0.0.1", "sync --method fast a b", "sync --source-insecure 127.0.0.1 127.0.0.1",
    "sync redis://ann:@127.0.0.1 127.0.0.1", "switch --max-pause 0 a b",
])
def test_invalid_arguments_are_refused_without_their_password(arguments):
    assert "secret" not in run(*arguments.split(), status=2)


def test_the_manual_page_and_the_completions_have_all_options():
    def options(text):
        return set(re.findall(r"--[a-z][a-z-]+", text.replace("Fl Fl ", "--")))

    for name in "man/keel-migrate.1", "completion/keel-migrate.bash", "completion/keel-migrate.zsh":
        assert options(pathlib.Path(keel.ROOT, "packaging", name).read_text()) == options(run("--help")), name


@both_methods
@pytest.mark.parametrize("other", [("SET", "other", 1), ("FUNCTION", "LOAD", data.LIBRARY.replace("mylib", "other")),
                                   ("FT.CREATE", "other", "SCHEMA", "t", "TEXT")], ids=lambda command: command[0])
def test_a_target_with_other_data_needs_replace(old, new, method, other):
    call(new, *other)
    before = contents(new)
    for command in "sync", "switch":
        assert "--replace" in run(command, old, new, "--method", method, status=1)
    assert contents(new) == before and accepts_writes(old)
    run("sync", old, new, "--method", method, "--replace", "--once")
    assert contents(new) == contents(old) and call(new, "FT._LIST") == []


@pytest.mark.parametrize("options", [[], ["--replace"]])
def test_exchanged_addresses_do_not_empty_the_source(old, new, options):
    before = contents(old)
    assert "Check the order" in run("sync", new, old, "--once", *options, status=1)
    assert contents(old) == before


def test_an_active_active_site_is_refused(start, old):
    site = start({**DURABLE, "site-name": "eu", "site-peer": f"us 127.0.0.1:{keel.free_port()}"})
    for sides in (old, site), (site, old):
        assert "active-active site" in run("switch", *sides, "--replace", status=1)


def test_a_server_is_not_its_own_target(old):
    before = contents(old)
    with Tripwire() as tripwire:
        assert "same primary" in run("sync", old, tripwire.proxy(old), "--replace", status=1)
    assert contents(old) == before


def test_a_target_is_not_shared_by_two_sources(start, old, new):
    run("sync", old, new, "--method", "scan", "--once")
    assert "unfinished migration" in run("sync", start_server(start, "redis-7.0"), new, status=1)
    assert contents(new) == contents(old)


def test_a_missing_database_is_named(start, old):
    assert "database 5" in run("sync", old, start_server(start, "keel", {"databases": 2}), status=1)


def test_a_target_with_a_backing_store_is_refused(start, old):
    target = start({"backing-store": "users user: read-through"})
    assert "has a backing store" in run("sync", old, target, "--replace", status=1)


def test_an_unfinished_copy_is_no_source(old, new):
    run("sync", old, new, "--method", "scan", "--once")
    assert "unfinished copy" in run("sync", new, old, "--replace", status=1)


def test_a_value_that_is_too_large_for_the_target_is_named(start, old):
    call(old, "SET", "huge", os.urandom(3 * 2**20))
    target = start_server(start, "keel", {"proto-max-bulk-len": "1mb"})
    assert re.search('"huge".*proto-max-bulk-len', run("sync", old, target, "--method", "scan", "--once", status=3))


@pytest.mark.parametrize("method, policy", [("scan", "noeviction"), ("scan", "allkeys-lru"), ("replication", "allkeys-lru")])
def test_a_target_without_enough_memory_is_not_switched_to(start, old, method, policy):
    call(old, "DEBUG", "POPULATE", 4000, "filler", 4000)
    small = start_server(start, "keel", {"maxmemory": "8mb", "maxmemory-policy": policy})
    assert re.search("keel-migrate: .*maxmemory", run("switch", old, small, "--method", method, status=1))
    assert accepts_writes(old)


@keel.needs_redis_7_0
def test_what_the_target_cannot_hold_is_named_and_prevents_the_switch(start, new):
    older = start_server(start, "redis-7.0")
    with new.client() as client:
        fill_all_types(client, ["keel"])
        client("FT.CREATE", "names", "PREFIX", 1, "none:", "SCHEMA", "name", "TEXT")
    output = run("sync", new, older, "--method", "scan", "--once", status=3)
    assert set(re.findall(r'cannot copy [a-z ]+"(.*?)"', output)) == {"array", "vectors", "hash:small", "hash:big", "names"}
    assert "cannot be copied" in run("switch", new, older, status=1)
    assert accepts_writes(new)


# ---- sync


@pytest.mark.parametrize("change", [
    "SET new 1;DEL int;RENAME raw moved;PERSIST timed;MOVE empty 5", "FLUSHALL;SET after 1", "SELECT 5;FLUSHDB",
    "SWAPDB 0 5", "XREADGROUP GROUP readers bob STREAMS stream >", "XACK stream readers 1002-0", "FUNCTION DELETE mylib",
    "CONFIG SET notify-keyspace-events Ex;SET unseen 1", "MULTI;CLIENT KILL TYPE pubsub;DEL int;EXEC",
])
def test_sync_follows_changes_with_and_without_notifications(old, new, change):
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        before = contents(old)
        with old.client() as client:
            value_types.execute(client, change)
        assert contents(old) != before
        wait_until_equal([old], new)


def test_notified_changes_need_no_further_pass(old, new):
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        scans = old.info("commandstats")["cmdstat_scan"]
        call(old, "EVAL", "for i = 1, 30000 do redis.call('SET', 'burst:' .. i, i) end", 0)
        wait_for(lambda: call(new, "DBSIZE") == call(old, "DBSIZE") + 1, 30)
        assert old.info("commandstats")["cmdstat_scan"] == scans
        assert tool.wait(signal.SIGINT) == 130
    assert setting(old, "notify-keyspace-events") == ""


def test_the_notifications_of_an_application_stay_as_they_are(old, new):
    call(old, "CONFIG", "SET", "notify-keyspace-events", "Kx")
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        call(old, "SET", "unseen", 1)
        wait_until_equal([old], new)
        assert "repeated passes" in tool.output() and setting(old, "notify-keyspace-events") == "xK"


@pytest.mark.parametrize("when", ["stopped", "restarted", "following", "paused"])
def test_writes_of_clients_to_the_target_are_not_undone(old, new, tripwire, when):
    def write():
        assert call(new, "HMSET", "order", "state", "paid") == "OK"  # the tool sends this command too

    source = tripwire.proxy(old)
    run("sync", source, new, "--method", "scan", "--once")
    if when == "following":
        with Running("sync", source, new) as tool:
            tool.wait_output("has caught up")
            write()
            assert tool.wait() == 1 and "clients have written" in tool.output()
    elif when == "paused":
        with tripwire.holding(RAISED, "switch", source, new) as tool:
            write()
        assert tool.wait() == 1 and "clients have written" in tool.output()
    else:
        if when == "restarted":
            crash_and_restart(new)
        write()
    for command in ["sync", "--once"], ["switch"]:
        assert "clients have written" in run(*command, source, new, status=1)
    assert call(new, "EXISTS", "order") and accepts_writes(old)
    run("switch", source, new, "--replace")
    assert contents(new) == contents(old)


def test_a_source_that_restarts_empty_does_not_empty_a_copy_by_scan(start, new):
    volatile = start_server(start, "redis-7.0", {**NO_PSYNC, "appendonly": "no", "save": '""'})
    call(volatile, "DEBUG", "POPULATE", 100)
    with Running("sync", volatile, new) as tool:
        tool.wait_output("has caught up")
        crash_and_restart(volatile)
        call(volatile, "SET", "key:1", "after the restart")
        assert tool.wait() == 1 and re.search("lacks (99|100) of the 100 keys", tool.output())
    assert "lacks 99 of" in run("switch", volatile, new, status=1)
    assert call(new, "DBSIZE") == 101
    run("switch", volatile, new, "--replace")
    assert contents(new) == contents(volatile)


def restart_empty(source, target):
    """Returns once the target, which must be keel, has refused to resynchronize."""
    crash_and_restart(source)
    call(source, "SET", "key:1", "after the restart")
    wait_for(lambda: "restarted without data" in target.info("replication").get("master_link_error", ""), 30)


@pytest.mark.parametrize("kind", ["redis-7.0", "redis-8.8", "valkey-9.1", "keel"])
def test_a_source_that_restarts_empty_does_not_empty_a_copy_by_replication(start, kind):
    source = start_server(start, kind, VOLATILE)
    target = start_server(start, "keel", {"replica-keep-data-time": 0})
    call(source, "DEBUG", "POPULATE", 100)
    with Running("sync", source, target) as tool:
        tool.wait_output("has caught up")
        assert "by replication" in tool.output()
        restart_empty(source, target)
        assert tool.wait() == 1 and "restarted without its data, and the target has 100 keys" in tool.output()
    assert "the target has 100 keys" in run("switch", source, target, status=1)
    run("sync", source, target, "--once", "--replace")
    run("switch", source, target)
    assert call(target, "KEYS", "*") == [b"key:1"]
    crash_and_restart(target)
    assert setting(target, "replica-keep-data-time") == "0"


def test_the_target_keeps_its_copy_without_the_tool_and_across_its_own_restart(start, new):
    source = start_server(start, "redis-7.0", VOLATILE)
    call(source, "DEBUG", "POPULATE", 100)
    run("sync", source, new, "--once")
    restart_empty(source, new)
    new.restart()
    wait_for(lambda: "restarted without data" in new.info("replication").get("master_link_error", ""), 30)
    assert "the target has 100 keys" in run("sync", source, new, status=1)
    assert call(new, "REPLICAOF", "NO", "ONE") == "OK" and call(new, "GET", "key:1") == b"value:1"


def test_a_target_that_could_not_keep_its_copy_is_no_replica_of_a_source_without_persistence(start):
    source, target = start_server(start, "keel", VOLATILE), start_server(start, "redis-7.0")
    call(source, "SET", "k", 1)
    assert ", by scan." in run("sync", source, target, "--once")
    assert "would also empty the target" in run("sync", source, start_server(start, "redis-7.0"), "--once", "--method", "replication")


def test_a_full_resynchronization_that_keeps_failing_ends_the_sync(start, old):
    target = start_server(start, "redis-7.0")  # keel would wait longer before each attempt
    call(old, "CONFIG", "SET", "rdb-key-save-delay", 1_000_000)
    with Running("sync", old, target, "--timeout", 3600) as tool:
        def has_given_up():
            if "wait_bgsave" in old.info("replication").get("slave0", ""):
                call(old, "CLIENT", "KILL", "TYPE", "replica")
            return tool.process.poll() is not None

        wait_for(has_given_up, 90, 0.1)
        assert tool.wait() == 1 and "keeps failing" in tool.output()


def test_a_large_key_that_keeps_changing_leaves_the_source_time_to_rest(old, new):
    copy_s, restores = 0.05, []

    def delay_restore(chunk):
        if b"RESTORE\r\n$5\r\nlarge" in chunk:
            restores.append(time.monotonic())
            call(old, "APPEND", "large", "x")
            time.sleep(copy_s)
        return chunk

    with contextlib.closing(Proxy(new.port)) as link, Running("sync", old, link, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        link.rewrite = delay_restore
        call(old, "SET", "large", os.urandom(300_000))
        wait_for(lambda: len(restores) >= 4, 60)
    assert min(later - earlier for earlier, later in zip(restores, restores[1:4])) > 4.5 * copy_s


@pytest.mark.newest_peers
def test_a_pass_keeps_the_access_times_of_the_source(start, new):
    source = start_server(start, "redis-8.8")
    call(source, "SET", "template", "v")
    assert call(source, "RESTORE", "cold", 0, call(source, "DUMP", "template"), "IDLETIME", 10_000) == "OK"
    run("sync", source, new, "--method", "scan", "--once")
    assert call(source, "OBJECT", "IDLETIME", "cold") >= 9_990


def test_cancel_disables_the_notifications_of_a_killed_sync(old, new):
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        run("cancel", old, new)
        assert setting(old, "notify-keyspace-events") == "AE"
    with new.client() as client:
        wait_for(lambda: b"keel-migrate-" not in client("CLIENT", "LIST"))
    run("cancel", old, new)
    assert setting(old, "notify-keyspace-events") == ""


def test_a_second_sync_takes_over(old, new):
    with Running("sync", old, new, "--method", "scan") as first:
        first.wait_output("has caught up")
        run("sync", old, new, "--once")
        assert first.wait() == 0 and "taken over" in first.output()
    assert setting(old, "notify-keyspace-events") == ""


def test_memory_does_not_grow_with_the_data(start):
    def peak_kilobytes(keys):
        source, target = start({"save": '""'}), start()
        call(source, "DEBUG", "POPULATE", keys, "k" * 100, 100)
        with Running("sync", source, target, "--method", "scan") as tool:
            tool.wait_output("has caught up")
            assert call(target, "DBSIZE") == keys + 1
            return int(re.search(r"VmHWM:\s+(\d+)", pathlib.Path(f"/proc/{tool.process.pid}/status").read_text())[1])

    if keel.SANITIZED:
        pytest.skip("a sanitizer keeps freed memory")
    assert peak_kilobytes(200_000) < peak_kilobytes(20_000) + 5000  # the further names alone have 18,000 kB


def test_all_types_of_keel_are_copied(start, new):
    source = start()
    with source.client() as client:
        value_types.create_all(client)
    run("switch", source, new, "--method", "scan")
    assert value_types.read_all(new.client()) == value_types.read_all(source.client())
    assert call(source, "CONFIG", "SET", "min-replicas-to-write", 0) == "OK"
    for server in source, new:
        value_types.write_all(server.client())
    assert value_types.read_all(new.client()) == value_types.read_all(source.client())


INDEX = ("ON HASH PREFIX 2 a: b: FILTER @n>1 LANGUAGE german SCORE 0.5 NOFREQS STOPWORDS 1 foo SCHEMA t AS text TEXT "
         "WEIGHT 2 NOSTEM SORTABLE UNF g TAG SEPARATOR | CASESENSITIVE INDEXMISSING n NUMERIC SORTABLE l GEO "
         "s GEOSHAPE FLAT v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 9")


def test_search_indexes_are_created_and_an_equivalent_one_is_kept(start, new):
    source = start()
    assert call(source, "FT.CREATE", "i", *INDEX.split()) == "OK"
    value_types.execute(source.client(), "FT.SYNUPDATE i g car auto;HSET a:1 t auto n 2;"
                                         "FT.CREATE j ON JSON SCHEMA $.a AS a TAG")
    assert "omits aliases" in run("sync", source, new, "--method", "scan", "--once")
    assert call(new, "FT.ALIASADD", "alias", "i") == "OK"
    run("switch", source, new)
    for name in "ij":
        assert call(new, "FT.INFO", name)[:8] == call(source, "FT.INFO", name)[:8]
    assert call(new, "FT.SEARCH", "alias", "car", "NOCONTENT") == [1, b"a:1"]


# ---- verify

DIFFERENCES = {
    "int": "INCR @", "raw": "DEL @", "surplus": "SET @ 1", "timed": "PERSIST @", "embstr": "DEL @;RPUSH @ a",
    "list:long": "LMOVE @ @ LEFT RIGHT", "set:big": "SREM @ member:1;SADD @ other", "hash:long": "HSET @ f w",
    "zset:big": "ZINCRBY @ 0.0000001 member:3", "stream": "XCLAIM @ readers bob 0 1002-0",
    "hash:big": f"HPEXPIREAT @ {FAR_FUTURE_MS} FIELDS 1 field:9",
}


def test_verify_ignores_encodings_and_finds_each_difference(start, old):
    small = {name: 0 for name in ("hash-max-listpack-entries", "zset-max-listpack-entries", "set-max-intset-entries")}
    new = start_server(start, "keel", {**small, "rdbcompression": "no", "list-max-listpack-size": 3})
    with new.client() as client:
        fill_all_types(client, ["redis-7.0"])
        client("PEXPIREAT", "timed", call(old, "PEXPIRETIME", "timed"))
        assert "found 0 differences" in run("verify", old, new)
        for key, commands in DIFFERENCES.items():
            value_types.execute(client, commands, key)
        client("FUNCTION", "FLUSH")
    output = run("verify", old, new, status=3)
    assert f"found {len(DIFFERENCES) + 1} differences" in output
    named = set(re.findall(r'Different: [a-z ]+"(.*?)"', output))
    assert len(named) == 10 and named <= {*DIFFERENCES, "mylib"}


@both_methods
def test_verify_reports_no_write_that_is_on_its_way(old, new, method):
    with Writer([old], keel.SEED), Running("sync", old, new, "--method", method) as tool:
        tool.wait_output("has caught up")
        assert "found 0 differences" in run("verify", old, new)


# ---- switch


def test_a_replica_that_differs_is_not_promoted(old, new):
    run("sync", old, new, "--once")
    value_types.execute(new.client(), "CONFIG SET replica-read-only no;SET int 0")
    assert 'key "int"' in run("switch", old, new, status=1)
    assert accepts_writes(old) and new.info("replication")["role"] == "slave"


@both_methods
def test_a_finished_switch_is_final(old, new, method):
    call(old, "CONFIG", "SET", "min-replicas-to-write", 3, "min-replicas-max-lag", 0)
    run("switch", old, new, "--method", method)
    call(new, "SET", "int", "newer")
    crash_and_restart(old)
    assert not accepts_writes(old)
    assert "already been switched" in run("switch", old, new, "--replace")
    assert "has been switched" in run("sync", old, new, "--replace", status=1)
    assert "To move back" in run("cancel", old, new, status=1)
    assert call(new, "GET", "int") == b"newer" and not accepts_writes(old) and not call(new, "EXISTS", CLAIM)


@both_methods
@pytest.mark.parametrize("cause", ["signal", "lifted fence"])
def test_a_disturbed_switch_resumes_the_source(old, new, method, cause):
    with Tripwire() as tripwire:
        with tripwire.holding(RAISED, "switch", tripwire.proxy(old), tripwire.proxy(new), "--method", method) as tool:
            assert not accepts_writes(old)
            if cause == "signal":
                tool.process.send_signal(signal.SIGINT)
            else:
                call(old, "CONFIG", "SET", "min-replicas-to-write", 0)
        assert tool.wait() == (130 if cause == "signal" else 1), tool.output()
    assert accepts_writes(old) and setting(old, "min-replicas-to-write") == "0"
    assert call(new, "EXISTS", CLAIM) or not accepts_writes(new)


def test_a_switch_gives_up_after_max_pause(old, new):
    call(old, "DEBUG", "POPULATE", 20000)
    call(old, "CONFIG", "SET", "notify-keyspace-events", "Ex")  # so that the pause has a whole pass
    assert "Raise --max-pause" in run("switch", old, new, "--method", "scan", "--max-pause", 0.001, status=1)
    assert accepts_writes(old)


def test_the_final_pass_copies_what_was_written_after_the_first(old, new):
    with Tripwire() as tripwire:
        with tripwire.holding([PAUSE], "switch", tripwire.proxy(old), new, "--method", "scan") as tool:
            value_types.execute(old.client(), "DEL int;SET late 1;XCLAIM stream readers alice 0 1002-0;SWAPDB 5 6")
        assert tool.wait() == 0, tool.output()
    assert contents(new) == contents(old) and data.details(new.client())[0] == data.details(old.client())[0]


@pytest.mark.parametrize("change, obstacle", [
    ("DEL int;SET late 1;RENAME raw moved;MOVE empty 7;PERSIST timed;LPOP list:long", None),
    ("XACK stream readers 1002-0;XREADGROUP GROUP readers bob STREAMS stream >", None),
    ("SWAPDB 0 5", "SWAPDB"),
    ("BITFIELD raw OVERFLOW FAIL INCRBY u2 80000 7", "BITFIELD"),
    ("CONFIG SET notify-keyspace-events x;INCR int;CONFIG SET notify-keyspace-events AE", "CONFIG|SET"),
    ("SWAPDB 0 5;CONFIG RESETSTAT", "have been reset"),
    ("CLIENT KILL TYPE pubsub;INCR int", "have been lost"),
])
def test_the_pause_by_scan_compares_only_changed_keys_unless_a_change_can_be_hidden(old, new, change, obstacle):
    call(old, "DEBUG", "POPULATE", 1000)
    with Tripwire() as tripwire:
        with tripwire.holding([PAUSE], "switch", tripwire.proxy(old), new, "--method", "scan") as tool:
            value_types.execute(old.client(), change)
        assert tool.wait() == 0, tool.output()
        output = tool.output()
    assert contents(new) == contents(old)
    compared = int(re.search(r"With writes stopped, compared (\d+)", output)[1])
    assert (compared > 1000 and obstacle in output) if obstacle else compared < 20
    assert setting(old, "notify-keyspace-events") == "" and 'events "AE"' not in old.config_text()


def test_a_key_that_the_target_loses_before_the_pause_is_copied_again(old, new):
    with Tripwire() as tripwire:
        with tripwire.holding([PAUSE], "switch", tripwire.proxy(old), new, "--method", "scan") as tool:
            assert call(new, "UNLINK", "int") == 1
        assert tool.wait() == 0 and "numbers of keys differ" in tool.output()
    assert contents(new) == contents(old)


def test_a_key_that_is_rejected_shortly_before_the_pause_prevents_the_switch(start, old):
    target = start_server(start, "keel", {"proto-max-bulk-len": "1mb"})
    with Tripwire() as tripwire:
        last_steps = [b"\r\nRESTORE\r\n", b"\r\npersistence\r\n"]
        with tripwire.holding(last_steps, "switch", old, tripwire.proxy(target), "--method", "scan") as tool:
            call(old, "SET", "int", os.urandom(2 * 2**20))
        assert tool.wait() == 1 and 'cannot copy key "int"' in tool.output()
    assert accepts_writes(old) and setting(old, "notify-keyspace-events") == ""


def test_an_abandoned_replication_does_not_return_at_a_restart(old, new):
    run("sync", old, new, "--once")
    assert call(new, "REPLICAOF", "NO", "ONE") == "OK"
    run("switch", old, new, "--method", "scan", "--replace")
    call(new, "SET", "int", "newer")
    crash_and_restart(new)
    assert new.info("replication")["role"] == "master" and call(new, "GET", "int") == b"newer"


def test_a_target_that_would_refuse_writes_is_not_promoted(start, old):
    target = start_server(start, "keel", {"min-replicas-to-write": 2})
    assert "too few replicas" in run("switch", old, target, status=1)
    assert accepts_writes(old)


def test_a_target_has_a_snapshot_before_the_source_follows_it(start, new):
    target = start_server(start, "redis-7.0", {"appendonly": "no", "save": "3600 1", "repl-diskless-load": "swapdb"})
    call(new, "SET", "k", "v")
    assert "now a replica" in run("switch", new, target)
    crash_and_restart(target)
    assert call(target, "GET", "k") == b"v"


def test_subscribers_of_the_source_are_disconnected(old, new):
    with old.client() as subscriber:
        subscriber("SUBSCRIBE", "news")
        run("switch", old, new, "--method", "scan")
        assert call(old, "PUBSUB", "NUMSUB", "news")[1] == 0


@both_methods
def test_writes_wait_during_the_pause_and_none_is_lost_if_it_ends_early(old, new, method):
    with Tripwire() as tripwire, old.client() as client:
        with tripwire.holding([RAISE], "switch", tripwire.proxy(old), new, "--method", method) as tool:
            client.send("SET", "int", "after the pause")
            wait_for(lambda: old.info("clients")["blocked_clients"] == "1")
            call(old, "CLIENT", "UNPAUSE")
            assert client.read() == "OK"
        assert tool.wait() == 0, tool.output()
    assert call(new, "GET", "int") == b"after the pause"


def test_a_replica_that_lags_is_not_promoted(old, new):
    with contextlib.closing(Proxy(old.port)) as link, Tripwire() as tripwire:
        run("sync", link, new, "--once")
        pause = [b"PAUSE\r\n$3\r\n500\r\n"]
        with tripwire.holding(pause, "switch", tripwire.proxy(old), new, "--max-pause", 0.5) as tool:
            link.flowing.clear()
            assert call(old, "SET", "late", 1) == "OK"
        assert tool.wait() == 1 and "Raise --max-pause" in tool.output()
        link.flowing.set()
        assert accepts_writes(old) and not accepts_writes(new)


def test_the_way_back_by_replication_needs_no_full_resynchronization(old, new):
    run("sync", old, new, "--once")
    for source, target in (old, new), (new, old):
        # A PING that the source sends just as the target is promoted causes a full resync, as after REPLICAOF NO ONE.
        offset = source.info("replication")["master_repl_offset"]
        assert call(source, "CONFIG", "SET", "repl-ping-replica-period", 1) == "OK"
        wait_for(lambda: source.info("replication")["master_repl_offset"] != offset, what="the PING that is due")
        assert call(source, "CONFIG", "SET", "repl-ping-replica-period", 3600) == "OK"
        assert "now a replica" in run("switch", source, target)
        wait_for(lambda: source.info("replication")["master_link_status"] == "up")
    assert [server.info("stats")["sync_full"] for server in (old, new)] == ["1", "0"]
    assert accepts_writes(old) and not accepts_writes(new)


def test_a_target_without_persistence_cannot_empty_the_source(start, old):
    volatile = start()
    assert "keeps its data" in run("switch", old, volatile)
    assert old.info("replication")["role"] == "master" and not accepts_writes(old)


def test_a_source_that_cannot_be_paused(start, new):
    managed = start_server(start, "redis-7.0", MANAGED)
    data.fill(managed.client())
    with Running("sync", managed, new) as follower:
        follower.wait_output("has caught up")
        assert "--writers-stopped" in run("switch", managed, new, status=1)
        call(managed, "SET", "still followed", 1)
        wait_until_equal([managed], new)
        with Tripwire() as tripwire:
            with tripwire.holding([b"\r\nDUMP\r\n"], "switch", managed, tripwire.proxy(new), "--writers-stopped") as tool:
                call(managed, "SET", "forgotten client", 1)
            assert tool.wait() == 1 and "still write" in tool.output()
        assert "Shut it down" in run("switch", managed, new, "--writers-stopped")
        assert follower.wait() == 0
    assert contents(new) == contents(managed)


def test_a_key_that_expires_is_not_taken_for_a_write(start, new):
    managed = start_server(start, "redis-7.0", {**MANAGED, "save": '""'})
    call(managed, "SET", "session", 1, "PX", 3_600_000)
    with Tripwire() as tripwire:
        final_pass = [b"\r\nRESTORE\r\n", b"\r\npersistence\r\n", b"\r\nDUMP\r\n"]
        with tripwire.holding(final_pass, "switch", managed, tripwire.proxy(new), "--writers-stopped") as tool:
            # As if the target's clock were ahead. The tool does not count RESTORE as a write of a client.
            assert call(new, "RESTORE", "session", 50, call(new, "DUMP", "session"), "REPLACE") == "OK"
            wait_for(lambda: not call(new, "EXISTS", "session"))
        assert tool.wait() == 0, tool.output()


@pytest.mark.parametrize("writes", [False, True])
def test_expiry_on_a_keel_source_is_not_taken_for_a_write(start, new, tripwire, writes):
    source = start_server(start, "keel")
    call(source, "MSET", "kept", 1, "session", 1)
    call(source, "DEBUG", "SET-ACTIVE-EXPIRE", 0)
    call(source, "PEXPIRE", "session", 1000)
    arguments = "switch", source, tripwire.proxy(new), "--method", "scan", "--writers-stopped"
    with tripwire.holding([b"\r\nRESTORE\r\n"], *arguments) as tool:
        wait_for(lambda: not call(source, "EXISTS", "session"), 60)
        if writes:
            call(source, "INCR", "kept")
    assert tool.wait() == int(writes), tool.output()
    assert ("still write" in tool.output()) == writes


# ---- Deployments


def test_the_password_of_the_source_stays_neither_in_the_process_list_nor_on_the_target(start, new):
    source = start_server(start, "redis-7.0", {"user": "mover on >hunter2 ~* &* +@all"})
    url = f"redis://mover:hunter2@127.0.0.1:{source.port}"
    with Running("sync", url, new) as tool:
        tool.wait_output("has caught up")
        assert b"hunter2" not in pathlib.Path(f"/proc/{tool.process.pid}/cmdline").read_bytes()
    run("switch", url, new)
    assert "hunter2" not in new.config_text()


@both_methods
def test_tls_and_acl_users(start, method):
    authority = certificates.Authority()
    try:
        authority.issue("server")
        servers, urls = [], []
        for kind, password in ("redis-7.0", "s%2Fcret%40a"), ("keel", ""):
            port = keel.free_port()
            tls = certificates.directives(authority, port, tls_auth_clients="no")
            users = ["mover on >s/cret@%s ~* &* +@all" % ("a" if password else "b"), "default on >other ~* &* +@all"]
            servers.append(start_server(start, kind, {**tls, "port": keel.free_port(), "user": users}))
            urls.append(f"rediss://mover:{password}@127.0.0.1:{port}")
        clients = [server.client() for server in servers]
        assert [client("AUTH", "other") for client in clients] == ["OK"] * 2 and clients[0]("SET", "k", "v") == "OK"
        options = [*urls, "--source-cacert", authority.path("ca.crt"), "--target-cacert", authority.path("ca.crt")]
        output = run("sync", *options, status=1, environment={"KEEL_TARGET_PASSWORD": "s/cret@wrong"})
        for command in ["sync", "--once", "--method", method], ["verify"], ["switch"]:
            output += run(*command, *options, environment={"KEEL_TARGET_PASSWORD": "s/cret@b"})
        assert "WRONGPASS" in output and "cret" not in output and clients[1]("GET", "k") == b"v"
        if method == "replication":
            wait_for(lambda: keel.info_of(clients[1], "replication")["connected_slaves"] == "1")
    finally:
        authority.remove()


def test_from_a_sentinel_group_across_a_failover(start, new):
    servers = sentinels.start_servers(start, "redis", 2)
    sentinel = sentinels.start_sentinel(start, "redis", sentinels.address_of(servers[0]), quorum=1)
    sentinels.acquainted([sentinel], replicas=1)
    with servers[0].client() as client:
        data.fill(client)
        wait_for(lambda: client("WAIT", 1, 100) == 1, 30)  # otherwise the failover loses these keys
    url = f"redis+sentinel://127.0.0.1:{keel.free_port()},127.0.0.1:{sentinel.port}/group"
    assert "not a single server" in run("switch", servers[0], new, "--method", "replication", status=1)
    with Running("sync", url, new) as follower:
        follower.wait_output("has caught up")
        wait_for(lambda: sentinels.ask(sentinel, "FAILOVER", "group") == "OK", 30, 0.2)
        sentinel.wait_log(r"\+switch-master", 30)
        assert call(servers[1], "SET", "after the failover", 1) == "OK"
        wait_for(lambda: call(new, "EXISTS", "after the failover"), 30)
        call(servers[0], "REPLICAOF", "127.0.0.1", servers[1].port)  # the Sentinel would take ten seconds
        switch_under_writes([servers[1]], [new], url, new)
        assert follower.wait() == 0
    call(servers[0], "REPLICAOF", "NO", "ONE")
    assert not any(map(accepts_writes, servers))


def test_into_a_sentinel_group(start, old):
    servers = sentinels.start_servers(start, "keel", 2)
    sentinel = sentinels.start_sentinel(start, "keel", sentinels.address_of(servers[0]), quorum=1)
    switch_under_writes([old], servers[:1], old, f"redis+sentinel://127.0.0.1:{sentinel.port}/group")
    assert contents(servers[1]) == contents(old) and accepts_writes(servers[0]) and not accepts_writes(old)


def test_the_pause_of_a_sentinel_group_is_short(start, old, new):
    sentinels.start_sentinel(start, "redis", sentinels.address_of(old), quorum=1)
    wait_for(lambda: call(old, "PUBSUB", "NUMSUB", "__sentinel__:hello")[1])
    final_pass = [b"PAUSE\r\n$4\r\n1000\r\n", b"\r\nFUNCTION\r\n"]
    with Tripwire() as tripwire:
        with tripwire.holding(final_pass, "switch", tripwire.proxy(old), tripwire.proxy(new)) as tool:
            assert call(old, "SET", "int", "after the pause") == "OK"
        assert tool.wait() == 0, tool.output()
    assert call(new, "GET", "int") == b"after the pause"


def test_into_voters_across_a_failover_and_back(start, old):
    voters = peer_groups.peer_group(start, {"repl-diskless-sync-delay": 0})
    url = "redis://" + ",".join(f"127.0.0.1:{voter.port}" for voter in reversed(voters))
    with Running("sync", old, url) as follower:
        follower.wait_output("has caught up")
        peer_groups.fail_over(voters[0], voters[1])
        follower.wait_output("has caught up", 2)
        assert peer_groups.primary_of(voters) is voters[1]
        switch_under_writes([old], [voters[1]], old, url)
        assert follower.wait() == 0
    assert contents(voters[0]) == contents(voters[2]) == contents(old)
    switch_under_writes([voters[1]], [old], url, old, "--replace")
    peer_groups.crash(voters[1])
    wait_for(lambda: any(voter.info("replication")["role"] == "master" for voter in voters[::2]), 40)
    assert accepts_writes(old) and not any(map(accepts_writes, voters[::2]))


def test_a_slot_of_the_source_moves_during_the_sync(start, new):
    nodes = clusters.cluster(start, 2, kinds=("redis",))
    clusters.fill(nodes, 200)
    key = clusters.key_in(clusters.ranges(2)[0])
    slot, (giver, taker) = clusters.slot_of(key), nodes
    call(giver, "SET", key, "before")
    with Running("sync", giver, new) as follower:
        follower.wait_output("has caught up")
        clusters.order(taker, "SETSLOT", slot, "IMPORTING", clusters.id_of(giver))
        clusters.order(giver, "SETSLOT", slot, "MIGRATING", clusters.id_of(taker))
        keys = clusters.ask(giver, "GETKEYSINSLOT", slot, 100)
        assert call(giver, "MIGRATE", "127.0.0.1", taker.port, "", 0, 20000, "KEYS", *keys) == "OK"
        assert "migrating slots" in run("switch", giver, new, status=1)
        for node in taker, giver:
            clusters.order(node, "SETSLOT", slot, "NODE", clusters.id_of(taker))
        assert call(taker, "SET", key, "after") == "OK"
        wait_until_equal(nodes, new)


# ---- check


@pytest.mark.parametrize("peer", ["redis-7.0", "redis-8.8", "valkey-9.1"])
def test_check_prints_a_configuration_that_removes_its_problems(start, peer, tmp_path):
    source = start_server(start, peer, {
        "maxmemory-policy": "allkeys-lfu", "maxmemory": "1gb", "notify-keyspace-events": "Ex", "save": "900 1",
        "client-output-buffer-limit": "pubsub 64mb 16mb 90", "dynamic-hz": "no", "masterauth": "hunter2",
        "user": "app on >hunter2 ~app:* +@read"})
    data.fill(source.client())
    before = contents(source), call(source, "CONFIG", "GET", "*"), source.config_text()
    output = run("check", source, start(), status=3)
    for name in "appendonly", "maxmemory-policy", "notify-keyspace-events", "has a maxmemory", "user 'app'":
        assert re.search(f"^# Problem: .*{name}", output, re.M), output
    assert "# user app on" in output and "hunter2" not in output and not re.search("[0-9a-f]{64}", output)
    if peer != "valkey-9.1":
        assert "ignores the setting dynamic-hz" in output
    (tmp_path / "printed.conf").write_text(output)
    subprocess.run([keel.BINARY, "--check-config", tmp_path / "printed.conf"], check=True, timeout=60)

    written = tmp_path / "keel.conf"
    run("check", source, "--output", written)
    assert stat.S_IMODE(os.stat(written).st_mode) == 0o600 and "hunter2" not in written.read_text()
    assert "exists" in run("check", source, "--output", written, status=1)
    target = start({"save": "60 5", "include": written})
    assert run("check", source, target).endswith("# Found 0 problems.\n")
    assert call(target, "AUTH", "app", "hunter2") == "OK"
    assert setting(target, "client-output-buffer-limit") == setting(source, "client-output-buffer-limit")
    assert before == (contents(source), call(source, "CONFIG", "GET", "*"), source.config_text())


def test_check_reports_commands_and_estimates_memory(start):
    source = start_server(start, "redis-7.0", {**NO_PSYNC, "appendonly": "no"})
    call(source, "DEBUG", "POPULATE", 100_000, "key", 200)
    assert call(source, "SCRIPT", "DEBUG", "NO") == "OK"
    target = start({"appendfsync": "no"})
    output = run("check", source, target)
    assert "no Lua debugger" in output and "copies by scan" in output
    empty = int(target.info("memory")["used_memory"])
    run("sync", source, target, "--once")
    estimate = float(re.search(r"needs about ([\d.]+)M", output)[1]) * 2**20
    assert 0.75 < estimate / (int(target.info("memory")["used_memory"]) - empty) < 1.25


def test_check_says_that_the_settings_of_a_cluster_are_those_of_one_shard(start):
    output = run("check", clusters.cluster(start, 2, kinds=("redis",))[0])
    assert "those of one shard" in output and "\ncluster-enabled yes\n" in output


def test_check_reports_a_command_that_keel_lacks(start, tmp_path):
    """The sample server stands in for a keel without GETDEL."""
    source = start_server(start, "redis-7.0")
    assert not isinstance(call(source, "GETDEL", "k"), Error)
    program = tmp_path / "server"
    program.write_text(f'#!/bin/sh\nexec {keel.BINARY} "$@" --rename-command GETDEL ""\n')
    program.chmod(0o700)
    assert "GETDEL, which keel lacks" in run("check", source, "--server-program", program, status=3)
