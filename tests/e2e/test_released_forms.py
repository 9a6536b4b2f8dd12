# SPDX-License-Identifier: BSD-3-Clause
"""Forms of commands that earlier releases accepted or wrote to the AOF, and that differ from Redis 8.8."""
import pathlib

import group
import peers
from keel import keel_only, plain_only
from resp import encode

pytestmark = keel_only
GRID = ["GEOADD", "grid", *(word for i in range(400) for word in (i % 20, i // 20, i))]
SEARCH = ["grid", "FROMLONLAT", 12, 12, "BYRADIUS", 900, "km", "COUNT", 5, "ANY"]


def stored(server):
    with server.client() as c:
        return sorted(c("ZRANGE", "stored", 0, -1))


def test_the_last_of_several_reference_options_counts(c):
    c.pipeline([["XADD", "s", i, "f", "v"] for i in (1, 2, 3)] + [["XGROUP", "CREATE", "s", "g", 0]])
    assert c("XTRIM", "s", "MAXLEN", 2, "ACKED", "KEEPREF") == 1
    assert c("XDELEX", "s", "KEEPREF", "ACKED", "IDS", 1, 2) == [2]


def test_count_any_in_an_aof_of_keel_selects_the_members_that_keel_selected(start):
    server = start({"appendonly": "yes"})
    with server.client() as c:
        selected = c.pipeline([GRID, ["GEOSEARCH", *SEARCH]])[1]
    server.kill()
    server.wait_exit()
    with max(pathlib.Path(server.dir).glob("appendonlydir/*.incr.aof")).open("ab") as file:
        file.write(encode("GEOSEARCHSTORE", "stored", *SEARCH))
    assert stored(server.restart()) == sorted(selected)


@plain_only
def test_count_any_of_a_redis_primary_survives_a_restart_of_the_replica(start):
    primary = group.primary(start, binary=peers.binary("redis-7.0"))
    replica = group.replica_of(start, primary, {"appendonly": "yes"})
    group.linked(replica)
    with primary.client() as c, replica.client() as r:
        assert c.pipeline([GRID, ["GEOSEARCHSTORE", "stored", *SEARCH], ["WAIT", 1, 25000]]) == [400, 5, 1]
        assert sorted(r("GEOSEARCH", *SEARCH)) != stored(primary)
    assert stored(replica.restart()) == stored(primary)
    assert group.syncs(primary)[0] == 1
