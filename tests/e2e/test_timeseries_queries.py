# SPDX-License-Identifier: BSD-3-Clause
"""Time series queries in a server: slices, ACLs, blocking, consistency levels and the label index."""
import contextlib
import random
import socket

import pytest

from group import primary, restarted, together
from keel import keel_only, plain_only, wait_for
from levels import AOF, call, code, single_voter, stalled_fsync
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked

pytestmark = keel_only

SERIES = 600
FILL = """
for i = 1, tonumber(ARGV[1]) do
  redis.call('ts.create', 'raw:' .. i, 'labels', 'kind', 'raw', 'group', i % 7, 'id', i)
  redis.call('ts.create', 'sum:' .. i, 'labels', 'kind', 'sum')
  redis.call('ts.createrule', 'raw:' .. i, 'sum:' .. i, 'aggregation', 'sum', 10)
  redis.call('ts.madd', 'raw:' .. i, 5, i, 'raw:' .. i, 15, -i)
end
for time = 1, 3000 do redis.call('ts.add', 'long', time, time % 17) end"""
QUERIES = ["TS.MRANGE - + WITHLABELS FILTER kind=raw", "TS.MREVRANGE - + LATEST FILTER kind=sum",
           "TS.MRANGE - + AGGREGATION twa 4 EMPTY FILTER kind=raw group=(1,2,3,4) GROUPBY group REDUCE sum",
           "TS.MGET LATEST FILTER kind=sum", "TS.QUERYINDEX kind=(raw,sum)", "TS.QUERYLABELS VALUES id",
           "TS.RANGE long - +", "TS.NREVRANGE 3 long sum:1 long - + LATEST", "TS.READ long 0"]
CHANGES = ["TS.ADD raw:{0} 16 1", "TS.ADD raw:{0} 99 1", "TS.DEL raw:{0} 0 10", "DEL raw:{0}", "UNLINK sum:{0}",
           "SET raw:{0} text", "RENAME raw:{0} raw:{1}", "MOVE raw:{0} 1", "COPY raw:{0} new:{0}", "PEXPIRE raw:{0} 1",
           "TS.ALTER raw:{0} LABELS kind sum", "TS.ALTER sum:{0} LABELS kind raw id x", "TS.DELETERULE raw:{0} sum:{0}",
           "TS.ADD new:{0} 1 1 LABELS kind raw group 1", "TS.DEL long {0} {1}", "TS.DEL long 2{0} 2{1}"]


def run(client, *lines):
    return client.pipeline([line.split() for line in lines])


def fill(client):
    assert client("EVAL", FILL, 0, SERIES) is None


@contextlib.contextmanager
def suspended(server, c, line, resp=2):
    """A client whose command has begun, and is sliced or blocked."""
    blocked = stat(c, "blocked_clients")
    with server.client(resp=resp) as reader:
        reader.send(*line.split())
        wait_for_blocked(c, blocked + 1)
        yield reader


@pytest.mark.parametrize("query", QUERIES)
def test_a_sliced_query_returns_the_state_at_its_start(server, c, query):
    fill(c)
    expected = at_once(c, *query.split())
    set_delay(c, HOLD_US)
    with suspended(server, c, query) as reader:
        for _ in range(20):
            run(c, *(change.format(random.randint(1, SERIES), random.randint(1, SERIES)) for change in CHANGES))
            set_delay(c, 200)
        set_delay(c, 0)
        assert reader.read() == expected
    assert at_once(c, *query.split()) != expected
    assert stat(c, "total_write_delays") == 0


@pytest.mark.parametrize("changes", [["FLUSHALL SYNC"], ["FLUSHDB ASYNC"], ["DEBUG RELOAD"], ["SWAPDB 0 1", "SELECT 1"]])
def test_a_sliced_query_outlives_its_database(server, c, c3, changes):
    fill(c)
    run(c, "DEBUG SET-ACTIVE-EXPIRE 0", *("PEXPIRE sum:%d 1" % i for i in range(1, SERIES, 10)), "DEBUG SLEEP 0.005")
    expected = at_once(c3, *QUERIES[1].split())
    assert len(expected) == SERIES * 0.9
    set_delay(c, HOLD_US)
    with suspended(server, c, QUERIES[1], resp=3) as reader:
        run(c, *changes, "TS.ADD raw:99 17 1 LABELS kind sum", "DEBUG SET-ACTIVE-EXPIRE 1")
        set_delay(c, 0)
        assert reader.read() == expected


def test_short_queries_do_not_wait_for_a_long_one(server, c):
    fill(c)
    set_delay(c, HOLD_US)
    with suspended(server, c, QUERIES[0]), suspended(server, c, "TS.RANGE long - +") as queued:
        replies = run(c, "TS.QUERYINDEX kind=raw id=7", "TS.REVRANGE long - + COUNT 1", "DEL raw:1")
        assert replies == [[b"raw:7"], [[3000, "8"]], 1]
        running = next(line for line in c("CLIENT", "LIST").splitlines() if b"cmd=ts.mrange" in line)
        assert c("CLIENT", "KILL", "ID", running.split()[0].removeprefix(b"id=")) == 1
        set_delay(c, 0)
        assert len(queued.read()) == 3000


def test_tracked_keys_are_not_read_in_slices(c3):
    """An invalidation could otherwise arrive before the outdated reply."""
    fill(c3)
    set_delay(c3, HOLD_US)
    assert len(run(c3, "CLIENT TRACKING ON", "TS.NRANGE 1 long - +")[1]) == 3000


def test_samples_that_only_a_query_holds_do_not_cause_evictions(start):
    server = start({"slice-delay": HOLD_US, "maxmemory-policy": "allkeys-random"})
    with server.client() as c:
        fill(c)
        with suspended(server, c, "TS.MGET FILTER kind=(raw,sum)") as reader:
            c("CONFIG", "SET", "maxmemory", "1gb")  # without one, the data is only estimated
            c("CONFIG", "SET", "maxmemory", stat(c, "mem_counted_for_evict") - 150_000)
            wait_for(lambda: stat(c, "evicted_keys") > 0 and stat(c, "current_eviction_exceeded_time") == 0)
            assert c("DBSIZE") > SERIES
            set_delay(c, 0)
            assert len(reader.read()) == 2 * SERIES


@pytest.mark.parametrize("half_closed", [False, pytest.param(True, marks=plain_only)])
def test_an_error_replaces_a_partial_reply(server, c, half_closed):
    fill(c)
    c("TS.ADD", "raw:99", 10**15, 1)
    set_delay(c, HOLD_US)
    with server.connect() as reader:
        reader.sendall(b"TS.MRANGE - + AGGREGATION sum 10 EMPTY FILTER kind=raw\r\n")
        wait_for_blocked(c, 1)
        reply = reader.makefile("rb")
        if half_closed:
            reader.shutdown(socket.SHUT_WR)
            assert reply.read(1) == b"*"
        set_delay(c, 0)
        if half_closed:
            assert reply.readline() == b"1\r\n"
        assert reply.readline().startswith(b"-ERR TSDB: EMPTY would report")


def test_key_permissions(server, c):
    run(c, "TS.ADD open 1 1 LABELS a 1 b open", "TS.ADD secret 1 2 LABELS a 1 b secret",
        "ACL SETUSER limited on nopass +@all %R~open %W~secret")
    with server.client() as user:
        assert user("AUTH", "limited", "any") == "OK"
        refused = run(user, "TS.MGET FILTER a=1", "TS.MRANGE - + FILTER a=1", "TS.MREVRANGE - + FILTER a=1 GROUPBY a REDUCE sum")
        refused.append(user("EVAL", "return redis.call('ts.mget', 'filter', 'a=1')", 0))
        assert all("read permission" in str(reply) for reply in refused)
        assert user("TS.NRANGE", 2, "open", "secret", "-", "+").code == "NOPERM"
        assert run(user, "TS.MGET FILTER b=open", "TS.QUERYINDEX a=1", "TS.QUERYLABELS VALUES b") == [
            [[b"open", [], [1, "1"]]], [b"open"], [b"open"]]
        user_id = user("CLIENT", "ID")
        user.send("TS.READ", "open", 0, "BLOCK", 0, 2)
        wait_for_blocked(c, 1)
        run(c, "ACL SETUSER limited resetkeys", "CLIENT UNBLOCK %d" % user_id)
        assert user.read().code == "NOPERM"


def test_read_blocks_until_there_are_enough_samples(server, c):
    run(c, "TS.CREATE k CHUNK_SIZE 48 ENCODING UNCOMPRESSED", "TS.CREATE sum", "TS.CREATERULE k sum AGGREGATION sum 10",
        "TS.ADD k 1 1")
    with suspended(server, c, "TS.READ k $ BLOCK 0 9") as new, suspended(server, c, "TS.READ sum - BLOCK 0 1") as sums:
        with suspended(server, c, "TS.READ later + BLOCK 0 1") as later:
            run(c, *("TS.ADD k %d 1" % time for time in range(2, 13)), "TS.CREATE later", "TS.ADD later 0 5")
            assert [new.read(), sums.read(), later.read()] == [[[t, "1"] for t in range(2, 11)], [[0, "9"]], [[0, "5"]]]
    assert run(c, "TS.READ k + BLOCK 1 2", "TS.READ none 0 BLOCK 1 1") == [[[12, "1"]], []]
    assert at_once(c, "TS.READ", "k", "$", "BLOCK", 1, 1).code == "ERR"


def test_a_blocked_read_continues_in_slices(server, c):
    set_delay(c, 1)
    sliced = stat(c, "total_sliced_commands")
    with suspended(server, c, "TS.READ long 0 BLOCK 0 3000") as reader:
        fill(c)
        assert [len(reader.read()), reader("PING")] == [3000, "PONG"]
    assert stat(c, "total_sliced_commands") == sliced + 1


@pytest.mark.parametrize("removal", ["DEL k", "FLUSHALL", "PEXPIRE k 1", "RENAME k other"])
def test_read_ends_when_its_key_is_removed(server, c, removal):
    c("TS.ADD", "k", 1, 1)
    with suspended(server, c, "TS.READ k 0 BLOCK 0 2") as reader:
        run(c, removal)
        assert reader.read() == []


def test_the_index_follows_the_keys(c):
    c("TS.CREATE", "original", "LABELS", "l", 1)
    assert c("RESTORE", "a", 0, c("DUMP", "original")) == "OK"
    for change, keys in [("RENAME original b", "a b"), ("COPY a c", "a b c"), ("EXPIRE c 1000", "a b c"), ("MOVE a 1", "b c"),
                         ("TS.ALTER b LABELS l 2", "c"), ("TS.ALTER b LABELS l 1", "b c"), ("RENAME c b", "b"),
                         ("SWAPDB 0 1", "a"), ("FLUSHDB", ""), ("SWAPDB 0 1", "b"), ("SET b text", ""),
                         ("TS.INCRBY d 1 LABELS l 1", "d")]:
        assert run(c, change, "TS.QUERYINDEX l=1")[1] == keys.encode().split(), change
    c("PEXPIRE", "d", 1)
    wait_for(lambda: c("DBSIZE") == 1)
    assert c("TS.QUERYLABELS", "LABELS") == []


@pytest.mark.parametrize("load", ["disabled", "swapdb"])
def test_the_index_after_a_restart_and_a_full_resync(start, load):
    source = primary(start)
    call(source, "TS.CREATE", "k", "LABELS", "kind", "raw")
    call(source, "SAVE")
    restarted(source)
    assert call(source, "TS.QUERYINDEX", "kind=raw") == [b"k"]
    replica = primary(start, {"repl-diskless-load": load, "slice-delay": HOLD_US})
    with replica.client() as c:
        fill(c)
        with suspended(replica, c, QUERIES[0]) as reader:
            c("REPLICAOF", "127.0.0.1", source.port)
            together(source, replica)
            assert c("TS.QUERYINDEX", "kind=raw") == [b"k"]
            set_delay(c, 0)
            assert len(reader.read()) == SERIES


def test_strong_queries_wait_for_writes_to_keys_that_they_do_not_name(start):
    server = single_voter(start, AOF)
    with server.client() as c:
        run(c, "CONSISTENCY STRONG", "TS.CREATE raw LABELS l 1", "TS.CREATE sum", "TS.CREATERULE raw sum AGGREGATION sum 10",
            "GET calm")
        with stalled_fsync(server):
            lines = ["TS.ADD raw 1 1", "TS.GET sum LATEST", "TS.RANGE sum - + LATEST", "TS.MGET FILTER l=1",
                     "TS.READ raw 0 BLOCK 1 2"]
            replies = run(c, *("CONSISTENCY TIMEOUT 50 " + line for line in lines), "GET calm")
            assert [code(reply) for reply in replies] == ["UNCERTAIN"] * len(lines) + [None]
