# SPDX-License-Identifier: BSD-3-Clause
"""The data sets of compaction_speed.py and tests/e2e/test_compaction.py: one for each type, encoding and index."""
import random
from dataclasses import dataclass
from typing import Callable, Iterator, Sequence

from .node import Node
from .resp import Request, encode, read_reply

KEPT_EVERY = 10
BATCH_BYTES = 64 * 1024
LARGE = 600  # members: more than any packed encoding holds by default


@dataclass(frozen=True)
class Case:
    create: Callable[[str, int], Sequence[Request]]  # the requests for a key and its number
    setup: Sequence[Request] = ()
    settings: Sequence[object] = ()
    peers: Sequence[str] = ("Redis",)  # those that have the type


def key_of(number: int) -> str:
    return "key:%d" % number


def texts(count: int) -> list[str]:
    return ["member:%010d" % i for i in range(count)]


def pairs(count: int) -> list[object]:
    return [argument for i, text in enumerate(texts(count)) for argument in (i, text)]


def vector(number: int, dimensions: int = 64) -> bytes:
    """Finite floats of 32 bits, between 0.5 and 2."""
    data = bytearray(random.Random(number).randbytes(4 * dimensions))
    data[3::4] = b"\x3f" * dimensions
    return bytes(data)


def sentence(number: int) -> str:
    """Frequent words, rare words, and one that no other document has."""
    return " ".join(["only%d" % number, *("word%d" % (number * step % modulus) for step in (1, 7, 13) for modulus in (11, 997, 20011))])


def command(name: str, *arguments: object) -> Callable[[str, int], Sequence[Request]]:
    return lambda key, _: [(name, key, *arguments)]


def commands(*requests: Request) -> Callable[[str, int], Sequence[Request]]:
    return lambda key, _: [(name, key, *arguments) for name, *arguments in requests]


def core(create: Callable[[str, int], Sequence[Request]]) -> Case:
    return Case(create, peers=("Redis", "Valkey"))


def expiring_hash(fields: int) -> Case:
    return core(commands(("HSET", *pairs(fields)), ("HEXPIRE", 100_000, "FIELDS", fields, *range(fields))))


def stream_with_group(entries: int) -> Case:
    return core(lambda key, _: [*(("XADD", key, i + 1, "field", "value") for i in range(entries)), ("XGROUP", "CREATE", key, "group", 0),
                                ("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", key, ">")])


def series(samples: int) -> Case:
    return Case(lambda key, n: [
        ("TS.CREATE", key, "LABELS", "kind", "temperature", "room", n % 100, "sensor", "a sensor with the number %d" % n),
        ("TS.MADD", *(argument for i in range(samples) for argument in (key, 1000 * i, i * i % 977 / 7)))])


def indexed_hash(field: Sequence[object], value: Callable[[int], object]) -> Case:
    return Case(lambda key, n: [("HSET", key, "f", value(n))], [("FT.CREATE", "index", "SCHEMA", "f", *field)])


def vector_field(algorithm: str, *options: object) -> Request:
    return ("VECTOR", algorithm, 6 + len(options), "TYPE", "FLOAT32", "DIM", 64, "DISTANCE_METRIC", "L2", *options)


def json_document(number: int) -> str:
    return '{"text":"%s","tag":"tag%d","number":%d}' % (sentence(number), number, number)


LARGE_JSON = '{"text":"%s","members":{%s}}' % ("t" * 5000, ",".join('"%s":1' % text for text in texts(300)))
JSON_SCHEMA = ("$.text", "AS", "text", "TEXT", "$.tag", "AS", "tag", "TAG", "$.number", "AS", "number", "NUMERIC")

CASES: dict[str, Case] = {
    "string": core(command("SET", "v" * 100)),
    "string-ttl": core(command("SET", "v" * 100, "EX", 100_000)),
    "string-large": core(command("SET", "v" * 3000)),
    "list": core(command("RPUSH", *texts(10))),
    "list-large": core(command("RPUSH", *texts(LARGE))),
    "set": core(command("SADD", *texts(10))),
    "set-integers": core(command("SADD", *range(100_000, 100_040))),
    "set-large": core(command("SADD", *texts(LARGE))),
    "set-long-members": core(command("SADD", "a" * 70, "b" * 70)),
    "zset": core(command("ZADD", *pairs(10))),
    "zset-large": core(command("ZADD", *pairs(LARGE))),
    "zset-long-members": core(command("ZADD", 1, "a" * 70, 2, "b" * 70)),
    "hash": core(command("HSET", *pairs(10))),
    "hash-large": core(command("HSET", *pairs(LARGE))),
    "hash-long-values": core(command("HSET", "a", "a" * 70, "b", "b" * 70)),
    "hash-ttl": expiring_hash(5),
    "hash-ttl-large": expiring_hash(LARGE),
    "stream": core(command("XADD", 1, "field", "value")),
    "stream-group": stream_with_group(3),
    "stream-group-large": stream_with_group(200),
    "stream-producers": Case(command("XADD", "IDMP", "producer", "message", "*", "field", "value"),
                             [("CONFIG", "SET", "stream-idmp-duration", 86_400)]),
    "json": Case(lambda key, n: [("JSON.SET", key, "$", json_document(n))]),
    "json-large": Case(command("JSON.SET", "$", LARGE_JSON)),
    "series": series(10),
    "series-large": series(1200),
    "bloom": Case(command("BF.ADD", "item")),
    "cuckoo": Case(command("CF.ADD", "item")),
    "count-min": Case(command("CMS.INITBYDIM", 50, 4)),
    "top-k": Case(commands(("TOPK.RESERVE", 5), ("TOPK.ADD", *texts(5)))),
    "t-digest": Case(commands(("TDIGEST.CREATE",), ("TDIGEST.ADD", *range(20)))),
    "array": Case(command("ARSET", 0, *texts(10))),
    "array-large": Case(command("ARSET", 0, *texts(LARGE))),
    "vector-set": Case(lambda key, n: [("VADD", key, "FP32", vector(i), text) for i, text in enumerate(texts(4))]),
    "suggestions": Case(commands(*(("FT.SUGADD", text, 1) for text in texts(5)))),
    "index-text": indexed_hash(["TEXT"], sentence),
    "index-tag": indexed_hash(["TAG"], lambda n: "common%d,a tag with the number %d" % (n % 7, n)),
    "index-numeric": indexed_hash(["NUMERIC"], lambda n: n * 7919 % 1_000_003),
    "index-geo": indexed_hash(["GEO"], lambda n: "%f,%f" % (n * 7919 % 100_003 / 1000, n % 80)),
    "index-geoshape": indexed_hash(["GEOSHAPE", "FLAT"], lambda n: "POLYGON((0 0,0 %d,9 9,0 0))" % (n + 10)),
    "index-flat": indexed_hash(vector_field("FLAT"), vector),
    "index-hnsw": indexed_hash(vector_field("HNSW", "EF_CONSTRUCTION", 16), vector),
    "index-json": Case(lambda key, n: [("JSON.SET", key, "$", json_document(n))],
                       [("FT.CREATE", "index", "ON", "JSON", "SCHEMA", *JSON_SCHEMA)]),
    "ordered-namespace": Case(command("SET", "v" * 20), [("NAMESPACE", "ADD", "keys", "key:", "ordered", "yes")], peers=()),
    "compressed": Case(lambda key, n: [("SET", key, vector(n).hex() * 2)], peers=(),
                       settings=("--tier-mode", "compress", "--maxmemory", "1gb", "--tier-hot-percent", 1)),
    "shared-keys": Case(command("SET", "v" * 100), [("SITE", "CREATE", "key:")], ("--site-name", "eu", "--appendonly", "yes"), ()),
}


def send_all(node: Node, requests: Sequence[bytes]) -> None:
    node.socket.sendall(b"".join(requests))
    for _ in requests:
        read_reply(node.file)


def fill(node: Node, case: Case, data_bytes: int) -> int:
    """Creates keys until used_memory has grown by `data_bytes`. Returns their number."""
    for request in case.setup:
        node.do(*request)
    target = int(node.info("memory")["used_memory"]) + data_bytes
    keys = 0
    while int(node.info("memory")["used_memory"]) < target:
        batch: list[bytes] = []
        size = 0
        while size < BATCH_BYTES:
            requests = list(map(encode, case.create(key_of(keys), keys)))
            batch += requests
            size += sum(map(len, requests))
            keys += 1
        send_all(node, batch)
    return keys


def deletions(keys: int) -> Iterator[Request]:
    """Of all keys but every tenth, so that each page of memory keeps some."""
    for first in range(0, keys, 100):
        if doomed := [key_of(number) for number in range(first, min(first + 100, keys)) if number % KEPT_EVERY]:
            yield ("DEL", *doomed)
