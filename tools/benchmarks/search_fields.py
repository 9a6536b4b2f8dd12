# SPDX-License-Identifier: BSD-3-Clause
"""The parts of `tools/bench search` on generated products, which have one of 20 categories, a price and a rating."""
import math
import random
import sqlite3
import time
from contextlib import ExitStack, closing
from typing import Iterator, Sequence

from .checks import require
from .resp import Request
from .search_server import INDEX, Row, SearchServer, compare

SCHEMA = "category TAG SORTABLE price NUMERIC SORTABLE rating NUMERIC SORTABLE".split()
CATEGORIES = ["c%d" % number for number in range(20)]
AVERAGES = ("FT.AGGREGATE", INDEX, "*", "GROUPBY", 1, "@category", "REDUCE", "AVG", 1, "@price")
AVERAGES_SQL = "SELECT category, avg(price) FROM products GROUP BY category"
Product = tuple[str, float, int]


def products(count: int, seed: int) -> list[Product]:
    rng = random.Random(seed)
    return [(rng.choice(CATEGORIES), rng.randrange(100_000) / 100, rating) for rating in rng.sample(range(count), count)]


def insertions(rows: Sequence[Product], prefixes: int = 1) -> Iterator[Request]:
    for number, (category, price, rating) in enumerate(rows):
        yield ("HSET", "p%d:%d" % (number % prefixes, number), "category", category, "price", price, "rating", rating)


def best_rated(category: str) -> Request:
    return ("FT.SEARCH", INDEX, "@category:{%s} @price:[250 750]" % category, "SORTBY", "rating", "DESC")


def best_rated_sql(category: str) -> list[str]:
    """The total and the page, as FT.SEARCH returns both."""
    matches = "FROM products WHERE category = '%s' AND price BETWEEN 250 AND 750" % category
    return ["SELECT count(*) " + matches, "SELECT * %s ORDER BY rating DESC LIMIT 10" % matches]


def sqlite_us(database: sqlite3.Connection, statements: Sequence[str]) -> float:
    started = time.process_time()
    for statement in statements:
        database.execute(statement).fetchall()
    return 1e6 * (time.process_time() - started) / len(statements)


def check_results(server: SearchServer, database: sqlite3.Connection) -> None:
    total, page = (database.execute(statement).fetchall() for statement in best_rated_sql(CATEGORIES[0]))
    reply = server.call(*best_rated(CATEGORIES[0]))
    ratings = [int(fields[fields.index(b"rating") + 1]) for fields in reply[2::2]]
    require(reply[0] == total[0][0] and ratings == [row[2] for row in page], "keel and SQLite return different products")
    averages = {row[1].decode(): float(row[3]) for row in server.call(*AVERAGES)[1:]}
    require(all(math.isclose(averages[category], average) for category, average in database.execute(AVERAGES_SQL)),
            "keel and SQLite return different averages")


def measure_fields(stack: ExitStack, binary: str, count: int, rounds: int) -> Iterator[Row]:
    server, plain = SearchServer(stack, binary, *SCHEMA), SearchServer(stack, binary)
    for seed, title in enumerate(("HSET of a new key, µs", "HSET that changes three fields, µs")):
        rows = products(count, seed)
        yield Row(title, server.write_us(insertions(rows)), "no index", plain.write_us(insertions(rows)))
    yield Row("index bytes per product", (server.data_bytes() - plain.data_bytes()) / count)

    database = stack.enter_context(closing(sqlite3.connect(":memory:")))
    database.execute("CREATE TABLE products(category TEXT, price REAL, rating INTEGER)")
    database.executemany("INSERT INTO products VALUES (?, ?, ?)", rows)
    check_results(server, database)
    pages = [best_rated_sql(category)[1] for category in CATEGORIES]  # SQLite's time is without the total
    for columns in ("category", "category, price"):
        database.executescript("DROP INDEX IF EXISTS only_index; CREATE INDEX only_index ON products(%s)" % columns)
        yardstick = "SQLite with an index on (%s)" % columns
        yield compare("tag, range and sort, µs", rounds, lambda: server.query_us(map(best_rated, CATEGORIES * 5)),
                      yardstick, lambda: sqlite_us(database, pages))
        yield compare("20 averages, µs", rounds, lambda: server.query_us([AVERAGES] * 10),
                      yardstick, lambda: sqlite_us(database, [AVERAGES_SQL] * 3))


def measure_many_indexes(stack: ExitStack, binary: str, count: int, indexes: int = 1000) -> Iterator[Row]:
    """Each index has its own prefix."""
    many, single = SearchServer(stack, binary), SearchServer(stack, binary)
    single.call("FT.CREATE", INDEX, "PREFIX", 1, "p", "SCHEMA", *SCHEMA)
    yield Row("FT.CREATE, µs", many.write_us(("FT.CREATE", i, "PREFIX", 1, "p%d:" % i, "SCHEMA", *SCHEMA) for i in range(indexes)))
    many.replies(("FT.SEARCH", i, "*") for i in range(indexes))  # waits for the first scans
    yield Row("bytes of an empty index", many.data_bytes() / indexes)
    writes = list(insertions(products(count, 0), indexes))
    yield Row("HSET, µs", many.write_us(writes), "one index", single.write_us(writes))
    yield Row("keys and indexes, MB", many.data_bytes() / 1e6, "one index", single.data_bytes() / 1e6)
    writes = [("HSET", "other:%d" % number, "price", 1) for number in range(count)]
    yield Row("HSET of an unindexed key, µs", many.write_us(writes), "one index", single.write_us(writes))
    yield compare("PING, µs", 3, lambda: many.query_us([("PING",)] * 1000), "one index", lambda: single.query_us([("PING",)] * 1000))
    many.call("SAVE")
    single.call("SAVE")
    yield Row("restart, ms", many.restart_ms(), "one index", single.restart_ms())
