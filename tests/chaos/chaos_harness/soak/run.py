# SPDX-License-Identifier: BSD-3-Clause
"""One run inside its sandbox. Each period has the same steps, and ends with the layout that it began with:

    reshard, planned failover | fault of the new primary | failover back, reshard back | calm |

Each bar is a checkpoint, at which the clients pause and all data is compared. One of the first three is then restored.
"""
import collections
import contextlib
import os
import random
import tempfile
import time
import traceback
import types
from collections.abc import Callable
from pathlib import Path

import encryption  # type: ignore[import]

from .. import checks, config, sandbox
from ..time_limits import repair_seconds
from ..violation import Check, CommandFailed, Violation, extend_patience
from .backup import Backup
from .database import Database
from .deployment import FAULTS, OPTIONS, ShopCluster
from .monitor import Monitor
from .shop import Shop
from .trend import LATENCY_ALLOWANCES, MEDIAN, MIN_JUDGED_PERIODS, growth, quantile

PERIOD_SECONDS = 150
MIN_CALM_SECONDS = 20


def _cpu_seconds() -> float:
    """Of all processes of the sandbox, including those that have ended."""
    ticks = 0
    for path in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, path.read_text().rpartition(") ")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


class Soak:
    def __init__(self, server: Path, seed: int, directory: Path) -> None:
        self._seed = seed
        self._started = time.monotonic()
        self.latencies: dict[tuple[str, str], list[float]] = collections.defaultdict(list)  # of each period, by service and statistic
        sandbox.prepare()
        tempfile.tempdir = str(sandbox.ROOT)  # PostgreSQL's files end with the sandbox
        extend_patience(repair_seconds(OPTIONS))
        config.create_certificate()
        self.cluster = ShopCluster(server, directory, self.note)

    def execute(self, scenario: Callable[[], None]) -> bool:
        """Prints the result as the last line."""
        try:
            self._set_up()
            scenario()
        except Exception as error:
            if not isinstance(error, Violation):
                traceback.print_exc()
            self._save_state()
            self.note(f"FAILED: {error}")
            return False
        self.note("passed")
        return True

    def run_periods(self, minutes: float, idle_machine: bool) -> None:
        periods = max(1, round(60 * minutes / PERIOD_SECONDS))
        self.monitor.start()
        for number in range(1, periods + 1):
            began, cpu_before = time.monotonic(), _cpu_seconds()
            self._run_steps(number)
            latency = self._stay_calm(max(MIN_CALM_SECONDS, began + PERIOD_SECONDS - time.monotonic()))
            self._end_period()
            cores = (_cpu_seconds() - cpu_before) / (time.monotonic() - began)
            self.note("\n    ".join([f"period {number} of {periods} used {cores:.2f} cores", *self.monitor.report(), latency]))
        counts = {service.name: service.successes for service in self.shop.services} | {"ledger": self.shop.ledger.acknowledged}
        for title, values in ("operations", counts), ("coverage", self.monitor.coverage()):
            self.note(f"{title}: " + ", ".join(f"{name} {count}" for name, count in values.items()))
        self.shop.workload.pause()
        self.check_encryption()
        if periods < MIN_JUDGED_PERIODS:
            self.note("the run is too short to check growth and coverage")
            return
        self.shop.ledger.check_coverage()
        self.monitor.check_coverage()
        self.monitor.check_growth()
        if idle_machine:
            self.check_latency()

    def check_encryption(self) -> None:
        owners = {self.cluster.directory_of(node): int(node.info("server")["process_id"]) for node in self.cluster.servers}
        for directory, pid in (owners | {self.backup.directory: self.backup.writer.process.pid}).items():
            names = encryption.leaks(types.SimpleNamespace(dir=directory, pid=pid))
            if names:
                raise Violation(Check.COVERAGE, f"{directory} has values without encryption in {', '.join(names)}")

    def check_latency(self) -> None:
        problems = [f"{name}: the {statistic} in ms {found}" for (name, statistic), samples in self.latencies.items()
                    if (found := growth(samples, LATENCY_ALLOWANCES[statistic]))]
        if problems:
            raise Violation(Check.FLAT, "; ".join(problems))

    def note(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S')} {time.monotonic() - self._started:5.0f} s  {text}", flush=True)

    def _set_up(self) -> None:
        self.cluster.create()
        self.database = Database(self.cluster)
        self.shop = Shop(self.cluster, self.database, self._seed)
        self.shop.workload.resume()
        self.backup = Backup(self.cluster)
        self.monitor = Monitor(self.cluster, self.database, self.backup)
        self.shop.workload.await_progress()

    def _run_steps(self, period: int) -> None:
        cluster, rng = self.cluster, random.Random(f"{self._seed}/period{period}")
        shard = rng.choice(cluster.shards[1:])  # the first shard keeps its primary, because a change of role can also hide a leak
        adds_shard, fault = (self._seed + period) % 2 == 0, FAULTS[(self._seed + period) % len(FAULTS)]
        restored = rng.randrange(3)

        self.note("add a shard" if adds_shard else "move most slots of a shard to the others")
        if adds_shard:
            self.database.start_connectors(cluster.spares)
            cluster.add_spares()
        else:
            cluster.rebalance(light=rng.choice(cluster.shards))
        cluster.make_primary(shard, 1)
        self._checkpoint(restore=restored == 0)

        self.note(f"{fault} {shard.primary}")
        cluster.fail_primary(shard, fault)
        self._checkpoint(restore=restored == 1)

        cluster.make_primary(shard, 0)
        self.note("remove the shard" if adds_shard else "even out the slots")
        if adds_shard:
            cluster.remove_spares()
            self.database.stop_connectors(cluster.spares)
        else:
            cluster.rebalance()
        self._checkpoint(restore=restored == 2)

    def _checkpoint(self, restore: bool) -> None:
        workload = self.shop.workload
        time.sleep(3)  # keel-backup refuses a time that is close to a slot migration
        workload.await_progress(3)
        self.monitor.check_health()
        with workload.paused():
            checkpoint = self.shop.verify()
        workload.await_progress(3)
        if restore:
            self.note("restore")
            self.backup.check_restore(checkpoint)

    def _stay_calm(self, seconds: float) -> str:
        """Measures the latency of the services' operations, and returns its report."""
        self.note(f"no step for {seconds:.0f} s")
        services = self.shop.services
        for service in services:
            service.latencies, service.failures = [], 0
        time.sleep(seconds)
        self.shop.workload.await_progress(1)
        parts, failures = [], sum(service.failures for service in services)
        for service in services:
            median, p99 = (1000 * quantile(list(service.latencies), share) for share in (MEDIAN, 0.99))
            self.latencies[service.name, "median"].append(median)
            self.latencies[service.name, "p99"].append(p99)
            parts.append(f"{service.name} {median:.1f}/{p99:.0f}")
        return f"median/p99 ms: {', '.join(parts)}; {failures} operations were repeated"

    def _end_period(self) -> None:
        self.cluster.run_tool("status")
        with self.shop.workload.paused():
            self.shop.verify()
            checks.check_replicas(self.cluster)
            self.shop.renew_ledger()
        self.monitor.check_health()

    def _save_state(self) -> None:
        for node in self.cluster.nodes:
            node.resume()
            with contextlib.suppress(CommandFailed), (self.cluster.logs / f"{node}.state").open("w") as file:
                for command in "INFO ALL", "CLIENT LIST", "ACL LOG", "CLUSTER NODES", "CLUSTER GETSLOTMIGRATIONS":
                    print(node.call(*command.split()), file=file)
