# SPDX-License-Identifier: BSD-3-Clause
"""The text parts of `tools/bench search`. keel and Xapian use the same stop words and stemmer. A key is the position of its text."""
import json
import math
import random
import re
import sqlite3
import statistics
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, Iterator, Sequence

from .checks import require
from .launcher import temporary_directory
from .machine import SERVER_CORE, on_core
from .resp import Request
from .search_server import INDEX, Row, SearchServer, compare

QUERIES = 300
STOP_WORDS = ("a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was "
              "will with").split()
WordLists = Sequence[Sequence[str]]


class Xapian:
    """The process of search_xapian.py."""

    def __init__(self, stack: ExitStack, texts: Sequence[str]) -> None:
        command = [*on_core(SERVER_CORE), sys.executable, "-I", str(Path(__file__).resolve().with_name("search_xapian.py"))]
        self.process = stack.enter_context(subprocess.Popen(command, cwd=temporary_directory(stack), text=True,
                                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        print(json.dumps([STOP_WORDS, texts]), file=self.process.stdin, flush=True)

    def search(self, operator: str, word_lists: WordLists) -> tuple[float, list[list[int]]]:
        assert self.process.stdout
        print(json.dumps([operator, word_lists]), file=self.process.stdin, flush=True)
        cpu_us, results = json.loads(self.process.stdout.readline())
        return cpu_us, results


def words_of(text: str) -> list[str]:
    return [word for word in re.findall(r"\w+", text.lower()) if word not in STOP_WORDS]


def read_glosses(directory: Path) -> list[str]:
    glosses = [line.partition(" | ")[2].strip() for file in sorted(directory.glob("data.*"))
               for line in file.read_text().splitlines() if " | " in line]
    require(bool(glosses), "%s has no data files of WordNet; see --help" % directory)
    return glosses


def insertions(texts: Sequence[str]) -> Iterator[Request]:
    return (("HSET", key, "text", text) for key, text in enumerate(texts))


def searches(operator: str, word_lists: WordLists, *options: object) -> list[Request]:
    form, separator = {"AND": ("%s", " "), "OR": ("%s", "|"), "PHRASE": ('"%s"', " ")}[operator]
    return [("FT.SEARCH", INDEX, form % separator.join(words), "NOCONTENT", *options, "DIALECT", 2) for words in word_lists]


def sample_queries(texts: Sequence[str], count: int, are_adjacent: bool) -> WordLists:
    """The words of a query are from one text, so frequent words are frequent in queries too."""
    rng = random.Random(count)
    queries: list[list[str]] = []
    while len(queries) < QUERIES:
        words = words_of(rng.choice(texts).replace("'", ""))
        if len(words) >= count:
            queries.append(words[rng.randrange(len(words) - count + 1):][:count] if are_adjacent else rng.sample(words, count))
    return queries


def measure_fts5(texts: Sequence[str]) -> tuple[float, float]:
    """The CPU microseconds and the bytes for each text, in an index without content."""
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TEMP TABLE source(text)")
        database.executemany("INSERT INTO source VALUES (?)", zip(texts))
        database.execute("CREATE VIRTUAL TABLE texts USING fts5(text, content='', tokenize='porter')")
        started = time.process_time()
        database.execute("INSERT INTO texts(rowid, text) SELECT rowid, text FROM source")
        database.commit()
        cpu_us = 1e6 * (time.process_time() - started)
        pages, free, page_bytes = (database.execute("PRAGMA " + name).fetchone()[0]
                                   for name in ("page_count", "freelist_count", "page_size"))
    return cpu_us / len(texts), (pages - free) * page_bytes / len(texts)


def measure_text(stack: ExitStack, binary: str, texts: Sequence[str], rounds: int) -> Iterator[Row]:
    server, plain = SearchServer(stack, binary, "text", "TEXT"), SearchServer(stack, binary)
    fts5_us, fts5_bytes = measure_fts5(texts)
    yield Row("index a text, µs beyond HSET", server.write_us(insertions(texts)) - plain.write_us(insertions(texts)), "FTS5", fts5_us)
    yield Row("index bytes per text", (server.data_bytes() - plain.data_bytes()) / len(texts), "FTS5", fts5_bytes)
    xapian = Xapian(stack, texts)
    binding_us = xapian.search("AND", [[]] * QUERIES)[0]
    yield Row("overhead in each query, µs: PING", server.query_us([("PING",)] * QUERIES), "an empty query in Xapian", binding_us)
    for title, operator, count in (("word", "AND", 1), ("AND of 2", "AND", 2), ("OR of 5", "OR", 5), ("phrase", "PHRASE", 2)):
        queries = sample_queries(texts, count, operator == "PHRASE")
        requests = searches(operator, queries)
        yield Row(title + ", matches", statistics.mean(reply[0] for reply in server.replies(requests)),
                  "Xapian", statistics.mean(result[0] for result in xapian.search(operator, queries)[1]))
        row = compare(title + ", µs", rounds, lambda: server.query_us(requests), "Xapian", lambda: xapian.search(operator, queries)[0])
        yield row
        yield row._replace(title=title + ", pipelined, µs", keel=statistics.median(server.query_us(requests, 50) for _ in range(rounds)))


def measure_text_churn(stack: ExitStack, binary: str, texts: Sequence[str]) -> Iterator[Row]:
    server, plain = SearchServer(stack, binary, "text", "TEXT"), SearchServer(stack, binary)
    requests = searches("OR", sample_queries(texts, 5, False))
    states = []
    for seed in range(11):
        writes = list(insertions(random.Random(seed).sample(texts, len(texts))))
        plain.write_us(writes)
        states.append({"HSET, µs": server.write_us(writes), "OR of 5, µs": server.query_us(requests),
                       "index MB": (server.data_bytes() - plain.data_bytes()) / 1e6})
    for title, value in states[-1].items():
        yield Row(title, value, "new", states[0][title])


def mean_ndcg(results: Sequence[Sequence[Any]], relevant: Sequence[set[int]]) -> float:
    """A result is a total and ten texts."""
    gains = [1 / math.log2(rank + 2) for rank in range(10)]
    return statistics.mean(sum(gain for gain, key in zip(gains, result[1:]) if int(key) in wanted) / sum(gains[:len(wanted)])
                           for result, wanted in zip(results, relevant))


def measure_ranking(stack: ExitStack, binary: str, cranfield: Path) -> Iterator[Row]:
    texts = re.findall(r"<text>(.*?)</text>", (cranfield / "cran.all.1400.xml").read_text(), re.DOTALL)
    require(len(texts) == 1400, "%s does not have the 1,400 abstracts" % cranfield)
    queries = [words_of(title) for title in re.findall(r"<title>(.*?)</title>", (cranfield / "cran.qry.xml").read_text(), re.DOTALL)]
    relevant: list[set[int]] = [set() for _ in queries]
    for line in (cranfield / "cranqrel.trec.txt").read_text().splitlines():
        position, _, text, grade = map(int, line.split())
        if grade > 0:
            relevant[position - 1].add(text - 1)
    server = SearchServer(stack, binary, "text", "TEXT")
    server.write_us(insertions(texts))
    reference = mean_ndcg(Xapian(stack, texts).search("OR", queries)[1], relevant)
    scorers: dict[str, Request] = {"default scorer": (), "BM25STD.STEM": ("SCORER", "BM25STD.STEM")}
    for title, options in scorers.items():
        yield Row("nDCG@10, " + title, mean_ndcg(server.replies(searches("OR", queries, *options)), relevant), "Xapian", reference)
