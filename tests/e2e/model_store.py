# SPDX-License-Identifier: BSD-3-Clause
"""An in-memory database with a fence table, and a connector that serves it from a thread.

    store = start_store(start, BEHIND)       # a server, and a connector for its store `s`
    store.hold()                             # from now on, batches with rows are passed to the test
    job = store.held()
    job.finish("FAILED", "timeout")          # without arguments, the job runs on the database
    job.execute()                            # a late commit

Rows have the full key names, and are bytes or dicts. The database rejects a batch that has the value BAD, or a row
after which `is_valid` fails. The connector asks for CHANGES, unless it plays a released one.
"""
import collections
import contextlib
import itertools
import threading

from clusters import slot_of
from group import QUICK, is_up, together
from keel import wait_for
from levels import AOF, code
from played_connector import NEVER, PlayedConnector, store_line
from resp import Closed

BEHIND, THROUGH = "write-behind", "write-through"
BAD = b"bad"
VIOLATION = b"violates a constraint"
Fence = collections.namedtuple("Fence", "token batch state", defaults=(b"", 0, b""))
Step = collections.namedtuple("Step", "key value changed is_new", defaults=(None, None))  # a row of a save job


def store_config(mode, options="", names="s"):
    """The store `h` has hashes. Unless the options set a delay, write-behind waits for STORE SYNC."""
    options = f"delay {NEVER} {options}" if mode == BEHIND else options
    lines = [store_line(name, options + (" type hash" if name == "h" else ""), mode) for name in names]
    return {**QUICK, **AOF, "hz": 100, "shutdown-timeout": 0, "backing-store": lines}


def start_store(start, mode, options="", config=None):
    return ModelConnector(start({**store_config(mode, options), **(config or {})}), Database()).ready()


def start_replica(start, store, mode, options=""):
    replica = start(dict(store_config(mode, options), replicaof=f"127.0.0.1 {store.server.port}"))
    together(store.server, replica)
    return ModelConnector(replica, store.database)


def disconnect(primary, replica):
    """The replica stays behind, because the primary denies it PSYNC."""
    assert primary("ACL", "SETUSER", "default", "-psync", "-sync") == "OK"
    assert primary("CLIENT", "KILL", "TYPE", "replica") == 1
    wait_for(lambda: not is_up(replica.server))


def marker(key, kind="deleted"):
    """The key that represents a pending delete, or the `changed` fields of a pending hash."""
    slot = slot_of(key)
    return f"keel:{kind}:{{{next(n for n in itertools.count() if slot_of(n) == slot)}}}{key}".encode()


def has_no_reply(client):
    return client.drain(0.03) == b""


class Database:
    def __init__(self):
        self.lock = threading.Lock()
        self.rows = {}
        self.fences = collections.defaultdict(Fence)
        self.rejected_values = [BAD]
        self.is_valid = lambda rows: True
        self.defaults = {}  # of an inserted hash
        self.loads = []
        self.batches = []  # committed, and not empty

    def load(self, key):
        self.loads.append(key)
        row = self.rows.get(key)
        if isinstance(row, dict):
            return ["FIELDS", *itertools.chain(*row.items())]
        return ["ABSENT"] if row is None else ["VALUE", row]

    def fence(self, name, shard, expected, token):
        row = self.fences[name, shard]
        if row.token == expected != token:
            row = self.fences[name, shard] = Fence(token, 0, row.state)
        return ["FENCE", row.token, row.state]

    def save(self, name, shard, fence, steps):
        current = self.fences[name, shard]
        if current.token != fence.token or current.batch >= fence.batch:
            return ["FENCED"]
        after = dict(self.rows)
        for step in steps:
            if step.value in self.rejected_values or not self._apply(after, step) or not self.is_valid(after):
                return ["REJECTED", VIOLATION]
        self.fences[name, shard] = fence
        for key in {step.key for step in steps}:
            if key in after:
                self.rows[key] = after[key]
            else:
                self.rows.pop(key, None)
        if steps:
            self.batches.append({step.key: step.value for step in steps})
        return ["SAVED"]

    def _apply(self, rows, step):
        if step.value is None:
            rows.pop(step.key, None)
        elif step.changed is None:
            rows[step.key] = step.value
        elif step.key in rows or step.is_new:
            kept = {field: value for field, value in rows.get(step.key, self.defaults).items() if field not in step.changed}
            rows[step.key] = kept | {field: value for field, value in step.value.items() if field in step.changed}
        else:
            return False
        return True


class Job:
    def __init__(self, connector, client, fields):
        self.name, self.database, self.client = connector.name, connector.database, client
        self.id, self.kind, *self.arguments = fields
        self.steps = [Step(self._full(key), dict(zip(value[::2], value[1::2])) if isinstance(value, list) else value, *rest)
                      for key, value, *rest in (self.arguments[-1] if self.kind == b"save" else [])]
        self.rows = {step.key: step.value for step in self.steps}

    def _full(self, key):
        return self.name + ":" + key.decode(errors="surrogateescape")

    def execute(self):
        with self.database.lock:
            if self.kind == b"load":
                return self.database.load(self._full(*self.arguments))
            if self.kind == b"fence":
                return self.database.fence(self.name, *self.arguments)
            return self.database.save(self.name, self.arguments[0], Fence(*self.arguments[1:4]), self.steps)

    def finish(self, *result):
        return self.client("STORE", "DONE", self.id, *(result or self.execute()))


class ModelConnector(PlayedConnector):
    """It reconnects after a restart. A held job keeps its connection, and the thread continues on a new one."""

    def __init__(self, server, database, name="s", hold=None, login=(), is_released=False):
        super().__init__(server, name)
        self.database, self.rows = database, database.rows
        self.is_down = False  # all jobs fail
        self.options = [] if is_released else ["CHANGES"]
        self._login = login
        self._should_hold = hold
        self._held = collections.deque()
        self._lock = threading.Lock()
        self._ended = threading.Event()
        thread = threading.Thread(target=self._run, daemon=True)
        thread.start()
        server.at_end(thread.join)
        server.at_end(self._ended.set)

    def _run(self):
        with contextlib.ExitStack() as connections:
            while not self._ended.wait(0.005):
                with contextlib.suppress(OSError, Closed):
                    self._work(connections.enter_context(self.server.client(timeout=NEVER)))

    def _work(self, client):
        if self._login:
            assert client("AUTH", *self._login) == "OK"
        while isinstance(jobs := client("STORE", "NEXT", self.name, "BLOCK", 0, *self.options), list):
            for fields in jobs:
                job = Job(self, client, fields)
                assert self.options or (len(job.rows) == len(job.steps) and all(step.changed is None for step in job.steps))
                with self._lock:
                    if self._should_hold and self._should_hold(job):
                        self._held.append(job)
                        return
                job.finish(*(["FAILED", "connection refused"] if self.is_down else []))
        client.close()

    def hold(self, condition=lambda job: job.rows):
        self._should_hold = condition

    def held(self):
        wait_for(lambda: self._held, pause=0.002, what="a held job")
        return self._held.popleft()

    def release(self):
        """Stops holding, and runs the jobs that the test has not taken."""
        with self._lock:
            self._should_hold = None
        while self._held:
            with contextlib.suppress(OSError, Closed):
                self._held.popleft().finish()

    def ready(self):
        self.wait_info(fence="held")
        return self

    def __call__(self, *words):
        """The reply on a new connection. Of an error, only the code."""
        with self.server.client() as c:
            return code(c(*words))

    def send(self, *words):
        """A new connection, whose reply is still to be read."""
        client = self.server.client()
        self.server.at_end(client.close)
        client.send(*words)
        return client

    def sync(self, timeout_ms=0):
        return self("STORE", "SYNC", self.name, timeout_ms)

    def start_batch(self):
        """The held job for the pending keys of a write-behind store."""
        self.hold()
        self.send("STORE", "SYNC", self.name, 0)
        return self.held()

    def failed(self):
        return sorted(key.decode() for key, _ in self("STORE", "FAILED", self.name))
