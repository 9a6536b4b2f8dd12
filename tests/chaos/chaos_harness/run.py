# SPDX-License-Identifier: BSD-3-Clause
"""Runs one plan inside its sandbox.

Each step runs an action under load, waits until the deployment has settled, pauses the clients and checks the data.
"""
import contextlib
import random
import time
import traceback
from pathlib import Path

from . import checks, config, sandbox
from .actions.registry import Action, Step
from .clients import OneAddressClient, new_redis_py_client
from .cluster import Cluster
from .consistency.suite import ConsistencySuite
from .deployment import Deployment
from .ioredis_client import IoredisClient
from .ledger import Ledger, Promise
from .migration import jobs_of
from .migration_counts import count_migrations, describe_migrations
from .namespaces.suite import NamespaceSuite
from .node import Node, NodeSettings
from .options import Options
from .pace import Pace
from .plan import Plan
from .queries.suite import QuerySuite
from .replies import ReplyWatch
from .sentinel_group import SentinelGroup
from .sites.group import SiteGroup
from .sites.suite import SiteSuite
from .snapshot_load import SnapshotLoad
from .snapshot_settings import SnapshotSettings
from .tiers import Tiers
from .time_limits import repair_seconds
from .violation import Check, CommandFailed, Violation, extend_patience
from .voter_group import VoterGroup
from .workload import TAGS, LedgerWriter, Workload


def promise_after(options: Options, lossless: bool, unplanned_failover: bool, restart: bool) -> Promise:
    """Which writes must exist after a step. A loaded machine can cause an unplanned failover during any action."""
    if options.levels or (lossless and not unplanned_failover):
        return Promise.ACKNOWLEDGED
    if options.voters:
        return Promise.CONFIRMED
    if lossless and restart:
        return Promise.NOTHING  # a second fault: the promoted replica may just have started from old files
    return Promise.CHECKED


class Run:
    def __init__(self, plan: Plan, server: Path, older_server: Path | None, ioredis: Path | None, directory: Path) -> None:
        self._plan = plan
        self._server = server
        self._directory = directory
        self._started = time.monotonic()
        self._stage = "setup"
        self._pace = Pace()
        sandbox.prepare()
        extend_patience(repair_seconds(plan.options))
        if plan.options.tls:
            config.create_certificate()
        snapshot_settings = SnapshotSettings(plan.seed, plan.options.snapshot_method, server, plan.options.cluster)
        self._tiers = Tiers(plan.seed, plan.options.tier, server)
        settings: list[NodeSettings] = [snapshot_settings, self._tiers]
        arguments = plan.options, older_server or server, directory, self._note, settings
        self._deployment: Deployment = (Cluster(*arguments) if plan.options.cluster else SiteGroup(*arguments) if plan.options.sites else
                                        SentinelGroup(*arguments) if plan.options.sentinels else VoterGroup(*arguments))
        self._snapshots = SnapshotLoad(self._deployment, plan.seed, directory, self._pace)
        self._replies = ReplyWatch(self._deployment)
        self._ledger = Ledger()
        has_suite = plan.options.consistency or plan.options.namespaces or plan.options.queries or plan.options.sites
        client_count = 1 if has_suite else 4 if plan.options.migrations else 2
        clients = [new_redis_py_client(self._deployment) for _ in range(client_count)]
        clients += [OneAddressClient(self._deployment)] if plan.options.one_address else []
        clients += [IoredisClient(self._deployment, ioredis)] if ioredis else []
        confirm = plan.options.voters and not plan.options.levels  # with a level, the reply is the confirmation
        writers = [LedgerWriter(number, client, self._ledger, plan.seed, confirm) for number, client in enumerate(clients)]
        self._consistency = ConsistencySuite(self._deployment, plan.seed) if plan.options.consistency else None
        self._namespaces = NamespaceSuite(self._deployment, plan.seed) if plan.options.namespaces else None
        self._queries = QuerySuite(self._deployment, plan.seed) if plan.options.queries else None
        self._sites = SiteSuite(self._deployment, plan.seed) if isinstance(self._deployment, SiteGroup) else None
        suite = self._consistency or self._namespaces or self._queries or self._sites
        self._workload = Workload([*writers, *(suite.drivers if suite else [])], self._pace)

    def execute(self) -> bool:
        """Prints the steps, and the result as the last line."""
        suite = self._consistency or self._namespaces or self._queries or self._sites
        try:
            self._deployment.create()
            self._snapshots.fill()
            if self._namespaces:
                self._namespaces.fill_cache()
            if self._queries:
                self._queries.fill()
            self._warm_up()
            for number, action in enumerate(self._plan.actions, 1):
                self._stage = f"step {number}, {action.name}"
                self._step(action, random.Random(f"{self._plan.seed}/step{number}"))
            self._stage = "the final restart"
            self._note(self._stage)
            if self._namespaces:
                self._namespaces.empty_cache()
                checks.check_replicas(self._deployment)
            checks.check_restart(self._deployment)
            self._verify(Promise.CHECKED if self._plan.options.persistent else Promise.NOTHING)
            for node in self._deployment.nodes:
                node.check_slow_scripts()
            self._ledger.check_coverage()
            if suite:
                suite.check_coverage()
        except CommandFailed as error:
            return self._fail(str(self._exit_of_a_server() or Violation(Check.COMMAND, str(error))))
        except Violation as violation:
            return self._fail(str(violation))
        except Exception as error:
            traceback.print_exc()
            return self._fail(f"error in tools/chaos: {error!r}")
        finally:
            if self._consistency:
                self._consistency.save_history(self._directory / "history.log")
        summary = f"{self._ledger.acknowledged} writes were acknowledged; {self._ledger.promised} had to survive their step"
        summary += f"; {self._replies.requests} requests without a client timeout ended; {self._snapshots.summary()}"
        if self._plan.options.tier != "off":
            summary += f"; {self._tiers.summary()}"
        if self._plan.options.migrations:
            summary += f"; {describe_migrations(count_migrations(self._directory))}"
        print(f"{summary}; {suite.summary()}" if suite else summary, flush=True)
        return True

    def _resume_clients(self) -> None:
        if self._consistency:
            self._consistency.begin_step()
        self._workload.resume()

    def _warm_up(self) -> None:
        self._resume_clients()
        self._workload.await_progress(30)
        self._deployment.settle()
        self._verify(Promise.CHECKED)

    def _step(self, action: Action, rng: random.Random) -> None:
        deployment = self._deployment
        self._note(self._stage)
        failovers, starts = deployment.unplanned_failovers, {node: node.starts for node in deployment.nodes}
        self._resume_clients()
        self._workload.await_progress()
        self._ledger.mark_replicated(deployment.await_replication)
        step = Step(deployment, self._workload, rng, self._server, action.lossless, self._consistency, self._snapshots, self._replies,
                    self._sites)
        with self._replies.running():
            with self._snapshots.running():
                action.run(step)
            self._workload.tags = TAGS
            deployment.settle()
            self._workload.await_progress()
            deployment.settle()
        restart = starts != {node: node.starts for node in deployment.nodes}
        promise = promise_after(deployment.options, step.lossless, deployment.unplanned_failovers != failovers, restart)
        if self._queries and step.max_promise is Promise.CHECKED:
            self._queries.allow_rollback()
        self._verify(min(promise, step.max_promise), action.name if deployment.unplanned_failovers == failovers else None)

    def _verify(self, promise: Promise, undisturbed_action: str | None = None) -> None:
        self._workload.pause()
        self._workload.check_errors()
        if self._consistency and promise is not Promise.NOTHING:
            self._consistency.verify()
        if self._namespaces:
            self._namespaces.verify()
        if self._queries and promise is not Promise.NOTHING:
            self._queries.verify(undisturbed_action)
        if self._sites:
            self._sites.verify()
        checks.check_replicas(self._deployment)
        self._ledger.verify(checks.read_data(self._deployment), promise)
        self._tiers.check(self._deployment.servers)
        self._note(f"verified: {promise.name.lower()}")

    def _exit_of_a_server(self) -> Violation | None:
        try:
            self._deployment.check_alive()
        except Violation as violation:
            return violation
        return None

    def _fail(self, reason: str) -> bool:
        for node in self._deployment.nodes:
            self._save_state(node)
        print(f"in {self._stage}: {reason}", flush=True)
        return False

    def _save_state(self, node: Node) -> None:
        state = self._directory / node.name
        with contextlib.suppress(OSError):  # the server may be replacing a file
            node.volume.copy_to(state)
        with contextlib.suppress(CommandFailed):
            node.resume()
            (state / "INFO").write_text(f"address:{node.address}\n{node.call('INFO')}")
            (state / "CLUSTER").write_text(node.call("CLUSTER", "INFO") + node.call("CLUSTER", "NODES"))
            if self._plan.options.migrations:
                (state / "MIGRATIONS").write_text("".join(f"{job}\n" for job in jobs_of(node)))

    def _note(self, text: str) -> None:
        self._pace.speed_up()
        print(f"{time.strftime('%H:%M:%S')} {time.monotonic() - self._started:5.1f} s  {text}", flush=True)
