# SPDX-License-Identifier: BSD-3-Clause
"""Expiry with many databases."""
import contextlib
import os
import shutil
import sys

import pytest

import keel

sys.path.append(os.path.join(keel.ROOT, "tools"))
from benchmarks.gate import CountedServer  # noqa: E402

pytestmark = keel.keel_only


def instructions_for_sets(databases):
    with contextlib.ExitStack() as stack:
        server = CountedServer(stack, keel.BINARY, {"databases": databases})
        keel.wait_for(lambda: server.ask("PING") == b"+PONG\r\n", 60)
        server.ask("DEBUG", "PAUSE-CRON", 1)
        server.count()
        for i in range(200):  # one in each event-loop iteration; every second key expires
            assert server.ask("SET", i, 1, "PX", 1 if i % 2 else 10**6) == b"+OK\r\n"
        return server.count()


@pytest.mark.skipif(keel.SANITIZED or not shutil.which("valgrind"), reason="needs valgrind and no sanitizer")
def test_the_cost_of_a_ttl_does_not_depend_on_the_number_of_databases():
    assert instructions_for_sets(10000) < 2 * instructions_for_sets(16)


def test_keys_expire_in_every_database_also_after_swapdb(start):
    server = start({"databases": 1000})
    with server.client() as c:
        for database in range(0, 1000, 37):
            c.pipeline([("SELECT", database), ("SET", "k", 1, "PX", 200)])
            c("SWAPDB", database, max(database - 1, 0))
    keel.wait_for(lambda: server.info("keyspace") == {}, what="all keys to expire")
