# SPDX-License-Identifier: BSD-3-Clause
"""The write modes with keel-store and real databases, while each party is killed and frozen, and while slots migrate.

Each fault is one round: load, the fault, more load, and a comparison of the table and keel's keys with all replies.
Every acknowledged write must survive, except write-behind writes before a failover that neither WAIT nor STORE SYNC
covered. KEEL_SEED selects the requests and the order and length of the faults; KEEL_ROUNDS is the number of seeds.
"""
import contextlib
import os
import random
import signal
import time

import pytest

import clusters
import group
import keel
import migrations
import slot_migrations
from slot_migrations import run
from store_databases import PROGRAM, Connector, Postgres, Redis, Sqlite, killed_server
from store_history import UNKNOWN, Operation, Violation, check
from store_workload import CLIENTS, Hashes, Strings, Workload

pytestmark = [keel.keel_only, keel.plain_only, pytest.mark.skipif(not os.path.exists(PROGRAM), reason="keel-store is not built")]
MODES = ["write-behind", "write-through"]
TIMEOUT_MS = 250 * keel.PATIENCE
each_seed = pytest.mark.parametrize("seed", range(keel.SEED, keel.SEED + int(os.environ.get("KEEL_ROUNDS", 1))))


@pytest.fixture(scope="module")
def postgres():
    with contextlib.closing(Postgres()) as database:
        yield database


@pytest.fixture
def database(request, start, tmp_path):
    if request.param != "postgres":
        return Sqlite(tmp_path) if request.param == "sqlite" else Redis(start)
    database = request.getfixturevalue("postgres")
    database.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    database.create_tables()
    return database


class Deployment:
    """Servers with a connector each. Clients start at the first server."""

    def __init__(self, store, mode, database, connectors, seed):
        self.store, self.database, self.connectors = store, database, connectors
        self.is_write_behind = mode == "write-behind"
        self.servers = list(connectors)
        self.rng = random.Random(f"{seed} {mode} {type(database).__name__}")

    @property
    def primary(self):
        return self.servers[0]

    @property
    def connector(self):
        return self.connectors[self.primary]

    def info(self, server):
        return dict(pair.split("=") for pair in server.info("stores")["store_" + self.store.name].split(","))

    def wait_for_fence(self, server):
        keel.wait_for(lambda: self.info(server)["fence"] == "held", 40, what="the fence")

    def pause(self):
        """May end before clients time out, before the server gives a job up, or later."""
        time.sleep(self.rng.choice([0.2, 1.2, 2.3]) * TIMEOUT_MS / 1000)

    def sync(self):
        for server in self.servers if self.primary.info("cluster")["cluster_enabled"] == "1" else [self.primary]:
            self.wait_for_fence(server)
            assert run(server, "STORE", "SYNC", self.store.name, 0) == 0

    @contextlib.contextmanager
    def under_load(self):
        load = Workload(self.store, self.database, self.servers, self.rng.random())
        with load.running():
            load.progress()
            yield load
            load.progress()
            acknowledged = load.now()
            if self.is_write_behind:
                self.sync()
            load.read_table(acknowledged)

    def verify(self, load):
        self.sync()
        rows, keys = load.read_table(load.now()), load.read_keys(self.primary)
        print(f"  {len(load.history)} operations, errors: {dict(load.errors)}")
        load.check()
        assert keys == rows


def server_config(store, mode, timeout_ms=TIMEOUT_MS):
    options = f"type {store.type} timeout {timeout_ms} max-pending 20" + (" delay 20" if mode == "write-behind" else "")
    return {"backing-store": f"{store.name} {store.prefix} {mode} {options}", "appendonly": "yes", "appendfsync": "always",
            "loglevel": "notice", "shutdown-timeout": 0}


@pytest.fixture
def deploy(database, tmp_path_factory):
    connectors = {}
    with contextlib.ExitStack() as stack:
        def create(store, mode, servers, seed):
            for server in servers:
                lines = [f"server 127.0.0.1:{server.port}", *database.write_lines(store.name)]
                connectors[server] = stack.enter_context(contextlib.closing(Connector(tmp_path_factory.mktemp("connector"), lines).start()))
            return Deployment(store, mode, database, connectors, seed)
        yield create
        for server, connector in connectors.items():  # shown after a failure
            print(f"---- server {server.port}\n{server.log()[-4000:]}---- its connector\n{connector.log()[-2000:]}")


# ---- Faults. Each returns the workload of its round.

def freeze_server(system):
    with system.under_load() as load, keel.stopped(system.primary):
        system.pause()
    return load


def freeze_connector(system):
    with system.under_load() as load, keel.stopped(system.connector):
        system.pause()
    return load


def freeze_database(system):
    with system.under_load() as load, system.database.frozen():
        system.pause()
    return load


def kill_connector(system):
    with system.under_load() as load:
        system.connector.kill()
        system.pause()
        system.connector.start()
    return load


def kill_database(system):
    with system.under_load() as load:
        if isinstance(system.database, Postgres):  # killed() ends the other processes with SIGQUIT
            for pid in system.database.sessions():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        with system.database.killed():
            system.pause()
    return load


@contextlib.contextmanager
def delayed_saves(system):
    """Keys stay pending, and the connector runs its last job late."""
    with keel.stopped(system.connector):
        time.sleep(0.05)
        yield


def kill_server(system):
    with system.under_load() as load:
        with system.rng.choice([delayed_saves, contextlib.nullcontext])(system), killed_server(system.primary):
            pass
        system.wait_for_fence(system.primary)
        recovered = load.now()
    if system.is_write_behind:  # a read can see a write that is not yet in the AOF
        load.forget(lambda operation: operation.is_read and operation.start < recovered)
    return load


def wait_for_replica(primary):
    with primary.client() as client:
        assert client.pipeline([("INCR", "barrier"), ("WAIT", 1, 0)])[1] == 1


def promote_after_wait(system, load):
    """The replica must save the pending keys. Returns the time before which all acknowledged writes must survive."""
    with delayed_saves(system):
        guaranteed = load.now()
        wait_for_replica(system.primary)
        assert run(system.servers[1], "REPLICAOF", "NO", "ONE") == "OK"
        time.sleep(system.rng.uniform(0, 0.2))
    return guaranteed


def promote_lagging_replica(system, load):
    """The replica's pending keys must not overwrite newer rows."""
    with delayed_saves(system):
        wait_for_replica(system.primary)
        assert run(system.servers[1], "REPLICAOF", "127.0.0.1", keel.free_port()) == "OK"
    load.progress()
    guaranteed = load.now()
    if system.is_write_behind:
        system.sync()
    assert run(system.servers[1], "REPLICAOF", "NO", "ONE") == "OK"
    return guaranteed


def fail_over(system, promote):
    """The old primary keeps its connector, and for a while half of the clients."""
    old, new = system.servers
    group.linked(new)
    with system.under_load() as load:
        guaranteed = promote(system, load)
        system.servers.reverse()
        load.targets[::2] = [new] * (CLIENTS // 2)
        if system.is_write_behind:
            system.wait_for_fence(new)
            fenced = load.now()
            load.wait_for(lambda: load.errors["STOREFENCED"], "STOREFENCED from the old primary")
        else:
            load.progress(2)  # the fence moves back and forth
        load.targets[:] = [new] * CLIENTS
        load.progress(2)
        assert run(old, "REPLICAOF", "127.0.0.1", new.port) == "OK"
        group.linked(old)
        load.progress(2)
        settled = load.now()
    # A primary serves cached values until it detects that it has lost the fence.
    load.forget(lambda operation: operation.is_read and operation.end > guaranteed and operation.start < settled and operation.port)
    if system.is_write_behind:
        load.forget(lambda operation: operation.port == old.port and operation.start > fenced)  # these must have no effect
        for operation in load.history:
            operation.may_be_lost = operation.port == old.port and operation.end > guaranteed
    return load


def fail_over_after_wait(system):
    return fail_over(system, promote_after_wait)


def fail_over_to_lagging_replica(system):
    return fail_over(system, promote_lagging_replica)


FAULTS = [freeze_server, freeze_connector, freeze_database, kill_server, kill_connector, kill_database, fail_over_after_wait,
          fail_over_to_lagging_replica]


@each_seed
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("database", ["sqlite", "postgres", "redis"], indirect=True)
def test_the_table_agrees_with_the_replies_after_each_fault(start, database, deploy, mode, seed):
    store = Hashes() if (seed + MODES.index(mode) + isinstance(database, Postgres)) % 2 else Strings()
    primary, replica = (group.primary(start, server_config(store, mode)) for _ in range(2))
    assert run(replica, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
    system = deploy(store, mode, [primary, replica], seed)
    for fault in system.rng.sample(FAULTS, len(FAULTS)):
        print(time.strftime("%X"), fault.__name__)
        system.verify(fault(system))


# ---- Slot migration

def migrate_key_by_key(load, source, target, slot):
    migrations.open_slot(source, target, slot)
    load.progress(3)

    def is_empty_after_step():
        keys = clusters.ask(source, "GETKEYSINSLOT", slot, 5)
        assert not keys or run(source, *migrations.migrate_request(target.port, keys)) == "NOKEY"
        return not keys
    load.wait_for(is_empty_after_step, "an empty slot")
    for node in (target, source):
        clusters.order(node, "SETSLOT", slot, "NODE", clusters.id_of(target))


def migrate_atomically(load, source, target, slot):
    slot_migrations.migrate(source, target, slot, slot)


@each_seed
@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_no_write_is_lost_while_slots_migrate(start, deploy, mode, seed):
    store = Strings()
    nodes = clusters.cluster(start, 2, config={**server_config(store, mode, timeout_ms=20000), "cluster-node-timeout": 60000})
    system = deploy(store, mode, nodes, seed)
    system.sync()
    slot = clusters.slot_of(system.rng.choice(store.TAGS))
    source, target = nodes if clusters.primary_of(nodes, slot) is nodes[0] else reversed(nodes)
    for migrate in system.rng.sample([migrate_key_by_key, migrate_atomically] * 2, 4):
        print(time.strftime("%X"), migrate.__name__)
        with system.under_load() as load:
            migrate(load, source, target, slot)
            clusters.agreed(nodes)
        system.verify(load)
        assert set(load.errors) <= {"STOREFULL"} and slot_migrations.stored(source, slot) == 0
        source, target = target, source


# ---- Controls

@pytest.mark.parametrize("fault", ["lost write", "resurrected row"])
@pytest.mark.parametrize("database", ["sqlite"], indirect=True)
def test_the_checker_detects_a_wrong_row_even_if_keel_agrees_with_it(start, database, deploy, fault):
    store = Hashes()
    system = deploy(store, "write-behind", [start(server_config(store, "write-behind"))], keel.SEED)
    with system.under_load() as load:
        load.progress(40)
    system.verify(load)
    rows = store.rows(database)
    outdated = next(one for one in load.history if one.kind == "increment" and one.result != rows.get(one.key)
                    and (one.key in rows) == (fault == "lost write"))
    database.sql("REPLACE INTO users VALUES (?, NULL, ?)", outdated.key.removeprefix(store.prefix), outdated.result)
    run(system.primary, "STORE", "INVALIDATE", store.name)
    load.forget(lambda operation: operation.kind == "read")  # only the replies to writes are evidence
    with pytest.raises(Violation, match=f"'{outdated.key}'"):
        system.verify(load)


@pytest.mark.parametrize("writes, possible", [
    ([], {10}),
    ([Operation("k", "increment", 1, 2, 15, 5)], {15}),
    ([Operation("k", "increment", 1, 2, UNKNOWN, 5)], {10, 15}),
    ([Operation("k", "increment", 1, 2, 15, 5, may_be_lost=True), Operation("k", "increment", 3, 4, 17, 2, may_be_lost=True)],
     {10, 15, 17}),
    ([Operation("k", "increment", 1, 3, 15, 5), Operation("k", "increment", 2, 4, 12, 2)], set()),
    ([Operation("k", "increment", 1, 3, UNKNOWN, 5), Operation("k", "delete", 2, 4, 1)], {None, 5}),
    ([Operation("k", "increment", 1, 2, UNKNOWN, 5), Operation("k", "delete", 3, 4, 1)], {None}),
], ids=["refused", "acknowledged", "uncertain", "before a failover", "lost update", "concurrent delete", "later delete"])
def test_the_checker_accepts_exactly_the_possible_rows(writes, possible):
    for row in [None, *range(30)]:
        with contextlib.nullcontext() if row in possible else pytest.raises(Violation):
            check({"k": 10}, [*writes, Operation("k", "read", 8, 9, row)])
