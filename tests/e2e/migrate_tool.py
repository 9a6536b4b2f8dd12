# SPDX-License-Identifier: BSD-3-Clause
"""Runs keel-migrate, writes to its source, injects faults at chosen requests, and compares data without the tool."""

import contextlib
import itertools
import os
import random
import signal
import subprocess
import tempfile
import threading
import time

import data
import keel
import peers
import value_types
from clusters import Router
from keel import Error, wait_for
from proxy import Proxy
from resp import Closed

PROGRAM = os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-migrate")
# With this, an acknowledged write survives SIGKILL.
DURABLE = {"appendonly": "yes", "appendfsync": "no", "repl-diskless-sync-delay": 0}
NO_PSYNC = {"rename-command": ['PSYNC ""', 'SYNC ""']}
CLAIM = b"keel-migrate:claim"
FAR_FUTURE_MS = 4_000_000_000_000
# Requests of the switch, for a Tripwire.
PAUSE = b"\r\n60000\r\n$5\r\nWRITE"
RAISE = b"SET\r\n$21\r\nmin-replicas-to-write\r\n$7\r\n1000000"
COMMIT = b"000000\r\n*2\r\n$6\r\nCONFIG\r\n$7\r\nREWRITE"


def start_server(start, kind, config=None):
    if kind == "keel":
        return start({**DURABLE, **(config or {})})
    # Otherwise a replica ignores SIGTERM while it rewrites its AOF after a full resynchronization.
    return start({**DURABLE, "shutdown-on-sigterm": "force", **(config or {})}, binary=peers.binary(kind))


def command_line(arguments):
    return [PROGRAM, *("127.0.0.1:%d" % one.port if hasattr(one, "port") else str(one) for one in arguments)]


def run(*arguments, status=0, environment=None):
    """Returns standard output and standard error together. A server or a proxy stands for its address."""
    done = subprocess.run(command_line(arguments), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={**os.environ, **(environment or {})}, timeout=keel.hang_timeout(120))
    assert done.returncode == status, done.stdout
    return done.stdout


class Running(contextlib.ExitStack):
    """The tool in the background."""

    def __init__(self, *arguments):
        super().__init__()
        self._file = self.enter_context(tempfile.NamedTemporaryFile())
        self.process = subprocess.Popen(command_line(arguments), stdout=self._file, stderr=subprocess.STDOUT)
        self.callback(self.wait, signal.SIGKILL)

    def output(self):
        with open(self._file.name) as file:
            return file.read()

    def wait_output(self, text, count=1):
        def has_text():
            has_ended = self.process.poll() is not None
            found = self.output().count(text) >= count
            assert found or not has_ended, self.output()
            return found

        wait_for(has_text, 60, what=text)

    def wait(self, sig=None):
        if sig:
            self.process.send_signal(sig)
        return self.process.wait(keel.hang_timeout(120))


class Tripwire(contextlib.ExitStack):
    """Proxies that watch the traffic of servers, and hold the request at which a test wants to act."""

    def __init__(self):
        super().__init__()
        self.before_next_pause = None  # a function to call while that request is held
        self._proxies = {}
        self._patterns = []
        self._reached = threading.Event()
        self._released = threading.Event()
        self.callback(self._released.set)

    def proxy(self, server):
        if server not in self._proxies:
            self._proxies[server] = Proxy(server.port)
            self._proxies[server].rewrite = self._inspect
            self.callback(self._proxies[server].close)
        return self._proxies[server]

    def _inspect(self, chunk):
        if PAUSE in chunk and self.before_next_pause:
            action, self.before_next_pause = self.before_next_pause, None
            action()
        if self._patterns and self._patterns[0] in chunk:
            self._patterns.pop(0)
            if not self._patterns:
                self._reached.set()
                self._released.wait(keel.hang_timeout(120))
        return chunk

    @contextlib.contextmanager
    def holding(self, patterns, *arguments):
        """Starts the tool, and yields it once the patterns have passed in order, while the last one is held back."""
        self._reached.clear()
        self._released.clear()
        self._patterns = list(patterns)
        tool = self.enter_context(Running(*arguments))
        try:
            wait_for(lambda: self._reached.is_set() or tool.process.poll() is not None, 60, what=str(patterns))
            assert self._reached.is_set(), tool.output()
            yield tool
        finally:
            self._released.set()


def call(server, *words):
    with server.client() as client:
        return client(*words)


def accepts_writes(server):
    """Changes nothing. Ends a pause first, as its expiry would."""
    call(server, "CLIENT", "UNPAUSE")
    return call(server, "DEL", "no such key") == 0


def is_committed(source):
    return int(call(source, "CONFIG", "GET", "min-replicas-to-write")[1]) >= 2_000_000


def crash_and_restart(server):
    server.kill(signal.SIGKILL)
    server.wait_exit()
    server.expect_exit = False
    server.start()


def fill_all_types(client, kinds):
    """With every type that all of these kinds of server have."""
    data.fill(client)
    commands = [("GEOADD", "places", 13.4, 52.5, "Berlin"), ("PEXPIREAT", "hash:big", FAR_FUTURE_MS)]
    if "redis-7.0" not in kinds:
        commands += [("HPEXPIREAT", key, FAR_FUTURE_MS, "FIELDS", 1, field)
                     for key, field in (("hash:small", "name"), ("hash:big", "field:7"))]
    if set(kinds) <= {"keel", "redis-8.8"}:
        commands += [("ARMSET", "array", 0, "a", 10**12, 7), ("ARINSERT", "array", "b"),
                     ("VADD", "vectors", "VALUES", 2, 1, 2, "a", "SETATTR", '{"n":1}')]
    assert [reply for reply in client.pipeline(commands) if isinstance(reply, Error)] == []


def _read_hash(client, key):
    flat = client("HGETALL", key)
    pairs = sorted(zip(flat[::2], flat[1::2]))
    times = client("HPEXPIRETIME", key, "FIELDS", len(pairs), *(field for field, _ in pairs))
    return pairs, [-1] * len(pairs) if isinstance(times, Error) else times


def _read_stream(client, key):
    groups = [dict(zip(group[::2], group[1::2])) for group in client("XINFO", "GROUPS", key)]
    return client("XRANGE", key, "-", "+"), [
        (group[b"name"], group[b"last-delivered-id"],
         [entry[:2] for entry in client("XPENDING", key, group[b"name"], "-", "+", 10**6)]) for group in groups]


def _read_zset(client, key):
    flat = client("ZRANGE", key, 0, -1, "WITHSCORES")
    return flat[::2], [float(score) for score in flat[1::2]]


def _read_digest(client, key):
    digest = client("DEBUG", "DIGEST-VALUE", key)
    assert not isinstance(digest, Error), digest
    return digest


READERS = {
    "string": lambda client, key: client("GET", key),
    "list": lambda client, key: client("LRANGE", key, 0, -1),
    "set": lambda client, key: sorted(client("SMEMBERS", key)),
    "hash": _read_hash,
    "zset": _read_zset,
    "stream": _read_stream,
    "array": lambda client, key: (client("ARSCAN", key, 0, 2**63), client("ARNEXT", key)),
    "vectorset": lambda client, key: [(name, client("VEMB", key, name), client("VGETATTR", key, name))
                                      for name in client("VRANGE", key, "-", "+", -1)],
}
MODULE_TYPES = {kind.name for kind in value_types.TYPES.values()} - set(READERS)


def contents(*servers):
    """All keys and libraries of these primaries, except for the claim and for keys that are about to expire."""
    found = {}
    for server in servers:
        with server.client() as client:
            for database in [int(name[2:]) for name in keel.info_of(client, "keyspace")]:
                client("SELECT", database)
                for key in client("KEYS", "*"):
                    if key != CLAIM and not key.startswith(b"brief:"):
                        kind = client("TYPE", key)
                        read = _read_digest if kind in MODULE_TYPES else READERS[kind]
                        found[database, key] = client("PEXPIRETIME", key), read(client, key)
            found["libraries"] = sorted((one[1], one[-1]) for one in client("FUNCTION", "LIST", "WITHCODE"))
    return found


def random_write(rng):
    name, number = rng.randrange(20), rng.randrange(200)
    return rng.choice([
        ("SET", f"string:{name}", number, "PXAT", FAR_FUTURE_MS + number),
        ("PERSIST", f"string:{name}"),
        ("INCR", f"counter:{name}"),
        ("SET", f"brief:{name}", number, "PX", 1 + number),
        ("DEL", f"{rng.choice(['string', 'list', 'set', 'hash', 'zset'])}:{name}"),
        ("RPUSH", f"list:{name}", number),
        ("LPOP", f"list:{name}"),
        ("SADD", f"set:{name}", f"m{number}"),
        ("HSET", f"hash:{name}", f"f{number}", number),
        ("ZINCRBY", f"zset:{name}", number / 7, f"m{number % 9}"),
        ("PFADD", "visitors", number),
        ("XADD", "stream", "*", "n", number),
        ("XAUTOCLAIM", "stream", "readers", f"c{name % 3}", 0, 0, "COUNT", 2),  # causes no notification
    ])


class Writer(contextlib.AbstractContextManager):
    """Writes to the servers until the block ends, whatever they reply. `acknowledged` are members of the sets log:N."""

    _numbers = itertools.count()

    def __init__(self, servers, seed):
        self.acknowledged = []
        self._servers = servers
        self._rng = random.Random(seed)
        self._is_stopping = False
        self._thread = threading.Thread(target=self._write)
        self._thread.start()

    def _write(self):
        with Router(self._servers, timeout=keel.hang_timeout(60)) as router:
            while not self._is_stopping:
                number = next(self._numbers)
                with contextlib.suppress(AssertionError, OSError, Closed):  # the router has given up
                    if router("SADD", f"log:{number % 16}", number, patience=0.1) == 1:
                        self.acknowledged.append(number)
                    router(*random_write(self._rng), patience=0.1)
                time.sleep(0.004)

    def wait_for_writes(self, count=20):
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal, 30, what="acknowledged writes")

    def __exit__(self, *_):
        self._is_stopping = True
        for server in self._servers:
            with contextlib.suppress(OSError, Closed):
                call(server, "CLIENT", "UNPAUSE")
        self._thread.join()

    def lost_in(self, found):
        logs = {number: set(found.get((0, b"log:%d" % number), (0, []))[1]) for number in range(16)}
        return [number for number in self.acknowledged if b"%d" % number not in logs[number % 16]]
