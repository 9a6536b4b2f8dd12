# SPDX-License-Identifier: BSD-3-Clause
"""The tier of each node. With one, every value is cold after every command."""
import random
from pathlib import Path

from . import sandbox
from .node import Node
from .violation import Check, require

COLD_KEY_FIELDS = {"compress": ["tier_compressed_keys", "tier_uncompressed_keys"], "disk": ["tier_disk_keys"]}


class Tiers:
    def __init__(self, seed: int, mode: str, server: Path) -> None:
        self._seed = seed
        self._mode = mode  # a tier-mode, or "mixed"
        self._server = server  # the binary under test; an older release gets no tier
        self._max_cold_keys = 0

    def arguments(self, node_name: str, binary: Path) -> list[str]:
        mode = self._mode_of(node_name, binary)
        if mode == "off":
            return []
        directory = sandbox.ROOT / f"{node_name}.tier"  # the smallest log could fill the node's volume
        return ["--tier-mode", mode, "--tier-always", "yes", "--tier-max-size", "32mb", "--tier-dir", str(directory)]

    def check(self, nodes: list[Node]) -> None:
        for node in nodes:
            require(Check.TIER, lambda: self._problem(node))

    def summary(self) -> str:
        return f"up to {self._max_cold_keys} cold keys on a node"

    def _mode_of(self, node_name: str, binary: Path) -> str:
        if binary != self._server:
            return "off"
        return random.Random(f"{self._seed}/tier/{node_name}").choice(["off", *COLD_KEY_FIELDS]) if self._mode == "mixed" else self._mode

    def _problem(self, node: Node) -> str | None:
        mode = self._mode_of(node.name, node.binary)
        if mode == "off":
            return None
        info, keys = node.info("tier"), node.call("DBSIZE")
        cold = sum(int(info[name]) for name in COLD_KEY_FIELDS[mode])
        self._max_cold_keys = max(self._max_cold_keys, cold)
        # Streams, large values and hashes with field TTLs stay in memory.
        return f"only {cold} of the {keys} keys of {node} are cold" if cold < keys // 2 else None
