# SPDX-License-Identifier: BSD-3-Clause
"""The snapshot method of each node, and the settings that make its snapshots last long enough for faults to hit them."""
import dataclasses
import random
from pathlib import Path

SLOW_DISK = ["--rdb-key-save-delay", "500"]
SLOW_SCAN = ["--slice-delay", "20000"]
SMALL_BUFFER = ["--snapshot-buffer-limit", "4kb"]
FORKLESS = ["--snapshot-method", "forkless"]
VARIANTS: dict[str, list[list[str]]] = {
    "fork": [[], SLOW_DISK],
    "forkless": [FORKLESS, FORKLESS + SLOW_SCAN, FORKLESS + SMALL_BUFFER + SLOW_DISK, FORKLESS + SMALL_BUFFER + SLOW_DISK + SLOW_SCAN],
}


@dataclasses.dataclass(frozen=True)
class SnapshotSettings:
    seed: int
    method: str  # "fork", "forkless" or "mixed"
    server: Path  # the binary under test
    cluster: bool

    def arguments(self, node_name: str, binary: Path) -> list[str]:
        """Command-line arguments, which also apply after an action has replaced the configuration. An older release gets none."""
        if binary != self.server:
            return []
        rng = random.Random(f"{self.seed}/snapshots/{node_name}")
        drawn = rng.choice(list(VARIANTS))
        variants = VARIANTS[drawn if self.method == "mixed" else self.method]
        # In a cluster each of the 16384 slots takes a step, even if it is empty, so a slow scan would last for minutes.
        return rng.choice([variant for variant in variants if not (self.cluster and "--slice-delay" in variant)])
