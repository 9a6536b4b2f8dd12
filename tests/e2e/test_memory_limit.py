# SPDX-License-Identifier: BSD-3-Clause
"""Servers stay within the limit of a real cgroup, whatever their clients do. memory_loads.py has the loads and the checks.

By default, a few combinations run. With KEEL_ROUNDS=N, every load runs alone in every deployment, and so do N seeded
combinations in each. test_memory_pool.py has the tests that need no cgroup."""
import os
import random

import pytest

import memory_loads
from keel import SANITIZED, SEED, keel_only, plain_only
from memory_loads import GENERAL, LOADS

pytestmark = [keel_only, plain_only, pytest.mark.skipif(SANITIZED, reason="a sanitizer keeps freed memory")]

ROUNDS = int(os.environ.get("KEEL_ROUNDS", 0))
THREE_QUARTERS = 192, "144mb"
AUTOMATIC = 256, "auto"
QUICK_LOADS = ("unread_pipeline", "huge_exec", "huge_mget", "large_replies", "long_multi", "slow_monitor", "stalled_uploads",
               "stalled_requests", "input_behind_blocked_command", "subscriptions", "script_garbage")


def combination(seed, deployment, names):
    """Half of the combinations have only reads, since a write may evict."""
    chance = random.Random("%d %d %s" % (SEED, seed, deployment))
    names = [name for name in names if deployment in LOADS[name].deployments and (seed % 2 or not LOADS[name].writes)]
    return deployment, chance.sample(names, 3), *chance.choice([THREE_QUARTERS, AUTOMATIC])


def short_cases():
    yield "single", ["unread_pipeline", "huge_exec", "stalled_uploads"], *THREE_QUARTERS
    yield "single", ["reading_pipeline"], *THREE_QUARTERS
    yield "single", ["slow_subscribers_of_one_channel"], *THREE_QUARTERS
    yield "single", ["snapshots_under_writes"], *THREE_QUARTERS
    for deployment in GENERAL:
        yield combination(0, deployment, QUICK_LOADS)


def all_cases():
    for name, load in LOADS.items():
        for deployment in load.deployments:
            yield deployment, [name], *(THREE_QUARTERS if deployment == "single" else AUTOMATIC)
        # Without a maxmemory, a full cache leaves no pool for forty uploads at once, and some of their clients are closed.
        # The tier needs one.
        if load.writes and "single" in load.deployments and name not in ("prompt_uploads", "cold_reads"):
            yield "single", [name], 192, "0"
    for seed in range(ROUNDS):
        for deployment in GENERAL:
            yield combination(seed, deployment, LOADS)


@pytest.mark.parametrize("deployment, loads, megabytes, maxmemory", list(all_cases() if ROUNDS else short_cases()),
                         ids=lambda value: "+".join(value) if isinstance(value, list) else None)
def test_no_process_is_killed_no_read_evicts_and_a_bystander_is_served(start, deployment, loads, megabytes, maxmemory):
    memory_loads.run(start, deployment, loads, megabytes, maxmemory)
