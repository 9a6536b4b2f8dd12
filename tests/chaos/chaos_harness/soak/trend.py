# SPDX-License-Identifier: BSD-3-Clause
"""Decides whether a series of samples grows.

    | warm-up | early | late |      a quarter of the samples, and two halves of the rest

A leak raises both the troughs and the median from the early part to the late one. A sawtooth, such as the size of an AOF, keeps
its troughs, and a spike or a dip leaves the median.
"""
import dataclasses
from collections.abc import Sequence

TROUGH = 0.1
MEDIAN = 0.5


@dataclasses.dataclass(frozen=True)
class Allowance:
    absolute: float
    relative: float = 0


# A replica that has once been primary keeps a connection of each client, and the tier's file grows in segments of 4 MB.
ALLOWANCES = {
    "RSS MB": Allowance(2, 0.15),
    "overhead MB": Allowance(2),
    "keys": Allowance(0, 0.25),
    "descriptors": Allowance(3, 0.25),
    "threads": Allowance(2),
    "disk MB": Allowance(16, 0.1),
}
MIN_JUDGED_PERIODS = 8  # the early and the late part then each span several AOF rewrites and backup snapshots
LATENCY_ALLOWANCES = {"median": Allowance(1, 0.5), "p99": Allowance(20, 1)}  # in ms


def quantile(values: Sequence[float], share: float) -> float:
    return sorted(values)[int(share * len(values))]


def growth(samples: Sequence[float], allowance: Allowance) -> str | None:
    steady = samples[len(samples) // 4:]
    early, late = steady[:len(steady) // 2], steady[len(steady) // 2:]
    levels = [(quantile(early, share), quantile(late, share)) for share in (TROUGH, MEDIAN)]
    if all(after > before * (1 + allowance.relative) + allowance.absolute for before, after in levels):
        return "has grown from {:.1f} to {:.1f}".format(*levels[-1])
    return None
