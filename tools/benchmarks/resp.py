# SPDX-License-Identifier: BSD-3-Clause
"""RESP requests and replies on plain sockets, for servers on loopback."""
import socket
from typing import BinaryIO

from .checks import RowFailed

Request = tuple[object, ...]


def encode(arguments: Request) -> bytes:
    parts = [argument if isinstance(argument, bytes) else str(argument).encode() for argument in arguments]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)


def read_reply(file: BinaryIO) -> None:
    """Discards a reply that must not be an error."""
    line = file.readline()
    if line[:1] == b"-" or not line:
        raise RowFailed("the server answered %r" % line)
    if line[:1] == b"$" and line != b"$-1\r\n":
        file.read(int(line[1:]) + 2)
    if line[:1] == b"*":
        for _ in range(int(line[1:])):
            read_reply(file)


def call(port: int, *arguments: object, timeout: float = 10) -> str:
    """Sends a command on a new connection. Returns a bulk string's content, or the line of any other reply."""
    with socket.create_connection(("127.0.0.1", port), timeout) as connection, connection.makefile("rb") as replies:
        connection.sendall(encode(arguments))
        line = replies.readline().decode().rstrip()
        if not line:
            raise ConnectionError("the server on port %d closed the connection" % port)
        return replies.read(int(line[1:])).decode() if line[0] == "$" and line != "$-1" else line


def expect(expected: str, port: int, *arguments: object, timeout: float = 10) -> None:
    reply = call(port, *arguments, timeout=timeout)
    if reply != expected:
        raise RowFailed("%s returned %s instead of %s" % (arguments[0], reply, expected))


def ask(port: int, *arguments: object, timeout: float = 1) -> str:
    """Sends a command on a new connection to a server that may be down. Returns the start of the raw reply, or an empty string."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout) as connection:
            connection.sendall(encode(arguments))
            return connection.recv(65536).decode()
    except OSError:
        return ""


def parse_info(text: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)
