# SPDX-License-Identifier: BSD-3-Clause
"""Client threads that write counters, keys, queues, scripts and transactions at a bounded rate, and the reading of that data."""
import contextlib
import itertools
import random
import re
import threading
import time
from collections.abc import Iterator

from .clients import Client, Command, ErrorReply
from .ledger import Contents, Kind, Ledger, Write
from .node import Node
from .violation import Check, Violation, require

TAGS = [f"tag{number}" for number in range(12)]
SECONDS_BETWEEN_WRITES = 0.025
SECONDS_AFTER_ERROR = 0.3
SCRIPT = "redis.call('HINCRBY', KEYS[1], ARGV[1], 1) return redis.call('HINCRBY', KEYS[1], 'total', 1)"
# Errors that faults, failovers and migrations cause.
EXPECTED_ERROR = re.compile(r"MOVED|ASK|TRYAGAIN|CLUSTERDOWN|cluster is down|LOADING|MASTERDOWN|READONLY|NOREPLICAS|MISCONF|OOM|EXECABORT")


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


def read_contents(node: Node, tag: str) -> Contents:
    prefix = f"{{{tag}}}:"
    counter, keys, script, queue, done, debits, credits = node.pipeline([
        ("MULTI",), ("GET", prefix + "counter"), ("KEYS", prefix + "key:*"), ("HGETALL", prefix + "script"),
        *(("LRANGE", prefix + name, 0, -1) for name in ("queue", "done", "debits", "credits")), ("EXEC",)])[-1]
    runs = dict(zip(script[::2], map(int, script[1::2])))
    total = runs.pop("total", 0)
    return Contents(int(counter or 0), [key.rpartition(":")[2] for key in keys], queue, done, runs, total, debits, credits)


class Workload:
    """One thread per client. It starts paused. With `confirm`, WAIT follows most writes."""

    def __init__(self, clients: list[Client], ledger: Ledger, seed: int, confirm: bool) -> None:
        self.tags = TAGS  # an action can narrow this to concentrate the writes
        self.acknowledged = [0] * len(clients)
        self._confirm = confirm
        self._ledger = ledger
        self._last_errors = [""] * len(clients)
        self._unexpected_errors: list[str] = []
        self._running = threading.Event()
        self._busy = [threading.Lock() for _ in clients]
        for number, client in enumerate(clients):
            rng = random.Random(f"{seed}/client{number}")
            threading.Thread(target=self._run_client, args=(number, client, rng), daemon=True).start()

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
        goals = [count + writes for count in self.acknowledged]

        def problem() -> str | None:
            self.check_errors()
            stuck = [error for error, count, goal in zip(self._last_errors, self.acknowledged, goals) if count < goal]
            return f"a client cannot write: {stuck[0]}" if stuck else None
        require(Check.CLIENTS, problem)

    def check_errors(self) -> None:
        if self._unexpected_errors:
            raise Violation(Check.CLIENTS, self._unexpected_errors[0])

    def _run_client(self, number: int, client: Client, rng: random.Random) -> None:
        for sequence in itertools.count():
            self._running.wait()
            with self._busy[number]:
                if not self._running.is_set():
                    continue
                write = Write(rng.choice(list(Kind)), rng.choice(self.tags), f"c{number}-{sequence}")
                succeeded = self._attempt(number, client, write, confirm=self._confirm and rng.random() < 0.7)
            if not succeeded:
                time.sleep(SECONDS_AFTER_ERROR)
                with contextlib.suppress(Exception):  # the next request reports the error
                    client.recover()
            time.sleep(rng.uniform(0, 2 * SECONDS_BETWEEN_WRITES))

    def _attempt(self, number: int, client: Client, write: Write, confirm: bool) -> bool:
        lost_before = client.lost_replies
        try:
            write.reply = client.send(commands_of(write))
            write.acknowledged = True
            self.acknowledged[number] += 1
            # An LMOVE from an empty queue writes nothing, so WAIT says nothing about it.
            write.confirmed = confirm and write.reply is not None and client.confirm()
            return True
        except Exception as error:  # the cluster client also raises built-in exceptions while the topology changes
            self._last_errors[number] = f"{type(client).__name__}: {write.kind.value} on {{{write.tag}}}: {error!r}"
            if isinstance(error, ErrorReply) and not EXPECTED_ERROR.search(str(error)):
                self._unexpected_errors.append(self._last_errors[number])
            return False
        finally:
            write.attempts += client.lost_replies - lost_before
            self._ledger.record(write)
