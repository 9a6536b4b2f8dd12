# SPDX-License-Identifier: BSD-3-Clause
"""Runs of tools/soak, and its growth check. Each test is a ctest entry (tests/ctest_list.cmake)."""
import subprocess

import pytest

import keel
from chaos_harness.soak.trend import Allowance, growth


def soak(*arguments):
    status = subprocess.call([f"{keel.ROOT}/tools/soak", "--server", keel.BINARY, *arguments])
    if status == 77:
        pytest.skip("tools/soak lacks root or a program")
    return status


def test_long():
    assert soak("--seed", str(keel.SEED)) == 0


def test_controls():
    assert soak("--controls") == 0


@pytest.mark.parametrize("shape", [
    pytest.param(lambda time, phase: 0, id="constant"),
    pytest.param(lambda time, phase: (time + phase) % 50, id="sawtooth"),
    pytest.param(lambda time, phase: min(time - phase, 0), id="warm-up"),
    pytest.param(lambda time, phase: 500 * (0 <= time - 4 * phase < 15), id="spike"),
    pytest.param(lambda time, phase: -50 * (0 <= time - 2 * phase < 15), id="dip"),
])
def test_trend(shape):
    for phase in range(50):
        flat = [50 + shape(time, phase) for time in range(240)]
        assert growth(flat, Allowance(1, 0.15)) is None
        assert growth([value + time / 2 for time, value in enumerate(flat)], Allowance(1, 0.15))
