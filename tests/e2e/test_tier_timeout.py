# SPDX-License-Identifier: BSD-3-Clause
"""A hung tier disk gives errors after tier-timeout. It costs no data, and a replica skips no command."""
import contextlib
import time

import pytest

import group
from keel import both_snapshot_methods, keel_only, plain_only, stopped, wait_for
from resp import Error
from slicing import finish_snapshot, load_into, stat
from surroundings import FreezableDisk
from tiers import (MB, ROOMY, batches, check, configure, cool_all, fault, held_reads, is_ioerr, key, noise, start_limited,
                   wait_for_limit, write)

pytestmark = keel_only

A, B = key(0), key(1)
CAUSE = "the disk has not responded within tier-timeout"


@contextlib.contextmanager
def hung(c, calls):
    """The limit is short only while calls are held, so that a loaded machine does not reach it otherwise."""
    with fault(c, calls, 600_000):
        configure(c, "tier-timeout", 100)
        yield
        configure(c, "tier-timeout", ROOMY["tier-timeout"])


def start_cold(start, config=None, count=10, value=noise):
    server = start({**ROOMY, **(config or {})})
    with server.client() as c:
        write(c, range(count), value)
        cool_all(c)
    return server


def wait_until_readable(c):
    wait_for(lambda: not is_ioerr(c("STRLEN", key(9))))


@pytest.mark.parametrize("requests", [
    [["GET", A]], [["APPEND", A, "x"]], [["MULTI"], ["SET", "new", 1], ["APPEND", A, "x"], ["EXEC"]],
    [["EVAL", "redis.call('SET', 'new', 1) return redis.call('GET', KEYS[1])", 1, A]],
    [["EVAL", "return redis.call('APPEND', ARGV[1], 'x')", 0, A]], [["SORT", "names", "BY", "nosort", "GET", "*", "STORE", "new"]],
], ids=["read", "write", "EXEC", "declared key", "undeclared key", "SORT"])
def test_a_request_fails_without_an_effect(start, requests):
    server = start_cold(start)
    with server.client() as c:
        assert c("RPUSH", "names", A, B) == 2
        with hung(c, "READ-DELAY"):
            reply = c.pipeline(requests)[-1]
            assert isinstance(reply, Error) and "IOERR" in reply and CAUSE in reply
            assert c("LLEN", "names") == 2 and stat(c, "blocked_clients") == 0 < stat(c, "tier_errors")
            server.wait_log("`tier-timeout`")
        wait_until_readable(c)
        check(c, range(10))
        assert c("EXISTS", "new") == 0


def test_the_default_limit_ends_a_read(start):
    server = start({"tier-mode": "disk", "tier-max-size": "64mb", "maxmemory": "1gb"})
    with server.client(timeout=60) as c:
        write(c, range(10))
        cool_all(c)
        assert c("CONFIG", "GET", "tier-timeout") == [b"tier-timeout", b"10000"]
        with fault(c, "READ-DELAY", 600_000):
            began = time.monotonic()
            assert CAUSE in c("GET", A)
            assert time.monotonic() - began >= 9  # load can only prolong it
        wait_until_readable(c)
        check(c, range(10))


def test_later_requests_fail_without_a_read(start):
    with start_cold(start, count=300).client() as c:
        with hung(c, "READ-DELAY"):
            assert all(map(is_ioerr, c.pipeline(["GET", key(n)] for n in range(300))))
            assert is_ioerr(c("EVAL", "return redis.pcall('GET', ARGV[1])", 0, key(299)))
            assert stat(c, "tier_blocking_reads") == 0
        wait_until_readable(c)
        check(c, range(300))


def test_clients_that_queue_for_the_read_budget_fail_too(start):
    server = start_cold(start, {"maxmemory": "64mb"}, 12, lambda number, version: noise(number, version, 900_000))
    with server.client() as c, contextlib.ExitStack() as stack, held_reads(c):
        clients = [stack.enter_context(server.client()) for _ in range(12)]
        for number, client in enumerate(clients):
            client.send("GET", key(number))
        wait_for(lambda: stat(c, "blocked_clients") == 12)
        configure(c, "tier-timeout", 100)
        assert all(CAUSE in client.read() for client in clients)


def test_refused_reads_keep_no_memory(start):
    with start_cold(start, count=700).client() as c, hung(c, "READ-DELAY"):
        assert is_ioerr(c("MGET", *map(key, range(200))))  # more than are submitted at once
        before = stat(c, "used_memory")
        for _ in range(60):
            assert is_ioerr(c("MGET", *map(key, range(200, 700))))
        assert stat(c, "used_memory") < before + MB


def test_clients_that_are_closed_before_the_limit_keep_no_memory(start):
    server = start_cold(start, {"maxmemory": "128mb"}, 1600)
    with server.client() as c, server.client() as first, held_reads(c):
        first.send("MGET", *map(key, range(1100)))  # takes the whole read budget
        wait_for(lambda: stat(c, "blocked_clients") == 1)
        before = stat(c, "used_memory")
        for _ in range(30):
            with server.client() as other:
                client_id = other("CLIENT", "ID")
                other.send("MGET", *map(key, range(1100, 1600)))
                wait_for(lambda: stat(c, "blocked_clients") == 2)
                assert c("CLIENT", "KILL", "ID", client_id) == 1
            wait_for(lambda: stat(c, "blocked_clients") == 1)
        assert stat(c, "used_memory") < before + MB


def test_blocking_reads_without_io_uring_share_one_thread(start):
    server = start_cold(start, {"io-uring": "no"})
    with server.client() as c:
        assert c("EVAL", "for _, name in ipairs(ARGV) do redis.call('GET', name) end return 1", 0, *map(key, range(10))) == 1
        assert stat(c, "tier_blocking_reads") == 10
        assert server.thread_names().count("tier_read") == 1


@pytest.mark.parametrize("calls, command", [
    ("READ-DELAY", ["MGET", *map(key, range(10))]), ("READ-DELAY", ["EVAL", "return redis.call('GET', ARGV[1])", 0, A]),
    ("READ-DELAY", ["SAVE"]), ("WRITE-DELAY", ["CONFIG", "SET", "tier-always", "yes"]),
], ids=["read", "blocking read", "SAVE", "write"])
def test_a_pause_of_the_process_is_no_timeout(start, calls, command):
    server = start_cold(start, {"hz": 500})
    with server.client() as c:
        write(c, [10])
        configure(c, "tier-timeout", 2000)
        with fault(c, calls, 300):
            c.send(*command)
            time.sleep(0.1)
            with stopped(server):
                time.sleep(2.1)
            assert not isinstance(c.read(), Error)
        assert stat(c, "tier_errors") == 0


def write_until_refused(c):
    accepted = []
    for batch in batches(range(100_000)):
        replies = c.pipeline(["SET", key(n), noise(n)] for n in batch)
        accepted += [n for n, reply in zip(batch, replies) if reply == "OK"]
        if replies[-1] != "OK":
            assert replies[-1].code == "OOM" and "tier-timeout" in replies[-1]
            return accepted
    raise AssertionError("no write was refused")


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_writers_are_refused_and_no_key_is_evicted(start, policy):
    server = start_limited(start, {"maxmemory-policy": policy})
    with server.client() as c:
        with hung(c, "WRITE-DELAY"):
            accepted = write_until_refused(c)
            configure(c, "maxmemory", stat(c, "maxmemory") - 500_000)  # more than the client's buffers can free
            assert "tier-timeout" in c("EVAL", "return redis.call('SET', 'new', 1)", 0)
            assert c.pipeline([["MULTI"], ["SET", "new", 1], ["EXEC"]])[-1].code == "EXECABORT"
            assert c("EVAL", "return redis.call('GET', KEYS[1])", 1, A) == noise(0)
            assert c("DEL", key(accepted.pop())) == 1
            wait_for_limit(c, "disk-error")
            server.wait_log("`tier-timeout`")
            check(c, accepted)
        write(c, range(200_000, 201_000))
        check(c, accepted)
        assert stat(c, "evicted_keys") == 0


def test_scripts_are_refused_as_at_maxmemory(start):
    with start_limited(start).client() as c, hung(c, "WRITE-DELAY"):
        accepted = write_until_refused(c)
        configure(c, "maxmemory", stat(c, "maxmemory") - 500_000)
        assert c("EVAL", "return redis.call('DEL', KEYS[1])", 1, key(accepted[-1])) == 1
        assert c("EVAL", "#!lua flags=allow-oom\nreturn redis.call('SET', 'new', 1)", 0) == "OK"
        for header in ("", "#!lua\n"):
            assert "tier-timeout" in c("EVAL", header + "return redis.call('SET', 'new', 2)", 0)


def test_a_transaction_that_cannot_cool_values_completes(start):
    server = start_limited(start)
    with server.client() as c, server.client() as other:
        write(c, range(700), lambda number, version: noise(number, version, 20_000))
        assert c.pipeline([["MULTI"], *(["APPEND", key(n), "x"] for n in range(500))])[-1] == "QUEUED"
        wait_for(lambda: stat(other, "tier_pending_bytes") == 0)
        configure(other, "maxmemory", stat(other, "used_memory") + 2_000_000)  # so that EXEC is admitted
        with hung(other, "WRITE-DELAY"):
            assert c("EXEC") == [20_001] * 500
            server.wait_log("`tier-timeout`")
        check(c, range(500), lambda number, version: noise(number, version, 20_000) + b"x")


def test_loading_keeps_the_values_in_memory(start):
    with start_limited(start).client() as c:
        write(c, range(2000))
        assert c("SAVE") == "OK"
        with hung(c, "WRITE-DELAY"):
            assert c("DEBUG", "RELOAD", "NOSAVE") == "OK"
            check(c, range(2000))
        wait_for(lambda: stat(c, "tier_disk_keys") > 500)


@both_snapshot_methods
@pytest.mark.parametrize("command", ["SAVE", "BGSAVE", "SHUTDOWN SAVE"])
def test_a_snapshot_fails_and_keeps_the_previous_file(start, server, command):
    cold = start_cold(start)
    with cold.client() as c:
        saved = c("DEBUG", "DIGEST")
        assert c("SAVE") == c("SET", "new", 1) == "OK"
        with hung(c, "READ-DELAY"):
            reply = c(*command.split())
            assert isinstance(reply, Error) or finish_snapshot(c)["rdb_last_bgsave_status"] == "err"
            cold.wait_log(CAUSE)
        assert load_into(server, cold.file("dump.rdb")) == saved
        wait_for(lambda: c("SAVE") == "OK")


@contextlib.contextmanager
def frozen_file_system(start, config=None):
    """Injected faults bypass io_uring, and block no call but reads and writes."""
    disk = FreezableDisk("tier")
    server = start({**ROOMY, **(config or {})}, surroundings=[disk])
    with server.client() as c:
        write(c, range(10), noise)
        cool_all(c)
        configure(c, "tier-timeout", 100)
        with stopped(disk.process):
            yield server, c


@both_snapshot_methods
@pytest.mark.parametrize("command", ["GET " + A, "SAVE", "BGSAVE"])
def test_a_frozen_file_system_fails_reads_and_loses_nothing(start, command):
    with frozen_file_system(start) as (server, c):
        assert isinstance(c(*command.split()), Error) == (command != "BGSAVE")
        server.wait_log("tier-timeout")
        configure(c, "tier-timeout", ROOMY["tier-timeout"])
    with server.client() as c:
        wait_for(lambda: c("SAVE") == "OK")
        wait_until_readable(c)
        check(c, range(10), noise)


def test_snapshots_on_a_frozen_file_system_end_and_keep_one_thread(start):
    """A thread whose reads hang in io_uring cannot exit."""
    with frozen_file_system(start, {"snapshot-method": "forkless"}) as (server, c):
        for _ in range(5):
            assert not isinstance(c("BGSAVE"), Error)
            assert finish_snapshot(c)["rdb_last_bgsave_status"] == "err"
        assert server.thread_names().count("snapshot") <= 2  # one of them is the Reaper, which inherits the name


def test_shutdown_on_a_frozen_file_system_does_all_but_exit(start):
    with frozen_file_system(start) as (server, c):
        c.send("SHUTDOWN", "NOSAVE")
        server.wait_log("ready to exit")
    assert server.wait_exit() == 0


def test_shutdown_without_a_snapshot_does_not_wait(start):
    server = start_cold(start)
    with server.client() as c:
        configure(c, "tier-timeout", 100)
        assert c("DEBUG", "TIER-FAULT", "READ-DELAY", 600_000) == "OK"
        assert is_ioerr(c("GET", A))
        c.send("SHUTDOWN", "NOSAVE")
        assert server.wait_exit() == 0


@pytest.fixture
def pair(start):
    """A primary, and its replica whose values are on disk."""
    primary = start_cold(start)
    replica = group.replica_of(start, primary, ROOMY)
    with primary.client() as p, replica.client() as r:
        group.linked(replica)
        assert p.pipeline([["SET", "k", 1], ["WAIT", 1, 0]]) == ["OK", 1]
        cool_all(r)
    return primary, replica


@plain_only
def test_a_replica_waits_and_skips_nothing(pair):
    primary, replica = pair
    with primary.client() as p, replica.client() as r:
        with hung(r, "READ-DELAY"):
            p.pipeline([["APPEND", A, "x"], ["SET", "after", 1]])
            replica.wait_log("`tier-timeout`")
            assert is_ioerr(r("GET", B)) and r("EXISTS", "after") == 0
        wait_for(lambda: r("EXISTS", "after"))
        wait_until_readable(r)
    group.together(primary, replica)
    assert group.syncs(primary) == (1, 0)


@plain_only
def test_a_promotion_applies_commands_whose_reads_exceed_the_limit(pair):
    primary, replica = pair
    with primary.client() as p, replica.client() as r:
        received, offset = stat(r, "total_net_repl_input_bytes"), stat(p, "master_repl_offset")
        configure(r, "tier-timeout", 20)
        assert r("DEBUG", "TIER-FAULT", "READ-DELAY", 600_000) == "OK"
        p.pipeline([["APPEND", A, "x"], ["MULTI"], ["APPEND", B, "x"], ["APPEND", key(2), "x"], ["EXEC"]])
        wait_for(lambda: stat(r, "total_net_repl_input_bytes") - received >= stat(p, "master_repl_offset") - offset)
        assert r.pipeline([["DEBUG", "TIER-FAULT", "READ-DELAY", 200], ["REPLICAOF", "NO", "ONE"]]) == ["OK", "OK"]
        configure(r, "tier-timeout", ROOMY["tier-timeout"])
        assert r("DEBUG", "TIER-FAULT", "RESET") == "OK"
        wait_until_readable(r)
        assert r("DEBUG", "DIGEST") == p("DEBUG", "DIGEST")


def test_aof_replay_waits_for_reads_that_exceed_the_limit(start):
    server = start_limited(start, {"appendonly": "yes"})
    with server.client() as c:
        write(c, range(3000))
        c.pipeline([*(["APPEND", key(n), "x"] for n in range(10, 20)), ["MULTI"], ["APPEND", A, "x"], ["APPEND", B, "x"], ["EXEC"]])
        before = c("DEBUG", "DIGEST")
        with fault(c, "READ-DELAY", 400):
            configure(c, "tier-timeout", 200)
            assert c("DEBUG", "LOADAOF") == "OK"
            configure(c, "tier-timeout", ROOMY["tier-timeout"])
        server.wait_log("A read of")
        wait_for(lambda: c("DEBUG", "DIGEST") == before)
