# SPDX-License-Identifier: BSD-3-Clause
"""Text from clients in the log and in INFO: always on one line, and hidden under hide-user-data-from-log."""
import pathlib

import pytest

from keel import keel_only

pytestmark = keel_only


def test_a_script_cannot_forge_a_log_line(server, c):
    c("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, "first\r\nforged\x1b[2J")
    assert r"first\r\nforged\x1b[2J" in server.log()


def test_a_setting_cannot_forge_an_info_field(server, c):
    assert c("CONFIG", "SET", "availability-zone", "a\r\nforged:1") == "OK"
    assert server.info("server")["availability_zone"] == r"a\r\nforged:1"


def protocol_error(server, c):
    c.send_raw(b"*x\r\n")
    server.wait_log("Protocol error")


def output_limit(server, c):
    c("CONFIG", "SET", "client-output-buffer-limit", "normal 100kb 0 0")
    c.send("ECHO", "x" * 200000)
    server.wait_log("output buffer limits")


def refused_restore(server, c):
    c("DEBUG", "SET-SKIP-CHECKSUM-VALIDATION", 1)
    c("RESTORE", "private-key", 0, b"\x00\x20ab\x09\x00" + bytes(8))
    server.wait_log("RESTORE of")


def crash(server, c):
    server.expect_report = True
    c.send("DEBUG", "PANIC")
    server.wait_exit(30)


def truncated_snapshot(server, c):
    c.pipeline([["SET", "private-key", bytes(range(200))], ["SAVE"]])
    server.kill()
    server.wait_exit()
    file = pathlib.Path(server.file("dump.rdb"))
    file.write_bytes(file.read_bytes()[:-100])
    assert server.start(ready=False).wait_exit() == 1


def slow_function(server, c):
    c("CONFIG", "SET", "busy-reply-threshold", 10)
    c("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('private_function', function() while true do end end)")
    c.send("FCALL", "private_function", 0)
    server.wait_log("Slow script detected")
    with server.client() as admin:
        assert admin("FUNCTION", "KILL") == "OK"


def test_a_disabled_user_is_not_named_in_the_log(start):
    server = start({"hide-user-data-from-log": "yes", "user": "private-user off"})
    assert "is disabled" in server.log() and "private" not in server.log()


@pytest.mark.parametrize("hide", ["no", "yes"])
@pytest.mark.parametrize("event", [protocol_error, output_limit, refused_restore, crash, truncated_snapshot, slow_function])
def test_hide_user_data_from_log(start, event, hide):
    server = start({"hide-user-data-from-log": hide, "user": "private-user on nopass ~* +@all"})
    with server.client() as c:
        c("HELLO", 2, "AUTH", "private-user", "any", "SETNAME", "private-client")
        c("CLIENT", "SETINFO", "lib-name", "private-library")
        event(server, c)
    assert ("private" in server.log() + server.stderr()) == (hide == "no")
