# SPDX-License-Identifier: BSD-3-Clause
"""No feature changes a shared key without a record, whether it was set up before or after SITE CREATE."""
import contextlib

import pytest

from group import QUICK, replica_of, together
from keel import config_get, keel_only, wait_for
from levels import call, code
from migrations import migrate_request, wait_until_blocked
from proxy import Proxy
from site_harness import contents, start_site

pytestmark = keel_only

POLICIES = [scope + "-" + order for scope in ("allkeys", "volatile") for order in ("lru", "lfu", "random", "reuse", "lrm")]
# A shared prefix, a setting that conflicts with it, and a part of the error.
KEY_OWNERS = [
    ("s:", "backing-store", "x s:rows: read-through", "backing store 'x'"),
    ("rows:s:", "backing-store", "x rows: read-through", "backing store 'x'"),
    ("keel:del", "backing-store", "x rows: write-behind", "prefix 'keel:'"),
    ("s:", "namespace", "x local: feed s:feed", "feed of namespace 'x'"),
]


@pytest.fixture(scope="module")
def only_site(start_for_file):
    return start_site(start_for_file, "eu")


@pytest.fixture
def eu(only_site):
    """It is in no group yet."""
    yield only_site
    only_site.run("RESET; CONFIG SET maxmemory 0")
    only_site("SITE", "LEAVE")
    only_site.run("FLUSHALL")


@pytest.mark.parametrize("commands", ["RPUSH s:k a", "XADD s:k * a 1", "TS.ADD s:k 1 1", "FT.SUGADD s:k a 1", "JSON.SET s:k $ 1",
                                      "HSET s:k a 1; HEXPIRE s:k 9999 FIELDS 1 a"])
def test_keys_that_cannot_merge_prevent_a_group(eu, commands):
    eu.run(commands)
    assert "cannot be shared" in eu("SITE", "CREATE", "s:")


@pytest.mark.parametrize("prefix", ["", "PREFIX 1 s", "PREFIX 2 local: s:doc"])
def test_an_index_cannot_delete_shared_keys(eu, prefix):
    eu.run(f"HSET s:doc a 1; FT.CREATE i {prefix} TEMPORARY 9999 SCHEMA a TAG; SITE CREATE s:")
    for command in ["FT.DROPINDEX i DD", "FT.DROP i", "FT.DEL i s:doc"]:
        assert code(eu(*command.split())) == "NOMERGE"
    assert eu.run("FT.DROPINDEX i; EXISTS s:doc") == ["OK", 1]


def test_an_idle_temporary_index_leaves_shared_keys(eu):
    eu.run("SITE CREATE s:; HSET s:doc a 1; HSET local:doc a 1")
    eu.run("FT.CREATE i PREFIX 1 s: TEMPORARY 1 SCHEMA a TAG; FT.CREATE j PREFIX 1 local: TEMPORARY 1 SCHEMA a TAG")
    wait_for(lambda: eu("FT._LIST") == [])
    assert eu("KEYS", "*") == [b"s:doc"]


def test_time_series_rules_create_no_shared_key(eu):
    eu.run("TS.CREATE raw; TS.CREATE t_sum; TS.CREATERULE raw t_sum AGGREGATION sum 10; DEL t_sum; SITE CREATE t_")
    eu.run("TS.ADD raw 1 1; TS.ADD raw 99 1; CONFIG SET ts-compaction-policy max:1m:1h")
    replies = eu("TS.ADD", "t", 1, 1), eu("TS.INCRBY", "t", 1)
    eu("CONFIG", "SET", "ts-compaction-policy", "")
    assert list(map(code, replies)) == ["NOMERGE"] * 2
    assert eu("KEYS", "*") == [b"raw"]


@pytest.mark.parametrize("prefix, setting, value, error", KEY_OWNERS)
def test_stores_and_feeds_exclude_shared_keys(eu, prefix, setting, value, error):
    assert eu("CONFIG", "SET", setting, value) == "OK"
    assert error in eu("SITE", "CREATE", prefix)
    wait_for(lambda: eu("CONFIG", "SET", setting, "remove x" if setting == "namespace" else "x remove") == "OK")
    assert eu("SITE", "CREATE", prefix) == "OK"
    assert error in eu("CONFIG", "SET", setting, value)
    assert setting != "namespace" or error in eu("NAMESPACE", "ADD", *value.split())
    assert config_get(eu.c, setting) == ""


def test_a_site_does_not_start_with_a_store_on_its_shared_keys(start):
    site = start_site(start, "eu")
    store = ["--backing-store", "x", "s:", "read-through"]
    site.run("SITE CREATE s:; SET s:k 1")
    site.kill()
    site.server.args = store
    assert site.server.start(ready=False).wait_exit() == 1
    assert "backing store 'x' cannot be shared" in site.server.log()
    site.server.args = []
    site.restart()
    assert site.run("GET s:k; SITE LEAVE") == [b"1", "OK"]
    site.server.args = store
    site.restart()


def test_a_replica_refuses_prefixes_that_conflict_with_its_settings(start):
    site = start_site(start, "eu", {**QUICK, "shutdown-timeout": 0})
    replica = replica_of(start, site.server, {"namespace": "x local: feed s:feed"})
    together(site.server, replica)
    # No resync until the cause is removed: after a second rejection, the replica would back off for 30 s.
    site.run("ACL SETUSER default -psync -sync; SITE CREATE s:; SET s:k 1")
    replica.wait_log("the feed of namespace 'x' cannot be shared")
    wait_for(lambda: call(replica, "NAMESPACE", "REMOVE", "x") == "OK")
    site.run("ACL SETUSER default +psync +sync")
    wait_for(lambda: replica.info("sites")["site_state"] == "active")
    together(site.server, replica)


def test_a_writable_replica_refuses_shared_keys(start):
    site = start_site(start, "eu", QUICK)
    site.run("SITE CREATE s:; SET s:k 1")
    replica = replica_of(start, site.server, {"replica-read-only": "no"})
    together(site.server, replica)
    assert code(call(replica, "DEL", "s:k")) == code(call(replica, "SITE", "LEAVE")) == "READONLY"
    assert code(call(replica, "FLUSHALL")) == "NOMERGE"
    assert call(replica, "SET", "local", 1) == "OK"


def fill(site):
    site.run("; ".join(f"SET {prefix}{i} {'x' * 100} EX 9999" for prefix in ("s:", "s-local:") for i in range(100)))


@pytest.mark.parametrize("policy", POLICIES + ["volatile-ttl"])
def test_only_local_keys_are_evicted(eu, policy):
    eu.run("SITE CREATE s:")
    fill(eu)
    eu.run(f"CONFIG SET maxmemory-policy {policy} maxmemory 1")
    wait_for(lambda: code(eu("SET", "s:0", 1)) == "OOM" and eu("KEYS", "s-local:*") == [])
    assert eu("DBSIZE") == 100


@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-ttl"])
def test_a_namespace_evicts_only_local_keys(eu, policy):
    eu.run(f"NAMESPACE ADD x s policy {policy}; SITE CREATE s:")
    fill(eu)
    eu.run("NAMESPACE SET x maxmemory 1kb")
    wait_for(lambda: code(eu("SET", "s:0", 1)) == "OOM" and eu("KEYS", "s-local:*") == [])
    assert eu.run("NAMESPACE REMOVE x; DBSIZE") == ["OK", 100]


def test_debug_adds_no_shared_keys(eu):
    eu.run("SITE CREATE s: key:1; SET s:k 1; DEBUG POPULATE 2 local; DEBUG RELOAD")
    for command in ["POPULATE 2 s", "POPULATE 2"]:
        assert code(eu("DEBUG", *command.split())) == "NOMERGE"
    eu.run("SITE LEAVE; RPUSH s:list a; DEBUG RELOAD NOSAVE NOFLUSH MERGE")
    assert eu.info()["state"] == "none"


def test_commands_behind_a_failed_select_are_refused(eu):
    eu.run("SITE CREATE s:; SET s:k 1; ACL SETUSER app on nopass ~* +@all")
    assert code(eu.c.pipeline([["MULTI"], ["SELECT", 99], ["RPUSH", "s:list", 1], ["EXEC"]])[2]) == "NOMERGE"
    eu.run("AUTH app any; MULTI; SELECT 1; RPUSH s:list 1; FLUSHDB")
    assert call(eu.server, "ACL", "SETUSER", "app", "-select") == "OK"
    assert list(map(code, eu("EXEC"))) == ["NOPERM", "NOMERGE", "NOMERGE"]
    assert set(contents(eu.c)) == {b"s:k"}


def test_requests_from_before_the_group_are_checked_again(eu):
    with eu.server.client() as popping, eu.server.client() as moving, eu.server.client() as queuing:
        popping.send("BZPOPMIN", "s:z", 0)
        moving.send("BLMOVE", "local", "s:list", "LEFT", "LEFT", 0)
        queuing.pipeline([["MULTI"], ["RPUSH", "s:list", 1]])
        wait_until_blocked(eu.server, 2)
        eu.run("SITE CREATE s:; ZADD s:z 1 a; RPUSH local a")
        assert code(popping.read()) == code(moving.read()) == "NOMERGE"
        assert "NOMERGE" in queuing("EXEC")
    assert sorted(eu("KEYS", "*")) == [b"local", b"s:z"]


def test_migrate_removes_no_shared_key(eu):
    eu.run("SET s:k 1")
    with contextlib.closing(Proxy(eu.server.port)) as target, eu.server.client() as migrating:
        target.flowing.clear()
        migrating.send(*migrate_request(target.port, ["s:k"]))
        wait_until_blocked(eu.server, 1)
        assert "while MIGRATE runs" in str(eu("SITE", "CREATE", "s:"))
        target.disconnect()
        target.flowing.set()
        assert code(migrating.read()) == "IOERR"
        eu.run("SITE CREATE s:")
        assert code(eu(*migrate_request(target.port, ["local", "s:k"]))) == "NOMERGE"


def test_shared_keys_are_read_only_without_an_aof(start):
    site = start_site(start, "eu")
    site.run("SITE CREATE s:; SET s:k 1; SAVE")
    site.server.restart(appendonly="no")
    assert code(site("SET", "s:k", 1)) == "MISCONF"
    assert site.run("GET s:k; SET local 1") == [b"1", "OK"]


def test_a_replica_with_writes_of_its_own_resyncs_when_keys_become_shared(start):
    site = start_site(start, "eu", QUICK)
    replica = replica_of(start, site.server, {"replica-read-only": "no"})
    together(site.server, replica)
    assert call(replica, "SET", "s:own", 1) == "OK"
    site.run("SITE CREATE s:; SET s:k 1")
    wait_for(lambda: call(replica, "KEYS", "s:*") == [b"s:k"])


def test_the_write_category_does_not_allow_changes_of_the_group(eu):
    eu.run("ACL SETUSER writer on nopass ~* +@read +@write")
    for arguments in ["CREATE", "s:"], ["JOIN", "us"], ["FORGET", "us"], ["LEAVE"]:
        assert b"no permissions" in eu("ACL", "DRYRUN", "writer", "SITE", *arguments)


STORES_FROM_SHARED_KEYS = [
    "SUNIONSTORE @ s:set set", "SUNIONSTORE @ s:text set", "SINTERSTORE @ s:set set", "SDIFFSTORE @ set s:set",
    "ZUNIONSTORE @ 2 s:zset set", "ZINTERSTORE @ 2 s:zset zset", "ZDIFFSTORE @ 2 zset s:zset", "ZRANGESTORE @ s:zset 0 -1",
    "ZRANGESTORE @ s:text 0 -1", "GEOSEARCHSTORE @ s:zset FROMLONLAT 0 0 BYRADIUS 40000 km", "BITOP OR @ s:text text",
    "GEORADIUS s:zset 0 0 40000 km STORE @", "PFMERGE @:new s:text", "SORT s:set ALPHA STORE @", "COPY s:text @ REPLACE",
    "SORT list BY nosort GET s:* STORE @", "SORT list BY s:hash:*->weight STORE @", "SORT list BY s:* LIMIT 9 1 STORE @",
]


@pytest.mark.parametrize("wrapper", ["%s", "MULTI; %s; EXEC", "EVAL return(redis.call(unpack(ARGV))) 0 %s"])
def test_a_result_from_expired_shared_keys_replays_the_same(start, wrapper):
    site = start_site(start, "eu", QUICK)
    replica = replica_of(start, site.server)
    together(site.server, replica)
    site.run("SITE CREATE s:; DEBUG SET-ACTIVE-EXPIRE 0; SADD set a b; ZADD zset 1 a 2 b; SET text a; RPUSH list text other")
    site.run("SADD s:set a c; ZADD s:zset 1 a 3 c; SET s:text secret; HSET s:hash:other weight 5; RPUSH list zero")
    site.run(";".join("PEXPIRE s:%s 1" % name for name in ("set", "zset", "text", "hash:other")))
    wait_for(lambda: site("KEYS", "s:*") == [])
    for number, command in enumerate(STORES_FROM_SHARED_KEYS):
        site.run(f"SET result:{number} old;" + wrapper % command.replace("@", f"result:{number}"))
    expected = contents(site.c, ["result:"])
    assert expected[b"result:0"].value == {b"a", b"b"}
    together(site.server, replica)
    with replica.client() as c:
        assert contents(c, ["result:"]) == expected
    assert site.server.info("stats")["sync_full"] == "1"
    assert site("DEBUG", "LOADAOF") == "OK"
    assert contents(site.c, ["result:"]) == expected
