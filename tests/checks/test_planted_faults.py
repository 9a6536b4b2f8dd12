# SPDX-License-Identifier: BSD-3-Clause
"""A use after free and a false KEEL_DCHECK, planted in command handlers of a copy of the sources, fail CI's sanitizer stage.

Neither changes a reply of the release build. With the compiler cache of an earlier CI run, only their files are compiled.
"""
import os
import pathlib
import shutil
import subprocess
from xml.etree import ElementTree

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
USE_AFTER_FREE = "auto* const planted = new volatile char[8]; delete[] planted; [[maybe_unused]] const char read = planted[1];"
FAULTS = [("datatypes/hash/commands.cpp", "Status hlen(Context& cx) {\n", USE_AFTER_FREE),
          ("datatypes/list/push_pop.cpp", "Status llen(Context& cx) {\n", "KEEL_DCHECK(sizeof(cx) == 0);")]


@pytest.fixture(scope="module")
def copy(tmp_path_factory):
    directory = tmp_path_factory.mktemp("planted")
    names = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=ROOT, text=True)
    for name in filter(lambda name: (ROOT / name).is_file(), names.split("\0")):
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, directory / name)
    for name, handler, fault in FAULTS:
        text = (directory / name).read_text()
        assert text.count(handler) == 1, f"{name} no longer has {handler}"
        (directory / name).write_text(text.replace(handler, f"{handler}    {fault}\n"))
    (directory / "build").mkdir()
    for unpacked in ("prometheus", "postgresql", "pgbouncer"):  # saves downloading them again
        if (ROOT / "build" / unpacked).is_dir():
            (directory / "build" / unpacked).symlink_to(ROOT / "build" / unpacked)
    yield directory
    shutil.rmtree(directory)


def run_stage(copy, entry):
    """The exit status of the stage with only this entry, and the entry's output."""
    done = subprocess.run([copy / ".ci/run", "--sanitizers", "--", "-R", f"^sanitized.{entry}$"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    if done.returncode == 77:
        pytest.skip("clang with libFuzzer is not installed")
    report = copy / "build/release/Testing/report.xml"
    assert report.exists(), done.stdout[-5000:]
    print(f"\n.ci/run --sanitizers with {entry}: exit status {done.returncode}")
    return done.returncode, ElementTree.parse(report).findtext("testcase/system-out")


def test_a_file_that_calls_neither_handler_passes(copy):
    status, output = run_stage(copy, "e2e.bitmaps")
    assert status == 0, output


@pytest.mark.parametrize("entry, finding, handler", [("e2e.hashes", "AddressSanitizer: heap-use-after-free", "hlen"),
                                                     ("e2e.lists", "keel::check_failed(", "llen")])
def test_a_planted_fault_fails_the_stage(copy, entry, finding, handler):
    status, output = run_stage(copy, entry)
    assert status != 0
    assert finding in output and f"::{handler}(" in output
    print(next(line for line in output.splitlines() if finding in line))


@pytest.mark.parametrize("command", ["HLEN", "LLEN"])
def test_a_fault_counts_even_if_no_test_reads_the_log(copy, tmp_path, command):
    run_stage(copy, "e2e.bitmaps")
    script = f"""{copy}/build/sanitizers/keel-server --port 0 --unixsocket socket --save '' >/dev/null 2>&1 &
                 until redis-cli -s socket PING; do kill -0 $! || exit 2; sleep 0.1; done
                 redis-cli -s socket {command} key; kill $!; wait; exit 0"""
    done = subprocess.run([copy / "tests/sanitized", "bash", "-c", script], cwd=tmp_path, capture_output=True, text=True,
                          env=dict(os.environ, ASAN_OPTIONS="handle_abort=2"), timeout=300)
    assert done.returncode == 1 and f"::{command.lower()}(" in done.stdout
