# SPDX-License-Identifier: BSD-3-Clause
"""Arrays: long commands, RDB versions, and exchange with Redis 8.8. tests/replay also covers its files and replication."""
import random

import pytest

import backups
import group
import peers
from keel import keel_only, plain_only, wait_for
from levels import voter_group
from resp import Error
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked
from tiers import ALWAYS, tier_of

pytestmark = keel_only

LAST = 2**64 - 2
FILL = "local v = {} for i = 1, 1000 do v[i] = i end for _ = 1, 60 do redis.call('arinsert', KEYS[1], unpack(v)) end"


def fill(client, key="k"):
    assert client("EVAL", FILL, 1, key) is None


@pytest.mark.parametrize("command", ["ARGETRANGE @ 63000 57000", "ARSCAN @ 0 5000", "ARLASTITEMS @ 5000 REV", "ARGREP @ - + RE ^77",
                                     "AROP @ 0 70000 SUM", "ARRING @ 50000 new"])
def test_a_long_command_lets_other_clients_run(c, c3, command):
    fill(c)
    fill(c, "control")
    expected = at_once(c, *command.replace("@", "control").split())
    set_delay(c, HOLD_US)
    c.send(*command.replace("@", "k").split())
    wait_for_blocked(c3, 1)
    assert c3("ARCOUNT", "k") == 60_000
    set_delay(c3, 0)
    assert c.read() == expected
    assert c("DUMP", "k") == c("DUMP", "control")


@pytest.mark.parametrize("kept", [0, 5])
def test_a_deleted_range_is_freed_in_the_background(c, kept):
    fill(c)
    wait_for(lambda: stat(c, "lazyfree_pending_objects") == 0)
    before = stat(c, "lazyfreed_objects")
    assert at_once(c, "ARDELRANGE", "k", kept, LAST) == 60_000 - kept
    wait_for(lambda: stat(c, "lazyfreed_objects") == before + 1)
    assert (c("ARCOUNT", "k"), c("ARNEXT", "k")) == (kept, 60_000 if kept else 0)


def test_a_reply_above_the_budget_becomes_an_error(c):
    fill(c)
    assert c("CONFIG", "SET", "client-output-buffer-limit", "normal 100000 0 0") == "OK"
    assert "reply would be larger" in at_once(c, "ARSCAN", "k", 0, LAST)
    assert c("ARSET", "k", 0, "x" * 1000) == 0
    assert "reply would be larger" in c("ARMGET", "k", *[0] * 200)


@pytest.mark.parametrize("tier", ["memory", "disk"])
def test_only_a_data_set_with_arrays_needs_rdb_version_14(start, tier):
    server = start(ALWAYS if tier == "disk" else {})
    with server.client() as c:
        assert c("ARSET", "k", 0, "a") == 1
        wait_for(lambda: tier_of(c, "k") == tier)
        assert c("SAVE") == "OK"
        assert server.text("dump.rdb").startswith("REDIS0014")
        assert c.pipeline([["DEBUG", "RELOAD", "NOSAVE"], ["ARGET", "k", 0]]) == ["OK", b"a"]
        wait_for(lambda: tier_of(c, "k") == tier)
        assert c("CONFIG", "SET", "rdb-compatible-with", "redis-7.4") == "OK"
        assert isinstance(c("SAVE"), Error) and "an array needs" in server.log()
        assert "an array needs" in c("DUMP", "k")
        assert c.pipeline([["CONFIG", "SET", "rdb-compatible-with", "oldest"], ["DEL", "k"], ["SAVE"]]) == ["OK", 1, "OK"]
        assert server.text("dump.rdb").startswith("REDIS0010")


def command_info(client):
    infos = client("COMMAND", "INFO", *sorted(client("ACL", "CAT", "array")))
    return [[*info[:6], sorted(info[6]), *info[7:]] for info in infos]


@pytest.mark.newest_peers
def test_payloads_and_command_info_are_those_of_redis(c, start):
    values = ["", "short", "y" * 300, "007", "-0.0", "1.0", "1e300", -2**63, 2**61, 2**61 - 1]
    values += ["%.*f" % (random.randrange(5), random.uniform(-1000, 1000)) for _ in range(500)]
    reads = [["ARSCAN", "k", 0, LAST], ["ARNEXT", "k"], ["AROP", "k", 0, LAST, "MATCH", "1.0"]]
    with start(binary=peers.binary("redis-8.8")).client() as redis:
        assert redis.pipeline([["ARINSERT", "k", *values], ["ARSET", "k", LAST, "z"]]) == [len(values) - 1, 1]
        expected = redis.pipeline(reads)
        for source, target in ((redis, c), (c, redis)):
            assert target("RESTORE", "k", 0, source("DUMP", "k"), "REPLACE") == "OK"
            assert target.pipeline(reads) == expected
        assert command_info(c) == command_info(redis)


@plain_only
@pytest.mark.newest_peers
def test_a_redis_replica_is_refused_until_its_version_is_configured(start):
    server = group.primary(start)
    assert group.call(server, "ARSET", "k", 7, "a") == 1
    replica = group.replica_of(start, server, binary=peers.binary("redis-8.8"))
    wait_for(lambda: "not known to support arrays" in server.log())
    assert group.call(server, "CONFIG", "SET", "rdb-compatible-with", "redis-8.8") == "OK"
    group.linked(replica)
    assert group.call(replica, "ARGET", "k", 7) == b"a"


def request_sync_as_valkey(client, port):
    assert client("REPLCONF", "listening-port", port, "capa", "eof", "version", "9.0.0") == "OK"
    client.send("PSYNC", "?", -1)


@plain_only
@pytest.mark.newest_peers
@pytest.mark.parametrize("command", ["ARSET", "RESTORE"])
def test_a_valkey_replica_never_acknowledges_an_array(start, c, command):
    assert c("ARSET", "k", 0, "a") == 1
    server = group.primary(start)
    replica = group.replica_of(start, server, binary=peers.binary("valkey-9.1"))
    group.linked(replica)
    with server.client() as writer:
        assert writer.pipeline([["SET", "x", 1], ["WAIT", 1, 0]]) == ["OK", 1]
        assert writer(command, "k", 0, c("DUMP", "k")) in (1, "OK")
        assert writer("WAIT", 1, 200) == 0
        assert "does not support arrays" in server.log()
        assert writer.pipeline([["DEL", "k"], ["WAIT", 1, 0]]) == [1, 1]
        assert (stat(writer, "sync_full"), stat(writer, "sync_partial_ok")) == (2, 0)


@plain_only
@pytest.mark.newest_peers
def test_a_replica_of_unknown_version_stays_connected_with_one_warning(start):
    server = group.primary(start)
    group.linked(group.replica_of(start, server, binary=peers.binary("redis-8.8")))
    with server.client() as c:
        for index in range(3):
            assert c.pipeline([["ARSET", "k", index, "a"], ["WAIT", 1, 0]]) == [1, 1]
    assert server.log().count("not known to support arrays") == 1


def test_an_array_written_during_the_sync_delay_prevents_the_snapshot(start):
    server = start({"repl-diskless-sync-delay": 1000})
    with server.client() as c, server.client() as replica:
        request_sync_as_valkey(replica, 1)
        wait_for(lambda: stat(c, "sync_full") == 1)
        assert c.pipeline([["ARSET", "k", 0, "a"], ["CONFIG", "SET", "repl-diskless-sync-delay", 0]]) == [1, "OK"]
        wait_for(lambda: "Disconnecting replica" in server.log())
        assert "does not support arrays" in server.log() and "could not be created" not in server.log()


def test_the_refusal_of_each_replica_is_logged_once(start):
    server = start()
    assert group.call(server, "ARSET", "k", 0, "a") == 1
    for port in (1, 2, 1, 2):
        with server.client() as replica:
            request_sync_as_valkey(replica, port)
            assert isinstance(replica.read(), Error)
    assert server.log().count("No synchronization") == 2
    assert "set 'rdb-compatible-with" not in server.log()


@plain_only
@pytest.mark.newest_peers
def test_a_restore_into_valkey_rejects_only_the_arrays(start, archive):
    server = start(backups.SERVER_CONFIG)
    writer = archive.run(server)
    backups.write(server, ["ARSET", "k", 0, "a"], ["MSET", *range(200)])
    writer.stop()
    valkey = start(binary=peers.binary("valkey-9.1"))
    errors = archive.command("restore", "--into", backups.address(valkey), status=1).stderr
    assert 'Cannot restore key "k"' in errors and "rejected 1 keys" in errors
    assert group.call(valkey, "DBSIZE") == 100


def test_only_clients_cannot_create_an_array_that_cannot_be_saved(start):
    server = group.primary(start)
    replica = group.replica_of(start, server, {"rdb-compatible-with": "valkey-9"})
    group.linked(replica)
    with server.client() as c:
        assert c("ARSET", "k", 0, "a") == 1
        payload = c("DUMP", "k")
        assert c("RESTORE", "restored", 0, payload) == "OK"
        assert c("CONFIG", "SET", "rdb-compatible-with", "valkey-9") == "OK"
        for command in ("ARSET", "ARMSET", "ARINSERT", "ARRING", "RESTORE"):
            assert "rdb-compatible-with" in str(c(command, "new", 1, payload))
        assert "snapshots will fail" in server.log()
        assert c.pipeline([["EXISTS", "new"], ["ARSET", "k", 1, "b"]]) == [0, 1]
    group.together(server, replica)


@pytest.mark.parametrize("command", ["ARGREP k 0 49 MATCH y", "ARGETRANGE k 0 49", "AROP k 50 1049 SUM"])
def test_a_short_range_of_expensive_elements_runs_in_slices(c, c3, command):
    fill(c)
    assert c("ARSET", "k", 0, *["x" * 10_000] * 50, *["1e-4900"] * 1000) == 0
    expected = at_once(c, *command.split())
    set_delay(c, HOLD_US)
    c.send(*command.split())
    wait_for_blocked(c3, 1)
    set_delay(c3, 0)
    assert c.read() == expected


@pytest.mark.parametrize(("pattern", "matching", "other"), [
    ("xé", "Xé", "x㩀"), ("^a{,2}b", "aab", "aaab"), (r"[\<]", "<", "b"), (r"^\s$", "\v", "s"), (r"\S", "s", "\v"),
    (r"[][:digit:]\>]\<a", ">a", "1a"), (r"\Q\<{,2}\E", r"\<{,2}", "<")])
def test_regex_syntax_that_re2_reads_differently(c, pattern, matching, other):
    assert c("ARSET", "k", 0, matching, other) == 2
    assert c("ARGREP", "k", 0, 1, "RE", pattern, "NOCASE") == [0]


@plain_only
@pytest.mark.newest_peers
def test_an_array_of_an_earlier_history_does_not_disconnect_valkey(start):
    server, other = group.primary(start), group.primary(start)
    group.linked(group.replica_of(start, server))
    with server.client() as c:
        assert c.pipeline([["ARSET", "k", 0, "a" * 9000], ["DEL", "k"], ["WAIT", 1, 0]]) == [1, 1, 1]
        assert c("REPLICAOF", "127.0.0.1", other.port) == "OK"
        group.linked(server)
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        group.linked(group.replica_of(start, server, binary=peers.binary("valkey-9.1")))
    with server.client() as c:
        assert c.pipeline([["SET", "x", 1], ["WAIT", 2, 0]]) == ["OK", 2]
    assert "does not support arrays" not in server.log()


@plain_only
@pytest.mark.newest_peers
def test_a_voter_does_not_relay_a_queued_array_to_valkey(start):
    primary, voter, _ = voter_group(start)
    valkey = group.replica_of(start, voter, binary=peers.binary("valkey-9.1"))
    assert group.call(primary, "SET", "x", 0) == "OK"
    group.together(primary, voter, valkey)
    with primary.client() as c, voter.client() as admin:
        assert admin("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
        assert c.pipeline([["SET", "x", 1], ["ARSET", "k", 0, "a"]]) == ["OK", 1]
        wait_for(lambda: stat(admin, "slave_read_repl_offset") >= stat(c, "master_repl_offset"))
        assert admin("CLIENT", "UNPAUSE") == "OK"
    voter.wait_log("does not support arrays")
    assert "ARSET" not in valkey.log()
