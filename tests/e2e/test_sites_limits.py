# SPDX-License-Identifier: BSD-3-Clause
"""Sites at the limits of memory, output buffers, the disk and the size of a group."""
import os
import resource
import socket
import time

import pytest

from keel import THREAD_SANITIZED, hang_timeout, keel_only, plain_only, wait_for
from levels import code, faulty_fsync
from site_harness import form_group

pytestmark = keel_only


@pytest.mark.parametrize("policy", ["allkeys-lru", "noeviction"])
@pytest.mark.skipif(THREAD_SANITIZED, reason="this sanitizer makes a site lag by 10 seconds, after which the history counts")
def test_a_range_removal_neither_evicts_nor_refuses_local_keys(start, policy):
    eu, _ = group = form_group(start, config={"maxmemory-policy": policy})
    for batch in range(10):
        eu("EVAL", "for i = 1, 10000 do redis.call('ZADD', KEYS[1], i, ARGV[1] .. ':' .. i) end", 1, "s:z", batch)
    group.wait_until_stable()
    for site in group:
        site.c.pipeline(["SET", "local:%d" % i, "x" * 1000] for i in range(2000))
        wait_for(lambda: int(site.server.info("memory")["used_memory"]) < 14 << 20)
        site.run("CONFIG SET maxmemory 16mb")
    assert eu.c.pipeline([["ZREMRANGEBYSCORE", "s:z", 0, 9999], ["SET", "local", 1]]) == [99_990, "OK"]

    def has_settled(site):
        assert site("SET", "local", 2) == "OK"
        return site("ZCARD", "s:z") == 10 and site.info()["journal_keys"] == 0

    wait_for(lambda: all([has_settled(site) for site in group]))
    assert [site("DBSIZE") for site in group] == [2002, 2002]


def test_a_full_journal_refuses_a_script_that_declares_writes(start):
    eu, _ = group = form_group(start, config={"site-journal-size": "500kb"})
    group.partition()
    eu("SET", "s:large", "x" * 600_000)
    writer = "#!lua\nredis.call('INCR', 'calls') return redis.call('INCR', KEYS[1])"
    assert code(eu("EVAL", writer, 1, "s:n")) == "SITEFULL" and eu("EXISTS", "calls") == 0
    assert eu("EVAL", writer, 1, "local") == 1
    for header in "", "#!lua flags=no-writes\n":
        assert eu("EVAL", header + "return redis.call('STRLEN', KEYS[1])", 1, "s:large") == 600_000


def test_a_local_write_does_not_exempt_a_script_from_a_full_journal(start):
    eu, _ = group = form_group(start, config={"site-journal-size": "500kb"})
    group.partition()
    eu("SET", "s:large", "x" * 600_000)
    writer = "redis.call('INCR', 'calls') return redis.call('INCR', KEYS[1] or 's:n')"
    assert code(eu("EVAL", writer, 1, "s:n")) == "SITEFULL" and eu("EXISTS", "calls") == 0
    refused, other = eu.c.pipeline([["MULTI"], ["EVAL", writer, 1, "s:n"], ["INCR", "calls"], ["EXEC"]])[-1]
    assert (code(refused), other) == ("SITEFULL", 1)
    for header in "", "#!lua\n":
        assert code(eu("EVAL", header + writer, 0)) == "SITEFULL"
    assert eu("EVAL", writer, 1, "local") == 1 and eu("EXISTS", "s:n") == 0


def test_a_script_that_has_written_a_shared_key_finishes(start):
    eu, _ = group = form_group(start, config={"maxmemory": "8mb"})
    group.partition()
    assert eu("EVAL", "for i = 1, 5000 do redis.call('DEL', ARGV[1] .. i) end return 1", 0, "s:" + "x" * 1000) == 1
    assert code(eu("DEL", "s:n")) == "SITEFULL"


@pytest.mark.parametrize("is_partitioned", [False, True])
def test_no_key_is_evicted_for_a_large_record_in_transit(start, is_partitioned):
    eu, us = group = form_group(start, config={"maxmemory": "20mb", "maxmemory-policy": "allkeys-lru"})
    for site in group:
        site.c.pipeline(["SET", i, "x" * 32_000] for i in range(256))
    if is_partitioned:
        group.partition()
        eu.wait_link(us, "down")
    eu("EVAL", "for i = 1, 16 do redis.call('SET', 's:k', ARGV[1]) end", 0, os.urandom(1_000_000))
    if is_partitioned:
        wait_for(lambda: eu.info()["journal_disk_bytes"] > 0)
        group.heal()
    group.converge()
    group.wait_until_stable()
    assert [site("DBSIZE") for site in group] == [257, 257]


def test_merges_wait_for_eviction(start):
    eu, us = group = form_group(start, config={"site-journal-memory": "1mb"})
    us.run("DEBUG POPULATE 200000 local 80")
    limit = int(us.server.info("memory")["used_memory"])
    us.run("CONFIG SET maxmemory %d maxmemory-policy allkeys-random" % limit)
    with group.partitioned():
        eu.c.pipeline(["SET", "s:%d" % i, "x" * 32_000] for i in range(512))
    # In one pipeline, so that eviction cannot catch up in between.
    with us.server.client() as c:
        def keys_after_merge():
            is_merged, count = c.pipeline([["EXISTS", "s:511"], ["DBSIZE"]])
            return is_merged and count
        assert wait_for(keys_after_merge, 30, pause=0.002) < 130_000


@plain_only
def test_an_oversized_frame_stops_the_link(start):
    eu, us = form_group(start)
    # Three zstd frames that declare 1 GB each, with one empty block.
    frames = 3 * (b"\x28\xb5\x2f\xfd\xc0\x00" + (1 << 30).to_bytes(8, "little") + b"\x01\x00\x00")
    for limit, cause in ("1gb", "exceeds twice the client-query-buffer-limit of site 'eu'"), ("2gb", "is corrupt"):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(hang_timeout(10))
            eu("CONFIG", "SET", "client-query-buffer-limit", limit, "site-peer", "us %s:%d" % listener.getsockname())
            with listener.accept()[0] as link:
                link.sendall(b"$%d\r\n%s\r\n" % (len(frames), frames))
                eu.wait_link(us, "stopped", cause)


@pytest.mark.parametrize("end", ["heal", "partition"])
def test_an_automatic_rewrite_waits_while_a_connected_site_is_behind(start, end):
    eu, us = group = form_group(start, config={"site-journal-memory": "1mb"})

    def rewrites():
        return int(eu.server.info("persistence")["aof_rewrites"])

    group.block(eu, us)  # eu still receives, so it expects the journal to shrink
    eu.c.pipeline(["SET", "s:k", "x" * 100_000] for _ in range(20))
    time.sleep(0.3)  # the site checks this ten times per second
    before = rewrites()
    eu.run("CONFIG SET auto-aof-rewrite-min-size 1mb")
    time.sleep(0.5)
    assert rewrites() == before
    getattr(group, end)()
    wait_for(lambda: rewrites() > before)


def test_a_failed_copy_does_not_lift_the_output_limit(start):
    eu, _ = form_group(start, config={"client-output-buffer-limit": "normal 1mb 0 0"})
    eu("SET", "large", "x" * 500_000)
    with eu.server.client() as c:
        assert "no site with this id" in c("SITELINK", "COPY", 1)
        c.send("MGET", *["large"] * 40)
        wait_for(lambda: eu.server.info("stats")["client_output_buffer_limit_disconnections"] == "1")


def test_both_sites_report_an_aof_that_cannot_be_written(start):
    eu, us = group = form_group(start)
    resource.prlimit(us.server.pid, resource.RLIMIT_FSIZE, (1, resource.RLIM_INFINITY))
    eu.run("INCR s:n")
    us.wait_link(eu, "stopped", "this site cannot write its AOF")
    eu.wait_link(us, "stopped", "the other site cannot write its AOF")
    resource.prlimit(us.server.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
    group.wait_links()
    assert group.converge()[b"s:n"].value == b"1"


def test_links_are_compressed(start):
    eu, us = group = form_group(start)
    eu.c.pipeline(["SET", "s:%d" % i, "x" * 10_000] for i in range(200))
    assert len(group.converge()) == 200
    assert 0 < us.wait_link(eu)["received_bytes"] < 200_000


def test_eight_sites_converge(start):
    group = form_group(start, 8)
    with group.partitioned():
        for site in group:
            site.run("INCR s:n; SADD s:names " + site.name)
    keys = group.converge()
    assert keys[b"s:n"].value == b"8" and len(keys[b"s:names"].value) == 8


def test_acknowledged_writes_do_not_wait_in_memory_for_the_fsyncs_of_a_site(start):
    """They may for the regular fsync of everysec, which here takes 5 % of the time."""
    eu, _ = form_group(start)
    unwritten = 0

    def is_written():
        return eu.server.info("persistence")["aof_buffer_length"] == "0"

    with faulty_fsync(eu.server, "delay_enter=50000"):
        for _ in range(100):
            eu("INCR", "s:n")
            if not is_written():
                unwritten += 1
                wait_for(is_written, pause=0.002)  # a stalled fsync counts once, however long it takes
            time.sleep(0.02)
    assert unwritten < 50
