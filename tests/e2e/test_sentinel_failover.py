# SPDX-License-Identifier: BSD-3-Clause
"""Sentinels replace primaries: keel's and Redis' Sentinels, over keel and Redis servers, in every mix.

KEEL_ROUNDS=10 is the long form: each mix sees every fault, again and again.
"""
import json
import os
import signal
import subprocess
import time

import pytest

from faults import Writers, hurt, lost
from group import call, linked, replication, together
from keel import PATIENCE, free_port, keel_only, npm_package, wait_for
from network import Network
from resp import Closed, Error
from sentinels import acquainted, address_of, ask, replaced, start_sentinel, start_servers

pytestmark = keel_only
ROUNDS = int(os.environ.get("KEEL_ROUNDS", "1"))


def primaries_are_replaced(servers, sentinels, faults):
    acquainted(sentinels, len(servers) - 1)
    primary = servers[0]
    writers = Writers(primary)
    try:
        for turn in range(ROUNDS * len(faults)):
            writers.more()
            old, fault = primary, faults[turn % len(faults)]
            heal = hurt(old, fault)
            primary = replaced(servers, sentinels, old)
            writers.server = primary
            writers.more()
            assert lost(primary, list(writers.confirmed)) == [], "after %s in round %d" % (fault, turn)
            heal()
            wait_for(lambda: replication(old)["role"] == "slave", 30, 0.05, "the old primary as a replica")
            linked(*[server for server in servers if server is not primary], seconds=40)
            acquainted(sentinels, len(servers) - 1)
    finally:
        writers.stop()
    assert lost(primary, writers.confirmed) == []
    together(primary, *[server for server in servers if server is not primary])


MIXES = {
    "keel-over-keel": ("keel", ["keel"] * 3, ["kill", "stop"]),
    "keel-over-redis": ("redis", ["keel"] * 3, ["kill", "stop"]),
    "two-keel-one-redis": ("keel", ["keel", "keel", "redis"], ["kill"]),
    "one-keel-two-redis": ("redis", ["keel", "redis", "redis"], ["stop"]),
}


@pytest.mark.parametrize("mix", MIXES)
def test_a_primary_that_fails_is_replaced(start, mix):
    kind, kinds, faults = MIXES[mix]
    servers = start_servers(start, kind)
    sentinels = [start_sentinel(start, one, address_of(servers[0])) for one in kinds]
    primaries_are_replaced(servers, sentinels, faults if ROUNDS == 1 else ["kill", "stop"])


def test_a_primary_that_is_cut_off_is_replaced(start):
    network = Network()
    try:
        cables = [network.cable() for _ in range(6)]
        servers = start_servers(start, "keel", cables=cables[:3])
        sentinels = [start_sentinel(start, "keel", address_of(servers[0]), surroundings=[cable]) for cable in cables[3:]]
        primaries_are_replaced(servers, sentinels, ["cut"])
    finally:
        network.end()


def test_a_planned_failover_loses_no_write(start):
    servers = start_servers(start, "keel")
    sentinels = [start_sentinel(start, "keel", address_of(servers[0])) for _ in range(3)]
    acquainted(sentinels)
    old = servers[0]
    counted = 0
    with old.client() as c:
        for turn in range(200):
            try:
                reply = c("INCR", "n")
            except (Closed, ConnectionError):  # the Sentinel disconnects the clients of the old primary
                break
            if isinstance(reply, Error):
                break
            counted = reply
            if turn == 50:
                with sentinels[0].client() as s:
                    assert s.pipeline([["SENTINEL", "FAILOVER", "group"]] * 2) == ["OK", Error("INPROG Failover already in progress")]
            time.sleep(0.002)
    new = replaced(servers, sentinels, old)
    assert int(call(new, "GET", "n")) == counted
    linked(*[server for server in servers if server is not new])
    together(new, *[server for server in servers if server is not new])


def test_priority_zero_is_never_chosen_and_the_newest_data_wins(start):
    servers = start_servers(start, "keel", 4)
    for server, priority in zip(servers[1:], (0, 50, 100)):
        with server.client() as c:
            c("CONFIG", "SET", "replica-priority", priority)
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 3)
    with servers[2].client() as c:  # the better priority, without the last write
        c("REPLICAOF", "127.0.0.1", free_port())
    with servers[0].client() as c:
        c("SET", "last", 1)
        assert c("WAIT", 2, 25000) == 2
    servers[0].kill(signal.SIGKILL)
    assert replaced(servers, [sentinel], servers[0]) is servers[3]


def test_a_primary_that_comes_back_without_its_data_is_replaced(start):
    servers = start_servers(start, "keel", 2)
    with servers[0].client() as c:
        c("SET", "k", 1)
        assert c("WAIT", 1, 25000) == 1
    sentinel = start_sentinel(start, "keel", address_of(servers[0]), quorum=1)
    acquainted([sentinel], 1)
    with servers[1].client() as c:  # it would copy what is left of the data
        c("REPLICAOF", "127.0.0.1", free_port())
    hurt(servers[0], "kill")()
    new = replaced(servers, [sentinel], servers[0])
    assert call(new, "GET", "k") == b"1"
    wait_for(lambda: replication(servers[0])["role"] == "slave", 20)


# --- Client libraries ---
def sentinels_of(start):
    servers = start_servers(start, "keel")
    sentinels = [start_sentinel(start, "keel", address_of(servers[0])) for _ in range(3)]
    acquainted(sentinels)
    return servers, sentinels


def test_python_redis_carries_on(start):
    redis = pytest.importorskip("redis")
    from redis.sentinel import Sentinel
    servers, sentinels = sentinels_of(start)
    client = Sentinel([("127.0.0.1", s.port) for s in sentinels], socket_timeout=2).master_for("group", socket_timeout=2)
    assert client.set("before", 1)
    servers[0].kill(signal.SIGKILL)

    def writes():
        try:
            return client.set("after", 1)
        except redis.RedisError:
            return False
    wait_for(writes, 30, 0.05, "a write through the library")
    assert client.connection_pool.get_master_address()[1] != servers[0].port
    assert client.get("after") == b"1"


IOREDIS = """
const Redis = require("ioredis");
const ports = process.argv.slice(1).map(Number);
const client = new Redis({sentinels: ports.map(port => ({host: "127.0.0.1", port})), name: "group",
                          retryStrategy: () => 50, sentinelRetryStrategy: () => 50, maxRetriesPerRequest: null});
client.on("error", () => {});
let stop = false;
process.stdin.on("data", () => { stop = true; }).resume();
(async () => {
    let count = 0;
    while (!stop) {
        count = await client.incr("n");
        if (count % 100 === 1) console.log(JSON.stringify(count));
        await new Promise(done => setTimeout(done, 2));
    }
    client.disconnect();
    process.exit(0);
})();
"""


def test_ioredis_carries_on(start):
    folder = npm_package("ioredis")
    servers, sentinels = sentinels_of(start)
    node = subprocess.Popen(["node", "-e", IOREDIS] + [str(s.port) for s in sentinels], cwd=folder, text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    try:
        assert json.loads(node.stdout.readline()) == 1
        servers[0].kill(signal.SIGKILL)
        new = replaced(servers, sentinels, servers[0])

        def count():
            return int(call(new, "GET", "n") or 0)
        before = count()
        wait_for(lambda: count() > before + 50, 30, 0.05, "writes through ioredis")
    finally:
        node.stdin.write("end\n")
        node.stdin.close()
        node.wait(20 * PATIENCE)
        node.stdout.close()


def test_clients_of_the_old_primary_are_sent_away(start):
    servers, sentinels = sentinels_of(start)
    with servers[0].client() as idle, servers[0].client() as listener:
        assert idle("PING") == "PONG"
        listener("SUBSCRIBE", "news")
        assert ask(sentinels[1], "FAILOVER", "group") == "OK"
        replaced(servers, sentinels, servers[0])
        for client in (idle, listener):
            with pytest.raises((Closed, OSError)):
                client.fill(timeout=10 * PATIENCE)
