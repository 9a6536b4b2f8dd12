# SPDX-License-Identifier: BSD-3-Clause
"""What has passed on this machine: one JSON file per entry in $XDG_CACHE_HOME/keel/long, which all clones share.

Invariants:
  1. A file is replaced as a whole when its entry ends, so an interrupted run loses only the entries that were running.
  2. A failure stays until the entry passes with the same seed.
  3. An attempt that was ended at the deadline stays until the entry passes or fails with the same seed.
"""
import json
import math
import os
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Optional

from .entries import Entry
from .sources import Digests, differences

MARGIN = 1.2  # for another seed, and other entries in parallel
HANG_FACTOR, HANG_EXTRA_S = 5, 300  # generous, because machines are loaded and seeds vary


@dataclass
class Attempt:
    commit: str
    time: float  # since the epoch
    seed: int
    sources: Digests


@dataclass
class Record:
    passed: Optional[Attempt] = None
    failed: Optional[Attempt] = None
    skipped: Optional[Attempt] = None
    ended: Optional[Attempt] = None
    duration_s: Optional[float] = None  # of the last pass, or a guess after an attempt that was ended
    longest_pass_s: Optional[float] = None  # always measured

    def why_stale(self, sources: Digests) -> str:
        """Empty if the last pass holds for these sources."""
        if self.failed:
            return f"FAILED at {self.failed.commit} with seed {self.failed.seed}"
        if self.ended:
            return f"ended unfinished at {self.ended.commit} with seed {self.ended.seed}"
        if not self.passed:
            return "never passed" + (", last skipped" if self.skipped else "")
        changed = differences(self.passed.sources, sources)
        return f"passed at {self.passed.commit}; changed: {', '.join(changed)}" if changed else ""

    def rank(self, sources: Digests) -> tuple[bool, float]:
        """The oldest pass runs first. What failed or was skipped with these very sources runs last, so that it blocks nothing."""
        if any(attempt and attempt.sources == sources for attempt in (self.failed, self.skipped)):
            return True, 0
        return False, -1 if self.failed else self.passed.time if self.passed else 0

    def estimate_s(self, entry: Entry) -> float:
        return entry.estimate_s if self.duration_s is None else MARGIN * self.duration_s

    def hang_limit_s(self) -> float:
        """There is no limit after a failure, so that an entry that has only become slower can pass again."""
        return math.inf if self.failed or self.longest_pass_s is None else HANG_FACTOR * self.longest_pass_s + HANG_EXTRA_S


class History:
    def __init__(self) -> None:
        self._directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "keel/long"

    def read(self, entry: Entry) -> Record:
        try:
            fields = json.loads((self._directory / f"{entry.name}.json").read_text())
            duration_s = fields["duration_s"]
            passed, failed, skipped, ended = (Attempt(**fields[kind]) if fields.get(kind) else None
                                              for kind in ("passed", "failed", "skipped", "ended"))
            return Record(passed, failed, skipped, ended, duration_s, fields.get("longest_pass_s"))
        except (FileNotFoundError, ValueError, KeyError, TypeError):  # a corrupt record only makes its entry stale
            return Record()

    def write(self, entry: Entry, record: Record) -> None:
        self._directory.mkdir(parents=True, exist_ok=True)
        temporary = self._directory / f"{entry.name}.{os.getpid()}.tmp"
        temporary.write_text(json.dumps(asdict(record)))
        temporary.replace(self._directory / f"{entry.name}.json")
