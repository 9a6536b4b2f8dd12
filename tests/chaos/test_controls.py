# SPDX-License-Identifier: BSD-3-Clause
"""The checks of --consistency reject the histories of real servers that do not give the guarantee."""
import os
from pathlib import Path

import pytest

from chaos_harness.violation import Check
from keel import PEER

PLAIN = ["--seeds=1", "--set=tls=no", "--set=ip=4", "--set=persistence=none", "--set=timing=fast"]


def assert_rejected(status, output):
    assert status == 1
    assert Check.LINEARIZABLE.value in output


def test_eventual_reads_from_a_replica(chaos, tmp_path):
    status, output = chaos(*PLAIN, "--control=replica-reads", "--logs", tmp_path)
    assert_rejected(status, output)
    assert "EVENTUAL" in output, "the witness has a read from a replica"


@pytest.mark.skipif(not os.path.exists(PEER), reason="needs redis-server")
def test_redis_with_wait_through_a_sentinel_failover(chaos, tmp_path):
    status, output = chaos(*PLAIN, "--control=wait", "--server", PEER, "--logs", tmp_path)
    assert_rejected(status, output)
    assert "in step 1, partition_primary" in output, "the history before the failover is linearizable"


def test_lost_writes_of_a_session(chaos, tmp_path):
    status, output = chaos(*PLAIN, "--consistency", "--load", Path(__file__).with_name("sabotage.py"), "--actions=lose_session_writes",
                           "--logs", tmp_path)
    assert status == 1
    assert f"in step 1, lose_session_writes: {Check.SESSIONS.value}" in output
