# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup history finds the writes of a key, and names the options that restore the state before each."""
import signal

import pytest

import backups
import keel
from backups import SERVER_CONFIG, address, history, write
from slot_migrations import run


def outline(events):
    return [(event.db, event.kind, event.command.split()[0]) for event in events]


def test_every_kind_of_write_is_found_and_can_be_undone(start, archive):
    server = start(SERVER_CONFIG)
    before = write(server, ["SET", "k", "first"], ["SET", "other", 1])
    writer = archive.run(server)
    steps = [  # the commands, and their events
        ([["APPEND", "k", "x"], ["GET", "k"], ["COPY", "k", "copy"], ["SET", "other", "k"]], ["0 changed APPEND"]),
        ([["MSET", "a", "k", "k", 2, "b", 3]], ["0 changed MSET"]),
        ([["MULTI"], ["INCR", "k"], ["INCR", "a2"], ["DECRBY", "k", 5], ["EXEC"]], ["0 changed INCR", "0 changed DECRBY"]),
        ([["EVAL", "redis.call('SET', 'b', 1) redis.call('UNLINK', 'b', 'k')", 0]], ["0 deleted UNLINK"]),
        ([["DEL", "a", "k"], ["SADD", "s", 1], ["SUNIONSTORE", "k", "s"]], ["0 changed SUNIONSTORE"]),
        ([["RENAME", "k", "away"]], ["0 deleted RENAME"]),
        ([["RENAME", "away", "k"]], ["0 changed RENAME"]),
        ([["MOVE", "k", 1]], ["0 deleted MOVE", "1 changed MOVE"]),
        ([["FLUSHDB"], ["SWAPDB", 3, 4], ["SWAPDB", 2, 1]], ["2 changed SWAPDB", "1 deleted SWAPDB"]),
        ([["SET", "c", 1], ["COPY", "c", "k", "DB", 3]], ["3 changed COPY"]),
        ([["SELECT", 2], ["FLUSHDB"]], ["2 deleted FLUSHDB"]),
        ([["FLUSHALL"], ["FLUSHALL"]], ["3 deleted FLUSHALL"]),
    ]
    expected = [("0 present (snapshot)", before)]
    for commands, events in steps:
        expected += [(event, before) for event in events]
        before = write(server, *commands)
    writer.stop()

    events = history(archive, "k")
    assert [" ".join(line) for line in outline(events)] == [text for text, _ in expected]
    assert events[2].command == 'MSET "k" "2" ...'
    for event, (_, moment) in zip(events, expected):
        assert event.restore[0] == ("--timeline" if event.kind == "present" else "--at")
        data, error = archive.try_restore(*event.restore)
        assert error is None and [data.get((db, b"k")) for db in range(5)] == [moment.data.get((db, b"k")) for db in range(5)], event

    assert history(archive, "k", "--db", 3) == [event for event in events if event.db == "3"]
    assert history(archive, "k", "--since", events[-2].time) == history(archive, "k", "--last", 2) == events[-2:]
    assert "%d earlier events" % (len(events) - 2) in archive.command("history", "k", "--last", 2).stderr
    assert 'No event of key "never"' in archive.command("history", "never").stdout


def test_writes_within_one_millisecond_are_undone_one_by_one(start, archive):
    server = start(SERVER_CONFIG)
    writer = archive.run(server)
    write(server, *[["INCR", "k"]] * 6)
    writer.stop()
    values = [archive.try_restore(*event.restore)[0].get((0, b"k"), {}).get("value") for event in history(archive, "k")]
    assert values == [None, b"1", b"2", b"3", b"4", b"5"]


def test_expiry_is_told_from_deletion(start, archive):
    server = start(SERVER_CONFIG)
    writer = archive.run(server)
    write(server, ["MULTI"], ["SET", "expires", 1, "PX", 100], ["INCR", "expires"], ["SET", "early", 1, "EX", 1000], ["DEL", "early"],
          ["SET", "persists", 1, "PX", 100], ["PERSIST", "persists"],
          ["SADD", "emptied", 1], ["PEXPIRE", "emptied", 100], ["SREM", "emptied", 1], ["SADD", "emptied", 2], ["EXEC"])
    keel.wait_for(lambda: run(server, "EXISTS", "expires") == 0, 60)
    backups.record(server)
    write(server, ["DEL", "persists", "emptied"])
    writer.stop()
    last = [history(archive, key)[-1] for key in ("expires", "early", "persists", "emptied")]
    assert [event.kind for event in last] == ["expired", "deleted", "deleted", "deleted"] and last[0].restore == ["-"]


def test_a_key_that_a_restart_has_lost_is_found_in_the_earlier_timeline(start, archive):
    server = start(SERVER_CONFIG)
    writer = archive.run(server)
    write(server, ["SET", "k", "lost"])
    writer.stop()
    server.kill(signal.SIGKILL)
    server.wait_exit()
    server.start()
    writer = archive.run(server)
    write(server, ["RPUSH", "k", "new"])
    writer.stop()
    events = history(archive, "k")
    assert [(event.timeline, event.kind) for event in events] == [("1", "changed"), ("2", "missing"), ("2", "changed")]
    archive.command("restore", *events[1].restore, "--match", "k", "--replace", "--into", address(server))
    assert run(server, "GET", "k") == b"lost"

    (archive.location / archive.objects("000002/log-*")[-1]).write_bytes(b"corrupt")
    done = archive.command("history", "k", status=1)
    assert 'SET "k" "lost"' in done.stdout and "000002/log-" in done.stderr


@pytest.mark.parametrize("key, arguments", [(b"a\n\x1b[2J{}%s*", ["a\n\x1b[2J{}%s*"]), (b"", [""]),
                                            (b"-\x00\xff", ["--quoted-key", r'"-\x00\xff"'])])
def test_keys_and_values_are_printed_as_text(start, archive, key, arguments):
    server = start(SERVER_CONFIG)
    writer = archive.run(server)
    write(server, ["SET", key, b"\r\n2026-01-01T00:00:00.000Z  forged\x1b\x9b" + b"x" * 10**5], ["SET", key + b"x", 1])
    writer.stop()
    output = archive.command("history", *arguments).stdout
    assert all(line.isascii() and line.isprintable() and len(line) < 250 for line in output.split("\n"))
    assert outline(history(archive, *arguments)) == [("0", "changed", "SET")]
