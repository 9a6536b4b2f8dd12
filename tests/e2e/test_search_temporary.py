# SPDX-License-Identifier: BSD-3-Clause
"""A TEMPORARY index deletes its documents, but only when that was asked for and permitted."""
import concurrent.futures
import os
import time

from backups import SERVER_CONFIG, address
from indexes import documents, names, run
from keel import keel_only, plain_only, wait_for
from levels import code

pytestmark = keel_only


def temporary(name, seconds, options=""):
    return f"FT.CREATE {name} PREFIX 1 doc: TEMPORARY {seconds} {options} SCHEMA n NUMERIC".split()


def wait_until_an_index_expires(c, seconds):
    run(c, f"FT.CREATE timer PREFIX 1 none: TEMPORARY {seconds} SCHEMA n TAG")
    wait_for(lambda: "timer" not in names(c), 30)


def test_it_cannot_skip_the_scan(c):
    assert "cannot be used with SKIPINITIALSCAN" in c(*temporary("i", 999, "SKIPINITIALSCAN"))
    assert names(c) == []


def test_it_needs_the_permissions_of_a_drop(start):
    users = {"safe": "~* +@all -@dangerous", "split": "~* +ft.create (~other:* +ft.dropindex)",
             "owner": "~doc:* +ft.create +ft.dropindex"}
    with start({"user": [f"{name} on nopass {rules}" for name, rules in users.items()]}).client() as c:
        for name in users:
            run(c, ["AUTH", name, "any"], f"FT.CREATE {name} PREFIX 1 doc: SCHEMA n TAG")
            assert code(c(*temporary("i", 999))) == ("OK" if name == "owner" else "NOPERM")


def test_any_command_is_a_use_and_the_drop_is_logged(start):
    server = start()
    uses = ["FT.INFO a", "FT.GET b doc:0", "FT.SYNDUMP c", "FT.ALIASUPDATE alias d"]
    with server.client() as c:
        run(c, "MULTI", *documents(3), *(temporary(name, 4) for name in [*"abcd", "unused"]), "EXEC")
        wait_for(lambda: run(c, *uses) and "unused" not in names(c), 30)
        assert (names(c), c("DBSIZE")) == (list("abcd"), 0)
    server.wait_log("of database 0 and deleting 3 documents")


def test_an_idle_period_that_ends_while_writes_are_refused_starts_again(start):
    server = start()
    with server.client() as c:
        started = time.monotonic()
        run(c, "MULTI", temporary("i", 1), *documents(3), "CONFIG SET min-replicas-to-write 1", "EXEC")
        assert code(c("HSET", "doc:0", "n", 5)) == "NOREPLICAS"
        server.wait_log("is kept for another idle period")
        run(c, "CONFIG SET min-replicas-to-write 0")
        wait_for(lambda: c("DBSIZE") == 0, 30)
        assert time.monotonic() - started > 1.9


def test_it_keeps_its_documents_while_a_failed_save_refuses_writes(start):
    server = start({"save": "3600 1000000", "stop-writes-on-bgsave-error": "no"})
    os.mkdir(server.file("dump.rdb"))
    with server.client() as c:
        run(c, "BGSAVE")
        wait_for(lambda: server.info("persistence")["rdb_last_bgsave_status"] == "err")
        run(c, "MULTI", temporary("i", 1), *documents(3), "CONFIG SET stop-writes-on-bgsave-error yes", "EXEC")
        assert code(c("HSET", "doc:0", "n", 5)) == "MISCONF"
        server.wait_log("temporary index")
        size = c("DBSIZE")
        run(c, ["CONFIG", "SET", "save", ""])
        assert size == 3


@plain_only
def test_a_slow_restore_copies_all_documents_but_not_the_index(start, archive):
    size = 40_000
    server, destination = start(SERVER_CONFIG), start()
    with server.client() as c:
        run(c, "DEBUG SET-ACTIVE-EXPIRE 0", *(["HSET", f"doc:{n}", "n", n] for n in range(size)))
        run(c, temporary("i", 1))
    archive.run(server).stop()
    with destination.client() as c, start().client() as timer, concurrent.futures.ThreadPoolExecutor() as pool:
        restore = pool.submit(archive.command, "restore", "--into", address(destination))
        wait_for(lambda: c("DBSIZE") or restore.done(), 60)
        run(c, "CLIENT PAUSE 60000 WRITE")
        wait_until_an_index_expires(timer, 2)
        run(c, "CLIENT UNPAUSE")
        notes = restore.result().stderr
        assert (c("DBSIZE"), names(c)) == (size, [])
        assert "skipped the TEMPORARY search index" in notes
