# SPDX-License-Identifier: BSD-3-Clause
"""Whatever program starts the server, and with whatever descriptors and signals: it saves, and its files stay whole."""
import re
import signal

import pytest

from aof import again, digest, log_of, persistence, rewritten
from keel import fork_only, keel_only, wait_for
from surroundings import Journal, NoDescriptors, SigchldIgnored, Surrounding

pytestmark = keel_only


class SignalsBlocked(Surrounding):
    def in_child(self):
        signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())


@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("surrounding", [Journal, NoDescriptors])
def test_children_write_nothing_into_data_files(start, surrounding, preamble):
    server = log_of(start, {"aof-use-rdb-preamble": preamble}, surroundings=[surrounding()])
    with server.client() as c:
        c("SET", "k", "1")
        c("BGREWRITEAOF")
        rewritten(server)
        c("BGSAVE")
        wait_for(lambda: persistence(server)["rdb_bgsave_in_progress"] == "0")
    before = digest(server)
    server.kill(signal.SIGKILL)
    server.wait_exit()
    again(server)
    assert digest(server) == before
    with server.client() as c:
        assert c("DEBUG", "RELOAD", "NOSAVE") == "OK" and c("DEBUG", "DIGEST") == before


@fork_only
def test_lines_of_a_child_reach_the_journal(start):
    server = log_of(start, surroundings=[Journal()])
    with server.client() as c:
        c("BGREWRITEAOF")
        rewritten(server)
        c("BGSAVE")
        wait_for(lambda: persistence(server)["rdb_bgsave_in_progress"] == "0")
    wait_for(lambda: re.search(r":C .* Successfully created the temporary AOF base file", server.log()))
    wait_for(lambda: re.search(r":C .* DB saved on disk", server.log()))


def test_a_good_save_is_good_where_sigchld_was_ignored(start):
    server = start({"save": "3600 1000000"}, surroundings=[SigchldIgnored()])
    with server.client() as c:
        c("SET", "k", "1")
        assert c("BGSAVE") == "Background saving started"
        wait_for(lambda: persistence(server)["rdb_bgsave_in_progress"] == "0")
        assert persistence(server)["rdb_last_bgsave_status"] == "ok"
        assert c("SET", "k", "2") == "OK"


def test_sigterm_arrives_where_signals_were_blocked(start):
    server = start(surroundings=[SignalsBlocked()])
    server.kill()
    assert server.wait_exit() == 0
