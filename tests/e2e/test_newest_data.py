# SPDX-License-Identifier: BSD-3-Clause
"""AOF and snapshot side by side: which of them a start loads, and that what it does not read is named and kept."""
import errno
import os
import re
import shutil
import signal

import pytest

import keel
from aof import FOLDER, MANIFEST, again, digest, log_of, persistence, rewritten
from keel import both_snapshot_methods, keel_only, wait_for
from surroundings import Refused

pytestmark = keel_only


def stopped(server, how=signal.SIGTERM):
    server.kill(how)
    server.wait_exit()


def restarted(server, appendonly):
    server.args = ["--appendonly", appendonly]
    return again(server)


def bgsave(server, c):
    saves = int(persistence(server)["rdb_saves"])
    assert c("BGSAVE") == "Background saving started"
    wait_for(lambda: int(persistence(server)["rdb_saves"]) > saves and persistence(server)["rdb_bgsave_in_progress"] == "0")


def snapshots(server):
    return sorted(name for name in os.listdir(server.dir) if "rdb" in name and not name.endswith(".lock"))


@pytest.mark.parametrize("save", ["SAVE", "BGSAVE", "at the end"])
def test_saved_while_the_aof_was_off(start, save):
    server = log_of(start, {"save": "3600 1000000" if save == "at the end" else '""'})
    with server.client() as c:
        c("SET", "old", "1")
        assert c("CONFIG", "SET", "appendonly", "no") == "OK"
        c("SET", "new", "1")
        if save == "SAVE":
            assert c("SAVE") == "OK"
        elif save == "BGSAVE":
            bgsave(server, c)
    stopped(server, signal.SIGTERM if save == "at the end" else signal.SIGKILL)
    again(server)
    with server.client() as c:
        assert c("MGET", "old", "new") == [b"1", b"1"]
        c("SET", "newest", "1")
    stopped(server, signal.SIGKILL)
    again(server)  # from now on the AOF has more
    with server.client() as c:
        assert c("MGET", "old", "new", "newest") == [b"1", b"1", b"1"]
    assert "is not loaded" not in server.log()


def change_with_the_aof_off(c):
    """The AOF has a key with an old value, the server 3001 keys; a child that reads them is slow."""
    c("SET", "a", "1")
    c("CONFIG", "SET", "appendonly", "no")
    c("DEBUG", "POPULATE", "3000")
    c("SET", "a", "2")
    c("CONFIG", "SET", "rdb-key-save-delay", "1000")


@pytest.mark.parametrize("rewrite", ["CONFIG SET", "BGREWRITEAOF"])
@pytest.mark.parametrize("end", ["SHUTDOWN FORCE", "SAVE and a kill"])
@both_snapshot_methods
def test_saved_while_the_aof_gets_a_base(start, rewrite, end):
    """The base that would have all data never gets there."""
    server = log_of(start, {"save": "3600 1000000"})
    with server.client() as c:
        change_with_the_aof_off(c)
        if rewrite == "CONFIG SET":
            assert c("CONFIG", "SET", "appendonly", "yes") == "OK"
        else:
            assert c("BGREWRITEAOF") == "Background append only file rewriting started"
        wait_for(lambda: persistence(server)["aof_rewrite_in_progress"] == "1")
        c("CONFIG", "SET", "rdb-key-save-delay", "0")
        c("SET", "a", "3")
        if end == "SHUTDOWN FORCE":
            c.send("SHUTDOWN", "SAVE", "FORCE")
            server.wait_exit()
        else:
            assert c("SAVE") == "OK"
            stopped(server, signal.SIGKILL)
    again(server)
    with server.client() as c:
        assert c("GET", "a") == b"3" and c("DBSIZE") == 3001


def test_the_aof_was_switched_on_during_a_save(start):
    server = log_of(start, {"save": "3600 1000000"})
    with server.client() as c:
        change_with_the_aof_off(c)
        c("BGSAVE")
        assert c("CONFIG", "SET", "appendonly", "yes") == "OK"
        wait_for(lambda: persistence(server)["rdb_bgsave_in_progress"] == "0")
    stopped(server, signal.SIGKILL)  # before the AOF has a base, most likely
    again(server)
    with server.client() as c:
        assert c("GET", "a") == b"2" and c("DBSIZE") == 3001


def test_saved_while_the_aof_was_off_from_the_start(start):
    """The snapshot that was loaded then had all that the AOF has."""
    server = log_of(start, {"save": "3600 1000000"})
    with server.client() as c:
        c("SET", "old", "1")
    stopped(server)
    restarted(server, "no")
    assert "is not loaded" not in server.log()
    with server.client() as c:
        c("SET", "new", "1")
    stopped(server)
    restarted(server, "yes")
    with server.client() as c:
        assert c("MGET", "old", "new") == [b"1", b"1"]


@pytest.mark.parametrize("older", [False, True], ids=["no snapshot", "an older one"])
def test_a_start_that_forgot_the_aof_can_be_corrected(start, older):
    server = log_of(start, {"save": "3600 1000000"})
    with server.client() as c:
        if older:
            bgsave(server, c)
            wait_for(lambda: "#KEEL-SNAPSHOT:less:" in server.text(MANIFEST))
        c("SET", "k", "1")
    stopped(server, signal.SIGKILL)
    restarted(server, "no")
    assert "The AOF %s is not loaded" % server.file(MANIFEST) in server.log()
    with server.client() as c:
        assert c("DBSIZE") == 0
        c("SET", "meanwhile", "1")
    stopped(server)
    restarted(server, "yes")
    assert "%s is not loaded" % server.file("dump.rdb") in server.log()
    with server.client() as c:
        assert c("KEYS", "*") == [b"k"] and c("SAVE") == "OK"
    assert snapshots(server) == ["dump.rdb", "dump.rdb.unread"]


def test_a_backup_beside_an_aof_is_named_and_kept(start):
    backup = start()
    with backup.client() as c:
        c("SET", "rescued", "1"), c("SAVE")
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
    stopped(server)
    shutil.copy(backup.file("dump.rdb"), server.file("dump.rdb"))  # it looks new
    again(server)
    with server.client() as c:
        assert c("KEYS", "*") == [b"k"]
        assert "%s is not loaded" % server.file("dump.rdb") in server.log()
        bgsave(server, c)
        assert c("SAVE") == "OK"
    assert snapshots(server) == ["dump.rdb", "dump.rdb.unread"]
    with open(backup.file("dump.rdb"), "rb") as ours, open(server.file("dump.rdb.unread"), "rb") as kept:
        assert ours.read() == kept.read()


def test_its_own_snapshots_are_written_over(start):
    """With both on, each save replaces the last one, before and after a restart."""
    server = log_of(start, {"save": "3600 1000000"})
    for round in range(3):
        with server.client() as c:
            wait_for(lambda: ":same:" not in server.text(MANIFEST))
            before = server.text(MANIFEST)
            c("SET", "k", round)
            bgsave(server, c)
            c("SET", "l", round)
            wait_for(lambda: server.text(MANIFEST) not in ("", before))
        stopped(server, signal.SIGKILL if round == 1 else signal.SIGTERM)
        again(server)
    assert snapshots(server) == ["dump.rdb"]
    assert "is not loaded" not in server.log()


@pytest.mark.parametrize("changed", ["appendfilename", "appenddirname"])
def test_another_name_for_the_aof(start, changed):
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
    stopped(server)
    server.args = ["--" + changed, "other"]
    again(server)
    assert "The AOF %s is not loaded" % server.file(MANIFEST) in server.log()
    stopped(server)
    server.args = []
    again(server)
    with server.client() as c:
        assert c("GET", "k") == b"1"


def test_an_aof_that_was_not_read_is_kept_when_another_begins(start):
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
    stopped(server)
    restarted(server, "no")
    with server.client() as c:
        assert c("CONFIG", "SET", "appendonly", "yes") == "OK"
        wait_for(lambda: persistence(server)["aof_last_bgrewrite_status"] == "ok" and
                 persistence(server)["aof_rewrite_in_progress"] == "0")
    kept = re.findall(r"A file of the old AOF, which was not loaded at startup, is kept as (\S+)", server.log())
    assert any(b"SET\r\n$1\r\nk\r\n$1\r\n1" in open(path, "rb").read() for path in kept)


@pytest.mark.skipif(not keel.PEER, reason="no redis-server to exchange files with")
def test_redis_takes_a_manifest_with_our_lines(start):
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
        c("CONFIG", "SET", "appendonly", "no")
        assert c("SAVE") == "OK"
    before = digest(server)
    stopped(server)
    assert "#KEEL-SNAPSHOT:more:" in server.text(MANIFEST)
    peer = log_of(start, binary=keel.PEER)
    stopped(peer)
    shutil.rmtree(peer.file(FOLDER))
    shutil.copytree(server.file(FOLDER), peer.file(FOLDER))
    again(peer)
    assert digest(peer) == before


@both_snapshot_methods
def test_kills_leave_no_copies_of_its_own_snapshots(start):
    """A rewrite is under way when the process is killed, time after time."""
    server = log_of(start, {"save": "3600 1000000"})
    for round in range(3):
        with server.client() as c:
            c("DEBUG", "POPULATE", "3000"), c("SET", "round", round)
            rewritten(server)  # DEBUG POPULATE schedules a rewrite
            bgsave(server, c)
            c("CONFIG", "SET", "rdb-key-save-delay", "1000")
            c("BGREWRITEAOF")  # or one began by itself
            wait_for(lambda: persistence(server)["aof_rewrite_in_progress"] == "1")
        stopped(server, signal.SIGKILL)
        again(server)
    with server.client() as c:
        assert c("GET", "round") == b"2" and c("SAVE") == "OK"
    assert snapshots(server) == ["dump.rdb"]


@both_snapshot_methods
def test_the_aof_has_more_from_its_first_write_on(start):
    """The last stop left both equal. A rewrite, which would note more, does not come to its end."""
    server = log_of(start, {"save": "3600 1000000"})
    with server.client() as c:
        c("DEBUG", "POPULATE", "3000")
    stopped(server)
    server.args = ["--rdb-key-save-delay", "1000"]
    again(server)
    with server.client() as c:
        assert c("BGREWRITEAOF") == "Background append only file rewriting started"
        assert c("CONFIG", "SET", "appendfsync", "always") == "OK" and c("SET", "precious", "2") == "OK"
    stopped(server, signal.SIGKILL)
    restarted(server, "no")
    assert "The AOF %s is not loaded" % server.file(MANIFEST) in server.log()
    with server.client() as c:
        c("SET", "meanwhile", "1")
    stopped(server)
    restarted(server, "yes")
    with server.client() as c:
        assert c("GET", "precious") == b"2"


@pytest.mark.skipif(os.getuid() != 0, reason="root reads everything, so another user has to serve")
def test_a_backup_that_cannot_be_read_is_kept(start):
    server = log_of(start, nobody=True)
    with server.client() as c:
        c("SET", "k", "1")
    stopped(server)
    with open(server.file("dump.rdb"), "w") as f:
        f.write("a backup of root's")
    os.chmod(server.file("dump.rdb"), 0o600)
    again(server)
    with server.client() as c:
        assert "%s is not loaded" % server.file("dump.rdb") in server.log()
        assert c("SAVE") == "OK"
    with open(server.file("dump.rdb.unread")) as f:
        assert f.read() == "a backup of root's"


def test_an_unread_aof_that_cannot_be_kept_is_not_replaced(start):
    server = log_of(start, surroundings=[Refused("link", errno.EPERM), Refused("linkat", errno.EPERM)])
    with server.client() as c:
        c("SET", "precious", "1")
    stopped(server)
    restarted(server, "no")
    with server.client() as c:
        assert c("CONFIG", "SET", "appendonly", "yes").startswith("ERR CONFIG SET failed")
        assert "move it away first" in server.log()
    stopped(server)
    restarted(server, "yes")
    with server.client() as c:
        assert c("GET", "precious") == b"1"
