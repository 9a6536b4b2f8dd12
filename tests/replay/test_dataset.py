# SPDX-License-Identifier: BSD-3-Clause
"""The comparison that the replay tests rely on finds differences."""
import dataset


def test_lost_xcfgset_limits_are_a_difference(start):
    first, second = start(), start()
    with first.client() as a, second.client() as b:
        assert a("XADD", "s", "1-1", "f", "v") == b("XADD", "s", "1-1", "f", "v")
        assert a("XCFGSET", "s", "IDMP-DURATION", 500, "IDMP-MAXSIZE", 7) == "OK"
    assert dataset.differences(dataset.of(first), dataset.of(second)) == {
        (0, b"s", "idmp-duration"): (500, 100), (0, b"s", "idmp-maxsize"): (7, 100)}


def test_a_property_that_only_one_server_reports_is_a_difference():
    assert dataset.differences({(0, b"k"): {"value": 1}}, {(0, b"k"): {}}) == {(0, b"k", "value"): (1, None)}
