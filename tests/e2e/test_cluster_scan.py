# SPDX-License-Identifier: BSD-3-Clause
"""CLUSTERSCAN."""
import pytest

from clusters import SLOTS, Router, agreed, cluster, fill, id_of, order, slot_of
from group import together
from keel import keel_only, plain_only, wait_for
from levels import call
from migrations import move_keys, open_slot
from resp import Error

pytestmark = [keel_only, plain_only]
SLOT = slot_of("b")  # in the first of two shards


@pytest.fixture(scope="module")
def filled(start_for_file):
    nodes = cluster(start_for_file, 2, config={"cluster-databases": 2, "enable-debug-command": "yes"})
    return nodes, keys_of(fill(nodes, 3000)) | keys_of(fill(nodes, 2000, "{b}"))


def keys_of(data):
    return {name.encode() for name in data}


def scan(nodes, *options, cursor=b"0"):
    """The keys of the rest of the iteration."""
    found = []
    with Router(nodes) as c:
        while True:
            cursor, keys = c("CLUSTERSCAN", cursor, *options)
            found += keys
            if cursor == b"0":
                return found


def begin_slot(node, *options):
    """The cursor in the middle of SLOT, and the keys before it."""
    cursor, keys = call(node, "CLUSTERSCAN", "0-{b}-0", "COUNT", 500, *options)
    assert slot_of(cursor) == SLOT and not cursor.endswith(b"-0")
    return cursor, keys


@pytest.mark.parametrize("count", [1, 100, 2 ** 63 - 1])
def test_each_key_is_returned_once(filled, count):
    nodes, keys = filled
    assert sorted(scan(nodes, "COUNT", count)) == sorted(keys)


def test_filters(filled):
    nodes, keys = filled
    in_slot = {key for key in keys if slot_of(key) == SLOT}
    assert set(scan(nodes, "SLOT", SLOT, "COUNT", 100)) == in_slot
    assert set(scan(nodes, "MATCH", "{b}1?")) == {b"{b}1%d" % i for i in range(10)}
    assert set(scan(nodes, "MATCH", "key:7?", "COUNT", 1000)) == {b"key:7%d" % i for i in range(10)}
    assert scan(nodes, "MATCH", "key:7") == [b"key:7"]
    assert scan(nodes, "MATCH", "{b}*", "SLOT", SLOT - 1) == []
    assert scan(nodes, "TYPE", "list", "COUNT", 1000) == []
    assert set(scan(nodes, "TYPE", "STRING", "COUNT", 1000)) == keys


def test_the_selected_database_without_expired_keys(filled):
    with filled[0][0].client() as c:
        assert c.pipeline([["DEBUG", "SET-ACTIVE-EXPIRE", 0], ["SELECT", 1], ["SET", "{b}", 1], ["SET", "{b}x", 1, "PX", 1]]) == ["OK"] * 4
        wait_for(lambda: c("CLUSTERSCAN", "0-{b}-0", "SLOT", SLOT) == [b"0", [b"{b}"]])


def test_each_slot_has_a_cursor(filled):
    owner = filled[0][slot_of("0") * 2 // SLOTS]
    with owner.client() as c:
        for first in range(0, SLOTS, 1024):
            replies = c.pipeline([["CLUSTERSCAN", 0, "SLOT", slot] for slot in range(first, first + 1024)])
            assert [slot_of(cursor) for cursor, _ in replies] == list(range(first, first + 1024))


def test_the_cursor_is_not_a_key(filled):
    node = filled[0][0]
    with node.client() as c:
        assert c("ACL", "SETUSER", "narrow", "on", "nopass", "~other:*", "resetchannels", "+@read") == "OK"
        assert c("CLIENT", "TRACKING", "on") == "OK"
        assert c("AUTH", "narrow", "any") == "OK"
        assert c("CLUSTERSCAN", "0-{b}-0")[1]
        assert node.info("stats")["tracking_total_keys"] == "0"
    assert call(node, "COMMAND", "GETKEYS", "CLUSTERSCAN", "0-{b}-0") == Error("ERR The command has no key arguments")


def test_transactions_and_scripts(filled):
    first, second = filled[0]
    request = ["CLUSTERSCAN", "0-{b}-0", "MATCH", "{b}7", "COUNT", 5000]
    with first.client() as c:
        assert c.pipeline([["MULTI"], request, ["EXEC"]])[-1] == [[b"0", [b"{b}7"]]]
        assert c("EVAL_RO", "return redis.call(unpack(ARGV))", 0, *request) == [b"0", [b"{b}7"]]
    assert call(second, *request).code == "MOVED"


def test_without_cluster_mode(server):
    assert call(server, "CLUSTERSCAN", 0) == Error("ERR This instance has cluster support disabled")


def test_a_failover_repeats_the_slot(start):
    nodes = cluster(start, 2, 1)
    keys = keys_of(fill(nodes, 2000, "{b}"))
    together(nodes[0], nodes[2])
    cursor, before = begin_slot(nodes[0])
    with nodes[2].client() as c:
        assert c("CLUSTERSCAN", cursor).code == "MOVED"
        assert c("READONLY") == "OK"
        assert set(c("CLUSTERSCAN", cursor, "COUNT", 5000)[1]) == keys
    order(nodes[2], "FAILOVER")
    wait_for(lambda: nodes[0].info("replication")["role"] == "slave", 40)
    assert set(before + scan(nodes, "COUNT", 100, cursor=cursor)) == keys


def test_a_migrating_slot_is_scanned_when_it_is_whole_again(start):
    nodes = source, target = cluster(start, 2)
    keys = keys_of(fill(nodes, 2000, "{b}"))
    cursor, before = begin_slot(source)
    open_slot(source, target, SLOT)
    move_keys(source, target, SLOT, 1000)
    assert call(source, "CLUSTERSCAN", cursor).code == "TRYAGAIN"
    with target.client() as c:
        assert c.pipeline([["ASKING"], ["CLUSTERSCAN", cursor]])[1].code == "TRYAGAIN"
    next_cursor, found = call(source, "CLUSTERSCAN", "0-{06S}-0")  # from slot 0
    assert (slot_of(next_cursor), found) == (SLOT, [])
    move_keys(source, target, SLOT, 1000)
    for node in (target, source):
        order(node, "SETSLOT", SLOT, "NODE", id_of(target))
    agreed(nodes)
    assert set(before + scan(nodes, "COUNT", 100, cursor=cursor)) == keys


REQUESTS = [
    "0", "0 SLOT 5", "0 MATCH {a}*", "0 MATCH a", "0 MATCH {a}* SLOT 1", "0-{06S}-0 MATCH {a}*", "0-{a}-0 MATCH {b}*", "0-{a}-0",
    "0-{a}-0 MATCH {a}*", "0-{06S}-0 SLOT 0", "0-{06S}-0 SLOT 1", "zz-{b}-77 SLOT 3300", "-{b}-0 SLOT 3300", "0-{b}-0 COUNT 1000",
    "x", "1", "00", "0-{b}-x", "0-{b}-", "0-{b}--1", "0-{a-b}-0", "0-{b}-18446744073709551616", "0 COUNT 0", "0 COUNT x", "0 TYPE foo",
    "0 SLOT 16384", "0 SLOT -1", "0 SLOT x", "0 SLOT 1 SLOT 2", "0 SLOT", "0 foo"]


@pytest.mark.parametrize("peer", ["valkey"])
def test_replies_are_those_of_the_peer(start, peer):
    def replies(kind):
        node, = cluster(start, 1, kinds=[kind])
        assert [call(node, "SET", key, 1) for key in ("a", "b", "{06S}")] == ["OK"] * 3
        for request in REQUESTS:
            reply = call(node, "CLUSTERSCAN", *request.split())
            yield request, reply if isinstance(reply, Error) else (reply[0] == b"0" or slot_of(reply[0]), sorted(reply[1]))
    assert list(replies("keel")) == list(replies(peer))


@pytest.mark.parametrize("peer", ["valkey"])
def test_a_mixed_cluster(start, peer):
    nodes = cluster(start, 4, kinds=["keel", peer])
    keys = keys_of(fill(nodes, 3000))
    assert set(scan(nodes, "COUNT", 50)) == keys
