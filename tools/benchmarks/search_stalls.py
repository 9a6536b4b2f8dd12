# SPDX-License-Identifier: BSD-3-Clause
"""How long search makes other clients wait: the slices of the event loop (slice_timer.py) during builds and queries."""
import functools
import itertools
import select
from array import array
from contextlib import ExitStack
from typing import Callable, Iterator

from .launcher import temporary_directory
from .resp import Request, encode, read_reply
from .results import print_markdown_table
from .search_fields import AVERAGES, best_rated
from .search_server import INDEX, SearchServer
from .slice_timer import SliceTimer, compile_library

LIMIT_US = 2000
SCHEMA = ("text TEXT category TAG SORTABLE sku TAG price NUMERIC SORTABLE rating NUMERIC SORTABLE at GEO "
          "flat VECTOR FLAT 6 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2 graph VECTOR HNSW 6 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2").split()
# The frequencies of words follow Zipf's law. Every 20th document is in the graph.
FILL_SCRIPT = """
local r = math.random
math.randomseed(ARGV[1])
local function word() return math.floor(200000 ^ r()) end
for i = tonumber(ARGV[1]), ARGV[2] - 1 do
  local vector = struct.pack('<ffffffff', r(), r(), r(), r(), r(), r(), r(), r())
  redis.call('HSET', i, 'text', string.format('common w%d w%d w%d w%d w%d', word(), word(), word(), word(), word()),
             'category', 'c' .. i % 20, 'sku', 'sku' .. i, 'price', r(1000), 'rating', r(1000000), 'unindexed', r(100),
             'at', string.format('%d.%d,%d.%d', r(20), r(999), r(20), r(999)), 'flat', vector)
  if i % 20 == 0 then redis.call('HSET', i, 'graph', vector) end
end"""


def search(query: str, *options: object) -> Request:
    return ("FT.SEARCH", INDEX, query, *options, "PARAMS", 2, "vector", array("f", [0.5] * 8).tobytes(), "DIALECT", 2)


QUERIES = {
    "all documents": search("*"), "a word in all documents": search("common"), "OR of 5": search("w1|w2|w3|w4|w5"),
    "phrase": search('"common w1"'), "prefix": search("w1*"), "infix": search("*23*"), "fuzzy": search("%%w1234%%"),
    "negation": search("-w1"), "prefix of all tags": search("@sku:{sku*}"), "wide range": search("@rating:[1000 +inf]"),
    "circle": search("@at:[10 10 800 km]"), "tag, range and sort": best_rated("c1"), "sort by text": search("w1", "SORTBY", "text"),
    "page at 500,000": search("*", "SORTBY", "rating", "LIMIT", 500_000, 10), "20,000 documents": search("*", "LIMIT", 0, 20_000),
    "FLAT KNN": search("*=>[KNN 10 @flat $vector]"), "vector range": search("@flat:[VECTOR_RANGE 0.5 $vector]"),
    "filtered HNSW KNN": search("@price:[0 500]=>[KNN 10 @graph $vector]"), "HNSW KNN 5,000": search("*=>[KNN 5000 @graph $vector]"),
    "20 averages": AVERAGES,
    "many groups": ("FT.AGGREGATE", INDEX, *"w1 GROUPBY 1 @rating REDUCE COUNT 0 AS n SORTBY 2 @n DESC MAX 10".split()),
    "groups of a loaded field": ("FT.AGGREGATE", INDEX, *"* LOAD 1 @unindexed GROUPBY 1 @unindexed REDUCE QUANTILE 2 @price 0.5".split()),
    "FT.INFO": ("FT.INFO", INDEX)}


def updates(count: int) -> Iterator[Request]:
    return (("HSET", i * 7919 % count, "text", "common w1 w%d" % i, "price", i % 1000) for i in itertools.count())


def query_under_writes(server: SearchServer, writes: Iterator[Request]) -> None:
    with server.connect() as connection, connection.makefile("rb") as replies:
        connection.sendall(encode(QUERIES["prefix"]))
        while not select.select([connection], [], [], 0)[0]:
            server.replies(itertools.islice(writes, 20), 20)
        read_reply(replies)
    server.call(*QUERIES["all documents"])


def measure_stalls(stack: ExitStack, binary: str, count: int) -> None:
    timer = SliceTimer(stack, compile_library(str(temporary_directory(stack))))
    server = SearchServer(stack, binary, environment=timer.environment)
    server.replies(("EVAL", FILL_SCRIPT, 0, first, min(count, first + 20_000)) for first in range(0, count, 20_000))
    key_bytes = server.data_bytes()
    writes = updates(count)

    def build() -> None:
        server.create_index(*SCHEMA)
        server.wait_for_index()

    def drop() -> None:
        server.call("FT.DROPINDEX", INDEX)
        server.wait_until("the index to be freed", lambda: server.data_bytes() < 1.1 * key_bytes + 5e6)

    def row(title: str, work: Callable[[], object]) -> list[str]:
        with timer.record() as slices_us:
            server.call("PING")
            work()
            server.replies([("PING",)] * 2)
        return [title, "%.2f" % (max(slices_us) / 1000), "%d of %d" % (sum(each > LIMIT_US for each in slices_us), len(slices_us)),
                "%.1f" % (sum(slices_us) / 1000)]

    print_markdown_table(["%d documents" % count, "longest slice, ms", "slices over 2 ms", "CPU, ms"], [
        row("FT.CREATE", build), *(row(title, functools.partial(server.call, *query)) for title, query in QUERIES.items()),
        row("prefix under writes", lambda: query_under_writes(server, writes)),
        row("replace a tenth of the texts", lambda: server.replies(itertools.islice(writes, count // 10), 20)), row("FT.DROPINDEX", drop)])
