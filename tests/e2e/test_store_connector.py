# SPDX-License-Identifier: BSD-3-Clause
"""keel-store between a real server and SQLite, PostgreSQL and Redis, while each of the three parties fails."""
import contextlib
import os
import random

import pytest

import certificates
import keel
from store_databases import PAGES, PASSWORD, PROGRAM, USERS, Connector, Postgres, Redis, Sqlite, killed_server

pytestmark = [keel.keel_only, keel.plain_only, pytest.mark.skipif(not os.path.exists(PROGRAM), reason="keel-store is not built")]
LISTEN = ["listen users users_changed"]
LISTENING = "invalidation by NOTIFY is ready"


def only(*names):
    return pytest.mark.parametrize("database", names, indirect=True)


every_database = only("sqlite", "postgres", "redis")
sql_databases = only("sqlite", "postgres")


@pytest.fixture(scope="module")
def postgres():
    with contextlib.closing(Postgres()) as database:
        yield database


@pytest.fixture
def database(request, start, tmp_path):
    if request.param == "postgres":
        database = request.getfixturevalue("postgres")
        database.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        database.create_tables()
    else:
        database = Sqlite(tmp_path) if request.param == "sqlite" else Redis(start)
    database.add_users(range(100))
    return database


def server_config(timeout_ms=30000):
    options = f"absent 300 timeout {timeout_ms}"
    return {"backing-store": [f"users user: read-through type hash {options}", f"pages page: read-through {options}"]}


@pytest.fixture
def connector_with(tmp_path_factory):
    with contextlib.ExitStack() as connectors:
        yield lambda *lines: connectors.enter_context(contextlib.closing(Connector(tmp_path_factory.mktemp("connector"), lines)))


@pytest.fixture
def cache(start, database, connector_with):
    """Returns a server, a client and a connector. Each store has one connection, so that loads form batches."""
    def create(users=USERS, pages=PAGES, more=(), timeout_ms=30000, run=True):
        server = start(server_config(timeout_ms))
        connector = connector_with(f"server 127.0.0.1:{server.port}", *database.lines("users", users), *database.lines("pages", pages),
                                   "connections users 1", "connections pages 1", *more)
        if run:
            connector.start().wait_log("the database is", 2)
        client = server.client()
        server.at_end(client.close)
        return server, client, connector
    return create


def code(reply):
    assert isinstance(reply, keel.Error) and PASSWORD not in reply, reply
    return reply.code


def statistic(server, name, store="users"):
    return int(dict(pair.split("=") for pair in server.info("stores")["store_" + store].split(","))[name])


def wait_for_user(client, number):
    """Until the load succeeds, the only acceptable reply is STOREDOWN."""
    def is_loaded():
        reply = client("HGET", f"user:{number}", "name")
        assert reply == b"name%d" % number or code(reply) == "STOREDOWN"
        return isinstance(reply, bytes)
    keel.wait_for(is_loaded)


def get_in_one_batch(server, connector, keys):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(server.client()) for _ in keys]
        for count, (client, key) in enumerate(zip(clients, keys), 1):
            client.send("GET", key)
            keel.wait_for(lambda: statistic(server, "queued", "pages") == count)
        connector.start()
        return [client.read() for client in clients]


# ---- Values and keys

@every_database
def test_rows_become_hashes_and_strings(database, cache):
    pages = {"empty": b"", "": b"no id", "007": b"text id", "7": b"\0\xff\r\n", "größe": random.randbytes(1 << 20),
             "'; DROP TABLE users; --": b"quoted", "$key": b"dollar"}
    for path, body in pages.items():
        database.add_page(path, body)
    server, c, connector = cache()
    assert c("MGET", *("page:" + path for path in pages), "page:' OR ''='", "page:" + "x" * 500000) == [*pages.values(), None, None]
    for _ in range(2):
        assert c("EXISTS", *(f"user:{i}" for i in range(-10, 110))) == 100
    assert [c("HGETALL", f"user:{i}") for i in range(100)] == [[b"name", b"name%d" % i, b"visits", b"%d" % i] for i in range(100)]
    assert statistic(server, "loads") == 120
    assert connector.command("--check").stdout == "users: OK\npages: OK\n"


@sql_databases
def test_null_is_missing(database, cache):
    database.sql("INSERT INTO users VALUES (100, NULL, 1), (101, NULL, NULL)")
    database.add_page("null", None)
    _, c, _ = cache()
    assert c("HGETALL", "user:100") == [b"visits", b"1"]
    assert c("EXISTS", "user:101", "page:null") == 0


@sql_databases
@pytest.mark.parametrize("source", ["users WHERE id=$key;", 'users u WHERE $key = u."id"', "everyone WHERE id IN (CAST($key AS integer))"])
def test_an_integer_id_has_one_spelling(database, cache, source):
    database.sql("CREATE VIEW everyone AS SELECT * FROM users")
    _, c, _ = cache(users="SELECT name FROM " + source)
    for spelling in ["007", "+7", " 7", "7 ", "7.0", "7e0", "0x7", "-0", "", "7\0", "7 OR 1=1", "9" * 30]:
        assert code(c("HGETALL", "user:" + spelling)) == "STOREREJECTED", spelling
    assert c("HGET", "user:7", "name") == b"name7"


@only("postgres")
def test_a_uuid_has_one_spelling(cache):
    _, c, _ = cache(pages="SELECT $key::uuid")
    uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
    assert c("GET", "page:" + uuid) == uuid.encode()
    assert {code(c("GET", "page:" + other)) for other in (uuid.upper(), uuid.replace("-", ""))} == {"STOREREJECTED"}


@sql_databases
def test_a_binary_id_may_contain_any_byte(database, cache):
    database.add_page("short", b"a")
    database.add_page("long", b"a\0\xff")
    _, c, _ = cache(pages="SELECT path FROM pages WHERE body = $key")
    assert c("MGET", "page:a", b"page:a\0\xff", "page:\\x61") == [b"short", b"long", None]


@only("sqlite")
def test_columns_without_a_type(database, cache):
    database.sql("CREATE TABLE loose (id, value)")
    database.sql("INSERT INTO loose VALUES (7, 0.1 + 0.2), ('8', 'text')")
    _, c, _ = cache(pages="SELECT value FROM loose WHERE id = $key")
    assert c("MGET", "page:7", "page:8", "page:07") == [b"0.30000000000000004", b"text", None]


@sql_databases
def test_key_is_no_parameter_in_literals_and_comments(database, cache):
    rest = r"E'\'$key' || $a$'$key$a$" if isinstance(database, Postgres) else "'''$key''$key'"
    _, c, _ = cache(users=f"""SELECT '#''$key' || {rest} AS "$key" /* it's */ FROM users WHERE id = $key AND visits = $key -- $key""")
    assert c("HGETALL", "user:7") == [b"$key", b"#'$key'$key'$key"]


@sql_databases
def test_a_bad_key_does_not_fail_its_batch(database, cache):
    database.sql("CREATE TABLE documents (id text, body text)")
    database.sql("INSERT INTO documents VALUES ('a', '1'), ('twice', '2'), ('twice', '3'), ('malformed', '{'), ('z', '4')")
    server, _, connector = cache(pages="SELECT json(body) FROM documents WHERE id = $key", run=False)
    keys = [b"page:" + key for key in (b"a", b"twice", b"malformed", b"a\0", b"a\xff", b"z")]
    first, *bad, not_utf8, last = get_in_one_batch(server, connector, keys)
    assert (first, last) == (b"1", b"4") and set(map(code, bad)) == {"STOREREJECTED"}
    assert not_utf8 is None if isinstance(database, Sqlite) else code(not_utf8) == "STOREREJECTED"


@only("redis")
def test_a_wrong_type_does_not_fail_its_batch(database, cache):
    database.run(("RPUSH", "page:list", 1), ("SET", b"page:\0\xff", 2))
    server, _, connector = cache(run=False)
    bad, good = get_in_one_batch(server, connector, ["page:list", b"page:\0\xff"])
    assert (code(bad), good) == ("STOREREJECTED", b"2")


# ---- Failures

@every_database
@pytest.mark.parametrize("fault", ["killed", "frozen"])
def test_an_outage_is_an_error_and_ends(database, cache, fault):
    server, c, connector = cache(timeout_ms=300 * keel.PATIENCE)
    wait_for_user(c, 1)
    with getattr(database, fault)():
        assert code(c("HGETALL", "user:2")) == "STOREDOWN"
        assert c("HGET", "user:1", "name") == b"name1"
        connector.wait_log("the database is unavailable")
    wait_for_user(c, 2)
    assert PASSWORD not in server.log()


@every_database
def test_the_connector_may_start_first(database, cache):
    server, _, connector = cache(run=False)
    with database.killed():
        with killed_server(server):
            connector.start().wait_log("the server is unavailable")
        connector.wait_log("the database is unavailable")
    with server.client() as c:
        wait_for_user(c, 1)


@every_database
def test_a_load_survives_faults_of_connector_and_server(database, cache):
    server, c, connector = cache()

    def wait_for_blocked(count):
        keel.wait_for(lambda: int(server.info("clients")["blocked_clients"]) == count)

    @contextlib.contextmanager
    def during_load(number):
        wait_for_blocked(2)  # the connector's idle connections
        with database.frozen():
            c.send("HGET", f"user:{number}", "name")
            keel.wait_for(lambda: statistic(server, "misses") == number)
            wait_for_blocked(2)  # the client, in place of the connection that took its job
            yield

    for number, end in enumerate([connector.kill, connector.close], 1):
        with during_load(number):
            end()
        connector.start()
        assert c.read() == b"name%d" % number
    for number, party in enumerate([connector, server], 3):
        with contextlib.ExitStack() as outlasts_the_database, during_load(number):
            outlasts_the_database.enter_context(keel.stopped(party))
        assert c.read() == b"name%d" % number
    with during_load(5), killed_server(server):
        pass
    with server.client() as c:
        assert c("HGET", "user:6", "name") == b"name6"


@sql_databases
def test_schema_changes(database, cache):
    _, c, connector = cache(users="SELECT * FROM users WHERE id = $key")
    database.sql("ALTER TABLE users ADD COLUMN city text DEFAULT 'Oslo'")
    assert c("HGET", "user:1", "city") == b"Oslo"
    assert "unavailable" not in connector.log()
    database.sql("ALTER TABLE users RENAME TO gone")
    assert code(c("EXISTS", *(f"user:{i}" for i in range(10)))) == "STOREDOWN"
    connector.wait_log("keel-store.conf:3: ")


@sql_databases
def test_an_endless_query_is_cancelled(database, cache):
    count_up = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT (i + 1) % 9 FROM n WHERE i <> CAST($key AS integer))"
    _, c, _ = cache(users=count_up + " SELECT 'name' || max(i) AS name FROM n", timeout_ms=300 * keel.PATIENCE)
    assert code(c("HGETALL", "user:-1")) == "STOREDOWN"
    wait_for_user(c, 3)
    if isinstance(database, Postgres):
        keel.wait_for(lambda: len(database.sessions("WITH%")) == 1)


@only("postgres")
def test_a_load_cannot_write(database, cache):
    _, c, _ = cache(users="DELETE FROM users WHERE id = $key RETURNING name")
    assert code(c("EXISTS", *(f"user:{i}" for i in range(10)))) == "STOREDOWN"
    assert database.sql("SELECT count(*) FROM users") == [(100,)]


# ---- Invalidation

@only("postgres")
def test_the_trigger_invalidates(database, cache):
    _, c, connector = cache(users='SELECT name FROM public."users" AS u WHERE u.id = $key', more=LISTEN)
    for _ in range(2):
        database.sql(connector.command("--print-sql").stdout)
    connector.wait_log(LISTENING)
    for change in ["SELECT 1", "UPDATE users SET name = 'Ada' WHERE id = 1", "INSERT INTO users VALUES (100, 'Bob')",
                   "UPDATE users SET id = 101 WHERE id = 1", "DELETE FROM users WHERE id = 100",
                   "INSERT INTO users SELECT generate_series(200, 3000), 'many'", "TRUNCATE users"]:
        database.sql(change)
        names = {number: name.encode() for number, name in database.sql("SELECT id, name FROM users")}
        keel.wait_for(lambda: all(c("HGET", f"user:{i}", "name") == names.get(i) for i in (1, 100, 101, 3000)), what=change)


@only("postgres")
@pytest.mark.parametrize("lost", ["database", "server", "silently"])
def test_all_keys_are_invalidated_if_notifications_may_be_lost(database, cache, lost):
    _, c, connector = cache(more=LISTEN)
    connector.wait_log(LISTENING)
    wait_for_user(c, 1)
    database.sql("UPDATE users SET name = 'Ada'")
    assert c("HGET", "user:1", "name") == b"name1"
    if lost == "database":
        database.sql("SELECT pg_terminate_backend(unnest(?))", database.sessions("LISTEN%"))
    elif lost == "server":
        c("CLIENT", "KILL", "TYPE", "normal")
    else:
        with database.frozen(database.sessions("LISTEN%")):
            connector.wait_log("a test notification did not arrive")
    connector.wait_log(LISTENING, 2)
    assert c("HGET", "user:1", "name") == b"Ada"


# ---- Configuration

@pytest.mark.parametrize("transport", ["unix", "tls"])
def test_transports_and_an_acl_user(private_network, start, connector_with, transport):
    authority = certificates.Authority()
    authority.issue("server")
    certificate, key = authority.issue("client")
    tls = [f"cacert {authority.path('ca.crt')}", f"cert {certificate}", f"key {key}"]
    ports = keel.free_port(), keel.free_port()
    server, origin = (start({**config, **certificates.directives(authority, port), "port": keel.free_port(), "bind": "127.0.0.1 ::1",
                             "unixsocket": "socket"}) for config, port in zip([server_config(), {}], ports))
    server.at_end(authority.remove)
    with server.client() as c, origin.client() as source:
        c("ACL", "SETUSER", "connector", "on", ">#" + PASSWORD, "+store")
        source("ACL", "SETUSER", "reader", "on", ">@" + PASSWORD, "+ping", "+get", "~page:*")
        source("SET", "page:a", "text")
        address = [f"server {server.file('socket')}"] if transport == "unix" else [f"server [::1]:{ports[0]}", "tls yes", *tls]
        connector_with(*address, "user connector", f"pass #{PASSWORD} # comment",
                       f"store pages rediss://reader:%40{PASSWORD}@[::1]:{ports[1]} " + " ".join(tls)).start()
        assert c("GET", "page:a") == b"text"
        assert c("ACL", "LOG") == []


def test_a_given_server_name_is_verified(start, connector_with):
    authority, port = certificates.Authority(), keel.free_port()
    certificate, key = authority.issue("server", names="DNS:db.test")
    server = start({**server_config(), **certificates.directives(authority, port), "port": keel.free_port()}, ready=False)
    server.at_end(authority.remove)
    server.wait_log("Ready to accept")
    tls = [f"cacert {authority.path('ca.crt')}", f"cert {certificate}", f"key {key}"]

    def check(server_name, store_name):
        return connector_with(f"server 127.0.0.1:{port}", "tls yes", *tls, f"sni {server_name}",
                              f"store pages rediss://127.0.0.1:{port} {' '.join(tls)} sni {store_name}").command("--check")
    assert check("db.test", "db.test").returncode == 0
    assert "mismatch" in check("other.test", "db.test").stderr and "mismatch" in check("db.test", "other.test").stderr


@sql_databases
def test_check_names_the_line_of_a_bad_statement(database, start, connector_with):
    address = f"server 127.0.0.1:{start(server_config()).port}"
    for store, statement, message in [
        ("users", "SELEC $key", "syntax error"), ("users", USERS.replace("name", "nmae"), "nmae"), ("pages", USERS, "2 columns"),
        ("users", USERS.replace("visits", "name"), "two columns"), ("users", USERS + " AND name = $2", "only parameter"),
        ("users", USERS + "; DROP TABLE users", "statement"), ("users", "DELETE FROM users WHERE id = $key", "must be a query"),
    ]:
        done = connector_with(address, *database.lines(store, statement)).command("--check")
        assert done.returncode == 1 and "keel-store.conf:3: " in done.stderr and message in done.stderr, statement
    assert "no such backing store" in connector_with(address, *database.lines("other", USERS)).command("--check").stderr


@only("postgres", "redis")
def test_a_wrong_password_is_not_repeated(database, cache, monkeypatch):
    monkeypatch.setattr(database, "url", database.url.replace(PASSWORD, PASSWORD + "x"))
    server, c, connector = cache(timeout_ms=200)
    assert code(c("GET", "page:a")) == "STOREDOWN"
    assert "keel-store.conf:2: " in connector.command("--check").stderr
    assert PASSWORD not in server.log()


@pytest.mark.parametrize("line, message", [
    ("save a x", "must use $key"), ("delete a x", "must use $key"), ("listen a b", "needs a PostgreSQL"), ("connections a 0", "1 to 64"),
    ("load b $key", "no earlier store"), ("load a SELECT $key", "quote it"), ("load a \"SELECT '$key'\"", "must use $key"),
    ("store a sqlite:b", "twice"), (PASSWORD, "unknown directive"), (f'pass "{PASSWORD}', "unbalanced"),
    (f"store b mysql://u:{PASSWORD}@h", "expected sqlite:"), (f"store b redis://:{PASSWORD}@h/x", "expected redis"),
    *((f"store b postgresql://u:{rest}", "%40") for rest in (f"a@{PASSWORD}@h", f"1/{PASSWORD}@h", f"%{PASSWORD}@h", PASSWORD)),
])
def test_a_bad_line_is_named(connector_with, line, message):
    done = connector_with("server ./socket", "store a sqlite:a", line).command("--print-sql")
    assert done.returncode == 2 and "keel-store.conf:3: " in done.stderr and message in done.stderr


def test_files_as_editors_save_them(connector_with):
    connector = connector_with("# it's a comment", "SERVER ./socket # another", "store users postgresql:///shop",
                               f'load users "{USERS}"', *LISTEN)
    text, expected = connector.config.read_text(), connector.command("--print-sql").stdout
    assert "users_changed" in expected
    for variant in ["\ufeff" + text, text.replace("\n", " \r\n\t"), text.replace("\n", "\r"), text.replace(" ", "\t"), text.strip()]:
        connector.config.write_bytes(variant.encode())
        assert connector.command("--print-sql").stdout == expected
    connector.config.write_text(text, encoding="utf-16")
    assert "UTF-16" in connector.command("--print-sql").stderr
    for source in ["users, pages", "users JOIN pages ON true", "(SELECT * FROM users) u"]:
        connector.config.write_text(text.replace("FROM users", "FROM " + source))
        assert "keel-store.conf:4: " in connector.command("--print-sql").stderr
