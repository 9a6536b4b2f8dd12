# SPDX-License-Identifier: BSD-3-Clause
"""A STRONG read of a series waits for the writes that have reached it through a compaction rule."""
import pytest

from keel import keel_only
from levels import AOF, call, code, single_voter, stalled_fsync

pytestmark = keel_only


@pytest.mark.parametrize("write, read", [("DEL sums", "TS.INFO raw"), ("RENAME raw other", "TS.INFO sums"),
                                         ("RENAME raw other", "DUMP sums"), ("RENAME sums other", "DUMP raw")])
def test_a_strong_read_waits_for_the_other_key_of_a_rule(start, write, read):
    server = single_voter(start, AOF)
    for request in ("GET unrelated", "TS.CREATE raw", "TS.CREATE sums", "TS.CREATERULE raw sums AGGREGATION sum 10"):
        assert call(server, "CONSISTENCY", "STRONG", *request.split()) in (None, "OK")
    with stalled_fsync(server):
        assert call(server, *write.split()) in (1, "OK")
        assert code(call(server, "CONSISTENCY", "STRONG", "TIMEOUT", 20, *read.split())) == "UNCERTAIN"
