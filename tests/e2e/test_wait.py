# SPDX-License-Identifier: BSD-3-Clause
"""WAIT and WAITAOF: what they count, what they wait for, and what ends the waiting."""
import os
import signal
import time

import pytest

import keel
from group import linked, primary, replica_of, replication, together
from keel import keel_only, wait_for
from resp import Error

pytestmark = keel_only
LOGGED = {"appendonly": "yes"}


def stopped(server, on=True):
    os.kill(server.pid, signal.SIGSTOP if on else signal.SIGCONT)


def blocked(server):
    return int(server.info("clients")["blocked_clients"])


def test_replicas_that_have_the_write_are_counted(start):
    first = primary(start)
    followers = [replica_of(start, first) for _ in range(2)]
    linked(*followers)
    with first.client() as c, first.client() as idle:
        c("SET", "k", 1)
        assert c("WAIT", 2, 25000) == 2
        assert c("WAIT", 0, 0) in (1, 2)
        c("INCR", "k")
        assert c("WAIT", 2, 0) == 2
        began = time.monotonic()
        assert c("WAIT", 3, 300) == 2
        assert time.monotonic() - began >= 0.29
        stopped(followers[0])
        c("INCR", "k")
        assert c("WAIT", 1, 0) == 1
        assert c("WAIT", 2, 200) == 1
        assert idle("WAIT", 2, 0) == 2, "who wrote nothing waits for nothing"
        c.send("WAIT", 2, 0), c.send("INCR", "k")
        wait_for(lambda: blocked(first) == 1)
        assert idle("GET", "k") == b"3", "what was sent behind it waits, too"
        stopped(followers[0], False)
        assert c.read() == 2 and c.read() == 4


def test_nobody_waits_in_transactions_and_scripts(start):
    server = start()
    with server.client() as c:
        c("MULTI"), c("SET", "k", 1), c("WAIT", 1, 0)
        assert c("EXEC") == ["OK", 0]
        assert c("EVAL", "redis.call('SET', 'k', 1) return redis.call('WAIT', 1, 0)", 0) == 0


def test_what_ends_the_waiting(start):
    server = start()
    with server.client() as c, server.client() as d, server.client() as gone:
        number = c("CLIENT", "ID")
        c("SET", "k", 1)
        c.send("WAIT", 1, 0)
        gone.send("WAIT", 1, 0)
        wait_for(lambda: blocked(server) == 2)
        gone.close()
        wait_for(lambda: blocked(server) == 1)
        assert d("CLIENT", "UNBLOCK", number) == 1
        assert c.read() == 0
        c.send("WAIT", 1, 0)
        wait_for(lambda: blocked(server) == 1)
        assert d("CLIENT", "UNBLOCK", number, "ERROR") == 1
        assert c.read() == Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
        assert d("CLIENT", "UNBLOCK", number) == 0
        c.send("WAIT", 1, 0)
        wait_for(lambda: blocked(server) == 1)
        d("REPLICAOF", "127.0.0.1", 1)
        assert c.read().code == "UNBLOCKED"
        assert c("WAIT", 1, 0).startswith("ERR WAIT cannot be used with replica instances.")
        assert c("WAITAOF", 0, 1, 0).startswith("ERR WAITAOF cannot be used with replica instances.")


def test_arguments(start):
    with start().client() as c:
        assert c("WAIT", "x", 0) == Error("ERR value is not an integer or out of range")
        assert c("WAIT", 1, -1) == Error("ERR timeout is negative")
        assert c("WAIT", 1, "x") == Error("ERR timeout is not an integer or out of range")
        assert c("WAITAOF", 2, 0, 0) == Error("ERR value is out of range, value must between 0 and 1")
        assert c("WAITAOF", 0, -1, 0) == Error("ERR value is out of range, must be positive")
        assert c("WAITAOF", 1, 0, 0) == Error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")


@pytest.mark.parametrize("fsync", ["always", "everysec"])
def test_disks_that_have_the_write_are_counted(start, fsync):
    first = primary(start, dict(LOGGED, appendfsync=fsync))
    without = replica_of(start, first)
    linked(without)
    with first.client() as c:
        c("SET", "k", 1)
        assert c("WAITAOF", 1, 0, 25000) == [1, 0]
        c("SET", "k", 2)
        assert c("WAITAOF", 0, 1, 200)[1] == 0, "this replica has no AOF"
        second = replica_of(start, first, dict(LOGGED, appendfsync=fsync))
        linked(second)
        c("SET", "k", 3)
        assert c("WAITAOF", 1, 1, 25000) == [1, 1]
        assert c("WAIT", 2, 25000) == 2
        second.kill(signal.SIGKILL)
        second.wait_exit()
        second.expect_exit = False
    first.kill()  # so that it starts from what its disk has
    second.start()
    with second.client() as c:
        assert c("GET", "k") == b"3"


def test_the_log_is_switched_off_meanwhile(start):
    server = start(dict(LOGGED, appendfsync="no"))
    with server.client() as c, server.client() as d:
        c("SET", "k", 1)
        c.send("WAITAOF", 1, 1, 0)
        wait_for(lambda: blocked(server) == 1)
        d("CONFIG", "SET", "appendonly", "no")
        assert c.read() == Error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")


@pytest.mark.skipif(not keel.PEER, reason="no redis-server to replicate with")
def test_a_redis_replica_counts(start):
    first = primary(start)
    linked(replica_of(start, first, binary=keel.PEER))
    with first.client() as c:
        for i in range(20):
            c("SET", "k", i)
            assert c("WAIT", 1, 25000) == 1


def test_a_stopped_replica_is_not_counted_for_any_kind_of_write(start):
    first, target = primary(start), start()
    second = replica_of(start, first)
    linked(second)
    clients = [first.client() for _ in range(7)]
    if first.tls:  # MIGRATE connects with TLS only then
        assert clients[0]("CONFIG", "SET", "tls-cluster", "yes") == "OK"
    for c in clients:
        assert c.pipeline([["SET", "moved", 1], ["WAIT", 1, 25000]]) == ["OK", 1]
    wait_in_script = ["EVAL", "return redis.call('WAIT', 1, 0)", 0]
    with keel.stopped(second):
        assert clients[0].pipeline([["MULTI"], ["SET", "k", 1], ["WAIT", 1, 0], ["EXEC"]])[-1] == ["OK", 0]
        assert clients[1]("EVAL", "redis.call('SET', 'k', 2) return redis.call('WAIT', 1, 0)", 0) == 0
        assert clients[2].pipeline([["SET", "k", 3], wait_in_script]) == ["OK", 0]
        assert clients[3].pipeline([["PUBLISH", "channel", 1], ["WAIT", 1, 50]]) == [0, 0]
        assert clients[4].pipeline([["MULTI"], ["PUBLISH", "channel", 1], ["WAIT", 1, 0], ["EXEC"]])[-1] == [0, 0]
        assert clients[5].pipeline([["MIGRATE", "127.0.0.1", target.port, "moved", 0, 25000], ["WAIT", 1, 50]]) == ["OK", 0]
        assert clients[6](*wait_in_script) == 1, "the replica has every write of this client"
    for c in clients:
        assert c("WAIT", 1, 25000) == 1
        c.close()


def test_waitaof_in_a_transaction_counts_no_disk(start):
    with start(dict(LOGGED, appendfsync="always")).client() as c:
        assert c.pipeline([["MULTI"], ["SET", "k", 1], ["WAITAOF", 1, 0, 0], ["EXEC"]])[-1] == ["OK", [0, 0]]
        assert c("WAITAOF", 1, 0, 25000) == [1, 0]


def test_a_write_that_a_failover_discarded_is_an_error(start):
    first = primary(start)
    second = replica_of(start, first)
    linked(second)
    with first.client() as lost, first.client() as kept, first.client() as admin, second.client() as other:
        assert kept.pipeline([["SET", "kept", 1], ["WAIT", 1, 25000]]) == ["OK", 1]
        assert other("REPLICAOF", "NO", "ONE") == "OK"
        assert lost("SET", "lost", 1) == "OK"
        assert admin("REPLICAOF", "127.0.0.1", second.port) == "OK"
        together(second, first)
        assert admin("REPLICAOF", "NO", "ONE") == "OK" and other("REPLICAOF", "127.0.0.1", first.port) == "OK"
        together(first, second)
        assert lost("GET", "lost") is None
        error = Error("ERR A failover may have discarded earlier writes of this connection.")
        assert lost("WAIT", 1, 25000) == error and lost("WAITAOF", 0, 1, 25000) == error
        assert kept("WAIT", 1, 25000) == 1
        assert lost.pipeline([["SET", "k", 1], ["WAIT", 1, 25000], ["WAIT", 1, 25000]]) == ["OK", error, 1]


def test_a_replica_without_an_aof_is_not_counted_for_a_write_from_before_its_sync(start):
    first = primary(start)
    with first.client() as c:
        c("SET", "k", 1)
        linked(replica_of(start, first))
        assert c("WAIT", 1, 25000) == 1
        assert c("WAITAOF", 0, 1, 100) == [0, 0]


def test_a_full_sync_to_a_lower_offset_forgets_what_was_fsynced(start):
    first = primary(start)
    second = replica_of(start, first, dict(LOGGED, appendfsync="always"))
    linked(second)
    with first.client() as c, second.client() as d:
        assert c.pipeline([["SET", "big", "x" * 100000], ["WAITAOF", 0, 1, 25000]]) == ["OK", [0, 1]]
        assert d("CONFIG", "SET", "appendfsync", "no", "replica-keep-data-time", 0) == "OK"
    first.restart()
    together(first, second)
    with first.client() as c:
        assert c.pipeline([["SET", "k", 1], ["WAIT", 1, 25000], ["WAITAOF", 0, 1, 200]]) == ["OK", 1, [0, 0]]


def test_a_snapshot_is_durable_without_appendfsync(start):
    first = primary(start, LOGGED)
    with first.client() as c:
        c("SET", "k", 1)
        second = replica_of(start, first, dict(LOGGED, appendfsync="no"))
        assert c("WAITAOF", 0, 1, 20000)[1] == 1
        assert replication(second)["master_link_status"] == "up"


def test_waitaof_waits_for_a_first_rewrite_that_is_queued(start):
    server = start({"rdb-key-save-delay": 10000000})
    with server.client() as c, server.client() as d:
        c("SET", "k", 1), c("BGSAVE")
        assert c("CONFIG", "SET", "appendonly", "yes", "rdb-key-save-delay", 0) == "OK"
        assert c.pipeline([["SET", "k", 2], ["WAITAOF", 1, 0, 50]]) == ["OK", [0, 0]]
        c.send("WAITAOF", 1, 0, 25000)
        wait_for(lambda: blocked(server) == 1)
        d("FLUSHALL")  # ends the child
        assert c.read() == [1, 0]
