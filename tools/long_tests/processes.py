# SPDX-License-Identifier: BSD-3-Clause
"""The scheduler's `Machine`: starts each job under supervisor.py, with its output in a file of the log directory."""
import os
import subprocess
import sys
import time
from pathlib import Path

from . import supervisor
from .scheduler import Job, Result


class Processes:
    def __init__(self, root: Path, logs: Path, seeds: dict[str, int]) -> None:
        self._root = root
        self._logs = logs
        self._seeds = seeds
        self._running: dict[int, tuple[Job, subprocess.Popen[bytes], float]] = {}
        logs.mkdir(parents=True, exist_ok=True)

    def now(self) -> float:
        return time.monotonic()

    def log_of(self, job: Job) -> Path:
        return self._logs / (f"{job.name}.log" if job.entry else f"build-{job.name}.log")

    def _variables_of(self, build: str) -> Path:
        """Where `prepare` writes NAME=VALUE lines for the environment of the entries that need the build."""
        return self._logs / f"build-{build}.variables"

    def start(self, job: Job) -> None:
        environment = dict(os.environ)
        if job.entry:
            for build in job.entry.builds:
                environment.update(line.partition("=")[::2] for line in self._variables_of(build).read_text().splitlines())
            environment |= job.entry.environment | {"KEEL_SEED": str(self._seeds[job.name])}
            command, directory = job.entry.command, job.entry.directory
            print(f"start    {job.name}, seed {self._seeds[job.name]}", flush=True)
        else:
            self._variables_of(job.name).write_text("")
            command = [str(self._root / "tools/long_tests/prepare"), job.name, str(self._variables_of(job.name))]
            directory = self._root
            print(f"start    build {job.name}; its output is in {self.log_of(job)}", flush=True)
        started = self.now()
        with self.log_of(job).open("wb") as log:
            process = subprocess.Popen([sys.executable, "-B", supervisor.__file__, str(job.limit_s), *command], cwd=directory,
                                       env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self._running[process.pid] = job, process, started

    def wait(self) -> Result:
        pid, status = os.wait()
        while pid not in self._running:  # a child that tools/test left to this process
            pid, status = os.wait()
        job, process, started = self._running.pop(pid)
        process.returncode = os.waitstatus_to_exitcode(status)
        duration_s = self.now() - started
        was_ended = process.returncode == supervisor.ENDED and duration_s >= job.limit_s
        return Result(job, None if was_ended else process.returncode, duration_s)

    def stop_all(self) -> None:
        for _, process, _ in self._running.values():
            process.terminate()
        for _, process, _ in self._running.values():
            process.wait()
