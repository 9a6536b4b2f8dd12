# SPDX-License-Identifier: BSD-3-Clause
"""Attaches strace to a server, to observe or delay its system calls."""
import contextlib
import os
import re
import shutil
import subprocess
import time

import pytest

from keel import wait_for


def needs_strace():
    """The program, on a machine that lets it trace."""
    strace = shutil.which("strace")
    if not strace or subprocess.run([strace, "-o", "/dev/null", "true"], capture_output=True).returncode != 0:
        pytest.skip("no strace, or it may not trace")
    with contextlib.suppress(FileNotFoundError), open("/proc/sys/kernel/yama/ptrace_scope") as f:
        if int(f.read()) > (2 if os.getuid() == 0 else 0):
            pytest.skip("kernel.yama.ptrace_scope does not let strace attach to a server")
    return strace


def wait_until_traced(server):
    wait_for(lambda: all(re.search(r"TracerPid:\s*[1-9]", status) for status in server.thread_files("status")),
             what="strace on every thread")
    time.sleep(0.3)  # strace interrupts a thread just after it has attached to it
    server.wait_until_idle()
