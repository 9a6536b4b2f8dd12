# SPDX-License-Identifier: BSD-3-Clause
"""Settings that limit who can connect, how fast, and what an operator's connection can change."""
import grp
import os
import signal
import socket

import pytest

import certificates
from group import is_up, linked, primary, replica_of
from keel import NOBODY, free_port, keel_only, one_thread_only, plain_only, wait_for
from sentinels import ask, start_sentinel

pytestmark = [keel_only, plain_only]


def test_unixsocketgroup_owns_the_socket(start):
    groups = [NOBODY] if os.getuid() == 0 else [group for group in os.getgroups() if group != os.getgid()]
    if not groups:
        pytest.skip("the user has no second group")
    server = start({"unixsocket": "socket", "unixsocketgroup": grp.getgrgid(groups[0]).gr_name, "unixsocketperm": 660})
    status = os.stat(server.file("socket"))
    assert (status.st_gid, status.st_mode & 0o777) == (groups[0], 0o660)


def test_a_replica_authenticates_as_masteruser(start):
    server = primary(start, {"user": ["denied on >secret +ping +replconf", "copy on >secret +ping +replconf +psync"]})
    replica = replica_of(start, server, {"masteruser": "denied", "masterauth": "secret"})
    replica.wait_log("NOPERM")
    assert not is_up(replica)
    with replica.client() as c:
        assert c("CONFIG", "SET", "masteruser", "copy") == "OK"
    linked(replica)
    with server.client() as c:
        assert b" user=copy " in c("CLIENT", "LIST", "TYPE", "replica")


@pytest.mark.parametrize("config, reply", [({}, "denied"), ({"sentinel deny-scripts-reconfig": "no"}, "OK")])
def test_sentinel_set_changes_scripts_only_if_allowed(start, server, config, reply):
    sentinel = start_sentinel(start, "keel", ("127.0.0.1", server.port), config=config)
    assert ask(sentinel, "CONFIG", "SET", "deny-scripts-reconfig", "no") != "OK"
    for option in ("notification-script", "client-reconfig-script"):
        assert reply in str(ask(sentinel, "SET", "group", option, "/bin/true"))


@one_thread_only
@pytest.mark.parametrize("name", ["max-new-connections-per-cycle", "max-new-tls-connections-per-cycle"])
def test_a_burst_of_connections_does_not_delay_a_connected_client(start, request, name):
    authority = certificates.Authority()
    request.addfinalizer(authority.remove)
    authority.issue("server")
    tls_port = free_port()
    server = start(dict(certificates.directives(authority, tls_port), port=free_port()))
    port = tls_port if "tls" in name else server.port
    with server.client() as c:
        assert c("CONFIG", "SET", name, 2) == "OK"
        os.kill(server.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, server.pid, os.WSTOPPED)
        for _ in range(100):
            request.addfinalizer(socket.create_connection(("127.0.0.1", port), 30).close)
        c.send("CLIENT", "LIST")
        os.kill(server.pid, signal.SIGCONT)
        assert len(c.read().splitlines()) < 10
        wait_for(lambda: len(c("CLIENT", "LIST").splitlines()) == 101, 30, what="all connections to be accepted")


def test_a_burst_of_connections_is_accepted_while_a_script_runs(start):
    server = start({"busy-reply-threshold": 1, "max-new-connections-per-cycle": 1})
    with server.client() as script, server.client() as observer:
        script.send("EVAL", "while true do end", 0)
        wait_for(lambda: "BUSY" in str(observer("PING")))
        os.kill(server.pid, signal.SIGSTOP)
        clients = [server.client() for _ in range(20)]
        os.kill(server.pid, signal.SIGCONT)
        assert clients[-1]("SCRIPT", "KILL") == "OK"
    for client in clients:
        client.close()
