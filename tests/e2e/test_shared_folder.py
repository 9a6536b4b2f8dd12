# SPDX-License-Identifier: BSD-3-Clause
"""Several servers with one `dir`: who may save there, and what killed saves leave."""
import contextlib
import errno
import fcntl
import glob
import os
import pathlib
import shutil
import signal
import subprocess

import pytest

import keel
from aof import again
from keel import fork_only, free_port, keel_only, wait_for
from resp import Client, Error
from surroundings import NoProc, Refused
from tracing import needs_strace, wait_until_traced

pytestmark = keel_only
SAVES = {"save": "3600 1000000"}
SAID = "Another server saves its data to"


@contextlib.contextmanager
def beside(start, first, config=None, **more):
    """A server in the folder of `first`, which has to be there when it ends."""
    server = start(dict({"dir": first.dir}, **(config or {})), **more)
    yield server
    server.expect_exit = True
    server.kill()
    assert server.wait_exit() == 0


def test_two_servers_do_not_save_to_one_file(start):
    first = start(SAVES)
    with first.client() as c:
        c("SET", "k", "1")
    second = start(dict(SAVES, dir=first.dir), ready=False)
    assert second.wait_exit() == 1
    said = second.stderr().strip()
    assert "%s %s" % (SAID, first.file("dump.rdb")) in said and "`dir` or `dbfilename`" in said
    first.expect_exit = True
    first.kill()
    assert first.wait_exit() == 0
    assert "dump.rdb.lock" not in os.listdir(first.dir)
    again(second)
    with second.client() as c:
        assert c("GET", "k") == b"1"
    second.expect_exit = True
    second.kill()
    assert second.wait_exit() == 0


def connected(port):
    try:
        return Client(port)
    except ConnectionRefusedError:
        return None


@pytest.mark.parametrize("stock", [False, True], ids=["no configuration", "dir ./"])
def test_servers_that_are_tried_out_side_by_side(start, stock):
    """As test programs start them: in whatever folder they are in, with the default save points."""
    folder = start()

    def one():
        args = ["--port", str(free_port()), "--bind", "127.0.0.1"] + (["--dir", "./"] if stock else [])
        process = subprocess.Popen([keel.BINARY] + args, cwd=folder.dir, stdout=subprocess.PIPE, text=True)
        folder.at_end(process.kill)
        return process, int(args[1])

    servers = [one() for _ in range(3)]
    texts = []
    for _, port in servers:
        with wait_for(lambda: connected(port)) as c:
            wait_for(lambda: c("SET", "k", port) == "OK", what="the end of loading")
            assert c("SAVE") == "OK"
    for process, _ in servers:
        process.terminate()
        texts.append(process.communicate(timeout=60)[0])
        assert process.returncode == 0
    assert sum(SAID in text for text in texts) == 2


def test_servers_with_an_aof_share_the_name_of_a_snapshot(start):
    """Their data is in the AOF."""
    first = start(dict(SAVES, appendonly="yes"))
    with beside(start, first, dict(SAVES, appendonly="yes", appenddirname="second")) as second:
        for server in (first, second):
            with server.client() as c:
                assert c("SAVE") == "OK"
        alone = start(dict(SAVES, dir=first.dir), ready=False)
        assert alone.wait_exit() == 1 and SAID in alone.stderr()


def test_without_save_points_the_name_is_free(start):
    first = start(SAVES)
    with first.client() as c:
        assert c("CONFIG", "SET", "save", "") == "OK"
    wait_for(lambda: "dump.rdb.lock" not in os.listdir(first.dir))
    with beside(start, first, SAVES):
        pass


def test_a_killed_server_locks_nobody_out(start):
    server = start(SAVES)
    server.kill(signal.SIGKILL)
    server.wait_exit()
    again(server)


def test_other_names_and_caches_share_a_folder(start):
    """As in Redis."""
    first = start(SAVES)
    with beside(start, first, dict(SAVES, dbfilename="other.rdb")), \
            beside(start, first, {"dbfilename": "cache.rdb"}) as one, \
            beside(start, first, {"dbfilename": "cache.rdb"}) as two, \
            beside(start, first) as guest:
        for server in (first, one, two):
            with server.client() as c:
                assert c("SAVE") == "OK"
        with guest.client() as c:
            assert isinstance(c("SAVE"), Error) and SAID in guest.log()
    assert not glob.glob(first.file("cache.rdb.lock"))


def test_a_file_system_without_locks_is_named(start):
    """NFS without a lock service."""
    server = start(dict(SAVES, appendonly="yes"), surroundings=[Refused("flock", errno.ENOLCK)])
    assert "%s can't be locked (No locks available)" % server.file("dump.rdb") in server.log()
    assert "The folder %s can't be locked" % server.file("appendonlydir") in server.log()


def saving_child(server, c):
    if server.info("persistence")["aof_enabled"] == "1":  # DEBUG POPULATE would schedule a rewrite
        assert set(c.pipeline(["SET", "key:%d" % n, n] for n in range(10))) == {"OK"}
    else:
        c("DEBUG", "POPULATE", "10")
    assert c("BGSAVE") == "Background saving started"
    return wait_for(lambda: glob.glob(server.file("temp-*.rdb")))


@fork_only
@pytest.mark.parametrize("config", [SAVES, {"appendonly": "yes"}, {"cluster-enabled": "yes"}], ids=["rdb", "aof", "cluster"])
@pytest.mark.parametrize("has_proc", [True, False])
def test_a_child_that_outlasts_its_killed_server_holds_no_lock(start, config, has_proc):
    """The stopped child stands for one that waits for the disk. The AOF's lock is on its directory, the others are files."""
    if keel.SANITIZED and not has_proc:
        pytest.skip("the sanitizers need /proc")
    server = start(dict(config, **{"rdb-key-save-delay": "1000000"}), surroundings=[] if has_proc else [NoProc()])
    with server.client() as c:
        child = int(os.path.basename(saving_child(server, c)[0])[5:-4])
    handle = os.pidfd_open(child)
    signal.pidfd_send_signal(handle, signal.SIGSTOP)
    try:
        wait_for(lambda: "T (stopped)" in pathlib.Path("/proc/%d/status" % child).read_text())
        server.kill(signal.SIGKILL)
        server.wait_exit()
        again(server)
    finally:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(handle, signal.SIGKILL)
        os.close(handle)


@fork_only
@pytest.mark.skipif(keel.THREAD_SANITIZED, reason="the sanitizer runs no signal handler in a forked child")
def test_a_child_that_loses_its_server_removes_its_file(start):
    server = start({"rdb-key-save-delay": "1000000"})
    with server.client() as c:
        saving_child(server, c)
    server.kill(signal.SIGKILL)
    server.wait_exit()
    wait_for(lambda: not glob.glob(server.file("temp-*.rdb")), what="the end of the child")


@fork_only
@pytest.mark.skipif(keel.THREAD_SANITIZED, reason="the sanitizer runs no signal handler in a forked child")
@pytest.mark.parametrize("config", [SAVES, {"save": '""'}], ids=["save points", "none"])
def test_the_late_rename_of_an_orphan_replaces_no_newer_snapshot(start, config, tmp_path):
    """strace holds the child inside rename(), where no signal handler runs, as a slow network file system can."""
    strace, trace = needs_strace(), tmp_path / "trace"
    server = start(config)
    tracer = subprocess.Popen([strace, "-f", "-e", "trace=/^rename", "-e", "inject=/^rename:delay_enter=600s", "-o", trace,
                               "-p", str(server.pid)], stderr=subprocess.DEVNULL)
    try:
        wait_until_traced(server)
        with server.client() as c:
            c("SET", "k", "old")
            orphans_file = saving_child(server, c)[0]
        wait_for(lambda: "rename" in trace.read_text())
        server.kill(signal.SIGKILL)
        server.wait_exit()
        again(server)
        with server.client() as c:
            c("SET", "k", "new")
            assert c("SAVE") == "OK"
    finally:
        tracer.kill()
        tracer.wait()
    wait_for(lambda: not os.path.exists(orphans_file))
    server.kill(signal.SIGKILL)
    server.wait_exit()
    again(server)
    with server.client() as c:
        assert c("GET", "k") == b"new"


def test_a_save_warns_if_the_directory_of_the_disabled_aof_is_locked(start):
    """An orphaned child can hold that lock. The next save makes up for the missing record."""
    server = start({"appendonly": "yes"})
    with server.client() as c:
        assert c.pipeline([["SET", "k", "old"], ["CONFIG", "SET", "appendonly", "no"], ["SET", "k", "new"]]) == ["OK"] * 3
        directory = os.open(server.file("appendonlydir"), os.O_RDONLY)
        fcntl.flock(directory, fcntl.LOCK_EX)
        assert c("SAVE") == "OK"
        os.close(directory)
        server.wait_log("Can't record in the manifest of the disabled AOF")
        assert c("SAVE") == "OK"
    server.kill(signal.SIGKILL)
    server.wait_exit()
    with again(server).client() as c:
        assert c("GET", "k") == b"new"


@pytest.mark.parametrize("appendonly", ["no", "yes"])
@fork_only
def test_the_start_removes_what_killed_saves_left(start, appendonly):
    server = start({"rdb-key-save-delay": "1000000", "appendonly": appendonly})
    with server.client() as c:
        temporary = saving_child(server, c)[0]
    child = int(os.path.basename(temporary)[5:-4])
    os.kill(server.pid, signal.SIGSTOP)  # it does not learn of it
    os.kill(child, signal.SIGKILL)
    server.kill(signal.SIGKILL)
    server.wait_exit()
    assert os.path.exists(temporary)
    living, of_a_container = server.file("temp-%d.rdb" % os.getpid()), server.file("temp-%d.rdb" % ((1 << 22) - 1))
    open(living, "w").close()
    with open(of_a_container, "w") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        again(server)
    assert sorted(glob.glob(server.file("temp-*.rdb"))) == sorted([living, of_a_container])


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_the_start_removes_what_a_killed_rewrite_left(start, appendonly):
    server = start({"appendonly": "yes"})
    server.kill()
    server.wait_exit()
    left = server.file("appendonlydir/temp-rewriteaof-bg-77.aof")
    open(left, "w").close()
    server.args = ["--appendonly", appendonly]
    again(server)
    assert not os.path.exists(left)


def test_the_start_removes_no_file_of_a_user(start):
    """Names that look like those of saves: a backup with a date, and a snapshot under an earlier `dbfilename`."""
    server = start({"dbfilename": "temp-2025.rdb"})
    with server.client() as c:
        c("SET", "k", "1")
        assert c("SAVE") == "OK"
    server.kill(signal.SIGKILL)
    server.wait_exit()
    backups = [server.file("temp-20251219.rdb"), server.file("temp-251219.rdb")]
    for backup in backups:
        shutil.copy(server.file("temp-2025.rdb"), backup)
    again(server)
    with server.client() as c:
        assert c("GET", "k") == b"1"
    server.kill()
    server.wait_exit()
    server.args = ["--dbfilename", "dump.rdb"]
    again(server)
    assert all(os.path.exists(path) for path in backups + [server.file("temp-2025.rdb")])
