# SPDX-License-Identifier: BSD-3-Clause
"""Requests that are small one by one keep `memory-limit` when many arrive together, and reads among them evict no key."""
import contextlib
import socket
import ssl

import pytest

import group
from full_cache import AOF, CONFIG, LIMIT, MB, RANDOM, connect, fill_cache, is_oom, number, within_the_limit
from keel import hang_timeout, keel_only, plain_only, stopped, tls_client, wait_for
from links import authority, start_tls_only  # noqa: F401
from resp import Closed, encode

pytestmark = [keel_only, plain_only]

FULL = {**CONFIG, "maxmemory": 88 * MB}  # which leaves about 20 MB free


@pytest.mark.parametrize("command, options", [
    ("FT.SEARCH", ["NOCONTENT"]), ("FT.AGGREGATE", ["GROUPBY", 0, "REDUCE", "COUNT", 0]), ("FT.SPELLCHECK", []),
], ids=["search", "aggregate", "spellcheck"])
def test_concurrent_queries_with_many_terms(start, command, options):
    clients, terms = 200, 3000
    server = start(FULL)
    words = ["w%d" % i for i in range(terms)]
    request = [command, "i", "|".join(words), *options]
    with contextlib.ExitStack() as stack:
        c, *others = (stack.enter_context(connect(server)) for _ in range(clients + 1))
        c("FT.CREATE", "i", "PREFIX", 1, "doc", "SCHEMA", "t", "TEXT")
        c.pipeline(["HSET", "doc:%d" % i, "t", words[i % terms]] for i in range(4000))
        expected = c(*request)
        fill_cache(c)
        c("CONFIG", "SET", "maxmemory-policy", "noeviction")
        with within_the_limit(server):
            with stopped(server):
                for client in others:
                    client.send(*request)
            assert [reply for client in others if (reply := client.read()) != expected] == []
        assert number(c, "memory", "memory_ceiling_drops") == 0


def test_io_threads_receive_many_pipelines_at_once(start):
    server = start({**FULL, "io-threads": 4, "io-threads-always-active": "yes"})
    pipeline = encode("EXISTS", *["k"] * 450) * 10
    with contextlib.ExitStack() as stack:
        c, *clients = (stack.enter_context(connect(server)) for _ in range(901))
        assert all(client("PING") == "PONG" for client in clients)
        fill_cache(c)
        with within_the_limit(server):
            with stopped(server):
                for client in clients:
                    client.send_raw(pipeline)
            for client in clients:
                with contextlib.suppress(OSError, Closed):  # those that hold the most may be closed
                    assert [client.read() for _ in range(10)] == [0] * 10


def test_blocked_clients_are_charged_for_the_queues_of_their_keys(start):
    """Memory that no client is charged for can only be made up for by evicting keys."""
    server = start(FULL)
    with contextlib.ExitStack() as stack:
        c, *clients = (stack.enter_context(connect(server)) for _ in range(201))
        for i, client in enumerate(clients):
            client.send("BLPOP", *("queue:%d:%d" % (i, key) for key in range(100)), 0)
        wait_for(lambda: number(c, "clients", "blocked_clients") == len(clients))
        assert number(c, "memory", "mem_pool_client_buffers") > 3 * number(c, "memory", "mem_pool_other")


def library(i):
    return "#!lua name=l%d\nlocal s = '%d%s' redis.register_function('f%d', function() return s end)" % (i, i, "x" * 50_000, i)


@pytest.mark.parametrize("words", ["FUNCTION DUMP", "FUNCTION LIST WITHCODE"])
def test_libraries_that_do_not_fit_in_a_reply(start, words):
    server = start(FULL)
    with connect(server) as c:
        c.pipeline(["FUNCTION", "LOAD", library(i)] for i in range(300))
        assert len(c(*words.split())) >= 300
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c(*words.split()))


def test_a_payload_of_libraries_that_do_not_fit(start):
    with connect(start()) as source:
        source.pipeline(["FUNCTION", "LOAD", library(i)] for i in range(240))
        payload = source("FUNCTION", "DUMP")
    server = start(FULL)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server):
            assert c("FUNCTION", "RESTORE", payload).code == "OOM"
        assert c("FUNCTION", "LIST") == []


def test_libraries_leave_room_for_clients(start):
    server = start(FULL)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server):
            replies = [c("FUNCTION", "LOAD", library(i)) for i in range(800)]
        assert replies[0] == b"l0" and any(is_oom(reply) for reply in replies)
        assert number(c, "memory", "memory_ceiling_drops") == 0


def test_claiming_the_ids_of_many_entries(start):
    server = start(FULL)
    total = 600_000
    with connect(server) as c:
        c("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        for _ in range(total // 5000):
            c("EVAL", "for i = 1, 5000 do redis.call('XADD', 's', '1000000000000000000-*', 'f', 1) end "
                      "redis.call('XREADGROUP', 'GROUP', 'g', 'old', 'STREAMS', 's', '>')", 0)
        fill_cache(c)
        with within_the_limit(server):
            _, claimed, _ = c("XAUTOCLAIM", "s", "g", "new", 0, 0, "COUNT", total, "JUSTID")
        assert 100 < len(claimed) < total


def test_the_index_for_claiming_must_fit(start):
    server = start(FULL)
    with connect(server) as c:
        c("XGROUP", "CREATE", "s", "g", 0, "MKSTREAM")
        for _ in range(180):
            c("EVAL", "for i = 1, 5000 do redis.call('XADD', 's', '1-*', 'f', 1) end "
                      "redis.call('XREADGROUP', 'GROUP', 'g', 'old', 'STREAMS', 's', '>')", 0)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c("XREADGROUP", "GROUP", "g", "new", "COUNT", 10, "CLAIM", 0, "STREAMS", "s", ">"))
        assert len(c("XINFO", "CONSUMERS", "s", "g")) == 1


@pytest.mark.parametrize("command", ["XREAD", "BLPOP"])
def test_blocking_on_many_keys(start, command):
    keys = ["u:%d" % i for i in range(120_000)]
    request = ["BLOCK", 100, "STREAMS", *keys, *["$"] * len(keys)] if command == "XREAD" else [*keys, 0.1]
    server = start(FULL)
    with connect(server) as c:
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c(command, *request))
        assert c("BLPOP", *keys[:1000], 0.01) is None


def test_moving_many_elements(start):
    server = start(FULL)
    with connect(server) as c:
        for _ in range(60):
            c("RPUSH", "l", *["x" * 100] * 5000)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c("LMOVEM", "l", "m", "LEFT", "RIGHT", "COUNT", 200_000, "BULK"))
        assert c("LLEN", "l") == 300_000 and c("EXISTS", "m") == 0


@pytest.mark.parametrize("command", [["HGETDEL", "h"], ["HGETEX", "h", "EX", 1000]], ids=["HGETDEL", "HGETEX"])
def test_fields_stay_unchanged_if_their_values_do_not_fit_in_the_reply(start, command):
    fields = 500
    server = start(FULL)
    with connect(server) as c:
        for field in range(fields):
            c("HSET", "h", field, "x" * 100_000)
        fill_cache(c)
        with within_the_limit(server):
            assert is_oom(c(*command, "FIELDS", fields, *range(fields)))
        assert c("HLEN", "h") == fields and c("HTTL", "h", "FIELDS", 1, 0) == [-1]


@pytest.mark.parametrize("command", ["MULTI", "BLPOP"])
def test_many_clients_queue_or_block_at_once(start, command):
    if command == "MULTI":
        request = encode("MULTI") + encode("GET", "k") * 1500
    else:
        request = encode("BLPOP", *range(2000), 0)
    server = start(FULL)
    with contextlib.ExitStack() as stack:
        c, *others = (stack.enter_context(connect(server)) for _ in range(401))
        fill_cache(c)
        c("CONFIG", "SET", "maxmemory-policy", "noeviction")
        with within_the_limit(server):
            with stopped(server):
                for client in others:
                    client.socket.sendall(request)
            wait_for(lambda: "errorstat_OOM" in server.info("errorstats"), 30)
            assert c("PING") == "PONG"


NO_LAST_RESORT = {**FULL, "memory-overflow-file": "no"}


def test_one_deletion_for_many_subscribers(start):
    server = start({**NO_LAST_RESORT, **CONFIG, "notify-keyspace-events": "Eg"})
    keys = ["session:%032d" % i for i in range(1000)]
    with contextlib.ExitStack() as stack:
        c, *subscribers = (stack.enter_context(connect(server)) for _ in range(3001))
        for subscriber in subscribers:
            subscriber("SUBSCRIBE", "__keyevent@0__:del")
        c.pipeline(["SET", key, 1] for key in keys)
        fill_cache(c)
        with within_the_limit(server):
            assert c("DEL", *keys) == len(keys)
        assert number(c, "stats", "evicted_clients") > 0


def test_unfinished_tls_handshakes_evict_no_key(start, authority):  # noqa: F811
    server = start_tls_only(start, authority, NO_LAST_RESORT)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        tls_client(authority, "server").wrap_bio(incoming, outgoing, server_hostname="localhost").do_handshake()
    hello = outgoing.read()
    with contextlib.ExitStack() as stack:
        c = stack.enter_context(server.client())
        fill_cache(c)
        c("DEL", *c("SCAN", 0, "COUNT", 20)[1])
        keys = c("DBSIZE")
        with within_the_limit(server):
            sockets = [stack.enter_context(socket.create_connection(("127.0.0.1", server.port), hang_timeout(60))) for _ in range(1000)]
            for act in (lambda one: one.sendall(hello)), (lambda one: one.recv(1)):
                for one in sockets:
                    with contextlib.suppress(ConnectionError):
                        act(one)
        assert c("DBSIZE") == keys and number(c, "memory", "memory_ceiling_drops") == 0


def test_a_replica_closes_stalled_clients_for_a_large_write(start):
    primary = start(group.QUICK)
    replica = group.replica_of(start, primary, {**group.QUICK, "memory-limit": LIMIT})
    with contextlib.ExitStack() as stack:
        c, own, *stalled = (stack.enter_context(connect(server)) for server in [primary] + [replica] * 20)
        for first in range(0, 400_000, 10_000):
            c("ZADD", "z", *(word for i in range(first, first + 10_000) for word in (i, "member:%d" % i)))
        c.pipeline(["RPUSH", "list", "x" * 8000] for _ in range(1000))
        group.together(primary, replica)
        for client in stalled:
            client.send("LRANGE", "list", 0, -1)
        wait_for(lambda: number(own, "memory", "memory_footprint") > LIMIT - 20 * MB or number(own, "stats", "evicted_clients"))
        assert c("ZUNIONSTORE", "copy", 1, "z") == 400_000
        wait_for(lambda: own("ZCARD", "copy") == 400_000, 60)
        assert number(c, "stats", "sync_full") == 1


def test_a_transaction_that_reads_many_cold_values(start):
    server = start({**CONFIG, "memory-overflow-file": "no", "tier-mode": "compress", "maxmemory-policy": "noeviction", "save": '""'})
    value, keys = RANDOM.randbytes(1000).hex() * 250, range(600)
    with connect(server) as c:
        assert all(c("SET", key, value) == "OK" for key in keys)
        with within_the_limit(server):
            for _ in range(3):
                with connect(server) as reader:
                    assert is_oom(reader.pipeline([["MULTI"], *(["GET", key] for key in keys), ["EXEC"]])[-1])
        assert c("DBSIZE") == len(keys)


def test_a_script_that_causes_many_messages_for_its_own_client(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c, server.client(timeout=hang_timeout(120), resp=3) as tracked:
        fill_cache(c)
        assert tracked("CLIENT", "TRACKING", "ON") == "OK"
        with within_the_limit(server), pytest.raises((Closed, ConnectionError)):
            tracked("EVAL", "for i = 1, 400000 do redis.call('GET', ARGV[1] .. i) end", 0, "k" * 200)


def test_a_script_that_reads_many_expired_keys(start):
    server = start({**NO_LAST_RESORT, **AOF})
    prefix, count = "k" * 500, 130_000
    with connect(server) as c:
        c("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        for first in range(0, count, 5000):
            c("EVAL", "for i = ARGV[2], ARGV[2] + 4999 do redis.call('SET', ARGV[1] .. i, 1, 'PX', 1) end", 0, prefix, first)
        wait_for(lambda: c("EXISTS", prefix + str(count - 1)) == 0)
        with within_the_limit(server):
            script = "local found = 0 for i = 0, ARGV[2] - 1 do found = found + redis.call('EXISTS', ARGV[1] .. i) end return found"
            assert c("EVAL", script, 0, prefix, count) == 0
        c("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        wait_for(lambda: c("DBSIZE") == 0, 60)


def test_hotkeys_keeps_no_long_names(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c:
        fill_cache(c)
        evicted = number(c, "stats", "evicted_keys")
        assert c("HOTKEYS", "START", "METRICS", 2, "CPU", "NET") == "OK"
        with within_the_limit(server):
            assert all(c("GET", "k" * 65_536 + str(i)) is None for i in range(1000))
        assert "more bytes" in str(c("HOTKEYS", "GET")) and number(c, "stats", "evicted_keys") == evicted


def test_a_filter_searches_a_long_list_in_its_text(start):
    server = start(NO_LAST_RESORT)
    with connect(server) as c:
        assert c("VADD", "v", "VALUES", 2, 1, 0, "e", "SETATTR", '{"a":[%s"7",null,"x\\n"]}' % ("0," * 2_000_000)) == 1
        fill_cache(c)
        with within_the_limit(server):
            for needle, is_found in ("7", True), ("0", True), ('"7"', True), ("null", True), ("1", False):
                assert c("VSIM", "v", "ELE", "e", "FILTER", needle + " in .a") == [b"e"] * is_found


def test_the_acl_log_keeps_no_long_client_names(start):
    with connect(start(NO_LAST_RESORT)) as c:
        assert c("CLIENT", "SETNAME", "n" * 600_000) == "OK" and c("AUTH", "stranger", "secret").code == "WRONGPASS"
        assert len(str(c("ACL", "LOG"))) < 3000


def test_a_long_key_name_under_many_indexes(start):
    server = start({**NO_LAST_RESORT, "maxmemory-policy": "noeviction"})
    with connect(server) as c:
        assert all(c("FT.CREATE", i, "PREFIX", 1, "d:", "SCHEMA", "n", "NUMERIC") == "OK" for i in range(200))
        with within_the_limit(server):
            assert c("HSET", "d:" + "k" * MB, "n", 1) == 1
            assert any("does not fit" in str(c("FT.INFO", i)) for i in range(200))


def test_users_with_thousands_of_passwords_are_refused_when_memory_is_short(start):
    server = start({**NO_LAST_RESORT, "maxmemory-policy": "noeviction"})
    with connect(server) as c, within_the_limit(server):
        assert any(is_oom(c("ACL", "SETUSER", user, *(">%d" % i for i in range(3000)))) for user in range(1500))


def test_reads_whose_arguments_would_not_fit_are_refused(start):
    server = start(NO_LAST_RESORT)
    script = ("local s, t = string.rep('x', 2^20), {} for i = 1, 300 do t[i] = s end "
              "return redis.pcall('FT.SEARCH', 'i', '*', 'INKEYS', #t, unpack(t))")
    with connect(server) as c:
        assert c("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", "t", "TEXT") == "OK"
        assert c("ZADD", "z", *(i // 2 for i in range(240))) == 120
        with within_the_limit(server):
            assert is_oom(c("EVAL_RO", script, 0)) and is_oom(c("ZDIFF", 300_000, *["z"] * 300_000))
        assert c("ZDIFF", 2000, *["z"] * 2000) == []


def test_one_vector_under_many_fields(start):
    server = start({**NO_LAST_RESORT, "maxmemory-policy": "noeviction"})
    options = ["VECTOR", "FLAT", 6, "TYPE", "FLOAT64", "DIM", 32_768, "DISTANCE_METRIC", "L2"]
    schema = [word for i in range(1000) for word in ("v", "AS", "v%d" % i, *options)]
    with connect(server) as c:
        assert c("FT.CREATE", "i", "PREFIX", 1, "d:", "SCHEMA", *schema) == "OK"
        with within_the_limit(server):
            assert c("HSET", "d:1", "v", b"\x3f" * 8 * 32_768) == 1 and is_oom(c("FT.SEARCH", "i", "*"))
