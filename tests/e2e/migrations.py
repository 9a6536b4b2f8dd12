# SPDX-License-Identifier: BSD-3-Clause
"""Helpers for tests of key migration."""
import contextlib
import select
import socket
import threading

from clusters import ask, id_of, order
from keel import PATIENCE, wait_for

LONG_MS = int(60_000 * PATIENCE)


def open_slot(source, target, slot):
    order(target, "SETSLOT", slot, "IMPORTING", id_of(source))
    order(source, "SETSLOT", slot, "MIGRATING", id_of(target))


def migrate_request(port, keys, *options, timeout_ms=LONG_MS):
    return ["MIGRATE", "127.0.0.1", port, "", 0, timeout_ms, *options, "KEYS", *keys]


def move_keys(source, target, slot, count):
    with source.client() as c:
        assert c(*migrate_request(target.port, ask(source, "GETKEYSINSLOT", slot, count))) == "OK"


def wait_until_blocked(server, count):
    wait_for(lambda: server.info("clients")["blocked_clients"] == str(count), what="%d blocked clients" % count)


class ReplyDelay:
    """A proxy for one MIGRATE connection. The target executes RESTORE, but its replies are held until release()."""

    def __init__(self, target):
        self._target_port = target.port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port = self._listener.getsockname()[1]
        self._holding = threading.Event()
        self._released = threading.Event()
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self._thread.start()

    def _run(self):
        while not select.select([self._listener], [], [], 0.02)[0]:
            if self._closed.is_set():
                return
        with self._listener.accept()[0] as source, socket.create_connection(("127.0.0.1", self._target_port)) as target:
            with contextlib.suppress(ConnectionError):
                self._forward(source, target)

    def _forward(self, source, target):
        sent, held = b"", b""
        while not self._closed.is_set():
            for side in select.select([source, target], [], [], 0.01)[0]:
                data = side.recv(1 << 20)
                if not data:
                    return
                if side is source:
                    sent += data
                    target.sendall(data)
                else:
                    held += data
            if held and b"RESTORE" in sent and not self._released.is_set():
                self._holding.set()
            elif held:
                source.sendall(held)
                held = b""

    def wait_until_holding(self):
        wait_for(self._holding.is_set, what="a reply to RESTORE")

    def release(self):
        self._released.set()

    def close(self):
        self._closed.set()
        self._thread.join()
        self._listener.close()


@contextlib.contextmanager
def delayed_migration(source, target, keys, *options, timeout_ms=LONG_MS):
    """Yields (client, proxy) once the target has the first key. The client's MIGRATE has no reply yet."""
    with contextlib.closing(ReplyDelay(target)) as proxy, source.client() as client:
        client.send(*migrate_request(proxy.port, keys, *options, timeout_ms=timeout_ms))
        proxy.wait_until_holding()
        yield client, proxy
