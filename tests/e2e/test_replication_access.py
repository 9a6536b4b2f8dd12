# SPDX-License-Identifier: BSD-3-Clause
"""A user that reads the replication stream cannot change roles, or make a server log in to an address of its choice."""
import json
import os
import re

import pytest

import keel
from group import linked, primary, replica_of, replication
from keel import free_port, keel_only, wait_for
from levels import call, code, voter_group, wait_until_promoted, wait_until_ready
from resp import Error

pytestmark = keel_only
# As in the guides.
BACKUP = "+psync +replconf +info +time +select +cluster|nodes +cluster|info +cluster|getslotmigrations +cluster|countkeysinslot"
REPLICATION = "+psync +replconf +ping"
PERMISSION = "+replconf|keel-voter"
USERS = {"user": ["backup on >secret " + BACKUP, "own on >secret " + REPLICATION], "masteruser": "own", "masterauth": "secret"}
OUTSIDER = "f" * 40
OLDER = os.environ.get("KEEL_OLDER_VOTER", "")  # a release with voters, but without PERMISSION

READER = ["REPLCONF capa eof capa psync2 capa keel-backup", "REPLCONF version 9.0.0", "REPLCONF rdb-only 1 rdb-filter-only functions"]
REPLICA = ["REPLCONF listening-port 1", "REPLCONF capa eof IP-ADDRESS 127.0.0.1", "REPLCONF set-cluster-node-id " + OUTSIDER,
           "REPLCONF capa keel-verify1", "REPLCONF main-ch-client-id 1", "REPLCONF set-rdb-client-id 1", "REPLCONF capa settings:"]
VOTER = ["REPLCONF keel-voter x", "REPLCONF capa ack KEEL-VOTER x", "REPLCONF capa voter:" + OUTSIDER, "REPLCONF capa promised:ff",
         "REPLCONF capa FETCHES", "PSYNC ? -1 FAILOVER"]


def logged_in(server, user):
    c = server.client()
    assert c("AUTH", user, "secret") == "OK"
    return c


def voter_ids(server):
    """By port."""
    lines = [value for name, value in replication(server).items() if re.fullmatch(r"consistency_voter\d+", name)]
    return {int(re.search(r"port=(\d+)", line)[1]): re.search(r"id=(\w+)", line)[1] for line in lines}


@pytest.mark.parametrize("own, other, allowed", [
    (REPLICATION, BACKUP, READER),
    (BACKUP, BACKUP, READER),
    (REPLICATION, "+sync +replconf", READER),
    (REPLICATION, "+psync +replconf", READER + REPLICA + VOTER),
    (REPLICATION, REPLICATION + " +info", READER + REPLICA + VOTER),
    (REPLICATION, REPLICATION + " +time +info|server +info|replication", READER + REPLICA),
    (REPLICATION, BACKUP + " +config|set", READER + REPLICA + VOTER),
    (REPLICATION, BACKUP + " +acl|setuser", READER + REPLICA + VOTER),
    (REPLICATION, BACKUP + " +ping", READER + REPLICA),
    (REPLICATION, REPLICATION, READER + REPLICA + VOTER),
    (REPLICATION, BACKUP + " +replicaof", READER + REPLICA + VOTER),
    (f"{REPLICATION} {PERMISSION}", REPLICATION, READER),
    (f"{REPLICATION} {PERMISSION}", f"{BACKUP} {PERMISSION}", READER + REPLICA + VOTER),
])
def test_what_a_user_may_send(server, c, own, other, allowed):
    assert c("CONFIG", "SET", "masteruser", "own") == "OK"
    requests = READER + REPLICA + VOTER
    for user, rules, expected in [("own", own, requests), ("other", other, allowed)]:
        assert c("ACL", "SETUSER", user, "reset", "on", ">secret", *rules.split()) == "OK"
        with logged_in(server, user) as client:
            assert [one for one in requests if code(client(*one.split())) != "NOPERM"] == expected
        assert [one for one in requests if c("ACL", "DRYRUN", user, *one.split()) == "OK"] == expected


@pytest.mark.parametrize("capability", ["dual-channel", "rdb-channel-repl"])
def test_a_reader_gets_its_snapshot_on_one_connection(start, capability):
    server = primary(start, {**USERS, "dual-channel-replication-enabled": "yes", "repl-rdb-channel": "yes"})
    for user, expected in [("own", "CHANNELSYNC"), ("backup", "FULLRESYNC")]:
        with logged_in(server, user) as c:
            c("REPLCONF", "listening-port", 1)
            assert c("REPLCONF", "capa", "eof", "capa", "psync2", "capa", capability) == "OK"
            c.send("PSYNC", "?", -1)
            with c.socket.makefile("rb") as lines:
                assert expected.encode() in next(line for line in lines if line.strip())


def test_a_refusal_is_logged_with_its_remedy(start):
    server = primary(start, USERS)
    with logged_in(server, "backup") as c:
        assert {code(reply) for reply in c.pipeline([one.split() for one in REPLICA + VOTER])} == {"NOPERM"}
    assert server.log().count("ACL SETUSER backup " + PERMISSION) == 1
    replica = replica_of(start, server, {**USERS, "masteruser": "backup"})
    linked(replica)
    assert "the ACL rule " + PERMISSION in replica.log()


def test_the_check_applies_in_transactions_and_the_permission_survives_a_restart(start):
    server = start({"user": f"other on >secret {BACKUP} +multi +exec {PERMISSION}"})
    assert call(server, "CONFIG", "REWRITE") == "OK"
    with logged_in(server.restart(), "other") as c:
        assert c.pipeline([["MULTI"], VOTER[0].split()]) == ["OK", "QUEUED"]
        assert call(server, "ACL", "SETUSER", "other", "+replconf") == "OK"  # replaces the narrower rule
        assert code(c("EXEC")[0]) == "NOPERM"
        assert [code(reply) for reply in c.pipeline([["MULTI"], VOTER[0].split()])] == ["OK", "NOPERM"]


def test_the_backup_user_cannot_depose_the_primary(start):
    first, second, _ = voter_group(start, {**USERS, "audit-file": "audit.log"})
    outside = start()
    ids, epoch = voter_ids(first), replication(first)["consistency_epoch"]
    with logged_in(first, "backup") as c:
        voters = re.search(r"voters:(\S+)", c("REPLCONF", "capa", "node:" + OUTSIDER))[1]
        reply = c("REPLCONF", "keel-voter", f"ask ff {ids[first.port]} {ids[second.port]},{outside.port},127.0.0.1 {voters}")
    assert reply == Error("NOPERM User backup has no permissions to run the 'replconf|keel-voter' command")
    assert (replication(first)["role"], replication(first)["consistency_epoch"]) == ("master", epoch)
    assert "cmdstat_auth" not in outside.info("commandstats")
    (entry,) = call(first, "ACL", "LOG")
    assert {b"backup", b"replconf|keel-voter"} <= set(entry)
    (line,) = wait_for(lambda: re.findall(r'.*"denied".*\n', first.text("audit.log")))
    assert (json.loads(line)["user"], json.loads(line)["command"]) == ("backup", "replconf")


def test_the_backup_user_cannot_acknowledge_for_a_voter(start):
    first, second, third = voter_group(start, USERS)
    ids, state = voter_ids(first), replication(first)
    assert call(first, "DEBUG", "PAUSE-CRON", 1) == "OK"  # it keeps accepting writes without a majority
    for replica in (second, third):
        replica.kill()
        replica.wait_exit()
    with logged_in(first, "backup") as reader, first.client() as c:
        reader("REPLCONF", "capa", "voter:" + ids[second.port])
        assert reader("PSYNC", state["master_replid"], int(state["master_repl_offset"]) + 1) == "CONTINUE"
        assert c("SET", "key", 1) == "OK"
        reader.send("REPLCONF", "ACK", 1 << 40, "EPOCH", state["consistency_epoch"], "LEASE", 1)
        assert c("WAIT", 1, 300) == 0
        assert c("DEBUG", "PAUSE-CRON", 0) == "OK"


def test_the_backup_user_cannot_promote_a_replica_or_become_a_failover_target(start):
    first = primary(start, USERS)
    second = replica_of(start, first, USERS)
    linked(second)
    state, port = replication(second), free_port()
    position = state["master_replid"], int(state["master_repl_offset"]) + 1
    with logged_in(second, "backup") as c:
        assert c("REPLCONF", "capa", "eof") == "OK"
        assert code(c("PSYNC", *position, "FAILOVER")) == "NOPERM"
    with logged_in(first, "backup") as c:
        c("REPLCONF", "listening-port", port)
        assert c("PSYNC", *position) == "CONTINUE"
        assert ",port=0," in replication(first)["slave1"]  # which is where Sentinel would connect
        assert "is not a replica" in call(first, "FAILOVER", "TO", "127.0.0.1", port)
        assert call(first, "FAILOVER") == "OK"
        linked(first)


@pytest.mark.parametrize("binary", [None] + [OLDER] * bool(OLDER))
@pytest.mark.parametrize("names, rules", [("aaa", BACKUP), ("abc", "+psync +replconf +info")], ids=["shared", "per-node"])
def test_replication_users_keep_voting_through_a_rolling_restart(start, binary, names, rules):
    config = {"consistency-voters": 3, "appendonly": "yes", "masterauth": "secret",
              "user": [f"{name} on >secret {rules}" for name in "abc"]}
    first = primary(start, dict(config, masteruser=names[0]), binary=binary)
    servers = [first] + [replica_of(start, first, dict(config, masteruser=name), binary=binary) for name in names[1:]]
    wait_until_ready(servers)
    for server in reversed(servers):
        server.binary = keel.BINARY
        server.restart(replicaof="127.0.0.1 %d" % (servers[1] if server is first else first).port)
        wait_until_ready(servers)
        for candidate in (server, first) if server is servers[2] else (server,):
            wait_until_promoted(candidate)
            linked(*[other for other in servers if other is not candidate])
            wait_until_ready(servers)
        assert "keel-voter" not in str([call(one, "ACL", "LOG") for one in servers])


def test_a_refused_acknowledgement_does_not_corrupt_the_stream(start):
    first = primary(start, USERS)
    replica = replica_of(start, first, USERS)
    linked(replica)
    with first.client() as c:
        assert c.pipeline([["SET", "k", 1], ["WAIT", 1, 25000]]) == ["OK", 1]
        assert c("ACL", "SETUSER", "own", "-replconf") == "OK"
        wait_for(lambda: c("ACL", "LOG"), 30)
        assert c("ACL", "SETUSER", "own", "+replconf") == "OK"
        assert c.pipeline([["SET", "k", 2], ["WAIT", 1, 25000]]) == ["OK", 1]
        assert b"sync_full:1\r" in c("INFO", "stats")
    assert call(replica, "GET", "k") == b"2"


def test_a_refused_command_of_a_replica_is_logged_without_user_data(start):
    first = primary(start, {**USERS, "hide-user-data-from-log": "yes"})
    linked(replica_of(start, first, USERS))
    assert call(first, "ACL", "SETUSER", "own", "-replconf") == "OK"
    first.wait_log("Disconnecting the replica at .*NOPERM", 30)
    assert "User own" not in first.log()


def test_a_refused_handshake_is_not_taken_for_a_restart(start):
    first = primary(start, USERS)
    replica = replica_of(start, first, USERS)
    linked(replica)
    with first.client() as c:
        assert c.pipeline([["SET", "k", 1], ["WAIT", 1, 25000]]) == ["OK", 1]
        assert c("ACL", "SETUSER", "own", "-replconf", "-psync") == "OK"
    replica.wait_log("restarted without data|NOPERM.*psync", 30)
    assert "restarted without data" not in replica.log()


def test_voters_replace_a_primary_that_refuses_their_acknowledgements(start):
    first, *others = voter_group(start, USERS)
    assert call(first, "ACL", "SETUSER", "own", "-replconf") == "OK"
    first.wait_log("Disconnecting the replica at .*NOPERM", 30)
    wait_for(lambda: any(replication(one)["role"] == "master" for one in others), 60)
