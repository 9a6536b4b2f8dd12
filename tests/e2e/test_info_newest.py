# SPDX-License-Identifier: BSD-3-Clause
"""The INFO fields that Redis added up to 8.8. Redis 8.8 runs the same tests as a control."""
import os
import time

import pytest

import group
import peers
from keel import info_of, keel_only, keep_pipelines_whole, plain_only, wait_for

pytestmark = [keel_only, plain_only]


@pytest.fixture(params=["keel", "redis-8.8"])
def node(request, start):
    return group.primary(start, binary=None if request.param == "keel" else peers.binary(request.param))


@pytest.mark.newest_peers
def test_every_field_of_redis_exists(start):
    def fields(binary):
        primary = group.primary(start, {"appendonly": "yes"}, binary=binary)
        replica = group.replica_of(start, primary, binary=binary)
        group.linked(replica)
        return {name for name in {**primary.info(), **replica.info()}
                if not name.startswith(("cmdstat_", "errorstat_", "latency_percentiles_"))}
    assert fields(peers.binary("redis-8.8")) - fields(None) == set()


def test_pipelines_and_slow_commands_are_counted(node):
    with node.client() as c:
        keep_pipelines_whole(c)
        c("CONFIG", "SET", "slowlog-log-slower-than", 100000)
        before = info_of(c)
        c.pipeline([["GET", "key"]] * 9 + [["DEBUG", "SLEEP", 0.1]])
        after = info_of(c)
    assert [int(after[name]) - int(before[name]) for name in ("avg_pipeline_length_sum", "avg_pipeline_length_cnt")] == [11, 2]
    assert int(after["total_client_processing_events"]) >= int(after["eventloop_cycles_with_clients_processing"]) >= 3
    assert int(after["slowlog_commands_count"]) >= 1
    assert float(after["slowlog_commands_time_ms_sum"]) >= float(after["slowlog_commands_time_ms_max"]) >= 99
    assert 0 < int(after["used_memory_peak_time"]) <= time.time()


def test_idle_clients_are_not_active(node):
    with node.client() as idle, node.client() as c:
        wait_for(lambda: idle("PING") and int(info_of(c)["active_clients"]) >= 2)
        wait_for(lambda: info_of(c)["active_clients"] == "1")


def test_active_expiry_is_counted(node):
    with node.client() as c:
        c.pipeline([["SET", "key", 1, "PX", 50], ["HSETEX", "hash", "PX", 50, "FIELDS", 2, "a", 1, "b", 1]])
        wait_for(lambda: [info_of(c)[name] for name in ("expired_keys_active", "expired_subkeys_active")] == ["1", "2"])


def test_consecutive_save_failures_are_counted(node):
    os.makedirs(node.file("dump.rdb/obstacle"))
    with node.client() as c:
        for count in "12":
            c("BGSAVE")
            wait_for(lambda: info_of(c)["rdb_saves_consecutive_failures"] == count)
        os.removedirs(node.file("dump.rdb/obstacle"))
        c("BGSAVE")
        wait_for(lambda: info_of(c)["rdb_saves_consecutive_failures"] == "0")


def test_output_that_refers_to_values_is_counted(node):
    size = 30 << 20
    with node.client() as reader, node.client() as c:
        c("SET", "big", b"x" * size)
        reader.send("GET", "big")
        wait_for(lambda: int(info_of(c)["mem_clients_normal_shared"]) >= size)
        assert info_of(c)["mem_clients_normal_unshared"] == "0"
        c("DEL", "big")
        wait_for(lambda: size <= int(info_of(c)["mem_clients_normal_unshared"]) <= int(info_of(c)["mem_clients_normal_shared"]))


def test_reconnections_of_a_replica_are_counted(start, node):
    replica = group.replica_of(start, node, binary=node.binary)
    group.linked(replica)
    node.kill()
    wait_for(lambda: int(group.replication(replica)["total_disconnect_time_sec"]) >= 1, 20)
    assert "master_link_up_since_seconds" not in group.replication(replica)
    node.restart()
    group.linked(replica)
    info = group.replication(replica)
    assert int(info["master_total_sync_attempts"]) > int(info["master_current_sync_attempts"]) >= 1
    assert int(info["master_link_up_since_seconds"]) >= 0


def test_resetstat_resets_the_sync_counters(start, node):
    group.linked(group.replica_of(start, node, binary=node.binary))
    assert group.syncs(node)[0] == 1
    with node.client() as c:
        assert c("CONFIG", "RESETSTAT") == "OK"
    assert group.syncs(node) == (0, 0)


def test_every_eviction_policy_is_reported_by_its_name(node):
    policies = [scope + order for scope in ("allkeys-", "volatile-") for order in ("lru", "lfu", "lrm", "random")]
    with node.client() as c:
        for policy in [*policies, "volatile-ttl", "noeviction"]:
            assert c("CONFIG", "SET", "maxmemory-policy", policy) == "OK"
            assert info_of(c, "memory")["maxmemory_policy"] == policy
