# SPDX-License-Identifier: BSD-3-Clause
"""Hashes that share their field names take less memory, and behave like any others."""
import random
import shutil

import pytest

import metrics_port
import peers
from clusters import cluster, id_of, order, slot_of
from group import primary, replica_of
from keel import Error, info_of, keel_only, wait_for
from model_store import BEHIND, start_store
from site_harness import PREFIX, form_group, pairs
from slicing import finish_snapshot, stat
from tiers import ROOMY, cool_all, tier_of

pytestmark = keel_only

SEED = 105
NAMES = ["identifier", "display_name", "email_address", "7", "created_at", "biography"]


def fields(number, biography="short"):
    values = [number, "name %d" % number, "u%d@example.com" % number, -number, 1_700_000_000 + number, biography]
    return [str(word).encode() for pair in zip(NAMES, values) for word in pair]


def objects(count=200, prefix="user:"):
    """Every other one has a value that Redis would not pack."""
    return {"%s%d" % (prefix, i): fields(i, "x" * 200 if i % 2 else "short") for i in range(count)}


def write(c, data):
    assert c.pipeline(["HSET", key, *words] for key, words in data.items()) == [len(words) // 2 for words in data.values()]


def read(c, data):
    return dict(zip(data, c.pipeline(["HGETALL", key] for key in data)))


def form_of(c, key):
    return c("DEBUG", "OBJECT", key).split("hash_form:")[1]


def test_objects_take_less_memory_and_report_the_encodings_of_redis(start):
    usage = {}
    for setting in ("no", "yes"):
        with start({"hash-shapes": setting}).client() as c:
            write(c, objects())
            assert read(c, objects()) == objects()
            assert [c("OBJECT", "ENCODING", key) for key in ("user:198", "user:199")] == [b"listpack", b"hashtable"]
            usage[setting] = c("MEMORY", "USAGE", "user:198")
            assert stat(c, "hash_shapes") == (setting == "yes")
            assert (stat(c, "hash_shaped_keys") > 180) == (setting == "yes")
    assert usage["yes"] < 0.7 * usage["no"]


def random_command(rng):
    key = "k%d" % rng.randrange(30)
    name = rng.choice(NAMES)
    value = rng.choice([rng.randrange(1000), "v" * rng.randrange(60), "v" * rng.randrange(64), "w" * rng.choice([64, 65, 900])])
    return rng.choice([
        ["HSET", key, *fields(rng.randrange(100))], ["HSET", key, *fields(1)[:6]], ["HSET", key, name, value],
        ["HSET", key, "extra", 1, name, value, "extra", 2], ["HSETNX", key, name, value], ["HDEL", key, name, rng.choice(NAMES)],
        ["HINCRBY", key, name, 3], ["HINCRBYFLOAT", key, name, 0.5], ["HGETDEL", key, "FIELDS", 1, name],
        ["HMGET", key, *NAMES, "none"], ["HSTRLEN", key, name], ["HLEN", key], ["HEXISTS", key, name],
        ["HSETEX", key, "FIELDS", 2, name, value, "extra", 3], ["HGETEX", key, "PERSIST", "FIELDS", 1, name],
        ["COPY", key, "k%d" % rng.randrange(30), "REPLACE"], ["OBJECT", "ENCODING", key], ["DEL", key],
        ["HGETALL", key], ["HKEYS", key], ["HVALS", key], ["HSCAN", key, 0, "MATCH", "*name*"], ["DUMP", key],
    ])


@pytest.mark.parametrize("sightings", [1, 8])
def test_replies_and_dumps_are_those_of_hashes_without_shapes(start, sightings):
    rng = random.Random(SEED)
    shaped = 0
    with start({"hash-shape-sightings": sightings}).client() as c, start({"hash-shapes": "no"}).client() as plain:
        for _ in range(10):
            commands = [random_command(rng) for _ in range(600)]
            assert list(map(repr, c.pipeline(commands))) == list(map(repr, plain.pipeline(commands)))
            assert c("DEBUG", "DIGEST") == plain("DEBUG", "DIGEST")
            shaped += stat(c, "hash_shaped_keys")
            assert c("DEBUG", "RELOAD") == plain("DEBUG", "RELOAD") == "OK"
    assert shaped > 0


def test_a_field_ttl_and_the_setting_take_the_shape_away(start):
    with start().client() as c:
        write(c, objects())
        for key in ("user:100", "user:101"):
            assert c("HEXPIRE", key, 1000, "FIELDS", 1, "7") == [1]
            assert sorted(c("HGETALL", key)) == sorted(objects()[key])
        c("CONFIG", "SET", "hash-shapes", "no")
        c.pipeline([["HSET", "user:102", "7", 0], ["HSET", "user:104", "new", 0], ["HSET", "fresh", *fields(1)]])
        forms = [form_of(c, key) for key in ("user:100", "user:101", "user:102", "user:104", "fresh")]
        assert forms == ["packed_timed", "table", "shaped", "packed", "packed"]
        assert c("HRANDFIELD", "user:102").decode() in NAMES
        assert sorted(c("HRANDFIELD", "user:103", 9)) == sorted(name.encode() for name in NAMES)


def test_maps_get_no_shapes(start):
    with start().client() as c:
        c.pipeline(["HSET", "map:%d" % (i % 500), "session:%d" % i, i] for i in range(20_000))
        assert stat(c, "hash_shapes") == 0


@pytest.mark.parametrize("removal", ["FLUSHALL SYNC", "FLUSHALL ASYNC", "expiry", "eviction", "failed RESTORE"])
def test_removed_hashes_release_their_shape(start, removal):
    with start({"maxmemory-policy": "allkeys-lru"}).client() as c:
        data = objects()
        write(c, data)
        if removal == "expiry":
            c.pipeline(["PEXPIRE", key, 1] for key in data)
        elif removal == "eviction":
            c("CONFIG", "SET", "maxmemory", 1)
        elif removal == "failed RESTORE":
            c("DEBUG", "SET-SKIP-CHECKSUM-VALIDATION", 1)
            dump = c("DUMP", "user:100")
            assert c("RESTORE", "bad", 0, dump[:-10] + b"trailing" + dump[-10:]).code == "ERR"
            c("DEL", *data)
        else:
            c(*removal.split())
        wait_for(lambda: stat(c, "hash_shaped_keys") == 0 and c("DBSIZE") == 0)
        assert stat(c, "hash_shapes") == 1


def test_a_slot_migration_shapes_the_hashes_on_the_target(start):
    nodes = cluster(start, 2)
    slot = slot_of("{b}")
    assert slot < 8192
    data = objects(prefix="{b}")
    with nodes[0].client() as source, nodes[1].client() as target:
        write(source, data)
        order(nodes[0], "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", id_of(nodes[1]))
        wait_for(lambda: stat(source, "hash_shaped_keys") == 0 and read(target, data) == data, 20)
        assert stat(target, "hash_shaped_keys") > 180


def test_a_snapshot_has_the_names_of_hashes_that_change_meanwhile(start, snapshot_method):
    data = objects(1000)
    server = start({"save": "", "slice-delay": 20_000})
    with server.client() as c:
        write(c, data)
        c("BGSAVE")
        c.pipeline(["HDEL", key, "email_address"] for key in data)
        finish_snapshot(c)
    with server.restart().client() as c:
        assert read(c, data) == data


def test_the_tier_keeps_the_order_and_the_encoding(start):
    with start(ROOMY).client() as c:
        data = {"user:%d" % i: fields(i, "x" * 200) + [word for k in range(20) for word in (b"f%d" % k, b"y" * 60)]
                for i in range(50)}
        write(c, data)
        data["user:49"][11] = b"short"
        c("HSET", "user:49", "biography", "short")
        cool_all(c)
        assert tier_of(c, "user:49") != "hot"
        wait_for(lambda: stat(c, "hash_shaped_keys") == 0)
        assert read(c, data) == data
        c("HSET", "user:49", "7", 0)
        assert c("OBJECT", "ENCODING", "user:49") == b"hashtable" and form_of(c, "user:49") == "shaped_long"


def test_search_and_the_change_feed_see_the_names(start):
    with start({"namespace": "users user: feed changes feed-values 4kb"}).client() as c:
        write(c, objects(100))
        c("FT.CREATE", "i", "PREFIX", 1, "user:", "SCHEMA", "identifier", "NUMERIC")
        c("HSET", "user:new", *fields(5000))
        assert form_of(c, "user:new") == "shaped"
        assert c("FT.SEARCH", "i", "@identifier:[98 98]") == [1, b"user:98", fields(98)]
        assert c("FT.SEARCH", "i", "@identifier:[5000 5000]") == [1, b"user:new", fields(5000)]
        assert b"email_address" in repr(c("XREVRANGE", "changes", "+", "-", "COUNT", 1)).encode()


def test_a_backing_store_loads_and_saves_shaped_rows(start):
    store = start_store(start, BEHIND, "type hash", {"hash-shape-sightings": 1})
    row = pairs(fields(1))
    store.rows.update({"s:1": dict(row), "s:2": dict(row)})
    assert pairs(store("HGETALL", "s:1")) == row and form_of(store, "s:1") == "shaped"
    assert store("HSET", "s:2", "7", "new") == 0 and store.sync() == 0
    assert store.rows == {"s:1": row, "s:2": {**row, b"7": b"new"}}


def test_sites_merge_the_fields_of_shaped_hashes(start):
    group = form_group(start, config={"hash-shape-sightings": 1})
    first, second = group
    key = PREFIX + "user"
    first("HSET", key, *fields(1))
    group.converge()
    with group.partitioned(first):
        first("HDEL", key, "7")
        second("HSET", key, "plan", "pro")
    group.converge()
    expected = {name: value for name, value in pairs(fields(1)).items() if name != b"7"} | {b"plan": b"pro"}
    assert all(pairs(site("HGETALL", key)) == expected and form_of(site, key) == "shaped" for site in group)


@pytest.mark.parametrize("shapes, share_of_maps", [(1, 0), (1000, 0), (1000, 0.5)])
def test_a_restart_and_a_replica_save_as_much(start, shapes, share_of_maps):
    rng = random.Random(SEED)
    server = primary(start, {"save": ""})
    with server.client() as c:
        for batch in range(60):
            kinds = [rng.getrandbits(40) if rng.random() < share_of_maps else rng.randrange(shapes) for _ in range(1000)]
            write(c, {"%d:%d" % (batch, i): [*fields(i), "kind %d" % kind, 1] for i, kind in enumerate(kinds)})
        shaped = stat(c, "hash_shaped_keys")
        assert shaped > 60_000 * (1 - share_of_maps) - 15 * shapes - 500
        c("SAVE")
    for copy in (server.restart(), replica_of(start, server)):
        with copy.client() as c:
            wait_for(lambda: c("DBSIZE") == 60_000, 30)
            assert stat(c, "hash_shaped_keys") > shaped - 600


@pytest.mark.parametrize("config", [{}, {"appendonly": "yes", "aof-use-rdb-preamble": "no"}], ids=["rdb", "aof"])
def test_a_restart_keeps_shapes_that_are_too_rare_to_be_learned_again(start, config):
    server = start(config)
    with server.client() as c:
        for kind in range(200):
            write(c, {"%d:%d" % (kind, i): [*fields(i), "kind %d" % kind, 1] for i in range(10)})
            c("DEL", *("%d:%d" % (kind, i) for i in range(8)))
        assert stat(c, "hash_shaped_keys") == 400
        c("BGREWRITEAOF" if config else "BGSAVE")
        finish_snapshot(c)
    with server.restart().client() as c:
        assert stat(c, "hash_shaped_keys") == 400


def test_rewritten_maps_get_no_shapes(c):
    for _ in range(20):
        c.pipeline(request for i in range(300) for request in (["DEL", i], ["HSET", i, f"sku:{i}", 1, f"sku:{i + 1000}", 2]))
    assert stat(c, "hash_shapes") < 10  # the filter has collisions


def test_the_limit_of_the_table_holds_during_a_load(start):
    server = start({"maxmemory": "16mb", "hash-shape-sightings": 1, "appendonly": "yes", "auto-aof-rewrite-percentage": 0})
    with server.client() as c:
        write(c, {"k%d" % i: [*fields(i), b"only %d" % i, b"1"] for i in range(9000)})
        before = stat(c, "hash_shapes_bytes")
    with server.restart().client() as c:
        assert stat(c, "hash_shapes_bytes") == before < 200_000


def test_a_full_table_is_reported_and_loses_no_data(start):
    server = start(metrics_port.monitored({"maxmemory": "16mb", "hash-shape-sightings": 1}))
    data = {"k%d" % i: [*fields(i), b"only %d" % i, b"1"] for i in range(9000)}
    with server.client() as c:
        write(c, data)
        assert stat(c, "hash_shapes_refused") > 0 and read(c, data) == data
        assert "hash_shapes_full" in metrics_port.problems(server)
        c("FLUSHALL")
        wait_for(lambda: "hash_shapes_full" not in metrics_port.problems(server), 10)


@pytest.mark.parametrize("peer", peers.NAMES)
def test_peers_load_the_snapshot(start, peer):
    binary = peers.binary(peer)
    server = start()
    with server.client() as c:
        write(c, objects())
        c("SAVE")
    other = start({"save": ""}, binary=binary)
    shutil.copy(server.file("dump.rdb"), other.file("dump.rdb"))
    with other.restart().client() as c:
        for key, words in read(c, objects()).items():
            assert sorted(words) == sorted(objects()[key])
        assert [c("OBJECT", "ENCODING", key) for key in ("user:198", "user:199")] == [b"listpack", b"hashtable"]


@pytest.mark.parametrize("limit", [{"maxmemory": "8mb"}, {"namespace": "objects h: maxmemory 4mb policy noeviction"}],
                         ids=["server", "namespace"])
@pytest.mark.parametrize("command", ["HEXPIRE", "HGETEX", "HDEL"])
def test_hashes_that_lose_their_shape_stay_near_the_limit(start, limit, command):
    names = ["customer_profile_attribute_%02d" % i for i in range(30)]
    fields = [word for name in names for word in (name, 1)]
    rng = random.Random(1)
    options = {"HEXPIRE": [9999, "FIELDS", 4], "HGETEX": ["EX", 9999, "FIELDS", 4], "HDEL": []}[command]
    with start(limit).client() as c:
        count = 0
        while not isinstance(c.pipeline(["HSET", "h:%d" % i, *fields] for i in range(count, count + 1000))[-1], Error):
            count += 1000
        replies = c.pipeline([command, "h:%d" % i, *options, *rng.sample(names, 4)] for i in range(count))
        assert not isinstance(replies[0], Error) and replies[-1].code == "OOM"
        assert int(info_of(c, "memory")["used_memory_dataset"]) < 14 << 20 and c("DEL", "h:%d" % (count - 1)) == 1


@pytest.mark.parametrize("limit", [{"maxmemory": "12mb"}, {"memory-limit": "64mb", "maxmemory": "auto", "maxmemory-policy": "allkeys-lru"}],
                         ids=["noeviction", "memory-limit"])
def test_a_transaction_is_refused_if_its_hashes_would_not_fit_without_their_shape(start, limit):
    names = ["customer_profile_attribute_%02d" % i for i in range(60)]
    with start(limit).client() as c:
        c("HSET", "h", *(word for name in names for word in (name, 1)))
        c("EVAL", "for i = 1, 30000 do redis.call('HSET', i, unpack(redis.call('HGETALL', 'h'))) end", 0)

        def expire(keys):
            return c.pipeline([["MULTI"], *(["HEXPIRE", key, 9999, "FIELDS", 1, names[0]] for key in keys), ["EXEC"]])[-1]
        assert "OOM" in expire(range(1, 30001)) and c("HTTL", 1, "FIELDS", 1, names[0]) == [-1]
        assert len(expire([30000] * 5000)) == 5000
