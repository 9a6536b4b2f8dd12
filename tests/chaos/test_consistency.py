# SPDX-License-Identifier: BSD-3-Clause
"""What seeds select with --consistency, and the parts of its checks that need no server."""
import pytest

from chaos_harness.actions import ACTIONS
from chaos_harness.consistency.session import ConfirmedEntries, Entry, require_entry
from chaos_harness.options import CONSISTENCY_TOPOLOGIES
from chaos_harness.plan import make_consistency_plan
from chaos_harness.violation import Violation


def test_a_hundred_seeds_select_every_topology_level_and_option():
    plans = [make_consistency_plan(seed, {}, [], steps=3, control=None) for seed in range(1, 101)]
    options = [plan.options for plan in plans]
    assert {(one.topology, one.lease_reads) for one in options} == {(name, lease) for name in CONSISTENCY_TOPOLOGIES for lease in (0, 1)}
    assert {one.levels for one in options} == {("QUORUM",), ("STRONG",), ("QUORUM", "STRONG")}
    assert all(("STRONG" in one.levels) == one.persistence.startswith("aof") for one in options)
    assert {one.elections for one in options if one.topology == "voters"} == {False, True}
    selected = {action.name for plan in plans for action in plan.actions}
    assert {"reshard", "abandon_reshard", "kill_reshard_target", "add_and_remove_shard", "partition_replica_from_primary"} <= selected
    assert {plan.options.topology for plan in plans if ACTIONS["kill_group"] in plan.actions} == set(CONSISTENCY_TOPOLOGIES)


@pytest.mark.parametrize("fixed, actions", [({"topology": "cluster"}, []), ({"topology": "single", "persistence": "rdb"}, []),
                                            ({"persistence": "aof", "level": "mixed"}, ["kill_group"])])
def test_a_plan_without_a_guarantee_is_refused(fixed, actions):
    with pytest.raises(ValueError):
        make_consistency_plan(1, fixed, actions, steps=3, control=None)


@pytest.mark.parametrize("start, required", [(10.4, None), (10.6, "a"), (11.4, "a"), (11.6, "b")])
def test_maxage_requires_the_last_write_that_was_confirmed_long_enough_ago(start, required):
    confirmed = ConfirmedEntries()
    confirmed.add("t", Entry(1, "b"), 11)
    confirmed.add("t", Entry(0, "a"), 10)
    confirmed.add("other", Entry(0, "c"), 10.05)
    entry = confirmed.required_by_maxage("t", start, 500)
    assert (entry and entry.id) == required


@pytest.mark.parametrize("found", [None, "b"])
def test_a_missing_or_replaced_entry_is_a_violation(found):
    require_entry(None, found, "a read")
    require_entry(Entry(3, "a"), "a", "a read")
    with pytest.raises(Violation, match="instead of a at index 3"):
        require_entry(Entry(3, "a"), found, "a read")
