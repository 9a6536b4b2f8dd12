# SPDX-License-Identifier: BSD-3-Clause
"""The voter list follows changes of address, volume and shard, and `ready` means that the primary may be lost."""
import contextlib
import os
import shutil
import signal
import time

import pytest

import keel
from clusters import agreed, cluster, fill, id_of, missing, order
from group import QUICK, linked, replica_of, replication, together
from keel import free_port, keel_only, plain_only, wait_for
from levels import detach
from surroundings import SmallDisk
from test_voters import VOTERS, group, leads, promote, ready, state

pytestmark = [keel_only, plain_only]  # servers change their plain port
AOF = {"appendonly": "yes"}


def stop(server, sig=signal.SIGKILL):
    server.kill(sig)
    server.wait_exit()


def start_again(server, **directives):
    with open(server.config_file, "a") as f:
        f.writelines("%s %s\n" % pair for pair in directives.items())
    server.port = directives.get("port", server.port)
    server.expect_exit = False
    server.start(ready="loading")


def address(server):
    return "127.0.0.1 %d" % server.port


def listed_ports(server):
    entries = [value for name, value in replication(server).items() if name[:-1] == "consistency_voter" and "=" in value]
    return sorted(int(entry.split("port=")[1].split(",")[0]) for entry in entries)


def wait_until_listed(servers):
    wait_for(lambda: all(listed_ports(server) == sorted(one.port for one in servers) for server in servers), 20, 0.05,
             "the current addresses in each voter list")


def write(server, key):
    with server.client() as c:
        wait_for(lambda: c.pipeline([["SET", key, 1], ["WAIT", 1, 500]]) in (["OK", 1], ["OK", 2]), 20, 0.05)


def has(server, *keys):
    with server.client() as c:
        return c("EXISTS", *keys) == len(keys)


def test_ready_means_that_the_primary_may_be_lost(start):
    servers = group(start)
    with keel.stopped(servers[2]):
        ready(servers[:2], expected="degraded")
    ready(servers)


def problems(server):
    return sorted(value.partition("problem=")[2] for value in replication(server).values() if "problem=" in value)


def test_ready_needs_a_voter_that_would_start_an_election(start):
    servers = group(start)
    for count, expected in (1, "ready"), (2, "degraded"):
        with servers[count].client() as c:
            assert c("CONFIG", "SET", "replica-priority", 0) == "OK"
        wait_for(lambda: problems(servers[0]) == ["priority-0"] * count)
        ready(servers, expected=expected)


@pytest.mark.parametrize("config", [{"requirepass": "other"}, {"replica-announce-ip": "127.0.0.2"}], ids=["password", "address"])
def test_ready_needs_voters_that_accept_connections(start, config):
    first = start(VOTERS)
    for more in {}, config:
        start(dict(VOTERS, replicaof=address(first), **more))
    wait_for(lambda: state(first) != "forming")
    write(first, "k")
    wait_for(lambda: problems(first) == ["unreachable"])
    assert state(first) == "degraded"


def test_a_new_voter_that_is_pointed_at_a_replica_joins_the_group(start):
    servers = group(start)
    stop(servers[2])
    ready(servers[:2], expected="degraded")
    servers[2] = start(dict(VOTERS, replicaof=address(servers[1])))
    ready(servers)
    wait_until_listed(servers)
    spare = start(dict(VOTERS, replicaof=address(servers[1])))
    linked(spare)
    assert replication(spare)["master_port"] == str(servers[1].port)


@pytest.mark.parametrize("volumes", ["kept", "empty"])
def test_a_rolling_restart_on_new_addresses(start, volumes):
    servers = group(start, config=AOF)
    for i in (2, 1, 0):
        write(servers[0], "k%d" % i)
        stop(servers[i], signal.SIGTERM)
        if i == 0:
            promote(servers[1])
        primary = servers[1 if i == 0 else 0]
        if volumes == "kept":
            start_again(servers[i], port=free_port())
        else:
            servers[i] = start(dict(VOTERS, replicaof=address(primary), **AOF))
        assert ready(servers) is primary
    stop(servers[1])
    promote(servers[2])
    write(servers[2], "later")
    assert has(servers[2], "k0", "k1", "k2")


def test_a_successor_that_connects_right_after_an_election(start):
    """With `hz 1` it connects before the new primary first checks its voters."""
    servers = group(start)
    successor = start(VOTERS)
    with servers[1].client() as c, successor.client() as d:
        assert c("CONFIG", "SET", "hz", 1, "consistency-replace-time", 3600) == "OK"
        time.sleep(0.15)  # the new interval begins with the next check
        stop(servers[0])
        promote(servers[1])
        assert d("REPLICAOF", "127.0.0.1", servers[1].port) == "OK"
        linked(successor)
        assert c("CONFIG", "SET", "hz", 10) == "OK"
    wait_until_listed([servers[1], servers[2], successor])


def test_all_voters_restart_on_new_addresses_at_once(start):
    servers = group(start, config=AOF)
    write(servers[0], "k")
    for server in servers:
        stop(server, signal.SIGTERM)
    start_again(servers[0], port=free_port())
    for server in servers[1:]:
        start_again(server, port=free_port(), replicaof=address(servers[0]))
    assert has(ready(servers), "k")
    wait_until_listed(servers)


def test_a_single_voter_without_a_tcp_port_restarts(start, tmp_path):
    server = start({"consistency-voters": 1, "port": 0, "unixsocket": tmp_path / "socket", **AOF})
    wait_for(lambda: state(server) == "ready")
    with server.client() as c:
        assert c("SET", "k", 1) == "OK"
    assert has(server.restart(), "k")


def test_a_replica_that_is_not_a_voter_is_no_candidate_for_sentinel(start):
    servers = group(start)
    without, spare = replica_of(start, servers[0]), replica_of(start, servers[0], {"consistency-voters": 3})
    together(servers[0], without, spare)
    assert "port=%d," % without.port in str([replication(servers[0])["slave%d" % i] for i in range(4)])
    stop(servers[0])
    assert [replication(one)["slave_priority"] for one in (*servers[1:], without, spare)] == ["100", "100", "0", "0"]
    promote(servers[1])
    with without.client() as c, servers[1].client() as d:
        assert c("REPLICAOF", "127.0.0.1", servers[1].port) == "OK"
        linked(without)
        assert d("CONFIG", "SET", "consistency-voters", 0) == "OK"
    wait_for(lambda: replication(without)["slave_priority"] == "100")


@pytest.mark.skipif(not keel.PEER, reason="no redis-server to replicate with")
def test_the_sentinel_of_redis_promotes_only_a_voter(start):
    servers = group(start)
    preferred = {"replica-priority": 1}
    others = [replica_of(start, servers[0], preferred), replica_of(start, servers[0], preferred, binary=keel.PEER)]
    linked(*others)
    sentinel = start(binary=keel.PEER, args=["--sentinel"], base=False, config={
        "bind": "127.0.0.1", "port": free_port(), "sentinel monitor": "group %s 1" % address(servers[0]),
        "sentinel down-after-milliseconds": "group 1000", "sentinel failover-timeout": "group 10000"})
    with sentinel.client() as s:
        wait_for(lambda: len(s("SENTINEL", "REPLICAS", "group")) >= 3, 20, 0.1)
        stop(servers[0])
        wait_for(lambda: int(s("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "group")[1]) != servers[0].port, 60, 0.1)
        assert int(s("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "group")[1]) in (servers[1].port, servers[2].port)
    assert [replication(one)["role"] for one in others] == ["slave", "slave"]


@contextlib.contextmanager
def full_disk(server):
    for pause in (0.1, 0):  # a rewrite of the voter file that is under way frees a page
        with contextlib.suppress(OSError), open(server.file("filler"), "ab") as f:
            f.write(bytes(2 << 20))
        time.sleep(pause)
    yield
    os.remove(server.file("filler"))


def test_a_single_voter_that_restarts_on_a_full_disk_serves_eventual_reads(start):
    config = {**AOF, "consistency-voters": 1, "replica-read-only": "no", "backing-store": "s s: read-through"}
    server = start(config, surroundings=[SmallDisk(1)])
    with server.client() as c:
        wait_for(lambda: c("CONSISTENCY", "STRONG", "SET", "k", "v") == "OK")
    stop(server)
    with full_disk(server):
        start_again(server)
        server.wait_log("Cannot write the voter file")
        with server.client() as c:
            assert c("GET", "k") == b"v" and c("SET", "k", "w").startswith("MISCONF")
            assert c("CONSISTENCY", "STRONG", "GET", "k").startswith("LOADING") and c("GET", "s:1").startswith("LOADING")
    with server.client() as c:
        wait_for(lambda: c("CONSISTENCY", "STRONG", "GET", "k") == b"v")


@pytest.mark.parametrize("command", ["FAILOVER", "REPLICAOF"])
def test_a_voter_with_a_full_disk_does_not_take_over_later(start, command):
    first = start(VOTERS)
    config = dict(VOTERS, replicaof=address(first))
    servers = [first, start(config, surroundings=[SmallDisk(1)]), start(config)]
    ready(servers)
    with full_disk(servers[1]), first.client() as c, servers[1].client() as d:
        if command == "FAILOVER":
            assert c("FAILOVER", "TO", "127.0.0.1", servers[1].port) == "OK"
            first.wait_log("FAILOVER aborted: .*cannot write its voter file")
        else:
            assert d("REPLICAOF", "NO", "ONE") == "OK"
            servers[1].wait_log("Giving up the election")
            wait_for(lambda: replication(first)["consistency_epoch"] == replication(servers[1])["consistency_epoch"])
        write(first, "k")
    assert ready(servers) is first


def test_ready_needs_voters_that_can_write_to_their_disks(start):
    first = start(VOTERS)
    config = dict(VOTERS, replicaof=address(first), **AOF)
    servers = [first, start(config, surroundings=[SmallDisk(1)]), start(config)]
    ready(servers)
    with full_disk(servers[1]), first.client() as c:
        assert c("SET", "k", "x" * 100000) == "OK"
        wait_for(lambda: problems(first) == ["disk-error"])
        assert state(first) == "degraded"
    ready(servers)


def test_a_primary_that_is_pointed_at_its_own_replica(start):
    servers = group(start, config={"repl-timeout": 3600})
    write(servers[0], "k")
    with servers[0].client() as c:
        assert c("REPLICAOF", "127.0.0.1", servers[1].port) == "OK"
    assert has(ready(servers, 40), "k")


def test_a_voter_is_replaced_only_after_the_others_have_fsynced(start):
    """A power loss would otherwise take a write that was on the disks of the primary and of the replaced voter."""
    first = start(dict(VOTERS, **AOF))
    config = dict(VOTERS, replicaof=address(first), **AOF)
    replaced, lazy = start(config), start(dict(config, appendfsync="no"))
    ready([first, replaced, lazy])
    spare = start(dict(config, appendfsync="no"))
    linked(spare)
    with first.client() as c:
        assert c.pipeline([["SET", "k", 1], ["WAITAOF", 1, 1, 25000]])[1][1] >= 1
        stop(replaced)
        assert c("CONFIG", "SET", "consistency-replace-time", 1) == "OK"
        wait_until_listed([first, lazy, spare])
        assert c("WAITAOF", 1, 2, 5000) == [1, 2]


def test_the_vote_of_a_restored_voter_does_not_count(start, tmp_path):
    first, restored, third = servers = group(start, config=dict(AOF, appendfsync="always"))
    stop(restored, signal.SIGTERM)
    shutil.copytree(restored.dir, tmp_path / "backup")
    start_again(restored)
    ready(servers)
    with first.client() as c:
        assert c.pipeline([["SET", "early", 1], ["WAITAOF", 1, 2, 25000]]) == ["OK", [1, 2]]
        # The primary reports what each voter has fsynced within two of its status intervals.
        since = int(first.info("server")["uptime_in_seconds"])
        wait_for(lambda: c.pipeline([["INCR", "n"], ["WAITAOF", 1, 2, 25000]])
                 and int(first.info("server")["uptime_in_seconds"]) >= since + 4, 20, 0.1)
        together(*servers)
        detach(third, free_port())
        assert c.pipeline([["SET", "late", 1], ["WAITAOF", 1, 1, 25000]]) == ["OK", [1, 1]]
    stop(first), stop(restored)
    shutil.rmtree(restored.file("appendonlydir"))
    shutil.copytree(tmp_path / "backup", restored.dir, dirs_exist_ok=True)
    start_again(restored)
    with third.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    wait_for(lambda: leads(third) or "does not count" in third.log())
    assert not leads(third)
    start_again(first)
    assert has(ready(servers), "early", "late")


def test_a_voter_moves_to_another_shard(start):
    config = {"consistency-voters": 3, "consistency-replace-time": 1, **QUICK}
    nodes = cluster(start, 2, 4, config=config)
    shards = [nodes[0::2], nodes[1::2]]
    for shard in shards:
        ready(shard)
    data = fill(nodes)
    for old, new in (shards, shards[::-1]):
        moved = old.pop(1)
        order(moved, "REPLICATE", id_of(new[0]))
        new.append(moved)
        together(*new)
    for shard in shards:
        wait_until_listed(shard)
    assert missing(nodes, data) == []


def test_a_shard_recovers_from_the_loss_of_two_voters(start):
    shard = cluster(start, 1, 2, config={"consistency-voters": 3, "cluster-require-full-coverage": "no", **QUICK})
    ready(shard)
    write(shard[0], "k")
    together(*shard)
    stop(shard[0]), stop(shard[1])
    last = shard[2]
    order(last, "FAILOVER", "TAKEOVER")
    last.wait_log("CONFIG SET consistency-voters 0 promotes this server")
    assert state(last) == "asking-voters"
    with last.client() as c:
        assert c("CONFIG", "SET", "consistency-voters", 0) == "OK"
        wait_for(lambda: c("SET", "later", 1) == "OK")
        assert c("CONFIG", "SET", "consistency-voters", 3) == "OK"
    start_again(shard[1]), start_again(shard[0])
    assert ready(shard, 60) is last
    agreed(shard)
    assert has(last, "k") and has(last, "later")
