# SPDX-License-Identifier: BSD-3-Clause
"""Measures backing stores with keel-store.

    tools/bench store [--server BINARY] [--connector BINARY] [--only PART] [--keys N] [--rows N] [--pending N]

    reads     hits, misses, a stampede, and invalidation by NOTIFY
    writes    write-behind and write-through, compared with the bare driver. TMPDIR selects the disk
    hashes    write-behind HINCRBY of one field of a cached row: rows saved per second, and server CPU per write
    queue     memory and the longest stall with many pending keys. A stall is the CPU time between two polls for requests

It starts SQLite and PostgreSQL with the helpers of tests/e2e, so run tools/test once before. Values have 100 bytes.
Read latencies include a Python client, and need an idle machine. The application's query is prepared, like the connector's.
"""
import argparse
import contextlib
import importlib
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, Callable

from .cpu_time import main_thread_ms
from .launcher import interrupt_on_sigterm
from .options import KEEL_SERVER, RELEASE, ROOT
from .store_write_speed import BATCH, VALUE, measure_hashes, measure_queue, measure_writes

QUERY = "SELECT name FROM users WHERE id = "


def report_latency(name: str, seconds: list[float]) -> None:
    percentiles = statistics.quantiles(seconds, n=100)
    print("  %-42s median %.3f ms, p99 %.3f ms" % (name, percentiles[49] * 1000, percentiles[98] * 1000))


def measure_hits(server: Any, client: Any) -> None:
    requests = 200_000
    client("SET", "mine:0", client("GET", "user:0"), "EX", 300)
    costs: dict[str, list[float]] = {"user:0": [], "mine:0": []}
    for key in list(costs) * 5:
        before = main_thread_ms(server.pid)
        subprocess.run(["redis-benchmark", "-h", "127.0.0.1", "-p", str(server.port), "-n", str(requests), "-P", "16", "GET", key],
                       check=True, capture_output=True, timeout=120)
        costs[key].append((main_thread_ms(server.pid) - before) * 1e6 / requests)
    backed, plain = (statistics.median(runs) for runs in costs.values())
    print("  %-42s %.0f ns; another key with a TTL %.0f ns (%+.1f %%)"
          % ("hit, server CPU, pipeline of 16", backed, plain, (backed / plain - 1) * 100))


def measure_misses(client: Any, database: Any, query: str, keys: int) -> None:
    def select(number: int) -> Any:
        return database.sql(query, number)[0][0].encode()

    def cache_aside(number: int) -> Any:
        value = client("GET", f"mine:{number}") or select(number)
        client("SET", f"mine:{number}", value, "EX", 300)
        return value

    reads: dict[str, Callable[[int], Any]] = {"miss, read-through": lambda number: client("GET", f"user:{number}"),
                                              "miss, the application's GET, SELECT, SET": cache_aside, "SELECT alone": select}
    times: dict[str, list[float]] = {name: [] for name in reads}
    for number in range(1, keys + 1):
        for name, read in reads.items():
            begin = time.perf_counter()
            value = read(number)
            times[name].append(time.perf_counter() - begin)
            assert value == VALUE, value
    for name, seconds in times.items():
        report_latency(name, seconds)


def measure_stampede(keel: Any, server: Any, client: Any, database: Any) -> None:
    def counter(name: str) -> int:
        return int(dict(pair.split("=") for pair in keel.info_of(client, "stores")["store_users"].split(","))[name])

    client("DEL", "user:1")
    loads, misses = counter("loads"), counter("misses")
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(server.client()) for _ in range(1000)]
        with database.frozen():  # so that all of them miss
            for reader in readers:
                reader.send("GET", "user:1")
            keel.wait_for(lambda: counter("misses") >= misses + len(readers))
        assert all(reader.read() == VALUE for reader in readers)
    print("  %-42s %d" % ("queries when 1,000 clients miss one key", counter("loads") - loads))


def measure_invalidation(server: Any, database: Any) -> None:
    seconds = []
    with server.client(resp=3) as client:
        client("CLIENT", "TRACKING", "ON")
        for number in range(1000):
            client("GET", "user:1")
            database.sql("BEGIN; UPDATE users SET name = ? WHERE id = 1", str(number))
            begin = time.perf_counter()
            database.sql("COMMIT")
            message = client.read()
            seconds.append(time.perf_counter() - begin)
            assert message == [b"invalidate", [b"user:1"]], message
    report_latency("COMMIT (no fsync) to a tracking client", seconds)


def measure_reads(is_postgres: bool, keys: int) -> None:
    keel, databases = map(importlib.import_module, ["keel", "store_databases"])
    print("Reads from", "PostgreSQL" if is_postgres else "SQLite")
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="keel-bench-")))
        database = stack.enter_context(contextlib.closing(databases.Postgres())) if is_postgres else databases.Sqlite(directory)
        if is_postgres:
            database.create_tables()
            database.sql(f"PREPARE own AS {QUERY}$1")
        database.add_users(range(keys + 1))
        database.sql("UPDATE users SET name = ?", VALUE.decode())
        server = keel.Server({"backing-store": "users user: read-through timeout 20000", "loglevel": "notice"})
        stack.callback(server.stop)
        client = stack.enter_context(server.client())
        lines = [f"server 127.0.0.1:{server.port}", *database.lines("users", QUERY + "$key"), "listen users changed" if is_postgres else ""]
        connector = stack.enter_context(contextlib.closing(databases.Connector(directory, lines).start()))
        connector.wait_log("the database is ready", 2)
        if is_postgres:
            database.sql(connector.command("--print-sql").stdout)
            connector.wait_log("NOTIFY is ready")
        measure_misses(client, database, "EXECUTE own(?)" if is_postgres else QUERY + "?", keys)
        measure_stampede(keel, server, client, database)
        if is_postgres:
            measure_invalidation(server, database)
        else:
            measure_hits(server, client)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tools/bench store", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--server", default=KEEL_SERVER)
    parser.add_argument("--connector", default=os.path.join(RELEASE, "tools", "keel-store"))
    parser.add_argument("--keys", type=int, default=2000, help="the number of misses, and of write-through SETs per client (2000)")
    parser.add_argument("--rows", type=int, default=300_000, help="the rows of each write-behind run (300000)")
    parser.add_argument("--pending", type=int, default=1_000_000, help="the keys of the part `queue` (1000000)")
    parser.add_argument("--only", choices=["reads", "writes", "hashes", "queue"])
    options = parser.parse_args(arguments)
    if options.keys < 100:
        parser.error("--keys must be at least 100")
    if any(count < BATCH or count % BATCH for count in (options.rows, options.pending)):
        parser.error(f"--rows and --pending must be positive multiples of {BATCH}")
    for program in (options.server, options.connector):
        if not os.path.exists(program):
            parser.error(f"{program} does not exist: run tools/start --build-only")
    interrupt_on_sigterm()
    os.environ.update(KEEL_SERVER=options.server, KEEL_STORE=options.connector)  # the helpers read these when imported
    sys.path.append(os.path.join(ROOT, "tests", "e2e"))
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(most_files, 4096), most_files))
    if options.only in (None, "reads"):
        for is_postgres in (False, True):
            measure_reads(is_postgres, options.keys)
    if options.only in (None, "writes"):
        measure_writes(options.rows, options.keys)
    if options.only in (None, "hashes"):
        measure_hashes(options.rows)
    if options.only in (None, "queue"):
        measure_queue(options.pending)
    return 0
