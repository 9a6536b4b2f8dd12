# SPDX-License-Identifier: BSD-3-Clause
"""Judges the result of each job, prints it, and updates the history."""
import collections
import time
from fnmatch import fnmatchcase
from pathlib import Path

from skipped_tests import PYTEST_SKIP, read_patterns

from .entries import Entry
from .history import Attempt, History
from .scheduler import Result
from .sources import Sources

PRINTED_LINES = 150
OVERRUN_FACTOR = 1.5  # for the duration of an entry that was ended at the deadline


class Results:
    def __init__(self, root: Path, sources: Sources, history: History, seeds: dict[str, int]) -> None:
        """`sources` is the work tree before the first build."""
        self._root = root
        self._sources = sources
        self._history = history
        self._seeds = seeds
        self._expected_skips = read_patterns(root / "tests/expected_skips.txt")
        self.by_outcome: dict[str, list[str]] = collections.defaultdict(list)  # passed, FAILED, skipped or ended

    def add(self, result: Result, log: Path) -> None:
        output = log.read_text(errors="replace")
        if result.job.entry:
            name = result.job.name
            outcome, remark = self._judge(result.job.entry, result, output)
            remark += self._record(result.job.entry, outcome, result.duration_s)
        else:
            name = f"build {result.job.name}"
            outcome = "built" if result.status == 0 else "ended" if result.status is None else "FAILED"
            remark = {"built": "", "ended": "; the next run continues it", "FAILED": "; its entries cannot run"}[outcome]
        self.by_outcome[outcome].append(name)
        if outcome == "FAILED":
            print("\n".join(output.splitlines()[-PRINTED_LINES:]))
            remark += f"; the output is in {log}"
        print(f"{outcome:8} {name} after {result.duration_s:.0f} s{remark}", flush=True)

    def _judge(self, entry: Entry, result: Result, output: str) -> tuple[str, str]:
        if result.status is None and result.job.limit_s < entry.limit_s:
            return "ended", ", at the end of the time budget"
        if result.status is not None and result.status == entry.skip_status:
            return "skipped", ": " + output.strip().rpartition("\n")[2]
        if result.status != 0:
            limit = ", a probable hang: its passes took far less" if entry.hang_limit_s < entry.timeout_s else ", its time limit"
            cause = limit if result.status is None else ""
            return "FAILED", f"{cause}; repeat it with KEEL_SEED={self._seeds[entry.name]} tools/test --long --part {entry.name}"
        unexpected = {reason for _, reason in PYTEST_SKIP.findall(output)
                      if not any(fnmatchcase(entry.name, names) and fnmatchcase(reason, reasons)
                                 for names, reasons in self._expected_skips)}
        return ("skipped", ": " + "; ".join(sorted(unexpected))) if unexpected else ("passed", "")

    def _record(self, entry: Entry, outcome: str, duration_s: float) -> str:
        """Returns a remark if a pass does not count."""
        record, remark = self._history.read(entry), ""
        attempt = Attempt(self._sources.commit, time.time(), self._seeds[entry.name], self._sources.of(entry))
        is_other_failure_open = record.failed is not None and record.failed.seed != attempt.seed
        other_ended = record.ended if record.ended and record.ended.seed != attempt.seed else None
        if outcome == "passed":
            record.duration_s, record.longest_pass_s = duration_s, max(duration_s, record.longest_pass_s or 0)
        if outcome == "ended":
            record.ended, record.duration_s = other_ended or attempt, OVERRUN_FACTOR * duration_s
        elif outcome == "skipped":
            record.skipped = attempt
        elif outcome == "FAILED":
            if not is_other_failure_open:
                record.failed, record.ended = attempt, other_ended
        elif Sources(self._root).of(entry) != attempt.sources:
            remark = "; not recorded, because its files changed during the run"
        else:
            record.passed, record.skipped, record.ended = attempt, None, other_ended
            record.failed = record.failed if is_other_failure_open else None
        self._history.write(entry, record)
        return remark
