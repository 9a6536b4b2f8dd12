# SPDX-License-Identifier: BSD-3-Clause
"""The types of results, and their output."""
from typing import Iterable, Sequence

Metrics = dict[str, float]
Comparison = dict[str, Metrics]  # by server or by case


def format_metrics(metrics: Metrics) -> str:
    return "  ".join("%s %.3f" % item for item in metrics.items())


def print_markdown_table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    print("\n" + "\n".join("| %s |" % " | ".join(cells) for cells in (header, ["---"] * len(header), *rows)), flush=True)
