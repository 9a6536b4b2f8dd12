# SPDX-License-Identifier: BSD-3-Clause
"""The connections of keel-store: PostgreSQL's URLs and session settings, PgBouncer, triggers, failovers and SIGHUP."""
import contextlib

import pytest

import keel
import test_store_connector as reads
import test_store_connector_writes as writes
from store_databases import PAGES, USERS, PgBouncer, ReplicatedPostgres
from test_store_connector import LISTEN, LISTENING, code, only, statistic

pytestmark = reads.pytestmark
postgres, database, connector_with, jobs_for = reads.postgres, reads.database, reads.connector_with, writes.jobs_for
with_postgres = only("postgres")


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def pooler(database, monkeypatch, stack):
    """Puts PgBouncer between the connector and the database, unless the mode is "direct"."""
    def create(mode, **settings):
        if mode != "direct":
            bouncer = stack.enter_context(contextlib.closing(PgBouncer(database, mode, **settings)))
            monkeypatch.setattr(database, "url", bouncer.url)
            return bouncer
    return create


@pytest.fixture
def store(start, connector_with):
    """Returns a server with the store `users`, a client, and a connector that is not started yet."""
    def create(mode, *lines, more=(), timeout_ms=10000 * keel.PATIENCE):
        server = start({"backing-store": [f"users user: {mode} type hash timeout {timeout_ms}", *more], "appendonly": "yes"})
        client = server.client()
        server.at_end(client.close)
        return server, client, connector_with(f"server 127.0.0.1:{server.port}", *lines)
    return create


@contextlib.contextmanager
def database_settings(database, **settings):
    for name, value in settings.items():
        database.sql(f"ALTER DATABASE postgres SET {name} = '{value}'")
    try:
        yield
    finally:
        database.sql("ALTER DATABASE postgres RESET ALL")


def notified(database, *statements):
    """The payloads that these statements send."""
    database.sql("LISTEN users_changed")
    database.connection.notifies.clear()
    for statement in *statements, "RESET ALL", "UNLISTEN *":
        database.sql(statement)
    return {note.payload for note in database.connection.notifies}


# ---- URLs and poolers

@with_postgres
@pytest.mark.parametrize("mode", ["read-through", "write-through"])
def test_a_url_with_several_hosts_and_its_own_options(database, store, monkeypatch, mode):
    database.sql("DROP SCHEMA IF EXISTS shop CASCADE; CREATE SCHEMA shop; ALTER TABLE users SET SCHEMA shop")
    monkeypatch.setattr(database, "url", database.url.replace("@", f"@127.0.0.1:{keel.free_port()},")
                        + "?target_session_attrs=read-write&options=-csearch_path%3Dshop%20-cstatement_timeout%3D77s")
    load = USERS.replace("name,", "name, current_setting('statement_timeout') AS timeout,")
    lines = database.lines("users", load) if mode == "read-through" else database.write_lines("users", load=load)
    _, c, connector = store(mode, *lines, *LISTEN)
    assert connector.command("--check").stdout == "users: OK\n"
    connector.start()
    assert c("HMGET", "user:7", "name", "timeout") == [b"name7", b"77s"]


@with_postgres
@pytest.mark.parametrize("mode", ["session", "transaction"])
def test_loads_saves_and_notifications_through_pgbouncer(database, pooler, store, mode):
    pooler(mode)
    listen = LISTEN[0] + (" " + database.direct_url if mode == "transaction" else "")
    _, c, connector = store("write-through", *database.write_lines("users"), listen)
    database.sql(connector.command("--print-sql").stdout)
    done = connector.command("--check")
    assert (done.stdout, done.stderr) == ("users: OK\n", "")
    connector.start().wait_log(LISTENING)
    assert c("EXISTS", *(f"user:{i}" for i in range(-10, 110))) == 100
    database.limit_visits(99)
    assert code(c("HSET", "user:1", "visits", 100)) == code(c("HGETALL", "user:" + "9" * 12)) == "STOREREJECTED"
    assert c.pipeline([("HINCRBY", "user:7", "visits", 1), ("DEL", "user:8")]) == [8, 1]
    assert database.sql("SELECT visits FROM users WHERE id IN (7, 8)") == [(8,)]
    database.sql("UPDATE users SET name = 'Ada' WHERE id = 9")
    keel.wait_for(lambda: c("HGET", "user:9", "name") == b"Ada")
    assert "unavailable" not in connector.log()


@with_postgres
def test_nothing_stays_in_a_session_of_a_transaction_pooler(database, pooler, store, stack):
    stack.enter_context(database_settings(database, DateStyle="German", extra_float_digits=0, synchronous_commit="off"))
    application = pooler("transaction", default_pool_size=1).connect().cursor()

    def session():
        application.execute("SELECT name, setting FROM pg_settings WHERE name <> 'application_name' UNION ALL "
                            "SELECT name, statement FROM pg_prepared_statements UNION ALL SELECT pg_listening_channels(), '' "
                            "UNION ALL SELECT pg_backend_pid()::text, coalesce(current_setting('keel.writer', true), '')")
        return application.fetchall()

    before = session()
    _, c, connector = store("write-through", *database.write_lines("users"), *LISTEN)
    database.sql(connector.command("--print-sql").stdout)
    database.limit_visits(99)
    connector.start().wait_log("does not work through a transaction pooler")
    assert c("HINCRBY", "user:7", "visits", 1) == 8 and code(c("HSET", "user:1", "visits", 100)) == "STOREREJECTED"
    assert session() == before


@with_postgres
@pytest.mark.parametrize("round_robin", [0, 1])
def test_check_refuses_listen_through_a_transaction_pooler(database, pooler, store, round_robin):
    bouncer = pooler("transaction", server_round_robin=round_robin)
    clients = [bouncer.connect().cursor() for _ in range(3)]
    for statement in "BEGIN", "COMMIT":  # opens three sessions
        for client in clients:
            client.execute(statement)
    done = store("read-through", *database.lines("users", USERS), *LISTEN)[2].command("--check")
    assert done.returncode == 1 and "keel-store.conf:4: LISTEN does not work through a transaction pooler" in done.stderr


@with_postgres
def test_a_load_through_a_pooler_cannot_write_and_follows_the_schema(database, pooler, store):
    pooler("transaction")
    _, c, connector = store("read-through", *database.lines("users", "SELECT * FROM users WHERE id = $key"),
                            *database.lines("pages", "DELETE FROM users WHERE id = $key RETURNING name"), more=["pages page: read-through"])
    connector.start()
    assert c("HLEN", "user:1") == 3
    database.sql("ALTER TABLE users ADD COLUMN city text DEFAULT 'Oslo'")
    assert c("HGET", "user:2", "city") == b"Oslo"
    assert code(c("GET", "page:7")) == "STOREDOWN" and 7 in database.users()
    connector.wait_log("read-only transaction")


@with_postgres
@pytest.mark.parametrize("name_bytes", [1, 400000], ids=["before the commit", "within the pipeline"])
def test_a_frozen_connector_behind_a_pooler_releases_the_fence(database, pooler, jobs_for, name_bytes):
    pooler("transaction")
    writes.test_a_frozen_connector_releases_the_fence(database, jobs_for, name_bytes)


# ---- Formats

ODD_FORMATS = {"DateStyle": "SQL, DMY", "IntervalStyle": "sql_standard", "extra_float_digits": 0, "bytea_output": "escape"}


@with_postgres
@pytest.mark.parametrize("mode", ["direct", "transaction"])
def test_values_have_one_text_whatever_the_database_sets(database, pooler, store, stack, mode):
    columns = {"at": ("timestamptz", "2020-02-01 17:30:00+05:30"), "latitude": ("float8", "52.520006599999995"),
               "span": ("interval", "-1 days +02:03:04"), "blobs": ("bytea[]", r'{"\\x61",NULL}'), "day": ("date", "2020-02-01")}
    for name, (kind, text) in columns.items():
        database.sql(f"ALTER TABLE users ADD COLUMN {name} {kind} DEFAULT '{text}'")
    stack.enter_context(database_settings(database, **ODD_FORMATS, TimeZone="Asia/Kolkata", array_nulls="off"))
    pooler(mode)
    _, c, connector = store("write-through", *database.write_lines(
        "users", load=f"SELECT visits, {', '.join(columns)} FROM users WHERE id = $key",
        save=f"UPDATE users SET visits = $visits, {', '.join(f'{name} = ${name}' for name in columns)} WHERE id = $key"))
    connector.start()
    texts = c("HMGET", "user:7", *columns)
    assert c("HINCRBY", "user:7", "visits", 1) == 8
    assert c("HSET", "user:8", *(word for pair in zip(columns, texts) for word in pair)) == 0
    assert c("HSET", "user:9", "day", "01/02/2020", "at", "2020-02-01 17:30") == 0  # input keeps its meaning
    assert database.sql(f"SELECT count(DISTINCT ({', '.join(columns)})) FROM users") == [(1,)]
    assert texts == [text.encode() for _, text in columns.values()]


@with_postgres
@pytest.mark.parametrize("kind, key", [("date", "2020-02-01"), ("timestamptz", "2020-02-01 12:00:00+00"), ("interval", "1 day"),
                                       ("float8", "52.520006599999995")])
def test_a_trigger_spells_a_key_alike_in_all_sessions(database, connector_with, kind, key):
    database.sql(f"CREATE TABLE events (id {kind}); SET TimeZone = 'UTC'")
    database.sql(connector_with("server ./none", *database.lines("users", "SELECT 1 FROM events WHERE id = $key"), *LISTEN)
                 .command("--print-sql").stdout)
    settings = (f"SET {name} = '{value}'" for name, value in {**ODD_FORMATS, "TimeZone": "Asia/Kolkata"}.items())
    assert notified(database, *settings, f"INSERT INTO events VALUES ('{key}')") == {key}


# ---- Triggers

@with_postgres
def test_the_triggers_cover_replication_partitions_and_children(database, connector_with):
    database.sql("CREATE TABLE parts (id integer) PARTITION BY RANGE (id); CREATE TABLE child () INHERITS (users);"
                 "CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id);"
                 'CREATE TABLE "it\'s 100%" PARTITION OF low DEFAULT')
    for table in "users", "parts", "parts":
        connector = connector_with("server ./none", *database.lines(table, f"SELECT id FROM {table} WHERE id = $key"),
                                   f"listen {table} users_changed")
        database.sql(connector.command("--print-sql").stdout)
    database.sql("CREATE TABLE later PARTITION OF parts DEFAULT")
    for change, payloads in [("UPDATE users SET name = '' WHERE id = 1", {"1"}), ("INSERT INTO parts VALUES (2), (20)", {"2", "20"}),
                             ('TRUNCATE "it\'s 100%"', {""}), ("INSERT INTO child VALUES (300)", {"300"}), ("TRUNCATE child", {""})]:
        assert notified(database, change) == notified(database, "SET session_replication_role = replica", change) == payloads, change
    assert database.sql("SELECT proconfig FROM pg_proc WHERE proname = 'keel_notify_users'") == [(None,)]  # needless for integers
    assert "no trigger notifies the channel after TRUNCATE on later" in connector.command("--check").stderr


@with_postgres
def test_missing_triggers_are_reported(database, store):
    _, _, connector = store("read-through", *database.lines("users", USERS), *LISTEN)
    script = connector.command("--print-sql").stdout
    connector.start().wait_log("no trigger notifies the channel")
    for change, warning in [
        ("SELECT 1", "no trigger notifies"), (script, ""), ("ALTER TABLE users DISABLE TRIGGER keel_rows_users", "is disabled"),
        ("ALTER TABLE users ENABLE TRIGGER keel_rows_users", "logical replication"),  # as released versions left it
        (script + "DROP TRIGGER keel_truncate_users ON users", "after TRUNCATE on users"),
        (script.replace("users_changed", "users_changed_2"), "no trigger notifies"), (script, ""),
    ]:
        database.sql(change)
        done = connector.command("--check")
        assert (done.returncode, done.stdout) == (0, "users: OK\n")
        assert "keel-store.conf:4: warning: " in done.stderr and warning in done.stderr if warning else not done.stderr, change


@with_postgres
def test_the_check_of_triggers_for_a_view_and_a_time_zone(database, store):
    database.sql("CREATE VIEW everyone AS SELECT * FROM users; CREATE TABLE events (id timestamptz)")
    _, _, connector = store("read-through", *database.lines("users", USERS.replace("users", "everyone")), *LISTEN)
    assert "no enabled trigger" in connector.command("--check").stderr
    database.sql("CREATE FUNCTION own() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_notify(TG_ARGV[1], ''); END $$;"
                 "CREATE TRIGGER own AFTER UPDATE ON users EXECUTE FUNCTION own('x', 'users_changed')")
    assert connector.command("--check").stderr == ""
    _, _, connector = store("read-through", *database.lines("users", "SELECT id FROM events WHERE id = $key"), *LISTEN)
    script = connector.command("--print-sql").stdout
    database.sql(f"SET TimeZone = 'Pacific/Chatham'; {script} RESET ALL")
    assert "another TimeZone" in connector.command("--check").stderr
    database.sql(script)
    assert connector.command("--check").stderr == ""


@with_postgres
@pytest.mark.parametrize("cause", ["cascade", "routine"])
def test_other_rows_that_a_save_changes_are_invalidated(database, store, cause):
    database.sql("CREATE PROCEDURE remove(integer) LANGUAGE sql AS 'DELETE FROM users WHERE id IN ($1, 8)';"
                 "ALTER TABLE users ADD COLUMN parent integer REFERENCES users ON DELETE CASCADE")
    statements = {"delete": "CALL remove($key)"} if cause == "routine" else {}
    if cause == "cascade":
        database.sql("UPDATE users SET parent = 7 WHERE id = 8")
    _, c, connector = store("write-through", *database.write_lines("users", **statements), *LISTEN)
    database.sql(connector.command("--print-sql").stdout)
    connector.start().wait_log(LISTENING)
    assert c("EXISTS", "user:8") == c("DEL", "user:7") == 1
    keel.wait_for(lambda: c("EXISTS", "user:8") == 0)


# ---- Failover

@pytest.fixture(scope="module")
def replicated():
    with contextlib.closing(ReplicatedPostgres()) as pair:
        yield pair


@pytest.fixture
def pair(replicated):
    if replicated.standby.process.poll() is not None or not replicated.standby.sql("SELECT pg_is_in_recovery()")[0][0]:
        replicated.rebuild_standby()
    replicated.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    replicated.create_tables()
    replicated.add_users(range(100))
    return replicated


def save(client, *command):
    """Repeats an idempotent write until the database has it."""
    keel.wait_for(lambda: not isinstance(client(*command), keel.Error) and client("STORE", "SYNC", "users", 1000) == 0, 30)


@pytest.mark.parametrize("mode, route, lost", [
    ("write-behind", "hosts", "batches"), ("write-through", "transaction", "batches"),
    ("write-behind", "session", "fence"), ("write-through", "hosts", "fence"), ("write-behind", "hosts", "connector")])
def test_a_failover_that_loses_commits(pair, store, stack, monkeypatch, mode, route, lost):
    """Without `listen`, which would make all keys stale anyway."""
    if route != "hosts":
        bouncer = stack.enter_context(contextlib.closing(PgBouncer(pair.primary, route, server_login_retry=0)))
        monkeypatch.setattr(pair, "url", bouncer.url)
    _, c, connector = store(mode, *pair.write_lines("users"))
    if lost == "fence":
        pair.stop_replication()
    connector.start()
    save(c, "HSET", "user:1", "name", "first")
    if lost != "fence":
        pair.stop_replication()
    for command in ("HSET", "user:2", "name", "lost"), ("HSET", "user:200", "name", "lost"), ("DEL", "user:3"):
        save(c, *command)
    if lost == "connector":
        connector.kill()
    pair.primary.kill()
    if mode == "write-behind":
        assert c("HSET", "user:1", "visits", 50) == 0
    pair.promote()
    if lost == "connector":
        connector.start()
    if route != "hosts":
        bouncer.point_to(pair.primary)
    keel.wait_for(lambda: [c("HGET", f"user:{i}", "name") for i in (2, 200, 3)] == [b"name2", None, b"name3"], 20)
    save(c, "HSET", "user:4", "name", "after")
    assert pair.sql("SELECT name, visits FROM users WHERE id = 4") == [("after", 4)]
    assert pair.users()[1][b"visits"] == (b"50" if mode == "write-behind" else b"1")


def test_a_switchover_leaves_a_server_that_has_become_read_only(pair, store):
    _, c, connector = store("write-through", *pair.write_lines("users"), *LISTEN)
    pair.sql(connector.command("--print-sql").stdout)
    connector.start().wait_log(LISTENING)
    save(c, "HSET", "user:1", "name", "before")
    pair.primary.set("default_transaction_read_only", "on")
    pair.stop_replication()
    pair.promote()
    pair.sql("UPDATE users SET name = 'moved' WHERE id > 1")
    connector.wait_log(LISTENING, 2)
    assert {c("HGET", f"user:{i}", "name") for i in range(2, 50)} == {b"moved"}
    save(c, "HSET", "user:1", "name", "after")
    assert (pair.users()[1][b"name"], pair.standby.users()[1][b"name"]) == (b"after", b"before")
    pair.sql("UPDATE users SET name = 'notified' WHERE id = 2")
    keel.wait_for(lambda: c("HGET", "user:2", "name") == b"notified")


def test_only_a_store_without_saves_and_listen_uses_a_standby(pair, store, monkeypatch):
    pair.wait_for_standby()
    standby, listen = pair.standby, f"{LISTEN[0]} {pair.primary.url}"
    assert store("read-through", *standby.lines("users", USERS))[2].command("--check").returncode == 0
    assert "is a standby" in store("read-through", *standby.lines("users", USERS), listen)[2].command("--check").stderr
    monkeypatch.setattr(pair, "url", pair.primary.url.replace("@", f"@127.0.0.1:{standby.port},"))
    assert store("write-through", *pair.write_lines("users"), *LISTEN)[2].command("--check").returncode == 0


# ---- Reloading

@only("sqlite")
def test_sighup_adds_changes_and_removes_stores(database, store):
    database.add_page("home", b"text")
    server, c, connector = store("read-through", *database.lines("users", USERS), more=["pages page: read-through"])
    address, pages = f"server 127.0.0.1:{server.port}", database.lines("pages", PAGES)

    def wait_for_connections(count):
        keel.wait_for(lambda: int(server.info("clients")["blocked_clients"]) == count)

    connector.start()
    assert c("HGET", "user:1", "name") == b"name1"
    assert connector.reload([address, "# moves the lines", *pages, *database.lines("users", USERS), *database.lines("unknown", USERS)])
    connector.wait_log("no such backing store")
    assert c("GET", "page:home") == b"text"
    assert c("HGET", "user:1", "name") == b"name1" and statistic(server, "loads") == 1

    upper = database.lines("users", USERS.replace("name", "upper(name) AS name"))
    assert connector.reload([address, *pages, *upper, "connections users 5"])
    assert c("HGET", "user:2", "name") == b"NAME2"
    keel.wait_for(lambda: c("HGET", "user:1", "name") == b"NAME1")
    wait_for_connections(7)

    assert c("ACL", "SETUSER", "powerless", "on", ">right") == "OK"
    for mistake in ([*upper, "connections users 0"], database.lines("users", USERS.replace("name", "nmae")),
                    [*upper, "user powerless", "pass wrong"], [*upper, "user powerless", "pass right"]):
        assert not connector.reload([address, *mistake])
    assert "keel-store.conf:4: connections must" in connector.log() and "keel-store.conf:3: no such column" in connector.log()
    assert c("HGET", "user:3", "name") == b"NAME3" and c("GET", "page:other") is None

    assert connector.reload([address, *upper, "connections users 1"])
    wait_for_connections(1)
    other = store("read-through")[0]
    assert connector.reload([f"server 127.0.0.1:{other.port}", *upper])
    wait_for_connections(0)
    with other.client() as moved:
        assert moved("HGET", "user:4", "name") == b"NAME4"


@with_postgres
def test_a_running_save_survives_the_removal_of_its_store(database, store):
    server, c, connector = store("write-through", *database.write_lines("users"), *LISTEN)
    connector.start().wait_log(LISTENING)
    database.sql("BEGIN; SELECT FROM users WHERE id = 7 FOR UPDATE")
    try:
        c.send("HINCRBY", "user:7", "visits", 1)
        writes.wait_for_lock_waiters(database, 1)
        assert connector.reload([f"server 127.0.0.1:{server.port}", *database.lines("other", USERS)])
    finally:
        database.sql("COMMIT")
    assert c.read() == 8 and database.users()[7][b"visits"] == b"8"
    keel.wait_for(lambda: not database.sessions())


@with_postgres
def test_writes_continue_during_reloads(database, store):
    server, c, connector = store("write-through", *database.write_lines("users"))
    connector.start()
    assert c("HSET", "user:1", "name", "Ada") == 0  # keel_fence exists now
    for number in range(1, 11):
        c.send("HINCRBY", "user:0", "visits", 1)
        assert connector.reload([f"server 127.0.0.1:{server.port}", *database.write_lines("users", load=f"{USERS} -- {number}"),
                                 f"connections users {number % 3 + 1}"])
        assert c.read() == number
    assert database.users()[0][b"visits"] == b"10" and "unavailable" not in connector.log()


@with_postgres
def test_a_changed_timeout_applies_after_reconnecting(database, jobs_for):
    jobs = jobs_for(load=USERS.replace("name,", "current_setting('statement_timeout') AS name,"))
    assert jobs.run("load", "7") == "FIELDS name 30s visits 7"
    jobs.description[-1] = 45000
    jobs.socket.close()
    jobs.listener.settimeout(60)
    jobs.socket = jobs._accept()
    assert jobs.run("load", "7") == "FIELDS name 45s visits 7"
