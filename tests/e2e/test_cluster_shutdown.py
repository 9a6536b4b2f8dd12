# SPDX-License-Identifier: BSD-3-Clause
"""SHUTDOWN FAILOVER: a replica replaces a primary that shuts down, without waiting for the node timeout.

SHUTDOWN SAFE: a primary with slots does not shut down.
"""
import pathlib
import signal

import pytest

from clusters import (Router, agreed, ask, binary, cluster, fill, form, id_of, missing, order, primary_of, start_again,
                      start_node, stop)
from group import linked, position, replica_of, replication, syncs, together
from keel import keel_only, plain_only, wait_for
from resp import Error

pytestmark = [keel_only, plain_only]
NO_TIMEOUT = {"cluster-node-timeout": 600_000}
CONFIG = dict(NO_TIMEOUT, **{"cluster-ping-interval": 100})  # unknown to Redis


def shut_down_with_failover(primary):
    primary.expect_exit = True
    with primary.client() as c:
        c.send("SHUTDOWN", "FAILOVER")
        assert primary.wait_exit() == 0


def aof_of(node):
    files = list(pathlib.Path(node.dir).glob("appendonlydir/*.aof"))
    assert files
    return b"".join(file.read_bytes() for file in files)


def assert_continues_without_full_sync(new_primary, replica):
    with new_primary.client() as c:
        wait_for(lambda: c("SET", "b", "after the failover") == "OK", 30)
    wait_for(lambda: replica.info("keyspace") and position(replica) == position(new_primary), 30)
    assert syncs(new_primary)[0] == 1  # the first sync of the sub-replica


@pytest.mark.parametrize("kinds", [("keel", "keel"), ("keel", "valkey"), ("valkey", "keel")], ids="-".join)
def test_the_replica_takes_over(start, kinds):
    primary, *rest = nodes = cluster(start, 3, 1, kinds=[kinds[0], "keel", "keel", kinds[1]], config=CONFIG)
    replica = nodes[3]
    sub_replica = replica_of(start, replica, {"appendonly": "yes"})  # not in cluster mode
    linked(sub_replica)
    data = fill(nodes)
    wait_for(lambda: position(sub_replica) == position(primary))
    shut_down_with_failover(primary)
    wait_for(lambda: primary_of(rest, 100) is replica, 30, 0.05, "the replica as primary")
    assert missing(rest, data) == []
    assert_continues_without_full_sync(replica, sub_replica)
    assert b"REPLICAID" not in aof_of(sub_replica)


def test_sigterm_hands_over_to_one_of_two_replicas(start):
    config = dict(CONFIG, **{"shutdown-on-sigterm": "failover", "appendonly": "yes", "consistency-voters": 3})
    primary, *rest = nodes = cluster(start, 3, 6, config=config)
    wait_for(lambda: all(replication(node)["consistency_state"] == "ready" for node in nodes), 30)
    data = fill(nodes)
    stop(primary, signal.SIGTERM)
    new = wait_for(lambda: primary_of(rest, 100), 30, 0.05, "a replica as primary")
    assert missing(rest, data) == []
    start_again(primary)
    agreed(nodes)
    assert primary_of(nodes, 100) is new and syncs(new)[0] == 0
    assert b"failover" not in aof_of(new).lower()


def test_now_hands_over_with_the_writes_of_the_same_pipeline(start):
    primary, *rest = cluster(start, 3, 1, config=CONFIG)
    primary.expect_exit = True
    with primary.client() as c:
        c.send_raw(b"INCR b\r\n" * 100 + b"SHUTDOWN NOW FAILOVER\r\n")
        assert primary.wait_exit() == 0
    wait_for(lambda: primary_of(rest, 100), 30, 0.05, "the replica as primary")
    with Router(rest) as router:
        assert router("GET", "b") == b"100"


def test_a_redis_replica_follows_the_keel_replica_that_takes_over(start):
    nodes = [start_node(start, config=CONFIG) for _ in range(6)]
    redis = start_node(start, "redis", NO_TIMEOUT)
    primary, _, _, successor, *_ = form(nodes[:3], nodes[3:] + [redis])
    shut_down_with_failover(primary)
    wait_for(lambda: replication(redis)["master_port"] == str(successor.port), 30)
    together(successor, redis)
    assert syncs(successor)[0] == 0 and "CRITICAL" not in redis.log()


@pytest.mark.parametrize("peer", ["valkey"])
def test_valkey_is_not_sent_the_command_next_to_a_redis_replica(start, peer):
    redis = start_node(start, "redis", NO_TIMEOUT)
    primary, *_ = form([start_node(start, config=CONFIG)], [start_node(start, peer, CONFIG), redis])
    shut_down_with_failover(primary)
    assert "No failover on shutdown" in primary.log()
    wait_for(lambda: replication(redis)["master_link_status"] == "down")
    assert "CRITICAL" not in redis.log()


def test_only_the_primary_may_name_a_replica(start):
    _, replica = cluster(start, 1, 1)
    assert ask(replica, "FAILOVER", "FORCE", "REPLICAID", id_of(replica)) == Error("ERR syntax error")


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_shutdown_safe_refuses_only_a_primary_with_slots(start, kind):
    primary, replica = cluster(start, 1, 1, kinds=[kind], config={"shutdown-timeout": 0})
    with primary.client() as c:
        for options in ([], ["NOSAVE", "NOW"], ["FAILOVER"]):
            assert c("SHUTDOWN", "SAFE", *options) == Error("ERR Errors trying to SHUTDOWN. Check logs.")
        assert c("SHUTDOWN", "SAFE", "ABORT") == Error("ERR syntax error")
        assert c("SET", "key", 1) == "OK"
    for node, options in [(replica, []), (primary, ["FORCE"]), (start(binary=binary(kind)), [])]:
        node.expect_exit = True
        with node.client() as c:
            c.send("SHUTDOWN", "SAFE", *options)
            assert node.wait_exit() == 0


def test_a_safe_signal_takes_effect_once_the_slots_are_gone(start):
    node = start_node(start, config={"shutdown-on-sigterm": "safe"})
    order(node, "ADDSLOTS", 1)
    node.kill(signal.SIGTERM)
    node.wait_log("Refusing a SAFE shutdown")
    with node.client() as c:
        assert c("PING") == "PONG"
        c.send("CLUSTER", "DELSLOTS", 1)
        assert node.wait_exit(40) == 0
