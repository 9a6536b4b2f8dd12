# SPDX-License-Identifier: BSD-3-Clause
"""Failover and resharding with IPv6, TLS only and ACL users, all enabled together."""
import signal

import pytest

from clusters import CONFIG, agreed, cli, id_of, key_in, know_each_other, order, primary_of, ranges
from group import QUICK, linked, replication
from keel import keel_only, plain_only, wait_for
from links import ADMIN, ADMIN_ONLY, authority, require_ipv6, start_tls_only  # noqa: F401
from ports import free_node_port
from resp import Closed
from sentinels import acquainted, named_by

pytestmark = [keel_only, plain_only]
SENTINEL_RULES = ("&__sentinel__:hello +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info "
                  "+client|setname +client|kill +client|pause +client|unpause +script|kill +failover")
SERVER = {**QUICK, "masteruser": "replica", "masterauth": "replica-secret", "shutdown-timeout": 0,
          "user": [*ADMIN_ONLY, "replica on >replica-secret +psync +replconf +ping",
                   "sentinel on >sentinel-secret " + SENTINEL_RULES]}


@pytest.fixture
def start_secure(start, authority):  # noqa: F811
    require_ipv6()
    return lambda config, **more: start_tls_only(start, authority, config, "::1", login=ADMIN, **more)


def start_group(start_secure, config):
    primary = start_secure(config)
    replicas = [start_secure(dict(config, replicaof="::1 %d" % primary.port)) for _ in range(2)]
    linked(*replicas)
    wait_for(lambda: all("state=online" in replication(primary).get(name, "") for name in ("slave0", "slave1")), 30)
    return primary, replicas


def write_and_crash(primary, replicas, key="k"):
    with primary.client(timeout=60) as c:
        assert c("SET", key, "v") == "OK"
        assert c("WAIT", replicas, 0) == replicas
    primary.kill(signal.SIGKILL)


def check_new_primary(primary, replica):
    def is_in_service():
        try:
            state = replication(replica)
            with primary.client() as c:
                assert c("GET", "k") == b"v"
                accepts_writes = c("SET", "other", "v") == "OK"
        except (OSError, Closed):  # Sentinel disconnects the clients of a server that it reconfigures
            return False
        link = [state.get(name) for name in ("master_host", "master_port", "master_link_status")]
        return accepts_writes and link == ["::1", str(primary.port), "up"]
    wait_for(is_in_service, 60, 0.1, "a writable primary with its replica")


def test_a_sentinel_group_fails_over(start_secure):
    primary, replicas = start_group(start_secure, SERVER)
    config = {"sentinel monitor": "group ::1 %d 2" % primary.port, "sentinel down-after-milliseconds": "group 3000",
              "sentinel failover-timeout": "group 10000", "user": ADMIN_ONLY,
              "sentinel auth-user": "group sentinel", "sentinel auth-pass": "group sentinel-secret",
              "sentinel sentinel-user": ADMIN[0], "sentinel sentinel-pass": ADMIN[1]}
    sentinels = [start_secure(config, args=["--sentinel"], base=False) for _ in range(3)]
    acquainted(sentinels)
    write_and_crash(primary, 2)

    def promoted():
        named = {named_by(sentinel) for sentinel in sentinels}
        return next((replica for replica in replicas if named == {("::1", replica.port)}), None)
    new = wait_for(promoted, 60, 0.1)
    replicas.remove(new)
    check_new_primary(new, replicas[0])


def test_a_voter_group_fails_over(start_secure):
    primary, replicas = start_group(start_secure, {**SERVER, "consistency-voters": 3})
    wait_for(lambda: all(replication(one)["consistency_state"] == "ready" for one in (primary, *replicas)), 30, 0.1)
    write_and_crash(primary, 2)
    with replicas[0].client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    wait_for(lambda: replication(replicas[0])["role"] == "master", 30, 0.1)
    check_new_primary(*replicas)


def test_a_cluster_reshards_and_fails_over(start_secure, authority):  # noqa: F811
    config = {**CONFIG, **SERVER, "tls-cluster": "yes", "cluster-node-timeout": 3000}
    nodes = target, source, _, replica = [start_secure(config, port=free_node_port()) for _ in range(4)]
    for epoch, (node, slots) in enumerate(zip(nodes, ranges(3)), 1):
        order(node, "ADDSLOTSRANGE", *slots)
        order(node, "SET-CONFIG-EPOCH", epoch)
    for i, node in enumerate(nodes):
        for other in nodes[:i]:
            order(node, "MEET", "::1", other.port)
    know_each_other(nodes)
    order(replica, "REPLICATE", id_of(target))
    agreed(nodes)
    slot = ranges(3)[1][0]
    moved = key_in((slot, slot))
    with source.client() as c:
        assert c("SET", moved, "moved") == "OK"

    cli("reshard", "::1:%d" % source.port, "--cluster-from", id_of(source), "--cluster-to", id_of(target),
        "--cluster-slots", 1, "--cluster-yes", "--user", ADMIN[0], "--pass", ADMIN[1], "--tls",
        "--cacert", authority.path("ca.crt"), "--cert", authority.path("server.crt"),
        "--key", authority.path("server.key"))
    agreed(nodes)
    assert primary_of(nodes, slot) is target

    written = key_in(ranges(3)[0])
    failed = id_of(target)
    write_and_crash(target, 1, written)
    wait_for(lambda: primary_of(nodes[1:], slot) is replica, 60, 0.1)
    agreed(nodes[1:], failed=[failed])
    with replica.client() as c:
        assert [c("GET", moved), c("GET", written)] == [b"moved", b"v"]
