# SPDX-License-Identifier: BSD-3-Clause
"""At its own limit, a namespace evicts only for its writes, and refuses them only if the tier cannot make room."""
import pytest

import keel
import namespaces
import tiers
from slicing import stat

pytestmark = keel.keel_only
NUMBERS = range(600)
both_policies = pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])


def compressible(number, version=0):
    return tiers.noise(number, version, 100) * 40


def start_limited(start, policy, config=None, limit="1mb"):
    return start({**tiers.ROOMY, "namespace": "limited {move} maxmemory %s policy %s" % (limit, policy), **(config or {})})


def check_fits(c, keys):
    """A write runs only within the limit. Afterwards, values on their way to the disk can exceed it again for a while."""
    written, info = c.pipeline([["MULTI"], ["SET", "{move}new", 1], ["INFO", "namespaces"], ["EXEC"]])[-1]
    space = namespaces.parse_usage(info)["limited"]
    assert written == "OK" and space["bytes"] < space["maxmemory"] + 1000
    assert (c("DBSIZE"), stat(c, "evicted_keys")) == (keys + 1, 0)
    namespaces.check(c)


def start_with_cold_namespace(start, policy, config, value=compressible):
    """Its values take more than twice its limit when they are hot."""
    server = start_limited(start, policy, config)
    with server.client() as c:
        for first in NUMBERS[::100]:
            tiers.write(c, range(first, first + 100), value)
            tiers.cool_all(c)
        assert c("SET", "other", tiers.noise(0)) == c("SAVE") == "OK"
    return server


@pytest.mark.parametrize("policy, config", [("allkeys-lru", {}), ("noeviction", {"appendonly": "yes"}),
                                            ("noeviction", {"tier-mode": "compress"}), ("allkeys-lru", {"appendonly": "yes"}),
                                            ("allkeys-lru", {"tier-mode": "compress"})],
                         ids=["rdb", "aof", "compress", "cache-aof", "cache-compress"])
def test_a_namespace_still_fits_after_a_restart(start, policy, config):
    with start_with_cold_namespace(start, policy, config).restart().client() as c:
        assert c("SET", "{move}new", 1) == "OK"
        assert (c("DBSIZE"), stat(c, "evicted_keys"), tiers.tier_of(c, "other")) == (len(NUMBERS) + 2, 0, "memory")
        assert c("CLIENT", "NO-TOUCH", "ON") == "OK"
        tiers.check(c, NUMBERS, compressible)


def test_a_restart_ends_if_the_values_cannot_become_cold(start):
    server = start_with_cold_namespace(start, "noeviction", {})
    server.args += ["--tier-min-value", "5000"]
    with server.restart().client() as c:
        assert c("SET", "{move}new", 1).code == "OOM" and c("DBSIZE") == len(NUMBERS) + 1


def test_reads_do_not_stop_the_writes_of_a_namespace(start):
    with start_with_cold_namespace(start, "noeviction", {}).client() as c:
        tiers.check(c, NUMBERS, compressible)
        assert c("SET", "{move}new", 1) == "OK" and tiers.tier_of(c, tiers.key(0)) == "memory"


@both_policies
def test_a_namespace_still_fits_after_a_reload_and_a_promotion(start, policy):
    primary = start_with_cold_namespace(start, policy, {})
    with primary.client() as c, start_limited(start, policy).client() as replica:
        assert replica("REPLICAOF", "127.0.0.1", primary.port) == "OK"
        keel.wait_for(lambda: keel.info_of(replica, "replication")["master_link_status"] == "up", 60)
        for client, command in (replica, ["REPLICAOF", "NO", "ONE"]), (c, ["DEBUG", "RELOAD"]):
            assert client.pipeline([command, ["SET", "{move}new", 1]]) == ["OK", "OK"]
            check_fits(client, len(NUMBERS) + 1)


@both_policies
@pytest.mark.parametrize("limit", ["1mb", "2mb"])
def test_a_namespace_still_fits_after_a_read_of_a_large_collection(start, policy, limit):
    with start_limited(start, policy, limit="10mb").client() as c:
        assert c("RPUSH", "{move}list", *map(tiers.noise, range(350))) == 350
        tiers.cool_all(c)
        assert c("NAMESPACE", "SET", "limited", "maxmemory", limit) == "OK"
        tiers.write(c, range(200))
        assert c("LINDEX", "{move}list", 7) == tiers.noise(7)
        check_fits(c, 201)


def test_a_blob_that_is_larger_than_its_value_evicts_nothing(start):
    """The namespace fits with the hot list, but not with its blob, which jemalloc rounds up to 1.5 MB."""
    with start_limited(start, "allkeys-lru", {"tier-min-value": 5000}, limit="2mb").client() as c:
        assert c("RPUSH", "{move}list", *map(tiers.noise, range(350))) == 350
        tiers.cool_all(c)
        tiers.write(c, range(150))
        with tiers.fault(c, "WRITE-DELAY", 600_000):
            assert c("LINDEX", "{move}list", 7) == tiers.noise(7)
            keel.wait_for(lambda: stat(c, "tier_cooled_values") == 2)
            assert (c("DBSIZE"), stat(c, "evicted_keys")) == (151, 0)
        check_fits(c, 151)


@pytest.mark.parametrize("policy", ["volatile-lru", "noeviction"])
def test_scripts_with_undeclared_keys_wait_for_the_tier(start, policy):
    with start_limited(start, policy).client() as c:
        script = "return redis.call('SET', ARGV[1], ARGV[2])"
        assert set(c.pipeline(["EVAL", script, 0, tiers.key(n), tiers.noise(n)] for n in NUMBERS)) == {"OK"}
        check_fits(c, len(NUMBERS))


def test_a_cache_evicts_for_its_writes_and_leaves_the_tier_to_others(start):
    with start_limited(start, "allkeys-lru").client() as c:
        tiers.write(c, NUMBERS)
        assert stat(c, "evicted_keys") > 0 and stat(c, "tier_cooled_values") == 0


def test_a_cache_evicts_again_after_a_restart_and_reads(start):
    with start_with_cold_namespace(start, "allkeys-lru", {}).restart().client() as c:
        for _ in range(3):
            tiers.check(c, NUMBERS, compressible)
        assert stat(c, "tier_promoted_values") > 0
        tiers.write(c, range(1000, 2000))
        assert c("DBSIZE") < len(NUMBERS)


def test_a_cache_keeps_its_keys_when_writes_make_them_hot(start):
    with start_with_cold_namespace(start, "allkeys-lru", {}).client() as c:
        assert set(c.pipeline(["SETRANGE", tiers.key(n), 0, "x"] for n in NUMBERS)) == {4000}
        assert (c("DBSIZE"), stat(c, "evicted_keys")) == (len(NUMBERS) + 1, 0)


def test_a_cache_keeps_replicated_and_imported_keys(start):
    primary = start_limited(start, "allkeys-lru", {"import-mode": "yes"})
    with primary.client() as c, start_limited(start, "allkeys-lru").client() as replica:
        assert replica("REPLICAOF", "127.0.0.1", primary.port) == "OK"
        keel.wait_for(lambda: keel.info_of(replica, "replication")["master_link_status"] == "up", 60)
        tiers.write(c, NUMBERS)
        assert c("WAIT", 1, 0) == 1
        assert replica("REPLICAOF", "NO", "ONE") == c("CONFIG", "SET", "import-mode", "no") == "OK"
        check_fits(replica, len(NUMBERS))
        check_fits(c, len(NUMBERS))


def test_a_namespace_cools_once_its_last_key_with_a_ttl_is_evicted(start):
    with start_limited(start, "volatile-lru").client() as c:
        assert c("SETEX", "{move}volatile", 9999, 1) == "OK"
        tiers.write(c, NUMBERS)
        assert (c("DBSIZE"), stat(c, "evicted_keys")) == (len(NUMBERS), 1)


@pytest.mark.parametrize("policy, config", [("noeviction", {"backing-store": "rows {move}row: read-through type hash"}),
                                            ("volatile-lru", {"site-name": "eu", "appendonly": "yes"})], ids=["store", "site"])
def test_a_namespace_cools_if_its_key_with_a_ttl_cannot_be_evicted(start, policy, config):
    with start_limited(start, policy, config).client() as c:
        if "site-name" in config:
            assert c("SITE", "CREATE", "{move}volatile") == "OK"
        assert c("SETEX", "{move}volatile", 9999, 1) == "OK"
        tiers.write(c, NUMBERS)
        check_fits(c, len(NUMBERS) + 1)
        assert c("MSET", *(part for n in range(1000, 1300) for part in (tiers.key(n), tiers.noise(n)))) == "OK"
        keel.wait_for(lambda: namespaces.usage(c)["limited"]["bytes"] <= 2**20, 60)  # without a further write


def test_a_cache_evicts_after_a_load_if_its_values_do_not_compress(start):
    server = start_with_cold_namespace(start, "allkeys-lru", {}, tiers.noise)
    server.args += ["--tier-mode", "compress"]
    with server.restart().client() as c:
        assert c("SET", "{move}new", 1) == "OK"
        assert stat(c, "evicted_keys") > 0 and stat(c, "tier_cooled_values") > 0


def test_writes_are_refused_once_the_tier_is_full(start):
    with start_limited(start, "noeviction", {"tier-max-size": "32mb"}).client() as c:
        value = tiers.noise(0, size=100_000)
        assert len(tiers.write_until_oom(c, lambda _: value)) > 100


@pytest.mark.parametrize("policy, config, fault", [("noeviction", {}, ["FAIL-WRITES", 0, tiers.ALL_CALLS]),
                                                   ("volatile-lru", {"tier-timeout": 200}, ["WRITE-DELAY", 600_000])],
                         ids=["failing", "hung"])
def test_writes_are_refused_until_the_disk_recovers(start, policy, config, fault):
    with start_limited(start, policy, config).client() as c:
        with tiers.fault(c, *fault):
            accepted = tiers.write_until_oom(c)
        tiers.configure(c, "tier-timeout", tiers.BASE["tier-timeout"])
        keel.wait_for(lambda: c("SET", "{move}new", 1) == "OK", 60)
        check_fits(c, len(accepted))


def test_a_cache_keeps_its_loaded_keys_while_the_disk_hangs(start):
    with start_limited(start, "allkeys-lru", {"tier-timeout": 200, "import-mode": "yes"}).client() as c:
        tiers.write(c, NUMBERS)
        with tiers.fault(c, "WRITE-DELAY", 600_000):
            tiers.configure(c, "import-mode", "no")
            assert c("SET", "{move}new", 1).code == "OOM"
        tiers.configure(c, "tier-timeout", tiers.BASE["tier-timeout"])
        keel.wait_for(lambda: c("SET", "{move}new", 1) == "OK", 60)
        check_fits(c, len(NUMBERS))
