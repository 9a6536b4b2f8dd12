# SPDX-License-Identifier: BSD-3-Clause
"""A request that may modify a key in flight waits, and then runs as if it had arrived after MIGRATE."""
import socket

import pytest

from keel import free_port, keel_only, plain_only, wait_for
from migrations import delayed_migration, migrate_request, wait_until_blocked
from resp import Error

pytestmark = [keel_only, plain_only]


@pytest.fixture(scope="module")
def target_for_file(start_for_file):
    return start_for_file()


@pytest.fixture
def target(target_for_file, c):
    with target_for_file.client() as t:
        t("FLUSHALL")
    assert c("SET", "k", 10) == "OK"
    return target_for_file


def value_at(server, key="k"):
    with server.client() as client:
        return client("GET", key)


WRITES = {
    "command": ([["INCR", "k"]], 1),
    "second key": ([["MSETNX", "other", 1, "k", 2]], 1),
    "transaction": ([["MULTI"], ["INCR", "k"], ["EXEC"]], [1]),
    "select in a transaction": ([["SELECT", 1], ["MULTI"], ["SELECT", 0], ["INCR", "k"], ["EXEC"]], ["OK", 1]),
    "script": ([["EVAL", "return redis.call('INCR', KEYS[1])", 1, "k"]], 1),
    "undeclared key": ([["EVAL", "return redis.call('INCR', 'k')", 0]], 1),
    "script in a transaction": ([["MULTI"], ["EVAL", "return redis.call('INCR', 'k')", 0], ["EXEC"]], [1]),
    "move": ([["SELECT", 1], ["SET", "k", 1], ["MOVE", "k", 0]], 1),
    "flush": ([["FLUSHALL"]], "OK"),
    "swap": ([["SWAPDB", 0, 1]], "OK"),
    "migrate": ([migrate_request(1, ["k"])], "NOKEY"),
}


@pytest.mark.parametrize("name", WRITES)
def test_a_write_waits(server, target, name):
    requests, reply = WRITES[name]
    with delayed_migration(server, target, ["k"]) as (migrate, proxy), server.client() as writer:
        for request in requests:
            writer.send(*request)
        wait_until_blocked(server, 2)
        assert value_at(server) == b"10"
        proxy.release()
        assert migrate.read() == "OK"
        assert [writer.read() for _ in requests][-1] == reply
    assert value_at(target) == b"10"


def test_exec_waits_for_commands_that_were_queued_earlier(server, c, target):
    assert c.pipeline([["MULTI"], ["INCR", "k"]]) == ["OK", "QUEUED"]
    with delayed_migration(server, target, ["k"]) as (migrate, proxy):
        c.send("EXEC")
        wait_until_blocked(server, 2)
        proxy.release()
        assert [migrate.read(), c.read()] == ["OK", [1]]


def test_reads_and_other_keys_do_not_wait(server, c, target):
    with delayed_migration(server, target, ["k"]):
        assert c("GET", "k") == b"10" and c("EVAL_RO", "return redis.call('GET', 'k')", 0) == b"10"
        assert c.pipeline([["MULTI"], ["GET", "k"], ["INCR", "other"], ["EXEC"]])[-1] == [b"10", 1]
        assert c.pipeline([["SELECT", 1], ["INCR", "k"], ["SELECT", 0]]) == ["OK", 1, "OK"]
        assert c(*migrate_request(target.port, ["other"])) == "OK"


def test_a_blocked_command_waits_for_its_destination(server, c, target):
    assert c("RPUSH", "list", "old") == 1
    with server.client() as mover:
        mover.send("BLMOVE", "from", "list", "LEFT", "RIGHT", 0)
        wait_until_blocked(server, 1)
        with delayed_migration(server, target, ["list"]) as (migrate, proxy):
            assert c.pipeline([["RPUSH", "from", "new"], ["LRANGE", "list", 0, -1]]) == [1, [b"old"]]
            proxy.release()
            assert [migrate.read(), mover.read()] == ["OK", b"new"]
    assert c("LRANGE", "list", 0, -1) == [b"new"]


def test_a_waiting_write_runs_although_its_client_has_stopped_sending(server, target):
    with delayed_migration(server, target, ["k"]) as (_, proxy), server.client() as writer:
        writer.send("INCR", "k")
        wait_until_blocked(server, 2)
        writer.socket.shutdown(socket.SHUT_WR)
        server.wait_until_idle()
        proxy.release()
        assert writer.read() == 1


@pytest.mark.parametrize("end", ["connection lost", "unblock", "role change"])
def test_a_failed_migration_unlocks_its_keys(start, target, end):
    server = start()
    with server.client() as c, server.client() as writer:
        c("SET", "k", 10)
        with delayed_migration(server, target, ["k"]) as (migrate, proxy):
            writer.send("INCR", "k")
            wait_until_blocked(server, 2)
            if end == "connection lost":
                proxy.close()
            elif end == "unblock":
                line = next(line for line in c("CLIENT", "LIST").split(b"\n") if b"cmd=migrate" in line)
                assert c("CLIENT", "UNBLOCK", line.split()[0][3:]) == 1
            else:
                assert c("REPLICAOF", "127.0.0.1", free_port()) == "OK"
            assert isinstance(migrate.read(), Error)
            reply = writer.read()
            assert reply.code == "READONLY" if end == "role change" else reply == 11
    wait_until_blocked(server, 0)


def test_a_waiting_client_can_be_killed(server, c, target):
    with delayed_migration(server, target, ["k"]) as (migrate, proxy), server.client() as writer:
        writer_id = writer("CLIENT", "ID")
        writer.send("INCR", "k")
        wait_until_blocked(server, 2)
        assert c("CLIENT", "UNBLOCK", writer_id) == 0 and c("CLIENT", "KILL", "ID", writer_id) == 1
        proxy.release()
        assert migrate.read() == "OK"
    assert value_at(server) is None


def test_a_key_in_flight_can_be_evicted(start, target):
    server = start({"maxmemory-policy": "allkeys-random"})
    with server.client() as c:
        c("SET", "k", 10)
        with delayed_migration(server, target, ["k"]) as (migrate, proxy):
            assert c("CONFIG", "SET", "maxmemory", 1) == "OK"
            wait_for(lambda: c("DBSIZE") == 0)
            proxy.release()
            assert migrate.read() == "OK"
    assert value_at(target) == b"10"
