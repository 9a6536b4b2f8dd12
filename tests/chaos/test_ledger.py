# SPDX-License-Identifier: BSD-3-Clause
"""Which histories the ledger accepts and rejects, and what seeds select. These tests start no server."""
import itertools

import pytest

from chaos_harness.actions import ACTIONS, crashes, migration
from chaos_harness.config import sentinel_config, server_config
from chaos_harness.ledger import Contents, Kind, Ledger, Promise, Write
from chaos_harness.options import TOPOLOGIES, choose_options
from chaos_harness.plan import make_migration_plan, make_plan
from chaos_harness.run import promise_after
from chaos_harness.timing import VALUES
from chaos_harness.violation import Violation
from test_seeds import MIGRATION_STEPS


def write(kind, write_id="a", acknowledged=True, **more):
    return Write(kind, "t", write_id, acknowledged, **more)


def verify(writes, contents, promise=Promise.ACKNOWLEDGED, ledger=None):
    ledger = ledger or Ledger()
    for one in writes:
        ledger.record(one)
    ledger.verify({"t": contents}, promise)
    return ledger


STORED = {
    Kind.KEY: lambda ids: Contents(keys=ids),
    Kind.PUSH: lambda ids: Contents(queue=ids[:1], done=ids[1:]),
    Kind.SCRIPT: lambda ids: Contents(script_runs={one: ids.count(one) for one in ids}, script_total=len(ids)),
    Kind.TRANSACTION: lambda ids: Contents(debits=ids, credits=ids),
}


@pytest.mark.parametrize("kind", STORED)
def test_a_promised_write_exists_exactly_once(kind):
    verify([write(kind)], STORED[kind](["a"]))
    for ids, problem in ([], "a is lost"), (["a", "a"], "a exists 2 times"), (["a", "b"], "no client wrote it"):
        with pytest.raises(Violation, match=problem):
            verify([write(kind)], STORED[kind](ids))


def test_a_write_without_a_reply_may_exist_or_not():
    for queue in [], ["a"]:
        verify([write(Kind.PUSH, acknowledged=False)], Contents(queue=queue))


def test_a_request_that_the_library_repeated_may_exist_once_per_attempt():
    verify([write(Kind.PUSH, attempts=2)], Contents(queue=["a"] * 2))
    with pytest.raises(Violation, match="exists 3 times"):
        verify([write(Kind.PUSH, attempts=2)], Contents(queue=["a"] * 3))


def test_the_promise_selects_the_writes_that_may_be_lost():
    verify([write(Kind.KEY)], Contents(), Promise.CONFIRMED)
    verify([write(Kind.KEY, confirmed=True)], Contents(), Promise.CHECKED)
    with pytest.raises(Violation, match="a is lost"):
        verify([write(Kind.KEY, confirmed=True)], Contents(), Promise.CONFIRMED)


@pytest.mark.parametrize("later, problem", [(Contents(counter=1), "earlier check found it"), (Contents(done=["a"]), "counter is 0"),
                                            (Contents(counter=1, queue=["a"]), "back in the queue")])
def test_what_a_check_found_is_promised_from_then_on(later, problem):
    def checked():
        return verify([write(Kind.PUSH, acknowledged=False), write(Kind.COUNTER, "b", reply=1)], Contents(counter=1, done=["a"]))
    verify([], later, Promise.NOTHING, checked())
    with pytest.raises(Violation, match=problem):
        verify([], later, Promise.CHECKED, checked())


def test_a_write_that_reached_all_replicas_survives_a_crash():
    def ledger(replicated):
        result = Ledger()
        result.record(write(Kind.KEY))
        result.mark_replicated(lambda: result.record(write(Kind.KEY, "during the wait")) or replicated)
        return result
    verify([], Contents(keys=["a"]), Promise.CHECKED, ledger(True)).check_coverage()
    with pytest.raises(Violation, match="a is lost"):
        verify([], Contents(), Promise.CHECKED, ledger(True))
    with pytest.raises(Violation, match="no write had to survive"):
        verify([], Contents(), Promise.CHECKED, ledger(False)).check_coverage()


def test_a_promised_pop_is_not_undone():
    with pytest.raises(Violation, match="LMOVE of a is lost"):
        verify([write(Kind.PUSH), write(Kind.POP, "b", reply="a")], Contents(queue=["a"]))


@pytest.mark.parametrize("contents", [Contents(debits=["a"]), Contents(script_runs={"a": 1})])
def test_scripts_and_transactions_are_atomic_without_any_promise(contents):
    with pytest.raises(Violation, match="applied in part"):
        verify([write(Kind.TRANSACTION, acknowledged=False)], contents, Promise.NOTHING)


@pytest.mark.parametrize("replies, value, problem", [([1, 2], 1, "counter is 1"), ([1, 2], 3, "counter is 3"),
                                                     ([1, 1], 2, "2 INCRs returned 1")])
def test_each_increment_counts_once(replies, value, problem):
    with pytest.raises(Violation, match=problem):
        verify([write(Kind.COUNTER, str(n), reply=reply) for n, reply in enumerate(replies)], Contents(counter=value))


def test_an_increment_without_a_reply_may_arrive_after_a_check():
    ledger = verify([write(Kind.COUNTER, acknowledged=False)], Contents())
    verify([], Contents(counter=1), ledger=ledger)


@pytest.mark.parametrize("topology, lossless, unplanned_failover, restart, promise", [
    ("sentinel", True, False, True, Promise.ACKNOWLEDGED), ("sentinel", False, True, True, Promise.CHECKED),
    ("cluster", True, True, False, Promise.CHECKED), ("cluster", True, True, True, Promise.NOTHING),
    ("voters", False, False, False, Promise.CONFIRMED), ("cluster-voters", True, True, True, Promise.CONFIRMED),
])
def test_what_a_step_promises(topology, lossless, unplanned_failover, restart, promise):
    assert promise_after(choose_options(1, {"topology": topology}), lossless, unplanned_failover, restart) is promise


def test_a_hundred_seeds_select_every_topology_and_action():
    plans = [make_plan(seed, {}, [], steps=3, keel=True, upgrade=False) for seed in range(1, 101)]
    assert {plan.options.topology for plan in plans} == set(TOPOLOGIES)
    unselected = {name for name, action in ACTIONS.items() if action.weight} - {action.name for plan in plans for action in plan.actions}
    assert unselected == {"kill_group", "partition_replica_from_primary"}, "these need --consistency"
    assert set(crashes.NAMES) <= {action.name for plan in plans for action in plan.actions}


def test_a_third_of_the_seeds_configure_no_timing():
    options = [choose_options(seed, {}) for seed in range(1, 61)]
    defaults = [one for one in options
                if not VALUES.keys() & " ".join(server_config(one, "host") + sentinel_config(one, "host", "primary")).split()]
    assert len(defaults) == 20
    assert {one.topology for one in defaults} == set(TOPOLOGIES)


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_timing_settings_vary_independently(topology):
    changes = [choose_options(seed, {"topology": topology, "timing": "varied"}).timing.changed for seed in range(300)]
    names = set().union(*changes)
    assert "repl-diskless-sync-delay" in names
    for first, second in itertools.combinations(names, 2):
        assert len({(first in changed, second in changed) for changed in changes}) == 4


def test_eight_seeds_of_the_long_migration_run_have_a_hundred_migrations_and_every_action():
    plans = [make_migration_plan(seed, {}, [], MIGRATION_STEPS, consistency=False) for seed in range(1, 9)]
    assert sum(len(plan.actions) for plan in plans) >= 100
    for topology in "cluster", "cluster-voters":
        selected = [plan for plan in plans if plan.options.topology == topology]
        assert {action.name for plan in selected for action in plan.actions} == \
            {name for name in migration.NAMES if ACTIONS[name].applies(selected[0].options)}


def test_only_migration_runs_use_the_migration_commands():
    """Older releases lack them."""
    for seed in range(1, 101):
        for upgrade in False, True:
            plan = make_plan(seed, {}, [], steps=3, keel=True, upgrade=upgrade)
            assert not {action.name for action in plan.actions} & set(migration.NAMES)
            assert "syncslots" not in " ".join(server_config(plan.options, "host"))
