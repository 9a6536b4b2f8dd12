# SPDX-License-Identifier: BSD-3-Clause
"""The memory that one client holds is limited, and does not cost the keys of a cache."""
import pytest

from keel import keel_only
from resp import Closed

pytestmark = keel_only
MB = 1 << 20


@pytest.mark.parametrize("size", [1000, MB])
def test_queued_commands_count_for_the_query_buffer_limit(start, size):
    server = start({"client-query-buffer-limit": "4mb"})
    megabyte = [["SET", "key", "x" * size]] * (MB // size)
    with server.client() as c:
        for _ in range(3):
            assert set(c.pipeline([["MULTI"], *megabyte * 3, ["EXEC"]])[-1]) == {"OK"}
        assert c("MULTI") == "OK"
        with pytest.raises((Closed, OSError)):
            for _ in range(6):
                c.pipeline(megabyte)
    assert server.info("stats")["client_query_buffer_limit_disconnections"] == "1"
