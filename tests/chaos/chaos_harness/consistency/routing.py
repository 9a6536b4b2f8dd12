# SPDX-License-Identifier: BSD-3-Clause
"""The connections of one client, and its choice of a server for each request."""
import contextlib
import random
from collections.abc import Iterator

from .. import config
from ..clients import TIMEOUT_SECONDS, Command
from ..deployment import Deployment
from .connection import Connection, ServerError

DISCOVERY_TIMEOUT_SECONDS = 0.5


def login(user: str) -> list[Command]:
    return [("AUTH", user, config.PASSWORD)]


class Router:
    """Finds primaries as a library does: by redirections in a cluster, otherwise by SENTINEL commands or by ROLE."""

    def __init__(self, deployment: Deployment, setup: list[Command], timeout_seconds: float = TIMEOUT_SECONDS) -> None:
        self.pinned: str | None = None  # if set, this server gets every request
        self._deployment = deployment
        self._setup = setup
        self._timeout_seconds = timeout_seconds
        self._connections: dict[str, Connection] = {}
        self._primaries: dict[str, str] = {}  # by hash tag; a group has one entry, for the empty tag
        self._asked: dict[str, str] = {}

    def route(self, tag: str) -> tuple[str, list[Command]]:
        """The server for the next request, and the commands to send before it."""
        if self.pinned:
            return self.pinned, []
        if tag in self._asked:
            return self._asked.pop(tag), [("ASKING",)]
        return self.primary_of(tag), []

    def primary_of(self, tag: str) -> str:
        if self._entry(tag) not in self._primaries:
            self._primaries[self._entry(tag)] = self._discover()
        return self._primaries[self._entry(tag)]

    @contextlib.contextmanager
    def connect(self, host: str, tag: str) -> Iterator[Connection]:
        """Updates the routes after an error. The connection stays open after an error reply."""
        try:
            if host not in self._connections:
                self._connections[host] = Connection(self._deployment.options, host, self._timeout_seconds, self._setup)
            yield self._connections[host]
        except ServerError as error:
            if error.code in ("MOVED", "ASK"):
                target = str(error).split()[2].rpartition(":")[0]
                (self._primaries if error.code == "MOVED" else self._asked)[tag] = target
            elif error.code != "TRYAGAIN":
                self._forget(host)
            raise
        except OSError:
            if host in self._connections:
                self._connections.pop(host).close()
            self._forget(host)
            raise

    def close(self) -> None:
        while self._connections:
            self._connections.popitem()[1].close()

    def _entry(self, tag: str) -> str:
        return tag if self._deployment.options.cluster else ""

    def _forget(self, host: str) -> None:
        self._primaries = {tag: primary for tag, primary in self._primaries.items() if primary != host}

    def _discover(self) -> str:
        options = self._deployment.options
        host = random.choice(self._deployment.sentinels or self._deployment.servers).endpoint
        if options.cluster:
            return host
        setup = (login("default") if options.acl else []) if options.sentinels else login("plain")
        with contextlib.closing(Connection(options, host, DISCOVERY_TIMEOUT_SECONDS, setup)) as connection:
            if options.sentinels or options.elections:
                address = connection.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", config.GROUP)
            else:
                role = connection.call("ROLE")
                address = [host] if role[0] == "master" else role[1:]
        if not address:
            raise ConnectionError(f"{host} knows no primary")
        return str(address[0])
