# SPDX-License-Identifier: BSD-3-Clause
"""A server keeps replying when it has to close an AOF whose fsync hangs."""
import glob
import time

import pytest

from group import linked, primary
from keel import keel_only, plain_only, wait_for
from levels import call, stalled_fsync

pytestmark = [keel_only, plain_only]


@pytest.mark.parametrize("policy", ["everysec", "no"])
def test_a_full_resync_waits_for_the_fsync(start, policy):
    source, server = primary(start), start({"appendonly": "yes", "appendfsync": policy})
    assert call(source, "SET", "k", "new") == "OK"
    path, = glob.glob(server.file("appendonlydir/*.incr.aof"))
    with stalled_fsync(server, path=path):
        assert call(server, "SET", "k", "old") == call(server, "REPLICAOF", "127.0.0.1", source.port) == "OK"
        wait_for(lambda: call(server, "PING") and "full resynchronization waits" in server.log(), 30)
        assert call(server, "GET", "k") == b"old"
    linked(server)
    assert call(server.restart(), "GET", "k") == b"new"


def test_switching_the_aof_off_waits_for_the_fsync(start):
    server = start({"appendonly": "yes"})
    with stalled_fsync(server):
        assert call(server, "SET", "before", 1) == "OK"
        wait_for(lambda: server.info("persistence")["aof_pending_bio_fsync"] == "1")
        for _ in range(20):  # the server measures the stall only while it runs
            assert call(server, "PING") == "PONG"
            time.sleep(0.1)
        assert call(server, "CONFIG", "SET", "appendonly", "no") == "OK"
        assert call(server, "GET", "before") == b"1"
    server.wait_log("The AOF is closed", 30)
    assert call(server, "SET", "after", 1) == "OK"
    assert call(server.restart(), "KEYS", "*") == [b"before"]
