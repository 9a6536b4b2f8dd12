# SPDX-License-Identifier: BSD-3-Clause
"""The launcher of tools/benchmarks leaves no process and no directory behind."""
import contextlib
import os
import pathlib
import subprocess
import sys

import pytest

import keel

TOOLS = os.path.join(keel.ROOT, "tools")
sys.path.append(TOOLS)
from benchmarks.checks import RowFailed  # noqa: E402
from benchmarks.launcher import Process, Server  # noqa: E402
from benchmarks.side_by_side import times  # noqa: E402

pytestmark = keel.keel_only

BENCHMARK = """
import contextlib, sys
from benchmarks.launcher import Server
with contextlib.ExitStack() as stack:
    server = Server(stack, sys.argv[1])
    server.start("--save", "")
    print(server.pid, server.directory, flush=True)
    sys.stdin.read()
"""


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def test_a_failed_start_quotes_the_log():
    with pytest.raises(RowFailed, match="(?s)exited with 1.*no-such-setting"), contextlib.ExitStack() as stack:
        server = Server(stack, keel.BINARY)
        server.start("--no-such-setting", 1)
    assert not server.directory.exists()


def test_a_timeout_kills_the_process_and_its_child():
    with pytest.raises(RowFailed, match="timeout"), contextlib.ExitStack() as stack:
        process = Process(stack, "sh")
        process.spawn("-c", "sleep 600 & wait")
        process.wait_until("the child", process.children)
        [child] = process.children()
        process.wait_until("nothing", lambda: False, timeout_s=0.01)
    assert not is_running(process.pid)
    keel.wait_for(lambda: not is_running(child), what="the end of the child")


def test_sigterm_stops_the_servers():
    with subprocess.Popen([sys.executable, "-B", "-c", BENCHMARK, keel.BINARY], cwd=TOOLS, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as benchmark:
        pid, directory = benchmark.stdout.readline().strip().split(" ", 1)
        assert is_running(pid)
        benchmark.terminate()
        benchmark.wait()
    assert not is_running(pid) and not os.path.exists(directory)


def test_a_failure_in_one_group_ends_all_groups():
    processes = []

    def make(stack):
        process = Process(stack, "sleep")
        process.spawn(600)
        processes.append(process)
        return process

    def once(process):
        if process is processes[0]:
            raise RowFailed("planned")
        return 0.0

    with pytest.raises(RowFailed, match="planned"):
        times(make, once, tries=10**12, groups=3)
    assert not any(is_running(process.pid) for process in processes)
