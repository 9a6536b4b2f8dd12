# SPDX-License-Identifier: BSD-3-Clause
"""An observer that keeps a digest of each key (debug-key-digests) matches the keyspace, whatever has changed it."""
import random

import pytest

import extension_commands
import tiers
from clusters import agreed, cluster
from keel import SEED, info_of, keel_only, wait_for
from migrations import move_keys, open_slot
from slot_migrations import SLOT, TAG, fields, migrate, put_all_types, put_keys, stored
from test_snapshot_model import FAMILIES, commands, take

pytestmark = keel_only

OBSERVED = {"debug-key-digests": "yes", "proto-max-bulk-len": "1mb", "repl-diskless-sync-delay": 0}


def check(server):
    """Returns the number of reports by cause."""
    with server.client() as c:
        report = fields(c("DEBUG", "KEY-DIGESTS"))
    assert report["faults"] == []
    return report


def run_random_commands(server, count, seed=SEED):
    """Singly, in transactions and in scripts. The observer also compares each value before it changes."""
    rng = random.Random(seed)
    source = commands(seed, FAMILIES)
    with server.client() as c:
        for _ in range(count // 100):
            family = rng.choice(list(extension_commands.FAMILIES))
            extended = [extension_commands.generate(rng, family) for _ in range(30)]
            c.pipeline(take(source, 70) + extended[:20] + [["MULTI"], *extended[20:25], ["EXEC"]] +
                       [["EVAL", "return redis.pcall(unpack(ARGV))", 0, *words] for words in extended[25:]])
            check(server)


def wait_for_replica(primary, replica):
    def has_everything():
        info = replica.info("replication")
        return info["master_link_status"] == "up" and info["master_repl_offset"] == primary.info("replication")["master_repl_offset"]
    wait_for(has_everything, 30)


def test_commands_and_replication(start):
    primary, replica = start(OBSERVED), start(OBSERVED)
    run_random_commands(replica, 300, SEED + 1)
    run_random_commands(primary, 1000)
    with primary.client() as c:
        c("SET", "in-snapshot", 1)
    with replica.client() as c:
        c("SET", "replaced", 1)
        c("REPLICAOF", "127.0.0.1", primary.port)
    wait_for_replica(primary, replica)
    after_resync = check(replica)
    assert after_resync["resets"] > 0 and after_resync["load"] > 0
    run_random_commands(primary, 4000, SEED + 2)
    wait_for_replica(primary, replica)
    assert check(primary)["command"] > 1000
    assert check(replica)["replication"] > 500


@pytest.mark.parametrize("appendonly", ["no", "yes"])
def test_restarts(start, appendonly):
    server = start({**OBSERVED, "appendonly": appendonly, "save": "3600 1"})
    run_random_commands(server, 1000)
    put_keys(server, 100)
    server.restart()
    assert check(server)["load"] >= 100
    assert check(server)["command"] == 0
    run_random_commands(server, 500, SEED + 1)
    with server.client() as c:
        assert c("DEBUG", "RELOAD") == "OK"
    check(server)


@pytest.mark.parametrize("is_active", [True, False])
def test_expiry(start, is_active):
    server = start(OBSERVED)
    with server.client() as c:
        c("DEBUG", "SET-ACTIVE-EXPIRE", int(is_active))
        for i in range(50):
            c.pipeline([["MULTI"], ["SET", "s%d" % i, "v", "PX", 5], ["HSET", "h%d" % i, "a", 1, "b", 2],
                        ["HPEXPIRE", "h%d" % i, 5, "FIELDS", 1 + i % 2, *["a", "b"][:1 + i % 2]], ["EXEC"]])
        if is_active:
            wait_for(lambda: c("DBSIZE") == 25 and info_of(c)["expired_subkeys"] == "75")
        for i in range(50):
            wait_for(lambda i=i: c.pipeline([["GET", "s%d" % i], ["HGET", "h%d" % i, "a"]]) == [None, None])
            c("HSET", "h%d" % i, "a", 3)
    assert check(server)["expiry"] >= (100 if is_active else 50)


def test_eviction(start):
    server = start({**OBSERVED, "maxmemory-policy": "allkeys-lru"})
    with server.client() as c:
        c("CONFIG", "SET", "maxmemory", int(info_of(c)["used_memory"]) + 2 * tiers.MB)
        tiers.write(c, range(1500))
        run_random_commands(server, 500)
        c("CONFIG", "SET", "maxmemory", 0)
        assert check(server)["eviction"] == int(info_of(c)["evicted_keys"]) > 0


def test_cooling(start):
    server = start({**OBSERVED, **tiers.ALWAYS})
    run_random_commands(server, 1500)
    with server.client() as c:
        tiers.write(c, range(50))
        wait_for(lambda: tiers.tier_of(c, tiers.key(49)) == "disk")
        tiers.check(c, range(50))
    assert check(server)["moves"] >= 100


def test_slot_migrations(start):
    source, target, *replicas = nodes = cluster(start, 2, 2, config=OBSERVED)
    with source.client() as c:
        put_all_types(c, size=200)
    keys = stored(source)
    migrate(source, target)
    agreed(nodes)
    wait_for(lambda: [stored(node) for node in nodes] == [0, keys, 0, keys])
    assert check(target)["slot-import"] >= keys
    open_slot(target, source, SLOT)
    move_keys(target, source, SLOT, 5)
    with target.client() as c:
        c("DEL", TAG + "set")
    for primary, replica in zip(nodes, replicas):
        wait_for_replica(primary, replica)
        check(primary)
        check(replica)
    assert stored(source) == 5
