# SPDX-License-Identifier: BSD-3-Clause
"""Session tokens, AFTER and MAXAGE on replicas."""
import signal

import pytest

from group import is_up, linked, replica_of, together
from keel import keel_only, stopped, wait_for
from levels import PATIENT, call, code, single_voter, stats, voter_group, wait_until_promoted, without_quorum_check

pytestmark = keel_only


def write_with_token(server, key, value):
    with server.client() as c:
        return c.pipeline([["MULTI"], ["SET", key, value], ["CONSISTENCY", "TOKEN"], ["EXEC"]])[-1][1]


def blocked_clients(server):
    return int(server.info("clients")["blocked_clients"])


@pytest.fixture(scope="module")
def chain(start_for_file):
    """A single voter, a replica that does not vote, and a replica of that."""
    primary = single_voter(start_for_file)
    middle = replica_of(start_for_file, primary, PATIENT)
    last = replica_of(start_for_file, middle, PATIENT)
    linked(middle, last)
    wait_for(lambda: isinstance(call(last, "CONSISTENCY", "TOKEN"), bytes), 20)
    return primary, middle, last


@pytest.mark.parametrize("option", ["AFTER", "MAXAGE"])
def test_a_read_waits_for_a_lagging_replica(chain, option):
    primary, middle, last = chain
    together(*chain)
    assert call(last, "CONFIG", "RESETSTAT") == "OK"
    with last.client() as c:
        with stopped(middle):
            token = write_with_token(primary, option, "new")
            prefix = ["CONSISTENCY", option, token if option == "AFTER" else 0]
            replies = c.pipeline([["GET", option], [*prefix, "TIMEOUT", 30, "GET", option],
                                  ["MULTI"], ["GET", option], [*prefix, "TIMEOUT", 30, "EXEC"]])
            assert [code(reply) for reply in replies] == [None, "TRYAGAIN", "OK", "QUEUED", "EXECABORT"]
            with last.client() as impatient:
                impatient.send(*prefix, "GET", option)
                wait_for(lambda: blocked_clients(last) == 1, 20)
            c.send(*prefix, "GET", option)
            c.send("PING")
            wait_for(lambda: stats(last)["stale_reads"] == 4 and blocked_clients(last) == 1, 20)
        assert [c.read(), c.read()] == [b"new", "PONG"]
    assert stats(last)["stale_reads_refused"] == 2


def test_a_recent_replica_answers_without_its_primary(chain):
    primary, middle, _ = chain
    token = write_with_token(primary, "k", 1)
    assert call(middle, "CONSISTENCY", "MAXAGE", 0, "GET", "k") == b"1"
    with stopped(primary):
        assert call(middle, "CONSISTENCY", "AFTER", token, "MAXAGE", 3_600_000, "GET", "k") == b"1"


def test_a_token_from_a_replica_gives_monotonic_reads(chain):
    primary, middle, last = chain
    older = write_with_token(primary, "k", 1)
    newer = call(middle, "CONSISTENCY", "TOKEN", write_with_token(primary, "k", 2))
    assert call(last, "CONSISTENCY", "AFTER", older + b"," + newer, "GET", "k") == b"2"
    assert call(last, "CONSISTENCY", "TOKEN", older, newer).count(b"k1:") == 1
    version, shard, _, offset = newer.split(b":")
    assert call(last, "CONSISTENCY", "TOKEN", b":".join([version, shard, b"ff", offset])).code == "TRYAGAIN"
    future = newer.rsplit(b":", 1)[0] + b":ffffffff"
    assert call(primary, "CONSISTENCY", "AFTER", future, "GET", "k").code == "SESSIONLOST"


def test_a_chained_replica_learns_of_a_group_that_forms_before_its_snapshot(start):
    voter = {**PATIENT, "consistency-voters": 3}
    primary = start(voter)
    middle = start({**PATIENT, "repl-diskless-sync-delay": 3600, "replicaof": "127.0.0.1 %d" % primary.port})
    linked(middle)
    last = replica_of(start, middle)
    wait_for(lambda: "wait_bgsave" in middle.info("replication").get("slave0", ""), 20)
    for _ in range(2):
        replica_of(start, primary, {"consistency-voters": 3})
    wait_for(lambda: isinstance(call(middle, "CONSISTENCY", "TOKEN"), bytes), 30)
    assert call(middle, "CONFIG", "SET", "repl-diskless-sync-delay", 0) == "OK"
    linked(last)
    assert call(last, "CONSISTENCY", "AFTER", write_with_token(primary, "k", 1), "GET", "k") == b"1"


def test_a_replica_of_a_primary_without_voters_refuses(start, chain):
    replica = replica_of(start, start({"repl-diskless-sync-delay": 0}))
    linked(replica)
    for option in (["MAXAGE", 1000], ["AFTER", call(chain[0], "CONSISTENCY", "TOKEN")]):
        assert "group of voters" in call(replica, "CONSISTENCY", *option, "GET", "k")


def test_a_failed_handshake_does_not_end_session_reads(start):
    primary = single_voter(start)
    replica = replica_of(start, primary, PATIENT)
    linked(replica)
    read = ["CONSISTENCY", "AFTER", write_with_token(primary, "k", 1), "GET", "k"]
    wait_for(lambda: call(replica, *read) == b"1", 20)
    with primary.client() as c:
        assert c.pipeline([["CONFIG", "SET", "requirepass", "secret"], ["CLIENT", "KILL", "TYPE", "replica"]]) == ["OK", 1]
    wait_for(lambda: "NOAUTH" in replica.log(), 20)
    assert call(replica, *read) == b"1"


def test_a_failover_loses_only_unconfirmed_sessions(start):
    old, new, other = voter_group(start)
    with old.client() as writer:
        assert writer("CONSISTENCY", "QUORUM", "SET", "k", "kept") == "OK"
        kept = writer("CONSISTENCY", "TOKEN")
        without_quorum_check(old)
        assert writer.pipeline([["CONFIG", "SET", "requirepass", "unreachable"], ["CLIENT", "KILL", "TYPE", "replica"]]) == ["OK", 2]
        _, lost = writer.pipeline([["SET", "k", "lost"], ["CONSISTENCY", "TOKEN"]])
        old.kill(signal.SIGSTOP)
        wait_until_promoted(new)
        assert call(new, "CONSISTENCY", "QUORUM", "SET", "filler", "x" * 1000) == "OK"  # the offset passes the token's
        old.kill(signal.SIGCONT)
        old.expect_exit = False
        assert writer.pipeline([["CONFIG", "SET", "requirepass", ""], ["DEBUG", "PAUSE-CRON", 0]]) == ["OK", "OK"]
        wait_for(lambda: is_up(old), 40)
        together(new, old, other)
        assert [code(reply) for reply in writer.pipeline([["CONSISTENCY", "TOKEN"]] * 2)][0] == "SESSIONLOST"
        assert writer("CONSISTENCY", "TOKEN").startswith(b"k1:")
    for server in (new, other, old):
        assert call(server, "CONSISTENCY", "AFTER", kept, "GET", "k") == b"kept"
        assert call(server, "CONSISTENCY", "AFTER", lost, "GET", "k").code == "SESSIONLOST"
        assert call(server, "CONSISTENCY", "TOKEN", lost).code == "SESSIONLOST"
    assert stats(other)["sessions_lost"] == 2
