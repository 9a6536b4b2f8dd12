# SPDX-License-Identifier: BSD-3-Clause
"""FT.HYBRID and FT.PROFILE on one server."""
import pytest

from keel import keel_only
from resp import Error
from search_model import blob_of
from search_queries import as_dict

pytestmark = keel_only

VECTOR = ["PARAMS", 2, "v", blob_of([0])]


@pytest.fixture(autouse=True)
def documents(c):
    """`red` ranks d, c, b. The vector ranks a, b, c, d."""
    c(*"FT.CREATE i SCHEMA t TEXT n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2".split())
    for n, key in enumerate("abcd"):
        c("HSET", key, "t", "red " * n + "rest", "n", n, "v", blob_of([n]))


def hybrid(c, options):
    return c("FT.HYBRID", "i", *"SEARCH red SCORER DISMAX VSIM @v $v".split(), *options.split(), *VECTOR)


@pytest.mark.parametrize("options, expected", [
    ("COMBINE RRF 2 CONSTANT 0", {"d": 1 + 1 / 4, "a": 1, "b": 1 / 3 + 1 / 2, "c": 1 / 2 + 1 / 3}),
    ("COMBINE RRF 2 WINDOW 1", {"a": 1 / 61, "d": 1 / 61}),
    ("KNN 2 K 2 COMBINE LINEAR 4 ALPHA 1 BETA 10", {"a": 10, "b": 6, "d": 3, "c": 2}),
    ("RANGE 2 RADIUS 4 FILTER @n>0 COMBINE LINEAR 4 ALPHA 1 BETA 10", {"b": 6, "c": 4, "d": 3}),
    ("FILTER 3 @n>2 POLICY ADHOC COMBINE LINEAR LIMIT 0 1", {"d": 0.3 * 3 + 0.7 / 10}),
    ("COMBINE RRF 2 CONSTANT 0 NOSORT LIMIT 0 1", {"a": 1}),
])
def test_fusion(c3, options, expected):
    found = {row[b"__key"].decode(): float(row[b"__score"]) for row in hybrid(c3, options)["results"]}
    assert list(found) == list(expected) and found == pytest.approx(expected)


def test_limit_applies_last_and_load_replaces_the_default_properties(c):
    reply = hybrid(c, "KNN 2 K 3 YIELD_SCORE_AS near LIMIT 0 2 SORTBY 2 @m DESC LOAD 3 @n AS m")
    assert reply[:-1] == ["total_results", 4, "results", [[b"m", b"3"], [b"near", b"0.2", b"m", b"2"]], "warnings", [], "execution_time"]


def test_each_list_has_a_cursor_that_skips_deleted_documents(c):
    cursors = as_dict(hybrid(c, "WITHCURSOR"))
    c("DEL", "c")
    for name, keys in (("SEARCH", b"db"), ("VSIM", b"abd")):
        page, cursor = c("FT.CURSOR", "READ", "i", cursors[name])
        assert (b"".join(row[1] for row in page[1:]), cursor) == (keys, 0)


def test_invalid_hybrid_arguments(c):
    for options in ("KNN 2 K 0", "KNN 1 K", "KNN 2 RADIUS 1", "RANGE 0", "COMBINE SUM", "COMBINE RRF 2 ALPHA 1", "YIELD_SCORE_AS n",
                    "YIELD_SCORE_AS x COMBINE RRF YIELD_SCORE_AS x", "POLICY ADHOC", "FILTER * POLICY FAST", "SORTBY 1 @unknown"):
        assert isinstance(hybrid(c, options), Error), options
    for text, field, vector in (("*=>[KNN 1 @v $v]", "@v", "$v"), ("red", "@n", "$v"), ("red", "@v", "$unknown")):
        assert isinstance(c("FT.HYBRID", "i", "SEARCH", text, "VSIM", field, vector, *VECTOR), Error)


def profile(c3, *arguments):
    shard, = c3("FT.PROFILE", "i", *arguments)["Profile"]["Shards"]
    assert all(0 <= one["Time"] <= shard["Total profile time"] for one in shard["Result processors profile"])
    return shard


def test_profile_counts_the_matches_of_each_operator(c3):
    root = profile(c3, "SEARCH", "QUERY", "re* -red")["Iterators profile"]
    prefix, negation = root["Child iterators"]
    assert (root["Type"], root["Number of reading operations"]) == ("INTERSECT", 1)
    assert [(term["Term"], term["Estimated number of matches"]) for term in prefix["Child iterators"]] == [(b"red", 3), (b"rest", 4)]
    assert negation["Child iterator"]["Number of reading operations"] == 3
    assert profile(c3, "SEARCH", "LIMITED", "QUERY", "re*")["Iterators profile"]["Child iterators"].endswith("union is 2")


def test_profile_counts_the_rows_of_each_stage(c, c3):
    query = "red FILTER @n>1 GROUPBY 0 REDUCE COUNT 0".split()
    stages = profile(c3, "AGGREGATE", "QUERY", *query)["Result processors profile"]
    assert [(one["Type"], one["Results processed"]) for one in stages] == [
        ("Index", 3), ("Loader", 3), ("Projector", 3), ("Filter", 2), ("Grouper", 1)]
    results, details = c("FT.PROFILE", "i", "AGGREGATE", "QUERY", *query)
    assert results == c("FT.AGGREGATE", "i", *query) and details[::2] == ["Shards", "Coordinator"]
    assert isinstance(c("FT.PROFILE", "i", "AGGREGATE", "QUERY", "*", "WITHCURSOR"), Error)


def test_profile_of_a_hybrid_query_has_both_lists(c3):
    shard = profile(c3, *"HYBRID QUERY SEARCH red VSIM @v $v FILTER @n>1".split(), *VECTOR)
    vectors = shard["VSIM"]["Iterators profile"]
    assert shard["SEARCH"]["Iterators profile"]["Term"] == b"red"
    assert (vectors["Type"], vectors["Number of reading operations"], vectors["Child iterator"]["Type"]) == ("VECTOR", 2, "NUMERIC")
