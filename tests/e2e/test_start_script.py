# SPDX-License-Identifier: BSD-3-Clause
"""What tools/start tells a new user. It runs in a scratch tree, where installing does nothing and building copies `true`."""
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
