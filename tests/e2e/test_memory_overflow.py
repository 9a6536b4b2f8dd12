# SPDX-License-Identifier: BSD-3-Clause
"""What a command allocates beyond `memory-limit` goes to an overflow file. DEBUG POPULATE stands for any such command."""
import concurrent.futures
import contextlib
import os
import pathlib
import re
import secrets
import subprocess
import tempfile

import pytest

import aof
import metrics_port
from full_cache import CONFIG, LIMIT, MB, connect, fill_cache, is_oom, number
from keel import BINARY, hang_timeout, info_of, keel_only, plain_only, wait_for
from resp import Client, Closed
from slicing import finish_snapshot
from surroundings import MemoryLimit, SmallDisk

pytestmark = [keel_only, plain_only]

SMALL = {"memory-limit": 64 * MB}
# Each exceeds that limit: through slabs, through large allocations, and through the arena for huge ones.
SIZES = {"small": (400_000, 200), "medium": (1000, 100_000), "huge": (10, 10 * MB)}


def started(start, config, **more):
    if subprocess.check_output(["stat", "-f", "-c", "%T", tempfile.gettempdir()], text=True).strip() == "tmpfs":
        pytest.skip("needs a temporary directory on a disk")
    server = start(config, **more)
    with connect(server) as c:
        if not info_of(c, "memory")["mem_allocator"].startswith("jemalloc"):
            pytest.skip("needs jemalloc")
    return server


def populate(c, size="medium"):
    count, value_bytes = SIZES[size]
    assert c("DEBUG", "POPULATE", count, "k", value_bytes) == "OK"


def anonymous_bytes(server):
    return int(re.search(r"RssAnon:\s*(\d+)", pathlib.Path(f"/proc/{server.pid}/status").read_text())[1]) * 1024


def file_permissions(server):
    """Of the mappings of overflow files: "rw-s" if they are shared, and "rw-p" if they are private."""
    lines = pathlib.Path(f"/proc/{server.pid}/maps").read_text().splitlines()
    return {line.split()[1] for line in lines if "temp-overflow" in line}


def in_file(c):
    return number(c, "memory", "memory_overflow_bytes")


@pytest.mark.parametrize("size", SIZES)
def test_the_excess_is_kept_in_a_file_until_it_fits(start, size):
    server, control = started(start, SMALL), start({"memory-limit": 0})
    with connect(control) as c:
        populate(c, size)
    with connect(server) as c:
        populate(c, size)
        assert anonymous_bytes(server) < 64 * MB and in_file(c) > 20 * MB
        assert number(c, "memory", "memory_overflows") >= 1 and not any("overflow" in name for name in server.files())
        server.wait_log("did not fit in memory-limit and went to an overflow file")
        assert c("SET", "more", 1).code == "OOM"
        assert aof.digest(server) == aof.digest(control)

        assert c.pipeline([["CONFIG", "SET", "memory-limit", "1gb"], ["SET", "more", 1], ["DEL", "more"]]) == ["OK", "OK", 1]
        wait_for(lambda: in_file(c) == 0, 60)
        assert file_permissions(server) == {"rw-p"} and aof.digest(server) == aof.digest(control)


@pytest.mark.parametrize("is_back", [False, True], ids=["from the file", "from memory"])
def test_freed_pages_leave_the_file(start, is_back):
    server = started(start, SMALL)
    with connect(server) as c:
        populate(c, "huge")
        if is_back:
            c("CONFIG", "SET", "memory-limit", "1gb")
            wait_for(lambda: file_permissions(server) == {"rw-p"})
        c("FLUSHALL", "SYNC")
        wait_for(lambda: in_file(c) < 5 * MB)
        c("CONFIG", "SET", "memory-limit", "1gb")
        for key in range(10):  # the allocator takes it that pages which it has returned are zeros
            assert c("SETBIT", key, 80 * MB, 1) == 0 and c("BITCOUNT", key) == 1


def disk_bytes(server):
    descriptors = pathlib.Path(f"/proc/{server.pid}/fd").iterdir()
    return sum(path.stat().st_blocks * 512 for path in descriptors if "temp-overflow" in os.path.realpath(path))


def test_freed_pages_give_their_disk_space_back(start):
    server = started(start, SMALL)
    with connect(server) as c:
        populate(c, "huge")
        c("CONFIG", "SET", "memory-limit", "1gb")
        wait_for(lambda: file_permissions(server) == {"rw-p"})
        assert disk_bytes(server) > 40 * MB
        c("DEL", *(f"k:{i}" for i in range(9)))
        wait_for(lambda: 0 < disk_bytes(server) < 20 * MB)
        assert c("GETRANGE", "k:9", 0, 6) == b"value:9"


@pytest.mark.parametrize("fits", [True, False])
def test_a_snapshot_does_not_see_later_writes_to_the_file(start, fits):
    server = started(start, {**SMALL, "snapshot-method": "fork", "rdb-key-save-delay": 1000})
    with connect(server) as c:
        populate(c)
        before = aof.digest(server)
        limit = [["CONFIG", "SET", "memory-limit", "1gb"]]
        writes = [["SETRANGE", f"k:{i}", 50_000, "changed"] for i in range(1000)]
        replies = c.pipeline([*limit, ["BGSAVE"], *writes] if fits else [["BGSAVE"], *limit, *writes])
        assert replies[2:] == [100_000] * 1000
        finish_snapshot(c)
        assert number(c, "stats", "total_forks") == fits
    assert aof.digest(start({"dir": server.dir})) == before


@pytest.mark.parametrize("reason", ["setting", "encryption", "tmpfs"])
def test_without_a_file_the_excess_stays_in_memory(start, tmp_path, reason):
    keys = tmp_path / "keys"
    keys.touch(0o600)
    keys.write_text(secrets.token_hex(32))
    config = {"setting": {"memory-overflow-file": "no"}, "encryption": {"encryption-key-file": keys}}.get(reason, {})
    server = started(start, {**SMALL, **config}, surroundings=[SmallDisk(200)] if reason == "tmpfs" else [])
    with connect(server) as c:
        populate(c)
        assert number(c, "memory", "memory_overflows") == 0 and anonymous_bytes(server) > 64 * MB
    if reason == "tmpfs":
        server.wait_log("dir cannot hold an overflow file")
    assert ("Set memory-overflow-dir" in server.log()) == (reason == "encryption")


def test_with_encryption_the_file_is_only_in_the_directory_that_was_chosen(start, tmp_path):
    keys, volume = tmp_path / "keys", tmp_path / "encrypted volume"
    keys.touch(0o600)
    keys.write_text(secrets.token_hex(32))
    volume.mkdir()
    server = started(start, {**SMALL, "encryption-key-file": keys, "memory-overflow-dir": f'"{volume}"'})
    with connect(server) as c:
        populate(c)
        assert anonymous_bytes(server) < 64 * MB and in_file(c) > 20 * MB
    mappings = [line for line in pathlib.Path(f"/proc/{server.pid}/maps").read_text().splitlines() if "temp-overflow" in line]
    assert mappings and all(f"{volume}/temp-overflow" in line for line in mappings) and not os.listdir(volume)
    assert "Set memory-overflow-dir" not in server.log()


@pytest.mark.parametrize("path", ["relative", "/missing/directory", "/dev/null"])
def test_a_directory_that_cannot_hold_the_file_stops_the_start(tmp_path, path):
    done = subprocess.run([BINARY, "--port", "0", "--unixsocket", "socket", "--memory-overflow-dir", path], cwd=tmp_path,
                          capture_output=True, text=True, timeout=hang_timeout(20))
    assert done.returncode == 1 and "memory-overflow-dir must be" in done.stdout + done.stderr


@pytest.mark.parametrize("has_file", ["yes", "no"])
def test_only_the_file_saves_the_server_in_a_cgroup(start, has_file):
    cgroup = MemoryLimit(LIMIT // MB)
    server = started(start, {**CONFIG, "memory-overflow-file": has_file}, surroundings=[cgroup])
    server.expect_exit = has_file == "no"
    with connect(server) as c, pytest.raises((Closed, OSError)) if has_file == "no" else contextlib.nullcontext():
        fill_cache(c)
        populate(c, "huge")
        assert c("GETRANGE", "k:9", 0, 6) == b"value:9"
    assert bool(cgroup.killed()) == (has_file == "no")


def test_unread_replies_on_the_unix_socket_stay_within_a_cgroup(start, tmp_path_factory):
    cgroup, path = MemoryLimit(LIMIT // MB), tmp_path_factory.mktemp("u") / "s"
    server = started(start, {**CONFIG, "memory-limit": "auto", "unixsocket": path}, surroundings=[cgroup])
    page = secrets.token_bytes(200_000)
    with connect(server) as c, contextlib.ExitStack() as stack:
        c("SET", "page", page)
        fill_cache(c)
        readers = [stack.enter_context(Client(path=str(path))) for _ in range(300)]
        for reader in readers:
            reader.send("GET", "page")
        wait_for(lambda: info_of(c, "commandstats").get("cmdstat_get", "").startswith("calls=300,"))
        assert all(reader.read() == page for reader in readers)
    assert not cgroup.killed()


def test_closed_clients_of_the_unix_socket_count_until_they_release_their_replies(start, tmp_path_factory):
    cgroup, path = MemoryLimit(LIMIT // MB), tmp_path_factory.mktemp("u") / "s"
    server = started(start, {**CONFIG, "memory-limit": "auto", "unixsocket": path}, surroundings=[cgroup])
    with connect(server) as c:
        c("SET", "page", secrets.token_bytes(200_000))
        fill_cache(c)
        descriptors = len(os.listdir(f"/proc/{server.pid}/fd"))
        with contextlib.ExitStack() as stack:
            for _ in range(300):
                reader = stack.enter_context(Client(path=str(path)))
                reader_id = reader("CLIENT", "ID")
                reader.send("GET", "page")
                assert reader.line() == b"$200000" and c("CLIENT", "KILL", "ID", reader_id) == 1
            assert reader.closed_within(hang_timeout(10))
        wait_for(lambda: len(os.listdir(f"/proc/{server.pid}/fd")) <= descriptors + 2)
    assert not cgroup.killed()


def test_leaked_connections_of_the_unix_socket_are_limited_and_spare_other_listeners(start, tmp_path_factory):
    path = tmp_path_factory.mktemp("u") / "s"
    server = start({"unixsocket": path, "maxclients": 100})
    with connect(server) as c, contextlib.ExitStack() as stack:
        for closed in range(1, 27):
            stack.enter_context(Client(path=str(path))).send("QUIT")
            wait_for(lambda: info_of(c, "commandstats").get("cmdstat_quit", "").startswith(f"calls={closed},"))
        wait_for(lambda: number(c, "clients", "connected_clients") == 1)
        assert "max number of clients" in stack.enter_context(Client(path=str(path))).read()
        assert server.info("clients")["connected_clients"] == "2" and "26 closed connections" in server.log()

    def is_accepted():
        with contextlib.suppress(Closed, OSError), Client(path=str(path)) as client:
            return client("PING") == "PONG"
    wait_for(is_accepted)


def test_the_threads_of_a_tier_get_no_page_twice(start):
    """They fill their large buffers only after the server has measured its resident memory."""
    cgroup = MemoryLimit(256)
    server = started(start, {"maxmemory": "auto", "tier-mode": "disk", "tier-max-size": "1gb"}, surroundings=[cgroup])
    value = secrets.token_bytes(28 * MB)
    with connect(server) as c:
        for key in range(10):
            for first in range(0, 28_000, 500):
                fields = [word for i in range(first, first + 500) for word in (i, value[1000 * i:1000 * i + 1000])]
                wait_for(lambda: not is_oom(c("HSET", key, *fields)), 60)

    def read(first):
        with connect(server) as reader:
            replies = [reader("HGET", key % 10, 1) for key in range(first, first + 18)]
        return all(is_oom(reply) or reply == value[1000:2000] for reply in replies)
    with concurrent.futures.ThreadPoolExecutor(3) as readers:
        reads, peak = [readers.submit(read, first) for first in (0, 3, 6)], 0
        while concurrent.futures.wait(reads, timeout=0.01).not_done:
            peak = max(peak, anonymous_bytes(server))
    assert all(one.result() for one in reads) and not cgroup.killed()
    assert peak < 250 * MB  # the overflow file begins at 248 MB


def test_a_tier_recovers_from_data_that_leaves_no_room_to_cool_it(start, tmp_path):
    """At first, the directory of the overflow file is missing too."""
    (volume := tmp_path / "volume").mkdir()
    server = started(start, {**CONFIG, "maxmemory-policy": "noeviction", "tier-mode": "disk", "tier-max-size": "1gb", "save": '""',
                             "memory-overflow-dir": volume})
    volume.rmdir()
    metrics_port.enable(server)
    with connect(server) as c:
        assert c("DEBUG", "POPULATE", 9, "k", 14 * MB) == "OK"
        wait_for(lambda: "memory_overflow_failed" in metrics_port.problems(server))
        volume.mkdir()
        wait_for(lambda: c("SET", "more", 1) == "OK", 90)
        assert c("DBSIZE") == 10 and "memory_overflow_failed" not in metrics_port.problems(server)


def test_a_large_dictionary_is_saved_in_a_cgroup(start):
    cgroup = MemoryLimit(256)
    server = started(start, {**CONFIG, "memory-limit": 0}, surroundings=[cgroup])
    with connect(server) as c:
        for first in range(0, 800_000, 1000):
            assert c("FT.DICTADD", "words", *(f"a{number:040}" for number in range(first, first + 1000))) == 1000
        assert c("CONFIG", "SET", "memory-limit", "auto") == "OK"
        fill_cache(c)
        assert c("SAVE") == "OK" and os.path.getsize(server.file("dump.rdb")) > MB
    assert not cgroup.killed()
