# SPDX-License-Identifier: BSD-3-Clause
"""Each check of tools/chaos fails when its guarantee is broken on real servers, and a run leaves nothing behind."""
import contextlib
import glob
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

from chaos_harness.violation import Check
from keel import wait_for

SMALL = ["--seeds=1", "--set=topology=voters", "--set=persistence=aof", "--set=tls=no", "--set=timing=fast"]


@pytest.mark.parametrize("action, check, detail", [
    ("lose_write", Check.WRITES, "is lost"),
    ("repeat_write", Check.WRITES, "exists 11 times"),
    ("second_primary", Check.PRIMARY, "has 2 primaries"),
    ("diverge_replica", Check.REPLICAS, "differs from"),
    ("stop_persisting", Check.RESTART, "has other data"),
    ("crash", Check.PROCESS, "exited with status -9"),
    ("wrong_type", Check.CLIENTS, "WRONGTYPE"),
    ("stall_voters", Check.AVAILABILITY, "with no fault of the primary"),
    ("withhold_reply", Check.REPLIES, "has not answered"),
])
def test_a_broken_guarantee_is_reported(chaos, tmp_path, action, check, detail):
    status, output = chaos(*SMALL, "--load", Path(__file__).with_name("sabotage.py"), "--actions", action, "--logs", tmp_path)
    assert status == 1
    assert "seed 1 FAILED" in output and f"step 1, {action}" in output
    assert check.value in output and detail in output
    assert "Ready to accept connections" in (tmp_path / "seed-1/n1.log").read_text()


def descendants(pid):
    """Processes and threads may end during the search, so a list that cannot be read counts as empty."""
    children = []
    for thread in glob.glob(f"/proc/{pid}/task/*"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            children += map(int, Path(thread, "children").read_text().split())
    return children + [grandchild for child in children for grandchild in descendants(child)]


def network_namespace(pid):
    try:
        return os.readlink(f"/proc/{pid}/ns/net")
    except OSError:  # the process has ended
        return None


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_a_signal_ends_all_processes(command, tmp_path, number):
    steps = tmp_path / "seed-1/steps.log"
    with subprocess.Popen([*command, *SMALL, "--actions", ",".join(["pause_primary"] * 100), "--logs", tmp_path]) as launcher:
        try:
            wait_for(lambda: steps.exists() and "pause n" in steps.read_text(), 120)
            processes = descendants(launcher.pid)
            namespaces = {network_namespace(pid) for pid in processes} - {None, network_namespace(os.getpid())}
            assert len(namespaces) == 4, "the router and three servers"
            assert "/run/chaos" not in Path("/proc/self/mounts").read_text()
        finally:
            launcher.send_signal(number)
    assert launcher.returncode != 0
    wait_for(lambda: not namespaces & {network_namespace(pid) for pid in processes})


def test_the_summary_counts_forkless_snapshots(chaos):
    status, output = chaos(*SMALL, "--set=snapshot-method=forkless", "--actions", "replica_fails_in_resync")
    assert status == 0
    saves, rewrites, resyncs = map(int, re.search(r"forkless: (\d+) saves, (\d+) AOF rewrites, (\d+) full resyncs", output).groups())
    assert saves + rewrites > 0 and resyncs > 1
    assert "forked: 0 saves, 0 AOF rewrites, 0 full resyncs" in output


def test_faults_of_the_disk_tier(chaos):
    status, output = chaos(*SMALL, "--set=tier=disk", "--actions", "fail_tier_writes,fail_replica_tier_reads")
    assert status == 0
    assert re.search(r"up to [1-9]\d+ cold keys", output)
