# SPDX-License-Identifier: BSD-3-Clause
"""Argument forms that Redis and Valkey write to their AOF and replication stream, and that keel must replay."""
import glob

import pytest

from aof import again
from keel import keel_only
from resp import Error, encode

pytestmark = keel_only
FUTURE_MS = 4_000_000_000_000


def replayed(start, commands):
    """A client of a server that has loaded these commands from its AOF."""
    server = start({"appendonly": "yes"})
    server.kill()
    server.wait_exit()
    (path,) = glob.glob(server.file("appendonlydir/*.incr.aof"))
    with open(path, "ab") as aof:
        aof.writelines(encode(*command.split()) for command in commands)
    again(server)
    return server.client()


def test_limit_with_an_exact_threshold_is_ignored_on_replay(start):
    commands = ["XADD %s MAXLEN = %d LIMIT 100 %d-0 f v" % (key, i, i) for key in "abc" for i in range(1, 51)]
    with replayed(start, commands + ["XTRIM b MAXLEN = 7 LIMIT 2", "XTRIM c LIMIT 2 MINID = 41-0"]) as c:
        assert [c("XLEN", key) for key in "abc"] == [50, 7, 10]
        assert "without the special ~" in c("XTRIM", "a", "MAXLEN", "=", 7, "LIMIT", 2)


@pytest.mark.parametrize("command", [
    "HSETEX h FIELDS 1 a 1 PXAT %d", "HSETEX h FXX FIELDS 1 a 1 PXAT %d", "HSETEX h PXAT %d FIELDS 1 a 1 FXX",
    "HGETEX h FIELDS 1 a PXAT %d", "HPEXPIREAT h %d FIELDS 1 a NX", "HPEXPIREAT h %d LT LT FIELDS 1 a LT"])
def test_hash_options_may_follow_the_fields(c, command):
    c("HSET", "h", "a", 1)
    assert not isinstance(c(*(command % FUTURE_MS).split()), Error)
    assert c("HPEXPIRETIME", "h", "FIELDS", 1, "a") == [FUTURE_MS]


def test_repeated_and_combined_hash_options_of_valkey_are_replayed(start):
    with replayed(start, ["HSETEX h EXAT 1 PXAT %d FIELDS 2 a 1 b 1" % FUTURE_MS,
                          "HSETEX h KEEPTTL KEEPTTL FIELDS 2 a 2 c 2",
                          "HPEXPIREAT h %d XX LT FIELDS 2 b c" % (FUTURE_MS - 1)]) as c:
        assert c("HPEXPIRETIME", "h", "FIELDS", 3, "a", "b", "c") == [FUTURE_MS, FUTURE_MS - 1, -1]
        assert c("HGET", "h", "a") == b"2"


def test_repeated_and_combined_string_options_are_replayed(start):
    with replayed(start, ["SET a 1 IFNE 0 NX", "SET a 2 IFEQ 0 IFEQ 1", "SET b 3 IFDNE 12",
                          "MSETEX 1 c 4 EX 100 PXAT %d" % FUTURE_MS]) as c:
        assert c("MGET", "a", "b", "c") == [b"2", b"3", b"4"]
        assert c("PEXPIRETIME", "c") == FUTURE_MS


def test_zinterstore_of_infinity_with_weight_zero_has_the_same_result_on_replay(start, c):
    commands = ["ZADD a 5 m", "ZADD b inf m 1 n", "ZINTERSTORE c 2 a b WEIGHTS 1 0"]
    c.pipeline([command.split() for command in commands])
    with replayed(start, commands) as loaded:
        assert c("ZSCORE", "c", "m") == loaded("ZSCORE", "c", "m") == b"0"


def test_an_idmp_duplicate_adds_no_entry_after_its_record_has_expired(start):
    with replayed(start, ["XADD s IDMP p m 1000-0 f v", "XADD s IDMP p m * f v"]) as c:
        assert c("XLEN", "s") == 1


def test_an_idmp_record_that_expired_only_on_the_primary_is_replaced(start):
    with replayed(start, ["XADD s IDMP p m %d-%d f v" % (FUTURE_MS, i) for i in (1, 2)]) as c:
        assert c("XADD", "s", "IDMP", "p", "m", "*", "f", "v") == b"%d-2" % FUTURE_MS


def test_xsetid_below_a_deleted_entry_is_replayed_and_can_be_reloaded(start):
    with replayed(start, ["XADD s 1 f v", "XADD s 9 f v", "XDEL s 9", "XSETID s 1", "XADD s 2 f v"]) as c:
        assert c("DEBUG", "RELOAD") == "OK"
        assert [entry[0] for entry in c("XRANGE", "s", 1, 2)] == [b"1-0", b"2-0"]
