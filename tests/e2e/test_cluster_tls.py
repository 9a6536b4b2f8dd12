# SPDX-License-Identifier: BSD-3-Clause
"""A cluster whose nodes speak only TLS, with each other and with their replicas. Every second node is a Redis."""
import socket
import ssl
import struct

import pytest

from certificates import Authority, directives
from clusters import CONFIG, binary, cluster_info, fill, form, missing, order, primary_of
from faults import hurt
from keel import keel_only, plain_only, tls_client, wait_for
from ports import free_node_port
from slot_migrations import migrate, put_keys, stored

pytestmark = [keel_only, plain_only]


@pytest.fixture(scope="module")
def authority():
    made = Authority()
    made.issue("server")
    yield made
    made.remove()


def start_secure(start, authority, kind, **more):
    config = dict(CONFIG, **directives(authority, free_node_port(), tls_replication="yes", tls_cluster="yes", **more))
    node = start(config, binary=binary(kind), ready=False)
    node.tls = tls_client(authority, "server")
    node.expect_exit = False
    wait_for(node._answers, 10)
    return node


@pytest.mark.parametrize("other", ["keel", "redis"])
def test_a_replica_takes_over(start, authority, other):
    nodes = [start_secure(start, authority, kind) for kind in ("keel", other, "keel", other)]
    form(nodes[:3], nodes[3:])
    data = fill(nodes)
    order(nodes[3], "FAILOVER")
    wait_for(lambda: primary_of(nodes, 0) is nodes[3], 20, what="the replica as primary")
    wait_for(lambda: nodes[0].info("replication").get("master_link_status") == "up", 20)
    hurt(nodes[3], "kill")
    wait_for(lambda: primary_of(nodes[:3], 0) is nodes[0], 40, what="the first primary again")
    assert missing(nodes[:3], data) == []


def test_a_stranger_without_a_certificate_stays_outside(start, authority):
    stranger = Authority("Another authority")
    stranger.issue("server")
    first = start_secure(start, authority, "keel")
    second = start_secure(start, stranger, "keel")
    order(second, "MEET", "127.0.0.1", first.port)
    reason = wait_for(lambda: [text for name, text in cluster_info(second).items() if "unreachable" in name], 20)
    assert "ertificate" in reason[0]
    assert cluster_info(first)["cluster_known_nodes"] == "1"
    stranger.remove()


def connect(port, context, session=None):
    plain = socket.create_connection(("127.0.0.1", port), 30)
    return context.wrap_socket(plain, server_hostname="localhost", session=session)


def bus_answers_ping(node, context, session=None):
    """Sends a PING without gossip to the node's bus port."""
    length = 2256
    ping = struct.pack(">4sIHHHH24x40s", b"RCmb", length, 1, node.port, 0, 0, b"a" * 40).ljust(length, b"\0")
    try:
        with connect(node.port + 10000, context, session) as link:
            link.sendall(ping)
            return link.recv(4) == b"RCmb"
    except (ssl.SSLError, ConnectionError):
        return False


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("auth_clients", ["no", "optional"])
def test_the_bus_requires_a_certificate_even_if_clients_need_none(start, authority, auth_clients, version):
    node = start_secure(start, authority, "keel", tls_auth_clients=auth_clients)
    assert bus_answers_ping(node, tls_client(authority, "server"))
    anonymous = tls_client(authority)
    anonymous.maximum_version = version
    assert not bus_answers_ping(node, anonymous)
    with connect(node.port, anonymous) as client:
        client.sendall(b"PING\r\n")
        assert client.recv(7) == b"+PONG\r\n"
        with connect(node.port, anonymous, client.session) as resumed:
            assert resumed.session_reused
            assert not bus_answers_ping(node, anonymous, client.session)


def test_slots_migrate_atomically(start, authority):
    source, target = form([start_secure(start, authority, "keel") for _ in range(2)])
    put_keys(source, 5000, "v" * 1000)
    migrate(source, target)
    assert (stored(source), stored(target)) == (0, 5000)
