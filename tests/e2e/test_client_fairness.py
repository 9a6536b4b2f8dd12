# SPDX-License-Identifier: BSD-3-Clause
"""A pipeline of slow commands yields the event loop between its commands, and loses or reorders none of them.

The tests count commands in one event-loop iteration. A busy machine only lowers that number.
"""
import contextlib
import re
import select
import socket
import struct

import pytest

from group import replication
from keel import info_of, keel_only, plain_only, stopped, wait_for
from levels import AOF, single_voter, voter_group
from resp import encode

pytestmark = keel_only
COUNT = 300  # these fit into one read
FEW = 30
SLOW = ["LPOS", "list", "absent"]
SLEEP = ["DEBUG", "SLEEP", 0.002]
THREADS = {"io-threads": 2, "io-threads-always-active": "yes"}


def fill(c):
    assert c("RPUSH", "list", *range(50_000)) == 50_000
    assert c("SADD", "a", *(f"m{i}" for i in range(5000))) == c("SADD", "b", *(f"m{i}" for i in range(5000))) == 5000


def most_commands_in_an_iteration(c):
    return int(info_of(c, "debug")["eventloop_cmd_per_cycle_max"])


def encode_all(commands):
    return b"".join(encode(*command) for command in commands)


@pytest.mark.parametrize("config", [{}, THREADS], ids=["one-thread", "io-threads"])
@pytest.mark.parametrize("command", [SLOW, ["SINTERCARD", 2, "a", "b"], ["EVAL", "for i = 1, 100000 do end", 0]], ids=lambda c: c[0])
def test_few_slow_commands_run_in_one_iteration(start, config, command):
    with start(config).client() as c:
        fill(c)
        expected = c(*command)
        assert c.pipeline([command] * COUNT) == [expected] * COUNT
        assert most_commands_in_an_iteration(c) < FEW


def test_a_reset_of_the_statistics_does_not_extend_the_iteration(c):
    assert c("DEBUG", "SLEEP", 0.5) == "OK"
    assert set(c.pipeline([["CONFIG", "RESETSTAT"], *[SLEEP] * 100])) == {"OK"}
    assert most_commands_in_an_iteration(c) < FEW


def test_the_time_of_keyspace_notifications_counts(server, c):
    with server.client() as subscriber:
        patterns = [f"*absent{i}*" for i in range(10_000)]
        subscriber.send("PSUBSCRIBE", *patterns)
        assert [subscriber.read()[0] for _ in patterns] == [b"psubscribe"] * len(patterns)
        assert c("CONFIG", "SET", "notify-keyspace-events", "KEA") == c("CONFIG", "RESETSTAT") == "OK"
        assert c.pipeline([["INCR", "n"]] * COUNT) == list(range(1, COUNT + 1))
        assert most_commands_in_an_iteration(c) < FEW


def test_the_time_of_blocked_clients_that_block_again_counts(server, c):
    with contextlib.ExitStack() as stack:
        others = [f"absent{i}" for i in range(100)]
        for _ in range(50):
            waiter = stack.enter_context(server.client())
            waiter.send("XREAD", "BLOCK", 0, "STREAMS", "stream", *others, *["9999999999999-0"] * 101)
        wait_for(lambda: info_of(c, "clients")["blocked_clients"] == "50")
        assert c("CONFIG", "RESETSTAT") == "OK"
        assert len(set(c.pipeline([["XADD", "stream", "*", "a", 1]] * COUNT))) == COUNT
        assert most_commands_in_an_iteration(c) < FEW


def test_the_time_of_refused_commands_counts(server, c):
    assert c("ACL", "SETUSER", "user", "on", "nopass", "+@all", *(f"~*a{i}*b*" for i in range(3000))) == "OK"
    with server.client() as refused:
        assert refused("AUTH", "user", "any") == c("CONFIG", "RESETSTAT") == "OK"
        assert {reply.code for reply in refused.pipeline([["GET", "a" * 50]] * COUNT)} == {"NOPERM"}
    assert int(info_of(c, "stats")["eventloop_cycles"]) > COUNT / FEW


def test_a_client_in_the_same_batch_goes_before_the_rest_of_a_pipeline(server, c):
    with server.client() as slow:
        assert slow("PING") == c("PING") == "PONG"
        with stopped(server):
            slow.send_raw(encode_all([SLEEP, ["INCR", "n"]] * 20))
            c.send("INCRBY", "n", 0)
        assert c.read() <= 1
        assert [slow.read() for _ in range(40)][1::2] == list(range(1, 21))


def test_a_pipeline_finishes_while_other_clients_use_up_every_iteration(server, c):
    with contextlib.ExitStack() as stack:
        others = [stack.enter_context(server.client()) for _ in range(4)]
        c.send_raw(encode_all([SLEEP] * 20 + [["SET", "done", 1]]))
        for _ in range(2000):
            for other in others:
                other.send_raw(encode_all([SLEEP, ["EXISTS", "done"]]))
            if any([other.read(), other.read()][1] for other in others):
                return
        pytest.fail("the pipeline was starved")


def test_busy_replicas_do_not_starve_a_pipeline(start):
    server = start({"repl-diskless-sync-delay": 0})
    with server.client() as c, server.client() as first, server.client() as second:
        for replica in (first, second):
            replica.send("PSYNC", "?", -1)
        wait_for(lambda: info_of(c, "replication")["connected_slaves"] == "2")
        with stopped(server):
            for replica in (first, second):
                replica.send_raw(encode_all([SLEEP] * COUNT))
            c.send_raw(encode_all([SLEEP, SLEEP, ["INFO", "commandstats"]]))
        assert [c.read(), c.read()] == ["OK", "OK"]
        assert int(re.search(rb"cmdstat_debug:calls=(\d+)", c.read())[1]) < FEW


@pytest.mark.parametrize("config", [{}, THREADS], ids=["one-thread", "io-threads"])
def test_interrupted_pipelines_keep_their_order(start, config):
    """Each kind of request follows a slow command: inline, large, queued, blocking and invalid."""
    server = start(config)
    large = b"x" * 100_000
    with contextlib.ExitStack() as stack:
        clients = {key: stack.enter_context(server.client()) for key in "abcdef"}
        sleep = encode(*SLEEP)
        for key, c in clients.items():
            requests = [encode("RPUSH", key, 1), f"RPUSH {key} 2\r\n".encode(), encode("RPUSH", key, large), encode("MULTI"),
                        encode("RPUSH", key, 4), encode("EXEC"), encode("BLPOP", key, 0), encode("LRANGE", key, 0, -1), b"*1\r\n$x\r\n"]
            c.send_raw(sleep + sleep.join(requests))
        for c in clients.values():
            replies = [c.read() for _ in range(18)][1::2]
            assert replies[:6] == [1, 2, 3, "OK", "QUEUED", ["OK", 4, "OK"]]
            assert replies[6][1] == b"1" and replies[7] == [b"2", large, b"4"]
            assert "Protocol error" in replies[8]


def test_a_long_inline_request_before_auth_gets_its_error_when_the_time_is_up(start):
    with start({"requirepass": "secret", "iteration-budget": 0}).client() as c:
        c.send_raw(b"MGET a b c d e f g h i j k\r\n" * 3)
        assert [c.read().code for _ in range(3)] == ["NOAUTH"] * 3


def test_a_transaction_is_not_interrupted(server, c):
    with server.client() as other:
        assert other("PING") == c("PING") == "PONG"
        with stopped(server):
            c.send_raw(encode_all([SLEEP, ["MULTI"], *[SLEEP, ["INCR", "n"]] * 20, ["EXEC"]]))
            other.send_raw(encode_all([SLEEP, ["INCRBY", "n", 0]] * 20))
        assert {other.read() for _ in range(40)} <= {"OK", 0, 20}


def test_strong_writes_of_an_interrupted_pipeline(start):
    with single_voter(start, AOF).client() as c:
        fill(c)
        replies = c.pipeline([["CONSISTENCY", "STRONG"], *[SLOW, ["INCR", "n"]] * COUNT])
        assert replies[2::2] == list(range(1, COUNT + 1))
        assert most_commands_in_an_iteration(c) < 2 * FEW


@plain_only
@pytest.mark.parametrize("config", [{}, THREADS], ids=["one-thread", "io-threads"])
@pytest.mark.parametrize("count", [5, 500], ids=["one-batch", "two-reads"])
@pytest.mark.parametrize("resets", [False, True], ids=["close", "reset"])
def test_the_requests_of_a_client_that_has_disconnected_all_run(start, config, count, resets):
    server = start(config)
    with server.client() as c, server.connect() as sender:
        sender.sendall(encode("PING"))
        assert sender.recv(100) == b"+PONG\r\n"
        if resets:
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        with stopped(server):
            sender.sendall(encode_all([SLEEP, ["INCR", "counter"]] * count))
            sender.close()
        wait_for(lambda: info_of(c, "clients")["connected_clients"] == "1", what="the end of the connection")
        assert c("GET", "counter") == b"%d" % count


def test_a_client_whose_requests_run_without_replies_is_not_idle(start):
    with start({"timeout": 1}).client() as c:
        c.send_raw(encode_all([["CLIENT", "REPLY", "OFF"], *[["DEBUG", "SLEEP", 0.01]] * 250, ["CLIENT", "REPLY", "ON"]]))
        assert c.read() == "OK"


def test_a_pipeline_that_outlasts_the_election_timeout_causes_no_failover(start):
    servers = voter_group(start, {"consistency-election-timeout": 2000})
    with servers[0].client() as c:
        assert set(c.pipeline([["DEBUG", "SLEEP", 0.01]] * 600)) == {"OK"}
        assert c("CONSISTENCY", "QUORUM", "SET", "key", 1) == "OK"
    assert [replication(server)["role"] for server in servers] == ["master", "slave", "slave"]


@plain_only
@pytest.mark.parametrize("config", [{}, THREADS], ids=["one-thread", "io-threads"])
def test_a_queue_of_clients_that_outlasts_the_election_timeout_causes_no_failover(start, config):
    servers = voter_group(start, {"consistency-election-timeout": 2000, **config})
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(servers[0].client()) for _ in range(200)]
        assert {c("PING") for c in clients} == {"PONG"}
        by_socket = {c.socket: c for c in clients}
        for c in clients:
            c.send("DEBUG", "SLEEP", 0.015)
        for _ in range(400):  # each reply is followed by a new request, which competes with the ACKs
            c = by_socket[select.select(list(by_socket), [], [])[0][0]]
            assert c.read() == "OK"
            c.send("DEBUG", "SLEEP", 0.015)
        assert {c.read() for c in clients} == {"OK"}
        assert clients[0]("CONSISTENCY", "QUORUM", "SET", "key", 1) == "OK"
    assert "No majority" not in servers[0].log()
    assert [replication(server)["role"] for server in servers] == ["master", "slave", "slave"]
