# SPDX-License-Identifier: BSD-3-Clause
"""The problems on the metrics port that concern namespaces."""
import pytest

from keel import keel_only, wait_for
from levels import AOF, single_voter
from metrics_port import api, family, monitored, scrape
from namespaces import MB, limit_server, start_with, usage, wait_until_scanned, write

pytestmark = keel_only


def reported(server, problem):
    return [one for one in api(server, "status")["problems"] if one["id"] == problem]


def severities(server, problem):
    return [one["severity"] for one in reported(server, problem)]


def test_the_status_has_the_numbers_of_info(start):
    server = start_with(start, "cache cache: maxmemory 100kb policy allkeys-lru", "1st_jobs job:", config=monitored())
    with server.client() as c:
        assert write(c, "cache:", range(200)) == write(c, "job:", range(3)) == []
        wait_for(lambda: {row.pop("name"): row for row in api(server, "status")["namespaces"]} == usage(c))
        assert list(usage(c)) == ["cache", "1st_jobs", "default"]


@pytest.mark.parametrize("policy, cache, prefix, options", [
    ("noeviction", ["cache cache: policy allkeys-lru"], "cache:", []),
    ("noeviction", ["cache cache: policy volatile-lru"], "cache:", ["EX", 1000]),
    ("allkeys-lru", [], "other:", []),
    ("volatile-lru", [], "other:", ["EX", 1000])])
@pytest.mark.parametrize("db", [0, 1])
def test_full_memory_is_a_problem_once_little_can_be_evicted(start, policy, cache, prefix, options, db):
    server = start_with(start, "orders order: policy noeviction", *["%s db %d" % (line, db) for line in cache],
                        config=monitored({"maxmemory-policy": policy}))
    with server.client() as c, server.client() as cache_client:
        limit_server(c, 4 * MB)
        wait_until_scanned(c)
        assert cache_client("SELECT", db) == "OK"
        assert write(cache_client, prefix, range(6000), *options) == []
        assert sum(space["evicted"] for space in usage(c).values()) > 0
        assert reported(server, "memory_near_limit") == []
        assert write(c, "order:", range(6000))[0].code == "OOM"
        [problem] = reported(server, "memory_near_limit")
        assert "cannot be evicted" in problem["summary"] and "INFO namespaces" in problem["remedy"]
        assert c("CONFIG", "SET", "maxmemory", 2 * MB) == "OK"
        assert severities(server, "memory_near_limit") == ["critical"]


def test_a_namespace_near_its_own_limit_is_a_problem_unless_it_can_evict(start):
    server = start_with(start, "orders order: maxmemory 1mb", "sessions session: maxmemory 1mb policy volatile-lru",
                        "cache cache: maxmemory 1mb policy allkeys-lru", config=monitored())
    with server.client() as c:
        assert write(c, "cache:", range(2000)) == write(c, "session:", range(2000), "EX", 1000) == write(c, "order:", range(500)) == []
        assert reported(server, "namespace_near_limit") == []
        assert c("NAMESPACE", "SET", "orders", "maxmemory", usage(c)["orders"]["bytes"] + 10_000) == "OK"
        assert severities(server, "namespace_near_limit") == ["warning"]
        assert write(c, "order:", range(600)) and write(c, "session:", range(2000, 4000))
        assert [(one["severity"], one["summary"].split("'")[1]) for one in reported(server, "namespace_near_limit")] == [
            ("critical", "orders"), ("critical", "sessions")]
        assert family(scrape(server), "keel_problem")['{problem="namespace_near_limit",severity="critical"}'] == 1
        assert c("FLUSHALL") == "OK"
        assert reported(server, "namespace_near_limit") == []


def test_a_level_that_the_primary_cannot_provide_is_a_problem(start):
    server = start_with(start, "orders order: consistency quorum", config=monitored())
    assert severities(server, "namespace_level_unavailable") == ["critical"]
    with server.client() as c:
        assert c("CONFIG", "SET", "consistency-voters", 1) == c("SET", "order:1", 1) == "OK"
    assert reported(server, "namespace_level_unavailable") == []


def test_strong_writes_to_evictable_keys_are_a_problem(start):
    server = single_voter(start, monitored({**AOF, "maxmemory": "1gb", "maxmemory-policy": "allkeys-lru",
                                            "namespace": "orders order: consistency strong"}))
    with server.client() as c:
        assert c("SET", "order:1", 1) == c("SET", "other", 1) == "OK"
        assert reported(server, "evictable_writes") == []
        assert c("CONSISTENCY", "STRONG", "SET", "other", 1) == "OK"
        assert severities(server, "evictable_writes") == ["warning"]
        assert c("CONFIG", "RESETSTAT") == "OK"
        assert reported(server, "evictable_writes") == []
