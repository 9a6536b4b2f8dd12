# SPDX-License-Identifier: BSD-3-Clause
"""The options and the sequence of actions that a seed selects."""
import dataclasses
import itertools
import random

from .actions import ACTIONS, crashes, migration
from .actions.registry import Action
from .options import TOPOLOGIES, Options, choose_consistency_options, choose_namespace_options, choose_options, choose_site_options
from .timing import at_default

UPGRADE = ["upgrade_some", "kill_primary", "upgrade_rest"]
SINGLE_SERVER = ["kill_group", "brief_primary_outage", "kill_group"]
RESYNC_FAULTS = ["replica_fails_in_resync"] + ["primary_fails_in_resync"] * 3
FAILOVERS = ["kill_primary", "pause_primary", "partition_primary", "planned_failover", "restart_primary", "kill_primary_of_slow_replica",
             "power_loss"]
RESHARDS = ["reshard_back_and_forth", "failover_in_reshard", "crash_in_reshard", "kill_reshard_target", "add_and_remove_shard"]
SITE_FAULTS = [
    ["partition_site", "partition_two_sites", "partition_site_one_way", "fail_over_in_partition"],
    ["kill_primary", "pause_primary", "partition_primary", "planned_failover", "restart_primary", "block_connections_to_primary",
     "full_primary_disk", "hung_primary_disk", "replica_fails_in_resync"],
    ["site_power_loss", "power_loss_in_partition", "power_loss"],
    ["jump_clocks", "exceed_clock_skew", "delay_sites", "start_with_wrong_clock"],
    ["remove_site", "restart_site_empty", "fill_site", "add_prefix"],
]
SITE_UPGRADE = ["upgrade_site", "fail_over_in_partition", "upgrade_site", "power_loss_in_partition", "upgrade_site", "add_prefix"]
CONTROL_ACTIONS = {"replica-reads": ["partition_replica_from_primary"], "wait": ["partition_primary"]}


@dataclasses.dataclass(frozen=True)
class Plan:
    seed: int
    options: Options
    actions: list[Action]

    @property
    def step_names(self) -> list[str]:
        return [action.name for action in self.actions]


def make_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int, keel: bool, upgrade: bool) -> Plan:
    """`names` replaces the seed's actions. A killed primary follows them: the deployment must still survive that."""
    if upgrade:
        # Older releases cannot replicate over IPv6, and lack these settings.
        fixed = {"ip": "4", "one-address": "no"} | at_default("consistency-election-timeout", "consistency-timeout") | fixed
    if not keel and "topology" not in fixed:
        fixed = fixed | {"topology": ("sentinel", "cluster")[seed % 2]}
    options = choose_options(seed, fixed)
    if options.single:
        raise ValueError("the topology single needs --consistency")
    if names or upgrade:
        return _plan(seed, options, names or UPGRADE + ["kill_primary"])
    drawn = _draw_actions(seed, options, steps, keel) + ([_draw_crash(seed, options)] if keel else [])
    return _plan(seed, options, drawn + ["kill_primary", _draw_resync_fault(seed, options, keel)])


def make_consistency_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int, control: str | None) -> Plan:
    """A plan ends with a primary that is deposed while it still runs, because that is the source of stale reads."""
    options = choose_consistency_options(seed, fixed, control)
    if control or options.single:
        return _plan(seed, options, names or (CONTROL_ACTIONS[control] if control else SINGLE_SERVER))
    last = random.Random(f"{seed}/last").choice(["partition_primary", "pause_primary"])
    return _plan(seed, options, names or _draw_actions(seed, options, steps, keel=True) + [last])


def make_migration_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int, consistency: bool) -> Plan:
    """Each step is one migration. An action is repeated only after all others have run."""
    fixed = {"topology": "cluster-voters" if consistency or seed % 2 == 0 else "cluster"} | fixed
    options = choose_consistency_options(seed, fixed, None) if consistency else choose_options(seed, fixed)
    if not options.cluster:
        raise ValueError("--migrations needs a cluster")
    options = dataclasses.replace(options, migrations=True)
    candidates = [name for name in migration.NAMES if ACTIONS[name].applies(options)]
    random.Random(f"{seed}/migrations").shuffle(candidates)
    return _plan(seed, options, names or [candidates[step % len(candidates)] for step in range(steps)])


def make_namespace_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int) -> Plan:
    """Each step is a failover. In a cluster, every second one is a migration instead, and the first of those has no fault."""
    options = choose_namespace_options(seed, fixed)
    return _plan(seed, options, names or _alternate(random.Random(f"{seed}/namespaces"), options, steps))


def make_query_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int) -> Plan:
    """Failovers, atomic migrations and key-by-key migrations alternate."""
    options = choose_options(seed, {"topology": "cluster" if seed % 2 else "cluster-voters", "tier": "off"} | fixed)
    if not options.cluster:
        raise ValueError("--queries needs a cluster")
    options = dataclasses.replace(options, migrations=True, queries=True)
    return _plan(seed, options, names or _alternate(random.Random(f"{seed}/queries"), options, steps, RESHARDS))


def make_site_plan(seed: int, fixed: dict[str, str], names: list[str], steps: int, upgrade: bool) -> Plan:
    """The kinds of SITE_FAULTS alternate. Consecutive seeds cycle through each kind."""
    options = choose_site_options(seed, fixed)
    names = names or (SITE_UPGRADE if upgrade else [])
    kinds = zip(range(steps), itertools.cycle(SITE_FAULTS))
    drawn = [kind[(seed + seed // 9 + step // len(SITE_FAULTS)) % len(kind)] for step, kind in kinds]
    return _plan(seed, options, names or drawn + (["spill_journals"] if ACTIONS["spill_journals"].applies(options) else []))


def _alternate(rng: random.Random, options: Options, steps: int, *more_kinds: list[str]) -> list[str]:
    kinds = [[name for name in rng.sample(kind, len(kind)) if ACTIONS[name].applies(options)]
             for kind in (FAILOVERS, migration.NAMES, *more_kinds)]
    kinds[1].sort(key=lambda name: name != "migrate_slots")
    cycles = itertools.cycle([itertools.cycle(kind) for kind in kinds if kind])
    return [next(next(cycles)) for _ in range(steps)]


def _draw_actions(seed: int, options: Options, steps: int, keel: bool) -> list[str]:
    candidates = [action for action in ACTIONS.values() if action.weight and action.applies(options) and (keel or not action.keel_only)]
    # Each action draws its own rank, so that a new action leaves most plans unchanged.
    candidates.sort(key=lambda action: random.Random(f"{seed}/{action.name}").expovariate(action.weight))
    return [action.name for action in candidates[:steps]]


def _draw_crash(seed: int, options: Options) -> str:
    """The seeds of a topology cycle through the operator actions."""
    names = [name for name in crashes.NAMES if ACTIONS[name].applies(options)]
    return names[(seed // len(TOPOLOGIES) + seed % len(TOPOLOGIES) * 3) % len(names)]


def _draw_resync_fault(seed: int, options: Options, keel: bool) -> str:
    names = [name for name in RESYNC_FAULTS if ACTIONS[name].applies(options) and (keel or not ACTIONS[name].keel_only)]
    return random.Random(f"{seed}/resync").choice(names)


def _plan(seed: int, options: Options, names: list[str]) -> Plan:
    for name in names:
        if name not in ACTIONS:
            raise ValueError(f"there is no action {name}")
        if not ACTIONS[name].applies(options):
            raise ValueError(f"{name} does not apply to seed {seed} ({options}); see --set and --migrations")
    return Plan(seed, options, [ACTIONS[name] for name in names])
