# SPDX-License-Identifier: BSD-3-Clause
"""Each write command on a key of a write mode is refused, or is saved and has the same effect as on a plain key."""
import itertools
import signal

import pytest

from group import digest, replica_of, restarted, together
from keel import keel_only
from model_store import BEHIND, THROUGH, Database, ModelConnector, marker, store_config
from resp import Error

pytestmark = keel_only
EMPTY_HLL = b"HYLL\x01" + bytes(10) + b"\x80\x7f\xff"
FUTURE = 9_000_000_000_000
# The store, the row, and requests for its key K.
ALLOWED = [
    ("s", b"10", ["APPEND K a", "BITFIELD K SET u8 0 1", "BITOP NOT K text", "BITOP OR K K text", "BITOP OR K missing", "DECR K",
                  "DECRBY K 2", "DEL K", "DEL missing K K", "DELEX K", "DELEX K IFEQ 10", "DELIFEQ K 10", "GETDEL K", "GETSET K a",
                  "INCR K", "INCRBY K 2", "INCRBYFLOAT K 0.5", "INCREX K", "MSET other EX K a K b", "MSETEX 1 K a", "MSETEX 1 K a XX",
                  "MSETEX 1 K EX KEEPTTL", "MSETNX K a", "SET K a", "SET K EX", "SET K a NX", "SET K a XX", "SET K a GET",
                  "SET K a KEEPTTL", "SET K a IFEQ 10", "SET K a IFNE EX", "SETBIT K 30 1", "SETNX K a", "SETRANGE K 1 abc", "UNLINK K",
                  "INCRBY K x", "DELIFEQ K 11", "BITFIELD K GET u8 0"]),
    ("s", EMPTY_HLL, ["PFADD K a", "PFMERGE K hll", "PFCOUNT K"]),
    ("h", {b"a": b"1", b"b": b"2"}, ["DEL K", "UNLINK K", "HDEL K a", "HDEL K a b", "HDEL K c", "HGETDEL K FIELDS 1 a",
                                     "HGETDEL K FIELDS 2 a b", "HINCRBY K a 2", "HINCRBYFLOAT K a 0.5", "HMSET K c 3", "HSET K a 3 EX 4",
                                     "HSETEX K FIELDS 1 EX 3", "HSETEX K KEEPTTL FIELDS 1 a 3", "HSETNX K a 3", "HSETNX K c 3"]),
]
GENERIC = ["COPY text K REPLACE", "EXPIRE K 100", "EXPIRE K -1", f"EXPIREAT K {FUTURE}", "MOVE K 1", "PERSIST K", "PEXPIRE K 100",
           f"PEXPIREAT K {FUTURE}", "RENAME K other", "RENAME text K", "RENAMENX text K", "RESTORE K 0 a REPLACE", "SORT missing STORE K",
           "SWAPDB 0 1", "LPUSH K a", "SADD K a", "ZADD K 1 a", "XADD K * a 1", "SUNIONSTORE K missing", "ZRANGESTORE K missing 0 1",
           "JSON.SET K $ 1", "BF.ADD K a", "TS.ADD K 1 1"]
REFUSED = {
    "s": GENERIC + ["GETEX K EX 100", "GETEX K PERSIST", "GETEX K PXAT 1", "INCREX K EX 100", "MSETEX 2 other a K a PX 100",
                    "PSETEX K 100 a", "SETEX K 100 a", "SET K a ex 100", "SET K a XX GET PX 100", f"SET K a EXAT {FUTURE}",
                    "SET K a PXAT 1", "HSET K a 1", "PFDEBUG TODENSE K"],
    "h": GENERIC + ["HEXPIRE K 100 FIELDS 1 a", f"HEXPIREAT K {FUTURE // 1000} FIELDS 1 a", "HGETEX K EX 100 FIELDS 1 a",
                    "HPERSIST K FIELDS 1 a", "HPEXPIRE K 0 FIELDS 1 a", f"HPEXPIREAT K {FUTURE} FIELDS 1 a",
                    "HSETEX K FXX PX 100 FIELDS 1 a 3", "SET K a", "MSET K a", "BITOP NOT K text", "PFADD K a"],
}


def directly(c, words):
    return c(*words)


def in_transaction(c, words):
    _, queued, result = c.pipeline([["MULTI"], words, ["EXEC"]])
    return queued if isinstance(queued, Error) else result if isinstance(result, Error) else result[0]


def in_script(c, words):
    keys = [word for word in words if word[1:2] == ":"]
    return c("EVAL", "return redis.pcall(unpack(ARGV))", len(keys), *keys, *words)


def with_level(c, words):
    return c("CONSISTENCY", "EVENTUAL", *words)


FORMS = (directly, in_transaction, in_script, with_level)


def on_key(request, key):
    return [key if word == "K" else word for word in request.split()]


def put(c, key, row):
    c("HSET", key, *itertools.chain(*row.items())) if isinstance(row, dict) else c("SET", key, row)


def start_stores(start, mode, config=None):
    server, database = start({**store_config(mode, names="sh"), **(config or {})}), Database()
    stores = [ModelConnector(server, database, name).ready() for name in "sh"]
    assert stores[0]("SET", "text", "abc") == "OK" and stores[0]("PFADD", "hll", "x") == 1
    return server, database, stores


def run_allowed(c, database, states):
    """Yields each key with its old row and the value of its plain twin, which has run the same request."""
    for name, row, requests in ALLOWED:
        for request, form, state in itertools.product(requests, FORMS, states):
            key = f"{name}:{request} {form.__name__} {state}"
            twin = "twin " + key
            if state != "absent":
                database.rows[key] = row
            if state in ("clean", "written"):
                put(c, twin, row)
            if state == "clean":
                assert c("TTL", key) > 0
            elif state == "written":
                put(c, key, row)
            elif state == "deleted":
                assert c("DEL", key) == 1
            assert form(c, on_key(request, key)) == form(c, on_key(request, twin)), key
            yield key, None if state == "absent" else row, c("HGETALL", twin) or None if name == "h" else c("GET", twin)


def test_the_tables_have_every_write_command(c3):
    groups = (b"string", b"bitmap", b"hyperloglog", b"hash", b"generic")
    docs = c3("COMMAND", "DOCS")
    writes = {name.decode().upper() for name, _, flags, *_ in c3("COMMAND") if "write" in flags and docs[name][b"group"] in groups}
    requests = itertools.chain(*REFUSED.values(), *(requests for _, _, requests in ALLOWED))
    assert writes - {request.split()[0] for request in requests} == {"MIGRATE"}  # see test_store_cluster.py


@pytest.mark.parametrize("config", [{}, {"tier-mode": "disk", "tier-max-size": "32mb", "tier-always": "yes"}], ids=["memory", "tier"])
def test_a_written_key_has_no_ttl_on_the_primary_the_replica_and_after_a_crash(start, config):
    server, database, stores = start_stores(start, BEHIND, config)
    replica = replica_of(start, server, store_config(BEHIND, names="sh"))
    together(server, replica)
    for store in stores:
        store.hold()
    with server.client(resp=3) as c:
        results = list(run_allowed(c, database, ["clean"] if config else ["absent", "clean", "written", "deleted"]))
    changed = {key: value for key, row, value in results if value != row}

    def check(node):
        with node.client() as c:
            ttls = dict(zip(changed, c.pipeline(["PTTL", key] for key in changed)))
        assert ttls == {key: -2 if value is None else -1 for key, value in changed.items()}

    together(server, replica)
    check(server)
    check(replica)
    pending = [store.info()["pending"] for store in stores]
    restarted(server, signal.SIGKILL)
    assert [store.ready().info()["pending"] for store in stores] == pending  # PTTL would wait for the save of a hash
    for store in stores:
        store.release()
        assert store.ready().sync() == 0
    assert database.rows == {key: value for key, _, value in results if value is not None}
    with server.client() as c:
        assert c("KEYS", "keel:*") == [] and -1 not in c.pipeline(["PTTL", key] for key in changed)


@pytest.mark.parametrize("mode", [BEHIND, THROUGH])
def test_each_write_reaches_the_database(start, mode):
    server, database, _ = start_stores(start, mode)
    with server.client(resp=3) as c:
        for key, _, value in run_allowed(c, database, ["absent", "clean"]):
            assert mode == THROUGH or c("STORE", "SYNC", key[0], 0) == 0
            assert database.rows.get(key) == value and c("PTTL", key) != -1, key
        assert c("KEYS", "keel:*") == []


@pytest.mark.parametrize("mode", [BEHIND, THROUGH])
def test_ttls_renames_and_other_types_are_refused(start, mode):
    server, _, _ = start_stores(start, mode)
    with server.client() as c:
        assert c("SET", "s:1", 1) == "OK" and c("HSET", "h:1", "a", 1) == 1 and c("EXISTS", "h:1") == 1
        before = digest(server)
        for name, requests in REFUSED.items():
            for request, form, row in itertools.product(requests, FORMS, "12"):
                assert "not allowed on a key of backing store" in str(form(c, on_key(request, f"{name}:{row}"))), (name, request, form)
        assert digest(server) == before


def test_clients_can_read_a_marker_but_not_write_it(start):
    server, database, (strings, _) = start_stores(start, BEHIND)
    database.rows.update({"s:1": b"a", "s:2": b"b"})
    existing, forged = marker("s:1").decode(), marker("s:2").decode()
    with server.client() as c:
        assert c("DEL", "s:1") == c("EXISTS", existing) == 1 and c("TTL", existing) == -1
        for request, form, key in itertools.product(["DEL K", "SET K a", "GETDEL K", *GENERIC], FORMS, (existing, forged)):
            assert "not allowed" in str(form(c, on_key(request, key))), (request, form)
        c.pipeline([["SELECT", 1], ["SET", forged, 1], ["SET", "text", 1]])
        assert "not allowed" in str(c("MOVE", forged, 0)) and "not allowed" in str(c("COPY", "text", forged, "DB", 0))
    assert strings.sync() == 0 and database.rows == {"s:2": b"b"}


@pytest.mark.parametrize("mode", ["REPL_NONE", "REPL_AOF", "REPL_REPLICA"])
def test_a_script_that_limits_propagation_cannot_change_a_backed_key(start, mode):
    server, database, (connected, _) = start_stores(start, THROUGH)
    assert connected("SET", "s:1", "saved") == "OK"
    c = server.client()
    script = "redis.set_repl(redis.%s) return redis.pcall(unpack(ARGV))" % mode
    for request in ("SET s:1 other", "DEL s:1", "FLUSHDB", "FLUSHALL"):
        assert "only with redis.REPL_ALL" in c("EVAL", script, 1, "s:1", *request.split()), request
    assert c("EVAL", script, 1, "s:1", "GET", "s:1") == database.rows["s:1"] == b"saved"
    assert c("EVAL", script, 0, "SET", "plain", 1) == "OK"
