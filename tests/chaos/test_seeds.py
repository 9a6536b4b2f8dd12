# SPDX-License-Identifier: BSD-3-Clause
"""Runs of tools/chaos, with redis-py and ioredis. Each test is a ctest entry (tests/ctest_list.cmake)."""
import os

import pytest

from keel import npm_package

SHORT_SEEDS = "1,2,3,4,10"  # one per topology
SHORT_CONSISTENCY_SEEDS = "1,22,73"  # a power loss without and with Sentinel; resharding with lease reads
MIGRATION_STEPS = 15


@pytest.fixture
def passes(chaos):
    def run(*arguments):
        status, output = chaos("--ioredis", os.path.join(npm_package("ioredis"), "node_modules/ioredis"), *arguments)
        assert status == 0, output.splitlines()[-1]
    return run


def test_short(passes):
    passes("--steps", 2, "--seeds", SHORT_SEEDS)


def test_long(passes, drawn_seeds):
    passes("--seeds", drawn_seeds(30), "--parallel", 10)


def test_tier(passes, drawn_seeds):
    passes("--set=tier=disk", "--seeds", drawn_seeds(10))


def test_consistency_short(passes):
    passes("--consistency", "--steps", 1, "--set=consistency-election-timeout=1000", "--seeds", SHORT_CONSISTENCY_SEEDS)


def test_consistency_long(passes, drawn_seeds):
    passes("--consistency", "--seeds", drawn_seeds(100), "--parallel", 10)


def test_migrations(passes, drawn_seeds):
    passes("--migrations", "--steps", MIGRATION_STEPS, "--seeds", drawn_seeds(4), "--parallel", 2)


def test_namespaces(passes, drawn_seeds):
    passes("--namespaces", "--steps", 8, "--seeds", drawn_seeds(4), "--parallel", 2)


def test_upgrade(passes, older_server):
    """Each topology three times. KEEL_RELEASED_SERVER saves building the older server."""
    passes("--seeds", "1-15", "--upgrade-from", os.environ.get("KEEL_RELEASED_SERVER") or older_server("5ec477f"))


def test_upgrade_from_the_previous_release(passes, older_server):
    """Each topology three times, once with the default timing settings."""
    passes("--seeds", "16-30", "--upgrade-from", older_server("f4801fab"))


def test_upgrade_from_version_0_2(passes, older_server):
    """Each topology twice."""
    passes("--seeds", "31-40", "--upgrade-from", older_server("b2a4c412"))


def test_upgrade_of_voters_with_acl_users(passes, older_server):
    """Each topology with voters three times. The replication user keeps the permissions that f4801fab documents."""
    passes("--seeds", "1,2,4,6,7,9,11,12,14", "--set=acl=yes", "--upgrade-from", older_server("f4801fab"))
