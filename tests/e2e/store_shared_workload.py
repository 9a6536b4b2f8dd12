# SPDX-License-Identifier: BSD-3-Clause
"""keel clients and an SQL application that write the same rows, and the oracle for the table. It never asks keel.

Each round gives every cell one writer, so the order of its writes is known. The next round chooses again: the
application then updates cells that a client has written before.

Invariants:
  1. A cell that no client has written in this round has the type and the binary form that the application last saw.
     The application checks a row before each update, which would otherwise hide an overwrite.
  2. A cell that a client has written has the last acknowledged value, or a later one whose outcome is unknown.
  3. The column that a trigger increments never decreases.
"""
import collections
import concurrent.futures
import contextlib
import random
import threading
import time

import keel
from resp import Error
from store_shared_table import COUNTERS
from store_workload import REFUSALS, UNKNOWN_OUTCOMES, Client

CLIENTS = len(COUNTERS)
APPLICATION = CLIENTS  # its number as a writer
UNCHANGED = "unchanged"


class Violation(AssertionError):
    pass


class Workload:
    """One round, which begins without pending keys. Hold `lock` to use the database or to change the columns."""

    def __init__(self, table, servers, seed):
        self.table, self.servers, self.seed = table, servers, seed
        self.lock = threading.RLock()
        self.cells = table.read(table.columns())  # as the application last saw them
        self.rows = sorted(self.cells, key=str)
        rng = random.Random(seed)
        self.writers = {(row, column): rng.choice([*range(CLIENTS), *[APPLICATION] * CLIENTS])
                        for row in self.rows for column in table.shared}
        self.client_columns = dict(table.shared)  # clients read it without the lock, so it is only ever replaced
        self.possible = collections.defaultdict(dict)  # for each row and column, the texts that invariant 2 allows
        self.successes = [0] * (CLIENTS + 1)
        self.requests = [0] * CLIENTS
        self.errors = collections.Counter()
        self.outdated_reads = 0  # the cached row differed from the table, so saving all of it would have been wrong
        self._loss_epoch = 0  # odd while acknowledged writes may be lost
        self._stop = threading.Event()
        self._threads = []

    @contextlib.contextmanager
    def running(self):
        with concurrent.futures.ThreadPoolExecutor(CLIENTS + 1) as pool:
            self._threads = [pool.submit(self._run_client, number) for number in range(CLIENTS)] + [pool.submit(self._run_application)]
            try:
                yield
            finally:
                self._stop.set()
        self._raise_failure()

    def wait_for(self, condition, what):
        keel.wait_for(lambda: self._raise_failure() or condition(), 40, what=what)

    def progress(self, count=8, counts=None):
        """Waits for successful writes of each client and of the application."""
        counts = counts or self.successes
        goals = [done + count for done in counts]
        self.wait_for(lambda: all(done >= goal for done, goal in zip(counts, goals)), "progress of each writer")

    @contextlib.contextmanager
    def losing_writes(self):
        self._loss_epoch += 1
        yield
        self._loss_epoch += 1

    def stop_writing(self, column):
        self.client_columns = {name: kind for name, kind in self.client_columns.items() if name != column}
        self.progress(1, self.requests)

    def rename(self, old, new):
        """Clients have stopped writing the column. Without `new`, it is forgotten."""
        for columns in self.table.shared, *self.cells.values(), *self.possible.values():
            if old in columns:
                value = columns.pop(old)
                columns.update({new: value} if new else {})
        self.writers.update({(row, new): self.writers.get((row, old), APPLICATION) for row in self.rows})

    def check(self):
        """The writers have stopped, and no key is pending."""
        rows = self.table.read(self.table.columns())
        if rows.keys() != self.cells.keys():
            raise Violation(f"rows were inserted or deleted: {rows.keys() ^ self.cells.keys()}")
        for row, cells in rows.items():
            self._check_row(row, cells)

    def _check_row(self, row, cells):
        for column, cell in cells.items():
            before, possible = self.cells[row][column], self.possible[row].get(column, {UNCHANGED})
            if column == "revision":
                is_right = int(cell.value or 0) >= int(before.value or 0)
            else:
                is_right = any(cell == before if text is UNCHANGED else cell.has_text(text) for text in possible)
            if not is_right:
                cause = "no client wrote it" if possible == {UNCHANGED} else f"a client's writes allow {possible}"
                raise Violation(f"{column} of {self.table.key(row)} was {before} and is {cell}, but {cause}")

    def _raise_failure(self):
        for thread in self._threads:
            if thread.done():
                thread.result()

    def _pause(self, rng, writer):
        """Returns whether to continue. A writer slows down during a long event, which limits the CPU time."""
        return not self._stop.wait(rng.uniform(0, min(0.005 + self.successes[writer] ** 2 / 50000, 0.1)))

    def _choose_row(self, rng):
        return rng.choice(self.rows[:3] if rng.random() < 0.4 else self.rows)

    def _columns_of(self, writer, row, columns):
        return [column for column in columns if self.writers.get((row, column), APPLICATION) == writer]

    def _run_application(self):
        rng = random.Random(f"{self.seed} application")
        while self._pause(rng, APPLICATION):
            with self.lock, self.table.transaction():
                self._update(rng, self._choose_row(rng))
                time.sleep(rng.choice([0, 0, 0.003]))  # so that a save waits for the row's lock
            self.successes[APPLICATION] += 1

    def _update(self, rng, row):
        own = self._columns_of(APPLICATION, row, self.table.shared)
        self._check_row(row, self.table.read([*own, "token", "revision"], row)[row])
        values = {column: self.table.literal(rng, column) for column in rng.sample(own, min(len(own), 2))}
        values["token"] = f"'{rng.random()}'"
        assignments = ", ".join(f"{column} = {value}" for column, value in values.items())
        self.table.database.sql(f"UPDATE items SET {assignments} WHERE {self.table.condition(row)}")
        self.cells[row].update(self.table.read([*values, "revision"], row)[row])

    def _run_client(self, number):
        rng = random.Random(f"{self.seed} {number}")
        with contextlib.closing(Client(self.servers)) as client:
            while self._pause(rng, number):
                row, kinds = self._choose_row(rng), self.client_columns
                own = self._columns_of(number, row, kinds)
                choice = rng.random()
                if choice < 0.2:
                    self._read(client, row)
                elif choice < 0.6 or not own:
                    self._increment(client, number, row, rng.randint(1, 1000))
                elif choice < 0.7:
                    self._write(client, number, row, {rng.choice(own): None})
                else:
                    columns = rng.sample(own, min(len(own), rng.randint(1, 2)))
                    self._write(client, number, row, {column: rng.choice(self.table.texts[kinds[column]]) for column in columns})
                self.requests[number] += 1

    def _send(self, client, command, row, *arguments):
        """Returns the reply, and whether it is a guarantee."""
        epoch = self._loss_epoch
        reply = client.send(self.servers[0].port, (command, self.table.key(row), *arguments))
        if isinstance(reply, Error):
            assert reply.code in REFUSALS | UNKNOWN_OUTCOMES | {"OOM", "READONLY", "STOREMISS"}, f"{command} {row} {arguments}: {reply}"
            self.errors[reply.code] += 1
            self._stop.wait(0.02)
        return reply, epoch == self._loss_epoch and epoch % 2 == 0 and not isinstance(reply, Error)

    def _record(self, row, column, texts, is_guaranteed):
        self.possible[row][column] = texts if is_guaranteed else texts | self.possible[row].get(column, {UNCHANGED})

    def _read(self, client, row):
        reply, _ = self._send(client, "HGET", row, "token")
        self.outdated_reads += not isinstance(reply, Error) and reply != self.cells[row]["token"].value

    def _increment(self, client, number, row, amount):
        column = COUNTERS[number]
        reply, is_guaranteed = self._send(client, "HINCRBY", row, column, amount)
        bases = [self.cells[row][column].value if text is UNCHANGED else text for text in self.possible[row].get(column, {UNCHANGED})]
        sums = {b"%d" % (int(base or 0) + amount) for base in bases}
        if not isinstance(reply, Error):
            if b"%d" % reply not in sums:
                raise Violation(f"{column} of {self.table.key(row)} was one of {bases}, but adding {amount} gave {reply}")
            self._record(row, column, {b"%d" % reply}, is_guaranteed)
            self.successes[number] += 1
        elif reply.code in UNKNOWN_OUTCOMES:
            self._record(row, column, sums, False)

    def _write(self, client, number, row, texts):
        is_delete = None in texts.values()
        arguments = list(texts) if is_delete else [part for pair in texts.items() for part in pair]
        reply, is_guaranteed = self._send(client, "HDEL" if is_delete else "HSET", row, *arguments)
        if reply.code not in UNKNOWN_OUTCOMES if isinstance(reply, Error) else is_delete and reply == 0:
            return
        for column, text in texts.items():
            self._record(row, column, {text}, is_guaranteed)
        self.successes[number] += not isinstance(reply, Error)
