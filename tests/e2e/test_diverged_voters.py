# SPDX-License-Identifier: BSD-3-Clause
"""A voter whose data differs still passes on what it has acknowledged, and does not win an election."""
import signal

import pytest

from group import QUICK, linked, replica_of, replication, together
from keel import keel_only, plain_only, stopped, wait_for
from levels import call, code
from migrations import wait_until_blocked
from slicing import HOLD_US, fill, set_delay
from test_voters import ready
from test_voters_availability import AOF, WRITABLE, configure, group, serving
from test_voters_membership import address, problems, start_again, stop

pytestmark = [keel_only, plain_only]
ONE_DATABASE = {"databases": 1}
FAILING = ["COPY", "confirmed", "copy", "DB", 1]  # with ONE_DATABASE
FAILURE = "a replicated command failed"


def queue_stream(primary, replica, reader):
    """The replica queues all further commands. `reader` is one of its clients."""
    with primary.client() as c:
        fill(c, "large", "zset")
    together(primary, replica)
    set_delay(reader, HOLD_US)
    reader.send("ZRANGE", "large", 0, -1)
    wait_until_blocked(replica, 1)
    assert call(primary, "ZINCRBY", "large", 1, "new") == b"1"


def has_copy(server):
    with server.client() as c:
        return c.pipeline([["SELECT", 1], ["EXISTS", "copy"]]) == ["OK", 1]


@pytest.mark.parametrize("is_queued", [False, True])
def test_a_voter_that_is_behind_gets_the_confirmed_writes(start, is_queued):
    primary, diverged, behind = group(start, QUICK, second=ONE_DATABASE, third=AOF)
    stop(behind, signal.SIGTERM)
    with diverged.client() as reader:
        if is_queued:
            queue_stream(primary, diverged, reader)
        serving([primary], key="confirmed")
        assert call(primary, *FAILING) == 1
        if is_queued:
            serving([primary], key="later")
        token = call(primary, "CONSISTENCY", "TOKEN")
        stop(primary)
        diverged.wait_log(FAILURE, 30)
    assert code(call(diverged, "CONSISTENCY", "AFTER", token, "GET", "confirmed")) == "TRYAGAIN"
    start_again(behind)
    assert call(diverged, "REPLICAOF", "NO", "ONE") == "OK"
    winner, = wait_for(lambda: [one for one in (diverged, behind) if replication(one)["role"] == "master"], 40)
    assert call(winner, "GET", "confirmed") == b"1" and winner is behind
    if is_queued:
        assert has_copy(behind) and call(behind, "GET", "later") == call(diverged, "GET", "later") == b"1"


def test_a_queued_command_that_fails_causes_one_full_resync(start):
    primary, diverged, _ = servers = group(start, QUICK, second=ONE_DATABASE)
    with diverged.client() as reader, diverged.client() as operator, primary.client() as c:
        queue_stream(primary, diverged, reader)
        assert c.pipeline([["SET", "confirmed", 1], FAILING, FAILING + ["REPLACE"], ["FLUSHALL"]]) == ["OK", 1, 1, "OK"]
        set_delay(operator, 0)
        diverged.wait_log(FAILURE, 30)
    together(*servers)
    ready(servers)
    assert diverged.log().count(FAILURE) == 1


def test_a_queued_command_that_fails_when_the_aof_is_loaded(start):
    primary, diverged, intact = group(start, {**QUICK, **AOF}, second=ONE_DATABASE)
    with diverged.client() as reader:
        queue_stream(primary, diverged, reader)
        serving([primary], key="confirmed")
        with stopped(intact):
            assert call(primary, *FAILING) == 1
            serving([primary], "STRONG")
        stop(diverged)
    stop(primary)
    start_again(diverged)
    diverged.wait_log("Skipped a command", 30)
    wait_for(lambda: call(diverged, "REPLICAOF", "NO", "ONE") == "OK")
    start_again(primary, **{"replica-priority": 0})
    assert has_copy(serving([diverged, intact], "STRONG"))


def test_a_missing_database_is_not_acknowledged(start):
    """Its SELECT would keep the AOF from loading."""
    primary, diverged, absent = group(start, {**QUICK, **AOF}, second=ONE_DATABASE)
    stop(absent)
    with diverged.client() as reader, primary.client() as c:
        queue_stream(primary, diverged, reader)
        serving([primary])
        assert c("SELECT", 1) == "OK"
        assert code(c("CONSISTENCY", "STRONG", "SET", "k", 1)) == "UNCERTAIN"
        stop(diverged)


def test_diverged_data_wins_only_when_all_voters_have_nothing_better(start):
    primary, *replicas = servers = group(start, QUICK, second=ONE_DATABASE, third=ONE_DATABASE)
    serving(servers, key="confirmed")
    together(*servers)
    assert call(primary, *FAILING) == 1
    for replica in replicas:
        replica.wait_log(FAILURE, 30)
    stop(primary)
    configure(replicas[1:], {"replica-priority": 0})
    assert call(replicas[0], "REPLICAOF", "NO", "ONE") == "OK"
    # The warning is repeated after the ten seconds for which an election waits for further votes.
    wait_for(lambda: replicas[0].log().count("Cannot become primary") > 1 or replication(replicas[0])["role"] == "master", 40, 0.2)
    assert [replication(replica)["role"] for replica in replicas] == ["slave"] * 2
    start_again(primary)  # without data
    winner = serving(servers)
    assert call(winner, "GET", "confirmed") == b"1"
    assert "No voter with unmodified data can catch up" in winner.log()


def test_the_advice_names_the_voter_with_unmodified_data(start):
    primary, writable, behind = group(start, {**QUICK, **AOF}, second=WRITABLE)
    assert call(writable, "SET", "local", 1) == "OK"
    stop(behind, signal.SIGTERM)
    serving([primary], "STRONG")
    stop(primary)
    start_again(behind)
    assert call(writable.restart(), "REPLICAOF", "NO", "ONE") == "OK"
    writable.wait_log("REPLICAOF NO ONE on 127.0.0.1:%d, whose data is unmodified" % behind.port, 30)


@pytest.mark.parametrize("copy", ["aof", "replica"])
def test_a_replica_with_local_writes_keeps_the_database_of_the_stream(start, copy):
    primary = start(QUICK)
    server = replica_of(start, primary, {**QUICK, **AOF, **WRITABLE})
    linked(server)
    with primary.client() as c:
        assert c.pipeline([["SELECT", 1], ["SET", "first", 1], ["WAIT", 1, 0]]) == ["OK", "OK", 1]
        assert call(server, "SET", "local", 1) == "OK"
        if copy == "replica":
            server = replica_of(start, server)
            linked(server)
        assert c("SET", "copy", 1) == "OK"
    wait_for(lambda: has_copy(server) or call(server, "EXISTS", "copy"))
    stop(primary)
    assert has_copy(server.restart() if copy == "aof" else server)


@pytest.mark.parametrize("voters", [0, 3])
def test_a_copy_of_modified_data_counts_as_modified(start, voters):
    primary, successor, replaced = servers = group(start, {**QUICK, "consistency-replace-time": 1})
    serving(servers, key="confirmed")
    source = replica_of(start, primary, {**QUICK, **WRITABLE, "consistency-voters": voters})
    linked(source)
    assert call(source, "DEL", "confirmed") == 1
    spare = replica_of(start, source)
    linked(spare)
    stop(source)
    assert call(spare, "REPLICAOF", *address(primary).split()) == "OK"
    configure([spare], {"consistency-voters": 3})
    linked(spare)
    assert call(primary, "FAILOVER", "TO", *address(successor).split()) == "OK"
    serving([successor])
    stop(replaced)
    wait_for(lambda: "data-differs" in problems(successor) or call(spare, "EXISTS", "confirmed"), 30)
