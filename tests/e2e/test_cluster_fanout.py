# SPDX-License-Identifier: BSD-3-Clause
"""CLUSTER FANOUT and the time series queries over all shards, compared with one server that has the same data."""
import contextlib
import random

import pytest

from clusters import Router, agreed, at, cluster, id_of, order, slot_of, start_again, stop
from keel import config_get, keel_only, stopped, wait_for
from resp import Error
from slot_migrations import begin, hold_snapshot, run, stored, wait_state

pytestmark = keel_only

ORDERED = {"namespace": "items item: ordered yes"}
TAG = "{b}"  # in the first shard
SLOT = slot_of(TAG)
QUERIES = [line.split() for line in [
    "DBSIZE",
    "KEYRANGE items - +",
    "KEYRANGE items (item:20 + LIMIT 7",
    "KEYRANGE items - (item:{b}5 REV LIMIT 12",
    "KEYRANGE items - + LIMIT 0",
    "KEYRANGE unknown - +",
    "TS.QUERYINDEX kind=t",
    "TS.QUERYINDEX kind=none",
    "TS.QUERYLABELS LABELS",
    "TS.QUERYLABELS VALUES room FILTER kind=t",
    "TS.MGET WITHLABELS FILTER kind=t",
    "TS.MRANGE - + FILTER room=1",
    "TS.MREVRANGE - + COUNT 2 SELECTED_LABELS id AGGREGATION max 10 FILTER kind=t",
    "TS.MRANGE - + WITHLABELS FILTER kind=t GROUPBY room REDUCE avg",
    "TS.MREVRANGE - + COUNT 3 SELECTED_LABELS kind id __source__ FILTER kind=t GROUPBY room REDUCE range",
    "TS.MRANGE 5 20 FILTER kind=t GROUPBY id REDUCE sum",
    "TS.MRANGE - + FILTER kind=none GROUPBY id REDUCE count",
    "TS.MRANGE - + FILTER",
]]


def fan_out(node, *words):
    return run(node, "CLUSTER", "FANOUT", *words)


def run_on(nodes, *words):
    for node in nodes:
        assert not isinstance(run(node, *words), Error)


@contextlib.contextmanager
def setting(nodes, name, value):
    before = run(nodes[0], "CONFIG", "GET", name)[1]
    run_on(nodes, "CONFIG", "SET", name, value)
    yield
    run_on(nodes, "CONFIG", "SET", name, before)


@pytest.fixture(scope="module")
def shared(start_for_file):
    config = {**ORDERED, "cluster-node-timeout": 60000}
    return cluster(start_for_file, 3, 1, config=config), start_for_file(ORDERED)


@pytest.fixture
def single(shared):
    return shared[1]


@pytest.fixture
def nodes(shared, single):
    """Three primaries, and a replica of the first."""
    rng = random.Random(1)
    commands = []
    for number, name in enumerate([*range(40), *(f"{TAG}{i}" for i in range(8))]):
        commands.append(["SET", f"item:{name}", number])
        commands.append(["TS.CREATE", f"ts:{name}", "LABELS", "kind", "t", "room", number % 3, "id", number])
        commands += [["TS.ADD", f"ts:{name}", time, rng.randrange(100)] for time in sorted(rng.sample(range(30), 5))]
    assert fan_out(shared[0][3], "FLUSHALL") == "OK"
    with Router(shared[0]) as router, single.client() as c:
        c("FLUSHALL")
        assert router.many(commands) == c.pipeline(commands)
    return shared[0]


def assert_like_one_server(nodes, single):
    for number, node in enumerate(nodes):
        with node.client(resp=2 + number % 2) as c, single.client(resp=2 + number % 2) as control:
            for query in QUERIES:
                c.send("CLUSTER", "FANOUT", *query)
                control.send(*query)
                assert c.raw() == control.raw(), query
            for pattern in "*", "item:*1", f"item:{TAG}1":
                assert sorted(c("CLUSTER", "FANOUT", "KEYS", pattern)) == sorted(control("KEYS", pattern))


@contextlib.contextmanager
def migrating(source, target):
    order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
    order(source, "SETSLOT", SLOT, "MIGRATING", id_of(target))
    yield
    run_on([source, target], "CLUSTER", "SETSLOT", SLOT, "STABLE")


def test_every_node_answers_like_one_server(nodes, single):
    assert_like_one_server(nodes, single)
    assert run(single, "EXISTS", fan_out(nodes[0], "RANDOMKEY")) == 1
    query = ["TS.MRANGE", "-", "+", "FILTER", "kind=t", "GROUPBY", "kind", "REDUCE", "std.s"]
    merged, expected = ({time: float(value) for time, value in reply[0][2]}
                        for reply in (fan_out(nodes[1], *query), run(single, *query)))
    assert merged == pytest.approx(expected)


def test_a_key_on_both_nodes_of_a_migration_counts_once(nodes, single):
    source, target = nodes[:2]
    with migrating(source, target):
        for number, options in (0, []), (1, ["COPY"]):
            keys = f"item:{TAG}{number}", f"ts:{TAG}{number}"
            assert run(source, "MIGRATE", "127.0.0.1", target.port, "", 0, 30000, *options, "KEYS", *keys) == "OK"
        run_on([source, single], "TS.ADD", f"ts:{TAG}1", 99, 1)
        assert_like_one_server(nodes, single)
        assert "may have missed keys" in str(fan_out(source, "FLUSHALL"))


def test_keys_in_a_slot_of_another_shard_are_left_out(nodes, single):
    source, target = nodes[:2]
    with migrating(source, target):
        keys = f"item:{TAG}1", f"ts:{TAG}1"
        assert run(source, "MIGRATE", "127.0.0.1", target.port, "", 0, 30000, "COPY", "KEYS", *keys) == "OK"
    assert stored(target, SLOT) == 2
    assert_like_one_server(nodes, single)


def test_queries_continue_through_an_atomic_migration(nodes, single):
    for source, target in nodes[:2], nodes[1::-1]:
        hold_snapshot(source)
        begin(source, target, SLOT, SLOT)
        assert_like_one_server(nodes[:1], single)
        hold_snapshot(source, False)
        assert_like_one_server(nodes, single)
        wait_state(source, "success")
        agreed(nodes)


def test_a_large_migrating_slot_is_refused(nodes):
    run_on(nodes[:1], "EVAL", "for i = 1, 10000 do redis.call('SET', KEYS[1] .. i, 1) end", 1, TAG + "x" * 200)
    assert len(set(fan_out(nodes[2], "KEYS", TAG + "*"))) == 10000
    with setting(nodes[2:3], "client-output-buffer-limit", "normal 1mb 0 0"):
        assert "larger than 1048576 bytes" in str(fan_out(nodes[2], "KEYS", "*"))
    with migrating(*nodes[:2]), setting(nodes, "cluster-fanout-timeout", 200):
        wait_for(lambda: "use atomic slot migration" in str(fan_out(nodes[2], "DBSIZE")), 30)


def test_label_queries_cover_one_shard_unless_configured(nodes, single):
    query = "TS.QUERYINDEX", "kind=t"
    assert sorted(key for node in nodes[:3] for key in run(node, *query)) == run(single, *query)
    assert b"request_policy:all_shards" in run(nodes[0], "COMMAND", "INFO", query[0])[0][7]
    with setting(nodes, "cluster-fanout-queries", "yes"), nodes[0].client() as c:
        assert c(*query) == run(single, *query)
        assert c("COMMAND", "INFO", query[0])[0][7] == [b"dont_cache"]
        assert "needs all shards" in str(c.pipeline([["MULTI"], query, ["EXEC"]])[-1][0])
        assert "needs all shards" in str(c("EVAL", "return redis.call(unpack(ARGV))", 0, *query))


def test_replies_are_merged_by_their_tips(nodes):
    assert fan_out(nodes[1], "CONFIG", "SET", "slowlog-max-len", 77) == "OK"
    for node in nodes:
        with node.client() as c:
            assert int(config_get(c, "slowlog-max-len")) == 77
    everywhere = fan_out(nodes[0], "SCRIPT", "LOAD", "return 1")
    assert fan_out(nodes[0], "SCRIPT", "EXISTS", everywhere, run(nodes[0], "SCRIPT", "LOAD", "return 2")) == [1, 0]
    assert set(fan_out(nodes[0], "INFO", "server")[::2]) == {at(node).encode() for node in nodes[:3]}
    assert fan_out(nodes[0], "SCRIPT", "KILL").code == "NOTBUSY"
    for refused in "GET k", "WAIT 0 0", "CLIENT SETNAME x", "CLUSTER FANOUT PING", "NOSUCH", "CONFIG NOSUCH", "KEYS":
        assert fan_out(nodes[0], *refused.split()).code == "ERR"


def test_secrets_stay_out_of_the_slow_log(nodes):
    with setting(nodes, "slowlog-log-slower-than", 0):
        assert fan_out(nodes[0], "ACL", "SETUSER", "ann", ">secret") == "OK"
    entries = fan_out(nodes[0], "SLOWLOG", "GET", -1)
    assert str(entries).count("SETUSER") == len(nodes)
    assert "secret" not in str(entries)


def test_each_shard_applies_its_own_acl(nodes, single):
    run_on([*nodes[:2], single], "ACL", "SETUSER", "app", "on", ">pw", "+cluster", "+@read", "~ts:1*")
    with nodes[0].client() as c, single.client() as control:
        assert c("AUTH", "app", "pw") == control("AUTH", "app", "pw") == "OK"
        missing = c("CLUSTER", "FANOUT", "DBSIZE")
        assert missing.code == "NOPERM" and at(nodes[2]) in str(missing)
        run_on(nodes[2:], "ACL", "SETUSER", "app", "on", "+@read", "~ts:1*")
        for query in QUERIES:
            assert c("CLUSTER", "FANOUT", *query) == control(*query)
        assert c("CLUSTER", "FANOUT", "ACL", "SETUSER", "app", "+@all").code == "NOPERM"
        run_on(nodes[:2], "ACL", "SETUSER", "app", "+flushall")
        assert f"failed on 1 of 3 nodes; {at(nodes[2])}: NOPERM" in str(c("CLUSTER", "FANOUT", "FLUSHALL"))
    assert [run(node, "DBSIZE") > 0 for node in nodes[:3]] == [False, False, True]


def test_only_a_named_rule_lets_a_link_act_as_another_user(nodes):
    run_on(nodes, "ACL", "SETUSER", "link", "on", ">pw", "+@all", "-acl")
    with setting(nodes[1:2], "masteruser", "link"), setting(nodes[1:2], "masterauth", "pw"):
        run_on(nodes, "CLIENT", "KILL", "TYPE", "normal")
        assert "needs the rule +shardlink" in str(fan_out(nodes[1], "DBSIZE"))
        run_on(nodes, "ACL", "SETUSER", "link", "-@all", "+shardlink")
        assert fan_out(nodes[1], "DBSIZE") == 96
        run_on(nodes, "ACL", "DELUSER", "link")
        assert "Set masteruser and masterauth" in str(fan_out(nodes[1], "DBSIZE"))
    with nodes[0].client() as c:
        assert c("SHARDLINK", "BEGIN", "", 0, 2, "", "").code == "ERR"
        assert c("SHARDLINK", "OPEN", 1, id_of(nodes[1])).code == "TRYAGAIN"
        assert c("SHARDLINK", "OPEN", 1, id_of(nodes[0])) == "OK"
        assert c("FLUSHALL").code == "NOPERM"


def test_a_frozen_shard_delays_only_the_queries_that_need_it(nodes):
    def waiting():
        return int(nodes[0].info("cluster")["cluster_fanout_waiting"])

    clients = [nodes[0].client(resp=3) for _ in range(40)]  # more than there are links
    with stopped(nodes[2]):
        for c in clients:
            c.send("CLUSTER", "FANOUT", "DBSIZE")
        wait_for(lambda: waiting() == 40)
        assert run(nodes[0], "GET", f"item:{TAG}0") == b"40"
        clients.pop(0).close()
        wait_for(lambda: waiting() == 39, 15)
        with setting(nodes[:1], "cluster-fanout-timeout", 100):
            assert fan_out(nodes[0], "DBSIZE").code == "TRYAGAIN"
            assert "may still run" in str(fan_out(nodes[0], "PING"))
    for c in clients:
        with c:
            assert c.read() == 96


def test_each_shard_applies_the_level_and_the_database(start):
    nodes = cluster(start, 2, config={"consistency-voters": 1, "appendonly": "yes", "cluster-databases": 2})
    with nodes[0].client() as c:
        assert c("SELECT", 1) == c("CONSISTENCY", "STRONG", "SET", TAG, 1) == "OK"
        assert c("CONSISTENCY", "STRONG", "CLUSTER", "FANOUT", "DBSIZE") == 1
        assert c("CONSISTENCY", "AFTER", c("CONSISTENCY", "TOKEN"), "CLUSTER", "FANOUT", "DBSIZE") == 1
        assert fan_out(nodes[0], "DBSIZE") == 0
        stop(nodes[1])
        start_again(nodes[1])
        agreed(nodes)
        run_on(nodes[1:], "CONFIG", "SET", "appendonly", "no")
        assert c("CONSISTENCY", "QUORUM", "CLUSTER", "FANOUT", "DBSIZE") == 1
        assert c("CONFIG", "SET", "cluster-fanout-timeout", 200) == c("CONSISTENCY", "STRONG") == "OK"
        wait_for(lambda: "STRONG needs" in str(c("CLUSTER", "FANOUT", "DBSIZE")), 30)
        assert c("CONSISTENCY", "QUORUM", "CLUSTER", "FANOUT", "PING").code == "ERR"
