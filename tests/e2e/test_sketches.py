# SPDX-License-Identifier: BSD-3-Clause
"""Merges of sketches that name a source many times."""
import pytest

from keel import keel_only

pytestmark = keel_only


def test_count_min_reads_a_repeated_source_once(c):
    c("CMS.INITBYDIM", "k", 1_000_000, 2)
    c("CMS.INCRBY", "k", "item", 3)
    assert c("CMS.MERGE", "k", 2, "k", "k", "WEIGHTS", 2**62, 1 - 2**62) == "OK"
    assert "overflow" in c("CMS.MERGE", "k", 2, "k", "k", "WEIGHTS", 2**62, 2**62)
    assert c("CMS.MERGE", "k", 50_000, *["k"] * 50_000) == "OK"
    assert c("CMS.QUERY", "k", "item") == [150_000]


def test_tdigest_reads_a_repeated_source_once(c3):
    c3("TDIGEST.CREATE", "k", "COMPRESSION", 1000)
    c3("TDIGEST.ADD", "k", *range(5000))
    assert c3("TDIGEST.MERGE", "sum", 1000, *["k"] * 1000) == "OK"
    info = c3("TDIGEST.INFO", "sum")
    assert (info["Observations"], info["Total compressions"]) == (5_000_000, 1)
    assert c3("TDIGEST.QUANTILE", "sum", 0, "0.5", 1) == pytest.approx([0, 2500, 4999], abs=1)
