# SPDX-License-Identifier: BSD-3-Clause
"""Unmodified redis-py and ioredis use the consistency levels, and run the examples of docs/guides/consistency.md: on a single
server, under Sentinel, with voters that replace Sentinel, and in a cluster. The tests of one mode share its servers and clients,
so those that replace the primary come last."""
import concurrent.futures
import contextlib
import functools
import pathlib
import signal
import uuid

import pytest

import manual
from clusters import agreed, cluster, key_in, order, primary_of, ranges, slot_of, start_again, stop
from consistency_libraries import EXAMPLES, Ioredis, RedisPy
from group import call, replication
from keel import ROOT, keel_only, plain_only, stopped, wait_for
from sentinels import acquainted, ask, start_sentinel, start_servers

pytestmark = [keel_only, plain_only]
TIMEOUT_MS = 20000  # so that a loaded machine causes no UNCERTAIN
CONFIG = {"consistency-voters": 3, "appendonly": "yes", "consistency-timeout": TIMEOUT_MS,
          "user": "orders on >secret ~* &* +@all", "consistency-user": "orders strong"}
CLIENT_OPTIONS = {"strong": {"username": "orders", "password": "secret"}, "plain": {}, "replicas": {"replicas": True}}
GROUPS = ["sentinel", "voters", "cluster"]


class Deployment:
    """The servers of one mode. `seeds` are the processes whose addresses a client is given."""

    def __init__(self, mode, start):
        self.mode = mode
        self.client = functools.cache(lambda library, kind: self.connect(library, **CLIENT_OPTIONS[kind]))
        if mode == "single":
            self.servers = [start(dict(CONFIG, **{"consistency-voters": 1}))]
        elif mode == "cluster":
            self.servers = cluster(start, 2, 4, config=dict(CONFIG, **{"cluster-node-timeout": 20000}))
        else:
            discovery = {"consistency-group-name": "group"} if mode == "voters" else {}
            self.servers = start_servers(start, "keel", config=dict(CONFIG, **discovery))
        self.seeds = self.servers
        self.wait_until_ready()
        if mode == "sentinel":
            config = {"sentinel down-after-milliseconds": "group 20000"}
            self.seeds = [start_sentinel(start, "keel", ("127.0.0.1", self.servers[0].port), config=config) for _ in range(3)]
            acquainted(self.seeds)

    def wait_until_ready(self):
        wait_for(lambda: all(replication(server)["consistency_state"] == "ready" for server in self.servers), 40, 0.05, "ready voters")

    def connect(self, library, replicas=False, **options):
        ports = [seed.port for seed in self.seeds]
        if self.mode == "single":
            return library.connect_single(ports[0], options)
        if self.mode == "cluster":
            return library.connect_cluster(ports, replicas, options)
        return library.connect_sentinel(ports, "group", replicas, options)

    def primary(self, key):
        if self.mode == "cluster":
            return primary_of(self.servers, slot_of(key))
        return next(server for server in self.servers if server.alive() and replication(server)["role"] == "master")

    def replicas(self, key):
        port = str(self.primary(key).port)
        return [server for server in self.servers if replication(server).get("master_port") == port]

    def ask(self, command, key, *args):
        """Sends an idempotent command to the key's primary, without a library."""
        return call(self.primary(key), command, key, *args)

    def configure(self, name, value):
        for server in self.servers:
            with server.client() as c:
                assert c("CONFIG", "SET", name, value) == "OK"

    def counter(self, name, servers=None):
        return sum(int(server.info("consistency")[name]) for server in servers or self.servers)

    def requests(self):
        """The numbers of QUORUM and of STRONG requests so far."""
        infos = [server.info("consistency") for server in self.servers]
        return [sum(int(info[f"consistency_{level}"].split(",")[0].removeprefix("requests=")) for info in infos)
                for level in ("quorum", "strong")]

    @contextlib.contextmanager
    def expect_requests(self, quorum=0, strong=0):
        before = self.requests()
        yield
        assert self.requests() == [before[0] + quorum, before[1] + strong]


@pytest.fixture(scope="module")
def deployments(start_for_file):
    return functools.cache(lambda mode: Deployment(mode, start_for_file))


@pytest.fixture(params=["single"] + GROUPS)
def deployment(request, deployments):
    deployment = deployments(request.param)
    deployment.wait_until_ready()
    return deployment


def in_modes(*modes):
    return pytest.mark.parametrize("deployment", modes, indirect=True)


@pytest.fixture(scope="module")
def libraries(deployments):  # closed before the servers stop
    started = {}
    yield started
    for library in started.values():
        library.close()


@pytest.fixture(params=[RedisPy, Ioredis])
def library(request, libraries):
    if request.param not in libraries:
        libraries[request.param] = request.param()
    return libraries[request.param]


def new_name():
    return uuid.uuid4().hex


def new_keys():
    """One for each shard of the cluster."""
    return [key_in(slots, new_name()) for slots in ranges(2)]


# ---- Levels

def test_level_of_a_user(deployment, library):
    strong, plain = deployment.client(library, "strong"), deployment.client(library, "plain")
    with deployment.expect_requests(strong=4):
        for key in new_keys():
            assert library.call(strong, "INCRBY", key, 5) == 5
            assert library.call(strong, "GET", key) == "5"
            assert library.call(plain, "GET", key) == "5"


def test_level_of_a_connection(deployment, library):
    client = library.with_connection_level(functools.partial(deployment.connect, library), "QUORUM")
    with deployment.expect_requests(quorum=4):
        for key in new_keys():
            assert library.call(client, "INCRBY", key, 5) == 5
            assert library.call(client, "GET", key) == "5"


def test_level_of_a_command(deployment, library):
    client = deployment.client(library, "plain")
    with deployment.expect_requests(quorum=2, strong=2):
        for key in new_keys():
            assert library.call(client, "CONSISTENCY", "STRONG", "INCRBY", key, 5) == 5
            assert library.call(client, "CONSISTENCY", "QUORUM", "GET", key) == "5"
            assert library.call(client, "GET", key) == "5"


def test_pipelines(deployment, library):
    strong = deployment.client(library, "strong")
    with deployment.expect_requests(quorum=2, strong=4):
        for key in new_keys():
            commands = [["INCR", key], ["CONSISTENCY", "QUORUM", "INCR", key], ["CONSISTENCY", "EVENTUAL", "INCR", key], ["GET", key]]
            assert library.pipeline(strong, commands) == [1, 2, 3, "3"]


def test_transactions(deployment, library):
    strong, plain = deployment.client(library, "strong"), deployment.client(library, "plain")
    if deployment.mode == "cluster" and isinstance(library, RedisPy) and not library.has_cluster_transactions:
        with pytest.raises(Exception, match="transaction is deprecated in cluster mode"):
            library.transaction(strong, [])
        return
    with deployment.expect_requests(quorum=2, strong=2):
        for key in new_keys():
            assert library.transaction(strong, [["INCR", key], ["INCR", key]]) == [1, 2]
            assert library.transaction(plain, [["INCR", key], ["CONSISTENCY", "QUORUM", "INCR", key]]) == [3, 4]


@in_modes("single")
def test_automatic_retries_can_be_disabled(deployment, library):
    client, key = deployment.connect(library, **library.no_retries), new_name()
    with concurrent.futures.ThreadPoolExecutor() as pool, deployment.primary(key).client() as c:
        with deployment.expect_requests(quorum=1):
            reply = pool.submit(library.call, client, "CONSISTENCY", "QUORUM", "BLPOP", key, 20)
            wait_for(lambda: deployment.primary(key).info("clients")["blocked_clients"] == "1")
            assert c("CLIENT", "KILL", "TYPE", "normal") >= 1
            assert isinstance(reply.exception(), library.error)


# ---- The examples

@pytest.mark.parametrize("language, file", [("python", "consistency.py"), ("js", "consistency.js")])
def test_the_guide_quotes_the_examples(language, file):
    guide = pathlib.Path(ROOT, "docs/guides/consistency.md").read_text()
    excerpts = [part for block in manual.code_blocks(guide, language) for part in block.split("\n\n")]
    assert excerpts and f"(../examples/{file})" in guide
    assert [part for part in excerpts if part.strip() not in pathlib.Path(EXAMPLES, file).read_text()] == []


def test_lock(deployment, library):
    strong, name = deployment.client(library, "strong"), new_name()
    with deployment.expect_requests(strong=6):
        assert library.acquire(strong, name, "ann", 600000)
        assert not library.acquire(strong, name, "bob", 600000)
        library.release(strong, name, "bob")
        assert library.acquire(strong, name, "ann", 600000)
        library.release(strong, name, "ann")
        assert library.acquire(strong, name, "bob", 600000)
    assert 0 < deployment.ask("PTTL", name) <= 600000


def new_item(deployment, count):
    item = new_name()
    key = "stock:{%s}" % item
    assert deployment.ask("SET", key, count) == "OK"
    return item, key


def test_stock(deployment, library):
    strong = deployment.client(library, "strong")
    item, key = new_item(deployment, 5)
    with deployment.expect_requests(strong=5):
        requests = [(3, "first"), (3, "first"), (3, "too many"), (2, "rest"), (3, "first")]
        assert [library.reserve(strong, item, *request) for request in requests] == [2, 2, -1, 0, 2]
    assert deployment.ask("GET", key) == b"0"


def call_with_uncertain_attempt(deployment, key, example):
    """Runs example() while the replicas are stopped. Returns [its result], or None if the primary missed its majority first."""
    deployment.wait_until_ready()
    primary, replicas = deployment.primary(key), deployment.replicas(key)
    uncertain = functools.partial(deployment.counter, "consistency_uncertain_replies", [primary])
    before = uncertain()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with stopped(replicas[0]), stopped(replicas[1]):
            result = pool.submit(example)
            wait_for(lambda: uncertain() > before or replication(primary)["consistency_state"] == "no-majority")
            was_uncertain = uncertain() > before
        value = result.result()
    return [value] if was_uncertain else None


@in_modes(*GROUPS)
def test_lock_and_stock_after_uncertain(deployment, library):
    strong = deployment.client(library, "strong")

    def lock():
        name = new_name()
        return call_with_uncertain_attempt(deployment, name, lambda: library.acquire(strong, name, "ann", 600000))

    def stock():
        item, key = new_item(deployment, 5)
        result = call_with_uncertain_attempt(deployment, key, lambda: library.reserve(strong, item, 1, "order"))
        return result and result + [deployment.ask("GET", key)]

    deployment.configure("consistency-timeout", 50)
    try:
        assert wait_for(lock, 60) == [True]
        assert wait_for(stock, 60) == [4, b"4"]
    finally:
        deployment.configure("consistency-timeout", TIMEOUT_MS)


def test_session(deployment, library):
    primary, replicas = deployment.client(library, "plain"), deployment.client(library, "replicas")
    for key in new_keys():
        readers = deployment.replicas(key) or deployment.servers

        def hits():
            return sum(int(server.info("stats")["keyspace_hits"]) for server in readers)

        before = hits()
        for data in map(str, range(10)):
            token = library.save_session(primary, key, data)
            assert library.load_session(primary, replicas, key, token) == data
        assert hits() > before


@in_modes(*GROUPS)
def test_session_is_read_from_the_primary_if_the_replicas_lag(deployment, library):
    primary, replicas, key = deployment.client(library, "plain"), deployment.client(library, "replicas"), new_name()
    assert library.load_session(primary, replicas, key, library.save_session(primary, key, "old")) == "old"
    refused = deployment.counter("consistency_stale_reads_refused")
    with deployment.primary(key).client() as c:
        assert c("ACL", "SETUSER", "default", "-psync") == "OK"
        try:
            *_, (_, _, token) = c.pipeline([["MULTI"], ["CLIENT", "KILL", "TYPE", "replica"], ["SET", key, "new"],
                                            ["CONSISTENCY", "TOKEN"], ["EXEC"]])
            assert library.load_session(primary, replicas, key, token.decode()) == "new"
        finally:
            assert c("ACL", "SETUSER", "default", "+psync") == "OK"
    assert deployment.counter("consistency_stale_reads_refused") > refused


def test_lost_session(deployment, library):
    primary, replicas, key = deployment.client(library, "plain"), deployment.client(library, "replicas"), new_name()
    history, _ = library.save_session(primary, key, "data").rsplit(":", 1)
    lost = deployment.counter("consistency_sessions_lost")
    assert library.load_session(primary, replicas, key, history + ":ffffffffff") is None  # an offset that the primary lacks
    assert deployment.counter("consistency_sessions_lost") > lost
    with pytest.raises(library.error, match="malformed session token"):
        library.load_session(primary, replicas, key, "garbage")


# ---- Failover

@contextlib.contextmanager
def clients_continue(deployment, library):
    """The same clients work before and after the block. Yields a function that makes a reservation, the primary and its replicas."""
    strong, primary, replicas = (deployment.client(library, kind) for kind in ("strong", "plain", "replicas"))
    item, key = new_item(deployment, 1000000)
    session, old, remaining = key + ":session", deployment.primary(key), [1000000]
    token = library.save_session(primary, session, "before")
    assert library.load_session(primary, replicas, session, token) == "before"

    def reserve():
        remaining[0] -= 1
        assert library.reserve(strong, item, 1, new_name()) == remaining[0]

    reserve()  # STRONG also covers the earlier writes
    yield reserve, old, deployment.replicas(key)
    reserve()
    assert deployment.primary(key) is not old
    assert int(deployment.ask("GET", key)) == remaining[0]
    assert library.load_session(primary, replicas, session, token) == "before"
    assert library.load_session(primary, replicas, session, library.save_session(primary, session, "after")) == "after"


@in_modes(*GROUPS)
def test_clients_continue_after_a_planned_failover(deployment, library):
    with clients_continue(deployment, library) as (reserve, old, replicas):
        if deployment.mode == "sentinel":
            wait_for(lambda: ask(deployment.seeds[0], "FAILOVER", "group") == "OK", 60, 0.1, "a Sentinel that starts the failover")
        elif deployment.mode == "cluster":
            agreed(deployment.servers)
            order(replicas[0], "FAILOVER")
        else:
            with old.client() as c:
                assert c("FAILOVER") == "OK"
        wait_for(lambda: reserve() or any(replication(replica)["role"] == "master" for replica in replicas), 60, what="a new primary")


@in_modes("voters")
def test_clients_continue_after_the_primary_is_killed(deployment, library):
    with clients_continue(deployment, library) as (_, old, _):
        deployment.configure("consistency-election-timeout", 1000)
        stop(old, signal.SIGKILL)
    start_again(old)
    deployment.configure("consistency-election-timeout", 0)
