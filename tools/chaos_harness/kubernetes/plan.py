# SPDX-License-Identifier: BSD-3-Clause
"""The options and the sequence of steps that a seed selects."""
import dataclasses
import random
from pathlib import Path

from .options import KubernetesOptions, choose_options
from .steps import STEPS

FIXED_STEPS = ["rolling_restart", "full_restart", "empty_first_pod"]


@dataclasses.dataclass(frozen=True)
class KubernetesPlan:
    seed: int
    options: KubernetesOptions
    step_names: list[str]


def make_kubernetes_plan(seed: int, directory: Path, fixed: dict[str, str], names: list[str], steps: int) -> KubernetesPlan:
    for name in names:
        if name not in STEPS:
            raise ValueError(f"there is no action {name} with --kubernetes")
    others = [name for name in STEPS if name not in FIXED_STEPS]
    random.Random(f"{seed}/steps").shuffle(others)
    return KubernetesPlan(seed, choose_options(seed, directory, fixed), names or FIXED_STEPS + others[:steps])
