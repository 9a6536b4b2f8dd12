# SPDX-License-Identifier: BSD-3-Clause
"""`user-limit`, the order of users in the event loop, and INFO users.

A busy machine only slows a throttled client further, so ceilings are tested by the least time that requests take."""
import contextlib
import socket
import ssl
import struct
import time

import pytest

import certificates
import metrics_port
from group import QUICK, linked, together
from keel import config_get, free_port, info_of, keel_only, plain_only, stopped, tls_client, wait_for
from levels import AOF, single_voter
from resp import Client, Error, encode
from slicing import HOLD_US, set_delay, wait_for_blocked

pytestmark = keel_only

USERS = {"user": ["app on >secret ~* &* +@all", "other on >secret ~* &* +@all", "watcher on >secret +info"], "loglevel": "notice"}
THREADS = {"io-threads": 3, "io-threads-always-active": "yes"}
with_and_without_threads = pytest.mark.parametrize("threads", [{}, THREADS], ids=["one thread", "I/O threads"])
CREDIT_S = 0.1
TOO_MANY = Error("ERR max number of clients reached")
SLEEP = ["DEBUG", "SLEEP", 0.002]


def login(server, user="app"):
    client = server.client()
    server.at_end(client.close)
    assert client("AUTH", user, "secret") == "OK"
    return client


def usage(c, user="app"):
    return {name: int(value) for name, value in (pair.split("=") for pair in info_of(c, "users")["user_" + user].split(","))}


def block_user(c, app):
    """Leaves `app` ten seconds in debt."""
    assert c("CONFIG", "SET", "user-limit", "app bandwidth 1") == "OK"
    assert app("ECHO", "x" * 100) == b"x" * 100


def wait_until_throttled(c, count=1):
    wait_for(lambda: usage(c)["throttled_clients"] == count)


def reset_connection(client):
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


# ---- The setting

def test_config_set_replaces_the_named_users_and_survives_a_restart(start):
    server = start({**USERS, "user-limit": ["app weight 1 cpu 20 connections 50", "other requests 5000 BANDWIDTH 10mb"]})
    with server.client() as c:
        assert c("CONFIG", "SET", "user-limit", "app cpu 5 ; later weight 2") == "OK"
        expected = "app weight 10 cpu 5 ; later weight 2 ; other weight 10 requests 5000 bandwidth 10mb"
        assert config_get(c, "user-limit") == expected
        assert c("CONFIG", "SET", "user-limit", expected) == c("CONFIG", "REWRITE") == "OK"
    with server.restart().client() as c:
        assert config_get(c, "user-limit") == expected
        assert "`user-limit` names the user" in server.log()
        assert c("CONFIG", "SET", "user-limit", "later ; other") == "OK"
        assert config_get(c, "user-limit") == "app weight 10 cpu 5"
        assert c("CONFIG", "SET", "user-limit", "") == "OK"
        assert config_get(c, "user-limit") == ""


@pytest.mark.parametrize("line", ["app speed 1", "app weight 0", "app weight 101", "app cpu -1", "app requests 1.5", "app bandwidth 0",
                                  "app cpu 1 cpu 2", "app connections", "nobody"])
def test_a_bad_limit_changes_nothing(start, line):
    with start({**USERS, "user-limit": "app cpu 50"}).client() as c:
        assert c("CONFIG", "SET", "user-limit", "other cpu 1 ; " + line).code == "ERR"
        assert config_get(c, "user-limit") == "app weight 10 cpu 50"
    assert start({"user-limit": line}, ready=False).wait_exit() == 1


def test_a_replica_with_other_limits_reports_that(start):
    server = start({**QUICK, **USERS, "user-limit": "app cpu 50"})
    replica = start({**QUICK, **USERS, "replicaof": "127.0.0.1 %d" % server.port})
    replica.wait_log("Settings mismatch.*user-limit")


# ---- Ceilings

@with_and_without_threads
@pytest.mark.parametrize("limit, command, count", [
    ("requests 500", ["INCR", "n"], 300), ("cpu 10", SLEEP, 30), ("bandwidth 1mb", ["GET", "large"], 64),
    ("bandwidth 1mb", ["SET", "large", "x" * 100_000], 8), ("bandwidth 1mb", ["LRANGE", "list", 0, -1], 9),
], ids=["requests", "cpu", "replies", "uploads", "sliced replies"])
def test_a_pipeline_over_a_ceiling_waits_and_gets_no_error(start, threads, limit, command, count):
    server = start({**USERS, **threads, "user-limit": "app " + limit})
    c, app = login(server, "other"), login(server)
    assert (c("SET", "large", "x" * 10_000), c("RPUSH", "list", *["x" * 10] * 5000)) == ("OK", 5000)
    started = time.monotonic()
    replies = app.pipeline([command] * count)
    assert time.monotonic() - started > 0.55 - CREDIT_S
    assert replies == (list(range(1, count + 1)) if command[0] == "INCR" else [c(*command)] * count)
    assert usage(c)["throttled_usec"] > 0 == usage(c, "other")["throttled_usec"]


def test_transactions_and_strong_requests_wait_between_their_commands(start):
    server = single_voter(start, {**AOF, **USERS, "user-limit": "app requests 200"})
    replies = login(server).pipeline([["CONSISTENCY", "STRONG"], *[["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]] * 30])
    assert replies[4::4] == [[i, i] for i in range(1, 31)]
    assert usage(login(server, "other"))["throttled_usec"] > 0


def test_the_connections_of_a_user_take_turns(start):
    server = start({**USERS, "user-limit": "app requests 200"})
    greedy, modest = login(server), login(server)
    greedy.send_raw(encode("INCR", "n") * 100_000)
    wait_until_throttled(login(server, "other"))
    assert int(modest("GET", "n")) < 50_000


def test_a_throttled_client_is_visible_and_not_idle_and_resumes_when_the_limit_is_removed(start):
    server = start({**USERS, "timeout": 1, "trace-slower-than": 1000})
    c, app, idle = login(server, "other"), login(server), login(server, "watcher")
    block_user(c, app)
    app.send("SET", "k", 1)
    wait_until_throttled(c)
    assert b" flags=bL " in c("CLIENT", "LIST") and c("GET", "k") is None
    wait_for(lambda: usage(c, "watcher")["connections"] == 0)
    idle.close()
    assert c("CONFIG", "SET", "user-limit", "") == "OK"
    assert app.read() == "OK" and "throttled" in str(c("LATENCY", "REQUESTS"))


def test_an_operator_can_leave_a_throttled_user(start):
    server = start(USERS)
    c, app = login(server, "other"), login(server)
    block_user(c, app)
    assert app.pipeline([["AUTH", "other", "secret"], ["PING"]]) == ["OK", "PONG"]
    assert usage(c)["throttled_usec"] == usage(c)["connections"] == 0


@pytest.mark.parametrize("end", [["CLIENT", "KILL", "USER", "app"], ["ACL", "DELUSER", "app"]], ids=" ".join)
def test_the_requests_of_a_killed_client_do_not_run(start, end):
    server = start(USERS)
    c, app = login(server, "other"), login(server)
    block_user(c, app)
    app.send("SET", "k", 1)
    wait_until_throttled(c)
    assert c(*end) == 1
    assert usage(c)["throttled_clients"] == usage(c)["connections"] == 0
    assert (c("CONFIG", "SET", "user-limit", ""), c("PING"), c("GET", "k")) == ("OK", "PONG", None)


@plain_only
@with_and_without_threads
def test_the_writes_of_a_client_that_has_gone_run_and_its_reads_are_dropped(start, threads):
    server = start({**USERS, **threads, "user-limit": "app requests 50"})
    c, app = login(server, "other"), login(server)
    app.send_raw((encode("INCR", "n") + encode("GET", "n") * 40) * 20)
    wait_until_throttled(c)
    reset_connection(app)
    wait_for(lambda: usage(c)["connections"] == 0, 60)
    assert c("GET", "n") == b"20" and int(info_of(c, "stats")["keyspace_hits"]) < 400


@plain_only
@with_and_without_threads
def test_throttled_clients_that_have_gone_do_not_fill_maxclients(start, threads):
    server = start({**USERS, **threads, "maxclients": 6})
    c, app = login(server, "other"), login(server)
    block_user(c, app)
    for count in range(1, 5):
        with server.client() as impatient:
            assert impatient("AUTH", "app", "secret") == "OK"
            impatient.send("GET", "k")
            wait_until_throttled(c, count)
    assert [login(server, "other")("PING") for _ in range(4)] == ["PONG"] * 4
    with server.client() as refused:
        assert refused.read() == TOO_MANY


@pytest.mark.parametrize("before", [b"", encode("SET", "heartbeat", 1)], ids=["alone", "after a write"])
@pytest.mark.parametrize("new_limit", ["app requests 1000", "app"])
def test_a_blocking_command_of_a_client_that_has_gone_pops_nothing(start, before, new_limit):
    server = start(USERS)
    with server.client() as c:
        app = login(server)
        block_user(c, app)
        app.socket.sendall(before + encode("BRPOP", "jobs", 0))
        wait_until_throttled(c)
        app.close()
        server.wait_until_idle()
        assert c("LPUSH", "jobs", "job") == 1 and c("CONFIG", "SET", "user-limit", new_limit) == "OK"
        wait_for(lambda: usage(c)["connections"] == 0)
        assert c("LLEN", "jobs") == 1


def test_nor_does_one_that_follows_a_sliced_command(start):
    server = start(USERS)
    with server.client() as c:
        c("EVAL", "for i = 1, 20000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        set_delay(c, HOLD_US)
        app = login(server)
        app.socket.sendall(encode("SUNIONSTORE", "copy", "big") + encode("BRPOP", "jobs", 0))
        server.wait_until_idle()
        app.close()
        server.wait_until_idle()
        assert c("LPUSH", "jobs", "job") == 1
        set_delay(c, 0)
        wait_for(lambda: usage(c)["connections"] == 0)
        assert c("LLEN", "jobs") == 1


def test_the_requests_behind_such_a_command_do_not_run(start):
    server = start(USERS)
    with server.client() as c:
        app = login(server)
        c("LPUSH", "source", "job")
        block_user(c, app)
        app.socket.sendall(encode("BRPOPLPUSH", "source", "target", 1) + encode("DEL", "source"))
        wait_until_throttled(c)
        app.close()
        server.wait_until_idle()
        assert c("CONFIG", "SET", "user-limit", "app") == "OK"
        wait_for(lambda: usage(c)["connections"] == 0)
        assert c("LLEN", "source") + c("LLEN", "target") == 1


@plain_only
def test_a_client_that_closes_its_sending_side_is_served_although_it_has_waited_earlier(start):
    server = start(USERS)
    with server.client() as c:
        app = login(server)
        assert app("BLPOP", "jobs", 0.01) is None and c("LPUSH", "jobs", "job") == 1
        server.wait_until_idle()
        with stopped(server):
            app.send("BLPOP", "jobs", 1)
            app.socket.shutdown(socket.SHUT_WR)
        assert app.read() == [b"jobs", b"job"]


@plain_only
def test_so_is_its_read_of_a_group_that_cannot_block(start):
    server = start(USERS)
    with server.client() as c:
        app = login(server)
        c.pipeline([["XADD", "s", "1-1", "a", "b"], ["XGROUP", "CREATE", "s", "g", 0]])
        block_user(c, app)
        app.send("XREADGROUP", "GROUP", "g", "block", "STREAMS", "s", ">")
        app.socket.shutdown(socket.SHUT_WR)
        wait_until_throttled(c)
        assert c("CONFIG", "SET", "user-limit", "app") == "OK"
        assert app.read() == [[b"s", [[b"1-1", [b"a", b"b"]]]]]


def test_a_write_to_a_key_that_others_read_ends_while_its_user_stays_in_debt(start):
    server = start({**USERS, "user-limit": "app bandwidth 200kb"})
    with server.client() as c:
        c("EVAL", "for i = 1, 30000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        c("SET", "text", "x" * 50_000)
        app, readers, others = login(server), [login(server) for _ in range(3)], [login(server, "other") for _ in range(4)]
        for reader in readers:
            reader.socket.sendall(encode("GET", "text") * 40)  # 30 seconds in all
        set_delay(c, 1000)
        for other in others:
            other.socket.sendall(encode("SINTERCARD", 2, "big", "big") * 1000)
        wait_until_throttled(c, 3)
        assert app("SADD", "big", "new") == 1
        assert int(info_of(c, "stats")["total_write_delays"]) <= 2


@pytest.mark.parametrize("command, limit", [(["SADD", "big", "new"], "requests 10"), (["SRANDMEMBER", "big", 20000], "bandwidth 4mb")])
def test_requests_that_have_waited_for_a_sliced_read_keep_the_ceiling(start, command, limit):
    server = start(USERS)
    with server.client() as c:
        c("EVAL", "for i = 1, 30000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        reader, clients = login(server, "other"), [login(server) for _ in range(30)]
        assert c("CONFIG", "SET", "user-limit", "app " + limit) == "OK"
        set_delay(c, HOLD_US)
        reader.send("SMEMBERS", "big")
        wait_for_blocked(c, 1)
        for client in clients:
            client.send(*command)
        wait_for_blocked(c, 31)
        started = time.monotonic()
        set_delay(c, 0)
        wait_for(lambda: info_of(c, "clients")["blocked_clients"] == "0" and usage(c)["throttled_clients"] == 0)
        assert time.monotonic() - started > 2


def test_departed_clients_with_a_queued_read_do_not_fill_maxclients(start):
    server = start({**USERS, "maxclients": 12})
    with server.client() as c:
        c("EVAL", "for i = 1, 30000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        clients = [login(server) for _ in range(11)]
        set_delay(c, HOLD_US)
        for client in clients:
            client.send("SMEMBERS", "big")
        wait_for_blocked(c, 11)
        assert c("CONFIG", "SET", "user-limit", "app bandwidth 1kb") == "OK"
        set_delay(c, 0)
        wait_for(lambda: int(info_of(c, "clients")["blocked_clients"]) <= 10)
        for client in clients:
            client.close()
        server.wait_until_idle()
        assert [login(server, "other")("PING") for _ in range(10)] == ["PONG"] * 10


def test_a_refused_write_gets_no_further_turn(start):
    server = start(USERS)
    with server.client() as c:
        c("EVAL", "for i = 1, 30000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        reader, writer = login(server, "other"), login(server)
        set_delay(c, HOLD_US)
        reader.send("SMEMBERS", "big")
        wait_for_blocked(c, 1)
        writer.socket.sendall(encode("SADD", "big", "new") * 20)
        wait_for_blocked(c, 2)
        assert c("CONFIG", "SET", "user-limit", "app requests 10", "min-replicas-to-write", 1) == "OK"
        started = time.monotonic()
        set_delay(c, 0)
        assert {writer.read().code for _ in range(20)} == {"NOREPLICAS"} and time.monotonic() - started > 1.5


def test_a_sliced_command_ends_while_its_user_stays_in_debt(start):
    server = start({**USERS, "user-limit": "app bandwidth 200kb"})
    with server.client() as c:
        c("EVAL", "for i = 1, 30000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        c("SET", "text", "x" * 50_000)
        app, readers, others = login(server), [login(server) for _ in range(3)], [login(server, "other") for _ in range(2)]
        for reader in readers:
            reader.socket.sendall(encode("GET", "text") * 40)  # 30 seconds in all
        for other in others:
            other.socket.sendall(encode("SUNIONSTORE", "theirs", "big") * 5000)
        wait_until_throttled(c, 3)
        assert app("SUNIONSTORE", "copy", "big") == 30000
        assert usage(c)["requests"] < 60


def test_users_take_turns_with_their_sliced_commands(start):
    server = start(USERS)
    with server.client() as c:
        c("EVAL", "for i = 1, 20000 do redis.call('SADD', 'big', 'member' .. i) end", 0)
        set_delay(c, HOLD_US)
        clients = [*(login(server) for _ in range(20)), login(server, "other")]
        for client in clients:
            client.socket.sendall(encode("SUNIONSTORE", "copy", "big") + encode("INCR", "finished"))
            server.wait_until_idle()
        set_delay(c, 0)
        places = [(client.read(), client.read())[1] for client in clients]
        assert places[-1] <= 4


def test_logins_do_not_use_up_the_requests_of_a_user(start):
    server = start({**USERS, "user-limit": "app requests 10"})
    app = login(server)
    assert app.pipeline([["AUTH", "app", "secret"]] * 50 + [["PING"]]) == ["OK"] * 50 + ["PONG"]
    assert usage(login(server, "other"))["throttled_usec"] == 0


def test_the_replies_of_a_subscriber_count_for_the_bandwidth(start):
    server = start({**USERS, "user-limit": "app bandwidth 1mb"})
    c, app = login(server, "other"), login(server)
    assert c("SET", "large", "x" * 100_000) == "OK"
    app("HELLO", 3)
    app("SUBSCRIBE", "channel")
    assert app.pipeline([["GET", "large"]] * 5) == [b"x" * 100_000] * 5
    assert usage(c)["throttled_usec"] > 0


def test_replication_is_neither_charged_nor_delayed(start):
    server = start({**QUICK, **USERS, "user-limit": "app bandwidth 10kb"})
    replica = start({**QUICK, "replicaof": "127.0.0.1 %d" % server.port, "masteruser": "app", "masterauth": "secret"})
    linked(replica)
    c = login(server, "other")
    throttled_us = usage(c)["throttled_usec"]
    for number in range(20):
        assert c.pipeline([["SET", number, "x" * 100_000], ["WAIT", 1, 0]]) == ["OK", 1]
    together(server, replica)
    assert login(server)("PING") == "PONG" and usage(c)["throttled_usec"] == throttled_us


# ---- Connections

def test_auth_and_hello_are_refused_beyond_the_limit_after_the_password_check(start):
    server = start({**USERS, "user-limit": "app connections 2"})
    first, second = login(server), login(server)
    with server.client() as c:
        assert c("AUTH", "app", "wrong").code == "WRONGPASS"
        assert c("AUTH", "app", "secret") == c("HELLO", 3, "AUTH", "app", "secret") == TOO_MANY
        assert (c("ACL", "WHOAMI"), first("AUTH", "app", "secret"), usage(c)["refused_connections"]) == (b"default", "OK", 2)
        assert (second("RESET"), c("AUTH", "app", "secret")) == ("RESET", "OK")
        assert c("CONFIG", "SET", "user-limit", "app connections 1") == "OK"
        assert (first("PING"), usage(c)["connections"]) == ("PONG", 2)


def test_a_connection_that_needs_no_auth_is_refused_beyond_the_limit(start):
    server = start(USERS)
    with server.client() as c:
        assert c("CONFIG", "SET", "user-limit", "default connections 1") == "OK"
        with server.client() as refused:
            assert refused.read() == TOO_MANY


# ---- The order of users

@with_and_without_threads
@pytest.mark.parametrize("user, is_fair", [("other", True), ("app", False)], ids=["another user", "control: the same user"])
def test_many_connections_do_not_delay_another_user(start, threads, user, is_fair):
    """The sleep of the bystander ends its turn. It counts the requests of the others that run before its next one."""
    server = start({**USERS, **threads})
    bystander = login(server, user)
    clients = [login(server) for _ in range(100)]
    with stopped(server):
        for client in clients:
            client.send_raw((encode(*SLEEP) + encode("INCR", "n")) * 100)
    wait_for(lambda: int(bystander("GET", "n") or 0) > 100)
    gaps = []
    for _ in range(5):
        counts = bystander.pipeline([["GET", "n"], ["DEBUG", "SLEEP", 0.001], ["GET", "n"]])
        gaps.append(int(counts[2]) - int(counts[0]))
    assert (min(gaps) < 30) == is_fair, gaps


def test_weights_divide_the_time(start):
    server = start({**USERS, "user-limit": ["app weight 1", "other weight 3"]})
    clients = [login(server) for _ in range(20)] + [login(server, "other") for _ in range(2)]
    with server.client() as c:
        with stopped(server):
            for client in clients:
                client.send_raw(encode(*SLEEP) * 1000)
        wait_for(lambda: usage(c, "other")["requests"] > 600, 60)
        light, heavy = (int(line.split("cpu_usec=")[1].split(",")[0]) for name, line in info_of(c, "users").items()
                        if name in ("user_app", "user_other"))
    assert 2 < heavy / light < 4.5


# ---- TLS handshakes

@contextlib.contextmanager
def tls_server(start):
    authority = certificates.Authority()
    authority.issue("server", rsa=True)
    port = free_port()
    config = certificates.directives(authority, port, tls_auth_clients="no")
    del config["port"]
    try:
        yield start(config), port, tls_client(authority)
    finally:
        authority.remove()


def client_hello(context):
    outgoing = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def has_input(connection):
    with contextlib.suppress(BlockingIOError, ConnectionResetError):
        return bool(connection.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT))
    return False


@plain_only
def test_a_connected_client_goes_before_waiting_handshakes(start):
    with tls_server(start) as (server, port, context), contextlib.ExitStack() as stack:
        c = stack.enter_context(Client(port, tls=context))
        sockets = [stack.enter_context(socket.create_connection(("127.0.0.1", port))) for _ in range(200)]
        wait_for(lambda: int(info_of(c, "clients")["connected_clients"]) > len(sockets))
        assert c("CONFIG", "RESETSTAT") == "OK"
        with stopped(server):
            for connection in sockets:
                connection.sendall(client_hello(context))
            c.send("INFO", "stats")
        reads = int(c.read().split(b"total_reads_processed:")[1].split()[0])
        assert reads < 50
        wait_for(lambda: all(map(has_input, sockets)))


@plain_only
def test_a_client_that_has_hung_up_gets_no_handshake(start):
    with tls_server(start) as (server, port, context), server.client() as c, socket.create_connection(("127.0.0.1", port)) as gone:
        wait_for(lambda: info_of(c, "clients")["connected_clients"] == "2")
        with stopped(server):
            gone.sendall(client_hello(context))
            gone.shutdown(socket.SHUT_WR)
        wait_for(lambda: info_of(c, "clients")["connected_clients"] == "1")
        assert not has_input(gone)


# ---- Usage

def test_usage_is_counted_by_user_and_survives_the_connection(start):
    server = start(metrics_port.monitored(USERS))
    c, app = login(server, "other"), login(server)
    assert c("CONFIG", "RESETSTAT") == "OK"
    commands = [["MULTI"], ["DEBUG", "SLEEP", 0.05], ["EXEC"], ["EVAL", "redis.call('PING') return 1", 0]]
    started = time.monotonic()
    assert app.pipeline(commands) == ["OK", "QUEUED", ["OK"], 1]
    elapsed_us = (time.monotonic() - started) * 1e6
    live = usage(c)
    assert (live["connections"], live["requests"], live["bytes_out"]) == (1, 4, len(b"+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n:1\r\n"))
    assert live["bytes_in"] == sum(len(encode(*command)) for command in commands)
    assert 45_000 < live["cpu_usec"] < 1.1 * elapsed_us
    app.close()
    assert c("ACL", "SETUSER", "app", "-debug") == "OK"
    wait_for(lambda: usage(c) == {**live, "connections": 0})
    assert metrics_port.scrape(server)['keel_user_requests_total{user="app"}'] == 4
    assert {row["user"]: row["requests"] for row in metrics_port.api(server, "tables")["users"]["rows"]}["app"] == 4


def test_usage_needs_the_permission_for_acl_users(start):
    server = start(metrics_port.monitored(USERS))
    assert b"user_" not in login(server, "watcher")("INFO", "users")
    headers = metrics_port.basic("watcher", "secret")
    assert not metrics_port.family(metrics_port.scrape(server, headers=headers), "keel_user_connections")
    assert "unavailable" in metrics_port.api(server, "tables", headers=headers)["users"]


def test_a_name_stays_text_in_info(start):
    with start().client() as c:
        assert c("ACL", "SETUSER", "a:b,c=d\x01", "on", ">secret", "+@all") == c("AUTH", "a:b,c=d\x01", "secret") == "OK"
        assert usage(c, "a%3Ab%2Cc%3Dd%01")["connections"] == 1
