# SPDX-License-Identifier: BSD-3-Clause
"""Voters acknowledge the stream while a write in it waits for a large key, and keep all that they have acknowledged."""
import contextlib
import random
import signal

import pytest

from clusters import cluster, start_again, stop
from group import QUICK, digest, replica_of, replication, syncs, together
from keel import SEED, keel_only, plain_only, wait_for
from levels import AOF, call, code, voter_group, wait_until_promoted
from migrations import wait_until_blocked
from slicing import FORKLESS, HOLD_US, fill, finish_snapshot, load_into, set_delay
from slot_migrations import TAG, begin, jobs, wait_state
from test_verify import results, verdicts

pytestmark = [keel_only, plain_only]
CONFIG = {**FORKLESS, **AOF, "hz": 20, "snapshot-stall-timeout": 3600}


def start_group(start, config=None):
    servers = voter_group(start, {**CONFIG, **(config or {})})
    with servers[0].client() as c:
        fill(c, "large", "zset")
    together(*servers)
    return servers


@contextlib.contextmanager
def pinned(primary, *replicas, reader="BGREWRITEAOF"):
    """A write to the large key waits on these replicas. Behind it, a confirmed write sets `n` to 1."""
    with contextlib.ExitStack() as cleanup:
        for replica in replicas:
            client = cleanup.enter_context(replica.client())
            set_delay(client, HOLD_US)
            if reader == "ZRANGE":
                client.send("ZRANGE", "large", 0, -1)
                wait_until_blocked(replica, 1)
            elif reader == "BGREWRITEAOF":
                rewrites = replica.log().count("rewriting started")
                client(reader)
                wait_for(lambda: replica.log().count("rewriting started") > rewrites, 30)
        if reader == "VERIFY":
            assert call(primary, "VERIFY", "START") == "OK"
        assert call(primary, "ZINCRBY", "large", 1, "new") == b"1"
        assert call(primary, "CONSISTENCY", "STRONG", "INCR", "n") == 1
        assert [call(replica, "GET", "n") for replica in replicas] == [None] * len(replicas)
        yield
        for replica in replicas:
            with replica.client() as c:
                set_delay(c, 0)
                finish_snapshot(c)


@pytest.mark.parametrize("reader", ["BGREWRITEAOF", "ZRANGE", "VERIFY"])
def test_writes_to_other_keys_are_confirmed(start, reader):
    primary, *replicas = servers = start_group(start)
    before = syncs(primary)
    with pinned(*servers, reader=reader):
        assert (call(primary, "PFADD", "visitors", "ann"), call(primary, "PFCOUNT", "visitors")) == (1, 1)  # both replicate
        assert call(primary, "CONSISTENCY", "QUORUM", "INCR", "n") == 2
        assert call(primary, "CONSISTENCY", "STRONG", "GET", "n") == b"2"
    together(*servers)
    assert syncs(primary) == before
    assert [replica.info("stats")["total_forced_reads"] for replica in replicas] == ["0", "0"]


def test_reads_and_wait_do_not_count_queued_writes(start):
    primary, replica, _ = servers = start_group(start)
    earlier = call(primary, "CONSISTENCY", "TOKEN")
    with primary.client() as c:
        with pinned(*servers):
            assert c("CONSISTENCY", "STRONG", "INCR", "n") == 2
            assert c("WAIT", 1, 50) == 0
            token = c("CONSISTENCY", "TOKEN")
            for demand in (["AFTER", token], ["MAXAGE", 0]):
                assert code(call(replica, "CONSISTENCY", *demand, "TIMEOUT", 300, "GET", "n")) == "TRYAGAIN"
            for reached in (earlier, call(replica, "CONSISTENCY", "TOKEN")):
                assert call(replica, "CONSISTENCY", "AFTER", reached, "GET", "n") is None
            info = replication(replica)
            assert int(info["slave_repl_offset"]) < int(info["slave_read_repl_offset"])
        assert c("WAIT", 2, 0) == 2
    assert call(replica, "CONSISTENCY", "AFTER", token, "MAXAGE", 0, "GET", "n") == b"2"


@pytest.mark.parametrize("event", ["promotion", "primary dies", "all die", "shutdown"])
def test_queued_writes_survive(start, event):
    primary, *replicas = servers = start_group(start)
    with pinned(*servers):
        expected = digest(primary)
        if event in ("all die", "shutdown"):
            for replica in replicas:
                stop(replica, signal.SIGKILL if event == "all die" else signal.SIGTERM)
        if event != "promotion":
            stop(primary)
        for replica in replicas:
            if not replica.alive():
                start_again(replica)
        wait_until_promoted(replicas[0])
        assert digest(replicas[0]) == expected
    assert together(*replicas) == expected


@pytest.mark.parametrize("command", ["SAVE", "BGREWRITEAOF", "DEBUG LOADAOF"])
def test_files_have_each_queued_write_once(start, command):
    primary, replica, _ = servers = start_group(start)
    with pinned(*servers, reader="ZRANGE"):
        call(replica, *command.split())
        wait_for(lambda: call(replica, "GET", "n") == b"1", 30)
    expected = together(*servers)
    if command == "SAVE":
        assert load_into(start(), replica.file("dump.rdb")) == expected
    assert call(replica, "DEBUG", "LOADAOF") == "OK"
    assert digest(replica) == expected


def test_verify_sees_the_queued_writes_before_it(start):
    primary, *_ = servers = start_group(start)
    with pinned(*servers):
        assert call(primary, "VERIFY", "START") == "OK"
        assert call(primary, "CONSISTENCY", "STRONG", "INCR", "n") == 2
    assert verdicts(results(primary)) == ["equal"] * 2


@pytest.mark.parametrize("words", [["SET", "k", "x" * 300_000], ["SWAPDB", 1, 2]], ids=["full", "without keys"])
def test_what_cannot_be_queued_is_not_acknowledged(start, words):
    primary, *_ = servers = start_group(start, {"snapshot-buffer-limit": 256 * 1024})
    with pinned(*servers):
        assert call(primary, *words) == "OK"
        assert code(call(primary, "CONSISTENCY", "QUORUM", "TIMEOUT", 300, "INCR", "n")) == "UNCERTAIN"
    together(*servers)


def test_random_writes_keep_their_order(start):
    primary, *replicas = servers = start_group(start, {"slice-delay": 100})
    before, rng = syncs(primary), random.Random(SEED)

    def write():
        value = rng.randrange(1000)
        return rng.choices([["ZINCRBY", "large", 1, value], ["APPEND", "log", value], ["SELECT", value % 2],
                            ["COPY", "log", value, "DB", 2], ["PUBLISH", "c", value], ["SWAPDB", 1, 2]],
                           [20, 40, 10, 10, 5, 1])[0]
    with primary.client() as c:
        for _ in range(40):
            call(rng.choice(replicas), rng.choice(["BGSAVE", "BGREWRITEAOF"]))
            for _ in range(10):
                writes = [write() for _ in range(4)]
                c.pipeline(rng.choice([writes, [["MULTI"], *writes, ["EXEC"]]]))
            assert isinstance(c("CONSISTENCY", "STRONG", "INCR", "n"), int)
    expected = together(*servers)
    assert syncs(primary) == before
    for replica in replicas:
        assert call(replica, "DEBUG", "LOADAOF") == "OK"
        assert digest(replica) == expected


def test_a_migration_reports_how_long_writes_waited_for_its_snapshot(start):
    source, target = cluster(start, 2)
    with source.client() as c, source.client() as writer:
        fill(c, TAG, "zset")
        set_delay(c, HOLD_US)
        begin(source, target)
        assert wait_state(source, "snapshotting")["write_delay_ms"] == 0
        writer.send("ZADD", TAG, 1, "new")
        wait_for(lambda: jobs(source)[0]["write_delay_ms"] >= 100, 30)
        set_delay(c, 0)
        assert code(writer.read()) in (1, "MOVED")
    assert wait_state(source, "success")["write_delay_ms"] >= 100


def test_a_paused_voter_acknowledges_writes_and_sleeps_on_what_it_cannot_queue(start):
    first, *others = servers = voter_group(start, CONFIG)
    together(*servers)
    for replica in others:
        assert call(replica, "CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    assert call(first, "CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
    assert [call(replica, "GET", "k") for replica in others] == [None, None]
    assert call(others[0], "CLIENT", "UNPAUSE") == call(others[1], "CLIENT", "UNPAUSE") == "OK"
    together(*servers)
    assert call(others[0], "CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    assert call(first, "CONSISTENCY", "QUORUM", "FLUSHALL") == "OK"
    others[0].wait_until_idle()
    assert call(others[0], "GET", "k") == b"1"
    assert call(others[0], "CLIENT", "UNPAUSE") == "OK"
    together(*servers)


def append_and_wait(primary, replica):
    """Appends 2,000 bytes to `n`, and waits until the replica has read that command."""
    before = int(replica.info("stats")["total_net_repl_input_bytes"])
    assert call(primary, "APPEND", "n", "x" * 2000) >= 2000
    wait_for(lambda: int(replica.info("stats")["total_net_repl_input_bytes"]) > before + 2000)


@pytest.mark.parametrize("kind, watched", [("plain", "n"), ("plain", "other"), ("voters", "other"), ("cluster", "{n}other")])
def test_pending_writes_precede_a_transaction_with_a_promotion(start, kind, watched):
    if kind == "plain":
        primary = start(QUICK)
        replica = replica_of(start, primary)
    else:
        primary, replica, *_ = voter_group(start) if kind == "voters" else cluster(start, 1, 1)
    assert call(primary, "INCR", "n") == 1
    together(primary, replica)
    promotion = ["CLUSTER", "FAILOVER", "TAKEOVER"] if kind == "cluster" else ["REPLICAOF", "NO", "ONE"]
    with replica.client() as c:
        assert kind != "cluster" or c("READONLY") == "OK"
        assert c.pipeline([["WATCH", watched], ["CLIENT", "PAUSE", 600_000, "WRITE"]]) == ["OK", "OK"]
        append_and_wait(primary, replica)
        assert c("STRLEN", "n") == 1
        replies = c.pipeline([["MULTI"], ["STRLEN", "n"], promotion, ["STRLEN", "n"], ["EXEC"], ["CLIENT", "UNPAUSE"]])
    assert replies[-2] == (None if watched == "n" else [2001, "OK", 2001])


@pytest.mark.parametrize("command", ["DEBUG RELOAD", "DEBUG LOADAOF", "CONFIG SET hz 10 appendonly yes"])
def test_queued_writes_precede_a_transaction_that_saves_or_reloads(start, command):
    primary, replica, _ = voter_group(start, AOF if "LOADAOF" in command else None)
    assert call(primary, "INCR", "n") == 1
    together(primary, replica)
    with replica.client() as c:
        assert c("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
        assert call(primary, "INCR", "n") == 2
        written = int(replication(primary)["master_repl_offset"])
        wait_for(lambda: int(replication(replica)["slave_read_repl_offset"]) >= written)
        assert c.pipeline([["MULTI"], ["CONFIG", "SET", "hz", 10], ["GET", "n"], ["EXEC"]])[-1] == ["OK", b"1"]
        replies = c.pipeline([["MULTI"], ["GET", "n"], command.split(), ["GET", "n"], ["EXEC"], ["CLIENT", "UNPAUSE"]])
    assert replies[-2] == [b"2", "OK", b"2"]


def test_a_takeover_in_a_function_does_not_apply_pending_writes(start):
    primary, replica = cluster(start, 1, 1)
    library = """#!lua name=library
        redis.register_function{function_name='take_over', flags={'no-writes'}, callback=function(keys)
            return {redis.call('CLUSTER', 'FAILOVER', 'TAKEOVER'), redis.call('STRLEN', keys[1])}
        end}"""
    assert call(primary, "FUNCTION", "LOAD", library) == b"library"
    together(primary, replica)
    with replica.client() as c:
        assert c.pipeline([["READONLY"], ["CLIENT", "PAUSE", 600_000, "WRITE"]]) == ["OK", "OK"]
        assert call(primary, "FUNCTION", "FLUSH", "SYNC") == "OK"
        append_and_wait(primary, replica)
        assert c.pipeline([["FCALL_RO", "take_over", 1, "n"], ["CLIENT", "UNPAUSE"]]) == [["OK", 0], "OK"]
