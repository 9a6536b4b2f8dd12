# SPDX-License-Identifier: BSD-3-Clause
"""encryption-key-file: what reaches the disk, missing keys, and enabling, rotating and disabling it online."""
import functools
import os
import pathlib
import shutil
import subprocess

import pytest

import clusters
import data
import keel
from aof import FOLDER, crash, digest, incremental, persistence, rewritten
from encryption import (A, B, C, PLANTED, header_key_ids, key_file, key_id, kill, leaks, plant, refusal, restart_with,
                        set_key_file, settings, wait_for_status)
from group import call, linked, replica_of, replication, syncs, together
from keel import both_snapshot_methods, config_get, keel_only, plain_only, wait_for
from levels import voter_group, wait_until_ready
from metrics_port import monitored, problems
from resp import Error, encode

pytestmark = keel_only
NO_AOF = {"appendonly": "no"}
STALL_US = 60_000_000


@pytest.fixture
def keys(tmp_path):
    return functools.partial(key_file, tmp_path)


@pytest.fixture
def saved(start):
    """Starts a server that has planted data in its snapshot, and in its AOF if it has one."""
    def start_saved(path, config=None):
        server = start(settings(path, config))
        plant(server)
        assert call(server, "SAVE") == "OK"
        return server
    return start_saved


# ---- Files

@pytest.mark.parametrize("ring, preamble", [([A], "yes"), ([A], "no"), ([], "yes")], ids=["rdb base", "command base", "control"])
@both_snapshot_methods
def test_no_file_has_a_planted_key_or_value(start, keys, ring, preamble):
    server = start(settings(keys(*ring), {"aof-use-rdb-preamble": preamble, "aof-disable-auto-gc": "yes"}))
    plant(server)
    with server.client() as c:
        data.fill(c)
        c("BGREWRITEAOF")
        rewritten(server)
        c("BGSAVE")
        wait_for(lambda: "dump.rdb" in server.files() and persistence(server)["rdb_bgsave_in_progress"] == "0")
        plant(server, "later")
        assert c("WAITAOF", 1, 0, 0) == [1, 0]
        unencrypted = {"dump.rdb", "appendonly.aof.1.incr.aof", "appendonly.aof.2.base.rdb", "appendonly.aof.2.incr.aof"}
        assert leaks(server) == (set() if ring else unencrypted)
        before = digest(server)
        for command in ("RELOAD", "LOADAOF"):
            assert c("DEBUG", command) == "OK" and digest(server) == before
        assert A not in server.log() + str(c("INFO", "everything")) + str(c("CONFIG", "GET", "*"))
    assert digest(crash(server)) == before
    info = wait_for_status(server, "on" if ring else "off", *ring)
    assert info["aof_rewrites"] == info["rdb_saves"] == "0"
    assert ("bio_key_usage" in server.thread_names()) == bool(ring)


def test_default_settings(start, keys):
    port = keel.free_port()
    server = start({"port": port, "bind": "127.0.0.1", "encryption-key-file": keys(A)}, base=False)
    plant(server)
    assert set_key_file(server, "").endswith("can't set protected config")
    assert call(server.restart(), "DBSIZE") == 5 and header_key_ids(server) == {key_id(A)}


def test_the_status_covers_the_tier(start, keys):
    server = start(settings("", {**NO_AOF, "tier-mode": "disk", "tier-always": "yes", "tier-max-size": "64mb"}))
    plant(server)
    wait_for(lambda: leaks(server) == {"values.log"})
    with server.client() as c:
        _, info = c.pipeline([["MULTI"], ["CONFIG", "SET", "encryption-key-file", keys(A)], ["INFO", "persistence"], ["EXEC"]])[-1]
    assert b"encryption_status:converting" in info and b"encryption_plain_files:1" in info
    wait_for_status(server, "on", A)
    assert not leaks(server)


# ---- Missing keys

@pytest.mark.parametrize("config, name", [({}, FOLDER + "/appendonly.aof.1.base.rdb"), (NO_AOF, "dump.rdb")], ids=["aof", "rdb"])
def test_a_missing_or_wrong_key_stops_startup(saved, keys, config, name):
    server = saved(keys(A), config)
    before = digest(server)
    shutil.copy(server.file("dump.rdb"), server.file("temp-4194303.rdb"))
    for path in ("", keys(B), keys(B, C)):
        expected = "%s is encrypted with the key %s, which is missing" % (server.file(name), key_id(A))
        assert expected in refusal(server, path)
        checked = subprocess.run([keel.BINARY, "--check-config", server.config_file, *server.args],
                                 capture_output=True, text=True, timeout=60)
        assert checked.returncode == 1 and expected in checked.stderr
    assert digest(restart_with(server, keys(A))) == before


def test_an_older_aof_is_not_loaded_in_place_of_a_snapshot_without_its_key(saved, keys):
    server = saved("")
    assert call(server, "CONFIG", "SET", "appendonly", "no") == "OK"
    plant(server, "only in the snapshot")
    assert set_key_file(server, keys(A)) == "OK"
    wait_for_status(server, "stale-files", A)
    assert server.file("dump.rdb") in refusal(server, "")
    assert call(restart_with(server, keys(A)), "DBSIZE") == 10
    wait_for_status(server, "on", A)


def test_invalid_key_files(saved, keys, tmp_path):
    server = saved(keys(A))
    os.mkfifo(tmp_path / "pipe")
    paths = [str(tmp_path), str(tmp_path / "pipe"), str(tmp_path / "absent"), keys("# none", name="empty"), keys(A, B[:-1], name="short")]
    for path in paths:
        reply = set_key_file(server, path)
        assert "Can't load encryption-key-file" in reply and path in reply and B[:8] not in reply
    assert wait_for_status(server, "on", A)["aof_rewrites"] == "0"
    for path in paths:
        assert path in refusal(server, path)


def test_a_key_file_from_windows(saved, keys):
    server = saved(keys(A))
    assert set_key_file(server, keys("\ufeff# keys\r", "\r", " %s # current\r" % A.upper(), name="edited")) == "OK"
    assert wait_for_status(server, "on", A)["aof_rewrites"] == "0"


# ---- Changes

@pytest.mark.parametrize("config", [{}, NO_AOF], ids=["aof", "rdb"])
@both_snapshot_methods
def test_enabling_rotating_and_disabling_online(saved, keys, config):
    server = saved("", config)
    before = digest(server)
    for ring in ([A], [B, A], []):
        assert set_key_file(server, keys(*ring, name="edited in place")) == "OK"
        current = ring[:1]
        info = wait_for_status(server, "on" if ring else "off", *current)
        assert info["encryption_stale_files"] == "0" and info["encryption_key_id"] == "".join(map(key_id, current))
        assert header_key_ids(server) == set(map(key_id, current))
        wait_for(lambda: bool(leaks(server)) != bool(ring))
        assert set_key_file(server, keys(*current, name="edited in place")) == "OK"
        assert call(server, "CONFIG", "REWRITE") == "OK"
        assert digest(crash(server)) == before


def test_startup_converts_files(saved, keys):
    server = saved("")
    before = digest(server)
    for ring in ([A], [B, A]):
        with server.client() as c:  # the incremental file must not be empty
            assert c.pipeline([["SET", "k", 1], ["DEL", "k"], ["WAITAOF", 1, 0, 0]]) == ["OK", 1, [1, 0]]
        wait_for_status(restart_with(server, keys(*ring)), "on", ring[0])
        assert header_key_ids(server) == {key_id(ring[0])} and not leaks(server)
    assert digest(restart_with(server, keys(B))) == before


@pytest.mark.parametrize("ring", [[], [A]], ids=["enabling", "rotating"])
def test_the_snapshot_of_an_earlier_process_is_converted_online(saved, keys, ring):
    server = crash(saved(keys(*ring)))
    assert set_key_file(server, keys(B, A)) == "OK"
    wait_for_status(server, "on", B)
    assert header_key_ids(server) == {key_id(B)} and "dump.rdb.unread" not in server.files()


@pytest.mark.parametrize("ring", [[], [A]], ids=["enabling", "rotating"])
def test_startup_does_not_append_writes_to_a_stale_file(start, keys, ring):
    server = start(settings(keys(*ring), {"appendfsync": "always"}))
    assert call(server, "SET", "text", "a") == "OK"
    kill(server)
    base = pathlib.Path(server.file(FOLDER + "/appendonly.aof.1.base.rdb"))
    base.write_bytes(encode("SET", "text", "a") + encode("INCR", "text"))  # the failure prevents a conversion
    for _ in range(2):
        restart_with(server, keys(B, A))
    plant(server)
    assert not leaks(server) and key_id(B) in header_key_ids(server)
    assert call(crash(server), "DBSIZE") == 6 and incremental(server).endswith(".2.incr.aof")


@pytest.mark.parametrize("ring, suffix, writes", [([A], "rdb", True), ([A], "aof", False), ([], "rdb", False), ([], "aof", True)])
def test_a_base_that_has_lost_its_contents_stops_startup(saved, keys, ring, suffix, writes):
    server = saved(keys(*ring), {"aof-use-rdb-preamble": "yes" if suffix == "rdb" else "no"})
    call(server, "BGREWRITEAOF")
    rewritten(server)
    if writes:
        plant(server, "later")
    kill(server)
    base = server.file(FOLDER + "/appendonly.aof.2.base." + suffix)
    os.truncate(base, 0)
    assert base + " is empty" in refusal(server, keys(*ring))


def test_the_first_base_of_commands_must_not_be_empty(start):
    server = start(settings("", {"appendonly": "no", "aof-use-rdb-preamble": "no"}))
    plant(server)
    assert call(server, "CONFIG", "SET", "appendonly", "yes") == "OK"
    rewritten(server)
    assert call(server, "CONFIG", "REWRITE") == "OK"
    kill(server)
    base = server.file(FOLDER + "/appendonly.aof.1.base.aof")
    os.truncate(base, 0)
    assert base + " is empty" in refusal(server, "")


def cut_manifest(server, line):
    manifest = pathlib.Path(server.file(FOLDER + "/appendonly.aof.manifest"))
    manifest.write_text(manifest.read_text().partition(line)[0])


def test_startup_marks_a_base_that_another_server_wrote(saved):
    server = saved("", {"aof-use-rdb-preamble": "no"})
    kill(server)
    cut_manifest(server, "#KEEL-BASE")
    assert call(restart_with(server, ""), "SAVE") == "OK"
    wait_for(lambda: "#KEEL-MANIFEST" in server.text(FOLDER + "/appendonly.aof.manifest"))  # now like one of keel 0.1.0
    kill(restart_with(server, ""))
    base = server.file(FOLDER + "/appendonly.aof.1.base.aof")
    os.truncate(base, 0)
    assert base + " is empty" in refusal(server, "")


@pytest.mark.parametrize("update", ["BGREWRITEAOF", "SAVE"])
@pytest.mark.parametrize("number, commands", [(1, b""), (2, encode("SET", "old", 1)), (2, b"")], ids=["new", "rewritten", "unused"])
def test_the_empty_base_of_redis_loads_after_keel_has_updated_the_manifest(start, tmp_path, number, commands, update):
    directory, stem = tmp_path / FOLDER, f"appendonly.aof.{number}"
    directory.mkdir()
    (directory / f"{stem}.base.aof").touch()
    (directory / f"{stem}.incr.aof").write_bytes(commands)
    manifest = directory / "appendonly.aof.manifest"
    manifest.write_text(f"file {stem}.base.aof seq {number} type b\nfile {stem}.incr.aof seq {number} type i\n")
    delay = STALL_US if update == "BGREWRITEAOF" else 0
    server = start(settings("", {"dir": tmp_path, "save": '""', "rdb-key-save-delay": delay, "appendfsync": "always"}))
    assert call(server, "SET", "new", 1) == "OK"
    call(server, update)
    wait_for(lambda: "#KEEL-MANIFEST" in manifest.read_text())
    assert call(restart_with(server, ""), "DBSIZE") == 1 + bool(commands) and f"{stem}.base.aof" in manifest.read_text()


@pytest.mark.parametrize("restarts", [False, True])
def test_an_empty_base_is_reported_and_the_snapshot_is_kept(saved, keys, restarts):
    server = saved(keys(A))
    call(server, "BGREWRITEAOF")
    rewritten(server)
    kill(server)
    base, snapshot = server.file(FOLDER + "/appendonly.aof.2.base.rdb"), pathlib.Path(server.file("dump.rdb")).read_bytes()
    os.truncate(base, 0)
    cut_manifest(server, "#KEEL-MANIFEST")
    assert base + " is empty. Data may be missing" in restart_with(server, keys(B, A)).log()
    info = wait_for_status(server, "stale-files", B, A)
    assert info["aof_rewrites"] == info["rdb_saves"] == "0"
    if restarts:
        call(server, "BGREWRITEAOF")
        rewritten(server)
        wait_for_status(crash(server), "stale-files", B, A)
    assert call(server, "SAVE") == "OK"
    assert pathlib.Path(server.file("dump.rdb.unread")).read_bytes() == snapshot


@pytest.mark.parametrize("name", ["1.incr.aof", "1.base.aof"])
def test_startup_does_not_convert_the_snapshot_if_an_aof_file_is_empty(saved, keys, name):
    server = saved(keys(A), {"aof-use-rdb-preamble": "no"})
    kill(server)
    snapshot = pathlib.Path(server.file("dump.rdb"))
    before = snapshot.read_bytes()
    os.truncate(server.file(f"{FOLDER}/appendonly.aof.{name}"), 0)
    if "base" in name:
        cut_manifest(server, "#KEEL-MANIFEST")
    restart_with(server, keys(B, A))
    wait_for(lambda: persistence(server)["encryption_status"] != "converting", 30)
    assert snapshot.read_bytes() == before and "has an empty file" in server.log()
    assert set_key_file(server, keys(B, A)) == "OK"
    wait_for_status(server, "on", B)


@pytest.mark.parametrize("line", ["#KEEL-BASE", "#KEEL-MANIFEST"], ids=["unmarked", "marked"])
@pytest.mark.parametrize("index", [0, 1], ids=["primary", "replica"])
def test_a_voter_with_an_emptied_base_gets_its_data_back(start, index, line):
    # Without an offset, a replica cannot rule out that its primary has restarted empty, and would wait for a minute.
    servers = voter_group(start, {"appendonly": "yes", "aof-use-rdb-preamble": "no", "replica-keep-data-time": 1})
    server = servers[index]
    assert call(servers[0], "CONSISTENCY", "STRONG", "SET", "early", 1) == "OK"
    together(*servers)
    rewritten(server, index)  # a full sync causes one
    call(server, "BGREWRITEAOF")
    rewritten(server, index + 1)
    # An unfinished rewrite leaves an incremental file without writes.
    assert call(server, "CONFIG", "SET", "rdb-key-save-delay", STALL_US, "save", "") == "OK"
    last = incremental(server)
    call(server, "BGREWRITEAOF")
    wait_for(lambda: incremental(server) != last)
    assert call(servers[0], "CONSISTENCY", "STRONG", "SET", "late", 1) == "OK"
    together(*servers)
    kill(server)
    for base in pathlib.Path(server.file(FOLDER)).glob("*.base.aof"):
        os.truncate(base, 0)
    cut_manifest(server, line)
    restart_with(server, "")
    wait_until_ready(servers)
    assert [call(one, "MGET", "early", "late") for one in servers] == [[b"1", b"1"]] * 3


@pytest.mark.parametrize("ring", [[], [A]], ids=["plain", "encrypted"])
def test_a_voter_keeps_its_offset_with_the_empty_base_of_redis(start, keys, tmp_path, ring):
    directory, stem = tmp_path / FOLDER, "appendonly.aof.1"
    directory.mkdir()
    base = directory / f"{stem}.base.aof"
    base.touch()
    (directory / f"{stem}.incr.aof").touch()
    (directory / "appendonly.aof.manifest").write_text(f"file {base.name} seq 1 type b\nfile {stem}.incr.aof seq 1 type i\n")
    server = start(settings(keys(*ring), {"dir": tmp_path, "consistency-voters": 1}))
    wait_until_ready([server])
    assert call(server, "CONSISTENCY", "STRONG", "SET", "key", "v" * 100_000) == "OK"
    wait_until_ready([restart_with(server, keys(*ring))])
    assert int(replication(server)["master_repl_offset"]) > 100_000 and base.stat().st_size == 0


def test_startup_keeps_an_aof_with_failed_commands(saved, keys):
    server = saved("")
    server.kill(), server.wait_exit()
    with open(incremental(server), "ab") as f:
        f.write(encode("INCR", "{%s}" % PLANTED))
    info = wait_for_status(restart_with(server, keys(A)), "stale-files", A)
    assert (info["aof_load_commands_failed"], info["aof_rewrites"], info["encryption_plain_files"]) == ("1", "0", "3")
    assert set_key_file(server, keys(A)) == "OK"
    wait_for_status(server, "on", A)


def test_a_refused_config_set_changes_nothing(saved, keys):
    server = saved(keys(A))
    with server.client() as c:
        assert "is encrypted with the key %s, which is missing" % key_id(A) in set_key_file(server, keys(B))
        assert "tier-mode" in c("CONFIG", "SET", "encryption-key-file", keys(B, A), "tier-mode", "disk")
        assert "in a separate command" in c("CONFIG", "SET", "appendonly", "yes", "encryption-key-file", keys(B, A))
        assert c("CONFIG", "SET", "hz", 20) == c("SAVE") == "OK"
        assert config_get(c, "encryption-key-file") == keys(A)
    assert header_key_ids(server) == {key_id(A)}


def test_the_key_of_a_running_save_stays_needed(start, keys):
    server = start(settings(keys(A), {**NO_AOF, "rdb-key-save-delay": STALL_US, "snapshot-method": "fork"}))
    plant(server)
    call(server, "BGSAVE")
    call(server, "CONFIG", "SET", "rdb-key-save-delay", 0)
    assert "A running save" in set_key_file(server, keys(B))
    assert set_key_file(server, keys(B, A)) == "OK"
    wait_for_status(server, "converting", B, A)
    assert "A running save" in set_key_file(server, keys(B))
    assert not isinstance(call(server, "BGSAVE", "CANCEL"), Error)
    wait_for_status(server, "on", B)
    assert set_key_file(server, keys(B)) == "OK"


@both_snapshot_methods
def test_a_change_during_a_conversion(saved, keys):
    server = saved(keys(A), {"rdb-key-save-delay": 30_000})
    assert set_key_file(server, keys(B, A)) == "OK"
    server.wait_log("rewriting started")
    plant(server, "later")
    assert set_key_file(server, keys(C, B, A)) == "OK"
    wait_for_status(server, "on", C)
    assert call(restart_with(server, keys(C)), "DBSIZE") == 10


def test_files_that_are_not_converted_are_reported(saved, keys):
    server = saved(keys(A), {"save": '""'})
    assert call(server, "CONFIG", "SET", "appendonly", "no") == "OK"
    kept = [server.file(name) for name in ("dump.rdb.unread", "temp-7.rdb", FOLDER + "/appendonly.aof.1.incr.aof.cut")]
    for path in kept:
        pathlib.Path(path).write_text(PLANTED)
    assert set_key_file(server, keys(B, A)) == "OK"
    info = wait_for_status(server, "stale-files", B, A)
    assert (info["encryption_stale_files"], info["encryption_plain_files"], info["rdb_saves"]) == ("6", "3", "1")
    assert all(path + " is not encrypted" in server.log() for path in kept)
    assert server.file("dump.rdb") in set_key_file(server, keys(B))
    assert call(server, "SAVE") == set_key_file(server, keys(B)) == "OK"
    assert "base.rdb is encrypted with the key %s, which this server does not have" % key_id(A) in server.log()
    wait_for_status(restart_with(server, keys(B), "--appendonly", "no"), "stale-files", B, A)
    shutil.rmtree(server.file(FOLDER))
    for path in kept:
        pathlib.Path(path).unlink(missing_ok=True)
    wait_for_status(server, "on", B)


def test_a_snapshot_that_is_copied_in_is_not_replaced(start, saved, keys):
    backup, server = saved("", NO_AOF), start(settings(keys(A), NO_AOF))
    shutil.copy(backup.file("dump.rdb"), server.dir)
    assert wait_for_status(server, "stale-files", A)["rdb_saves"] == "0"
    server.wait_log("dump.rdb is not encrypted")
    assert set_key_file(server, keys(A)) == "OK"
    assert wait_for_status(server, "stale-files", A)["rdb_saves"] == "0"
    assert digest(crash(server)) == digest(backup)
    wait_for_status(server, "on", A)


def test_a_relative_path_and_the_aof_survive_a_change_of_dir(saved, tmp_path):
    server = saved("")
    path = key_file(pathlib.Path(server.dir), A, name="relative.key")
    os.chmod(path, 0o644)
    assert set_key_file(server, "relative.key") == "OK"
    assert "is readable by all users" in server.log() and "is in `dir`" in server.log()
    wait_for_status(server, "on", A)
    with server.client() as c:
        assert c("CONFIG", "SET", "dir", str(tmp_path)) == "OK"
        assert config_get(c, "encryption-key-file") == path
    assert server.file(FOLDER) in set_key_file(server, key_file(tmp_path, B))


# ---- Replication

@pytest.mark.parametrize("config", [{}, NO_AOF], ids=["aof", "rdb"])
def test_a_replica_uses_its_own_key(start, saved, keys, config):
    primary, replica = saved(keys(A)), saved(keys(B), config)
    call(replica, "REPLICAOF", "127.0.0.1", primary.port)
    linked(replica)
    plant(primary, "later")
    together(primary, replica)
    assert not leaks(replica) and not leaks(primary) and header_key_ids(replica) == {key_id(B)}
    assert set_key_file(replica, keys(C, B)) == "OK"
    wait_for_status(replica, "on", C)
    linked(restart_with(replica, keys(C), "--replicaof", "127.0.0.1", str(primary.port)))
    together(primary, replica)
    assert tuple(syncs(primary)) == (1, 1)


def test_a_replica_keeps_its_position_when_startup_switches_files(start, keys):
    primary = start(settings(""))
    replica = replica_of(start, primary, settings("", {"appendfsync": "always", "snapshot-method": "fork"}))
    linked(replica)
    with primary.client() as c:
        assert c.pipeline([["SELECT", 3], ["INCR", "counter"], ["WAITAOF", 0, 1, 0]])[-1][1] == 1
        for _ in range(2):
            linked(restart_with(replica, keys(A), "--rdb-key-save-delay", str(STALL_US)))
        assert c.pipeline([["INCR", "counter"], ["WAITAOF", 0, 1, 0]])[-1][1] == 1
    linked(restart_with(replica, keys(A)))
    assert digest(replica) == digest(primary) and tuple(syncs(primary)) == (1, 3)


def test_a_rotation_during_a_full_sync(start, keys):
    replica = start(settings(keys(A), NO_AOF))
    primary = start(settings("", {**NO_AOF, "save": '""', "snapshot-method": "fork", "rdb-key-save-delay": 100_000}))
    with primary.client() as c:
        c.pipeline([["SET", number, PLANTED * 50_000] for number in range(16)])
    call(replica, "REPLICAOF", "127.0.0.1", primary.port)
    wait_for(lambda: header_key_ids(replica), what="the first bytes of the received snapshot")
    assert not leaks(replica)
    wait_for(lambda: "LOADING" not in set_key_file(replica, keys(B)))
    assert persistence(replica)["encryption_key_id"] == key_id(A)
    wait_for(lambda: set_key_file(replica, keys(B, A)) == "OK")
    wait_for_status(replica, "on", B)
    assert digest(restart_with(replica, keys(B))) == digest(primary)


@pytest.mark.skipif(not keel.PEER, reason="no redis-server")
@plain_only
def test_replication_through_redis(start, saved, keys):
    primary = saved(keys(A))
    redis = replica_of(start, primary, binary=keel.PEER)
    linked(redis)
    replica = replica_of(start, redis, settings(keys(B)))
    linked(replica)
    assert digest(replica) == digest(primary) and not leaks(replica)


def test_voters_restart_after_a_rotation(start, keys):
    config = settings(keys(A), {"consistency-voters": 3})
    primary = start(config)
    voters = [primary] + [replica_of(start, primary, config) for _ in range(2)]
    wait_for(lambda: replication(primary)["consistency_state"] == "ready")
    plant(primary)
    together(*voters)
    assert [set_key_file(voter, keys(B, A)) for voter in voters] == ["OK"] * 3
    for voter in voters:
        wait_for_status(voter, "on", B)
        assert header_key_ids(voter) == {key_id(B)} and not leaks(voter)
    linked(restart_with(voters[1], keys(B)))
    wait_for(lambda: replication(voters[1])["consistency_state"] == "ready")
    together(*voters)


@plain_only
def test_a_cluster_node_restarts_after_a_rotation(start, keys):
    nodes = [clusters.start_node(start, config=settings(keys(key))) for key in (A, B)]
    clusters.form(nodes)
    written = clusters.fill(nodes, 100, PLANTED)
    assert set_key_file(nodes[0], keys(C, A)) == "OK"
    wait_for_status(nodes[0], "on", C)
    restart_with(nodes[0], keys(C))
    clusters.agreed(nodes)
    assert not clusters.missing(nodes, written) and not any(map(leaks, nodes))


# ---- Problems

def wait_for_key_file(server, status, *expected_problems):
    wait_for(lambda: persistence(server)["encryption_key_file_status"] == status, 40, 0.05, "encryption_key_file_status:" + status)
    assert {name for name in problems(server) if name.startswith("encryption_")} == set(expected_problems)


def test_a_key_file_without_a_needed_key_is_a_problem_until_it_is_restored(saved, keys):
    path = keys(A, name="data.key")
    server = saved(path, monitored())
    os.replace(keys(B), path)
    wait_for_key_file(server, "key-missing", "encryption_key_missing")
    os.replace(keys(B, A), path)  # the first step of a rotation
    wait_for_key_file(server, "ok")
    os.remove(path)
    wait_for_key_file(server, "unreadable", "encryption_key_missing")
    os.mkfifo(path)
    server.wait_log("could not decrypt the data files: .* is a pipe", 40)
    os.replace(keys(A), path)
    wait_for_key_file(server, "ok")
    assert server.log().count("%s lacks the key %s" % (path, key_id(A))) == 1


def test_the_data_survives_the_loss_of_its_key(saved, keys):
    path = keys(A, name="data.key")
    server = saved(path, monitored())
    before = digest(server)
    os.replace(keys(B), path)
    wait_for_key_file(server, "key-missing", "encryption_key_missing")
    assert set_key_file(server, "") == "OK"
    wait_for_status(server, "off")
    wait_for_key_file(server, "ok")
    assert set_key_file(server, path) == "OK"
    wait_for_status(server, "on", B)
    assert digest(crash(server)) == before


def test_a_plain_snapshot_that_remains_is_a_problem(saved, keys):
    server = saved("", monitored({**NO_AOF, "save": '""'}))
    restart_with(server, keys(A))
    wait_for_status(server, "stale-files", A)
    wait_for_key_file(server, "ok", "encryption_stale_files")
    assert call(server, "SAVE") == "OK"
    wait_for_status(server, "on", A)
    wait_for_key_file(server, "ok")


def test_another_key_file_needs_a_config_rewrite(saved, keys):
    server = saved(keys(A))
    assert set_key_file(server, keys(A)) == "OK" and "CONFIG REWRITE" not in server.log()
    assert set_key_file(server, keys(B, A)) == "OK"
    server.wait_log("The key file is now .*b-a.key. A restart needs it: run CONFIG REWRITE")


@pytest.mark.parametrize("ring", [[], [A]], ids=["enabled", "moved"])
def test_a_key_file_that_a_restart_would_not_read_is_a_problem(saved, keys, ring):
    server = saved(keys(*ring), monitored())
    assert set_key_file(server, keys(B, A)) == "OK"
    wait_for_status(server, "on", B)
    wait_for_key_file(server, "not-configured", "encryption_not_configured")
    assert call(server, "CONFIG", "REWRITE") == "OK"
    wait_for_key_file(server, "ok")
    assert call(crash(server), "DBSIZE") == 5


def test_the_key_file_stays_configured_until_the_end_of_disabling(saved, keys):
    server = saved(keys(A), monitored({**NO_AOF, "save": '""'}))
    assert set_key_file(server, "") == "OK"
    assert "a restart needs encryption-key-file" in call(server, "CONFIG", "REWRITE")
    with open(server.config_file, "a") as file:
        file.write('encryption-key-file ""\n')
    wait_for_status(server, "stale-files", A)
    wait_for_key_file(server, "not-configured", "encryption_not_configured", "encryption_stale_files")
    assert call(server, "SAVE") == "OK"
    wait_for_key_file(server, "ok")
    assert call(server, "CONFIG", "REWRITE") == "OK"


def test_a_key_file_that_is_removed_from_the_configuration_is_a_problem(saved, keys):
    server = saved(keys(A), monitored())
    with open(server.config_file, "a") as file:
        file.write('encryption-key-file ""\n')
    wait_for_key_file(server, "not-configured", "encryption_not_configured")
