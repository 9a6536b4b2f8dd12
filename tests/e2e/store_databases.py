# SPDX-License-Identifier: BSD-3-Clause
"""The three databases of keel-store behind one interface, and the keel-store process. `tools/bench store` uses them too.

A database has `users` (hashes with integer ids, prefix user:) and `pages` (strings with text ids, prefix page:).
The program is KEEL_STORE, or tools/keel-store in the server's build directory.

    lines(), write_lines()    a store's lines of keel-store.conf, for read-through and for a write mode
    users(), pages()          all rows: {7: {b"name": b"Ada", b"visits": b"1"}} without NULLs, and {"home": b"text"}
    rejecting_user(7)         a context in which saving this user is rejected
    limit_visits(9)           SQL only: a constraint that rejects larger values
    frozen(), killed()        contexts of an outage. Committed writes survive both

`PgBouncer` is a pooler in front of a `Postgres`, and `ReplicatedPostgres` a primary with a standby.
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
STATEMENTS = {
    "users": {"load": USERS, "delete": "DELETE FROM users WHERE id = $key",
              "save": "INSERT INTO users VALUES ($key, $name, $visits) ON CONFLICT (id) DO UPDATE SET name = $name, visits = $visits"},
    "pages": {"load": PAGES, "delete": "DELETE FROM pages WHERE path = $key",
              "save": "INSERT INTO pages VALUES ($key, $value) ON CONFLICT (path) DO UPDATE SET body = $value"},
}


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
        self.earlier_log = self.log()
        with self.output.open("ab") as log:
            self.process = subprocess.Popen([PROGRAM, self.config], stdout=log, stderr=log, preexec_fn=keel._die_with_parent)
        self.pid = self.process.pid
        return self

    def log(self):
        return self.output.read_text(errors="replace")

    def wait_log(self, text, count=1):
        keel.wait_for(lambda: self.log().count(text) >= count, 40, what=text)

    def reload(self, lines):
        """Returns whether the connector has accepted these lines."""
        def counts():
            return self.log().count("Reloaded "), self.log().count("The reload failed")
        before = counts()
        self.config.write_text("\n".join(lines) + "\n")
        self.process.send_signal(signal.SIGHUP)
        keel.wait_for(lambda: counts() != before, 20, what="the reload")
        return counts()[0] > before[0]

    def kill(self):
        self.process.kill()
        self.process.wait()

    def close(self):
        if self.process:
            self.process.terminate()
            status = self.process.wait(30)
            # A process that has logged nothing may not handle signals yet.
            assert status == 0 or (status == -signal.SIGTERM and self.log() == self.earlier_log), (status, self.log())
        assert not any(text in self.log() for text in (PASSWORD, *keel.REPORTS)), self.log()


def statement_line(directive, name, statement):
    return '%s %s "%s"' % (directive, name, statement.replace("\\", "\\\\").replace('"', '\\"'))


def _as_bytes(value):
    return bytes(value) if isinstance(value, (bytes, memoryview)) else str(value).encode()


class SqlDatabase:
    def lines(self, name, statement):
        return [f"store {name} {self.url}", statement_line("load", name, statement)]

    def write_lines(self, name, **replaced):
        statements = {**STATEMENTS[name], **replaced}
        return [f"store {name} {self.url}", *(statement_line(kind, name, statements[kind]) for kind in ("load", "save", "delete"))]

    def users(self):
        return {number: {field: _as_bytes(value) for field, value in zip((b"name", b"visits"), values) if value is not None}
                for number, *values in self.sql("SELECT id, name, visits FROM users")}

    def pages(self):
        return {path: _as_bytes(body) for path, body in self.sql("SELECT path, body FROM pages WHERE body IS NOT NULL")}

    def limit_visits(self, limit):
        self.add_constraint("too_many_visits", "visits", f"> {limit}")

    @contextlib.contextmanager
    def rejecting_user(self, number):
        self.add_constraint(f"bad_user_{number}", "id", f"= {number}")
        yield
        self.drop_constraint(f"bad_user_{number}")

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
        self.connection = sqlite3.connect(self.path, isolation_level=None, timeout=30, check_same_thread=False)
        self.sql("PRAGMA synchronous = OFF")
        self.create_tables()

    def sql(self, statement, *parameters):
        return self.connection.execute(statement, parameters).fetchall()

    def add_constraint(self, name, column, violation):
        for event in ("INSERT", "UPDATE"):  # SQLite cannot add a CHECK to a table
            self.sql(f"CREATE TRIGGER {name}_{event} BEFORE {event} ON users WHEN NEW.{column} {violation} "
                     f"BEGIN SELECT RAISE(ABORT, '{name}'); END")

    def drop_constraint(self, name):
        for event in ("INSERT", "UPDATE"):
            self.sql(f"DROP TRIGGER {name}_{event}")

    @contextlib.contextmanager
    def frozen(self):
        self.sql("BEGIN EXCLUSIVE")
        try:
            yield
        finally:
            self.sql("COMMIT")

    @contextlib.contextmanager
    def killed(self):
        with self.frozen():  # a file must not be separated from the journal of a transaction
            moved = self.path.rename(self.path.with_suffix(".moved"))
        yield
        assert not self.path.exists()
        moved.rename(self.path)


def _unprivileged():
    keel.as_nobody()  # PostgreSQL refuses to run as root
    keel._die_with_parent()


def _unprivileged_directory(prefix):
    directory = tempfile.TemporaryDirectory(prefix=prefix)
    if os.getuid() == 0:
        os.chown(directory.name, keel.NOBODY, keel.NOBODY)
    return directory


def _postgres_url(*ports):
    return f"postgresql://app:{PASSWORD}@{','.join(f'127.0.0.1:{port}' for port in ports)}/postgres"


class Postgres(SqlDatabase):
    BLOB = "bytea"

    def __init__(self, *options, primary=None):
        """With `primary`, a streaming standby of that server."""
        self.options = options
        self.driver = pytest.importorskip("psycopg2")
        self.directory = _unprivileged_directory("keel-postgres-")
        home = pathlib.Path(self.directory.name)
        self.programs = self._find_programs(home)
        self.port = keel.free_port()
        self.url = self.direct_url = _postgres_url(self.port)
        if primary:
            primary.copy_for_standby(home / "data")
        else:
            (home / "password").write_text(PASSWORD)
            (home / "password").chmod(0o644)
            subprocess.run([self.programs / "initdb", *"-D data -U app -A md5 --pwfile password -E UTF8 --no-locale --no-sync".split()],
                           cwd=home, preexec_fn=_unprivileged, check=True, timeout=300, stdout=subprocess.DEVNULL)
        self.start()

    def copy_for_standby(self, target):
        """Like pg_basebackup, which the server's package lacks."""
        start, stop = ("pg_backup_start('', true)", "pg_backup_stop(false)") if self.connection.server_version >= 150000 else (
            "pg_start_backup('', true, false)", "pg_stop_backup(false, false)")
        self.sql("SELECT " + start)
        with contextlib.suppress(shutil.Error):  # files may vanish
            shutil.copytree(f"{self.directory.name}/data", target, ignore=shutil.ignore_patterns("postmaster.*", "0*" + "?" * 23))
        (target / "backup_label").write_text(self.sql("SELECT labelfile FROM " + stop)[0][0])
        (target / "standby.signal").touch()
        (target / "postgresql.auto.conf").write_text(f"primary_conninfo = '{self.direct_url}'\n")
        if os.getuid() == 0:
            for path in target, *target.rglob("*"):
                os.chown(path, keel.NOBODY, keel.NOBODY)

    def set(self, name, value):
        """Changes a setting of the running server."""
        self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql("SELECT pg_reload_conf()")
        keel.wait_for(lambda: self.sql("SHOW " + name) == [(value,)])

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
                                         "--log-min-messages=fatal", *self.options], cwd=self.directory.name, preexec_fn=_unprivileged)
        self.connection = keel.wait_for(self._connect, 30, pause=0.05, what="PostgreSQL")
        self.connection.autocommit = True

    def _connect(self):
        with contextlib.suppress(self.driver.OperationalError):
            return self.driver.connect(self.direct_url)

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

    def add_constraint(self, name, column, violation):
        self.sql(f"ALTER TABLE users ADD CONSTRAINT {name} CHECK (NOT {column} {violation}) NOT VALID")

    def drop_constraint(self, name):
        self.sql(f"ALTER TABLE users DROP CONSTRAINT {name}")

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


class ReplicatedPostgres(SqlDatabase):
    """A primary with an asynchronous standby. `url` names both, and `sql()` goes to the present primary."""
    BLOB = Postgres.BLOB
    OPTIONS = ("--wal-keep-size=256MB", "--wal-retrieve-retry-interval=50ms")

    def __init__(self):
        self.primary = Postgres(*self.OPTIONS)
        self.standby = Postgres(*self.OPTIONS, primary=self.primary)
        self.url = _postgres_url(self.primary.port, self.standby.port)

    def sql(self, statement, *parameters):
        return self.primary.sql(statement, *parameters)

    def wait_for_standby(self):
        self.sql("SELECT pg_switch_wal()")  # which also flushes
        [(position,)] = self.sql("SELECT pg_current_wal_flush_lsn()")
        keel.wait_for(lambda: self.standby.sql("SELECT pg_last_wal_replay_lsn() >= ?", position) == [(True,)], 30)

    def stop_replication(self):
        """The standby has the commits so far, and will lack all later ones."""
        self.wait_for_standby()
        self.standby.set("primary_conninfo", "")
        keel.wait_for(lambda: not self.sql("SELECT 1 FROM pg_stat_replication"), 30)

    def promote(self):
        """Swaps the roles. Kill the primary first, or make it read-only."""
        self.standby.sql("SELECT pg_promote(false)")
        keel.wait_for(lambda: self.standby.sql("SELECT pg_is_in_recovery()") == [(False,)], 30)
        self.primary, self.standby = self.standby, self.primary

    def rebuild_standby(self):
        """After promote(): the former primary's address gets a standby of the new one."""
        self.standby.kill()
        data = pathlib.Path(self.standby.directory.name, "data")
        shutil.rmtree(data)
        self.primary.copy_for_standby(data)
        self.standby.start()

    def close(self):
        self.standby.close()
        self.primary.close()


class PgBouncer:
    """PgBouncer in the mode "session" or "transaction". Other settings have their defaults, unless they are given."""

    def __init__(self, database, mode, **settings):
        program = shutil.which("pgbouncer", path=f"{keel.ROOT}/build/pgbouncer/usr/sbin:/usr/sbin:{os.environ['PATH']}")
        if not program:
            pytest.skip("PgBouncer is not installed")
        self.directory = _unprivileged_directory("keel-pgbouncer-")
        self.home, self.driver, self.port = pathlib.Path(self.directory.name), database.driver, keel.free_port()
        self.url = _postgres_url(self.port)
        self.settings = {"listen_addr": "127.0.0.1", "listen_port": self.port, "unix_socket_dir": "", "pool_mode": mode,
                         "auth_type": "md5", "auth_file": "users", "admin_users": "app", **settings}
        self._write("users", f'"app" "{PASSWORD}"\n"limited" "{PASSWORD}"\n')
        self._configure(database)
        self.process = subprocess.Popen([shutil.copy(program, self.home), "-q", "pgbouncer.ini"], cwd=self.home, preexec_fn=_unprivileged)
        self.console = keel.wait_for(lambda: self.connect("pgbouncer"), 30, what="PgBouncer")

    def _write(self, name, text):
        (self.home / name).write_text(text)
        (self.home / name).chmod(0o644)

    def _configure(self, database):
        self._write("pgbouncer.ini", f"[databases]\npostgres = host=127.0.0.1 port={database.port}\n[pgbouncer]\n"
                    + "".join(f"{name} = {value}\n" for name, value in self.settings.items()))

    def connect(self, name="postgres"):
        with contextlib.suppress(self.driver.OperationalError):
            connection = self.driver.connect(self.url, dbname=name)
            connection.autocommit = True
            return connection

    def point_to(self, database):
        self._configure(database)
        self.console.cursor().execute("RELOAD")

    def close(self):
        self.process.kill()
        self.process.wait()
        self.directory.cleanup()


@contextlib.contextmanager
def killed_server(server):
    server.kill(signal.SIGKILL)
    server.wait_exit()
    yield
    server.expect_exit = False
    server.start()


class Redis:
    def __init__(self, start):
        self.server = start({"requirepass": PASSWORD, "appendonly": "yes", "appendfsync": "always"}, binary=keel.PEER)
        self.url = f"redis://:{PASSWORD}@127.0.0.1:{self.server.port}/3"

    def lines(self, name, statement):
        return [f"store {name} {self.url}"]

    def write_lines(self, name):
        return self.lines(name, None)

    def run(self, *commands):
        with self.server.client() as client:
            replies = client.pipeline([("AUTH", PASSWORD), ("SELECT", 3), *commands])
        assert not any(isinstance(reply, keel.Error) for reply in replies), replies
        return replies[2:]

    def _read_all(self, prefix, kind, command):
        script = """local rows = {}
                    for _, key in ipairs(redis.call('KEYS', ARGV[1] .. '*')) do
                        if redis.call('TYPE', key).ok == ARGV[2] then table.insert(rows, {key, redis.call(ARGV[3], key)}) end
                    end
                    return rows"""
        return [(key[len(prefix):], value) for key, value in self.run(("EVAL", script, 0, prefix, kind, command))[0]]

    def users(self):
        return {int(number): dict(zip(row[::2], row[1::2])) for number, row in self._read_all("user:", "hash", "HGETALL")}

    def pages(self):
        return {path.decode(): body for path, body in self._read_all("page:", "string", "GET")}

    @contextlib.contextmanager
    def rejecting_user(self, number):
        """Redis has no constraints, so a key of another type hides the row. Loads and deletes are rejected too."""
        key = f"user:{number}"
        self.run(["MULTI"], ("COPY", key, "hidden:" + key), ("SET", key, "another type"), ["EXEC"])
        yield
        self.run(["MULTI"], ("DEL", key), ("COPY", "hidden:" + key, key), ("DEL", "hidden:" + key), ["EXEC"])

    def add_users(self, ids):
        self.run(*(("HSET", f"user:{i}", "name", f"name{i}", "visits", i) for i in ids))

    def add_page(self, path, body):
        self.run(("SET", "page:" + path, body))

    def frozen(self):
        return keel.stopped(self.server)

    @contextlib.contextmanager
    def killed(self):
        with killed_server(self.server):
            yield
        with self.server.client() as client:
            client("AUTH", PASSWORD)
            keel.wait_for(lambda: not isinstance(client("DBSIZE"), keel.Error), what="the end of loading")
