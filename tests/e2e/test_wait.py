# SPDX-License-Identifier: BSD-3-Clause
"""WAIT and WAITAOF: what they count, what they wait for, and what ends the waiting."""
import os
import signal
import time

import pytest

import keel
from group import linked, primary, replica_of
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
