# SPDX-License-Identifier: BSD-3-Clause
"""What a client sees of a cluster: CLUSTER commands, redirects, transactions and scripts within a slot, sharded Pub/Sub,
slots on their way to another node, and how nodes name themselves.

Three primaries and a replica of the first serve the whole file. Keys: "b" has slot 3300 (first primary), "foo" 12182 (third).
"""
import signal
import threading
import time

import pytest

from clusters import agreed, ask, cluster, cluster_info, id_of, order, ranges, start_node, view
from keel import keel_only, stopped, wait_for
from resp import Client, Error, Push

B, FOO = 3300, 12182
GHOST = "a" * 40


@pytest.fixture(scope="module")
def four(start_for_file):
    return cluster(start_for_file, 3, 1)


@pytest.fixture
def nodes(four):
    yield four
    for node in four[:3]:
        with node.client() as c:
            c("FLUSHALL")


@pytest.fixture
def c(nodes):
    with nodes[0].client() as client:
        yield client


def moved(slot, node, word="MOVED"):
    return Error("%s %d 127.0.0.1:%d" % (word, slot, node.port))


# ---- CLUSTER

def test_a_unix_socket_is_no_address(start):
    node = start_node(start, config={"unixsocket": "s"})
    with Client(path=node.file("s")) as by_file:
        assert by_file("CLUSTER", "NODES").split()[1] == b":%d@%d" % (node.port, node.port + 10000)


def test_keyslot(c):
    for key, slot in (("foo", FOO), ("{foo}bar", FOO), ("a{foo}{bar}", FOO), ("", 0), ("{}foo", 9500), ("foo{}{bar}", 8363),
                      ("foo{{bar}}zap", 4015), ("foo{bar", 15278), ("123456789", 0x31C3)):
        assert c("CLUSTER", "KEYSLOT", key) == slot, key


def test_refusals_have_the_texts_that_tools_know(nodes, c):
    mine, other, replica = id_of(nodes[0]), id_of(nodes[1]), id_of(nodes[3])
    c("SET", "b", 1)
    bad_action = "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP"
    for words, text in {
        ("COUNTKEYSINSLOT", 16384): "ERR Invalid slot",
        ("COUNTKEYSINSLOT", "x"): "ERR value is not an integer or out of range",
        ("GETKEYSINSLOT", 0, -1): "ERR Invalid slot or number of keys",
        ("ADDSLOTS", 0): "ERR Slot 0 is already busy",
        ("ADDSLOTS", 16384): "ERR Invalid or out of range slot",
        ("ADDSLOTSRANGE", 2, 1): "ERR start slot number 2 is greater than end slot number 1",
        ("ADDSLOTSRANGE", 1, 2, 3): "ERR wrong number of arguments for 'cluster|addslotsrange' command",
        ("DELSLOTS", 1, 1): "ERR Slot 1 specified multiple times",
        ("REPLICAS", GHOST): "ERR Unknown node " + GHOST,
        ("REPLICAS", replica): "ERR The specified node is not a master",
        ("COUNT-FAILURE-REPORTS", GHOST): "ERR Unknown node " + GHOST,
        ("MEET", "127.0.0.1", 70000): "ERR Invalid node address specified: 127.0.0.1:70000",
        ("MEET", "no-address", 1000): "ERR Invalid node address specified: no-address:1000",
        ("FORGET", GHOST): "ERR Unknown node " + GHOST,
        ("FORGET", mine): "ERR I tried hard but I can't forget myself...",
        ("REPLICATE", GHOST): "ERR Unknown node " + GHOST,
        ("REPLICATE", mine): "ERR Can't replicate myself",
        ("REPLICATE", replica): "ERR I can only replicate a master, not a replica.",
        ("REPLICATE", other): "ERR To set a master the node must be empty and without assigned slots.",
        ("FAILOVER",): "ERR You should send CLUSTER FAILOVER to a replica",
        ("SET-CONFIG-EPOCH", 7): "ERR The user can assign a config epoch only when the node does not know any other node.",
        ("SET-CONFIG-EPOCH", -1): "ERR Invalid config epoch specified: -1",
        ("RESET", "HARD"): "ERR CLUSTER RESET can't be called with master nodes containing keys",
        ("FLUSHSLOTS",): "ERR DB must be empty to perform CLUSTER FLUSHSLOTS.",
        ("SETSLOT", 0, "MIGRATING", GHOST): "ERR I don't know about node " + GHOST,
        ("SETSLOT", 0, "MIGRATING", replica): "ERR Target node is not a master",
        ("SETSLOT", 16000, "MIGRATING", other): "ERR I'm not the owner of hash slot 16000",
        ("SETSLOT", 0, "IMPORTING", other): "ERR I'm already the owner of hash slot 0",
        ("SETSLOT", 0, "NODE", GHOST): "ERR Unknown node " + GHOST,
        ("SETSLOT", B, "NODE", other): "ERR Can't assign hashslot %d to a different node while I still hold keys for this hash slot."
                                       % B,
        ("SETSLOT", 0, "NODE"): bad_action,
        ("SETSLOT", 0, "ELSEWHERE"): bad_action,
        ("SETSLOT", "x", "STABLE"): "ERR Invalid or out of range slot",
    }.items():
        assert c("CLUSTER", *words) == Error(text), words
    with nodes[3].client() as r:
        assert r("CLUSTER", "SETSLOT", 0, "STABLE") == Error("ERR Please use SETSLOT only with masters.")
        assert r("CLUSTER", "FORGET", mine) == Error("ERR Can't forget my master!")
    for words, text in {
        ("REPLICAOF", "127.0.0.1", 1): "ERR REPLICAOF not allowed in cluster mode.",
        ("FAILOVER",): "ERR FAILOVER not allowed in cluster mode. Use CLUSTER FAILOVER command instead.",
        ("SELECT", 1): "ERR SELECT is not allowed in cluster mode",
    }.items():
        assert c(*words) == Error(text), words


def test_keys_of_a_slot(c):
    names = {b"{b}%d" % i for i in range(20)}
    for name in names:
        c("SET", name, 1)
    assert c("CLUSTER", "COUNTKEYSINSLOT", B) == 20
    assert set(c("CLUSTER", "GETKEYSINSLOT", B, 100)) == names
    assert len(c("CLUSTER", "GETKEYSINSLOT", B, 7)) == 7
    assert c("CLUSTER", "GETKEYSINSLOT", B, 0) == [] and c("CLUSTER", "GETKEYSINSLOT", B + 1, 10) == []


def test_slots_shards_and_nodes_tell_the_same(nodes, c):
    ids = [id_of(node) for node in nodes]
    c("SET", "b", 1)  # replicas without data are not shown
    slots = wait_for(lambda: [one for one in [c("CLUSTER", "SLOTS")] if len(one[0]) == 4], 10)[0]
    assert [tuple(one[:2]) for one in slots] == ranges(3)
    assert slots[0][2] == [b"127.0.0.1", nodes[0].port, ids[0].encode(), []]
    assert slots[0][3][1:3] == [nodes[3].port, ids[3].encode()]

    def slots_of_shards():
        return sorted(tuple(dict(zip(one[::2], one[1::2]))[b"slots"]) for one in c("CLUSTER", "SHARDS"))
    wait_for(lambda: slots_of_shards() == ranges(3), what="a replica in the shard of its primary")
    with nodes[0].client(resp=3) as c3:
        shards = {tuple(one[b"slots"]): one[b"nodes"] for one in c3("CLUSTER", "SHARDS")}
    first = {one[b"id"].decode(): one for one in shards[ranges(3)[0]]}
    assert set(first) == {ids[0], ids[3]}
    assert first[ids[0]][b"role"] == b"master" and first[ids[3]][b"role"] == b"replica"
    assert first[ids[0]][b"port"] == nodes[0].port and first[ids[0]][b"health"] == b"online"
    lines = view(nodes[0])
    assert lines[ids[0]].flags == {"myself", "master"} and lines[ids[3]].primary == ids[0]
    assert lines[ids[2]].slots == ("%d-%d" % ranges(3)[2],)
    assert [line.split(b" ")[0].decode() for line in c("CLUSTER", "REPLICAS", ids[0])] == [ids[3]]
    wait_for(lambda: len(c("CLUSTER", "LINKS")) == 6, what="links to all and from all")


def test_the_client_library_reads_all_answers(nodes):
    redis = pytest.importorskip("redis")
    with redis.Redis(port=nodes[0].port) as r:
        info = r.cluster("info")
        assert info["cluster_state"] == "ok" and info["cluster_known_nodes"] == "4"
        assert len(r.cluster("nodes")) == 4 and len(r.cluster("slots")) == 3
        assert r.info("cluster")["cluster_enabled"] == 1


def test_info_has_one_colon_a_line(start):
    node = start_node(start)
    for _ in range(2):
        for line in ask(node, "INFO").decode().splitlines():
            assert line.count(":") == 1, line
        ask(node, "ADDSLOTS", 1)


def test_without_a_cluster(start):
    with start().client() as c:
        for words in (("CLUSTER", "INFO"), ("READONLY",), ("ASKING",), ("CLUSTER", "KEYSLOT", "a")):
            assert c(*words) == Error("ERR This instance has cluster support disabled"), words


# ---- Which node answers

def test_redirects_and_slots_of_one_request(nodes, c):
    assert c("SET", "b", 1) == "OK"
    assert c("SET", "foo", 1) == moved(FOO, nodes[2])
    assert c("MGET", "b", "{b}2") == [b"1", None]
    cross = Error("CROSSSLOT Keys in request don't hash to the same slot")
    assert c("MGET", "b", "foo") == cross and c("WATCH", "b", "foo") == cross
    assert c("PING") == "PONG" and c("DBSIZE") == 1 and c("KEYS", "*") == [b"b"]


def test_transactions_stay_in_a_slot(nodes, c):
    assert c.pipeline([["MULTI"], ["SET", "b", 1], ["INCR", "{b}n"], ["EXEC"]])[-1] == ["OK", 1]
    replies = c.pipeline([["MULTI"], ["SET", "b", 2], ["SET", "foo", 1], ["EXEC"]])
    assert replies[2] == moved(FOO, nodes[2]) and replies[3].code == "EXECABORT"
    other = next(key for key in ("x%d" % i for i in range(99)) if c("CLUSTER", "KEYSLOT", key) < 5000)
    assert c.pipeline([["MULTI"], ["SET", "b", 2], ["SET", other, 1], ["EXEC"]])[3].code == "CROSSSLOT"
    assert c("GET", "b") == b"1"


def test_scripts_stay_in_a_slot(nodes, c):
    c("SET", "b", 1)
    read = "return redis.call('get', KEYS[1])"
    assert c("EVAL", read, 1, "b") == b"1"
    assert c("EVAL", read, 1, "foo") == moved(FOO, nodes[2])
    assert c("EVAL", read, 2, "b", "foo").code == "CROSSSLOT"
    assert c("EVAL", "return redis.call('get', 'b')", 0) == b"1"
    foreign = "ERR Script attempted to access a non local key in a cluster node"
    assert c("EVAL", "return redis.call('get', 'foo')", 0).startswith(foreign)
    other = next(key for key in ("x%d" % i for i in range(99)) if c("CLUSTER", "KEYSLOT", key) < 5000)
    body = "redis.call('get', 'b') return redis.call('set', '%s', 1)" % other
    assert c("EVAL", "#!lua\n" + body, 0).startswith("ERR Script attempted to access keys that do not hash to the same slot")
    assert c("EVAL", "#!lua flags=allow-cross-slot-keys\n" + body, 0) == "OK"


def test_replicas_answer_reads_after_readonly(nodes, c):
    c("SET", "b", 1)
    assert c("WAIT", 1, 25000) == 1
    with nodes[3].client() as r:
        assert r("GET", "b") == moved(B, nodes[0])
        assert r("READONLY") == "OK" and r("GET", "b") == b"1"
        assert r("SET", "b", 2) == moved(B, nodes[0]) and r("GET", "foo") == moved(FOO, nodes[2])
        assert r.pipeline([["MULTI"], ["GET", "b"], ["EXEC"]])[-1] == [b"1"]
        assert r("READWRITE") == "OK" and r("GET", "b") == moved(B, nodes[0])


# ---- A slot that moves

@pytest.fixture
def moving(nodes):
    """Slot 3300 goes from the first primary to the second; it is back afterwards."""
    source, target = nodes[:2]
    order(target, "SETSLOT", B, "IMPORTING", id_of(source))
    order(source, "SETSLOT", B, "MIGRATING", id_of(target))
    yield source, target
    for node in (source, target, nodes[2]):
        with node.client() as c:
            c("FLUSHALL")
            c("CLUSTER", "SETSLOT", B, "STABLE")
    order(source, "SETSLOT", B, "NODE", id_of(source))
    ask(source, "BUMPEPOCH")
    order(target, "SETSLOT", B, "NODE", id_of(source))
    agreed(nodes)


def test_ask_asking_and_tryagain(moving):
    source, target = moving
    with source.client() as s, target.client() as t:
        s("SET", "{b}here", 1)  # there was no such key, so this one goes to the target
        assert s("SET", "{b}new", 1) == moved(B, target, "ASK")
        assert t("SET", "{b}new", 1) == moved(B, source)
        assert t("ASKING") == "OK" and t("SET", "{b}new", 1) == "OK"
        assert t("GET", "{b}new") == moved(B, source), "ASKING is for one command"
        t("ASKING")
        assert t("MGET", "{b}new", "{b}other").code == "TRYAGAIN"
        t("ASKING")
        assert t.pipeline([["MULTI"], ["GET", "{b}new"], ["EXEC"]])[-1] == [b"1"]


def test_keys_that_are_still_here_are_served(nodes, c):
    source, target = nodes[:2]
    for key in ("{b}1", "{b}2"):
        c("SET", key, 1)
    order(target, "SETSLOT", B, "IMPORTING", id_of(source))
    order(source, "SETSLOT", B, "MIGRATING", id_of(target))
    try:
        assert c("MGET", "{b}1", "{b}2") == [b"1", b"1"]
        assert c("MIGRATE", "127.0.0.1", target.port, "{b}1", 0, 5000) == "OK"
        assert c("GET", "{b}1") == moved(B, target, "ASK") and c("GET", "{b}2") == b"1"
        assert c("MGET", "{b}1", "{b}2").code == "TRYAGAIN"
        assert c("MIGRATE", "127.0.0.1", target.port, "{b}2", 0, 5000) == "OK"
        assert c("MGET", "{b}1", "{b}2") == moved(B, target, "ASK")
        with target.client() as t:
            t("ASKING")
            assert t("MGET", "{b}1", "{b}2") == [b"1", b"1"]
            order(source, "SETSLOT", B, "STABLE")
            assert t("MIGRATE", "127.0.0.1", source.port, "", 0, 5000, "KEYS", "{b}1", "{b}2") == "OK"
    finally:
        for node in (source, target):
            order(node, "SETSLOT", B, "STABLE")
    assert c("MGET", "{b}1", "{b}2") == [b"1", b"1"]


def hand_over(slot, source, target, others=()):
    """An empty slot changes its owner. The target has to know the current epochs, or its claim may lose to an older one."""
    def epochs(node):
        return {name: line.epoch for name, line in view(node).items() if line.slots}
    wait_for(lambda: all(epochs(node) == epochs(target) for node in (source, *others)), what="equal configuration epochs")
    order(target, "SETSLOT", slot, "IMPORTING", id_of(source))
    order(source, "SETSLOT", slot, "MIGRATING", id_of(target))
    for node in (target, source, *others):
        order(node, "SETSLOT", slot, "NODE", id_of(target))


def test_waiting_clients_of_a_slot_that_leaves_are_told(nodes):
    source, target, third = nodes[:3]
    with source.client() as pops, source.client(resp=3) as hears, source.client() as stays:
        pops.send("BLPOP", "b", 0)
        stays.send("BLPOP", "{hello}", 4)  # slot 866, of the same node
        hears.send("SSUBSCRIBE", "b")
        assert hears.read() == Push([b"ssubscribe", b"b", 1])
        wait_for(lambda: source.info("clients")["blocked_clients"] == "2")
        hand_over(B, source, target, [third])
        try:
            assert pops.read() == moved(B, target)
            assert hears.read() == Push([b"sunsubscribe", b"b", 0])
            assert stays.read() is None
        finally:
            hand_over(B, target, source, [third])
            agreed(nodes)


# ---- Pub/Sub

def test_publish_reaches_all_nodes(nodes):
    clients = [node.client() for node in nodes]
    for client in clients:
        client("SUBSCRIBE", "news")
    for i, node in enumerate(nodes):
        with node.client() as c:
            assert c("PUBLISH", "news", i) == 1
        for client in clients:
            assert client.read() == [b"message", b"news", b"%d" % i]
    for client in clients:
        client.close()


@pytest.mark.parametrize("size", [70_000, 150_000, 300_000])
def test_a_burst_of_large_messages_arrives(nodes, c, size):
    with nodes[1].client() as subscriber:
        subscriber("SUBSCRIBE", "large")
        texts = [b"%d" % i * size for i in range(10)]
        c.pipeline(["PUBLISH", "large", text] for text in texts)
        assert [subscriber.read()[2] for _ in texts] == texts


@keel_only
def test_a_link_sends_its_queue_without_further_events(start, time_limit):
    """The sender gets no request while 160 MB drain. At one window of 256 KB for each tick, they would take a minute."""
    sender, receiver = cluster(start, 2, config={"cluster-node-timeout": 60_000, "cluster-link-sendbuf-limit": "200mb"})
    count, size = 16_000, 10_000
    with sender.client() as c:
        with stopped(receiver):
            for _ in range(count // 100):
                assert c.pipeline([["PUBLISH", "burst", "x" * size]] * 100) == [0] * 100
        began = time.monotonic()
        wait_for(lambda: cluster_info(receiver).get("cluster_stats_messages_publish_received") == str(count), what="all messages")
        time_limit(time.monotonic() - began, 2, "160 MB over the cluster bus")


def test_sharded_channels_have_a_slot(nodes, c):
    with nodes[0].client() as first, nodes[3].client() as second:
        assert first("SSUBSCRIBE", "foo") == moved(FOO, nodes[2])
        assert first("SSUBSCRIBE", "b", "foo").code == "CROSSSLOT"
        assert first("SSUBSCRIBE", "b") == [b"ssubscribe", b"b", 1]
        assert second("SSUBSCRIBE", "b") == [b"ssubscribe", b"b", 1]
        assert c("SPUBLISH", "foo", 1) == moved(FOO, nodes[2])
        assert c("SPUBLISH", "b", "text") == 1
        for client in (first, second):
            assert client.read() == [b"smessage", b"b", b"text"]
        assert c("PUBSUB", "SHARDCHANNELS") == [b"b"] and c("PUBSUB", "SHARDNUMSUB", "b") == [b"b", 1]


# ---- Settings

def test_a_cluster_with_a_gap(start):
    node = start_node(start)
    with node.client() as c:
        assert c("GET", "b") == Error("CLUSTERDOWN Hash slot not served")
        c("CLUSTER", "ADDSLOTSRANGE", 0, 16382)
        time.sleep(2.5)
        assert c("GET", "b") == Error("CLUSTERDOWN The cluster is down")
        c("CONFIG", "SET", "cluster-allow-reads-when-down", "yes")
        assert c("GET", "b") is None
        assert c("SET", "b", 1) == Error("CLUSTERDOWN The cluster is down and only accepts read commands")
        refused = "ERR Script attempted to execute a write command while the cluster is down and readonly"
        assert c("EVAL", "return redis.call('set', KEYS[1], 1)", 1, "b").startswith(refused)
        c("CONFIG", "SET", "cluster-require-full-coverage", "no")
        assert wait_for(lambda: c("SET", "b", 1) == "OK", 10)
        assert c("SPUBLISH", "b", 1) == 0


def test_names_and_addresses_that_are_announced(start):
    announced = {"cluster-announce-hostname": "cache.example", "cluster-announce-port": 7777, "cluster-announce-bus-port": 17777,
                 "cluster-announce-ip": "10.1.2.3"}
    node = start_node(start, config=announced)
    mine = id_of(node)
    with node.client() as c:
        c("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        assert view(node)[mine].address == "10.1.2.3:7777@17777,cache.example"
        slots = lambda: c("CLUSTER", "SLOTS")[0][2]  # noqa: E731
        assert slots() == [b"10.1.2.3", 7777, mine.encode(), [b"hostname", b"cache.example"]]
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname")
        assert slots() == [b"cache.example", 7777, mine.encode(), [b"ip", b"10.1.2.3"]]
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "unknown-endpoint")
        assert slots()[0] is None and slots()[1] == 7777
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname")
        c("CONFIG", "SET", "cluster-announce-hostname", "")
        assert slots()[0] == b"?"
        assert isinstance(c("CONFIG", "SET", "cluster-announce-hostname", "no name"), Error)


def test_other_nodes_and_redirects_have_the_announced_name(nodes, c):
    with nodes[2].client() as third:
        third("CONFIG", "SET", "cluster-announce-hostname", "third.example")
    try:
        wait_for(lambda: view(nodes[0])[id_of(nodes[2])].address.endswith(",third.example"), 20)
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname")
        assert c("GET", "foo") == Error("MOVED %d third.example:%d" % (FOO, nodes[2].port))
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "unknown-endpoint")
        assert c("GET", "foo") == Error("MOVED %d :%d" % (FOO, nodes[2].port))
    finally:
        c("CONFIG", "SET", "cluster-preferred-endpoint-type", "ip")
        with nodes[2].client() as third:
            third("CONFIG", "SET", "cluster-announce-hostname", "")


@keel_only
def test_several_databases(start):
    nodes = cluster(start, 3, 1, config={"cluster-databases": 4})
    with nodes[0].client() as c, nodes[3].client() as replica:
        assert c.pipeline([["SET", "b", 0], ["SELECT", 3], ["SET", "b", 3], ["GET", "foo"]])[1:] == ["OK", "OK", moved(FOO, nodes[2])]
        assert c("SELECT", 4) == Error("ERR DB index is out of range")
        assert c("WAIT", 1, 25000) == 1
        assert replica.pipeline([["READONLY"], ["SELECT", 3], ["GET", "b"], ["SELECT", 0], ["GET", "b"]])[2::2] == [b"3", b"0"]
        assert c("CLUSTER", "COUNTKEYSINSLOT", B) == 1
        assert c("COPY", "b", "{b}copy", "DB", 2) == 1 and c("MOVE", "b", 1) == 1


# ---- nodes.conf

def test_a_node_keeps_what_it_knows(start):
    nodes = cluster(start, 3, 1)
    before = {name: line[2:5] + line[6:] for name, line in view(nodes[1]).items()}
    nodes[1].restart(), nodes[3].restart()
    agreed(nodes)
    assert {name: line[2:5] + line[6:] for name, line in view(nodes[1]).items()} == before
    assert "vars currentEpoch" in nodes[1].text("nodes.conf")


def test_what_an_operator_was_told_is_in_the_file(start):
    node = start_node(start)
    for slot, sig in enumerate([signal.SIGKILL, signal.SIGTERM] * 2):
        order(node, "ADDSLOTS", 2 * slot)
        node.kill(sig), node.wait_exit()
        node.expect_exit = False
        node.start()
        assert view(node)[id_of(node)].slots == tuple(str(2 * i) for i in range(slot + 1))


@keel_only
def test_a_damaged_nodes_conf_stops_the_start(start):
    node = start_node(start)
    order(node, "ADDSLOTS", 1)
    node.kill(), node.wait_exit()
    good = node.text("nodes.conf")
    path = node.file("nodes.conf")
    for text, reason in ((good.replace("myself,", ""), "expected one node with the flag 'myself'"),
                         ("half a line\n" + good, r"line 1: expected at least 8 fields")):
        with open(path, "w") as f:
            f.write(text)
        node.start(ready=False)
        assert node.wait_exit() == 1
        output = node.log() + node.stderr()
        assert "nodes.conf" in output and reason in output, output[-1000:]
        assert node.text("nodes.conf") == text, "the file is left as it was"
    with open(path, "w") as f:
        f.write(good)
    node.expect_exit = False
    node.start()
    assert "1" in view(node)[id_of(node)].slots


def test_two_nodes_do_not_share_a_file(start):
    first = start_node(start)
    second = start_node(start, config={"dir": first.dir}, ready=False)
    assert second.wait_exit() == 1
    assert "nodes.conf" in second.log() + second.stderr()
    assert first.alive() and id_of(first)


def test_many_clients_ask_at_once(nodes):
    """Redirects do not depend on what other clients do with their slots meanwhile."""
    wrong = []

    def run():
        with nodes[0].client() as c:
            for _ in range(300):
                if c.pipeline([["SET", "b", 1], ["GET", "foo"]]) != ["OK", moved(FOO, nodes[2])]:
                    wrong.append(1)
    threads = [threading.Thread(target=run) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not wrong
