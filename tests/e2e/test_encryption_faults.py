# SPDX-License-Identifier: BSD-3-Clause
"""Crashes, torn writes, corruption and a full disk while the encryption key changes. KEEL_CRASHES sets the number of crashes.

With KEEL_TEST_ENCRYPTION, the other tests of persistence run with a constant key.
"""
import functools
import itertools
import os
import pathlib
import random
import time

import pytest

from aof import FOLDER, digest, incremental, persistence
from encryption import (A, B, data_files, key_file, key_id, kill, leaks, plant, refusal, restart_with, set_key_file, settings,
                        wait_for_status)
from group import call
from keel import PATIENCE, both_snapshot_methods, keel_only, wait_for
from surroundings import SmallDisk
from test_append_log import Writer

pytestmark = keel_only
ALWAYS = {"appendfsync": "always"}


@pytest.fixture
def keys(tmp_path):
    return functools.partial(key_file, tmp_path)


@both_snapshot_methods
def test_kill_at_any_moment_of_a_conversion(start, keys):
    server = start(settings("", {**ALWAYS, "rdb-key-save-delay": 5000}))
    changes = itertools.cycle([keys(A, B), keys(B, A), ""])
    for path in itertools.islice(changes, int(os.environ.get("KEEL_CRASHES", "3"))):
        assert call(server, "FLUSHALL") == "OK"  # which also saves
        plant(server)
        writers = [Writer(server, number) for number in range(2)]
        for writer in writers:
            writer.start()
        wait_for(lambda: all(writer.pairs for writer in writers))
        assert set_key_file(server, path) == "OK"
        time.sleep(random.uniform(0, 0.9))
        kill(server)
        for writer in writers:
            writer.join(20 * PATIENCE)
        with restart_with(server, path or keys(B, A)).client() as c:
            assert c("DBSIZE") == 5 + 3 * len(writers)
            for writer in writers:
                writer.check(c, "always", None)
    before = digest(server)
    assert set_key_file(server, keys(A, B)) == "OK"
    wait_for(lambda: persistence(server)["encryption_status"] != "converting")
    assert digest(restart_with(server, keys(A))) == before


class InterruptedRotation:
    """A killed server. Its snapshot, base and first incremental file use key A. Its last file uses B, and has three INCRs."""

    def __init__(self, start, keys):
        self.both = keys(B, A)
        self.server = server = start(settings(keys(A), {**ALWAYS, "snapshot-method": "fork"}))
        plant(server)
        with server.client() as c:
            assert c("SAVE") == c("CONFIG", "SET", "rdb-key-save-delay", 60_000_000) == set_key_file(server, self.both) == "OK"
            server.wait_log("Creating AOF incr file .* on background rewrite")
            self.last = pathlib.Path(incremental(server))
            self.ends = []
            for _ in range(3):
                c("INCR", "counter")
                self.ends.append(self.last.stat().st_size)
        wait_for_status(server, "converting", B, A)
        kill(server)
        self.files = {path: contents for path, contents in data_files(server).items() if not path.name.startswith("temp-")}

    def restore(self, changes):
        kill(self.server)
        for path in data_files(self.server):
            path.unlink(missing_ok=True)
        for path, contents in {**self.files, **changes}.items():
            path.write_bytes(contents)


@pytest.fixture
def rotation(start, keys):
    return InterruptedRotation(start, keys)


def test_an_interrupted_rotation_needs_both_keys_and_resumes(rotation, keys):
    rotation.restore({})
    assert "%s is encrypted with the key %s" % (rotation.last, key_id(B)) in refusal(rotation.server, keys(A))
    assert "base.rdb is encrypted with the key " + key_id(A) in refusal(rotation.server, keys(B))
    wait_for_status(restart_with(rotation.server, rotation.both), "on", B)
    assert call(restart_with(rotation.server, keys(B)), "GET", "counter") == b"3"


@pytest.mark.parametrize("zeros", [0, 4096], ids=["truncated", "zeroed"])
def test_a_torn_tail_is_repaired_during_a_rotation(rotation, zeros):
    """What a power loss leaves of a write: in the file's header, in a record's header, and in its ciphertext."""
    server = rotation.server
    for size, count in [(20, 0), (rotation.ends[0] + 5, 1), (rotation.ends[1] + 40, 2)]:
        rotation.restore({rotation.last: rotation.files[rotation.last][:size] + bytes(zeros)})
        assert rotation.last.name in refusal(server, rotation.both, "--aof-load-truncated", "no")
        assert call(restart_with(server, rotation.both), "INCR", "counter") == count + 1
        assert call(restart_with(server, rotation.both), "INCR", "counter") == count + 2
        assert call(server, "DBSIZE") == 6 and not leaks(server)


@pytest.mark.parametrize("name", ["dump.rdb"] + [FOLDER + "/appendonly.aof." + name for name in ("1.base.rdb", "1.incr.aof", "2.incr.aof")])
def test_corruption_stops_startup_during_a_rotation(rotation, name):
    path = pathlib.Path(rotation.server.file(name))
    for position in (0, 16, 66, 100, -5):  # magic, key ID, length, ciphertext, last tag
        contents = bytearray(rotation.files[path])
        contents[position] ^= 1
        rotation.restore({path: contents})
        message = refusal(rotation.server, rotation.both, "--appendonly", "no" if name == "dump.rdb" else "yes")
        assert path.name in message and "which is missing" not in message


@pytest.mark.parametrize("appendonly, failed", [("yes", "aof_last_bgrewrite_status"), ("no", "rdb_last_bgsave_status")])
@both_snapshot_methods
def test_a_rotation_continues_when_the_disk_has_space_again(start, keys, appendonly, failed):
    server = start(settings(keys(A), {**ALWAYS, "appendonly": appendonly}), surroundings=[SmallDisk(4)])
    plant(server)
    assert call(server, "SAVE") == "OK"
    ballast, disk = pathlib.Path(server.file("ballast")), os.statvfs(server.dir)
    ballast.write_bytes(bytes(disk.f_bavail * disk.f_frsize - 100_000))  # too little for a copy of the data
    assert set_key_file(server, keys(B, A)) == "OK"
    wait_for(lambda: persistence(server)[failed] == "err")
    wait_for_status(server, "converting", B, A)
    assert key_id(A) in set_key_file(server, keys(B)) and call(server, "DBSIZE") == 5
    ballast.unlink()
    wait_for_status(server, "on", B)
    assert call(restart_with(server, keys(B)), "DBSIZE") == 5


def test_startup_with_a_new_key_and_a_torn_write_needs_no_space(start, keys):
    server = start(settings(keys(A), ALWAYS), surroundings=[SmallDisk(1)])
    assert call(server, "SET", "first", 1) == call(server, "SET", "torn", 1) == "OK"
    kill(server)
    os.truncate(incremental(server), os.path.getsize(incremental(server)) - 1)
    ballast, disk = pathlib.Path(server.file("ballast")), os.statvfs(server.dir)
    ballast.write_bytes(bytes(disk.f_bavail * disk.f_frsize))
    assert call(restart_with(server, keys(B, A)), "KEYS", "*") == [b"first"]
    assert "It could not be kept" in server.log() and "with its old encryption key or none" in server.log()
    ballast.unlink()
    wait_for_status(server, "on", B)
    assert call(restart_with(server, keys(B)), "KEYS", "*") == [b"first"]


def test_no_acknowledged_write_is_lost_when_the_disk_fills_during_a_rotation(start, keys):
    server = start(settings(keys(A), {**ALWAYS, "snapshot-method": "fork"}), surroundings=[SmallDisk(1)])
    ballast = pathlib.Path(server.file("ballast"))
    ballast.write_bytes(bytes(800_000))
    with server.client() as c:
        assert c("SET", "first", 1) == c("CONFIG", "SET", "rdb-key-save-delay", 60_000_000) == set_key_file(server, keys(B, A)) == "OK"
        server.wait_log("Creating AOF incr file .* on background rewrite")
        acknowledged = 0
        while (reply := c("SET", acknowledged, "v" * 10_000)) == "OK":
            acknowledged += 1
        assert reply.code == "MISCONF" and acknowledged > 0
    kill(server)
    ballast.unlink()
    assert call(restart_with(server, keys(B, A)), "EXISTS", "first", *range(acknowledged)) == 1 + acknowledged
    wait_for_status(server, "on", B)
