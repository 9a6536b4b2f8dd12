# SPDX-License-Identifier: BSD-3-Clause
"""CLIENT CAPA redirect: a standalone replica sends clients to its primary. Valkey runs the same tests as a control."""
import pytest

import group
import peers
from keel import keel_only, plain_only, wait_for
from resp import Error

pytestmark = [keel_only, plain_only]


@pytest.fixture(params=["keel", "valkey-9.1"])
def pair(request, start):
    binary = None if request.param == "keel" else peers.binary(request.param)
    primary = group.primary(start, binary=binary)
    replica = group.replica_of(start, primary, binary=binary)
    group.linked(replica)
    return primary, replica


def redirect_to(server):
    return Error("REDIRECT 127.0.0.1:%d" % server.port)


def test_a_replica_redirects_reads_and_writes(pair):
    primary, replica = pair
    with replica.client() as c:
        assert c("SET", "key", 1).code == "READONLY"
        assert c("CLIENT", "CAPA", "redirect") == "OK"
        commands = [["SET", "key", 1], ["GET", "key"], ["FLUSHALL"], ["DBSIZE"], ["EVAL", "#!lua\nreturn 1", 0], ["PING"],
                    ["EVAL", "return 1", 1, "key"], ["PUBLISH", "channel", 1], ["WATCH", "key"]]
        assert c.pipeline(commands) == [redirect_to(primary)] * 5 + ["PONG", 1, 0, "OK"]
        assert c.pipeline([["READONLY"], ["GET", "key"], ["SET", "key", 1]]) == ["OK", None, redirect_to(primary)]
        assert c.pipeline([["READWRITE"], ["GET", "key"]]) == ["OK", redirect_to(primary)]


def test_failover_redirects_transactions_and_blocked_clients(pair):
    primary, replica = pair
    with primary.client() as queued, primary.client() as blocked, primary.client() as admin:
        assert queued.pipeline([["CLIENT", "CAPA", "redirect"], ["MULTI"], ["SET", "key", 1]])[-1] == "QUEUED"
        assert blocked("CLIENT", "CAPA", "redirect") == "OK"
        blocked.send("BLPOP", "list", 0)
        wait_for(lambda: primary.info("clients")["blocked_clients"] == "1")
        assert admin("FAILOVER") == "OK"
        assert queued("EXEC") == redirect_to(replica)
        assert group.replication(replica)["role"] == "master"
        assert queued("PING") == "PONG"
        assert blocked.read() == redirect_to(replica)
