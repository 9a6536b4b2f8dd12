# SPDX-License-Identifier: BSD-3-Clause
"""A failed check, and waiting for a condition that must eventually hold."""
import enum
import time
from collections.abc import Callable

# Seconds after which a condition counts as never holding. It is generous because the machine may be loaded.
PATIENCE = 60.0
MIN_POLL_INTERVAL = 0.025
MAX_POLL_INTERVAL = 0.5


class Check(enum.Enum):
    WRITES = "every promised write exists exactly once"
    PRIMARY = "each shard has one writable primary"
    AVAILABILITY = "a healthy majority serves writes while a fault lasts"
    REPLIES = "every request gets a reply, a redirection or a closed connection"
    REPLICAS = "replicas are equal to their primary"
    RESTART = "every node restarts from its own files"
    PROCESS = "no server exits or hangs unexpectedly"
    COMMAND = "operator commands take effect"
    CLIENTS = "clients make progress and get only expected errors"
    MIGRATIONS = "each migration ends with one owner of its slots and keys"
    TIER = "a node with a tier keeps its values there"
    LINEARIZABLE = "the history of each key is linearizable"
    SESSIONS = "reads with AFTER or MAXAGE see what they must"
    DURABLE = "orders and locks keep their confirmed values"
    MEMORY = "the cache evicts, and no order or lock gets OOM"
    FEED = "the change feed rebuilds the orders exactly"
    QUERIES = "a query over all shards returns what one server would, or an error"
    INDEXES = "all nodes have the indexes that were created and not dropped"
    SITES = "all servers of all sites have the same shared keys"
    INCREMENTS = "a confirmed increment counts once, and no other more often"
    DELIVERY = "a write that a ready site acknowledged reaches all sites, or is listed as lost"
    TRANSACTIONS = "every site shows a transaction whole or not at all"
    LINKS = "the links between sites report a fault, and are up after it"
    HISTORY = "connected sites drop their history and their expired keys"
    HANDOVER = "a pod hands the primary role over before it stops"
    READINESS = "a pod is ready when its shard can rely on it"
    SECRET = "the password is on no command line, in no log and on no volume"
    SHOP = "each service of the shop has exactly its acknowledged data"
    BACKUP = "a restore has exactly the data that was acknowledged at its time"
    PERMISSIONS = "the documented ACL rules suffice"
    COVERAGE = "the run has used every feature"
    FLAT = "memory, descriptors, disk use and latency stay flat"


class Violation(Exception):
    def __init__(self, check: Check, detail: str) -> None:
        super().__init__(f"{check.value}: {detail}")
        self.check = check


class CommandFailed(Exception):
    """A node answered an operator's command with an error, or did not answer."""


def poll(problem: Callable[[], str | None], seconds: float) -> str | None:
    """Calls `problem` until it returns None. Returns the last problem if the time runs out."""
    deadline = time.monotonic() + seconds
    interval = MIN_POLL_INTERVAL
    while True:
        try:
            found = problem()
        except CommandFailed as error:
            found = str(error)
        if found is None or time.monotonic() > deadline:
            return found
        time.sleep(interval)
        interval = min(1.4 * interval, MAX_POLL_INTERVAL)


def require_within(check: Check, seconds: float, problem: Callable[[], str | None]) -> None:
    found = poll(problem, seconds)
    if found is not None:
        raise Violation(check, f"after {seconds:.0f} s, {found}")


def require(check: Check, problem: Callable[[], str | None]) -> None:
    require_within(check, PATIENCE, problem)


def extend_patience(seconds: float) -> None:
    """Adds the timeouts of a seed's settings to each require(). A process runs one seed."""
    global PATIENCE
    PATIENCE += seconds
