# SPDX-License-Identifier: BSD-3-Clause
"""Each check of tools/chaos --namespaces fails when its guarantee is broken on real servers."""
from pathlib import Path

import pytest

from chaos_harness.violation import Check

SMALL_GROUP = ["--namespaces", "--seeds=2", "--set=cache-limit=server", "--set=tls=no", "--set=timing=fast"]


@pytest.mark.parametrize("action, check, detail", [
    ("evict_without_namespaces", Check.DURABLE, "lock:"),
    ("refuse_without_namespaces", Check.MEMORY, "OOM"),
    ("lose_feed_entry", Check.FEED, "unseen is 1, but None by the feed"),
])
def test_a_broken_guarantee_is_reported(chaos, tmp_path, action, check, detail):
    status, output = chaos(*SMALL_GROUP, "--load", Path(__file__).with_name("sabotage.py"), "--actions", action, "--logs", tmp_path)
    assert status == 1
    assert f"step 1, {action}: {check.value}" in output and detail in output
