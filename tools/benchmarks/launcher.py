# SPDX-License-Identifier: BSD-3-Clause
"""Starts and stops the servers of the benchmarks.

    with ExitStack() as stack:
        server = Server(stack, binary, prefix=on_core(SERVER_CORE))
        server.start("--save", "", "--dir", server.directory)

Invariants:
  1. Closing the stack kills the process and its children, and then removes its temporary directory. This also holds
     if the start fails, and after SIGINT or SIGTERM.
  2. A Server listens on loopback only.
  3. The launcher adds only the address and port. Settings, pinning and environment affect the results, so each benchmark
     states its own.
"""
import os
import signal
import socket
import subprocess
import tempfile
import threading
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Callable, Collection, Mapping, Optional, Sequence

from .checks import RowFailed, wait_until
from .ports import free_port
from .resp import call

LOG_TAIL_LINES = 12


def interrupt_on_sigterm() -> None:
    """Makes SIGTERM raise KeyboardInterrupt, so that stacks are closed. Only the main thread can do that."""
    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, signal.default_int_handler)


def temporary_directory(stack: ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="keel-bench-", ignore_cleanup_errors=True)))


class Process:
    """A program that runs in `directory`, by default a temporary one. Its output is appended to the file `log` there.

    `prefix` is a command that ends by executing the program in the same process, such as taskset.
    """

    timeout_s: float = 60
    poll_s = 0.01
    retried_errors: tuple[type[Exception], ...] = (OSError,)  # in a condition, these mean "not yet"

    def __init__(self, stack: ExitStack, program: str, *, prefix: Sequence[str] = (), environment: Optional[Mapping[str, str]] = None,
                 directory: Optional[Path] = None) -> None:
        interrupt_on_sigterm()
        self.program = os.path.abspath(program) if os.sep in program else program
        self.directory = directory or temporary_directory(stack)
        self.directory.mkdir(exist_ok=True)
        self._prefix = prefix
        self._environment = {**os.environ, **(environment or {})}
        self._child: Optional[subprocess.Popen[bytes]] = None
        stack.callback(self._kill_with_children)

    @property
    def child(self) -> subprocess.Popen[bytes]:
        assert self._child, "the process has not been started"
        return self._child

    @property
    def pid(self) -> int:
        return self.child.pid

    def spawn(self, *arguments: object) -> None:
        """Does not wait. An earlier process must have ended."""
        self._command = [self.program, *map(str, arguments)]
        self.respawn()

    def respawn(self, prefix: Sequence[str] = ()) -> None:
        """Spawns the previous command again, optionally with another prefix."""
        assert self._child is None or self._child.poll() is not None, "the previous process is still running"
        with open(self.directory / "log", "ab") as log:
            command = [*(prefix or self._prefix), *self._command]
            self._child = subprocess.Popen(command, cwd=self.directory, env=self._environment, stdout=log, stderr=log)

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()

    def stop(self, stop_signal: signal.Signals = signal.SIGTERM) -> None:
        self.child.send_signal(stop_signal)
        self.child.wait(self.timeout_s)

    def threads(self) -> list[int]:
        return [int(thread) for thread in os.listdir(f"/proc/{self.pid}/task")]

    def pin_threads(self, core: int) -> None:
        for thread in self.threads():
            os.sched_setaffinity(thread, {core})

    def children(self) -> list[int]:
        pids: list[int] = []
        for thread in self.threads():
            with suppress(FileNotFoundError, ProcessLookupError):  # the thread has exited
                pids += map(int, Path(f"/proc/{self.pid}/task/{thread}/children").read_text().split())
        return pids

    def kill_children(self) -> None:
        for pid in self.children():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def _kill_with_children(self) -> None:
        if self._child is None:
            return
        try:
            self._child.send_signal(signal.SIGSTOP)  # so that it forks no further child
            if self._child.poll() is None:
                self.kill_children()
        finally:
            self.kill()

    def log_tail(self) -> str:
        return "\n".join((self.directory / "log").read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:])

    def failure(self, event: str) -> RowFailed:
        return RowFailed("%s %s. Its log ends with:\n%s" % (self.program, event, self.log_tail()))

    def check_running(self) -> None:
        if self.child.poll() is not None:
            raise self.failure("exited with %d" % self.child.returncode)

    def wait_until(self, what: str, condition: Callable[[], object], timeout_s: Optional[float] = None) -> None:
        wait_while_running([self], what, condition, timeout_s or self.timeout_s, self.poll_s, self.retried_errors)


class Server(Process):
    """keel, or a peer that takes the same options. Other servers override `address_options` and `is_ready`."""

    def __init__(self, stack: ExitStack, binary: str, *, port: Optional[int] = None, prefix: Sequence[str] = (),
                 environment: Optional[Mapping[str, str]] = None, directory: Optional[Path] = None) -> None:
        super().__init__(stack, binary, prefix=prefix, environment=environment, directory=directory)
        self.port = port or free_port()

    def address_options(self) -> Sequence[object]:
        return ("--bind", "127.0.0.1", "--port", self.port)

    def is_ready(self) -> bool:
        return call(self.port, "PING") == "+PONG"

    def spawn(self, *arguments: object) -> None:
        super().spawn(*arguments, *self.address_options())  # last, because a configuration file must be first

    def wait_until_ready(self) -> None:
        self.wait_until(self.program + " to start", self.is_ready)

    def start(self, *arguments: object) -> None:
        self.spawn(*arguments)
        self.wait_until_ready()

    def connect(self, timeout_s: Optional[float] = 600) -> socket.socket:
        return socket.create_connection(("127.0.0.1", self.port), timeout_s)


def wait_while_running(processes: Collection[Process], what: str, condition: Callable[[], object], timeout_s: float = 600,
                       poll_s: float = 0.01, retried_errors: tuple[type[Exception], ...] = (OSError,)) -> None:
    """Waits for the condition, and fails as soon as one of the processes has exited."""
    def is_met() -> object:
        for process in processes:
            process.check_running()
        try:
            return condition()
        except retried_errors:
            return False
    wait_until(what, is_met, timeout_s, poll_s)
