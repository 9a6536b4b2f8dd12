# SPDX-License-Identifier: BSD-3-Clause
"""keel-migrate keeps the newest copy of the data across crashes and repeated commands, and verify tells the truth."""

import contextlib
import os
import signal
import time

import pytest

import clusters
import keel
from keel import keel_only, wait_for
from migrate_tool import (CLAIM, COMMIT, PAUSE, Running, Tripwire, accepts_writes, call, contents, crash_and_restart, is_committed, run,
                          start_server)
from proxy import Proxy

pytestmark = keel_only
both_methods = pytest.mark.parametrize("method", ["replication", "scan"])
SNAPSHOTS = {"appendonly": "no", "save": "3600 1"}


def add_keys(server, prefix, count):
    assert call(server, "MSET", *(word for i in range(count) for word in (f"{prefix}:{i}", i))) == "OK"


@both_methods
def test_a_crash_of_the_target_after_the_switch_loses_no_migrated_key(start, method):
    old, new = start_server(start, "redis-7.0", SNAPSHOTS), start_server(start, "keel", SNAPSHOTS)
    add_keys(old, "early", 10)
    run("sync", old, new, "--once", "--method", method)
    assert call(new, "SAVE") == "OK"
    add_keys(old, "late", 100)
    run("switch", old, new)
    crash_and_restart(new)
    assert call(new, "DBSIZE") == 110 and "To move back" in run("cancel", old, new, status=1)


@both_methods
@pytest.mark.parametrize("kind", ["redis-7.0", "redis-8.8", "valkey-9.1", "keel"])
def test_a_source_that_restarts_from_an_older_snapshot_does_not_take_the_target_along(start, kind, method):
    old, new = start_server(start, kind, SNAPSHOTS), start_server(start, "keel")
    add_keys(old, "early", 100)
    with Running("sync", old, new, "--method", method) as tool:
        tool.wait_output("has caught up")
        assert call(old, "SAVE") == "OK" and call(old, "SET", "early:1", "newer") == "OK"
        wait_for(lambda: call(new, "GET", "early:1") == b"newer")
        crash_and_restart(old)
        assert tool.wait() == 1 and "--replace" in tool.output()
    assert "--replace" in run("switch", old, new, status=1) and call(new, "GET", "early:1") == b"newer"
    run("switch", old, new, "--replace")
    assert call(new, "GET", "early:1") == b"1"


@pytest.mark.parametrize("kind", ["redis-7.0", "valkey-9.1", "keel"])
def test_replication_continues_after_a_source_has_saved_and_restarted(start, kind):
    old, new = start_server(start, kind, SNAPSHOTS), start_server(start, "keel")
    run("sync", old, new, "--once")
    add_keys(old, "early", 10)
    wait_for(lambda: call(new, "DBSIZE") == 10)
    old.restart()
    add_keys(old, "late", 10)
    run("switch", old, new)
    assert call(new, "DBSIZE") == 20


@pytest.mark.newest_peers
def test_updated_vectors_arrive_from_redis(start):
    old, new, early = start_server(start, "redis-8.8"), start_server(start, "keel"), start_server(start, "keel")
    assert ", by replication." in run("sync", old, early, "--once")
    assert call(old, "VADD", "v", "VALUES", 2, 1, 0, "a", "NOQUANT") == 1
    assert ", by scan." in run("sync", old, new, "--once")
    assert call(old, "VADD", "v", "VALUES", 2, 0, 1, "a", "NOQUANT") == 0
    assert "does not replicate a VADD" in run("switch", old, early, status=1)
    run("switch", old, new)
    assert [float(value) for value in call(new, "VEMB", "v", "a")] == [0, 1]


def test_a_repeated_switch_without_a_fence_keeps_the_new_writes(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "early", 10)
    command = ["switch", old, new, "--writers-stopped", "--replace"]
    run(*command)
    add_keys(new, "late", 10)
    assert "result of a switch" in run(*command, status=1) and call(new, "DBSIZE") == 20


@pytest.mark.parametrize("one, other, status", [
    ('{"a":1,"b":{"c":[1,2],"d":"x:,]\\""}}', '{"b":{"d":"x:,]\\"","c":[1,2]},"a":1}', 0),
    ('{"alice":100,"bob":0}', '{"alice":0,"bob":100}', 3), ("[1,2]", "[2,1]", 3), ("[[1],2]", "[[1,2]]", 3),
    ('{"a":{}}', '{"a":[]}', 3), ('[{"a":1},{"a":2}]', '[{"a":2},{"a":1}]', 3), ('["a,b"]', '["b,a"]', 3)])
def test_verify_ignores_only_the_order_of_json_members(start, one, other, status):
    old, new = start(), start()
    assert call(old, "JSON.SET", "j", "$", one) == call(new, "JSON.SET", "j", "$", other) == "OK"
    run("verify", old, new, status=status)


def test_verify_reports_a_busy_key_that_the_target_lacks(start):
    old, new = start(), start()
    with old.client() as client:
        client("INCR", "counter")
        with Running("verify", old, new) as tool:
            wait_for(lambda: client("INCR", "counter") and tool.process.poll() is not None, 60, 0.001)
            assert tool.wait() == 3 and "the target lacks it" in tool.output()


def test_a_signal_resumes_the_source_while_the_target_is_frozen(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "early", 10)
    with Tripwire() as tripwire:
        with tripwire.holding([PAUSE], "switch", tripwire.proxy(old), new, "--timeout", 3600) as tool:
            new.kill(signal.SIGSTOP)
        try:
            deadline = time.monotonic() + keel.hang_timeout(30)
            while tool.process.poll() is None and time.monotonic() < deadline:
                time.sleep(1.5)  # for the tool to block. An earlier signal would only test less
                tool.process.send_signal(signal.SIGINT)
            assert tool.process.poll() == 130, tool.output()
        finally:
            new.kill(signal.SIGCONT)
    assert accepts_writes(old) and contents(old) == contents(new)


@both_methods
def test_the_target_of_a_rehearsal_cannot_undo_a_switch(start, method):
    old, rehearsal, new = start_server(start, "redis-7.0"), start_server(start, "keel"), start_server(start, "keel")
    add_keys(old, "key", 10)
    run("sync", old, rehearsal, "--once", "--method", method)
    run("switch", old, new, "--method", "scan")
    for command in "cancel", "switch":
        assert "was switched to a target other than" in run(command, old, rehearsal, status=1)
    assert not accepts_writes(old) and accepts_writes(new)


def test_a_rehearsal_with_the_same_address_cannot_undo_a_switch(start):
    """As with localhost:6379 on two hosts."""
    old, rehearsal, new = start_server(start, "redis-7.0"), start_server(start, "keel"), start_server(start, "keel")
    add_keys(old, "key", 10)
    with contextlib.closing(Proxy(rehearsal.port)) as address:
        run("sync", old, address, "--once", "--method", "scan")
        address.target_port = new.port
        run("switch", old, address, "--method", "scan")
        assert call(new, "DBSIZE") == 10
        address.target_port = rehearsal.port
        for command in "cancel", "switch":
            assert "was switched to a target other than" in run(command, old, address, status=1)
    assert not accepts_writes(old)


def test_sync_reports_an_evicted_claim(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", {"maxmemory-policy": "allkeys-random"})
    add_keys(old, "key", 10)
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        with keel.stopped(tool.process):
            assert call(new, "CONFIG", "SET", "maxmemory", 1) == "OK"
            wait_for(lambda: call(new, "DBSIZE") == 0)
            assert call(new, "CONFIG", "SET", "maxmemory", 0) == "OK"
        assert tool.wait() == 1 and "the target has evicted keys" in tool.output()


@pytest.mark.parametrize("kind", ["redis-7.0", "redis-8.8", "valkey-9.1"])
def test_check_reports_a_user_with_other_permissions(start, kind):
    old, new = start_server(start, kind), start_server(start, "keel")
    for server in old, new:
        assert call(server, "ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+get", "+del", "+set", "(~log:* +xadd)") == "OK"
    assert "ACL user" not in run("sync", old, new, "--once", "--method", "scan")
    assert call(new, "ACL", "SETUSER", "app", "allkeys") == "OK"
    assert "the ACL user 'app' has the rules" in run("check", old, new, status=3)


@both_methods
def test_an_aof_that_is_enabled_after_the_crash_does_not_end_the_guard(start, method):
    old, new = start_server(start, "redis-7.0", SNAPSHOTS), start_server(start, "keel")
    add_keys(old, "early", 100)
    assert call(old, "SAVE") == "OK" and call(old, "SET", "early:1", "newer") == "OK"
    run("sync", old, new, "--once", "--method", method)
    with keel.stopped(new):
        crash_and_restart(old)
        assert call(old, "CONFIG", "SET", "appendonly", "yes") == "OK"
        wait_for(lambda: old.info("persistence")["aof_rewrite_in_progress"] == "0")
    assert "--replace" in run("switch", old, new, status=1) and call(new, "GET", "early:1") == b"newer"


def restart_node(node):
    clusters.stop(node)
    clusters.start_again(node)
    wait_for(lambda: clusters.is_up(node), 30)


def test_a_cluster_that_restarts_from_an_older_snapshot_does_not_take_the_target_along(start):
    [old], new = clusters.cluster(start, 1, kinds=["redis"], config=SNAPSHOTS), start_server(start, "keel")
    add_keys(old, "{early}", 100)
    assert call(old, "SAVE") == "OK" and call(old, "SET", "{early}:1", "newer") == "OK"
    run("sync", old, new, "--once")
    restart_node(old)
    assert "--replace" in run("switch", old, new, status=1) and call(new, "GET", "{early}:1") == b"newer"


def test_writes_to_a_cluster_after_its_restart_are_not_deleted(start):
    old, [new] = start_server(start, "redis-7.0"), clusters.cluster(start, 1, config={"appendonly": "yes"})
    add_keys(old, "early", 100)
    run("sync", old, new, "--once")
    restart_node(new)
    assert call(new, "SET", "mine", 1) == "OK"
    assert "clients have written" in run("switch", old, new, status=1) and call(new, "GET", "mine") == b"1"


def test_verify_tells_long_json_integers_apart(start):
    old, new = start_server(start, "keel"), start_server(start, "keel")
    assert call(old, "JSON.SET", "doc", "$", 2**53) == call(new, "JSON.SET", "doc", "$", 2**53 + 1) == "OK"
    assert "doc" in run("verify", old, new, status=3)


def test_a_source_that_restarts_with_a_new_aof_does_not_empty_the_target(start):
    old, new = start_server(start, "redis-7.0", SNAPSHOTS), start_server(start, "keel")
    add_keys(old, "early", 100)
    run("sync", old, new, "--once")
    with keel.stopped(new):
        old.args = ["--appendonly", "yes"]  # Redis then ignores its snapshot
        old.restart()
        assert call(old, "SET", "heartbeat", 1) == "OK" and call(old, "DBSIZE") == 1
    assert "--replace" in run("switch", old, new, status=1) and call(new, "DBSIZE") == 100
    add_keys(old, "refill", 100)
    probes = old.info("commandstats")["cmdstat_replconf"]
    for _ in range(3):  # further attempts of the target
        wait_for(lambda: old.info("commandstats")["cmdstat_replconf"] != probes)
        probes = old.info("commandstats")["cmdstat_replconf"]
    assert "--replace" in run("switch", old, new, status=1) and call(new, "GET", "early:1") == b"1"


def test_a_source_that_restarts_from_its_aof_is_followed(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "early", 100)
    run("sync", old, new, "--once")
    crash_and_restart(old)
    add_keys(old, "late", 10)
    run("switch", old, new)
    assert call(new, "DBSIZE") == 110


def test_a_write_that_the_old_server_cannot_execute_stops_the_move_back(start):
    old, new = start_server(start, "redis-7.0", {"rename-command": 'APPEND ""'}), start_server(start, "keel")
    add_keys(old, "key", 10)
    run("switch", old, new)
    with Tripwire() as tripwire:
        source = tripwire.proxy(new)
        wait_for(lambda: old.info("replication")["master_link_status"] == "up", 30)
        tripwire.before_next_pause = lambda: call(new, "APPEND", "name", "ann")
        assert "could not execute some of the source's writes" in run("switch", source, old, status=1)
    assert accepts_writes(new) and call(new, "GET", "name") == b"ann"


@pytest.mark.parametrize("kind, is_running", [("keel", False), ("keel", True), ("redis-7.0", True)])
def test_a_target_that_was_promoted_by_hand_restarts_as_a_primary(start, kind, is_running):
    old, new = start_server(start, "redis-7.0"), start_server(start, kind)
    add_keys(old, "early", 10)
    with Running("sync", old, new) as tool:
        tool.wait_output("has caught up")
        if not is_running:
            tool.wait(signal.SIGINT)
        assert call(new, "REPLICAOF", "NO", "ONE") == "OK"
        assert not is_running or (tool.wait() == 0 and "the source still accepts writes" in tool.output())
    add_keys(new, "late", 10)
    new.restart()
    assert new.info("replication")["role"] == "master" and call(new, "DBSIZE") == 20
    assert "replica-keep-data-time" not in new.text("test.conf").replace("replica-keep-data-time 60", "")


def test_a_change_to_the_scan_method_removes_the_password_of_the_source(start):
    old, new = start_server(start, "redis-7.0", {"requirepass": "swordfish"}), start_server(start, "keel")
    login = {"KEEL_SOURCE_PASSWORD": "swordfish"}
    run("sync", old, new, "--once", environment=login)
    assert "swordfish" in new.text("test.conf") and call(new, "REPLICAOF", "NO", "ONE") == "OK"
    run("sync", old, new, "--once", "--method", "scan", environment=login)
    assert "swordfish" not in new.text("test.conf")


def test_a_clone_of_the_target_cannot_undo_a_switch(start):
    old, new, clone = start_server(start, "redis-7.0"), start_server(start, "keel"), start_server(start, "keel")
    add_keys(old, "key", 10)
    run("sync", old, new, "--once", "--method", "scan")
    assert call(clone, "RESTORE", CLAIM, 0, call(new, "DUMP", CLAIM)) == "OK"
    run("switch", old, new)
    assert "was switched to a target other than" in run("cancel", old, clone, status=1) and not accepts_writes(old)


def test_sync_reports_a_flushed_target(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "key", 10)
    with Running("sync", old, new, "--method", "scan") as tool:
        tool.wait_output("has caught up")
        with keel.stopped(tool.process):
            assert call(new, "FLUSHALL") == "OK"
        assert tool.wait() == 1 and "the target was flushed" in tool.output()
    assert call(old, "CONFIG", "GET", "notify-keyspace-events")[1] == b""


def test_a_suggestion_on_the_target_counts_as_a_write(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    run("sync", old, new, "--once", "--method", "scan")
    assert call(new, "FT.SUGADD", "cities", "Berlin", 1) == 1
    assert "clients have written" in run("switch", old, new, status=1)


def test_a_new_shard_of_the_source_is_not_taken_for_a_restart(start):
    [old], new = clusters.cluster(start, 1, kinds=["redis"]), start_server(start, "keel")
    add_keys(old, "{early}", 100)
    run("sync", old, new, "--once")
    added, slot = clusters.start_node(start, "redis"), clusters.slot_of("{early}")
    clusters.join([old, added])
    wait_for(lambda: clusters.is_up(added), 30)
    clusters.order(added, "SETSLOT", slot, "IMPORTING", clusters.id_of(old))
    clusters.order(old, "SETSLOT", slot, "MIGRATING", clusters.id_of(added))
    assert call(old, "MIGRATE", *clusters.address_of(added), "", 0, 60_000, "KEYS", *call(old, "KEYS", "*")) == "OK"
    for node in added, old:
        clusters.order(node, "SETSLOT", slot, "NODE", clusters.id_of(added))
    clusters.agreed([old, added])
    run("switch", old, new)
    assert call(new, "DBSIZE") == 100


@pytest.mark.parametrize("way", ["FAILOVER", "a transaction"])
def test_other_promotions_are_saved_too(start, way):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    run("sync", old, new, "--once")
    assert "order of SOURCE and TARGET" in run("switch", new, old, status=1)
    if way == "FAILOVER":
        wait_for(lambda: call(old, "FAILOVER") == "OK")
    else:
        with new.client() as client:
            client.pipeline([["MULTI"], ["REPLICAOF", "NO", "ONE"], ["EXEC"]])
    wait_for(lambda: new.info("replication")["role"] == "master")
    new.restart()
    assert new.info("replication")["role"] == "master"


@both_methods
def test_a_target_that_cannot_save_is_refused_before_the_fence(start, method):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", SNAPSHOTS)
    add_keys(old, "key", 10)
    run("sync", old, new, "--once", "--method", method)
    with contextlib.suppress(FileNotFoundError):
        os.remove(new.file("dump.rdb"))
    os.mkdir(new.file("dump.rdb"))
    output = run("switch", old, new, status=1)
    os.rmdir(new.file("dump.rdb"))
    assert ("cannot save a snapshot" in output or "MISCONF" in output) and accepts_writes(old)


def test_the_source_does_not_count_as_a_replica_of_a_target_that_must_save_first(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", {**SNAPSHOTS, "min-replicas-to-write": 1})
    add_keys(old, "key", 10)
    assert "too few replicas" in run("switch", old, new, status=1) and accepts_writes(old)


def test_a_repeated_switch_reports_a_target_that_refuses_writes(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "key", 10)
    run("switch", old, new, "--method", "scan")
    assert call(new, "CONFIG", "SET", "min-replicas-to-write", 1) == "OK"
    assert "too few replicas" in run("switch", old, new, status=1)


def test_a_target_that_hides_its_commands_is_refused(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "key", 10)
    assert call(new, "ACL", "SETUSER", "default", "-command") == "OK"
    assert "refuses COMMAND INFO" in run("sync", old, new, "--once", "--method", "scan", status=1)


def test_a_repeated_switch_reports_a_target_that_has_crashed_before_its_snapshot(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", SNAPSHOTS)
    add_keys(old, "early", 10)

    def write_after_the_first_snapshot():
        add_keys(old, "late", 10)
        call(new, "CONFIG", "SET", "rdb-key-save-delay", 2_000_000)

    with Tripwire() as tripwire:
        tripwire.before_next_pause = write_after_the_first_snapshot
        assert "still saving" in run("switch", tripwire.proxy(old), new)
    crash_and_restart(new)
    assert call(new, "DBSIZE") == 10 and call(new, "CONFIG", "SET", "rdb-key-save-delay", 0) == call(new, "CONFIG", "REWRITE") == "OK"
    for command in ("switch", "sync", "cancel"):
        assert "precedes the switch" in run(command, old, new, status=1)
    new.restart()
    assert "possibly before it had saved" in run("switch", old, new, status=1)
    assert call(old, "CONFIG", "SET", "min-replicas-to-write", 0) == "OK"
    run("switch", old, new, "--replace")
    assert call(new, "DBSIZE") == 20


def test_a_slow_snapshot_of_the_target_outlasts_the_idle_timeout_of_the_source(start):
    old = start_server(start, "redis-7.0", {"timeout": 2})
    new = start_server(start, "keel", {**SNAPSHOTS, "rdb-key-save-delay": 500_000})
    add_keys(old, "key", 10)
    run("switch", old, new, "--method", "scan")
    assert call(new, "DBSIZE") == 10


def crash_before_the_last_snapshot(old, new, *options):
    """The target has 10 of 20 keys when it is back."""
    add_keys(old, "early", 10)
    with Tripwire() as tripwire:
        tripwire.before_next_pause = lambda: add_keys(old, "late", 10)
        with tripwire.holding([COMMIT, b"BGSAVE"], "switch", tripwire.proxy(old), tripwire.proxy(new), *options) as tool:
            crash_and_restart(new)
        assert tool.wait() == 1 and "may have crashed" in tool.output() and "Direct all clients" not in tool.output()
    assert call(new, "EXISTS", "early:0", "late:0") == 1


@both_methods
def test_a_switch_fails_if_the_target_crashes_before_its_snapshot(start, method):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", SNAPSHOTS)
    crash_before_the_last_snapshot(old, new, "--method", method)
    assert not accepts_writes(old) and "--replace" in run("switch", old, new, status=1)
    if method == "replication":
        assert call(old, "CONFIG", "SET", "min-replicas-to-write", 0) == "OK"
    run("switch", old, new, "--replace")
    assert call(new, "DBSIZE") == 20


@pytest.mark.parametrize("victim", [0, 1])
def test_a_repeated_switch_reports_any_shard_that_has_crashed_before_its_snapshot(start, victim):
    old, nodes = start_server(start, "redis-7.0"), clusters.cluster(start, 2, config=SNAPSHOTS)
    add_keys(old, "early", 20)
    with Tripwire() as tripwire:
        tripwire.before_next_pause = lambda: add_keys(old, "late", 20)
        with tripwire.holding([COMMIT, b"UNPAUSE"], "switch", tripwire.proxy(old), nodes[0]) as tool:
            restart_node(nodes[victim])
        assert tool.wait() == 1
    assert sum(call(node, "DBSIZE") for node in nodes) < 40
    assert "keel-migrate verify" in run("switch", old, nodes[0], status=1)


def test_a_failover_and_its_reversal_do_not_hide_the_writes_of_clients(start):
    old, nodes = start_server(start, "redis-7.0"), clusters.cluster(start, 1, 1)
    add_keys(old, "early", 10)
    with Tripwire() as tripwire:
        with tripwire.holding([COMMIT], "switch", tripwire.proxy(old), nodes[0]) as tool:
            tool.wait(signal.SIGKILL)
        wait_for(lambda: is_committed(old))
    for node in reversed(nodes):
        wait_for(lambda: node.info("replication").get("master_link_status") == "up", 30)
        clusters.order(node, "FAILOVER")
        wait_for(lambda: node.info("replication")["role"] == "master", 30)
        wait_for(lambda: call(node, "SET", "mine", 1) == "OK")
    assert "unknown whether clients have written" in run("switch", old, nodes[0], status=1) and call(nodes[0], "GET", "mine") == b"1"


def test_a_restart_of_a_released_target_does_not_hide_the_writes_of_its_clients(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", SNAPSHOTS)
    crash_before_the_last_snapshot(old, new, "--method", "scan")
    add_keys(new, "mine", 10)
    new.restart()
    assert "unknown whether clients have written" in run("switch", old, new, status=1)
    assert "clients may already write" in run("cancel", old, new, status=1)
    assert call(new, "GET", "mine:1") == b"1" and not accepts_writes(old)


def test_a_target_that_was_released_without_a_fence_keeps_the_writes_of_its_clients(start):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel", SNAPSHOTS)
    add_keys(old, "early", 10)
    command = ["switch", "--writers-stopped", "--method", "scan", old]
    with Tripwire() as tripwire:
        with tripwire.holding([b"DEL\r\n$18\r\n" + CLAIM, b"BGSAVE"], *command, tripwire.proxy(new)) as tool:
            crash_and_restart(new)
        assert tool.wait() == 1
    add_keys(new, "mine", 10)
    new.restart()
    assert "unknown whether clients have written" in run(*command, new, status=1) and call(new, "GET", "mine:1") == b"1"


@pytest.mark.parametrize("has_restarted", [False, True])
def test_another_address_of_the_source_does_not_make_a_switch_look_finished(start, has_restarted):
    old, new = start_server(start, "redis-7.0"), start_server(start, "keel")
    add_keys(old, "key", 10)
    with Tripwire() as tripwire:
        with tripwire.holding([COMMIT], "switch", tripwire.proxy(old), new, "--method", "scan") as tool:
            tool.wait(signal.SIGKILL)
        wait_for(lambda: is_committed(old))
        if has_restarted:
            old.restart()
            for command in "switch", "cancel":
                assert "unfinished copy of" in run(command, old, new, status=1)
        assert "Switched." in run("switch", tripwire.proxy(old) if has_restarted else old, new)
    assert call(new, "EXISTS", CLAIM) == 0 and call(new, "DBSIZE") == 10
