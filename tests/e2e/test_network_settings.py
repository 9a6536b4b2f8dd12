# SPDX-License-Identifier: BSD-3-Clause
"""Settings for source addresses, announced ports and socket options."""
import ctypes
import os
import re
import socket

import pytest

from clusters import ask, form, key_in, order, start_node
from group import linked, primary, replica_of
from keel import keel_only, plain_only, wait_for
from sentinels import start_sentinel

pytestmark = [keel_only, plain_only]


def client_socket_option(server, client_type, level, option):
    """An option of the server's socket for the newest client of a type."""
    pidfd_getfd = 438
    with server.client() as c, open(os.pidfd_open(server.pid), "rb", buffering=0) as process:
        clients = re.findall(rb"(?m)^id=(\d+) .*? fd=(\d+)", c("CLIENT", "LIST", "TYPE", client_type))
        number = int(max(clients, key=lambda client: int(client[0]))[1])
        copy = ctypes.CDLL(None).syscall(pidfd_getfd, process.fileno(), number, 0)
        if copy < 0:
            pytest.skip("pidfd_getfd is not permitted")
        with socket.socket(fileno=copy) as duplicate:
            return duplicate.getsockopt(level, option)


@pytest.mark.parametrize("link", ["replica", "sentinel", "bus", "migrate"])
def test_outgoing_links_come_from_bind_source_addr(start, link):
    config = {"bind-source-addr": "127.0.0.7"}
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(30)
        host, port = listener.getsockname()
        if link == "sentinel":
            start_sentinel(start, "keel", (host, port), config=dict(config, bind=host))
        elif link == "bus":
            order(start_node(start, config=config), "MEET", host, port, port)
        else:
            with start().client() as c:
                assert c("CONFIG", "SET", "bind-source-addr", "127.0.0.7") == c("SET", "k", 1) == "OK"
                c(*(("REPLICAOF", host, port) if link == "replica" else ("MIGRATE", host, port, "k", 0, 100)))
        connection, (source, _) = listener.accept()
        connection.close()
    assert source == "127.0.0.7"


def test_an_unusable_source_address_warns_and_replication_continues(start):
    replica = replica_of(start, primary(start), {"bind-source-addr": "::1"})
    linked(replica)
    assert replica.log().count("bind-source-addr '::1' cannot be used") == 1


@pytest.mark.parametrize("value, nodelay", [("no", 1), ("yes", 0)])
def test_repl_disable_tcp_nodelay(start, value, nodelay):
    server = primary(start, {"repl-disable-tcp-nodelay": value})
    linked(replica_of(start, server))
    assert client_socket_option(server, "replica", socket.IPPROTO_TCP, socket.TCP_NODELAY) == nodelay


def test_socket_mark_id_marks_client_connections(start):
    server = start({"socket-mark-id": 77})
    if "socket-mark-id is not applied" in server.log():
        pytest.skip("needs CAP_NET_ADMIN")
    assert client_socket_option(server, "normal", socket.SOL_SOCKET, socket.SO_MARK) == 77


@pytest.mark.parametrize("kinds", [("keel", "keel"), ("keel", "valkey"), ("valkey", "keel")], ids="-".join)
def test_clients_are_redirected_to_cluster_announce_client_port(start, kinds):
    owner, other = nodes = [start_node(start, kind) for kind in kinds]
    form(nodes)
    key = key_in((0, 8000))
    with owner.client() as c:
        assert c("CONFIG", "SET", "cluster-announce-client-port", 7001) == "OK"
    with other.client() as c:
        wait_for(lambda: str(c("GET", key)).endswith(":7001"), 10, what="MOVED with the announced port")
    for node in nodes:
        assert ":7001@" in str(ask(node, "NODES"))
        assert "b'port', 7001" in str(ask(node, "SHARDS"))
        assert min(ask(node, "SLOTS"))[2][1] == 7001
    order(other, "SAVECONFIG")
    assert ":%d@" % owner.port in other.text("nodes.conf")


@pytest.mark.parametrize("name", ["replica-announce-ip", "cluster-announce-ip"])
def test_an_announced_address_contains_no_separator(c, name):
    for value in ("a b", "a,b", "a;b", "a\nb"):
        assert "An address must be" in str(c("CONFIG", "SET", name, value))
    for value in ("127.0.0.1", "fe80::1%eth0", "db_1.example", ""):
        assert c("CONFIG", "SET", name, value) == "OK"


@pytest.mark.parametrize("name", ["replica-announce-ip", "cluster-announce-ip"])
def test_an_invalid_announced_address_in_a_file_does_not_prevent_startup(start, name):
    """CONFIG REWRITE of earlier releases could save one."""
    server = start({name: '"10.0.0.1, 10.0.0.2"'})
    assert "The value of '%s' is ignored. An address must be" % name in server.log()
    with server.client() as c:
        assert c("CONFIG", "GET", name)[1] == b""
