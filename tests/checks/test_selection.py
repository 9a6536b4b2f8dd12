# SPDX-License-Identifier: BSD-3-Clause
"""CI and the long tests together run every test, and no row of their tables is outdated."""
import fnmatch
import json
import pathlib
import re
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(TESTS.parent / "tools"))

from long_tests import entries  # noqa: E402

BUILD_OF_PATTERN = {"asan.e2e.*": "asan", "asan.unit": "asan-unit", "tsan.e2e.*": "tsan", "tsan.unit*": "tsan-unit",
                    "fuzz.*": "coverage", "sim*": "simulators", "unit*": "unit", "e2e.*": "programs", "chaos.*": "programs",
                    "newest.*": "peers", "[at]??*.e2e.upgrade": "released", "e2e.upgrade": "older"}


def read_rows(table):
    return [(name, middle, patterns) for [name], middle, patterns in entries.read_table(TESTS / table)]


def read_patterns(table):
    return re.sub("#.*", "", (TESTS / table).read_text()).split()


@pytest.fixture(scope="module")
def build(tmp_path_factory):
    return tmp_path_factory.mktemp("build")


def configure(build, mode, **directories):
    """The labels of each entry. Nothing is built."""
    subprocess.run(["cmake", "-G", "Ninja", "-S", TESTS.parent, "-B", build, f"-DKEEL_TEST_MODE={mode}",
                    *(f"-DKEEL_{name}_DIR={directory}" for name, directory in directories.items())], check=True)
    tests = json.loads(subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1"]))["tests"]
    assert len(tests) > 400
    return {test["name"]: next(one["value"] for one in test["properties"] if one["name"] == "LABELS") for test in tests}


@pytest.fixture(scope="module")
def in_ci(build):
    peers = build / "peers"
    peers.mkdir()
    for name in ("redis8-server", "redis88-server", "valkey-server"):
        (peers / name).touch()
    (build / "CMakeCache.txt").write_text(f"KEEL_NEWEST_PEERS:PATH={peers}\n")
    return {name for name, own in configure(build, "extended", SANITIZED=build).items() if "not-in-ci" not in own}


@pytest.fixture(scope="module")
def labels(build, in_ci):
    """Of all entries. It leaves the build directory in the long mode, so it comes after `in_ci`."""
    return configure(build, "long", ASAN=build, TSAN=build, FUZZ=build)


@pytest.fixture(scope="module")
def long_tests(build, labels):
    return entries.list_entries(TESTS.parent, build)


def names(labels, prefix):
    return [label.removeprefix(prefix) for label in labels if label.startswith(prefix)]


def test_each_entry_runs_in_ci_or_in_the_long_tests(labels, in_ci, long_tests):
    assert set(labels) - in_ci - {entry.name for entry in long_tests} == set(), "add these to tests/long_parts.txt"


def test_each_long_test_has_its_builds(long_tests):
    known = re.findall(r"^    ([a-z-]+)\)", (TESTS.parent / "tools/long_tests/prepare").read_text(), re.M)
    for entry in long_tests:
        needed = {build for pattern, build in BUILD_OF_PATTERN.items() if fnmatch.fnmatch(entry.name, pattern)}
        assert needed <= set(entry.builds) <= set(known), entry.name


def test_there_are_at_most_ten_groups_and_none_is_empty(long_tests):
    assert {entry.part for entry in long_tests} == {row.part for row in entries.read_rows(TESTS.parent)}
    assert len({entry.group for entry in long_tests}) <= 10


def test_the_sanitizer_stage_has_the_black_box_files_of_the_first_stage_and_each_corpus(labels, in_ci):
    plain = [name for name, own in labels.items() if {"stage-1", "e2e"} <= set(own) or name.startswith("fuzz.")]
    assert set(fnmatch.filter(in_ci, "sanitized.*")) == {f"sanitized.{name}" for name in plain}


def test_no_entry_of_the_first_stage_is_left_out_of_ci(labels):
    assert [name for name, own in labels.items() if {"stage-1", "not-in-ci"} <= set(own)] == []


def test_each_row_of_the_area_sources_names_files_and_long_tests(long_tests):
    files = [str(path.relative_to(TESTS.parent)) for top in TESTS.parent.iterdir() if top.name not in (".git", "build")
             for path in [top, *top.rglob("*")]]
    known = {word for entry in long_tests for word in [entry.name, *entry.areas]}
    for concerned, paths in entries.read_table(TESTS / "area_sources.txt"):
        assert [word for word in concerned if not fnmatch.filter(known, word)] == []
        assert [path for path in paths if not fnmatch.filter(files, path)] == []


def test_each_entry_is_in_an_area(labels):
    assert [entry for entry, own in labels.items() if not names(own, "area-")] == [], "add these to tests/areas.txt"


def test_the_first_stage_covers_each_area_beyond_its_unit_tests(labels):
    covered = {area for entry, own in labels.items() if "stage-1" in own and entry != "unit" for area in names(own, "area-")}
    assert covered == {area for area, _, _ in read_rows("areas.txt")}


def test_each_file_of_unit_tests_is_in_an_area():
    patterns = [pattern for _, files, _ in read_rows("areas.txt") for pattern in files]
    files = [str(path.relative_to(TESTS)) for path in TESTS.rglob("*_test.cpp")]
    assert [file for file in files if not any(fnmatch.fnmatch(file, pattern) for pattern in patterns)] == []
    assert [pattern for pattern in patterns if not fnmatch.filter(files, pattern)] == []


def test_each_pattern_and_each_recorded_cost_names_an_entry(labels):
    patterns = [pattern for _, _, own in read_rows("areas.txt") for pattern in own]
    patterns += [pattern for row in entries.read_rows(TESTS.parent) for pattern in row.patterns if pattern[0] != "@"]
    patterns += read_patterns("first_stage.txt") + read_patterns("not_in_ci.txt")
    patterns += re.findall(r"^[a-z]\S*", (TESTS / "costs.txt").read_text(), re.M)
    assert [pattern for pattern in patterns if not fnmatch.filter(labels, pattern)] == []
