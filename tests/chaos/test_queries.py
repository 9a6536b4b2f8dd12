# SPDX-License-Identifier: BSD-3-Clause
"""Runs of tools/chaos --queries. Each test is a ctest entry (tests/ctest_list.cmake)."""
from pathlib import Path

import pytest

from chaos_harness.violation import Check

SMALL_CLUSTER = ["--queries", "--seeds=1", "--set=shards=3", "--set=tls=no", "--set=timing=fast"]


def test_short(chaos):
    assert chaos(*SMALL_CLUSTER, "--actions", "failover_in_reshard,migrate_slots")[0] == 0


def test_long(chaos, drawn_seeds):
    assert chaos("--queries", "--seeds", drawn_seeds(6), "--steps", 9, "--parallel", 3)[0] == 0


@pytest.mark.parametrize("action, check, detail", [
    ("query_one_shard", Check.QUERIES, "TS.MRANGE"),
    ("drop_index", Check.INDEXES, "are missing"),
    ("refuse_queries", Check.CLIENTS, "queries were answered"),
])
def test_control(chaos, tmp_path, action, check, detail):
    status, output = chaos(*SMALL_CLUSTER, "--load", Path(__file__).with_name("sabotage.py"), "--actions", action, "--logs", tmp_path)
    assert status == 1
    assert f"step 1, {action}: {check.value}" in output and detail in output
