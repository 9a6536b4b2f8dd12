# SPDX-License-Identifier: BSD-3-Clause
"""Pops, searches, stream commands, RESTORE and MIGRATE run in slices on large values, and equal their atomic forms."""
import contextlib

import pytest

from group import call, primary, replica_of, restarted, together
from keel import keel_only, wait_for
from resp import Error
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked

pytestmark = keel_only

SIZE = 30_000
FILL = """
local size = tonumber(ARGV[1])
for i = 1, size do
  redis.call('rpush', 'list', i, 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', i % 5000 == 0 and 'rare' or 'i')
  redis.call('sadd', 'set', 'm' .. i)
  redis.call('sadd', 'others', 'm' .. i + size - 10)
  redis.call('zadd', 'zset', i % 97, 'm' .. i)
  redis.call('hset', 'hash', 'f' .. i, i)
  redis.call('geoadd', 'geo', i % 173 / 100, i % 181 / 100, 'p' .. i)
  redis.call('xadd', 'stream', i .. '-1', 'f', i)
  redis.call('xadd', 'pending', i .. '-1', 'f', i)
end
for _, key in ipairs({'stream', 'pending'}) do
  redis.call('xgroup', 'create', key, 'g', 0)
  redis.call('xgroup', 'create', key, 'other', 0)
  redis.call('xreadgroup', 'group', 'other', 'bystander', 'count', 10, 'streams', key, '>')
end
redis.call('xreadgroup', 'group', 'g', 'first', 'count', size - 100, 'streams', 'pending', '>')
redis.call('xclaim', 'pending', 'g', 'second', 0, '7-1', '9000-1', 'retrycount', 5)
redis.call('xnack', 'pending', 'g', 'fail', 'ids', 2, '20-1', '12-1')
redis.call('xdel', 'pending', '12-1', '30-1', '5000-1')"""
AREA = "FROMLONLAT 1 1 BYRADIUS 110 km"
COMMANDS = [
    "LPOP list 100000", "RPOP list 100001", "RPOP list 1000000", "LMPOP 2 none list RIGHT COUNT 70000", "BLMPOP 0 1 list LEFT COUNT 70000",
    "LPOS list absent", "LPOS list rare RANK -5", "LPOS list a COUNT 0", "LINSERT list AFTER 29000 new", "LINSERT list BEFORE absent new",
    "LREM list -4 rare", "LREM list 0 rare", "LREM list 1 absent",
    "ZPOPMIN zset 10000", "ZPOPMAX zset 20000", "ZPOPMIN zset 1000000", "ZMPOP 2 none zset MAX COUNT 9000",
    "BZMPOP 0 1 zset MIN COUNT 9000",
    "ZRANGESTORE out zset 5 -5", "ZRANGESTORE zset zset 90 3 BYSCORE REV LIMIT 7 20000", "ZUNIONSTORE out 2 zset set AGGREGATE COUNT",
    "SINTERCARD 2 set others LIMIT 100", "SUNIONCARD 2 set others LIMIT 40000", "SDIFFCARD 2 set others LIMIT 20000",
    "ZINTERCARD 2 zset set LIMIT 20000", "ZINTERCARD 2 zset others LIMIT 100",
    "GEOSEARCH geo %s WITHCOORD WITHDIST" % AREA, "GEOSEARCH geo %s DESC COUNT 10" % AREA, "GEOSEARCH geo %s COUNT 9000 ANY ASC" % AREA,
    "GEORADIUSBYMEMBER geo p5000 150 km ASC WITHHASH", "GEOSEARCHSTORE out geo %s COUNT 9000 STOREDIST" % AREA,
    "GEORADIUS geo 1 1 110 km STORE geo", "GEOSEARCHSTORE out geo BYPOLYGON 3 0 0 2 0 0 2",
    "XREAD STREAMS stream none pending 7 0 29990", "XREAD COUNT 5000 BLOCK 0 STREAMS stream 0",
    "XREADGROUP GROUP g new STREAMS stream >", "XREADGROUP GROUP g first COUNT 9000 BLOCK 0 STREAMS stream pending stream > > >",
    "XREADGROUP GROUP g new NOACK STREAMS stream >", "XREADGROUP GROUP g new CLAIM 0 STREAMS pending >",
    "XAUTOCLAIM pending g new 0 0 COUNT 20000", "XAUTOCLAIM pending g second 0 3 COUNT 100000 JUSTID",
    "XPENDING pending g - + 100000", "XPENDING pending g (3-1 9000 100000 first", "XINFO STREAM pending FULL COUNT 0",
    "XGROUP DELCONSUMER pending g first", "COPY pending out",
    "XREADGROUP GROUP g first STREAMS pending 10"]  # the last, because its counts of deliveries are not propagated
# Each changes the result of most commands on its key.
WRITES = {"list": "LPUSH list rare", "zset": "ZADD zset 50 new", "set": "SREM set m29999", "geo": "GEOADD geo 1 1 new",
          "stream": "XADD stream 50000-1 f 1", "pending": "XDEL pending 100-1", "out": "DEL out"}


@pytest.fixture(scope="module")
def original(start_for_file):
    server = start_for_file()
    assert call(server, "EVAL", FILL, 0, SIZE) is None
    return server


def load(original, keys, *clients):
    for key in keys:
        payload = call(original, "DUMP", key)
        for client in clients:
            assert not isinstance(at_once(client, *(["RESTORE", key, 0, payload, "REPLACE"] if payload else ["DEL", key])), Error)


def without_times(words, reply):
    if words[0] == "XPENDING":
        return [[entry, consumer, idle < 0, deliveries] for entry, consumer, idle, deliveries in reply]
    if "CLAIM" in words:
        entries = reply[0][1] if isinstance(reply, list) else reply[b"pending"]
        return [[entry, fields, deliveries] for entry, fields, _, deliveries in entries]
    return reply


def groups_of(client, key):
    """Without the times, which differ between servers that have run the same commands."""
    pending = ["XPENDING", key, "g", "-", "+", 10 * SIZE]
    consumers = [consumer[:4] for consumer in client("XINFO", "CONSUMERS", key, "g")]
    return client("XINFO", "GROUPS", key), consumers, without_times(pending, client(*pending))


def state_of(client, keys):
    return client("DEBUG", "DIGEST-VALUE", *keys), [groups_of(client, key) for key in keys if client("TYPE", key) == "stream"]


@contextlib.contextmanager
def held(server, c, words, resp=2):
    """A client whose command has stopped after its first step."""
    set_delay(c, HOLD_US)
    with server.client(resp=resp) as client:
        client.send(*words)
        wait_for_blocked(c, 1)
        yield client


@pytest.mark.parametrize("half", [0, 1])
def test_each_command_equals_its_atomic_form_also_on_a_replica_and_in_the_aof(start, original, half):
    server, reference = primary(start, {"appendonly": "yes", "auto-aof-rewrite-percentage": 0}), start()
    replica = replica_of(start, server)
    together(server, replica)
    with server.client() as c, server.client() as writer, reference.client() as model, replica.client() as copy:
        load(original, ["others"], c, model)
        for number, command in enumerate(COMMANDS[half::2]):
            words = command.split()
            keys = sorted(set(words) & set(WRITES))
            write = WRITES[next(key for key in keys if key != "out")].split()
            load(original, keys, c, model)
            resp = 2 + number % 2
            with held(server, c, words, resp) as client, reference.client(resp=resp) as atomic:
                writer.send(*write)
                wait_for_blocked(c, 2)
                set_delay(c, 0)
                assert without_times(words, client.read()) == without_times(words, at_once(atomic, *words)), command
                assert writer.read() == model(*write), command
            state = state_of(c, keys)
            assert state == state_of(model, keys), command
            assert c("WAIT", 1, 0) == 1
            assert command == COMMANDS[-1] or state_of(copy, keys) == state, command
        digest = together(server, replica)
        groups = groups_of(c, "stream")
    assert int(replica.info("stats")["total_sliced_commands"]) > 0
    with restarted(server).client() as c:
        assert (c("DEBUG", "DIGEST"), groups_of(c, "stream")) == (digest, groups)


@pytest.mark.parametrize("command", ["HSCAN hash 0 COUNT 9000", "HSCAN hash 0 COUNT 100000 NOVALUES", "SSCAN set 0 MATCH m1* COUNT 9000",
                                     "ZSCAN zset 0 COUNT 20000"])
def test_a_scan_equals_its_atomic_form(original, command):
    with original.client() as c, held(original, c, command.split()) as client:
        set_delay(c, 0)
        assert client.read() == at_once(c, *command.split())


def test_a_large_group_is_destroyed_in_slices(server):
    fill = "for i = 1, 70000 do redis.call('xadd', KEYS[1], '*', 'f', 1) end"
    with server.client() as c:
        c.pipeline([["EVAL", fill, 1, "s"], ["XGROUP", "CREATE", "s", "g", 0], ["XGROUP", "CREATE", "s", "other", 0],
                    ["XREADGROUP", "GROUP", "other", "c", "COUNT", 5, "STREAMS", "s", ">"]])
        assert len(c("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">")[0][1]) == 70_000
        expected = c("XINFO", "GROUPS", "s")[1:]
        with held(server, c, ["XGROUP", "DESTROY", "s", "g"]) as client:
            set_delay(c, 0)
            assert (client.read(), c("XINFO", "GROUPS", "s")) == (1, expected)


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("command, everything", [("SRANDMEMBER set 9000", "SRANDMEMBER set 90000"),
                                                 ("HRANDFIELD hash 9000 WITHVALUES", "HRANDFIELD hash 90000 WITHVALUES"),
                                                 ("ZRANDMEMBER zset 9000 WITHSCORES", "ZRANDMEMBER zset 90000 WITHSCORES")])
def test_random_members_are_distinct_and_vary(original, command, everything, resp):
    def members(reply):
        if "WITH" not in command:
            return reply
        return [tuple(pair) for pair in (reply if resp == 3 else zip(reply[::2], reply[1::2]))]

    with original.client() as c, held(original, c, command.split(), resp) as client:
        set_delay(c, 0)
        drawn = members(client.read())
        assert len(drawn) == len(set(drawn)) == 9000
        assert set(drawn) < set(members(at_once(client, *everything.split()))) == set(members(client(*everything.split())))
        assert set(drawn) != set(members(client(*command.split())))


@pytest.mark.parametrize("count", [9000, SIZE])
def test_spop_removes_what_it_returns_and_a_scan_continues(start, original, count):
    server = primary(start)
    replica = replica_of(start, server)
    together(server, replica)
    with server.client() as c:
        load(original, ["set"], c)
        members = set(c("SMEMBERS", "set"))
        cursor, scanned = c("SSCAN", "set", 0, "COUNT", SIZE // 2)
        with held(server, c, ["SPOP", "set", count]) as client:
            assert c("SCARD", "set") == SIZE
            set_delay(c, 0)
            popped = client.read()
        left = set(c("SMEMBERS", "set"))
        assert (len(popped), len(left), left | set(popped)) == (count, SIZE - count, members)
        assert left <= set(scanned + c("SSCAN", "set", cursor, "COUNT", SIZE)[1])
    together(server, replica)


def test_a_replica_that_connects_during_a_delivery_gets_it(start, original):
    server = primary(start)
    with server.client() as c:
        load(original, ["stream"], c)
        with held(server, c, ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"]) as client:
            c("CONFIG", "SET", "snapshot-method", "fork")
            replica = replica_of(start, server)
            together(server, replica)
            set_delay(c, 0)
            assert len(client.read()[0][1]) == SIZE
        together(server, replica)
        with replica.client() as copy:
            assert groups_of(copy, "stream") == groups_of(c, "stream")


def test_a_claim_that_finds_nothing_blocks_after_it_has_built_its_index(server, original):
    with server.client() as c:
        load(original, ["pending"], c)
        c.pipeline([["XGROUP", "SETID", "pending", "g", "$"], ["XACK", "pending", "g", "20-1"]])
        words = ["XREADGROUP", "GROUP", "g", "c", "COUNT", 1, "BLOCK", 0, "CLAIM", 10**9, "STREAMS", "pending", ">"]
        with held(server, c, words) as client:
            set_delay(c, 0)
            wait_for(lambda: stat(c, "total_blocking_keys") == 1)
            c("XADD", "pending", "50000-1", "f", 1)
            assert client.read()[0][1][0][0] == b"50000-1"


def test_a_replica_slices_the_first_long_command_of_a_transaction(start, original):
    server = primary(start)
    replica = replica_of(start, server)
    with server.client() as c, replica.client() as copy:
        load(original, ["zset"], c)
        together(server, replica)
        set_delay(copy, HOLD_US)
        before = stat(copy, "total_sliced_commands")
        c.pipeline([["MULTI"], ["SET", "first", 1], ["ZUNIONSTORE", "small", 1, "none"], ["COPY", "zset", "out"],
                    ["ZPOPMIN", "zset", 20_000], ["EXEC"]])
        wait_for(lambda: stat(copy, "total_sliced_commands") == before + 1)
        assert copy("EXISTS", "first", "out") == 0
        set_delay(copy, 0)
        together(server, replica)
        set_delay(copy, HOLD_US)  # without it, a replica that lags may have the time to copy at once
        c.pipeline([["MULTI"], ["ZADD", "out", 1, "new"], ["COPY", "out", "changed"], ["EXEC"]])
        wait_for(lambda: stat(copy, "total_sliced_commands") == before + 2)
        set_delay(copy, 0)
        together(server, replica)


@pytest.mark.parametrize("key", ["list", "set", "zset", "hash", "pending"])
def test_migrate_and_restore(start, original, key):
    source, target = start(), primary(start)
    replica = replica_of(start, target)
    together(target, replica)
    with source.client() as c, target.client() as t, replica.client() as copy:
        set_delay(copy, 1)  # so that it slices whatever its lag
        load(original, [key], c)
        c.pipeline([["EXPIRE", key, 100_000], ["SET", "small", 1]])
        expected = state_of(c, [key, "small"])
        set_delay(t, HOLD_US)
        with held(source, c, ["MIGRATE", "127.0.0.1", target.port, "", 0, 600_000, "KEYS", key, "small"]) as client:
            assert stat(t, "blocked_clients") == 0
            set_delay(c, 0)
            wait_for_blocked(t, 1)
            assert (c("DBSIZE"), t("DBSIZE")) == (2, 0)
            set_delay(t, 0)
            assert client.read() == "OK"
        assert (c("DBSIZE"), state_of(t, [key, "small"])) == (0, expected)
    together(target, replica)
    assert int(replica.info("stats")["total_sliced_commands"]) == 1


def test_a_key_that_expires_during_its_migration_is_not_sent(start, original):
    source, target = start(), start()
    with source.client() as c:
        load(original, ["hash"], c)
        set_delay(c, HOLD_US)
        with source.client() as client:
            client.send_raw(b"PEXPIRE hash 300\r\nMIGRATE 127.0.0.1 %d hash 0 600000\r\n" % target.port)
            wait_for(lambda: stat(c, "expired_keys") == 1)
            set_delay(c, 0)
            assert client.read() == 1 and client.read() in ("OK", "NOKEY")
    assert call(target, "DBSIZE") == 0


def test_a_long_restore_gives_the_errors_of_the_atomic_form(server, original):
    payload = call(original, "DUMP", "set")
    with server.client() as c:
        assert c("RESTORE", "set", 0, payload) == "OK"
        requests = [["set", 0, payload], ["other", -1, payload], ["other", 0, payload[:-1] + bytes([payload[-1] ^ 1])]]
        for request in requests:
            reply = c("RESTORE", *request)
            assert isinstance(reply, Error) and reply == at_once(c, "RESTORE", *request)
        assert c("DBSIZE") == 1
