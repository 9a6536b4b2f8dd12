# SPDX-License-Identifier: BSD-3-Clause
"""The files of a site in later releases, keel-check-rdb, keel-check-aof and keel-backup; invalid parts.

site_format_1 is the AOF of the site eu, partitioned from us, with parts of the kinds G, Z, J and R. Do not regenerate it.
"""
import json
import random

import pytest

import backups
from group import linked, replica_of
from keel import keel_only
from played_peer import REPLID, PlayedPrimary, read_command
from resp import encode
from site_files import SPILLING, copy_format_1, fill_journal, wait_until_spilled
from site_harness import contents, form_group, sites_info
from test_check_rdb import CHECK_AOF, check
from test_verify import run

pytestmark = keel_only


def test_the_files_of_format_version_1_open(start, tmp_path):
    base, _ = copy_format_1(tmp_path)
    assert check(tmp_path, program=CHECK_AOF)[0] == 0
    assert 'site eu (active) of the group eu, us; shared prefixes "s:"' in check(base)[1]
    report = json.loads(check(base, "--json")[1])["site"]
    assert report.pop("journal_bytes") > 200_000
    assert report == {"name": "eu", "state": "active", "sites": ["eu", "us"], "prefixes": ["s:"], "journal_keys": 7}
    with start({"dir": tmp_path, "appendonly": "yes", "site-name": "eu"}).client() as c:
        assert {key: stored.value for key, stored in contents(c).items()} == {
            b"s:counter": b"3", b"s:hash": {b"f": b"v"}, b"s:set": {b"b"}, b"s:zset": {b"m": b"1.5"}, b"s:again": b"1", b"s:last": b"v"}
        assert c("DBSIZE") == 7  # one has expired
        assert sites_info(c)["journal_keys"] == 8 and list(sites_info(c)["peers"]) == ["us"]


def assert_refused(start, directory, cause):
    status, output = check(directory, program=CHECK_AOF)
    assert status == 1 and cause in output, output
    server = start({"dir": directory, "appendonly": "yes", "propagation-error-behavior": "ignore"}, ready=False)
    assert server.wait_exit() == 1 and cause in server.log()


@pytest.mark.parametrize("old, new, cause", [(b"\x01G", b"\x02G", "written by a newer release"),
                                             (b"\x01Z\x28", b"\x01Z\x29", "compressed data is corrupt")])
def test_an_invalid_part_in_a_snapshot_stops_the_load(start, tmp_path, old, new, cause):
    base, _ = copy_format_1(tmp_path)
    base.write_bytes(base.read_bytes().replace(old, new, 1)[:-8] + bytes(8))  # without a checksum
    status, output = check(base)
    assert status == 1 and cause in output
    assert_refused(start, tmp_path, cause)
    with PlayedPrimary("keel") as primary:
        replica = replica_of(start, primary)
        primary.accept(snapshot=base.read_bytes())
        replica.wait_log("Cannot load the primary's snapshot: .*" + cause)
        assert replica.info("sites")["site_state"] == "none"


def test_an_invalid_part_in_the_aof_stops_the_load(start, tmp_path):
    _, incremental = copy_format_1(tmp_path)
    with open(incremental, "ab") as file:
        file.write(encode("MULTI") + encode("SET", "s:k", 1) + encode("SITE", "APPLY", b"\x01Rcut") + encode("EXEC"))
    assert_refused(start, tmp_path, "a record is corrupt")


def test_a_backup_has_merged_changes_and_no_restore_has_site_state(start, archive, tmp_path):
    eu, us = group = form_group(start, config={**backups.SERVER_CONFIG, **SPILLING})
    with group.partitioned():
        fill_journal(eu, 1536)
        run(eu.server, ["SET", "s:k", random.randbytes(2 << 20)], ["SET", "s:k", "eu"], ["SET", "local", 1])
        wait_until_spilled(eu.server)
        writer = archive.run(eu.server)
        before = backups.write(eu.server, ["INCR", "s:n"])
        run(us.server, ["SET", "s:k", "us"], ["INCRBY", "s:n", 10])
    keys = group.converge()
    after = backups.record(eu.server)
    archive.wait_for(after)
    writer.stop()

    archive.check(before)
    archive.check(after, "--offset", after.offset)
    assert "Keys loaded: %d" % (len(keys) + 1) in archive.command("verify", "--load").stdout
    assert [event.command.split()[0] for event in backups.history(archive, "s:n")] == ["INCR", "INCRBY"]

    archive.command("restore", "--dir", tmp_path / "all")
    assert not any(word in path.read_bytes() for path in tmp_path.glob("all/*/*") for word in (b"keel-site", b"APPLY\r\n"))
    for name, options, count in (("all.rdb", [], len(keys) + 1), ("some.rdb", ["--match", "s:[kn]"], 2)):
        assert "loading all keys" not in archive.command("restore", "--rdb", tmp_path / name, *options).stderr
        report = json.loads(check(tmp_path / name, "--json")[1])
        assert report["keys"] == count and "site" not in report

    done = archive.command("restore", "--into", backups.address(us.server), "--replace", status=1)
    assert 'Cannot restore key "s:k": NOMERGE' in done.stderr and us("GET", "local") == b"1"
    archive.command("restore", "--into", backups.address(us.server), "--db", 0, "--to-db", 9)
    with us.server.client() as c:
        assert c("SELECT", 9) == "OK" and contents(c) == keys

    eu.kill()
    group.remove(eu)
    restored = group.add("eu", {"dir": tmp_path / "all"})
    assert restored.info()["state"] == "none" and contents(restored.c) == keys
    assert us("SITE", "FORGET", "eu") == restored("SITE", "JOIN", "us", "DISCARD") == "OK"
    assert group.converge() == keys and restored("GET", "local") == b"1"


def test_a_replica_reports_an_invalid_part_and_asks_for_a_full_resync(start):
    with PlayedPrimary("keel") as primary:
        replica = replica_of(start, primary)
        primary.accept()
        linked(replica)
        with primary.link as link:
            link.sendall(encode("SITE", "APPLY", b"\x02R"))
            replica.wait_log("'site.apply' failed: ERR the state of the site is corrupt")
        with primary.listener.accept()[0] as link, link.makefile("rb") as requests:
            while (request := read_command(requests))[0] != b"PSYNC":
                link.sendall(b"+OK\r\n")
            assert request[1] != REPLID
