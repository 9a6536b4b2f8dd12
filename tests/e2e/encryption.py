# SPDX-License-Identifier: BSD-3-Clause
"""Key files, servers with encryption at rest, and a search of their files."""
import contextlib
import hmac
import os
import pathlib
import signal

from aof import again, persistence
from keel import child_pids, stopped, wait_for

A, B, C = "a1" * 32, "b2" * 32, "c3" * 32
MAGIC = b"\x89KEELENC"
PLANTED = "pl4nted"
SAVE_POINTS = "3600 1000000000"  # never reached
# Compression would hide planted text from the search.
CONFIG = {"enable-protected-configs": "yes", "rdbcompression": "no", "repl-diskless-sync-delay": 0, "appendonly": "yes",
          "save": SAVE_POINTS}


def key_id(key):
    """HKDF-SHA256, as in docs/reference/file-formats.md."""
    return hmac.digest(hmac.digest(b"keel-encryption-key", bytes.fromhex(key), "sha256"), b"id\x01", "sha256")[:8].hex()


def key_file(directory, *keys, name=None):
    """The path of a new key file; "" for no keys."""
    if not keys:
        return ""
    path = directory / (name or "-".join(key[0] for key in keys) + ".key")
    path.write_text("".join(key + "\n" for key in keys))
    path.chmod(0o600)
    return str(path)


def settings(path, config=None):
    return {**CONFIG, "encryption-key-file": '"%s"' % path, **(config or {})}


def set_key_file(server, path):
    with server.client() as c:
        return c("CONFIG", "SET", "encryption-key-file", path)


def wait_for_status(server, status, *keys):
    """Also checks which keys are needed then. Returns INFO persistence."""
    def info_with_status():
        info = persistence(server)
        return info if info["encryption_status"] == status else None
    info = wait_for(info_with_status, 40, 0.05, "encryption_status:" + status)
    assert info["encryption_keys_needed"] == ",".join(map(key_id, keys))
    return info


def has_ended(pid):
    try:
        return pathlib.Path("/proc/%s/stat" % pid).read_text().rsplit(") ", 1)[1].startswith("Z")
    except (FileNotFoundError, ProcessLookupError):
        return True


def kill(server):
    """Also waits for the server's child, which may still change files."""
    if not server.alive():
        return
    with stopped(server):
        children = child_pids(server)
        server.kill(signal.SIGKILL)
    server.wait_exit()
    wait_for(lambda: all(map(has_ended, children)), what="the end of the child")


def restart_with(server, path, *arguments, ready=True):
    kill(server)
    server.args = ["--encryption-key-file", path, *arguments]
    return again(server, ready)


def data_files(server):
    """{path: contents} of everything in the server's directory, except its log and lock files."""
    found = {}
    for path in pathlib.Path(server.dir).rglob("*"):
        if path.is_file() and path.name not in ("stdout", "stderr") and path.suffix != ".lock":
            with contextlib.suppress(FileNotFoundError):
                found[path] = path.read_bytes()
    return found


def refusal(server, path, *arguments):
    """The message of a startup that must fail, and must not change any file. It may remove unfinished ones."""
    def finished_files():
        return {file: contents for file, contents in data_files(server).items() if not file.name.startswith("temp-")}

    kill(server)
    before, printed = finished_files(), len(server.stderr())
    assert restart_with(server, path, *arguments, ready=False).wait_exit() == 1
    after = finished_files()
    assert after == before, {file for file, _ in before.items() ^ after.items()}
    return server.stderr()[printed:]


def header_key_ids(server):
    return {contents[16:24].hex() for contents in data_files(server).values() if contents.startswith(MAGIC)}


def plant(server, label=""):
    name = "{%s}%s" % (PLANTED, label)
    with server.client() as c:
        assert c.pipeline([["SET", name, PLANTED * 20_000], ["HSET", name + "h", PLANTED, PLANTED], ["RPUSH", name + "l", PLANTED],
                           ["ZADD", name + "z", 1, PLANTED], ["XADD", name + "x", "1-1", PLANTED, PLANTED]]) == ["OK", 1, 1, 1, b"1-1"]
    # Under everysec, a crash loses the writes that wait in memory for a slow fsync.
    wait_for(lambda: persistence(server).get("aof_buffer_length", "0") == "0", what="an empty AOF buffer")


@contextlib.contextmanager
def pinned(path):
    """A path that keeps its file, even if the server reuses the descriptor behind `path` for a socket or a pipe."""
    descriptor = os.open(path, os.O_PATH)
    try:
        yield pathlib.Path("/proc/self/fd/%d" % descriptor)
    finally:
        os.close(descriptor)


def leaks(server):
    """The names of the files with planted text: in the server's directory, or open, even if unlinked."""
    names = set()
    for path in [*pathlib.Path(server.dir).rglob("*"), *pathlib.Path("/proc/%d/fd" % server.pid).iterdir()]:
        with contextlib.suppress(FileNotFoundError), pinned(path) as file:
            if file.is_file() and PLANTED.encode() in file.read_bytes():
                names.add(file.readlink().name)
    return names
