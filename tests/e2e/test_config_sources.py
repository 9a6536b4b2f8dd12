# SPDX-License-Identifier: BSD-3-Clause
"""Where settings and users come from: the file, files that it includes, the command line, an ACL file. What CONFIG REWRITE
and ACL SAVE leave behind starts again, and an edit by hand counts."""
import os
import pathlib
import re
import signal
import stat
import subprocess
import tempfile

import pytest

from keel import BINARY, NOBODY, PATIENCE, config_get, keel_only
from resp import Error

WRONGPASS = Error("WRONGPASS invalid username-password pair or user is disabled.")
as_root = pytest.mark.skipif(os.getuid() != 0, reason="takes root")


@pytest.fixture
def public_path():
    """A directory that other users can reach. Each pytest process that starts makes the parent of tmp_path private again."""
    with tempfile.TemporaryDirectory() as path:
        os.chmod(path, 0o755)
        yield pathlib.Path(path)


def code(reply):
    return reply.code if isinstance(reply, Error) else reply


def write(path, text):
    path.write_text(text)
    return path


def edit(server, old, new):
    text = server.config_text()
    assert old in text
    with open(server.config_file, "w") as f:
        f.write(text.replace(old, new))


def refused(start, text="", args=()):
    server = start({} if not text else None, text=text or None, args=args, ready=False)
    assert server.wait_exit() == 1
    return server.log() + server.stderr()


# --- A password that was changed by hand ---
@keel_only
def test_an_edited_requirepass_counts_after_a_rewrite(start):
    server = start({"requirepass": "one"})
    with server.client() as c:
        assert c("AUTH", "one") == "OK" and c("CONFIG", "REWRITE") == "OK"
    assert not re.search("^user ", server.config_text(), re.M)
    edit(server, 'requirepass "one"', 'requirepass "two"')
    server.restart()
    with server.client() as c:
        assert c("AUTH", "one") == WRONGPASS and c("AUTH", "two") == "OK"


@keel_only
def test_an_edited_included_file_counts_after_a_rewrite(start, tmp_path):
    more = write(tmp_path / "more.conf", "requirepass one\nuser bob on >one ~* +@all\nhz 20\n")
    server = start({"include": more})
    with server.client() as c:
        assert c("AUTH", "one") == "OK" and c("CONFIG", "SET", "hz", "30") == "OK" and c("CONFIG", "REWRITE") == "OK"
    assert "one" not in server.config_text() and "hz 30" in server.config_text()
    write(more, more.read_text().replace("one", "two"))
    server.restart()
    with server.client() as c:
        assert c("AUTH", "one") == WRONGPASS and c("AUTH", "bob", "one") == WRONGPASS
        assert c("AUTH", "two") == "OK" and c("AUTH", "bob", "two") == "OK"
        assert config_get(c, "hz") == "30"


# --- Users from elsewhere than the file that is rewritten ---
@keel_only
def test_users_of_an_included_file_and_rewrite(start, tmp_path):
    users = write(tmp_path / "users.conf", "user bob on >p ~* +@all\nuser eve on >p ~* +@all\nuser joe on >p ~* +@all\n")
    server = start({"include": users})
    for _ in range(2):  # what was rewritten once is rewritten again
        with server.client() as c:
            c("ACL", "SETUSER", "eve", ">q")
            c("ACL", "DELUSER", "joe")
            assert c("CONFIG", "REWRITE") == "OK"
        server.restart()
        with server.client() as c:
            assert c("AUTH", "eve", "q") == "OK" and c("AUTH", "bob", "p") == "OK"
            assert c("AUTH", "joe", "p") == WRONGPASS


@keel_only
def test_users_of_the_command_line_and_rewrite(start):
    server = start({}, args=["--user", "bob", "on", ">p", "~*", "+@all", "--user", "eve", "on", ">p", "~*", "+@all"])
    with server.client() as c:
        assert c("AUTH", "bob", "p") == "OK" and c("CONFIG", "REWRITE") == "OK"
    server.restart()
    with server.client() as c:
        assert c("AUTH", "eve", "p") == "OK" and c("AUTH", "bob", "p") == "OK"


# --- An open door is not left without a word ---
@keel_only
def test_a_requirepass_that_has_no_effect_is_told(start, tmp_path):
    acl = write(tmp_path / "users.acl", "user default on nopass ~* &* +@all\n")
    server = start({"aclfile": acl, "requirepass": "x"})
    server.wait_log("WARNING: 'requirepass' has no effect. The user 'default' needs no password, so that anyone who can connect "
                    "is let in, as the ACL file says")
    server = start({"user": "default on >y ~* &* +@all", "requirepass": "x"})
    server.wait_log("'requirepass' has no effect. The user 'default' has another password, as its 'user' line")
    server = start({"user": "default on >x ~* &* +@all", "requirepass": "x"})
    assert "no effect" not in server.log()


@keel_only
def test_a_requirepass_that_loses_its_effect_by_acl_load_is_told(start, tmp_path):
    acl = write(tmp_path / "users.acl", "user default on >x ~* &* +@all\n")
    server = start({"aclfile": acl, "requirepass": "x"})
    with server.client() as c:
        assert c("AUTH", "x") == "OK"
        write(acl, "user default on nopass ~* &* +@all\n")
        assert c("ACL", "LOAD") == "OK"
    server.wait_log("'requirepass' has no effect")


@keel_only
@as_root
@pytest.mark.parametrize("mode", [0o300, 0o600])
def test_an_included_folder_that_may_not_be_read_ends_the_start(start, public_path, mode):
    folder = public_path / "conf.d"
    folder.mkdir()
    write(folder / "password.conf", "requirepass secret\n")
    server = start({"include": "%s/*.conf" % folder}, nobody=True)
    with server.client() as c:
        assert code(c("PING")) == "NOAUTH"
    server.kill()
    server.wait_exit()
    os.chmod(folder, mode)
    os.chown(folder, NOBODY, NOBODY) if mode == 0o300 else None
    server = start({"include": "%s/*.conf" % folder}, nobody=True, ready=False)
    assert server.wait_exit() == 1
    assert "Permission denied" in server.stderr() and str(folder) in server.stderr()


# --- Owner, group and mode; mounts ---
def looks(path):
    found = os.stat(path)
    return found.st_uid, found.st_gid, stat.S_IMODE(found.st_mode)


@keel_only
@as_root
def test_rewrite_and_acl_save_keep_owner_group_and_mode(start, tmp_path):
    acl = write(tmp_path / "users.acl", "user bob on >p\n")
    server = start({"aclfile": acl})
    for path in (server.config_file, acl):
        os.chown(path, NOBODY, 4)
        os.chmod(path, 0o640)
    with server.client() as c:
        assert c("CONFIG", "SET", "hz", "20") == "OK" and c("CONFIG", "REWRITE") == "OK"
        assert c("ACL", "SETUSER", "eve") == "OK" and c("ACL", "SAVE") == "OK"
    assert "hz 20" in server.config_text() and "eve" in acl.read_text()
    assert looks(server.config_file) == looks(acl) == (NOBODY, 4, 0o640)


def can_mount():
    return os.getuid() == 0 and subprocess.run(["unshare", "-m", "true"], capture_output=True).returncode == 0


@keel_only
@pytest.mark.skipif(not can_mount(), reason="takes a mount namespace")
def test_files_that_are_mounts_of_their_own(start, tmp_path):
    acl = write(tmp_path / "users.acl", "user bob on >p\n")
    wrapper = write(tmp_path / "in-a-container",
                    "#!/bin/sh\nexec unshare -m sh -c 'mount --bind \"$0\" \"$0\" && mount --bind %s %s && exec %s \"$0\"' \"$1\"\n"
                    % (acl, acl, BINARY))
    os.chmod(wrapper, 0o755)
    server = start({"aclfile": acl, "hz": 55}, binary=str(wrapper))
    with server.client() as c:
        for hz in ("20", "100"):
            assert c("CONFIG", "SET", "hz", hz) == "OK" and c("CONFIG", "REWRITE") == "OK"
            assert "\nhz %s\n" % hz in server.config_text()
        assert c("ACL", "SETUSER", "eve") == "OK" and c("ACL", "SAVE") == "OK" and "eve" in acl.read_text()
        assert c("ACL", "DELUSER", "eve") == 1 and c("ACL", "SAVE") == "OK" and "eve" not in acl.read_text()
    assert not [name for name in os.listdir(tmp_path) if "new-" in name]


@keel_only
@as_root
def test_a_file_in_a_folder_that_takes_no_other(start):
    """A container's folder belongs to root, and the file in it to the service."""
    server = start({"hz": 55}, nobody=True)
    os.chown(server.config_file, NOBODY, NOBODY)
    os.chown(server.dir, 0, 0)
    os.chmod(server.dir, 0o755)
    with server.client() as c:
        assert c("CONFIG", "SET", "hz", "20") == "OK" and c("CONFIG", "REWRITE") == "OK"
    assert "\nhz 20\n" in server.config_text()


# --- Files as people save them ---
@keel_only
def test_a_file_with_a_byte_order_mark(start):
    server = start({"hz": 55})
    with open(server.config_file, "rb") as f:
        text = f.read()
    with open(server.config_file, "wb") as f:
        f.write(b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"))
    server.restart()
    with server.client() as c:
        assert config_get(c, "hz") == "55" and c("CONFIG", "REWRITE") == "OK"
    assert "???" not in server.config_text()


@keel_only
def test_utf_16_is_named(start, tmp_path):
    path = tmp_path / "keel.conf"
    path.write_bytes("port 0\n".encode("utf-16"))
    out = subprocess.run([BINARY, str(path)], capture_output=True, text=True, timeout=20 * PATIENCE)
    assert out.returncode == 1 and "The file is UTF-16 text: save it as UTF-8" in out.stderr


@pytest.mark.parametrize("config, args, points", [
    ({"save": '"900 1  300 10"'}, [], "900 1 300 10"),
    ({"save": "900 1"}, ["--save", '""'], ""),
    ({"save": "900 1"}, ["--save", ""], ""),
])
def test_save_points_in_quotes(start, config, args, points):
    with start(config, args=args).client() as c:
        assert config_get(c, "save") == points


@keel_only
@pytest.mark.parametrize("line, says", [
    ("port 6379 # the usual one", "A comment needs a line of its own."),
    ("maxmemroy 1gb", "Did you mean 'maxmemory'?"),
    ("apendonly yes", "Did you mean 'appendonly'?"),
])
def test_a_mistake_in_the_file_is_named(start, line, says):
    told = refused(start, text="hz 10\n" + line + "\n")
    assert "Reading the configuration file, at line 2" in told and says in told


@keel_only
def test_a_mistake_on_the_command_line_is_named(start):
    told = refused(start, args=["--maxmemroy", "1gb"])
    assert "Reading the options of the command line\n>>> 'maxmemroy \"1gb\"'" in told
    assert "Did you mean 'maxmemory'?" in told and "at line" not in told


@keel_only
@as_root
def test_a_directory_that_takes_no_files_is_named_at_the_start(start, public_path):
    server = start({"dir": str(public_path), "save": "900 1"}, nobody=True)
    server.wait_log("WARNING: the directory '%s' is not writable .Permission denied., so saving will fail" % public_path)
    server.kill(signal.SIGKILL)  # it would not end without saving
    assert "is not writable" not in start({"save": "900 1"}, nobody=True).log()


@keel_only
@pytest.mark.parametrize("when", ["changed at run time", "in the main file"])
def test_a_rewrite_does_not_hand_the_default_user_to_an_included_file(start, tmp_path, when):
    """There it needs no password; the server that is written down does."""
    more = write(tmp_path / "more.conf", "user default on nopass ~* &* +@all\n")
    if when == "in the main file":
        server = start({"include": more, "requirepass": "secret", "user": "default on >secret ~* &* +@all"})
    else:
        server = start({"include": more})
    with server.client() as c:
        if when == "in the main file":
            assert c("AUTH", "secret") == "OK"
        else:
            assert c("CONFIG", "SET", "requirepass", "secret") == "OK"
        assert c("CONFIG", "REWRITE") == "OK"
    server.restart()
    with server.client() as c:
        assert c("PING").startswith("NOAUTH") and c("AUTH", "secret") == "OK"
