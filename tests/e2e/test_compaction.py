# SPDX-License-Identifier: BSD-3-Clause
"""Compaction returns the memory of deleted keys for every type and index, and changes no value."""
import json
import os
import random
import re
import sys

import pytest

import keel
from keel import info_of, keel_only, wait_for

sys.path.append(os.path.join(keel.ROOT, "tools"))
from benchmarks.compaction_cases import CASES, KEPT_EVERY, deletions, key_of, vector  # noqa: E402

pytestmark = keel_only
MEGABYTE = 1 << 20
# A sanitizer keeps freed memory, and moves every allocation in each pass. So it needs little data.
DATA_BYTES = MEGABYTE if keel.SANITIZED else 12 * MEGABYTE


def resident(server):
    """Without the pages of the program and its libraries."""
    with open("/proc/%d/status" % server.process.pid) as f:
        return int(re.search(r"RssAnon:\s+(\d+) kB", f.read()).group(1)) * 1024


def resident_goal(server, empty):
    return empty + 0.4 * (resident(server) - empty) + 1.5 * MEGABYTE  # the allocators keep some spare pages at any size


def stat(c, name):
    return int(info_of(c)[name])


def run_all(c, requests):
    requests = list(requests)
    for first in range(0, len(requests), 1000):
        assert not [reply for reply in c.pipeline(requests[first:first + 1000]) if isinstance(reply, keel.Error)]


def fill(c, case):
    run_all(c, case.setup)
    empty = stat(c, "used_memory")
    keys, batch = 0, 20
    while (used := stat(c, "used_memory") - empty) < DATA_BYTES:
        batch = max(1, min(2 * batch, 1000, keys * MEGABYTE // max(used, 1)))
        run_all(c, (request for number in range(keys, keys + batch) for request in case.create(key_of(number), number)))
        keys += batch
    return keys


def run_pass(c):
    wait_for(lambda: stat(c, "active_defrag_running") == 0, 60, what="the end of an earlier pass")
    assert c("MEMORY", "PURGE") == "OK"
    wait_for(lambda: stat(c, "active_defrag_running") == 0, 60, what="the end of the pass")


@pytest.mark.parametrize("name", CASES)
def test_memory_of_deleted_keys_is_returned(start, name):
    case = CASES[name]
    server = start({"enable-debug-command": "yes"}, args=[str(argument) for argument in case.settings])
    c = server.client(timeout=60)
    empty = resident(server)
    keys = fill(c, case)
    goal = resident_goal(server, empty)
    kept = [key_of(number) for number in range(0, keys, KEPT_EVERY)]
    dumps = [("DUMP", key) for key in random.Random(1).sample(kept, min(len(kept), 300))]
    before = c.pipeline(dumps)

    run_all(c, deletions(keys))
    if keel.SANITIZED:
        run_pass(c)
    else:
        wait_for(lambda: resident(server) < goal, 60, what="less resident memory")
    assert c.pipeline(dumps) == before
    assert sorted(c("KEYS", "key:*")) == sorted(key.encode() for key in kept)
    if name.startswith("index"):
        assert c("FT.SEARCH", "index", "*", "LIMIT", 0, 0) == [len(kept)]
    if name.startswith("series"):
        assert sorted(c("TS.QUERYINDEX", "kind=temperature")) == sorted(key.encode() for key in kept)
    assert sum(c.pipeline([("DEL", key) for key in kept])) == len(kept)  # each index must still find its keys


def large_values(name, i):
    """Step `i` of 1,500 for values that take many parts of a pass."""
    text = "a member with the number %d" % i
    if i == 0:
        yield "JSON.SET", name + "json", "$", '{"list":[],"map":{}}'
        yield "BF.RESERVE", name + "bloom", 0.01, 30, "EXPANSION", 1
        yield "TOPK.RESERVE", name + "topk", 400, 2000, 4, 0.9
        yield "TDIGEST.CREATE", name + "digest", "COMPRESSION", 5000
        yield "TS.CREATE", name + "series", "CHUNK_SIZE", 48, "LABELS", "owner", name
        yield "TS.CREATE", name + "sums"
        yield "TS.CREATERULE", name + "series", name + "sums", "AGGREGATION", "sum", 10
        yield "XGROUP", "CREATE", name + "stream", "group", 0, "MKSTREAM"
    if i % 10 == 0:
        yield "JSON.ARRAPPEND", name + "json", "$.list", json.dumps({"long": "x" * 5000, "numbers": list(range(300))})
        yield "XREADGROUP", "GROUP", "group", "consumer%d" % (i % 3), "COUNT", 10, "STREAMS", name + "stream", ">"
    yield "JSON.SET", name + "json", "$.map.member%d" % i, i
    yield "BF.ADD", name + "bloom", text
    yield "TOPK.ADD", name + "topk", text
    yield "TDIGEST.ADD", name + "digest", i, -i, i / 3
    yield "TS.ADD", name + "series", i, i * i / 7
    yield "XADD", name + "stream", "1-*", "field", text
    yield "FT.SUGADD", name + "suggestions", text, i + 1
    yield "HSETEX", name + "hash", "EX", 100_000 + i, "FIELDS", 1, text, i
    if i % 4 == 0:
        yield "VADD", name + "vectors", "FP32", vector(i, 8), text, "EF", 10, "SETATTR", '{"n":%d}' % i


def test_large_values_stay_the_same_during_reads_and_snapshots(start):
    c = start({"enable-debug-command": "yes", "snapshot-method": "forkless", "stream-node-max-entries": 10}).client(timeout=60)
    run_all(c, (request for i in range(1500) for name in ("kept:", "gone:") for request in large_values(name, i)))
    reads = [("DUMP", key) for key in c("KEYS", "kept:*")] + [
        ("FT.SUGGET", "kept:suggestions", "a member", "FUZZY"), ("VSIM", "kept:vectors", "FP32", vector(1, 8)),
        ("TS.MRANGE", "-", "+", "FILTER", "owner=kept:"), ("JSON.GET", "kept:json", "$.map.member700"),
        ("TOPK.QUERY", "kept:topk", *c("TOPK.LIST", "kept:topk")), ("XPENDING", "kept:stream", "group"),
        ("VGETATTR", "kept:vectors", "a member with the number 400")]
    before = c.pipeline(reads)
    assert not [reply for reply in before if isinstance(reply, keel.Error)]
    c("DEL", *c("KEYS", "gone:*"))
    digest = c("DEBUG", "DIGEST")

    c.pipeline([("MEMORY", "PURGE"), ("BGSAVE",)])
    while stat(c, "active_defrag_running") or stat(c, "rdb_bgsave_in_progress"):
        assert c.pipeline(reads[-7:]) == before[-7:]
    run_pass(c)
    assert c.pipeline(reads) == before
    assert c("DEBUG", "RELOAD", "NOSAVE") == "OK" and c("DEBUG", "DIGEST") == digest


@pytest.mark.skipif(keel.SANITIZED, reason="a sanitizer keeps freed memory")
def test_long_pending_lists_that_grew_in_turns_are_compacted(start):
    server = start()
    c = server.client(timeout=60)
    empty = resident(server)
    streams = [key_of(number) for number in range(100)]
    for key in streams:
        c("EVAL", "for i = 1, 3000 do redis.call('XADD', KEYS[1], i, 'f', 'v') end", 1, key)
        c("XGROUP", "CREATE", key, "group", 0)
    for _ in range(3000 // 20):
        c("EVAL", "for _, key in ipairs(KEYS) do "
          "redis.call('XREADGROUP', 'GROUP', 'group', 'consumer', 'COUNT', 20, 'STREAMS', key, '>') end", len(streams), *streams)
    goal = resident_goal(server, empty)
    before = c("DUMP", streams[0])
    run_all(c, deletions(len(streams)))
    wait_for(lambda: resident(server) < goal, 60, what="less resident memory")
    assert c("DUMP", streams[0]) == before
    assert c("XGROUP", "DELCONSUMER", streams[0], "group", "consumer") == 3000


@pytest.mark.skipif(keel.SANITIZED, reason="a sanitizer replaces the allocator")
def test_the_padding_of_large_values_counts_for_maxmemory_beside_a_namespace(start):
    """jemalloc adds a page to each large allocation, which no pass can free."""
    def kept_keys(*setup):
        c = start({"maxmemory": "64mb", "maxmemory-policy": "allkeys-lru"}).client(timeout=60)
        run_all(c, setup)
        for _ in range(2):
            run_all(c, (("SET", key_of(number), b"v" * 16_000) for number in range(5000)))
            run_pass(c)
        assert c("SET", "last", "value") == "OK"
        return c

    without = kept_keys()("DBSIZE")
    assert without < 3800
    c = kept_keys(("NAMESPACE", "ADD", "orders", "order:", "policy", "noeviction"))
    wait_for(lambda: c("DBSIZE") < without * 1.03, what="as many keys as without a namespace")


def write_document(number, version):
    return "HSET", key_of(number), "text", "only%d version%d" % (number, version), "number", version, "later", "value"


def fill_index(c, documents):
    c("FT.CREATE", "index", "SCHEMA", "text", "TEXT", "number", "NUMERIC")
    run_all(c, (write_document(number, 0) for number in range(documents)))
    return stat(c, "search_used_memory_indexes")


def search(c, query):
    return c("FT.SEARCH", "index", query, "NOCONTENT", "LIMIT", 0, 10_000)[1:]


def test_a_rebuilt_index_has_the_writes_during_its_rebuild(start):
    c = start().client(timeout=60)
    full = fill_index(c, 20_000)
    versions = dict.fromkeys(range(0, 20_000, KEPT_EVERY), 0)
    run_all(c, deletions(20_000))
    chance = random.Random(1)

    def write_and_check_size():
        for number in chance.sample(range(0, 20_000, KEPT_EVERY), 5):
            if chance.random() < 0.3:
                c("DEL", key_of(number))
                versions.pop(number, None)
            else:
                versions[number] = chance.randrange(1, 4)
                c(*write_document(number, versions[number]))
        return stat(c, "search_used_memory_indexes") < full / 4

    wait_for(write_and_check_size, 60, pause=0, what="a smaller index")
    for version in range(4):
        expected = sorted(key_of(number).encode() for number in versions if versions[number] == version)
        assert sorted(search(c, "version%d" % version)) == expected
        assert sorted(search(c, "@number:[%d %d]" % (version, version))) == expected


def test_a_rebuild_waits_for_a_cursor_and_keeps_the_order(start):
    c = start().client(timeout=60)
    full = fill_index(c, 20_000)
    kept = [key_of(number).encode() for number in range(0, 20_000, KEPT_EVERY)]
    page, cursor = c("FT.AGGREGATE", "index", "*", "LOAD", 1, "@__key", "WITHCURSOR", "COUNT", 1)
    run_all(c, deletions(20_000))
    order = search(c, "*")
    rows = page[1:]
    while cursor:
        page, cursor = c("FT.CURSOR", "READ", "index", cursor, "COUNT", 10)
        rows += page[1:]
    assert sorted(row[1] for row in rows) == sorted(kept)
    wait_for(lambda: stat(c, "search_used_memory_indexes") < full / 4, 60, what="a smaller index")
    assert search(c, "*") == order


def test_compaction_does_not_index_what_skipinitialscan_left_out(start):
    c = start().client(timeout=60)
    fill_index(c, 10_000)
    assert c("FT.ALTER", "index", "SKIPINITIALSCAN", "SCHEMA", "ADD", "later", "TAG") == "OK"
    run_all(c, deletions(10_000))
    assert len(search(c, "*")) == 1000
    run_pass(c)
    assert search(c, "@later:{value}") == []
