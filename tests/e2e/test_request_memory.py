# SPDX-License-Identifier: BSD-3-Clause
"""The request budget: a request's scratch space and unfinished reply are bounded, and evict no data."""
import contextlib
import json
import pathlib
import re

import pytest

from keel import keel_only, wait_for
from resp import Error
from slicing import HOLD_US, set_delay, stat, wait_for_blocked

pytestmark = keel_only

MB = 1 << 20
REPLY_TOO_LARGE = "ERR the reply would be larger than %d bytes"
# ARGV[1] series with ARGV[2] samples each. Series whose numbers are equal modulo ARGV[3] have the same timestamps.
FILL_SERIES = """
for i = 0, ARGV[1] - 1 do
  local key, words = string.format('s%05d', i), {}
  redis.call('ts.create', key, 'labels', 't', 'x')
  for j = 0, ARGV[2] - 1 do
    words[3 * j + 1], words[3 * j + 2], words[3 * j + 3] = key, j * ARGV[3] + i % ARGV[3], (i + j) % 10
  end
  redis.call('ts.madd', unpack(words))
end"""
EMPTY_BUCKETS = "TS.RANGE sparse - + AGGREGATION avg 1 EMPTY".split()


@pytest.fixture
def server(start):
    """One per test, because its counters and its peak memory are checked."""
    return start()


def limit_memory(c, headroom, policy="allkeys-lru"):
    assert c("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", stat(c, "used_memory") + headroom) == "OK"


def limit_output(c, limit):
    assert c("CONFIG", "SET", "client-output-buffer-limit", "normal %d 0 0" % limit) == "OK"


def fill_sparse(c):
    assert c.pipeline([["TS.ADD", "sparse", time, 1] for time in (0, 1_900_000)]) == [0, 1_900_000]


@contextlib.contextmanager
def peak_growth_below(server, limit):
    def peak():
        return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path("/proc/%d/status" % server.pid).read_text())[1]) * 1024
    before = peak()
    yield
    assert peak() - before < limit


@contextlib.contextmanager
def cancelled_read(server, c, *words):
    with server.client() as reader:
        reader_id = reader("CLIENT", "ID")
        reader.send(*words)
        wait_for_blocked(c, 1)
        yield lambda: int(re.search(rb"tot-mem=(\d+)", c("CLIENT", "LIST", "ID", reader_id))[1])
        assert c("CLIENT", "KILL", "ID", reader_id) == 1
    wait_for(lambda: stat(c, "mem_pool_long_reads") == 0)


def assert_writes_are_unaffected(c):
    assert c("SET", "other", "value") == "OK"
    assert stat(c, "evicted_keys") == 0


# ---- GROUPBY

def test_groupby_needs_no_memory_per_timestamp(server, c):
    c("EVAL", FILL_SERIES, 0, 50, 2000, 50)
    limit_memory(c, 5 * MB)
    assert c("CONFIG", "SET", "maxmemory-clients", 5 * MB) == "OK"  # includes the scratch space
    [[_, _, rows]] = c(*"TS.MRANGE - + FILTER t=x GROUPBY t REDUCE max".split())
    assert rows == [[time, str((time % 50 + time // 50) % 10)] for time in range(100_000)]
    assert_writes_are_unaffected(c)


def test_a_group_that_needs_several_passes(c):
    series, samples, phases = 9000, 2, 7
    c("EVAL", FILL_SERIES, 0, series, samples, phases)
    columns = [[(i + time // phases) % 10 for i in range(time % phases, series, phases)] for time in range(samples * phases)]
    reducers = {"avg": lambda values: sum(values) / len(values), "range": lambda values: max(values) - min(values),
                "var.p": lambda values: sum(v * v for v in values) / len(values) - (sum(values) / len(values)) ** 2}
    for name, reduce in reducers.items():
        [[_, _, rows]] = c("TS.MREVRANGE", "-", "+", "COUNT", 10, "FILTER", "t=x", "GROUPBY", "t", "REDUCE", name)
        assert [time for time, _ in rows] == list(range(13, 3, -1))
        assert [float(value) for _, value in rows] == pytest.approx([reduce(columns[time]) for time, _ in rows])


# ---- Sliced reads and maxmemory

@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
def test_an_unfinished_reply_does_not_count_for_maxmemory(server, c, policy):
    c("RPUSH", "list", *["x" * 1000] * 5000)
    set_delay(c, HOLD_US)
    limit_memory(c, MB, policy)
    with cancelled_read(server, c, "LRANGE", "list", 0, -1):
        # A script cannot wait for the reader, so the rest of the reply is built first.
        assert c("EVAL", "return redis.call('rpush', 'list', 'x')", 0) == 5001
        assert_writes_are_unaffected(c)
        assert stat(c, "mem_not_counted_for_evict") > 4 * MB


def test_the_scratch_space_of_a_query_counts_for_its_client_only(server, c):
    fill_sparse(c)
    c("TS.ALTER", "sparse", "LABELS", "t", "x")
    set_delay(c, 2000)
    limit_memory(c, MB // 2)
    with cancelled_read(server, c, *"TS.MRANGE - + AGGREGATION avg 1 EMPTY FILTER t=x".split()) as reader_memory:
        wait_for(lambda: reader_memory() > MB or stat(c, "evicted_keys") > 0, 60)
        assert_writes_are_unaffected(c)


def test_the_copies_that_a_query_keeps_do_not_count_for_maxmemory(server, c):
    keys = ["s%d" % i for i in range(1000)]
    c.pipeline([["TS.ADD", key, 1, 1, "LABELS", "t", "x", "text", key * 500] for key in keys])
    set_delay(c, HOLD_US)
    limit_memory(c, MB)
    with cancelled_read(server, c, "TS.MGET", "FILTER", "t=x"):
        c.pipeline([["TS.ADD", key, 2, 1] for key in keys])
        assert_writes_are_unaffected(c)


# ---- Finished replies and maxmemory

LARGE_REPLIES = {
    "at once": [["MGET", *["short"] * 2000]],
    "sliced": [["LRANGE", "list", 0, -1]],
    "transaction": [["MULTI"], *[["GET", "short"]] * 2000, ["EXEC"]],
    "one string": [["HGET", "hash", "field"]],  # the allocator rounds it up to 20 MB
}


def send_without_reading(c, reader, requests):
    def has_reply():
        return int(re.search(rb"omem=(\d+)", c("CLIENT", "LIST", "ID", reader_id))[1]) > 2 * MB
    reader_id = reader("CLIENT", "ID")
    for words in requests:
        reader.send(*words)
    wait_for(lambda: has_reply() and stat(c, "blocked_clients") == 0, 60)


@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
@pytest.mark.parametrize("kind", LARGE_REPLIES)
def test_one_large_reply_does_not_count_for_maxmemory(server, c, kind, policy):
    c("SET", "short", "x" * 10_000)
    if kind == "sliced":
        c.pipeline([["RPUSH", "list", "x" * 10_000]] * 2000)
    if kind == "one string":
        c("HSET", "hash", "field", "x" * 17 * MB)
    limit_memory(c, MB, policy)
    for reads in (True, False):
        with server.client() as reader:
            send_without_reading(c, reader, LARGE_REPLIES[kind])
            assert_writes_are_unaffected(c)
            assert stat(c, "mem_not_counted_for_evict") > 2 * MB
            if reads:
                reader.raw(len(LARGE_REPLIES[kind]))
                wait_for(lambda: stat(c, "mem_not_counted_for_evict") < MB, 30)
        wait_for(lambda: stat(c, "connected_clients") == 1, 30)
        assert_writes_are_unaffected(c)


@pytest.mark.parametrize("clients", [[LARGE_REPLIES["at once"]] * 2, [[["GET", "short"]] * 2000]], ids=["second reply", "pipeline"])
def test_further_output_does_not_count_for_maxmemory(server, c, clients):
    c("SET", "short", "x" * 10_000)
    limit_memory(c, MB, "noeviction")
    with contextlib.ExitStack() as stack:
        for requests in clients:
            send_without_reading(c, stack.enter_context(server.client()), requests)
        assert stat(c, "mem_pool_client_buffers") > 2 * MB
        assert_writes_are_unaffected(c)


def test_a_value_that_a_reply_refers_to_counts_for_maxmemory(server, c):
    c("SET", "long", "x" * 20 * MB)
    limit_memory(c, -MB, "noeviction")
    with server.client() as reader:
        send_without_reading(c, reader, [["GET", "long"]])
        assert c("SET", "other", "value").code == "OOM"


def test_the_sent_part_of_a_reply_leaves_no_room_above_maxmemory(server, c):
    c("MSET", "short", "x" * 10_000, "long", "x" * MB)
    limit_memory(c, 2 * MB, "noeviction")
    with server.client() as reader:
        send_without_reading(c, reader, [["MGET", *["short"] * 2000, *["long"] * 100]])
        assert_writes_are_unaffected(c)
        reader.exactly(21 * MB)
        assert c("SETRANGE", "filler", 3 * MB, "x") == 3 * MB + 1
        assert c("SET", "other", "value").startswith("OOM")


# ---- The output limit

def test_the_output_limit_stops_a_query(server, c):
    fill_sparse(c)
    limit_output(c, 2 * MB)
    limit_memory(c, 5 * MB)
    assert c(*EMPTY_BUCKETS).startswith(REPLY_TOO_LARGE % (2 * MB))
    assert c.pipeline([["MULTI"], EMPTY_BUCKETS, ["EXEC"]])[-1][0].startswith(REPLY_TOO_LARGE % (2 * MB))
    assert_writes_are_unaffected(c)


def test_the_output_limit_closes_a_client_before_its_sliced_reply_ends(server, c):
    c("RPUSH", "list", *["x" * 1000] * 5000)
    limit_output(c, MB)
    set_delay(c, 1)
    with server.client() as reader:
        reader.send("LRANGE", "list", 0, -1)
        assert reader.closed_within(60)
    assert (stat(c, "client_output_buffer_limit_disconnections"), stat(c, "total_sliced_commands_cancelled")) == (1, 1)


@pytest.mark.parametrize("words", [["MGET", *["string"] * 20_000], ["HMGET", "hash", *["field"] * 20_000],
                                   ["JSON.MGET", *["json"] * 20_000, "$"], ["SORT", "list", "GET", "string*"]],
                         ids=lambda words: words[0])
def test_the_output_limit_stops_a_reply_that_repeats_a_value(server, c, words):
    value = "x" * 10_000
    c.pipeline([["MSET", "string", value, "string1", value], ["HSET", "hash", "field", value],
                ["JSON.SET", "json", "$", json.dumps(value)], ["RPUSH", "list", *[1] * 20_000]])
    limit_output(c, MB)
    with peak_growth_below(server, 100 * MB):
        assert c(*words).startswith(REPLY_TOO_LARGE % MB)


def test_many_values_keep_their_order(c):
    names = range(1000)
    pairs = [word for name in names[::2] for word in (name, -name)]
    c.pipeline([["MSET", *pairs], ["HSET", "hash", *pairs]])
    assert c("MGET", *names) == c("HMGET", "hash", *names) == [None if name % 2 else b"%d" % -name for name in names]


def test_the_output_limit_does_not_apply_to_what_a_script_reads(c):
    fill_sparse(c)
    limit_output(c, 100_000)
    assert c("EVAL", "return #redis.call(unpack(ARGV))", 0, *EMPTY_BUCKETS, "COUNT", 20_000) == 20_000


def test_sort_counts_results_that_are_empty(c):
    c("RPUSH", "list", *[1] * 100_000)
    assert c("SORT", "list", *["GET", "x"] * 1000, "STORE", "out").startswith("ERR the request would need more than")


# ---- JSON

def test_the_keys_of_one_command_share_the_limit_on_steps(c):
    path = "$..*.." + "a" * 60_000  # a long name costs many steps, and little time
    keys = ["k%d" % i for i in range(20)]
    c.pipeline([["JSON.SET", key, "$", '{"%s":1,"x":%s}' % (path[6:], "[" * 20 + "]" * 20)] for key in keys])
    assert c("JSON.MGET", keys[0], path) == [b"[]"]
    assert c("JSON.MGET", *keys, path).startswith("ERR JSONPath needs too many")
    assert c("JSON.MGET", *keys[:1] * 20, path).startswith("ERR JSONPath needs too many")
    path = "$.x..*..['%s',0]" % path[6:]
    assert c("JSON.MSET", *[word for key in keys for word in (key, path, 1)]).startswith("ERR JSONPath needs too many")
    assert c("JSON.MSET", keys[0], path, 1) == "OK"


def test_the_limit_on_steps_grows_with_the_keys(c):
    keys = ["k%d" % i for i in range(600)]
    c.pipeline([["JSON.SET", key, "$", '["a"]'] for key in keys])
    assert c("JSON.MGET", *keys, "$[?@ =~ '%s']" % "|".join("a" * 50)) == [b'["a"]'] * len(keys)


def test_the_locations_of_matches_are_bounded(server, c):
    values, depth = 320_000, 120
    c("JSON.SET", "deep", "$", "[" * depth + ",".join("0" * values) + "]" * depth)
    with peak_growth_below(server, 100 * MB):
        assert c("JSON.GET", "deep", "$" + "[0]" * (depth - 1) + "[*]").count(b"0") == values
    assert c("JSON.NUMINCRBY", "deep", "$..*", 1) == Error("ERR JSONPath has too many matches")


def test_each_document_of_json_mget_raises_the_budget_once(c):
    text = json.dumps("x" * MB)
    keys = ["doc%d" % i for i in range(140)]
    assert set(c.pipeline(["JSON.SET", key, "$", text] for key in keys)) == {"OK"}
    assert len(c("JSON.MGET", *keys, ".")) == len(keys)
    assert isinstance(c("JSON.MGET", *[keys[0]] * len(keys), "."), Error)


def test_json_mget_compiles_a_pattern_once(start):
    pattern = "|".join("%08d-0000-0000-0000-000000000000" % i for i in range(10))
    keys = ["doc%d" % i for i in range(500)]
    with start().client() as c:
        c.pipeline(["JSON.SET", key, "$", '["other"]'] for key in keys)
        assert c("JSON.MGET", *keys, '$[?match(@, "%s")]' % pattern) == [b"[]"] * len(keys)


def test_the_buffer_of_a_long_request_does_not_double_near_maxmemory(c):
    elements = [b"%010000d" % i for i in range(430)]  # just over 4 MiB
    assert c("SET", "key", 1) == "OK"
    limit_memory(c, 7 * MB)
    assert c("RPUSH", "list", *elements) == len(elements)
    assert stat(c, "evicted_keys") == 0
    assert c("CONFIG", "SET", "maxmemory", 0) == "OK"
    assert c("LRANGE", "list", 0, -1) == elements


def test_info_reports_the_memory_that_maxmemory_counts(start):
    library = """#!lua name=hoard
    local kept = {}
    redis.register_function('keep', function() for i = 1, 40 do kept[i] = string.rep('x', 1000000) .. i end return #kept end)"""
    with start({"maxmemory": 20 * MB}).client() as c:
        assert (c("FUNCTION", "LOAD", library), c("FCALL", "keep", 0), c("SET", "k", 1)) == (b"hoard", 40, "OK")
        info = {name: int(value) for name, value in re.findall(r"(\w+):(\d+)\r", c("INFO", "memory").decode())}
        assert info["used_memory"] > 35 * MB
        assert info["used_memory"] - info["mem_not_counted_for_evict"] == info["mem_counted_for_evict"] < 10 * MB
        assert c("CONFIG", "SET", "maxmemory", info["mem_counted_for_evict"] // 2) == "OK"
        assert c("SET", "k", 2).code == "OOM"
