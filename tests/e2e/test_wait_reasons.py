# SPDX-License-Identifier: BSD-3-Clause
"""Every reason for suspending a client handles timeouts, disconnects, CLIENT UNBLOCK, role changes and MULTI."""
import contextlib
import dataclasses
import socket
import subprocess

import pytest

import clusters
import group
from keel import Server, free_port, keel_only, plain_only, stopped, wait_for
from resp import Error
from tracing import needs_strace, wait_until_traced

pytestmark = [keel_only, plain_only]

LONG_MS = 600000


@dataclasses.dataclass
class Wait:
    server: Server
    command: object  # timeout in milliseconds -> a command whose condition never holds
    timeout_reply: object
    reply_in_multi: object


def run(server, *words):
    with server.client() as client:
        return client(*words)


def stall_renames(server, cleanup):
    """State files are replaced by a rename, which does not return until the test ends."""
    tracer = subprocess.Popen([needs_strace(), "-f", "-e", "trace=/^rename", "-e", "inject=/^rename:delay_enter=600s",
                               "-o", "/dev/null", "-p", str(server.pid)], stderr=subprocess.DEVNULL)
    cleanup.callback(tracer.wait)
    cleanup.callback(tracer.kill)
    wait_until_traced(server)


def keys(start, cleanup):
    return Wait(start(), lambda ms: ["BLPOP", "list", ms / 1000], None, None)


def acknowledgements(start, cleanup):
    return Wait(start(), lambda ms: ["WAIT", 1, ms], 0, 0)


def migration(start, cleanup):
    silent_target = cleanup.enter_context(socket.create_server(("127.0.0.1", 0)))
    server = start()
    assert run(server, "SET", "key", 1) == "OK"
    timed_out = Error("IOERR error or timeout reading to target instance")
    return Wait(server, lambda ms: ["MIGRATE", *silent_target.getsockname(), "key", 0, ms], timed_out, timed_out)


def slot_order(start, cleanup):
    primary, replica = (clusters.start_node(start, config={"cluster-node-timeout": LONG_MS}) for _ in range(2))
    clusters.form([primary], [replica])
    wait_for(lambda: "state=online" in group.replication(primary).get("slave0", ""), 30)
    cleanup.enter_context(stopped(replica))
    own_id = clusters.id_of(primary)
    return Wait(primary, lambda ms: ["CLUSTER", "SETSLOT", 0, "NODE", own_id, "TIMEOUT", ms],
                Error("NOREPLICAS Not enough good replicas to write."), "OK")


def state_file(start, cleanup):
    node = clusters.start_node(start)
    stall_renames(node, cleanup)
    return Wait(node, lambda ms: ["CLUSTER", "ADDSLOTS", 0], "OK", "OK")


def shutdown(start, cleanup):
    primary = group.primary(start, {"shutdown-timeout": LONG_MS // 1000})
    replica = group.replica_of(start, primary)
    wait_for(lambda: "state=online" in group.replication(primary).get("slave0", ""), 30)
    cleanup.enter_context(stopped(replica))
    assert run(primary, "SET", "key", 1) == "OK"
    cleanup.callback(lambda: primary.alive() and run(primary, "SHUTDOWN", "ABORT"))
    return Wait(primary, lambda ms: ["SHUTDOWN"], None, None)


@pytest.fixture
def wait(request, start):
    with contextlib.ExitStack() as cleanup:
        yield request.param(start, cleanup)


def reasons(*makers):
    return pytest.mark.parametrize("wait", makers, indirect=True)


def blocked_clients(server):
    return int(server.info("clients")["blocked_clients"])


@contextlib.contextmanager
def suspended(wait):
    """A suspended client with a PING queued behind its command, and its id."""
    with wait.server.client() as client:
        client_id = client("CLIENT", "ID")
        client.send(*wait.command(LONG_MS))
        client.send("PING")
        wait_for(lambda: blocked_clients(wait.server) == 1, 30)
        yield client, client_id


@reasons(keys, acknowledgements, migration, slot_order)
def test_timeout(wait):
    with wait.server.client() as client:
        assert client.pipeline([wait.command(200), ["PING"]]) == [wait.timeout_reply, "PONG"]
    assert blocked_clients(wait.server) == 0


@reasons(keys, acknowledgements, migration, slot_order, state_file, shutdown)
def test_disconnect(wait):
    with suspended(wait):
        pass
    wait_for(lambda: blocked_clients(wait.server) == 0, 30)
    assert wait.server.info("clients")["clients_in_timeout_table"] == "0"


@pytest.mark.parametrize("how", ["TIMEOUT", "ERROR"])
@reasons(keys, acknowledgements, migration, slot_order, state_file)
def test_client_unblock(wait, how):
    with suspended(wait) as (client, client_id):
        assert run(wait.server, "CLIENT", "UNBLOCK", client_id, how) == 1
        expected = wait.timeout_reply if how == "TIMEOUT" else Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
        assert [client.read(), client.read()] == [expected, "PONG"]
    assert blocked_clients(wait.server) == 0
    assert wait.server.info("stats")["migrate_cached_sockets"] == "0"


@reasons(shutdown)
def test_client_unblock_does_not_apply_to_shutdown(wait):
    with suspended(wait) as (_, client_id):
        assert run(wait.server, "CLIENT", "UNBLOCK", client_id) == 0
        assert blocked_clients(wait.server) == 1


@reasons(keys, acknowledgements, migration)
def test_role_change(wait):
    with suspended(wait) as (client, _):
        assert run(wait.server, "REPLICAOF", "127.0.0.1", free_port()) == "OK"
        assert [client.read().code, client.read()] == ["UNBLOCKED", "PONG"]
    assert wait.server.info("stats")["migrate_cached_sockets"] == "0"


@reasons(shutdown)
def test_shutdown_outlasts_a_role_change(wait):
    with suspended(wait) as (client, _):
        wait.server.expect_exit = True  # a replica has no replicas to wait for
        assert run(wait.server, "REPLICAOF", "127.0.0.1", free_port()) == "OK"
        assert wait.server.wait_exit() == 0


def test_setslot_replies_once_if_it_makes_the_node_a_replica(start):
    """The role changes between the command's two waits: for the replicas, and for nodes.conf."""
    source, target, replica = (clusters.start_node(start) for _ in range(3))
    for epoch, (node, slots) in enumerate([(source, (0, 0)), (target, (1, 16383))], 1):
        clusters.order(node, "ADDSLOTSRANGE", *slots)
        clusters.order(node, "SET-CONFIG-EPOCH", epoch)
    clusters.join([source, target, replica])
    clusters.order(replica, "REPLICATE", clusters.id_of(source))
    clusters.agreed([source, target, replica])
    wait_for(lambda: "state=online" in group.replication(source).get("slave0", ""), 30)
    with source.client() as client:
        hand_over = ["CLUSTER", "SETSLOT", 0, "NODE", clusters.id_of(target), "TIMEOUT", LONG_MS]
        assert client.pipeline([hand_over, ["PING"]]) == ["OK", "PONG"]
    assert group.replication(source)["role"] == "slave"


@reasons(migration)
def test_a_role_change_stops_a_migration_whose_client_has_left(wait):
    with suspended(wait):
        pass
    wait_for(lambda: blocked_clients(wait.server) == 0, 30)
    assert wait.server.info("stats")["migrate_cached_sockets"] == "1"
    assert run(wait.server, "REPLICAOF", "127.0.0.1", free_port()) == "OK"
    assert wait.server.info("stats")["migrate_cached_sockets"] == "0"
    assert run(wait.server, "GET", "key") == b"1"


@reasons(keys, acknowledgements, migration, slot_order, state_file)
def test_no_client_is_suspended_inside_multi(wait):
    timeout_ms = 200 if wait.command(0)[0] == "MIGRATE" else LONG_MS  # MIGRATE runs to its end, as in Redis
    with wait.server.client() as client:
        assert client.pipeline([["MULTI"], wait.command(timeout_ms), ["EXEC"]]) == ["OK", "QUEUED", [wait.reply_in_multi]]
