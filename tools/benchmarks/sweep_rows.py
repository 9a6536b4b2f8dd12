# SPDX-License-Identifier: BSD-3-Clause
"""The rows of sweep_speed.py. They use only commands that keel, Redis 8.8 and Valkey 9.1 all have.

A small row sends 30,000 requests in pipelines of 100 to 1,000 keys; a collection has 20 elements. A large row works on
500,000 elements or a string of 8 MB. Its section's data is loaded once, so a row that modifies a value works on the key `tmp`.

Requests are written as templates, in which {i} is the request's number, {k} a key's number, {e} an element's number within
the key, and {r} a pseudo-random number below the size of a large value.
"""
import random
import re
from dataclasses import dataclass
from typing import Callable, List, Optional, Sequence

from .resp import Request

PIPELINE = 100
ELEMENTS = 20
CHUNK = 500  # elements per request when a large value is built
FUTURE = 4_000_000_000  # Unix time

Requests = Callable[[], List[Request]]  # lazy, because --only skips most rows
Ask = Callable[..., bytes]
Compare = Callable[[bytes], object]


def exact(replies: bytes) -> object:
    return replies


def unordered(replies: bytes) -> object:
    return sorted(replies.split(b"\r\n"))


def line_count(replies: bytes) -> object:
    """For random elements, times and floating-point numbers."""
    return replies.count(b"\r\n")


def distinct_names(replies: bytes) -> object:
    """For SCAN, whose cursors and batches differ."""
    return set(re.findall(rb"\n((?:member|key):\d+)\r", replies))


def payload_count(replies: bytes) -> object:
    """For DUMP, whose encoding differs."""
    count = position = 0
    while replies.startswith(b"$", position) and not replies.startswith(b"$-1", position):
        end = replies.index(b"\r\n", position)
        count, position = count + 1, end + int(replies[position + 1:end]) + 4
    return count


@dataclass
class Row:
    name: str
    requests: Requests = list
    setup: Requests = list  # before each round
    compare: Compare = exact  # what must be equal in the replies of all servers
    pipeline: int = PIPELINE
    derive: Optional[Callable[[Ask], List[Request]]] = None  # replaces `requests` if they depend on the server


@dataclass
class Section:
    name: str
    rows: List[Row]
    data: Requests = list  # loaded once
    reset: Sequence[Request] = (("FLUSHALL", "SYNC"),)  # before each round's setup

    def name_of(self, row: Row) -> str:
        return "%s: %s" % (self.name, row.name)


def joined(*parts: Requests) -> Requests:
    return lambda: [request for part in parts for request in part()]


def once(*templates: str) -> Requests:
    return lambda: [tuple(template.split()) for template in templates]


def restore(key: str, count: int) -> Callable[[Ask], List[Request]]:
    """Restores the server's own DUMP of the key."""
    def derive(ask: Ask) -> List[Request]:
        payload = ask("DUMP", key).partition(b"\r\n")[2][:-2]
        return [("RESTORE", "tmp" if count == 1 else "tmp:%d" % i, 0, payload) for i in range(count)]
    return derive


def full_scan(template: str) -> Callable[[Ask], List[Request]]:
    """The requests of one complete iteration. {c} is the cursor."""
    def derive(ask: Ask) -> List[Request]:
        requests: List[Request] = []
        cursor = "0"
        while cursor != "0" or not requests:
            requests.append(tuple(template.format(c=cursor).split()))
            cursor = ask(*requests[-1]).split(b"\r\n", 3)[2].decode()
        return requests
    return derive


class Sizes:
    def __init__(self, scale: float) -> None:
        self.keys = max(10, int(1000 * scale))
        self.requests = 30 * self.keys
        self.elements = max(4, int(1000 * scale)) * CHUNK
        self.bytes = 16 * self.elements

    def scattered(self, i: int) -> int:
        return i * 2_654_435_761 % self.elements

    def repeat(self, count: int, *templates: str) -> Requests:
        """The templates take turns, and share their numbers within a turn."""
        return lambda: [tuple(template.format(i=i, k=i % self.keys, e=i // self.keys % ELEMENTS, r=self.scattered(i)).split())
                        for i in range(max(1, count // len(templates))) for template in templates]

    def row(self, name: str, *templates: str, setup: Requests = list, compare: Compare = exact, fraction: float = 1) -> Row:
        """A row of pipelined requests. Expensive commands send a `fraction` of the usual number."""
        return Row(name, self.repeat(int(self.requests * fraction), *templates), setup, compare)

    def each_key(self, command: str, element: str = "", count: int = ELEMENTS) -> Requests:
        """One request per small key, with `count` elements."""
        return self.repeat(self.keys, " ".join([command, *(element.replace("{e}", str(e)) for e in range(count))]))

    def build(self, command: str, element: str, first: int = 0) -> Requests:
        """Requests that add the elements of one large value."""
        return lambda: [(*command.split(), *" ".join(element.format(i=i, r=self.scattered(i)) for i in range(start, start + CHUNK)).split())
                        for start in range(first, first + self.elements, CHUNK)]


def heavy(name: str, template: str, times: int = 1, setup: Requests = list, compare: Compare = exact) -> Row:
    """A row of unpipelined requests that each process a large value."""
    return Row(name, once(*[template] * times), setup, compare, pipeline=1)


def large_section(family: str, data: Requests, rows: List[Row]) -> Section:
    return Section("large " + family, rows, data, reset=[("DEL", "tmp")])


COPY = once("COPY big tmp")


def whole_value_rows() -> List[Row]:
    return [heavy("COPY", "COPY big tmp"), heavy("DEL", "DEL tmp", setup=COPY), heavy("DUMP", "DUMP big", compare=payload_count),
            Row("RESTORE", derive=restore("big", 1))]


def strings(s: Sizes) -> List[Section]:
    keys = s.each_key("SET key:{k} " + "x" * 20)
    value = random.Random(1).randbytes(s.bytes // 2).hex()
    texts = ["".join(random.Random(seed).choices("acgt", k=int(s.elements ** 0.5 * 3))) for seed in (1, 2)]
    return [Section("small string", [
        s.row("GET", "GET key:{k}", setup=keys),
        s.row("SET", "SET key:{k} value:{i}"),
        s.row("SET EX", "SET key:{k} value:{i} EX 1000"),
        s.row("SET NX, new keys", "SET key:{i} value NX"),
        s.row("SET GET", "SET key:{k} value:{i} GET"),
        s.row("GETEX", "GETEX key:{k} EX 1000", setup=keys),
        s.row("SET, GETDEL", "SET key:{k} value", "GETDEL key:{k}"),
        s.row("MGET of 10", "MGET" + "".join(" key:{k}%d" % j for j in range(10)), setup=s.repeat(10 * s.keys, "SET key:{i} value")),
        s.row("MSET of 10", "MSET" + "".join(" key:{k}:%d value" % j for j in range(10)), fraction=0.3),
        s.row("INCR", "INCR key:{k}"),
        s.row("INCRBYFLOAT", "INCRBYFLOAT key:{k} 0.25"),
        s.row("APPEND", "APPEND key:{k} 0123456789"),
        s.row("STRLEN", "STRLEN key:{k}", setup=keys),
        s.row("GETRANGE", "GETRANGE key:{k} 2 12", setup=keys),
        s.row("SETRANGE", "SETRANGE key:{k} {e} abc", setup=keys),
        s.row("LCS", "LCS key:{k} other", setup=joined(keys, once("SET other axbxcxdxexfxgxhxixjx")), fraction=0.3),
    ]), large_section("string", lambda: [("MSET", "big", value, "a", texts[0], "b", texts[1])], [
        heavy("GET", "GET big", 5),
        Row("SET", lambda: [("SET", "tmp", value)] * 5, pipeline=1),
        heavy("GETRANGE", "GETRANGE big 1000 -1000", 5),
        s.row("APPEND", "APPEND tmp " + "x" * 250),
        s.row("SETRANGE", "SETRANGE tmp 1{r} " + "x" * 100, setup=COPY),
        heavy("LCS", "LCS a b"),
        heavy("LCS LEN", "LCS a b LEN"),
        heavy("LCS IDX", "LCS a b IDX MINMATCHLEN 4"),
        *(row for row in whole_value_rows() if row.name != "DEL"),  # one call of free() is too short to measure
    ])]


def bitmaps(s: Sizes) -> List[Section]:
    keys = s.each_key("SET key:{k} " + "0123456789abcdef" * 8)

    def data() -> List[Request]:
        return [*(("SET", key, random.Random(key).randbytes(s.bytes)) for key in "abcd"),
                ("SET", "zeros", bytes(s.bytes) + b"\x01"), ("SET", "ones", b"\xff" * s.bytes + b"\xfe")]

    return [Section("small bitmap", [
        s.row("SETBIT", "SETBIT key:{k} 1{e}7 1"),
        s.row("GETBIT", "GETBIT key:{k} 1{e}7", setup=keys),
        s.row("BITCOUNT", "BITCOUNT key:{k}", setup=keys),
        s.row("BITPOS", "BITPOS key:{k} 1 {e}", setup=keys),
        s.row("BITOP AND", "BITOP AND tmp key:{k} key:0", setup=keys),
        s.row("BITFIELD", "BITFIELD key:{k} INCRBY u8 #{e} 1 GET i16 3"),
    ]), large_section("bitmap", data, [
        heavy("BITCOUNT", "BITCOUNT a", 30),
        s.row("BITCOUNT, range of 64 KB", "BITCOUNT a 3 65538", fraction=0.3),
        heavy("BITPOS 1", "BITPOS zeros 1", 30),
        heavy("BITPOS 0", "BITPOS ones 0", 30),
        heavy("BITOP AND of 2", "BITOP AND tmp a b", 10),
        heavy("BITOP OR of 4", "BITOP OR tmp a b c d", 10),
        heavy("BITOP XOR of 2", "BITOP XOR tmp a b", 10),
        heavy("BITOP NOT", "BITOP NOT tmp a", 10),
        s.row("SETBIT", "SETBIT tmp 1{r}0 1"),
    ])]


def hyperloglogs(s: Sizes) -> List[Section]:
    keys = s.each_key("PFADD key:{k}", "member:{k}:{e}", 100)
    dense = joined(*(s.build("PFADD " + key, key + "{i}") for key in "abc"))
    return [Section("small HyperLogLog", [
        s.row("PFADD", "PFADD key:{k} member:{i}", setup=keys),
        s.row("PFCOUNT", "PFCOUNT key:{k}", setup=keys),
        s.row("PFADD, PFCOUNT", "PFADD key:{k} member:{i}", "PFCOUNT key:{k}", setup=keys),
        s.row("PFCOUNT of 2", "PFCOUNT key:{k} key:0", setup=keys, fraction=0.05),
        s.row("PFMERGE", "PFMERGE tmp:{i} key:{k} key:0", setup=keys, fraction=0.03),
    ]), large_section("HyperLogLog", dense, [
        Row("PFADD of 500", s.build("PFADD tmp", "member:{i}")),
        s.row("PFADD", "PFADD tmp member:{i}", setup=once("COPY a tmp")),
        s.row("PFADD, PFCOUNT", "PFADD tmp member:{i}", "PFCOUNT tmp", setup=s.repeat(10 * s.keys, "PFADD tmp {i}"), fraction=0.2),
        s.row("PFCOUNT of 3", "PFCOUNT a b c", fraction=0.05),
        s.row("PFMERGE of 3", "PFMERGE tmp a b c", fraction=0.05),
    ])]


def hashes(s: Sizes) -> List[Section]:
    keys = s.each_key("HSET key:{k}", "member:{e} {e}")
    expiring = joined(keys, s.each_key("HEXPIREAT key:{k} %d FIELDS %d" % (FUTURE, ELEMENTS), "member:{e}"))
    return [Section("small hash", [
        s.row("HSET", "HSET key:{k} member:{e} value:{i}"),
        s.row("HGET", "HGET key:{k} member:{e}", setup=keys),
        s.row("HMGET", "HMGET key:{k} member:1 member:{e} member:15 absent", setup=keys),
        s.row("HGETALL", "HGETALL key:{k}", setup=keys, fraction=0.3),
        s.row("HINCRBY", "HINCRBY key:{k} member:{e} 3", setup=keys),
        s.row("HINCRBYFLOAT", "HINCRBYFLOAT key:{k} member:{e} 0.25", setup=keys),
        s.row("HDEL, HSETNX", "HDEL key:{k} member:{e}", "HSETNX key:{k} member:{e} value", setup=keys),
        s.row("HRANDFIELD", "HRANDFIELD key:{k} 3", setup=keys, compare=line_count),
        s.row("HSCAN", "HSCAN key:{k} 0", setup=keys, fraction=0.3),
        s.row("HEXPIRE", "HEXPIRE key:{k} 1{i}00 FIELDS 1 member:{e}", setup=keys),
        s.row("HEXPIRETIME", "HEXPIRETIME key:{k} FIELDS 1 member:{e}", setup=expiring),
        s.row("HPERSIST", "HPERSIST key:{k} FIELDS 1 member:{e}", setup=expiring, fraction=0.6),
        s.row("HSETEX", "HSETEX key:{k} EX 1000 FIELDS 1 member:{e} value"),
        s.row("HGETEX", "HGETEX key:{k} EX 1000 FIELDS 1 member:{e}", setup=expiring),
    ]), large_section("hash", s.build("HSET big", "member:{i} value:{i}"), [
        Row("HSET of 500", s.build("HSET tmp", "member:{i} value:{i}")),
        s.row("HGET", "HGET big member:{r}"),
        heavy("HGETALL", "HGETALL big", compare=line_count),
        heavy("HKEYS", "HKEYS big", compare=line_count),
        heavy("HRANDFIELD", "HRANDFIELD big %d" % (s.elements // 5), compare=line_count),
        Row("HSCAN", derive=full_scan("HSCAN big {c} COUNT 1000"), compare=distinct_names, pipeline=1),
        Row("HDEL of 500", s.build("HDEL tmp", "member:{r}"), COPY),
        s.row("HEXPIRE", "HEXPIRE tmp 1{r}00 FIELDS 1 member:{r}", setup=COPY),
        *whole_value_rows(),
    ])]


def lists(s: Sizes) -> List[Section]:
    keys = s.each_key("RPUSH key:{k}", "member:{e}")
    middle = s.elements // 2
    return [Section("small list", [
        s.row("LPUSH", "LPUSH key:{k} member:{i}"),
        s.row("RPUSH, LPOP", "RPUSH key:{k} member:{i}", "LPOP key:{k}", setup=keys),
        s.row("LPUSH, RPOP, empty list", "LPUSH key:{k} member:{i}", "RPOP key:{k}"),
        s.row("LPUSH, LTRIM", "LPUSH key:{k} member:{i}", "LTRIM key:{k} 0 19", setup=keys),
        s.row("LRANGE", "LRANGE key:{k} 0 -1", setup=keys),
        s.row("LINDEX", "LINDEX key:{k} {e}", setup=keys),
        s.row("LSET", "LSET key:{k} {e} value:{i}", setup=keys),
        s.row("LPOS", "LPOS key:{k} member:{e}", setup=keys),
        s.row("LINSERT, LREM", "LINSERT key:{k} BEFORE member:{e} new", "LREM key:{k} 1 new", setup=keys),
        s.row("LMOVE", "LMOVE key:{k} key:0 LEFT RIGHT", "LMOVE key:0 key:{k} LEFT RIGHT", setup=keys),
        s.row("RPUSH, BLPOP", "RPUSH key:{k} member:{i}", "BLPOP key:{k} 1", setup=keys),
        s.row("RPUSH, LMPOP", "RPUSH key:{k} a b c", "LMPOP 1 key:{k} LEFT COUNT 3", setup=keys),
    ]), large_section("list", s.build("RPUSH big", "member:{i}"), [
        Row("RPUSH of 500", s.build("RPUSH tmp", "member:{i}")),
        Row("LPUSH of 500", s.build("LPUSH tmp", "member:{i}")),
        s.row("LPUSH, RPOP", "LPUSH tmp member:{i}", "RPOP tmp", setup=COPY),
        s.row("RPUSH, LPOP", "RPUSH tmp member:{i}", "LPOP tmp", setup=COPY),
        heavy("LPOP of 500", "LPOP tmp 500", s.elements // 500, setup=COPY),
        heavy("LRANGE", "LRANGE big 0 -1"),
        s.row("LINDEX", "LINDEX big {r}", fraction=0.3),
        s.row("LSET", "LSET tmp {r} value", setup=COPY, fraction=0.3),
        heavy("LPOS", "LPOS big absent", 5),
        heavy("LINSERT", "LINSERT tmp BEFORE member:%d new" % middle, 10, setup=COPY),
        heavy("LREM", "LREM tmp 0 member:%d" % middle, 5, setup=COPY),
        heavy("LTRIM", "LTRIM tmp %d %d" % (middle, middle + 1000), setup=COPY),
        heavy("SORT ALPHA", "SORT big ALPHA LIMIT 0 100"),
        *whole_value_rows(),
    ])]


def sets(s: Sizes) -> List[Section]:
    keys = s.each_key("SADD key:{k}", "member:{e}")
    integers = joined(s.each_key("SADD key:{k}", "1{e}0", 200), s.each_key("SADD other", "1{e}5 1{e}00", 100))
    return [Section("small set", [
        s.row("SADD", "SADD key:{k} member:{e}"),
        s.row("SISMEMBER", "SISMEMBER key:{k} member:{e}", setup=keys),
        s.row("SMISMEMBER", "SMISMEMBER key:{k} member:1 member:{e} absent", setup=keys),
        s.row("SMEMBERS", "SMEMBERS key:{k}", setup=keys, compare=unordered, fraction=0.3),
        s.row("SREM, SADD", "SREM key:{k} member:{e}", "SADD key:{k} member:{e}", setup=keys),
        s.row("SPOP", "SPOP key:{k}", setup=keys, compare=line_count, fraction=0.6),
        s.row("SRANDMEMBER", "SRANDMEMBER key:{k} 3", setup=keys, compare=line_count),
        s.row("SMOVE", "SMOVE key:{k} tmp member:{e}", setup=keys, fraction=0.6),
        s.row("SINTER", "SINTER key:{k} key:0", setup=keys, compare=unordered, fraction=0.2),
        s.row("SUNION", "SUNION key:{k} key:0", setup=keys, compare=unordered, fraction=0.2),
        s.row("SDIFF", "SDIFF key:{k} key:0", setup=keys, fraction=0.2),
        s.row("SADD, intset", "SADD key:{k} {r}", setup=integers),
        s.row("SISMEMBER, intset", "SISMEMBER key:{k} 1{e}00", setup=integers),
        s.row("SINTERCARD, intset", "SINTERCARD 2 key:{k} other", setup=integers, fraction=0.1),
        s.row("SUNIONSTORE, intset", "SUNIONSTORE tmp key:{k} other", setup=integers, fraction=0.05),
    ]), large_section("set", joined(s.build("SADD big", "member:{i}"), s.build("SADD other", "member:{i}", s.elements // 2)), [
        Row("SADD of 500", s.build("SADD tmp", "member:{i}")),
        s.row("SISMEMBER", "SISMEMBER big member:{r}"),
        heavy("SMEMBERS", "SMEMBERS big", compare=line_count),
        Row("SSCAN", derive=full_scan("SSCAN big {c} COUNT 1000"), compare=distinct_names, pipeline=1),
        heavy("SRANDMEMBER", "SRANDMEMBER big %d" % (s.elements // 5), compare=line_count),
        heavy("SPOP", "SPOP tmp %d" % (s.elements // 5), setup=COPY, compare=line_count),
        Row("SREM of 500", s.build("SREM tmp", "member:{r}"), COPY),
        heavy("SINTERCARD", "SINTERCARD 2 big other"),
        *(heavy(command, command + " tmp big other") for command in ("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE")),
        *whole_value_rows(),
    ])]


def sorted_sets(s: Sizes) -> List[Section]:
    keys = s.each_key("ZADD key:{k}", "{e}.5 member:{e}")
    same_score = s.each_key("ZADD key:{k}", "0 member:{e}")
    data = joined(s.build("ZADD big", "{r} member:{i}"), s.build("ZADD other", "{r} member:{i}", s.elements // 2))
    quarter = s.elements // 4
    return [Section("small sorted set", [
        s.row("ZADD", "ZADD key:{k} {r} member:{e}"),
        s.row("ZINCRBY", "ZINCRBY key:{k} 2.25 member:{e}", setup=keys),
        s.row("ZSCORE", "ZSCORE key:{k} member:{e}", setup=keys),
        s.row("ZRANK", "ZRANK key:{k} member:{e}", setup=keys),
        s.row("ZCOUNT", "ZCOUNT key:{k} 3 15", setup=keys),
        s.row("ZRANGE WITHSCORES", "ZRANGE key:{k} 0 9 WITHSCORES", setup=keys, fraction=0.5),
        s.row("ZRANGE BYSCORE", "ZRANGE key:{k} 5 15 BYSCORE", setup=keys, fraction=0.5),
        s.row("ZRANGE BYLEX", "ZRANGE key:{k} [member:12 (member:5 BYLEX", setup=same_score, fraction=0.5),
        s.row("ZADD, ZREM", "ZADD key:{k} {e} new", "ZREM key:{k} new", setup=keys),
        s.row("ZADD, ZPOPMIN", "ZADD key:{k} {i} new:{i}", "ZPOPMIN key:{k}", setup=keys),
        s.row("ZADD, ZREMRANGEBYSCORE", "ZADD key:{k} 2{e} new:{i}", "ZREMRANGEBYSCORE key:{k} 0 {e}", setup=keys),
        s.row("ZUNIONSTORE", "ZUNIONSTORE tmp 2 key:{k} key:0", setup=keys, fraction=0.1),
        s.row("ZINTER", "ZINTER 2 key:{k} key:0", setup=keys, fraction=0.1),
    ]), large_section("sorted set", data, [
        Row("ZADD of 500", s.build("ZADD tmp", "{r} member:{i}")),
        s.row("ZINCRBY", "ZINCRBY tmp 1000 member:{r}", setup=COPY),
        s.row("ZSCORE", "ZSCORE big member:{r}"),
        s.row("ZRANK", "ZRANK big member:{r}"),
        s.row("ZRANGE BYSCORE LIMIT", "ZRANGE big {r} +inf BYSCORE LIMIT 0 10", fraction=0.5),
        heavy("ZRANGE WITHSCORES", "ZRANGE big 0 -1 WITHSCORES", compare=line_count),
        Row("ZSCAN", derive=full_scan("ZSCAN big {c} COUNT 1000"), compare=distinct_names, pipeline=1),
        heavy("ZRANDMEMBER", "ZRANDMEMBER big %d" % (s.elements // 5), compare=line_count),
        heavy("ZRANGESTORE", "ZRANGESTORE tmp big 0 %d" % (2 * quarter)),
        heavy("ZPOPMIN", "ZPOPMIN tmp %d" % quarter, setup=COPY, compare=line_count),
        heavy("ZREMRANGEBYRANK", "ZREMRANGEBYRANK tmp %d %d" % (quarter, 3 * quarter), setup=COPY),
        heavy("ZREMRANGEBYSCORE", "ZREMRANGEBYSCORE tmp %d %d" % (quarter, 3 * quarter), setup=COPY),
        *(heavy(command, command + " tmp 2 big other") for command in ("ZINTERSTORE", "ZUNIONSTORE", "ZDIFFSTORE")),
        *whole_value_rows(),
    ])]


def geo(s: Sizes) -> List[Section]:
    keys = s.each_key("GEOADD key:{k}", "13.{e} 52.{e}7 member:{e}")
    points = "13.{r:06d} 52.{i:06d} member:{i}"
    search = "big FROMLONLAT 13.25 52.25 "
    return [Section("small geo", [
        s.row("GEOADD", "GEOADD key:{k} 13.{r} 52.{i} member:{e}"),
        s.row("GEOPOS", "GEOPOS key:{k} member:{e}", setup=keys, compare=line_count),
        s.row("GEODIST", "GEODIST key:{k} member:0 member:{e} km", setup=keys),
        s.row("GEOHASH", "GEOHASH key:{k} member:{e}", setup=keys),
        s.row("GEOSEARCH", "GEOSEARCH key:{k} FROMLONLAT 13.2 52.2 BYRADIUS 20 km ASC", setup=keys, compare=unordered, fraction=0.3),
    ]), large_section("geo", s.build("GEOADD big", points), [
        s.row("GEOSEARCH, 200 m", "GEOSEARCH big FROMMEMBER member:{r} BYRADIUS 200 m", compare=unordered, fraction=0.05),
        heavy("GEOSEARCH BYRADIUS", "GEOSEARCH " + search + "BYRADIUS 10 km ASC WITHDIST", compare=line_count),
        heavy("GEOSEARCH BYBOX COUNT", "GEOSEARCH " + search + "BYBOX 20 20 km ASC COUNT 100", compare=line_count),
        heavy("GEOSEARCHSTORE", "GEOSEARCHSTORE tmp " + search + "BYRADIUS 10 km"),
    ])]


def streams(s: Sizes) -> List[Section]:
    fields = " sensor 17 state running"
    keys = s.repeat(ELEMENTS * s.keys, "XADD key:{k} 1{e}-1" + fields)
    groups = joined(keys, s.each_key("XGROUP CREATE key:{k} group 0"))
    pending = joined(groups, s.each_key("XREADGROUP GROUP group first STREAMS key:{k} >"))
    large_group = joined(COPY, once("XGROUP CREATE tmp group 0"))
    large_pending = joined(large_group, once("XREADGROUP GROUP group first COUNT %d STREAMS tmp >" % (s.elements // 5)))
    reads = s.elements // 500
    return [Section("small stream", [
        s.row("XADD", "XADD key:{k} *" + fields, compare=line_count),
        s.row("XADD MAXLEN", "XADD key:{k} MAXLEN 20 *" + fields, setup=keys, compare=line_count),
        s.row("XLEN", "XLEN key:{k}", setup=keys),
        s.row("XRANGE", "XRANGE key:{k} - + COUNT 10", setup=keys, fraction=0.3),
        s.row("XREVRANGE", "XREVRANGE key:{k} + - COUNT 1", setup=keys),
        s.row("XREAD", "XREAD COUNT 2 STREAMS key:{k} 1{e}", setup=keys),
        s.row("XDEL", "XDEL key:{k} 1{e}-1", setup=keys, fraction=0.6),
        s.row("XREADGROUP, XACK", "XREADGROUP GROUP group first COUNT 1 STREAMS key:{k} >", "XACK key:{k} group 1{e}-1", setup=groups),
        s.row("XPENDING", "XPENDING key:{k} group", setup=pending),
        s.row("XCLAIM", "XCLAIM key:{k} group second 0 1{e}-1", setup=pending),
        s.row("XAUTOCLAIM", "XAUTOCLAIM key:{k} group second 0 0 COUNT 5", setup=pending, fraction=0.3),
        s.row("XINFO GROUPS", "XINFO GROUPS key:{k}", setup=pending),
    ]), large_section("stream", s.repeat(s.elements, "XADD big {i}-1" + fields), [
        s.row("XADD", "XADD tmp *" + fields, setup=COPY, compare=line_count),
        s.row("XADD MAXLEN ~", "XADD tmp MAXLEN ~ %d *" % s.elements + fields, setup=COPY, compare=line_count),
        heavy("XRANGE", "XRANGE big - +"),
        heavy("XREVRANGE", "XREVRANGE big + -"),
        s.row("XRANGE of 1", "XRANGE big {r} + COUNT 1"),
        s.row("XDEL", "XDEL tmp {r}-1", setup=COPY),
        heavy("XTRIM", "XTRIM tmp MAXLEN 1000", setup=COPY),
        heavy("XREADGROUP of 100", "XREADGROUP GROUP group first COUNT 100 STREAMS tmp >", reads, setup=large_group),
        s.row("XACK", "XACK tmp group {i}-1", setup=large_pending),
        heavy("XPENDING", "XPENDING tmp group - + %d" % s.elements, setup=large_pending, compare=line_count),
        heavy("XAUTOCLAIM", "XAUTOCLAIM tmp group second 0 0 COUNT %d" % (s.elements // 10), setup=large_pending),
        *whole_value_rows(),
    ])]


def generic(s: Sizes) -> List[Section]:
    keys = s.each_key("SET key:{k} value")
    expiring = s.each_key("SET key:{k} value EXAT %d" % FUTURE)
    many = s.repeat(s.requests, "SET key:{i} value")
    small_hashes = s.each_key("HSET key:{k}", "member:{e} {e}")
    numbers = s.each_key("RPUSH key:{k}", "{e}{k} 9{e}", ELEMENTS // 2)
    keyspace = s.build("MSET", "key:{i} {r}")
    return [Section("small generic", [
        s.row("EXISTS", "EXISTS key:{k}", setup=keys),
        s.row("TYPE", "TYPE key:{k}", setup=keys),
        s.row("DEL", "DEL key:{i}", setup=many),
        s.row("UNLINK", "UNLINK key:{i}", setup=many),
        s.row("EXPIRE", "EXPIRE key:{k} 1{r}00", setup=keys),
        s.row("EXPIRE, PERSIST", "EXPIRE key:{k} 1000", "PERSIST key:{k}", setup=keys),
        s.row("TTL", "TTL key:{k}", setup=expiring, compare=line_count),
        s.row("RENAME", "RENAME key:{k} tmp", "RENAME tmp key:{k}", setup=keys),
        s.row("MOVE", "MOVE key:{i} 1", setup=many),
        s.row("RANDOMKEY", "RANDOMKEY", setup=keys, compare=line_count),
        s.row("OBJECT ENCODING", "OBJECT ENCODING key:{k}", setup=small_hashes),
        s.row("COPY", "COPY key:{k} tmp:{k} REPLACE", setup=small_hashes),
        s.row("DUMP", "DUMP key:{k}", setup=small_hashes, compare=payload_count, fraction=0.3),
        Row("RESTORE", setup=small_hashes, derive=restore("key:0", s.requests // 3)),
        s.row("SORT", "SORT key:{k}", setup=numbers, fraction=0.3),
        s.row("MULTI, EXEC", "MULTI", "INCR counter:{k}", "EXPIRE counter:{k} 1000", "EXEC"),
    ]), large_section("generic", joined(keyspace, s.build("RPUSH big", "{r}")), [
        Row("SCAN", derive=full_scan("SCAN {c} COUNT 1000"), compare=distinct_names, pipeline=1),
        Row("SCAN MATCH", derive=full_scan("SCAN {c} MATCH key:*77 COUNT 1000"), compare=distinct_names, pipeline=1),
        heavy("KEYS", "KEYS *", compare=line_count),
        heavy("KEYS with a pattern", "KEYS key:*77", compare=unordered),
        heavy("SORT", "SORT big"),
        heavy("SORT LIMIT", "SORT big DESC LIMIT 0 100"),
        heavy("SORT BY GET STORE", "SORT big BY key:* GET key:* STORE tmp"),
    ]), Section("large keyspace", [
        Row("MSET of 500", keyspace),
        Row("DEL of 500", s.build("DEL", "key:{r}"), keyspace),
        heavy("FLUSHALL", "FLUSHALL", setup=keyspace),
    ])]


def scripts(s: Sizes) -> List[Section]:
    keys = s.each_key("SET key:{k} value")
    library = "#!lua name=sweep\nredis.register_function('get', function(keys) return redis.call('GET', keys[1]) end)"
    read_list = "return #redis.call('LRANGE', KEYS[1], 0, -1)"
    write_keys = "for i = 1, tonumber(ARGV[1]) do redis.call('HSET', KEYS[1], i, i) end"
    return [Section("small script", [
        s.row("EVAL", "EVAL return(redis.call('GET',KEYS[1])) 1 key:{k}", setup=keys),
        s.row("FCALL", "FCALL get 1 key:{k}", setup=keys),
    ], lambda: [("FUNCTION", "LOAD", "REPLACE", library)]), large_section("script", s.build("RPUSH big", "member:{i}"), [
        Row("one large reply", lambda: [("EVAL", read_list, 1, "big")]),
        Row("many calls", lambda: [("EVAL", write_keys, 1, "tmp", s.elements // 5)]),
    ])]


def channels(s: Sizes) -> List[Section]:
    """`tools/bench throughput` measures delivery to subscribers."""
    return [Section("small pub/sub", [
        s.row("PUBLISH", "PUBLISH channel:{k} message"),
        s.row("SUBSCRIBE, UNSUBSCRIBE", "SUBSCRIBE channel:{k}", "UNSUBSCRIBE channel:{k}"),
    ])]


def sections(scale: float) -> List[Section]:
    sizes = Sizes(scale)
    families = (strings, bitmaps, hyperloglogs, hashes, lists, sets, sorted_sets, geo, streams, generic, scripts, channels)
    return [section for family in families for section in family(sizes)]
