# SPDX-License-Identifier: BSD-3-Clause
"""SITE SHARE adds a prefix to a running group."""
import signal

import pytest

from keel import keel_only, wait_for
from levels import code
from site_harness import SiteGroup, form_group

pytestmark = keel_only

BOTH = ("s:", "new:")


def wait_shared(site):
    wait_for(lambda: code(site("LPUSH", "new:list", 1)) == "NOMERGE")


def hold_answer(group, client, proposer, silent):
    """The links are up when SITE SHARE checks them, but the paused site merges nothing. Then it is partitioned."""
    assert silent("CLIENT", "PAUSE", 600_000, "WRITE") == "OK"
    client.send("SITE", "SHARE", "new:")
    wait_for(lambda: code(proposer("DEL", "new:k")) == "TRYAGAIN")
    group.partition(silent)
    assert silent("CLIENT", "UNPAUSE") == "OK"


def test_an_added_prefix_is_shared_by_all_sites_their_voters_and_a_later_site(start):
    group = SiteGroup(start)
    eu, us = group.add(), group.add(voters=3)
    group.form()
    assert eu("SITE", "SHARE", "new:") == "OK" and eu("SITE", "SHARE", "new:more") == "OK"
    group.prefixes = BOTH
    wait_shared(us)
    us.promote(us.servers[1])
    with group.partitioned():
        eu.run("INCR new:n; SET new:short 1 PX 1; SET local 1")
        us.run("INCRBY new:n 2")
        eu.restart(signal.SIGKILL)
    ap = group.add()
    assert ap("SITE", "JOIN", "eu") == "OK" and ap("INCRBY", "new:n", 4) >= 5
    assert {key: stored.value for key, stored in group.converge().items()} == {b"new:n": b"7"}
    wait_for(lambda: us("DBSIZE") == ap("DBSIZE") == 1)


@pytest.mark.parametrize("owner", [0, 1], ids=["here", "at another site"])
def test_a_prefix_with_local_keys_is_refused_and_stays_local(start, owner):
    eu, us = group = form_group(start)
    eu.run("SET s:k 1")
    group[owner].run("LPUSH secret:queue 1")
    reply = eu("SITE", "SHARE", "s")
    assert "local keys have this prefix" in reply and ("at site 'us'" in reply) == (owner == 1) and "secret" not in reply
    for site in group:
        site.run("LPUSH secret:queue 2; DEL secret:queue")
    assert eu("SITE", "SHARE", "s") == "OK"  # the shared key is no obstacle
    eu.run("SET secret 1")
    wait_for(lambda: us("GET", "secret") == b"1")


@pytest.mark.parametrize("end", ["answer", "objection", "removal"])
def test_no_path_creates_a_key_while_an_answer_is_missing(start, end):
    eu, us = group = form_group(start)
    if end == "objection":
        us.run("SET new:local 1")
    eu.run("SADD source 1; RPUSH list 1; SELECT 1; SET new:moved 1; SELECT 0")
    with eu.server.client() as client, eu.server.client() as blocked:
        blocked.send("BLMOVE", "empty", "new:blocked", "LEFT", "LEFT", 0)
        wait_for(lambda: eu.server.info("clients")["blocked_clients"] == "1")
        hold_answer(group, client, eu, us)
        eu.run("RPUSH empty 1")
        assert code(blocked.read()) == "TRYAGAIN"
    for rewrites in False, True:
        if rewrites:
            eu("BGREWRITEAOF")
            wait_for(lambda: eu.server.info("persistence")["aof_rewrite_in_progress"] == "0")
        eu.restart()
        for write in ("SET new:k 1", "MSET local 1 new:k 1", "SUNIONSTORE new:k source", "RENAME source new:k", "SORT list STORE new:k"):
            assert "TRYAGAIN SITE SHARE is adding the prefix of this key, and waits for site 'us'" in eu(*write.split())
        assert code(eu("EVAL", "return redis.call('SET', 'new:k', 1)", 0)) == "TRYAGAIN"
        assert code(eu.c.pipeline([["SELECT", 1], ["MOVE", "new:moved", 0], ["SELECT", 0]])[1]) == "TRYAGAIN"
        assert "cannot be shared" in eu("NAMESPACE", "ADD", "fed", "fed:", "feed", "new:feed")
        assert eu.run("GET new:k; SET local 1; INCR s:n")[0] is None and eu("KEYS", "new:*") == []
    if end == "removal":
        assert eu("SITE", "FORGET", "us") == "OK"
    group.heal()
    if end == "objection":
        wait_for(lambda: eu("LPUSH", "new:list", 1) == 1)
    else:
        wait_shared(eu)


def test_a_prefix_is_added_only_while_all_sites_are_connected(start):
    eu, us = group = form_group(start)
    with group.partitioned():
        assert "cannot reach the primary of site 'us'" in eu("SITE", "SHARE", "new:")
        eu.run("LPUSH new:list 1")
    assert code(eu("SITE", "SHARE", "new:*")) == "ERR"


def test_no_site_joins_while_an_answer_is_missing(start):
    eu, us = group = form_group(start)
    ap = group.add()
    group.wait_links(eu, us)
    with eu.server.client() as client:
        hold_answer(group, client, eu, us)
        assert "adding a prefix" in ap("SITE", "JOIN", "eu")
        group.heal()
    wait_shared(eu)
    assert ap("SITE", "JOIN", "eu") == "OK"
    wait_shared(ap)


def test_a_rejoin_does_not_delete_local_keys_with_a_prefix_that_was_added_meanwhile(start):
    eu, us = form_group(start)
    eu.run("SITE FORGET us; SITE SHARE new:")
    us.run("SET new:k 1")
    assert [site.info()["prefixes"] for site in (eu, us)] == ["s: new:", "s:"]
    assert "has added a prefix" in us("SITE", "JOIN", "eu", "DISCARD") and us("DEL", "new:k") == 1
    assert us("SITE", "JOIN", "eu", "DISCARD") == "OK"
    wait_shared(us)
