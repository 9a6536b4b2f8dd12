# SPDX-License-Identifier: BSD-3-Clause
"""`memory-limit` and the pool of memory that is not data. test_memory_limit.py has the loads that run in a cgroup."""
import contextlib
import random
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

import memory_loads
import metrics_port
from group import DISCONNECTED
from keel import SANITIZED, config_get, hang_timeout, info_of, keel_only, plain_only, wait_for
from memory_loads import HOT, MB, VALUE, cache_key, offer, stat
from resp import Error, encode
from surroundings import MemoryLimit

pytestmark = [keel_only, plain_only]

SMALL = {"memory-limit": "64mb", "maxmemory": "24mb", "maxmemory-policy": "volatile-lru", "loglevel": "notice"}
THREADS = {"io-threads": 3, "io-threads-always-active": "yes"}
with_and_without_threads = pytest.mark.parametrize("threads", [{}, THREADS], ids=["one thread", "I/O threads"])


def memory(c, name):
    return int(info_of(c, "memory")[name])


def full_cache(start, config=None):
    """A memory_loads.Target without a cgroup."""
    target = memory_loads.Target(start, 64, {})
    target.servers.append(start({**memory_loads.CONFIG, **SMALL, **(config or {})}))
    target.server.at_end(target.close_clients)
    memory_loads.fill_cache(target)
    return target


# ---- Settings

@pytest.mark.parametrize("limit_mb, min_share", [(512, 0.75), (2048, 0.75), (8192, 0.85), (65536, 0.85)])
def test_maxmemory_auto_is_a_share_of_the_limit(start, limit_mb, min_share):
    with start({"memory-limit": "%dmb" % limit_mb, "maxmemory": "auto"}).client() as c:
        maxmemory = int(config_get(c, "maxmemory"))
        assert min_share * limit_mb * MB <= maxmemory < 0.9 * limit_mb * MB
        assert (memory(c, "maxmemory"), memory(c, "memory_limit")) == (maxmemory, limit_mb * MB)
        assert maxmemory + memory(c, "mem_pool_size") == pytest.approx(limit_mb * MB, abs=2 * MB)


def test_maxmemory_auto_follows_config_set_and_is_rewritten_as_auto(start):
    server = start({"memory-limit": "1gb"})
    with server.client() as c:
        assert config_get(c, "maxmemory") == "0"
        assert c("CONFIG", "SET", "maxmemory", "auto") == "OK"
        of_one_gigabyte = memory(c, "maxmemory")
        assert c("CONFIG", "SET", "memory-limit", "2gb") == "OK"
        assert memory(c, "maxmemory") == pytest.approx(2 * of_one_gigabyte, abs=2 * MB)
        assert c("CONFIG", "REWRITE") == "OK"
    assert re.search("^maxmemory auto$", server.config_text(), re.M)
    with server.restart().client() as c:
        assert memory(c, "maxmemory") == pytest.approx(2 * of_one_gigabyte, abs=2 * MB)
        assert c("CONFIG", "SET", "memory-limit", 0, "maxmemory", "10mb") == "OK"
        assert (memory(c, "memory_limit"), memory(c, "maxmemory")) == (0, 10 * MB)


def test_a_limit_that_is_too_small_is_refused_with_both_sizes(start):
    sizes = r"memory-limit is %d bytes, but the settings need \d{9}\b" % (64 * MB)
    server = start({"memory-limit": "64mb", "maxmemory": "100mb"}, ready=False)
    assert server.wait_exit() == 1
    assert re.search(sizes, server.log() + server.stderr())
    with start({"maxmemory": "100mb", "memory-limit": "1gb"}).client() as c:
        assert re.search(sizes, c("CONFIG", "SET", "memory-limit", "64mb"))
        assert memory(c, "memory_limit") == 1024 * MB


def test_the_limit_follows_a_resized_cgroup(start):
    cgroup = MemoryLimit(megabytes=2048)
    with start({"maxmemory": "auto"}, surroundings=[cgroup]).client() as c:
        assert memory(c, "memory_limit") == 2048 * MB
        cgroup.lower_to(1024 * MB)
        wait_for(lambda: memory(c, "memory_limit") == 1024 * MB)
        assert 768 * MB <= memory(c, "maxmemory") < 1024 * MB


# ---- maxmemory 0

def write_until_refused(c, max_count):
    for first in range(0, max_count, 20):
        for reply in c.pipeline(("SET", cache_key(number), VALUE) for number in range(first, first + 20)):
            if isinstance(reply, Error):
                assert reply.code == "OOM"
                return first
    return None


def test_without_maxmemory_writes_are_refused_only_at_the_limit_and_work_again_after_deleting(start):
    server = start({"memory-limit": "64mb"})
    with server.client() as c:
        count = write_until_refused(c, 64 * MB // len(VALUE))
        assert count * len(VALUE) > 32 * MB
        assert c("GET", cache_key(0)) == VALUE
        assert (config_get(c, "maxmemory"), memory(c, "maxmemory")) == ("0", 0)
        assert 32 * MB < memory(c, "effective_maxmemory") < 64 * MB and memory(c, "memory_ceiling_drops") > 0
        assert "The data has filled memory-limit" in server.log()

        assert c("DEL", *map(cache_key, range(count // 2))) == count // 2
        wait_for(lambda: memory(c, "effective_maxmemory") in (0, 64 * MB), what="the end of the ceiling")
        assert write_until_refused(c, count // 4) is None


def test_without_maxmemory_a_cache_evicts_only_at_the_limit(start):
    with start({"memory-limit": "64mb", "maxmemory-policy": "allkeys-lru"}).client() as c:
        assert write_until_refused(c, 32 * MB // len(VALUE)) is None
        assert stat(c, "evicted_keys") == 0
        assert write_until_refused(c, 192 * MB // len(VALUE)) is None
        assert 32 * MB < c("DBSIZE") * len(VALUE) < 64 * MB
        assert memory(c, "memory_footprint") < 64 * MB


@pytest.mark.parametrize("name", ["unread_pipeline", "stalled_requests", "slow_subscribers"])
def test_without_maxmemory_clients_that_fill_the_limit_evict_nothing(start, name):
    target = full_cache(start)
    assert target.client()("CONFIG", "SET", "maxmemory", 0) == "OK"
    memory_loads.run_loads(target, [memory_loads.LOADS[name]])


# ---- Snapshots

def save(c):
    assert c("BGSAVE") == "Background saving started"
    return wait_for_save(c)


def wait_for_save(c):
    wait_for(lambda: info_of(c, "persistence")["rdb_bgsave_in_progress"] == "0", 60)
    info = info_of(c, "persistence")
    return info["rdb_last_bgsave_status"], info["snapshot_last_method"]


def test_snapshot_method_auto_forks_only_if_a_second_copy_fits(start):
    with full_cache(start, {"snapshot-method": "auto", "maxmemory": "32mb"}).client() as c:
        assert save(c) == ("ok", "forkless")
        assert c("CONFIG", "SET", "memory-limit", "1gb") == "OK"
        assert save(c) == ("ok", "fork")


@pytest.mark.skipif(SANITIZED, reason="a sanitizer keeps freed memory")
def test_an_explicit_fork_delays_a_write_flood_instead_of_being_killed(start):
    config = {"maxmemory": "88mb", "snapshot-method": "fork", "rdb-key-save-delay": 200}
    target = memory_loads.Target(start, 128, config)
    target.start().at_end(target.close_clients)
    memory_loads.fill_cache(target)
    c = target.client()
    keys = c("DBSIZE")
    assert c("BGSAVE") == "Background saving started"
    memory_loads.flood(target)
    assert wait_for_save(c) == ("ok", "fork")
    assert target.cgroups[0].killed() == 0
    assert c("DBSIZE") > 0.9 * keys


# ---- Clients

@pytest.mark.parametrize("name", ["unread_pipeline", "huge_exec", "huge_mget", "long_multi", "slow_subscribers", "slow_monitor",
                                  "stalled_uploads", "input_behind_blocked_command", "script_garbage"])
def test_a_client_that_holds_memory_evicts_nothing_and_leaves_nothing_behind(start, name):
    target = full_cache(start)
    memory_loads.run_loads(target, [memory_loads.LOADS[name]])
    target.close_clients()
    c = target.client()
    wait_for(lambda: memory(c, "mem_not_counted_for_evict") < 6 * MB, 10, what="an empty pool")
    wait_for(lambda: memory(c, "memory_footprint") < 44 * MB, 10, what="the return of the pages")


def test_tracking_forgets_keys_with_an_invalidation_before_it_fills_the_pool(start):
    target = full_cache(start)
    c, reader = target.clients(2)
    evicted = stat(c, "evicted_keys")
    reader("HELLO", 3)
    reader("CLIENT", "TRACKING", "ON")
    names = [b"%01000d" % number for number in range(40_000)]
    invalidated = 0
    for first in range(0, len(names), 100):
        reader.send("EXISTS", *names[first:first + 100])
        while reader.read() != 0:
            invalidated += 1
    assert invalidated > len(names) // 2
    assert 0 < memory(c, "mem_pool_tracking") <= memory(c, "mem_pool_size") // 4
    assert stat(c, "evicted_keys") == evicted


def test_prompt_readers_do_not_grow_the_footprint(start):
    target = full_cache(start, {"memory-limit": "1gb"})
    c = target.client()
    before = memory(c, "memory_footprint")
    memory_loads.reading_pipeline(target)
    assert memory(c, "memory_footprint") < before + 40 * MB


def repeated(command, size):
    return b"\r\n" + encode(*command) * (size // len(encode(*command)))


@with_and_without_threads
@pytest.mark.parametrize("before", [[], [("PING",)], [("BLPOP", "nothing", 0.05)], [("GET", HOT)] * 1000],
                         ids=["first", "pipelined", "behind a blocked command", "behind unread replies"])
def test_an_argument_that_cannot_fit_is_refused_and_never_run(start, threads, before):
    target = full_cache(start, threads)
    c, sender = target.clients(2)
    evicted = stat(c, "evicted_keys")
    value = repeated(("SET", "smuggled", 1), 70 * MB)
    replies = []
    with contextlib.suppress(*DISCONNECTED):
        sender.send_raw(b"".join(encode(*command) for command in before) + encode("SET", "large", value))
        while True:
            replies.append(sender.read())
    if len(before) < 2 and ("BLPOP", "nothing", 0.05) not in before:  # otherwise its unparsed input may get it closed
        assert len(replies) == len(before) + 1
    assert [reply.code for reply in replies[len(before):]] in ([], ["OOM"])
    assert c("EXISTS", "large", "smuggled") == 0
    assert stat(c, "evicted_keys") == evicted


@with_and_without_threads
@pytest.mark.parametrize("begins", ["before the script", "during the script"])
def test_an_argument_that_cannot_fit_is_never_run_while_a_script_is_busy(start, threads, begins):
    target = full_cache(start, {**threads, "busy-reply-threshold": 10})
    c, sender, runner = target.clients(3)
    request = encode("SET", "large", repeated(("SCRIPT", "KILL"), 70 * MB))
    head = MB if begins == "before the script" else 0
    received = stat(c, "total_net_input_bytes")
    sender.send_raw(request[:head])
    wait_for(lambda: stat(c, "total_net_input_bytes") >= received + head)
    runner.send("EVAL", "while true do end", 0)
    target.server.wait_until_busy()
    offer([sender], request[head:])
    assert c("PING").code == "BUSY", "the argument's bytes were run"
    assert c("SCRIPT", "KILL") == "OK"
    assert isinstance(runner.read(), Error)
    assert c("EXISTS", "large") == 0 and memory(c, "used_memory_peak") < 64 * MB


def test_an_argument_is_refused_if_the_copy_that_its_command_makes_cannot_fit(start):
    server = start({"memory-limit": "64mb"})
    value = bytes(32 * MB)
    for command in ("HSET", "key", "field"), ("PUBLISH", "channel"):
        with server.client() as c:
            assert c(*command, value).code == "OOM"
    with server.client() as c:
        assert c("set", "key", value) == "OK"


def test_a_client_that_downloads_a_large_value_outlives_those_that_hold_memory(start):
    target = memory_loads.Target(start, 64, {})
    target.servers.append(start({"memory-limit": "64mb"}))
    target.server.at_end(target.close_clients)
    c, downloader = target.clients(2)
    value = bytes(24 * MB)
    assert c("SET", "large", value) == "OK"
    downloader.send("GET", "large")
    memory_loads.stalled_requests(target)
    wait_for(lambda: memory(c, "memory_closed_clients") > 0)
    assert downloader.read() == value


def test_long_replies_wait_for_the_clients_that_are_reading_earlier_ones(start):
    with (server := start(TIGHT)).client() as c, contextlib.ExitStack() as stack:
        memory_loads.write(c, [("RPUSH", "list", VALUE)] * 1000 + [("SET", number, VALUE) for number in range(5000)])
        readers = [stack.enter_context(server.client(timeout=hang_timeout(60))) for _ in range(12)]
        with ThreadPoolExecutor(len(readers)) as threads:
            assert all(threads.map(lambda reader: reader("LRANGE", "list", 0, -1) == [VALUE] * 1000, readers))


def test_idle_cursors_are_closed_when_memory_is_short(start):
    target = full_cache(start, {"memory-limit": "128mb"})
    c = target.client()
    memory_loads.write(c, [("FT.CREATE", "index", "PREFIX", 1, "doc:", "SCHEMA", "n", "NUMERIC")])
    memory_loads.write(c, (("HSET", "doc:%d" % number, "n", number, "text", "x" * 10_000) for number in range(400)))
    _, cursor = c("FT.AGGREGATE", "index", "*", "LOAD", 1, "@text", "SORTBY", 1, "@text", "MAX", 400, "WITHCURSOR", "COUNT", 1)
    assert memory(c, "mem_pool_long_reads") > 2 * MB
    memory_loads.stalled_requests(target)
    wait_for(lambda: memory(c, "mem_pool_long_reads") < MB)
    assert isinstance(c("FT.CURSOR", "READ", "index", cursor), Error)


def test_info_the_doctor_and_the_problems_name_the_largest_consumer(start):
    target = full_cache(start, metrics_port.monitored())
    server, c = target.server, target.client()
    steps = "memory_give_backs", "memory_output_pauses", "memory_closed_clients"
    assert [memory(c, name) for name in steps] == [0, 0, 0]
    assert "memory_short" not in metrics_port.problems(server)

    holders = target.clients(100)
    for holder in holders:
        holder("CLIENT", "SETNAME", "holder")
    offer(holders, encode("EXISTS", *["x" * 1000] * 900)[:-10])
    wait_for(lambda: all(memory(c, name) > 0 for name in steps))
    assert re.search("Closing a client that holds .* memory-limit .* name=holder", server.log())
    assert memory(c, "mem_pool_client_buffers") > 8 * MB
    assert b"mem_pool_client_buffers" in c("MEMORY", "DOCTOR")
    assert "memory_short" in metrics_port.problems(server)
    assert metrics_port.scrape(server)["keel_memory_closed_clients_total"] > 0

    target.close_clients()
    c = target.client()
    wait_for(lambda: memory(c, "mem_pool_client_buffers") < MB)
    assert c("CONFIG", "RESETSTAT") == "OK"
    assert memory(c, "memory_closed_clients") == 0


def test_a_client_that_is_closed_for_its_reply_is_counted(start):
    target = full_cache(start)
    with pytest.raises(DISCONNECTED):
        target.client().pipeline([["MULTI"], ["SUBSCRIBE", "news"], *[["GET", HOT]] * 50_000, ["EXEC"]])
    assert memory(target.client(), "memory_closed_clients") == 1


# ---- Commands whose result or scratch space is as large as their input

TIGHT = {"memory-limit": "96mb", "maxmemory": "64mb", "save": ""}
EVERYWHERE = ("FROMLONLAT", 0, 0, "BYRADIUS", 10, "km")


def member_of(number, size=20_000):
    return b"%08d" % number + random.Random(number).randbytes(size)


def refuses(c, *command):
    """Runs the command alone, in a transaction and in a script, which must all fail without storing anything."""
    replies = [c(*command)]
    assert (c("MULTI"), c(*command)) == ("OK", "QUEUED")
    replies += c("EXEC") + [c("EVAL", "return redis.call(unpack(ARGV))", 0, *command)]
    assert c("GET", "target") == b"old"
    return all(isinstance(reply, Error) and re.match("OOM .*memory-limit", reply) for reply in replies)


@pytest.mark.parametrize("add, refused, fitting", [
    (("GEOADD", "large", 0, 0),
     [("ZRANGESTORE", "target", "large", 0, -1), ("ZUNIONSTORE", "target", 1, "large"), ("ZUNION", 1, "large"),
      ("ZINTERSTORE", "target", 1, "large"), ("ZDIFFSTORE", "target", 2, "large", "none"),
      ("GEOSEARCHSTORE", "target", "large", *EVERYWHERE), ("ZPOPMIN", "large", 2500),
      ("ZMPOP", 1, "large", "MAX", "COUNT", 9999), ("BZMPOP", 0, 1, "large", "MAX", "COUNT", 9999)],
     [(("ZRANGESTORE", "target", "large", 0, 199), 200), (("ZINTERCARD", 2, "large", "large"), 2500),
      (("GEOSEARCHSTORE", "target", "large", *EVERYWHERE, "COUNT", 100), 100)]),
    (("SADD", "large"),
     [("SUNIONSTORE", "target", "large"), ("SINTERSTORE", "target", "large"), ("SDIFFSTORE", "target", "large", "none"),
      ("SUNION", "large", *"abcd"), ("SUNIONCARD", 5, "large", *"abcd"), ("SPOP", "large", 2499)],
     [(("SUNIONCARD", 2, "large", "large"), 2500), (("SDIFFSTORE", "target", "large", "large"), 0)]),
    (("RPUSH", "large"),
     [("SORT", "large", "ALPHA"), ("SORT", "large", "ALPHA", "STORE", "target"), ("SORT", "large", "BY", "weight:*"),
      ("SORT", "large", "BY", "nosort", "STORE", "target"), ("DUMP", "large"), ("RPOP", "large", 2500),
      ("LMPOP", 1, "large", "LEFT", "COUNT", 9999), ("BLMPOP", 0, 1, "large", "LEFT", "COUNT", 9999)],
     [(("SORT", "large", "BY", "nosort", "LIMIT", 0, 200, "STORE", "target"), 200), (("LLEN", "large"), 2500),
      (("LPOP", "large", 100), [member_of(number) for number in range(100)])]),
], ids=["sorted set", "set", "list"])
def test_a_result_that_does_not_fit_is_refused(start, add, refused, fitting):
    with start(TIGHT).client() as c:
        for number in range(2500):
            assert not isinstance(c(*add, member_of(number)), Error)
        assert c("SET", "target", "old") == "OK"
        for command in refused:
            assert refuses(c, *command), command
        for command, reply in fitting:
            wait_for(lambda: c(*command) == reply)  # refused results are freed in the background


@with_and_without_threads
def test_a_read_whose_reply_does_not_fit_gets_an_error_between_the_other_replies(start, threads):
    with start({**TIGHT, **threads}).client() as c:
        for number in range(2500):
            c("XADD", "stream", "*", "field", member_of(number))
        assert (c("SET", "target", "old"), c("HSET", "hash", "field", VALUE)) == ("OK", 1)
        for command in ("XREAD", "STREAMS", "stream", 0), ("HMGET", "hash", *["field"] * 5000):
            assert refuses(c, *command), command
            before, refused, after = c.pipeline([("HGET", "hash", "field"), command, ("GET", "target")])
            assert (before, refused.code, after) == (VALUE, "OOM", b"old")
        assert memory(c, "memory_closed_clients") == 0


@pytest.mark.parametrize("position, options", [(">", ()), (">", ("NOACK",)), (">", ("CLAIM", 0)), (0, ())])
def test_xreadgroup_delivers_as_many_entries_as_fit(start, position, options):
    with start(TIGHT).client() as c:
        ids = [c("XADD", "stream", "*", "field", member_of(number)) for number in range(2500)]
        assert c("XGROUP", "CREATE", "stream", "group", 0) == "OK"
        if position == 0 or "CLAIM" in options:
            while c("XREADGROUP", "GROUP", "group", "me", "COUNT", 100, "STREAMS", "stream", ">"):
                pass
        batches = []
        while (reply := c("XREADGROUP", "GROUP", "group", "me", *options, "STREAMS", "stream", position)) and reply[0][1]:
            batches.append([entry[0] for entry in reply[0][1]])
            c("XACK", "stream", "group", *batches[-1])
        assert len(batches) > 1 and sum(batches, []) == ids


def test_a_long_slowlog_drops_its_oldest_entries(start):
    with start({**TIGHT, "slowlog-log-slower-than": 0, "slowlog-max-len": 1_000_000}).client() as c:
        for _ in range(20):
            c.pipeline([("EXISTS", *["x" * 128] * 30)] * 1000)
        assert 128 < c("SLOWLOG", "LEN") < 1000
        assert c("SLOWLOG", "GET", 1)[0][3] == [b"SLOWLOG", b"LEN"]
        assert memory(c, "used_memory") < 16 * MB


def test_dump_and_lcs_of_a_large_string_are_refused_unless_they_fit(start):
    with start(TIGHT).client() as c:
        assert c("MSET", "target", "old", "short", "x") == "OK"
        assert c("SETRANGE", "large", 50 * MB - 1, "x") == 50 * MB
        assert len(c("DUMP", "large")) < 2 * MB
        for number in range(50):
            assert c("SETRANGE", "large", number * MB, member_of(number, MB - 8)) == 50 * MB
        assert refuses(c, "DUMP", "large")
        assert refuses(c, "LCS", "large", "short")


# ---- redis-py, which sends a whole pipeline before it reads

@pytest.fixture
def redis():
    return pytest.importorskip("redis")


def pipeline_of(redis, target, transaction=False):
    return redis.Redis(port=target.server.port, socket_timeout=hang_timeout(120)).pipeline(transaction=transaction)


@with_and_without_threads
def test_a_redis_py_pipeline_whose_replies_exceed_the_pool_finishes(start, redis, threads):
    target = full_cache(start, threads)
    evicted = stat(target.client(), "evicted_keys")
    pipeline = pipeline_of(redis, target)
    for _ in range(10_000):
        pipeline.get(HOT).exists("x" * 500)
    assert pipeline.execute() == [VALUE, 0] * 10_000
    assert stat(target.client(), "evicted_keys") == evicted


def test_a_redis_py_pipeline_whose_requests_exceed_the_pool_finishes(start, redis):
    pipeline = pipeline_of(redis, full_cache(start))
    for number in range(10_000):
        pipeline.set(cache_key(number), VALUE, ex=100_000)
    assert all(pipeline.execute())


@pytest.mark.parametrize("writes, error", [(False, "the reply of this transaction does not fit"), (True, "was executed, but its reply")])
def test_a_redis_py_transaction_whose_replies_exceed_the_pool_gets_an_error(start, redis, writes, error):
    target = full_cache(start)
    assert target.client()("SET", "small", "x" * 2000) == "OK"
    pipeline = pipeline_of(redis, target, transaction=True)
    for _ in range(60_000):
        pipeline.get("small")
    if writes:
        pipeline.incr("counter")
    with pytest.raises(redis.ResponseError, match=error):
        pipeline.execute()
    assert pipeline.get("counter").execute() == [b"1" if writes else None]
    assert memory(target.client(), "memory_closed_clients") == 0


@pytest.mark.parametrize("transaction", [False, True], ids=["pipeline", "transaction"])
def test_a_redis_py_pipeline_whose_requests_and_replies_exceed_the_pool_fails_without_hanging(start, redis, transaction):
    target = full_cache(start)
    pipeline = pipeline_of(redis, target, transaction)
    for _ in range(10_000):
        pipeline.echo(VALUE)
    with pytest.raises(redis.ConnectionError):
        pipeline.execute()
    assert "because memory-limit is reached" in target.server.log()
    assert target.client()("GET", HOT) == VALUE
