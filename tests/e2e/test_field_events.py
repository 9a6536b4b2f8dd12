# SPDX-License-Identifier: BSD-3-Clause
"""Events that name the fields of a hash: S, T, I and V in notify-keyspace-events."""
import time

import pytest

from keel import config_get, keel_only

pytestmark = keel_only


@pytest.fixture
def heard(server, c):
    """Sets the letters, and returns what is published while commands run, as (channel, message)."""
    listener = server.client()
    listener("PSUBSCRIBE", "__*")

    def run(letters, *commands, pause=0):
        c("CONFIG", "SET", "notify-keyspace-events", letters)
        for words in commands:
            c(*words)
        if pause:
            time.sleep(pause)
            server.wait_until_idle()
        c("PUBLISH", "__end", "")
        out = []
        while True:
            _, _, channel, message = listener.read()
            if channel == b"__end":
                return out
            out.append((channel, message))

    yield run
    listener.close()


def test_the_four_channels(heard):
    hset = ["HSET", "h", "f", "1", "gh", "2"]
    assert heard("hS", hset) == [(b"__subkeyspace@0__:h", b"hset|1:f,2:gh")]
    assert heard("hT", hset) == [(b"__subkeyevent@0__:hset", b"1:h|1:f,2:gh")]
    assert heard("hI", hset) == [(b"__subkeyspaceitem@0__:h\nf", b"hset"), (b"__subkeyspaceitem@0__:h\ngh", b"hset")]
    assert heard("hV", hset) == [(b"__subkeyspaceevent@0__:hset|h", b"1:f,2:gh")]
    everything = [channel.split(b"@")[0] for channel, _ in heard("KEASTIV", ["HSET", "h", "f", "1"])]
    assert everything == [b"__keyspace", b"__keyevent", b"__subkeyspace", b"__subkeyevent", b"__subkeyspaceitem",
                          b"__subkeyspaceevent"]


def test_only_what_was_asked_for(heard, c):
    assert heard("KE$S", ["HSET", "h", "f", "1"]) == []
    assert heard("AK", ["HSET", "h", "f", "1"]) == [(b"__keyspace@0__:h", b"hset")]
    assert heard("AS", ["SET", "k", "v"], ["DEL", "h"]) == []
    assert config_get(c, "notify-keyspace-events") == "AS"
    c("CONFIG", "SET", "notify-keyspace-events", "VITSmEKh")
    assert config_get(c, "notify-keyspace-events") == "hKEmSTIV"


def test_each_command_names_the_fields_that_it_changed(heard):
    key = b"__subkeyspace@0__:h"
    got = heard(
        "hS",
        ["HMSET", "h", "a", "1", "b", "2", "a", "3"],
        ["HSETNX", "h", "a", "1"],
        ["HSETNX", "h", "c", "1"],
        ["HINCRBY", "h", "a", "1"],
        ["HINCRBYFLOAT", "h", "b", "1.5"],
        ["HEXPIRE", "h", "100", "FIELDS", "3", "a", "none", "b"],
        ["HPERSIST", "h", "FIELDS", "2", "b", "c"],
        ["HGETEX", "h", "EX", "100", "FIELDS", "2", "none", "b"],
        ["HGETEX", "h", "PERSIST", "FIELDS", "2", "b", "c"],
        ["HDEL", "h", "none", "c"],
        ["HDEL", "h", "none"],
        ["HGETDEL", "h", "FIELDS", "2", "none", "b"],
        ["HSETEX", "h", "EX", "100", "FIELDS", "2", "x", "1", "y", "2"],
        ["HPEXPIREAT", "h", "1", "FIELDS", "2", "x", "none"],
        ["HSETEX", "h", "PXAT", "1", "FIELDS", "1", "y", "2"],
        ["HSET", "h", "a,1:b|", ""],
    )
    assert got == [(key, message) for message in (
        b"hset|1:a,1:b,1:a", b"hset|1:c", b"hincrby|1:a", b"hincrbyfloat|1:b", b"hexpire|1:a,1:b", b"hpersist|1:b",
        b"hexpire|1:b", b"hpersist|1:b", b"hdel|1:c", b"hdel|1:b", b"hset|1:x,1:y", b"hexpire|1:x,1:y", b"hdel|1:x",
        b"hset|1:y", b"hdel|1:y", b"hset|6:a,1:b|")]


def test_fields_that_expire(heard):
    got = heard("hS", ["HSET", "h", "a", "1", "b", "2", "c", "3"], ["HPEXPIRE", "h", "20", "FIELDS", "2", "a", "b"], pause=0.2)
    channel, message = got[-1]
    assert channel == b"__subkeyspace@0__:h" and message in (b"hexpired|1:a,1:b", b"hexpired|1:b,1:a"), got


def test_a_line_feed_in_the_key_would_make_channels_ambiguous(heard):
    assert heard("hIV", ["HSET", "a\nb", "c\nd", "1"]) == [(b"__subkeyspaceevent@0__:hset|a\nb", b"3:c\nd")]
    assert heard("hI", ["HSET", "k", "c\nd", "1"]) == [(b"__subkeyspaceitem@0__:k\nc\nd", b"hset")]


def test_transactions_and_databases(heard, c):
    c("SELECT", "2")
    got = heard("hT", ["MULTI"], ["HSET", "h", "a", "1"], ["SET", "s", "1"], ["HDEL", "h", "a"], ["EXEC"])
    assert got == [(b"__subkeyevent@2__:hset", b"1:h|1:a"), (b"__subkeyevent@2__:hdel", b"1:h|1:a")]
