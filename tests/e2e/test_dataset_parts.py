# SPDX-License-Identifier: BSD-3-Clause
"""All data that is not a key, on one server: through snapshots, AOF bases, a full resync, VERIFY, a backup and flushes.

Only a cluster creates slot migration records and versions of search definitions, so the server loads those from a file.
"""
import collections
import os
import pathlib
import shutil
import signal

import aof
import backups
from group import digest, replica_of, replication, together
from indexes import CREATE, CREATE_VECTORS, documents, wait_until_indexed
from keel import both_snapshot_methods, keel_only, stopped, unencrypted_only, wait_for
from levels import call
from resp import encode
from test_search_persistence import save, snapshot_with
from test_verify import check, plant, run, verdicts, wait_online

pytestmark = [keel_only, unencrypted_only]

CONFIG = {**backups.SERVER_CONFIG, "rdbcompression": "no"}
LEDGER_RECORD = b"%s granted %s keel 0-99" % (b"a" * 40, b"b" * 40)
TOMBSTONE = encode(0, 0, "dropped", 7, "c" * 40, 7, "c" * 40, -1, "")
LIBRARY = "#!lua name=one\nredis.register_function('f', function() return 1 end)"
FILE_ORDER = ["keel-slot-migration", "keel-index", "keel-index-records", "keel-dictionary", "keel-site", "function", "keel-index-graph"]


def read_string(data, at):
    """Returns an RDB string without LZF, and its end."""
    first = data[at]
    if first >= 0xC0:
        return data[at:at + 1 + (1 << (first & 3))], at + 1 + (1 << (first & 3))
    width = (1, 2, 5)[first >> 6]
    end = at + width + int.from_bytes(bytes([first & 63]) + data[at + 1:at + width], "big")
    return data[at + width:end], end


def saved_parts(server):
    """The values that SAVE writes before the keys, by field, in the order of the file."""
    with server.client() as c:
        wait_until_indexed(c)
        assert c("SAVE") == "OK"
    data, at, parts = pathlib.Path(server.file("dump.rdb")).read_bytes(), len("REDIS0010"), collections.defaultdict(list)
    os.remove(server.file("dump.rdb"))
    while data[at] in (0xFA, 0xF5):
        name, at = read_string(data, at + 1) if data[at] == 0xFA else (b"function", at + 1)
        value, at = read_string(data, at)
        parts[name.decode()].append(value)
    parts = {name: values for name, values in parts.items() if name in FILE_ORDER}
    # A start changes a site's state behind its id and prefixes. Loading can add links to a graph.
    stable = {"keel-site": lambda values: values[0][:10], "keel-index-graph": bool}
    return {name: stable.get(name, list)(values) for name, values in parts.items()}


def start_from(start, directory, config=None, **directives):
    """A server that has started with a copy of these files."""
    server = start({**CONFIG, **(config or {})})
    shutil.copytree(directory, server.file(""), dirs_exist_ok=True)
    server.restart(**directives)
    return server


def server_with_all_parts(start, directory):
    seed = snapshot_with((b"keel-slot-migration", LEDGER_RECORD), (b"keel-index-records", TOMBSTONE))
    (directory / "dump.rdb").write_bytes(seed)
    server = start_from(start, directory, {"site-name": "eu"}, appendonly="yes")
    run(server, "SITE CREATE s:", "SET s:key 1", ["FUNCTION", "LOAD", LIBRARY], CREATE, CREATE_VECTORS, "FT.ALIASADD alias i",
        "FT.DICTADD words one two", *documents(30))
    return server


@both_snapshot_methods
def test_every_part_takes_every_path(start, archive, tmp_path):
    server = server_with_all_parts(start, tmp_path)
    parts, before = saved_parts(server), digest(server)
    assert list(parts) == FILE_ORDER
    assert parts["keel-slot-migration"] == [LEDGER_RECORD] and parts["keel-index-records"] == [TOMBSTONE]

    save(server, "BGSAVE")
    shutil.move(server.file("dump.rdb"), tmp_path / "dump.rdb")
    copy = start_from(start, tmp_path)
    assert (saved_parts(copy), digest(copy)) == (parts, before)

    for preamble, suffix in (("no", ".base.aof"), ("yes", ".base.rdb")):
        run(server, ["CONFIG", "SET", "aof-use-rdb-preamble", preamble])
        save(server, "BGREWRITEAOF")
        (base,) = (name for name in aof.files(server) if name.endswith(suffix))
        assert b"keel-index-graph" in pathlib.Path(server.file(aof.FOLDER), base).read_bytes()
        server.restart()
        assert (saved_parts(server), digest(server)) == (parts, before), preamble

    replica = start(CONFIG)
    run(replica, ["FUNCTION", "LOAD", LIBRARY.replace("one", "stale")], "FT.DICTADD stale word", ["REPLICAOF", "127.0.0.1", server.port])
    wait_online(server, replica)
    together(server, replica)
    assert (saved_parts(replica), digest(replica)) == (parts, before)

    assert verdicts(check(server)) == ["equal"]
    plant(server, replica, "FUNCTION DELETE one", "FT.ALIASDEL alias", "FT.DICTDEL words two")
    (found,) = check(server)
    assert (found["keys"], found["libraries"], found["indexes"]) == ([], [b"one"], [b"0 i", b"0 words (dictionary)"])

    archive.run(server).stop()
    archive.command("restore", "--dir", tmp_path / "restored")
    restored = start_from(start, tmp_path / "restored", appendonly="yes")
    del parts["keel-site"]  # a restored server must not act as the site
    assert (saved_parts(restored), digest(restored)) == (parts, before)


def test_a_flush_removes_only_the_parts_that_describe_keys(start, tmp_path):
    server = server_with_all_parts(start, tmp_path)
    replica = replica_of(start, server, CONFIG)
    wait_online(server, replica)
    run(server, "SELECT 1", "FLUSHDB")
    assert list(saved_parts(server)) == FILE_ORDER
    assert call(server, "SITE", "LEAVE") == "OK"
    run(server, "FLUSHALL")
    together(server, replica)
    assert list(saved_parts(server)) == list(saved_parts(replica)) == ["keel-slot-migration", "function"]


def test_a_replica_without_keys_keeps_its_site_state_if_the_primary_restarts_empty(start):
    server = start({**CONFIG, "site-name": "eu", "appendonly": "yes"})
    run(server, "SITE CREATE s:", "SET s:key 1", "DEL s:key")
    replica = replica_of(start, server, CONFIG)
    wait_online(server, replica)
    with stopped(replica):
        server.kill(), server.wait_exit()
        shutil.rmtree(server.file(aof.FOLDER))
        aof.again(server)
    wait_for(lambda: "restarted without data" in replication(replica).get("master_link_error", ""), 20)
    assert list(saved_parts(replica)) == ["keel-site"]


def test_a_primary_that_restarts_with_only_its_site_state_counts_as_empty(start):
    server = start({**CONFIG, "site-name": "eu", "appendonly": "yes"})
    run(server, "SITE CREATE s:", "SAVE")
    replica = replica_of(start, server, CONFIG)
    wait_online(server, replica)
    run(server, "SET s:key 1")
    together(server, replica)
    with stopped(replica):
        server.kill(signal.SIGKILL), server.wait_exit()
        shutil.rmtree(server.file(aof.FOLDER))
        aof.again(server)
    wait_for(lambda: "restarted without data" in replication(replica).get("master_link_error", ""), 20)
    assert (call(server, "DBSIZE"), call(replica, "DBSIZE")) == (0, 1)
