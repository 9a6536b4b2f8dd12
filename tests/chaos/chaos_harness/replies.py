# SPDX-License-Identifier: BSD-3-Clause
"""Checks that every request gets a reply, a redirection or a closed connection.

The workload's clients time out and reconnect, which hides a request that the server has forgotten. These clients never time out.
They use the Unix socket, so no network fault can lose a reply, and they accept any reply.
"""
import contextlib
import dataclasses
import itertools
import socket
import threading
from collections.abc import Iterator

from . import config
from .clients import Command
from .consistency.connection import encode
from .deployment import Deployment, Shard
from .node import Node
from .snapshot_load import large_hash
from .time_limits import ALLOWANCE, reply_limit
from .violation import Check, Violation, require, require_within
from .workload import TAGS

TICK_SECONDS = 0.5
# An unknown command follows each request. Its error quotes it in any state of the server, so replies need no parsing.
END_MARKER = "end-of-the-request"


class Request:
    """One command on a connection of its own."""

    def __init__(self, node: Node, setup: list[Command], command: Command) -> None:
        self.node = node
        self.waited_seconds = 0.0  # while the node was running
        self._command = command
        self._tail = b""
        self._socket = socket.socket(socket.AF_UNIX)
        self._socket.setblocking(False)
        try:
            self._socket.connect(str(node.socket))
            self._socket.sendall("".join(map(encode, [*setup, command, (END_MARKER,)])).encode())
        except OSError:
            self._socket.close()

    def __str__(self) -> str:
        return f"{self.node} has not answered {' '.join(map(str, self._command))}"

    def has_ended(self) -> bool:
        try:
            while END_MARKER.encode() not in self._tail and (received := self._socket.recv(1 << 18)):
                self._tail = self._tail[-len(END_MARKER):] + received
        except BlockingIOError:
            return False
        except OSError:
            pass  # closed by the server, or by an earlier call
        self._socket.close()
        return True


@dataclasses.dataclass
class Stream:
    """Requests to one node, one at a time."""
    commands: Iterator[Command]
    request: Request


class ReplyWatch:
    def __init__(self, deployment: Deployment) -> None:
        self.requests = 0
        self._deployment = deployment
        self._options = options = deployment.options
        self._setup: list[Command] = [("AUTH", "admin", config.PASSWORD)] if options.acl else []
        self._setup += [("CONSISTENCY", options.levels[-1])] if options.levels else []
        self._blocked: dict[str, Request] = {}  # by hash tag
        self._streams: list[Stream] = []
        self._overdue = ""

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        """The deployment must be settled when the block begins and when it ends."""
        deployment = self._deployment
        self._streams = []
        for shard in deployment.shards:
            for node in shard.members:
                self.repeat(node, self._commands(shard))
        for tag in TAGS if self._options.cluster else TAGS[:1]:
            self._blocked[tag] = self._send(deployment.shard_of(tag).primary, ("BLPOP", f"{{{tag}}}:blocked", 0))
        ended = threading.Event()
        thread = threading.Thread(target=self._run, args=(ended,), daemon=True)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()
        if self._overdue:
            raise Violation(Check.REPLIES, self._overdue)
        for tag in self._blocked:
            require(Check.PRIMARY, lambda: self._serve_blocked_client(tag))
        _await_replies([*self._blocked.values(), *(stream.request for stream in self._streams)], ALLOWANCE)

    def repeat(self, node: Node, commands: list[Command]) -> None:
        """Adds a client that sends these commands in turn until the step ends."""
        cycle = itertools.cycle(commands)
        self._streams.append(Stream(cycle, self._send(node, next(cycle))))

    def check_deposed(self, node: Node) -> None:
        """A QUORUM or STRONG client must not stay blocked on a replaced primary, even if that is still partitioned."""
        if self._options.levels and not node.stalled:
            _await_replies([request for request in self._blocked.values() if request.node is node], reply_limit(self._options))

    def _commands(self, shard: Shard) -> list[Command]:
        key = self._deployment.probe_key(shard)
        commands: list[Command] = [("HGETALL", large_hash(key)), ("BLPOP", f"{{{key}}}:missing", 1), ("WAIT", 9, 1000),
                                   ("XREAD", "BLOCK", 1000, "STREAMS", f"{{{key}}}:missing", "$"), ("GET", key)]
        # With a level, the reply to a write waits for the voters.
        return [*commands, ("SET", key, 1)] if self._options.levels else commands

    def _send(self, node: Node, command: Command) -> Request:
        self.requests += 1
        return Request(node, self._setup, command)

    def _serve_blocked_client(self, tag: str) -> None:
        key = f"{{{tag}}}:blocked"
        self._deployment.shard_of(tag).primary.pipeline([("RPUSH", key, 1), ("DEL", key)])

    def _run(self, ended: threading.Event) -> None:
        limit = reply_limit(self._options)
        while not ended.wait(TICK_SECONDS):
            for stream in self._streams:
                request = stream.request
                if request.has_ended():
                    if request.node.started:
                        stream.request = self._send(request.node, next(stream.commands))
                elif not request.node.stalled:
                    request.waited_seconds += TICK_SECONDS
                    if request.waited_seconds > limit:
                        self._overdue = f"after {limit:.0f} s, {request}"


def _await_replies(requests: list[Request], seconds: float) -> None:
    require_within(Check.REPLIES, seconds, lambda: next((str(request) for request in requests if not request.has_ended()), None))
