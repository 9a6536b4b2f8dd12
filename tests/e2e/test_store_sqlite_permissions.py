# SPDX-License-Identifier: BSD-3-Clause
"""keel-store with an SQLite database in WAL mode that belongs to another user."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

import keel
import test_store_connector as reads
from store_databases import PROGRAM, USERS, Connector, Sqlite

pytestmark = [*reads.pytestmark, pytest.mark.skipif(os.getuid() != 0, reason="changing the owner of a file needs root")]
APPLICATION = 54321  # its user and group


@pytest.fixture(scope="module")
def public_directory():
    with tempfile.TemporaryDirectory(prefix="keel-sqlite-") as name:
        os.chmod(name, 0o755)
        shutil.copy(PROGRAM, name + "/keel-store")
        os.chmod(name + "/keel-store", 0o755)
        yield pathlib.Path(name)


def run_as(user, *command):
    return subprocess.run(command, user=user, group=user, extra_groups=[APPLICATION], cwd="/", capture_output=True, text=True,
                          timeout=60)


@pytest.mark.parametrize("directory_mode, file_mode, message", [
    (0o2770, 0o660, "users: OK"),
    (0o770, 0o666, "users: OK"),
    (0o770, 0o660, "belongs to another user"),
    (0o2770, 0o644, "belongs to another user"),
    (0o750, 0o644, "needs write access to"),
])
def test_the_owner_can_write_after_a_check(start, public_directory, directory_mode, file_mode, message):
    directory = pathlib.Path(tempfile.mkdtemp(dir=public_directory))
    database = Sqlite(directory)
    database.sql("PRAGMA journal_mode = WAL")
    database.connection.close()
    server = start(reads.server_config(30000))
    config = Connector(directory, [f"server 127.0.0.1:{server.port}", *database.lines("users", USERS)]).config
    for path, mode in (directory, directory_mode), (database.path, file_mode), (config, 0o640):
        os.chown(path, APPLICATION, APPLICATION)
        path.chmod(mode)

    check = run_as(keel.NOBODY, public_directory / "keel-store", "--check", config)
    script = "import sqlite3, sys; sqlite3.connect(sys.argv[1], isolation_level=None).execute('DELETE FROM users')"
    write = run_as(APPLICATION, sys.executable, "-c", script, database.path)
    assert write.returncode == 0, write.stderr
    assert message in check.stdout + check.stderr
