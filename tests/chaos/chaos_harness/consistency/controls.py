# SPDX-License-Identifier: BSD-3-Clause
"""Clients whose histories the checker must reject (tools/chaos --control)."""
from .connection import ServerError
from .history import INITIAL, Kind, Outcome
from .register_client import Form, RegisterClient, Request


class WaitClient(RegisterClient):
    """The safest use of Redis replication: a write counts only if WAIT reports a majority, and a read only on a primary."""
    KINDS = (Kind.READ, Kind.WRITE)

    def forms(self, kind: Kind) -> list[Form]:
        return [self._get_from_primary if kind is Kind.READ else self._set_and_wait]

    def _get_from_primary(self, request: Request) -> None:
        role, value = request.connection.pipeline([("MULTI",), ("ROLE",), ("GET", request.key), ("EXEC",)])
        request.value = value or INITIAL
        if role[0] != "master":
            raise ServerError("READONLY according to ROLE")

    def _set_and_wait(self, request: Request) -> None:
        request.connection.call("SET", request.key, request.value)
        try:
            replicas = request.connection.call("WAIT", 1, 500)
        except ServerError as error:  # no error of WAIT undoes the write
            raise ServerError(f"UNCERTAIN after {error}") from None
        if replicas < 1:
            request.outcome = Outcome.UNKNOWN
