# SPDX-License-Identifier: BSD-3-Clause
"""Breaks one guarantee after another in one running shop. The check of each must then fail."""
import contextlib
import dataclasses
import os
import socket
from collections.abc import Callable

import encryption  # type: ignore[import]

from .. import violation
from ..node import Argument
from ..violation import Check, Violation
from .deployment import check_permissions
from .monitor import MB
from .run import Soak

# For each service, a command and the arguments that follow one of its keys.
CORRUPTIONS: dict[str, tuple[Argument, ...]] = {
    "images": ("SETRANGE", 30_000, "x"),
    "cache": ("SET", "another page"),
    "orders": ("HINCRBY", "amount", 1),
    "products": ("JSON.NUMINCRBY", "$.price", 1),
    "sales": ("TS.ADD", 1000, 1),
    "sessions": ("DEL",),
    "jobs": ("HDEL", "returnvalue"),
}


def run_controls(soak: Soak) -> None:
    _restore_another_time(soak)
    soak.check_encryption()
    _expect(soak, soak.monitor.check_coverage, Check.COVERAGE, "evicted_keys")  # nothing has been sampled yet
    _lose_ledger_write(soak)
    _lose_feed_entries(soak)
    _corrupt_data(soak)
    _leak(soak)
    soak.latencies["orders", "median"] = [2, 2, 2, 2, 3, 5, 6, 7]
    _expect(soak, soak.check_latency, Check.FLAT, "orders: the median")
    node = soak.cluster.primaries[0]
    (soak.cluster.directory_of(node) / "plain").write_text(encryption.PLANTED)
    _expect(soak, soak.check_encryption, Check.COVERAGE, "without encryption in plain")
    node.call("ACL", "SETUSER", "operator", "-info")
    _expect(soak, lambda: soak.cluster.run_tool("apply"), Check.COMMAND, "keel-cluster apply")
    _expect(soak, lambda: check_permissions(node), Check.PERMISSIONS, "to operator")
    soak.database.connectors[node].kill()
    _expect(soak, soak.monitor.check_health, Check.PROCESS, f"keel-store {node} exited")


def _expect(soak: Soak, verify: Callable[[], object], check: Check, *details: str) -> None:
    try:
        verify()
    except Violation as found:
        if found.check is not check or not all(detail in str(found) for detail in details):
            raise
        soak.note(f"detected: {str(found).splitlines()[0]:.200}")
    else:
        raise RuntimeError(f"the check that {check.value} has missed {details}")


def _expect_problem(soak: Soak, name: str, detail: str) -> None:
    """A timeout on a loaded machine is not the expected problem, so it is retried."""
    service = next(service for service in soak.shop.services if service.name == name)
    violation.require(Check.SHOP, lambda: None if detail in (service.problem() or "") else f"{name} has missed {detail}")
    patience, violation.PATIENCE = violation.PATIENCE, 0
    _expect(soak, lambda: soak.shop.verify_service(service), Check.SHOP)
    violation.PATIENCE = patience


def _restore_another_time(soak: Soak) -> None:
    """Leaves the clients paused."""
    shop = soak.shop
    with shop.workload.paused():
        earlier = shop.verify()
    shop.workload.await_progress()
    shop.workload.pause()
    soak.backup.check_restore(earlier)
    wrong = dataclasses.replace(earlier, time_ms=shop.verify().time_ms)
    _expect(soak, lambda: soak.backup.check_restore(wrong), Check.BACKUP,
            *(f"{name}: " for name in ("images", "orders", "products", "sales", "sessions", "jobs", "ledger")))


def _lose_ledger_write(soak: Soak) -> None:
    tags = soak.shop.workload.tags
    soak.shop.renew_ledger()
    soak.shop.workload.tags = tags
    _expect(soak, soak.shop.verify_ledger, Check.WRITES, "is lost")


def _lose_feed_entries(soak: Soak) -> None:
    orders = next(service for service in soak.shop.services if service.name == "orders")
    orders.attempt([])
    orders.finish()
    for node in soak.cluster.primaries:
        for stream in node.call("NAMESPACE", "FEEDS", "orders", "billing"):
            node.insist("XTRIM", stream, "MAXLEN", 0)
    _expect_problem(soak, "feed", "without an entry")


def _corrupt_data(soak: Soak) -> None:
    for service in soak.shop.services:
        if service.name in CORRUPTIONS:
            command, *arguments = CORRUPTIONS[service.name]
            node, key = next((node, key) for node in soak.cluster.primaries for key in node.call("KEYS", service.pattern))
            node.insist(command, key, *arguments)
            _expect_problem(soak, service.name, key)
    soak.database.postgres.sql("UPDATE users SET visits = 0 WHERE id = 1")
    _expect_problem(soak, "customers", "user:1 ")
    soak.database.postgres.sql("DELETE FROM pages")
    _expect_problem(soak, "reviews", "is None instead of")


def _leak(soak: Soak) -> None:
    node = soak.cluster.primaries[0]
    with contextlib.ExitStack() as leaked, (soak.cluster.directory_of(node) / "leak").open("wb") as file:
        for number in range(1, 9):
            for _ in range(40):
                leaked.enter_context(socket.socket(socket.AF_UNIX)).connect(str(node.socket))
            node.call("SCRIPT", "LOAD", f"return '{str(number) * 10 * MB}'")
            os.posix_fallocate(file.fileno(), 0, number * 40 * MB)
            soak.monitor.sample()
        file.truncate(0)
    _expect(soak, soak.monitor.check_growth, Check.FLAT,
            *(f"keel-server {node}: {resource}" for resource in ("RSS", "overhead", "descriptors", "disk")))
