# SPDX-License-Identifier: BSD-3-Clause
"""Search with slices, transactions, ACLs, maxmemory, the tier, namespaces, backing stores and voters."""
import contextlib
import re
import socket

import pytest

import metrics_port
import tiers
from group import primary, replica_of, together
from indexes import COUNT, CREATE, CREATE_VECTORS, count, documents, metric, names, run, vector, wait_until_indexed
from keel import SANITIZED, free_port, keel_only, plain_only, wait_for
from levels import AOF, call, code, voter_group
from migrations import ReplyDelay, migrate_request
from played_connector import PlayedConnector, store_line
from resp import Error
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked
from surroundings import Clock
from test_consistency_group import unconfirmed

pytestmark = keel_only

SIZE = 3000
LONG = ["FT.SEARCH", "i", "word*", "SORTBY", "n", "LIMIT", 0, SIZE, "RETURN", 1, "n"]
TEMPORARY = "FT.CREATE i PREFIX 1 doc: TEMPORARY 1 SCHEMA n NUMERIC"
SCRIPT = "return redis.call(unpack(ARGV))"
UNTIMED = {"search-time-limit-ms": 0}  # A query waits for the build of its index, which can take minutes with sanitizers.


@contextlib.contextmanager
def held_slices(client):
    set_delay(client, HOLD_US)
    try:
        yield
    finally:
        set_delay(client, 0)


@pytest.fixture
def filled(c):
    run(c, CREATE, *documents(SIZE))
    return c


def wordy_documents(size):
    """Their index is several times larger than they are."""
    return [["HSET", "doc:%d" % i, "t", " ".join("w%dx%d" % (i, j) for j in range(40))] for i in range(size)]


@plain_only
def test_default_settings(start, tmp_path):
    server = start({"port": free_port(), "bind": "127.0.0.1", "dir": tmp_path}, base=False)
    with server.client() as c:
        run(c, *documents(SIZE), CREATE)
        assert count(c, "cars") == SIZE
    server.restart()
    assert call(server, *COUNT) == [SIZE]


# ---- Slices

def test_queries_share_the_slices_and_writers_do_not_wait(server, filled):
    expected = at_once(filled, *LONG)
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(server.client()) for _ in range(8)]
        run(readers[0], "CLIENT TRACKING ON")
        with held_slices(filled):
            for reader in readers:
                reader.send(*LONG)
                reader.send("PING")
            wait_for(lambda: metric(filled, "running_queries") == len(readers))
            run(filled, "HSET doc:new t other", "HSET doc:1 unrelated 1")
        assert all((reader.read(), reader.read()) == (expected, "PONG") for reader in readers)
    assert metric(filled, "running_queries") == 0 and count(filled) == SIZE + 1


@pytest.mark.parametrize("requests", [[["FT.SEARCH", "i", "word11*", "LIMIT", 0, 0]] * 200,
                                      [["COPY", "source", "doc:copy%d" % i] for i in range(200)]], ids=["queries", "writes"])
def test_a_pipeline_spans_event_loop_iterations(filled, requests):
    run(filled, ["HSET", "source", "t", " ".join("other%d" % i for i in range(500))])
    first, *replies, last = run(filled, "INFO stats", *requests, "INFO stats")
    before, after = (int(re.search(rb"\neventloop_cycles:(\d+)", info)[1]) for info in (first, last))
    assert after > before and replies == replies[:1] * len(requests)


@pytest.mark.parametrize("drop", ["FT.DROPINDEX i DD", "FLUSHALL", "DEBUG RELOAD"])
def test_dropping_the_index_ends_its_queries(server, filled, drop):
    with server.client() as reader:
        with held_slices(filled):
            reader.send(*LONG)
            wait_for_blocked(filled, 1)
            run(filled, drop)
        assert "index" in reader.read() and reader("PING") == "PONG"


@pytest.mark.parametrize("protocol", [2, 3])
def test_a_disconnect_cancels_the_query(server, filled, protocol):
    cancelled = stat(filled, "total_sliced_commands_cancelled")
    with held_slices(filled):
        with server.client(resp=protocol) as reader:
            reader.send(*LONG)
            wait_for_blocked(filled, 1)
        set_delay(filled, 200_000)
        wait_for_blocked(filled, 0)
    assert stat(filled, "total_sliced_commands_cancelled") == cancelled + 1
    assert run(filled, "DEL doc:1", COUNT) == [1, [SIZE - 1]]


@plain_only
@pytest.mark.parametrize("protocol", [2, 3])
def test_a_client_that_has_stopped_sending_gets_its_reply(server, filled, protocol):
    with server.client(resp=protocol) as reader:
        expected = reader(*LONG)
        with held_slices(filled):
            reader.send(*LONG)
            reader.socket.shutdown(socket.SHUT_WR)
            wait_for_blocked(filled, 1)
        assert reader.read() == expected


def test_the_settings_and_metrics_of_queries(start):
    server = start(metrics_port.monitored())
    with server.client() as c:
        run(c, CREATE, *documents(SIZE), "HSET doc:bad n text")
        assert count(c, "@unknown:car") == 0
        run(c, "CONFIG SET search-default-dialect 2 search-timeout 1 slice-delay 2000")
        assert "Unknown field" in c("FT.SEARCH", "i", "@unknown:car") and "Timeout" in c(*LONG)
        run(c, "CONFIG SET search-on-timeout return", LONG)
        lines = metrics_port.get(server, "/metrics").text.splitlines()
        expected = {"indexes": 1, "documents": SIZE, "indexing_failures": 1, "query_timeouts_total": 2}
        assert {"keel_search_%s %d" % pair for pair in expected.items()} <= set(lines)
        run(c, "CONFIG RESETSTAT")
        assert metric(c, "total_queries") == 0
        assert c("FT.SEARCH", "missing", "*") == Error("missing: no such index")
        assert server.info("errorstats") == {"errorstat_ERR": "count=1"}


# ---- Transactions, databases and ACLs

@pytest.mark.parametrize("prefix", [[], ["EVAL", SCRIPT, 0]], ids=["plain", "scripts"])
def test_a_transaction_sees_its_own_index_and_writes(c, prefix):
    size = SIZE // 20 if SANITIZED else SIZE  # a transaction gives the build half a second
    run(c, *documents(size))
    requests = [CREATE.split(), COUNT, ["DEL", "doc:1"], COUNT, ["FT.DROPINDEX", "i", "DD"], ["DBSIZE"]]
    assert run(c, "MULTI", *(prefix + one for one in requests), "EXEC")[-1] == ["OK", [size], 1, [size - 1], "OK", 0]


def test_an_index_follows_its_database(c):
    run(c, CREATE, *documents(3), "SWAPDB 0 1", *documents(1, 10))
    assert names(c) == []
    assert run(c, "MOVE doc:10 1", "FLUSHDB", "SELECT 1", COUNT, "FT.DROPINDEX i DD", "DBSIZE")[3:] == [[4], "OK", 0]


def test_a_user_needs_the_prefixes_of_the_index(start):
    users = ["reader on nopass %R~doc:* +@search", "narrow on nopass ~doc:1* +@all", "other on nopass ~* +@all -@search"]
    with start({"user": users}).client() as c:
        run(c, CREATE, *documents(3), TEMPORARY.replace(" i ", " temporary ").replace("Y 1", "Y 999"), "AUTH reader any")
        assert count(c) == 3
        for request in ("FT.DROPINDEX i DD", "FT.DROPINDEX temporary", TEMPORARY.replace(" i ", " j "), "FT.DROPINDEX i",
                        "FT.ALTER i SCHEMA ADD t AS size NUMERIC", "FT.SYNUPDATE i group a b", "FT.ALIASUPDATE alias i"):
            assert code(c(*request.split())) == "NOPERM"
        for user in ("narrow", "other"):
            run(c, ["AUTH", user, "any"])
            for request in (COUNT, ["FT.AGGREGATE", "i", "*"], ["FT.INFO", "i"], ["FT.DROPINDEX", "i"]):
                assert code(c(*request)) == "NOPERM"


@pytest.mark.parametrize("config", [{"maxmemory-policy": "allkeys-lfu"}, {"namespace": "docs doc: policy allkeys-lfu"}],
                         ids=["server", "namespace"])
def test_a_returned_document_counts_as_used(start, config):
    with start({**config, "lfu-log-factor": 0, "lfu-decay-time": 0}).client() as c:
        run(c, CREATE, CREATE_VECTORS, *documents(2))

        def uses(*request):
            before = [c("OBJECT", "FREQ", key) for key in ("doc:0", "doc:1")]
            run(c, request)
            return [c("OBJECT", "FREQ", f"doc:{i}") - before[i] for i in range(2)]

        page = ["FT.SEARCH", "i", "car", "SORTBY", "n", "LIMIT", 1, 1]
        nearest = ["FT.AGGREGATE", "vectors", "*=>[KNN 1 @v $v]", "LOAD", 1, "t", "PARAMS", 2, "v", vector(0), "DIALECT", 2]
        assert uses(*page) == [0, 1] and uses(*nearest) == [1, 0]
        assert uses(*page, "NOCONTENT") == uses("FT.AGGREGATE", "i", "*", "LOAD", "*") == [0, 0]
        c("CLIENT", "NO-TOUCH", "ON")
        assert uses(*page) == [0, 0]


def test_a_cursor_belongs_to_its_user(start):
    with start({"user": "other on nopass ~* +@all"}).client() as c:
        cursor = run(c, CREATE, *documents(3), "FT.AGGREGATE i * WITHCURSOR COUNT 1", "AUTH other any")[-2][1]
        read = ["FT.CURSOR", "READ", "i", cursor]
        assert "Cursor not found" in c(*read) and "Cursor not found" in c("EVAL", SCRIPT, 0, *read)
        run(c, "AUTH default any", read)


# ---- Memory

@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_a_build_pauses_at_maxmemory_and_resumes(start, policy):
    server = primary(start, {"maxmemory-policy": policy, **UNTIMED})
    replica = replica_of(start, server, {"maxmemory": 1, **UNTIMED})
    with server.client() as c:
        run(c, *wordy_documents(SIZE))
        together(server, replica)
        limit = stat(c, "used_memory") + tiers.MB
        run(c, ["CONFIG", "SET", "maxmemory", limit], CREATE)
        assert code(c(*COUNT)) == "OOM" and "OOM" in c("EVAL", SCRIPT, 0, *COUNT)
        assert metric(c, "building_indexes") == 1 and (SANITIZED or stat(c, "used_memory") < limit + 2 * tiers.MB)
        together(server, replica)
        assert call(replica, *COUNT) == [SIZE]
        run(c, "CONFIG SET maxmemory 0")
        wait_until_indexed(c)
        assert count(c) == SIZE


def test_a_build_evicts_only_what_it_needs(start):
    with start({"maxmemory-policy": "allkeys-random", **UNTIMED}).client() as c:
        run(c, *wordy_documents(SIZE))
        run(c, ["CONFIG", "SET", "maxmemory", stat(c, "used_memory") + 3 * tiers.MB], CREATE, COUNT, "CONFIG SET maxmemory 0")
        assert SIZE / 20 < count(c) == c("DBSIZE") < SIZE


def test_eviction_stops_although_the_ids_of_evicted_documents_stay_allocated(start):
    with start({"maxmemory-policy": "allkeys-random"}).client() as c:
        empty = stat(c, "used_memory")
        run(c, CREATE, *wordy_documents(SIZE))
        run(c, ["CONFIG", "SET", "maxmemory", (empty + stat(c, "used_memory")) // 2])
        wait_for(lambda: c("SET", "k", 1) == "OK" and count(c) < SIZE * 2 / 3, 60)
        wait_for(lambda: stat(c, "current_eviction_exceeded_time") == 0, 60)
        assert count(c) > SIZE / 10


def test_a_build_from_the_aof_completes_at_maxmemory(start):
    with start({"appendonly": "yes"}).client() as c:
        run(c, *wordy_documents(100), CREATE, COUNT, "CONFIG SET maxmemory 1", "DEBUG LOADAOF")
        assert c(*COUNT) == [100]


def test_a_query_is_not_charged_for_the_build_that_it_waits_for(start):
    with start(UNTIMED).client() as c:
        run(c, *wordy_documents(SIZE))
        assert run(c, "CONFIG SET maxmemory-clients 1mb", CREATE, COUNT)[-1] == [SIZE]


def test_cold_documents_are_indexed_returned_and_deleted(start):
    with start(tiers.ROOMY).client() as c:
        run(c, *(["HSET", "doc:%d" % i, "n", i, "pad", tiers.noise(i)] for i in range(100)))
        tiers.cool_all(c)
        assert tiers.tier_of(c, "doc:7") == "disk"
        run(c, CREATE)
        assert c("FT.SEARCH", "i", "@n:[7 7]", "RETURN", 1, "pad") == [1, b"doc:7", [b"pad", tiers.noise(7)]]
        assert run(c, "FT.DROPINDEX i DD", "DBSIZE")[1] == 0


# ---- Deleting documents

@pytest.mark.parametrize("is_built", [False, True])
def test_dd_deletes_exactly_the_documents(server, c, is_built):
    create = ["FT.CREATE", "i", "PREFIX", 1, "doc:", "FILTER", "@n > 0", "SCHEMA", "n", "NUMERIC"]
    run(c, *documents(300), "HSET doc:invalid n text", "SET doc:string 1", "HSET other n 1")
    with server.client() as watcher:
        run(watcher, "WATCH doc:5")
        run(c, "MULTI", create, *[COUNT] * is_built, "FT.DROPINDEX i DD", "EXEC")
        assert run(watcher, "MULTI", "EXEC")[1] is None
    assert sorted(c("KEYS", "*")) == [b"doc:0", b"doc:invalid", b"doc:string", b"other"]


@pytest.mark.parametrize("command", ["DEBUG RELOAD", "FT.ALTER i SCHEMA ADD g TAG", "FT.SYNUPDATE i group a b",
                                     "HSETNX old n 2", "HDEL old absent"])
def test_dd_keeps_the_keys_that_skipinitialscan_left_out(c, command):
    create = "FT.CREATE i SKIPINITIALSCAN SCHEMA n NUMERIC"
    run(c, "HSET old n 1", "HSET new n 1", create, "DEL new", "HSET new n 2", "HSET new n 3", "FT.DROPINDEX i DD")
    run(c, create, command)
    assert count(c) == 1
    assert "SKIPINITIALSCAN" in c("FT.DROPINDEX", "i", "DD") and "SKIPINITIALSCAN" in c("FT.DROP", "i")
    assert run(c, "FT.DROPINDEX i", "KEYS *")[1] == [b"old"]


@plain_only
def test_dd_keeps_skipped_keys_after_the_clock_was_set_back(start):
    clock = Clock()
    with start(surroundings=[clock]).client() as c:
        run(c, "DEBUG SET-ACTIVE-EXPIRE 0", "HSET old n 1", "FT.CREATE i SKIPINITIALSCAN SCHEMA n NUMERIC",
            "HSET new n 2", "EXPIRE new 1000")
        clock.jump(2000)
        assert count(c) == 0
        clock.jump(-2000)
        assert "SKIPINITIALSCAN" in c("FT.DROPINDEX", "i", "DD") and c("EXISTS", "old") == 1


def test_deleted_documents_reach_the_feed_and_the_replica(start):
    config = {"namespace": "docs doc: feed changes"}
    server = primary(start, config)
    replica = replica_of(start, server, config)
    together(server, replica)
    with server.client() as c:
        run(c, CREATE, *documents(3))
        assert "REPL_ALL" in c("EVAL", "redis.set_repl(redis.REPL_NONE) " + SCRIPT, 0, "FT.DROPINDEX", "i", "DD")
        run(c, "FT.DROPINDEX i DD", *documents(2), TEMPORARY)
        wait_for(lambda: names(c) == [], 30)
        feed, = c("KEYS", "*")
        assert sum(b"del" in fields for _, fields in c("XRANGE", feed, "-", "+")) == 5
    together(server, replica)


def test_rows_of_a_backing_store_are_found_but_not_deleted(start):
    server = start({"backing-store": store_line("doc", "type hash")})
    with server.client() as c:
        run(c, CREATE)
        assert PlayedConnector(server, "doc").serve(c, ["HGET", "doc:1", "n"], "FIELDS", "n", 1) == b"1"
        assert "backing store 'doc'" in c("FT.DROPINDEX", "i", "DD") and count(c) == 1
        run(c, "FT.DROPINDEX i", "MULTI", TEMPORARY, "FT.DROPINDEX i", "EXEC", TEMPORARY)
        wait_for(lambda: names(c) == [], 30)
        assert c("DBSIZE") == 1


@plain_only
def test_dd_waits_for_a_migrating_key(start):
    server, target = start(), start()
    with server.client() as c, server.client() as mover, contextlib.closing(ReplyDelay(target)) as proxy:
        run(c, CREATE, *documents(2))
        mover.send(*migrate_request(proxy.port, ["doc:0"]))
        wait_for(lambda: call(target, "DBSIZE") == 1)
        c.send("FT.DROPINDEX", "i", "DD")
        wait_for(lambda: server.info("clients")["blocked_clients"] == "2")
        proxy.release()
        assert (mover.read(), c.read(), c("DBSIZE")) == ("OK", "OK", 0)


def test_only_a_primary_drops_a_temporary_index(start):
    server, control = primary(start), start()
    replica = replica_of(start, server)
    with server.client() as c, replica.client() as r, control.client() as other:
        run(c, "DEBUG SET-ACTIVE-EXPIRE 0", TEMPORARY, *documents(3), "SET other 1")
        together(server, replica)
        run(other, TEMPORARY.replace("Y 1", "Y 2"))
        wait_for(lambda: names(other) == [], 30)
        assert names(r) == ["i"]
        run(r, "REPLICAOF NO ONE")
        wait_for(lambda: names(r) == [], 30)
        assert r("KEYS", "*") == [b"other"]


# ---- Consistency levels

def test_queries_have_the_level_of_the_client_or_of_the_namespace(start):
    servers = voter_group(start, {**AOF, "namespace": "docs doc:1 consistency strong"})
    other = ["FT.SEARCH", "other", "*", "LIMIT", 0, 0]
    cases = [(["HSET", "doc:0", "n", 5], 0), (other, [0]), (["CONSISTENCY", "QUORUM", *other], "UNCERTAIN"), (COUNT, "UNCERTAIN"),
             (LONG, "UNCERTAIN"), (["FT.AGGREGATE", "i", "*"], "UNCERTAIN"), (["EVAL", SCRIPT, 0, *COUNT], "UNCERTAIN"),
             (["CONSISTENCY", "EVENTUAL", *COUNT], [SIZE]), (["FT.DROPINDEX", "other", "DD"], "OK"),
             (["CONSISTENCY", "EVENTUAL", "FT.DROPINDEX", "i", "DD"], "UNCERTAIN")]
    with servers[0].client() as c:
        run(c, CREATE, "FT.CREATE other PREFIX 1 other: SCHEMA n NUMERIC", *documents(SIZE), LONG, "CONFIG SET consistency-timeout 50")
        with unconfirmed(*servers):
            assert [(request, code(c(*request))) for request, _ in cases] == cases
    together(*servers)


# ---- Lost pages of cursors

def open_cursor(client):
    return run(client, "FT.AGGREGATE i * LOAD 1 pad SORTBY 1 @n WITHCURSOR COUNT 1")[0][1]


def test_an_uncertain_page_ends_only_its_cursor(start):
    servers = voter_group(start, AOF)
    read = ["CONSISTENCY", "QUORUM", "FT.CURSOR", "READ", "i"]
    with servers[0].client() as c, servers[0].client() as other:
        run(c, CREATE, *documents(9))
        kept, *lost = [open_cursor(c) for _ in range(5)]
        run(c, [*read, kept], "CONFIG SET consistency-timeout 50")
        with unconfirmed(*servers):
            replies = c.pipeline([[*read, lost[0]], [*read, lost[1]]])
            replies.append(c.pipeline([["MULTI"], [*read, lost[2]], ["EXEC"]])[-1])
            set_delay(c, 1000)
            replies.append(c(*read, lost[3]))
        assert list(map(code, replies)) == ["UNCERTAIN"] * 4
        assert [other("FT.CURSOR", "READ", "i", cursor) for cursor in lost] == [Error("Cursor not found")] * 4
        assert other("FT.CURSOR", "READ", "i", kept) == [[9, [b"n", b"2"]], kept]


def test_a_page_above_the_output_limit_ends_its_cursor(start):
    with start().client() as c:
        run(c, CREATE, *documents(3), ["HSET", "doc:1", "pad", "x" * 200_000],
            ["CONFIG", "SET", "client-output-buffer-limit", "normal 100kb 0 0"])
        read = ["FT.CURSOR", "READ", "i", open_cursor(c)]
        assert "reply would be larger" in c.pipeline([["MULTI"], read, ["EXEC"]])[-1][0]
        assert c(*read) == Error("Cursor not found")
