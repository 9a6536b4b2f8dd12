# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup restore of selected keys, to other databases and RDB files, as a dry run, and with renamed commands."""
import pytest

import backups
import data
import keel
import peers
from backups import SERVER_CONFIG, address, write
from slot_migrations import run
from test_backup_into import restore_into
from test_backup_moments import RandomWrites

# Each case has commands for the snapshot and for the stream. Only the keys that begin with `w` are restored.
FEEDERS = {
    "rename": ("SET a 1 EX 9999", "INCR a; RENAME a b; INCR b; SET a 7; RENAME b c; COPY c d; RENAME d w; RENAME a d"),
    "sets": ("SADD a 1 2; SADD b 2 3", "SADD a 4; SDIFFSTORE c a b; SUNIONSTORE w c b; DEL a; SET a 1; SMOVE c w2 1; SMOVE w c 3"),
    "lists": ("RPUSH a 1 2 3; RPUSH w 4 5", "LMOVE a b LEFT LEFT; LMOVE b w LEFT LEFT; LMOVE w c RIGHT LEFT; LMPOP 2 b w LEFT"),
    "conditions": ("SET a 1; SET b 1", "MSET c 1 w 2; DEL c a; MSETNX c 2 w2 3; DEL b; RENAMENX w b; RENAMENX c w"),
    "databases": ("SELECT 1; SET a 1; SET w2 2", "SELECT 1; MOVE a 2; SWAPDB 2 3; SELECT 3; COPY a w DB 4; SWAPDB 1 0; SELECT 1; FLUSHDB"),
    "transaction": ("ZADD a 1 x", "MULTI; ZINCRBY a 2 x; ZUNIONSTORE w 2 a a; SET b 1; EXEC; MULTI; INCR b; INCR b; EXEC"),
    "sort": ("RPUSH a 1 2; MSET by1 9 by2 3 get1 x", "SET get2 y; SORT a BY by* GET get* STORE b; RENAME b w"),
    "rule in the snapshot": ("TS.CREATE a; TS.CREATE w; TS.CREATERULE a w AGGREGATION sum 10", "TS.MADD a 1 1 a 2 2 a 11 5"),
    "rule in the stream": ("TS.CREATE a", "TS.CREATE b; TS.CREATERULE a b AGGREGATION sum 10; RENAME b w; TS.ADD a 1 3; TS.ADD a 11 5"),
    "modules": ("TS.CREATE a; TS.CREATE w; CMS.INITBYDIM b 9 2; CMS.INITBYDIM w2 9 2",
                "TS.MADD a 1 1 w 2 2; CMS.INCRBY b x 3; CMS.MERGE w2 1 b; JSON.MSET c $ 1 w3 $ [2]"),
}


def commands(text):
    return [command.split() for command in text.split(";")]


def execute(server, text):
    with server.client() as c:
        replies = c.pipeline(commands(text))
    assert not any(isinstance(reply, keel.Error) for reply in replies), replies


def digests(server, pattern):
    found = {}
    with server.client() as c:
        for db in range(5):
            c("SELECT", db)
            found.update(((db, key), (c("DEBUG", "DIGEST-VALUE", key), c("PEXPIRETIME", key))) for key in c("KEYS", pattern))
    return found


@pytest.mark.parametrize("case", FEEDERS)
def test_a_selected_key_gets_what_other_keys_have_fed_it(start, archive, case):
    server, destination = start(SERVER_CONFIG), start()
    execute(server, FEEDERS[case][0])
    writer = archive.run(server)
    execute(server, FEEDERS[case][1])
    writer.stop()
    done = restore_into(archive, destination, "--match", "w*")
    assert digests(destination, "*") == digests(server, "w*") != {}
    assert ("loading all keys" in done.stderr) == case.startswith(("sort", "rule"))


def test_a_rule_that_arrived_with_restore_is_followed(start, archive):
    server, destination = start(SERVER_CONFIG), start()
    execute(destination, FEEDERS["rule in the snapshot"][0])
    writer = archive.run(server)
    for key in "aw":
        assert run(server, "RESTORE", key, 0, run(destination, "DUMP", key)) == "OK"
    execute(server, "TS.ADD a 1 3; TS.ADD a 11 5")
    writer.stop()
    restore_into(archive, destination, "--match", "w", "--replace")
    assert run(destination, "TS.RANGE", "w", "-", "+") == run(server, "TS.RANGE", "w", "-", "+") != []


def test_selected_keys_are_exact_under_random_commands(start, archive):
    server, destination = start(SERVER_CONFIG), start()
    writes = RandomWrites(server)
    for _ in range(5):
        writes.write(server)
    writer = archive.run(server)
    moments = [writes.write(server) for _ in range(24)]
    writer.stop()
    for number, moment in enumerate(moments[1::2]):
        write(destination, ["FLUSHALL"])
        restore_into(archive, destination, "--offset", moment.offset, "--match", "*:%d" % (number % 2))
        expected = {(db, key): value for (db, key), value in moment.data.items() if key.endswith(b":%d" % (number % 2))}
        backups.assert_same_data(expected, backups.record(destination).data)


def test_a_key_is_restored_into_another_database(start, archive):
    server = start(SERVER_CONFIG)
    writer = archive.run(server)
    old = write(server, ["MSET", "a", "old", "b", "old"], ["SELECT", 1], ["SET", "a2", 1])
    write(server, ["SET", "a", "new"])
    writer.stop()
    restore_into(archive, server, "--offset", old.offset, "--db", 0, "--to-db", 9, "--match", "a*")
    values = {key: value["value"] for key, value in backups.record(server).data.items()}
    assert values == {(0, b"a"): b"new", (0, b"b"): b"old", (1, b"a2"): b"1", (9, b"a"): b"old"}


@pytest.mark.parametrize("kind", ["keel", "redis-7.0"])
def test_a_dry_run_predicts_the_restore_and_changes_nothing(start, archive, kind):
    server = start(SERVER_CONFIG)
    write(server, ["MSET", "a", 1, "b\n", 2, "c", 3, "x", 4], ["FUNCTION", "LOAD", data.LIBRARY])
    archive.run(server).stop()
    destination = start({"user": "default on nopass ~[abc]* +@all"}, binary=None if kind == "keel" else peers.binary(kind))
    before = write(destination, ["SET", "a", "newer"])
    selection = ["--match", "[abc]*"]
    output = restore_into(archive, destination, "--dry-run", *selection).stdout
    assert "Keys to restore: 2\nExisting keys kept: 1" in output and 'Would restore "b\\n"' in output
    output = restore_into(archive, destination, "--dry-run", "--replace", *selection).stdout
    assert "Keys to restore: 2\nExisting keys to replace: 1" in output and 'Would replace "a"' in output
    done = restore_into(archive, destination, "--dry-run", status=1)
    assert 'Cannot restore key "x": NOPERM' in done.stderr and "libraries in that state: 1" in done.stdout
    assert backups.record(destination).data == before.data
    assert "Keys restored: 2\nExisting keys kept: 1" in restore_into(archive, destination, *selection).stdout


def test_a_dry_run_reads_the_archive_but_creates_no_file(start, archive, tmp_path):
    server = start(SERVER_CONFIG)
    write(server)
    archive.run(server).stop()
    targets = [["--dir", tmp_path / "new"], ["--rdb", tmp_path / "dump.rdb"]]
    for target in targets:
        assert "Dry run" in archive.command("restore", "--dry-run", *target).stdout
    assert "is not empty" in archive.command("restore", "--dry-run", "--dir", archive.location, status=1).stderr
    part = archive.location / archive.objects("*/base-*-000001")[0]
    part.write_bytes(part.read_bytes()[:-1])
    for target in targets:
        assert "cannot restore" in archive.command("restore", "--dry-run", *target, status=1).stderr
    assert not list(tmp_path.iterdir())


def test_an_rdb_file_has_the_state_or_the_selected_keys(start, archive, tmp_path):
    server = start(SERVER_CONFIG)
    with server.client() as c:
        data.fill(c)
    writer = archive.run(server)
    moment = write(server, ["SET", "feeder", 1], ["COPY", "feeder", "int:copy"], ["SELECT", 5], ["SET", "int:other", 1])
    write(server, ["FLUSHALL"])
    writer.stop()
    archive.command("restore", "--before-flush", "--rdb", tmp_path / "all.rdb")
    assert "exists already" in archive.command("restore", "--rdb", tmp_path / "all.rdb", status=1).stderr
    backups.assert_same_data(moment.data, backups.record(start({"dir": tmp_path, "dbfilename": "all.rdb"})).data)

    done = archive.command("restore", "--before-flush", "--rdb", tmp_path / "some.rdb", "--match", "int*", "--db", 0, "--to-db", 5)
    expected = {(5, key): value for (db, key), value in moment.data.items() if db == 0 and key.startswith(b"int")}
    assert "some.rdb: 4 keys" in done.stdout
    peer = start({"dir": tmp_path, "dbfilename": "some.rdb"}, binary=peers.binary("redis-7.0"))
    backups.assert_same_data(expected, backups.record(peer).data)


def test_an_rdb_file_of_one_database_has_no_index_of_another(start, archive, tmp_path):
    server = start(SERVER_CONFIG)
    execute(server, "FT.CREATE wanted SCHEMA t TEXT; HSET k t a; SELECT 3; FT.CREATE other SCHEMA t TEXT")
    archive.run(server).stop()
    archive.command("restore", "--rdb", tmp_path / "dump.rdb", "--db", 0, "--to-db", 3)
    with start({"dir": tmp_path}).client() as c:
        assert c("FT._LIST") == [] and c("SELECT", 3) == "OK" and len(c("FT._LIST")) == 1


def test_commands_that_are_propagated_as_scripts_have_known_keys(start, archive):
    server, destination = start({**SERVER_CONFIG, "client-output-buffer-limit": "replica 2mb 0 0"}), start()
    writer = archive.run(server)
    execute(server, "XADD a IDMP p 1 * f v; XADD w 1-1 f v; XGROUP CREATE w g 0; XNACK w g FAIL IDS 1 1-1 RETRYCOUNT 7 FORCE;"
                    "XCFGSET w IDMP-MAXSIZE 9; CMS.INITBYDIM large 100000 2; COPY large w2 DB 1")
    writer.stop()
    assert "loading all keys" not in restore_into(archive, destination, "--match", "w*").stderr
    assert digests(destination, "*") == digests(server, "w*")
    assert run(destination, "XPENDING", "w", "g", "-", "+", 1)[0][3] == 7
    assert [event.command.split()[0] for event in backups.history(archive, "w")][-2:] == ["XNACK", "XCFGSET"]
    assert [(event.db, event.kind, event.command.split()[0]) for event in backups.history(archive, "w2")] == [("1", "changed", "COPY")]


def test_a_full_namespace_does_not_keep_other_keys_from_being_restored(start, archive):
    server, destination = start(SERVER_CONFIG), start({"namespace": "small small: maxmemory 1mb policy noeviction"})
    execute(server, "DEBUG POPULATE 100 small 50000; SELECT 1; SET other 1")
    archive.run(server).stop()
    assert "OOM namespace 'small'" in restore_into(archive, destination, status=1).stderr
    assert digests(destination, "other") == digests(server, "other")


def test_evictions_in_the_destination_are_reported(start, archive):
    server = start(SERVER_CONFIG)
    assert run(server, "DEBUG", "POPULATE", 3000, "key", 2000) == "OK"
    archive.run(server).stop()
    destination = start({"maxmemory-policy": "allkeys-lru"})
    assert "evicted" not in restore_into(archive, destination, "--match", "key:1").stdout
    run(destination, "CONFIG", "SET", "maxmemory", int(destination.info("memory")["used_memory"]) + (2 << 20))
    done = restore_into(archive, destination, "--replace")
    evicted = int(done.stdout.partition("Keys evicted by the destination meanwhile: ")[2] or 0)
    assert 1000 < evicted <= int(destination.info("stats")["evicted_keys"]) and "Raise maxmemory" in done.stderr


@pytest.mark.parametrize("kind", ["keel", "redis-7.0"])
def test_renamed_commands_are_recognized(start, new_archive, kind):
    wipe = "wipe" + "0123456789" * 4
    config = dict(SERVER_CONFIG, **{"rename-command": ["FLUSHALL " + wipe, "DEL erase"], "shutdown-timeout": 0})
    server = start(config, binary=None if kind == "keel" else peers.binary(kind))
    option = ["--rename-command", "FLUSHALL=%s,del=ERASE" % wipe]
    informed, uninformed = new_archive(), new_archive()
    informed.options += option
    writers = [archive.run(server) for archive in (informed, uninformed)]
    before = write(server, ["MSET", "a", 1, "b", 2], ["ERASE", "b"])
    write(server, [wipe])
    informed.command("restore", "--before-flush", "--into", address(server))
    backups.assert_same_data(before.data, backups.record(server).data)
    for writer in writers:
        writer.stop()
    assert "Keys loaded: 1" in informed.command("verify", "--load").stdout
    assert "Keys to restore: 0" in restore_into(informed, server, "--before-flush", "--match", "b", "--dry-run").stdout

    if kind == "keel":  # it replicates the original names
        assert "Keys loaded: 1" in uninformed.command("verify", "--load").stdout
        return
    assert "--rename-command" in uninformed.refusal("--before-flush")
    assert "--rename-command" in uninformed.command("history", "a").stderr
    assert "--rename-command" in uninformed.command("verify", "--load", status=1).stderr
    assert backups.history(uninformed, "b")[-1].kind == "named"
    flush = backups.history(uninformed, "a", *option)[1]
    assert flush.command == "FLUSHALL" and "Keys restored: 1" in restore_into(uninformed, start(), *flush.restore, *option).stdout


def test_a_time_may_have_the_layout_of_date_the_log_or_slowlog(start, archive):
    archive.location = keel.ROOT + "/tests/e2e/backup_format_1/plain"
    archive.environment["TZ"] = "CET-1CEST,M3.5.0,M10.5.0/3"
    for text in ("27 Dec 2026 10:06:31.379", "Sun Dec 27 10:06:31.379 CET 2026", "2026-12-27 09:06:31.379 GMT", "1798362391379"):
        done = archive.command("restore", "--at", text, "--dry-run", "--dir", archive.new_path())
        assert "the state at 2026-12-27T09:06:31.379Z" in done.stdout
        assert ("this machine's time zone" in done.stderr) == text.startswith("27 Dec")
    for text in ("2026-12-27T09:06Z", "1798362360"):
        assert "cannot restore 2026-12-27T09:06:00.000Z" in archive.refusal("--at", text)
    assert "needs a time zone" in archive.command("restore", "--at", "2026-12-27 09:06", "--dir", "unused", status=2).stderr
