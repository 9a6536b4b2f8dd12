# SPDX-License-Identifier: BSD-3-Clause
"""How to create, change and read a value of each type, for test_type_conformance.py.

Commands are separated by semicolons, and @ stands for the key. Other keys of a value start with the same name.
"""
import dataclasses
import json

from resp import Error

NUMBERS = range(20_000)
ITEMS = " ".join("item:%d" % i for i in NUMBERS)
PAIRS = " ".join("%d item:%d" % (i, i) for i in NUMBERS)
SAMPLES = " ".join("@ %d %r" % (1000 + i, i ** 0.5) for i in NUMBERS)
VECTORS = ";".join('VADD @ REDUCE 2 VALUES 3 %d 99 7 %0200d EF 16 SETATTR {"n":%d}' % (i, i, i) for i in range(400))
DOCUMENT = json.dumps({"n": 1, "rows": [{"id": i, "text": "row:%060d" % i} for i in NUMBERS]}, separators=(",", ":"))


def requests(text, key):
    return [command.replace("@", key).split() for command in text.split(";")]


def execute(client, text, key="k"):
    replies = client.pipeline(requests(text, key))
    assert not [reply for reply in replies if isinstance(reply, Error)], text[:100]
    return replies


@dataclasses.dataclass(frozen=True)
class ValueType:
    name: str  # the reply to TYPE
    category: str  # empty if it has none
    event_class: str  # likewise
    small: str
    large: str  # at least 100 KB, and enough to be freed lazily
    write: str  # changes the reply to `read`; its event has the command's name
    read: str


TYPES = {
    "hash": ValueType("hash", "hash", "h", "HSET @ a 1", "HSET @ " + PAIRS, "HINCRBY @ a 1", "HGET @ a"),
    "list": ValueType("list", "list", "l", "RPUSH @ a", ";".join(["RPUSH @ " + ITEMS] * 4), "LPUSH @ b", "LRANGE @ 0 3"),
    "set": ValueType("set", "set", "s", "SADD @ a", "SADD @ " + ITEMS, "SADD @ b", "SMISMEMBER @ a b"),
    "zset": ValueType("zset", "sortedset", "z", "ZADD @ 1 a", "ZADD @ " + PAIRS, "ZADD @ -1 b", "ZRANGE @ 0 3"),
    "stream": ValueType("stream", "stream", "t", "XADD @ 1-1 a 1", ";".join(["XADD @ 1-* a " + "v" * 5000] * 200),
                        "XADD @ 2-1 b 2", "XREVRANGE @ + - COUNT 2"),
    "string": ValueType("string", "string", "$", "SET @ a", "SETRANGE @ 9000000 a", "APPEND @ b", "GETRANGE @ -3 -1"),
    "array": ValueType("array", "array", "a", "ARINSERT @ a -7;ARSET @ 18446744073709551614 z", "ARMSET @ " + PAIRS,
                       "ARINSERT @ b", "ARGETRANGE @ 0 3"),
    "vector-set": ValueType("vectorset", "", "", 'VADD @ REDUCE 2 VALUES 3 1 2 3 a SETATTR {"n":1}', VECTORS,
                            'VADD @ REDUCE 2 VALUES 3 -3 0 1 b SETATTR {"n":1}', "VSIM @ VALUES 3 1 0 0 WITHSCORES FILTER .n==1"),
    "json": ValueType("ReJSON-RL", "json", "d", 'JSON.SET @ $ {"n":1,"a":[true,"x"]}', "JSON.SET @ $ " + DOCUMENT,
                      "JSON.SET @ $.n 2", "JSON.GET @ $.n"),
    "series": ValueType("TSDB-TYPE", "timeseries", "d", "TS.ADD @ 1 2.5 LABELS room lab", "TS.CREATE @ CHUNK_SIZE 256;TS.MADD " + SAMPLES,
                        "TS.ADD @ 2 7", "TS.RANGE @ - + COUNT 3"),
    "bloom": ValueType("MBbloom--", "bloom", "d", "BF.ADD @ a", "BF.RESERVE @ 0.01 2000000;BF.MADD @ " + ITEMS,
                       "BF.ADD @ b", "BF.MEXISTS @ a b"),
    "valkey-bloom": ValueType("MBbloom--", "bloom", "d", "BF.INSERT @ SEED %s ITEMS a" % ("s" * 32),
                              "BF.INSERT @ CAPACITY 2000000 SEED %s ITEMS %s" % ("s" * 32, ITEMS), "BF.ADD @ b", "BF.MEXISTS @ a b"),
    "cuckoo": ValueType("MBbloomCF", "cuckoo", "d", "CF.ADD @ a", "CF.INSERT @ CAPACITY 2000000 ITEMS " + ITEMS,
                        "CF.ADD @ b", "CF.COUNT @ b"),
    "count-min": ValueType("CMSk-TYPE", "cms", "d", "CMS.INITBYDIM @ 50 3;CMS.INCRBY @ a 2", "CMS.INITBYDIM @ 100000 5",
                           "CMS.INCRBY @ b 3", "CMS.QUERY @ a b"),
    "top-k": ValueType("TopK-TYPE", "topk", "d", "TOPK.RESERVE @ 3;TOPK.ADD @ a", "TOPK.RESERVE @ 5 50000 5 0.9;TOPK.ADD @ " + ITEMS,
                       "TOPK.INCRBY @ b 100", "TOPK.LIST @ WITHCOUNT"),
    "suggestions": ValueType("trietype0", "search", "d", "FT.SUGADD @ Ab 1 PAYLOAD p",
                             ";".join("FT.SUGADD @ a%d 1 PAYLOAD %01000d" % (i, i) for i in range(400)),
                             "FT.SUGADD @ ac 5 INCR", "FT.SUGGET @ a WITHSCORES"),
    "t-digest": ValueType("TDIS-TYPE", "tdigest", "d", "TDIGEST.CREATE @;TDIGEST.ADD @ 1 2",
                          "TDIGEST.CREATE @ COMPRESSION 20000;TDIGEST.ADD @ " + " ".join(map(str, range(100_000))),
                          "TDIGEST.ADD @ -5", "TDIGEST.RANK @ 1.5"),
}

# A series that is saved in keel's own format. The write closes an hour and a month.
CHAIN = dataclasses.replace(
    TYPES["series"], write="TS.ADD @ 9000000000 1", read="TS.RANGE @:month - +",
    small="TS.CREATE @;TS.CREATE @:hour;TS.CREATE @:month;TS.CREATERULE @ @:hour AGGREGATION avg 3600000;"
          "TS.CREATERULE @:hour @:month AGGREGATION avg 1mo TIMEZONE Europe/Berlin;TS.MADD @ 1 10 @ 2 20 @ 4000000 60")
# A data set: key -> (type, the commands that create it). All keys are in one slot.
DATASET = {"{move}%s:%s" % (label, size): (kind, getattr(kind, size)) for label, kind in TYPES.items() for size in ("small", "large")}
DATASET["{move}chain"] = (CHAIN, CHAIN.small)


def create_all(client):
    for key, (_, commands) in DATASET.items():
        execute(client, commands + ";PEXPIREAT @ 4000000000000", key)


def write_all(client):
    for key, (kind, _) in DATASET.items():
        execute(client, kind.write, key)


def read_all(client):
    return {key: execute(client, kind.read + ";TYPE @;PEXPIRETIME @;DEBUG DIGEST-VALUE @", key) for key, (kind, _) in DATASET.items()}
