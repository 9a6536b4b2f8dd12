# SPDX-License-Identifier: BSD-3-Clause
"""Runs of tools/chaos, with redis-py and ioredis. Each test is a ctest entry (tests/ctest_list.cmake)."""
import os
import subprocess

import pytest

from keel import ROOT, npm_package

LAST_RELEASE = "5ec477f"
SHORT_SEEDS = "1,2,3,4,10"  # one per topology
SHORT_CONSISTENCY_SEEDS = "1,22,73"  # kill_group without and with Sentinel; resharding with lease reads
MIGRATION_SEEDS, MIGRATION_STEPS = range(1, 9), 15


@pytest.fixture
def passes(chaos):
    def run(*arguments):
        status, output = chaos("--ioredis", os.path.join(npm_package("ioredis"), "node_modules/ioredis"), *arguments)
        assert status == 0, output.splitlines()[-1]
    return run


def test_short(passes):
    passes("--seeds", SHORT_SEEDS)


def test_long(passes):
    passes("--seeds", "1-100")


def test_tier(passes):
    passes("--set=tier=disk", "--seeds", "101-120")


def test_consistency_short(passes):
    passes("--consistency", "--steps", 1, "--seeds", SHORT_CONSISTENCY_SEEDS)


def test_consistency_long(passes):
    passes("--consistency", "--seeds", "1-100")


def test_migrations(passes):
    passes("--migrations", "--steps", MIGRATION_STEPS, "--seeds", ",".join(map(str, MIGRATION_SEEDS)), "--parallel", 2)


def test_upgrade(passes):
    """Each topology three times. KEEL_RELEASED_SERVER saves building the older server."""
    older = os.environ.get("KEEL_RELEASED_SERVER") or subprocess.check_output(
        [os.path.join(ROOT, "tools/older_server"), LAST_RELEASE], text=True).strip()
    passes("--seeds", "1-15", "--upgrade-from", older)
