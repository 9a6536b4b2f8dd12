# SPDX-License-Identifier: BSD-3-Clause
"""Runs operator actions and faults on real servers under client load, and checks the result (tests/chaos/README.md).

A seed selects the topology, the features and the actions. It does not fix the timing, so a failure may need several runs to
repeat. Exit status: 0 if all seeds pass, 1 if one fails, 77 if root or a program is missing.
"""
import argparse
import os
import runpy
import signal
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from . import sandbox
from .actions import ACTIONS
from .deployment import is_keel
from .kubernetes import manifests
from .kubernetes.plan import KubernetesPlan, make_kubernetes_plan
from .kubernetes.run import KubernetesRun
from .kubernetes.steps import STEPS
from .launcher import Launcher
from .migration_counts import describe_migrations
from .options import CHOICES, CONSISTENCY_CHOICES, CONTROLS, NAMESPACE_CHOICES, SITE_CHOICES, TOPOLOGIES
from .plan import Plan, make_consistency_plan, make_migration_plan, make_namespace_plan, make_plan, make_query_plan, make_site_plan
from .run import Run
from .sites import group
from .timing import TIMING_CHOICES, at_default

SETTINGS: dict[str, tuple[str, ...]] = {"topology": (*TOPOLOGIES, "single"), **CHOICES, **TIMING_CHOICES, **CONSISTENCY_CHOICES,
                                        **NAMESPACE_CHOICES, **SITE_CHOICES}


def seed_list(text: str) -> list[int]:
    bounds = [part.split("-") for part in text.split(",")]
    return sorted({seed for pair in bounds for seed in range(int(pair[0]), int(pair[-1]) + 1)})


def setting(text: str) -> tuple[str, str]:
    name, _, value = text.partition("=")
    if value not in SETTINGS.get(name, ()):
        raise ValueError(text)
    return name, value


def existing_path(text: str) -> Path:
    if not os.path.exists(text):
        raise argparse.ArgumentTypeError(f"{text} does not exist")
    return Path(text).absolute()


def program(text: str) -> Path:
    if not os.access(text, os.X_OK):
        raise argparse.ArgumentTypeError(f"{text} is not an executable file")
    return Path(text).absolute()


def make_parser() -> argparse.ArgumentParser:
    epilog = ["options for --set:", *(f"  {name}={'|'.join(dict.fromkeys(values))}" for name, values in SETTINGS.items()),
              "", "actions:", *(f"  {name:36}{action.summary}" for name, action in ACTIONS.items()),
              "", "actions with --kubernetes:", *(f"  {name:36}{step.__doc__}" for name, step in STEPS.items())]
    parser = argparse.ArgumentParser("tools/chaos", description=__doc__, epilog="\n".join(epilog),
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--server", type=program, default=str(Path(__file__).parents[3] / "build/release/keel-server"),
        help="keel-server (default: the release build), or valkey-server as a control")
    add("--seeds", type=seed_list, default="1-5", help="for example 7 or 1-100 or 3,8,20-25 (default: 1-5)")
    add("--parallel", type=int, default=5, metavar="N", help="seeds that run at the same time (default: 5)")
    add("--steps", type=int, default=3, metavar="N", help="actions that a seed selects (default: 3)")
    add("--set", type=setting, action="append", default=[], metavar="OPTION=VALUE", help="override an option of the seed")
    add("--actions", type=lambda text: text.split(","), default=[], metavar="A,B", help="run these actions instead of the seed's")
    add("--consistency", action="store_true", help="use QUORUM, STRONG and session tokens, and check linearizability")
    add("--migrations", action="store_true", help="run one atomic slot migration in each step, with a cancel, a fault or a failover")
    add("--namespaces", action="store_true", help="flood a cache namespace beside STRONG orders and locks, and consume a change feed")
    add("--queries", action="store_true", help="compare queries over all shards with one server, through failovers and migrations")
    add("--sites", action="store_true", help="write at three active-active sites, with delay, partitions and clock skew")
    add("--kubernetes", type=existing_path, metavar="DIRECTORY", help="run the pods of packaging/kubernetes/single, voters or "
        "cluster as a kubelet would. --steps actions follow the fixed ones")
    add("--kubernetes-from", type=existing_path, metavar="DIRECTORY", help="with --kubernetes: install these older manifests, with "
        "the server of --upgrade-from if that is given, and begin with a rolling update")
    add("--control", choices=CONTROLS, help="record a history that is not linearizable, so the run must fail: EVENTUAL reads from "
        "replicas, or SET and WAIT through a Sentinel failover (also for redis-server)")
    add("--load", type=existing_path, metavar="FILE", help="a Python file that defines more actions")
    add("--ioredis", type=existing_path, metavar="DIRECTORY", help="node_modules/ioredis; adds a client that uses it")
    add("--upgrade-from", type=program, metavar="SERVER", help="start with this older server, and upgrade node by node")
    add("--logs", type=Path, metavar="DIRECTORY", help="where the logs of failed seeds stay (default: a temporary directory)")
    add("--keep", action="store_true", help="also keep the logs of seeds that pass")
    add("--plan", action="store_true", help="print what the seeds select, and run nothing")
    add("--sandboxed", type=Path, help=argparse.SUPPRESS)
    return parser


def per_seed_arguments(arguments: argparse.Namespace) -> list[str]:
    result = ["--server", str(arguments.server), "--steps", str(arguments.steps)]
    result += [f"--set={name}={value}" for name, value in arguments.set]
    result += ["--actions", ",".join(arguments.actions)] if arguments.actions else []
    result += ["--consistency"] if arguments.consistency else []
    result += ["--migrations"] if arguments.migrations else []
    result += ["--namespaces"] if arguments.namespaces else []
    result += ["--queries"] if arguments.queries else []
    result += ["--sites"] if arguments.sites else []
    result += ["--control", arguments.control] if arguments.control else []
    paths = {"--load": arguments.load, "--ioredis": arguments.ioredis, "--upgrade-from": arguments.upgrade_from,
             "--kubernetes": arguments.kubernetes, "--kubernetes-from": arguments.kubernetes_from}
    return result + [f"{name}={path}" for name, path in paths.items() if path]


def make_plans(arguments: argparse.Namespace) -> Sequence[Plan | KubernetesPlan]:
    keel, fixed = is_keel(arguments.server), dict(arguments.set)
    modes = arguments.consistency, arguments.migrations, arguments.control, arguments.upgrade_from, arguments.kubernetes
    if arguments.kubernetes_from and not arguments.kubernetes:
        raise ValueError("--kubernetes-from needs --kubernetes")
    if arguments.sites:
        other_modes = arguments.consistency, arguments.migrations, arguments.control, arguments.kubernetes
        if not keel or any((*other_modes, arguments.namespaces, arguments.queries, arguments.ioredis)) or \
                fixed.keys() & {*CONSISTENCY_CHOICES, *NAMESPACE_CHOICES}:
            raise ValueError("--sites needs keel-server, and takes no other mode or its options, except --upgrade-from")
        return [make_site_plan(seed, fixed, arguments.actions, arguments.steps, bool(arguments.upgrade_from)) for seed in arguments.seeds]
    if fixed.keys() & SITE_CHOICES.keys():
        raise ValueError(f"the options {', '.join(SITE_CHOICES)} need --sites")
    if arguments.queries:
        if not keel or any(modes) or arguments.namespaces or fixed.keys() & {*CONSISTENCY_CHOICES, *NAMESPACE_CHOICES}:
            raise ValueError("--queries needs the current keel-server on every node, and takes no other mode or its options")
        return [make_query_plan(seed, fixed, arguments.actions, arguments.steps) for seed in arguments.seeds]
    if arguments.namespaces:
        if not keel or any(modes) or fixed.keys() & CONSISTENCY_CHOICES.keys():
            raise ValueError("--namespaces needs the current keel-server on every node, and takes no other mode or its options")
        return [make_namespace_plan(seed, fixed, arguments.actions, arguments.steps) for seed in arguments.seeds]
    if fixed.keys() & NAMESPACE_CHOICES.keys():
        raise ValueError(f"the option {', '.join(NAMESPACE_CHOICES)} needs --namespaces")
    if arguments.kubernetes:
        if arguments.upgrade_from and not arguments.kubernetes_from:
            raise ValueError("with --kubernetes, --upgrade-from needs the older manifests in --kubernetes-from")
        others = arguments.consistency, arguments.migrations, arguments.control, arguments.ioredis
        if not keel or any(others) or fixed.keys() - {"ip"}:
            raise ValueError("--kubernetes needs keel-server, and takes its configuration from the manifests; only ip can be set")
        return [make_kubernetes_plan(seed, arguments.kubernetes, fixed, arguments.actions, arguments.steps) for seed in arguments.seeds]
    if not keel and fixed.setdefault("snapshot-method", "fork") != "fork":
        raise ValueError("forkless snapshots need keel-server")
    if not keel and fixed.setdefault("tier", "off") != "off":
        raise ValueError("a tier needs keel-server")
    if not keel and fixed.setdefault("one-address", "no") != "no":
        raise ValueError("one address needs keel-server")
    if not keel:
        fixed = at_default("cluster-manual-failover-timeout") | fixed  # Redis lacks it
    is_plain = not arguments.consistency and not arguments.control
    if is_plain and fixed.keys() & CONSISTENCY_CHOICES.keys():
        raise ValueError(f"the options {', '.join(CONSISTENCY_CHOICES)} need --consistency")
    if arguments.migrations:
        if not keel or arguments.upgrade_from or arguments.control:
            raise ValueError("--migrations needs the current keel-server on every node, and has no control")
        return [make_migration_plan(seed, fixed, arguments.actions, arguments.steps, arguments.consistency) for seed in arguments.seeds]
    if is_plain:
        return [make_plan(seed, fixed, arguments.actions, arguments.steps, keel, bool(arguments.upgrade_from)) for seed in arguments.seeds]
    if arguments.upgrade_from or not (keel or arguments.control == "wait"):
        raise ValueError("consistency levels need keel-server on every node")
    return [make_consistency_plan(seed, fixed, arguments.actions, arguments.steps, arguments.control) for seed in arguments.seeds]


def run_sandboxed(plan: Plan | KubernetesPlan, arguments: argparse.Namespace) -> bool:
    if isinstance(plan, KubernetesPlan):
        return KubernetesRun(plan, arguments.server, arguments.kubernetes_from, arguments.upgrade_from, arguments.sandboxed).execute()
    return Run(plan, arguments.server, arguments.upgrade_from, arguments.ioredis, arguments.sandboxed).execute()


def main() -> int:
    parser = make_parser()
    arguments = parser.parse_args()
    if arguments.parallel < 1 or not arguments.seeds:
        parser.error("at least one seed must run")
    if arguments.load:
        runpy.run_path(str(arguments.load))
    try:
        plans = make_plans(arguments)
    except ValueError as error:
        parser.error(str(error))
    if arguments.plan:
        for plan in plans:
            print(f"seed {plan.seed}: {plan.options}: {' '.join(plan.step_names)}")
        return 0
    if arguments.sandboxed:
        return 0 if run_sandboxed(plans[0], arguments) else 1
    missing = sandbox.missing_requirement() or (manifests.missing_requirement() if arguments.kubernetes else None)
    missing = missing or (group.missing_requirement() if arguments.sites else None)
    if missing:
        print(missing)
        return 77
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, frame: sys.exit(128 + received))
    logs = (arguments.logs or Path(tempfile.mkdtemp(prefix="keel-chaos-"))).absolute()
    launcher = Launcher(per_seed_arguments(arguments), logs, arguments.keep)
    failed = launcher.run(plans, arguments.parallel)
    if arguments.migrations or launcher.migrations:
        print(describe_migrations(launcher.migrations))
    print(f"{len(plans) - len(failed)} of {len(plans)} seeds passed" + (f"; failed: {','.join(map(str, failed))}" if failed else ""))
    if not arguments.logs and not any(logs.iterdir()):
        logs.rmdir()
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
