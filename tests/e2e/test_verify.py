# SPDX-License-Identifier: BSD-3-Clause
"""VERIFY finds and repairs planted differences, raises no false alarm, and ends cleanly whatever happens meanwhile."""
import itertools
import random

import pytest

import certificates
import clusters
import peers
import slot_migrations
from group import linked, position, primary, replica_of, replication, restarted, syncs, together
from keel import SANITIZED, SEED, both_snapshot_methods, free_port, keel_only, stopped, wait_for
from levels import call, voter_group
from resp import Error
from slicing import HOLD_US, KINDS, WRITES, fill, finish_snapshot, on_key
from test_snapshot_model import FAMILIES, commands, take

pytestmark = keel_only

FAST = {"hz": 100}
FAR = 4_000_000_000_000
OTHER_ENCODINGS = {"hash-max-listpack-entries": 0, "set-max-intset-entries": 0, "set-max-listpack-entries": 0,
                   "zset-max-listpack-entries": 0, "list-max-listpack-size": 2, "list-compress-depth": 1,
                   "stream-node-max-entries": 2}


def pair(start, config=None, replica_config=None, keys=0):
    config = {**FAST, **(config or {})}
    server = primary(start, config)
    call(server, "DEBUG", "POPULATE", keys)
    return server, attach(start, server, {**config, **(replica_config or {})})


def attach(start, server, config=None, **more):
    replica = replica_of(start, server, config or FAST, **more)
    wait_online(server, replica)
    return replica


def wait_online(server, replica):
    linked(replica)
    wait_for(lambda: "port=%d,state=online" % replica.port in str(replication(server)))


def run(server, *requests):
    with server.client() as c:
        replies = c.pipeline([words.split() if isinstance(words, str) else words for words in requests])
    assert not [reply for reply in replies if isinstance(reply, Error)]


def plant(server, replica, *requests):
    together(server, replica)
    run(replica, "CONFIG SET replica-read-only no", *requests, "CONFIG SET replica-read-only yes")


def hold_scans(server, is_held=True):
    run(server, ["CONFIG", "SET", "slice-delay", HOLD_US if is_held else 0])


def as_dict(flat):
    return {name.decode(): value.decode() if isinstance(value, bytes) else value for name, value in zip(flat[::2], flat[1::2])}


def status(client):
    report = as_dict(client("VERIFY", "STATUS"))
    return {**report, "replicas": [as_dict(one) for one in report["replicas"]]}


def results(server):
    with server.client() as c:
        wait_for(lambda: status(c)["state"] != "running", 60, 0.002, "the end of the check")
        return status(c)["replicas"]


def check(server, *options):
    run(server, ["VERIFY", "START", *options])
    return results(server)


def verdicts(replicas):
    return [one["status"] for one in replicas]


def start_held(server, replica):
    """Returns when both servers have begun their scans."""
    hold_scans(server)
    hold_scans(replica)
    run(server, "VERIFY START")
    wait_for(lambda: position(server) == position(replica))
    assert replication(server)["verify_in_progress"] == "1"


def finds_and_repairs(server, replica):
    assert set(verdicts(check(server))) == {"equal"}
    plant(server, replica, "SET planted:0 wrong")
    assert [one["keys"] for one in check(server) if one["status"] == "different"] == [[[0, b"planted:0"]]]
    assert verdicts(check(server, "REPAIR")).count("repaired") == 1
    together(server, replica)


STREAM = ["XADD @ 1-1 f v", "XADD @ 2-1 f v", "XGROUP CREATE @ g 0", "XGROUP CREATECONSUMER @ g bob",
          "XREADGROUP GROUP g ann COUNT 1 STREAMS @ >"]
# The key, the commands that create it on the primary, and those that change it on the replica.
DIFFERENCES = [
    ("missing", ["SET @ v"], ["DEL @"]),
    ("extra", [], ["SET @ v"]),
    ("text", ["SET @ v"], ["SET @ w"]),
    ("integer", ["SET @ 1"], ["SET @ 01"]),
    ("last-byte", ["SETRANGE @ 300000 a"], ["SETRANGE @ 300000 b"]),
    ("type", ["SET @ v"], ["DEL @", "RPUSH @ v"]),
    ("ttl", [f"SET @ v PXAT {FAR}"], [f"PEXPIREAT @ {FAR + 1}"]),
    ("no-ttl", [f"SET @ v PXAT {FAR}"], ["PERSIST @"]),
    ("extra-ttl", ["SET @ v"], [f"PEXPIREAT @ {FAR}"]),
    ("list-order", ["RPUSH @ a b"], ["LMOVE @ @ LEFT RIGHT"]),
    ("list-boundary", ["RPUSH @ ab c"], ["LSET @ 0 a", "LSET @ 1 bc"]),
    ("set", ["SADD @ 1 4"], ["SADD @ 2 3", "SREM @ 1 4"]),
    ("score", ["ZADD @ 1 a"], ["ZADD @ 1.0000000000000002 a"]),
    ("member", ["ZADD @ 1 a"], ["ZADD @ 1 b", "ZREM @ a"]),
    ("swapped-values", ["HSET @ a 1 b 2"], ["HSET @ a 2 b 1"]),
    ("field-ttl", ["HSET @ a 1", f"HPEXPIREAT @ {FAR} FIELDS 1 a"], [f"HPEXPIREAT @ {FAR + 1} FIELDS 1 a"]),
    ("entry", ["XADD @ 1-1 f v"], ["DEL @", "XADD @ 1-1 f w"]),
    ("last-id", STREAM, ["XSETID @ 9-9"]),
    ("entries-added", STREAM, ["XSETID @ 2-1 ENTRIESADDED 7"]),
    ("max-deleted", STREAM, ["XSETID @ 2-1 MAXDELETEDID 0-5"]),
    ("group", STREAM, ["XGROUP CREATE @ other 0"]),
    ("group-position", STREAM, ["XGROUP SETID @ g 2-1 ENTRIESREAD 1"]),
    ("entries-read", STREAM, ["XGROUP SETID @ g 1-1 ENTRIESREAD 2"]),
    ("consumer", STREAM, ["XGROUP DELCONSUMER @ g bob"]),
    ("pending", STREAM, ["XACK @ g 1-1"]),
    ("owner", STREAM, ["XCLAIM @ g bob 0 1-1"]),
    ("released", STREAM + ["XNACK @ g FAIL IDS 1 1-1"], ["XCLAIM @ g ann 0 1-1"]),
]


def library(name, result):
    code = "#!lua name=%s\nredis.register_function('%s', function() return %d end)" % (name, name, result)
    return ["FUNCTION", "LOAD", "REPLACE", code]


def test_a_user_sees_only_the_keys_that_it_may_read(start):
    server, replica = pair(start)
    plant(server, replica, "SET app:1 v", "SET other v", "FT.DICTADD app:words w", "FT.DICTADD words w", "SELECT 1", "SET app:2 v")
    assert verdicts(check(server)) == ["different"]
    first, other, second = [0, b"app:1"], [0, b"other"], [1, b"app:2"]
    own, foreign = b"0 app:words (dictionary)", b"0 words (dictionary)"
    for rules, expected in [("", ([], [], 1)), ("%W~*", ([], [], 1)), ("%R~app:*", ([first, second], [own], 1)),
                            ("~* db=1", ([second], [], 1)), ("%R~*", ([first, other, second], [own, foreign], 0))]:
        run(server, "ACL SETUSER ann reset on nopass +verify|status " + rules)
        with server.client() as c:
            assert c("AUTH", "ann", "") == "OK"
            found, = status(c)["replicas"]
        assert (found["keys"], found["indexes"], found["truncated"]) == expected, rules


@pytest.mark.parametrize("encodings", [{}, OTHER_ENCODINGS], ids=["same encodings", "other encodings"])
def test_every_kind_of_difference_is_found_and_repaired(start, encodings):
    server, replica = pair(start, replica_config=encodings, keys=2000)
    healthy = attach(start, server)
    run(server, *[text.replace("@", key) for key, create, _ in DIFFERENCES for text in create], "SET moved v", library("a", 1))
    for kind in KINDS:
        fill(server.client(), "large-" + kind, kind, 1500)
    assert verdicts(check(server)) == ["equal", "equal"]
    assert status(server.client())["scanned-keys"] == call(server, "DBSIZE")

    plant(server, replica, *[text.replace("@", key) for key, _, change in DIFFERENCES for text in change], "MOVE moved 3",
          *[on_key(WRITES[kind], "large-" + kind) for kind in KINDS], ["SET", b"\0 \r\n", 1], library("a", 2), library("b", 1))
    names = [key for key, _, _ in DIFFERENCES] + ["large-" + kind for kind in KINDS] + ["moved", "\0 \r\n"]
    expected = {"address": "127.0.0.1:%d" % replica.port, "reason": "", "libraries": [b"a", b"b"], "indexes": [], "truncated": 0,
                "keys": [[0, name.encode()] for name in sorted(names)] + [[3, b"moved"]]}
    for options, verdict, gauge in [([], "different", "1"), (["REPAIR"], "repaired", "0")]:
        found, other = check(server, *options)
        assert found == {**expected, "status": verdict} and other["status"] == "equal"
        assert replication(server)["verify_different_replicas"] == gauge
    together(server, replica, healthy)
    assert call(replica, "PEXPIRETIME", "ttl") == FAR
    assert call(replica, "XPENDING", "owner", "g")[3] == [[b"ann", b"1"]]
    assert syncs(server) == (2, 0)


def expiring_writes(rng):
    key, ttl = rng.randrange(30), rng.randint(1, 20)
    return [["SET", "short:%d" % key, 1, "PX", ttl], ["INCR", "short:%d" % rng.randrange(30)],
            ["HSETEX", "fields:%d" % (key % 3), "PX", ttl, "FIELDS", 1, key, 1], ["HINCRBY", "fields:0", rng.randrange(30), 1]]


def test_no_false_alarm_under_random_writes_and_expiry(start):
    server, replica = pair(start, {"proto-max-bulk-len": "1mb", "loglevel": "notice"}, OTHER_ENCODINGS)
    source, rng = commands(SEED, FAMILIES), random.Random(SEED)
    with server.client() as c:
        for number in range(100 if SANITIZED else 1000):
            if number % 100 == 0:
                c("MSET", *itertools.chain(*(("filler:%d" % i, i) for i in range(300))))
                c("DEBUG", "SET-ACTIVE-EXPIRE", number // 100 % 2)
            assert c("VERIFY", "START") == "OK"
            for _ in range(4):
                c.pipeline(take(source, 5) + expiring_writes(rng))
            wait_for(lambda: status(c)["state"] == "done", pause=0.001)
            assert verdicts(status(c)["replicas"]) == ["equal"], (number, status(c))
    assert int(server.info("stats")["expired_keys"]) > 0 and syncs(server) == (1, 0)
    together(server, replica)


def test_expired_keys_count_until_the_primary_deletes_them(start):
    server = primary(start, FAST)
    run(server, "DEBUG SET-ACTIVE-EXPIRE 0", "SET k v PX 5", "HSET h a 1", "HSETEX h PX 5 FIELDS 1 b 1", "DEBUG SLEEP 0.01")
    replica = attach(start, server)
    assert verdicts(check(server)) == ["equal"]
    run(replica, "CONFIG SET replica-read-only no", "FLUSHALL")
    assert verdicts(check(server, "REPAIR")) == ["repaired"]
    assert call(replica, "DBSIZE") == 2 and call(replica, "GET", "k") is None


def test_large_values_change_during_the_scan(start):
    server, replica = pair(start, keys=500)
    with server.client() as c:
        for kind in KINDS:
            fill(c, kind, kind, 1500)
        start_held(server, replica)
        # The script does not declare its keys, so it cannot wait for the scan. The replica's stream does wait.
        run(server, *[["EVAL", "redis.call(unpack(ARGV))", 0, *on_key(WRITES[kind], kind)] for kind in KINDS[1:]])
        c.send("HSET", "hash", "new", 1)
        wait_for(lambda: server.info("clients")["blocked_clients"] == "1")
        hold_scans(server, False)
        assert c.read() == 1
    hold_scans(replica, False)
    assert verdicts(results(server)) == ["equal"]
    together(server, replica)


@pytest.mark.parametrize("change, reason, listed", [
    (["DEL", *("key:%d" % i for i in range(1500))], "too many keys", 1000),
    ("DEL huge", "cannot be repaired", 1),
    ("MOVE key:1 17", "cannot be repaired", 2)], ids=["many keys", "large value", "unknown database"])
def test_repair_falls_back_to_a_full_resync(start, change, reason, listed):
    server, replica = pair(start, replica_config={"databases": 20}, keys=2000)
    if change == "DEL huge":
        run(server, "SETRANGE huge 9000000 x")
    plant(server, replica, change)
    [found] = check(server, "REPAIR")
    assert (found["status"], len(found["keys"]), found["truncated"]) == ("resyncing", listed, listed == 1000)
    assert reason in found["reason"]
    wait_for(lambda: syncs(server)[0] == 2)
    wait_online(server, replica)
    assert verdicts(check(server)) == ["equal"]


def test_voters_are_resynchronized_one_at_a_time(start):
    servers = server, first, second = voter_group(start, FAST)
    run(server, "SETRANGE huge 9000000 x", "CONFIG SET rdb-key-save-delay 1000000000", "BGSAVE")  # delays a resync
    for replica in (first, second):
        plant(server, replica, "DEL huge")
    assert sorted(verdicts(check(server, "REPAIR"))) == ["different", "resyncing"]
    wait_for(lambda: "wait_bgsave" in str(replication(server)))
    assert sorted(verdicts(check(server, "REPAIR"))) == ["busy", "different"]
    run(server, "CONFIG SET rdb-key-save-delay 0", "BGSAVE CANCEL")
    wait_for(lambda: verdicts(check(server, "REPAIR")) == ["equal", "equal"], 60, 0.1)
    together(*servers)


def test_a_check_does_not_move_the_offset_while_writes_are_paused(start):
    server, replica = pair(start, keys=10)
    plant(server, replica, "DEL key:1")
    run(server, "CONFIG SET repl-ping-replica-period 3600", "CLIENT PAUSE 1000000 WRITE")
    paused_at = position(server)
    run(server, "VERIFY START REPAIR")
    server.wait_until_idle()
    assert position(server) == paused_at
    run(server, "CLIENT UNPAUSE")
    assert verdicts(results(server)) == ["repaired"]


@pytest.mark.parametrize("event", ["FLUSHALL", "FLUSHALL ASYNC", "SWAPDB 0 1"])
def test_the_verdict_is_that_of_the_start(start, event):
    server, replica = pair(start, keys=2000)
    for verdict in ("equal", "different"):
        if verdict == "different":
            run(server, *["SET k%d v" % i for i in range(500)])
            plant(server, replica, "DEL k1")
        start_held(server, replica)
        run(server, event)
        hold_scans(server, False)
        hold_scans(replica, False)
        assert verdicts(results(server)) == [verdict]


@both_snapshot_methods
def test_snapshots_run_during_a_check(start):
    server, replica = pair(start, keys=2000)
    server.wait_log("Background RDB transfer terminated")
    hold_scans(replica)
    run(server, "VERIFY START", "BGSAVE")
    assert finish_snapshot(server.client())["rdb_last_bgsave_status"] == "ok"
    attach(start, server)
    run(replica, "BGSAVE")
    hold_scans(replica, False)
    assert verdicts(results(server)) == ["equal"]
    run(server, "CONFIG SET rdb-key-save-delay 100000")
    replica_of(start, server)
    wait_for(lambda: server.info("persistence")["rdb_bgsave_in_progress"] == "1")
    assert verdicts(check(server)) == ["equal", "equal", "busy"]


@pytest.mark.parametrize("event, reason", [("VERIFY CANCEL", "VERIFY CANCEL"), ("CLIENT KILL TYPE replica", "disconnected"),
                                           ("DEBUG POPULATE 1 other", "disconnected"), ("FAILOVER", "became a replica")])
def test_an_interrupted_check_has_no_verdict(start, event, reason):
    server, replica = pair(start, keys=2000)
    hold_scans(replica)
    run(server, "VERIFY START")
    assert "already in progress" in call(server, "VERIFY", "START")
    run(server, event)
    [found] = results(server)
    assert found["status"] == "aborted" and reason in found["reason"]
    hold_scans(replica, False)
    if event == "FAILOVER":
        server, replica = replica, server
    wait_online(server, replica)
    assert verdicts(check(server)) == ["equal"]


def test_a_query_replayed_from_the_backlog_is_harmless(start):
    server, replica = pair(start, keys=2000)
    together(server, replica)
    with stopped(replica):
        attach(start, server)
        with server.client() as c:
            first = c("CLIENT", "LIST", "TYPE", "replica").split()[0].removeprefix(b"id=")
        run(server, "MULTI", "VERIFY START", ["CLIENT", "KILL", "ID", first], "EXEC")
        assert verdicts(results(server)) == ["aborted", "equal"]
    together(server, replica)
    assert verdicts(check(server)) == ["equal", "equal"] and syncs(server) == (2, 1)


def test_sub_replicas_ignore_queries(start):
    server, replica = pair(start, keys=100)
    last = attach(start, replica)
    assert verdicts(check(server)) == ["equal"]
    together(server, replica, last)
    assert syncs(replica) == (1, 0)
    assert "must be sent to the primary" in call(replica, "VERIFY", "START")


def test_backups_are_skipped_and_older_releases_unsupported(start):
    server, _ = pair(start)
    links = [server.client(), server.client()]
    for link, capability in zip(links, ["keel-backup", "keel1"]):
        replid, offset = position(server)
        link("REPLCONF", "capa", capability, "capa", "node:" + "a" * 40)
        assert link("PSYNC", replid, int(offset) + 1).startswith("CONTINUE")
    assert verdicts(check(server)) == ["equal", "unsupported"]
    assert replication(server)["verify_last_equal_time"] == "0"


@pytest.mark.parametrize("peer", peers.NAMES)
def test_other_servers_are_unsupported_and_unharmed(start, peer):
    server, replica = pair(start)
    other = attach(start, server, binary=peers.binary(peer))
    run(server, "SADD s a", "HSET h a 1", *[text.replace("@", "x") for text in STREAM], library("a", 1))
    plant(server, replica, "DEL s h x", "SET extra 1", "FUNCTION FLUSH")
    assert verdicts(check(server, "REPAIR")) == ["repaired", "unsupported"]
    together(server, replica, other)
    assert syncs(server) == (2, 0) and other.info("stats")["unexpected_error_replies"] == "0"


def test_periodic_checks_report_but_do_not_repair(start):
    server, replica = pair(start)
    plant(server, replica, "SET extra 1")
    run(server, "CONFIG SET verify-interval 1")
    server.wait_log("VERIFY: replica 127.0.0.1:%d differs" % replica.port)
    assert replication(server)["verify_different_replicas"] == "1" and call(replica, "GET", "extra") == b"1"
    run(server, "SET extra 2")
    wait_for(lambda: replication(server)["verify_different_replicas"] == "0")
    assert int(replication(server)["verify_checks"]) >= 2 and replication(server)["verify_last_equal_time"] != "0"


def test_transactions_scripts_and_bad_arguments(start):
    server = primary(start, FAST)
    with server.client() as c:
        assert status(c)["state"] == "none" and c("VERIFY", "CANCEL") == "OK" and check(server) == []
        attach(start, server)
        run(server, "MULTI", "INCR n", "VERIFY START", "VERIFY CANCEL", "VERIFY START", "INCR n", "EXEC")
        assert verdicts(results(server)) == ["equal"]
        assert "not allowed from script" in c("EVAL", "return redis.call('verify', 'start')", 0)
        assert c("VERIFY", "START", "NOW") == Error("ERR syntax error")
        assert "START [REPAIR]" in c("VERIFY", "HELP")
        c.send("REPLCONF", "keel-verify", "1 done x")
        assert c("PING") == "PONG"


def test_with_io_threads_and_a_replication_user(start):
    config = {"io-threads": 2, "io-threads-always-active": "yes", "user": "repl on >secret +psync +replconf +ping",
              "masteruser": "repl", "masterauth": "secret"}
    finds_and_repairs(*pair(start, config, keys=20000))


def test_with_tls(start):
    authority = certificates.Authority()
    authority.issue("server")
    port = free_port()
    tls = {name: value for name, value in certificates.directives(authority, 0).items() if name != "port"}
    server = primary(start, {**tls, "tls-port": port})
    server.at_end(authority.remove)
    call(server, "DEBUG", "POPULATE", 20000)
    replica = start({**tls, "tls-replication": "yes", "replicaof": "127.0.0.1 %d" % port})
    together(server, replica)
    finds_and_repairs(server, replica)


def test_repairs_reach_the_aof(start):
    server, replica = pair(start, {"appendonly": "yes"})
    run(server, "SET planted:0 right")
    finds_and_repairs(server, replica)
    server.kill()
    server.wait_exit()
    assert call(restarted(replica), "GET", "planted:0") == b"right"
    server.expect_exit = False
    assert call(server.start(), "GET", "planted:0") == b"right"


def test_with_voters(start):
    server, replica, _ = voter_group(start, FAST)
    finds_and_repairs(server, replica)
    assert call(server, "CONSISTENCY", "QUORUM", "SET", "k", "v") == "OK"


def test_in_a_cluster_during_a_slot_migration(start):
    source, target, source_replica, target_replica = clusters.cluster(start, 2, 2, config=FAST)
    slot_migrations.put_keys(source, 5000)
    together(source, source_replica)
    together(target, target_replica)
    slot_migrations.begin(source, target)

    def has_moved():
        assert verdicts(check(source) + check(target)) == ["equal", "equal"]
        return slot_migrations.stored(source) == 0

    wait_for(has_moved, 60, 0)
    plant(target, target_replica, "FLUSHALL")
    assert verdicts(check(target, "REPAIR")) == ["resyncing"]
    wait_for(lambda: syncs(target)[0] == 2)
    run(target, "FLUSHALL", ["SET", slot_migrations.TAG, 1])
    plant(target, target_replica, "FLUSHALL")
    assert verdicts(check(target, "REPAIR")) == ["repaired"]
