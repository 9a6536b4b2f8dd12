# SPDX-License-Identifier: BSD-3-Clause
"""The model of a search index: its schema, random writes, and the documents that a scan of the keys yields.

The model does not predict what a write does. It reads the keys with HGETALL and JSON.GET, so it holds for any command, and after
eviction. search_queries.py evaluates queries on its documents.

Invariants:
  1. Stemming changes no word of WORDS.
  2. The elements of vectors are exact as FLOAT32.
"""
import json
import re
import struct
from dataclasses import dataclass

WORDS = ["%s%s%s" % (a, b, c) for a in ("bal", "bar", "kor", "zün") for b in ("a", "o", "um") for c in ("k", "x", "mp")]
WORD_FREQUENCIES = [1 / rank for rank in range(1, len(WORDS) + 1)]
STOP_WORD = "the"
TAGS = ["red", "Red", "redder", "green", "light green", "blue-1", "blue-2", "a.b", "grün", "7"]
TEXT_WEIGHTS = {"title": 2, "body": 1}
VECTORS = {"small": 3, "wide": 130, "graph": 8}  # dimensions
PREFIX = "doc:"
SHORT_TTL_MS = 25

# In JSON, these may have several values.
MULTI_VALUED = ("body", "tags", "sizes", "at")
FIELDS = {"title": "TEXT WEIGHT 2 SORTABLE INDEXMISSING", "body": "TEXT", "tags": "TAG INDEXMISSING",
          "kind": "TAG CASESENSITIVE SORTABLE UNF", "price": "NUMERIC SORTABLE INDEXMISSING", "stock": "NUMERIC", "sizes": "NUMERIC",
          "at": "GEO", "small": "VECTOR FLAT", "wide": "VECTOR FLAT", "graph": "VECTOR HNSW"}
ADDED_LATER = ("body", "sizes", "wide")
INVALID_IN_HASH = {"price": "cheap", "sizes": "1x", "at": "200,95", "small": "short", "wide": "x" * 516}
INVALID_IN_JSON = {"price": "cheap", "sizes": [1, "x"], "at": "north", "small": [1, 2], "title": {"a": 1}}


def blob_of(vector):
    return struct.pack("<%df" % len(vector), *vector)


def random_words(rng, count):
    return rng.choices(WORDS, WORD_FREQUENCIES, k=count)


def random_vector(rng, field):
    if rng.random() < 0.05:
        return [1.0] * VECTORS[field]
    scale = rng.choice((1, 1, 1, 8)) / 32768
    return [(element | 1) * scale for element in memoryview(rng.randbytes(2 * VECTORS[field])).cast("h")]


def random_number(rng):
    return rng.choice((rng.randrange(-3, 10), rng.randrange(-400, 4000) / 4))


def random_position(rng):
    """Some are on either side of the 180th meridian, or of the equator and the prime meridian."""
    longitude, latitude = rng.choice(((13, 52), (180, -70), (0, 0)))
    return round((longitude + rng.uniform(-2, 2) + 180) % 360 - 180, 4), round(latitude + rng.uniform(-2, 2), 4)


def random_text(rng, count):
    return "".join(rng.choice((word, word, word.upper())) + rng.choice((" ", " ", ", ", "-", "\n", " the "))
                   for word in random_words(rng, count))


def random_element(rng, field):
    if field in VECTORS:
        return random_vector(rng, field)
    if field == "title":
        return " ".join(random_words(rng, rng.randint(1, 3)))
    if field == "body":
        return random_text(rng, rng.randint(1, 12))
    if field == "at":
        return "%.4f,%.4f" % random_position(rng)
    return rng.choice(TAGS) if field in ("tags", "kind") else random_number(rng)


def hash_value(rng, field):
    if field in INVALID_IN_HASH and rng.random() < 0.015:
        return INVALID_IN_HASH[field]
    if field == "tags":
        return rng.choice((",", " , ")).join(rng.choices(TAGS, k=rng.randint(1, 3)))
    return blob_of(random_vector(rng, field)) if field in VECTORS else random_element(rng, field)


def json_value(rng, field):
    if field in INVALID_IN_JSON and rng.random() < 0.015:
        return INVALID_IN_JSON[field]
    if field in MULTI_VALUED and rng.random() < 0.6:
        return [random_element(rng, field) for _ in range(rng.randint(1, 3))] + [None] * (rng.random() < 0.1)
    return random_element(rng, field)


class Writes:
    """Random write commands on a fixed set of keys, of which a tenth lacks the indexed prefix."""

    def __init__(self, rng, key_count):
        self.rng = rng
        self.keys = [("%s%d" % (PREFIX if i % 10 else "other:", i)).encode() for i in range(key_count)]
        self.ttls_ms = [3_600_000]
        self.payloads = []  # of DUMP

    def hset(self, key, fields):
        return ["HSET", key, *(part for field in fields for part in (field, hash_value(self.rng, field)))]

    def document(self, key):
        fields = [field for field in FIELDS if self.rng.random() < 0.85] + ["unindexed"]
        if self.rng.random() < 0.55:
            return self.hset(key, fields)
        return ["JSON.SET", key, "$", json.dumps({field: json_value(self.rng, field) for field in fields})]

    def large_document(self, key):
        body = random_text(self.rng, 500) * 30
        if self.rng.random() < 0.5:
            return ["HSET", key, "body", body, *(part for i in range(600) for part in ("padding%d" % i, i))]
        return ["JSON.SET", key, "$", json.dumps({"body": body, "sizes": list(range(2000))})]

    def field_change(self, key):
        """For both types. One of the commands fails with WRONGTYPE."""
        rng = self.rng
        field, second = rng.sample([*FIELDS, "unindexed"], 2)
        array = rng.choice(MULTI_VALUED)
        return [rng.choice([self.hset(key, [field]), self.hset(key, [field, second]), ["HDEL", key, field, second],
                            ["HINCRBYFLOAT", key, "price", 1], ["HPERSIST", key, "FIELDS", 1, field],
                            *[["HPEXPIRE", key, rng.choice(self.ttls_ms), "FIELDS", 2, field, second]] * 2]),
                rng.choice([["JSON.SET", key, "$." + field, json.dumps(json_value(rng, field))], ["JSON.DEL", key, "$." + field],
                            ["JSON.NUMINCRBY", key, "$.price", 1],
                            ["JSON.ARRAPPEND", key, "$." + array, json.dumps(random_element(rng, array))],
                            ["JSON.MERGE", key, "$", json.dumps({field: None, second: random_element(rng, second)})]])]

    def key_change(self, key):
        other, ttl_ms = self.rng.choice(self.keys), self.rng.choice(self.ttls_ms)
        return self.rng.choice([
            [["DEL", key]], [["UNLINK", key, other]], [["RENAME", key, other]], [["COPY", key, other, "REPLACE"]],
            [["MOVE", key, 1]], [["SELECT", 1], ["MOVE", key, 0], ["COPY", other, key, "DB", 0, "REPLACE"], ["SELECT", 0]],
            [["SET", key, "string"]], [["SADD", "set", 1], ["SUNIONSTORE", key, "set"]], [["SUNIONSTORE", key, "absent"]],
            [["PEXPIRE", key, ttl_ms]], [["PEXPIRE", key, ttl_ms], ["PERSIST", key]], [["PEXPIRE", key, ttl_ms], ["RENAME", key, other]],
            [["HPEXPIRE", key, ttl_ms, "FIELDS", len(FIELDS) + 1, *FIELDS, "unindexed"]],
            *([["RESTORE", key, self.rng.choice((0, ttl_ms)), payload, "REPLACE"]] for payload in self.payloads)])

    def change(self, key):
        draw = self.rng.random()
        if draw < 0.3:
            return [["DEL", key], self.large_document(key) if draw < 0.002 else self.document(key)]
        return self.field_change(key) if draw < 0.75 else self.key_change(key)

    def batch(self, count):
        return [command for key in self.rng.choices(self.keys, k=count) for command in self.change(key)]


@dataclass
class Document:
    content: dict  # what FT.SEARCH returns without RETURN
    stored: dict   # by field: the bytes in a hash, or the JSON value
    values: dict   # by field: a list of numbers, tags, positions, vectors or texts. A text is its words, each between blanks


def parse_element(field, element):
    """Raises ValueError or TypeError for an invalid value."""
    if field in TEXT_WEIGHTS:
        return " %s " % " ".join(word for word in re.findall(r"\w+", str.lower(element)) if word != STOP_WORD)
    if field in ("tags", "kind"):
        return element.strip().lower() if field == "tags" else element
    if field == "at":
        longitude, latitude = map(float, element.split(","))
        if abs(longitude) > 180:
            raise ValueError(element)
        return longitude, latitude
    return float(element)


def parse_values(field, value):
    if value is None:
        return []
    if field in VECTORS:
        vector = list(memoryview(value).cast("f")) if isinstance(value, bytes) else value
        if len(vector) != VECTORS[field]:
            raise ValueError(value)
        return [vector]
    if isinstance(value, bytes):
        value = value.decode().split(",") if field == "tags" else value.decode()
    return [parse_element(field, element) for element in (value if isinstance(value, list) else [value]) if element is not None]


class Index:
    def __init__(self, rng, key_type, without=()):
        self.name = key_type.lower()
        self.is_json = key_type == "JSON"
        self.fields = [field for field in FIELDS if field not in without]
        self.metrics = dict(zip(VECTORS, rng.sample(("L2", "IP", "COSINE"), 3)))

    def field_arguments(self, field):
        vector = [6, "TYPE", "FLOAT32", "DIM", VECTORS[field], "DISTANCE_METRIC", self.metrics[field]] if field in VECTORS else []
        return [*(["$." + field, "AS"] if self.is_json else []), field, *FIELDS[field].split(), *vector]

    def create(self):
        return ["FT.CREATE", self.name, "ON", self.name, "PREFIX", 1, PREFIX, "SCHEMA",
                *(argument for field in self.fields for argument in self.field_arguments(field))]

    def alter(self, field):
        self.fields.append(field)
        return ["FT.ALTER", self.name, "SCHEMA", "ADD", *self.field_arguments(field)]

    def reads(self, keys):
        return [["JSON.GET" if self.is_json else "HGETALL", key] for key in keys]

    def documents(self, keys, replies):
        """By key, from the replies to reads()."""
        return {key: document for key, reply in zip(keys, replies)
                if key.startswith(PREFIX.encode()) and (document := self.document(reply))}

    def document(self, reply):
        if not reply or isinstance(reply, str):
            assert not reply or re.search("wrong", reply, re.IGNORECASE), reply
            return None
        content = {b"$": reply} if self.is_json else dict(zip(reply[::2], reply[1::2]))
        stored = json.loads(reply) if self.is_json else {name.decode(): value for name, value in content.items()}
        try:
            return Document(content, stored, {field: parse_values(field, stored.get(field)) for field in self.fields})
        except (ValueError, TypeError):
            return None
