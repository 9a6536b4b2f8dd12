# SPDX-License-Identifier: BSD-3-Clause
"""One server or Sentinel process on its own host.

The operator's commands use a Unix socket, so partitions and slow links do not affect them.
"""
import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Protocol

import redis  # type: ignore[import]

from . import config, sandbox
from .network import DOMAIN, Network
from .options import Options
from .violation import PATIENCE, Check, CommandFailed, Violation, require
from .volume import Volume

CONFIG_FILE = "node.conf"
Argument = str | int | bytes


class Server(Protocol):
    """A Node, or a Kubernetes pod."""

    def call(self, *arguments: Argument) -> Any: ...

    def pipeline(self, commands: list[tuple[Argument, ...]]) -> list[Any]: ...


class NodeSettings(Protocol):
    """Settings that differ between the nodes of a run."""

    def arguments(self, node_name: str, binary: Path) -> list[str]: ...


class Node:
    def __init__(self, name: str, binary: Path, options: Options, network: Network, logs: Path, sentinel: bool,
                 settings: list[NodeSettings]) -> None:
        self.name = name
        self.binary = binary
        self.volume = Volume(name)
        self.log = logs / f"{name}.log"
        self.host_name = f"{name}.{DOMAIN}"
        self.socket = sandbox.ROOT / f"{name}.sock"
        self.starts = 0
        self.environment: dict[str, str] = {}
        self.stalled = False  # by pause() or hung_disk(), so it need not reply
        self._pauses = 0
        self._options = options
        self._network = network
        self._sentinel = sentinel
        self._settings = settings
        self._process: subprocess.Popen[bytes] | None = None
        self._connection = self._new_connection(PATIENCE / 2)
        self._idle_connections: list[Any] = []

    def __str__(self) -> str:
        return self.name

    @property
    def address(self) -> str:
        return self._network.address(self.name)

    @property
    def endpoint(self) -> str:
        """The host name or the address, whichever the configuration uses."""
        return self.host_name if self._options.names else self.address

    @property
    def started(self) -> bool:
        return self._process is not None

    def is_at(self, host: str) -> bool:
        return host in (self.host_name, self.address)

    def write_config(self, lines: list[str]) -> None:
        (self.volume.path / CONFIG_FILE).write_text("\n".join([f"dir {self.volume.path}", f"unixsocket {self.socket}", *lines, ""]))

    def start(self) -> None:
        """Returns when the node has loaded its files."""
        assert self._process is None
        command = [*self._network.command_prefix(self.name), str(self.binary), str(self.volume.path / CONFIG_FILE)]
        arguments = ["--sentinel"] if self._sentinel else [
            argument for settings in self._settings for argument in settings.arguments(self.name, self.binary)]
        with self.log.open("ab") as log:
            log.write(f"tools/chaos starts {self.binary} {' '.join(arguments)}\n".encode())
            log.flush()
            self._process = subprocess.Popen(command + arguments, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                             cwd=self.volume.path, env=os.environ | self.environment, start_new_session=True)
        self.starts += 1

        def problem() -> str | None:
            self.check_alive(Check.RESTART)
            return f"{self} is loading" if self.info("server" if self._sentinel else "persistence").get("loading") == "1" else None
        require(Check.RESTART, problem)

    def stop(self) -> None:
        assert self._process is not None
        self.check_alive(Check.PROCESS)
        self._process.terminate()
        try:
            status = self._process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            raise Violation(Check.PROCESS, f"{self} does not exit after SIGTERM") from None
        if status != 0:
            raise Violation(Check.PROCESS, f"{self} exited with status {status} after SIGTERM")
        self._forget_process()

    def kill(self) -> None:
        """Also kills the node's child processes, as the end of a container does."""
        assert self._process is not None
        if not self.has_exited():
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        self._forget_process()

    def pause(self) -> None:
        assert self._process is not None
        self._process.send_signal(signal.SIGSTOP)
        self._pauses += 1
        self.stalled = True

    def resume(self) -> None:
        if self._process is not None:
            self._process.send_signal(signal.SIGCONT)
        self.stalled = False

    @contextlib.contextmanager
    def hung_disk(self) -> Iterator[None]:
        """strace holds each thread that calls fsync. The kernel releases them when strace ends, for any reason."""
        assert self._process is not None
        status = Path(f"/proc/{self._process.pid}/status")
        tracer = subprocess.Popen(["strace", "-f", "-qq", "-o", os.devnull, "-e", "trace=fsync,fdatasync",
                                   "-e", "inject=fsync,fdatasync:delay_enter=1000s", "-p", str(self._process.pid)])
        self.stalled = True
        try:
            require(Check.COMMAND, lambda: f"strace has not attached to {self}" if "TracerPid:\t0" in status.read_text() else None)
            yield
        finally:
            tracer.kill()
            tracer.wait()
            self.stalled = False

    @contextlib.contextmanager
    def idle_clients(self, count: int) -> Iterator[None]:
        """At maxclients the operator cannot reconnect, so call() continues on one of these connections after an error."""
        self._idle_connections = [self._new_connection(PATIENCE / 2) for _ in range(count)]
        try:
            for connection in self._idle_connections:
                connection.send_command("PING")
                connection.read_response()
            yield
        finally:
            while self._idle_connections:
                self._idle_connections.pop().disconnect()

    def has_exited(self) -> bool:
        """Whether the process has ended without stop() or kill()."""
        return self._process is not None and self._process.poll() is not None

    def check_alive(self, check: Check) -> None:
        if self._process is not None and self.has_exited():
            last_lines = " | ".join(self.log.read_text(errors="replace").splitlines()[-2:])
            raise Violation(check, f"{self} exited with status {self._process.returncode}: {last_lines}")

    def check_slow_scripts(self) -> None:
        """Clients accept BUSY, because each pause may interrupt one script."""
        count = self.log.read_bytes().count(b"Slow script detected")
        if count > self._pauses:
            raise Violation(Check.COMMAND, f"{self} logged {count} slow scripts, but was paused {self._pauses} times")

    def call(self, *arguments: Argument) -> Any:
        return self.pipeline([arguments])[0]

    def pipeline(self, commands: list[tuple[Argument, ...]]) -> list[Any]:
        try:
            self._connection.connect()
            try:
                self._connection.can_read()
            except redis.ConnectionError:  # Sentinel disconnects all clients of a server whose role it changes
                self._connection.disconnect()
            self._connection.send_packed_command(self._connection.pack_commands(commands))
            return [self._connection.read_response() for _ in commands]
        except (redis.RedisError, OSError) as error:
            self._connection.disconnect()
            if self._idle_connections:
                self._connection = self._idle_connections.pop()
            raise CommandFailed(f"{self}: {' '.join(map(str, commands[0]))[:80]}: {error}") from None

    def call_on_new_connection(self, timeout: float, *arguments: Argument) -> Any:
        """Unlike call(), any thread may use it."""
        connection = self._new_connection(timeout)
        try:
            connection.send_command(*arguments)
            return connection.read_response()
        except (redis.RedisError, OSError) as error:
            raise CommandFailed(f"{self}: {arguments[0]!r}: {error}") from None
        finally:
            connection.disconnect()

    def insist(self, *arguments: Argument) -> None:
        """Repeats a command until it succeeds."""
        def attempt() -> None:
            self.call(*arguments)
        require(Check.COMMAND, attempt)

    def reconfigure(self, name: str, value: Argument) -> None:
        self.insist("CONFIG", "SET", name, value)
        self.insist("CONFIG", "REWRITE")

    def info(self, section: str) -> dict[str, str]:
        return parse_fields(self.call("INFO", section))

    def is_primary(self) -> bool:
        return self.info("replication")["role"] == "master"

    def _new_connection(self, timeout: float) -> Any:
        return redis.UnixDomainSocketConnection(str(self.socket), socket_timeout=timeout, decode_responses=True,
                                                **config.credentials(self._options, "default" if self._sentinel else "admin"))

    def _forget_process(self) -> None:
        self._process = None
        self.stalled = False
        self._connection.disconnect()


def parse_fields(text: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
