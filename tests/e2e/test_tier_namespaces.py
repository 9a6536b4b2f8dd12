# SPDX-License-Identifier: BSD-3-Clause
"""Values that become hot without a write do not push a namespace over its limit."""
import pytest

import keel
import tiers
from slicing import stat

pytestmark = keel.keel_only
NUMBERS = range(600)


def compressible(number, version=0):
    return tiers.noise(number, version, 100) * 40


def start_with_cold_namespace(start, policy, config):
    """Its values take more than twice its limit when they are hot."""
    server = start({**tiers.ROOMY, "namespace": "limited {move} maxmemory 1mb policy " + policy, **config})
    with server.client() as c:
        for first in NUMBERS[::100]:
            tiers.write(c, range(first, first + 100), compressible)
            tiers.cool_all(c)
        assert c("SET", "other", tiers.noise(0)) == c("SAVE") == "OK"
    return server


@pytest.mark.parametrize("policy, config", [("allkeys-lru", {}), ("noeviction", {"appendonly": "yes"}),
                                            ("noeviction", {"tier-mode": "compress"})], ids=["rdb", "aof", "compress"])
def test_a_namespace_still_fits_after_a_restart(start, policy, config):
    with start_with_cold_namespace(start, policy, config).restart().client() as c:
        assert c("SET", "{move}new", 1) == "OK"
        assert (c("DBSIZE"), stat(c, "evicted_keys"), tiers.tier_of(c, "other")) == (len(NUMBERS) + 2, 0, "memory")
        assert c("CLIENT", "NO-TOUCH", "ON") == "OK"
        tiers.check(c, NUMBERS, compressible)


def test_a_restart_ends_if_the_values_cannot_become_cold(start):
    server = start_with_cold_namespace(start, "noeviction", {})
    server.args += ["--tier-min-value", "5000"]
    with server.restart().client() as c:
        assert c("SET", "{move}new", 1).code == "OOM" and c("DBSIZE") == len(NUMBERS) + 1


def test_reads_do_not_stop_the_writes_of_a_namespace(start):
    with start_with_cold_namespace(start, "noeviction", {}).client() as c:
        tiers.check(c, NUMBERS, compressible)
        assert c("SET", "{move}new", 1) == "OK" and tiers.tier_of(c, tiers.key(0)) == "memory"
