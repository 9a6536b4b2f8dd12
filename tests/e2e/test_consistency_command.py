# SPDX-License-Identifier: BSD-3-Clause
"""CONSISTENCY on a single server: how a level is chosen, bad input, and STRONG on the local disk."""
import signal

import pytest

from group import restarted
from keel import config_get, keel_only, wait_for
from levels import AOF, call, code, single_voter, stalled_fsync, stats

pytestmark = keel_only
USERS = ["orders on nopass +@all ~*", "limited on nopass +get +set ~own:*"]


@pytest.fixture(scope="module")
def single(start_for_file):
    return single_voter(start_for_file, {**AOF, "user": USERS, "consistency-user": ["orders strong", "limited QUORUM"]})


def levels_of(server, commands):
    """How many of these commands ran at QUORUM and at STRONG."""
    assert call(server, "CONFIG", "RESETSTAT") == "OK"
    with server.client() as c:
        replies = c.pipeline(commands)
    assert [reply for reply in replies if code(reply) is not reply] == []
    return tuple(int(stats(server)[level]["requests"]) for level in ("quorum", "strong"))


def test_a_prefix_overrides_the_connection_which_overrides_the_user(single):
    login, write = ["AUTH", "orders", "x"], ["SET", "k", 1]
    assert levels_of(single, [write]) == (0, 0)
    assert levels_of(single, [write, login, write, ["GET", "k"]]) == (0, 2)
    assert levels_of(single, [write, ["HELLO", 2, "AUTH", "orders", "x"], write]) == (0, 1)
    assert levels_of(single, [login, ["CONSISTENCY", "QUORUM"], write, ["CONSISTENCY", "STRONG", *write], write]) == (2, 1)
    assert levels_of(single, [login, ["CONSISTENCY", "EVENTUAL", *write], ["CONSISTENCY", "TIMEOUT", 60000, *write]]) == (0, 1)
    assert levels_of(single, [login, ["CONSISTENCY", "QUORUM"], ["RESET"], write]) == (0, 0)
    with single.client() as c:
        assert c.pipeline([["CONSISTENCY"], login, ["CONSISTENCY"]]) == [b"eventual", "OK", b"strong"]


def test_only_commands_on_data_have_a_level(single):
    commands = [["CONSISTENCY", "STRONG"], ["PING"], ["INFO"], ["PUBLISH", "c", "m"], ["SCRIPT", "FLUSH"], ["MULTI"], ["PING"], ["EXEC"]]
    assert levels_of(single, commands) == (0, 0)
    commands = [["CONSISTENCY", "QUORUM"], ["EVAL", "return 1", 0], ["DBSIZE"], ["WATCH", "k"], ["MULTI"], ["EXEC"]]
    assert levels_of(single, commands) == (3, 0)


@pytest.mark.parametrize("where", range(4))
def test_exec_has_the_highest_level_of_its_transaction(single, where):
    commands = [["MULTI"], ["SET", "k", 1], ["INCR", "k"], ["EXEC"]]
    commands[where] = ["CONSISTENCY", "STRONG", *commands[where]]
    assert levels_of(single, [["CONSISTENCY", "QUORUM"], *commands, ["MULTI"], ["GET", "k"], ["EXEC"]]) == (1, 1)
    assert levels_of(single, commands) == (0, 1)
    assert call(single, "GET", "k") == b"2"


@pytest.mark.parametrize("words, cause", [
    ("SERIAL SET bad 1", "unknown consistency level"),
    ("QUORUM CONSISTENCY STRONG SET bad 1", "prefix of CONSISTENCY"),
    ("QUORUM STRONG SET bad 1", "once"),
    ("TIMEOUT 5 TIMEOUT 5 SET bad 1", "once"),
    ("QUORUM TIMEOUT 0 SET bad 1", "TIMEOUT must be"),
    ("QUORUM TIMEOUT 99999999999 SET bad 1", "TIMEOUT must be"),
    ("MAXAGE -1 SET bad 1", "MAXAGE must be"),
    ("QUORUM AFTER", "need a value"),
    ("MAXAGE 5", "followed by a command"),
    ("TIMEOUT 5", "follow its level"),
    ("QUORUM PUBLISH c m", "no consistency level"),
    ("MAXAGE 5 MULTI", "cannot precede MULTI"),
    ("QUORUM NOSUCH bad", "unknown command"),
    ("QUORUM SET bad", "wrong number of arguments for 'set'"),
    ("AFTER k1:zz SET bad 1", "malformed"),
    ("TOKEN k2:00000000:1:1", "malformed"),
])
def test_bad_input_names_its_cause_and_does_nothing(single, words, cause):
    with single.client() as c:
        error, level, exists = c.pipeline([["CONSISTENCY", *words.split()], ["CONSISTENCY"], ["EXISTS", "bad"]])
    assert (error.code, level, exists) == ("ERR", b"eventual", 0) and cause in error


@pytest.mark.parametrize("words", ["STRONG", "SERIAL GET k", "AFTER nonsense GET k"])
def test_a_bad_prefix_aborts_its_transaction(single, words):
    with single.client() as c:
        replies = c.pipeline([["MULTI"], ["SET", "bad", 1], ["CONSISTENCY", *words.split()], ["EXEC"], ["EXISTS", "bad"]])
    assert [code(reply) for reply in replies] == ["OK", "QUEUED", "ERR", "EXECABORT", 0]


def test_a_script_takes_tokens_but_no_level(single):
    assert "level of its call" in call(single, "EVAL", "return redis.call('CONSISTENCY', 'STRONG', 'SET', 'bad', 1)", 0)
    assert "level of its call" in call(single, "EVAL", "return redis.call('CONSISTENCY', 'STRONG')", 0)
    script = "local a = redis.call('CONSISTENCY', 'TOKEN') redis.call('SET', 'k', 1) return {a, redis.call('CONSISTENCY', 'TOKEN')}"
    before, after = call(single, "CONSISTENCY", "QUORUM", "EVAL", script, 0)
    assert int(before.split(b":")[3], 16) < int(after.split(b":")[3], 16)
    assert call(single, "CONSISTENCY", "AFTER", after, "GET", "k") == b"1"


def test_a_script_that_has_written_never_fails_with_noreplicas(start):
    forming = start({"consistency-voters": 3})
    assert call(forming, "CONSISTENCY", "TOKEN").code == "NOREPLICAS"
    assert call(forming, "EVAL", "redis.call('INCR', 'n') return redis.call('CONSISTENCY', 'TOKEN')", 0).code == "ERR"


def test_multi_keeps_its_level_during_a_slow_script(start):
    server = single_voter(start, {**AOF, "busy-reply-threshold": 1})
    with server.client() as slow, server.client() as c:
        slow.send("EVAL", "while true do end", 0)
        wait_for(lambda: code(c("PING")) == "BUSY", 20)
        assert c("CONSISTENCY", "STRONG", "MULTI") == "OK"
        assert call(server, "SCRIPT", "KILL") == "OK"
        slow.read()
        assert c.pipeline([["INCR", "n"], ["EXEC"]]) == ["QUEUED", [1]]
    assert stats(server)["strong"]["requests"] == "1"


def test_settings_without_effect_are_logged(start):
    server = start({"user": USERS, "consistency-user": "order strong orders quorum", "consistency-group-name": "shop"})
    assert server.log().count("which does not exist") == 1 and "no effect without `consistency-voters`" in server.log()


def test_acl_getkeys_and_slowlog_see_the_command(single):
    with single.client() as c:
        assert c("COMMAND", "GETKEYS", "CONSISTENCY", "STRONG", "TIMEOUT", 5, "MSET", "a", 1, "b", 2) == [b"a", b"b"]
        assert "no key arguments" in c("COMMAND", "GETKEYS", "CONSISTENCY", "TOKEN")
        assert b"movablekeys" in [flag.encode() for flag in c("COMMAND", "INFO", "CONSISTENCY")[0][2]]
        c("CONFIG", "SET", "slowlog-log-slower-than", 0)
        c("CONSISTENCY", "QUORUM", "GET", "k")
        assert c("SLOWLOG", "GET", 1)[0][3] == [b"GET", b"k"]
        assert c("ACL", "DRYRUN", "limited", "CONSISTENCY", "STRONG", "GET", "own:1") == "OK"
        assert c("AUTH", "limited", "x") == "OK"
        replies = c.pipeline([["CONSISTENCY", "STRONG", *words] for words in (["SET", "own:1", 1], ["SET", "k", 1], ["DEL", "own:1"])])
        assert [code(reply) for reply in replies] == ["OK", "NOPERM", "NOPERM"]


def test_user_levels_apply_to_open_connections_and_survive_a_rewrite(start):
    server = single_voter(start)
    with server.client() as c:
        assert c("SET", "k", 1) == "OK"
        assert c("CONFIG", "SET", "consistency-user", "default strong a#b quorum") == "OK"
        assert "appendonly yes" in c("SET", "k", 2)
        assert c("CONFIG", "SET", "consistency-user", "default").code == "ERR"
        assert c("CONFIG", "REWRITE") == "OK"
    with restarted(server).client() as c:
        assert config_get(c, "consistency-user") == "a#b quorum default strong"
        assert c("CONFIG", "SET", "consistency-user", "") == "OK"
        assert c("CONSISTENCY") == b"eventual"


def test_levels_and_tokens_need_voters(start):
    server = start({"consistency-user": "default quorum", "requirepass": "secret"})
    with server.client() as c:
        assert c("CONSISTENCY", "EVENTUAL", "GET", "k").code == "NOAUTH"
        assert c("AUTH", "secret") == "OK"
        for words in ("SET k 1", "CONSISTENCY STRONG", "CONSISTENCY TOKEN", "CONSISTENCY EVENTUAL MAXAGE 5 GET k"):
            assert "consistency-voters" in c(*words.split())
        assert c("CONSISTENCY", "EVENTUAL", "EXISTS", "k") == 0
        assert c("CONFIG", "SET", "consistency-voters", 3) == "OK"
        assert c("SET", "k", 1).code == "NOREPLICAS"
        assert c.pipeline([["CONFIG", "SET", "consistency-voters", 1], ["CONSISTENCY", "TIMEOUT", 60000, "SET", "k", 1]]) == ["OK", "OK"]


@pytest.mark.parametrize("policy", ["no", "always"])
def test_strong_waits_for_the_disk_and_only_for_what_it_saw(start, policy):
    server = single_voter(start, dict(AOF, appendfsync=policy))
    with server.client() as c:
        assert c.pipeline([["CONSISTENCY", "STRONG"], ["SET", "calm", 1], ["GET", "calm"]]) == ["OK", "OK", b"1"]
        with stalled_fsync(server):
            soon = ["CONSISTENCY", "TIMEOUT", 50]
            replies = c.pipeline([[*soon, "SET", "k", 1], ["PING"], [*soon, "GET", "k"], ["GET", "calm"], [*soon, "MGET", "calm", "k"],
                                  [*soon, "DBSIZE"], [*soon, "EVAL", "return redis.call('GET', 'k')", 1, "calm"]])
            assert [code(reply) for reply in replies] == ["UNCERTAIN", "PONG", "UNCERTAIN", b"1"] + ["UNCERTAIN"] * 3
        assert c("GET", "k") == b"1"
    assert stats(server)["strong"]["uncertain"] == "5"
    restarted(server, signal.SIGKILL)
    wait_for(lambda: call(server, "CONSISTENCY", "STRONG", "GET", "k") == b"1", 20)


def test_strong_works_once_the_aof_is_switched_on(start):
    server = single_voter(start, {"no-appendfsync-on-rewrite": "yes", "rdb-key-save-delay": 0})
    with server.client() as c:
        assert c("CONSISTENCY", "QUORUM", "SET", "k", 1) == "OK"
        assert c("CONSISTENCY", "STRONG", "GET", "k").code == "NOREPLICAS"
        assert c("CONFIG", "SET", "appendonly", "yes") == "OK"
        wait_for(lambda: c("CONSISTENCY", "STRONG", "GET", "k") == b"1", 20)
        assert c.pipeline([["CONFIG", "SET", "rdb-key-save-delay", 600_000_000], ["BGSAVE"]])[0] == "OK"
        for _ in range(3):
            wait_for(lambda: server.info("persistence")["rdb_bgsave_in_progress"] == "1", 20, 0.15)
            assert c("CONSISTENCY", "STRONG", "INCR", "k") > 1
