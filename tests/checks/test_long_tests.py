# SPDX-License-Identifier: BSD-3-Clause
"""The scheduler of `tools/test --long`: its decisions with a manual clock, then whole runs of fake entries in a scratch repository."""
import math
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

import pytest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))

from long_tests.entries import Entry  # noqa: E402
from long_tests.history import Record  # noqa: E402
from long_tests.scheduler import Result, Scheduler  # noqa: E402


class ManualMachine:
    def __init__(self, durations, failing):
        self.time, self.durations, self.failing, self.running, self.starts = 0, durations, failing, {}, {}

    def now(self):
        return self.time

    def start(self, job):
        assert job.name not in self.starts
        self.starts[job.name] = self.time
        self.running[job] = self.time + min(self.durations[job.name], job.limit_s)

    def wait(self):
        job = min(self.running, key=self.running.get)
        self.time = self.running.pop(job)
        status = None if self.durations[job.name] > job.limit_s else int(job.name in self.failing)
        return Result(job, status, self.time - self.starts[job.name])


def entry(name, estimate_s, slots=4, **more):
    return Entry(name, "group", [], TOOLS, estimate_s, slots=slots, **more)


def schedule(entries, deadline=math.inf, failing=(), **durations):
    """With four slots: when each job started, its status, and when the last one ended."""
    machine, statuses = ManualMachine({one.name: one.estimate_s for one in entries} | durations, failing), {}
    scheduler = Scheduler(machine, 4, deadline, [(one, one.estimate_s) for one in entries])
    scheduler.run(lambda result: statuses.update({result.job.name: result.status}))
    return machine.starts, statuses, machine.time


def test_an_entry_that_does_not_fit_is_not_started_and_a_shorter_one_is():
    assert schedule([entry("a", 60), entry("b", 60), entry("c", 30)], deadline=100)[0] == {"a": 0, "c": 60}


def test_an_entry_that_overruns_is_ended_at_the_deadline():
    assert schedule([entry("a", 10), entry("b", 10), entry("c", 1)], deadline=100, b=500)[1:] == ({"a": 0, "b": None}, 100)


def test_an_entry_is_ended_at_its_own_time_limit():
    assert schedule([entry("a", 10, timeout_s=20), entry("b", 10)], a=500)[0] == {"a": 0, "b": 20}


def test_later_entries_use_free_slots_but_do_not_delay_an_earlier_one():
    entries = [entry("a", 50, 2), entry("alone", 10, None), entry("long", 60, 2), entry("short", 40, 2)]
    assert schedule(entries)[0] == {"a": 0, "short": 0, "alone": 50, "long": 60}


def test_a_build_runs_once_and_alone_and_uses_up_the_budget():
    entries = [entry("a", 10, 1), entry("b", 20, 1, builds=["x"]), entry("c", 50, 1, builds=["x"]), entry("d", 20, 1, builds=["x"])]
    assert schedule(entries, deadline=100, x=60)[0] == {"a": 0, "x": 10, "b": 70, "d": 70}


def test_nothing_is_built_for_an_entry_that_does_not_fit():
    assert schedule([entry("a", 200, builds=["x"]), entry("b", 10)], deadline=100, x=1)[0] == {"b": 0}


def test_a_build_is_ended_at_the_deadline():
    assert schedule([entry("a", 10, builds=["x"])], deadline=100, x=500)[1:] == ({"x": None}, 100)


def test_a_failed_build_stops_only_its_entries():
    assert schedule([entry("a", 10, builds=["x"]), entry("b", 10)], failing=["x"], x=5)[1] == {"x": 1, "b": 0}


class Project:
    """A repository whose entries are shell scripts. They log their name and seed to a file outside of it."""

    def __init__(self, directory):
        self.root, self.scratch = directory / "clone", directory
        self.program = ["-m", "long_tests"]
        self.environment = {name: value for name, value in os.environ.items() if name != "KEEL_SEED" and not name.startswith("GIT_")}
        self.environment.update(XDG_CACHE_HOME=str(directory / "cache"), SCRATCH=str(directory))
        self.write("tests/long_parts.txt", "release/upgrade | | 0.01 | old\nmain | | 60 | huge\nmain | tool | 0.01 | built\n"
                                           "main | | 0.01 | hash list\n")
        self.write("tests/area_sources.txt", "project | docs/* tests/test_*\nhashes | hash/*\nlists | list/*\n")
        self.write("tests/expected_skips.txt", "* | expected\n")
        self.write("tools/long_tests/prepare", '#!/bin/sh\necho "FROM_BUILD=$1" >"$2"\n')
        (self.root / "tools/long_tests/prepare").chmod(0o755)
        for name in ("tests/costs.txt", "hash/code", "list/code", "core/code"):
            self.write(name, "")
        self.define(hash="true", list="true")
        self.git("init")
        self.commit()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *arguments):
        return subprocess.check_output(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *arguments],
                                       cwd=self.root, env=self.environment, text=True, stderr=subprocess.STDOUT).strip()

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "change")

    def define(self, **scripts):
        lines = []
        for name, script in scripts.items():
            (self.scratch / f"{name}.sh").write_text(f'echo {name} $KEEL_SEED >>"$SCRATCH/ran"\n{script}\n')
            lines += [f"add_test({name} /bin/sh {self.scratch}/{name}.sh tests/test_{name})",
                      f'set_tests_properties({name} PROPERTIES LABELS "area-{"hashes" if name == "hash" else "lists"}" TIMEOUT 600 '
                      f"RUN_SERIAL ON SKIP_RETURN_CODE 77 WORKING_DIRECTORY {self.root})"]
        (self.scratch / "CTestTestfile.cmake").write_text("\n".join(lines))

    def start(self, *arguments):
        (self.scratch / "ran").write_text("")
        return subprocess.Popen([sys.executable, "-B", *self.program, "--root", self.root, "--build", self.scratch, "--jobs=1",
                                 *arguments], cwd=TOOLS, env=self.environment, stdout=subprocess.PIPE, text=True)

    def run(self, *arguments, status=0):
        """The entries that ran, in their order, with their seeds."""
        process = self.start(*arguments)
        self.output = process.communicate()[0]
        assert process.returncode == status, self.output
        return dict(line.split() for line in (self.scratch / "ran").read_text().splitlines())

    def stale(self):
        assert self.run("--status") == {}
        return [line.split()[3] for line in self.output.splitlines() if " min " in line]


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def wait_for(condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


def test_a_pass_is_recorded_with_its_commit_and_holds_in_another_clone(project):
    assert project.stale() == list(project.run("--minutes=30")) == ["hash", "list"]
    commit = project.git("rev-parse", "--short=8", "HEAD")
    project.git("clone", ".", "../other")
    project.root = project.scratch / "other"
    assert project.stale() == [] and project.run("--minutes=30") == {}
    project.write("hash/code", "changed")
    assert project.stale() == ["hash"] and f"passed at {commit}; changed: hash/*" in project.output


@pytest.mark.parametrize("path, stale", [("list/code", ["list"]), ("list/untracked", ["list"]), ("tests/test_hash", ["hash"]),
                                         ("core/code", ["hash", "list"]), ("unknown/file", ["hash", "list"]), ("docs/page", [])])
def test_a_change_makes_only_its_areas_stale(project, path, stale):
    project.run()
    project.write(path, "changed")
    assert list(project.run("--minutes=30")) == stale


def test_the_oldest_pass_runs_first_with_a_new_seed(project):
    seeds = project.run()
    project.run("--part=hash")
    project.write("core/code", "changed")
    again = project.run("--minutes=30")
    assert list(again) == ["list", "hash"] and again != seeds


def test_a_pass_on_uncommitted_changes_holds_for_their_commit_and_not_for_its_parent(project):
    project.write("hash/code", "changed")
    project.run()
    project.commit()
    assert project.stale() == []
    project.git("checkout", "HEAD~")
    assert project.stale() == ["hash"] and "-dirty" in project.output


def test_a_pass_does_not_count_if_its_files_changed_during_the_run(project):
    project.define(hash="echo changed >hash/code", list="true")
    project.run()
    project.git("checkout", "hash/code")
    assert project.stale() == ["hash"]


def test_a_failure_keeps_its_seed_and_runs_last_until_its_files_change(project):
    project.define(hash="test -s hash/code", list="true")
    seed = project.run("--part=hash", status=1)["hash"]
    assert f"KEEL_SEED={seed} tools/test --long --part hash" in project.output
    assert project.stale() == ["list", "hash"]
    project.write("hash/code", "fixed")
    assert project.stale() == ["hash", "list"]
    project.environment["KEEL_SEED"] = str(int(seed) + 1)
    project.run()
    assert project.stale() == ["hash"] and f"with seed {seed}" in project.output
    del project.environment["KEEL_SEED"]
    assert project.run("--minutes=30") == {"hash": seed} and project.stale() == []


@pytest.mark.parametrize("script", ["exit 77", "echo 'SKIPPED [1] test_a.py:3: needs root'"])
def test_an_unexpected_skip_is_no_pass(project, script):
    project.define(hash=script, list="echo 'SKIPPED [1] test_a.py:3: expected'")
    project.run("--strict", status=1)
    assert project.stale() == ["hash"]


def test_the_release_group_runs_only_by_name(project):
    project.define(hash="true", old="true", in_ci="true")
    assert list(project.run()) == ["hash"] and project.stale() == ["old"]
    assert [list(project.run(f"--part={part}")) for part in ("release", "upgrade", "o*")] == [["old"]] * 3
    project.run("--part=misspelled", status=2)


def test_an_entry_gets_the_variables_of_its_build(project):
    project.define(built='test "$FROM_BUILD" = tool', hash='test -z "$FROM_BUILD"')
    assert set(project.run()) == {"built", "hash"}


def test_an_entry_that_can_never_fit_is_reported(project):
    project.define(huge="true", hash="true")
    assert list(project.run("--minutes=30")) == ["hash"]
    assert "--minutes 62 plus their builds:\n  huge" in project.output


# A daemon in a session of its own, whose parent has exited.
HANG = """(setsid sh -c 'trap "" INT TERM; echo $$ >$SCRATCH/pid.new; mv $SCRATCH/pid.new $SCRATCH/pid; exec sleep 500' &); sleep 500"""


def is_daemon_gone(project):
    return not os.path.exists("/proc/" + (project.scratch / "pid").read_text().strip())


def test_an_overrun_ends_all_processes_and_is_no_pass(project):
    project.define(hash=HANG)
    seconds = 17  # 15 are reserved for ending the run
    while not (project.scratch / "pid").exists():  # on a loaded machine, the entry may not have got that far
        project.run(f"--minutes={seconds / 60}")
        seconds += 5
    assert "ended: hash" in project.output and is_daemon_gone(project)
    assert project.stale() == ["hash"]


def overrun(project):
    """Runs `hash` until the deadline ends it. Returns its seed."""
    project.define(hash="sleep 500")
    for seconds in range(17, 120, 5):  # on a loaded machine, the entry may not start within a short budget
        project.run(f"--minutes={seconds / 60}")
        if "ended: hash" in project.output:
            project.define(hash="true")
            return re.search(r"start +hash, seed (\d+)", project.output)[1]
    pytest.fail(project.output)


def test_an_ended_entry_keeps_its_seed_and_stays_stale_until_it_finishes_with_it(project):
    seed = overrun(project)
    project.environment["KEEL_SEED"] = str(int(seed) + 1)
    project.run()
    assert project.stale() == ["hash"] and f"with seed {seed}" in project.output
    del project.environment["KEEL_SEED"]
    assert project.run("--minutes=30") == {"hash": seed} and project.stale() == []


def test_an_ended_entry_that_no_longer_fits_is_listed_by_every_run(project):
    seed = overrun(project)
    assert project.run("--minutes=0.26") == {}
    assert f"hash was ended with seed {seed} and no longer fits" in project.output
    assert project.output.endswith("tools/test --long --part hash\n")


def test_only_a_measured_duration_sets_the_limit_for_a_hang():
    assert Record(duration_s=10).hang_limit_s() == math.inf
    assert Record(duration_s=10, longest_pass_s=60).hang_limit_s() == 600


def test_a_probable_hang_fails_and_its_repetition_may_take_longer(project):
    project.program = ["-c", "import runpy, long_tests.history as history; history.HANG_FACTOR, history.HANG_EXTRA_S = 0, 0.5; "
                             "runpy.run_module('long_tests', run_name='__main__')"]
    project.define(hash="sleep 1")
    project.run()
    project.define(hash="sleep 20")
    project.run(status=1)
    seed = re.search(r"FAILED +hash .*probable hang.*KEEL_SEED=(\d+)", project.output)[1]
    assert project.stale() == ["hash"]
    project.define(hash="sleep 1")
    assert project.run("--minutes=30") == {"hash": seed} and project.stale() == []


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_run_leaves_no_process_and_the_next_one_continues(project, how):
    project.define(hash="true", list=HANG)
    process = project.start("--minutes=30")
    wait_for((project.scratch / "pid").exists)
    process.send_signal(how)
    process.communicate()
    assert process.returncode != 0
    wait_for(lambda: is_daemon_gone(project))
    project.define(hash="true", list="true")
    assert list(project.run("--minutes=30")) == ["list"]
