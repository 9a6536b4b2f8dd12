# SPDX-License-Identifier: BSD-3-Clause
"""A write that a ready site has acknowledged reaches all sites, or SITE UNSENT has listed it. Each write has its own key."""
from collections.abc import Collection

from ..violation import Check, Violation


class Deliveries:
    def __init__(self) -> None:
        self.acknowledged: set[str] = set()
        self.listed: set[str] = set()
        self.lost = 0

    def verify(self, keys: Collection[str]) -> None:
        missing = self.acknowledged.difference(keys)
        if unlisted := sorted(missing - self.listed):
            raise Violation(Check.DELIVERY, f"{len(unlisted)} keys are missing and were not listed, such as {unlisted[0]}")
        self.lost = len(missing)
