# SPDX-License-Identifier: BSD-3-Clause
"""SHUTDOWN and SIGTERM wait for lagging replicas."""
import os
import signal
import time

import pytest

import group
from keel import keel_only, wait_for
from resp import Error, encode

pytestmark = keel_only


@pytest.fixture
def pair(start):
    """A primary and its stopped replica, which has acknowledged everything so far."""
    primary = group.primary(start, {"shutdown-timeout": 100, "repl-ping-replica-period": 1000, "busy-reply-threshold": 10})
    replica = group.replica_of(start, primary)
    wait_for(lambda: "state=online,offset=%s," % group.position(primary)[1] in group.replication(primary).get("slave0", ""), 20)
    os.kill(replica.pid, signal.SIGSTOP)
    primary.expect_exit = True
    yield primary, replica
    os.kill(replica.pid, signal.SIGCONT)


@pytest.mark.parametrize("second", ["command", "signal"])
def test_a_second_shutdown_keeps_waiting(pair, second):
    primary, replica = pair
    with primary.client() as c:
        assert c("SET", "key", 1) == "OK"
        primary.kill()
        primary.wait_log("Waiting for replicas")
        if second == "command":
            c.send("SHUTDOWN")
        else:
            primary.kill()
        time.sleep(0.5)
        assert primary.alive()
        assert 0 < int(primary.info("server")["shutdown_in_milliseconds"]) < 100000
    os.kill(replica.pid, signal.SIGCONT)
    assert primary.wait_exit() == 0
    with replica.client() as c:
        assert c("GET", "key") == b"1"


def test_shutdown_waits_for_a_write_in_its_own_pipeline_until_shutdown_now(pair):
    primary, _ = pair
    with primary.client() as c, primary.client() as admin:
        c.send_raw(encode("SET", "key", 1) + encode("SHUTDOWN"))
        primary.wait_log("Waiting for replicas")
        admin.send("SHUTDOWN", "NOW")
        assert primary.wait_exit() == 0


def test_an_aborted_shutdown_replies_with_an_error(pair):
    primary, _ = pair
    with primary.client() as c, primary.client() as admin:
        assert c("SET", "key", 1) == "OK"
        c.send_raw(encode("SHUTDOWN") + encode("PING"))
        primary.wait_log("Waiting for replicas")
        assert primary.info("clients")["blocked_clients"] == "1"
        assert admin("SHUTDOWN", "ABORT") == "OK"
        assert [c.read(), c.read()] == [Error("ERR Errors trying to SHUTDOWN. Check logs."), "PONG"]
        assert "shutdown_in_milliseconds" not in primary.info("server")


def test_shutdown_nosave_ends_a_busy_script_while_a_replica_lags(pair):
    primary, _ = pair
    with primary.client() as c, primary.client() as admin:
        assert c("SET", "key", 1) == "OK"
        c.send("EVAL", "redis.call('INCR', 'key') while true do end", 0)
        wait_for(lambda: admin("PING") != "PONG")
        admin.send("SHUTDOWN", "NOSAVE")
        assert primary.wait_exit() == 0


@pytest.mark.parametrize("already_waiting", [False, True])
def test_sigterm_during_a_slow_read_only_script_waits_for_the_replica(pair, already_waiting):
    primary, replica = pair
    with primary.client() as c, primary.client() as admin:
        assert c("SET", "key", 1) == "OK"
        if already_waiting:
            primary.kill()
            primary.wait_log("Waiting for replicas")
        c.send("EVAL_RO", "while true do end", 0)
        wait_for(lambda: admin("PING") != "PONG")
        primary.kill()
        assert "Script killed" in str(c.read())
        wait_for(lambda: "shutdown_in_milliseconds" in primary.info("server"))
    os.kill(replica.pid, signal.SIGCONT)
    assert primary.wait_exit() == 0
    with replica.client() as c:
        assert c("GET", "key") == b"1"
