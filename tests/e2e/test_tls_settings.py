# SPDX-License-Identifier: BSD-3-Clause
"""Certificate reloads, and the TLS settings that restrict peers and handshakes."""
import os
import pathlib
import shutil
import ssl

import pytest

import certificates
from clusters import ask, form
from group import QUICK, is_up, linked
from keel import Error, keel_only, plain_only, tls_client, wait_for
from ports import free_port
from test_cluster_tls import bus_answers_ping, connect, start_secure

pytestmark = [keel_only, plain_only]


@pytest.fixture
def authority():
    made = certificates.Authority()
    made.issue("server")
    made.issue("other", names="DNS:other.test,DNS:localhost")
    made.show_to_all()
    yield made
    made.remove()


def start_tls(start, authority, nobody=False, **settings):
    """A server with a plain port, and a TLS port in `tls_port`."""
    config = dict(QUICK, **certificates.directives(authority, free_port(), **settings))
    del config["port"]
    server = start(config, nobody=nobody)
    server.tls_port = config["tls-port"]
    return server


def served_certificate(server, authority):
    with connect(server.tls_port, tls_client(authority, "other")) as link:
        return link.getpeercert()["serialNumber"]


def reissue(authority, not_before, not_after):
    """A certificate for the key of `server`, valid between the beginnings of two years. Returns its path."""
    directory = pathlib.Path(authority.folder)
    (directory / "index").touch()
    (directory / "ca.cnf").write_text(
        "[test]\ndatabase={0}/index\nserial={0}/ca.srl\npolicy=any\n[any]\ncommonName=supplied\n".format(directory))
    certificates.run("ca", "-batch", "-config", directory / "ca.cnf", "-name", "test", "-md", "sha256",
                     "-cert", directory / "ca.crt", "-keyfile", directory / "ca.key", "-outdir", directory,
                     "-startdate", "%d0101000000Z" % not_before, "-enddate", "%d0101000000Z" % not_after,
                     "-in", directory / "server.csr", "-out", directory / "dated.crt")
    return authority.path("dated.crt")


def test_a_reload_is_retried_until_the_key_is_readable(start, authority):
    server = start_tls(start, authority, nobody=True, tls_auto_reload_interval=1)
    before = served_certificate(server, authority)
    certificate, key = authority.issue("renewed")
    os.chmod(certificate, 0o644)
    os.chmod(key, 0)
    os.replace(key, authority.path("server.key"))
    os.replace(certificate, authority.path("server.crt"))
    server.wait_log("Permission denied", 20)
    assert served_certificate(server, authority) == before
    os.chmod(authority.path("server.key"), 0o644)
    wait_for(lambda: served_certificate(server, authority) != before, 20, pause=0.1, what="the renewed certificate")


@pytest.mark.parametrize("years, problem", [((2000, 2001), "has expired"), ((2200, 2201), "is not valid yet")])
def test_an_invalid_certificate_does_not_replace_a_valid_one(start, authority, years, problem):
    server = start_tls(start, authority, tls_auto_reload_interval=1)
    before = served_certificate(server, authority)
    invalid = reissue(authority, *years)
    with server.client() as c:
        assert isinstance(c("CONFIG", "SET", "tls-cert-file", invalid), Error)
    shutil.copy(invalid, authority.path("server.crt"))
    server.wait_log(" # .*server.crt " + problem, 20)
    assert served_certificate(server, authority) == before
    server.restart().wait_log(problem + ": clients that verify it cannot connect")


@pytest.mark.parametrize("kind, file", [("intermediate", "server.crt"), ("CA", "ca.crt")])
def test_an_expired_issuer_certificate_is_reported(start, authority, kind, file):
    expired = reissue(authority, 2000, 2001)
    with open(expired) as source, open(authority.path(file), "a") as bundle:
        bundle.write(source.read())
    start_tls(start, authority).wait_log("The %s certificate /CN=localhost has expired" % kind)


def test_tls_groups_restricts_the_key_exchange(start, authority):
    server = start_tls(start, authority, tls_groups="X25519")
    context = tls_client(authority, "server")
    context.set_ecdh_curve("prime256v1")
    with pytest.raises((ssl.SSLError, ConnectionError)):
        connect(server.tls_port, context)
    with server.client() as c:
        assert isinstance(c("CONFIG", "SET", "tls-groups", "no-such-group"), Error)
        assert c("CONFIG", "SET", "tls-groups", "X25519:P-256") == "OK"
    connect(server.tls_port, context).close()


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_no_session_is_resumed_without_tls_session_caching(start, authority, version):
    server = start_tls(start, authority, tls_session_caching="no")
    context = tls_client(authority, "server")
    context.maximum_version = version
    with connect(server.tls_port, context) as first:
        first.sendall(b"PING\r\n")
        assert first.recv(7) == b"+PONG\r\n"
        with connect(server.tls_port, context, first.session) as second:
            assert not second.session_reused


def test_a_replica_checks_the_expected_peer_name(start, authority):
    primary = start_tls(start, authority)
    replica = start_tls(start, authority, tls_replication="yes", tls_expected_peer_name="other.test",
                        replicaof="127.0.0.1 %d" % primary.tls_port)
    replica.wait_log("hostname mismatch")
    assert not is_up(replica)
    with replica.client() as c:
        assert isinstance(c("CONFIG", "SET", "tls-expected-peer-name", " "), Error)
        assert c("CONFIG", "SET", "tls-expected-peer-name", "other.test localhost") == "OK"
    linked(replica)


def test_the_bus_checks_the_expected_peer_name_and_the_client_port_does_not(start, authority):
    node = start_secure(start, authority, "keel", tls_expected_peer_name="other.test")
    assert bus_answers_ping(node, tls_client(authority, "other"))
    assert not bus_answers_ping(node, node.tls)
    with node.client() as c:
        assert c("PING") == "PONG"


def test_bus_protected_mode_requires_tls_cluster(start, authority):
    node = start_secure(start, authority, "keel", cluster_bus_port_protected_mode="yes")
    with node.client() as c:
        assert "requires 'tls-cluster yes'" in str(c("CONFIG", "SET", "tls-cluster", "no"))
    refused = start({"cluster-enabled": "yes", "cluster-bus-port-protected-mode": "yes"}, ready=False)
    assert refused.wait_exit() == 1
    assert "requires 'tls-cluster yes'" in refused.stderr()


def test_tls_clients_get_cluster_announce_client_tls_port(start, authority):
    owner, other = nodes = [start_secure(start, authority, "keel") for _ in range(2)]
    form(nodes)
    with owner.client() as c:
        assert c("CONFIG", "SET", "cluster-announce-client-tls-port", 7002) == "OK"
    wait_for(lambda: min(ask(other, "SLOTS"))[2][1] == 7002, 10, what="the announced port")


def test_tls_session_cache_timeout_ends_resumption(start, authority):
    server = start_tls(start, authority, tls_session_cache_timeout=1)
    context = tls_client(authority, "server")
    context.maximum_version = ssl.TLSVersion.TLSv1_2

    def is_resumed(session):
        with connect(server.tls_port, context, session) as link:
            return link.session_reused

    with connect(server.tls_port, context) as first:
        assert first.session.ticket_lifetime_hint == 1
        wait_for(lambda: not is_resumed(first.session), 20, pause=0.2, what="the session to expire")


@pytest.mark.parametrize("size, is_resumed", [(2, False), (100, True)])
def test_tls_session_cache_size_bounds_the_cache(start, authority, size, is_resumed):
    server = start_tls(start, authority, tls_session_cache_size=size)
    context = tls_client(authority, "server")
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_TICKET
    links = [connect(server.tls_port, context) for _ in range(5)]
    with connect(server.tls_port, context, links[0].session) as again:
        assert again.session_reused == is_resumed
    for link in links:
        link.close()


def test_tls_dh_params_file_is_loaded_and_validated(start, authority):
    parameters = authority.path("dh.pem")
    certificates.run("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe3072", "-out", parameters)
    with start_tls(start, authority, tls_dh_params_file=parameters).client() as c:
        assert isinstance(c("CONFIG", "SET", "tls-dh-params-file", authority.path("ca.crt")), Error)


def test_a_replica_decrypts_its_client_key_with_the_passphrase(start, authority):
    key = authority.path("encrypted.key")
    certificates.run("pkey", "-in", authority.path("other.key"), "-aes128", "-passout", "pass:secret", "-out", key)
    primary = start_tls(start, authority)
    replica = start_tls(start, authority, tls_replication="yes", replicaof="127.0.0.1 %d" % primary.tls_port,
                        tls_client_cert_file=authority.path("other.crt"), tls_client_key_file=key,
                        tls_client_key_file_pass="secret")
    linked(replica)
    with replica.client() as c:
        assert isinstance(c("CONFIG", "SET", "tls-client-key-file-pass", "wrong"), Error)
