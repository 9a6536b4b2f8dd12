# SPDX-License-Identifier: BSD-3-Clause
"""A built index keeps answering: during FT.ALTER and rebuilds, at maxmemory, and beside long queries."""
import random
import select
import struct

import pytest

import group
import metrics_port
from indexes import CREATE, count, documents, metric, run, vector, wait_until_indexed
from keel import keel_only, wait_for
from levels import code
from resp import Error
from slicing import at_once, set_delay, stat
from search_queries import as_dict

pytestmark = keel_only

MB = 1 << 20
SIZE = 20_000
DIMENSIONS = 384
SLOW = ["FT.AGGREGATE", "i", "*ord*", "GROUPBY", 1, "@n", "REDUCE", "COUNT", 0, "AS", "count", "SORTBY", 2, "@n", "DESC"]


def extra_words(size):
    return [["HSET", "doc:%d" % i, "extra", ",".join("w%dx%d" % (i, j) for j in range(20))] for i in range(size)]


@pytest.mark.parametrize("change, new_query", [("FT.ALTER i SCHEMA ADD extra TEXT", "@extra:w7x7"),
                                               ("FT.ALTER i SCHEMA ADD extra TAG", "@extra:{w7x7}"),
                                               ("FT.SYNUPDATE i group word7 seven", "seven")])
def test_old_fields_answer_during_the_scan(c, change, new_query):
    run(c, CREATE, *documents(SIZE), *extra_words(SIZE))
    wait_until_indexed(c)
    *_, by_number, by_text, info = run(c, change, "HSET doc:new n 5 t car", "FT.SEARCH i @n==5 LIMIT 0 0 DIALECT 2",
                                       "FT.SEARCH i @t:word5 LIMIT 0 0", "FT.INFO i")
    assert (by_number, by_text, int(as_dict(info)["indexing"])) == ([2], [1], 1)
    assert count(c, new_query) == 1


@pytest.mark.parametrize("kind, new_query", [("TAG", "@extra:{w7x7}"), ("TEXT", "@extra:w7x7")])
def test_a_field_that_does_not_fit_is_abandoned_and_built_later(start, kind, new_query):
    server = start(metrics_port.monitored())
    with server.client() as c:
        run(c, CREATE, *documents(SIZE), *extra_words(SIZE))
        wait_until_indexed(c)
        run(c, ["CONFIG", "SET", "maxmemory", stat(c, "used_memory") + 4 * MB], "FT.ALTER i SCHEMA ADD extra " + kind)
        assert code(c("FT.SEARCH", "i", new_query)) == "OOM"
        assert "do not fit in maxmemory" in server.log() and "indexes_lack_memory" in metrics_port.problems(server)
        wait_for(lambda: c("HSET", "doc:new", "n", 5, "extra", "w7x7") == 2)
        assert (count(c, "@n:[5 5]"), count(c, "@t:word5")) == (2, 1)
        run(c, "CONFIG SET maxmemory 0")
        wait_for(lambda: c("FT.SEARCH", "i", new_query, "LIMIT", 0, 0) == [2], 60)
        assert "indexes_lack_memory" not in metrics_port.problems(server)


def fill_for_an_added_field(c):
    """Returns a maxmemory in which the field `extra` does not fit."""
    run(c, CREATE, *documents(SIZE), *extra_words(SIZE), "HSET doc:1 small x", "FT.ALTER i SCHEMA ADD small TAG")
    wait_until_indexed(c)
    limit = stat(c, "used_memory") + 4 * MB
    run(c, ["CONFIG", "SET", "maxmemory", limit])
    return limit


def assert_abandoned(c, query):
    wait_for(lambda: code(c("FT.SEARCH", "i", query)) == "OOM", 60)
    wait_for(lambda: not isinstance(c("HSET", "doc:new", "n", 5, "extra", "w7x7"), Error), 60)
    assert (count(c, "@n:[5 5]"), count(c, "word5"), count(c, "@small:{x}")) == (2, 1, 1)


def assert_built_without_the_limit(c, query):
    run(c, "CONFIG SET maxmemory 0")
    wait_for(lambda: c("FT.SEARCH", "i", query, "LIMIT", 0, 0) == [2], 60)


@pytest.mark.parametrize("kind, query, saved", [
    ("TEXT", "@extra:w7x7", "snapshot"), ("TAG", "@extra:{w7x7}", "snapshot_during_the_build"),
    ("TEXT", "@extra:w7x7", "aof"), ("TAG", "@extra:{w7x7}", "aof")])
def test_a_restart_does_not_build_an_abandoned_field(start, kind, query, saved):
    server = start({"appendonly": "yes" if saved == "aof" else "no"})
    with server.client() as c:
        limit = fill_for_an_added_field(c)
        run(c, "FT.ALTER i SCHEMA ADD extra " + kind, "SAVE" if saved == "snapshot_during_the_build" else "PING")
        assert_abandoned(c, query)
        if saved == "snapshot":
            run(c, "SAVE")
    with server.restart(maxmemory=limit).client() as c:
        assert_abandoned(c, query)
        assert_built_without_the_limit(c, query)
        run(c, "SAVE", "SET last 1")
    with server.restart(maxmemory=limit).client() as c:  # what was built is built again, also beyond the limit
        assert count(c, query) == 2 and count(c, "w7x7") == (2 if kind == "TEXT" else 0)


@pytest.mark.parametrize("joins", ["before", "after"])
def test_a_replica_abandons_a_field_with_its_primary(start, joins):
    query = "@extra:w7x7"
    primary, replica = start({"repl-diskless-sync-delay": 0}), start()
    with primary.client() as c, replica.client() as r:
        run(r, ["CONFIG", "SET", "maxmemory", fill_for_an_added_field(c)])
        if joins == "before":
            run(r, ["REPLICAOF", "127.0.0.1", primary.port])
            group.linked(replica)
        run(c, "FT.ALTER i SCHEMA ADD extra TEXT")
        assert_abandoned(c, query)
        run(r, ["REPLICAOF", "127.0.0.1", primary.port])
        group.linked(replica)
        group.together(primary, replica)
        assert code(r("FT.SEARCH", "i", query)) == "OOM" and count(r, "word5") == 1
        if joins == "before":
            run(r, "REPLICAOF NO ONE")
            assert_abandoned(r, query)
        else:
            assert_built_without_the_limit(c, query)
            wait_for(lambda: r("FT.SEARCH", "i", query, "LIMIT", 0, 0) == [2], 60)


def test_a_restart_right_after_the_change_does_not_take_the_field_for_built(start):
    server = start({"appendonly": "yes"})
    with server.client() as c:
        limit = fill_for_an_added_field(c)
        run(c, "FT.ALTER i SCHEMA ADD extra TAG", "CLIENT PAUSE 600000 WRITE")
    with server.restart(maxmemory=limit).client() as c:
        assert_abandoned(c, "@extra:{w7x7}")


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_a_promoted_replica_abandons_a_field_that_its_primary_had_not_finished(start, policy):
    query = "@extra:{w7x7}"
    primary, replica = start({"repl-diskless-sync-delay": 0}), start({"maxmemory-policy": policy})
    with primary.client() as c, replica.client() as r:
        run(r, ["CONFIG", "SET", "maxmemory", fill_for_an_added_field(c)], ["REPLICAOF", "127.0.0.1", primary.port])
        group.linked(replica)
        wait_until_indexed(r)
        run(c, "FT.ALTER i SCHEMA ADD extra TAG", "CLIENT PAUSE 600000 WRITE")
        wait_for(lambda: r("FT.SEARCH", "i", query, "LIMIT", 0, 0) == [1], 60)
        run(r, "REPLICAOF NO ONE")
        assert_abandoned(r, query)
        assert_built_without_the_limit(r, query)


def test_a_word_without_a_field_name_reaches_an_added_field_when_it_is_built(start):
    server = start({"appendonly": "yes"})
    with server.client() as c:
        run(c, "FT.CREATE i SCHEMA t TEXT", *(["HSET", i, "t", "car", "extra", "bus"] for i in range(SIZE)))
        wait_until_indexed(c)
        queries = ["FT.SEARCH i %s LIMIT 0 0" % word for word in ("car", "bus")]
        assert run(c, "MULTI", "FT.ALTER i SCHEMA ADD extra TEXT", "HSET 0 extra bus,stop", *queries, "EXEC")[-1][2:] == [[SIZE], [0]]
        wait_until_indexed(c)
        assert count(c, "bus") == SIZE
    with server.restart().client() as c:
        assert count(c, "bus") == SIZE


def add_vectors(c, numbers, spread):
    """Random vectors around one center."""
    center = [random.Random(dimension).gauss(0, 1) for dimension in range(DIMENSIONS)]
    vectors = {}
    for number in numbers:
        rng = random.Random(number)
        vectors[number] = struct.pack("<%df" % DIMENSIONS, *(element + rng.gauss(0, spread) for element in center))
    run(c, *(["HSET", number, "tag", "all", "v", blob] for number, blob in vectors.items()))
    return vectors


def nearest(c, blob):
    return int(run(c, ["FT.SEARCH", "i", "*=>[KNN 1 @v $v]", "NOCONTENT", "PARAMS", 2, "v", blob, "DIALECT", 2])[0][1])


@pytest.fixture
def vector_server(start):
    server = start()
    with server.client() as c:
        run(c, f"FT.CREATE i SCHEMA tag TAG v VECTOR HNSW 10 TYPE FLOAT32 DIM {DIMENSIONS} DISTANCE_METRIC COSINE M 8 EF_CONSTRUCTION 40")
        yield server, c


def test_a_few_near_copies_rebuild_nothing(vector_server):
    server, c = vector_server
    add_vectors(c, range(2000), 100)
    wait_until_indexed(c)
    run(c, ["CONFIG", "SET", "maxmemory", stat(c, "used_memory") * 4 // 3])
    add_vectors(c, range(2000, 2400), 0.01)
    wait_until_indexed(c)
    assert count(c, "@tag:{all}") == 2400 and c("SET", "key", 1) == "OK" and "rebuilt" not in server.log()


def test_vectors_are_rebuilt_beside_the_old_graph_if_that_is_allowed(vector_server):
    server, c = vector_server
    run(c, "CONFIG SET search-vector-rebuild no")
    vectors = add_vectors(c, range(3000), 0.002)
    wait_until_indexed(c)
    coarse_bytes = metric(c, "used_memory_indexes")
    assert "rebuilt" not in server.log()
    run(c, "CONFIG SET search-vector-rebuild yes")
    wait_for(lambda: count(c, "@tag:{all}") == 3000 and "rebuilt" in server.log())
    wait_until_indexed(c)
    assert metric(c, "used_memory_indexes") > 1.5 * coarse_bytes
    wait_for(lambda: sum(nearest(c, vectors[number]) == number for number in range(100)) > 50, 60)


@pytest.mark.parametrize("workers", [0, 2])
def test_long_queries_run_on_workers(start, workers):
    with start({"search-workers": workers}).client() as c:
        run(c, CREATE, *documents(SIZE))
        wait_until_indexed(c)
        assert c(*SLOW) == at_once(c, *SLOW)
        assert (stat(c, "total_worker_queries") > 0) == (workers > 0)


def test_a_lookup_beside_a_long_query_ignores_an_abandoned_field(start):
    server = start({"maxmemory": "24mb"})
    with server.client() as c, server.client() as slow:
        run(c, CREATE, *documents(SIZE))
        run(c, *(["HSET", "doc:%d" % i, "u", "late " + " ".join("w%dx%d" % (i, j) for j in range(30))] for i in range(20_000)))
        wait_until_indexed(c)
        run(c, "FT.ALTER i SCHEMA ADD u TEXT")
        server.wait_log("were added to the search index")
        wait_for(lambda: c("SET", "k", 1) == "OK" and metric(c, "pending_keys") == 0)
        set_delay(c, 20_000)
        slow.send(*SLOW)
        wait_for(lambda: metric(c, "running_queries") == 1)
        assert run(c, "HSET doc:1 n 5", "FT.SEARCH i late LIMIT 0 0")[1] == [0]
        set_delay(c, 0)


def test_a_lookup_sees_a_write_without_waiting_for_a_long_query(start):
    server = start()
    with server.client() as c, server.client() as slow:
        run(c, CREATE, *documents(SIZE))
        wait_until_indexed(c)
        expected = at_once(c, *SLOW)
        set_delay(c, 20_000)
        slow.send(*SLOW)
        wait_for(lambda: metric(c, "running_queries") == 1)
        run(c, "HSET doc:1 n 5", "DEL doc:5", "HSET doc:new n 5 t other", "HSET doc:%d n -1" % (SIZE - 1))
        found, = run(c, "FT.SEARCH i @n==5 RETURN 1 t SORTBY t DIALECT 2")
        assert found == [2, b"doc:1", [b"t", b"car word1"], b"doc:new", [b"t", b"other"]]
        assert metric(c, "overlay_queries") == 1 and not select.select([slow.socket], [], [], 0)[0]
        set_delay(c, 0)
        assert slow.read() in (expected, at_once(c, *SLOW))


@pytest.mark.parametrize("algorithm", ["FLAT", "HNSW"])
def test_a_vector_range_beside_a_long_query_skips_deleted_documents(start, algorithm):
    server = start()
    with server.client() as c, server.client() as slow:
        run(c, f"{CREATE} v VECTOR {algorithm} 6 TYPE FLOAT32 DIM 32 DISTANCE_METRIC L2", *documents(3000))
        wait_until_indexed(c)
        set_delay(c, 200_000)
        slow.send(*SLOW)
        wait_for(lambda: metric(c, "running_queries") == 1)
        run(c, "RENAME doc:7 doc:renamed")
        found = c("FT.SEARCH", "i", "@v:[VECTOR_RANGE 0.01 $v]", "NOCONTENT", "PARAMS", 2, "v", vector(7), "DIALECT", 2)
        set_delay(c, 0)
        assert found == [1, b"doc:renamed"] and metric(c, "overlay_queries") == 1


def test_writers_leave_room_for_the_index_after_a_restart(start):
    server = start()
    with server.client() as c:
        run(c, "FT.CREATE i PREFIX 1 doc: SCHEMA extra TEXT", *extra_words(SIZE), "SAVE")
        wait_until_indexed(c)
        limit = stat(c, "used_memory")
    with server.restart(maxmemory=limit).client() as c:
        c.pipeline(["SET", number, bytes(10_000)] for number in range(2000))
        wait_until_indexed(c)
        assert count(c) == SIZE and stat(c, "used_memory") < 1.15 * limit


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_a_restart_serves_keys_while_text_is_indexed(start, appendonly):
    server = start({"appendonly": appendonly})
    with server.client() as c:
        run(c, "FT.CREATE i SCHEMA extra TEXT", *extra_words(3 * SIZE), "SAVE")
    with server.restart().client() as c:
        fields, info, _ = run(c, "HLEN doc:7", "FT.INFO i", "HSET doc:8 extra w7x7")
        assert fields == 1 and int(as_dict(info)["indexing"]) == 1
        wait_until_indexed(c)
        assert (count(c), count(c, "w7x7"), count(c, "w8x8")) == (3 * SIZE, 2, 0)
