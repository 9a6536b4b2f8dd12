# SPDX-License-Identifier: BSD-3-Clause
"""QUORUM and STRONG in a group of three voters: held replies, UNCERTAIN, leases, and failover."""
import contextlib
import signal
import threading

import pytest

from clusters import binary
from group import replica_of, replication, together
from keel import keel_only, plain_only, stopped, wait_for
from levels import AOF, call, code, stalled_fsync, stats, voter_group, wait_until_promoted, wait_until_ready, without_quorum_check

pytestmark = keel_only
SOON = ["CONSISTENCY", "QUORUM", "TIMEOUT", 50]


@contextlib.contextmanager
def unconfirmed(primary, *replicas):
    """The primary accepts requests that no replica acknowledges."""
    without_quorum_check(primary)
    with contextlib.ExitStack() as stack:
        for replica in replicas:
            stack.enter_context(stopped(replica))
        yield
    assert call(primary, "DEBUG", "PAUSE-CRON", 0) == "OK"


@pytest.fixture(scope="module")
def shared_group(start_for_file):
    return voter_group(start_for_file, AOF)


@pytest.fixture
def servers(shared_group):
    wait_until_ready(shared_group)
    assert call(shared_group[0], "FLUSHALL") == "OK"
    assert call(shared_group[0], "CONFIG", "RESETSTAT") == "OK"
    return shared_group


def test_one_replica_is_enough_and_replicas_refuse(servers):
    primary, first, second = servers
    with stopped(second), primary.client() as c:
        for level in ("QUORUM", "STRONG"):
            assert c.pipeline([["CONSISTENCY", level], ["SET", "k", level], ["GET", "k"]]) == ["OK", "OK", level.encode()]
            assert call(first, "GET", "k") == level.encode()
            assert call(first, "CONSISTENCY", level, "GET", "k").code == "READONLY"
        wait_for(lambda: sorted(int(stats(primary)[name]["lag_ms"]) > 1000 for name in ("replica0", "replica1")) == [False, True], 20)
    found = stats(primary)
    assert found["quorum_offset"] >= found["strong_offset"] > 0 and int(found["strong"]["wait_usec"]) > 0


@pytest.mark.parametrize("threads, resp", [(1, 2), (3, 3)])
def test_unconfirmed_replies_become_uncertain_in_place(servers, threads, resp):
    primary = servers[0]
    assert call(primary, "CONFIG", "SET", "io-threads", threads, "io-threads-always-active", "yes") == "OK"
    large = b"x" * 300_000
    assert call(primary, "SET", "large", large) == "OK"
    round_of_commands = [([*SOON, "INCR", "n"], "UNCERTAIN"), ([*SOON, "INCR", "n"], "UNCERTAIN"), (["PING"], "PONG"),
                         ([*SOON, "GET", "large"], "UNCERTAIN"), (["GET", "large"], large), ([*SOON, "LPOP", "n"], "UNCERTAIN"),
                         (["MULTI"], "OK"), ([*SOON, "INCR", "n"], "QUEUED"), (["EXEC"], "UNCERTAIN"),
                         ([*SOON, "EVAL", "return {1, {2}}", 0], "UNCERTAIN"), ([*SOON, "BLPOP", "none", 0.01], "UNCERTAIN")]
    with primary.client(resp=resp) as c:
        with unconfirmed(*servers):
            commands, expected = zip(*round_of_commands * 3)
            assert [code(reply) for reply in c.pipeline(commands)] == list(expected)
        assert c("CONSISTENCY", "QUORUM", "GET", "n") == b"9"
    assert stats(primary)["uncertain_replies"] == 21
    assert primary.info("errorstats")["errorstat_UNCERTAIN"] == "count=21"


def test_a_reply_waits_for_the_voters(servers):
    primary = servers[0]
    with primary.client() as blocked, primary.client() as writer:
        blocked.send("CONSISTENCY", "STRONG", "BLPOP", "list", 0)
        wait_for(lambda: primary.info("clients")["blocked_clients"] == "1", 20)
        with unconfirmed(*servers):
            writer.send("CONSISTENCY", "QUORUM", "RPUSH", "list", "a", "b")
            wait_for(lambda: call(primary, "LLEN", "list") == 1, 20)
            assert blocked.drain(0.1) == writer.drain(0.1) == b""
        assert (blocked.read(), writer.read()) == ([b"list", b"a"], 2)


def test_held_replies_count_against_the_output_limit(servers):
    primary = servers[0]
    assert call(primary, "SET", "k", "x" * 1000) == "OK"
    assert call(primary, "CONFIG", "SET", "client-output-buffer-limit", "normal 300k 0 0") == "OK"
    with unconfirmed(*servers), primary.client() as c:
        c.send_raw(b"CONSISTENCY QUORUM GET k\r\n" + b"GET k\r\n" * 100)
        wait_for(lambda: stats(primary)["quorum"]["requests"] == "1", 20)
        c.send_raw(b"GET k\r\n" * 300)
        assert c.is_closed_by_server()
    assert primary.info("stats")["client_output_buffer_limit_disconnections"] == "1"
    assert call(primary, "CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0") == "OK"


def test_without_a_majority_nothing_is_done(servers):
    primary, first, second = servers
    with stopped(first), stopped(second), primary.client() as c:
        wait_for(lambda: replication(primary)["consistency_state"] == "no-majority", 20)
        assert c("CONSISTENCY", "QUORUM") == "OK"
        replies = c.pipeline([["SET", "k", 1], ["GET", "k"], ["EVAL", "return 1", 0], ["CONSISTENCY", "EVENTUAL", "EXISTS", "k"], ["PING"]])
        assert [code(reply) for reply in replies] == ["NOREPLICAS"] * 3 + [0, "PONG"]


def test_strong_needs_the_disks_of_a_majority(servers):
    primary, first, second = servers
    with primary.client() as c:
        with stalled_fsync(primary):
            assert c("CONSISTENCY", "STRONG", "SET", "k", 1) == "OK"
            with stalled_fsync(first):
                assert c("CONSISTENCY", "STRONG", "TIMEOUT", 300, "SET", "k", 2).code == "UNCERTAIN"
                assert c("CONSISTENCY", "QUORUM", "GET", "k") == b"2"
                assert c("CONSISTENCY", "STRONG", "TIMEOUT", 50, "GET", "k").code == "UNCERTAIN"
        for server in (first, second):
            assert call(server, "CONFIG", "SET", "appendonly", "no") == "OK"
        wait_for(lambda: "appendonly yes" in str(c("CONSISTENCY", "STRONG", "TIMEOUT", 50, "GET", "k")), 20)
        assert call(first, "CONFIG", "SET", "appendonly", "yes") == "OK"
        wait_for(lambda: c("CONSISTENCY", "STRONG", "GET", "k") == b"2", 20)
        assert call(second, "CONFIG", "SET", "appendonly", "yes") == "OK"


@pytest.mark.parametrize("leases", ["no", "yes"])
def test_a_deposed_primary_serves_no_stale_read(start, leases):
    """Without the level, the same read returns the old value."""
    old, new, _ = voter_group(start, {"consistency-lease-reads": leases})
    with old.client() as c:
        assert c("CONSISTENCY", "QUORUM", "SET", "k", "old") == "OK"
        wait_for(lambda: c("CONSISTENCY", "QUORUM", "GET", "k") == b"old" and (stats(old)["lease_reads"] > 0) == (leases == "yes"), 20)
        without_quorum_check(old)
        assert c("CONFIG", "SET", "requirepass", "unreachable") == "OK"  # for vote requests
        with stopped(old):
            wait_until_promoted(new)
            assert call(new, "CONSISTENCY", "QUORUM", "SET", "k", "new") == "OK"
        replies = c.pipeline([["GET", "k"], [*SOON, "GET", "k"], ["CONSISTENCY", "MAXAGE", 0, "TIMEOUT", 50, "GET", "k"]])
        assert [code(reply) for reply in replies] == [b"old", "UNCERTAIN", "TRYAGAIN"]


@pytest.mark.parametrize("ending", ["REPLICAOF", "SHUTDOWN"])
def test_held_replies_become_uncertain_when_the_primary_ends(start, ending):
    primary, first, second = voter_group(start)
    without_quorum_check(primary)
    with stopped(first), stopped(second), primary.client() as c, primary.client() as admin:
        c.send("CONSISTENCY", "QUORUM", "SET", "k", 1)
        wait_for(lambda: admin("GET", "k") == b"1", 20)
        primary.expect_exit = ending == "SHUTDOWN"
        admin.send(ending, *(["NOW"] if ending == "SHUTDOWN" else ["127.0.0.1", first.port]))
        assert c.read().code == "UNCERTAIN"


def test_a_planned_failover_leaves_nothing_uncertain(start):
    primary, successor, _ = voter_group(start, AOF)
    replies = {"INCR": [], "GET": []}

    def repeat(command):
        with primary.client() as c:
            while not replies[command] or replies[command][-1] != "READONLY":
                replies[command].append(code(c("CONSISTENCY", "STRONG", command, "n")))
    threads = [threading.Thread(target=repeat, args=(command,), daemon=True) for command in replies]
    for thread in threads:
        thread.start()
    wait_for(lambda: len(replies["INCR"]) > 20, 20)
    assert call(primary, "FAILOVER", "TO", "127.0.0.1", successor.port) == "OK"
    for thread in threads:
        thread.join(60)
    assert replies["GET"][-1] == "READONLY" and stats(primary)["uncertain_replies"] == 0
    wait_for(lambda: call(successor, "CONSISTENCY", "STRONG", "GET", "n") == b"%d" % replies["INCR"][-2], 20)


@plain_only
def test_a_redis_replica_follows_and_does_not_count(servers, start):
    primary, first, _ = servers
    peer = replica_of(start, primary, binary=binary("redis"))
    together(primary, peer)
    assert call(primary, "CONSISTENCY", "STRONG", "SET", "k", 1) == "OK"
    assert call(first, "CONSISTENCY", "MAXAGE", 0, "GET", "k") == b"1"
    with unconfirmed(*servers):
        assert call(primary, *SOON, "SET", "k", 2).code == "UNCERTAIN"
        together(primary, peer)
    assert "CRITICAL" not in peer.log()


def test_strong_writes_survive_the_crash_of_all(start):
    servers = voter_group(start, AOF)
    with servers[0].client() as c:
        assert c.pipeline([["CONSISTENCY", "STRONG", "INCR", "n"]] * 100)[-1] == 100
    for server in servers:
        server.kill(signal.SIGKILL)
    for server in reversed(servers):
        server.wait_exit()
        server.expect_exit = False
        server.start(ready="loading")
    wait_for(lambda: any(call(server, "CONSISTENCY", "STRONG", "GET", "n") == b"100" for server in servers), 40)


def test_a_stall_does_not_restore_a_lost_majority(start):
    primary, *others = voter_group(start)
    with stopped(others[0]), stopped(others[1]), primary.client() as c:
        wait_for(lambda: code(c("SET", "k", 1)) == "NOREPLICAS", 30)
        for _ in range(2):
            assert (c("DEBUG", "SLEEP", 0.4), c("PING")) == ("OK", "PONG")
            assert code(c("SET", "k", 2)) == "NOREPLICAS"
    wait_for(lambda: call(primary, "SET", "k", 3) == "OK", 30)
