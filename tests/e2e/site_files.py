# SPDX-License-Identifier: BSD-3-Clause
"""What the tests of a site's files have in common: a journal on disk, and the stored files of format version 1."""
import contextlib
import os
import pathlib
import random
import shutil

import aof
from keel import info_of, wait_for
from site_harness import sites_info
from test_verify import run

SPILLING = {"site-journal-memory": 0, "repl-diskless-sync-delay": 0, "hz": 100}
FORMAT_1 = pathlib.Path(__file__).with_name("site_format_1")


def fill_journal(site, kilobytes):
    """With incompressible values of a few keys. Each chunk also has an increment, which shows if it is lost or repeated."""
    writes = (["SET", "s:fill:%d" % (i % 4), random.randbytes(32 << 10)] for i in range(kilobytes // 32))
    run(site.server, *(request for write in writes for request in (write, ["INCR", "s:fills"])))


def wait_until_spilled(server):
    with server.client() as c:
        wait_for(lambda: (info := sites_info(c))["journal_memory_bytes"] <= 128 << 10 < info["journal_disk_bytes"], what="the spill")


def scratch_files(server):
    """The paths in /proc of its open files without a name."""
    found = []
    for path in pathlib.Path("/proc/%d/fd" % server.pid).iterdir():
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(path).startswith((server.file("#"), server.file(".keel-temp-"))):
                found.append(path)
    return found


def state_of(server):
    """What a load must preserve while the site is partitioned. Both numbers include expired keys."""
    with server.client() as c:
        return sites_info(c)["state"], c("SITE", "DIGEST"), c("DBSIZE")


def finish_bgsave(server):
    with server.client() as c:
        wait_for(lambda: info_of(c, "persistence")["rdb_bgsave_in_progress"] == "0", 20)
        return info_of(c, "persistence")["rdb_last_bgsave_status"]


def copy_format_1(directory):
    """Returns the paths of the base and of the incremental file."""
    copy = shutil.copytree(FORMAT_1, directory / aof.FOLDER)
    return next(copy.glob("*.base.rdb")), next(copy.glob("*.incr.aof"))
