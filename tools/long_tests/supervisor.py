# SPDX-License-Identifier: BSD-3-Clause
"""supervisor.py SECONDS COMMAND...: runs the command, and leaves none of its processes behind.

After SECONDS, on SIGTERM or SIGINT, or when the parent dies, the command's process group gets SIGINT, so that a test can
remove its mounts and cgroups. All descendants are then killed. This process is a subreaper, so they include daemons.
"""
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

ENDED = 124  # the exit status if the command did not end on its own
GRACE_S = 10
PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT, signal.SIGHUP}


def list_children() -> list[int]:
    children = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            if int(stat.read_bytes().rpartition(b")")[2].split()[1]) == os.getpid():
                children.append(int(stat.parent.name))
    return children


def kill_descendants() -> None:
    """The children of a killed process become ours. The PID of our own child is not reused until we reap it."""
    while children := list_children():
        for child in children:
            os.kill(child, signal.SIGKILL)
        for child in children:
            os.waitpid(child, 0)


def wait_for_exit(command: "subprocess.Popen[bytes]", limit_s: float, stop_signals: set[signal.Signals]) -> bool:
    """False after the limit or a signal. Orphans are reaped at once: tests wait until a daemon's PID has disappeared."""
    end = time.monotonic() + limit_s
    while True:
        while command.returncode is None and (exited := os.waitpid(-1, os.WNOHANG))[0]:
            if exited[0] == command.pid:
                command.returncode = os.waitstatus_to_exitcode(exited[1])
        if command.returncode is not None or time.monotonic() >= end:
            return command.returncode is not None
        received = signal.sigtimedwait({signal.SIGCHLD, *stop_signals}, max(0, min(end - time.monotonic(), 3600)))
        if received and received.si_signo in stop_signals:
            return False


def restore_signals() -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell's background job ignores it
    signal.pthread_sigmask(signal.SIG_SETMASK, [])


def main() -> int:
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *STOP_SIGNALS})
    libc = ctypes.CDLL(None)
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM)
    command = subprocess.Popen(sys.argv[2:], start_new_session=True, preexec_fn=restore_signals)
    has_exited = wait_for_exit(command, float(sys.argv[1]), STOP_SIGNALS)
    if not has_exited:
        os.killpg(command.pid, signal.SIGINT)
        wait_for_exit(command, GRACE_S, set())
    kill_descendants()
    if not has_exited:
        return ENDED
    return command.returncode if command.returncode >= 0 else 128 - command.returncode


if __name__ == "__main__":
    sys.exit(main())
