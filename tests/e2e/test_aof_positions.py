# SPDX-License-Identifier: BSD-3-Clause
"""After a crash, the AOF gives the data and the replication position that belong together."""
import pathlib
import signal

import pytest

from group import QUICK, linked, primary, replica_of, replication, syncs, together
from keel import keel_only, plain_only, stopped, wait_for
from levels import call, faulty_fsync, voter_group, wait_until_promoted, wait_until_ready
from resp import encode
from test_voters_availability import AOF, WRITABLE, group, serving
from test_voters_membership import start_again, stop

pytestmark = [keel_only, plain_only]


def incremental_file(server):
    return max(pathlib.Path(server.file("appendonlydir")).glob("*.incr.aof"))


def offset(server):
    return int(replication(server)["master_repl_offset"])


def restart(server):
    starts = server.log().count("Ready to accept connections tcp")
    start_again(server)
    wait_for(lambda: server.log().count("Ready to accept connections tcp") > starts)


def crash_after(server, command):
    """Kills the server, and truncates its AOF after the last occurrence of the command."""
    aof, last = incremental_file(server), encode(*command)
    wait_for(lambda: last in aof.read_bytes())
    stop(server)
    content = aof.read_bytes()
    aof.write_bytes(content[:content.rindex(last) + len(last)])


def test_the_select_of_a_restarted_replica_is_not_part_of_the_stream(start):
    source = primary(start, {"repl-ping-replica-period": 3600})
    replica = replica_of(start, source, AOF)
    linked(replica)
    assert call(source, "SET", "key", 1) == "OK"
    together(source, replica)
    expected = offset(source)
    stop(source)
    stop(replica)
    restart(replica)
    wait_for(lambda: incremental_file(replica).read_bytes().rpartition(b"key")[2].count(b"SELECT") == 1)
    crash_after(replica, ["SELECT", 0])
    restart(replica)
    assert offset(replica) == expected


def test_the_own_writes_of_a_voter_are_not_part_of_the_stream(start):
    """With a higher offset, it would win elections against voters that have more of the primary's writes."""
    source, writable, _ = group(start, QUICK, second={**AOF, **WRITABLE})
    serving([source])
    together(source, writable)
    stop(source)
    wait_for(lambda: replication(writable)["master_link_status"] == "down")
    expected = offset(writable)
    own_write = ["SET", "own", "x" * 1000]
    assert call(writable, *own_write) == "OK"
    crash_after(writable, own_write)
    restart(writable)
    assert offset(writable) == expected


def test_an_own_write_just_before_a_promotion_is_not_part_of_the_former_primarys_stream(start):
    source = primary(start, {"repl-ping-replica-period": 3600})
    replica = replica_of(start, source, {**AOF, **WRITABLE})
    linked(replica)
    assert call(source, "SET", "key", 1) == "OK"
    together(source, replica)
    own_write = ["SET", "own", "x"]
    with replica.client() as c:
        assert c.pipeline([own_write, ["REPLICAOF", "NO", "ONE"]]) == ["OK", "OK"]
    crash_after(replica, own_write)
    before = offset(source)
    assert call(source, "SET", "a", "v" * 25) == "OK"
    assert offset(source) - before == len(encode("SELECT", 0) + encode(*own_write)), "a partial resync would skip exactly this"
    restart(replica)
    linked(replica)
    together(source, replica)
    assert call(replica, "MGET", "a", "own") == [b"v" * 25, None]


@pytest.mark.parametrize("then", [["PING"], ["REPLICAOF", "NO", "ONE"]], ids=["replica", "promoted"])
def test_own_writes_and_the_primarys_are_logged_in_the_order_in_which_they_ran(start, then):
    source = primary(start)
    replica = replica_of(start, source, {**AOF, **WRITABLE})
    linked(replica)
    assert call(source, "SET", "key", "first") == "OK"
    together(source, replica)
    with replica.client() as c:
        assert c("PING") == "PONG"
        replica.wait_until_idle()
        with stopped(replica):  # both writes arrive in one event-loop iteration
            assert call(source, "SET", "key", "primary") == "OK"
            source.wait_until_idle()
            c.send_raw(encode("SET", "key", "own") + encode(*then))
        assert c.read() == "OK" and c.read() in ("OK", "PONG")
        wait_for(lambda: all(encode("SET", "key", value) in incremental_file(replica).read_bytes() for value in ("own", "primary")))
        in_memory = c("GET", "key")
    stop(source)
    stop(replica, signal.SIGTERM)
    restart(replica)
    assert call(replica, "GET", "key") == in_memory


def test_recovery_from_a_failed_fsync_keeps_the_offset(start):
    """The AOF only has the length of what PUBLISH adds to the stream."""
    source = primary(start, {"repl-ping-replica-period": 3600})
    replica = replica_of(start, source, {**AOF, "appendfsync": "always"})
    linked(replica)
    assert call(source, "SET", "before", 1) == "OK"
    call(source, "PUBLISH", "channel", "message")
    wait_for(lambda: b"#REPL+" in incremental_file(replica).read_bytes().rpartition(b"before")[2])
    with faulty_fsync(replica, "error=EIO"):
        assert call(source, "SET", "after", 1) == "OK"
        wait_for(lambda: "Error writing to the AOF file" in replica.log())
    wait_for(lambda: "The AOF goes on in the file" in replica.log())
    together(source, replica)
    wait_for(lambda: b"after" in incremental_file(replica).read_bytes())
    expected = offset(source)
    stop(source)
    stop(replica)
    restart(replica)
    assert offset(replica) == expected


def test_an_own_write_after_a_demotion_keeps_its_database(start):
    demoted = primary(start, {**AOF, **WRITABLE})
    promoted = replica_of(start, demoted)
    linked(promoted)
    with demoted.client() as c:
        assert c.pipeline([["SELECT", 3], ["SET", "before", 1], ["FAILOVER"]]) == ["OK"] * 3
    wait_for(lambda: replication(demoted).get("master_link_status") == "up")
    assert call(promoted, "SET", "in-database-0", 1) == "OK"
    together(promoted, demoted)
    with demoted.client() as c:
        assert c.pipeline([["SELECT", 3], ["SET", "own", 1]]) == ["OK", "OK"]
    stop(promoted)
    stop(demoted, signal.SIGTERM)
    restart(demoted)
    with demoted.client() as c:
        assert c.pipeline([["GET", "own"], ["SELECT", 3], ["GET", "own"]]) == [None, "OK", b"1"]


def test_a_write_in_the_turn_of_a_reelection_keeps_its_database(start):
    leader, *voters = group(start, {**QUICK, **AOF})

    def promised_epoch(server):
        return int(server.text("dump.rdb.voter").split("promised ")[1].split()[0], 16)

    epoch = promised_epoch(leader)
    record = dict(line.split(" ", 1) for line in leader.text("dump.rdb.voter").splitlines() if " " in line)
    sender = record["voters"].split(";")[-1]
    with leader.client() as c:
        assert c.pipeline([["SELECT", 3], ["SET", "before", 1]]) == ["OK", "OK"]
        with stopped(voters[0]), stopped(voters[1]):
            message = "ahead %x %s %s %s" % (epoch + 1, record["id"], sender, record["voters"])
            assert call(leader, "REPLCONF", "keel-voter", message) == "OK"
            wait_for(lambda: promised_epoch(leader) > epoch)
            leader.wait_until_idle()
            leader.kill(signal.SIGSTOP)
        try:
            wait_for(lambda: all(promised_epoch(voter) > epoch for voter in voters))
            for voter in voters:
                voter.wait_until_idle()
            c.send("SET", "key", 1)
        finally:
            leader.kill(signal.SIGCONT)
        assert c.read() == "OK"
    assert serving([leader], "STRONG") is leader
    for server in (*voters, leader):
        stop(server, signal.SIGTERM)
    reader = start({"dir": leader.dir, "dbfilename": "other.rdb", **AOF})
    with reader.client() as c:
        assert c.pipeline([["GET", "key"], ["SELECT", 3], ["GET", "key"]]) == [None, "OK", b"1"]


@pytest.mark.parametrize("expiring, write", [([["SET", "k", 10, "PX", 500]], ["INCR", "k"]),
                                             ([["SET", "k", 10, "PX", 500]], ["HINCRBY", "k", "f", 1]),
                                             ([["HSET", "k", "f", 10, "g", 1], ["HPEXPIRE", "k", 500, "FIELDS", 1, "f"]],
                                              ["HINCRBY", "k", "f", 1])], ids=["key", "other type", "field"])
def test_an_own_write_over_an_expired_value_survives_a_restart(start, expiring, write):
    source = primary(start)
    writable = replica_of(start, source, {**AOF, **WRITABLE})
    linked(writable)
    wait_for(lambda: writable.info()["aof_rewrite_in_progress"] == "0")
    with source.client() as c:
        c.pipeline([["DEBUG", "SET-ACTIVE-EXPIRE", 0], *expiring, ["WAIT", 1, 0]])
    read = ["GET", "k"] if expiring[0][0] == "SET" else ["HGET", "k", "f"]
    wait_for(lambda: call(writable, *read) is None)
    stop(source)
    assert call(writable, *write) == 1
    stop(writable, signal.SIGTERM)
    restart(writable)
    assert call(writable, *write) == 2


@pytest.mark.parametrize("mode", ["REPL_AOF", "REPL_REPLICA"])
def test_a_script_with_two_versions_keeps_the_offset(start, mode):
    """A file that ends before the position line after the script must not claim a position."""
    source = primary(start, {**AOF, "repl-ping-replica-period": 3600})
    replica = replica_of(start, source)
    linked(replica)
    script = "redis.call('INCR', 'n') redis.set_repl(redis.%s) redis.call('SET', 'temporary', 'value')" % mode
    assert call(source, "EVAL", script, 0) is None
    together_at = offset(source)
    wait_for(lambda: offset(replica) == together_at)
    history = replication(source)["master_replid"]
    stop(replica)
    stop(source)
    aof = incremental_file(source)
    content = aof.read_bytes()
    with open(source.config_file, "a") as config:
        config.write("replicaof 127.0.0.1 %d\n" % replica.port)
    restart(source)
    restarted = replication(source)
    assert (restarted["master_replid2"], int(restarted["second_repl_offset"])) == (history, together_at + 1)
    stop(source)
    aof.write_bytes(content[:content.rindex(b"#REPL:")])
    restart(source)
    assert call(source, "GET", "n") == b"1"
    assert history not in replication(source).values()


def increment_in_mode(server, mode):
    script = "redis.call('INCR', 'n') redis.set_repl(redis.%s) return redis.call('INCR', 'n')" % mode
    assert call(server, "EVAL", script, 0) == 2


@pytest.mark.parametrize("mode, role, expected", [("REPL_AOF", "primary", b"2"), ("REPL_REPLICA", "primary", b"1"),
                                                  ("REPL_REPLICA", "replica", b"2")])
def test_a_restart_after_a_script_with_two_versions_leaves_equal_data(start, mode, role, expected):
    source = primary(start, {**AOF, "repl-ping-replica-period": 3600})
    other = replica_of(start, source, QUICK)
    linked(other)
    increment_in_mode(source, mode)
    wait_for(lambda: offset(other) == offset(source))
    stop(source, signal.SIGTERM)
    wait_for(lambda: replication(other)["master_link_status"] == "down")
    if role == "replica":
        assert call(other, "REPLICAOF", "NO", "ONE") == "OK"
        with open(source.config_file, "a") as config:
            config.write("replicaof 127.0.0.1 %d\n" % other.port)
    restart(source)
    linked(source if role == "replica" else other)
    assert [call(server, "GET", "n") for server in (source, other)] == [expected] * 2


def test_the_aof_of_a_voter_has_the_writes_for_replicas(start):
    source, *_ = servers = voter_group(start, AOF)
    increment_in_mode(source, "REPL_REPLICA")
    together(*servers)
    stop(source, signal.SIGTERM)
    restart(source)
    wait_until_ready(servers)
    assert [call(server, "GET", "n") for server in servers] == [b"2"] * 3


def test_the_epoch_precedes_its_writes_in_the_aof(start):
    """In the previous epoch, the voter would stay `recovering`, and never count for a majority."""
    _, successor, late = servers = voter_group(start, AOF)
    together(*servers)
    stop(late, signal.SIGTERM)
    wait_until_promoted(successor)
    write = ["SET", "key", 1]
    assert call(successor, *write) == "OK"
    restart(late)  # receives the epoch record and the write together
    crash_after(late, write)
    restart(late)
    wait_until_ready(servers)


def test_a_file_that_ends_after_its_first_select_has_the_position_of_the_base(start):
    source = primary(start, {"repl-ping-replica-period": 3600})
    assert call(source, "INCR", "n") == 1
    replica = replica_of(start, source, AOF)
    linked(replica)
    crash_after(replica, ["SELECT", 0])
    assert b"#REPL:" not in incremental_file(replica).read_bytes()
    assert call(source, "INCR", "n") == 2
    restart(replica)
    together(source, replica)
    assert syncs(source) == (1, 1)
