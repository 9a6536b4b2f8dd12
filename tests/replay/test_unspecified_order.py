# SPDX-License-Identifier: BSD-3-Clause
"""Commands that have several correct results. A replica must store the same result as its primary."""
import random

import pytest

import dataset
import group
import peers
from keel import wait_for
from resp import Error


def searches(rng, polygons):
    for case in range(400):
        longitude, latitude, degrees = rng.uniform(-180, 180), rng.uniform(-84, 84), 10 ** rng.uniform(-3, 1.3)

        def position():
            return [max(-limit, min(limit, center + rng.uniform(-degrees, degrees)))
                    for center, limit in ((longitude, 179.9), (latitude, 85))]

        shapes = [["FROMLONLAT", *position(), "BYRADIUS", degrees * 100, "km"],
                  ["FROMMEMBER", 0, "BYBOX", degrees * 90, degrees * 200, "km"]]
        if polygons:
            shapes.append(["BYPOLYGON", 4, *position(), *position(), *position(), *position()])
        yield ["GEOADD", "positions", *(word for member in range(60) for word in position() + [member])]
        shape = rng.choice(shapes)
        yield ["GEOSEARCHSTORE", "result:%d:%s" % (case, shape[0]), "positions", *shape, "COUNT", rng.randint(1, 12), "ANY"]


@pytest.mark.parametrize("keel_is_primary", [False, True], ids=["to_keel", "from_keel"])
@pytest.mark.parametrize("name", peers.NAMES)
def test_count_any_stores_the_same_members_on_a_replica(start, name, keel_is_primary):
    binaries = [None, peers.binary(name)] if keel_is_primary else [peers.binary(name), None]
    primary = group.primary(start, binary=binaries[0])
    replica = group.replica_of(start, primary, binary=binaries[1])
    group.linked(replica)
    with primary.client() as c:
        replies = c.pipeline(searches(random.Random(1), polygons=keel_is_primary or name == "valkey-9.1"))
    assert not any(isinstance(reply, Error) for reply in replies)
    wait_for(lambda: group.position(primary) == group.position(replica), 20)
    assert sorted(dataset.differences(dataset.of(primary), dataset.of(replica))) == []
    assert group.syncs(primary)[0] == 1


@pytest.mark.parametrize("name", peers.NAMES)
def test_sort_with_equal_weights_stores_the_same_list_on_a_replica(start, name):
    primary = group.primary(start)
    replica = group.replica_of(start, primary, binary=peers.binary(name))
    group.linked(replica)
    with primary.client() as c:
        c.pipeline([["SADD", "set", "text", *range(2500)], ["SET", "sorted", 1, "EX", 1000], ["SET", "emptied", 1]])
        assert c("SORT", "set", "BY", "missing:*", "ALPHA", "STORE", "sorted") == 2501
        assert c("SORT", "missing", "BY", "missing:*", "ALPHA", "STORE", "emptied") == 0
    group.together(primary, replica)
