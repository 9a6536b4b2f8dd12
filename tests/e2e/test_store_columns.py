# SPDX-License-Identifier: BSD-3-Clause
"""keel-store changes only the columns that a client wrote, in one row. Also stores from a table line, and schema changes."""
import contextlib

import pytest

import keel
import test_store_connector as reads
import test_store_connector_writes as writes
from store_databases import STATEMENTS, PgBouncer, Postgres
from test_store_connector import code, only, sql_databases

pytestmark = reads.pytestmark
postgres, database, connector_with, jobs_for = reads.postgres, reads.database, reads.connector_with, writes.jobs_for
limited_role = writes.limited_role
UPSERT = STATEMENTS["users"]["save"]
SAVES = {
    "upsert": UPSERT,
    "excluded": "INSERT INTO users AS u (id, name, visits) VALUES ($key, $name, $visits) "
                "ON CONFLICT (id) DO UPDATE SET name = excluded.name, visits = excluded.visits",
    "update": writes.UPDATE,
    "mixed": "UPDATE users SET (name, visits) = ($name, $visits) WHERE id = $key",
    "other": "WITH unused AS (SELECT 1) " + UPSERT,
}


def row(key, is_new=0, **changed):
    """A row of a save job. Its other fields are outdated."""
    cached = {"name": "outdated", "visits": "-1", **changed}
    return [str(key), [text for pair in cached.items() if pair[1] is not None for text in pair], list(changed), is_new]


def begin(jobs, *rows):
    jobs.hand_out("save", "-", "a", next(jobs.batches), "", rows)


def save(jobs, *rows):
    begin(jobs, *rows)
    return jobs.result()


def assert_rejected(reply, cause):
    assert code(reply) == "STOREREJECTED" and cause in reply, reply


@pytest.fixture
def store(start, database, connector_with):
    """Returns a client and the connector of the store `users`, from a table line or from statements."""
    def create(table=None, mode="write-through type hash", more=(), run=True, **statements):
        server = start({"backing-store": f"users u: {mode} absent 300 timeout 30000", "appendonly": "yes"})
        lines = [f"store users {database.url}", f"table users {table}"] if table else database.write_lines("users", **statements)
        connector = connector_with(f"server 127.0.0.1:{server.port}", *lines, "connections users 1", *more)
        client = server.client()
        server.at_end(client.close)
        return client, connector.start() if run else connector
    return create


def statements_for(*columns, table="t", condition="id = $key", verbatim=False):
    assignments = ", ".join(f"{column} = ${column}" for column in columns)
    return {"load": f"SELECT {', '.join(columns)} FROM {table} WHERE {condition}", "delete": f"DELETE FROM {table} WHERE {condition}",
            "save": "WITH unused AS (SELECT 1) " * verbatim + f"UPDATE {table} SET {assignments} WHERE {condition}"}


# ---- Only changed columns

@sql_databases
@pytest.mark.parametrize("form", SAVES)
def test_only_changed_fields_reach_a_row(database, jobs_for, form):
    jobs = jobs_for(save=SAVES[form])
    assert save(jobs, row(1, visits="5"), row(2, name=None), row(3, is_new=1, name="Cy"), row(1, name="Ada")) == "SAVED"
    assert database.sql("SELECT name, visits FROM users WHERE id IN (1, 2, 3) ORDER BY id") == [("Ada", 5), (None, 2), ("Cy", 3)]
    assert "REJECTED the row was deleted" in save(jobs, row(4, visits="0"), row(500, visits="1"))
    assert 500 not in database.users() and database.users()[4][b"visits"] == b"4"


@only("redis")
@pytest.mark.parametrize("rule", ["+hdel", "-hdel"])
def test_redis_sets_and_deletes_changed_fields(database, jobs_for, rule):
    database.run(("ACL", "SETUSER", "default", rule))
    jobs = jobs_for()
    assert save(jobs, row(1, visits="5", name=None), row(2, city="Oslo"), row(100, is_new=1, name="Cy"), row(100, visits="1")) == "SAVED"
    assert [database.users()[number] for number in (1, 2, 100)] == [
        {b"visits": b"5"}, {b"name": b"name2", b"visits": b"2", b"city": b"Oslo"}, {b"name": b"Cy", b"visits": b"1"}]
    assert "REJECTED the row was deleted" in save(jobs, ["3", None], row(3, visits="1"))
    assert 3 in database.users()


@only("postgres")
@pytest.mark.parametrize("form, is_new", [("upsert", 0), ("mixed", 0), ("other", 0), ("other", 1)])
def test_a_concurrent_update_is_kept(database, jobs_for, form, is_new):
    jobs = jobs_for(save=SAVES[form])
    database.sql("BEGIN; " + ("INSERT INTO users VALUES (100, 'app', 0)" if is_new else "UPDATE users SET name = 'app' WHERE id = 7"))
    number = 100 if is_new else 7
    begin(jobs, row(number, is_new, visits="8"))
    writes.wait_for_lock_waiters(database, 1)
    database.sql("COMMIT")
    assert jobs.result() == "SAVED" and database.users()[number] == {b"name": b"app", b"visits": b"8"}


@only("postgres")
def test_a_procedure_gets_the_present_values(database, jobs_for):
    database.sql("CREATE PROCEDURE put(int, text, int) LANGUAGE sql AS 'UPDATE users SET name = $2, visits = $3 WHERE id = $1'")
    assert save(jobs_for(save="CALL put($key, $name, $visits)"), row(7, visits="8")) == "SAVED"
    assert database.users()[7] == {b"name": b"name7", b"visits": b"8"}


@sql_databases
def test_a_save_that_would_change_another_field_is_rejected(database, jobs_for, store):
    before = database.users()
    assert "would change the field 'name'" in save(jobs_for(save=SAVES["mixed"].replace("$name", "upper($name)")), row(7, visits="8"))
    lossy = {"load": "SELECT substr(name, 1, 2) AS name, visits FROM users WHERE id = $key", "save": SAVES["other"]}
    assert "loaded by an expression" in save(jobs_for(**lossy), row(7, visits="8"))
    assert "loaded by an expression" in store(run=False, **lossy)[1].command("--check").stderr
    assert database.users() == before


@only("sqlite")
def test_replace_keeps_the_other_columns(database, jobs_for):
    database.sql("ALTER TABLE users ADD COLUMN secret text")
    database.sql("UPDATE users SET secret = 'kept'")
    jobs = jobs_for(save="INSERT OR REPLACE INTO users (id, name, visits) VALUES ($key, $name, $visits)")
    assert save(jobs, row(1, visits="5"), ["2", ["name", "Bo"]], ["100", ["name", "Cy"], ["name"], 1]) == "SAVED"
    assert database.sql("SELECT * FROM users WHERE id IN (1, 2, 100)") == [
        (1, "name1", 5, "kept"), (2, "Bo", None, "kept"), (100, "Cy", None, None)]


@sql_databases
def test_a_softly_deleted_row_does_not_return(database, jobs_for):
    database.sql("ALTER TABLE users ADD COLUMN gone integer DEFAULT 0")
    jobs = jobs_for(load="SELECT name, visits FROM users WHERE id = $key AND gone = 0", save=SAVES["excluded"] + ", gone = 0",
                    delete="UPDATE users SET gone = 1 WHERE id = $key")
    assert save(jobs, ["7", None]) == "SAVED" and "was deleted" in save(jobs, row(7, visits="8"))
    assert save(jobs, ["7", ["visits", "1"], ["visits"], 1]) == "SAVED"
    assert database.sql("SELECT name, visits, gone FROM users WHERE id = 7") == [(None, 1, 0)]


@sql_databases
@pytest.mark.parametrize("form", ["upsert", "update"])
def test_a_row_that_load_hides_does_not_return(database, jobs_for, form):
    jobs = jobs_for(load="SELECT name, visits FROM users WHERE id = $key AND visits > 100", save=SAVES[form])
    assert save(jobs, ["7", ["visits", "101"], ["visits"], 1]) == "SAVED"
    assert database.users()[7] == {b"visits": b"101"}
    database.sql("UPDATE users SET name = 'visible' WHERE id = 7")
    assert save(jobs, ["7", ["visits", "102"], ["visits"], 1]) == "SAVED"
    assert database.users()[7] == {b"name": b"visible", b"visits": b"102"}


@sql_databases
def test_an_upsert_may_add_the_row_of_an_outer_join(database, jobs_for):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, visits integer)")
    jobs = jobs_for(load="SELECT name, t.visits FROM users LEFT JOIN t USING (id) WHERE users.id = $key",
                    save="INSERT INTO t VALUES ($key, $visits) ON CONFLICT (id) DO UPDATE SET visits = $visits")
    assert save(jobs, row(7, visits="1"), row(7, name="not saved"), row(8, visits="1"), row(8, visits="2")) == "SAVED"
    assert database.sql("SELECT * FROM t ORDER BY id") == [(7, 1), (8, 2)]


@only("postgres")
def test_an_update_that_row_security_skips_is_rejected(database, limited_role, jobs_for):
    database.sql("GRANT CREATE ON SCHEMA public TO limited; ALTER TABLE users ENABLE ROW LEVEL SECURITY;"
                 "CREATE POLICY reads ON users FOR SELECT USING (true)")
    assert "REJECTED the database skipped" in save(jobs_for(), row(7, visits="8"))


@sql_databases
def test_a_new_column_keeps_its_default(database, store):
    c, connector = store()
    assert c("HGET", "u:1", "name") == b"name1"
    database.sql("ALTER TABLE users ADD COLUMN plan text NOT NULL DEFAULT 'gold'")
    connector.close()
    lines = database.write_lines("users", load="SELECT name, visits, plan FROM users WHERE id = $key",
                                 save=UPSERT.replace("$visits)", "$visits, $plan)") + ", plan = $plan")
    connector.config.write_text("\n".join([connector.config.read_text().splitlines()[0], *lines]))
    connector.start()
    assert c("HINCRBY", "u:1", "visits", 1) == 2
    assert database.sql("SELECT visits, plan FROM users WHERE id = 1") == [(2, "gold")]


@only("sqlite")
def test_a_value_from_a_trigger_stays(database, store):
    database.sql("CREATE TRIGGER fill AFTER INSERT ON users BEGIN UPDATE users SET name = 'token' WHERE id = NEW.id; END")
    c, _ = store()
    assert [c("HSET", "u:100", "visits", 1), c("HINCRBY", "u:100", "visits", 1)] == [1, 2]
    assert database.users()[100] == {b"name": b"token", b"visits": b"2"}


@only("postgres")
@pytest.mark.parametrize("verbatim", [False, True])
def test_postgres_values_stay_exact(database, store, monkeypatch, verbatim):
    database.sql("CREATE TABLE t (id int PRIMARY KEY, n int, lat float8, at timestamptz);"
                 "INSERT INTO t VALUES (1, 0, 52.520006599999995, '2024-01-02 12:00Z')")
    before = database.sql("SELECT lat, at FROM t")
    options = "-cextra_float_digits%3D0%20-cDateStyle%3DSQL,DMY%20-cTimeZone%3DAsia/Kolkata"
    monkeypatch.setattr(database, "url", f"{database.url}?options={options}")
    c, _ = store(**statements_for("n", "lat", "at", verbatim=verbatim))
    assert c("HINCRBY", "u:1", "n", 1) == 1
    assert database.sql("SELECT lat, at FROM t WHERE n = 1") == before


@only("sqlite")
@pytest.mark.parametrize("verbatim", [False, True])
def test_sqlite_values_keep_their_storage_class(database, store, verbatim):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, n, loose, b blob, r real, v VARBINARY(16), w VARBINARY(16))")
    database.sql("INSERT INTO t VALUES (1, 0, 5, 'text', 9e999, ?, ?)", b"0012", b"abc")
    c, _ = store(**statements_for("n", "loose", "b", "r", "v", "w", verbatim=verbatim))
    assert c("HINCRBY", "u:1", "n", 1) == 1
    assert database.sql("SELECT * FROM t") == [(1, 1, 5, "text", float("inf"), b"0012", b"abc")]
    assert c("HSET", "u:1", "loose", "05", "b", "new", "r", "-inf", "v", "0013") == 0
    assert database.sql("SELECT * FROM t") == [(1, 1, "05", "new", -float("inf"), b"0013", b"abc")]


# ---- One key, one row

@sql_databases
def test_a_statement_may_change_only_one_row(database, jobs_for):
    database.sql("CREATE TABLE t (tenant integer, id integer, name text)")
    database.sql("INSERT INTO t VALUES (1, 7, 'a'), (2, 7, 'b')")
    jobs = jobs_for(**{**statements_for("name"), "load": "SELECT name FROM t WHERE tenant = 1 AND id = $key"})
    for value in None, ["name", "x"]:
        assert "would change 2 rows" in jobs.save({7: value})
    assert database.sql("SELECT name FROM t ORDER BY tenant") == [("a",), ("b",)]


@sql_databases
@pytest.mark.parametrize("table", [None, "t"])
def test_a_case_insensitive_id_has_one_spelling(database, store, table):
    if isinstance(database, Postgres):
        database.sql("CREATE EXTENSION citext")
    database.sql(f"CREATE TABLE t (id {'citext' if isinstance(database, Postgres) else 'text COLLATE NOCASE'} PRIMARY KEY, value text)")
    database.sql("INSERT INTO t VALUES ('ann@', 'a')")
    c, _ = store(table, "write-through", **statements_for("value"))
    for command in ("GET", "u:Ann@"), ("SET", "u:Ann@", "b"):
        assert_rejected(c(*command), "spelled as in the database: 'ann@'")
    assert c("APPEND", "u:ann@", "c") == 2 and database.sql("SELECT * FROM t") == [("ann@", "ac")]


@sql_databases
def test_a_hand_written_composite_key_has_one_spelling(database, jobs_for):
    database.sql("CREATE TABLE t (a integer, b integer, name text)")
    database.sql("INSERT INTO t VALUES (1, 2, 'x')")
    condition = "a = CAST(substr($key, 1, 1) AS integer) AND b = CAST(substr($key, 3) AS integer)"
    jobs = jobs_for(**statements_for("name", condition=condition))
    for result in jobs.run("load", "1:02"), jobs.save({"1:02": ["name", "y"]}), jobs.save({"1:02": None}):
        assert result.startswith("REJECTED the id must be spelled")
    assert jobs.save({"1:2": ["name", "z"]}) == "SAVED" and jobs.run("load", "1:2") == "FIELDS name z"


@only("sqlite")
def test_a_quoted_name_is_never_a_string(database, jobs_for):
    database.sql('CREATE VIEW old AS SELECT id, name, "a string" AS kind FROM users')
    assert jobs_for(claim=False, load="SELECT kind FROM old WHERE id = $key").run("load", "1") == "FIELDS kind a string"
    jobs = jobs_for(claim=False, load='SELECT "path" FROM pages WHERE body = $key')
    database.add_page("home", b"1")
    assert jobs.run("load", "1") == "FIELDS path home"
    database.sql("ALTER TABLE pages RENAME path TO other")
    assert "no such column: path; if it is a string" in jobs.run("load", "1")


# ---- The table line

@sql_databases
def test_a_table_gives_the_statements(database, store):
    database.sql(f'''CREATE TABLE "My Orders" ("Shop Name" text, id integer, key text DEFAULT 'new', value {database.BLOB}, n integer,
                     twice integer GENERATED ALWAYS AS (n * 2) STORED, secret text, PRIMARY KEY ("Shop Name", id))''')
    c, connector = store("'My Orders' columns key,value,n,twice,absent")
    key = "u:a%3Ab%25:7"
    assert c("HSET", key, "value", b"\0\xff", "n", 2) == 2
    c("STORE", "INVALIDATE", "users", key)
    assert c("HGETALL", key) == [b"Shop Name", b"a:b%", b"id", b"7", b"key", b"new", b"value", b"\0\xff", b"n", b"2", b"twice", b"4"]
    for field, cause in {"twice": "generates", "id": "belongs to the key", "secret": "no column"}.items():
        assert_rejected(c("HSET", key, field, 1), cause)
    for other in "u:a:b%25:7", "u:a%3Ab%25:07", "u:a%3ab%25:7":
        assert code(c("HGETALL", other)) == "STOREREJECTED"
    assert c("HDEL", key, "key") == 1 and database.sql('SELECT key, n FROM "My Orders"') == [(None, 2)]
    assert c("DEL", key) == 1 and database.sql('SELECT * FROM "My Orders"') == []
    done = connector.command("--check")
    assert done.stdout == "users: OK\n" and "no column 'absent'" in done.stderr


@sql_databases
@pytest.mark.parametrize("mode", ["read-through", "write-behind"])
def test_a_table_of_strings(database, store, mode):
    database.add_page("a:%", b"\0")
    c, _ = store("pages", mode)
    assert c("GET", "u:a:%") == b"\0"
    if mode == "write-behind":
        c("MSET", "u:a:%", "x", "u:b", "y")
        assert c("STORE", "SYNC", "users", 30000) == 0 and database.pages() == {"a:%": b"x", "b": b"y"}


@sql_databases
def test_a_required_column_may_be_left_out_of_the_cache(database, store):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, name text, secret text NOT NULL)")
    database.sql("INSERT INTO t VALUES (1, 'a', 'kept')")
    c, _ = store("t columns name", "write-through")
    c("SET", "u:1", "b")
    assert_rejected(c("SET", "u:2", "b"), "secret")
    assert database.sql("SELECT * FROM t") == [(1, "b", "kept")]


@sql_databases
def test_a_table_needs_a_key(database, store):
    database.sql(f"CREATE TABLE t (id {'integer' if isinstance(database, Postgres) else ''}, name text)")
    database.sql("INSERT INTO t VALUES (1, 'a')")
    for table, cause in {"t": "no primary key", "nothing": "no table", "t key x": "no column 'x'", "users": "a string needs"}.items():
        assert cause in store(table, "read-through", run=False)[1].command("--check").stderr
    c, _ = store("t key id", "write-through")
    c("MSET", "u:1", "b", "u:2", "c")
    assert [(int(number), name) for number, name in database.sql("SELECT * FROM t ORDER BY name")] == [(1, "b"), (2, "c")]


@only("postgres")
def test_postgres_types_partitions_and_triggers(database, store):
    database.sql("""CREATE TYPE mood AS ENUM ('ok', 'sad'); CREATE DOMAIN image AS bytea;
        CREATE TABLE "T" (shop varchar(9), day date, m mood, i image, tags text[], j json, PRIMARY KEY (shop, day))
            PARTITION BY HASH (shop);
        CREATE TABLE part PARTITION OF "T" FOR VALUES WITH (MODULUS 1, REMAINDER 0)""")
    c, connector = store("public.T", more=reads.LISTEN, run=False)
    database.sql(connector.command("--print-sql").stdout)
    assert connector.command("--check").stderr == ""
    connector.start().wait_log(reads.LISTENING)
    key = "u:a%3Ab:2024-01-02"
    assert c("HSET", key, "m", "ok", "i", b"\0\\", "tags", "{x,y}", "j", "[1]") == 4
    assert database.sql("SELECT shop, m, encode(i, 'hex'), tags, j FROM part") == [("a:b", "ok", "005c", ["x", "y"], [1])]
    assert_rejected(c("HGETALL", "u:a%3Ab:20240102"), "2024-01-02")
    assert c("HGET", key, "m") == b"ok"
    database.sql("UPDATE part SET m = 'sad'")
    keel.wait_for(lambda: c("HGET", key, "m") == b"sad")


@only("postgres")
def test_postgres_identity_columns_views_and_privileges(database, limited_role, store):
    database.sql("""CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, a text, b text, secret text);
        INSERT INTO t (a, b, secret) VALUES ('a', 'b', 's'); CREATE VIEW v AS SELECT id, name, upper(name) FROM users;
        GRANT SELECT (id, a, b), UPDATE (a), INSERT, DELETE ON t TO limited; GRANT ALL ON v TO limited;
        GRANT CREATE ON SCHEMA public TO limited""")
    c, connector = store("t")
    assert c("HGETALL", "u:1") == [b"id", b"1", b"a", b"a", b"b", b"b"] and c("HSET", "u:1", "a", "x") == 0
    assert_rejected(c("HSET", "u:1", "b", "x"), "lacks UPDATE")
    assert_rejected(c("HSET", "u:2", "a", "x"), "generates the column 'id'")
    connector.close()
    database.sql("DELETE FROM keel_fence")
    c, _ = store("v key id")
    assert [c("HSET", f"u:{number}", "name", "x") for number in (1, 100)] == [0, 1]
    assert_rejected(c("HSET", "u:1", "upper", "x"), "read-only")
    assert database.sql("SELECT id FROM users WHERE name = 'x' ORDER BY id") == [(1,), (100,)]


@sql_databases
def test_a_table_follows_schema_changes(database, store):
    c, connector = store("users")
    assert c("HINCRBY", "u:1", "visits", 1) == 2 and c("HLEN", "u:2") == 3
    database.sql("ALTER TABLE users ADD COLUMN plan text NOT NULL DEFAULT 'gold'")
    assert c("HSET", "u:1", "plan", "free") in (0, 1)
    keel.wait_for(lambda: c("HGET", "u:2", "plan") == b"gold")
    database.sql("ALTER TABLE users RENAME name TO title")
    assert c("HINCRBY", "u:2", "visits", 1) == 3
    assert_rejected(c("HSET", "u:2", "name", "x"), "no column")
    database.sql("ALTER TABLE users DROP COLUMN plan")
    assert c("HINCRBY", "u:1", "visits", 1) == 3
    keel.wait_for(lambda: c("HKEYS", "u:2") == [b"id", b"title", b"visits"])
    assert database.sql("SELECT * FROM users WHERE id IN (1, 2) ORDER BY id") == [(1, "name1", 3), (2, "name2", 3)]
    assert "unavailable" not in connector.log()


@sql_databases
@pytest.mark.parametrize("commands", [[("HDEL", "u:1", "plan")], [("DEL", "u:1"), ("HSET", "u:1", "visits", 1)]], ids=["HDEL", "DEL"])
def test_the_first_write_to_a_new_column_may_clear_it(database, store, commands):
    c, _ = store("users")
    assert c("HINCRBY", "u:2", "visits", 1) == 3
    database.sql("ALTER TABLE users ADD COLUMN plan text DEFAULT 'gold'")
    keel.wait_for(lambda: c("HGET", "u:1", "plan") == b"gold")
    assert c.pipeline([["MULTI"], *commands, ["EXEC"]])[-1] == [1] * len(commands)
    assert database.sql("SELECT plan FROM users WHERE id IN (1, 2) ORDER BY id") == [(None,), ("gold",)]


@only("postgres")
def test_a_value_does_not_pass_through_the_old_type(database, jobs_for):
    jobs = jobs_for()
    assert jobs.save({7: ["visits", "1"]}) == "SAVED"
    database.sql("ALTER TABLE users ALTER visits TYPE text")
    assert jobs.save({7: ["visits", "007"]}) == "SAVED" and database.users()[7] == {b"visits": b"007"}


@sql_databases
def test_a_statement_with_new_columns_invalidates_the_cache(database, store):
    c, _ = store(load="SELECT * FROM users WHERE id = $key", save=writes.UPDATE)
    assert c("HLEN", "u:1") == 3
    database.sql("ALTER TABLE users ADD COLUMN plan text DEFAULT 'gold'")
    assert c("HLEN", "u:2") == 4
    keel.wait_for(lambda: c("HLEN", "u:1") == 4)


@only("postgres")
def test_snapshots_and_changed_types_behind_a_transaction_pooler(database, jobs_for, monkeypatch):
    with contextlib.closing(PgBouncer(database, "transaction")) as pooler:
        monkeypatch.setattr(database, "url", pooler.url)
        jobs = jobs_for(save=SAVES["other"])
        assert save(jobs, row(7, is_new=1, visits="1")) == "SAVED"
        database.sql("ALTER TABLE users ALTER visits TYPE text")
        assert jobs.save({8: ["visits", "007"]}) == "SAVED"
    assert [database.users()[number] for number in (7, 8)] == [{b"name": b"name7", b"visits": b"1"}, {b"visits": b"007"}]


# ---- Rows that a load does not show, and ids that a column alters

@sql_databases
def test_a_null_string_can_be_set(database, store):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, name text, secret text NOT NULL)")
    database.sql("INSERT INTO t VALUES (1, NULL, 'kept')")
    c, _ = store("t columns name", "write-through")
    c("SET", "u:1", "b")
    assert database.sql("SELECT * FROM t") == [(1, "b", "kept")]


@sql_databases
def test_a_row_of_nulls_was_not_deleted(database, jobs_for):
    emptied = ["7", [], ["name", "visits"], 0]
    assert save(jobs_for(save=SAVES["other"]), emptied, row(7, visits="1")) == "SAVED"
    assert database.users()[7] == {b"visits": b"1"}


@only("postgres")
@pytest.mark.parametrize("kind, alias, table", [("numeric(5)", "7.4", "t"), ("varchar(1)", "7 ", "t"), ("varchar(1)", "7 ", None)])
def test_an_id_that_its_column_alters_reaches_no_other_row(database, store, kind, alias, table):
    database.sql(f"CREATE TABLE t (id {kind} PRIMARY KEY, value text); INSERT INTO t VALUES ('7', 'kept')")
    upsert = "INSERT INTO t VALUES ($key::text, $value) ON CONFLICT (id) DO UPDATE SET value = $value"
    c, _ = store(table, "write-through", **{**statements_for("value"), "save": upsert})
    reply = c("MSET", f"u:{alias}", "x", "u:8", "y")
    assert database.sql("SELECT value FROM t") == [("kept",)]
    assert_rejected(reply, "another id")


@only("postgres")
def test_a_row_of_a_child_table_is_not_inserted_again(database, store):
    database.sql("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE child () INHERITS (t); INSERT INTO child VALUES (1, 'a')")
    store("t", "write-through")[0]("SET", "u:1", "b")
    assert database.sql("SELECT * FROM t") == [(1, "b")]


@sql_databases
def test_a_replaced_row_gets_the_defaults_of_required_columns(database, store):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, name text, n integer NOT NULL DEFAULT 3, secret text NOT NULL)")
    database.sql("INSERT INTO t VALUES (1, 'a', 9, 'kept')")
    c, _ = store("t columns name,n")
    assert c("EVAL", "redis.call('DEL', KEYS[1]) return redis.call('HSET', KEYS[1], 'name', 'b')", 1, "u:1") == 1
    assert database.sql("SELECT * FROM t") == [(1, "b", 3, "kept")]


@sql_databases
def test_the_first_write_to_a_new_column_may_delete_it(database, store):
    c, _ = store("users")
    assert c("HINCRBY", "u:1", "visits", 1) == 2
    database.sql("ALTER TABLE users ADD COLUMN plan text DEFAULT 'gold'")
    assert c("EVAL", "redis.call('HSET', KEYS[1], 'plan', '') return redis.call('HDEL', KEYS[1], 'plan')", 1, "u:1") == 1
    assert database.sql("SELECT plan FROM users WHERE id = 1") == [(None,)]


@only("postgres")
def test_loads_and_saves_follow_a_new_primary_key(database, store):
    database.sql("CREATE TABLE t (a int PRIMARY KEY, b int, n int); INSERT INTO t VALUES (1, 2, 0), (2, 1, 0)")
    c, _ = store("t")
    assert c("HINCRBY", "u:1", "n", 1) == 1
    database.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (b)")
    keel.wait_for(lambda: c("HGET", "u:1", "a") == b"2")
    assert c("HINCRBY", "u:1", "n", 5) == 5 and database.sql("SELECT n FROM t ORDER BY a") == [(1,), (5,)]


@only("sqlite")
@pytest.mark.parametrize("statement", [
    "INSERT INTO [users] ([id], [name], [visits]) VALUES ($key, $name, $visits) "
    "ON CONFLICT ([id]) DO UPDATE SET [name] = excluded.[name], [visits] = excluded.[visits]",
    "REPLACE INTO [users] ([id], [name], [visits]) VALUES ($key, $name, $visits)"])
def test_sqlite_names_may_be_in_brackets(database, jobs_for, statement):
    database.sql("ALTER TABLE users ADD COLUMN secret text")
    jobs = jobs_for(load="SELECT [name], [visits] FROM [users] WHERE [id] = $key", save=statement)
    assert save(jobs, row(7, visits="8")) == "SAVED" and database.users()[7] == {b"name": b"name7", b"visits": b"8"}


@only("sqlite")
@pytest.mark.parametrize("statement, load, replies, rows", [
    ("REPLACE INTO t (id, value) VALUES ($key, $value)", "trim(value)", "REPLACE would reset", ["a", "b"]),
    ("UPDATE OR REPLACE t SET value = $value WHERE id = $key", "value", "OK", ["c", "b"]),
    ("REPLACE INTO t VALUES ($key, $value, 1)", "trim(value)", "OK", ["c", "b"])])
def test_replace_of_a_string_keeps_other_columns_and_rows(database, store, statement, load, replies, rows):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, value text UNIQUE, other integer)")
    database.sql("INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 1)")
    c, _ = store(None, "write-through", **{**statements_for("value"), "load": f"SELECT {load} FROM t WHERE id = $key", "save": statement})
    assert replies in str(c("SET", "u:1", "c"))
    assert code(c("SET", "u:1", "b")) == "STOREREJECTED"
    assert database.sql("SELECT value, other FROM t ORDER BY id") == [(value, 1) for value in rows]


@only("sqlite")
@pytest.mark.parametrize("options", ["", "WITHOUT ROWID"])
@pytest.mark.parametrize("statement", [
    None, "INSERT INTO t VALUES ($key, $value)", "REPLACE INTO t VALUES ($key, $value)",
    "INSERT INTO t VALUES ($key, $value) ON CONFLICT (id) DO UPDATE SET value = $value"])
def test_a_constraint_that_replaces_does_not_delete_another_row(database, store, statement, options):
    """The triggers keep their own conflict clauses, and may delete rows."""
    for sql in (f"CREATE TABLE t (id integer PRIMARY KEY ON CONFLICT REPLACE, value text UNIQUE ON CONFLICT REPLACE) {options}",
                "INSERT INTO t VALUES (1, 'a'), (2, 'b')", "CREATE VIRTUAL TABLE words USING fts5(value)",
                "CREATE TABLE last (id integer PRIMARY KEY ON CONFLICT REPLACE, value text)",
                "CREATE TRIGGER note BEFORE INSERT ON t BEGIN INSERT INTO last VALUES (0, new.value); END",
                *(f"CREATE TRIGGER on_{event} BEFORE {event} ON t BEGIN DELETE FROM words; INSERT INTO words VALUES (new.value); END"
                  for event in ("insert", "update"))):
        database.sql(sql)
    c, _ = store(None if statement else "t", "write-through", **{**statements_for("value"), "save": statement})
    for key in ("u:1", "u:3"):
        assert code(c("SET", key, "b")) == "STOREREJECTED"
        assert database.sql("SELECT * FROM t ORDER BY id") == [(1, "a"), (2, "b")]
    assert [c("SET", "u:1", "c"), c("SET", "u:3", "a"), c("SET", "u:3", "a"), c("DEL", "u:2")] == ["OK", "OK", "OK", 1]
    assert database.sql("SELECT * FROM t ORDER BY id") == [(1, "c"), (3, "a")]
    assert database.sql("SELECT value FROM last") == database.sql("SELECT * FROM words") == [("a",)]
    assert c("SET", "u:1", "1") == c("SET", "u:3", "4") == "OK" and code(c("SET", "u:4", "4")) == "STOREREJECTED"


@only("sqlite")
@pytest.mark.parametrize("condition", ["id = $key", "rowid = $key", "id = 0 + $key"])
def test_an_insert_may_replace_its_own_row_if_no_other_column_changes(database, store, condition):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY ON CONFLICT REPLACE, value text UNIQUE ON CONFLICT REPLACE, other text)")
    database.sql("INSERT INTO t VALUES (1, 'a', NULL), (2, 'b', ''), (3, 'c', NULL)")
    c, _ = store(None, "write-through", load=f"SELECT value FROM t WHERE {condition}",
                 save="INSERT INTO t (id, value) VALUES (0 + $key, $value)",
                 delete="WITH k(id) AS (SELECT $key) DELETE FROM t WHERE id IN (SELECT id FROM k)")
    assert c("SET", "u:1", "1") == "OK"
    assert_rejected(c("SET", "u:2", "x"), "would reset the column 'other'")
    assert_rejected(c("SET", "u:4", "c"), "another row")
    assert c("DEL", "u:3") == 1 and database.sql("SELECT * FROM t") == [(1, "1", None), (2, "b", "")]


@only("sqlite")
@pytest.mark.parametrize("statement", ["INSERT INTO 't' (tenant, id, value) VALUES (1, $key, $value)",
                                       "INSERT INTO t VALUES (1, $key, $value, 0) ON CONFLICT (tenant, id) DO UPDATE SET value = $value"])
def test_a_row_of_another_tenant_is_not_replaced(database, store, statement):
    database.sql("CREATE TABLE t (tenant int, id int, value text UNIQUE ON CONFLICT REPLACE, rate real DEFAULT 0, "
                 "PRIMARY KEY (tenant, id) ON CONFLICT REPLACE)")
    database.sql("INSERT INTO t VALUES (2, 7, 'a', 0)")
    c, _ = store(None, "write-through", **{**statements_for("value", condition="tenant = 1 AND id = $key"), "save": statement})
    assert_rejected(c("SET", "u:7", "a"), "another row")
    assert c("SET", "u:7", "b") == c("SET", "u:7", "c") == "OK"
    assert database.sql("SELECT tenant, value FROM t ORDER BY tenant") == [(1, "c"), (2, "a")]


@only("sqlite")
def test_a_constraint_that_replaces_is_noticed_after_a_schema_change(database, store):
    database.sql("CREATE TABLE t (id integer PRIMARY KEY, value text)")
    c, _ = store(None, "write-through", **{**statements_for("value"), "save": "INSERT INTO t VALUES ($key, $value)"})
    assert c("SET", "u:1", "a") == "OK"
    database.sql("CREATE TABLE new (id integer PRIMARY KEY, value text UNIQUE ON CONFLICT REPLACE)")
    for sql in ("INSERT INTO new SELECT * FROM t", "DROP TABLE t", "ALTER TABLE new RENAME TO t"):
        database.sql(sql)
    assert_rejected(c("SET", "u:2", "a"), "another row")


@only("sqlite")
def test_replace_of_all_columns_renews_a_hidden_row(database, jobs_for):
    jobs = jobs_for(load="SELECT name FROM users WHERE id = $key AND visits > 100", save="REPLACE INTO users VALUES ($key, $name, 200)")
    assert jobs.save({7: ["name", "x"]}) == "SAVED" and database.users()[7] == {b"name": b"x", b"visits": b"200"}


@only("sqlite")
@pytest.mark.parametrize("action", ["CASCADE", "SET NULL"])
def test_an_insert_that_replaces_its_row_runs_no_delete_action(database, store, action):
    for sql in ("CREATE TABLE t (id integer PRIMARY KEY ON CONFLICT REPLACE, value text)", "INSERT INTO t VALUES (1, 'a'), (2, 'b')",
                f"CREATE TABLE child (parent integer REFERENCES t ON DELETE {action})", "INSERT INTO child VALUES (1)",
                "CREATE TRIGGER note AFTER INSERT ON t BEGIN INSERT INTO child VALUES (new.id); END"):
        database.sql(sql)
    c, _ = store(None, "write-through", **{**statements_for("value"), "save": "INSERT INTO t VALUES ($key, $value)"})
    assert_rejected(c("SET", "u:1", "x"), "ON DELETE action on 'child'")
    assert c("SET", "u:2", "x") == "OK" and database.sql("SELECT * FROM child") == [(1,), (2,)]
    assert c("DEL", "u:1") == 1 and database.sql("SELECT * FROM child WHERE parent = 1") == []


@sql_databases
def test_a_column_is_renamed_while_the_connector_is_down(database, store):
    c, connector = store("users")
    assert c("HGET", "u:7", "visits") == b"7"
    connector.kill()
    connector.start()
    assert c("EXISTS", "u:1") == 1 and c("KEYS", "u:7") == [b"u:7"] and "stale" not in connector.log()
    connector.kill()
    database.sql("ALTER TABLE users RENAME COLUMN visits TO views")
    connector.start()
    assert c("EXISTS", "u:2") == 1  # waits for the connector
    assert c("HINCRBY", "u:7", "views", 1) == 8 and "the columns have changed" in connector.log()


@sql_databases
def test_an_increment_does_not_overwrite_a_column_that_was_not_loaded(database, store):
    c, connector = store("users", "write-behind type hash")
    assert c("HGET", "u:7", "visits") == b"7"
    connector.kill()
    database.sql("ALTER TABLE users RENAME COLUMN visits TO views")
    for request in ("HINCRBY u:7 views 1", "HINCRBYFLOAT u:7 views 1", "HSETNX u:7 views 0", "HSETEX u:7 FNX FIELDS 1 views 0"):
        assert_rejected(c(*request.split()), "no column for the field")
    connector.start()
    assert c("EXISTS", "u:2") == 1  # waits for the connector
    assert c("HINCRBY", "u:7", "views", 1) == 8


@only("sqlite")
@pytest.mark.parametrize("restarts", [False, True])
def test_a_rejected_hash_does_not_increment_a_renamed_column(start, database, connector_with, restarts):
    server = start({"backing-store": "users u: write-behind type hash timeout 30000", "appendonly": "yes"})
    connector = connector_with(f"server 127.0.0.1:{server.port}", f"store users {database.url}", "table users users").start()
    with server.client() as c:
        assert c("HSET", "u:7", "typo", 1) == 1 and c("STORE", "SYNC", "users", 0) == 1
    connector.kill()
    database.sql("ALTER TABLE users RENAME COLUMN visits TO views")
    if restarts:
        server.restart()
    connector.start()
    with server.client() as c:
        assert c("EXISTS", "u:2") == 1 and code(c("HINCRBY", "u:7", "views", 1)) == "STOREDOWN"
        assert c("HSETNX", "u:7", "name", "x") == 0 and c("HDEL", "u:7", "typo") == 1 and c("STORE", "SYNC", "users", 0) == 0
        assert c("HINCRBY", "u:7", "views", 1) == 8


@only("sqlite")
def test_an_increment_without_a_column_rejects_its_whole_write_through_request(database, store):
    c, _ = store("users")
    before = database.users()
    requests = [("MULTI",), ("HINCRBY", "u:7", "visits", -1), ("HINCRBY", "u:8", "views", 1), ("EXEC",)]
    assert "no column" in c.pipeline(requests)[-1]
    for call in ("call", "pcall"):
        script = f"redis.call('HINCRBY', KEYS[1], 'visits', -1) redis.{call}('HINCRBY', KEYS[2], 'views', 1)"
        assert_rejected(c("EVAL", script, 2, "u:7", "u:8"), "no column")
    assert database.users() == before and c("HINCRBY", "u:7", "visits", 1) == 8


@only("sqlite")
@pytest.mark.parametrize("options", ["", "WITHOUT ROWID"])
def test_an_insert_may_replace_a_row_that_has_the_default_of_an_added_column(database, store, options):
    for sql in (f"CREATE TABLE t (value text, id integer PRIMARY KEY ON CONFLICT REPLACE) {options}",
                "INSERT INTO t VALUES ('a', 1), ('b', 2)", "ALTER TABLE t ADD other int DEFAULT 5",
                "UPDATE t SET other = NULL WHERE id = 2"):
        database.sql(sql)
    c, _ = store(None, "write-through", **{**statements_for("value"), "save": "INSERT INTO t (id, value) VALUES ($key, $value)"})
    assert c("SET", "u:1", "x") == "OK"
    assert_rejected(c("SET", "u:2", "x"), "would reset the column 'other'")
    assert database.sql("SELECT * FROM t ORDER BY id") == [("x", 1, 5), ("b", 2, None)]
