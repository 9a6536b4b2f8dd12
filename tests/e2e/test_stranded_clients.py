# SPDX-License-Identifier: BSD-3-Clause
"""When a role or a slot moves, each client gets a reply, a redirection or a closed connection."""
import contextlib
import resource

import pytest

from clusters import cluster, id_of, order, ranges, stop
from group import replication
from keel import free_port, keel_only, plain_only, stopped, wait_for
from levels import AOF, LONG_MS, PATIENT, call, code, single_voter, stalled_fsync, voter_group, wait_until_ready
from migrations import move_keys, open_slot, wait_until_blocked
from resp import encode
from slicing import HOLD_US, LARGE, fill, set_delay
from slot_migrations import SLOT, TAG, begin, migrate, wait_state

pytestmark = [keel_only, plain_only]
NAMED = {"consistency-group-name": "shop"}
NO_TIMEOUTS = {**PATIENT, "cluster-node-timeout": LONG_MS, "cluster-manual-failover-timeout": LONG_MS}


@pytest.fixture
def send():
    """Sends a request on a new connection, and returns the connection."""
    with contextlib.ExitStack() as cleanup:
        def send_request(server, request):
            client = cleanup.enter_context(server.client())
            client.send(*request.split())
            return client
        yield send_request


def demote(primary, successor):
    call(successor, "REPLICAOF", "NO", "ONE")
    wait_for(lambda: replication(primary)["role"] == "slave", 30)


# ---- Slots

@pytest.mark.parametrize("outcome", ["success", "cancelled"])
def test_sliced_reads_whose_turn_comes_during_a_handover(start, send, outcome):
    source, target = cluster(start, 2, config=NO_TIMEOUTS)
    with source.client() as c:
        fill(c, TAG, "set")
        assert c("CLIENT", "PAUSE", LONG_MS, "WRITE") == "OK"
        begin(source, target)
        wait_state(source, "waiting-to-pause")
        set_delay(c, HOLD_US)
        running = send(source, "SMEMBERS " + TAG)
        wait_until_blocked(source, 1)
        leaving, *queued = (send(source, "SMEMBERS " + TAG) for _ in range(3))
        wait_until_blocked(source, 4)
        with stopped(target):
            assert c("CLIENT", "UNPAUSE") == "OK"
            wait_state(source, "failover-paused")
            set_delay(c, 0)
            assert len(running.read()) == LARGE
            for _ in range(5):  # each queued read gets its turn
                assert c("PING") == "PONG"
            assert c("CLIENT", "KILL", "ADDR", "%s:%d" % leaving.socket.getsockname()) == 1
            if outcome == "cancelled":
                order(source, "CANCELSLOTMIGRATIONS")
    wait_state(source, outcome)
    for client in queued:
        reply = client.read()
        assert code(reply) == "MOVED" if outcome == "success" else len(reply) == LARGE


@pytest.mark.parametrize("how", ["atomic", "key by key", "failover"])
def test_blocked_clients_leave_with_their_slot(start, send, how):
    source, target, replica = cluster(start, 2, 1, config=NO_TIMEOUTS)
    assert call(source, "XGROUP", "CREATE", TAG, "g", 0, "MKSTREAM") == "OK"
    requests = ["BLPOP %sq 0", "XREAD BLOCK 0 STREAMS %s $", "XREADGROUP GROUP g c BLOCK 0 STREAMS %s >"]
    clients = [send(source, request % TAG) for request in requests]
    wait_until_blocked(source, len(clients))
    if how == "atomic":
        migrate(source, target)
    elif how == "failover":
        order(replica, "FAILOVER")
    else:
        open_slot(source, target, SLOT)
        move_keys(source, target, SLOT, 10)
        order(target, "SETSLOT", SLOT, "NODE", id_of(target))
    assert {client.read().code for client in clients} <= ({"UNBLOCKED"} if how == "failover" else {"MOVED", "ASK"})


def test_a_client_that_blocks_on_an_abandoned_import_is_sent_back(start, send):
    source, target = cluster(start, 2)
    open_slot(source, target, SLOT)
    client = send(target, "ASKING")
    client.send("BLPOP", TAG, 0)
    wait_until_blocked(target, 1)
    order(target, "SETSLOT", SLOT, "STABLE")
    assert [client.read(), client.read().code] == ["OK", "MOVED"]


# ---- Roles

def test_a_former_primary_disconnects_clients_that_send_only_scripts(start):
    old, new, _ = voter_group(start, NAMED)
    write = ["EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "k"]
    with old.client() as plain, old.client() as in_multi, old.client() as reader:
        assert plain(*write) == in_multi(*write) == reader(*write) == "OK"
        demote(old, new)
        assert plain(*write).code == "READONLY" and plain.is_closed_by_server()
        assert in_multi.pipeline([["MULTI"], write, ["EXEC"]])[2][0].code == "READONLY"
        assert in_multi.is_closed_by_server()
        assert [reader("EVAL", "return 1", 0), reader("PING")] == [1, "PONG"]


def test_a_former_primary_disconnects_subscribers(start, send):
    """A replica relays PUBLISH, but has no `expired` events."""
    old, new, replica = voter_group(start, NAMED)
    stranded = [send(old, request) for request in ("SUBSCRIBE __keyevent@0__:expired", "PSUBSCRIBE news*", "SSUBSCRIBE news")]
    watcher, pooled, on_replica = send(old, "SUBSCRIBE +switch-master"), send(old, "PING"), send(replica, "SUBSCRIBE news")
    for client in stranded + [watcher, pooled, on_replica]:
        client.read()
    demote(old, new)
    wait_for(lambda: old.info("clients")["pubsub_clients"] == "1")
    assert all(client.is_closed_by_server() for client in stranded)
    on_purpose = send(old, "SUBSCRIBE news")
    assert on_purpose.read() == pooled("SUBSCRIBE", "news") and pooled.is_closed_by_server()
    wait_until_ready([old, new, replica])
    call(new, "PUBLISH", "news", "text")
    assert on_purpose.read() == on_replica.read() == [b"message", b"news", b"text"]
    assert watcher.read()[1] == b"+switch-master" and watcher("PING") == [b"pong", b""]


def test_a_former_primary_sends_publishers_away(start, send):
    """Their messages would not reach the subscribers of the new primary."""
    old, new, replica = voter_group(start, NAMED)
    requests = [["PUBLISH", "c", 1], ["SPUBLISH", "c", 1], ["EVAL", "return redis.call('PUBLISH', 'c', 1)", 0]]
    clients = [send(old, "PING") for _ in requests]
    assert [client.read() for client in clients] == ["PONG"] * 3
    demote(old, new)
    for client, request in zip(clients, requests):
        assert code(client(*request)) == "READONLY" and client.is_closed_by_server()
    assert call(replica, "PUBLISH", "c", 1) == 0


def test_a_primary_without_a_majority_disconnects_publishers_and_subscribers(start, send):
    primary, *replicas = voter_group(start, NAMED)
    subscriber, publisher = send(primary, "SUBSCRIBE news"), send(primary, "PING")
    assert [subscriber.read()[0], publisher.read()] == [b"subscribe", "PONG"]
    with stopped(replicas[0]), stopped(replicas[1]):
        wait_for(lambda: primary.info("clients")["pubsub_clients"] == "0")
        assert code(publisher("PUBLISH", "news", 1)) == "NOREPLICAS" and publisher.is_closed_by_server()
        assert call(primary, "PUBLISH", "news", 1) == 0


def test_a_former_primary_with_a_full_disk_sends_its_writers_away(start, send):
    old, new, _ = voter_group(start, {**NAMED, **AOF})
    plain, redirected = send(old, "PING"), send(old, "CLIENT CAPA redirect")
    assert [plain.read(), redirected.read()] == ["PONG", "OK"]
    resource.prlimit(old.pid, resource.RLIMIT_FSIZE, (100_000, resource.RLIM_INFINITY))
    assert call(old, "SET", "k", "x" * 200_000).code == "MISCONF"
    demote(old, new)
    assert plain("SET", "k", 1).code == "READONLY" and plain.is_closed_by_server()
    assert redirected("SET", "k", 1).code == "REDIRECT"
    stop(old)


def test_waits_end_on_a_primary_without_a_majority(start, send):
    primary, *replicas = voter_group(start, {**NAMED, **AOF})
    expected = {"CONSISTENCY STRONG BLPOP q 0": "NOREPLICAS", "BLPOP q 600": "NOREPLICAS",
                "XREAD BLOCK 0 STREAMS s $": "NOREPLICAS", "WAIT 3 0": "UNBLOCKED", "WAITAOF 0 3 0": "UNBLOCKED"}
    clients = {request: send(primary, request) for request in expected}
    for request in ("WAIT 3 600000", "XREAD BLOCK 600000 STREAMS s $"):  # these keep their timeouts
        send(primary, request)
    wait_until_blocked(primary, len(expected) + 2)
    with stopped(replicas[0]), stopped(replicas[1]):
        assert {request: client.read().code for request, client in clients.items()} == expected
        assert clients["BLPOP q 600"].is_closed_by_server()
        assert primary.info("clients")["blocked_clients"] == "2"
        assert call(primary, "CONFIG", "SET", "maxmemory", 1) == "OK"
        assert call(primary, "SET", "k", 1).code == "NOREPLICAS"


@pytest.mark.parametrize("event", ["election", "lost majority"])
def test_replies_that_wait_for_a_hung_disk_end_with_the_role(start, send, event):
    old, *replicas = voter_group(start, {**AOF, "appendfsync": "always", "consistency-timeout": 1000})
    with stalled_fsync(old), contextlib.ExitStack() as faults:
        clients = [send(old, "SET a 1"), send(old, "CONSISTENCY QUORUM SET b 1")]
        wait_for(lambda: call(old, "DBSIZE") == 2, 30)
        if event == "election":
            demote(old, replicas[0])
        else:
            for replica in replicas:
                faults.enter_context(stopped(replica))
        assert [client.read().code for client in clients] == ["UNCERTAIN"] * 2
        assert clients[0].is_closed_by_server()


def test_a_write_that_waits_for_eviction_ends_with_the_role(start):
    server = start({"maxmemory-policy": "allkeys-lru", "maxmemory-eviction-tenacity": 0})
    with server.client() as writer, server.client() as operator:
        assert operator("DEBUG", "POPULATE", 50_000) == writer("SET", "k", 1) == "OK"
        with stopped(server):  # both clients are served in one iteration
            writer.send_raw(encode("CONFIG", "SET", "maxmemory", 1) + encode("SET", "k", 2))
            operator.send("REPLICAOF", "127.0.0.1", free_port())
        assert [operator.read(), writer.read(), writer.read().code] == ["OK", "OK", "READONLY"]


# ---- Session tokens

def test_a_token_of_a_removed_shard(start):
    removed, kept = nodes = cluster(start, 2, config={**NO_TIMEOUTS, "consistency-voters": 1,
                                                      "cluster-allow-replica-migration": "no"})
    wait_until_ready(nodes)
    assert call(removed, "SET", TAG, 1) == "OK"
    token = call(removed, "CONSISTENCY", "TOKEN")
    migrate(removed, kept, *ranges(2)[0])
    assert call(kept, "CONSISTENCY", "AFTER", token, "GET", TAG) == b"1"
    order(kept, "FORGET", id_of(removed))
    assert call(kept, "CONSISTENCY", "AFTER", token, "GET", TAG).code == "SESSIONLOST"
    assert call(kept, "CONSISTENCY", "TOKEN", token).code == "SESSIONLOST"


def form_again(server):
    for voters in (0, 1):
        assert call(server, "CONFIG", "SET", "consistency-voters", voters) == "OK"
    wait_until_ready([server])


def test_a_token_of_a_former_group(start):
    server = single_voter(start)
    assert call(server, "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    token = call(server, "CONSISTENCY", "TOKEN")
    form_again(server)
    assert call(server, "CONSISTENCY", "AFTER", token, "GET", "k").code == "SESSIONLOST"


def test_a_token_of_a_shard_whose_group_has_formed_again(start):
    node, = cluster(start, 1, config={"consistency-voters": 1})
    wait_until_ready([node])
    assert call(node, "SET", "k", 1) == "OK"
    for _ in range(2):
        token = call(node, "CONSISTENCY", "TOKEN")
        form_again(node)
        assert code(call(node, "CONSISTENCY", "AFTER", token, "GET", "k")) in (b"1", "SESSIONLOST")
