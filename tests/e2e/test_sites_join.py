# SPDX-License-Identifier: BSD-3-Clause
"""SITE JOIN: what the copy holds, what is refused, and how an interrupted join is repeated."""
import contextlib
import os
import shutil
import signal

import pytest

from keel import keel_only, wait_for
from resp import Error
from site_files import scratch_files
from site_harness import SiteGroup, contents, form_group

pytestmark = keel_only

HOLD_US = 600_000_000
LARGE_KEYS = 4


def sponsor_and_joiner(start, config=None, voters=0):
    """`config` and `voters` are those of the joiner."""
    group = SiteGroup(start)
    assert group.add()("SITE", "CREATE", "s:") == "OK"
    group.add(config=config, voters=voters)
    return group


def configure(site, *settings):
    assert site("CONFIG", "SET", *settings) == "OK"


def assert_error(reply, text):
    assert isinstance(reply, Error) and text in reply, reply


def ask(server, *request):
    with server.client() as c:
        return c(*request)


def sponsored_id(sponsor, number):
    """As in server/sites/local_site.cpp."""
    own_id = int.from_bytes(sponsor("SITELINK", "GROUP")[2:6], "little")
    return ((1 + own_id % 4094) << 20) + number


def assert_equal_digests(group):
    group.converge()
    expected = group[0]("SITE", "DIGEST")
    assert isinstance(expected, bytes)
    wait_for(lambda: all(ask(server, "SITE", "DIGEST") == expected for site in group for server in site.servers))


@contextlib.contextmanager
def stuck_join(joiner, sponsor):
    """Yields the client of a join whose copy stops after the first key. Later joins run normally."""
    sponsor.c.pipeline(["SET", "s:%d" % i, os.urandom(70_000)] for i in range(LARGE_KEYS))
    configure(sponsor, "rdb-key-save-delay", HOLD_US)
    with joiner.server.client() as c:
        c.send("SITE", "JOIN", sponsor.name)
        wait_for(lambda: all(ask(server, "DBSIZE") == 1 for server in joiner.servers))
        configure(sponsor, "rdb-key-save-delay", 0)
        yield c


def test_the_copy_has_all_shared_keys_and_nothing_else(start):
    eu, us = group = sponsor_and_joiner(start, {"proto-max-bulk-len": "1mb", "hash-max-listpack-entries": 0})
    assert eu("DEBUG", "SET-ACTIVE-EXPIRE", 0) == us("DEBUG", "SET-ACTIVE-EXPIRE", 0) == "OK"
    writes = [["SET", "s:", ""], ["SET", "s:long", os.urandom(2 << 20), "EX", 9999], ["INCR", "s:n"],
              ["SADD", "s:integers", 1, 2], ["ZADD", "s:zset:600", "-inf", "a", "inf", "b", "-0", "c", 0.1, "d"]]
    for size in (2, 600):
        items = [item for i in range(size) for item in (i, "m%d" % i)]
        for command, kind in (("HSET", "hash"), ("SADD", "set"), ("ZADD", "zset")):
            writes += [[command, "s:%s:%d" % (kind, size), *items]]
        for name, ttl_ms in (("s:expired:%d" % size, 1), ("s:volatile:%d" % size, 9_999_999)):
            writes += [["HSET", name, *items], ["PEXPIRE", name, ttl_ms]]
    writes += [["RPUSH", "local", "x"], ["SELECT", 1], ["SET", "s:other-db", 1], ["SELECT", 0],
               ["FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"],
               ["FT.CREATE", "index", "PREFIX", 1, "s:", "SCHEMA", "f", "TAG"]]
    assert not [reply for reply in eu.c.pipeline(writes) if isinstance(reply, Error)]
    us("SET", "own", 1)
    wait_for(lambda: not eu("KEYS", "s:expired*"))

    assert us("SITE", "JOIN", "eu") == "OK"
    assert_equal_digests(group)
    assert us("DBSIZE") == len(contents(us.c)) + 3  # "own", and two expired keys
    assert (us("EXISTS", "local"), us("FUNCTION", "LIST"), us("FT._LIST")) == (0, [], [])
    assert "db1" not in us.server.info("keyspace")
    us.restart(signal.SIGKILL)
    assert contents(us.c) == contents(eu.c)


def test_a_counter_is_exact_after_a_join_under_writes(start):
    eu, us = group = form_group(start)
    ap = group.add()
    keys = ["s:%d" % i for i in range(1000)]
    eu("MSET", *[item for key in keys for item in (key, 0)])
    group.converge(eu, us)
    configure(eu, "slice-delay", 20_000)
    rounds = 0

    def write():
        nonlocal rounds
        for site in (eu, us):
            site.c.pipeline([["INCR", "s:n"], ["HINCRBY", "s:h", "f", 2], ["INCR", keys[rounds % len(keys)]]])
        rounds += 1
        return ap.info()["state"] == "active"

    with ap.server.client() as c:
        write()
        c.send("SITE", "JOIN", "eu")
        wait_for(write, pause=0.001)
        assert c.read() == "OK"
    configure(eu, "slice-delay", 0)
    ap("INCR", "s:n")
    data = group.converge()
    assert int(data[b"s:n"].value) == 2 * rounds + 1
    assert int(data[b"s:h"].value[b"f"]) == 4 * rounds
    assert sum(int(data[key.encode()].value) for key in keys) == 2 * rounds


def test_the_joiner_gets_the_spilled_journal_that_an_absent_site_needs(start):
    eu, us = group = form_group(start, config={"site-journal-memory": "1mb"})
    ap = group.add()
    group.partition(us)
    us("SET", "s:0", "older")
    eu.c.pipeline(["SET", "s:%d" % (i % 3), b"%d" % (i % 10) * 100_000] for i in range(30))
    wait_for(lambda: eu.info()["journal_disk_bytes"] > 0)
    assert ap("SITE", "JOIN", "eu") == "OK"
    assert ap.info()["journal_bytes"] > 3_000_000
    group.heal()
    assert group.converge()[b"s:0"].value == b"7" * 100_000


def test_a_refused_join_changes_neither_site(start):
    eu, us = group = sponsor_and_joiner(start, {"site-user": "link", "site-auth": "wrong"})
    eu("ACL", "SETUSER", "link", "on", ">right", "-@all", "+sitelink")
    us("MSET", "s:old", 1, "own", 1)
    assert_error(us("SITE", "JOIN", "eu", "NOW"), "syntax")
    assert_error(us("SITE", "JOIN", "ap"), "no site-peer line")
    assert_error(us("SITE", "JOIN", "us"), "site-name of this server")
    assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "WRONGPASS")
    configure(us, "site-auth", "right")
    with group.partitioned():
        assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "cannot reach the primary of site 'eu'")
    assert_error(us("SITE", "JOIN", "eu"), "DISCARD deletes them")
    assert_error(eu("SITE", "JOIN", "us"), "already in a group")
    assert_error(eu("SITE", "JOIN", "us", "DISCARD"), "in no group")
    configure(us, "site-peer", "ap 127.0.0.1:%d" % eu.server.port)
    assert_error(us("SITE", "JOIN", "ap"), "it is site 'eu'")
    us.set_peers([eu])
    assert eu.info()["count"] == 1

    configure(eu, "site-peer", "")
    assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "at site 'eu', no site-peer line has the address of site 'us'")
    names = ["us", *"abcdef"]
    configure(eu, "site-peer", " ".join("%s 127.0.0.1:%d" % (name, us.server.port) for name in [*names, "ninth"]))
    for number, name in enumerate(names):
        assert isinstance(eu("SITELINK", "ADMIT", name, sponsored_id(eu, number)), bytes)
    assert_error(eu("SITELINK", "COPY", 99), "no site with this id")
    assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "already has a site 'us'")
    configure(us, "site-name", "ninth")
    assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "at most 8 sites")
    assert (us.info()["state"], us("GET", "s:old")) == ("none", b"1")

    assert eu("SITE", "FORGET", "a") == "OK"
    assert us("SITE", "JOIN", "eu", "DISCARD") == "OK"
    assert us("KEYS", "*") == [b"own"]


@pytest.mark.parametrize("fault", ["joiner_crash", "sponsor_crash", "broken_link"])
def test_an_interrupted_join_can_be_repeated(start, fault):
    eu, us = group = sponsor_and_joiner(start)
    with stuck_join(us, eu) as c:
        if fault == "joiner_crash":
            us.restart(signal.SIGKILL)
        elif fault == "sponsor_crash":
            eu.restart(signal.SIGKILL)
            assert_error(c.read(), "Repeat SITE JOIN")
        else:
            with group.partitioned():
                assert_error(c.read(), "Repeat SITE JOIN")
    assert us.info()["state"] == "joining"
    assert_error(us("GET", "s:0"), "LOADING")
    assert eu("DEL", *eu("KEYS", "*")) == LARGE_KEYS
    eu("INCR", "s:n")
    assert us("SITE", "JOIN", "eu") == "OK"
    assert us("INCR", "s:n") == 2
    assert list(group.converge()) == [b"s:n"]
    assert eu.info()["count"] == 2


def test_a_joiner_with_voters_repeats_the_join_after_a_failover(start):
    eu, us = group = sponsor_and_joiner(start, voters=3)
    assert_error(ask(us.servers[1], "SITE", "JOIN", "eu"), "READONLY")
    with stuck_join(us, eu) as c:
        us.promote(us.servers[1])
        assert isinstance(c.read(), Error)
    assert us("SITE", "JOIN", "eu") == "OK"
    us("INCR", "s:n")
    assert group.add()("SITE", "JOIN", "us") == "OK"  # the first address is now that of a replica
    assert len(group.converge()) == LARGE_KEYS + 1
    assert_equal_digests(group)


def test_a_sponsor_sends_no_copy_that_it_could_lose(start):
    group = SiteGroup(start)
    eu, us = group.add(config={"site-timeout": 1000}, voters=3), group.add()
    for replica in eu.servers[1:]:
        assert ask(replica, "CONFIG", "SET", "appendonly", "no") == "OK"
    assert eu("SITE", "CREATE", "s:") == eu("SET", "s:k", 1) == "OK"
    assert_error(us("SITE", "JOIN", "eu"), "not on disk")
    assert us("DBSIZE") == 0


def test_a_join_waits_for_another_snapshot_and_outlasts_its_client(start):
    eu, us = sponsor_and_joiner(start)
    eu("SET", "s:k", 1)
    configure(eu, "rdb-key-save-delay", HOLD_US)
    assert not isinstance(eu("BGSAVE"), Error)
    configure(eu, "rdb-key-save-delay", 0)
    with us.server.client() as c:
        c.send("SITE", "JOIN", "eu")
        wait_for(lambda: eu.server.info("clients")["blocked_clients"] == "1")
    wait_for(lambda: us.server.info("clients")["blocked_clients"] == "0")
    assert_error(us("SITE", "JOIN", "eu"), "already running")
    assert not isinstance(eu("BGSAVE", "CANCEL"), Error)
    wait_for(lambda: us("GET", "s:k") == b"1")


def test_leave_and_forget_cancel_a_join(start):
    eu, us = group = sponsor_and_joiner(start)
    with group.partitioned(silently=True), us.server.client() as c:
        c.send("SITE", "JOIN", "eu")
        wait_for(lambda: us("SITE", "LEAVE") == "OK")
        assert_error(c.read(), "cancelled by SITE LEAVE")
    with stuck_join(us, eu) as c:
        assert us("SITE", "LEAVE") == "OK"
        assert_error(c.read(), "cancelled by SITE LEAVE")
    assert us("FLUSHALL") == eu("SITE", "FORGET", "us") == "OK"
    with stuck_join(us, eu) as c:
        assert eu("SITE", "FORGET", "us") == "OK"
        assert_error(c.read(), "removed with SITE FORGET")
    assert us("SITE", "JOIN", "eu") == "OK"
    assert_equal_digests(group)


def test_a_copy_that_exceeds_maxmemory_fails(start):
    eu, us = group = sponsor_and_joiner(start)
    eu.c.pipeline(["SET", "s:%d" % i, "x" * 100_000] for i in range(40))
    us.c.pipeline(["SET", i, "x" * 100_000, "EX", 9999] for i in range(40))  # the check before the copy omits these
    configure(us, "maxmemory", int(us.server.info("memory")["used_memory"]) + 1_000_000)
    assert_error(us("SITE", "JOIN", "eu"), "do not fit into maxmemory")
    configure(us, "maxmemory", 0)
    assert us("SITE", "JOIN", "eu") == "OK"
    assert_equal_digests(group)


@pytest.mark.parametrize("policy, shared_mb", [("allkeys-lru", 20), ("volatile-lru", 10), ("noeviction", 10)])
def test_a_join_that_cannot_fit_changes_nothing(start, policy, shared_mb):
    eu, us = group = sponsor_and_joiner(start, {"maxmemory": "16mb", "maxmemory-policy": policy})
    eu.c.pipeline(["SET", "s:%d" % i, "x" * 32_000] for i in range(32 * shared_mb))
    us.c.pipeline(["SET", i, "x" * 32_000] for i in range(256))
    us.run("SET s:old 1; SET cached 1 EX 9999")
    assert_error(us("SITE", "JOIN", "eu", "DISCARD"), "maxmemory")
    assert (us("DBSIZE"), us.info()["state"], eu.info()["peers"]) == (258, "none", {})
    configure(us, "maxmemory", "%dmb" % (shared_mb + 6), "maxmemory-policy", "allkeys-lru")  # it fits after eviction
    group.wait_until_stable(eu)
    assert us("SITE", "JOIN", "eu", "DISCARD") == "OK"
    assert us("SITE", "DIGEST") == eu("SITE", "DIGEST")


def test_a_forgotten_site_and_a_copy_of_its_directory_join_with_discard(start):
    eu, us = group = form_group(start)
    ap = group.add()
    eu("INCR", "s:n")
    group.converge(eu, us)
    assert eu("SITE", "FORGET", "us") == "OK"
    us("SET", "s:lost", 1)
    us.kill()
    ap.kill()
    shutil.rmtree(ap.server.file("appendonlydir"))
    shutil.copytree(us.server.file("appendonlydir"), ap.server.file("appendonlydir"))
    for site in (us, ap):
        site.restart()
        assert_error(site("SITE", "JOIN", "eu"), "DISCARD")
        assert site("SITE", "JOIN", "eu", "DISCARD") == "OK"
        site("INCR", "s:n")
    assert {key: stored.value for key, stored in group.converge().items()} == {b"s:n": b"3"}


def test_a_new_site_links_with_the_others_although_its_sponsor_is_lost(start):
    eu, us = group = form_group(start)
    ap = group.add()
    group.partition(us)
    assert eu("INCR", "s:n") == us("INCR", "s:n") == 1
    assert ap("SITE", "JOIN", "eu") == "OK" and ap("INCR", "s:n") == 2
    eu.kill()
    group.heal()
    group.wait_links(us, ap)
    assert us("SITE", "FORGET", "eu") == "OK"
    assert group.converge(us, ap)[b"s:n"].value == b"3"
    group.wait_until_stable(us, ap)


def test_two_sites_do_not_admit_the_same_id(start):
    eu, us = group = form_group(start)
    group.add("ap")
    while sponsored_id(eu, 0) == sponsored_id(us, 0):  # one pair in 4,094
        assert eu("SITE", "FORGET", "us") == us("SITE", "JOIN", "eu", "DISCARD") == "OK"
    with group.partitioned():
        assert isinstance(eu("SITELINK", "ADMIT", "ap", sponsored_id(eu, 7)), bytes)
        assert_error(us("SITELINK", "ADMIT", "ap", sponsored_id(eu, 7)), "cannot be used")
    assert eu("SITE", "FORGET", "ap") == "OK" and us("INCR", "s:n") == 1
    assert list(group.converge(eu, us)) == [b"s:n"]


def test_a_stalled_joiner_delays_neither_writes_nor_snapshots(start):
    eu, us = group = sponsor_and_joiner(start)
    configure(eu, "snapshot-buffer-limit", "1mb", "snapshot-stall-timeout", 3600)
    for site in group:
        configure(site, "site-timeout", 600_000)

    def overwrite_keys():
        for first in range(0, 400, 40):
            eu.c.pipeline(["SET", "s:%d" % i, os.urandom(100_000)] for i in range(first, first + 40))
    overwrite_keys()
    wait_for(lambda: eu.server.info("persistence")["aof_rewrite_in_progress"] == "0")
    configure(eu, "auto-aof-rewrite-percentage", 0, "rdb-key-save-delay", 5000)
    with us.server.client() as c:
        with group.stalled_join(c, us, eu):
            configure(eu, "rdb-key-save-delay", 0)
            overwrite_keys()
            wait_for(lambda: not isinstance(eu("BGSAVE"), Error))
            assert us.info()["state"] == "joining"
        assert c.read() == "OK"
    assert_equal_digests(group)


def test_a_sponsor_ends_a_copy_that_the_joiner_does_not_read(start):
    eu, us = group = sponsor_and_joiner(start, {"site-timeout": 600_000})
    configure(eu, "repl-timeout", 2, "rdb-key-save-delay", 5000)
    eu.c.pipeline(["SET", "s:%d" % i, os.urandom(100_000)] for i in range(300))
    with us.server.client() as c:
        with group.stalled_join(c, us, eu):
            eu.server.wait_log("has read nothing of the copy within repl-timeout")
        assert_error(c.read(), "Repeat SITE JOIN")


def test_a_second_copy_for_a_site_ends_the_first(start):
    eu, _ = sponsor_and_joiner(start)
    eu.c.pipeline(["SET", "s:%d" % i, os.urandom(100_000)] for i in range(300))
    joiner = sponsored_id(eu, 1)
    assert isinstance(eu("SITELINK", "ADMIT", "us", joiner), bytes)
    with eu.server.client() as first, eu.server.client() as second:
        first.send("SITELINK", "COPY", joiner)
        wait_for(lambda: scratch_files(eu.server))
        second.send("SITELINK", "COPY", joiner)
        eu.server.wait_log("the joining site has requested another copy")
    wait_for(lambda: not scratch_files(eu.server))
