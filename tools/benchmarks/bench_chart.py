# SPDX-License-Identifier: BSD-3-Clause
"""Draws the first table of docs/benchmarks.md as a bar chart: tools/bench chart > docs/benchmarks.svg"""
import argparse
import html
import pathlib
import re
from typing import NamedTuple

from .options import ROOT

PAGE = pathlib.Path(ROOT, "docs/benchmarks.md")
WIDTH, LEFT, TOP, ROW_HEIGHT = 820, 330, 84, 22
PIXELS_PER_UNIT = 420
INK, MUTED, GRID, BAR, MEAN_BAR = "#1f2328", "#59636e", "#d8dee4", "#5b93c9", "#174a7c"


class Row(NamedTuple):
    workload: str
    ratio: float


def read_rows(page: str) -> list[Row]:
    table = re.findall(r"(?:^\|.*\n)+", page, re.M)[0]
    header, _, *rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in table.splitlines()]
    return [Row(cells[0], float(cells[header.index("ratio")])) for cells in rows]


def text(x: float, y: float, content: str, anchor: str = "start", color: str = INK, size: int = 13, bold: bool = False) -> str:
    return (f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}" font-size="{size}" '
            f'font-weight="{"bold" if bold else "normal"}">{html.escape(content)}</text>')


def draw(rows: list[Row]) -> str:
    *workloads, mean = rows
    bottom = TOP + ROW_HEIGHT * len(rows) + 8
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 32}" font-family="Helvetica, Arial, sans-serif">',
        '<rect width="100%" height="100%" fill="#ffffff"/>',
        text(16, 28, "CPU time per request: keel relative to the better of Redis 8.8 and Valkey 9.1", size=16, bold=True),
        text(16, 48, "Default settings, 50 clients, one core for the server. Shorter is better.", color=MUTED),
        text(LEFT + PIXELS_PER_UNIT, TOP - 10, "better peer", anchor="middle", color=MUTED, size=12),
    ]
    for tick in (0, 0.25, 0.5, 0.75, 1):
        x = LEFT + tick * PIXELS_PER_UNIT
        parts.append(f'<path d="M{x:.0f} {TOP - 4}V{bottom}" stroke="{INK if tick == 1 else GRID}"/>')
        parts.append(text(x, bottom + 18, f"{tick:g}", anchor="middle", color=MUTED, size=12))
    for index, row in enumerate(sorted(workloads, key=lambda row: row.ratio) + [mean]):
        is_mean = row is mean
        y = TOP + index * ROW_HEIGHT + (6 if is_mean else 0)
        parts.append(text(LEFT - 10, y + 13, row.workload, anchor="end", bold=is_mean))
        parts.append(f'<rect x="{LEFT}" y="{y}" width="{row.ratio * PIXELS_PER_UNIT:.0f}" height="16" '
                     f'fill="{MEAN_BAR if is_mean else BAR}"/>')
        parts.append(text(WIDTH - 16, y + 13, f"{row.ratio:.2f}", anchor="end", bold=is_mean))
    return "\n".join(parts + ["</svg>"])


def main(arguments: list[str]) -> int:
    argparse.ArgumentParser(prog="tools/bench chart", description=__doc__).parse_args(arguments)
    print(draw(read_rows(PAGE.read_text())))
    return 0
