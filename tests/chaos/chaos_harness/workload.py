# SPDX-License-Identifier: BSD-3-Clause
"""Client threads with a bounded rate; the writer of counters, keys, queues, scripts and transactions, and the reading of that data."""
import contextlib
import itertools
import random
import re
import threading
import time
from collections.abc import Iterator

from .clients import Client, Command, ErrorReply
from .driver import Driver
from .ledger import Contents, Kind, Ledger, Write
from .node import Server
from .pace import Pace
from .violation import Check, Violation, require

TAGS = [f"tag{number}" for number in range(12)]
SECONDS_BETWEEN_WRITES = 0.025
SECONDS_AFTER_ERROR = 0.3
SCRIPT = "redis.call('HINCRBY', KEYS[1], ARGV[1], 1) return redis.call('HINCRBY', KEYS[1], 'total', 1)"
# Errors that faults, failovers and migrations cause.
EXPECTED_ERROR = re.compile(r"MOVED|ASK|TRYAGAIN|CLUSTERDOWN|cluster is down|LOADING|MASTERDOWN|READONLY|NOREPLICAS|MISCONF|OOM|EXECABORT"
                            r"|UNCERTAIN|BUSY Redis|max number of clients")


def commands_of(write: Write) -> list[Command]:
    prefix = f"{{{write.tag}}}:"
    commands: dict[Kind, list[Command]] = {
        Kind.COUNTER: [("INCRBY", prefix + "counter", 1)],
        Kind.KEY: [("SET", prefix + "key:" + write.id, 1)],
        Kind.PUSH: [("RPUSH", prefix + "queue", write.id)],
        Kind.POP: [("LMOVE", prefix + "queue", prefix + "done", "LEFT", "RIGHT")],
        Kind.SCRIPT: [("EVAL", SCRIPT, 1, prefix + "script", write.id)],
        Kind.TRANSACTION: [("RPUSH", prefix + "debits", write.id), ("RPUSH", prefix + "credits", write.id)],
    }
    return commands[write.kind]


def read_contents(node: Server, tag: str) -> Contents:
    prefix = f"{{{tag}}}:"
    counter, keys, script, queue, done, debits, credits = node.pipeline([
        ("MULTI",), ("GET", prefix + "counter"), ("KEYS", prefix + "key:*"), ("HGETALL", prefix + "script"),
        *(("LRANGE", prefix + name, 0, -1) for name in ("queue", "done", "debits", "credits")), ("EXEC",)])[-1]
    runs = dict(zip(script[::2], map(int, script[1::2])))
    total = runs.pop("total", 0)
    return Contents(int(counter or 0), [key.rpartition(":")[2] for key in keys], queue, done, runs, total, debits, credits)


class LedgerWriter(Driver):
    """Records its writes in the ledger. With `confirm`, WAIT follows most of them."""

    def __init__(self, number: int, client: Client, ledger: Ledger, seed: int, confirm: bool) -> None:
        super().__init__(random.Random(f"{seed}/client{number}"), SECONDS_BETWEEN_WRITES, SECONDS_AFTER_ERROR)
        self._ids = (f"c{number}-{sequence}" for sequence in itertools.count())
        self._client = client
        self._ledger = ledger
        self._confirm = confirm
        self.expected_error = EXPECTED_ERROR

    def attempt(self, tags: list[str]) -> bool:
        client = self._client
        write = Write(self.rng.choice(list(Kind)), self.rng.choice(tags), next(self._ids))
        confirm = self._confirm and self.rng.random() < 0.7
        lost_before = client.lost_replies
        try:
            write.reply = client.send(commands_of(write))
            write.acknowledged = True
            # An LMOVE from an empty queue writes nothing, so WAIT says nothing about it.
            write.confirmed = confirm and write.reply is not None and client.confirm()
            return True
        except Exception as error:  # the cluster client also raises built-in exceptions while the topology changes
            self.last_error = f"{type(client).__name__}: {write.kind.value} on {{{write.tag}}}: {error!r}"
            if isinstance(error, ErrorReply) and not self.expected_error.search(str(error)):
                raise Violation(Check.CLIENTS, self.last_error) from None
            return False
        finally:
            write.attempts += client.lost_replies - lost_before
            self._ledger.record(write)

    def recover(self) -> None:
        with contextlib.suppress(Exception):  # the next request reports the error
            self._client.recover()


class Workload:
    """One thread per driver. It starts paused."""

    def __init__(self, drivers: list[Driver], pace: Pace | None = None) -> None:
        self.tags = TAGS  # an action can narrow this to concentrate the writes
        self._awaited = [driver for driver in drivers if driver.awaited]
        self._pace = pace
        self._errors: list[Exception] = []
        self._running = threading.Event()
        self._busy = [threading.Lock() for _ in drivers]
        for driver, busy in zip(drivers, self._busy):
            threading.Thread(target=self._run_driver, args=(driver, busy), daemon=True).start()

    def resume(self) -> None:
        self._running.set()

    def pause(self) -> None:
        """Returns when no request is in progress."""
        self._running.clear()
        for lock in self._busy:
            with lock:
                pass

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        self.pause()
        yield
        self.resume()

    def await_progress(self, writes: int = 10) -> None:
        goals = {driver: driver.successes + writes for driver in self._awaited}

        def problem() -> str | None:
            if self._pace:
                self._pace.speed_up()
            self.check_errors()
            stuck = [f"{driver.last_error}; {goal - driver.successes} of {writes} writes are missing"
                     for driver, goal in goals.items() if driver.successes < goal]
            return f"a client cannot write: {stuck[0]}" if stuck else None
        require(Check.CLIENTS, problem)

    def check_errors(self) -> None:
        if self._errors:
            raise self._errors[0]

    def _run_driver(self, driver: Driver, busy: threading.Lock) -> None:
        while True:
            self._running.wait()
            with busy:
                if not self._running.is_set():
                    continue
                try:
                    succeeded = driver.attempt(self.tags)
                except Exception as error:  # a violation, or a defect of the driver; the main thread reports it
                    self._errors.append(error)
                    succeeded = False
            if succeeded:
                driver.successes += 1
            else:
                time.sleep(driver.seconds_after_error)
                driver.recover()
            time.sleep(driver.rng.uniform(0, 2 * driver.seconds_between))
            if self._pace:
                self._pace.throttle()
