# SPDX-License-Identifier: BSD-3-Clause
"""keel-cluster with dead nodes, voters, interruptions, CPU load and Valkey nodes. Only the long form of the tests runs these."""
import signal

import pytest

import keel
from cluster_tool import (Running, created, empty_nodes, key_count, refusal, run, skewed_keys, slot_map, store, tool, traffic,
                          within_10_percent)
from clusters import Router, ask, at, id_of, is_up, missing, slot_of, stop, view
from keel import keel_only, plain_only, wait_for

pytestmark = [keel_only, plain_only]

DETECTING = {"cluster-node-timeout": 3000}
VOTERS = {"consistency-voters": 3}


def wait_until_failed(observer, *names):
    wait_for(lambda: all("fail" in view(observer)[name].flags for name in names), 40)


def jobs(node):
    return [dict(zip(job[::2], job[1::2])) for job in ask(node, "GETSLOTMIGRATIONS")]


def test_dead_nodes_are_removed_and_do_not_block_other_commands(start):
    nodes = created(start, 6, replicas=1, config=DETECTING)
    data = store(nodes, skewed_keys([500, 500, 500]))
    names = list(map(id_of, nodes))
    wait_for(lambda: key_count(nodes[3]) == 500)
    stop(nodes[0])
    stop(nodes[4])
    live = [nodes[1], nodes[2], nodes[3], nodes[5]]
    wait_until_failed(nodes[1], names[0], names[4])
    wait_for(lambda: all(view(node)[names[3]].slots and is_up(node) for node in live), 60)
    assert len(tool("status", "--sample", 0.1, via=nodes[1], status=3)["problems"]) == 2

    new, = empty_nodes(start, 1, config=DETECTING)
    assert tool("add", at(new), via=nodes[1])["moves"]
    live.append(new)
    assert set(tool("remove", at(nodes[0]), names[4], via=nodes[1])["removed"]) == {names[0], names[4]}
    assert all(set(view(node)) == set(map(id_of, live)) for node in live)
    assert tool("status", "--sample", 0.1, via=new)["problems"] == []
    wait_for(lambda: "other shards" not in str(tool("status", "--sample", 0.1, via=new)["warnings"]))
    assert missing(live, data) == []


def test_a_dead_shard_is_given_up_only_on_request(start):
    nodes = created(start, 3, config=DETECTING)
    data = store(nodes, skewed_keys([100, 100, 100]))
    replica, = empty_nodes(start, 1, config=dict(DETECTING, **{"cluster-replica-no-failover": "yes"}))
    tool("add", "--replica-of", at(nodes[2]), at(replica), via=nodes[0])
    names = [id_of(nodes[2]), id_of(replica)]
    stop(nodes[2])
    wait_until_failed(nodes[0], names[0])
    assert "has not taken over" in refusal("remove", "--accept-data-loss", names[0], via=nodes[0])
    assert "may have the only copy" in refusal("remove", names[1], via=nodes[0])
    stop(replica)
    wait_until_failed(nodes[0], *names)
    assert "--accept-data-loss" in refusal("remove", *names, via=nodes[0])
    assert len(view(nodes[0])) == 4

    assert tool("remove", "--accept-data-loss", *names, via=nodes[0])["lost_ranges"] == "10923-16383"
    assert tool("remove", "--accept-data-loss", *names, via=nodes[0])["lost_ranges"] == ""
    assert slot_map(nodes[0]) == slot_map(nodes[1]) and len(view(nodes[1])) == 2
    assert missing(nodes[:2], data) == [name for name in data if slot_of(name) >= 10923]


def test_shards_with_voters(start):
    old = created(start, 3, replicas=2, config=VOTERS)
    data = store(old, skewed_keys([2000]))
    with old[0].client() as c:
        assert c("FT.CREATE", "i", "SCHEMA", "t", "TEXT") == "OK"
    new = empty_nodes(start, 3, config=VOTERS)
    assert "name 2 replicas after it" in refusal("add", at(new[0]), via=old[0])
    assert tool("add", *map(at, new), via=old[0])["moves"]
    assert new[0].info()["consistency_voters"] == "3"

    tool("remove", *map(at, old), via=old[0])
    assert all(len(view(node)) == 1 and key_count(node) == 0 for node in old)
    assert [node.info("search")["search_number_of_indexes"] for node in (old[0], new[0])] == ["0", "1"]
    assert missing(new, data) == []

    wait_for(lambda: new[0].info()["consistency_state"] == "ready")
    assert "refuse QUORUM and STRONG" in refusal("remove", at(new[1]), at(new[2]), via=new[0])
    tool("remove", at(new[2]), via=new[0])
    wait_for(lambda: new[0].info()["consistency_voters"] == "2")
    with new[0].client() as c:
        assert c("SET", "a", 1) == "OK" and c("WAIT", 1, 0) == 1
    assert "--force" in refusal("remove", at(new[1]), via=new[0])
    assert tool("remove", "--force", at(new[1]), via=new[0])["removed"]


def test_the_last_majority_of_voters_is_not_removed(start):
    primary, live, dead = created(start, 3, replicas=2, config=VOTERS)
    wait_for(lambda: primary.info()["consistency_state"] == "ready")
    name = id_of(dead)
    stop(dead)
    wait_until_failed(primary, name)
    wait_for(lambda: primary.info()["consistency_state"] == "degraded")
    assert "1 of 2 voters online, and refuse writes" in refusal("remove", at(live), via=primary)
    assert tool("remove", at(dead), via=primary)["removed"]
    with primary.client() as c:
        assert c("SET", "a", 1) == "OK" and c("WAIT", 1, 0) == 1


@pytest.mark.parametrize("sig", [signal.SIGINT, signal.SIGKILL], ids=["interrupted", "killed"])
def test_a_run_that_ends_during_a_batch_can_be_repeated(start, sig):
    source, target = nodes = created(start, 2)
    data = store(nodes, skewed_keys([2000, 0]))
    before = slot_map(source)
    with target.client() as c:
        assert c("CLIENT", "PAUSE", 600000, "WRITE") == "OK"  # the import cannot finish
        with Running("apply", "--by", "keys", via=source) as apply:
            wait_for(lambda: jobs(source))
            assert tool("status", "--sample", 0.1, via=source)["migrations"][0]["target"] == id_of(target)
            assert apply.wait(sig) == (130 if sig == signal.SIGINT else -sig)
        assert (jobs(source)[0][b"state"] == b"cancelled") == (sig == signal.SIGINT)
        assert slot_map(source) == before
        assert c("CLIENT", "UNPAUSE") == "OK"
    assert tool("apply", "--by", "keys", via=source)["balanced"]
    assert missing(nodes, data) == []


def test_a_target_that_dies_fails_the_command_and_loses_nothing(start):
    source, = created(start, 1)
    target, = empty_nodes(start, 1)
    data = store([source], skewed_keys([2000]))
    with target.client() as c:
        assert c("CLIENT", "PAUSE", 600000, "WRITE") == "OK"
    with Running("add", at(target), via=source) as add:
        wait_for(lambda: jobs(source), 60)
        stop(target)
        assert add.wait() == 1
        assert "after moving 0 of" in add.results()[0]["error"] and "failed: " in add.results()[0]["error"]
    assert missing([source], data) == []


def test_rising_latency_slows_the_migration_down(start):
    nodes = created(start, 2)
    data = store(nodes, skewed_keys([4000, 0]), size=20000)
    # With a limit of 0, the noise of the probes counts as a rise.
    progress = run("apply", "--max-latency-rise", 0, via=nodes[0]).stderr
    assert "Latency rose by" in progress and "at most 8.00M at a time" in progress
    assert missing(nodes, data) == []


def test_a_busy_cluster_is_balanced_by_cpu_time_while_clients_write(start):
    nodes = created(start, 6, config={"cluster-slot-stats-enabled": "yes"})
    names = skewed_keys([900, 450, 250, 100, 60, 40])
    with traffic(nodes, [["INCR", name] for name in names]) as rounds:
        # A command's time includes preemption, so on a loaded machine the samples need not converge.
        result = tool("apply", "--sample", 5, via=nodes[0], status=None)
    assert result["metric"] == "cpu" and result["moves"]
    with Router(nodes) as c:
        assert set(c.many(["GET", name] for name in names)) == {b"%d" % len(rounds)}


def test_six_nodes_are_balanced_by_traffic(start):
    nodes = created(start, 6, config={"cluster-slot-stats-enabled": "yes"})
    names = skewed_keys([900, 450, 250, 100, 60, 40])
    store(nodes, names)
    with traffic(nodes, [["GET", name] for name in names]):
        assert tool("apply", "--by", "network", "--sample", 5, "--tolerance", 8, via=nodes[0])["balanced"]
    wait_for(lambda: sum(map(key_count, nodes)) == len(names))
    assert within_10_percent(list(map(key_count, nodes)))  # each key has the same traffic


def test_weight_0_empties_a_node_and_a_big_key_is_named(start):
    nodes = created(start, 3, config={"cluster-slot-stats-enabled": "yes"})
    data = store(nodes, skewed_keys([500, 500, 500]))
    for _ in range(2):
        assert tool("apply", "--by", "keys", "--weight", at(nodes[1]) + "=0", via=nodes[1])["balanced"]
        assert slot_map(nodes[0])[id_of(nodes[1])] == ()
    assert missing(nodes, data) == []
    store(nodes, ["big"], size=20_000_000)
    obstacle, = tool("apply", via=nodes[0], status=3)["obstacles"]
    assert (obstacle["slot"], obstacle["key"]) == (slot_of("big"), "big")


def test_the_documented_acl_permissions_suffice(start):
    config = {"requirepass": "secret", "masterauth": "secret", "user": "operator on >other-secret +cluster +info +ping"}
    nodes = empty_nodes(start, 3, config=config)
    login = ["--user", "operator", "--pass", "other-secret"]
    tool("create", *login, "--replicas", 1, at(nodes[0]), at(nodes[1]))
    with nodes[0].client() as c:
        assert c("AUTH", "secret") == c("SET", "a", 1) == "OK"
    assert tool("add", *login, at(nodes[2]), via=nodes[0])["moves"]
    assert tool("remove", *login, at(nodes[0]), at(nodes[1]), via=nodes[0])["moves"]
    with nodes[2].client() as c:
        assert c("AUTH", "secret") == "OK" and c("GET", "a") == b"1"


def test_watch_continues_after_an_error(start):
    nodes = created(start, 2)
    with Running("apply", "--watch", "--sample", 0.1, "-t", 0.4, via=nodes[0]) as watch:
        watch.wait_event("balanced")
        with keel.stopped(nodes[0]):
            watch.wait_event("error")
            seen = len(watch.events())
        watch.wait_event("balanced", after=seen)
        assert watch.wait(signal.SIGTERM) == 0


@pytest.mark.parametrize("added", ["valkey", "keel"])
def test_a_valkey_cluster(start, added):
    nodes = created(start, 2, kind="valkey")
    data = store(nodes, skewed_keys([3000, 1000]))
    assert tool("apply", "--by", "keys", via=nodes[0])["balanced"]
    nodes += empty_nodes(start, 1, added)
    assert tool("add", at(nodes[2]), via=nodes[0])["moves"]
    assert tool("remove", at(nodes[0]), via=nodes[0])["moves"]
    assert tool("status", "--sample", 0.1, via=nodes[1])["problems"] == []
    assert missing(nodes[1:], data) == []
