# SPDX-License-Identifier: BSD-3-Clause
"""Every kind of outgoing link applies the same network settings, and detects a dead peer."""
import signal

import pytest

from certificates import directives
from clusters import CONFIG, form, start_node
from group import QUICK, replication
from keel import PATIENCE, free_port, info_of, keel_only, plain_only, wait_for
from links import PrivateHosts, SilentPeer, authority, require_ipv6, start_tls_only  # noqa: F401
from ports import free_node_port
from resp import Error, encode
from sentinels import ask, start_sentinel

pytestmark = [keel_only, plain_only]
NAME = "peer.test"
AUTH = encode("AUTH", "link", "secret")


# Each function makes a server connect to NAME and `port`, and returns what the server must send there.

def open_replica_link(start, port, config, hosts):
    start({**config, "replicaof": "%s %d" % (NAME, port), "tls-replication": "yes", "repl-timeout": 1,
           "masteruser": "link", "masterauth": "secret"}, surroundings=[hosts])
    return AUTH


def open_voter_link(start, port, config, hosts):
    voter = dict(QUICK, **{"consistency-voters": 3})
    primary = start(voter, surroundings=[PrivateHosts("127.0.0.9 %s" % NAME)])
    voter["replicaof"] = "127.0.0.1 %d" % primary.port
    source = config.pop("bind-source-addr")
    candidate = start({**voter, **config}, surroundings=[hosts])
    other = start({**voter, "replica-announce-ip": NAME, "replica-announce-port": port})
    # The group is not ready, because the primary cannot reach `other` at that address.
    wait_for(lambda: all(replication(one)["consistency_state"] == "degraded" for one in (primary, candidate, other)), 30)
    primary.kill(signal.SIGKILL)
    with candidate.client() as c:
        assert c("CONFIG", "SET", "tls-replication", "yes", "masteruser", "link", "masterauth", "secret",
                 "bind-source-addr", source) == "OK"
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    return AUTH


def open_sentinel_link(start, port, config, hosts):
    sentinel = start_sentinel(start, "keel", (NAME, port), surroundings=[hosts], config={
        **config, "tls-replication": "yes", "sentinel resolve-hostnames": "yes",
        "sentinel auth-user": "group link", "sentinel auth-pass": "group secret"})
    assert ask(sentinel, "DEBUG", "MIN-LINK-RECONNECT-PERIOD", 1000) == "OK"
    return encode("PING")  # the command connection; the one for Pub/Sub has its own timeout


def open_bus_link(start, port, config, hosts):
    config = {**config, "tls-cluster": "yes", "cluster-port": free_port(), "cluster-node-timeout": 1000}
    node = start_node(start, config=config, surroundings=[hosts])
    node.kill()
    node.wait_exit()
    with open(node.file("nodes.conf"), "a") as f:  # a node that is no longer at its last IP address
        f.write("%s 127.0.0.9:%d@%d,%s master - 0 0 0 connected\n" % ("a" * 40, port, port, NAME))
    node.restart()
    return b"RCmb"


def open_migrate_link(start, port, config, hosts):
    server = start({**config, "tls-cluster": "yes"}, surroundings=[hosts])
    c = server.client()
    server.at_end(c.close)
    c("SET", "k", "v")
    c.send_raw(encode("MIGRATE", NAME, port, "k", 0, 1000, "AUTH2", "link", "secret") * 30)
    return AUTH


@pytest.mark.parametrize("address, source", [("127.0.0.1", "127.0.0.7"), ("::1", "::1")], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("open_link", [open_replica_link, open_voter_link, open_sentinel_link, open_bus_link,
                                       open_migrate_link], ids=["replica", "voter", "sentinel", "bus", "migrate"])
def test_a_link_applies_all_settings_and_detects_a_dead_peer(start, authority, open_link, address, source):  # noqa: F811
    if address == "::1":
        require_ipv6()
    config = {name: value for name, value in directives(authority, 0).items() if name.endswith("-file")}
    config["bind-source-addr"] = source
    with SilentPeer(authority, address) as peer:
        expected = open_link(start, peer.port, config, PrivateHosts("%s %s" % (address, NAME)))
        assert peer.accept(expected) == {"source": source, "server_name": NAME, "keepalive": True}
        assert peer.is_disconnected()


def test_sentinel_reconnects_when_a_ping_is_overdue(start, authority):  # noqa: F811
    with SilentPeer(authority, "127.0.0.1") as peer:
        config = {"sentinel monitor": "group 127.0.0.1 %d 2" % peer.port,
                  "sentinel down-after-milliseconds": "group 1000"}
        sentinel = start_tls_only(start, authority, config, args=["--sentinel"], base=False)
        assert ask(sentinel, "DEBUG", "MIN-LINK-RECONNECT-PERIOD", 1000) == "OK"
        peer.accept(encode("PING"))
        assert peer.is_disconnected()
        peer.accept(encode("PING"))


def test_migrate_sends_no_sni_to_an_ip_address(start, authority):  # noqa: F811
    source = start_tls_only(start, authority, {"tls-cluster": "yes"})
    with SilentPeer(authority, "127.0.0.1") as peer, source.client() as c:
        c("SET", "k", "v")
        c.send("MIGRATE", "127.0.0.1", peer.port, "k", 0, 60000)
        assert peer.accept(b"SELECT")["server_name"] is None


def test_kept_migrate_connections_end_when_tls_cluster_changes(start, authority):  # noqa: F811
    tls_port = free_port()
    target = start(dict(directives(authority, tls_port), port=free_port()))
    with start_tls_only(start, authority, {}).client() as c:
        def migrate(port):
            return c("MIGRATE", "127.0.0.1", port, "k", 0, 30000, "COPY", "REPLACE")
        c("SET", "k", "v")
        for tls_cluster, old_port, new_port in ("yes", target.port, tls_port), ("no", tls_port, target.port):
            assert migrate(old_port) == "OK"
            assert c("CONFIG", "SET", "tls-cluster", tls_cluster) == "OK"
            # A TLS handshake gets no reply on a plain port.
            assert isinstance(c("MIGRATE", "127.0.0.1", old_port, "k", 0, 500, "COPY", "REPLACE"), Error)
            wait_for(lambda: info_of(c, "stats")["migrate_cached_sockets"] == "0")
            assert migrate(new_port) == "OK"


def test_the_tls_bus_delivers_a_burst_of_published_messages(start, authority):  # noqa: F811
    config = {**CONFIG, "tls-cluster": "yes", "cluster-node-timeout": 60000}
    sender, receiver = form([start_tls_only(start, authority, config, port=free_node_port()) for _ in range(2)])
    messages = [b"%08d" % i * 1024 for i in range(2000)]
    with sender.client() as publisher, receiver.client(timeout=30 * PATIENCE) as subscriber:
        subscriber("SUBSCRIBE", "channel")
        publisher.pipeline(("PUBLISH", "channel", message) for message in messages)
        unread = messages[::-1]

        def read_next():
            assert subscriber.read()[2] == unread.pop()
            return not unread
        wait_for(read_next, 30, 0, "all messages")
