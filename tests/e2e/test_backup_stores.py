# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup restores servers with backing stores, and never changes their databases."""
import copy
import signal

import pytest

import backups
from backups import SERVER_CONFIG
from model_store import BEHIND, THROUGH, Database, ModelConnector, store_config
from played_connector import store_line
from slot_migrations import run
from test_backup_into import restore_into

ROWS = {"h:%d" % number: {b"name": b"ann", b"visits": b"1"} for number in (1, 2, 3)}


def start_hash_store(start, mode):
    store = ModelConnector(start({**store_config(mode, names="h"), **SERVER_CONFIG}), Database(), "h")
    store.rows.update(copy.deepcopy(ROWS))
    return store if mode == "read-through" else store.ready()


def archive_unsaved_writes(store, archive):
    """Returns the options for a state with an unsaved write, an unsaved delete, a clean row and a plain key."""
    writer = archive.run(store.server)
    assert [store(*line.split()) for line in ("HINCRBY h:1 visits 1", "DEL h:2", "HGET h:3 name", "SET plain 1")] == [2, 1, b"ann", "OK"]
    writer.stop()
    return ["--offset", archive.status()["offset"]]


@pytest.mark.parametrize("mode", ["read-through", THROUGH, BEHIND])
def test_undoing_a_flush_skips_cached_rows(start, archive, mode):
    store = start_hash_store(start, mode)
    archive.run(store.server)
    assert [store("HGET", key, "name") for key in ROWS] == [b"ann"] * 3
    assert store("SET", "plain", 1) == store("FLUSHALL") == "OK"
    store.rows["h:1"][b"name"] = b"newer"
    done = restore_into(archive, store.server, "--before-flush", "--replace")
    assert "Keys restored: 1\nCached rows of backing stores skipped: 3" in done.stdout and done.stderr.count("key") == 0
    assert store("HGET", "h:1", "name") == b"newer" and store("GET", "plain") == b"1" and not store.database.batches


def test_unsaved_writes_are_reported_and_do_not_overwrite_newer_rows(start, archive):
    store = start_hash_store(start, BEHIND)
    state = archive_unsaved_writes(store, archive)
    assert [store("HSET", "h:1", "visits", 9), store("HSET", "h:2", "name", "back"), store.sync()] == [0, 1, 0]
    assert store("FLUSHALL") == "OK"
    rows = copy.deepcopy(store.rows)
    read_through = start({"backing-store": store_line("h", "type hash")})  # it would accept the markers
    for server, options in ((store.server, ["--dry-run"]), (store.server, ["--replace"]), (read_through, [])):
        done = restore_into(archive, server, *state, *options, status=1)
        assert "skipped: 1 (no database row is restored)\nUnsaved writes of backing stores skipped: 2" in done.stdout
        assert 'unsaved write of key "h:1"' in done.stderr and 'unsaved delete of key "h:2"' in done.stderr
        assert run(server, "KEYS", "*") == ([] if "--dry-run" in options else [b"plain"])
    assert store.sync() == 0 and store.rows == rows

    restore_into(archive, store.server, *state, "--match", "h:1", "--db", 0, "--to-db", 9)
    assert backups.record(store.server).data[9, b"h:1"]["value"][b"visits"] == b"2" and store.sync() == 0 and store.rows == rows


def test_unsaved_writes_are_recovered_as_the_guide_says_and_change_only_their_columns(start, archive):
    lost = start_hash_store(start, BEHIND)
    state = archive_unsaved_writes(lost, archive)
    lost.server.kill(signal.SIGKILL)
    lost.server.wait_exit()
    lost.rows["h:1"][b"name"] = b"changed in the database"
    server = start({"appendonly": "yes"})
    assert "2 of the keys mark unsaved writes" in restore_into(archive, server, *state, "--match", "h:*").stderr
    assert run(server, "CONFIG", "SET", "backing-store", store_line("h", "type hash", BEHIND)) == "OK"
    store = ModelConnector(server, lost.database, "h")
    store.wait_info(fence="refused")
    assert store("STORE", "TAKEOVER", "h", "KEEP") == "OK" and store.ready().sync() == 0
    assert store.rows == {"h:1": {b"name": b"changed in the database", b"visits": b"2"}, "h:3": ROWS["h:3"]}
