# SPDX-License-Identifier: BSD-3-Clause
"""The files that a restore writes: it overwrites none, and leaves no decrypted one behind."""
import contextlib
import os
import signal
import subprocess

import pytest

import keel
import surroundings
from backups import SERVER_CONFIG, write


@pytest.fixture
def saved(start, archive):
    archive.encrypt()
    server = start(SERVER_CONFIG)
    write(server, ["SET", "key", "secret"])
    archive.run(server).stop()
    return archive


@contextlib.contextmanager
def stalled_restore(archive, spool):
    """Yields a restore whose temporary server never starts. At the end, it kills its job."""
    program, started = archive.new_path(), archive.new_path()
    program.write_text("#!/bin/sh\n: > %s\nexec sleep 600\n" % started)
    program.chmod(0o700)
    command = archive._command_line("restore", ["--rdb", spool / "dump.rdb", "--spool-dir", spool, "--server-program", program])
    with subprocess.Popen(command, env=archive.environment, start_new_session=True) as process:
        try:
            keel.wait_for(started.exists, 60)
            assert list(spool.rglob("*.base.rdb"))
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def test_a_killed_restore_leaves_no_files(saved):
    spool = saved.new_path()
    spool.mkdir()
    with stalled_restore(saved, spool):
        saved.command("verify", "--load", "--spool-dir", spool)
        assert list(spool.rglob("*.base.rdb")), "the files of a running restore were removed"
    keel.wait_for(lambda: not os.listdir(spool), 10, what="an empty spool directory")


@pytest.mark.parametrize("action", ["verify", "restore"])
def test_the_next_command_removes_the_files_of_a_killed_container(saved, action):
    spool = saved.new_path()
    spool.mkdir()
    with stalled_restore(saved, spool) as process:
        process.send_signal(signal.SIGSTOP)
        for child in keel.child_pids(process):
            os.kill(child, signal.SIGKILL)
    assert list(spool.rglob("*.base.rdb"))
    if action == "verify":
        (spool / "keel-restore-backup").mkdir(0o700)
        saved.command("verify", "--load", "--spool-dir", spool)
    else:
        saved.command("restore", "--dir", spool)
    assert os.listdir(spool) == ["keel-restore-backup" if action == "verify" else "appendonlydir"]


def test_an_rdb_file_that_appears_at_the_last_moment_is_not_overwritten(saved, tmp_path):
    path = tmp_path / "dump.rdb"
    library = surroundings.build_library("occupied_rename.c", str(tmp_path / "rename.so"))
    saved.environment.update(surroundings.preload_environment(library), KEEL_TEST_OCCUPIED=str(path))
    assert "exists already" in saved.command("restore", "--rdb", path, status=1).stderr
    assert path.read_bytes() == b""
