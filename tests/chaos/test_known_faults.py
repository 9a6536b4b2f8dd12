# SPDX-License-Identifier: BSD-3-Clause
"""tools/chaos finds the known faults of a released server with default settings, and the same runs pass on the current one."""
import pytest

from chaos_harness.violation import Check

DEFAULTS = ["--seeds=3", "--set=timing=default", "--set=tls=no", "--set=tier=off"]
VOTERS = ["--set=topology=voters", "--set=persistence=aof"]


@pytest.mark.parametrize("options, action, check, detail", [
    pytest.param([*VOTERS, "--set=persistence=none"], "restart_primary", Check.AVAILABILITY, "is loading", id="election_deadlock"),
    pytest.param(VOTERS, "full_primary_disk", Check.AVAILABILITY, "is a replica (ready)", id="full_disk"),
    pytest.param(VOTERS, "hung_primary_disk", Check.AVAILABILITY, "is a replica", id="hung_disk"),
    pytest.param(VOTERS, "kill_primary_at_maxclients", Check.AVAILABILITY, "is a replica", id="maxclients"),
    pytest.param(["--set=topology=cluster"], "drain_shard_and_kill_target", Check.WRITES, "is lost", id="empty_replica"),
    pytest.param([*VOTERS, "--consistency"], "partition_primary", Check.REPLIES, "has not answered BLPOP", id="blocked_client"),
])
def test_only_the_released_server_fails(chaos, older_server, tmp_path, options, action, check, detail):
    arguments = [*DEFAULTS, *options, "--actions", action, "--logs", tmp_path]
    status, output = chaos(*arguments, "--server", older_server("f4801fab"))
    assert status == 1
    assert f"in step 1, {action}: {check.value}" in output and detail in output
    assert chaos(*arguments)[0] == 0
