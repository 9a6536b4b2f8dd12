# SPDX-License-Identifier: BSD-3-Clause
"""Memory cgroups for benchmarks, version 1 or 2. They are children of this process's cgroup, whose limits still apply."""
import os
import signal
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from .checks import RowFailed

LEAF = "keel-bench-%d" % os.getpid()


def find_own_cgroup() -> Path:
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    paths = {controller: path for _, controllers, path in lines for controller in controllers.split(",")}
    version_1 = "memory" in paths
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        mount, source = (part.split(" ") for part in line.split(" - "))
        if (source[0] == "cgroup" and "memory" in source[2].split(",")) if version_1 else source[0] == "cgroup2":
            own = Path(mount[4], os.path.relpath(paths["memory" if version_1 else ""], mount[3]))
            return own.parent if own.name == LEAF else own
    raise FileNotFoundError("no memory controller is mounted")


def enable_memory_controller(stack: ExitStack, parent: Path) -> None:
    """Version 2 limits only the children of a cgroup that has no processes, so this process moves to a child of its own."""
    control = parent / "cgroup.subtree_control"
    if "memory" in control.read_text().split():
        return
    (parent / LEAF).mkdir()
    stack.callback((parent / LEAF).rmdir)
    (parent / LEAF / "cgroup.procs").write_text("0")
    stack.callback((parent / "cgroup.procs").write_text, "0")
    control.write_text("+memory")
    stack.callback(control.write_text, "-memory")


class MemoryCgroup:
    """Limits memory, including the page cache, and allows no swap. Closing `stack` removes it."""

    def __init__(self, stack: ExitStack, limit: int) -> None:
        try:
            parent = find_own_cgroup()
            self.version_2 = (parent / "cgroup.controllers").exists()
            if self.version_2:
                enable_memory_controller(stack, parent)
            self.path = Path(tempfile.mkdtemp(prefix="keel-bench-", dir=parent))
            stack.callback(self.remove)
            (self.path / ("memory.max" if self.version_2 else "memory.limit_in_bytes")).write_text(str(limit))
            if len(Path("/proc/swaps").read_text().splitlines()) > 1:
                name, value = ("memory.swap.max", 0) if self.version_2 else ("memory.memsw.limit_in_bytes", limit)
                (self.path / name).write_text(str(value))
        except OSError as error:
            raise RowFailed("cannot create a memory cgroup below that of this process (%s). Run as root; with cgroup v2, run "
                            "`systemd-run --scope -p Delegate=yes tools/bench ...`" % error) from None

    def command_prefix(self) -> list[str]:
        """The process joins before the program starts, so that all of its memory is charged."""
        return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self.path / "cgroup.procs")]

    def read_field(self, file: str, field: str) -> int:
        return int(dict(line.split() for line in (self.path / file).read_text().splitlines())[field])

    def anonymous_bytes(self) -> int:
        return self.read_field("memory.stat", "anon" if self.version_2 else "rss")

    def oom_kills(self) -> int:
        return self.read_field("memory.events" if self.version_2 else "memory.oom_control", "oom_kill")

    def remove(self) -> None:
        end = time.monotonic() + 30
        while (pids := (self.path / "cgroup.procs").read_text().split()) and time.monotonic() < end:
            with suppress(ProcessLookupError):
                os.kill(int(pids[0]), signal.SIGKILL)  # the snapshot child of a killed server
            time.sleep(0.01)
        self.path.rmdir()
