# SPDX-License-Identifier: BSD-3-Clause
"""Voters elect a primary and replicate while they are at `maxclients`, and other clients are still refused."""
import collections
import contextlib
import signal
import socket
import threading

import pytest

import certificates
import clusters
from keel import config_get, free_port, info_of, keel_only, plain_only, stopped, tls_client, wait_for
from levels import single_voter, voter_group, wait_until_ready
from resp import Closed, Error

pytestmark = [keel_only, plain_only]
FULL = Error("ERR max number of clients reached")
RESERVE = 128
ELECTIONS = {"consistency-voters": 3, "consistency-election-timeout": 1000}


@pytest.fixture
def stack(start):
    with contextlib.ExitStack() as cleanup:
        yield cleanup


def fill(stack, server):
    """Returns the only client that the server then admits."""
    c = stack.enter_context(server.client())
    assert c("CONFIG", "SET", "maxclients", 1) == "OK"
    c("CLIENT", "KILL", "TYPE", "normal")
    return c


@contextlib.contextmanager
def retrying_clients(servers):
    """Keeps the reserves full with connections that send nothing, at most 200 a second for each server."""
    sockets, done = collections.deque(), threading.Event()

    def connect():
        sockets.extend(socket.create_connection(("127.0.0.1", server.port)) for server in servers)
        while len(sockets) > 2 * RESERVE * len(servers):
            sockets.popleft().close()

    def retry():
        while not done.wait(0.005):
            connect()
    for _ in range(RESERVE):
        connect()
    thread = threading.Thread(target=retry)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
        for one in sockets:
            one.close()


def wait_until_writable(clients, key="key"):
    wait_for(lambda: "OK" in [c("CONSISTENCY", "QUORUM", "SET", key, 1) for c in clients], 30, 0.05, "a new primary")


def tls_group(start, stack):
    authority = certificates.Authority()
    stack.callback(authority.remove)
    authority.issue("server")
    servers = []
    for _ in range(3):
        config = {**ELECTIONS, "io-threads": 2, "io-threads-always-active": "yes", "repl-diskless-sync-max-replicas": 2,
                  **certificates.directives(authority, free_port(), tls_replication="yes")}
        server = start(dict(config, replicaof=["127.0.0.1 %d" % first.port for first in servers[:1]]), ready=False)
        server.tls, server.expect_exit = tls_client(authority, "server"), False
        server.wait_log("Ready to accept")
        servers.append(server)
    wait_until_ready(servers)
    return servers


@pytest.mark.parametrize("is_secure", [False, True], ids=["plain", "tls-password-threads"])
def test_full_survivors_elect_a_primary(start, stack, is_secure):
    first, *survivors = tls_group(start, stack) if is_secure else voter_group(start, ELECTIONS)
    clients = [fill(stack, server) for server in survivors]
    if is_secure:
        assert [c("CONFIG", "SET", "requirepass", "secret", "masterauth", "secret") for c in clients] == ["OK"] * 2
    with retrying_clients(survivors):
        first.kill(signal.SIGKILL)
        wait_until_writable(clients)
    with survivors[0].client() as c:
        assert c("GET", "key") == FULL


def test_a_candidate_fetches_from_a_full_voter(start, stack):
    first, ahead, behind = voter_group(start)
    clients = [fill(stack, server) for server in (ahead, behind)]
    with stopped(behind), first.client() as c:
        c("CLIENT", "KILL", "TYPE", "replica")
        wait_until_writable([c], "missed")
        first.kill(signal.SIGKILL)
        first.wait_exit()
    assert clients[1]("REPLICAOF", "NO", "ONE") == "OK"
    wait_until_writable(clients[1:])
    assert clients[1]("GET", "missed") == b"1"


def test_full_cluster_nodes_fail_over(start, stack):
    first, *survivors = nodes = clusters.cluster(start, 1, 2, config={"consistency-voters": 3})
    wait_until_ready(nodes)
    clients = [fill(stack, server) for server in survivors]
    clusters.stop(first)
    assert clients[0]("CLUSTER", "FAILOVER", "TAKEOVER") == "OK"
    wait_until_writable(clients)


def test_other_clients_are_refused(start, stack):
    server = single_voter(start, {"user": "backup on >secret +psync +replconf +info +time"})
    admin = fill(stack, server)
    announcement = ["REPLCONF", "capa", "voter:" + "f" * 40]
    attempts = [[["SET", "key", 1]], [["PING"]], [["HELLO", 3]], [["UNKNOWN"]], [["CONSISTENCY", "EVENTUAL", "SET", "key", 1]],
                [["AUTH", "default", "any"], ["SET", "key", 1]], [announcement, ["SET", "key", 1]],
                [["AUTH", "backup", "secret"], announcement, ["PSYNC", "?", -1]]]
    for requests in attempts:
        with server.client() as c:
            assert c.pipeline(requests)[-1] == FULL
    with server.client() as c:
        assert c("GET", "key") == FULL
        with pytest.raises((Closed, ConnectionError)):
            c("GET", "key")
    assert admin("DBSIZE") == 0
    wait_for(lambda: info_of(admin, "stats")["rejected_connections"] == str(len(attempts)))  # one was a voter


def test_the_reserve_is_bounded_and_takes_no_ordinary_place(start, stack):
    server = single_voter(start)
    admin = fill(stack, server)
    voter = stack.enter_context(server.client())
    assert voter("REPLCONF", "capa", "voter:" + "f" * 40) == "OK"
    silent = [stack.enter_context(server.connect()) for _ in range(RESERVE + 20)]
    with server.client() as c:
        assert c("DBSIZE") == FULL
    assert int(info_of(admin, "clients")["connected_clients"]) <= 1 + RESERVE
    assert admin("CONFIG", "SET", "maxclients", 2) == "OK"
    with server.client() as c:
        assert c("PING") == "PONG"
    assert {one.recv(100) for one in silent} == {b"-%s\r\n" % FULL.encode()}
    assert voter("REPLCONF", "capa", "eof") == "OK"


def test_a_low_file_limit_leaves_descriptors_for_the_reserve(start):
    def max_clients(voters):
        with start({"consistency-voters": voters}, file_limit=1024, nobody=True).client() as c:
            return int(config_get(c, "maxclients"))
    assert max_clients(3) == max_clients(0) - RESERVE
