# SPDX-License-Identifier: BSD-3-Clause
"""The server's log file in the hands of others: logrotate, people who delete it, folders without rights."""
import contextlib
import gzip
import json
import os
import re
import signal
import time

import pytest

from keel import NOBODY, fork_only, keel_only, wait_for
from surroundings import Journal, LogRotation, NoDescriptors

LOG = "server.log"


def make_a_line(server):
    """Makes the server log a line, and returns a pattern for it."""
    time.sleep(0.002)  # the server looks for another file at most once a millisecond
    with server.connect() as s:
        return r"Accepted 127\.0\.0\.1:%d" % s.getsockname()[1]


def logs(server, pattern, name=LOG):
    return wait_for(lambda: re.search(pattern, server.text(name)), what="%r in %s" % (pattern, name))


def open_files(server):
    links = "/proc/%d/fd" % server.pid
    files = []
    for fd in os.listdir(links):
        with contextlib.suppress(FileNotFoundError):  # closed meanwhile
            files.append(os.readlink(os.path.join(links, fd)))
    return files


def test_logrotate_needs_to_tell_nobody(start):
    server = start({"logfile": LOG})
    rotation = LogRotation(server, LOG)
    for turn in (1, 2):
        before = make_a_line(server)
        logs(server, before)
        os.chmod(server.file(LOG), 0o640)
        rotation.rotate()
        logs(server, make_a_line(server))
        assert not re.search(before, server.text(LOG))
        with gzip.open(server.file(LOG + ".1.gz"), "rt") as old:
            assert re.search(before, old.read())
        assert os.stat(server.file(LOG)).st_mode & 0o777 == 0o640, "the file that logrotate created is used as it is"


def test_a_deleted_log_file_comes_back(start):
    server = start({"logfile": LOG})
    os.remove(server.file(LOG))
    logs(server, make_a_line(server))


@keel_only  # the peer has no file open between two lines
def test_sighup_lets_go_of_the_renamed_file_at_once(start):
    server = start({"logfile": LOG})
    os.rename(server.file(LOG), server.file("old.log"))
    assert server.file("old.log") in open_files(server)
    os.kill(server.pid, signal.SIGHUP)
    wait_for(lambda: server.file(LOG) in open_files(server), what="the new log file")
    assert server.file("old.log") not in open_files(server)
    with server.client() as c:
        assert c("PING") == "PONG"


@keel_only
@fork_only
def test_a_child_follows_the_log_file_too(start):
    server = start({"logfile": LOG, "rdb-key-save-delay": "20000"})
    with server.client() as c:
        c("MSET", *(word for i in range(50) for word in (str(i), "v")))  # a second
        assert c("BGSAVE") == "Background saving started"
        os.rename(server.file(LOG), server.file("old.log"))
        logs(server, r"(?m)^\d+:C .*DB saved on disk")


@keel_only
@pytest.mark.skipif(os.getuid() != 0, reason="the folder must belong to another user than the server's")
def test_a_folder_without_rights_loses_no_line(start):
    """As in /var/log: root's folder, the service's file."""
    server = start({"logfile": "logs/" + LOG}, ready=False, nobody=True)
    assert server.wait_exit() == 1  # no folder yet
    folder = server.file("logs")
    os.mkdir(folder, 0o755)
    path = os.path.join(folder, LOG)
    open(path, "w").close()
    os.chown(path, NOBODY, NOBODY)
    server.expect_exit = False
    server.start()

    os.rename(path, path + ".1")
    first = make_a_line(server)
    logs(server, first, "logs/%s.1" % LOG)
    logs(server, r"Can't open the log file '\S+/logs/server.log' again: Permission denied", "logs/%s.1" % LOG)
    logs(server, first, "stderr")
    os.remove(path + ".1")
    second = make_a_line(server)
    logs(server, second, "stderr")
    assert len(re.findall("Can't open the log file .* again", server.stderr())) == 1

    open(path, "w").close()
    os.chown(path, NOBODY, NOBODY)
    third = make_a_line(server)
    logs(server, third, "logs/" + LOG)
    assert not re.search(third, server.stderr())


def test_a_journal_is_not_replaced(start):
    server = start(surroundings=[Journal()])
    os.kill(server.pid, signal.SIGHUP)
    pattern = make_a_line(server)
    server.wait_log(pattern)


@keel_only
def test_closed_standard_descriptors_are_given_to_no_file(start):
    """Else the log, which is descriptor 1 by default, would be written into the data."""
    server = start({"appendonly": "yes"}, surroundings=[NoDescriptors()])
    assert [os.readlink("/proc/%d/fd/%d" % (server.pid, fd)) for fd in (0, 1, 2)] == ["/dev/null"] * 3
    with server.client() as c:
        assert c("SET", "k", "1") == "OK" and c("BGREWRITEAOF").startswith("Background append only file rewriting")
        wait_for(lambda: server.info("persistence")["aof_rewrite_in_progress"] == "0", what="the rewrite")
        assert c("SET", "l", "2") == "OK"
    server.restart()
    with server.client() as c:
        assert c("MGET", "k", "l") == [b"1", b"2"]


@keel_only
def test_every_line_is_json(start):
    server = start({"logfile": LOG, "log-format": "json", "log-timestamp-format": "iso8601", "loglevel": "verbose"})
    with server.client() as c:
        c("CLIENT", "SETNAME", "x")
        assert c("SAVE") == "OK"
        make_a_line(server)
        lines = [json.loads(line) for line in server.text(LOG).splitlines()]
        assert {"pid", "role", "timestamp", "level", "message"} == set.union(*[set(line) for line in lines])
        assert {line["role"] for line in lines} == {"primary"} and lines[0]["pid"] == server.pid
        assert any(line["message"].startswith("Ready to accept connections") for line in lines)
        assert c("CONFIG", "SET", "log-format", "logfmt", "log-timestamp-format", "milliseconds") == "OK"
        make_a_line(server)
        logs(server, r'\npid=%d role=primary timestamp="\d{13}" level=verbose message="Accepted' % server.pid)
