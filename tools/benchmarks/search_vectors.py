# SPDX-License-Identifier: BSD-3-Clause
"""The vector parts of `tools/bench search`: cosine, M 16, a construction EF of 200, and the 10 nearest. A key is a position."""
import random
import statistics
from contextlib import ExitStack
from typing import Iterable, Iterator

from .recall_chart import Point
from .resp import Request
from .search_server import INDEX, Row, SearchServer, compare
from .vector_data import VectorData
from .vector_server import Results, VectorServer, exact_results, recall_of
from .vectors_speed import WIDTHS, cpu_at_recall, measure_hnswlib

RECALL = 0.99
HNSWLIB_NODE_BYTES = 140  # beyond the vector, in the lowest layer: 32 links, their count and a label


def schema(data: VectorData) -> Request:
    return ("vector", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", data.dimension, "DISTANCE_METRIC", "COSINE",
            *(("class", "TAG") if data.classes else ()))


def insertions(data: VectorData, order: Iterable[int]) -> Iterator[Request]:
    for key, number in enumerate(order):
        yield ("HSET", key, "vector", data.elements[number], *(("class", data.classes[number]) if data.classes else ()))


def measure_knn(server: SearchServer, data: VectorData, exact: Results, rounds: int, width: int = 0, by_class: bool = False) -> Point:
    clause = "=>[KNN 10 @vector $query%s]" % (" EF_RUNTIME %d" % width if width else "")
    requests = [("FT.SEARCH", INDEX, ("@class:{%d}" % (i % 10) if by_class else "*") + clause, "NOCONTENT",
                 "PARAMS", 2, "query", query, "DIALECT", 2) for i, query in enumerate(data.queries)]
    return Point(recall_of([reply[1:] for reply in server.replies(requests)], exact),
                 statistics.median(server.query_us(requests) for _ in range(rounds)))


def filtered_vsim(binary: str, data: VectorData, exact: Results) -> Point:
    with ExitStack() as stack:
        server = VectorServer(stack, binary, data)
        server.add(range(len(data.elements)))
        point = server.point(exact, "NOTHREAD", by_class=True)
    return point


def measure_vectors(stack: ExitStack, binaries: dict[str, str], data: VectorData, rounds: int) -> Iterator[Row]:
    count = len(data.elements)
    exact, exact_by_class = exact_results(binaries["keel"], data)
    server, plain = SearchServer(stack, binaries["keel"], *schema(data)), SearchServer(stack, binaries["keel"])
    plain.write_us(insertions(data, range(count)))
    insertion_us = server.write_us(insertions(data, range(count)))
    hnswlib_insertion_us, hnswlib_curve = measure_hnswlib(stack, data, exact)
    yield Row("insert a vector, µs", insertion_us, "hnswlib", hnswlib_insertion_us)
    yield Row("index bytes per vector", (server.data_bytes() - plain.data_bytes()) / count,
              "hnswlib's lowest layer", 4 * data.dimension + HNSWLIB_NODE_BYTES)

    curve = [measure_knn(server, data, exact, rounds, width) for width in WIDTHS]
    recall = min(RECALL, max(curve).recall, max(hnswlib_curve).recall)
    yield Row("KNN at recall %.3g, µs" % recall, cpu_at_recall(curve, recall), "hnswlib", cpu_at_recall(hnswlib_curve, recall))
    default = measure_knn(server, data, exact, rounds)
    yield Row("KNN by default, µs", default.cpu_us)
    yield Row("KNN by default, recall", default.recall)
    if data.classes:
        filtered = measure_knn(server, data, exact_by_class, rounds, by_class=True)
        vsim = filtered_vsim(binaries["Redis"], data, exact_by_class) if "Redis" in binaries else Point(0, 0)
        yield Row("KNN of one class, µs", filtered.cpu_us, "Redis' VSIM", vsim.cpu_us)
        yield Row("KNN of one class, recall", filtered.recall, "Redis' VSIM", vsim.recall)

    updates = [("HSET", key, "views", 1) for key in range(count)]
    yield Row("HSET of an unindexed field, µs", server.write_us(updates), "no index", plain.write_us(updates))
    server.call("SAVE")
    plain.call("SAVE")
    yield compare("restart, ms", min(rounds, 3), server.restart_ms, "no index", plain.restart_ms)
    yield Row("recall after the restart", measure_knn(server, data, exact, 1).recall, "before", default.recall)


def measure_vector_churn(stack: ExitStack, binary: str, data: VectorData) -> Iterator[Row]:
    """The keys exchange their vectors nine times, and then get their own again."""
    numbers = range(len(data.elements))
    exact = exact_results(binary, data)[0]
    server, plain = SearchServer(stack, binary, *schema(data)), SearchServer(stack, binary)

    def write(order: Iterable[int]) -> dict[str, float]:
        requests = list(insertions(data, order))
        plain.write_us(requests)
        return {"HSET, µs": server.write_us(requests), "index MB": (server.data_bytes() - plain.data_bytes()) / 1e6,
                "recall by default": measure_knn(server, data, exact, 1).recall,
                "recall at EF 20": measure_knn(server, data, exact, 1, 20).recall}

    before = write(numbers)
    for seed in range(9):
        server.write_us(insertions(data, random.Random(seed).sample(numbers, len(numbers))))
    for title, value in write(numbers).items():
        yield Row(title, value, "new", before[title])
