# SPDX-License-Identifier: BSD-3-Clause
"""The journal of a site spills to disk, and survives each way of saving and loading together with expired shared keys."""
import contextlib
import os
import pathlib
import random
import shutil
import signal
import time

import pytest

import aof
import keel
import surroundings
from group import linked, replica_of, together
from keel import keel_only, wait_for
from site_files import SPILLING, fill_journal, finish_bgsave, scratch_files, state_of, wait_until_spilled
from site_harness import SiteGroup, form_group
from test_verify import check, run, verdicts, wait_online

pytestmark = keel_only


@pytest.fixture(scope="module")
def group(start_for_file):
    return form_group(start_for_file, config={**SPILLING, "proto-max-bulk-len": "1mb"})


@contextlib.contextmanager
def pending_journal(group):
    """Yields a partitioned site, with an expired key and a journal on disk. Afterwards its records and stamps must work."""
    eu, us = group
    group.converge()
    group.wait_until_stable()
    with group.partitioned():
        run(us.server, ["SET", "s:deleted", "older"], ["INCR", "s:fills"])
        fill_journal(eu, 512)
        run(eu.server, ["DEL", "s:deleted"], ["SET", "s:expired", 1, "PX", 1])
        wait_for(lambda: eu("GET", "s:expired") is None)
        wait_until_spilled(eu.server)
        yield eu
        fills = int(eu("GET", "s:fills"))
    keys = group.converge()
    assert b"s:deleted" not in keys and int(keys[b"s:fills"].value) == fills + 1
    wait_for(lambda: eu("DBSIZE") == us("DBSIZE") == len(keys), what="the removal of the expired key")


def rewrite(site):
    aof.rewritten(site.server, 0)
    assert "started" in site("BGREWRITEAOF")
    aof.rewritten(site.server)
    return aof.persistence(site.server)["aof_last_bgrewrite_status"]


def write_large_record(site):
    """It exceeds proto-max-bulk-len."""
    assert site("MSET", *(word for i in range(3) for word in ("s:large:%d" % i, random.randbytes(400_000)))) == "OK"
    assert site("DEL", "s:large:0", "s:large:1") == 2


def test_restarts_and_a_truncated_tail(group):
    with pending_journal(group) as eu:
        write_large_record(eu)
        before = state_of(eu.server)
        for sig in (signal.SIGTERM, signal.SIGKILL):
            eu.restart(sig)
            assert state_of(eu.server) == before
        assert eu("SET", "s:torn", "torn value") == "OK"
        eu.kill()
        tail = pathlib.Path(aof.incremental(eu.server))
        os.truncate(tail, tail.read_bytes().rindex(b"torn value"))  # between the command and the end of its record
        eu.restart()
        assert state_of(eu.server) == before
        wait_until_spilled(eu.server)
    wait_for(lambda: eu.info()["journal_disk_bytes"] == 0 and not scratch_files(eu.server), what="the end of the scratch files")


def test_each_kind_of_rewrite_and_reload(group):
    with pending_journal(group) as eu:
        write_large_record(eu)
        before = state_of(eu.server)
        for method in ("fork", "forkless"):
            for preamble in ("no", "yes"):
                assert eu("CONFIG", "SET", "snapshot-method", method, "aof-use-rdb-preamble", preamble) == "OK"
                assert rewrite(eu) == "ok"
                assert eu("DEBUG", "LOADAOF") == "OK"
                assert state_of(eu.server) == before, (method, preamble)
        assert eu("DEBUG", "RELOAD") == eu("DEBUG", "RELOAD", "MERGE") == "OK"
        for options in (["NOSAVE"], ["NOFLUSH"], ["MERGE", "NOFLUSH", "NOSAVE"]):
            assert "not allowed in a group of sites" in eu("DEBUG", "RELOAD", *options)
        for name in ("RELOAD", "LOADAOF"):
            assert "inside a transaction" in eu.c.pipeline([["MULTI"], ["DEBUG", name], ["EXEC"]])[-1][0]
        assert state_of(eu.server) == before
        aof.rewritten(eu.server, 0)


def test_snapshots_in_other_servers_and_a_replica(group, start, tmp_path):
    with pending_journal(group) as eu:
        assert eu("BGSAVE") == "Background saving started" and finish_bgsave(eu.server) == "ok"
        snapshot = shutil.copy(eu.server.file("dump.rdb"), tmp_path)
        assert state_of(start({"dir": tmp_path})) == state_of(eu.server)
        with start({"dir": tmp_path}, binary=keel.PEER).client() as redis:
            assert redis("GET", "s:fills") == eu("GET", "s:fills")
        outsider = start()
        shutil.copy(snapshot, outsider.dir)
        run(outsider, ["SET", "s:local", 1], ["DEBUG", "RELOAD", "NOSAVE", "NOFLUSH"])
        assert outsider.info("sites")["site_state"] == "none"

        replica = replica_of(start, eu.server, {**SPILLING, "appendonly": "yes", "proto-max-bulk-len": "1mb"})
        wait_online(eu.server, replica)
        write_large_record(eu)
        together(eu.server, replica)
        wait_until_spilled(replica)
        assert state_of(replica) == state_of(eu.server)
        assert verdicts(check(eu.server)) == ["equal"]
        linked(aof.crash(replica))
    wait_for(lambda: replica.info("sites")["site_journal_disk_bytes"] == "0" and state_of(replica) == state_of(eu.server))


def test_a_read_error_stops_the_link_and_fails_rewrites_until_a_restart(group):
    with pending_journal(group) as eu:
        for path in scratch_files(eu.server):
            with open(path, "r+b") as file:
                file.seek(-100_000, os.SEEK_END)
                file.write(b"corrupt")
        assert rewrite(eu) == "err"
        for proxy in group[1].proxies[eu]:
            proxy.reconnect()
        group[1].wait_link(eu, "stopped", "cannot read the site's journal from its scratch file: wrong checksum")
        eu.restart()


def test_loading_and_joining_stay_within_the_memory_and_two_links_read_at_once(start):
    eu, us, ap = group = form_group(start, 3, SPILLING)
    with group.partitioned():
        fill_journal(eu, 12 << 10)
        assert rewrite(eu) == "ok"
        for name in ("LOADAOF", "RELOAD"):
            reply, info = eu.c.pipeline([["DEBUG", name], ["INFO", "sites"]])  # no background task runs in between
            assert reply == "OK" and int(info.split(b"site_journal_memory_bytes:")[1].split()[0]) < 2 << 20
        sa = group.add()
        group.partition(us, ap)
        assert sa("SITE", "JOIN", "eu") == "OK"
        assert sa.info()["journal_memory_bytes"] < 4 << 20 < sa.info()["journal_disk_bytes"]
        wait_for(lambda: len(scratch_files(eu.server)) == 1)
        assert sa("SITE", "LEAVE") == eu("SITE", "FORGET", "sa") == "OK"
        wait_for(lambda: not scratch_files(sa.server), what="the end of the scratch files")
    assert group.converge(eu, us, ap)[b"s:fills"].value == b"384"


class DiskWithoutTheAof(surroundings.SmallDisk):
    def __init__(self, megabytes, aof_directory):
        super().__init__(megabytes)
        self.aof_directory = aof_directory

    def prepare(self, server):
        super().prepare(server)
        os.symlink(self.aof_directory, server.file(aof.FOLDER))


def test_a_full_disk_refuses_shared_writes_until_it_has_space(start, tmp_path):
    group = SiteGroup(start, SPILLING)
    eu = group.add(surroundings=[DiskWithoutTheAof(4, tmp_path)])
    group.add()
    with group.form().partitioned():
        ballast = pathlib.Path(eu.server.file("ballast"))
        ballast.write_bytes(bytes(3700 << 10))
        fill_journal(eu, 896)
        eu.server.wait_log("Cannot move the site's journal to disk")
        replies = eu.c.pipeline(["SET", "s:%d" % i, random.randbytes(100_000)] for i in range(10))
        assert replies[0] == "OK" and replies[-1].code == "SITEFULL" and replies[-1].endswith("No space left on device")
        assert eu("SET", "local", 1) == "OK"
        ballast.unlink()
        wait_until_spilled(eu.server)
        assert eu("INCR", "s:fills") == 29
        assert eu.server.log().count("Cannot move the site's journal to disk") == 1
    assert group.converge()[b"s:fills"].value == b"29"


def test_the_copy_for_a_stalled_joiner_leaves_half_of_the_free_disk_space(start, tmp_path):
    group = SiteGroup(start, {"site-timeout": 600_000, "snapshot-stall-timeout": 600, "auto-aof-rewrite-percentage": 0})
    eu, us = group.add(surroundings=[DiskWithoutTheAof(8, tmp_path)]), group.add()
    eu.run("SITE CREATE s:; CONFIG SET rdb-key-save-delay 5000")
    eu.c.pipeline(["SET", "s:%d" % i, random.randbytes(100_000)] for i in range(300))

    def free_mb():
        return shutil.disk_usage(eu.server.file(".")).free / 2**20
    with us.server.client() as c:
        with group.stalled_join(c, us, eu):
            wait_for(lambda: free_mb() < 4.5)
            time.sleep(0.5)  # long enough to fill the rest
            assert free_mb() > 3.5
        assert c.read() == "OK"
    assert len(group.converge()) == 300
