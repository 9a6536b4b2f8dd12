# SPDX-License-Identifier: BSD-3-Clause
"""The PID, mount and network namespaces of one seed.

The process that runs a seed is PID 1 of its namespace. When it ends, for any reason, the kernel kills all other processes
there, which releases every mount and network namespace. It is killed when the launcher ends. No cleanup code is needed.
"""
import os
import shutil
import subprocess
from pathlib import Path

ENTER = ["setpriv", "--pdeathsig", "KILL", "unshare", "--pid", "--kill-child", "--mount-proc", "--net"]
PROGRAMS = ("setpriv", "unshare", "nsenter", "mount", "ip", "tc", "openssl", "redis-cli", "strace")
ROOT = Path("/run/chaos")  # on a private tmpfs
HOSTS = ROOT / "hosts"


def execute(*command: str | Path, stdin: str = "") -> None:
    done = subprocess.run(command, input=stdin, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))} failed: {done.stderr.strip()} {stdin}")


def missing_requirement() -> str | None:
    if os.getuid() != 0:
        return "tools/chaos needs root"
    for program in PROGRAMS:
        if not shutil.which(program):
            return f"tools/chaos needs the program {program}"
    probe = ("mount -t tmpfs chaos /run && ip link add name v1 type veth peer name v2 && ip -6 rule add iif v1 blackhole"
             " && tc qdisc add dev v1 root tbf rate 1mbit burst 10k latency 1s")
    try:
        execute(*ENTER, "sh", "-c", probe)
    except RuntimeError as error:
        return f"a sandbox with its own network is not possible here: {' '.join(str(error).rpartition('failed:')[2].split())}"
    return None


def prepare() -> None:
    """Gives the sandbox its own /run and /etc/hosts. No name server is used."""
    if os.getpid() != 1:
        raise RuntimeError("a seed must run in its own namespaces; use tools/chaos")
    execute("mount", "-t", "tmpfs", "chaos", "/run")
    ROOT.mkdir()
    HOSTS.touch()
    execute("mount", "--bind", HOSTS, "/etc/hosts")
    (ROOT / "nsswitch.conf").write_text("hosts: files\npasswd: files\ngroup: files\n")
    execute("mount", "--bind", ROOT / "nsswitch.conf", "/etc/nsswitch.conf")
