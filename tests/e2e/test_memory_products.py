# SPDX-License-Identifier: BSD-3-Clause
"""`memory-limit` holds for requests whose need is a product of two sizes, each of which is moderate."""
import contextlib
import json

import pytest

import aof
from full_cache import AOF, CONFIG, LIMIT, MB, connect, fill_cache, is_oom, number, within_the_limit
from keel import keel_only, plain_only, wait_for
from resp import Closed, Error

pytestmark = [keel_only, plain_only]

WRITTEN_AT_ONCE = {**CONFIG, **AOF, "appendfsync": "no"}  # a running fsync postpones writes


@pytest.mark.parametrize("feed", ["", " feed events"], ids=["no feed", "feed"])
def test_many_samples_for_many_rules(start, feed):
    server = start({**WRITTEN_AT_ONCE, "namespace": "series s: policy noeviction" + feed})
    destinations = ["s:%d:%s" % (i, "d" * 1000) for i in range(256)]
    with connect(server) as c:
        c("TS.CREATE", "s:source")
        for name in destinations:
            assert c.pipeline([["TS.CREATE", name], ["TS.CREATERULE", "s:source", name, "AGGREGATION", "sum", 1]]) == ["OK"] * 2
        events = c("XLEN", "events")
        with within_the_limit(server):
            replies = c("TS.MADD", *(word for i in range(2700) for word in ("s:source", i, 1)))
        added = sum(not isinstance(reply, Error) for reply in replies)
        assert added > 20 and replies[:added] == list(range(added)) and all(map(is_oom, replies[added:]))
        assert len(c("TS.RANGE", destinations[-1], "-", "+")) == added - 1
        assert not feed or c("XLEN", "events") - events == added + (added - 1) * len(destinations)
        assert number(c, "memory", "memory_overflows") == 0
    assert aof.digest(server) == aof.digest(server.restart())


@pytest.mark.parametrize("command", ["XREADGROUP", "XAUTOCLAIM"])
def test_a_long_consumer_name_is_not_propagated_for_each_entry(start, command):
    server = start(WRITTEN_AT_ONCE)
    name = "c" * MB
    with connect(server) as c:
        c.pipeline([["XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"], *(["XADD", "s", i + 1, "f", i] for i in range(1000))])
        if command == "XAUTOCLAIM":
            c.pipeline([["XREADGROUP", "GROUP", "g", "first", "STREAMS", "s", ">"], ["XDEL", "s", 500]])
        fill_cache(c)
        before = number(c, "persistence", "aof_current_size")
        with within_the_limit(server):
            if command == "XREADGROUP":
                assert len(c("XREADGROUP", "GROUP", "g", name, "STREAMS", "s", ">")[0][1]) == 1000
            else:
                assert [len(ids) for ids in c("XAUTOCLAIM", "s", "g", name, 0, 0, "COUNT", 1000, "JUSTID")[1:]] == [999, 1]
        assert number(c, "persistence", "aof_current_size") - before < 4 * MB
        state = [["XPENDING", "s", "g"], ["XINFO", "GROUPS", "s"], ["DEBUG", "DIGEST-VALUE", "s"]]
        expected = c.pipeline(state)
    with connect(server.restart()) as c:
        assert c.pipeline(state) == expected


def test_claims_that_each_repeat_a_long_name_end_early(start):
    server = start({**CONFIG, **AOF})
    with connect(server) as c:
        c("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        for i in range(1, 201):
            c.pipeline([["XADD", "s", i, "f", i], ["XCLAIM", "s", "g", "first", 0, i, "FORCE", "RETRYCOUNT", i]])
        fill_cache(c)
        with within_the_limit(server):
            cursor, claimed, _ = c("XAUTOCLAIM", "s", "g", "c" * 2 * MB, 0, 0, "COUNT", 200, "JUSTID")
        assert claimed and cursor == b"%d-0" % (len(claimed) + 1)
        assert number(c, "memory", "memory_overflows") == 0


@pytest.mark.parametrize("subcommand", ["DOCS", "INFO"])
def test_a_command_that_is_named_many_times(start, subcommand):
    server = start(CONFIG)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c("COMMAND", subcommand, *["client"] * 100_000))
        assert c("PING") == "PONG"


def test_the_reply_of_a_script_is_abandoned_once_it_does_not_fit(start):
    server = start(CONFIG)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server), pytest.raises((Closed, OSError)):
            c("EVAL", "local t = {} for i = 1, 60 do t = {t, t} end return t", 0)
    with connect(server) as c:
        assert number(c, "memory", "memory_closed_clients") == 1
    assert "the reply would be too large" not in server.log()


@pytest.mark.parametrize("query", [
    "FT.SEARCH i * RETURN 1 $..* DIALECT 3", "FT.AGGREGATE i * LOAD 3 $..* AS a DIALECT 3",
    "FT.AGGREGATE i * GROUPBY 0 REDUCE TOLIST 1 @all",
])
def test_a_query_that_repeats_the_parts_of_a_document(start, query):
    server = start({**CONFIG, "memory-overflow-file": "no"})
    document = '{"n":1,"c":' * 100 + json.dumps("x" * 3 * MB) + "}" * 100
    with connect(server) as c:
        c(*"FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC $..c AS all TAG NOINDEX".split())
        c("JSON.SET", "d", "$", document)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c(*query.split()))
        wait_for(lambda: c("FT.SEARCH", "i", "*") == [1, b"d", [b"$", document.encode()]])  # once that memory is freed


@pytest.mark.parametrize("kind", ["JSON", "HASH"])
@pytest.mark.parametrize("query", ["FT.SEARCH i *", "FT.AGGREGATE i * LOAD *"])
def test_a_query_for_a_document_that_does_not_fit_again(start, kind, query):
    server = start({**CONFIG, "maxmemory": 88 * MB, "memory-overflow-file": "no"})
    text = "x" * 100_000
    with connect(server) as c:
        c("FT.CREATE", "i", "ON", kind, "SCHEMA", "$.n" if kind == "JSON" else "n", "NUMERIC")
        c(*["JSON.SET", "d", "$", '{"n":1,"a":[]}'] if kind == "JSON" else ["HSET", "d", "n", 1])
        for i in range(600):
            c(*["JSON.ARRAPPEND", "d", "$.a", json.dumps(text)] if kind == "JSON" else ["HSET", "d", i, text])
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c(*query.split()))
        assert c("FT.SEARCH", "i", "*", "NOCONTENT") == [1, b"d"]


def test_a_long_synonym_group_for_many_words(start):
    with connect(start(CONFIG)) as c:
        c("FT.CREATE", "i", "SCHEMA", "t", "TEXT")
        assert is_oom(c("FT.SYNUPDATE", "i", "g" * 10_000, *range(2000))) and c("FT.SYNDUMP", "i") == []


def test_a_frequent_word_in_many_synonym_groups(start):
    server = start(CONFIG)
    with connect(server) as c:
        c("FT.CREATE", "i", "SCHEMA", "t", "TEXT")
        c.pipeline(["FT.SYNUPDATE", "i", group, "hello"] for group in range(3000))
        with within_the_limit(server):
            assert c("HSET", "d", "t", "hello " * 50_000) == 1
            assert is_oom(c("FT.SEARCH", "i", "*", "NOCONTENT"))
        assert c("HSET", "d", "t", "hello") == 0 and c("FT.SEARCH", "i", "hello", "NOCONTENT") == [1, b"d"]


def test_a_user_with_too_many_selectors(start):
    with connect(start(CONFIG)) as c:
        assert is_oom(c("ACL", "SETUSER", "u", *["(+get)"] * 150_000)) and c("ACL", "USERS") == [b"default"]


@pytest.mark.parametrize("name", ["one", "user:%d"], ids=["one user", "many users"])
def test_users_with_long_patterns(start, name):
    server = start(CONFIG)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server):
            replies = [c("ACL", "SETUSER", name.replace("%d", str(i)), "~%d%s" % (i, "p" * 200_000)) for i in range(400)]
        assert replies[0] == "OK" and is_oom(replies[-1])
        assert c("ACL", "SETUSER", name.replace("%d", "0"), "off", ">secret") == "OK"
        assert number(c, "memory", "memory_ceiling_drops") == 0


def test_a_snapshot_does_not_copy_the_libraries(start):
    server = start({"memory-limit": LIMIT, "memory-overflow-file": "no"})
    with connect(server) as c:
        for i in range(70):
            code = "#!lua name=l%d\nredis.register_function('f%d', function() end) --%s" % (i, i, "x" * MB)
            assert c("FUNCTION", "LOAD", code) == b"l%d" % i
        with within_the_limit(server):
            assert c("SAVE") == "OK"


def test_a_list_that_fits_only_compressed_is_loaded(start):
    server = start({**CONFIG, "list-compress-depth": 1})
    with connect(server) as c:
        c("EVAL", "for i = 1, 50000 do redis.call('RPUSH', 'l', ARGV[1] .. i) end", 0, "a" * 4000)
        usage = c("MEMORY", "USAGE", "l")
        with within_the_limit(server):
            assert c("RESTORE", "copy", 0, c("DUMP", "l")) == "OK"
        assert c("MEMORY", "USAGE", "copy") == pytest.approx(usage, rel=0.05) and c("SAVE") == "OK"
    with connect(server.restart()) as c:
        assert c("LLEN", "l") == 50_000 and c("LINDEX", "l", 24_999) == b"a" * 4000 + b"25000"
        assert number(c, "memory", "memory_overflows") == 0


def test_many_large_fields_in_one_reply(start):
    server = start({**CONFIG, "memory-overflow-file": "no"})
    with connect(server) as c:
        c("HSET", "h", "f", "x" * 900_000)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c("HMGET", "h", *["f"] * 200))


def test_a_list_of_clients_with_long_names(start):
    server = start({**CONFIG, "memory-overflow-file": "no"})
    with contextlib.ExitStack() as stack:
        c, *others = (stack.enter_context(connect(server)) for _ in range(301))
        assert all(other("CLIENT", "SETNAME", "n" * 100_000) == "OK" for other in others)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c("CLIENT", "LIST"))
        assert c("CLIENT", "LIST", "ID", c("CLIENT", "ID")).count(b"\n") == 1


def test_a_long_delivery_is_propagated_in_a_few_commands(start):
    server = start(WRITTEN_AT_ONCE)
    state = [["XPENDING", "s", "g", "-", "+", 5000], ["XINFO", "GROUPS", "s"]]
    with connect(server) as c:
        c.pipeline([["XGROUP", "CREATE", "s", "g", 0, "MKSTREAM"], *(["XADD", "s", i + 1, "f", i] for i in range(5000))])
        before = number(c, "persistence", "aof_current_size")
        assert len(c("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")[0][1]) == 5000
        assert number(c, "persistence", "aof_current_size") - before < 30 * 5000
        pending, groups = c.pipeline(state)
    with connect(server.restart()) as c:
        loaded, loaded_groups = c.pipeline(state)
        assert [(*row[:2], row[3]) for row in loaded] == [(*row[:2], row[3]) for row in pending] and loaded_groups == groups


def test_references_are_propagated_only_for_the_groups_that_have_them(start):
    server = start(WRITTEN_AT_ONCE)
    ids = ["%d-0" % i for i in range(1, 3001)]
    with connect(server) as c:
        c.pipeline([*(["XADD", "s", one, "f", 1] for one in ids), *(["XGROUP", "CREATE", "s", i, 0] for i in range(300))])
        c.pipeline(["XREADGROUP", "GROUP", i, "c", "STREAMS", "s", ">"] for i in range(2))
        before = number(c, "persistence", "aof_current_size")
        assert c("XACKDEL", "s", 0, "DELREF", "IDS", 1000, *ids[:1000]) == c("XDELEX", "s", "DELREF", "IDS", 1000, *ids[-1000:])
        assert number(c, "persistence", "aof_current_size") - before < 100 * 2000
    with connect(server.restart()) as c:
        assert [c("XPENDING", "s", i)[0] for i in range(3)] == [1000, 1000, 0] and c("XLEN", "s") == 1000


@pytest.mark.parametrize("name", ["C:\\tmp", "", "a\"b'c", "line\n"])
def test_a_name_with_escapes_does_not_propagate_a_large_document(start, name):
    server = start(WRITTEN_AT_ONCE)
    path = "$[%s]" % json.dumps(name)
    with connect(server) as c:
        c.pipeline([["JSON.SET", "j", "$", "{}"], *(["JSON.SET", "j", "$.m%d" % i, '"%s"' % ("x" * 100_000)] for i in range(100))])
        before = number(c, "persistence", "aof_current_size")
        writes = [["JSON.SET", "j", path, 1], ["JSON.MERGE", "j", "$", json.dumps({name: None})],
                  ["JSON.MERGE", "j", "$", json.dumps({name: {"a": 1}})], ["JSON.MERGE", "j", path, '{"b": 2}'],
                  ["JSON.NUMINCRBY", "j", path + ".a", 1]]
        assert c.pipeline(writes) == ["OK"] * 4 + [b"[2]"]
        assert number(c, "persistence", "aof_current_size") - before < 10_000
    with connect(server.restart()) as c:
        assert json.loads(c("JSON.GET", "j", path)) == [{"a": 2, "b": 2}] and c("JSON.OBJLEN", "j") == 101


@pytest.mark.parametrize("command", ["TS.ALTER t RETENTION 0", "TS.DEL t 2000000 +"])
def test_expired_samples_that_could_not_be_propagated_stay_hidden(start, command):
    server = start(WRITTEN_AT_ONCE)
    with connect(server) as c:
        c("TS.CREATE", "t", "ENCODING", "UNCOMPRESSED")
        for first in range(0, 2_000_000, 2000):
            c("TS.MADD", *(word for i in range(first + 1, first + 2001) for word in ("t", i, 1)))
        assert c("TS.ALTER", "t", "RETENTION", 10) == "OK" and is_oom(c(*command.split()))
        assert len(c("TS.RANGE", "t", "-", "+")) == 11


def test_the_spare_capacity_of_strings_is_not_hidden_by_holes(start):
    server = start({"memory-limit": 2 * LIMIT, "maxmemory": "auto", "memory-overflow-file": "no"})
    with connect(server) as c:
        c("DEBUG", "POPULATE", 135_000, "k", 1000)
        c.pipeline(["DEL", *("k:%d" % j for j in range(i, i + 1000) if j % 4)] for i in range(0, 135_000, 1000))
        c.pipeline(["SETBIT", i, bit, 1] for i in range(1150) for bit in (480_000, 520_000))
        with within_the_limit(server, 2 * LIMIT):
            assert c.pipeline([["MULTI"], *(["SETBIT", i, 1_039_000, 1] for i in range(1150)), ["EXEC"]])[-1] == [0] * 1150


def test_a_long_new_name_for_a_series_with_many_rules(start):
    with connect(start(CONFIG)) as c:
        c.pipeline(["TS.CREATE", i] for i in range(257))
        assert set(c.pipeline(["TS.CREATERULE", 256, i, "AGGREGATION", "sum", 10] for i in range(256))) == {"OK"}
        assert is_oom(c("RENAME", 256, "n" * 500_000)) and c("RENAME", 256, "n" * 1000) == "OK"
