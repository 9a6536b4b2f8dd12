# SPDX-License-Identifier: BSD-3-Clause
"""The event loop never depends on the progress of a forked child, even one that stops before it has closed any descriptor."""
import os
import pathlib
import shutil
import subprocess

import pytest

from group import primary, replica_of, replication, together
from keel import child_pids, fork_only, keel_only, wait_for
from resp import Error

pytestmark = [keel_only, fork_only]


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    compiler = next(filter(None, map(shutil.which, (os.environ.get("CC", "cc"), "gcc", "gcc-12", "clang"))), None)
    if not compiler:
        pytest.skip("no C compiler")
    library = tmp_path_factory.mktemp("preload") / "stop_after_fork.so"
    subprocess.run([compiler, "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("stop_after_fork.c")], check=True)
    return {"LD_PRELOAD": str(library), "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


def wait_for_stopped_child(server):
    child = wait_for(lambda: child_pids(server), 20, what="a child")[0]
    wait_for(lambda: "T (stopped)" in pathlib.Path("/proc", str(child), "status").read_text(), what="a stopped child")


def test_a_promotion_while_the_snapshot_is_tried_keeps_the_old_data(start, environment):
    source = primary(start)
    with source.client() as c:
        c("DEBUG", "POPULATE", 1000)
    server = start(environment=environment)
    with server.client() as c:
        c("SET", "old", 1)
        c("REPLICAOF", "127.0.0.1", source.port)
        wait_for_stopped_child(server)
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        assert replication(server)["role"] == "master"
        assert c("GET", "old") == b"1" and c("DBSIZE") == 1
        c("REPLICAOF", "127.0.0.1", source.port)
    together(source, server)


@pytest.mark.parametrize("fork, cancel", [("BGSAVE", "BGSAVE CANCEL"), ("BGSAVE", "FLUSHALL"),
                                          ("BGREWRITEAOF", "CONFIG SET appendonly no")])
def test_a_stopped_save_can_be_cancelled(start, environment, fork, cancel):
    server = start({"appendonly": "yes"}, environment=environment)
    with server.client() as c:
        c(fork)
        wait_for_stopped_child(server)
        assert c("SET", "key", 1) == "OK"
        assert not isinstance(c(*cancel.split()), Error)
        wait_for(lambda: not child_pids(server), what="the end of the child")
        assert c("PING") == "PONG"


def test_a_stopped_snapshot_for_a_replica_is_replaced(start, environment):
    server = primary(start, environment=environment)
    replica = replica_of(start, server)
    wait_for_stopped_child(server)
    with server.client() as c:
        assert c("SET", "key", 1) == "OK"
        assert c("CLIENT", "KILL", "TYPE", "replica") == 1
    together(server, replica)
