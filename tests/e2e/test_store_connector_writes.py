# SPDX-License-Identifier: BSD-3-Clause
"""The fence and save jobs of keel-store with SQLite, PostgreSQL and Redis. Most tests act as the server, and choose each job."""
import contextlib
import itertools
import random
import socket
import subprocess
import sys
import threading
import time

import pytest

import keel
import resp
import test_store_connector as reads
from store_databases import PASSWORD, STATEMENTS, USERS, Postgres, Sqlite
from test_store_connector import every_database, only, sql_databases

pytestmark = reads.pytestmark
postgres, database, connector_with = reads.postgres, reads.database, reads.connector_with
ADA = ["name", "Ada", "visits", "1"]
UPDATE = "UPDATE users SET name = $name, visits = $visits WHERE id = $key"


def encode_reply(value):
    if isinstance(value, (list, tuple)):
        return b"*%d\r\n" % len(value) + b"".join(map(encode_reply, value))
    if isinstance(value, int):
        return b":%d\r\n" % value
    return b"$-1\r\n" if value is None else resp.encode(value)[4:]


class Jobs(resp.Client):
    """The server's end of a connector's connection. A result is the arguments of STORE DONE after QUIET, joined by spaces."""

    def __init__(self, listener, connector, description):
        self.timeout, self.buffer, self.at, self.taken = 60, bytearray(), 0, None
        self.listener, self.connector, self.description = listener, connector, description
        self.batches = itertools.count(1)
        self.socket = self._accept()

    def _accept(self):
        accepted = self.listener.accept()[0]
        accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        accepted.sendall(encode_reply(self.description))
        return accepted

    def hand_out(self, *job):
        with contextlib.suppress(BlockingIOError):  # the connector reconnects if a slow test leaves it without a reply
            self.listener.setblocking(False)
            while True:
                self.socket = self._accept()
        self.send_raw(encode_reply([[1, *job]]))

    def result(self):
        while (request := self.read())[1] != b"DONE":
            if request[1] == b"INVALIDATE":
                self.send_raw(encode_reply(0))
        return b" ".join(request[4:]).decode("latin-1")

    def run(self, *job):
        self.hand_out(*job)
        return self.result()

    def begin_save(self, rows, token="a"):
        self.hand_out("save", "-", token, next(self.batches), "", [(resp.to_bytes(key), value) for key, value in rows.items()])

    def save(self, rows, token="a"):
        self.begin_save(rows, token)
        return self.result()


@pytest.fixture
def jobs_for(database, connector_with):
    """Starts a connector with one connection. With `claim`, the fence gets the token a."""
    with contextlib.ExitStack() as stack:
        def create(store="users", timeout_ms=30000, prefix=None, claim=True, **statements):
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            listener.settimeout(60)
            connector = connector_with(f"server 127.0.0.1:{listener.getsockname()[1]}", *database.write_lines(store, **statements),
                                       f"connections {store} 1").start()
            description = ["prefix", store[:-1] + ":" if prefix is None else prefix, "mode", "write-behind",
                           "type", "hash" if store == "users" else "string", "timeout", timeout_ms]
            jobs = stack.enter_context(Jobs(listener, connector, description))
            if claim:
                keel.wait_for(lambda: jobs.run("fence", "-", "", "a") == "FENCE a ")
            return jobs
        yield create


def assert_not_saved(database, jobs, rows, kind, message=""):
    """The rows before and after these are not saved either."""
    before = database.users()
    result = jobs.save({90: ADA, 91: None, **rows, 92: ADA})
    assert result.startswith(kind + " ") and message in result, result
    assert database.users() == before


def add_trigger(database, body):
    database.sql(f"CREATE OR REPLACE FUNCTION hook() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN NEW; END $$;"
                 "CREATE OR REPLACE TRIGGER hook BEFORE UPDATE ON users FOR EACH ROW WHEN (NEW.id = 7) EXECUTE FUNCTION hook()")


def wait_for_lock_waiters(database, count):
    keel.wait_for(lambda: database.sql("SELECT count(*) FROM pg_locks WHERE NOT granted") == [(count,)])


@pytest.fixture
def limited_role(database, monkeypatch):
    database.sql(f"DROP ROLE IF EXISTS limited; CREATE ROLE limited LOGIN PASSWORD '{PASSWORD}';"
                 "GRANT USAGE ON SCHEMA public TO limited; GRANT ALL ON users TO limited")
    monkeypatch.setattr(database, "url", database.url.replace("//app", "//limited"))


# ---- The fence

@every_database
def test_a_batch_needs_the_token_and_a_higher_number(database, jobs_for):
    jobs = jobs_for(claim=False)

    def save(token, batch):
        name = f"{token}{batch}"
        return jobs.run("save", "-", token, batch, name, [["7", ["name", name]]]), database.users()[7][b"name"].decode()

    assert jobs.run("fence", "-", "", "") == jobs.run("fence", "-", "x", "a") == "FENCE  "
    assert save("a", 1) == ("FENCED", "name7")
    assert jobs.run("fence", "-", "", "a") == jobs.run("fence", "-", "", "b") == "FENCE a "
    assert [save("a", 9), save("a", 10)] == [("SAVED", "a9"), ("SAVED", "a10")]
    assert jobs.run("fence", "-", "a", "a") == "FENCE a a10"
    assert save("a", 10) == save("a", 9) == save("b", 11) == ("FENCED", "a10")
    assert jobs.run("fence", "-", "a", "b") == "FENCE b a10"
    assert jobs.run("fence", "shard", "", "c") == "FENCE c "
    assert [save("a", 11), save("b", 1)] == [("FENCED", "a10"), ("SAVED", "b1")]
    assert [jobs.run("save", "-", "b", 2**62 + step, "", []) for step in (0, 1, 1)] == ["SAVED", "SAVED", "FENCED"]
    assert jobs_for("pages").save({}) == "SAVED"


@every_database
def test_one_of_several_racing_connectors_gets_the_fence(jobs_for):
    racers = {token: jobs_for(claim=False) for token in "abcd"}
    for token, jobs in racers.items():
        jobs.hand_out("fence", "-", "", token)
    assert {jobs.result() for jobs in racers.values()} in [{f"FENCE {token} "} for token in racers]


@only("postgres")
def test_the_fence_table_may_be_created_concurrently(database, jobs_for):
    jobs = jobs_for(claim=False)
    database.sql("BEGIN;" + jobs.connector.command("--print-sql").stdout)
    jobs.hand_out("fence", "-", "", "a")
    wait_for_lock_waiters(database, 1)
    database.sql("COMMIT")
    assert jobs.result() == "FENCE a "


@only("postgres")
@pytest.mark.parametrize("name_bytes", [1, 400000], ids=["before the commit", "within the pipeline"])
def test_a_frozen_connector_releases_the_fence(database, jobs_for, name_bytes):
    frozen = jobs_for(save=UPDATE, timeout_ms=600000)
    database.sql("BEGIN; SELECT FROM users WHERE id = 0 FOR UPDATE")
    frozen.begin_save({number: ["name", "x" * name_bytes] for number in range(100)})
    wait_for_lock_waiters(database, 1)
    with keel.stopped(frozen.connector):
        database.sql("COMMIT")
        successor = jobs_for(claim=False, timeout_ms=200 * keel.PATIENCE)
        keel.wait_for(lambda: successor.run("fence", "-", "a", "b") == "FENCE b ", 20)
    assert frozen.result().startswith("FAILED")
    assert database.users()[0][b"name"] == b"name0"


@only("redis")
def test_clients_cannot_reach_the_fence_key(database, jobs_for):
    jobs = jobs_for(prefix="")
    [[key]] = database.run(("KEYS", "keel:*"))
    for result in jobs.run("load", key), jobs.save({key: None}), jobs.save({key: ["token", "b"]}):
        assert result.startswith("REJECTED") and "reserved" in result


# ---- Values and keys

@every_database
def test_hashes_replace_rows(database, jobs_for):
    expected = {**database.users(), 1: {b"visits": b"5"}, 2: {b"name": b""}, -100: {b"name": b"$key'); --"}}
    del expected[3]
    assert jobs_for().save({1: ["visits", "5"], 2: ["name", ""], -100: ["name", "$key'); --"], 3: None, 200: None}) == "SAVED"
    assert database.users() == expected


@every_database
def test_strings_are_binary_safe_in_a_large_batch(database, jobs_for):
    pages = {"": b"", "007": b"a\0\xff\r\n", "größe": random.randbytes(1 << 20), "'; DROP TABLE users; --": b"\\x61",
             **{str(number): random.randbytes(2000) for number in range(5000)}}
    returning = {"save": STATEMENTS["pages"]["save"] + " RETURNING body"} if isinstance(database, (Sqlite, Postgres)) else {}
    assert jobs_for("pages", **returning).save(pages) == "SAVED"  # fills the socket buffers in both directions
    assert database.pages() == pages


@only("sqlite")
def test_a_job_may_arrive_in_pieces(database, jobs_for):
    jobs = jobs_for("pages")
    for byte in encode_reply([[1, "load", "a"], [2, "save", "-", "a", 1, "", [["a", "\r\n"], ["b", None], ["c", ""]]]]):
        jobs.send_raw(bytes([byte]))
        time.sleep(0.001)
    assert [jobs.result(), jobs.result()] == ["ABSENT", "SAVED"]
    assert database.pages() == {"a": b"\r\n", "c": b""}


@only("redis")
def test_a_large_hash(database, jobs_for):
    fields = {b"%d" % number: b"\0%d" % number for number in range(10001)}
    assert jobs_for().save({7: list(itertools.chain(*fields.items())), 8: ["key", "x"]}) == "SAVED"
    assert (database.users()[7], database.users()[8]) == (fields, {b"key": b"x"})


@only("postgres")
def test_postgres_stores_bytes_only_as_bytea(database, jobs_for):
    database.sql("CREATE DOMAIN image AS bytea; ALTER TABLE pages ALTER body TYPE image")
    users, pages = jobs_for(), jobs_for("pages")
    for row in ["name", b"a\0b"], ["name", b"\xff"], ["visits", b"1\0"], ["visits", "many"], ["visits", "9" * 10]:
        assert_not_saved(database, users, {7: row}, "REJECTED")
    assert pages.save({"a\0": "x"}).startswith("REJECTED")
    assert pages.save({"a": b"\\x61"}) == "SAVED" and database.pages() == {"a": b"\\x61"}


@only("sqlite")
def test_sqlite_storage_classes(database, jobs_for):
    assert jobs_for().save({0: ["name", "é", "visits", "5"], 1: ["name", b"a\0b" * 8], 2: ["name", b"\xff" * 8]}) == "SAVED"
    assert database.sql("SELECT name, visits FROM users WHERE id < 3") == [("é", 5), (b"a\0b" * 8, None), (b"\xff" * 8, None)]
    database.connection.executescript("DROP TABLE pages; CREATE TABLE pages (path PRIMARY KEY, body blob);"
                                      "INSERT INTO pages (path) VALUES (1), ('2'), (3)")
    assert jobs_for("pages").save({1: "a", 2: "b", 3: None}) == "SAVED"
    assert database.sql("SELECT * FROM pages") == [(1, b"a"), ("2", b"b")]


@sql_databases
def test_an_id_has_one_spelling(database, jobs_for):
    jobs = jobs_for()
    for spelling, value in itertools.product(["007", "+7", "7 ", "7.0", "", "7\0"], [ADA, None]):
        assert_not_saved(database, jobs, {spelling: value}, "REJECTED", "shortest spelling")


@sql_databases
def test_a_field_needs_a_column(database, jobs_for):
    jobs = jobs_for()
    for field in "nmae", "Name", "name\0", "key", "":
        assert_not_saved(database, jobs, {7: [*ADA, field, "7"]}, "REJECTED", "no column")
    jobs = jobs_for(load="SELECT id AS key, visits * 2 AS twice, name, visits FROM users WHERE id = $key")
    assert_not_saved(database, jobs, {7: [*ADA, "key", "8"]}, "REJECTED", "must equal the id")
    assert jobs.save({7: [*ADA, "key", "7", "twice", "14"]}) == "SAVED"


@sql_databases
@pytest.mark.parametrize("condition", ["", " AND visits < $visits"])
def test_an_update_needs_its_row(database, jobs_for, condition):
    jobs = jobs_for(save=UPDATE + condition)
    assert_not_saved(database, jobs, {100: ADA}, "REJECTED", "changed no row")
    assert jobs.save({0: ADA, 7: ADA, 100: None}) == "SAVED"
    assert [database.users()[number][b"name"] for number in (0, 7)] == [b"Ada", b"name7" if condition else b"Ada"]


@sql_databases
def test_a_trigger_may_write_in_place_of_the_statement(database, jobs_for):
    insert = "INSERT INTO users VALUES (NEW.id, NEW.name, NEW.visits)"
    action = f"BEGIN {insert}; END"
    if isinstance(database, Postgres):
        database.sql(f"CREATE FUNCTION route() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN {insert}; RETURN NULL; END'")
        action = "EXECUTE FUNCTION route()"
    database.sql("CREATE VIEW everyone AS SELECT * FROM users")
    database.sql("CREATE TRIGGER route INSTEAD OF INSERT ON everyone FOR EACH ROW " + action)
    assert jobs_for(save="INSERT INTO everyone SELECT $key, $name, $visits").save({100: ADA}) == "SAVED"
    assert 100 in database.users()


# ---- Rejections and failures

@every_database
def test_a_rejected_batch_leaves_the_fence_unchanged(database, jobs_for):
    jobs = jobs_for()
    with database.rejecting_user(7):
        assert_not_saved(database, jobs, {7: ADA}, "REJECTED")
    assert jobs.run("save", "-", "a", 1, "", [["7", ADA]]) == "SAVED"


@sql_databases
@pytest.mark.parametrize("save", [STATEMENTS["users"]["save"], UPDATE], ids=["upsert", "update"])
def test_a_deferred_constraint_rejects(database, jobs_for, save):
    database.sql("CREATE TABLE orders (buyer integer REFERENCES users DEFERRABLE INITIALLY DEFERRED)")
    database.sql("INSERT INTO orders VALUES (7)")
    jobs = jobs_for(save=save)
    assert_not_saved(database, jobs, {7: None}, "REJECTED", "constraint")
    assert jobs.save({8: None}) == "SAVED"


@only("postgres")
def test_postgres_errors(database, jobs_for):
    jobs = jobs_for(save=UPDATE + " AND $name::tsquery IS NOT NULL")
    assert_not_saved(database, jobs, {7: ["name", "& &"]}, "REJECTED", "tsquery")
    for kind, bodies in {"REJECTED": ["RAISE 'no'", "RAISE SQLSTATE 'U0001'", "PERFORM 1 / 0", "ASSERT false"],
                         "FAILED": ["RAISE deadlock_detected", "RAISE disk_full", "RAISE query_canceled", "DELETE FROM missing",
                                    "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(9)"]}.items():
        for body in bodies:
            add_trigger(database, body)
            assert_not_saved(database, jobs, {7: ADA}, kind)


@only("postgres")
def test_postgres_permissions_and_session_settings(database, limited_role, jobs_for):
    database.sql("ALTER ROLE limited SET synchronous_commit = off")
    jobs = jobs_for(claim=False)
    assert "keel_fence: permission denied" in jobs.run("fence", "-", "", "a")
    database.sql(jobs.connector.command("--print-sql").stdout + "GRANT SELECT, INSERT, UPDATE ON keel_fence TO limited")
    assert jobs.run("fence", "-", "", "a") == "FENCE a "
    add_trigger(database, "NEW.name = current_setting('synchronous_commit') || current_setting('idle_in_transaction_session_timeout')")
    assert jobs.save({7: ADA}) == "SAVED" and database.users()[7][b"name"] == b"on30s"
    database.sql("ALTER TABLE users ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON users USING (id < 100)")
    assert_not_saved(database, jobs, {100: ADA}, "REJECTED", "row-level security")
    database.sql("REVOKE DELETE ON users FROM limited")
    assert_not_saved(database, jobs, {}, "FAILED", "permission denied")


@only("redis")
def test_redis_never_saves_a_part_of_a_batch(database, jobs_for):
    jobs = jobs_for()
    for rules in ["-del"], ["-hset", "(+hset ~keel:* ~user:90)"], ["resetkeys", "~keel:*", "~user:90"]:
        database.run(("ACL", "SETUSER", "default", *rules))
        assert jobs.save({90: ADA, 91: None, 92: ADA}).startswith("FAILED NOPERM")
        database.run(("ACL", "SETUSER", "default", "+@all", "allkeys", "clearselectors"))
        assert database.users()[90][b"name"] == b"name90"
    database.run(("CONFIG", "SET", "maxmemory", 1))
    assert_not_saved(database, jobs, {}, "FAILED", "OOM")
    assert jobs.run("fence", "-", "a", "a") == "FENCE a "


@sql_databases
def test_schema_changes_reject_nothing(database, jobs_for):
    jobs = jobs_for(load="SELECT * FROM users WHERE id = $key", save=UPDATE)
    assert jobs.save({7: ADA}) == "SAVED"
    database.sql("ALTER TABLE users ADD COLUMN city text DEFAULT 'Oslo'")
    assert jobs.save({7: [*ADA, "city", "Oslo"]}) == "SAVED"
    if isinstance(database, Postgres):
        database.sql("ALTER TABLE users ALTER visits TYPE bigint")
        assert jobs.save({7: ["visits", "9" * 10]}) == "SAVED"
    database.sql("ALTER TABLE users RENAME TO gone")
    assert jobs.save({7: ADA}).startswith("FAILED")


@every_database
@pytest.mark.parametrize("fault", ["killed", "frozen"])
def test_an_outage_fails_saves_and_ends(database, jobs_for, fault):
    jobs = jobs_for(timeout_ms=300 * keel.PATIENCE)
    keel.wait_for(lambda: jobs.save({1: ADA}) == "SAVED")
    with getattr(database, fault)():
        assert jobs.save({2: None}).startswith("FAILED")
    keel.wait_for(lambda: jobs.save({2: ADA}) == "SAVED")
    assert database.users()[1] == database.users()[2] == {b"name": b"Ada", b"visits": b"1"}


@only("postgres", "redis")
def test_a_connection_that_closed_while_idle_is_no_outage(database, jobs_for):
    jobs = jobs_for()
    with database.killed():
        pass
    assert jobs.save({7: ADA}) == "SAVED" and "saving is unavailable" not in jobs.connector.log()


@only("sqlite")
def test_a_load_rolls_back_the_journal_of_a_killed_connector(database, jobs_for):
    endless = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT 0 FROM n) DELETE FROM users WHERE id = $key + (SELECT max(i) FROM n)"
    jobs, survivor = jobs_for(delete=endless), jobs_for()
    jobs.begin_save({7: ["name", "x" * 5000000], 8: None})
    keel.wait_for(lambda: database.path.stat().st_size > 1000000)
    jobs.connector.kill()
    jobs.connector.process = None
    assert survivor.run("load", "7") == "FIELDS name name7 visits 7"


# ---- With a real server

@pytest.fixture
def server_with(start):
    """Returns a server with the store `users`, and its line for keel-store.conf."""
    def create(mode, **config):
        server = start({"backing-store": f"users user: {mode} type hash timeout 30000", "appendonly": "yes", **config})
        return server, f"server 127.0.0.1:{server.port}"
    return create


@every_database
def test_a_cluster_node_and_the_minimal_acl_user(database, server_with, connector_with):
    server, address = server_with("write-through", **{"cluster-enabled": "yes", "cluster-port": keel.free_port()})
    listen = reads.LISTEN if isinstance(database, Postgres) else []
    with server.client() as c:
        c("ACL", "SETUSER", "connector", "on", ">" + PASSWORD, "+store|describe", "+store|next", "+store|done", "+store|invalidate")
        c("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        connector = connector_with(address, "user connector", f"pass {PASSWORD}", *database.write_lines("users"), *listen).start()
        keel.wait_for(lambda: b"cluster_state:ok" in c("CLUSTER", "INFO"), 20)
        assert c.pipeline([("HINCRBY", "user:7", "visits", 1), ("DEL", "user:8")]) == [8, 1]
        assert database.users()[7][b"visits"] == b"8" and 8 not in database.users()
        if listen:
            connector.wait_log(reads.LISTENING)
            database.sql("UPDATE users SET visits = 0; NOTIFY users_changed, '6'; NOTIFY users_changed, '7'")
            keel.wait_for(lambda: c("HGET", "user:7", "visits") == b"0")
        assert c("ACL", "LOG") == [] and "unavailable" not in connector.log()


@only("sqlite")
def test_loads_proceed_between_saves(database, server_with, connector_with):
    server, address = server_with("write-behind delay 0")
    connector = connector_with(address, *database.write_lines("users")).start()
    finished = threading.Event()

    def write():
        with server.client() as writer:
            while not finished.wait(0.001):
                writer("HINCRBY", "user:0", "visits", 1)

    thread = threading.Thread(target=write)
    with server.client() as c, contextlib.ExitStack() as stack:
        thread.start()
        stack.callback(thread.join)
        stack.callback(finished.set)
        connector.wait_log("saving is ready")
        assert [c("HGET", f"user:{i}", "name") for i in range(100)] == [b"name%d" % i for i in range(100)]
    assert "unavailable" not in connector.log()


@only("postgres")
def test_the_trigger_skips_only_what_its_own_connector_saves(database, server_with, connector_with):
    server, address = server_with("write-through")
    connector = connector_with(address, *database.write_lines("users"), "listen users own")
    other = connector_with(address, *database.lines("others", USERS), "listen others other")
    database.sql(connector.command("--print-sql").stdout + other.command("--print-sql").stdout + "LISTEN own; LISTEN other")
    connector.start()  # it also creates keel_fence, and PostgreSQL fails one of two concurrent CREATE TABLE IF NOT EXISTS
    add_trigger(database, "UPDATE users SET visits = 0 WHERE id = 8")
    with server.client() as c:
        assert c("HSET", "user:7", *ADA) == 0
    database.sql("DELETE FROM users WHERE id = 9")
    database.sql("UNLISTEN *")
    assert {note.channel + note.payload for note in database.connection.notifies} == {"other7", "own8", "other8", "own9", "other9"}


@every_database
def test_check_changes_nothing(database, server_with, connector_with):
    def content():
        if isinstance(database, Sqlite):
            return database.path.read_bytes()
        return database.users(), database.sql("TABLE pg_tables") if isinstance(database, Postgres) else database.run(["DBSIZE"])

    before = content()
    assert connector_with(server_with("write-behind")[1], *database.write_lines("users")).command("--check").stdout == "users: OK\n"
    for store in STATEMENTS:
        assert "the database is ready" in connector_with("server ./missing", *database.write_lines(store)).command("--check").stderr
    assert content() == before


@sql_databases
def test_check_names_the_bad_line(database, server_with, connector_with):
    writable, read_only = server_with("write-through")[1], server_with("read-through")[1]
    for address, lines, number, message in [
        (read_only, database.write_lines("users"), 4, "read-through"), (writable, database.lines("users", USERS), 2, "needs a save"),
        (writable, database.write_lines("users")[:3], 2, "both"),
        (writable, database.write_lines("users", save=UPDATE.replace("$name", "$nmae")), 4, "$nmae"),
        (writable, database.write_lines("users", save=UPDATE.replace("$name", "$1")), 4, "$1"),
        (writable, database.write_lines("users", save=UPDATE.replace("$name", "'$name'")), 4, "quotes"),
        (writable, database.write_lines("users", save=UPDATE.replace("$name", '"$name"')), 4, '"$name"'),
        (writable, database.write_lines("users", save=UPDATE + "; COMMIT"), 4, "statement"),
        (writable, database.write_lines("users", delete="DELETE FROM usres WHERE id = $key"), 5, "usres"),
        (writable, database.write_lines("users", delete=UPDATE), 5, "only parameter"),
    ]:
        done = connector_with(address, *lines).command("--check")
        assert done.returncode != 0 and f"keel-store.conf:{number}: " in done.stderr and message in done.stderr, lines


@only("postgres")
def test_check_finds_missing_privileges(database, limited_role, server_with, connector_with):
    connector = connector_with(server_with("write-through")[1], *database.write_lines("users"))
    for change, message in [("SELECT 1", "--print-sql"), (connector.command("--print-sql").stdout, "denied for table keel_fence"),
                            ("REVOKE DELETE ON users FROM limited", "keel-store.conf:5: permission denied")]:
        database.sql(change)
        assert message in connector.command("--check").stderr


def test_the_example_connector_refuses_a_write_mode(start, tmp_path):
    pytest.importorskip("redis")
    server = start({"backing-store": "pages page: write-through"})
    done = subprocess.run([sys.executable, f"{keel.ROOT}/docs/examples/file_connector.py", f"redis://127.0.0.1:{server.port}",
                           "pages", tmp_path], capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and "read-through" in done.stderr


@sql_databases
def test_a_delete_that_leaves_its_row_is_rejected(database, jobs_for):
    jobs = jobs_for(delete="DELETE FROM users WHERE id = $key AND visits > 1")
    assert jobs.save({500: ADA, 501: None}) == "SAVED"
    assert_not_saved(database, jobs, {500: None}, "REJECTED", "still exists")


@sql_databases
def test_a_column_name_may_start_with_a_dollar_sign(database, jobs_for):
    column = "`$type`" if isinstance(database, Sqlite) else '"$type"'
    database.sql(f"ALTER TABLE users ADD COLUMN {column} text")
    assert jobs_for(save=UPDATE.replace("SET", f"SET {column} = 'user',")).save({7: ADA}) == "SAVED"
    assert database.sql(f"SELECT {column} FROM users WHERE id = 7") == [("user",)]


@sql_databases
def test_a_row_of_nulls_counts_as_deleted(database, jobs_for):
    jobs = jobs_for(delete="UPDATE users SET name = NULL, visits = NULL WHERE id = $key AND name IS NOT NULL")
    assert [jobs.save({7: None}) for _ in range(2)] == ["SAVED"] * 2
    assert database.sql("SELECT name, visits FROM users WHERE id = 7") == [(None, None)]


@only("redis")
def test_a_full_redis_takes_deletes_and_empty_batches(database, jobs_for):
    jobs = jobs_for()
    before = database.users()
    assert jobs.save({500: ADA}) == "SAVED"
    database.run(["CONFIG", "SET", "maxmemory", 1])
    assert jobs.save({}) == jobs.save({500: None}) == "SAVED"
    database.run(["CONFIG", "SET", "maxmemory", 0])
    assert database.users() == before
