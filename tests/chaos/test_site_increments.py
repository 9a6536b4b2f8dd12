# SPDX-License-Identifier: BSD-3-Clause
"""The check of the increments of tools/chaos --sites, and what its seeds select."""
import pytest

from chaos_harness.plan import SITE_FAULTS, make_site_plan
from chaos_harness.sites.increments import Increments, Outcome
from chaos_harness.violation import Violation


@pytest.fixture
def increments():
    """From the lowest octal digit: two confirmed increments, an uncertain one and a refused one."""
    record = Increments()
    for outcome in Outcome.CONFIRMED, Outcome.CONFIRMED, Outcome.UNCERTAIN, Outcome.REFUSED:
        record.begin("eu").outcome = outcome
    return record


def test_an_uncertain_increment_may_appear_but_not_disappear(increments):
    increments.verify({0: 0o011})
    increments.verify({0: 0o111})
    with pytest.raises(Violation, match="counts 0 times"):
        increments.verify({0: 0o011})


@pytest.mark.parametrize("counters", [{}, {0: 0o10}, {0: 0o12}, {0: 0o20}, {0: 0o211}, {0: 0o1011}, {0: 0o10011}, {0: 0o11, 1: 1}])
def test_lost_repeated_refused_and_unknown_increments_are_found(increments, counters):
    with pytest.raises(Violation):
        increments.verify(counters)


def test_the_long_run_has_every_action_and_default_settings_with_every_topology():
    plans = [make_site_plan(seed, {}, [], 10, upgrade=False) for seed in range(1, 13)]
    assert {name for plan in plans for name in plan.step_names} == {"spill_journals"}.union(*SITE_FAULTS)
    assert {plan.options.sites.third for plan in plans if not plan.options.timing.changed} == {"voters", "single", "plain"}
