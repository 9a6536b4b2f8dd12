# SPDX-License-Identifier: BSD-3-Clause
"""Faults of the disk tier."""
from ..node import Node
from ..options import Options
from ..violation import Check, require
from .registry import Step, action

ALL_CALLS = 10**9


def with_disk_tier(options: Options) -> bool:
    return options.tier == "disk"


def fail_disk_calls(step: Step, node: Node, fault: str) -> None:
    def errors() -> int:
        return int(node.info("tier")["tier_errors"])
    step.note(f"{fault} in the tier of {node}")
    before = errors()
    node.insist("DEBUG", "TIER-FAULT", fault, 0, ALL_CALLS)
    require(Check.TIER, lambda: f"no disk call of {node} has failed" if errors() == before else None)
    step.linger(0.2, 1.5)
    node.insist("DEBUG", "TIER-FAULT", "RESET")


@action(lossless=True, when=with_disk_tier, keel_only=True)
def fail_tier_writes(step: Step) -> None:
    """Fail the writes to a primary's disk tier. The values must stay in memory."""
    fail_disk_calls(step, step.any_shard().primary, "FAIL-WRITES")


# The clients of --consistency read from replicas, and would get IOERR.
@action(lossless=True, when=lambda options: with_disk_tier(options) and not options.consistency, keel_only=True)
def fail_replica_tier_reads(step: Step) -> None:
    """Fail the reads from a replica's disk tier. It must recover with a full resync."""
    fail_disk_calls(step, step.any_replica()[1], "FAIL-READS")
