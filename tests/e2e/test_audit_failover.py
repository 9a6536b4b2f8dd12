# SPDX-License-Identifier: BSD-3-Clause
"""Replication and failovers with `audit-on-error refuse`, while one server cannot write its audit log."""
import os
import re
import resource
import signal

import pytest

from clusters import agreed, cluster, id_of
from group import linked, replica_of, replication
from keel import keel_only, plain_only, stopped, wait_for
from levels import call
from sentinels import acquainted, address_of, replaced, start_sentinel
from test_audit_log import FILE, MISCONF, limit_file_size, read_lines, select
from test_voters import ready
from test_voters_availability import AOF, group, serving
from test_voters_membership import start_again, stop

pytestmark = [keel_only, plain_only]
REFUSING = {"audit-file": FILE, "audit-on-error": "refuse"}
MAX_FILE_BYTES = 1 << 30


def break_audit_log(server):
    """The server's other files stay writable."""
    os.truncate(server.file(FILE), MAX_FILE_BYTES)
    limit_file_size(server, MAX_FILE_BYTES)
    wait_for(lambda: call(server, "KEYS", "x") == MISCONF)


def repair_audit_log(server):
    os.truncate(server.file(FILE), 0)
    limit_file_size(server, resource.RLIM_INFINITY)
    wait_for(lambda: call(server, "KEYS", "x") == [])


@pytest.mark.parametrize("audited", [{}, {"audit-commands": "+@all"}], ids=["default", "all"])
def test_the_voter_with_the_only_copy_of_a_write_passes_it_on(start, audited):
    primary, failing, behind = group(start, AOF, second=REFUSING | audited)
    stop(behind, signal.SIGTERM)
    serving([primary], "STRONG", "confirmed")
    break_audit_log(failing)
    stop(primary)
    start_again(behind)
    assert call(serving([failing, behind], "STRONG"), "GET", "confirmed") == b"1"
    repair_audit_log(failing)
    wait_for(lambda: ("psync", "ok") in select(read_lines(failing), "command", "outcome"))


def test_only_listed_voters_synchronize(start):
    primary, voter, _ = servers = group(start, first=REFUSING)
    break_audit_log(primary)
    resumed = int(primary.info("stats")["sync_partial_ok"])
    assert call(voter, "CLIENT", "KILL", "TYPE", "master") == 1
    wait_for(lambda: int(primary.info("stats")["sync_partial_ok"]) > resumed)
    assert ready(servers) is primary
    for handshake in (["capa", "psync2"], ["capa", "voter:" + "a" * 40]):
        with primary.client() as c:
            assert c.pipeline([["REPLCONF", *handshake], ["PSYNC", "?", -1], ["SYNC"]]) == ["OK", MISCONF, MISCONF]
    repair_audit_log(primary)


def test_a_replica_keeps_its_data_if_the_primary_restarts_empty(start):
    primary = start(REFUSING | {"save": '""', "audit-commands": '"+@admin +@dangerous -psync"'})
    assert call(primary, "SET", "k", 1) == "OK"
    replica = replica_of(start, primary)
    linked(replica)
    with stopped(replica):
        stop(primary)
        start_again(primary)
        break_audit_log(primary)
    wait_for(lambda: "restarted without data" in replication(replica).get("master_link_error", ""))
    assert call(replica, "GET", "k") == b"1"
    repair_audit_log(primary)


def test_sentinel_promotes_a_replica_that_accepts_its_commands(start):
    primary = start()
    failing = replica_of(start, primary, REFUSING | {"replica-priority": 1})
    healthy = replica_of(start, primary)
    linked(failing, healthy)
    break_audit_log(failing)
    sentinel = start_sentinel(start, "keel", address_of(primary), quorum=1, config={"sentinel replica-order": "group priority"})
    acquainted([sentinel])
    stop(primary)
    assert replaced([failing, healthy], [sentinel], primary) is healthy
    repair_audit_log(failing)
    wait_for(lambda: replication(failing)["slave_priority"] == "1")


def test_a_voters_connection_loses_its_exemption_with_its_user(start):
    primary, *_ = group(start, first=REFUSING | {"user": "reader on nopass +psync +replconf +info +time"})
    member = wait_for(lambda: re.search("voter:[0-9a-f]{40}", primary.text(FILE)))[0]
    break_audit_log(primary)
    with primary.client() as c:
        assert c.pipeline([["REPLCONF", "capa", member], ["AUTH", "reader", "any"], ["PSYNC", "?", -1]]) == ["OK", "OK", MISCONF]
    repair_audit_log(primary)


def test_sentinel_replaces_a_primary_that_refuses_writes(start):
    primary = start(REFUSING | {"audit-commands": '"+@write +keys"'})
    replica = replica_of(start, primary)
    linked(replica)
    sentinel = start_sentinel(start, "keel", address_of(primary), quorum=1)
    acquainted([sentinel], replicas=1)
    break_audit_log(primary)
    assert replaced([replica], [sentinel], primary) is replica
    repair_audit_log(primary)


def test_a_replaced_primary_that_cannot_be_demoted_refuses_writes(start):
    primary = start(REFUSING)
    replica = replica_of(start, primary)
    linked(replica)
    break_audit_log(primary)
    sentinel = start_sentinel(start, "keel", address_of(primary), quorum=1)
    acquainted([sentinel], replicas=1)
    for no_address in (("NO", "ONE"), ("127.0.0.1", 99999), ("", 1)):
        assert call(primary, "REPLICAOF", *no_address) == MISCONF and call(primary, "SET", "k", 1) == "OK"
    with stopped(primary):
        replaced([replica], [sentinel], primary)
    wait_for(lambda: call(primary, "SET", "k", 2) == MISCONF, 30)
    assert call(primary, "EVAL", "return redis.call('set', 'k', 3)", 0).code == "MISCONF"
    stop(sentinel)
    repair_audit_log(primary)
    assert call(primary, "SET", "k", 4) == "OK"


def test_a_cluster_elects_the_replica_whose_log_works(start):
    nodes = cluster(start, 3, 6, config=REFUSING)
    primary = nodes[0]
    failing, healthy = sorted((node for node in nodes if replication(node).get("master_port") == str(primary.port)), key=id_of)
    linked(failing, healthy)
    agreed(nodes)
    break_audit_log(failing)
    stop(primary)
    assert wait_for(lambda: [node for node in (failing, healthy) if replication(node)["role"] == "master"], 60) == [healthy]
    repair_audit_log(failing)
