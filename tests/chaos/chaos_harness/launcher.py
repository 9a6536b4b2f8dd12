# SPDX-License-Identifier: BSD-3-Clause
"""Starts a sandboxed process for each seed, several at a time, and reports the results."""
import collections
import dataclasses
import os
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from . import sandbox
from .kubernetes.plan import KubernetesPlan
from .migration_counts import count_migrations
from .plan import Plan

SECONDS_PER_STEP = 600  # all waits inside a seed are bounded; this only catches a defect of the harness


@dataclasses.dataclass
class Job:
    plan: Plan | KubernetesPlan
    directory: Path
    process: subprocess.Popen[bytes]
    started: float


class Launcher:
    def __init__(self, arguments: list[str], logs: Path, keep: bool) -> None:
        """`arguments` are those of tools/chaos that apply to each seed."""
        self._arguments = arguments
        self._logs = logs
        self._keep = keep
        self.migrations = collections.Counter[str]()

    def run(self, plans: Sequence[Plan | KubernetesPlan], parallel: int) -> list[int]:
        """Returns the seeds that failed."""
        waiting, failed = list(plans), []
        running: list[Job] = []
        try:
            while waiting or running:
                if waiting and len(running) < parallel:
                    running.append(self._start(waiting.pop(0)))
                time.sleep(0.5)
                for job in list(running):
                    if time.monotonic() - job.started > SECONDS_PER_STEP * (len(job.plan.step_names) + 2):
                        job.process.kill()
                    cpu_before = _cpu_of_children()
                    if job.process.poll() is not None:
                        running.remove(job)
                        self._report(job, _cpu_of_children() - cpu_before)
                        failed += [job.plan.seed] if job.process.returncode else []
        finally:
            for job in running:
                job.process.kill()
                job.process.wait()
        return sorted(failed)

    def _start(self, plan: Plan | KubernetesPlan) -> Job:
        directory = self._logs / f"seed-{plan.seed}"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        command = [*sandbox.ENTER, sys.executable, "-B", "-m", __package__, *self._arguments, "--seeds", str(plan.seed),
                   "--sandboxed", str(directory)]
        with (directory / "steps.log").open("wb") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        return Job(plan, directory, process, time.monotonic())

    def _report(self, job: Job, cpu_seconds: float) -> None:
        plan, failed = job.plan, job.process.returncode != 0
        lines = (job.directory / "steps.log").read_text().splitlines() or ["no output"]
        print(f"seed {plan.seed} {'FAILED' if failed else 'passed'} in {time.monotonic() - job.started:.0f} s ({cpu_seconds:.1f} s of CPU):"
              f" {plan.options}: {' '.join(plan.step_names)}")
        if failed:
            lines += [f"logs: {job.directory}", f"repeat: tools/chaos {shlex.join(self._arguments)} --seeds {plan.seed}"]
        print("\n".join(f"    {line}" for line in (lines if failed else lines[-1:])), flush=True)
        self.migrations += count_migrations(job.directory)
        if not failed and not self._keep:
            shutil.rmtree(job.directory)


def _cpu_of_children() -> float:
    times = os.times()
    return times.children_user + times.children_system
