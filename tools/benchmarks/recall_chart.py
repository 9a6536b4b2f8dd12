# SPDX-License-Identifier: BSD-3-Clause
"""Draws recall against CPU time as an SVG file, with one panel per data set."""
import math
from typing import Iterator, Mapping, NamedTuple, Sequence


class Point(NamedTuple):
    recall: float
    cpu_us: float


Curves = Mapping[str, Sequence[Point]]
COLORS = ("#0b6fb8", "#c4372c", "#d98a00", "#555555")
PANEL, WIDTH, HEIGHT, LEFT, TOP = 420, 340, 230, 55, 35


def _text(x: float, y: float, text: str, anchor: str = "middle", color: str = "#222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{color}">{text}</text>'


def _panel(title: str, curves: Curves) -> Iterator[str]:
    points = [point for curve in curves.values() for point in curve]
    lowest_percent = min(98, 2 * math.floor(50 * min(point.recall for point in points)))
    low_us, high_us = min(point.cpu_us for point in points) / 1.2, max(point.cpu_us for point in points) * 1.2

    def x_of(cpu_us: float) -> float:
        return WIDTH * math.log(cpu_us / low_us) / math.log(high_us / low_us)

    def y_of(recall: float) -> float:
        return HEIGHT * (1 - recall) / (1 - lowest_percent / 100)

    yield _text(WIDTH / 2, -14, title + ": recall of the 10 nearest")
    yield _text(WIDTH / 2, HEIGHT + 38, "CPU time of a query in µs, logarithmic")
    for percent in range(lowest_percent, 101, 2):
        yield f'<path d="M0 {y_of(percent / 100):.0f}h{WIDTH}" stroke="#ddd"/>'
        yield _text(-8, y_of(percent / 100) + 4, f"{percent / 100:.2f}", "end")
    for tick in (digit * 10**power for power in range(5) for digit in (1, 2, 5) if low_us <= digit * 10**power <= high_us):
        yield f'<path d="M{x_of(tick):.0f} 0v{HEIGHT}" stroke="#ddd"/>'
        yield _text(x_of(tick), HEIGHT + 18, str(tick))
    for row, ((name, curve), color) in enumerate(zip(curves.items(), COLORS)):
        corners = " ".join(f"{x_of(point.cpu_us):.1f},{y_of(point.recall):.1f}" for point in curve)
        yield f'<polyline points="{corners}" fill="none" stroke="{color}" stroke-width="2"/>'
        yield _text(WIDTH - 4, HEIGHT - 60 + 17 * row, name, "end", color)


def draw(panels: Mapping[str, Curves]) -> str:
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {PANEL * len(panels)} {TOP + HEIGHT + 50}" '
             'font-family="sans-serif" font-size="13">', '<rect width="100%" height="100%" fill="white"/>']
    for column, (title, curves) in enumerate(panels.items()):
        lines += [f'<g transform="translate({LEFT + PANEL * column} {TOP})">', *_panel(title, curves), "</g>"]
    return "\n".join([*lines, "</svg>\n"])
