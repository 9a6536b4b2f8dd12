# SPDX-License-Identifier: BSD-3-Clause
"""What tests of replication have in common: a primary, its replicas, and when they have the same data."""
import contextlib
import signal
import ssl
import threading
import time

from keel import PATIENCE, info_of, wait_for
from resp import Closed, Error

# A replica asks again at most every second, and a snapshot begins within a tenth of one.
QUICK = {"repl-diskless-sync-delay": 0}
# How a client sees CLIENT KILL: while it reads, while it sends, or in the TLS handshake.
DISCONNECTED = (Closed, ConnectionResetError, BrokenPipeError, ssl.SSLEOFError, ssl.SSLZeroReturnError)


def primary(start, config=None, **more):
    return start(dict(QUICK, **(config or {})), **more)


def replica_of(start, server, config=None, **more):
    """A started replica, which may not have its data yet."""
    return start(dict(QUICK, replicaof="127.0.0.1 %d" % server.port, **(config or {})), **more)


def retry_if_disconnected(request):
    """Returns request(), which must be idempotent and open its own connection.

    Each of up to three Sentinels may send CLIENT KILL to a server that it reconfigures, even if the server already has
    its new role. A refused connection and a timeout are not retried."""
    for _ in range(3):
        with contextlib.suppress(*DISCONNECTED):
            return request()
    return request()


def call(server, *arguments):
    """Sends an idempotent command to a server that a Sentinel may be reconfiguring."""
    def send():
        with server.client() as c:
            return c(*arguments)
    return retry_if_disconnected(send)


def replication(server):
    return retry_if_disconnected(lambda: server.info("replication"))


def is_up(server):
    return replication(server).get("master_link_status") == "up"


def linked(*replicas, seconds=20):
    for replica in replicas:
        wait_for(lambda: is_up(replica), seconds, 0.05, "the link of a replica; it says %s" % replication(replica))


def position(server):
    r = replication(server)
    return r["master_replid"], r["master_repl_offset"]


def digest(server):
    return call(server, "DEBUG", "DIGEST")


def together(first, *others, seconds=20):
    """Waits until all are at one position, and compares their data."""
    linked(*others, seconds=seconds)

    def are():
        # Connects first: TLS handshakes can take longer than the pause between the heartbeats of a site.
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(server.client()) for server in (first, *others)]
            reports = [info_of(client, "replication") for client in clients + clients[:1]]
        return len({(report["master_replid"], report["master_repl_offset"]) for report in reports}) == 1

    for _ in range(20):
        wait_for(lambda: retry_if_disconnected(are), seconds, 0.05,
                 "equal positions: %s" % [position(s) for s in (first,) + others])
        before = position(first)
        digests = {digest(server) for server in (first,) + others}
        if len(digests) == 1:
            return digests.pop()
        # A key that fell due meanwhile moves the position when the primary removes it: in its next tenth of a second, or
        # later on a busy machine.
        wait_for(lambda: position(first) != before, 2, 0.02, "another position, as data differs at %s" % (before,))
    raise AssertionError("the data does not come to rest")


def syncs(server):
    """Full and partial synchronisations that it granted."""
    s = server.info("stats")
    return int(s["sync_full"]), int(s["sync_partial_ok"])


def restarted(server, sig=signal.SIGTERM):
    server.kill(sig)
    server.wait_exit()
    server.expect_exit = False
    return server.start()


class Load:
    """Clients that write to a server until the block ends; errors of a server that is away are nobody's business."""

    def __init__(self, server, clients=2):
        self.server = server
        self.written = 0
        self._stop = False
        self._threads = [threading.Thread(target=self._write, args=(i,), daemon=True) for i in range(clients)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stop = True
        for thread in self._threads:
            thread.join(20 * PATIENCE)

    def _write(self, number):
        i = 0
        while not self._stop:
            try:
                with self.server.client(timeout=5) as c:
                    while not self._stop:
                        i += 1
                        c.pipeline([["INCR", "n%d:%d" % (number, i % 50)], ["SET", "k%d:%d" % (number, i % 500), i],
                                    ["RPUSH", "l%d" % number, i], ["LTRIM", "l%d" % number, -20, -1],
                                    ["SET", "t:%d" % (i % 100), i, "PX", 1 + i % 300]])
                        self.written += 5
            except (OSError, Exception):  # noqa: B014  (a server that was killed)
                pass


class Counters:
    """Clients that count up, each a key of its own, and go where the newest address says when their server refuses."""

    def __init__(self, server, clients=4):
        self.server = server
        self.acknowledged = [0] * clients
        self.longest_wait = 0.0
        self._stop = False
        self._threads = [threading.Thread(target=self._count, args=(i,), daemon=True) for i in range(clients)]
        for thread in self._threads:
            thread.start()

    def _count(self, i):
        since = time.monotonic()
        while not self._stop:
            try:
                with self.server.client() as c:
                    while not self._stop:
                        reply = c("INCR", "counter:%d" % i)
                        if isinstance(reply, Error):
                            break
                        self.acknowledged[i] += 1
                        assert reply == self.acknowledged[i]
                        now = time.monotonic()
                        self.longest_wait = max(self.longest_wait, now - since)
                        since = now
            except (OSError, Closed):
                pass
            time.sleep(0.002)

    def stop(self):
        self._stop = True
        for thread in self._threads:
            thread.join(20 * PATIENCE)
