# SPDX-License-Identifier: BSD-3-Clause
"""Sentinel follows members that are known by host name when their addresses change."""
import signal

import pytest

from group import QUICK, linked
from keel import free_port, keel_only, plain_only, stopped, wait_for
from links import PrivateHosts
from sentinels import acquainted, ask, fields, named_by, start_sentinel

pytestmark = [keel_only, plain_only]
NAMES = ["db0.test", "db1.test", "db2.test"]
ADDRESSES = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]


def host_lines(addresses):
    return ["%s %s" % pair for pair in zip(addresses, NAMES)]


def start_member(start, index, port, hosts):
    """All members have the same port, so the test connects through a Unix socket."""
    config = {**QUICK, "bind": ADDRESSES[index], "port": port, "unixsocket": "socket", "protected-mode": "no",
              "replica-announce-ip": NAMES[index], "shutdown-timeout": 0}
    if index > 0:
        config["replicaof"] = "%s %d" % (NAMES[0], port)
    server = start(config, ready=False, surroundings=[hosts])
    server.port, server.path, server.expect_exit = 0, server.file("socket"), False
    wait_for(server._answers, 30)
    return server


def move(servers, addresses, old_endpoints):
    for step in ["127.0.1.%d" % (i + 1) for i in range(len(servers))], addresses:
        for server, address in zip(servers, step):
            with server.client() as c:
                assert c("CONFIG", "SET", "bind", address) == "OK"
    for server, endpoint in zip(servers, old_endpoints):
        with server.client() as c:
            c("CLIENT", "KILL", "LADDR", endpoint)


def run_ids(sentinel):
    members = [ask(sentinel, "MASTER", "group"), *ask(sentinel, "REPLICAS", "group")]
    return {member["ip"]: member["runid"] for member in map(fields, members)}


@pytest.mark.parametrize("count, names_change_first", [(2, True), (3, False)], ids=["two", "three_with_late_names"])
def test_members_swap_addresses(start, count, names_change_first):
    port = free_port()
    hosts = [PrivateHosts(*host_lines(ADDRESSES)) for _ in range(count + 1)]
    servers = [start_member(start, i, port, hosts[i]) for i in range(count)]
    linked(*servers[1:])
    sentinel = start_sentinel(start, "keel", (NAMES[0], port), surroundings=[hosts[-1]], config={
        "sentinel resolve-hostnames": "yes", "sentinel announce-hostnames": "yes"})
    assert ask(sentinel, "DEBUG", "INFO-PERIOD", 200) == "OK"
    acquainted([sentinel], count - 1)
    ids = [server.info("server")["run_id"] for server in servers]
    wait_for(lambda: run_ids(sentinel) == dict(zip(NAMES, ids)), 30, 0.05)

    rotated = ADDRESSES[1:count] + ADDRESSES[:1] + ADDRESSES[count:]
    for one in hosts if names_change_first else hosts[:-1]:
        one.change(*host_lines(rotated))
    move(servers, rotated, ["%s:%d" % (address, port) for address in ADDRESSES])
    if not names_change_first:  # the Sentinel reconnects to the old addresses, and finds servers there
        wait_for(lambda: run_ids(sentinel)[NAMES[0]] == ids[-1], 30, 0.05)
        hosts[-1].change(*host_lines(rotated))

    for announce_hostnames, expected in ("no", rotated), ("yes", NAMES):
        assert ask(sentinel, "CONFIG", "SET", "announce-hostnames", announce_hostnames) == "OK"
        wait_for(lambda: run_ids(sentinel) == dict(zip(expected, ids)), 30, 0.05, "each server under its own name")
    acquainted([sentinel], count - 1)
    assert named_by(sentinel) == (NAMES[0], port)


def test_a_replica_that_takes_the_address_of_the_dead_primary_is_promoted(start):
    """The primary's name keeps its stale record, so both names resolve to one address."""
    port = free_port()
    hosts = [PrivateHosts(*host_lines(ADDRESSES)) for _ in range(3)]
    primary, replica = (start_member(start, i, port, hosts[i]) for i in range(2))
    linked(replica)
    sentinel = start_sentinel(start, "keel", (NAMES[0], port), quorum=1, surroundings=[hosts[-1]], config={
        "sentinel resolve-hostnames": "yes", "sentinel announce-hostnames": "yes"})
    acquainted([sentinel], 1)

    with stopped(sentinel):
        primary.kill(signal.SIGKILL)
        primary.wait_exit()
        hosts[1].change(*host_lines(["127.0.0.9", ADDRESSES[0]]))  # the replica must not connect to itself
        hosts[2].change(*host_lines([ADDRESSES[0], ADDRESSES[0]]))
        move([replica], ADDRESSES[:1], ["%s:%d" % (ADDRESSES[1], port)])
    wait_for(lambda: named_by(sentinel) == (NAMES[1], port), 90, 0.05, "the promotion of the replica")
    assert replica.info("replication")["role"] == "master"


def test_a_new_replica_at_the_address_of_a_removed_one_is_known_by_its_own_name(start):
    port = free_port()
    hosts = [PrivateHosts(*host_lines(ADDRESSES)) for _ in range(4)]
    _, removed = (start_member(start, i, port, hosts[i]) for i in range(2))
    sentinel = start_sentinel(start, "keel", (NAMES[0], port), quorum=1, surroundings=[hosts[-1]], config={
        "sentinel resolve-hostnames": "yes", "sentinel announce-hostnames": "yes"})
    acquainted([sentinel], 1)

    removed.kill(signal.SIGKILL)
    removed.wait_exit()
    lines = host_lines([ADDRESSES[0], ADDRESSES[1], ADDRESSES[1]])
    hosts[-1].change(lines[0], "#" + lines[1], lines[2])
    added = start_member(start, 2, port, hosts[2])
    with added.client() as c:
        assert c("CONFIG", "SET", "bind", ADDRESSES[1]) == "OK"
    run_id = added.info("server")["run_id"]
    wait_for(lambda: run_ids(sentinel).get(NAMES[2]) == run_id, 30, 0.05, "the new replica under its own name")
