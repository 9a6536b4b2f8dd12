# SPDX-License-Identifier: BSD-3-Clause
"""Fixtures for tests of the links between servers: private host names, TLS-only servers and a peer that never answers."""
import os
import socket
import ssl
import time

import pytest

from certificates import Authority, directives
from keel import PATIENCE, free_port, tls_client, wait_for
from resp import Client, Closed
from surroundings import MS_BIND, Hosts, _mount

ADMIN = ("admin", "admin-secret")
ADMIN_ONLY = ["default off", "%s on >%s ~* &* +@all" % ADMIN]


@pytest.fixture(scope="module")
def authority():
    made = Authority()
    made.issue("server", names="DNS:localhost,IP:127.0.0.1,IP:::1")
    yield made
    made.remove()


def require_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("the loopback interface has no IPv6 address")


class PrivateHosts(Hosts):
    """A hosts file that is the server's only source of names, and can change while it runs."""

    def prepare(self, server):
        self.sources = server.file("nsswitch.conf")
        with open(self.sources, "w") as f:
            f.write("hosts: files\n")
        super().prepare(server)

    def in_child(self):
        super().in_child()
        if os.path.exists("/etc/nsswitch.conf"):
            _mount(self.sources, "/etc/nsswitch.conf", None, MS_BIND)

    def change(self, *lines):
        """In place, because the file is a mount point. The new text must not be shorter."""
        with open(self.file, "r+") as f:
            f.write("\n".join(lines) + "\n")


def start_tls_only(start, authority, config, host="127.0.0.1", port=None, login=None, **more):
    """A server without a plain port. Its client() uses TLS, and authenticates as `login`."""
    tls = directives(authority, port or free_port(), bind=host, tls_replication="yes")
    server = start({**tls, **config}, ready=False, **more)
    server.expect_exit = False
    context = tls_client(authority, "server")

    def client(timeout=10.0 * PATIENCE):
        connection = Client(server.port, host=host, timeout=timeout, tls=context)
        if login:
            assert connection("AUTH", *login) == "OK"
        return connection
    server.client = client
    wait_for(server._answers, 30)
    return server


class SilentPeer:
    """Accepts TLS connections, and answers nothing but the PING that precedes a replica's AUTH."""

    def __init__(self, authority, host):
        self.listener = socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
        self.listener.settimeout(30 * PATIENCE)
        self.port = self.listener.getsockname()[1]
        self.context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.path("ca.crt"))
        self.context.load_cert_chain(authority.path("server.crt"), authority.path("server.key"))
        self.context.verify_mode = ssl.CERT_REQUIRED
        self.context.sni_callback = lambda _connection, name, _context: setattr(self, "server_name", name)
        self.server_name = self.connection = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.close()
        if self.connection:
            self.connection.close()

    def accept(self, expected):
        """Describes the first connection that sends `expected`. On a busy machine, earlier ones may time out."""
        end = time.monotonic() + 30 * PATIENCE
        while True:
            plain, source = self.listener.accept()
            plain.settimeout(30 * PATIENCE)
            try:
                self.server_name = None
                self.connection = self.context.wrap_socket(plain, server_side=True)
                self._read_until(expected)
                keepalive = wait_for(lambda: self._timer(source[1]), 30) == "02"
                return {"source": source[0], "server_name": self.server_name, "keepalive": keepalive}
            except (OSError, Closed):
                if time.monotonic() > end:
                    raise

    def _read_until(self, expected):
        received = b""
        while expected not in received:
            data = self.connection.recv(65536)
            if not data:
                raise Closed("received only %r" % received)
            received += data
            if received == b"*1\r\n$4\r\nPING\r\n":
                self.connection.sendall(b"-NOAUTH Authentication required.\r\n")

    def _timer(self, source_port):
        """The kernel's timer on the server's socket: "00" is none, "02" keepalive. None while data is in flight."""
        with open("/proc/net/tcp6" if self.listener.family == socket.AF_INET6 else "/proc/net/tcp") as f:
            for _, local, remote, state, _, timer, *_ in map(str.split, f):
                if local.endswith(":%04X" % source_port) and remote.endswith(":%04X" % self.port) and state == "01":
                    return timer[:2] if timer[:2] in ("00", "02") else None
        raise Closed("the server has closed the connection")

    def is_disconnected(self):
        """Waits for the server to close the connection; False if it does not."""
        end = time.monotonic() + 30 * PATIENCE
        try:
            while time.monotonic() < end:
                if not self.connection.recv(65536):
                    return True
        except (ConnectionError, ssl.SSLError):
            return True
        except TimeoutError:
            pass
        return False
