# SPDX-License-Identifier: BSD-3-Clause
"""ASKING applies to the whole next request, and to nothing after it."""
import pytest

from clusters import cluster, id_of, key_in, order, ranges, slot_of
from keel import plain_only, wait_for

pytestmark = plain_only
KEY = key_in(ranges(2)[0])
BODY = "redis.call('SET', KEYS[1], 'value') return redis.call('GET', KEYS[1])"


@pytest.fixture(scope="module")
def target(start_for_file):
    source, target = cluster(start_for_file, 2)
    order(target, "SETSLOT", slot_of(KEY), "IMPORTING", id_of(source))
    order(source, "SETSLOT", slot_of(KEY), "MIGRATING", id_of(target))
    with target.client() as c:
        assert c("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(KEYS) %s end)" % BODY) == b"lib"
    return target


@pytest.mark.parametrize("script", [("EVAL", BODY), ("EVAL", "#!lua\n" + BODY), ("FCALL", "f")], ids=["eval", "shebang", "fcall"])
def test_scripts_run_after_asking(target, script):
    request = [*script, 1, KEY]
    with target.client() as c:
        assert c.pipeline([["ASKING"], request]) == ["OK", b"value"]
        assert "non local key" in c("EVAL", "return redis.call('GET', ARGV[1])", 0, KEY)
        assert c.pipeline([["ASKING"], ["MULTI"], request, request, ["EXEC"]])[-1] == [b"value", b"value"]
        assert c(*request).code == "MOVED"


def test_a_paused_request_keeps_asking(target):
    with target.client() as c, target.client() as admin:
        assert admin("CLIENT", "PAUSE", 60000, "WRITE") == "OK"
        assert c("ASKING") == "OK"
        c.send("SET", KEY, 1)
        wait_for(lambda: target.info("clients")["blocked_clients"] == "1")
        assert admin("CLIENT", "UNPAUSE") == "OK"
        assert c.read() == "OK"
