# SPDX-License-Identifier: BSD-3-Clause
"""Lists the tests that a ctest run skipped, with their reasons, and marks those that are not expected on the CI machine."""
import argparse
import collections
import re
import sys
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from xml.etree import ElementTree

PYTEST_SKIP = re.compile(r"^SKIPPED \[(\d+)\] \S+?(?::\d+)?: (.*)$", re.M)


def read_skips(report: Path) -> Iterator[tuple[str, str, int]]:
    """The ctest entry, the reason and the number of tests for each skip."""
    for entry in ElementTree.parse(report).iter("testcase"):
        name, output = entry.attrib["name"], entry.findtext("system-out", "").strip()
        if entry.find("skipped") is not None:
            yield name, output.rpartition("\n")[2].strip() or "no reason given", 1
        else:
            for count, reason in PYTEST_SKIP.findall(output):
                yield name, reason, int(count)


def read_patterns(path: Path) -> list[tuple[str, str]]:
    lines = (line.partition("|") for line in path.read_text().splitlines() if line and not line.startswith("#"))
    return [(entry.strip(), reason.strip()) for entry, _, reason in lines]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("report", type=Path, help="the file that ctest --output-junit wrote")
    parser.add_argument("--expected", type=Path, help="fail for a skip that this file does not list")
    arguments = parser.parse_args()
    patterns = read_patterns(arguments.expected) if arguments.expected else [("*", "*")]
    counts: collections.Counter[tuple[str, str]] = collections.Counter()
    for name, reason, count in read_skips(arguments.report):
        counts[name, reason] += count
    unexpected = {(name, reason) for name, reason in counts
                  if not any(fnmatchcase(name, entries) and fnmatchcase(reason, reasons) for entries, reasons in patterns)}
    print(f"\nSkipped tests: {sum(counts.values())}")
    for (name, reason), count in sorted(counts.items()):
        print(f"{count:4}  {name}: {reason}{'  [UNEXPECTED]' if (name, reason) in unexpected else ''}")
    if unexpected:
        print(f"Unexpected skips. Install what these tests need, or list them in {arguments.expected}.")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
