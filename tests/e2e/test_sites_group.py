# SPDX-License-Identifier: BSD-3-Clause
"""Membership, links and restarts of sites, and the faults that users have reported for KeyDB and Riak."""
import pathlib
import random
import shutil
import signal

import pytest

from group import together
from keel import free_port, keel_only, unencrypted_only, wait_for
from levels import call, code
from links import ADMIN, ADMIN_ONLY, authority, require_ipv6, start_tls_only  # noqa: F401
from migrations import wait_until_blocked
from site_harness import WAIT_MS, Site, SiteGroup, form_group, next_millisecond, pairs, start_site
from surroundings import Clock

pytestmark = keel_only


@pytest.fixture(scope="module")
def three_sites(start_for_file):
    return form_group(start_for_file, 3)


@pytest.fixture
def group(three_sites):
    yield three_sites
    three_sites.delete_shared_keys()


def values(group, *sites):
    return {key.decode(): stored.value for key, stored in group.converge(*sites).items()}


def rewrite_aof(site):
    site.run("BGREWRITEAOF")
    wait_for(lambda: all(site.server.info("persistence")["aof_rewrite_" + state] == "0" for state in ("scheduled", "in_progress")))


def test_site_wait_counts_the_sites_that_have_the_write(group):
    eu, us, ap = group
    with group.partitioned(ap):
        assert eu.run(f"SET s:k 1; SITE WAIT 1 {WAIT_MS}; SITE WAIT 2 20") == ["OK", 1, 1]
        assert us("GET", "s:k") == b"1"
        eu.c.send("SITE", "WAIT", 2, 0)
        wait_until_blocked(eu.server, 1)
    assert eu.c.read() == 2
    assert ap("GET", "s:k") == b"1"


def test_a_third_site_forwards_records(group):
    eu, _, ap = group
    group.block(eu, ap)
    eu.run("INCR s:n")
    assert values(group) == {"s:n": b"1"}


def test_site_conflicts_lists_only_concurrent_writes(group):
    eu, us, _ = group
    eu.run("SET s:ordered 1")
    group.converge()
    before = [site.info()["conflicts"] for site in group]
    with group.partitioned():
        eu.run("HSET s:h f a; INCR s:n")
        next_millisecond()
        us.run("HSET s:h f b; INCR s:n; SET s:ordered 2")
    group.converge()
    for site, count in zip(group, before):
        conflict = pairs(site("SITE", "CONFLICTS", 1)[0])
        assert [conflict[name] for name in (b"key", b"member", b"loser", b"winner")] == [b"s:h", b"f", b"eu", b"us"]
        assert site.info()["conflicts"] == count + 1
    eu.run("ACL SETUSER other on nopass ~other:* +site")
    with eu.server.client() as c:
        assert c.pipeline([["AUTH", "other", "any"], ["SITE", "CONFLICTS"]]) == ["OK", []]


@pytest.mark.parametrize("command", ["CREATE other:", "FORGET eu", "FORGET nowhere", "WAIT x 1", "WAIT 1 -1", "CONFLICTS -1", "APPLY x"])
def test_invalid_site_commands(group, command):
    assert code(group[0]("SITE", *command.split())) == "ERR"


def test_a_full_journal_refuses_only_own_writes_to_shared_keys(group):
    eu, us, ap = group
    eu.run("CONFIG SET site-journal-size 1mb")
    with group.partitioned(ap):
        eu.run("SET s:large " + "x" * 2**20)
        wait_for(lambda: str(eu("INCR", "s:n")).startswith("SITEFULL site 'ap' is "))
        us.run("INCR s:n")
        wait_for(lambda: eu.run("SET local 1; GET s:n") == ["OK", b"1"])
    wait_for(lambda: eu("INCR", "s:n") == 2)
    eu.run("CONFIG SET site-journal-size 16gb")


@pytest.mark.parametrize("restarted", [0, 1], ids=["the_deleting_site", "the_site_with_the_key"])
def test_keydb_83_and_390_deleted_keys_stay_deleted_after_a_restart(group, restarted):
    group[1].run("SET s:k 1")
    group.converge()
    with group.partitioned():
        group[0].run("DEL s:k")
        rewrite_aof(group[restarted])
        group[restarted].restart()
    assert values(group) == {}


def test_keydb_111_counters_are_equal_after_a_restart(group):
    for sig in signal.SIGTERM, signal.SIGKILL:
        for site in group:
            site.run("INCR s:n;" * 50 + "SITE WAIT 1 %d" % WAIT_MS)
        group[1].restart(sig)
    assert values(group) == {"s:n": b"300"}


def test_keydb_366_values_are_equal_after_a_partition(group):
    with group.partitioned():
        for site in group:
            next_millisecond()
            site.run("SET s:k " + site.name)
    assert values(group) == {"s:k": b"ap"}


def test_keydb_227_a_restart_sends_no_old_records(group):
    eu, us, _ = group
    for site in group:
        site("SET", "s:" + site.name, random.randbytes(200_000))
    group.converge()
    group.wait_until_stable()

    def received(site):
        return sum(peer["received_bytes"] for peer in site.info()["peers"].values())
    before = received(us)
    eu.restart()
    group.wait_links()
    eu.run("INCR s:n")
    group.converge()
    assert received(eu) + received(us) - before < 200_000


def test_riak_kv_311_tombstones_are_dropped(group):
    group[0].run("; ".join(f"SET s:{i} 1; DEL s:{i}" for i in range(1000)))
    group.converge()
    group.wait_until_stable()
    wait_for(lambda: all(site.info()["journal_bytes"] < 5000 for site in group))


def test_riak_kv_1360_a_delete_merges_with_an_update_of_a_set(group):
    eu, us, _ = group
    eu.run("SADD s:s a b")
    group.converge()
    with group.partitioned():
        eu.run("DEL s:s")
        next_millisecond()
        us.run("SADD s:s c")
    assert values(group) == {"s:s": {b"c"}}


@pytest.fixture(scope="module")
def with_clocks(start_for_file):
    group, clocks = SiteGroup(start_for_file), [Clock(), Clock()]
    for clock in clocks:
        group.add(surroundings=[clock])
    return group.form(), clocks


def test_riak_kv_1725_no_timer_drops_a_tombstone(with_clocks):
    group, clocks = with_clocks
    eu, us = group
    with group.partitioned():
        us.run("SET s:deleted 1")
        next_millisecond()
        eu.run("DEL s:deleted")
        for clock in clocks:
            clock.jump(86400)  # the certificates of the TLS variant last two days
        size = eu.info()["journal_bytes"]
        wait_for(lambda: eu.info()["journal_bytes"] != size, what="a heartbeat")
    assert "s:deleted" not in values(group)


def test_a_clock_that_starts_ahead_stops_the_link_until_the_clocks_agree(with_clocks):
    group, clocks = with_clocks
    eu, us = group
    us.kill(signal.SIGTERM)
    clocks[1].jump(3600)
    with group.partitioned():  # so it cannot compare its clock
        us.restart()
        wait_for(lambda: us("SET", "s:k", 1) == "OK")
    eu.wait_link(us, "stopped", "site-max-clock-skew")
    us.wait_link(eu, "stopped", "site-max-clock-skew")
    assert eu("GET", "s:k") is None
    clocks[0].jump(3600)
    assert values(group)["s:k"] == b"1"
    group.wait_links()


def test_forget_and_leave(start):
    eu, us, ap = group = form_group(start, 3)
    group.block(ap, eu)
    ap.run("SET s:sent 1")
    wait_for(lambda: us("EXISTS", "s:sent"))
    with group.partitioned(ap):
        ap.run("SET s:lost 1")
        eu.run("SET s:k 1; SITE FORGET ap")
        assert set(values(group, eu, us)) == {"s:sent", "s:k"}
        group.wait_until_stable(eu, us)
    ap.wait_link(eu, "stopped", "SITE FORGET")
    assert ap.run("SITE LEAVE; APPEND s:lost 2") == ["OK", 2]
    ap.restart()
    assert ap.info()["state"] == "none" and ap("GET", "s:lost") == b"12"
    assert set(values(group, eu, us)) == {"s:sent", "s:k"}


def test_a_site_restored_from_an_old_backup_is_stopped(start, tmp_path):
    eu, us = group = form_group(start)
    directory = us.server.file("appendonlydir")
    us.kill(signal.SIGTERM)
    shutil.copytree(directory, tmp_path / "backup")
    us.restart()
    us.run("INCR s:n")
    group.converge()
    with group.partitioned():
        us.kill()
        shutil.rmtree(directory)
        shutil.copytree(tmp_path / "backup", directory)
        us.restart()
        us.run("INCRBY s:n 10")
    eu.wait_link(us, "stopped", "after a restore")
    us.wait_link(eu, "stopped", "after a restore")
    assert us("SITE", "WAIT", 1, 20) == 0
    eu.run("SITE FORGET us")
    us.run("SITE JOIN eu DISCARD")
    assert values(group) == {"s:n": b"1"}


def test_a_duplicate_name_and_another_group_are_refused(start):
    eu, us = form_group(start)
    second = start_site(start, "us")
    second.set_peers([eu])
    assert "already has a site 'us'" in second("SITE", "JOIN", "eu")
    second.run("SITE CREATE s:; SET s:k 1")
    eu.set_peers([second])
    eu.wait_link(us, "stopped", "different groups")
    assert eu("EXISTS", "s:k") == 0


def test_links_with_tls_ipv6_and_a_user_that_can_do_nothing_else(start, authority):  # noqa: F811
    require_ipv6()
    ports = {"eu": free_port(), "us": free_port()}
    config = {"appendonly": "yes", "site-peer": ["%s [::1]:%d" % peer for peer in ports.items()], "site-user": "link",
              "site-auth": "secret", "user": ADMIN_ONLY + ["link on >secret -@all +sitelink"]}
    group = SiteGroup(start)
    for name, port in ports.items():
        group.append(Site(name, [start_tls_only(start, authority, {**config, "site-name": name}, "::1", port, ADMIN)]))
    eu, us = group.form()
    with eu.server.client() as link:
        assert link("AUTH", "link", "secret") == "OK"
        for command in ["GET s:n", "SET s:n 1", "SITE FORGET us", "SITE APPLY x", "PSYNC ? -1", "CONFIG GET site-auth"]:
            assert code(link(*command.split())) == "NOPERM", command
    eu.run("ACL SETUSER link resetpass >new; CLIENT KILL USER link; INCR s:n")
    us.wait_link(eu, "down", "WRONGPASS")
    us.run("CONFIG SET site-auth new; INCR s:n")
    assert values(group) == {"s:n": b"2"}


def test_a_failover_keeps_the_journal(start):
    group = SiteGroup(start, {"shutdown-timeout": 0})
    eu, us = group.add(voters=3), group.add()
    group.form()
    us.run("INCR s:n; HSET s:h a 1; SET s:expired 1 PX 1")
    group.converge()
    together(*eu.servers)
    assert call(eu.servers[2], "HGET", "s:h", "a") == b"1"
    with group.partitioned():
        us.run("INCR s:n; SET s:k older")
        next_millisecond()
        eu.run("INCR s:n; SET s:k newer; WAIT 2 %d" % WAIT_MS)
        eu.kill()
        eu.promote(eu.servers[1])
        call(eu.servers[2], "REPLICAOF", "127.0.0.1", eu.server.port)
        eu.run("INCR s:n")
    assert values(group) == {"s:n": b"4", "s:k": b"newer", "s:h": {b"a": b"1"}}
    together(*eu.servers[1:])


def test_a_write_that_misses_an_expired_key_leaves_the_other_sites_value(start):
    eu, us = group = form_group(start, config={"site-local-conditions": "yes"})
    misses = ["GETEX %s EX 99", "EXPIRE %s 99", "PERSIST %s", "HDEL %s f", "SET %s x XX", "ZADD %s XX 1 m", "ZREMRANGEBYRANK %s 0 -1"]
    keys = ["s:%d" % i for i in range(len(misses))]
    with group.partitioned():
        eu.run(";".join("SET %s old PX 300" % key for key in keys))
        next_millisecond()
        us.run(";".join("SET %s new" % key for key in keys))
        wait_for(lambda: eu("EXISTS", *keys) == 0)
        assert not any(eu.run(";".join(miss % key for miss, key in zip(misses, keys))))
    assert [stored.value for stored in group.converge().values()] == [b"new"] * len(keys)


def test_a_key_that_another_site_creates_later_does_not_revive_expired_cells(start):
    eu, us = group = form_group(start)
    with group.partitioned():
        eu.run("HSET s:session user ann; INCRBY s:hits 100; PEXPIRE s:session 20; PEXPIRE s:hits 20")
        wait_for(lambda: eu("EXISTS", "s:session", "s:hits") == 0)
        next_millisecond()
        us.run("HSET s:session seen 1; INCR s:hits")
    assert {key: stored.value for key, stored in group.converge().items()} == {b"s:hits": b"1", b"s:session": {b"seen": b"1"}}


def test_the_output_limit_of_clients_does_not_end_a_link(start):
    eu, us = group = form_group(start, config={"client-output-buffer-limit": "normal 64kb 0 0"})
    assert eu("SET", "s:large", random.Random(1).randbytes(3 << 20)) == "OK"
    assert eu("SITE", "WAIT", 1, WAIT_MS) == 1
    ap = group.add()
    assert ap("SITE", "JOIN", "eu") == "OK"
    assert us("STRLEN", "s:large") == ap("STRLEN", "s:large") == 3 << 20


def test_site_wait_does_not_confirm_a_write_that_a_join_has_discarded(start):
    eu, us = group = form_group(start)
    with us.server.client() as writer:
        with group.partitioned():  # a site that has learned of its removal refuses writes
            eu.run("SITE FORGET us")
            assert writer("SET", "s:k", 1) == "OK"
        us.run("SITE JOIN eu DISCARD")
        assert code(writer("SITE", "WAIT", 1, WAIT_MS)) == "ERR"
        assert writer("SET", "s:k", 2) == "OK" and writer("SITE", "WAIT", 1, WAIT_MS) == 1


def test_the_journal_moves_to_disk_before_it_fills_maxmemory(start):
    eu, _ = group = form_group(start, config={"maxmemory": "24mb"})
    group.partition()
    for _ in range(30):
        eu.run(("SET s:k %s;" % ("x" * 50_000)) * 20)
        wait_for(lambda: eu.info()["journal_memory_bytes"] < 6 << 20)
    assert eu.info()["journal_bytes"] > 24 << 20


def test_a_refused_link_command_does_not_lift_the_output_limit(start):
    server = start({"client-output-buffer-limit": "pubsub 1mb 0 0", "user": "app on >secret &* -@all +subscribe"})
    with server.client() as publisher, server.client() as subscriber:
        assert subscriber("AUTH", "app", "secret") == "OK"
        subscriber("SUBSCRIBE", "news")
        assert subscriber("SITELINK", "FOLLOW", "x").code == "NOPERM"
        assert any(publisher("PUBLISH", "news", "x" * 500_000) == 0 for _ in range(200))


def test_a_returning_site_does_not_expire_what_a_third_site_has_extended(start):
    group, clocks = SiteGroup(start), [Clock() for _ in range(3)]
    eu, us, ap = (group.add(surroundings=[clock]) for clock in clocks)
    group.form().partition(us)
    eu.run("HSET s:cart tea 1; EXPIRE s:cart 600")
    group.converge(eu, ap)
    group.partition()
    assert eu("EXPIRE", "s:cart", 3600) == 1
    for clock in clocks:
        clock.jump(600)
    wait_for(lambda: ap("EXISTS", "s:cart") == 0)
    next_millisecond()
    us.run("HSET s:cart milk 1")
    ap.proxies[us][0].reconnect()
    wait_for(lambda: ap("HEXISTS", "s:cart", "milk") == 1)
    group.heal()
    assert group.converge()[b"s:cart"].value == {b"tea": b"1", b"milk": b"1"}


def test_a_removal_from_an_expired_key_spares_what_another_site_has_created_since(start):
    eu, us = group = form_group(start)
    with group.partitioned():
        eu.run("SADD s:cart old; PEXPIRE s:cart 20")
        wait_for(lambda: eu("EXISTS", "s:cart") == 0)
        next_millisecond()
        us.run("SADD s:cart milk")
        next_millisecond()
        assert eu.run("SREM s:cart old; SADD s:cart tea") == [0, 1]
    assert group.converge()[b"s:cart"].value == {b"milk", b"tea"}


def test_a_site_whose_sponsor_was_removed_before_its_join_arrived_is_refused(start):
    eu, us, ap = group = form_group(start, 3)
    sa = group.add()
    group.partition(eu, sa)
    assert sa("SITE", "JOIN", "eu") == us("SITE", "FORGET", "eu") == "OK"
    us.run("SET s:old 1")
    group.wait_until_stable(us)
    sa.run("SET s:new 1")
    ap.kill()  # while a member is silent, a site looks for joins
    group.heal()
    wait_for(lambda: "site 'sa' has writes from outside the group" in us.server.log())
    assert us("KEYS", "s:*") == [b"s:old"]


@pytest.mark.parametrize("write", ["DEL s:%d", "SREM s:set %d", "HDEL s:%d field"])
def test_removals_of_missing_keys_stay_within_maxmemory(start, write):
    eu, _ = group = form_group(start, config={"maxmemory": "16mb", "maxmemory-policy": "allkeys-lru"})
    eu.run("SET local 1")
    with group.partitioned():
        eu.run("DEL s:first")
        wait_for(lambda: eu.run("DEL s:%d" % random.getrandbits(32)) and eu.info()["journal_full_seconds"] > 0)
        for first in range(0, 150_000, 1000):
            last = eu.c.pipeline((write % i).split() for i in range(first, first + 1000))[-1]
            if last != 0:
                break
        assert code(last) == "SITEFULL" and "half of maxmemory" in last
        assert eu.info()["journal_full_seconds"] == 0 and eu.info()["journal_keys_bytes"] > 8 << 20
        wait_for(lambda: int(eu.server.info("memory")["used_memory"]) < 16 << 20)
        assert eu.run("GET local; SET local 2") == [b"1", "OK"]
    group.wait_until_stable()
    assert eu.info()["journal_keys_bytes"] == 0 and eu("DEL", "s:k") == 0


def test_a_write_that_a_concurrent_ttl_deletes_is_a_conflict(start):
    eu, us = group = form_group(start)
    eu.run("SADD s:cart tea; SADD s:extended tea")
    group.converge()
    with group.partitioned():
        eu.run("PEXPIRE s:extended 1; PEXPIRE s:cart 1")
        wait_for(lambda: eu("EXISTS", "s:cart") == 0)
        next_millisecond()
        us.run("SADD s:cart milk; SADD s:extended milk; EXPIRE s:extended 9999")
    assert list(group.converge()) == [b"s:extended"]
    for site in group:
        wait_for(lambda: site("DBSIZE") == 1)
        lost = [conflict for conflict in map(pairs, site("SITE", "CONFLICTS")) if conflict[b"subject"] == b"value"]
        assert [(one[b"key"], one[b"loser"], one[b"winner"]) for one in lost] == [(b"s:cart", b"us", b"eu")]


def test_a_prefix_that_is_a_pattern_is_refused(start):
    site = start_site(start, "paris")
    assert "not a pattern" in site("SITE", "CREATE", "user:", "cart:*")
    assert site("SITE", "CREATE", "user:", "cart:") == "OK"


@unencrypted_only
def test_a_stored_group_with_a_pattern_as_prefix_loads_with_a_warning(start):
    config = {"rdbchecksum": "no", "rdbcompression": "no"}
    site = start_site(start, "paris", config)
    site.run("SITE CREATE cart:#; SAVE")
    snapshot = pathlib.Path(site.server.file("dump.rdb")).read_bytes()
    assert b"cart:#" in snapshot
    server = start({**config, "site-name": "paris"})
    server.kill()
    server.wait_exit()
    pathlib.Path(server.file("dump.rdb")).write_bytes(snapshot.replace(b"cart:#", b"cart:*"))
    server.expect_exit = False
    server.start().wait_log(r'prefix "cart:\*" of the group of sites is not a pattern')
    assert call(server, "SITE", "LEAVE") == "OK"
