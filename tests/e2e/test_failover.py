# SPDX-License-Identifier: BSD-3-Clause
"""FAILOVER: the role goes to a replica that has every write, and comes back."""
import contextlib
import os
import re
import signal
import socket
import time

import pytest

import clusters
import keel
from group import Counters, call, linked, primary, replica_of, replication, syncs, together
from keel import keel_only, wait_for
from levels import voter_group
from resp import Closed, Error

pytestmark = keel_only


def leads(server):
    return replication(server)["role"] == "master"


def handed_over(old, new):
    wait_for(lambda: leads(new) and not leads(old), 20, 0.01)
    wait_for(lambda: replication(old)["master_failover_state"] == "no-failover", 20, 0.01)


def test_the_role_goes_round_under_load(start):
    servers = [primary(start)]
    servers += [replica_of(start, servers[0]) for _ in range(2)]
    linked(*servers[1:])
    clients = Counters(servers[0])
    for turn in range(6):
        old, new = servers[turn % 3], servers[(turn + 1) % 3]
        time.sleep(0.2)
        wait_for(lambda: "port=%d,state=online" % new.port in str(replication(old)), 20)
        with old.client() as c:
            assert c("FAILOVER", "TO", "127.0.0.1", new.port, "TIMEOUT", 10000) == "OK"
        handed_over(old, new)
        clients.server = new
        before = sum(clients.acknowledged)
        wait_for(lambda: sum(clients.acknowledged) > before + 100, 10)
        others = [server for server in servers if server is not new]
        linked(*others)
        wait_for(lambda: {replication(server)["master_port"] for server in others} == {str(new.port)}, 10, 0.02,
                 "replicas that follow the new primary by themselves")
    clients.stop()
    together(servers[0], *servers[1:])
    assert sum(syncs(server)[0] for server in servers) == 2, "only the first two got a snapshot"
    with servers[0].client() as c:
        assert [int(c("GET", "counter:%d" % i)) for i in range(4)] == clients.acknowledged


def test_who_leads_again_sends_no_late_replica_away(start):
    first = primary(start)
    second, late = replica_of(start, first), replica_of(start, first)
    linked(second, late)
    wait_for(lambda: str(replication(first)).count("state=online") == 2, 20)
    late.kill(signal.SIGSTOP)
    with first.client() as c, second.client() as d:
        assert c("FAILOVER", "TO", "127.0.0.1", second.port, "TIMEOUT", 10000) == "OK"
        handed_over(first, second)
        assert c("REPLICAOF", "NO", "ONE") == "OK" and d("REPLICAOF", "127.0.0.1", first.port) == "OK"
        late.kill(signal.SIGCONT)
        linked(second, late)
        wait_for(lambda: str(replication(first)).count("state=online") == 2, 10)
        assert replication(late)["master_port"] == str(first.port)


def fail_over(old, new):
    wait_for(lambda: "port=%d,state=online" % new.port in str(replication(old)), 20)
    with old.client() as c:
        assert c("FAILOVER", "TO", "127.0.0.1", new.port, "TIMEOUT", 20000) == "OK"
    handed_over(old, new)


def test_a_replica_that_was_repointed_by_hand_is_not_redirected_later(start):
    first = primary(start)
    second, third = replica_of(start, first), replica_of(start, first)
    together(first, second, third)
    with third.client() as c:
        assert c("PING") == "PONG"
        with keel.stopped(third):
            c.send("REPLICAOF", "127.0.0.1", second.port)
            fail_over(first, second)
        assert c.read() == "OK"
    fail_over(second, third)
    wait_for(lambda: replication(first)["master_port"] == str(third.port), 20)
    fail_over(third, first)
    together(first, second, third)


@pytest.mark.skipif(not keel.PEER, reason="no redis-server to replicate with")
def test_the_role_goes_to_redis(start):
    old = primary(start)
    new = replica_of(start, old, binary=keel.PEER)
    together(old, new)
    clients = Counters(old, 2)
    time.sleep(0.2)
    with old.client() as c:
        assert c("FAILOVER") == "OK"
    handed_over(old, new)
    clients.server = new
    before = sum(clients.acknowledged)
    wait_for(lambda: sum(clients.acknowledged) > before + 100, 10)
    clients.stop()
    together(new, old)
    with new.client() as c:
        assert [int(c("GET", "counter:%d" % i)) for i in range(2)] == clients.acknowledged


def test_a_replica_that_never_has_all(start):
    """Writes wait for it, and go on when the time is over or the failover is given up."""
    first = primary(start)
    second = replica_of(start, first)
    linked(second)
    with first.client() as c, first.client() as d:
        os.kill(second.pid, signal.SIGSTOP)
        c("SET", "k", 1)
        assert c("FAILOVER", "TIMEOUT", 4000) == "OK"
        assert replication(first)["master_failover_state"] == "waiting-for-sync"
        assert first.info("clients")["paused_reason"] == "failover_in_progress"
        assert c("FAILOVER") == Error("ERR FAILOVER already in progress.")
        assert c("REPLICAOF", "NO", "ONE") == Error("ERR REPLICAOF not allowed while failing over.")
        assert c("GET", "k") == b"1"
        assert d("INCR", "k") == 2, "after the time was over"
        assert replication(first)["master_failover_state"] == "no-failover"
        assert c("FAILOVER") == "OK" and c("CLIENT", "PAUSE", 100, "WRITE") == "OK"
        time.sleep(0.2)
        d.send("INCR", "k")
        wait_for(lambda: int(first.info("clients")["blocked_clients"]) == 1)
        assert c("FAILOVER", "ABORT") == "OK"
        assert d.read() == 3
        os.kill(second.pid, signal.SIGCONT)
    together(first, second)
    assert leads(first)


def wait_until_paused(server, clients):
    wait_for(lambda: server.info("clients")["blocked_clients"] == str(clients), what="%d paused clients" % clients)


def replicated_pair(start, config=None):
    old = primary(start, config)
    new = replica_of(start, old)
    together(old, new)
    return old, new


WRITES = {
    "command": [["INCR", "n"]],
    "pipeline": [["INCR", "n"]] * 3,
    "transaction": [["MULTI"], ["INCR", "n"], ["EXEC"]],
    "script": [["EVAL", "#!lua\nreturn redis.call('INCR', KEYS[1])", 1, "n"]],
    "blocking": [["BLPOP", "list", 0]],
}


@pytest.mark.parametrize("way", ["FAILOVER", "voters", "REPLICAOF"])
def test_client_pause_outlasts_the_demotion(start, way):
    """Also for writes that arrive after the demotion. Sentinel disconnects the clients before it ends the pause."""
    old, new = voter_group(start)[:2] if way == "voters" else replicated_pair(start)
    with contextlib.ExitStack() as stack:
        def send(requests):
            client = stack.enter_context(old.client())
            for request in requests:
                client.send(*request)
            return client
        assert call(old, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
        clients = [send(requests) for requests in WRITES.values()]
        wait_until_paused(old, len(clients))
        if way == "REPLICAOF":
            assert call(new, "REPLICAOF", "NO", "ONE") == call(old, "REPLICAOF", "127.0.0.1", new.port) == "OK"
        else:
            assert call(old, "FAILOVER", "TO", "127.0.0.1", new.port) == "OK"
        handed_over(old, new)
        clients += [send(requests) for requests in WRITES.values()]
        if way == "voters":
            clients.append(send([["CONSISTENCY", "QUORUM", "GET", "n"]]))
        wait_until_paused(old, len(clients))
        assert call(new, "SET", "replicated", 1) == "OK"
        wait_for(lambda: call(old, "MGET", "replicated", "n") == [b"1", None], what="replication during the pause")
        assert call(old, "CLIENT", "KILL", "TYPE", "normal") >= len(clients)
        for client in clients:
            with pytest.raises((Closed, ConnectionError)):
                while True:
                    assert client.read() == "OK"  # to MULTI
    assert call(old, "CLIENT", "UNPAUSE") == "OK"
    # A later pause is that of an ordinary replica.
    assert call(old, "CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    assert call(old, "INCR", "n").code == "READONLY"


@pytest.mark.parametrize("ending", ["FAILOVER ABORT", "CLIENT UNPAUSE"])
def test_requests_wait_for_both_pauses_while_the_target_has_not_replied(start, ending):
    old, new = replicated_pair(start, {"replica-serve-stale-data": "no"})
    with old.client() as c, old.client() as writer, old.client() as reader:
        with keel.stopped(new):
            assert c("CLIENT", "PAUSE", 600000, "WRITE") == "OK"
            assert c("FAILOVER", "TO", "127.0.0.1", new.port, "TIMEOUT", 1, "FORCE") == "OK"
            wait_for(lambda: not leads(old))
            writer.send("INCR", "n")
            reader.send("GET", "other")
            wait_until_paused(old, 2)
            if ending == "CLIENT UNPAUSE":
                assert c("CLIENT", "UNPAUSE") == "OK"
                wait_until_paused(old, 2)
            assert c("FAILOVER", "ABORT") == "OK"
        assert reader.read() is None
        if ending == "FAILOVER ABORT":
            wait_until_paused(old, 1)
            assert c("CLIENT", "UNPAUSE") == "OK"
        assert writer.read() == 1


def test_cluster_failover_redirects_a_paused_client(start):
    old, new = clusters.cluster(start, 1, 1)
    with old.client() as c, old.client() as writer:
        assert c("CLIENT", "PAUSE", 600000, "WRITE") == "OK"
        writer.send("INCR", "n")
        wait_until_paused(old, 1)
        clusters.order(new, "FAILOVER")
        wait_for(lambda: leads(new) and not leads(old), 30)
        assert writer.read().code == "MOVED"
        assert old.info("clients")["paused_reason"] == "client_pause"


def test_a_replica_that_refuses(start):
    """It has a password that this server does not know: the old primary leads again."""
    first = primary(start)
    second = replica_of(start, first)
    linked(second)
    with first.client() as c, second.client() as d:
        d("CONFIG", "SET", "requirepass", "secret")
        assert c("FAILOVER") == "OK"
        wait_for(lambda: "FAILOVER aborted" in first.log(), 30)
        assert leads(first) and c("SET", "k", 1) == "OK"


@keel.plain_only
def test_an_unanswered_promotion_request_is_not_abandoned(start):
    """The target may be a primary, and failed attempts to reconnect do not show otherwise."""
    first = primary(start, {"repl-timeout": 3, "repl-ping-replica-period": 1})
    with socket.create_server(("127.0.0.1", keel.free_port())) as target, first.client() as c:
        target.settimeout(20)
        linked(replica_of(start, first, {"replica-announce-port": target.getsockname()[1]}))
        assert c("FAILOVER") == "OK"
        with target.accept()[0] as link:
            while b"PSYNC" not in (requests := link.recv(65536)):
                assert requests
                link.sendall(b"+OK\r\n" * len(re.findall(rb"(?m)^\*\d+\r", requests)))
            first.wait_log("no data received", 20)
        for _ in range(4):  # one attempt per second, so the five seconds for the promotion are over
            target.accept()[0].close()
        assert replication(first)["master_failover_state"] == "failover-in-progress"
        assert c("FAILOVER", "ABORT") == "OK"
        wait_for(lambda: leads(first))


def test_refusals(start):
    first = primary(start)
    with first.client() as c:
        assert c("FAILOVER") == Error("ERR FAILOVER requires connected replicas.")
        assert c("FAILOVER", "ABORT") == Error("ERR No failover in progress.")
        assert c("FAILOVER", "TIMEOUT", 0) == Error("ERR FAILOVER timeout must be greater than 0")
        assert c("FAILOVER", "NOW") == Error("ERR syntax error")
        second = replica_of(start, first)
        linked(second)
        assert c("FAILOVER", "TO", "127.0.0.1", 1) == Error("ERR FAILOVER target HOST and PORT is not a replica.")
        assert c("FAILOVER", "TO", "127.0.0.1", second.port, "FORCE") == Error(
            "ERR FAILOVER with force option requires both a timeout and target HOST and IP.")
        with second.client() as d:
            assert d("FAILOVER") == Error("ERR FAILOVER is not valid when server is a replica.")
