# SPDX-License-Identifier: BSD-3-Clause
"""With encryption, scratch files contain no key or value: the tier's log, a site's journal, and spools.

Values are incompressible, so a plain file has them verbatim. Each search first finds them without encryption.
"""
import contextlib
import errno
import os
import pathlib
import secrets

import pytest

import backups
import surroundings
import tiers
from encryption import pinned
from group import primary, replica_of, together
from keel import info_of, keel_only, wait_for
from site_files import SPILLING, finish_bgsave, state_of, wait_until_spilled
from site_harness import form_group
from slicing import stat
from tiers import MB, configure, noise

pytestmark = keel_only

PLAIN = {"encryption-key-file": '""', "enable-protected-configs": "yes"}
SECRET = noise(-1, size=16)


@pytest.fixture
def key_file(tmp_path):
    path = tmp_path / "server.keys"
    path.touch(0o600)
    path.write_text(secrets.token_hex(32) + "\n")
    return str(path)


def planted(number, version=0, size=20_000):
    return noise(number, version, size) + SECRET + noise(number, -1, 100)


def plain_files(c):
    return int(info_of(c, "persistence")["encryption_plain_files"])


def wait_until_encrypted(c):
    wait_for(lambda: plain_files(c) == 0, 30, what="encryption_plain_files:0")


def log_has_plaintext(server):
    content = pathlib.Path(server.file(tiers.LOG)).read_bytes()
    return SECRET in content or b"{move}0" in content


def unlinked_files(pid):
    """{path in /proc: content}"""
    found = {}
    for path in pathlib.Path("/proc/%d/fd" % pid).iterdir():
        with contextlib.suppress(FileNotFoundError), pinned(path) as file:
            if os.readlink(file).endswith(" (deleted)"):
                found[path] = file.read_bytes()
    return found


def unlinked_bytes(pid):
    return b"".join(unlinked_files(pid).values())


def flip_bit(path, offset):
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)
        os.fsync(file.fileno())


@pytest.mark.parametrize("punches_holes", [True, False])
def test_enabling_online_rewrites_live_values_and_erases_dead_ones(start, key_file, punches_holes):
    refused = [] if punches_holes else [surroundings.Refused("fallocate", errno.EOPNOTSUPP)]
    server = start({**tiers.ROOMY, **PLAIN}, surroundings=refused)
    large = {"run": planted(1, size=2 * MB), "long run": planted(2, size=5 * MB), "dead run": planted(3, size=5 * MB)}
    with server.client() as c:
        for version in (0, 1):
            tiers.write(c, range(250), planted, version)
            tiers.cool_all(c)
        c.pipeline(["SET", name, value] for name, value in large.items())
        tiers.cool_all(c)
        assert c("DEL", large.popitem()[0]) == 1
        assert log_has_plaintext(server)

        configure(c, "encryption-key-file", key_file)
        wait_until_encrypted(c)
        assert not log_has_plaintext(server)
        wait_for(lambda: stat(c, "tier_disk_keys") == 252)

        configure(c, "encryption-key-file", "", "tier-always", "yes")
        tiers.write(c, range(250, 260), planted, 1)
        assert log_has_plaintext(server)
        tiers.check(c, range(260), planted, 1)
        assert c("MGET", *large) == list(large.values())
        assert stat(c, "tier_errors") == 0


def test_enabling_at_maxmemory_during_writes_evicts_nothing(start, key_file):
    server = tiers.start_limited(start, {**PLAIN, "tier-max-size": "32mb", "maxmemory-policy": "allkeys-lru"})
    with server.client() as c:
        tiers.write(c, range(900), planted)
        assert log_has_plaintext(server)
        configure(c, "encryption-key-file", key_file)
        tiers.write(c, range(0, 900, 2), planted, 1)
        wait_until_encrypted(c)
        assert not log_has_plaintext(server)
        compactions = stat(c, "tier_compactions")
        for version in range(2, 8):
            tiers.write(c, range(0, 900, version), planted, 2)
        assert stat(c, "tier_compactions") > compactions  # of encrypted segments
        tiers.check(c, range(900), lambda n, _: planted(n, 2 if any(n % step == 0 for step in range(2, 8)) else 0))


@pytest.mark.parametrize("fault", ["FAIL-READS", "FAIL-WRITES"])
def test_the_log_counts_as_plain_while_the_disk_fails(start, key_file, fault):
    server = start({**tiers.ROOMY, **PLAIN})
    with server.client() as c:
        tiers.write(c, range(10), planted)
        tiers.cool_all(c)
        with tiers.fault(c, fault, 0, tiers.ALL_CALLS):
            configure(c, "encryption-key-file", key_file)
            wait_for(lambda: stat(c, "tier_errors") > (5 if fault == "FAIL-WRITES" else 0))
            assert plain_files(c) == 1
        wait_until_encrypted(c)
        assert not log_has_plaintext(server)
        tiers.check(c, range(10), planted)


def test_a_snapshot_reads_the_encrypted_log_and_is_spooled(start, key_file, snapshot_method):
    server = primary(start, {**tiers.ALWAYS, "encryption-key-file": key_file, "repl-diskless-sync": "no"})
    with server.client() as c:
        tiers.write(c, range(30), planted)
        assert stat(c, "tier_disk_keys") == 30 and not log_has_plaintext(server)
    together(server, replica_of(start, server))


def test_a_changed_record_is_an_error(start, key_file):
    server = start({**tiers.ALWAYS, "encryption-key-file": key_file})
    with server.client() as c:
        for number in (0, 1):
            tiers.write(c, [number], planted)
        flip_bit(server.file(tiers.LOG), 1000)
        assert tiers.is_ioerr(c("GET", tiers.key(0)))
        tiers.check(c, [1], planted)
        flip_bit(server.file(tiers.LOG), 1000)
        tiers.check(c, [0], planted)


def test_the_spooled_snapshot_of_a_slow_replica(start, key_file):
    server = primary(start, {**PLAIN, "repl-diskless-sync": "no", "rdbcompression": "no"})

    @contextlib.contextmanager
    def stalled_transfer():
        with server.connect(receive_buffer=65536) as replica:
            replica.sendall(b"SYNC\r\n")
            while replica.recv(1) == b"\n":  # until the snapshot is complete
                pass
            wait_for(lambda: len(unlinked_files(server.pid)) == 1, what="the snapshot thread to close its descriptor")
            yield replica
        wait_for(lambda: not unlinked_files(server.pid))

    with server.client() as c:
        assert c("SET", "large", SECRET * (2 * MB)) == "OK"
        with stalled_transfer():
            configure(c, "encryption-key-file", key_file)
            assert SECRET in unlinked_bytes(server.pid) and plain_files(c) == 1
        wait_until_encrypted(c)
        with stalled_transfer() as replica:
            (path, content), = unlinked_files(server.pid).items()
            assert len(content) > 32 * MB and SECRET not in content
            flip_bit(path, 31 * MB)
            assert sum(map(len, iter(lambda: replica.recv(MB), b""))) <= 31 * MB
    server.wait_log("The temporary snapshot for replicas in .* is corrupt")


def test_enabling_online_rewrites_the_journal_of_a_site(start, key_file):
    eu, us = group = form_group(start, config={**SPILLING, **PLAIN})

    def write(numbers):
        for number in numbers:
            eu.c.pipeline([["SET", "s:value", planted(number, size=140_000)], ["INCR", "s:count"]])
        wait_until_spilled(eu.server)

    with group.partitioned():
        write(range(40))
        assert SECRET in unlinked_bytes(eu.server.pid)
        configure(eu.c, "encryption-key-file", key_file)
        write(range(40, 45))
        wait_until_encrypted(eu.c)
        content = unlinked_bytes(eu.server.pid)
        assert len(content) > 40 * 140_000 and SECRET not in content
        before = state_of(eu.server)
        wait_for(lambda: "started" in eu("BGSAVE"))
        assert finish_bgsave(eu.server) == "ok" and eu("DEBUG", "RELOAD") == "OK"
        assert state_of(eu.server) == before
        wait_until_spilled(eu.server)
    assert group.converge()[b"s:count"].value == b"45"


@pytest.mark.parametrize("has_key", [False, True])
def test_the_spool_of_keel_backup(start, archive, has_key):
    server = primary(start)
    if has_key:
        archive.encrypt()
    backups.write(server, ["SET", "in the snapshot", planted(0, size=100_000)])
    writer = archive.run(server, interval="1m", wait=False)
    writer.wait_for_bases()
    wait_for(lambda: backups.times_in(archive.status().get("newest", "")), 30, what="the first log")
    moment = backups.write(server, ["SET", "in the log", SECRET * 50_000])
    content = wait_for(lambda: spooled if len(spooled := unlinked_bytes(writer.process.pid)) > 700_000 else None)
    assert (SECRET in content) != has_key
    writer.stop()
    archive.check(moment)
