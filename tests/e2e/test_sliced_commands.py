# SPDX-License-Identifier: BSD-3-Clause
"""KEYS and the reads of whole collections run in slices, while other clients are served."""
import contextlib
import socket

import pytest

from group import primary, replica_of, together
from keel import info_of, keel_only, plain_only, wait_for
from levels import call, single_voter, voter_group
from resp import Push
from slicing import HOLD_US, LARGE, READS, WRITES, at_once, fill, on_key, set_delay, stat, wait_for_blocked

pytestmark = keel_only

KEY_COUNT = 5000
COMMANDS = ["KEYS *", "KEYS key:1*", "KEYS none*", "HGETALL hash", "HKEYS hash", "HVALS hash", "SMEMBERS set", "LRANGE list 0 -1",
            "LRANGE list 1001 -2", "ZRANGE zset 0 -1", "ZRANGE zset 90 (1 BYSCORE REV LIMIT 5 5000 WITHSCORES", "ZREVRANGE zset 3 -3",
            "ZRANGEBYSCORE zset -inf +inf WITHSCORES", "XRANGE stream - +", "XREVRANGE stream + 10 COUNT 5000", "HGETALL wide"]


@pytest.fixture
def c(server):
    """A client of a server with large values, whose sliced commands stop after their first step."""
    with server.client() as client:
        client("DEBUG", "POPULATE", KEY_COUNT)
        for kind in READS:
            fill(client, kind, kind)
        client.pipeline([["CONFIG", "RESETSTAT"], ["SLOWLOG", "RESET"],
                         ["HSET", "wide", *(w for i in range(200) for w in (i, "x" * 2000))]])
        set_delay(client, HOLD_US)
        yield client


@contextlib.contextmanager
def reading(server, c, *words, resp=2):
    """A client whose command has begun."""
    blocked = stat(c, "blocked_clients")
    with server.client(resp=resp) as reader:
        reader.send(*words)
        wait_for_blocked(c, blocked + 1)
        yield reader


@pytest.mark.parametrize("resp", [2, 3])
def test_replies_equal_those_of_unsliced_commands(server, c, resp):
    for command in COMMANDS:
        words = command.split()
        set_delay(c, HOLD_US)
        with reading(server, c, *words, resp=resp) as reader:
            reader.send("PING")
            set_delay(c, 0)
            sliced = reader.read()
            assert reader.read() == "PONG"
            expected = at_once(reader, *words)
            assert type(sliced) is type(expected), command
            assert sorted(sliced) == sorted(expected) if words[0] == "KEYS" else sliced == expected, command
    assert stat(c, "total_sliced_commands") == len(COMMANDS)


def test_scripts_and_short_replies_are_not_sliced(c):
    assert c("EVAL", "return #redis.call('keys', '*') + #redis.call('hkeys', 'hash')", 0) == KEY_COUNT + 6 + LARGE
    assert [len(reply) for reply in c.pipeline([["LRANGE", "list", 0, 999], ["XRANGE", "stream", 100, 200]])] == [1000, 101]
    assert stat(c, "total_sliced_commands") == 0


def test_keys_does_not_delay_writers(server, c):
    expected = sorted(at_once(c, "KEYS", "*"))
    with reading(server, c, "KEYS", "*") as reader:
        writes = [["DEL", "key:1", "hash"], ["SET", "new", 1], ["RENAME", "key:2", "other"], ["FLUSHALL"]]
        assert c.pipeline(writes) == [2, "OK", "OK", "OK"]
        set_delay(c, 0)
        assert sorted(reader.read()) == expected
    assert stat(c, "total_write_delays") == 0


def test_what_expires_after_the_start_is_in_the_reply(server, c):
    with server.client() as keys, server.client() as fields:
        c("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        c.pipeline([["SET", "short:0", 1, "PX", 1], ["HPEXPIRE", "hash", 1, "FIELDS", 1, "f1"], ["DEBUG", "SLEEP", 0.01]])
        keys.send_raw(b"SET short:1 1 PX 500\r\nKEYS short:*\r\n")
        fields.send_raw(b"HPEXPIRE hash 500 FIELDS 1 f2\r\nPEXPIRE hash 600\r\nHKEYS hash\r\n")
        wait_for_blocked(c, 2)
        c("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_for(lambda: stat(c, "expired_keys") == 3)
        set_delay(c, 0)
        assert [keys.read(), keys.read()] == ["OK", [b"short:1"]]
        assert set([fields.read() for _ in range(3)][2]) == {b"f%d" % i for i in range(2, LARGE + 1)}


@pytest.mark.parametrize("kind", READS)
def test_a_writer_waits_and_goes_before_later_readers(server, c, kind):
    read = on_key(READS[kind], kind)
    before = at_once(c, *read)
    with reading(server, c, *read) as first, reading(server, c, "DEL", kind) as writer, reading(server, c, *read) as second:
        assert c("TYPE", kind) == kind
        set_delay(c, 0)
        assert [first.read(), writer.read(), second.read()] == [before, 1, []]
    assert stat(c, "total_forced_reads") == 0


def test_a_postponed_reader_is_sliced_in_its_turn(server, c):
    with reading(server, c, "SMEMBERS", "set") as first, reading(server, c, "SADD", "set", "new") as writer:
        with reading(server, c, "SMEMBERS", "set") as second:
            set_delay(c, 1)
            assert [len(first.read()), writer.read(), len(second.read()), second("PING")] == [LARGE, 1, LARGE + 1, "PONG"]
    assert stat(c, "total_sliced_commands") == 2
    assert info_of(c)["cmdstat_smembers"].startswith("calls=2,")


def test_queued_readers_hold_no_memory_and_no_key(server, c):
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(reading(server, c, *on_key(READS[kind], kind))) for kind in ("hash", "set", "list")]
        assert (stat(c, "total_sliced_commands"), c("SADD", "set", "new")) == (1, 1)
        set_delay(c, 0)
        assert [len(reader.read()) for reader in readers] == [2 * LARGE, LARGE + 1, LARGE]
    assert stat(c, "keyspace_hits") == 3


@pytest.mark.parametrize("setup, code", [(["CONFIG", "SET", "replica-serve-stale-data", "no"], "MASTERDOWN"),
                                         (["CLIENT", "CAPA", "redirect"], "REDIRECT")])
def test_a_queued_reader_is_refused_after_a_role_change(start, setup, code):
    server = start({"slice-delay": HOLD_US})
    with server.client() as c, server.client() as queued, socket.create_server(("127.0.0.1", 0)) as silent_primary:
        fill(c, "hash", "hash")
        assert queued(*setup) == "OK"
        with reading(server, c, "HKEYS", "hash") as first:
            queued.send("HKEYS", "hash")
            wait_for_blocked(c, 2)
            assert c("REPLICAOF", *silent_primary.getsockname()) == "OK"
            set_delay(c, 0)
            assert (len(first.read()), queued.read().code) == (LARGE, code)


def test_a_writer_of_several_keys_goes_before_all_queued_readers(server, c):
    with reading(server, c, "HKEYS", "hash") as first, reading(server, c, "SMEMBERS", "set") as second:
        with reading(server, c, "HKEYS", "hash") as third, reading(server, c, "DEL", "set", "hash") as writer:
            set_delay(c, 0)
            assert [len(first.read()), writer.read(), second.read(), third.read()] == [LARGE, 2, [], []]


def test_the_replication_stream_goes_before_queued_readers(start):
    source = primary(start)
    with source.client() as p:
        for kind in ("hash", "set"):
            fill(p, kind, kind)
        replica = replica_of(start, source, {"slice-delay": HOLD_US})
        together(source, replica)
        with replica.client() as r, reading(replica, r, "HKEYS", "hash") as first, reading(replica, r, "SMEMBERS", "set") as second:
            p.pipeline(on_key([*WRITES[kind][:1], i, i], kind) for i in range(20) for kind in ("hash", "set"))
            assert p("WAIT", 1, 100) == 0
            replica.wait_until_idle()
            set_delay(r, 0)
            assert [len(first.read()), len(second.read())] == [LARGE, LARGE + 20]


@plain_only
def test_requests_behind_it_run_although_the_client_has_gone(server, c):
    with server.client() as reader:
        reader.send_raw(b"KEYS none*\r\nSET after 1\r\n")
        wait_for_blocked(c, 1)
    server.wait_until_idle()
    set_delay(c, 0)
    wait_for(lambda: c("GET", "after") == b"1")


def test_a_blocked_move_waits_for_its_destination(server, c):
    with reading(server, c, "BLMOVE", "source", "list", "LEFT", "LEFT", 0) as mover, reading(server, c, "LRANGE", "list", 0, -1) as reader:
        assert c.pipeline([["LPUSH", "source", "moved"], ["LLEN", "list"]]) == [1, LARGE]
        set_delay(c, 0)
        assert [len(reader.read()), mover.read()] == [LARGE, b"moved"]
    assert stat(c, "total_forced_reads") == 0


@pytest.mark.parametrize("words", [["KEYS", "*"], ["HGETALL", "hash"]])
@pytest.mark.parametrize("ending", ["close", "kill"])
def test_a_lost_client_cancels_its_command(server, c, words, ending):
    with reading(server, c, *words) as reader:
        if ending == "kill":
            assert c("CLIENT", "KILL", "ADDR", "127.0.0.1:%d" % reader.socket.getsockname()[1]) == 1
    wait_for_blocked(c, 0)
    assert c(*on_key(WRITES["hash"], "hash")) == 1
    assert stat(c, "total_sliced_commands_cancelled") == 1


@plain_only
@pytest.mark.parametrize("resp", [2, 3])
def test_a_client_that_only_stops_sending_gets_its_reply(server, c, resp):
    with reading(server, c, "HGETALL", "hash", resp=resp) as reader:
        reader.socket.shutdown(socket.SHUT_WR)
        reader.fill()  # the byte that tells it from a client that has gone
        set_delay(c, 0)
        assert len(reader.read()) == LARGE * (2 if resp == 2 else 1)
        assert reader.is_closed_by_server()


def test_statistics_and_logs_see_one_command(server, c):
    assert c("CONFIG", "SET", "slowlog-log-slower-than", 0) == "OK"
    with server.client() as monitor:
        monitor("MONITOR")
        with reading(server, c, "KEYS", "*") as reader:
            assert c("CLIENT", "UNBLOCK", c("CLIENT", "LIST").split(b"\n")[-2].split()[0][3:]) == 0
            set_delay(c, 0)
            reader.read()
        assert monitor.drain(0.1).count(b'"KEYS"') == 1
    assert [entry[3] for entry in c("SLOWLOG", "GET", -1)].count([b"KEYS", b"*"]) == 1
    calls, usec = info_of(c)["cmdstat_keys"].split(",")[:2]
    assert calls == "calls=1" and usec != "usec=0"


def test_client_reply_skip_and_pushed_messages(server, c):
    with server.client(resp=3) as reader:
        reader("SUBSCRIBE", "channel")
        reader.send_raw(b"CLIENT REPLY SKIP\r\nKEYS *\r\nSMEMBERS set\r\n")
        wait_for_blocked(c, 1)
        assert c("PUBLISH", "channel", "text") == 1
        set_delay(c, 0)
        assert [reader.read(), len(reader.read())] == [Push([b"message", b"channel", b"text"]), LARGE]


def test_a_tracked_key_is_read_at_once(server, c):
    with server.client(resp=3) as reader:
        assert reader("CLIENT", "TRACKING", "ON") == "OK"
        assert len(reader("HGETALL", "hash")) == LARGE
        assert c("HSET", "hash", "new", 1) == 1
        assert reader.read() == Push([b"invalidate", [b"hash"]])


def test_maxmemory_clients_ends_a_growing_reply(server, c):
    c("DEBUG", "POPULATE", 20000, "x" * 500)
    assert c("CONFIG", "SET", "maxmemory-clients", "1mb", "slice-delay", 10000) == "OK"
    with server.client() as reader:
        reader.send("KEYS", "*")
        assert reader.closed_within(60)
    assert (stat(c, "evicted_clients"), stat(c, "total_sliced_commands_cancelled")) == (1, 1)


def test_a_strong_read_is_sliced(start):
    server = single_voter(start, {"appendonly": "yes", "slice-delay": 1})
    with server.client() as c:
        fill(c, "set", "set")
        assert len(c("CONSISTENCY", "STRONG", "SMEMBERS", "set")) == LARGE
        assert stat(c, "total_sliced_commands") == 1


def test_only_a_confirmed_read_ends_with_a_role_change(start):
    primary, successor, _ = voter_group(start)
    with primary.client() as c:
        fill(c, "set", "set")
        set_delay(c, HOLD_US)
        with reading(primary, c, "SMEMBERS", "set") as eventual, reading(primary, c, "CONSISTENCY", "QUORUM", "SMEMBERS", "set") as quorum:
            assert call(successor, "REPLICAOF", "NO", "ONE") == "OK"
            assert quorum.read().code == "TRYAGAIN"
            set_delay(c, 0)
            assert len(eventual.read()) == LARGE
