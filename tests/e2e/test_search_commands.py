# SPDX-License-Identifier: BSD-3-Clause
"""GEOSHAPE, SUMMARIZE, FT.EXPLAIN, FT.TAGVALS, FT.SPELLCHECK and its dictionaries."""
import json
import random

import clusters
from group import call, primary, replica_of, together
from indexes import run
from keel import keel_only, wait_for
from resp import Error, Set
from slicing import HOLD_US, at_once, set_delay, wait_for_blocked

pytestmark = keel_only

CREATE = "FT.CREATE i PREFIX 1 doc: SCHEMA t TEXT u TEXT g TAG INDEXEMPTY n NUMERIC s GEOSHAPE FLAT off TAG NOINDEX"
SQUARE = "POLYGON((0 0, 0 9, 9 9, 9 0, 0 0))"


def error_of(client, request):
    reply, = client.pipeline([request.split() if isinstance(request, str) else request])
    assert isinstance(reply, Error)
    return str(reply)


def shape_query(relation, wkt=SQUARE):
    return ["FT.SEARCH", "i", "@s:[%s $s]" % relation, "PARAMS", 2, "s", wkt, "NOCONTENT", "DIALECT", 2]


def test_shapes_follow_writes_and_survive_a_reload(c3, c):
    run(c, CREATE, ["HSET", "doc:1", "s", "POINT(1 1)"], ["HSET", "doc:2", "s", "POINT(500 1)"], "HSET doc:3 n 1")
    run(c, "DEBUG RELOAD", "HSET doc:1 n 1")
    assert run(c, shape_query("WITHIN"), shape_query("DISJOINT")) == [[1, b"doc:1"], [1, b"doc:2"]]
    assert c3("FT.INFO", "i")["geoshapes_sz_mb"] > 0
    run(c, "HSET doc:1 s POINT(1)", "HDEL doc:2 s")
    assert run(c, shape_query("WITHIN"), shape_query("DISJOINT")) == [[0], [0]]
    assert b"WKT syntax error" in c3("FT.INFO", "i")["Index Errors"]["last indexing error"]
    assert "Invalid GEOSHAPE parameter" in error_of(c, shape_query("WITHIN", "CIRCLE(1)"))


def test_json_shapes_are_spherical_by_default(c, c3):
    run(c, "FT.CREATE i ON JSON SCHEMA $.s AS s GEOSHAPE")
    for key, value in enumerate(["POINT(-180 1)", "POINT(0 1)", None, "POINT(0 91)", 5, [SQUARE, SQUARE]]):
        c("JSON.SET", key, "$", json.dumps({"s": value}))
    assert c(*shape_query("WITHIN", "POLYGON((170 0, -170 0, 180 9, 170 0))")) == [1, b"0"]
    assert c3("FT.INFO", "i")["hash_indexing_failures"] == 3


def test_summaries(c):
    run(c, CREATE, ["HSET", "doc:1", "t", "one two\ncars three four five car six.", "u", "my old red car"])

    def fields(options):
        return run(c, "FT.SEARCH i car RETURN 2 t u " + options)[0][2][1::2]
    assert fields("SUMMARIZE LEN 3") == [b"two cars three... five car six... ", b"red car... "]
    assert fields("SUMMARIZE FIELDS 1 t FRAGS 1 LEN 1 SEPARATOR | HIGHLIGHT TAGS [ ]") == [b"[cars]|", b"my old red [car]"]
    assert fields("HIGHLIGHT FIELDS 1 u SUMMARIZE LEN 1") == [b"cars... car... ", b"<b>car</b>... "]


def test_highlighted_and_summarized_json_arrays_are_json(c):
    run(c, "FT.CREATE i ON JSON SCHEMA $.t AS t TEXT $.all AS all TEXT",
        ["JSON.SET", "doc", "$", json.dumps({"t": 'my\ncar is "red"', "all": ["bus\\", None, "", "old\tcar"]})])

    def value(options):
        return json.loads(run(c, "FT.SEARCH i car RETURN 1 " + options)[0][2][1])
    assert value("t SUMMARIZE LEN 1 DIALECT 3") == ["car... "]
    assert value('t HIGHLIGHT TAGS <" "> DIALECT 3') == ['my\n<"car"> is "red"']
    marked = ["bus\\", None, "", "old\t<b>car</b>"]
    assert value("all HIGHLIGHT DIALECT 2") == marked and value("all HIGHLIGHT DIALECT 3") == [marked]
    assert value("all SUMMARIZE LEN 1")[1:] == [None, "", "car... "]


def test_a_value_that_is_indexed_twice_is_highlighted_as_the_returned_field(c):
    run(c, "FT.CREATE i SCHEMA t AS exact TEXT NOSTEM t AS stemmed TEXT", "HSET doc t cars")
    assert run(c, "FT.SEARCH i car RETURN 2 exact stemmed HIGHLIGHT")[0][2][1::2] == [b"cars", b"<b>cars</b>"]


def test_explanations(c):
    run(c, CREATE)
    query = '@t:cars -@g:{a|b*} @n:[(1 +inf] "x y"=>{$weight: 2}'
    lines = ["INTERSECT {", "  @t:UNION {", "    @t:cars", "    @t:+car(expanded)", "    @t:car(expanded)", "  }",
             "  NOT {", "    TAG:@g {", "      a", "      PREFIX{b*}", "    }", "  }", "  NUMERIC {1.000000 < @n <= inf}",
             "  EXACT {", "    x", "    y", "  } => { $weight: 2; }", "}", ""]
    assert c("FT.EXPLAINCLI", "i", query) == lines
    assert at_once(c, "FT.EXPLAIN", "i", query).decode() == "\n".join(lines)


def test_tag_values(c3):
    run(c3, CREATE, "HSET doc:1 g B,a,", "HSET doc:2 g b", "HSET doc:3 g gone", "DEL doc:3")
    tags = c3("FT.TAGVALS", "i", "g")
    assert isinstance(tags, Set) and tags == [b"", b"a", b"b"]
    assert c3("FT.TAGVALS", "i", "off") == []
    assert "Not a tag field" in error_of(c3, "FT.TAGVALS i t") and "No such field" in error_of(c3, "FT.TAGVALS i z")


def test_spelling(c, c3):
    run(c, CREATE, "HSET doc:1 t help u hell", "HSET doc:2 t help", "FT.DICTADD more Weld help", "FT.DICTADD fine HELD")

    def check(*arguments):
        return c3("FT.SPELLCHECK", "i", *arguments)["results"]
    assert c("FT.SPELLCHECK", "i", "the Held help held zzz*") == [[b"TERM", b"held", [[b"1", b"help"], [b"0.5", b"hell"]]]]
    assert check("held", "TERMS", "INCLUDE", "more") == {b"held": [{b"help": 1}, {b"hell": 0.5}, {b"weld": 0}]}
    assert check("held", "TERMS", "EXCLUDE", "fine") == {}
    assert check("@u:help") == {b"help": [{b"hell": 0.5}]}
    assert [len(check("zzzz", "DISTANCE", distance)[b"zzzz"]) for distance in (3, 4)] == [0, 2]
    assert "Dict does not exist" in error_of(c, "FT.SPELLCHECK i held TERMS INCLUDE none")
    assert "DISTANCE" in error_of(c, "FT.SPELLCHECK i held DISTANCE 5")


def test_long_replies_run_in_slices_during_writes(server, c):
    words = ["w%05d" % i for i in range(20000)]
    text = ",".join(words)
    run(c, CREATE, ["HSET", "doc:1", "t", text, "g", text], ["FT.DICTADD", "words", *words])
    for request, write in [("FT.TAGVALS i g", "HSET doc:1 g other"), ("FT.SPELLCHECK i w0000 DISTANCE 2", "DEL doc:1"),
                           ("FT.DICTDUMP words", "FLUSHALL")]:
        expected = at_once(c, *request.split())
        with server.client() as reader:
            set_delay(c, HOLD_US)
            reader.send(*request.split())
            wait_for_blocked(c, 1)
            run(c, write)
            set_delay(c, 0)
            assert reader.read() == expected


def test_dictionaries_with_acls_databases_and_maxmemory(start):
    server = start()
    with server.client() as c, server.client() as user:
        assert run(c, "FT.DICTADD shared a b a", "FT.DICTADD secret a") == [2, 1]
        run(c, CREATE, "ACL SETUSER u on nopass +@all ~doc:* %R~shared db=0")
        run(user, "AUTH u x", "FT.DICTADD doc:words a", "FT.DICTDUMP shared")
        for request in ("DICTADD shared c", "DICTDEL shared a", "DICTDUMP secret", "SPELLCHECK i abc TERMS INCLUDE secret"):
            assert "NOPERM" in error_of(user, "FT." + request)
        run(c, "ACL SETUSER u resetdbs db=1", "CONFIG SET maxmemory 1")
        assert "NOPERM" in error_of(user, "FT.DICTDUMP shared")
        assert "OOM" in error_of(c, "FT.DICTADD shared c")
        assert c("FT.DICTDEL", "shared", "a", "z") == 1
        for change, words in [("SWAPDB 0 1", []), ("SELECT 1", [b"b"]), ("FLUSHDB", [])]:
            assert run(c, change, "FT.DICTDUMP shared")[1] == words


def test_dictionaries_reach_replicas_and_the_aof(start):
    first = primary(start, {"appendonly": "yes"})
    call(first, "FT.DICTADD", "words", "a", "b")
    second = replica_of(start, first)
    together(first, second)
    call(first, "FT.DICTADD", "words", "c")
    call(first, "FT.DICTDEL", "words", "a")
    wait_for(lambda: call(second, "FT.DICTDUMP", "words") == [b"b", b"c"])
    empty = primary(start)
    call(second, "REPLICAOF", "127.0.0.1", empty.port)
    together(empty, second)
    assert call(second, "FT.DICTDUMP", "words") == []
    first.restart()
    assert call(first, "FT.DICTDUMP", "words") == [b"b", b"c"]


def test_a_cluster_replies_like_one_server(start, c, c3):
    def word():
        return "".join(random.choices("abcd", k=4))

    def compare():
        for node, (single, resp) in zip(nodes, [(c, 2), (c3, 3)]):
            with node.client(resp=resp) as client:
                assert run(client, *queries) == run(single, *queries)
    nodes = clusters.cluster(start)
    writes = [["HSET", "doc:{%d}%d" % (i % 9, i), "t", word(), "u", word(), "g", word() + ",all,", "n", i, "s", "POINT(%d 1)" % i]
              for i in range(90)]
    text = " ".join(word() for _ in range(30))
    queries = ["FT.TAGVALS i g", ["FT.SPELLCHECK", "i", text, "TERMS", "INCLUDE", "words"], ["FT.SPELLCHECK", "i", "@u:(%s)" % text],
               [*shape_query("WITHIN"), "SORTBY", "n"], "FT.SEARCH i a* SORTBY n SUMMARIZE"]
    with clusters.Router(nodes) as router:
        for client in (c, router.client(nodes[0])):
            run(client, CREATE, "FT.DICTADD words abcd abce dddd")
        assert router.many(writes) == run(c, *writes)
    compare()

    slot = clusters.slot_of("0")
    source, target = clusters.primary_of(nodes, slot), nodes[0]
    clusters.order(target, "SETSLOT", slot, "IMPORTING", clusters.id_of(source))
    clusters.order(source, "SETSLOT", slot, "MIGRATING", clusters.id_of(target))
    for key, options in [("doc:{0}0", []), ("doc:{0}9", ["COPY"])]:
        assert call(source, "MIGRATE", *clusters.address_of(target), key, 0, 60000, *options) == "OK"
    compare()


def test_a_prefix_that_is_a_pattern_is_accepted_as_in_redis_and_logged(start):
    server = start()
    assert call(server, "FT.CREATE", "docs", "PREFIX", 2, "page:", "doc:*", "SCHEMA", "title", "TEXT") == "OK"
    server.wait_log(r'prefix "doc:\*" of search index "docs" is not a pattern')
