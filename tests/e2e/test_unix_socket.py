# SPDX-License-Identifier: BSD-3-Clause
"""Two servers that are told the same unix socket or pid file, and paths that name something else."""
import os
import signal
import socket

import pytest

from keel import free_port, keel_only, wait_for
from resp import Client

pytestmark = keel_only


def refused(start, **directives):
    server = start(directives, ready=False)
    assert server.wait_exit() == 1
    return server.stderr()


def test_a_second_server_does_not_take_the_socket(start, tmp_path):
    path = str(tmp_path / "s")
    first = start({"unixsocket": path})
    assert "another server listens at " + path in refused(start, unixsocket=path)
    with Client(path=path) as c:
        assert c("CONFIG", "GET", "port") == [b"port", str(first.port).encode()]


def test_a_socket_that_a_killed_server_left_behind(start, tmp_path):
    path = str(tmp_path / "s")
    first = start({"unixsocket": path})
    first.kill(signal.SIGKILL)
    first.wait_exit()
    assert os.path.exists(path)
    start({"unixsocket": path})
    with Client(path=path) as c:
        assert c("PING") == "PONG"


def test_an_old_server_leaves_the_new_ones_socket_and_pid_file(start, tmp_path):
    path, pid = str(tmp_path / "s"), tmp_path / "pid"
    old = start({"unixsocket": path, "pidfile": pid})
    os.unlink(path)  # as a cleaning of /tmp does
    new = start({"unixsocket": path, "pidfile": pid})
    old.kill()
    old.wait_exit()
    with Client(path=path) as c:
        assert c("PING") == "PONG"
    assert int(pid.read_text()) == new.pid
    new.kill()
    new.wait_exit()
    assert not os.path.exists(path) and not pid.exists()


@pytest.mark.parametrize("what", ["file", "folder"])
def test_a_path_that_is_no_socket_is_left_alone(start, tmp_path, what):
    path = tmp_path / "precious"
    path.write_text("data") if what == "file" else path.mkdir()
    assert "is not a socket" in refused(start, unixsocket=str(path))
    assert path.exists() and (what == "folder" or path.read_text() == "data")


def test_a_socket_of_another_kind_is_left_alone(start, tmp_path):
    path = str(tmp_path / "log")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        assert "another server listens at " + path in refused(start, unixsocket=path)
        assert os.path.exists(path)


def test_the_socket_stays_when_the_port_changes(start, tmp_path):
    path = str(tmp_path / "s")
    server = start({"unixsocket": path})
    with server.client() as c:
        server.port = free_port()
        assert c("CONFIG", "SET", "port", str(server.port)) == "OK"
    with Client(path=path) as c:
        assert c("PING") == "PONG"
    server.kill()
    server.wait_exit()
    assert not os.path.exists(path)


def test_a_pid_file_that_holds_something_else_is_left_alone(start, tmp_path):
    path = tmp_path / "notes"
    path.write_text("my notes\n")
    server = start({"pidfile": str(path)})
    server.wait_log("Failed to write PID file '%s': the file exists and does not contain a process ID" % path)
    server.kill()
    server.wait_exit()
    assert path.read_text() == "my notes\n"
    old = tmp_path / "pid"
    old.write_text("12345\n")
    server = start({"pidfile": str(old)})
    wait_for(lambda: old.read_text() == "%d\n" % server.pid)


@keel_only
def test_an_unknown_group_is_named(start):
    server = start({"unixsocket": "socket", "unixsocketgroup": "no-such-group"}, ready=False)
    assert server.wait_exit() == 1
    assert "unixsocketgroup: no group 'no-such-group'" in server.log()
