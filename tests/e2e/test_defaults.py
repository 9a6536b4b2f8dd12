# SPDX-License-Identifier: BSD-3-Clause
"""Features work with the defaults of the settings that the fixtures of their own tests override.

A time has only a lower bound here, because a loaded machine may take longer."""
import fcntl
import os
import pathlib
import signal
import socket
import struct
import time

import pytest

import backups
import clusters
import group
import model_store
import namespaces
import sentinels
import tiers
from keel import free_node_port, free_port, hang_timeout, keel_only, plain_only, stopped, wait_for
from levels import call, code, voter_group, without_quorum_check
from played_connector import PlayedConnector
from resp import Client
from slicing import finish_snapshot, load_into, stat
from surroundings import Clock
from test_voters_membership import address, listed_ports

pytestmark = [keel_only, plain_only]

UNSET = []  # as the value of a directive: no line
OTHER_ADDRESS = "192.0.2.1"
SIOCSIFADDR = 0x8916  # netdevice(7)


@pytest.fixture
def start_unconfigured(private_network, start):
    """Such a server listens on all addresses. Its network has only a loopback interface, which also gets OTHER_ADDRESS."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFADDR, struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(OTHER_ADDRESS)))

    def start_server(port, *args):
        server = start(text="", args=args, ready=False)
        server.port, server.expect_exit = port, False
        wait_for(server._answers)
        return server
    return start_server


def start_on_loopback(start, **more):
    """Without Server.BASE."""
    return start({"port": free_port(), "bind": "127.0.0.1"}, base=False, **more)


def ping(host, port):
    with Client(port, host=host) as client:
        return client("PING")


def has_ipv6():
    addresses = pathlib.Path("/proc/thread-self/net/if_inet6")
    return addresses.exists() and addresses.read_text() != ""


# ---- A single server

def test_a_server_listens_on_all_addresses_in_protected_mode(start_unconfigured):
    server = start_unconfigured(6379)
    assert not has_ipv6() or ping("::1", 6379) == "PONG"
    with Client(6379, host=OTHER_ADDRESS) as refused:
        assert refused.read().code == "DENIED"
    assert call(server, "CONFIG", "SET", "requirepass", "secret") == "OK"
    assert ping(OTHER_ADDRESS, 6379).code == "NOAUTH"


def test_a_sentinel_listens_on_all_addresses_without_protected_mode(start_unconfigured):
    start_unconfigured(26379, "--sentinel")
    assert ping(OTHER_ADDRESS, 26379) == "PONG"


def test_the_log_has_notices_and_no_logo_and_debug_is_refused(start):
    server, verbose = start_on_loopback(start), start()
    assert call(server, "DEBUG", "SLEEP", 0).startswith("ERR DEBUG command not allowed")
    verbose.wait_log("Accepted 127.0.0.1:")
    server.wait_log("Ready to accept connections")
    assert "Accepted 127.0.0.1:" not in server.log()
    assert "PID: " in verbose.log() and "PID: " not in server.log()


def test_a_restart_keeps_the_data_in_the_working_directory(start):
    server = start_on_loopback(start)
    assert call(server, "SET", "key", 1) == "OK"
    assert call(server.restart(), "GET", "key") == b"1"
    assert "dump.rdb" in server.files()


@pytest.mark.parametrize("seconds, changes", [(3600, 1), (300, 100), (60, 10000)])
def test_save_points(start, seconds, changes):
    clock = Clock()
    server = start_on_loopback(start, surroundings=[clock])
    assert call(server, "EVAL", "for i = 2, ARGV[1] do redis.call('INCR', 'n') end", 0, changes) is None
    clock.jump(seconds + 1)
    time.sleep(0.3)  # for the periodic task
    assert server.info("persistence")["rdb_saves"] == "0"
    assert call(server, "INCR", "n") == changes
    server.wait_log("Background saving terminated with success")
    assert call(group.restarted(server, signal.SIGKILL), "GET", "n") == b"%d" % changes


def test_an_argument_may_have_512_mb(server):
    for length, is_accepted in ((512 << 20, True), ((512 << 20) + 1, False)):
        with server.client() as client:
            client.send_raw(b"*2\r\n$4\r\nECHO\r\n$%d\r\n" % length)
            client.socket.shutdown(socket.SHUT_WR)
            assert client.socket.makefile("rb").read() == (b"" if is_accepted else b"-ERR Protocol error: invalid bulk length\r\n")


def test_the_aof_is_rewritten_at_64_mb(start):
    server = start({"appendonly": "yes"})
    with server.client() as c:
        def write(megabytes):
            assert set(c.pipeline([["SET", "key", "x" * tiers.MB]] * megabytes)) == {"OK"}
        rewrites = stat(c, "aof_rewrites")
        write(63)
        time.sleep(0.3)  # for the periodic task
        assert stat(c, "aof_rewrites") == rewrites
        write(2)
        wait_for(lambda: stat(c, "aof_rewrites") > rewrites and stat(c, "aof_current_size") < 3 * tiers.MB, 60)
    assert call(server.restart(), "STRLEN", "key") == tiers.MB


def test_a_forkless_snapshot(start):
    server = start({"snapshot-method": "forkless"})
    with server.client() as c:
        assert c("DEBUG", "POPULATE", 20_000) == "OK"
        digest = c("DEBUG", "DIGEST")
        c.pipeline([["BGSAVE"], *(["DEL", "key:%d" % i] for i in range(1000))])
        assert finish_snapshot(c)["snapshot_last_method"] == "forkless"
    assert load_into(start(), server.file("dump.rdb")) == digest


@pytest.mark.parametrize("config", [{"tier-mode": "compress"}, {"tier-mode": "disk", "tier-max-size": "64mb"}], ids=["compress", "disk"])
def test_a_tier_holds_more_than_maxmemory(start, config):
    with start({**config, "maxmemory": "1gb"}).client() as c:
        tiers.configure(c, "maxmemory", stat(c, "used_memory") + 4 * tiers.MB)
        tiers.write(c, range(6000), tiers.document)
        tiers.check(c, range(0, 6000, 7), tiers.document)
        tiers.wait_until_settled(c)
        assert stat(c, "tier_cooled_values") > 0


def test_namespaces_keep_orders_beside_a_full_cache(start):
    """The README's example with a smaller limit, an index and a feed."""
    lines = ["cache cache: policy allkeys-lru", "orders order: consistency strong ordered yes feed changes feed-group billing"]
    server = start({"port": free_port(), "bind": "127.0.0.1", "maxmemory": "4gb", "appendonly": "yes", "consistency-voters": 1,
                    "namespace": lines}, base=False)
    orders = [b"order:%02d" % i for i in range(20)]
    with server.client() as c:
        namespaces.limit_server(c, 2 * tiers.MB)
        for i, order in enumerate(orders):
            assert namespaces.write(c, "cache:%d:" % i, range(300)) == []
            assert code(c("SET", order, 1, "EX", 3600)) in ("OK", "UNCERTAIN")  # a loaded machine's fsync can take a second
        assert namespaces.usage(c)["cache"]["evicted"] > 0
        wait_for(lambda: c("EXISTS", *orders) == len(orders))
    with group.restarted(server, signal.SIGKILL).client() as c:
        wait_for(lambda: c("KEYRANGE", "orders", "-", "+") == orders)
        assert c("SCAN", 0, "MATCH", "order:1*") == [b"0", orders[10:]]
        assert c("CONSISTENCY", "EVENTUAL") == "OK"
        assert c("NAMESPACE", "FEEDS", "orders", "billing") == [b"changes"]
        entries = c("XRANGE", "changes", "-", "+")
        assert [fields[1::2] for _, fields in entries] == [[event, order] for order in orders for event in (b"set", b"expire")]


# ---- Replication

def test_replicas_that_connect_together_share_a_snapshot(start):
    primary, *replicas = (start() for _ in range(3))
    assert call(primary, "SET", "key", 1) == "OK"
    began = time.monotonic()
    for replica in replicas:
        assert call(replica, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
    group.together(primary, *replicas)
    assert time.monotonic() - began > 4
    assert primary.log().count("Background RDB transfer started") == 1


def test_a_write_without_a_majority_is_uncertain_after_a_second(start):
    primary, *replicas = voter_group(start, {"consistency-timeout": UNSET})
    without_quorum_check(primary)
    with stopped(replicas[0]), stopped(replicas[1]):
        began = time.monotonic()
        assert code(call(primary, "CONSISTENCY", "QUORUM", "SET", "key", 1)) == "UNCERTAIN"
        assert time.monotonic() - began > 0.9


def test_a_backup(start, archive):
    server = start()
    backups.write(server)
    writer = archive.run(server, interval=None)
    moment = backups.write(server)
    archive.wait_for(moment)
    writer.stop()
    archive.check(moment)


# ---- Backing stores

def start_store(start, mode):
    return start({"backing-store": "s s: " + mode, "appendonly": "yes"})


def test_a_read_through_store(start):
    server = start_store(start, "read-through")
    store = model_store.ModelConnector(server, model_store.Database())
    store.rows["s:1"] = b"row"
    wait_for(lambda: store("GET", "s:1") == b"row")
    assert 200 < store("TTL", "s:1") <= 300
    began = time.monotonic()
    wait_for(lambda: store("GET", "s:2") is None)
    store.rows["s:2"] = b"new"
    wait_for(lambda: store("GET", "s:2") == b"new", pause=0.1, what="the end of `absent`")
    assert time.monotonic() - began > 4.9


def test_a_load_times_out_after_a_second(start):
    server = start_store(start, "read-through")
    assert PlayedConnector(server, "s").jobs() == []
    began = time.monotonic()
    assert code(call(server, "GET", "s:1")) == "STOREDOWN"
    assert time.monotonic() - began > 0.9


@pytest.mark.parametrize("mode", [model_store.BEHIND, model_store.THROUGH])
def test_a_store_saves_writes_without_store_sync(start, mode):
    store = model_store.ModelConnector(start_store(start, mode), model_store.Database()).ready()
    wait_for(lambda: store("SET", "s:1", "first") == "OK")
    wait_for(lambda: store.rows == {"s:1": b"first"})


# ---- Long timeouts, which run side by side
#
# A scenario starts its servers and yields. It then causes a fault, and yields a condition and the least seconds until that holds.

def cluster_failover(start):
    nodes = [start({**group.QUICK, "cluster-enabled": "yes", "port": free_node_port()}) for _ in range(4)]
    clusters.form(nodes[:3], nodes[3:])
    frozen, replica = nodes[0], nodes[3]
    key = clusters.key_in(clusters.ranges(3)[0])
    assert call(frozen, "SET", key, 1) == "OK"
    group.together(frozen, replica)
    yield
    os.kill(frozen.pid, signal.SIGSTOP)
    yield lambda: call(replica, "GET", key) == b"1", 7.5  # the last heartbeat may be half a node timeout old


def manual_failover_without_the_primary(start):
    primary, replica = (start({**group.QUICK, "cluster-enabled": "yes", "port": free_node_port()}) for _ in range(2))
    clusters.form([primary], [replica])
    group.together(primary, replica)
    yield
    os.kill(primary.pid, signal.SIGSTOP)
    clusters.order(replica, "FAILOVER")
    yield lambda: "Manual failover timed out" in replica.log(), 4


def an_idle_primary_pings_its_replica(start):
    primary = group.primary(start)
    replica = group.replica_of(start, primary)
    group.together(primary, replica)
    yield
    offset = int(group.replication(replica)["master_repl_offset"])
    two_pings = 2 * len(b"*1\r\n$4\r\nPING\r\n")
    yield lambda: int(group.replication(replica)["master_repl_offset"]) >= offset + two_pings, 9


def sentinel_failover(start):
    primary, replica = sentinels.start_servers(start, "keel", 2, {"shutdown-timeout": 0})
    unset = {"sentinel down-after-milliseconds": UNSET, "sentinel failover-timeout": UNSET}
    sentinel = sentinels.start_sentinel(start, "keel", sentinels.address_of(primary), quorum=1, config=unset)
    sentinels.acquainted([sentinel], replicas=1)
    yield
    clusters.stop(primary)
    yield lambda: sentinels.named_by(sentinel) == sentinels.address_of(replica) and group.call(replica, "SET", "key", 1) == "OK", 20


def voters_and_spare(start, upstream, config=None):
    config = {"shutdown-timeout": 0, **(config or {})}
    servers = voter_group(start, config)
    spare = start({**group.QUICK, **config, "consistency-voters": 3, "replicaof": address(servers[upstream])})
    group.together(*servers, spare)
    assert group.replication(spare)["master_port"] == str(servers[upstream].port)
    return *servers, spare


def spare_replaces_a_voter(start):
    primary, replica, absent, spare = voters_and_spare(start, upstream=0)
    yield
    clusters.stop(absent)
    yield lambda: listed_ports(primary) == sorted(server.port for server in (primary, replica, spare)), 20


def chained_spare_replaces_a_voter(start):
    primary, replica, absent, spare = voters_and_spare(start, upstream=1)
    yield
    clusters.stop(absent)
    yield lambda: listed_ports(primary) == sorted(server.port for server in (primary, replica, spare)), 29


def chained_spare_moves_with_replace_time_0(start):
    *voters, spare = voters_and_spare(start, upstream=1, config={"consistency-replace-time": 0})
    yield
    for server in (*voters, spare):
        assert call(server, "CONFIG", "SET", "consistency-voters", 5) == "OK"
    yield lambda: spare.port in listed_ports(voters[0]), 14


def shutdown_without_a_lagging_replica(start):
    primary = group.primary(start)
    replica = group.replica_of(start, primary)
    group.together(primary, replica)
    wait_for(lambda: "state=online" in group.replication(primary)["slave0"])
    yield
    os.kill(replica.pid, signal.SIGSTOP)
    assert call(primary, "SET", "key", 1) == "OK"
    primary.kill()
    yield lambda: primary.process.poll() == 0, 9


SCENARIOS = [cluster_failover, manual_failover_without_the_primary, an_idle_primary_pings_its_replica, sentinel_failover,
             spare_replaces_a_voter, chained_spare_replaces_a_voter, chained_spare_moves_with_replace_time_0,
             shutdown_without_a_lagging_replica]


@pytest.fixture(scope="module")
def outcomes(start_for_file):
    """For each scenario whose condition has held: the seconds since the fault, and the least that it expects."""
    runs = {scenario: scenario(start_for_file) for scenario in SCENARIOS}
    for run in runs.values():
        next(run)
    waiting = {scenario: (time.monotonic(), *next(run)) for scenario, run in runs.items()}
    ended = {}
    end = time.monotonic() + hang_timeout(120)
    while len(ended) < len(waiting) and time.monotonic() < end:
        time.sleep(0.2)
        for scenario, (began, condition, least_seconds) in waiting.items():
            if scenario not in ended and condition():
                ended[scenario] = time.monotonic() - began, least_seconds
    return ended


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_a_long_timeout(outcomes, scenario):
    assert scenario in outcomes, "its condition never held"
    seconds, least_seconds = outcomes[scenario]
    assert seconds > least_seconds
