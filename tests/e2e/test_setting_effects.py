# SPDX-License-Identifier: BSD-3-Clause
"""The effect of settings for eviction, keyspace events, statistics and the process."""
import os
import pathlib

import pytest

import peers
from clusters import start_node
from group import linked, primary, replica_of
from keel import Error, config_get, keel_only, plain_only, wait_for
from test_replay_failures import write_aof

pytestmark = keel_only


@pytest.mark.parametrize("policy", ["allkeys-lrm", "volatile-lrm"])
def test_lrm_evicts_keys_that_are_read_but_not_modified(start, policy):
    server = start({"hash-seed": "lrm"})
    read, written = (["%s:%d" % (kind, i) for i in range(200)] for kind in ("read", "written"))
    with server.client() as c:
        assert c("CONFIG", "SET", "maxmemory-policy", policy) == "OK"
        c("SET", "persistent", "x" * 20000)
        payload = c("DUMP", "persistent")
        c.pipeline([("RESTORE", key, 10**7, payload, "IDLETIME", 1000) for key in read + written])
        c.pipeline([("SETRANGE", key, 0, "y") for key in written] + [("STRLEN", key) for key in read])
        assert c("DEBUG", "RELOAD") == "OK"
        assert c("OBJECT", "IDLETIME", read[0]) >= 1000 > c("OBJECT", "IDLETIME", written[0])
        c("CONFIG", "SET", "maxmemory", int(server.info("memory")["used_memory"]) - 10**6)
        wait_for(lambda: c("EXISTS", *read) < 180, what="evictions")
        assert c("EXISTS", *written) == 200
        c("CONFIG", "SET", "maxmemory", 1)
        assert c("SET", "k", 1).code == "OOM"
        assert c("DBSIZE") == (1 if policy == "volatile-lrm" else 0)


def test_import_mode_refuses_writes_instead_of_evicting(c):
    c("SET", "k", 1)
    assert c("CONFIG", "SET", "maxmemory", 1, "maxmemory-policy", "allkeys-lru", "import-mode", "yes") == "OK"
    assert c("SET", "other", 1).code == "OOM"
    assert c("DBSIZE") == 1
    c("CONFIG", "SET", "import-mode", "no")
    wait_for(lambda: c("DBSIZE") == 0, what="the eviction")


# Commands and their events, with a string in `k` and a set in `set`.
OVERWRITES = {
    "SET k v": "overwritten set",
    "SET new v": "set",
    "SET set v": "overwritten type_changed set",
    "SETEX k 100 v": "overwritten set expire",
    "GETSET k v": "overwritten set",
    "MSET k v": "overwritten set",
    "BITOP NOT k k": "overwritten set",
    "INCR k": "incrby",
    "APPEND k v": "append",
    "RENAME set k": "rename_from rename_to overwritten type_changed",
    "COPY set k REPLACE": "copy_to overwritten type_changed",
    "RESTORE k 0 payload REPLACE": "restore overwritten type_changed",
    "SUNIONSTORE k set": "overwritten type_changed sunionstore",
    "SINTERSTORE k missing": "del",
    "ZUNIONSTORE k 1 set": "overwritten type_changed zunionstore",
    "SORT set STORE k": "overwritten type_changed sortstore",
}


@plain_only
@pytest.mark.parametrize("peer", [None, "redis-8.8"])
def test_overwritten_and_type_changed_events(start, peer):
    server = start({"notify-keyspace-events": "KAoc"}, binary=peer and peers.binary(peer))
    seen = {}
    for command in OVERWRITES:
        with server.client() as c, server.client() as subscriber:
            c.pipeline([("FLUSHALL",), ("SET", "k", 1), ("SADD", "set", 1)])
            subscriber("PSUBSCRIBE", "*")
            c(*(c("DUMP", "set") if argument == "payload" else argument for argument in command.split()))
            c("PUBLISH", "end", "end")
            seen[command] = b" ".join(iter(lambda: subscriber.read()[3], b"end")).decode()
    assert seen == OVERWRITES


def test_slowlog_entry_limits(c):
    c("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-entry-max-argc", 3, "slowlog-entry-max-string-len", 4)
    c("DEL", "abcdef", "b", "c")
    assert c("SLOWLOG", "GET", 1)[0][3] == [b"DEL", b"abcd... (2 more bytes)", b"... (2 more arguments)"]


@plain_only
def test_cluster_slot_stats_enabled_selects_the_metrics(start):
    cpu, net, memory = [b"cpu-usec"], [b"network-bytes-in", b"network-bytes-out"], [b"memory-bytes"]
    with start_node(start, config={"cluster-slot-stats-enabled": "cpu net"}).client() as c:
        c("CLUSTER", "ADDSLOTS", 0)
        for value, metrics in {"no": [], "cpu": cpu, "net": net, "mem": memory, "cpu net": cpu + net, "yes": cpu + net + memory}.items():
            c("CONFIG", "SET", "cluster-slot-stats-enabled", value)
            assert config_get(c, "cluster-slot-stats-enabled") == value
            assert c("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, 0)[0][1][::2] == [b"key-count"] + metrics
            assert isinstance(c("CLUSTER", "SLOT-STATS", "ORDERBY", net[0]), Error) == (net[0] not in metrics)


def test_the_oom_score_changes_with_the_role(start):
    replica = replica_of(start, primary(start), {"oom-score-adj": "absolute", "oom-score-adj-values": "998 999 1000"})
    score = pathlib.Path("/proc/%d/oom_score_adj" % replica.pid)
    assert int(score.read_text()) == 999
    with replica.client() as c:
        c("REPLICAOF", "NO", "ONE")
    assert int(score.read_text()) == 998


def test_server_cpulist_applies_to_the_main_thread_and_the_io_threads(start):
    cpu = max(os.sched_getaffinity(0))
    server = start({"server-cpulist": cpu, "io-threads": 2, "io-threads-always-active": "yes"})
    tasks = pathlib.Path("/proc/%d/task" % server.pid)
    threads = wait_for(lambda: [int(t.name) for t in tasks.iterdir() if (t / "comm").read_text().startswith("io_")])
    assert [os.sched_getaffinity(thread) for thread in [server.pid] + threads] == [{cpu}, {cpu}]


@pytest.mark.parametrize("behavior", ["panic", "panic-on-replicas"])
def test_a_replica_that_is_set_to_panic_exits_after_a_failed_command(start, behavior):
    source = primary(start)
    replica = replica_of(start, source, {"replica-read-only": "no"})
    linked(replica)
    with replica.client() as r, source.client() as c:
        assert r("CONFIG", "SET", "propagation-error-behavior", behavior) == r("SET", "k", 1) == "OK"
        c("SADD", "k", 1)
    assert replica.wait_exit() == 1
    assert "WRONGTYPE" in replica.log()


def test_only_panic_refuses_an_aof_with_a_failing_command(start, tmp_path):
    config = write_aof(tmp_path, [["LSET", "missing", 0, 0]])
    refused = start({**config, "propagation-error-behavior": "panic"}, ready=False)
    assert refused.wait_exit() == 1
    assert "'propagation-error-behavior ignore' skips" in refused.stderr()
    start({**config, "propagation-error-behavior": "panic-on-replicas"})
