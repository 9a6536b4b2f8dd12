# SPDX-License-Identifier: BSD-3-Clause
"""What session reads and MAXAGE reads must see.

Session clients append unique ids to one list for each hash tag. A list only grows, so a server has a write if and only if
it has the write's id at the index that RPUSH reported.
"""
import bisect
import collections
import dataclasses
import threading

from ..violation import Check, Violation

CLOCK_RESOLUTION_SECONDS = 0.005  # servers count ages in whole milliseconds


@dataclasses.dataclass(frozen=True)
class Entry:
    index: int
    id: str


@dataclasses.dataclass
class Session:
    """A token, and the last entry of each list that it covers."""
    token: str | None = None
    entries: dict[str, Entry] = dataclasses.field(default_factory=dict)

    def advance(self, token: str, tag: str, entry: Entry | None) -> None:
        self.token = token
        if entry:
            self.entries[tag] = entry


class ConfirmedEntries:
    """The QUORUM and STRONG writes of all session clients, in the order of their replies."""

    def __init__(self) -> None:
        self._entries: dict[str, list[tuple[float, Entry]]] = collections.defaultdict(list)
        self._lock = threading.Lock()

    def add(self, tag: str, entry: Entry, confirmed_at: float) -> None:
        with self._lock:
            bisect.insort(self._entries[tag], (confirmed_at, entry), key=lambda pair: pair[0])

    def required_by_maxage(self, tag: str, start: float, maxage_ms: int) -> Entry | None:
        """The last write that was confirmed more than `maxage_ms` before a read started."""
        with self._lock:
            count = bisect.bisect_left(self._entries[tag], start - maxage_ms / 1000 - CLOCK_RESOLUTION_SECONDS, key=lambda pair: pair[0])
            return self._entries[tag][count - 1][1] if count else None


def require_entry(entry: Entry | None, found: str | None, request: str) -> None:
    """`found` is what the request read at the entry's index."""
    if entry and found != entry.id:
        raise Violation(Check.SESSIONS, f"{request} found {found or 'nil'} instead of {entry.id} at index {entry.index}")
