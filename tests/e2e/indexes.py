# SPDX-License-Identifier: BSD-3-Clause
"""A small search index, for the tests that combine search with the server's other features."""
import random
import struct

from keel import info_of, wait_for
from resp import Error

CREATE = "FT.CREATE i PREFIX 1 doc: SCHEMA n NUMERIC t TEXT"
CREATE_VECTORS = "FT.CREATE vectors PREFIX 1 doc: SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 32 DISTANCE_METRIC L2 M 4 EF_CONSTRUCTION 16"
COUNT = ["FT.SEARCH", "i", "*", "LIMIT", 0, 0]


def run(client, *requests):
    replies = client.pipeline([one.split() if isinstance(one, str) else one for one in requests])
    assert not [reply for reply in replies if isinstance(reply, Error)]
    return replies


def vector(number):
    rng = random.Random(number)
    return struct.pack("<32f", *(rng.uniform(-1, 1) for _ in range(32)))


def documents(size, first=0):
    return [["HSET", "doc:%d" % i, "n", i, "t", "car word%d" % i, "v", vector(i)] for i in range(first, first + size)]


def count(client, query="*", index="i"):
    return run(client, ["FT.SEARCH", index, query, "LIMIT", 0, 0])[0][0]


def names(client):
    return sorted(name if isinstance(name, str) else name.decode() for name in client("FT._LIST"))


def metric(client, name):
    return int(info_of(client, "search")["search_" + name])


def wait_until_indexed(client):
    wait_for(lambda: not any(metric(client, name) for name in ("building_indexes", "pending_keys", "pending_vectors")), 60)
