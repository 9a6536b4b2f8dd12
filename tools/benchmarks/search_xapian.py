# SPDX-License-Identifier: BSD-3-Clause
"""The text yardstick of `tools/bench search`. It runs as a separate process, and needs the package python3-xapian.

Each line of input and output is JSON. The first input has the stop words and the texts, which it indexes in the working directory.
Each later one has an operator and lists of words. Its answer has the CPU microseconds of a query, and the total and the ten best
texts of each. Queries are built beforehand, so the time includes two calls through the Python binding.
"""
import json
import sys
import time
from typing import Any

import xapian  # type: ignore[import]


def build(stop_words: list[str], texts: list[str]) -> Any:
    database = xapian.WritableDatabase("xapian", xapian.DB_CREATE | xapian.DB_NO_SYNC)
    stopper = xapian.SimpleStopper()
    for word in stop_words:
        stopper.add(word)
    generator = xapian.TermGenerator()
    generator.set_stemmer(xapian.Stem("english"))
    generator.set_stemming_strategy(generator.STEM_ALL)
    generator.set_stopper(stopper)
    generator.set_stopper_strategy(generator.STOP_ALL)
    for text in texts:
        document = xapian.Document()
        generator.set_document(document)
        generator.index_text(text)
        database.add_document(document)
    database.close()
    return xapian.Database("xapian")


def search(database: Any, operator: str, word_lists: list[list[str]]) -> tuple[float, list[list[int]]]:
    stem, enquire, count = xapian.Stem("english"), xapian.Enquire(database), database.get_doccount()
    enquire.set_weighting_scheme(xapian.BM25Weight(1.2, 0, 1, 0.75, 0.5))  # k1 and b as in keel
    queries = [xapian.Query(getattr(xapian.Query, "OP_" + operator), [stem(word) for word in words]) for words in word_lists]
    results = []
    started = time.process_time()
    for query in queries:
        enquire.set_query(query)
        results.append(enquire.get_mset(0, 10, count))
    cpu_us = 1e6 * (time.process_time() - started) / len(queries)
    return cpu_us, [[result.get_matches_estimated(), *(match.docid - 1 for match in result)] for result in results]


def main() -> None:
    database = build(*json.loads(sys.stdin.readline()))
    for line in sys.stdin:
        print(json.dumps(search(database, *json.loads(line))), flush=True)


if __name__ == "__main__":
    main()
