# SPDX-License-Identifier: BSD-3-Clause
"""What waits for nodes.conf, sentinel.conf and the voter file, and what these files do not wait for."""
import contextlib
import ctypes
import os
import pathlib
import signal

import pytest

from clusters import id_of, start_node
from group import QUICK, replication
from keel import free_port, keel_only, plain_only, wait_for
from sentinels import ask, start_sentinel

pytestmark = [keel_only, plain_only]
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000  # __WALL


@contextlib.contextmanager
def stalled(server, thread_name):
    """Stops one thread of the server, as a long job or a slow disk would."""
    def ptrace(request):
        return ctypes.CDLL(None).ptrace(request, thread, None, None)
    tasks = pathlib.Path("/proc/%d/task" % server.pid)
    task, = wait_for(lambda: [task for task in tasks.iterdir() if (task / "comm").read_text() == thread_name + "\n"])
    thread = int(task.name)
    wait_for(lambda: (task / "stat").read_text().split()[2] == "S", 30)
    if ptrace(PTRACE_SEIZE) != 0:
        pytest.skip("stopping a thread is not possible here: ptrace is not permitted")
    ptrace(PTRACE_INTERRUPT)
    os.waitpid(thread, WAIT_FOR_THREADS)
    try:
        yield
    finally:
        ptrace(PTRACE_DETACH)


def test_a_vote_does_not_wait_for_lazy_freeing(start):
    config = dict(QUICK, **{"consistency-voters": 3})
    primary = start(config)
    candidate, voter = (start(dict(config, replicaof="127.0.0.1 %d" % primary.port)) for _ in range(2))
    wait_for(lambda: all(replication(one)["consistency_state"] == "ready" for one in (primary, candidate, voter)), 30)
    before = voter.text("dump.rdb.voter")
    with stalled(voter, "bio_lazy_free"), candidate.client() as c:
        primary.kill(signal.SIGKILL)
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: replication(candidate)["role"] == "master", 30)
        assert voter.text("dump.rdb.voter") != before


def test_sentinel_saves_its_file_during_lazy_freeing(start):
    sentinel = start_sentinel(start, "keel", ("127.0.0.1", free_port()))
    with stalled(sentinel, "bio_lazy_free"):
        ask(sentinel, "SET", "group", "parallel-syncs", 7)
        wait_for(lambda: "parallel-syncs group 7" in sentinel.config_text(), 30)


def test_cluster_reset_replies_after_nodes_conf_is_saved(start):
    node = start_node(start)
    with node.client() as c:
        assert c("CLUSTER", "SAVECONFIG") == "OK"
        with stalled(node, "bio_cluster"):
            c.send("CLUSTER", "RESET", "HARD")
            with pytest.raises(TimeoutError):
                c.fill(timeout=0.5)
        assert c.read() == "OK"
    assert id_of(node) in node.text("nodes.conf")
