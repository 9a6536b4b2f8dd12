# SPDX-License-Identifier: BSD-3-Clause
"""The options and the sequence of actions that a seed selects."""
import dataclasses
import random

from .actions import ACTIONS
from .actions.registry import Action
from .options import Options, choose_options

UPGRADE = ["upgrade_some", "kill_primary", "upgrade_rest"]


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    options: Options
    actions: list[Action]


def make_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int, keel: bool, upgrade: bool) -> Plan:
    """`names` replaces the seed's actions. A plan ends with a killed primary: the deployment must still survive that."""
    if upgrade:
        fixed = {"ip": "4"} | fixed  # older releases cannot replicate over IPv6
    if not keel and "topology" not in fixed:
        fixed = fixed | {"topology": ("sentinel", "cluster")[seed % 2]}
    options = choose_options(seed, fixed)
    if names:
        for name in names:
            if name not in ACTIONS:
                raise ValueError(f"there is no action {name}")
            if not ACTIONS[name].applies(options):
                raise ValueError(f"{name} does not apply to seed {seed} ({options}); see --set")
    elif upgrade:
        names = UPGRADE + ["kill_primary"]
    else:
        candidates = [action for action in ACTIONS.values() if action.weight and action.applies(options) and (keel or not action.keel_only)]
        # Each action draws its own rank, so that a new action leaves most plans unchanged.
        candidates.sort(key=lambda action: random.Random(f"{seed}/{action.name}").expovariate(action.weight))
        names = [action.name for action in candidates[:steps]] + ["kill_primary"]
    return Plan(seed, options, [ACTIONS[name] for name in names])
