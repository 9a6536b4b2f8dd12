# SPDX-License-Identifier: BSD-3-Clause
"""The three databases of keel-store behind one interface, and the keel-store process. `tools/bench store` uses them too.

A database has `users` (hashes with integer ids, prefix user:) and `pages` (strings with text ids, prefix page:).
The program is KEEL_STORE, or tools/keel-store in the server's build directory.
"""
import contextlib
import glob
import os
import pathlib
import shutil
import signal
import sqlite3
import subprocess
import tempfile

import pytest

import keel

PROGRAM = os.path.abspath(os.environ.get("KEEL_STORE") or os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-store"))
PASSWORD = "hunter2"
USERS = "SELECT name, visits FROM users WHERE id = $key"
PAGES = "SELECT body FROM pages WHERE path = $key"


class Connector:
    """keel-store with a configuration file of these lines."""

    def __init__(self, directory, lines):
        self.config, self.output = directory / "keel-store.conf", directory / "keel-store.log"
        self.config.write_text("\n".join(lines) + "\n")
        self.output.touch()
        self.process = None

    def command(self, option):
        done = subprocess.run([PROGRAM, option, self.config], capture_output=True, text=True, timeout=60)
        assert PASSWORD not in done.stdout + done.stderr
        return done

    def start(self):
        with self.output.open("ab") as log:
            self.process = subprocess.Popen([PROGRAM, self.config], stdout=log, stderr=log, preexec_fn=keel._die_with_parent)
        self.pid = self.process.pid
        return self

    def log(self):
        return self.output.read_text(errors="replace")

    def wait_log(self, text, count=1):
        keel.wait_for(lambda: self.log().count(text) >= count, 40, what=text)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        if self.process:
            self.process.terminate()
            assert self.process.wait(30) == 0, self.log()
        assert not any(text in self.log() for text in (PASSWORD, *keel.REPORTS)), self.log()


class SqlDatabase:
    def lines(self, name, statement):
        return [f"store {name} {self.url}", 'load %s "%s"' % (name, statement.replace("\\", "\\\\").replace('"', '\\"'))]

    def create_tables(self):
        self.sql("CREATE TABLE users (id integer PRIMARY KEY, name text, visits integer)")
        self.sql(f"CREATE TABLE pages (path text PRIMARY KEY, body {self.BLOB})")

    def add_users(self, ids):
        self.sql("INSERT INTO users VALUES " + ",".join(f"({i}, 'name{i}', {i})" for i in ids))

    def add_page(self, path, body):
        self.sql("INSERT INTO pages VALUES (?, ?)", path, body)


class Sqlite(SqlDatabase):
    BLOB = "blob"

    def __init__(self, directory):
        self.path = directory / "shop.db"
        self.url = f"sqlite:{self.path}"
        self.connection = sqlite3.connect(self.path, isolation_level=None, timeout=30)
        self.sql("PRAGMA synchronous = OFF")
        self.create_tables()

    def sql(self, statement, *parameters):
        return self.connection.execute(statement, parameters).fetchall()

    @contextlib.contextmanager
    def frozen(self):
        self.sql("BEGIN EXCLUSIVE")
        yield
        self.sql("COMMIT")

    @contextlib.contextmanager
    def killed(self):
        moved = self.path.rename(self.path.with_suffix(".moved"))
        yield
        assert not self.path.exists()
        moved.rename(self.path)


def _unprivileged():
    keel.as_nobody()  # PostgreSQL refuses to run as root
    keel._die_with_parent()


class Postgres(SqlDatabase):
    BLOB = "bytea"

    def __init__(self):
        self.driver = pytest.importorskip("psycopg2")
        self.directory = tempfile.TemporaryDirectory(prefix="keel-postgres-")
        home = pathlib.Path(self.directory.name)
        if os.getuid() == 0:
            os.chown(home, keel.NOBODY, keel.NOBODY)
        self.programs = self._find_programs(home)
        self.port = keel.free_port()
        self.url = f"postgresql://app:{PASSWORD}@127.0.0.1:{self.port}/postgres"
        (home / "password").write_text(PASSWORD)
        (home / "password").chmod(0o644)
        subprocess.run([self.programs / "initdb", *"-D data -U app -A md5 --pwfile password -E UTF8 --no-locale --no-sync".split()],
                       cwd=home, preexec_fn=_unprivileged, check=True, timeout=300, stdout=subprocess.DEVNULL)
        self.start()

    @staticmethod
    def _find_programs(home):
        unpacked = pathlib.Path(keel.ROOT, "build/postgresql/usr")  # by tools/test, where the user nobody may have no access
        if unpacked.exists():
            shutil.copytree(unpacked, home / "usr", ignore=shutil.ignore_patterns("bitcode", "doc", "locale", "man"))
        found = glob.glob(f"{home}/usr/lib/postgresql/*/bin/initdb") or glob.glob("/usr/lib/postgresql/*/bin/initdb")
        if not found:
            pytest.skip("the PostgreSQL server is not installed")
        return pathlib.Path(max(found)).parent

    def start(self):
        self.process = subprocess.Popen([self.programs / "postgres", "-D", "data", "-h", "127.0.0.1", "-p", str(self.port), "-k", "",
                                         "--fsync=off", "--jit=off", "--shared-buffers=16MB", "--dynamic-shared-memory-type=mmap",
                                         "--log-min-messages=fatal"], cwd=self.directory.name, preexec_fn=_unprivileged)
        self.connection = keel.wait_for(self._connect, 30, pause=0.05, what="PostgreSQL")
        self.connection.autocommit = True

    def _connect(self):
        with contextlib.suppress(self.driver.OperationalError):
            return self.driver.connect(self.url)

    def kill(self):
        self.process.send_signal(signal.SIGQUIT)  # like a crash, but it also ends the children
        self.process.wait(60)

    def close(self):
        self.kill()
        self.directory.cleanup()

    def sql(self, statement, *parameters):
        with self.connection.cursor() as cursor:
            cursor.execute(statement.replace("?", "%s"), parameters or None)
            return cursor.fetchall() if cursor.description else None

    def sessions(self, last_query="%"):
        """The process ids of the backends that serve keel-store."""
        rows = self.sql("SELECT pid FROM pg_stat_activity WHERE application_name = 'keel-store' AND query LIKE ?", last_query)
        return [pid for pid, in rows]

    @contextlib.contextmanager
    def frozen(self, pids=None):
        with contextlib.ExitStack() as thaw:
            for pid in pids or [self.process.pid, *self.sessions()]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGSTOP)
                    thaw.enter_context(contextlib.suppress(ProcessLookupError))
                    thaw.callback(os.kill, pid, signal.SIGCONT)
            yield

    @contextlib.contextmanager
    def killed(self):
        self.kill()
        try:
            yield
        finally:
            self.start()


@contextlib.contextmanager
def killed_server(server):
    server.kill(signal.SIGKILL)
    server.wait_exit()
    yield
    server.expect_exit = False
    server.start()


class Redis:
    def __init__(self, start):
        self.server = start({"requirepass": PASSWORD}, binary=keel.PEER)
        self.url = f"redis://:{PASSWORD}@127.0.0.1:{self.server.port}/3"

    def lines(self, name, statement):
        return [f"store {name} {self.url}"]

    def run(self, *commands):
        with self.server.client() as client:
            assert not any(isinstance(reply, keel.Error) for reply in client.pipeline([("AUTH", PASSWORD), ("SELECT", 3), *commands]))

    def add_users(self, ids):
        self.run(*(("HSET", f"user:{i}", "name", f"name{i}", "visits", i) for i in ids))

    def add_page(self, path, body):
        self.run(("SET", "page:" + path, body))

    def frozen(self):
        return keel.stopped(self.server)

    def killed(self):
        self.run(["SAVE"])
        return killed_server(self.server)
