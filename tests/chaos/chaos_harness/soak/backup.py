# SPDX-License-Identifier: BSD-3-Clause
"""One keel-backup process for the whole run, and restores of its archive into a new server."""
import shutil

import backups  # type: ignore[import]

from ..node import Node
from ..violation import Check, Violation, require
from ..workload import read_contents
from .deployment import ShopCluster, address_of, check_permissions, login_options
from .service import difference
from .shop import Checkpoint

# The defaults are a day and a week. With these, the archive reaches its final size during the warm-up.
RETENTION = ["--base-interval", "120s", "--keep", "120s"]


class Backup:
    def __init__(self, cluster: ShopCluster) -> None:
        self._cluster = cluster
        self.directory = cluster.logs / "backup"
        self.directory.mkdir()
        self.archive = backups.Archive(self.directory)
        self.archive.encrypt()
        nodes = [argument for node in cluster.primaries for argument in ("--cluster", address_of(node))]
        self.writer = self.archive.run(*nodes, *RETENTION, *login_options("backup"), interval=None, wait=False)
        self._await(backups.now())
        self._first_objects = set(self.archive.objects("*/base-*"))

    def expired_objects(self) -> int:
        return len(self._first_objects - set(self.archive.objects()))

    def check_restore(self, checkpoint: Checkpoint) -> None:
        self._await(checkpoint.time_ms)
        node = self._cluster.new_node()
        node.write_config(self._cluster.standalone_template(node))
        node.start()
        done = self.archive.command("restore", "--at", backups.time_text(checkpoint.time_ms), "--into", address_of(node),
                                    *login_options("restore"), status=None)
        check_permissions(node)
        if done.returncode != 0:
            raise Violation(Check.BACKUP, done.stdout + done.stderr)
        _compare(node, checkpoint)
        node.kill()
        self._cluster.discard(node)
        shutil.rmtree(self._cluster.directory_of(node))

    def _await(self, time_ms: int) -> None:
        def problem() -> str | None:
            status = self.archive.status()
            return None if status.get("newest", "") >= backups.time_text(time_ms) else f"the archive is behind: {status}"
        require(Check.BACKUP, problem)


def _compare(node: Node, checkpoint: Checkpoint) -> None:
    problems = {service.name: service.data_problem([node], expected) for service, expected in checkpoint.services.items()}
    ledger = {tag: read_contents(node, tag) for tag in checkpoint.ledger}
    for contents in *ledger.values(), *checkpoint.ledger.values():
        contents.keys.sort()
    problems["ledger"] = difference(checkpoint.ledger, ledger)
    if any(problems.values()):
        raise Violation(Check.BACKUP, "\n".join(f"{name}: {problem}" for name, problem in problems.items() if problem))
