# SPDX-License-Identifier: BSD-3-Clause
"""The areas and the parts of the long tests select every test, and no row of their tables is outdated."""
import fnmatch
import json
import pathlib
import re
import subprocess

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
BUILD_OF_PREFIX = {"asan.": "asan", "tsan.": "tsan", "fuzz.": "coverage"}


def read_rows(table):
    lines = (line for line in (TESTS / table).read_text().splitlines() if line[:1].isalpha())
    return [(name.strip(), middle.split(), patterns.split()) for name, middle, patterns in (line.split("|") for line in lines)]


@pytest.fixture(scope="module")
def labels(tmp_path_factory):
    """The labels of each entry of the long tests. Nothing is built."""
    build = tmp_path_factory.mktemp("build")
    subprocess.run(["cmake", "-G", "Ninja", "-S", TESTS.parent, "-B", build, "-DKEEL_TEST_MODE=long",
                    *(f"-DKEEL_{name}_DIR={build}" for name in ("ASAN", "TSAN", "FUZZ"))], check=True)
    entries = json.loads(subprocess.check_output(["ctest", "--test-dir", build, "--show-only=json-v1"]))["tests"]
    assert len(entries) > 1000
    return {entry["name"]: next(one["value"] for one in entry["properties"] if one["name"] == "LABELS") for entry in entries}


def names(labels, prefix):
    return [label.removeprefix(prefix) for label in labels if label.startswith(prefix)]


def test_each_entry_is_in_one_part_that_has_its_build(labels):
    builds = {part: builds for part, builds, _ in read_rows("long_parts.txt")}
    used = set()
    for entry, own in labels.items():
        [part] = names(own, "part-")
        used.add(part)
        assert all(build in builds[part] for prefix, build in BUILD_OF_PREFIX.items() if entry.startswith(prefix)), entry
        assert "older" in builds[part] or not entry.endswith("e2e.upgrade"), entry
    assert used == set(builds)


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
    patterns = [pattern for table in ("areas.txt", "long_parts.txt") for _, _, own in read_rows(table) for pattern in own]
    patterns += re.sub("#.*", "", (TESTS / "first_stage.txt").read_text()).split()
    patterns += re.findall(r"^[a-z]\S*", (TESTS / "costs.txt").read_text(), re.M)
    assert [pattern for pattern in patterns if not fnmatch.filter([*labels, "fuzz"], pattern)] == []
