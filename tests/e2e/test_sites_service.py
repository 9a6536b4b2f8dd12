# SPDX-License-Identifier: BSD-3-Clause
"""A site says when it cannot keep its promises: it must rejoin, is catching up, is full, or has a wrong clock."""
import os
import shutil
import signal

import pytest

from group import QUICK, linked, replica_of
from keel import keel_only, wait_for
from levels import code
from metrics_port import api, enable, get, is_ready, problems
from resp import Error
from site_harness import SiteGroup, form_group, next_millisecond, sites_info
from surroundings import Clock

pytestmark = keel_only


def wait_service(site, state):
    wait_for(lambda: site.info()["service"] == state, what="site_service:" + state)


def unsent(site):
    cursor, keys = 0, set()
    while True:
        cursor, more = site("SITE", "UNSENT", cursor)
        keys.update(more)
        if cursor == b"0":
            return keys


def rejoin(site, member):
    assert member("SITE", "FORGET", site.name) == "OK" and site("SITE", "JOIN", member.name, "DISCARD") == "OK"
    wait_service(site, "serving")


def restart_without_data(site):
    site.kill(signal.SIGTERM)
    shutil.rmtree(site.server.file("appendonlydir"))
    if os.path.exists(site.server.file("dump.rdb")):
        os.remove(site.server.file("dump.rdb"))
    site.restart()


def test_a_removed_site_refuses_writes_and_lists_those_that_it_has_not_sent(start):
    eu, us = group = form_group(start, config={"site-journal-memory": "128kb"})
    us.run("SET s:sent 1")
    group.converge()
    group.wait_until_stable()
    written = {b"s:%d" % i for i in range(20)}
    with group.partitioned():
        assert set(us.c.pipeline(["SET", key, os.urandom(50_000)] for key in written)) == {"OK"}
        wait_for(lambda: us.info()["journal_disk_bytes"] > 0)
        assert eu("SITE", "FORGET", "us") == "OK" and us.info()["service"] == "serving"
    wait_service(us, "must_rejoin")
    enable(us.server)
    for write in ["SADD", "s:set", 1], ["DEL", "s:sent"], ["EVAL", "return redis.call('INCR', 's:n')", 0]:
        reply = us(*write)
        assert code(reply) == "REJOIN" and "SITE JOIN with DISCARD" in reply
    assert us.c.pipeline([["SET", "local", 1], ["GET", "s:sent"]]) == ["OK", b"1"]
    assert not is_ready(us.server) and get(us.server, "/primaryz").status == 503
    assert "site_must_rejoin" in problems(us.server) and api(us.server, "status")["site"]["service"] == "must_rejoin"

    group.partition()
    for rewrites in False, True:
        if rewrites:
            us("BGREWRITEAOF")
            wait_for(lambda: us.server.info("persistence")["aof_rewrite_in_progress"] == "0")
        us.restart()
        assert code(us("INCR", "s:n")) == "REJOIN" and unsent(us) == written
    group.heal()
    assert us("SITE", "JOIN", "eu", "DISCARD") == "OK" and us("INCR", "s:n") == 1
    assert set(group.converge()) == {b"s:sent", b"s:n"} and eu.info()["service"] == "serving"


def test_the_voters_of_a_removed_site_know_it(start):
    group = SiteGroup(start)
    eu, us = group.add(), group.add(voters=3)
    group.form()
    assert eu("SITE", "FORGET", "us") == "OK"
    for server in us.servers:
        with server.client() as c:
            wait_for(lambda: sites_info(c)["service"] == "must_rejoin")
    group.partition()
    us.promote(us.servers[1])
    assert code(us("INCR", "s:n")) == "REJOIN"


def test_only_the_restored_site_must_rejoin(start):
    eu, us = group = form_group(start)
    directory, backup = us.server.file("appendonlydir"), us.server.file("backup")
    us.kill(signal.SIGTERM)
    shutil.copytree(directory, backup)
    us.restart()
    us.run("INCR s:n")
    group.converge()
    us.kill(signal.SIGTERM)
    shutil.rmtree(directory)
    os.rename(backup, directory)
    us.restart()
    wait_service(us, "must_rejoin")
    eu.wait_link(us, "stopped")
    assert code(us("INCR", "s:n")) == "REJOIN" and eu("INCR", "s:n") == 2
    rejoin(us, eu)
    assert us("INCR", "s:n") == 3


def test_a_restored_site_does_not_pass_its_fork_to_a_site_that_lags(start):
    eu, us, ap = group = form_group(start, 3)
    directory, backup = us.server.file("appendonlydir"), us.server.file("backup")
    group.partition(ap)
    us.kill(signal.SIGTERM)
    shutil.copytree(directory, backup)
    us.restart()
    us.run("INCR s:n")
    group.converge(eu, us)
    us.kill(signal.SIGTERM)
    shutil.rmtree(directory)
    os.rename(backup, directory)
    for proxy in ap.proxies[us] + us.proxies[ap]:
        proxy.reconnect()
    us.restart()
    wait_service(us, "must_rejoin")
    ap.wait_link(us, "stopped")
    group.heal()
    assert group.converge(eu, ap)[b"s:n"].value == b"1"
    rejoin(us, eu)
    group.wait_links()


def test_a_site_serves_again_if_the_one_that_removed_it_is_removed(start):
    eu, us, ap = group = form_group(start, 3)
    group.partition()
    assert us("SITE", "FORGET", "ap") == "OK"
    ap.proxies[us][0].reconnect()
    wait_service(ap, "must_rejoin")
    assert ap("SITE", "FORGET", "us") == "OK" and ap("INCR", "s:n") == 1


@pytest.mark.parametrize("remedy", ["join", "leave"])
def test_an_emptied_site_learns_that_it_was_a_member(start, remedy):
    eu, us = group = form_group(start)
    eu.run("SET s:n 100")
    group.converge()
    with group.partitioned():
        restart_without_data(us)
        enable(us.server)
        assert us("SET", "local", 0) == "OK" and not is_ready(us.server)
        us.run("SET s:early 1")
        us.restart()
        assert us.info()["service"] == "catching_up"
    wait_for(lambda: us.info()["state"] == "joining")
    assert unsent(us) == {b"s:early"}
    with group.partitioned():
        us.restart()
        assert [code(us(*words)) for words in (["INCR", "s:n"], ["GET", "s:n"])] == ["REJOIN"] * 2
        assert us("SET", "local", 1) == "OK" and us.info()["service"] == "must_rejoin"
    if remedy == "join":
        assert "has keys" in us("SITE", "JOIN", "eu") and "SITE FORGET us" in us("SITE", "JOIN", "eu", "DISCARD")
        rejoin(us, eu)
        assert us("INCR", "s:n") == 101
        return
    assert us("SITE", "LEAVE") == "OK" and us("INCR", "s:n") == 1
    us.restart()
    assert us("INCR", "s:n") == 2 and us.info()["service"] == "serving"


def test_a_server_with_the_data_of_another_site_refuses_writes(start):
    eu, us = group = form_group(start)
    assert us("CONFIG", "SET", "site-name", "copy") == "OK"
    reply = us("INCR", "s:n")
    assert code(reply) == "REJOIN" and "the data is that of site 'us'" in reply and us.info()["service"] == "must_rejoin"
    us.run("SET local 1; CONFIG SET site-name us; INCR s:n")
    assert group.converge()[b"s:n"].value == b"1"


def test_a_new_server_is_ready_once_its_peers_have_answered(start):
    group = SiteGroup(start)
    for site in group.add(), group.add():
        site.restart()
        wait_service(site, "serving")
    group.form()
    group.add().restart()
    wait_service(group[-1], "serving")


@pytest.mark.parametrize("serves_stale", ["yes", "no"])
def test_a_returning_site_is_not_ready_until_it_has_caught_up(start, serves_stale):
    eu, us = group = form_group(start, config={"site-timeout": 600_000, "replica-serve-stale-data": serves_stale})
    for site in group:
        wait_service(site, "serving")
    eu.run("SET s:session 1")
    group.converge()
    us.kill(signal.SIGTERM)
    eu.c.pipeline([*(["SET", "s:%d" % i, os.urandom(50_000)] for i in range(60)), ["DEL", "s:session"]])
    assert eu("WAITAOF", 1, 0, 0) == [1, 0]  # a site announces only writes that are on its disk
    proxy, = us.proxies[eu]
    proxy.pause_after(1 << 20)
    us.restart()
    wait_for(lambda: not proxy.flowing.is_set() and us.info()["peers"]["eu"]["behind_ms"] > 0)
    enable(us.server, eu.server)
    assert us.info()["service"] == "catching_up" and not is_ready(us.server) and is_ready(eu.server)
    assert us("GET", "s:session") == b"1" if serves_stale == "yes" else code(us("GET", "s:session")) == "LOADING"
    group.heal()
    wait_for(lambda: is_ready(us.server))
    assert us("GET", "s:session") is None


def test_a_partitioned_site_is_ready_also_after_a_restart(start):
    eu, us = group = form_group(start)
    group.partition()
    us.restart()
    wait_service(us, "serving")
    eu.c.pipeline(["SET", "s:%d" % i, os.urandom(50_000)] for i in range(60))
    proxy, = us.proxies[eu]
    proxy.pause_after(1 << 20)
    proxy.reconnect()
    wait_for(lambda: not proxy.flowing.is_set() and us.info()["peers"]["eu"]["behind_ms"] > 0)
    assert us.info()["service"] == "serving"
    group.heal()


LOCK = "if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end redis.call('SET', KEYS[1], 1, 'PX', 9000) return 1"
REENTRANT_LOCK = "if redis.call('EXISTS', KEYS[1]) == 0 then return redis.call('HINCRBY', KEYS[1], 'owner', 1) end"
RESETTING_LIMITER = "if redis.call('PTTL', KEYS[1]) <= 0 then return redis.call('SET', KEYS[1], 1, 'PX', 9000) end"
SAFE_LIMITER = ("local hits = redis.call('INCR', KEYS[1]) "
                "if redis.call('TTL', KEYS[1]) < 0 then redis.call('EXPIRE', KEYS[1], 600) end return hits")
CHECKED_INCREMENT = "if redis.call('EXISTS', KEYS[1]) == 1 then return redis.call('INCRBY', KEYS[1], 5) end"


def test_a_script_cannot_overwrite_after_a_shared_read(start):
    eu, us = group = form_group(start)
    for script in LOCK, REENTRANT_LOCK, RESETTING_LIMITER:
        assert code(eu("EVAL", script, 1, "s:key")) == "NOMERGE" and eu("EXISTS", "s:key") == 0
    assert eu("EVAL", LOCK, 1, "local") == 1
    assert eu("EVAL", "redis.call('GET', 'local') return redis.call('SET', 's:a', 1)", 0) == "OK"
    assert eu("EVAL", "return redis.call('SET', 'copy', redis.call('GET', 's:a'))", 0) == "OK"
    assert eu.c.pipeline([["MULTI"], ["EVAL", "return redis.call('GET', 's:a')", 0], ["SET", "s:a", 2], ["EXEC"]])[-1] == [b"1", "OK"]
    with group.partitioned():
        assert [site("EVAL", SAFE_LIMITER, 1, "s:hits") for site in (eu, eu, us)] == [1, 2, 1]
        assert us("EVAL", CHECKED_INCREMENT, 1, "s:hits") == 6
    assert group.converge()[b"s:hits"].value == b"8"


def test_conditions_can_be_allowed_for_a_prefix(start):
    eu, _ = form_group(start, config={"site-conditional-prefixes": "s:cache: s:session:"})
    assert eu("EVAL", LOCK, 1, "s:session:1") == 1 and eu("SET", "s:cache:1", 1, "NX") == "OK"
    for words in ["EVAL", LOCK, 1, "s:lock"], ["SETNX", "s:lock", 1], ["MSETNX", "s:cache:2", 1, "s:lock", 1]:
        assert code(eu(*words)) == "NOMERGE"
    assert isinstance(eu("CONFIG", "SET", "site-conditional-prefixes", "s:*"), Error)
    assert eu("CONFIG", "SET", "site-conditional-prefixes", "") == "OK" and code(eu("SETNX", "s:cache:2", 1)) == "NOMERGE"


def wait_until_cut_off(site, other):
    """Keys that the site creates from now on cannot reach the other."""
    site.wait_link(other, "down")
    wait_for(lambda: b"sitelink" not in site("CLIENT", "LIST"), what="the end of the outbound link")


def test_expired_sessions_leave_memory_while_a_site_is_away(start):
    eu, us = group = form_group(start, config={"maxmemory": "16mb"})
    eu.run("SET local 1")
    with group.partitioned():
        wait_until_cut_off(eu, us)
        eu.run("SET s:moved eu PX 1")
        next_millisecond()
        us.run("SET s:moved us")
        for batch in range(160):
            value = os.urandom(8000)
            assert set(eu.c.pipeline(["SET", "s:%d:%d" % (batch, i), value, "PX", 1] for i in range(40))) == {"OK"}
            wait_for(lambda: int(eu.server.info("memory")["used_memory_dataset"]) < 14 << 20)
        assert eu("INCR", "local") == 2
    assert {key: stored.value for key, stored in group.converge().items()} == {b"s:moved": b"us"}


def test_expired_sessions_leave_memory_while_a_site_is_silent(start):
    """Its connections stay open and accept everything, as far as their buffers go."""
    eu, us = group = form_group(start, config={"maxmemory": "16mb", "site-timeout": 600_000})
    eu.run("SETRANGE local 8500000 x")
    with group.partitioned(silently=True):
        wait_for(lambda: eu.info()["stable_age_ms"] > 5000)
        for batch in range(80):
            assert set(eu.c.pipeline(["SET", "s:%d:%d" % (batch, i), "x" * 8000, "PX", 1] for i in range(40))) == {"OK"}
            wait_for(lambda: int(eu.server.info("memory")["used_memory_dataset"]) < 14 << 20)
    assert group.converge() == {}


def test_an_expired_key_stays_for_a_site_that_receives_through_a_third(start):
    eu, us, ap = group = form_group(start, 3)
    group.partition(ap)
    ap.proxies[us][0].reconnect()
    eu.wait_link(ap, "down")
    wait_for(lambda: eu.info()["stable_age_ms"] > 5000)
    eu.run("CONFIG SET maxmemory 16mb; SETRANGE local 13000000 x; SET s:k 1 PX 4000")
    wait_for(lambda: ap("PERSIST", "s:k") == 1)
    wait_for(lambda: eu("EXISTS", "s:k") == 0)
    began_ms = eu.info()["stable_age_ms"]
    wait_for(lambda: eu.info()["stable_age_ms"] > began_ms + 1000)
    group.heal()
    assert set(group.converge()) == {b"s:k"}


def test_an_expired_key_that_was_sent_before_a_restart_stays(start):
    eu, us = group = form_group(start)
    group.block(us, eu)
    wait_for(lambda: eu.info()["stable_age_ms"] > 6000, 30)
    eu.run("SET s:k 1 PX 4000")
    wait_for(lambda: us("PERSIST", "s:k") == 1)
    group.partition()
    eu.restart()
    eu.run("CONFIG SET maxmemory 16mb; SETRANGE local 13000000 x; SET s:new 1 PX 4000")
    wait_for(lambda: eu.server.info("stats")["expired_keys"] != "0")
    group.heal()
    assert set(group.converge()) == {b"s:k"}


def test_a_silent_site_is_paused_for_a_third_one_that_is_short_of_memory(start):
    eu, us, ap = group = form_group(start, 3, config={"site-timeout": 600_000})
    eu.run("CONFIG SET maxmemory 16mb; SETRANGE local 13000000 x")
    with group.partitioned(ap, silently=True):
        wait_for(lambda: us("SET", "s:%s" % os.urandom(8).hex(), 1, "PX", 1) and eu.info()["stable_age_ms"] > 3000
                 and int(eu.server.info("stats")["expired_keys"]) > 20)
    assert group.converge() == {}


def test_an_expired_key_that_the_absent_site_has_stays_although_memory_is_short(start):
    eu, us = group = form_group(start)
    eu.run("SET s:extended 1")
    group.converge()
    with group.partitioned():
        wait_until_cut_off(eu, us)
        expiry_ms = int(eu("TIME")[0]) * 1000 + 5000
        assert eu.c.pipeline([["PEXPIREAT", "s:extended", expiry_ms], ["SET", "s:new", 1, "PXAT", expiry_ms]]) == [1, "OK"]
        next_millisecond()
        us.run("PERSIST s:extended")
        eu.run("CONFIG SET maxmemory 16mb; SETRANGE local 13000000 x")
        wait_for(lambda: eu.server.info("stats")["expired_keys"] != "0")
    assert set(group.converge()) == {b"s:extended"}


def test_an_expired_key_stays_for_a_site_that_still_receives(start):
    eu, us = group = form_group(start, config={"maxmemory": "16mb"})
    group.block(us, eu)
    eu.wait_link(us, "down")
    wait_for(lambda: eu.info()["stable_age_ms"] > 6000, 30)
    eu.run("SETRANGE local 13000000 x; SET s:k 1 PX 1")
    began_ms = eu.info()["stable_age_ms"]
    wait_for(lambda: eu.info()["stable_age_ms"] > began_ms + 1000)
    assert eu.server.info("stats")["expired_keys"] == "0"
    group.heal()


def test_expired_keys_that_must_stay_leave_room_for_local_keys(start):
    eu, us = group = form_group(start, config={"maxmemory": "16mb"})
    eu.c.pipeline(["SET", "s:%d" % i, "x" * 8000] for i in range(1000))
    group.converge()
    with group.partitioned():
        eu.wait_link(us, "down")
        eu.c.pipeline(["PEXPIRE", "s:%d" % i, 1] for i in range(1000))
        wait_for(lambda: eu("EXISTS", "s:999") == 0)
        refusal = next(reply for i in range(2000) if (reply := eu("SET", "s:new:%d" % i, "x" * 8000)) != "OK")
        assert code(refusal) == "SITEFULL" and "'us'" in refusal and eu("SET", "local", "x" * 8000) == "OK"
    wait_for(lambda: eu("SET", "s:new", 1) == "OK")


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_a_full_site_stops_the_writes_of_the_others(start, policy):
    group = SiteGroup(start)
    eu, us = group.add(), group.add(config={"maxmemory": "8mb", "maxmemory-policy": policy})
    group.form()
    enable(eu.server, us.server)
    with group.partitioned():
        eu.c.pipeline(["SET", "s:%d" % i, "x" * 100_000] for i in range(100))
    wait_for(lambda: isinstance(reply := eu("SET", "s:more", 1), Error) and code(reply) == "SITEFULL" and "'us'" in reply)
    wait_for(lambda: "site_peer_full" in problems(eu.server) and "memory_near_limit" in problems(us.server))
    assert code(eu("EVAL", "redis.call('INCR', 'calls') redis.call('INCR', KEYS[1])", 1, "s:n")) == "SITEFULL"
    assert eu("EXISTS", "calls") == 0
    assert eu.wait_link(us)["full"] == 1 and eu("SET", "local", 1) == "OK" and us.info()["journal_full_seconds"] == 1
    with group.partitioned():
        wait_for(lambda: eu("SET", "s:more", 1) == "OK")
    assert eu("DEL", *("s:%d" % i for i in range(100))) == 100
    group.converge()
    wait_for(lambda: eu("SET", "s:more", 2) == "OK")


def test_keys_that_fit_only_in_the_tier_cannot_be_shared(start):
    eu = SiteGroup(start).add(config={"tier-mode": "disk", "tier-max-size": "256mb", "maxmemory": "16mb"})
    for batch in range(20):
        assert set(eu.c.pipeline(["SET", "s:%d:%d" % (batch, i), os.urandom(50_000)] for i in range(25))) == {"OK"}
    assert "Raise maxmemory" in eu("SITE", "CREATE", "s:")
    assert eu("CONFIG", "SET", "maxmemory", "64mb") == "OK" and eu("SITE", "CREATE", "s:") == "OK"


def test_a_jump_of_one_clock_does_no_lasting_harm(start):
    group, clock = SiteGroup(start), Clock()
    eu, us = group.add(), group.add(surroundings=[clock])
    group.form()
    enable(us.server)
    us.run("SET s:hits 5 EX 600")
    clock.jump(3600)
    wait_for(lambda: "site_clock_jumped" in problems(us.server))
    assert code(us("INCR", "s:hits")) == "TRYAGAIN"
    us.run("SET s:during 1")
    wait_for(lambda: eu("EXISTS", "s:during"))
    group.wait_links()
    clock.jump(-3600)
    wait_for(lambda: "site_clock_jumped" not in problems(us.server))
    with group.partitioned():
        us.c.pipeline(["SET", "s:deleted", i] for i in range(200))
        next_millisecond()
        eu.run("DEL s:deleted")
    assert set(group.converge()) == {b"s:during", b"s:hits"}


def test_the_correction_of_a_clock_that_was_slow_at_the_start_is_followed(start):
    group, clock = SiteGroup(start), Clock()
    eu, us = group.add(), group.add(surroundings=[clock])
    with group.form().partitioned():
        wait_for(lambda: us.info()["stable_age_ms"] > 7000, 30)
        us.kill(signal.SIGTERM)
        clock.jump(-3600)
        us.restart()
        clock.jump(3600)
        eu.run("SET s:k older")
        next_millisecond()
        us.run("SET s:k newer")
    assert group.converge()[b"s:k"].value == b"newer"


@pytest.mark.parametrize("is_network_late", [False, True])
def test_a_clock_that_is_ahead_at_the_start_does_no_lasting_harm(start, is_network_late):
    group, clock = SiteGroup(start), Clock()
    eu, us = group.add(), group.add(surroundings=[clock])
    group.form()
    us.kill(signal.SIGTERM)
    clock.jump(3600)
    if is_network_late:
        group.partition()
    us.restart()
    enable(us.server)
    if is_network_late:
        wait_for(lambda: int(us.server.info("server")["uptime_in_seconds"]) > 4)
        group.heal()
    wait_for(lambda: "site_clock_jumped" in problems(us.server))
    us.run("SET s:during 1")
    wait_for(lambda: eu("EXISTS", "s:during"))
    clock.jump(-3600)
    wait_for(lambda: "site_clock_jumped" not in problems(us.server))
    with group.partitioned():
        us.run("SET s:deleted 1")
        next_millisecond()
        eu.run("DEL s:deleted")
    assert set(group.converge()) == {b"s:during"}


@pytest.mark.parametrize("returning", [1, 2], ids=["alone", "with another site"])
def test_after_a_long_downtime_the_stamps_follow_the_clock(start, returning):
    group, clocks = SiteGroup(start), [Clock() for _ in range(3)]
    for clock in clocks:
        group.add(surroundings=[clock])
    group.form()
    for site, clock in zip(group, clocks):
        site.kill(signal.SIGTERM)
        clock.jump(3600)
    for site in group[:returning]:
        site.restart()
    for site in group[:returning]:
        enable(site.server)
        wait_for(lambda: site("SET", "s:k", site.name) == "OK")
        wait_for(lambda: "site_clock_jumped" not in problems(site.server))


def test_a_site_whose_clock_is_slow_at_the_start_is_not_ready(start):
    group, clock = SiteGroup(start), Clock()
    eu, us = group.add(), group.add(surroundings=[clock])
    group.form()
    us.kill(signal.SIGTERM)
    eu.run("SET s:k 1")
    clock.jump(-3600)
    with group.partitioned():
        us.restart()
        wait_for(lambda: int(us.server.info("server")["uptime_in_seconds"]) > 4)
    us.wait_link(eu, "stopped", "site-max-clock-skew")
    assert us.info()["service"] == "catching_up"
    clock.jump(3600)
    wait_service(us, "serving")
    wait_for(lambda: us("GET", "s:k") == b"1")


def test_a_jump_of_all_clocks_is_followed(start):
    group, clocks = SiteGroup(start), [Clock(), Clock()]
    for clock in clocks:
        group.add(surroundings=[clock])
    eu, _ = group.form()
    eu.run("SET s:k 1 EX 600")
    group.converge()
    for clock in clocks:
        clock.jump(3600)
    for site in group:
        wait_for(lambda: site("DBSIZE") == 0 and site.info()["stable_age_ms"] < 600_000)


def test_a_replica_that_cannot_apply_the_stream_is_refused(start):
    eu = SiteGroup(start, QUICK).add()
    replica = replica_of(start, eu.server, {**QUICK, "appendonly": "yes"})
    linked(replica)

    def attach(foreign, server):
        assert foreign("REPLCONF", "listening-port", 1) == "OK"
        foreign.send("PSYNC", "?", -1)
        wait_for(lambda: any("port=1,state=online" in line for line in server.info("replication").values()))
    with eu.server.client() as foreign:
        attach(foreign, eu.server)
        assert "could not apply" in eu("SITE", "CREATE", "s:")
    with replica.client() as chained:
        attach(chained, replica)
        wait_for(lambda: eu("SITE", "CREATE", "s:") == "OK")
        wait_for(lambda: replica.info("replication")["connected_slaves"] == "0")
    for words in ["PSYNC", "?", -1], ["SYNC"]:
        with eu.server.client() as foreign:
            assert foreign("REPLCONF", "listening-port", 1) == "OK" and "must run keel" in foreign(*words)
    linked(replica_of(start, replica, {**QUICK, "appendonly": "yes"}))
