# SPDX-License-Identifier: BSD-3-Clause
"""redis-cli --cluster makes, checks, changes and repairs clusters. No key is lost on the way."""
import json
import re

import pytest

from clusters import (agreed, ask, at, cli, fill, id_of, key_in, know_each_other, missing, order, primary_of, ranges, slot_of,
                      start_node, view)
from keel import wait_for
from resp import Error

DATA = {}


@pytest.fixture(scope="module")
def six(start_for_file):
    """Three primaries and their replicas, made by redis-cli; each test leaves them so."""
    nodes = [start_node(start_for_file) for _ in range(6)]
    out = cli("create", *map(at, nodes), "--cluster-replicas", 1, "--cluster-yes")
    assert "[OK] All 16384 slots covered." in out and "[ERR]" not in out
    agreed(nodes)
    DATA.update(fill(nodes))
    return nodes


@pytest.fixture
def nodes(six):
    yield six
    agreed(six)
    assert missing(six, DATA) == []


def slots_of(node, asked):
    """How many slots a node has, as another one tells."""
    line = view(asked)[id_of(node)]
    bounds = [[int(x) for x in one.split("-")] for one in line.slots]
    return sum(one[-1] - one[0] + 1 for one in bounds)


def primaries(nodes):
    return [primary_of(nodes, first) for first, _ in ranges(3)]


def test_create_gives_each_primary_a_replica(nodes):
    lines = view(nodes[0]).values()
    followed = sorted(line.primary for line in lines if "slave" in line.flags)
    assert followed == sorted(line.id for line in lines if "master" in line.flags)
    assert sorted(slots_of(node, nodes[0]) for node in nodes) == [0, 0, 0, 5461, 5461, 5462]


def test_create_refuses_nodes_that_are_in_use(nodes):
    out = cli("create", *map(at, nodes[:3]), "--cluster-yes", check=False)
    assert re.search(r"\[ERR\] Node \S+ is not empty. Either the node already knows other nodes", out)


def test_check_and_info(nodes):
    out = cli("check", at(nodes[3]))
    assert "[OK] All nodes agree about slots configuration." in out and "[OK] All 16384 slots covered." in out
    assert len(re.findall(r"(?m)^M: ", out)) == 3 and len(re.findall(r"(?m)^S: ", out)) == 3
    out = cli("info", at(nodes[0]))
    assert "[OK] %d keys in 3 masters." % len(DATA) in out
    assert out.count("| 1 slaves.") == 3


def test_call_reaches_all_nodes(nodes):
    out = cli("call", at(nodes[0]), "PING")
    assert out.count("PONG") == 6
    assert cli("call", at(nodes[0]), "PING", "--cluster-only-masters").count("PONG") == 3


def test_set_timeout(nodes):
    assert "6 OK, 0 ERR." in cli("set-timeout", at(nodes[0]), 2500)
    assert "6 OK, 0 ERR." in cli("set-timeout", at(nodes[0]), 2000)


def test_backup_has_a_file_of_each_primary(nodes, tmp_path):
    cli("backup", at(nodes[0]), tmp_path)
    assert len(list(tmp_path.glob("redis-node-*.rdb"))) == 3
    described = json.loads((tmp_path / "nodes.json").read_text())
    assert len(described) == 6 and sum(one.get("slots_count", 0) for one in described) == 16384


def test_import_from_a_single_server(nodes, start):
    single = start()
    data = {"single:%d" % i: b"%d" % i for i in range(300)}
    with single.client() as c:
        assert set(c.pipeline([["SET", name, value] for name, value in data.items()])) == {"OK"}
    cli("import", at(nodes[0]), "--cluster-from", "127.0.0.1:%d" % single.port, "--cluster-copy")
    assert missing(nodes, data) == []
    cli("import", at(nodes[0]), "--cluster-from", "127.0.0.1:%d" % single.port, "--cluster-replace")
    assert missing(nodes, data) == []
    with single.client() as c:
        assert c("DBSIZE") == 0


def test_reshard_there_and_back(nodes):
    first, second, _ = primaries(nodes)
    before = slots_of(first, first), slots_of(second, first)
    for source, target in ((first, second), (second, first)):
        cli("reshard", at(nodes[0]), "--cluster-from", id_of(source), "--cluster-to", id_of(target), "--cluster-slots", 200,
            "--cluster-yes")
        agreed(nodes)
        assert missing(nodes, DATA) == []
    assert (slots_of(first, first), slots_of(second, first)) == before


def test_a_primary_is_added_balanced_and_removed(nodes, start):
    new = start_node(start)
    cli("add-node", at(new), at(nodes[0]))
    know_each_other([*nodes, new])
    agreed([*nodes, new])
    cli("rebalance", at(nodes[0]), "--cluster-use-empty-masters", "--cluster-weight", id_of(new) + "=0.05")
    agreed([*nodes, new])
    assert 260 < slots_of(new, nodes[0]) < 280  # 16384 * 0.05 / 3.05, rounded for each node that gives some
    assert missing(nodes + [new], DATA) == []
    cli("rebalance", at(nodes[0]), "--cluster-weight", id_of(new) + "=0")
    agreed([*nodes, new])
    assert slots_of(new, nodes[0]) == 0
    removed = id_of(new)
    cli("del-node", at(nodes[0]), removed)
    wait_for(lambda: all(removed not in view(node) for node in nodes), 20, 0.1, "a node that is gone")


def test_a_replica_is_added_and_removed(nodes, start):
    first = primaries(nodes)[0]
    new = start_node(start)
    cli("add-node", at(new), at(nodes[1]), "--cluster-slave", "--cluster-master-id", id_of(first))
    agreed([*nodes, new])
    assert view(new)[id_of(new)].primary == id_of(first)
    removed = id_of(new)
    cli("del-node", at(nodes[0]), removed)
    wait_for(lambda: all(removed not in view(node) for node in nodes), 20, 0.1, "a node that is gone")
    assert id_of(new) != removed or len(view(new)) == 1, "del-node resets what it removes"


# ---- A move that stopped half way

STEPS = ["importing", "migrating", "some keys", "all keys", "target owns", "source knows"]


@pytest.mark.parametrize("last", STEPS)
def test_fix_repairs_a_move_that_stopped_after(nodes, last):
    tag = "moving " + last
    slot = slot_of(tag)
    first = primary_of(nodes, slot)
    second = next(node for node in primaries(nodes) if node is not first)
    source, target = id_of(first), id_of(second)
    data = {"{%s}%d" % (tag, i): b"%d" % i for i in range(20)}
    with first.client() as c:
        assert set(c.pipeline([["SET", name, value] for name, value in data.items()])) == {"OK"}

    def move(count):
        names = ask(first, "GETKEYSINSLOT", slot, count)
        with first.client() as c:
            assert c("MIGRATE", *at(second).split(":"), "", 0, 5000, "KEYS", *names) == "OK"
    steps = {
        "importing": lambda: order(second, "SETSLOT", slot, "IMPORTING", source),
        "migrating": lambda: order(first, "SETSLOT", slot, "MIGRATING", target),
        "some keys": lambda: move(7),
        "all keys": lambda: move(100),
        "target owns": lambda: order(second, "SETSLOT", slot, "NODE", target),
        "source knows": lambda: order(first, "SETSLOT", slot, "NODE", target),
    }
    for step in STEPS[:STEPS.index(last) + 1]:
        steps[step]()
    cli("fix", at(nodes[0]))
    agreed(nodes)
    assert "[OK] All 16384 slots covered." in cli("check", at(nodes[0]))
    assert missing(nodes, data) == []
    assert not any(line.moves for node in nodes for line in view(node).values())


def test_fix_gives_slots_without_owner_to_nodes(nodes):
    slot = next(slot for slot in range(5461) if ask(primary_of(nodes, slot), "COUNTKEYSINSLOT", slot) == 0)
    first = primary_of(nodes, slot)
    for node in [first, *(node for node in nodes if node is not first)]:  # its owner would claim it anew
        reply = ask(node, "DELSLOTS", slot)
        assert reply == "OK" or node is not first and reply == Error("ERR Slot %d is already unassigned" % slot)
    assert "[ERR] Not all 16384 slots are covered by nodes." in cli("check", at(nodes[0]), check=False)
    assert primary_of(nodes, slot) is None
    cli("fix", at(nodes[0]))
    agreed(nodes)
    assert "[OK] All 16384 slots covered." in cli("check", at(nodes[0]))
    with primary_of(nodes, slot).client() as c:
        key = key_in((slot, slot))
        assert c("SET", key, 1) == "OK" and c("DEL", key) == 1
