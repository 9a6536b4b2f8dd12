#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Prints the CPU and wall time of each entry of a ctest run, the costliest first.

--record also writes them to tests/costs.txt, from which ctest's order and job slots are derived. Use a run of CI's length on
an otherwise idle machine.
"""
import argparse
import math
import re
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

COSTS = Path(__file__).resolve().parent.parent / "tests/costs.txt"
HEADER = "# ctest entry, CPU seconds, wall seconds. Written by tools/test_times.py --record; read by ctest_entries.cmake.\n"
MIN_RECORDED_S = 3


class Times(NamedTuple):
    cpu_s: float
    wall_s: float
    name: str


def read_times(report: Path) -> list[Times]:
    """tests/measure writes the output of the shell's `times`. An entry that was killed has none."""
    found = []
    for entry in ElementTree.parse(report).iter("testcase"):
        measured = report.parent / "cpu" / entry.attrib["name"]
        if measured.exists():
            cpu_s = sum(60 * int(minutes) + float(seconds) for minutes, seconds in re.findall(r"(\d+)m([\d.]+)s", measured.read_text()))
            found.append(Times(cpu_s, float(entry.attrib["time"]), entry.attrib["name"]))
    return sorted(found, reverse=True)


def record(times: list[Times]) -> None:
    rows = {line.split()[0]: line for line in COSTS.read_text().splitlines(keepends=True) if not line.startswith("#")}
    for cpu_s, wall_s, name in times:
        rows.pop(name, None)
        if wall_s >= MIN_RECORDED_S:
            rows[name] = f"{name} {round(cpu_s)} {math.ceil(wall_s)}\n"
    COSTS.write_text(HEADER + "".join(sorted(rows.values())))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("report", type=Path, help="build/release/Testing/report.xml, which tools/test writes")
    parser.add_argument("--record", action="store_true")
    options = parser.parse_args()
    times = read_times(options.report)
    print(f"\n{'CPU s':>8} {'wall s':>8}  entry")
    for cpu_s, wall_s, name in times:
        print(f"{cpu_s:8.1f} {wall_s:8.1f}  {name}")
    print(f"{sum(entry.cpu_s for entry in times):8.1f} {'':8}  all {len(times)} entries")
    if options.record:
        record(times)


if __name__ == "__main__":
    main()
