"""How the atomic slot migrations have ended. Each seed appends to a file in its log directory, and the launcher adds these up."""
import collections
from pathlib import Path

FILE_NAME = "migrations.log"
OUTCOMES = ("completed", "cancelled", "rolled back")
HANDOVER = "interrupted in the handover"


def record_migration(directory: Path, outcome: str, hit_handover: bool) -> None:
    with (directory / FILE_NAME).open("a") as file:
        file.write(f"{outcome},{HANDOVER}\n" if hit_handover else f"{outcome}\n")


def count_migrations(directory: Path) -> collections.Counter[str]:
    path = directory / FILE_NAME
    return collections.Counter(label for line in path.read_text().splitlines() for label in line.split(",")) if path.exists() else \
        collections.Counter()


def describe_migrations(counts: collections.Counter[str]) -> str:
    outcomes = ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES)
    return f"{sum(counts[outcome] for outcome in OUTCOMES)} migrations were verified: {outcomes}; {counts[HANDOVER]} were {HANDOVER}"
