# SPDX-License-Identifier: BSD-3-Clause
"""FT.AGGREGATE and FT.CURSOR on real indexes. Unit tests cover the expressions and the reducers."""
import concurrent.futures
import json
import random
import shlex
import struct

import pytest

from keel import keel_only, wait_for
from resp import Error
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked
from tiers import ROOMY, cool_all, tier_of

pytestmark = keel_only

SIZE = 3000
NOT_FOUND = Error("Cursor not found")


def create(c, arguments):
    assert c("FT.CREATE", "i", *arguments.split()) == "OK"


def fill(c, count=SIZE, padding=""):
    """`balance` has a column. `copy` is read from the keys."""
    create(c, "PREFIX 1 k: SCHEMA n NUMERIC g TAG balance NUMERIC")
    c.pipeline(["HSET", f"k:{n}", "n", n, "g", f"G{n % 3}", "balance", 10, "copy", 10, "padding", padding]
               for n in range(count))


def command(clauses, query="*"):
    return ["FT.AGGREGATE", "i", query, *shlex.split(clauses)]


def decode(value):
    return [decode(item) for item in value] if isinstance(value, list) else value if value is None else value.decode()


def rows_of(reply):
    assert not isinstance(reply, Error), reply
    return [dict(zip(row[::2], row[1::2])) for row in decode(reply[1:])]


def aggregate(c, clauses, query="*", *more):
    return rows_of(c(*command(clauses, query), *more))


def open_cursor(c, clauses="LOAD 1 @n", options=""):
    return c(*command(f"{clauses} WITHCURSOR COUNT 2 {options}"))[1]


def read_rest(c, cursor):
    rows = []
    while cursor:
        page, cursor = c("FT.CURSOR", "READ", "i", cursor, "COUNT", 700)
        rows += rows_of(page)
    return rows


def hold(c, client, words):
    set_delay(c, HOLD_US)
    client.send(*words)
    wait_for_blocked(c, 1)


def test_replies_in_both_protocols(c, c3):
    fill(c, 6)
    words = command("GROUPBY 1 @g REDUCE AVG 1 @n REDUCE TOLIST 1 @n AS all SORTBY 2 @g DESC MAX 1")
    row = [b"g", b"G2", b"__generated_aliasavgn", b"3.5", b"all", [b"2", b"5"]]
    assert c(*words) == at_once(c, *words) == [3, row]
    assert c(*words, "WITHCURSOR") == [[3, row], 0]
    assert c3(*words) == {"attributes": [], "format": "STRING", "total_results": 3, "warning": [],
                          "results": [{"extra_attributes": dict(zip(row[::2], row[1::2])), "values": []}]}


@pytest.mark.parametrize("clauses, total, numbers", [
    ("SORTBY 1 @n FILTER @n>=598", 2, [598, 599]),
    ("SORTBY 1 @n FILTER @n>=100", 500, range(100, 110)),
    ("SORTBY 1 @n MAX 20 FILTER @n>=5", 15, range(5, 20)),
    ("SORTBY 1 @n LIMIT 10 5 FILTER @n>12", 2, [13, 14]),
    ("LIMIT 0 5 FILTER @n<1", 1, [0]),
    ("LIMIT 0 0 FILTER 1", 0, []),
    ("LIMIT 700 5 FILTER 1", 0, []),
    ("FILTER @n%2 LIMIT 100 400 FILTER @n>500 LIMIT 1 2", 50, [503, 505]),
    ("GROUPBY 1 @n LIMIT 0 90 LIMIT 80 50 FILTER @n<82", 2, [80, 81])])
def test_a_filter_after_a_sort_or_a_limit(c, clauses, total, numbers):
    fill(c, 600)
    assert c(*command(clauses)) == [total, *([b"n", b"%d" % n] for n in numbers)]


def test_fields_of_hashes(c):
    create(c, "SCHEMA tags TAG price AS p NUMERIC at GEO")
    c("HSET", "a", "tags", "X, y", "price", "1.50", "at", "0,1", "other", 7)
    c("HSET", "b", "tags", "y")
    assert aggregate(c, "LOAD 5 @__key @p other AS o") == [{"__key": "a", "p": "1.5", "o": "7"}, {"__key": "b"}]
    assert aggregate(c, "LOAD 1 *") == [{}, {}]
    assert aggregate(c, "LOAD * FILTER @other==7 APPLY geodistance(@at,0,0) AS at") == [
        {"tags": "X, y", "price": "1.50", "at": "111226.3", "other": "7"}]
    assert aggregate(c, "APPLY split(@tags) AS t GROUPBY 1 @t REDUCE COUNT 0 AS n") == [
        {"t": "X", "n": "1"}, {"t": "y", "n": "2"}]


@pytest.mark.parametrize("option", ["", "NOINDEX"])
def test_json_values_are_the_same_with_and_without_columns(c, option):
    create(c, f"ON JSON SCHEMA $.t[*] AS t TAG {option} $.n AS n NUMERIC {option} $.b AS b TAG {option}")
    c("JSON.SET", "a", "$", json.dumps({"t": ["x", "y"], "n": [10, None, 2], "b": True}))
    c("JSON.SET", "b", "$", json.dumps({"t": ["y"], "n": 9, "b": None}))
    assert aggregate(c, "GROUPBY 1 @t REDUCE SUM 1 @n AS s") == [{"t": "x", "s": "12"}, {"t": "y", "s": "21"}]
    assert aggregate(c, "LOAD 1 @t FILTER @b==1 APPLY @n+1 AS n") == [{"t": "x", "b": "1", "n": "11"}]
    assert aggregate(c, "LOAD 3 $.n AS x SORTBY 1 @x DIALECT 3") == [{"x": "[9]"}, {"x": "[[10,null,2]]"}]
    assert aggregate(c, "LOAD * LIMIT 1 1") == [{"$": '{"t":["y"],"n":9,"b":null}'}]


@pytest.mark.parametrize("rare", [{"g": "z", "n": -1}, {"g": ["a", "b"]}, {"g": True}, {"n": [1, 2]}])
@pytest.mark.parametrize("keys", ["0", "1 @g"])
def test_statistics_from_columns_equal_those_from_keys(c, rare, keys):
    create(c, "ON JSON SCHEMA $.g AS g TAG $.n AS n NUMERIC")
    common = ["a", "A", "", None, "true" if rare.get("g") is True else "b"]
    documents = [{"g": random.choice(common), "n": random.choice([None, n, n / 4])} for n in range(SIZE)]
    documents[1500] = documents[2500] = rare
    c.pipeline(["JSON.SET", n, "$", json.dumps(document)] for n, document in enumerate(documents))
    reducers = " ".join(f"REDUCE {name} 1 @n" for name in ("SUM", "AVG", "STDDEV", "MIN", "MAX"))
    clauses = f"GROUPBY {keys} REDUCE COUNT 0 {reducers}"
    assert aggregate(c, clauses) == aggregate(c, "LOAD 6 $.g AS g $.n AS n " + clauses)


def test_scores_terms_and_distances(c):
    create(c, "SCHEMA t TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")
    for x, text in (3, "red apples"), (2, "green apple"), (1, "pear"):
        c("HSET", x, "t", text, "v", struct.pack("<f", x))
    score = float(c("FT.SEARCH", "i", "red", "WITHSCORES")[2])
    assert float(aggregate(c, "ADDSCORES", "red")[0]["__score"]) == pytest.approx(score)
    assert aggregate(c, "APPLY matched_terms() AS m", "apple|red") == [{"m": ["apple", "red"]}, {"m": ["apple"]}]
    origin = ["PARAMS", 2, "q", bytes(4), "DIALECT", 2]
    assert aggregate(c, "", "*=>[KNN 2 @v $q]", *origin) == [{"__v_score": "1"}, {"__v_score": "4"}]
    assert aggregate(c, "SORTBY 1 @d", "red | @v:[VECTOR_RANGE 2 $q]=>{$YIELD_DISTANCE_AS: d}", *origin) == [{"d": "1"}, {}]


def test_an_error_in_the_last_row_replaces_the_whole_reply(c):
    fill(c)
    c("HSET", f"k:{SIZE - 1}", "copy", "text")
    words = command("LOAD 1 copy APPLY @copy+1 AS x")
    assert c(*words) == at_once(c, *words) == Error("Could not convert a value to a number in `+`")


@pytest.mark.parametrize("clauses", ["", "GROUPBY 1 @x GROUPBY 0"], ids=["reply", "groups"])
def test_memory_is_limited(c, clauses):
    assert c("CONFIG", "SET", "search-time-limit-ms", 0) == "OK"  # which a sanitized server may reach first
    fill(c, 400, "x" * 8000)
    long_string = "format('%s', @n%s)" % ("%s" * 121, ", @padding" * 120)
    assert "256 MB" in c(*command(f'LOAD 1 padding APPLY "{long_string}" AS x {clauses}'))


def test_cold_values_are_loaded(start):
    with start(ROOMY).client() as c:
        fill(c, 200, "x" * 2000)
        expected = aggregate(c, "LOAD *")
        cool_all(c)
        assert tier_of(c, "k:7") == "disk"
        assert aggregate(c, "LOAD *") == expected
        cool_all(c)
        assert read_rest(c, open_cursor(c, "LOAD *")) == expected[2:]


@pytest.mark.parametrize("field", ["balance", "copy"])
def test_a_sliced_sum_is_constant_during_transfers(server, c, field):
    fill(c)
    set_delay(c, 200)
    clauses = f"LOAD 1 {field} GROUPBY 1 @g REDUCE SUM 1 @{field} AS s GROUPBY 0 REDUCE SUM 1 @s AS s"
    keys = [f"k:{n}" for n in range(SIZE)]
    with server.client() as reader, concurrent.futures.ThreadPoolExecutor() as pool:
        sums = pool.submit(lambda: [aggregate(reader, clauses) for _ in range(8)])
        while not sums.done():
            payer, payee = random.sample(range(SIZE), 2)
            old, keys[payer] = keys[payer], keys[payer] + "'"
            c.pipeline([["MULTI"], ["HINCRBY", old, field, -3], ["HINCRBY", keys[payee], field, 3],
                        ["HSET", keys[payee], "g", payer], ["RENAME", old, keys[payer]], ["EXEC"]])
        assert sums.result() == [[{"s": str(10 * SIZE)}]] * 8


@pytest.mark.parametrize("order", ["", "SORTBY 1 @n"])
def test_a_cursor_skips_deleted_documents_and_does_not_delay_queries(c, order):
    fill(c)
    cursor = open_cursor(c, f"LOAD 2 @n @balance {order}")
    c.pipeline([["DEL", "k:2"], ["HSET", "k:new", "n", 2], ["SET", "k:3", "x"], ["PEXPIREAT", "k:4", 1],
                ["HSET", "k:5", "balance", 0]])
    assert c(*command("LIMIT 0 0")) == [SIZE - 2]
    assert read_rest(c, cursor) == [{"n": str(n), "balance": "0" if n == 5 else "10"} for n in range(5, SIZE)]
    assert c("FT.CURSOR", "READ", "i", cursor) == NOT_FOUND


def test_a_cursor_returns_whole_rows_during_writes(server, c):
    fill(c)
    cursor = open_cursor(c, "LOAD 2 @__key copy FILTER @balance>0 LOAD *")
    set_delay(c, 200)
    with server.client() as reader, concurrent.futures.ThreadPoolExecutor() as pool:
        rows = pool.submit(read_rest, reader, cursor)
        while not rows.done():
            n = random.randrange(1, SIZE, 2)
            c.pipeline([["DEL", f"k:{n}"], ["HSET", f"k:{n - 1}", "balance", n, "copy", n]])
        assert all(row["balance"] == row["copy"] and row["__key"] == "k:" + row["n"] for row in rows.result())
        assert [int(row["n"]) for row in rows.result() if int(row["n"]) % 2 == 0] == list(range(2, SIZE, 2))


def test_a_cursor_belongs_to_a_user_whose_permissions_are_checked_again(server, c):
    fill(c, 9)
    c("ACL", "SETUSER", "analyst", "reset", "on", "nopass", "+@search", "%R~k:*")
    with server.client() as first, server.client() as second:
        assert first("AUTH", "analyst", "") == second("AUTH", "analyst", "") == "OK"
        cursor = open_cursor(first)
        assert c("FT.CURSOR", "READ", "i", cursor) == c("FT.CURSOR", "DEL", "i", cursor) == NOT_FOUND
        assert second("FT.CURSOR", "READ", "i", cursor) == [[9, [b"n", b"2"], [b"n", b"3"]], cursor]
        c("ACL", "SETUSER", "analyst", "resetkeys", "~k:1*")
        assert first("FT.CURSOR", "READ", "i", cursor).code == "NOPERM"


def test_cursors_are_limited_and_end_with_their_index(c):
    fill(c, 9)
    cursors = [open_cursor(c) for _ in range(128)]
    assert "Too many cursors" in c(*command("WITHCURSOR COUNT 1"))
    assert c("FT.CURSOR", "DEL", "i", cursors.pop()) == "OK"
    assert len(read_rest(c, open_cursor(c))) == 7
    assert c("FT.DROPINDEX", "i") == "OK"
    fill(c, 9)
    assert c("FT.CURSOR", "READ", "i", cursors[0]) == NOT_FOUND


@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_cursors_have_their_own_memory_limit(start, policy):
    with start({"maxmemory-policy": policy}).client(resp=3) as c:
        fill(c, 1000, "x" * 30_000)
        maxmemory = stat(c, "used_memory") + 3_000_000
        assert c("CONFIG", "SET", "maxmemory", maxmemory) == "OK"
        words = command("LIMIT 0 50 LOAD 1 padding SORTBY 1 @padding WITHCURSOR COUNT 1")
        replies = []
        for _ in range(40):
            replies.append(c(*words))
            # The rows of a refused query count until the background thread has freed them.
            wait_for(lambda: stat(c, "used_memory") - stat(c, "mem_not_counted_for_evict") < maxmemory - 2_000_000)
        assert (c("SET", "new", 1), c("DBSIZE")) == ("OK", 1001)
        assert "a quarter of 'maxmemory'" in replies[-1]
        cursors = [reply[1] for reply in replies if not isinstance(reply, Error)]
        stats = c("FT.INFO", "i")["cursor_stats"]
        assert stats["global_idle"] == stats["global_total"] == stats["index_total"] == len(cursors)
        assert 3_000_000 < stats["global_bytes"] <= maxmemory / 4
        for cursor in cursors:
            assert c("FT.CURSOR", "READ", "i", cursor)[1] == cursor
            assert c("FT.CURSOR", "DEL", "i", cursor) == "OK"
        assert stat(c, "mem_pool_long_reads") == 0
        assert not isinstance(c(*words), Error)


def test_an_idle_cursor_is_freed(start):
    with start().client() as c:
        fill(c, 200, "x" * 50_000)
        before = stat(c, "used_memory")
        cursor = open_cursor(c, "LOAD 1 padding GROUPBY 2 @n @padding", "MAXIDLE 50")  # it holds 10 MB
        wait_for(lambda: stat(c, "used_memory") < before + 3_000_000, 30)
        assert c("FT.CURSOR", "READ", "i", cursor) == NOT_FOUND


@pytest.mark.parametrize("event", ["none", "delete", "disconnect", "flush"])
def test_events_during_a_read(server, c, event):
    fill(c)
    cursor = open_cursor(c)
    read = ["FT.CURSOR", "READ", "i", cursor, "COUNT", SIZE - 3]
    with server.client() as reader:
        reader_id = reader("CLIENT", "ID")
        hold(c, reader, read)
        assert c(*read).code == "TRYAGAIN"
        c(*{"none": ["PING"], "delete": ["FT.CURSOR", "DEL", "i", cursor], "flush": ["FLUSHALL"],
            "disconnect": ["CLIENT", "KILL", "ID", reader_id]}[event])
        set_delay(c, 0)
        if event == "flush":
            assert reader.read() == c(*read) == Error("i: no such index")
            return
        if event != "disconnect":
            assert len(rows_of(reader.read()[0])) == SIZE - 3
        assert c(*read) == ([[SIZE, [b"n", b"%d" % (SIZE - 1)]], 0] if event == "none" else NOT_FOUND)
