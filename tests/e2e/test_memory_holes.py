# SPDX-License-Identifier: BSD-3-Clause
"""The holes that a script, a transaction or a load leaves stay within `memory-limit`, although the event loop is blocked."""
import pytest

from full_cache import CONFIG, LIMIT, MB, RANDOM, connect, is_oom, peak_bytes, within_the_limit
from group import call, primary, replica_of, restarted, together
from keel import keel_only

pytestmark = keel_only

REPLACE = """
for i = 0, 89999 do if i % 8 > 0 then redis.call('del', i) end end
for i = 1, 130 do redis.call('setbit', 'bits:' .. i, 8000000, 1) end"""
TIERS = [{"tier-mode": "compress"}, {"tier-mode": "disk", "tier-max-size": "1gb"}]


def fill(c, count, size):
    value = RANDOM.randbytes(size)
    for first in range(0, count, 500):
        assert c.pipeline(["SET", first + i, value] for i in range(500)) == ["OK"] * 500


def test_a_script_that_replaces_scattered_values_with_large_ones(start):
    config = {**CONFIG, "memory-limit": 2 * LIMIT}
    server = primary(start, config)
    replica = replica_of(start, server, config)
    with connect(server) as c:
        fill(c, 90_000, 2000)
        together(server, replica)
        with within_the_limit(server, 2 * LIMIT), within_the_limit(replica, 2 * LIMIT):
            assert c("EVAL", REPLACE, 0) is None
            together(server, replica)
    assert call(replica, "DBSIZE") == 11_250 + 130


def test_closing_holes_does_not_renew_the_reserve_of_a_script(start):
    server = start(CONFIG)
    with connect(server) as c, within_the_limit(server):
        assert is_oom(c("EVAL", "local v = string.rep('x', 1000) for i = 1, 300000 do redis.call('set', i, v) end", 0))


@pytest.mark.parametrize("tier", TIERS, ids=["compress", "disk"])
def test_a_snapshot_of_small_and_large_cold_values_loads(start, tier):
    server = start({**CONFIG, **tier})
    with connect(server) as c:
        for i in range(40):
            assert c("SETBIT", "bits:%d" % i, 8 * MB * 8, 1) == 0
        fill(c, 10_000, 8000)
        assert c("SAVE") == "OK"
    server = restarted(server)
    assert call(server, "DBSIZE") == 10_040
    assert peak_bytes(server) < LIMIT
