# SPDX-License-Identifier: BSD-3-Clause
"""A server without persistence, with one open connection, for benchmarks that write to the socket themselves."""
from contextlib import ExitStack
from typing import Mapping, Optional

from .launcher import Server
from .resp import encode, parse_info, read_reply


class Node(Server):
    def __init__(self, stack: ExitStack, binary: str, *settings: object, environment: Optional[Mapping[str, str]] = None) -> None:
        super().__init__(stack, binary, environment=environment)
        self.start("--dir", self.directory, "--save", "", "--enable-debug-command", "yes", "--repl-diskless-sync-delay", 0, *settings)
        stack.enter_context(self.socket)
        self.file = stack.enter_context(self.socket.makefile("rb"))

    def is_ready(self) -> bool:
        """Sends no command: a LOADING error would count in INFO's total_error_replies."""
        self.socket = self.connect()
        return True

    def do(self, *arguments: object) -> None:
        self.socket.sendall(encode(arguments))
        read_reply(self.file)

    def info(self, section: str) -> dict[str, str]:
        self.socket.sendall(encode(("INFO", section)))
        size = int(self.file.readline()[1:])
        return parse_info(self.file.read(size + 2).decode())
