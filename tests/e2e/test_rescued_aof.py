# SPDX-License-Identifier: BSD-3-Clause
"""An append-only file that was edited, or has lost its end: what the start says, and what keel-check-aof --fix saves."""
import os
import re
import signal
import subprocess

import pytest

import keel
from aof import FOLDER, MANIFEST, again, digest, files, incremental, log_of, rewritten
from keel import PATIENCE, keel_only, unencrypted_only

pytestmark = keel_only
CHECK_AOF = os.path.join(os.path.dirname(keel.BINARY), "tools", "keel-check-aof")


def stopped(server):
    server.kill()
    assert server.wait_exit() == 0


def fixed(server, answer="y\n"):
    """What keel-check-aof --fix does to the server's log: exit status and text."""
    if not os.path.exists(CHECK_AOF):
        pytest.skip("keel-check-aof is not built")
    done = subprocess.run([CHECK_AOF, "--fix", server.file(MANIFEST)], input=answer, capture_output=True, text=True,
                          timeout=60 * PATIENCE)
    return done.returncode, done.stdout


def refused(server):
    """What the server says when it does not start."""
    again(server, ready=False)
    assert server.wait_exit() == 1
    return server.stderr().strip().splitlines()[-1]


def change(path, old, new):
    with open(path, "rb") as f:
        text = f.read()
    assert text.count(old) == 1
    with open(path, "wb") as f:
        f.write(text.replace(old, new))
    return text


FLUSHALL = b"*1\r\n$8\r\nFLUSHALL\r\n"


def flushed(start):
    server = log_of(start)
    with server.client() as c:
        c.pipeline([["SET", "old:%d" % i, i] for i in range(60)])
        c("FLUSHALL")
        c.pipeline([["SET", "new:%d" % i, i] for i in range(200)])
    stopped(server)
    return server


@unencrypted_only
def test_a_flushall_that_was_taken_out_of_the_log(start):
    server = flushed(start)
    path = incremental(server)
    change(path, FLUSHALL, b"")
    with open(path, "rb") as f:
        edited = f.read()
    said = refused(server)
    assert "keel-check-aof --fix %s" % server.file(MANIFEST) in said and "writes the checksums anew" in said
    status, text = fixed(server, "n\n")
    assert status == 1 and "keep all its commands" in text and open(path, "rb").read() == edited
    status, text = fixed(server)
    assert status == 0, text
    kept = re.search(r"The file as it was is (\S+)", text).group(1)
    assert open(kept, "rb").read() == edited
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 260
        c("SET", "more", "1")
    stopped(server)
    # The new checksums are real ones.
    change(path, b"new:77\r\n$2\r\n77", b"new:77\r\n$2\r\n78")
    assert "the checksum does not match" in refused(server)


@unencrypted_only
def test_the_files_behind_an_edited_one_go_on(start):
    """An edit in a file that others follow: their checksums continue the edited one's."""
    server = log_of(start, {"aof-disable-auto-gc": "yes", "rdb-key-save-delay": "100000"})
    with server.client() as c:
        c.pipeline([["SET", "old:%d" % i, i] for i in range(60)])
        c("FLUSHALL")
        c("SET", "first", "1")
        c("BGREWRITEAOF")  # it is never done: two files count
        keel.wait_for(lambda: len(re.findall(" type i", server.text(MANIFEST))) == 2)
        c("SET", "second", "1")
    stopped(server)
    first = re.search(r"file (\S+) seq \d+ type i", server.text(MANIFEST)).group(1)
    change(server.file(os.path.join(FOLDER, first)), FLUSHALL, b"")
    assert "is damaged" in refused(server)
    status, text = fixed(server)
    assert status == 0, text
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 62
    stopped(server)
    assert fixed(server)[0] == 0


@unencrypted_only
def test_what_is_cut_off_is_kept(start):
    server = flushed(start)
    path = incremental(server)
    whole = change(path, b"$6\r\nnew:50\r\n", b"$9\r\nnew:50\r\n")
    assert "is damaged" in refused(server)
    status, text = fixed(server)
    assert status == 0, text
    kept = re.search(r"What is cut off stays in (\S+)", text).group(1)
    with open(path, "rb") as f, open(kept, "rb") as rest:
        left = f.read()
        assert left + rest.read() == whole.replace(b"$6\r\nnew:50\r\n", b"$9\r\nnew:50\r\n")
    assert b"new:49" in left
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 50


@pytest.mark.parametrize("torn", [b"", b"*3\r\n$3\r\nSET\r\n$4\r\nlast\r\n$100\r\nhalf of it", b"#KEEL:1c"],
                         ids=["behind a command", "behind half a command", "behind half a line"])
@unencrypted_only
def test_zeros_at_the_end_are_a_cut_end(start, torn):
    """What a file system leaves after a loss of power: the size got to the disk, the bytes did not."""
    server = log_of(start, {"aof-load-truncated": "no"})
    with server.client() as c:
        c.pipeline([["SET", "k:%d" % i, "v"] for i in range(100)])
    before = digest(server)
    stopped(server)
    path = incremental(server)
    good = os.path.getsize(path)
    with open(path, "ab") as f:
        f.write(torn + bytes(3000))
    assert "aof-load-truncated yes" in refused(server)
    server.args += ["--aof-load-truncated", "yes"]
    again(server)
    assert digest(server) == before and os.path.getsize(path) == good
    assert not [name for name in files(server) if name.endswith(".cut")]


@unencrypted_only
def test_zeros_in_the_middle_are_damage(start):
    server = log_of(start)
    with server.client() as c:
        c.pipeline([["SET", "k:%d" % i, "v"] for i in range(100)])
    stopped(server)
    path = incremental(server)
    with open(path, "ab") as f:
        f.write(bytes(3000) + b"*1\r\n")
    held = open(path, "rb").read()
    assert "Bad file format" in refused(server)
    assert open(path, "rb").read() == held


@unencrypted_only
def test_commands_that_the_start_cuts_off_are_kept(start):
    """A length that leads over everything behind it looks like a cut end where nothing is sealed: in a log of Redis."""
    server = log_of(start)
    stopped(server)
    path = incremental(server)
    with open(path, "wb") as f:
        f.write(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n" + b"*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$999\r\n2\r\n" +
                b"*3\r\n$3\r\nSET\r\n$1\r\nc\r\n$1\r\n3\r\n")
    again(server)
    with server.client() as c:
        assert c("KEYS", "*") == [b"a"]
    kept = re.search(r"It stays in (\S+\.cut)\.", server.log()).group(1)
    assert open(kept, "rb").read().endswith(b"$1\r\nc\r\n$1\r\n3\r\n")


@pytest.mark.parametrize("text", ["# note\n", "file appendonly.aof.1.base.rdb seq 1 type h\n"], ids=["a note", "history"])
def test_a_manifest_that_lists_nothing_beside_a_base(start, text):
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
        c("BGREWRITEAOF")
        rewritten(server)
    stopped(server)
    good = server.text(MANIFEST)
    for name in files(server):
        if name.endswith(".incr.aof"):
            os.remove(server.file(os.path.join(FOLDER, name)))
    base = re.search(r"file (\S+) seq \d+ type b", good).group(1)
    with open(server.file(MANIFEST), "w") as f:
        f.write(text.replace("appendonly.aof.1.base.rdb", base))
    before = {name: open(server.file(os.path.join(FOLDER, name)), "rb").read() for name in files(server)}
    assert "manifest" in refused(server)
    assert {name: open(server.file(os.path.join(FOLDER, name)), "rb").read() for name in files(server)} == before
    with open(server.file(MANIFEST), "w") as f:
        f.write(re.sub("file .* type i\n|#KEEL.*\n", "", good))
    again(server)
    with server.client() as c:
        assert c("GET", "k") == b"1"


def test_nothing_is_fixed_while_a_server_writes(start):
    server = log_of(start)
    with server.client() as c:
        c("SET", "k", "1")
        for path in (server.file(MANIFEST), incremental(server)):
            done = subprocess.run([CHECK_AOF, "--fix", path], input="y\n", capture_output=True, text=True)
            assert done.returncode == 1 and "Stop the server first" in done.stdout
        c("SET", "l", "1")
    stopped(server)
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 2


@unencrypted_only
def test_line_ends_of_an_editor(start):
    """Nothing in it can be read as a command: a start that took it for a torn end would begin empty."""
    server = log_of(start)
    with server.client() as c:
        c.pipeline([["SET", "k:%d" % i, i] for i in range(50)])
    stopped(server)
    with open(incremental(server), "rb") as f:
        text = f.read()
    with open(incremental(server), "wb") as f:
        f.write(text.replace(b"\r\n", b"\n"))
    refused(server)
    status, said = fixed(server, "n\n")
    assert status == 1 and "good form" not in said and "This will shrink" in said
    with open(incremental(server), "wb") as f:
        f.write(text)
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 50


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give files away")
@unencrypted_only
def test_a_fixed_file_keeps_its_owner(start):
    server = log_of(start, nobody=True)
    with server.client() as c:
        c("SET", "k", "1"), c("FLUSHALL"), c("SET", "l", "1")
    stopped(server)
    before = os.stat(incremental(server))
    change(incremental(server), FLUSHALL, b"")
    assert fixed(server)[0] == 0
    after = os.stat(incremental(server))
    assert (after.st_uid, after.st_gid, after.st_mode) == (before.st_uid, before.st_gid, before.st_mode) and after.st_uid != 0
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 2


@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("zeros", ["all", "the second half"])
def test_a_base_of_zeros_is_refused(start, preamble, zeros):
    """It was whole before the manifest named it, so this is damage, though no change came behind it."""
    server = log_of(start, {"aof-use-rdb-preamble": preamble})
    with server.client() as c:
        c.pipeline([["SET", "k:%d" % i, i] for i in range(100)])
        c("BGREWRITEAOF")
        rewritten(server)
    stopped(server)
    base = server.file(os.path.join(FOLDER, re.search(r"file (\S+) seq \d+ type b", server.text(MANIFEST)).group(1)))
    size = os.path.getsize(base)
    kept = 0 if zeros == "all" else size // 2
    with open(base, "r+b") as f:
        f.truncate(kept)
        f.truncate(size)
    assert os.path.basename(base) in refused(server)
    assert os.path.getsize(base) == size


@unencrypted_only
def test_a_cut_aof_does_not_outrank_the_snapshot(start):
    """What was cut off may be in the snapshot alone."""
    server = log_of(start)
    with server.client() as c:
        c.pipeline([["SET", "k:%d" % i, i] for i in range(100)])
        assert c("SAVE") == "OK"
    server.kill(signal.SIGKILL)
    server.wait_exit()
    change(incremental(server), b"$4\r\nk:50\r\n", b"$x\r\nk:50\r\n")
    assert fixed(server)[0] == 0
    again(server)
    with server.client() as c:
        assert c("DBSIZE") == 50
        assert "%s is not loaded" % server.file("dump.rdb") in server.log()
        assert c("SAVE") == "OK"
    assert os.path.exists(server.file("dump.rdb.unread"))
