# SPDX-License-Identifier: BSD-3-Clause
"""Replay of the AOF and the replication stream: failures are reported, and limits for clients do not apply."""
import json
import os
import pathlib
import re
import signal
import subprocess

import pytest

import aof
import clusters
import keel
import peers
from group import linked, primary, replica_of, replication, restarted, syncs, together
from keel import keel_only, wait_for
from resp import Error, encode

pytestmark = keel_only
INCREMENTAL = "appendonly.aof.1.incr.aof"
# The second failure is in a transaction that spans several batches of the loader.
FAILING = [["SET", "secret", "text"], ["INCR", "secret"], ["MULTI"], ["PING"], ["INCR", "n"], ["LPUSH", "secret", 1],
           *[["INCR", "n"]] * 200, ["EXEC"], ["XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"], ["XCLAIM", "s", "secret", "c", 0, "1-1"]]
FAILURES = {1: "incr", 5: "lpush", len(FAILING) - 1: "xclaim"}


def encoded(commands):
    return b"".join(encode(*command) for command in commands)


def expected_failures():
    return [(str(len(encoded(FAILING[:index]))), name) for index, name in FAILURES.items()]


def write_aof(directory, commands):
    (directory / aof.FOLDER).mkdir()
    (directory / aof.MANIFEST).write_text("file %s seq 1 type i\n" % INCREMENTAL)
    (directory / aof.FOLDER / INCREMENTAL).write_bytes(encoded(commands))
    return {"dir": directory, "appendonly": "yes"}


def check_aof(*arguments):
    program = os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-check-aof")
    if not os.path.exists(program):
        pytest.skip("keel-check-aof is not built")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, timeout=60)
    assert not any(report in done.stderr for report in keel.REPORTS), done.stderr
    return done.returncode, done.stdout


def failed_on_load(server):
    return int(aof.persistence(server)["aof_load_commands_failed"])


# ---- Failed commands

@pytest.mark.parametrize("hide", ["no", "yes"])
def test_failed_aof_commands_are_logged_and_counted(start, tmp_path, hide):
    server = start({**write_aof(tmp_path, FAILING), "hide-user-data-from-log": hide})
    assert re.findall(INCREMENTAL + r" at offset (\d+): '(\w+)'", server.log()) == expected_failures()
    assert "WRONGTYPE" in server.log() and ("secret" in server.log()) == (hide == "no")
    assert failed_on_load(server) == 3
    with server.client() as c:
        assert c("GET", "n") == b"201"


def test_many_failed_commands_do_not_flood_the_log(start, tmp_path):
    server = start(write_aof(tmp_path, [["LSET", "missing", 0, 0]] * 500))
    assert server.log().count("Skipped a command") == 100 and failed_on_load(server) == 500
    assert check_aof(tmp_path)[1].count("'lset'") == 500


def test_the_checker_reports_failed_commands(tmp_path):
    write_aof(tmp_path, FAILING)
    single = tmp_path / "single.aof"
    single.write_bytes(encoded(FAILING))
    for path in (tmp_path, single):
        status, output = check_aof(path)
        assert status == 1 and re.findall(r"\.aof at offset (\d+): '(\w+)'", output) == expected_failures()
        assert "is valid" not in output
        report = json.loads(check_aof("--json", path)[1])
        assert not report["valid"]
        assert [(str(one["offset"]), one["error"].split("'")[1]) for one in report["files"][0]["failed_commands"]] == expected_failures()
        assert check_aof("--no-replay", path)[0] == 0


def test_the_checker_replays_commands_on_top_of_the_base(start):
    server = aof.log_of(start, {"databases": 100})
    with server.client() as c:
        c.pipeline([["SELECT", 70], ["RPUSH", "list", 1], ["BGREWRITEAOF"]])
        aof.rewritten(server)
        assert c("LSET", "list", 0, 2) == "OK" and c("MOVE", "list", 99) == 1
    status, output = check_aof(server.dir)
    assert status == 0 and "Not all commands" not in output
    status, output = check_aof(aof.incremental(server))
    assert status == 0 and "Not all commands were replayed" in output


@pytest.mark.parametrize("database, complete", [(1500, True), (100000, False)])
@pytest.mark.parametrize("in_base", [False, True])
def test_the_checker_accepts_a_high_database_number_and_says_if_it_cannot_replay(start, database, complete, in_base):
    server = aof.log_of(start, {"databases": database + 1, "appendfsync": "always"})
    with server.client() as c:
        assert c.pipeline([["RPUSH", "list", 1], ["MOVE", "list", database], ["SADD", "list", 1]]) == [1, 1, 1]
        if in_base:
            c("BGREWRITEAOF")
            aof.rewritten(server)
    status, output = check_aof(server.dir)
    assert status == 0
    assert ("All AOF files and manifest are valid" in output) == complete
    assert ("Not all commands were replayed" in output) != complete


def test_a_failure_in_a_propagated_idmp_script_is_reported(start, tmp_path):
    source = aof.log_of(start, {"appendfsync": "always"})
    with source.client() as c:
        assert not isinstance(c("XADD", "s", "IDMP", "p", "m", "*", "f", "v"), Error)
    script = re.findall(rb"EVAL\r\n\$\d+\r\n(.*)\r\n", pathlib.Path(aof.incremental(source)).read_bytes())[-1]
    commands = [["SET", "s", "x"], *(["EVAL", script, 1, "s", name, "p", "m", "1-1"] for name in ("XIDMPRECORD", "XUNKNOWN"))]
    assert failed_on_load(start(write_aof(tmp_path, commands))) == 1
    status, output = check_aof(tmp_path)
    assert status == 1 and "WRONGTYPE" in output


@pytest.mark.parametrize("command, keys", [("PING", 2), ("REPLCONF GETACK *", 2), ("CLUSTER SETSLOT 1 STABLE", 2), ("PUBLISH a b", 2),
                                           ("CLUSTER FAILOVER FORCE REPLICAID " + "a" * 40, 2),
                                           ("CLUSTER RESET SOFT", 1), ("CLUSTER SYNCSLOTS FINISH STATE SUCCESS", 2),
                                           ("TRIMSLOTS RANGES 2 0 1 {0} {0}".format(clusters.slot_of("before")), 1),
                                           ("CLUSTER FLUSHSLOT %d" % clusters.slot_of("before"), 1)])
@pytest.mark.parametrize("in_transaction", [False, True])
def test_an_aof_with_a_control_command_loads(start, tmp_path, command, keys, in_transaction):
    commands = [["SET", "before", 1], command.split(), ["SET", "after", 1]]
    server = start(write_aof(tmp_path, [["MULTI"], *commands, ["EXEC"]] if in_transaction else commands))
    with server.client() as c:
        assert c("DBSIZE") == keys and c("GET", "after") == b"1"
    assert failed_on_load(server) == 0 and check_aof(tmp_path)[0] == 0


# ---- Local limits

LIMITS = {"proto-max-bulk-len": "1mb", "client-query-buffer-limit": "1mb", "maxmemory": "1mb",
          "client-output-buffer-limit": "normal 64kb 0 0"}
LARGE = [["SETRANGE", "range", 2000000, "x"], ["APPEND", "range", "y"], ["SETBIT", "bit", 20000000, 1],
         ["BITFIELD", "field", "SET", "u8", "#2000000", 1], ["MULTI"], ["SET", "bulk", "x" * 2000000], ["EXEC"],
         ["SADD", "set", *range(20000)], ["SPOP", "set", 19000]]


def test_client_limits_do_not_apply_to_the_aof(start):
    server = aof.log_of(start)
    with server.client() as c:
        assert not any(isinstance(reply, Error) for reply in c.pipeline(LARGE))
    before = aof.digest(server)
    server.restart(**LIMITS)
    assert aof.digest(server) == before and failed_on_load(server) == 0
    with server.client() as c:
        c("CONFIG", "SET", "maxmemory", 0)
        assert "proto-max-bulk-len" in c(*LARGE[0])


def test_client_limits_do_not_apply_to_the_replication_stream(start):
    source = primary(start)
    replica = replica_of(start, source, LIMITS)
    linked(replica)
    with source.client() as c:
        c.pipeline(LARGE)
    together(source, replica)
    assert syncs(source)[0] == 1


def test_a_string_larger_than_memory_fails_without_ending_the_load(start, tmp_path):
    assert failed_on_load(start(write_aof(tmp_path, [["SETRANGE", "a", 2**60, "x"], ["SETBIT", "b", 2**62, 1]]))) == 2


def test_function_load_has_no_time_limit_on_replay(start, tmp_path):
    with start().client() as c:
        libraries = ("#!lua name=slow\nfor i = 1, %d do end redis.register_function('f', function() return 1 end)" % 2**n
                     for n in range(24, 34))
        slow = next(code for code in libraries if isinstance(c("FUNCTION", "LOAD", "REPLACE", code), Error))
    server = start(write_aof(tmp_path, [["FUNCTION", "LOAD", slow]]))
    with server.client(timeout=60) as c:
        assert c("FCALL", "f", 0) == 1
        assert check_aof(tmp_path)[0] == 0
        c("BGREWRITEAOF")
    aof.rewritten(server)
    assert "All AOF files and manifest are valid" in check_aof(tmp_path)[1]


# ---- Replicas

def test_cluster_setslot_is_not_written_to_the_aof_of_a_replica(start):
    first, second, replica = (clusters.start_node(start, config={"appendonly": "yes"}) for _ in range(3))
    clusters.form([first, second], [replica])
    key = clusters.key_in((0, 100))
    with first.client() as c:
        for action in (["MIGRATING", clusters.id_of(second)], ["STABLE"]):
            c("INCR", key)
            clusters.order(first, "SETSLOT", clusters.slot_of(key), *action)
        together(first, replica)
        written = pathlib.Path(aof.incremental(replica)).read_bytes()
        assert b"INCR" in written and b"SETSLOT" not in written
        restarted(replica, signal.SIGKILL)
        assert c("INCR", key) == 3
    together(first, replica)
    assert syncs(first)[0] == 1, "the replication offset in the AOF is wrong"


@keel.plain_only
@pytest.mark.parametrize("kind", ["redis88", "valkey"])
def test_an_atomic_slot_migration_between_peers_replays(start, kind):
    first, second = (clusters.start_node(start, kind) for _ in range(2))
    replica = clusters.start_node(start, config={"appendonly": "yes"})
    clusters.form([first, second], [replica])
    with first.client() as c:
        c.pipeline([["RPUSH", clusters.key_in(slots), 1] for slots in ((0, 100), (101, 200))])
        for source, target, keys in ((first, second, 1), (second, first, 2)):
            if kind == "valkey":
                clusters.order(source, "MIGRATESLOTS", "SLOTSRANGE", 0, 100, "NODE", clusters.id_of(target))
            else:
                assert not isinstance(clusters.ask(target, "MIGRATION", "IMPORT", 0, 100), Error)
            wait_for(lambda: clusters.primary_of([source, target], 0) is target and c("DBSIZE") == keys, 20, 0.05)
            clusters.agreed([first, second, replica])
            together(first, replica)
    together(first, restarted(replica))
    assert syncs(first)[0] == 1 and failed_on_load(replica) == 0, replica.log()


def test_a_replica_backs_off_when_it_rejects_the_data_of_its_primary(start):
    source = primary(start)
    replica = replica_of(start, source, {"databases": 2})
    linked(replica)
    with source.client() as c, replica.client() as r:
        c("SET", "kept", 1)
        together(source, replica)
        assert c.pipeline([["SELECT", 5], ["SET", "rejected", 1]]) == ["OK", "OK"]
        for attempts, delay in ((2, 30), (3, 60)):
            wait_for(lambda: "starts in %d s" % delay in replica.log() or syncs(source)[0] > attempts, 20, 0.05)
            assert syncs(source)[0] == attempts
            info = replication(replica)
            assert delay / 2 < int(info["master_link_retry_in_seconds"]) <= delay and "database" in info["master_link_error"]
            assert r("GET", "kept") == b"1"
            if attempts == 3:
                c("DEL", "rejected")
            r("REPLICAOF", "127.0.0.1", source.port)
    together(source, replica)


def test_the_aof_of_a_replica_keeps_the_commands_before_a_failed_one(start):
    source = primary(start)
    replica = replica_of(start, source, {"databases": 2, "appendonly": "yes"})
    linked(replica)
    with source.client() as c:
        c.pipeline([["SET", "applied", 1], ["SELECT", 5], ["SET", "rejected", 1]])
    wait_for(lambda: replication(replica)["master_commands_failed"] == "1")
    with replica.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK" and c("INCR", "applied") == 2
    aof.rewritten(replica, 0)
    with restarted(replica).client() as c:
        assert c("GET", "applied") == b"2"


def diverged_replica(start, config):
    """A primary, and a replica that has applied half of a transaction."""
    source = primary(start)
    replica = replica_of(start, source, {"databases": 2, "replica-keep-data-time": 3600, **config})
    linked(replica)
    with source.client() as c:
        c.pipeline([["SET", "k", 1], ["MULTI"], ["INCR", "n"], ["MOVE", "k", 5], ["INCR", "n"], ["EXEC"]])
    wait_for(lambda: replication(replica)["master_commands_failed"] == "1")
    aof.rewritten(replica, 0)
    return source, replica


PERSISTENCE = [{"save": "3600 1"}, {"appendonly": "yes"}, {"appendonly": "yes", "aof-use-rdb-preamble": "no"}]


@pytest.mark.parametrize("config", PERSISTENCE, ids=["rdb", "aof", "aof-commands"])
def test_a_diverged_replica_resynchronizes_fully_after_a_restart(start, config):
    source, replica = diverged_replica(start, config)
    restarted(replica)
    with replica.client() as c:  # the files of the second process must record the divergence too
        assert c("GET", "n") == b"1"
        c("BGREWRITEAOF" if "appendonly" in config else "SAVE")
    aof.rewritten(replica, 0)
    replica.restart(databases=16)
    together(source, replica)
    assert syncs(source)[1] == 0 and "restarted without data" not in replica.log()


@pytest.mark.parametrize("config", PERSISTENCE, ids=["rdb", "aof", "aof-commands"])
def test_a_diverged_replica_keeps_its_data_if_the_primary_restarted_empty(start, config):
    source, replica = diverged_replica(start, config)
    restarted(source, signal.SIGKILL)
    replica.restart(databases=16)
    wait_for(lambda: "restarted without data" in replication(replica).get("master_link_error", ""), 20, 0.05)
    with replica.client() as c:
        assert c("GET", "n") == b"1"


@keel.plain_only
@pytest.mark.parametrize("source_name, replica_name, name_on_replica", [("keel", "keel", "other"), ("keel", "keel", '""'),
                                                                        ("keel", "redis-7.0", None), ("redis-7.0", "keel", "wipe")])
def test_the_documented_uses_of_rename_command_replicate(start, source_name, replica_name, name_on_replica):
    source_binary, replica_binary = (None if name == "keel" else peers.binary(name) for name in (source_name, replica_name))
    source = primary(start, {"rename-command": "FLUSHDB wipe"}, binary=source_binary)
    replica = replica_of(start, source, name_on_replica and {"rename-command": "FLUSHDB " + name_on_replica}, binary=replica_binary)
    linked(replica)
    with source.client() as c:
        assert c.pipeline([["SET", "a", 1], ["wipe"], ["SET", "b", 1]]) == ["OK"] * 3
    together(source, replica)
    assert syncs(source)[0] == 1
