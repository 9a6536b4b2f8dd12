# SPDX-License-Identifier: BSD-3-Clause
"""keel's clients and an SQL application write different columns of the same rows. No column that the clients did not
write may change, their acknowledged writes must arrive, and the cache must converge to the table.

A seed selects the database, the statements and the settings. Seeds 1 to 6 together have each value of each of these,
and so do 7 to 12, and so on. Each event is one round under load, after which store_shared_workload.py checks the table.
Seeds 1 to 6 run half of the events each. KEEL_SEED is the first seed, and KEEL_ROUNDS the number of seeds.
"""
import collections
import contextlib
import copy
import os
import random
import signal
import time

import pytest

import group
import keel
import test_store_faults as faults
from slot_migrations import run
from store_databases import Connector, PgBouncer, ReplicatedPostgres, Sqlite, killed_server, statement_line
from store_shared_table import COUNTERS, PostgresTable, SqliteTable
from store_shared_workload import APPLICATION, Violation, Workload

pytestmark = faults.pytestmark
ROWS = 20
CYCLE = 6
DIMENSIONS = {
    "database": ["sqlite", "sqlite-wal", "postgres", "postgres", "session", "transaction"],  # the last two: PgBouncer
    "mode": faults.MODES,
    "save": ["table", "composite", "upsert", "update", "with", "row"],  # keel-store cannot rewrite the last two
    "listen": [True, False],
    "policy": ["noeviction", "allkeys-lru"],
}
SESSION_SETTINGS = {
    "DateStyle": ["SQL, DMY", "German", "Postgres, MDY"],
    "TimeZone": ["Asia/Kolkata", "Asia/Kolkata", "Europe/Dublin"],
    "extra_float_digits": [0, -3],
    "IntervalStyle": ["sql_standard", "iso_8601", "postgres_verbose"],
    "bytea_output": ["escape", "hex"],
}


def choose(dimensions, seed):
    cycle, position = divmod(seed - 1, CYCLE)
    return {name: random.Random(f"{name} {cycle}").sample(values * (CYCLE // len(values)), CYCLE)[position]
            for name, values in dimensions.items()}


def name_of(seed):
    choices = choose(DIMENSIONS, seed)
    return "-".join([str(seed), *(choices[name] for name in ("database", "mode", "save"))])


def statements(save, columns):
    """`revision` is left out where keel-store would reject the save because a trigger changes a field that it passes."""
    saved = [name for name in columns if name != "id" and (name != "revision" or save in ("upsert", "update"))]
    names, values = ", ".join(saved), ", ".join("$" + name for name in saved)
    assignments = ", ".join(f"{name} = ${name}" for name in saved)
    upsert = f"INSERT INTO items (id, {names}) VALUES ($key, {values}) ON CONFLICT (id) DO UPDATE SET {assignments}"
    saves = {"upsert": upsert, "update": f"UPDATE items SET {assignments} WHERE id = $key",
             "with": "WITH unused AS (SELECT 1) " + upsert, "row": f"UPDATE items SET ({names}) = ({values}) WHERE id = $key"}
    return {"load": f"SELECT {', '.join(columns)} FROM items WHERE id = $key", "save": saves[save],
            "delete": "DELETE FROM items WHERE id = $key"}


class Deployment:
    """A primary and a replica with a connector each."""

    def __init__(self, choices, table, pooler, seed):
        self.table, self.database, self.pooler = table, table.database, pooler
        self.mode, self.save, self.policy = choices["mode"], choices["save"], choices["policy"]
        self.has_table_line = self.save in ("table", "composite")
        self.listens = choices["listen"] and isinstance(table, PostgresTable)
        self.rng = random.Random(seed)
        self.servers, self.connectors = [], {}
        self.connections = 2
        self.has_triggers = False
        self.totals = collections.Counter()

    @property
    def primary(self):
        return self.servers[0]

    @property
    def connector(self):
        return self.connectors[self.primary]

    def server_config(self):
        options = f"fresh {3600 if self.listens else 1} timeout {2000 * keel.PATIENCE}" + " delay 20" * (self.mode == "write-behind")
        return {"backing-store": f"items item: {self.mode} type hash {options}", "appendonly": "yes", "appendfsync": "always",
                "maxmemory-policy": self.policy, "loglevel": "notice", "shutdown-timeout": 0}

    def lines(self, server, without=None):
        lines = [f"server 127.0.0.1:{server.port}", f"store items {(self.pooler or self.database).url}",
                 f"connections items {self.connections}"]
        if self.listens:
            lines.append("listen items items_changed" + (f" {self.database.url}" if self.pooler else ""))
        if self.has_table_line:
            return [*lines, "table items items"]
        columns = [name for name in self.table.columns() if name != without]
        return lines + [statement_line(kind, "items", sql) for kind, sql in statements(self.save, columns).items()]

    def reload(self, without=None):
        for server, connector in self.connectors.items():
            assert connector.reload(self.lines(server, without)), connector.log()

    def edit_statements(self, without=None):
        if not self.has_table_line:
            self.reload(without)

    def info(self):
        return dict(pair.split("=") for pair in self.primary.info("stores")["store_items"].split(","))

    def sync(self):
        keel.wait_for(lambda: self.info()["fence"] == "held", 40, what="the fence")
        assert run(self.primary, "STORE", "SYNC", "items", 20000 * keel.PATIENCE) == 0, run(self.primary, "STORE", "FAILED", "items")

    def write(self, command, row, *arguments):
        """An idempotent write, which is saved on return."""
        def is_acknowledged():
            reply = run(self.primary, command, self.table.key(row), *arguments)
            assert getattr(reply, "code", None) in (None, "STOREDOWN", "UNCERTAIN"), reply
            return not isinstance(reply, keel.Error)
        keel.wait_for(is_acknowledged, 40, what=command)
        self.sync()

    def run_round(self, event):
        print(time.strftime("%X"), event.__name__)
        load = Workload(self.table, self.servers, self.rng.random())
        with load.running():
            load.progress()
            event(self, load)
            load.progress()
        self.sync()
        load.check()
        print(f"  writes of the clients and the application: {load.successes}, errors: {dict(load.errors)}")
        self.totals.update(clients=sum(load.successes[:APPLICATION]), application=load.successes[APPLICATION],
                           outdated_reads=load.outdated_reads)
        if self.listens:  # the next event might hide a lost invalidation
            self.wait_for_cache()

    def differences(self, rows):
        """A trigger's change to a row that keel saves is visible only after `fresh`."""
        with self.primary.client() as client:
            replies = client.pipeline([("HGETALL", self.table.key(row)) for row in rows])
        for (row, cells), reply in zip(rows.items(), replies):
            if isinstance(reply, keel.Error):
                yield row, reply
                continue
            cached = {name.decode(): text for name, text in zip(reply[::2], reply[1::2])}
            yield from ((row, name) for name in cached.keys() - self.table.columns())
            yield from ((row, name, cell.value, cached.get(name)) for name, cell in cells.items()
                        if not cell.has_text(cached.get(name)) and not (self.listens and name == "revision"))

    def wait_for_cache(self):
        rows = self.table.read(self.table.columns())
        with contextlib.suppress(AssertionError):
            keel.wait_for(lambda: not any(self.differences(rows)), 10, pause=0.1)
            return
        raise Violation(f"the cache does not converge: {list(self.differences(rows))[:5]}")


@pytest.fixture(scope="module")
def postgres():
    with contextlib.closing(ReplicatedPostgres()) as database:
        yield database


@pytest.fixture
def deploy(request, start, tmp_path_factory):
    def create_table(choices, seed):
        if choices["database"].startswith("sqlite"):
            database = Sqlite(tmp_path_factory.mktemp("sqlite"))
            database.sql("PRAGMA journal_mode = " + ("WAL" if choices["database"] == "sqlite-wal" else "DELETE"))
            return SqliteTable(database, choices["save"] == "composite")
        database = request.getfixturevalue("postgres")
        database.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        for name, value in choose(SESSION_SETTINGS, seed).items():
            database.sql(f"ALTER DATABASE postgres SET {name} = '{value}'")
        return PostgresTable(database, choices["save"] == "composite")

    def create(choices, seed):
        table, pooler = create_table(choices, seed), None
        if choices["database"] in ("session", "transaction"):
            pooler = PgBouncer(table.database.primary, choices["database"], server_login_retry=1)
            stack.callback(pooler.close)
        system = Deployment(choices, table, pooler, seed)
        table.create()
        for number in range(ROWS):
            table.insert(system.rng, table.row(number))
        system.servers += [group.primary(start, system.server_config()) for _ in range(2)]
        assert run(system.servers[1], "REPLICAOF", "127.0.0.1", system.primary.port) == "OK"
        system.connectors = {server: Connector(tmp_path_factory.mktemp("connector"), system.lines(server)) for server in system.servers}
        if system.listens:
            table.database.sql(system.connector.command("--print-sql").stdout)
        for server, connector in system.connectors.items():
            stack.callback(connector.start().close)
            stack.callback(lambda port=server.port, log=connector.log: print(f"---- the connector of {port}\n{log()[-3000:]}"))
        system.sync()
        return system

    with contextlib.ExitStack() as stack:
        yield create


# ---- Schema changes, by the procedure in docs/guides/backing-store-writes.md

def add_column(system, load):
    table, kind = system.table, system.rng.choice(list(system.table.TYPES))
    declared, literals = table.TYPES[kind]
    default = system.rng.choice([literal for literal in literals if not literal.startswith("CAST")])
    with load.lock, table.transaction():
        system.database.sql(f"ALTER TABLE items ADD COLUMN added {declared} DEFAULT {default}")
        table.shared["added"] = kind
        for row, cells in table.read(["added"]).items():
            load.cells[row].update(cells)
    load.progress(3)
    system.edit_statements()
    load.writers.update({(row, "added"): system.rng.randrange(APPLICATION) for row in load.rows[::2]})
    load.client_columns = dict(table.shared)


def replace_column(system, load, statement, new_name):
    column = system.rng.choice([name for name in system.table.shared if name != "c_integer"])
    load.stop_writing(column)
    system.sync()
    system.edit_statements(without=column)
    with load.lock:
        system.database.sql("ALTER TABLE items " + statement.format(column))
        load.rename(column, new_name)


def rename_column(system, load):
    replace_column(system, load, "RENAME COLUMN {} TO renamed", "renamed")
    system.edit_statements()
    load.client_columns = dict(system.table.shared)


def drop_column(system, load):
    replace_column(system, load, "DROP COLUMN {}", None)


def widen_column(system, load):
    with load.lock:
        system.database.sql("ALTER TABLE items ALTER c_integer TYPE bigint")
        system.table.shared["c_integer"] = "bigint"
        for cells in load.cells.values():
            text = cells["c_integer"].value
            cells["c_integer"] = system.table.cast(f"'{text.decode()}'" if text else "NULL", "bigint")
    load.client_columns = dict(system.table.shared)


# ---- Triggers and new rows

def adopt_row(system, load, row):
    with load.lock:
        load.cells.update(system.table.read(system.table.columns(), row))
    return load.cells[row]


def add_triggers(system, load):
    with load.lock:
        system.table.create_triggers()
    if system.save not in ("update", "row"):  # these cannot insert
        row = system.table.row(ROWS)
        system.write("HSET", row, COUNTERS[0], 1)
        cells = adopt_row(system, load, row)
        assert (cells[COUNTERS[0]].value, cells["token"].value) == (b"1", b"filled")
        system.write("HSET", row, COUNTERS[1], 2)
        load.possible[row][COUNTERS[1]] = {b"2"}
    load.wait_for(lambda: any(int(cells["revision"].value or 0) > 1 for cells in load.cells.values()), "the trigger")


def insert_and_delete_rows(system, load):
    """The application inserts rows that keel remembers as missing."""
    kept, deleted = system.table.row(ROWS + 2), system.table.row(ROWS + 3)
    for row in kept, deleted:
        load.wait_for(lambda row=row: run(system.primary, "EXISTS", system.table.key(row)) == 0, "a missing row")
        with load.lock:
            system.table.insert(system.rng, row)
            adopt_row(system, load, row)
        system.write("HSET", row, COUNTERS[0], 1)
        load.possible[row][COUNTERS[0]] = {b"1"}
    system.write("DEL", deleted)
    with load.lock:
        del load.cells[deleted]


# ---- Faults

def limit_memory(system, load):
    """The limit follows the memory in use: sometimes rows are evicted, and sometimes no load can be cached."""
    with system.primary.client() as client:
        evicted, written = int(keel.info_of(client, "stats")["evicted_keys"]), sum(load.successes[:APPLICATION])

        def has_evicted_and_written():
            memory = keel.info_of(client, "memory")
            used = int(memory["used_memory"]) - int(memory["mem_not_counted_for_evict"])
            assert client("CONFIG", "SET", "maxmemory", used + system.rng.choice([-300000, -20000, -5000, 20000])) == "OK"
            load.progress(3, load.requests)
            return (int(keel.info_of(client, "stats")["evicted_keys"]) >= evicted + ROWS
                    and sum(load.successes[:APPLICATION]) >= written + ROWS)
        load.wait_for(has_evicted_and_written, "evictions and writes at maxmemory")
        assert client("CONFIG", "SET", "maxmemory", 0) == "OK"


@contextlib.contextmanager
def pending_keys(system, load):
    """The connector is frozen while keys are pending. It runs its last job late."""
    with contextlib.ExitStack() as frozen:
        def has_pending_keys():
            frozen.close()
            load.progress(1)
            frozen.enter_context(faults.delayed_saves(system))
            return int(system.info()["pending"])
        load.wait_for(has_pending_keys, "pending keys")
        yield


def kill_connector(system, load):
    with pending_keys(system, load):
        system.connector.process.send_signal(signal.SIGKILL)
    system.connector.kill()
    system.connector.start()


def reload_connector(system, load):
    system.connections = system.rng.choice([1, 3])
    system.reload()


def kill_server(system, load):
    with pending_keys(system, load), killed_server(system.primary):
        pass


def fail_over(system, load):
    old, new = system.servers
    group.linked(new)
    with pending_keys(system, load):
        assert run(old, "FAILOVER") == "OK"
        load.wait_for(lambda: group.replication(new)["role"] == "master", "the promotion")
        system.servers.reverse()
    group.linked(old)


def kill_server_and_promote(system, load):
    old, new = system.servers
    group.linked(new)
    with pending_keys(system, load), load.losing_writes():
        faults.wait_for_replica(old)
        old.args = ["--replicaof", "127.0.0.1", str(new.port)]
        with killed_server(old):
            assert run(new, "REPLICAOF", "NO", "ONE") == "OK"
            system.servers.reverse()
        old.args = []


def fail_over_postgres(system, load):
    """The standby lacks the last commits. keel has cached them, and must not write them back."""
    database = system.database
    with load.losing_writes():
        system.sync()
        with load.lock:
            database.stop_replication()
            replicated = copy.deepcopy(load.cells)
        load.progress()
        with load.lock:
            database.primary.kill()
            database.promote()
            if system.pooler:
                system.pooler.point_to(database.primary)
            assert load.cells != replicated
            load.cells = replicated
            system.table.set_formats()
    load.progress(3)
    with load.lock:
        database.rebuild_standby()


def only_load(system, load):
    pass


EVENTS = [add_column, rename_column, drop_column, add_triggers, insert_and_delete_rows, limit_memory, kill_connector,
          reload_connector, kill_server, fail_over, kill_server_and_promote]
POSTGRES_EVENTS = [widen_column, fail_over_postgres]


def wait_for_busy_row(system):
    """A key must converge even if it is written more often than `fresh`."""
    row = system.table.row(0)
    key = system.table.key(row)
    with system.primary.client() as client:
        def write_and_read():
            client("HINCRBY", key, COUNTERS[0], 1)
            return client("HGET", key, "token")
        keel.wait_for(lambda: not isinstance(write_and_read(), keel.Error))
        system.database.sql(f"UPDATE items SET token = 'last' WHERE {system.table.condition(row)}")
        keel.wait_for(lambda: write_and_read() == b"last", 10, pause=0.02, what="the application's value in a busy key")
    system.sync()


@pytest.mark.parametrize("seed", range(keel.SEED, keel.SEED + int(os.environ.get("KEEL_ROUNDS", CYCLE))), ids=name_of)
def test_only_written_columns_change_and_the_cache_converges(deploy, seed):
    system = deploy(choose(DIMENSIONS, seed), seed)
    events = EVENTS + POSTGRES_EVENTS * isinstance(system.table, PostgresTable)
    if seed <= CYCLE:  # CI runs these. Each kind of database still gets each event
        events = events[seed % 2::2]
    for event in only_load, *system.rng.sample(events, len(events)):
        system.run_round(event)
    wait_for_busy_row(system)
    system.wait_for_cache()
    print(dict(system.totals))
    assert system.totals["clients"] >= 40 * len(events) and system.totals["application"] >= 15 * len(events)
    assert system.listens or system.totals["outdated_reads"] >= len(events)


# ---- Controls

@pytest.mark.parametrize("assignment, cause", [
    ("c_untyped = CAST(c_untyped AS text)", "no client wrote it"),
    ("count_0 = count_0 - 1", "a client's writes allow"),
], ids=["another type", "lost write"])
def test_the_oracle_detects_a_wrong_cell(deploy, assignment, cause):
    system = deploy({**choose(DIMENSIONS, 1), "database": "sqlite-wal", "save": "table"}, 1)
    system.database.sql("UPDATE items SET c_untyped = 5")
    load = Workload(system.table, system.servers, 1)
    system.write("HSET", load.rows[0], "count_0", 7)
    load.possible[load.rows[0]]["count_0"] = {b"7"}
    load.check()
    system.database.sql(f"UPDATE items SET {assignment} WHERE {system.table.condition(load.rows[0])}")
    with pytest.raises(Violation, match=cause):
        load.check()
