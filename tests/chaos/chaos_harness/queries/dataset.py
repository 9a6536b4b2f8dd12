# SPDX-License-Identifier: BSD-3-Clause
"""The keys and queries of a run. No write changes the result of a query, so each query has one correct reply.

    doc:{tag}:N      hashes in the indexes `docs` and `all`. They are rewritten with a new value of the indexed field `version`
    note:{tag}:N     hashes in the index `all`. They are created and deleted
    series:{tag}:N   time series. They get new samples after the range that is queried
    database 1       for DBSIZE: keys in the slots next to those of the tags, which atomic migrations also move
"""
import itertools
import math
import random
from typing import Any, NamedTuple

from ..clients import Command
from ..cluster import slot_of
from ..workload import TAGS

DOCUMENTS_PER_TAG = 12
SERIES_PER_TAG = 2
SAMPLES = 10
WORDS = ["apple", "birch", "cedar", "daisy", "elder", "fern"]
INDEXES = {
    "docs": "PREFIX 1 doc: SCHEMA body TEXT color TAG rank NUMERIC SORTABLE version NUMERIC "
            "vector VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    "all": "PREFIX 2 doc: note: SCHEMA version NUMERIC",
}


class Query(NamedTuple):
    kind: str
    command: Command  # for one server
    database: int = 0

    @property
    def in_cluster(self) -> Command:
        return ("CLUSTER", "FANOUT", *self.command) if self.command[0] in ("KEYRANGE", "DBSIZE") else self.command

    def difference(self, reply: Any, expected: Any) -> str | None:
        if self.kind == "scores":  # equal scores have no defined order
            ranked = _difference(reply[2::2], expected[2::2])
            reply, expected = ([one[0], *sorted(map(list, zip(one[1::2], one[2::2])))] for one in (reply, expected))
            return _difference(reply, expected) or ranked
        if self.kind == "changing keys":
            if not reply[0] == len(reply[1:]) == len(set(reply[1:])):
                return f"a total of {reply[0]} with {len(reply[1:])} keys, of which {len(set(reply[1:]))} are distinct"
            reply, expected = (sorted(key for key in one[1:] if key.startswith("doc:")) for one in (reply, expected))
        return _difference(reply, expected)


def _difference(reply: Any, expected: Any) -> str | None:
    if isinstance(reply, list) and isinstance(expected, list):
        return next(filter(None, itertools.starmap(_difference, itertools.zip_longest(reply, expected))), None)
    try:
        is_equal = reply == expected or math.isclose(float(reply), float(expected), rel_tol=1e-6)
    except (TypeError, ValueError):
        is_equal = False
    return None if is_equal else f"{reply} instead of {expected}"


def _vector(rng: random.Random) -> str:
    """Two floats between 2 and 4, whose bytes are ASCII."""
    return "".join("".join(chr(rng.randrange(33, 127)) for _ in range(3)) + "@" for _ in range(2))


def make_documents(rng: random.Random) -> dict[str, list[Command]]:
    """By hash tag. No two have the same rank."""
    count = len(TAGS) * DOCUMENTS_PER_TAG
    ranks = rng.sample(range(count), count)
    return {tag: [("HSET", f"doc:{{{tag}}}:{number}", "body", " ".join(rng.choices(WORDS, k=rng.randint(1, 9))),
                   "color", rng.choice(WORDS), "rank", ranks.pop(), "vector", _vector(rng)) for number in range(DOCUMENTS_PER_TAG)]
            for tag in TAGS}


def make_samples(rng: random.Random, tag: str) -> list[Command]:
    return [("TS.ADD", f"series:{{{tag}}}:{number}", time, rng.randrange(1000), "LABELS", "kind", "sensor", "room", rng.choice(WORDS))
            for number in range(SERIES_PER_TAG) for time in range(SAMPLES)]


def make_counted_keys() -> list[str]:
    slots = {slot_of(tag) + offset for tag in TAGS for offset in (-1, 1)} - set(map(slot_of, TAGS))
    return list(itertools.islice((key for key in map(str, itertools.count()) if slot_of(key) in slots), 100))


def make_queries(rng: random.Random) -> list[Query]:
    """One of each kind."""
    word, other = rng.sample(WORDS, 2)
    texts = {
        "page": f"FT.SEARCH docs * SORTBY rank {rng.choice(['ASC', 'DESC'])} RETURN 2 rank body LIMIT {rng.randrange(100)} 20",
        "total": f"FT.SEARCH docs {word} LIMIT 0 0",
        "scores": f"FT.SEARCH docs {word}|{other} WITHSCORES NOCONTENT LIMIT 0 1000",
        "changing keys": "FT.SEARCH all * NOCONTENT LIMIT 0 1000",
        "groups": "FT.AGGREGATE docs * GROUPBY 1 @color REDUCE COUNT 0 AS count REDUCE AVG 1 @rank AS mean "
                  "REDUCE COUNT_DISTINCT 1 @rank AS ranks SORTBY 2 @color ASC",
        "series": f"TS.MRANGE 0 {SAMPLES - 1} FILTER kind=sensor",
        "series groups": f"TS.MRANGE 0 {SAMPLES - 1} FILTER kind=sensor GROUPBY room REDUCE {rng.choice(['sum', 'avg', 'count'])}",
        "key range": f"KEYRANGE docs - + LIMIT {rng.choice([50, 1000])}",
    }
    nearest: Command = ("FT.SEARCH", "docs", "*=>[KNN 30 @vector $point AS distance]", "PARAMS", 2, "point", _vector(rng),
                        "SORTBY", "distance", "RETURN", 1, "distance", "LIMIT", 0, 30, "DIALECT", 2)
    return [*(Query(kind, tuple(text.split())) for kind, text in texts.items()), Query("nearest", nearest), Query("size", ("DBSIZE",), 1)]
