# SPDX-License-Identifier: BSD-3-Clause
"""The timing settings of one run. A setting with its default value is left out of the configuration."""
import dataclasses
import random
from collections.abc import Mapping

MODES = ("default", "varied", "fast")
# The values of each setting. The mode "default" takes the first, "fast" the last, and "varied" draws each setting on its own.
VALUES = {
    "repl-diskless-sync-delay": (5, 7, 1, 1, 0, 0),
    "repl-timeout": (60, 25, 15, 15),
    "repl-ping-replica-period": (10, 1, 3),
    "hz": (10, 5, 25, 10),
    "consistency-election-timeout": (0, 0, 6000, 2000, 1000, 1000, 0),
    "consistency-timeout": (1000, 400, 3000, 1000),
    "consistency-replace-time": (30, 5, 30),
    "cluster-node-timeout": (15000, 5000, 3000, 2000, 2000),
    "cluster-manual-failover-timeout": (5000, 3000, 8000, 5000),
    "cluster-replica-validity-factor": (10, 0),
    "down-after-milliseconds": (30000, 5000, 5000, 3000, 2000, 2000),
    "failover-timeout": (180000, 20000, 8000, 8000),
}
SENTINEL_SETTINGS = ("down-after-milliseconds", "failover-timeout")
TIMING_CHOICES = {"timing": MODES} | {name: tuple(map(str, values)) for name, values in VALUES.items()}


@dataclasses.dataclass(frozen=True)
class Timing:
    changed: Mapping[str, int]

    def __getitem__(self, name: str) -> int:
        return self.changed.get(name, VALUES[name][0])

    def __str__(self) -> str:
        return " ".join(f"{name}={value}" for name, value in self.changed.items()) or "default timing"


def _applies(name: str, topology: str) -> bool:
    if name == "consistency-election-timeout":
        return topology == "voters"
    if name.startswith("consistency-"):
        return topology.endswith(("voters", "single"))
    if name.startswith("cluster-"):
        return topology.startswith("cluster")
    return name not in SENTINEL_SETTINGS or topology.startswith("sentinel")


def at_default(*names: str) -> dict[str, str]:
    """Fixed options that leave these settings out."""
    return {name: str(VALUES[name][0]) for name in names}


def choose_timing(seed: int, topology: str, fixed: Mapping[str, str]) -> Timing:
    mode = fixed.get("timing", "varied" if seed % 3 else "default")
    changed = {}
    for name, values in VALUES.items():
        by_mode = {"default": values[0], "fast": values[-1], "varied": random.Random(f"{seed}/{name}").choice(values)}
        value = int(fixed.get(name, by_mode[mode]))
        if value != values[0] and _applies(name, topology):
            changed[name] = value
    return Timing(changed)
