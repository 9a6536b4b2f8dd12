# SPDX-License-Identifier: BSD-3-Clause
"""Clients that increment, delete and read the counters of a backing store, and record a history for store_history.py.

All clients use a few shared keys. Each also advances through its private keys: every save writes a whole value, so a
row that was saved wrongly stays wrong only if it is not written again.
"""
import collections
import concurrent.futures
import contextlib
import itertools
import random
import threading

import keel
import store_history
from resp import Closed, Error
from store_history import UNKNOWN, Operation

CLIENTS = 4
SHARED_KEYS = 3
PRIVATE_KEYS = 24
REFUSALS = {"STOREDOWN", "STOREFULL", "STOREFENCED", "LOADING", "UNREACHABLE"}
UNKNOWN_OUTCOMES = {"UNCERTAIN", "DISCONNECTED"}


class Hashes:
    name, prefix, type = "users", "user:", "hash"
    deletes = ["delete"]

    def key(self, number):
        return f"user:{number}"

    def request(self, kind, key, amount):
        return {"increment": ("HINCRBY", key, "visits", amount), "delete": ("DEL", key), "read": ("HGET", key, "visits")}[kind]

    def rows(self, database):
        return {self.key(number): int(row[b"visits"]) for number, row in database.users().items()}


class Strings:
    name, prefix, type = "pages", "page:", "string"
    deletes = ["delete", "getdel"]
    TAGS = ["{a}", "{b}"]

    def key(self, number):
        return f"page:{self.TAGS[number % 2]}{number}"

    def request(self, kind, key, amount):
        return {"increment": ("INCRBY", key, amount), "delete": ("DEL", key), "getdel": ("GETDEL", key), "read": ("GET", key)}[kind]

    def rows(self, database):
        return {self.prefix + path: int(body) for path, body in database.pages().items()}


class Client:
    """Follows redirections, and never repeats a request that may have run. Connection failures become error replies."""

    def __init__(self, servers):
        self.servers = {server.port: server for server in servers}
        self.connections = {}

    def send(self, port, request):
        reply = self._exchange(port, [request])
        while isinstance(reply, Error) and reply.code in ("MOVED", "ASK"):
            reply = self._exchange(int(reply.rsplit(":", 1)[1]), [["ASKING"], request] if reply.code == "ASK" else [request])
        return reply

    def _exchange(self, port, requests):
        try:
            if port not in self.connections:
                self.connections[port] = self.servers[port].client()
            return self.connections[port].pipeline(requests)[-1]
        except (ConnectionError, Closed):
            if port not in self.connections:
                return Error("UNREACHABLE")
            self.connections.pop(port).close()
            return Error("DISCONNECTED")

    def close(self):
        for connection in self.connections.values():
            connection.close()


class Workload:
    """One round of load, which begins without pending keys. `targets` has the server of each client, and may be changed."""

    def __init__(self, store, database, servers, seed):
        self.store, self.database, self.servers, self.seed = store, database, servers, seed
        self.keys = [store.key(number) for number in range(SHARED_KEYS + CLIENTS * PRIVATE_KEYS)]
        self.initial = store.rows(database)
        self.targets = [servers[0]] * CLIENTS
        self.now = itertools.count().__next__
        self.history = []
        self.errors = collections.Counter()
        self._writes = [0] * CLIENTS
        self._stop = threading.Event()
        self._threads = []

    @contextlib.contextmanager
    def running(self):
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            self._threads = [pool.submit(self._run_client, number) for number in range(CLIENTS)]
            try:
                yield
            finally:
                self._stop.set()
        self._raise_client_failure()

    def wait_for(self, condition, what):
        keel.wait_for(lambda: self._raise_client_failure() or condition(), 40, what=what)

    def progress(self, writes=10):
        goals = [count + writes for count in self._writes]
        self.wait_for(lambda: all(count >= goal for count, goal in zip(self._writes, goals)), "successful writes of each client")

    def read_table(self, since):
        """The table must have all writes that were acknowledged before `since`."""
        earlier = [operation for operation in list(self.history) if operation.end < since]
        rows = self.store.rows(self.database)
        end = self.now()
        assert set(rows) <= set(self.keys)
        # A write without a result can still commit, until a later write of its key succeeds.
        last_write = {one.key: one.start for one in earlier if not one.is_read and one.result != UNKNOWN}
        starts = dict.fromkeys(self.keys, since)
        for one in earlier:
            if one.result == UNKNOWN and one.end > last_write.get(one.key, -1):
                starts[one.key] = min(starts[one.key], one.start)
        self.history.extend([Operation(key, "read", starts[key], end, rows.get(key)) for key in self.keys])
        return rows

    def read_keys(self, server):
        with contextlib.closing(Client(self.servers)) as client:
            reads = [keel.wait_for(lambda: self._perform(client, server, "read", key), what=f"a read of {key}") for key in self.keys]
        return {read.key: read.result for read in reads if read.result is not None}

    def forget(self, condition):
        self.history = [operation for operation in self.history if not condition(operation)]

    def check(self):
        store_history.check(self.initial, self.history)

    def _raise_client_failure(self):
        for thread in self._threads:
            if thread.done():
                thread.result()

    def _run_client(self, number):
        rng = random.Random(f"{self.seed} {number}")
        private = rng.sample(self.keys[SHARED_KEYS + number::CLIENTS], PRIVATE_KEYS)
        with contextlib.closing(Client(self.servers)) as client:
            while not self._stop.wait(rng.uniform(0, 0.004)):
                position = (self._writes[number] // 5 + rng.randrange(3)) % PRIVATE_KEYS
                key = self.keys[rng.randrange(SHARED_KEYS)] if rng.random() < 0.4 else private[position]
                if rng.random() < 0.1:  # so that the row is loaded again
                    client.send(self.targets[number].port, ("STORE", "INVALIDATE", self.store.name, key))
                kind, = rng.choices(["increment", rng.choice(self.store.deletes), "read"], [60, 25, 15])
                operation = self._perform(client, self.targets[number], kind, key, rng.randint(2, 1000))
                if not operation or operation.result == UNKNOWN:
                    self._stop.wait(0.02)
                elif not operation.is_read:
                    self._writes[number] += 1

    def _perform(self, client, server, kind, key, amount=0):
        """Returns the recorded operation, or None if the request had no effect and no result."""
        start = self.now()
        reply = client.send(server.port, self.store.request(kind, key, amount))
        if isinstance(reply, Error):
            assert reply.code in REFUSALS | UNKNOWN_OUTCOMES, f"{kind} of {key}: {reply}"
            self.errors[reply.code] += 1
            if reply.code in REFUSALS or kind == "read":
                return None
            result = UNKNOWN
        else:
            result = None if reply is None else int(reply)
        operation = Operation(key, kind, start, self.now(), result, amount, server.port)
        self.history.append(operation)
        return operation
