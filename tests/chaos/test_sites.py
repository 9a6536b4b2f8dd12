# SPDX-License-Identifier: BSD-3-Clause
"""Runs of tools/chaos --sites. Each test is a ctest entry (tests/ctest_list.cmake)."""
from pathlib import Path

import pytest

from chaos_harness.sites import group
from chaos_harness.violation import Check

SMALL_GROUP = ["--sites", "--seeds=1", "--set=third-site=plain", "--set=timing=fast", "--set=tls=no", "--set=io-threads=1"]


@pytest.fixture(autouse=True)
def requirement():
    if missing := group.missing_requirement():
        pytest.skip(missing)


def test_short(chaos):
    assert chaos(*SMALL_GROUP, "--set=journal=disk", "--actions", "spill_journals")[0] == 0


def test_long(chaos, drawn_seeds):
    assert chaos("--sites", "--seeds", drawn_seeds(6), "--steps", 10, "--parallel", 3)[0] == 0


def test_upgrade(chaos, older_server):
    assert chaos("--sites", "--seeds", "1-3", "--parallel", 3, "--upgrade-from", older_server("b2a4c412"))[0] == 0


@pytest.mark.parametrize("action, check", [
    ("repeat_increments", Check.INCREMENTS),
    ("omit_unsent_keys", Check.DELIVERY),
    ("split_transaction", Check.TRANSACTIONS),
    ("diverge_site", Check.SITES),
    ("stop_link", Check.LINKS),
    ("keep_expired_key", Check.HISTORY),
])
def test_control(chaos, tmp_path, action, check):
    status, output = chaos(*SMALL_GROUP, "--load", Path(__file__).with_name("sabotage.py"), "--actions", action, "--logs", tmp_path)
    assert status == 1
    assert f"step 1, {action}: {check.value}" in output
