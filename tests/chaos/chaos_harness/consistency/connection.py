# SPDX-License-Identifier: BSD-3-Clause
"""A RESP2 connection that never repeats a request and keeps the text of errors, and what each error says about a write."""
import functools
import socket
import ssl
from typing import Any

from .. import config
from ..clients import Command
from ..options import Options

# After these errors nothing was done (docs/reference/errors.md). BUSY follows a pause that began during a script.
REFUSALS = {"NOREPLICAS", "READONLY", "MOVED", "ASK", "TRYAGAIN", "LOADING", "CLUSTERDOWN", "MASTERDOWN", "BUSY"}
# After these the outcome is unknown.
UNKNOWN_OUTCOMES = {"UNCERTAIN", "MISCONF"}


class ServerError(Exception):
    @property
    def code(self) -> str:
        return str(self).partition(" ")[0]

    @property
    def expected(self) -> bool:
        """Whether a fault, a failover or a migration explains it."""
        return self.code in REFUSALS | UNKNOWN_OUTCOMES or str(self).startswith("ERR max number of clients")


@functools.cache
def _tls_context() -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=config.CERTIFICATE)
    context.check_hostname = False
    context.load_cert_chain(config.CERTIFICATE, config.KEY)
    return context


def encode(command: Command) -> str:
    return f"*{len(command)}\r\n" + "".join(f"${len(text)}\r\n{text}\r\n" for text in map(str, command))


class Connection:
    """All text is ASCII. After an OSError the connection must be closed."""

    def __init__(self, options: Options, host: str, timeout_seconds: float, setup: list[Command]) -> None:
        self.host = host
        self._socket = socket.create_connection((host, config.PORT), timeout_seconds)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if options.tls:
            self._socket = _tls_context().wrap_socket(self._socket)
        self._input = self._socket.makefile("rb")
        try:
            for command in setup:
                self.call(*command)
        except (OSError, ServerError):
            self.close()
            raise

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def call(self, *command: str | int) -> Any:
        return self.pipeline([command])

    def pipeline(self, commands: list[Command]) -> Any:
        """Returns the last reply. If that is an error, or an array with one, raises the error."""
        self._socket.sendall("".join(map(encode, commands)).encode())
        replies = [self._read_reply() for _ in commands]
        last = replies[-1]
        errors = [reply for reply in (last if isinstance(last, list) else [last]) if isinstance(reply, ServerError)]
        if errors and errors[0].code == "EXECABORT":  # the cause is the error of a queued command, or is quoted
            first = next(reply for reply in replies if isinstance(reply, ServerError))
            raise ServerError(str(first).removeprefix("EXECABORT Transaction discarded because of: "))
        if errors:
            raise errors[0]
        return last

    def _read_reply(self) -> Any:
        line = self._input.readline().decode()
        if not line.endswith("\r\n"):
            raise ConnectionError("the server closed the connection")
        marker, text = line[0], line[1:-2]
        if marker in "+-":
            return text if marker == "+" else ServerError(text)
        number = int(text)
        if marker == ":":
            return number
        if number < 0:
            return None
        if marker == "*":
            return [self._read_reply() for _ in range(number)]
        data = self._input.read(number + 2)
        if len(data) < number + 2:
            raise ConnectionError("the server closed the connection")
        return data[:-2].decode()
