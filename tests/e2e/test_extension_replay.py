# SPDX-License-Identifier: BSD-3-Clause
"""After random commands of the extension types, the primary, its AOF and a replica that keeps restarting from its RDB file are equal."""
import random

import pytest

import group
from extension_commands import FAMILIES, generate
from keel import keel_only, plain_only
from resp import Error

pytestmark = [keel_only, plain_only]

# The replica and the replay of the AOF must not depend on these.
OTHER_DEFAULTS = {"bf-initial-size": 7, "cf-bucket-size": 3, "ts-duplicate-policy": "sum", "ts-retention-policy": 5}
# These take binary dumps; the unit tests replicate them.
NOT_GENERATED = {b"bf.loadchunk", b"bf.load", b"cf.loadchunk"}


@pytest.mark.parametrize("family", FAMILIES)
def test_the_replica_and_the_aof_agree_with_the_primary(start, family):
    server = group.primary(start, {"appendonly": "yes"})
    replica = group.replica_of(start, server, {**OTHER_DEFAULTS, "shutdown-on-sigterm": "save"})
    group.linked(replica)
    accepted = set()
    with server.client() as c:
        for _ in range(15):
            commands = [generate(random, family) for _ in range(300)]
            prefix = random.choice([[], ["EVAL", "return redis.pcall(unpack(ARGV))", 0]])
            replies = c.pipeline(prefix + command for command in commands)
            accepted |= {command[0].lower().encode() for command, reply in zip(commands, replies) if not isinstance(reply, Error)}
            group.together(server, replica)
            assert replica.info("stats")["unexpected_error_replies"] == "0"
            replica.restart()
        assert (set(c("ACL", "CAT", family)) & set(c("ACL", "CAT", "write"))) - NOT_GENERATED <= accepted
    assert server.info("stats")["sync_full"] == "1"
    group.together(server, replica)
    before = group.digest(server)
    server.restart(**OTHER_DEFAULTS)
    assert group.digest(server) == before
