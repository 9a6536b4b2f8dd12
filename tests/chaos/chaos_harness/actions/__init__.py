# SPDX-License-Identifier: BSD-3-Clause
"""All actions. To add one, write a function with the @action decorator; import a new module here."""
from . import (availability, cluster, consistency, crashes, faults, maintenance, migration, queries, resharding, resync, sentinel, sites,
               tier, upgrade, voters)
from .registry import ACTIONS

__all__ = ["ACTIONS", "availability", "cluster", "consistency", "crashes", "faults", "maintenance", "migration", "queries", "resharding",
           "resync", "sentinel", "sites", "tier", "upgrade", "voters"]
