# SPDX-License-Identifier: BSD-3-Clause
"""Replication, FAILOVER, voters and Sentinel over IPv6."""
import pathlib
import signal
import socket

import pytest

from group import QUICK, linked, replication
from keel import keel_only, plain_only, wait_for
from sentinels import acquainted, named_by, start_sentinel

pytestmark = plain_only
BOTH_FAMILIES = {"bind": "127.0.0.1 ::1"}


def start_group(start, replicas, config=None):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("the loopback interface has no IPv6 address")
    config = {**QUICK, **BOTH_FAMILIES, **(config or {})}
    primary = start(config)
    others = [start(dict(config, replicaof="::1 %d" % primary.port)) for _ in range(replicas)]
    linked(*others)
    wait_for(lambda: all("state=online" in replication(primary).get("slave%d" % i, "") for i in range(replicas)))
    return [primary, *others]


def test_failover_to_an_ipv6_replica(start):
    primary, replica = start_group(start, 1)
    assert replication(primary)["slave0"].startswith("ip=::1,")
    with primary.client() as c:
        assert c("FAILOVER", "TO", "::1", replica.port) == "OK"
    linked(primary)
    assert replication(replica)["role"] == "master"


def test_sentinel_promotes_an_ipv6_replica(start):
    primary, replica = start_group(start, 1)
    sentinel = start_sentinel(start, "keel", ("::1", primary.port), 1, BOTH_FAMILIES)
    acquainted([sentinel], 1)
    primary.kill(signal.SIGKILL)
    wait_for(lambda: named_by(sentinel) == ("::1", replica.port), 30)


@keel_only
def test_voters_elect_a_primary_with_bracketed_addresses_in_old_files(start):
    servers = primary, candidate, other = start_group(start, 2, {"consistency-voters": 3, "appendonly": "yes"})
    wait_for(lambda: all(replication(server)["consistency_state"] == "ready" for server in servers), 20)
    candidate.kill()
    candidate.wait_exit()
    file = pathlib.Path(candidate.file("dump.rdb.voter"))
    file.write_text(file.read_text().replace(",::1", ",[::1]"))
    assert file.read_text().count(",[::1]") == 3
    linked(candidate.restart(replicaof="[::1] %d" % primary.port))
    wait_for(lambda: replication(candidate)["consistency_state"] == "ready", 20)
    primary.kill(signal.SIGKILL)
    with candidate.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
    wait_for(lambda: replication(candidate)["role"] == "master", 20)
    linked(other)
    assert replication(other)["master_host"] == "::1"
