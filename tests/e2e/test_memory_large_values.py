# SPDX-License-Identifier: BSD-3-Clause
"""One request on a large value, beside a full cache, keeps `memory-limit`: it succeeds, or gets OOM and changes nothing."""
import contextlib
import json

import pytest

from full_cache import AOF, CONFIG, LIMIT, MB, RANDOM, connect, fill_cache, fill_hash, is_oom, number, within_the_limit
from keel import keel_only, wait_for
from resp import Error

pytestmark = keel_only


def test_migrate_refuses_a_value_that_does_not_fit(start):
    source, target = start(CONFIG), start()
    with connect(source) as c, connect(target) as other:
        fill_hash(c, "large", 30)
        fill_hash(c, "small", 3)
        fill_cache(c)
        with within_the_limit(source):
            reply = c("MIGRATE", "127.0.0.1", target.port, "", 0, 60_000, "KEYS", "large", "small")
        assert is_oom(reply) and reply.startswith('OOM key "large"')
        assert (c("HLEN", "large"), c("HLEN", "small"), other("HLEN", "large"), other("HLEN", "small")) == (300, 0, 0, 30)


def test_copy_is_propagated_without_serializing_a_large_value(start):
    server = start({**CONFIG, **AOF, "maxmemory": 100 * MB})
    with connect(server) as c:
        assert c("CMS.INITBYDIM", "sketch", 1_000_000, 10) == "OK"
        c("CMS.INCRBY", "sketch", "item", 7)
        assert c("CONFIG", "SET", "rdbcompression", "no") == "OK"
        with within_the_limit(server):
            assert c("COPY", "sketch", "copy") == 1
        assert c("CONFIG", "SET", "memory-limit", 0) == c("DEBUG", "LOADAOF") == "OK"
        assert c("CMS.QUERY", "copy", "item") == [7]


@pytest.mark.parametrize("words", ["DUMP hash", "HGETALL hash", "HRANDFIELD hash -5000 WITHVALUES"])
def test_one_element_that_does_not_fit_in_a_reply(start, words):
    server = start()
    with connect(server) as c:
        c("HSET", "hash", *(word for i in range(200) for word in (i, 1)), "large", RANDOM.randbytes(80 * MB))
        assert c("CONFIG", "SET", "maxmemory", 100 * MB, "memory-limit", LIMIT) == c("MEMORY", "PURGE") == "OK"
        wait_for(lambda: number(c, "memory", "memory_footprint") < 100 * MB, 30)
        with within_the_limit(server):
            assert is_oom(c(*words.split()))


def many_fields(count):
    return [word for i in range(count) for word in ("field:%d" % i, i)]


def many_samples(count):
    return [word for i in range(count) for word in ("series", 10 * i, 1.5)]


@pytest.mark.parametrize("write", [
    lambda count: ["HSETEX", "hash", "EX", 1000, "FIELDS", count, *many_fields(count)],
    lambda count: ["TS.MADD", *many_samples(count // 3)],
    lambda count: ["JSON.MERGE", "doc", "$", json.dumps({"member:%d" % i: i for i in range(count)})],
], ids=["HSETEX", "TS.MADD", "JSON.MERGE"])
def test_a_write_that_takes_far_more_than_its_request(start, write):
    server = start({**CONFIG, **AOF})
    with connect(server) as c:
        c.pipeline([["JSON.SET", "doc", "$", json.dumps({"text": "x" * 5 * MB})], ["TS.CREATE", "series"]])
        for rule in "min", "max", "sum", "avg":
            c.pipeline([["TS.CREATE", rule], ["TS.CREATERULE", "series", rule, "AGGREGATION", rule, 10]])
        fill_cache(c)
        changes = number(c, "persistence", "rdb_changes_since_last_save")
        with within_the_limit(server):
            assert is_oom(c(*write(200_000)))
        assert number(c, "persistence", "rdb_changes_since_last_save") - changes < 100  # evictions
        assert not isinstance(c(*write(20_000)), Error)


def test_many_random_members(start):
    server = start(CONFIG)
    total = 800_000
    with connect(server) as c:
        for first in range(0, total, 10_000):
            c("HSET", "hash", *(word for i in range(first, first + 10_000) for word in (i, 1)))
        fill_cache(c)
        for count in (total // 4, total // 2):
            with within_the_limit(server):
                fields = c("HRANDFIELD", "hash", count)
            assert len(set(fields)) == len(fields) == count
            assert 0.48 < sum(int(field) % 2 for field in fields) / count < 0.52


@pytest.fixture(scope="module")
def documents(start_for_file):
    server = start_for_file({**CONFIG, **AOF})
    with connect(server) as c:
        c("JSON.SET", "doc", "$", '[{"rows":[]}]')
        row = json.dumps({"text": "x" * 500, "list": list(range(40))})
        for _ in range(50):
            c("JSON.ARRAPPEND", "doc", "$[0].rows", *[row] * 1000)
        fill_cache(c)
    return server


@pytest.mark.parametrize("words", [
    "JSON.GET doc", "JSON.GET doc $[0].rows $.none", "JSON.MGET doc doc $", "JSON.GET doc $..*", "JSON.GET doc $[0].rows.append(1)",
    "JSON.TYPE doc $..*", "JSON.DEBUG MEMORY doc $..*", "JSON.CLEAR doc $..*", "JSON.DEL doc $..list[*]",
    "JSON.NUMINCRBY doc $..list[*] 1", "JSON.SET doc $..list[*] 1", "JSON.ARRPOP doc $",
])
def test_a_json_command_that_does_not_fit(documents, words):
    with connect(documents) as c:
        changes = number(c, "persistence", "rdb_changes_since_last_save")
        with within_the_limit(documents):
            [reply] = c.pipeline([["MULTI"], words.split(), ["EXEC"]])[-1]
        assert is_oom(reply)
        assert number(c, "persistence", "rdb_changes_since_last_save") == changes
        assert c("JSON.GET", "doc", "$[0].rows[-1].list[-1]") == b"[39]"


def test_claiming_and_trimming_many_pending_entries(start):
    server = start({**CONFIG, **AOF})
    total = 400_000
    with connect(server) as c:
        c("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        for _ in range(total // 5000):
            c("EVAL", "for i = 1, 5000 do redis.call('XADD', 's', '0-*', 'f', 1) end "
                      "redis.call('XREADGROUP', 'GROUP', 'g', 'old', 'STREAMS', 's', '>')", 0)
        fill_cache(c)
        with within_the_limit(server):
            cursor, claimed, _ = c("XAUTOCLAIM", "s", "g", "new", 0, 0, "COUNT", total, "JUSTID")
            assert 100 < len(claimed) < total and cursor == b"0-%d" % (len(claimed) + 1)
            assert is_oom(c("XCLAIM", "s", "g", "new", 0, *("0-%d" % i for i in range(1, 100_000)), "JUSTID"))
            assert is_oom(c("XTRIM", "s", "MAXLEN", 0, "DELREF"))
            assert is_oom(c("XADD", "s", "DELREF", "MINID", 1, "*", "f", 1))
            assert c("XLEN", "s") == c("XPENDING", "s", "g")[0] == total
            assert c("XTRIM", "s", "MINID", "0-1001", "DELREF") == 1000
            assert c("XTRIM", "s", "MAXLEN", 0) == total - 1000


@pytest.fixture(scope="module")
def tier(start_for_file):
    server = start_for_file({**CONFIG, "maxmemory-policy": "noeviction", "tier-mode": "disk", "tier-max-size": "1gb",
                             "tier-timeout": 600_000})
    with connect(server) as c:
        for i in range(12):
            fill_hash(c, "hash:%d" % i, 12)
        for i in range(2000):
            c("SET", i, RANDOM.randbytes(100_000))
        wait_for(lambda: c("OBJECT", "TIER", "hash:0") == b"disk", 60)
    return server


def test_clients_take_turns_to_load_large_cold_values(tier):
    with contextlib.ExitStack() as stack, within_the_limit(tier):
        clients = [stack.enter_context(connect(tier)) for _ in range(12)]
        for i, client in enumerate(clients):
            client.send("HSTRLEN", "hash:%d" % i, "0:0")
        assert [client.read() for client in clients] == [100_000] * 12


def test_a_request_for_many_cold_values(tier):
    with connect(tier) as c, within_the_limit(tier):
        assert c("MGET", *range(1500)).code == "OOM"
        assert [len(value) for value in c("MGET", *range(10))] == [100_000] * 10
        script = "local n = 0 for i = 0, 11 do n = n + redis.call('HLEN', 'hash:' .. i) end return n"
        reply = c("EVAL", script, 0)
        assert reply == 12 * 120 or is_oom(reply)


def test_a_transaction_that_changes_many_cold_values(start):
    server = start({**CONFIG, "maxmemory-policy": "noeviction", "tier-mode": "disk", "tier-max-size": "1gb"})
    with connect(server) as c:
        for i in range(150):
            c("SET", "text:%d" % i, RANDOM.randbytes(900) * 1000)
        for i in range(1000):
            c("SET", i, RANDOM.randbytes(100_000))
        with within_the_limit(server):
            *_, replies = c.pipeline([["MULTI"], *(["APPEND", "text:%d" % i, "x"] for i in range(150)), ["EXEC"]])
        lengths = [c("STRLEN", "text:%d" % i) for i in range(150)]
        applied = [False] * 150 if isinstance(replies, Error) else [reply == 900_001 for reply in replies]
        assert lengths == [900_001 if is_applied else 900_000 for is_applied in applied]


@pytest.mark.parametrize("requests_for", [
    lambda keys: [["MGET", *keys]],
    lambda keys: [["MULTI"], *(["GET", key] for key in keys), ["EXEC"]],
    lambda keys: [["EVAL", "for _, key in ipairs(KEYS) do redis.call('GET', key) end", len(keys), *keys]],
], ids=["mget", "transaction", "script"])
def test_reads_of_a_full_compressed_cache_evict_no_key(start, requests_for):
    server = start({**CONFIG, "maxmemory": "48mb", "maxmemory-policy": "allkeys-lru", "tier-mode": "compress"})
    with connect(server) as c:
        keys = 0
        while number(c, "stats", "evicted_keys") < 1000:
            c.pipeline(["SET", keys + i, RANDOM.randbytes(2000) + bytes(8000)] for i in range(50))
            keys += 50
        wait_for(lambda: number(c, "tier", "tier_pending_bytes") == 0)
        before, promoted = c("DBSIZE"), number(c, "tier", "tier_promoted_values")
        for first in range(0, keys, 500):
            for _ in range(2):
                assert not isinstance(c.pipeline(requests_for(range(first, first + 500)))[-1], Error)
        assert c("DBSIZE") == before
        assert number(c, "tier", "tier_promoted_values") > promoted + 1000


def test_monitors_of_a_large_binary_value(start):
    server = start(CONFIG)
    with connect(server) as c, connect(server) as first, connect(server) as second:
        fill_cache(c)
        assert first("MONITOR") == second("MONITOR") == "OK"
        with within_the_limit(server):
            assert c.pipeline([["SET", "large", bytes(6 * MB)], ["SET", "small", bytes(1000)]]) == ["OK", "OK"]
        for monitor in (first, second):
            assert monitor.read().endswith('"large" "%s... (%d more bytes)"' % ("\\x00" * 128, 6 * MB - 128))
            assert monitor.read().endswith('"small" "%s"' % ("\\x00" * 1000))


def test_searches_for_a_word_that_one_document_repeats(start):
    server = start({**CONFIG, "memory-limit": 2 * LIMIT})
    with contextlib.ExitStack() as stack:
        c, *clients = (stack.enter_context(connect(server)) for _ in range(31))
        assert c.pipeline([["FT.CREATE", "i", "PREFIX", 1, "doc", "SCHEMA", "t", "TEXT"],
                           ["HSET", "doc", "t", "hello " * 2_700_000]]) == ["OK", 1]
        assert c("FT.SEARCH", "i", "hello", "NOCONTENT") == [1, b"doc"]
        fill_cache(c)
        with within_the_limit(server, 2 * LIMIT):
            c.send("DEBUG", "SLEEP", 0.1)  # so that the searches start in one iteration
            for client in clients:
                client.send("FT.SEARCH", "i", "hello", "NOCONTENT")
            assert all(reply == [1, b"doc"] or is_oom(reply) for reply in (client.read() for client in clients))


def test_a_large_message_for_many_patterns(start):
    server = start(CONFIG)
    message = RANDOM.randbytes(900_000)
    with contextlib.ExitStack() as stack:
        c, *subscribers = (stack.enter_context(connect(server)) for _ in range(101))
        for i, subscriber in enumerate(subscribers):
            subscriber("PSUBSCRIBE", "[a%d]*" % i)
        fill_cache(c)
        with within_the_limit(server):
            assert c("PUBLISH", "a", message) == 100
        for i, subscriber in enumerate(subscribers):
            assert subscriber.read() == [b"pmessage", b"[a%d]*" % i, b"a", message]


def test_one_entry_wakes_more_readers_than_there_is_memory_for(start):
    server = start(CONFIG)
    entry = [b"1-1", [b"field", RANDOM.randbytes(500_000)]]
    with contextlib.ExitStack() as stack:
        c, *readers = (stack.enter_context(connect(server)) for _ in range(301))
        fill_cache(c)
        for reader in readers:
            reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
        wait_for(lambda: number(c, "clients", "blocked_clients") == len(readers))
        with within_the_limit(server):
            assert c("XADD", "stream", entry[0], *entry[1]) == entry[0]
            assert c("PING") == "PONG"
        replies = []
        for reader in readers:
            with contextlib.suppress(OSError):  # the clients with the largest buffers may be closed
                replies.append(reader.read())
        assert [[b"stream", [entry]]] in replies
        assert all(reply == [[b"stream", [entry]]] or is_oom(reply) for reply in replies)
