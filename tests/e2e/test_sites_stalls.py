# SPDX-License-Identifier: BSD-3-Clause
"""A record that blocks a site's primary must not cause a failover: each successor would be blocked by it too."""
import contextlib
import signal
import time

import pytest

from group import call, replication, together
from keel import keel_only, plain_only, stopped, wait_for
from sentinels import acquainted, address_of, fields, named_by, start_sentinel
from site_harness import SiteGroup, next_millisecond

pytestmark = keel_only

MANY_MEMBERS = ["SADD", "s:k", *range(30_000)]
LARGE_VALUE = ["SET", "s:k", "x" * (17 << 20)]


@pytest.fixture
def group(start):
    sites = SiteGroup(start)
    sites.add(voters=3)
    sites.add()
    return sites.form()


def is_candidate(replica):
    return replication(replica)["slave_priority"] != "0"


@contextlib.contextmanager
def announced_stall(site):
    """The block causes it. A stopped voter makes the primary wait after the announcement."""
    primary, voter, slow_voter = site.servers
    with stopped(slow_voter):
        yield
        wait_for(lambda: not is_candidate(voter), what="the announcement")
        with stopped(primary):
            assert call(voter, "CONFIG", "SET", "consistency-election-timeout", 500) == "OK"
            time.sleep(1.5)
            assert replication(voter)["master_link_status"] == "up"
            assert call(voter, "CONFIG", "SET", "consistency-election-timeout", 0) == "OK"


@pytest.mark.parametrize("writer, command", [(1, MANY_MEMBERS), (1, LARGE_VALUE), (0, LARGE_VALUE)], ids=["merge", "receive", "send"])
def test_voters_wait_for_a_large_record(group, writer, command):
    with announced_stall(group[0]):
        group[writer](*command)
    assert list(group.converge()) == [b"s:k"]


@pytest.mark.parametrize("command", ["DEL s:k", "SET s:k 1"])
def test_voters_wait_for_a_small_record_that_clears_most_of_a_large_key(group, command):
    eu, us = group
    eu(*MANY_MEMBERS)
    group.converge()
    group.wait_until_stable()
    with announced_stall(eu), group.partitioned():
        us.run(command)
        next_millisecond()
        eu.run("SADD s:k later")
    assert group.converge()[b"s:k"].value == {b"later"}


def test_the_timeout_of_the_replicas_grows_with_the_record(group):
    eu, us = group
    primary, voter, slow_voter = eu.servers
    with stopped(slow_voter):
        us("SADD", "s:k", *range(160_000))  # 8 s more
        wait_for(lambda: not is_candidate(voter))
        with stopped(primary):
            assert call(voter, "CONFIG", "SET", "repl-timeout", 1) == "OK"
            voter.wait_log("no data received for 9 s", 30)
            wait_for(lambda: is_candidate(voter))


def test_the_estimate_counts_a_replaced_collection_once(group):
    eu, us = group
    primary, voter, slow_voter = eu.servers
    with stopped(slow_voter):
        with group.partitioned():
            us(*MANY_MEMBERS)
            next_millisecond()
            eu("HSET", "s:k", *range(2000))
        wait_for(lambda: not is_candidate(voter))
        with stopped(primary):
            assert call(voter, "CONFIG", "SET", "repl-timeout", 1) == "OK"
            voter.wait_log("no data received for 2 s", 30)


@pytest.mark.parametrize("new_fields, announced", [(5000, [0]), (20_000, [3, 0])])
def test_a_merge_is_announced_again_only_if_its_estimate_more_than_doubles(group, new_fields, announced):
    eu, us = group
    state = replication(eu.servers[0])
    with eu.servers[0].client() as replica:  # it never acknowledges, so the primary waits after the announcement
        assert replica("PSYNC", state["master_replid"], int(state["master_repl_offset"]) + 1) == "CONTINUE"
        stalls = (int(command[-1].split()[-1]) for command in iter(replica.read, None) if command[-1].startswith(b"keel1 stall "))
        with group.partitioned():
            us(*MANY_MEMBERS)
            next_millisecond()
            eu("HSET", "s:k", "first", 1)
        assert next(stalls) == 1
        eu("HSET", "s:k", *range(2 * new_fields))
        assert [next(stalls) for _ in announced] == announced


def test_the_timeout_of_the_receiving_site_grows_with_the_record(group):
    eu, us = group
    primary, voter, slow_voter = eu.servers
    with stopped(slow_voter):
        eu("SET", "s:k", "x" * (33 << 20))  # 8 s more
        wait_for(lambda: not is_candidate(voter))
        with stopped(primary):
            us.run("CONFIG SET site-timeout 1000")
            time.sleep(1.5)
            assert "site-timeout" not in us.servers[0].log()
    wait_for(lambda: us("EXISTS", "s:k"), 30)
    with stopped(primary):
        us.wait_link(eu, "down", "site-timeout")


@plain_only  # with TLS, no vote request reaches a stopped server: see the Sentinel tests below
def test_a_primary_that_was_replaced_in_a_stall_lets_its_successor_finish(group):
    """It cannot get the announcement of its successor. If Sentinel promoted it, the two would alternate forever."""
    eu, us = group
    primary, voter, slow_voter = eu.servers
    with contextlib.ExitStack() as stall:
        with stopped(slow_voter):
            us(*MANY_MEMBERS)
            wait_for(lambda: not is_candidate(voter))
            stall.enter_context(stopped(primary))
        time.sleep(2)
        assert call(voter, "REPLICAOF", "NO", "ONE") == "OK"
        wait_for(lambda: replication(voter)["role"] == "master", 30)
        with stopped(voter), stopped(slow_voter):
            stall.close()
            wait_for(lambda: replication(primary).get("slave_priority") == "0")
            wait_for(lambda: is_candidate(primary), 60, what="the end of the wait for a silent successor")


@contextlib.contextmanager
def replaced_primary(site, start):
    """The block starts when the other voters have crashed. The old primary continues after it, unaware of the failover."""
    old, successor, other = site.servers
    assert call(old, "SET", "k", 1) == "OK"
    assert call(other, "CONFIG", "SET", "replica-priority", 0) == "OK"
    sentinel = start_sentinel(start, "keel", address_of(old), 1)
    acquainted([sentinel])
    assert call(old, "ACL", "SETUSER", "default", "-replconf") == "OK"  # it refuses vote requests
    with stopped(old):
        sentinel.wait_log("switch-master", 60)
        for server in (other, successor):
            server.kill(signal.SIGKILL)
            server.wait_exit()
        sentinel.wait_log("failover-abort-no-good-slave", 30)
        yield sentinel
    sentinel.wait_log(f"-sdown slave 127.0.0.1:{old.port}", 30)


def test_sentinel_gives_a_replaced_primary_five_seconds_to_step_down(group, start):
    with replaced_primary(group[0], start) as sentinel:
        returned = time.monotonic()
    wait_for(lambda: named_by(sentinel) == address_of(group[0].servers[0]), 30)
    assert time.monotonic() - returned >= 5


def test_sentinel_failover_does_not_wait_for_a_replaced_primary(group, start):
    old = group[0].servers[0]
    with replaced_primary(group[0], start) as sentinel:
        assert call(sentinel, "SENTINEL", "SET", "group", "quorum", 2) == "OK"  # no automatic failover
    wait_for(lambda: any(one["runid"] and one["port"] == str(old.port)
                         for one in map(fields, call(sentinel, "SENTINEL", "REPLICAS", "group"))), 30)
    assert call(sentinel, "SENTINEL", "FAILOVER", "group") == "OK"
    wait_for(lambda: named_by(sentinel) == address_of(old), 30)


def test_sentinel_prefers_a_replaced_primary_to_an_empty_successor(group, start):
    old, successor, _ = group[0].servers
    with replaced_primary(group[0], start) as sentinel:
        pass
    start({"port": successor.port})
    wait_for(lambda: named_by(sentinel) == address_of(old), 30)
    assert call(old, "GET", "k") == b"1"


def test_a_silent_primary_is_replaced_after_the_merge(group):
    eu, us = group
    us(*MANY_MEMBERS)
    group.converge()
    primary, *voters = eu.servers
    together(*eu.servers)
    with stopped(primary):
        assert all(map(is_candidate, voters))
        for voter in voters:
            assert call(voter, "CONFIG", "SET", "consistency-election-timeout", 2000) == "OK"
        wait_for(lambda: any(replication(voter)["role"] == "master" for voter in voters))


def test_a_crash_ends_the_announcement(group):
    eu, us = group
    _, voter, slow_voter = eu.servers
    with stopped(slow_voter):
        us(*MANY_MEMBERS)
        wait_for(lambda: not is_candidate(voter))
        eu.kill()
    wait_for(lambda: is_candidate(voter))
    eu.promote(voter)
    assert len(group.converge()[b"s:k"].value) == 30_000


def test_a_hung_replica_does_not_stop_large_records(group):
    eu, us = group
    with stopped(eu.servers[2]):
        for key in range(8):
            us("SADD", f"s:{key}", *range(30_000))
        assert len(group.converge()) == 8


def test_a_paused_site_sends_a_large_record(group):
    eu, us = group
    with group.partitioned():
        assert eu(*LARGE_VALUE) == "OK"
        assert eu("WAITAOF", 1, 2, 0) == [1, 2]
        eu.run("CLIENT PAUSE 600000 WRITE")
    wait_for(lambda: us("EXISTS", "s:k"))
    eu.run("CLIENT UNPAUSE")


def test_a_large_merge_waits_for_a_majority_of_the_voters(group):
    """As after a promotion, when the other site can connect before they do."""
    eu, us = group
    _, *voters = eu.servers
    eu.run("DEBUG PAUSE-CRON 1")  # so that it does not notice the loss of its majority
    with stopped(voters[0]), stopped(voters[1]):
        eu.run("CLIENT KILL TYPE replica")
        received = eu.info()["peers"]["us"]["received_bytes"]
        us(*MANY_MEMBERS)
        wait_for(lambda: eu.info()["peers"]["us"]["received_bytes"] > received + 5000)
        time.sleep(0.5)
        assert eu("EXISTS", "s:k") == 0
    eu.run("DEBUG PAUSE-CRON 0")
    assert len(group.converge()[b"s:k"].value) == 30_000


@pytest.mark.parametrize("command", ["SITE LEAVE", "CLIENT PAUSE 600000 WRITE"])
def test_the_announcement_ends_without_a_merge(group, command):
    eu, us = group
    _, voter, slow_voter = eu.servers
    with stopped(slow_voter):
        us(*MANY_MEMBERS)
        wait_for(lambda: not is_candidate(voter))
        eu.run(command)
        wait_for(lambda: is_candidate(voter))
    eu.run("CLIENT UNPAUSE")
