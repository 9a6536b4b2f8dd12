# SPDX-License-Identifier: BSD-3-Clause
"""Actions for groups with voters."""
from .. import config
from ..violation import Check, Violation, poll, require
from .faults import full_disk, outage
from .registry import Step, action


@action(lossless=False, when=lambda options: options.topology == "sentinel-voters")
def fail_over_with_non_voter(step: Step) -> None:
    """Kill the primary while a replica that does not vote has the best priority. A voter must be promoted."""
    group, shard = step.sentinel_group, step.any_shard()
    extra = group.new_node()
    step.note(f"add {extra}, which does not vote")
    extra.write_config(group.template(extra) + ["consistency-voters 0", "replica-priority 1",
                                                f"replicaof {shard.primary.endpoint} {config.PORT}"])
    extra.start()

    def unknown() -> str | None:
        known = all(any(extra.is_at(entry["ip"]) for entry in group.members_known_to(sentinel, "REPLICAS")) for sentinel in group.sentinels)
        return None if known else "not yet"
    poll(unknown, 12)  # one INFO period; the primary may also hide the replica from Sentinel
    with outage(step, "kill", shard.primary):
        step.replace_primary(shard)
    require(Check.PRIMARY, lambda: f"{extra}, which does not vote, is a primary" if extra.is_primary() else None)
    extra.stop()
    group.discard(extra)


@action(lossless=True, when=lambda options: options.topology == "voters")
def failover_to_full_disk(step: Step) -> None:
    """Send FAILOVER with a target that cannot store its vote. The group must accept writes again while the disk is full."""
    deployment = step.deployment
    shard, target = step.any_replica()
    with full_disk(step, target):
        shard.primary.call("FAILOVER", "TO", target.endpoint, config.PORT, "TIMEOUT", 2000)

        def problem() -> str | None:
            for node in shard.members:
                info = node.info("replication")
                if info["role"] == "master" and info["master_failover_state"] == "no-failover":
                    shard.primary = node
                    return deployment.write_problem(shard, node)
            return f"the failover to {target} has neither ended nor been aborted"
        require(Check.PRIMARY, problem)
    step.linger(3, 4)
    if not shard.primary.is_primary():
        raise Violation(Check.COMMAND, f"the aborted failover to {target} took effect when its disk had space again")
