# SPDX-License-Identifier: BSD-3-Clause
"""The long tests: the entries that ctest lists in the long mode and that match a row of tests/long_parts.txt."""
import json
import math
import re
import subprocess
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, NamedTuple, Optional

RELEASE_GROUP = "release"
UNKNOWN_DURATION_S = 60
SANITIZER_SLOWDOWN = 2


@dataclass(frozen=True)
class Entry:
    name: str
    part: str  # "group" or "group/subset"
    command: list[str]
    directory: Path
    estimate_s: float  # applies until the entry has run on this machine
    builds: list[str] = field(default_factory=list)
    areas: list[str] = field(default_factory=list)
    environment: dict[str, str] = field(default_factory=dict)
    slots: Optional[int] = 1  # None: the entry runs alone
    timeout_s: float = 1500
    hang_limit_s: float = math.inf  # from the history of this machine
    skip_status: Optional[int] = None

    @property
    def limit_s(self) -> float:
        """An entry that runs for this long has failed."""
        return min(self.timeout_s, self.hang_limit_s)

    @property
    def group(self) -> str:
        return self.part.partition("/")[0]

    def is_in(self, part: str) -> bool:
        """`part` is a group, a subset, or a shell pattern of entries."""
        return part in [self.part, *self.part.split("/")] or fnmatchcase(self.name, part)


class Row(NamedTuple):
    part: str
    builds: list[str]
    minutes: Optional[float]
    patterns: list[str]

    def matches(self, name: str, labels: list[str]) -> bool:
        return any(pattern[1:] in labels if pattern[0] == "@" else fnmatchcase(name, pattern) for pattern in self.patterns)


def read_table(path: Path) -> list[list[list[str]]]:
    """The words in each column of each row."""
    return [[column.split() for column in line.split("|")] for line in path.read_text().splitlines() if line and line[0] != "#"]


def read_rows(root: Path) -> list[Row]:
    return [Row(part, builds, float(minutes[0]) if minutes else None, patterns)
            for [part], builds, minutes, patterns in read_table(root / "tests/long_parts.txt")]


def estimate_duration(name: str, row: Row, costs: dict[str, int]) -> float:
    if row.minutes:
        return 60 * row.minutes
    plain = re.sub(r"^[a-z]+\.e2e", "e2e", name)
    return costs.get(name) or SANITIZER_SLOWDOWN * costs.get(plain, 0) or UNKNOWN_DURATION_S


def make_entry(test: dict[str, Any], row: Row, costs: dict[str, int]) -> Entry:
    properties = test["properties"]
    return Entry(name=test["name"], part=row.part, command=test["command"], directory=Path(properties["WORKING_DIRECTORY"]),
                 estimate_s=estimate_duration(test["name"], row, costs), builds=row.builds,
                 areas=[label.removeprefix("area-") for label in properties["LABELS"] if label.startswith("area-")],
                 environment=dict(setting.split("=", 1) for setting in properties.get("ENVIRONMENT", []) if setting),
                 slots=None if properties.get("RUN_SERIAL") else properties.get("PROCESSORS", 1),
                 timeout_s=properties["TIMEOUT"], skip_status=properties.get("SKIP_RETURN_CODE"))


def list_entries(root: Path, build: Path) -> list[Entry]:
    """In the order of the groups, and within a group the longest first. Entries that are equally stale start in this order."""
    rows = read_rows(root)
    costs = {name: int(wall_s) for [[name, _, wall_s]] in read_table(root / "tests/costs.txt")}
    entries = []
    for test in json.loads(subprocess.check_output(["ctest", "--test-dir", str(build), "--show-only=json-v1"]))["tests"]:
        test["properties"] = {one["name"]: one["value"] for one in test["properties"]}
        labels = test["properties"]["LABELS"]
        row = next((row for row in rows if row.matches(test["name"], labels)), None)
        if row and ("same-as-ci" not in labels or "not-in-ci" in labels):
            entries.append(make_entry(test, row, costs))
    groups = [row.part.partition("/")[0] for row in rows]
    return sorted(entries, key=lambda entry: (groups.index(entry.group), -entry.estimate_s))
