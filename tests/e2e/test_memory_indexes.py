# SPDX-License-Identifier: BSD-3-Clause
"""A write is multiplied by the fields and the indexes that cover its key, and must still stay within `memory-limit`."""
import json
import math

import pytest

from full_cache import CONFIG, LIMIT, MB, connect, number, within_the_limit
from indexes import count, run, wait_until_indexed
from keel import keel_only, plain_only, wait_for

pytestmark = [keel_only, plain_only]

NO_EVICTION = {**CONFIG, "maxmemory-policy": "noeviction"}
NO_LAST_RESORT = {**NO_EVICTION, "memory-overflow-file": "no"}
SUSPENDED = "does not fit in memory-limit. It will scan its keys again"


def create(c, indexes, *definition):
    run(c, *(["FT.CREATE", "i%d" % i, *definition] for i in range(indexes)))


def aliases(fields, path, *options):
    return [word for i in range(fields) for word in (path, "AS", "f%d" % i, *options)]


def lacks_memory(c, index="i0"):
    return str(c("FT.SEARCH", index, "*", "LIMIT", 0, 0)).startswith("OOM")


def test_a_small_json_array_under_many_fields(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c:
        create(c, 1, "ON", "JSON", "SCHEMA", *aliases(1000, "$.n[*]", "NUMERIC"))
        with within_the_limit(server):
            assert c("JSON.SET", "d", "$", json.dumps({"n": [i % 50 for i in range(12_000)]})) == "OK" and lacks_memory(c)
        assert c("JSON.SET", "d", "$", '{"n": [1]}') == "OK" and count(c, "@f999:[1 1]", "i0") == 1


def test_a_filter_that_names_a_large_field_many_times(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c:
        create(c, 1, "FILTER", " && ".join("exists(@f%d)" % i for i in range(100)), "SCHEMA", *aliases(100, "v", "TAG", "NOINDEX"))
        with within_the_limit(server):
            assert c("HSET", "d", "v", "x" * 2 * MB) == 1 and lacks_memory(c)
        assert c("HSET", "d", "v", "x") == 0 and count(c, "*", "i0") == 1


def test_a_large_text_under_many_indexes(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c:
        create(c, 60, "SCHEMA", "t", "TEXT", "NOSTEM")
        with within_the_limit(server):
            assert c("HSET", "d", "t", " ".join("word%07d" % i for i in range(50_000))) == 1
            wait_until_indexed(c)
        assert c("DEL", "d") == 1 and [count(c, "*", "i%d" % i) for i in range(60)] == [0] * 60


def circle(points):
    corners = [(50 + 40 * math.cos(2 * math.pi * i / points), 50 + 40 * math.sin(2 * math.pi * i / points)) for i in range(points)]
    return "POLYGON((%s))" % ", ".join("%.4f %.4f" % corner for corner in [*corners, corners[0]])


# The definition of each index, their number, and a write of which all of them together need several times the limit.
PRODUCTS = {
    "keys": (["ON", "JSON", "SCHEMA", "$", "AS", "n", "NUMERIC"], 400,
             ["JSON.MSET", *(word for i in range(15_000) for word in ("doc:%d" % i, "$", i))]),
    "names": (["ON", "JSON", "SCHEMA", "$", "AS", "n", "NUMERIC"], 600,
              ["JSON.MSET", *(word for i in range(12) for word in ("%060000d" % i, "$", i))]),
    "shapes": (["SCHEMA", *aliases(50, "g", "GEOSHAPE", "FLAT")], 150, ["HSET", "d", "g", circle(1000)]),
}


@pytest.mark.parametrize("product", PRODUCTS)
def test_indexes_stop_at_the_limit_and_catch_up_when_there_is_room(start, product):
    definition, indexes, write = PRODUCTS[product]
    server = start(NO_EVICTION)
    with connect(server) as c:
        create(c, indexes, *definition)
        run(c, write)
        server.wait_log(SUSPENDED)
        assert number(c, "memory", "used_memory") < LIMIT + 8 * MB
        run(c, *(["FT.DROPINDEX", "i%d" % i] for i in range(1, indexes - 1)))
        wait_until_indexed(c)
        assert count(c, "*", "i0") == count(c, "*", "i%d" % (indexes - 1)) == c("DBSIZE") > 0


def test_documents_that_change_while_an_index_is_stopped(start):
    definition, indexes, write = PRODUCTS["keys"]
    server = start(NO_EVICTION)
    with connect(server) as c:
        create(c, indexes, *definition)
        run(c, "JSON.SET changed $ -1", "JSON.SET deleted $ -1", "JSON.SET kept $ -1")
        run(c, [*write, "changed", "$", -2], "DEL deleted")
        server.wait_log(SUSPENDED)
        run(c, *(["FT.DROPINDEX", "i%d" % i] for i in range(3, indexes)))
        wait_until_indexed(c)
        for index in ("i0", "i1", "i2"):
            found = run(c, *(["FT.SEARCH", index, "@n:[%d %d]" % (n, n), "NOCONTENT"] for n in (-1, -2)))
            assert found == [[1, b"kept"], [1, b"changed"]]


def test_deleting_many_documents_of_many_indexes(start):
    server = start({**NO_LAST_RESORT, "maxmemory": 0})
    keys = ["%0200d" % i for i in range(4000)]
    with connect(server) as c:
        create(c, 100, "SCHEMA", "n", "NUMERIC")
        run(c, *(["HSET", key, "n", 1] for key in keys[:3200]))
        with within_the_limit(server):
            assert c("DEL", *keys) == 3200 and count(c, "*", "i99") == 0


def test_a_cursor_does_not_keep_an_index_from_stopping(start):
    definition = PRODUCTS["names"][0]
    server = start(NO_EVICTION)
    with connect(server) as c:
        create(c, 100, *definition)
        run(c, "JSON.SET a $ 1", "JSON.SET b $ 1", *("FT.AGGREGATE i%d * WITHCURSOR COUNT 1" % i for i in range(100)))
        run(c, ["JSON.MSET", *(word for i in range(60) for word in ("%060000d" % i, "$", i))])
        server.wait_log(SUSPENDED)
        assert number(c, "memory", "used_memory") < LIMIT + 8 * MB


def test_a_field_that_is_added_during_the_first_build_can_be_abandoned(start):
    server = start({"maxmemory": "24mb"})
    with connect(server) as c:
        run(c, *(["HSET", i, "n", i, "t", " ".join("w%dx%d" % (i, j) for j in range(30))] for i in range(20_000)))
        run(c, "MULTI", "FT.CREATE i SCHEMA n NUMERIC", "FT.ALTER i SCHEMA ADD t TEXT", "EXEC")
        server.wait_log("were added to the search index")
        wait_for(lambda: c("FT.SEARCH", "i", "@n:[0 9]", "LIMIT", 0, 0) == [10] and c("SET", "k", 1) == "OK")
        assert c("SAVE") == "OK"
    with connect(server.restart()) as c:
        assert count(c, "@n:[0 9]") == 10 and c("SET", "k", 2) == "OK"
