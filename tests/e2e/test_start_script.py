# SPDX-License-Identifier: BSD-3-Clause
"""What tools/start tells a new user, and how many compilers a build runs.

The scripts run in a scratch tree, where installing does nothing and building copies `true`.
"""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

import keel

pytestmark = keel.keel_only
SUBSTITUTES = """
ensure() { :; }
build() {
    say building
    mkdir -p "$KEEL_ROOT/build/release/tools"
    for program in keel-server tools/keel-cluster; do
        cp /bin/true "$KEEL_ROOT/build/release/$program"
    done
}
"""


@pytest.fixture
def tree(tmp_path):
    root = tmp_path / "a clone's $directory"
    (root / "tools").mkdir(parents=True)
    tools = pathlib.Path(keel.ROOT, "tools")
    shutil.copy(tools / "start", root / "tools")
    (root / "tools/lib.sh").write_text((tools / "lib.sh").read_text() + SUBSTITUTES)
    return root


def run_start(tree, *arguments, jobs=2):
    return subprocess.check_output([tree / "tools/start", *arguments], text=True, env=dict(os.environ, KEEL_JOBS=str(jobs)))


def test_the_duration_is_announced_before_the_first_build_only(tree):
    def announced_minutes(jobs):
        shutil.rmtree(tree / "build", ignore_errors=True)
        return int(re.search(r"first build takes about (\d+) to \d+ minutes.*\n.*building", run_start(tree, "--build-only", jobs=jobs))[1])

    assert announced_minutes(jobs=1) > announced_minutes(jobs=4) > 0
    assert "minutes" not in run_start(tree, "--build-only")


@pytest.mark.parametrize("arguments", [["--build-only"], ["--", "--port", "0"]], ids=["build-only", "run"])
def test_the_printed_line_puts_the_programs_on_the_path(tree, arguments):
    line = re.search(r"export PATH=.*", run_start(tree, *arguments))[0]
    found = subprocess.check_output(["bash", "-c", line + "; command -v keel-server keel-cluster"], text=True)
    assert found.splitlines() == [f"{tree}/build/release/keel-server", f"{tree}/build/release/tools/keel-cluster"]


@pytest.mark.parametrize("memory_gb, container_limit, jobs",
                         [(64, "max", 8), (9, "max", 4), (9, None, 4), (64, 5 * 10**9, 2), (1, "max", 1)])
def test_a_build_runs_one_compiler_per_core_and_2_gb(tree, memory_gb, container_limit, jobs):
    (tree / "meminfo").write_text(f"MemTotal: {memory_gb * 2**20} kB\nMemFree: 1 kB\n")
    if container_limit:
        (tree / "memory.max").write_text(f"{container_limit}\n")
    script = "set -euo pipefail; source tools/lib.sh; nproc() { echo 8; }; default_build_jobs meminfo memory.max"
    assert int(subprocess.check_output(["bash", "-c", script], cwd=tree)) == jobs


# A machine with more cores than any memory has room for. In place of the scheduler, a script prints what a build would use.
LONG_SUBSTITUTES = """
install_for_first_stage() { :; }
peer_server() { :; }
configure() { :; }
KEEL_PYTHON=$KEEL_ROOT/tools/scheduler
"""


@pytest.mark.parametrize("override", [{}, {"KEEL_JOBS": "77777"}], ids=["default", "override"])
def test_the_builds_of_long_tests_keep_the_memory_limit_unless_the_user_overrides_it(tree, override):
    shutil.copy(pathlib.Path(keel.ROOT, "tools/test"), tree / "tools")
    library, scheduler = tree / "tools/lib.sh", tree / "tools/scheduler"
    library.write_text("nproc() { echo 99999; }\n" + library.read_text() + LONG_SUBSTITUTES)
    scheduler.write_text('#!/bin/bash\nsource ./lib.sh\necho "$KEEL_BUILD_JOBS"\n')
    scheduler.chmod(0o755)
    environment = {name: value for name, value in os.environ.items() if name != "KEEL_JOBS"} | override
    jobs = int(subprocess.check_output([tree / "tools/test", "--long", "--status"], env=environment))
    assert jobs == 77777 if override else jobs < 77777
