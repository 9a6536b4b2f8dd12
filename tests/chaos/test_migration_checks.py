# SPDX-License-Identifier: BSD-3-Clause
"""Each check of tools/chaos --migrations fails when its guarantee is broken on real servers."""
from pathlib import Path

import pytest

from chaos_harness.violation import Check

SMALL_CLUSTER = ["--migrations", "--seeds=1", "--set=shards=3", "--set=persistence=none", "--set=tls=no", "--set=timing=fast"]


@pytest.mark.parametrize("action, check, detail", [
    ("lose_migrated_write", Check.WRITES, "is lost"),
    ("repeat_migrated_write", Check.WRITES, "the counter is"),
    ("lose_migrated_ttl", Check.WRITES, "filler:2 have lost their value or their TTL"),
    ("leave_copy", Check.MIGRATIONS, "has 1 keys in slot"),
    ("stall_migration", Check.MIGRATIONS, "in the state"),
])
def test_a_broken_migration_is_reported(chaos, tmp_path, action, check, detail):
    status, output = chaos(*SMALL_CLUSTER, "--load", Path(__file__).with_name("sabotage.py"), "--actions", action, "--logs", tmp_path)
    assert status == 1
    assert f"step 1, {action}: {check.value}" in output and detail in output
