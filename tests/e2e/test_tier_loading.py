# SPDX-License-Identifier: BSD-3-Clause
"""A command waits for its values on disk while other clients are served. Tests hold the reads to fix the order of events."""
import contextlib
import socket

import pytest

from keel import info_of, keel_only, plain_only, wait_for
from resp import encode
from slicing import stat, wait_for_blocked
from surroundings import no_io_uring
from tiers import ALWAYS, ROOMY, check, cool_all, held_reads, key, noise, tier_of, write

pytestmark = keel_only

COUNT = 20
A, B = key(0), key(1)


@pytest.fixture
def server(start):
    """Has COUNT values on disk."""
    server = start(ROOMY)
    with server.client() as c:
        write(c, range(COUNT))
        cool_all(c)
        assert stat(c, "tier_disk_keys") == COUNT
    return server


@pytest.fixture
def waiter(server, c):
    """waiter(requests...) returns a new client that has sent the requests and is blocked."""
    with contextlib.ExitStack() as clients:
        def connect(*requests):
            blocked = stat(c, "blocked_clients")
            client = clients.enter_context(server.client())
            client.send_raw(b"".join(encode(*request) for request in requests))
            wait_for_blocked(c, blocked + 1)
            return client
        yield connect


def replies(client, count):
    return [client.read() for _ in range(count)]


def test_commands_that_need_no_value_do_not_read(c):
    with held_reads(c):
        assert sorted(c("SCAN", 0, "COUNT", 1000, "TYPE", "string")[1]) == sorted(c("KEYS", "*")) == [key(n).encode() for n in range(COUNT)]
        for request, reply in [(["EXISTS", A, B], 2), (["TYPE", A], "string"), (["TTL", A], -1), (["EXPIRE", A, 9000], 1),
                               (["PERSIST", A], 1), (["DBSIZE"], COUNT), (["DEL", B], 1), (["UNLINK", key(2)], 1),
                               (["SET", key(3), "new"], "OK"), (["SET", key(4), "new", "EX", 9000], "OK"), (["PEXPIRE", key(5), 1], 1)]:
            assert c(*request) == reply
        wait_for(lambda: stat(c, "expired_keys") == 1)
    assert stat(c, "tier_disk_reads") == 0
    assert tier_of(c, A) == "disk"
    check(c, [0])


def test_one_read_serves_all_waiters_and_others_continue(c, waiter):
    with held_reads(c):
        clients = [waiter(["GET", A]) for _ in range(10)]
        write(c, [100])
        check(c, [100])
    assert [client.read() for client in clients] == [noise(0)] * 10
    assert (stat(c, "tier_disk_reads"), stat(c, "tier_blocking_reads"), stat(c, "keyspace_hits")) == (1, 0, 11)
    assert info_of(c)["cmdstat_get"].startswith("calls=11,")


def test_each_waiting_write_runs_once(c, waiter):
    with held_reads(c):
        clients = [waiter(["APPEND", A, "x"]) for _ in range(5)]
    assert sorted(client.read() - len(noise(0)) for client in clients) == [1, 2, 3, 4, 5]
    assert c("GET", A) == noise(0) + b"xxxxx"


@pytest.mark.parametrize("change, value", [("SET @ new", b"new"), ("DEL @", None), ("FLUSHALL SYNC", None), ("FLUSHDB ASYNC", None),
                                           ("SWAPDB 0 1", b"other"), ("PEXPIRE @ 1", None)])
def test_a_change_during_a_load_wins(c, waiter, change, value):
    c.pipeline([["SELECT", 1], ["SET", A, "other"], ["SELECT", 0]])
    cool_all(c)
    with held_reads(c):
        client = waiter(["GET", A])
        assert c(*change.replace("@", A).split()) in ("OK", 1)
        wait_for(lambda: c("EXISTS", A) == bool(value))
    assert client.read() == c("GET", A) == value


def test_a_late_read_does_not_replace_a_newer_cold_value(c, waiter):
    with held_reads(c):
        client = waiter(["MGET", A, B])
        write(c, [0], version=1)
        cool_all(c)
    assert client.read() == c("MGET", A, B) == [noise(0, 1), noise(1)]


def test_a_ttl_that_is_set_during_a_load_stays(c, waiter):
    with held_reads(c):
        client = waiter(["APPEND", A, "x"])
        assert c("EXPIREAT", A, 4_000_000_000) == 1
    assert client.read() == len(noise(0)) + 1
    assert c("EXPIRETIME", A) == 4_000_000_000


def test_waiters_disconnect_or_are_killed(c, waiter):
    with held_reads(c):
        leaving, killed, staying = waiter(["GET", A]), waiter(["CLIENT", "ID"], ["APPEND", B, "x"]), waiter(["GET", A])
        leaving.close()
        assert c("CLIENT", "KILL", "ID", killed.read()) == 1
    assert staying.read() == noise(0)
    wait_for(lambda: stat(c, "connected_clients") == 2 and stat(c, "blocked_clients") == 0)
    check(c, range(COUNT))


@plain_only
def test_a_half_closed_connection_gets_its_replies(server, c, waiter):
    with held_reads(c):
        client = waiter(["GET", A], ["APPEND", B, "x"])
        client.socket.shutdown(socket.SHUT_WR)
        server.wait_until_idle()
    assert replies(client, 2) == [noise(0), len(noise(1)) + 1]
    assert client.is_closed_by_server()


def test_client_unblock_does_not_turn_a_load_into_a_null(c, waiter):
    with held_reads(c):
        client = waiter(["CLIENT", "ID"], ["GET", A])
        assert c("CLIENT", "UNBLOCK", client.read()) == 0
    assert client.read() == noise(0)


def test_a_pipeline_keeps_its_order(c, waiter):
    with held_reads(c):
        client = waiter(["GET", A], ["SET", "later", 1], ["SET", B, "new"], ["GET", B], ["SELECT", 1], ["GET", key(2)], ["SELECT", 0],
                        *(["GET", key(n)] for n in range(2, COUNT)))
        assert c("EXISTS", "later") == 0
    assert replies(client, 7) == [noise(0), "OK", "OK", b"new", "OK", None, "OK"]
    assert replies(client, COUNT - 2) == [noise(n) for n in range(2, COUNT)]


def test_exec_waits_before_its_first_command(c, waiter):
    c.pipeline([["SELECT", 1], ["SET", B, "other"], ["SELECT", 0]])
    cool_all(c)
    with held_reads(c):
        client = waiter(["WATCH", A], ["MULTI"], ["INCR", "n"], ["GET", A], ["SELECT", 1], ["GET", B], ["EXEC"])
        assert c("EXISTS", "n") == 0
    assert replies(client, 7)[-1] == [1, noise(0), "OK", b"other"]
    assert stat(c, "tier_blocking_reads") == 0


def test_a_watched_key_changes_while_exec_waits(c, waiter):
    with held_reads(c):
        client = waiter(["WATCH", "watched"], ["MULTI"], ["APPEND", A, "x"], ["EXEC"])
        assert c("SET", "watched", 1) == "OK"
    assert replies(client, 4)[-1] is None
    check(c, [0])


def test_cooling_and_loading_are_not_changes(c, c3):
    assert c3.pipeline([["CLIENT", "TRACKING", "ON"], ["WATCH", A], ["GET", A]])[-1] == noise(0)
    changes = stat(c, "rdb_changes_since_last_save")
    cool_all(c)
    check(c, [0])
    assert c3.pipeline([["MULTI"], ["EXEC"]]) == ["OK", []]
    assert stat(c, "rdb_changes_since_last_save") == changes


def test_a_script_waits_for_declared_keys_and_blocks_for_others(c, waiter):
    script = "return {redis.call('INCR', 'n'), redis.call('GET', KEYS[1]), redis.call('GET', ARGV[1])}"
    with held_reads(c):
        client = waiter(["EVAL", script, 1, A, B])
        assert c("EXISTS", "n") == 0
    assert client.read() == [1, noise(0), noise(1)]
    assert stat(c, "tier_blocking_reads") == 1


def test_sort_reads_its_patterns_from_disk(c):
    c.pipeline([["RPUSH", "list", 0, 1, 2], *(["HSET", "weight:%d" % n, "w", -n] for n in range(3))])
    cool_all(c)
    assert c("SORT", "list", "BY", "weight:*->w", "GET", A[:-1] + "*") == [noise(2), noise(1), noise(0)]
    assert stat(c, "tier_blocking_reads") == 6


def test_the_destination_of_a_blocked_move_becomes_cold(c, waiter):
    c("RPUSH", "to", "a")
    client = waiter(["BLMOVE", "from", "to", "LEFT", "RIGHT", 0])
    cool_all(c)
    c("RPUSH", "from", "b")
    assert client.read() == b"b"
    assert c("LRANGE", "to", 0, -1) == [b"a", b"b"]


def test_a_request_that_the_acl_refuses_reads_nothing(c, waiter):
    assert c("ACL", "SETUSER", "app", "on", ">secret", "+@all", "~" + A) == "OK"
    with held_reads(c):
        client = waiter(["AUTH", "app", "secret"], ["GET", B], ["GET", A], ["GET", key(2)])
    _, before, allowed, after = replies(client, 4)
    assert (before.code, allowed, after.code) == ("NOPERM", noise(0), "NOPERM")
    assert stat(c, "tier_disk_reads") == 1


def test_permissions_are_checked_again_after_a_load(c, waiter):
    with held_reads(c):
        client = waiter(["GET", A])
        assert c("ACL", "SETUSER", "default", "-get") == "OK"
    assert client.read().code == "NOPERM"


def test_shutdown_during_a_load(server, c):
    assert c("DEBUG", "TIER-FAULT", "READ-DELAY", 300) == "OK"
    c.send("GET", A)
    server.wait_until_idle()
    server.kill()
    assert server.wait_exit() == 0


def test_threads_read_where_io_uring_is_forbidden(start):
    with start(ALWAYS, surroundings=[no_io_uring()]).client() as c:
        write(c, range(200))
        assert c("MGET", *map(key, range(200))) == [noise(n) for n in range(200)]
        assert info_of(c, "tier")["tier_read_method"] == "threads"
