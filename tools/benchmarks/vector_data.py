# SPDX-License-Identifier: BSD-3-Clause
"""The data sets of the vector benchmarks. A vector is an FP32 blob.

- Fashion-MNIST (Zalando Research, MIT license), from Debian's dataset-fashion-mnist.
- BGE embeddings of Bible passages, from a clone of github.com/dssjon/bible-embeddings-bge-large.
"""
import gzip
import json
import operator
import random
from array import array
from dataclasses import dataclass
from pathlib import Path
from typing import Sequence

from .checks import RowFailed

QUERIES = 200
IMAGES = Path("/usr/share/datasets/fashion-mnist")


@dataclass(frozen=True)
class VectorData:
    name: str
    elements: list[bytes]
    queries: list[bytes]
    classes: Sequence[int] = ()  # of the elements

    @property
    def dimension(self) -> int:
        return len(self.elements[0]) // 4


def fashion_images(count: int) -> VectorData:
    if not IMAGES.is_dir():
        raise RowFailed("%s is missing: install the package dataset-fashion-mnist" % IMAGES)
    with gzip.open(IMAGES / "train-images-idx3-ubyte.gz") as images, gzip.open(IMAGES / "train-labels-idx1-ubyte.gz") as labels:
        images.read(16)
        vectors = [array("f", list(images.read(28 * 28))).tobytes() for _ in range(count + QUERIES)]
        return VectorData("Fashion-MNIST", vectors[:count], vectors[count:], labels.read()[8:8 + count])


def bge_passages(directory: Path) -> VectorData:
    vectors = [array("f", passage["embedding"]).tobytes()
               for file in sorted(directory.glob("*/*.json")) for passage in json.loads(file.read_text())]
    if len(vectors) <= QUERIES:
        raise RowFailed("%s has too few embeddings; see --help" % directory)
    random.Random(1).shuffle(vectors)
    return VectorData("BGE", vectors[QUERIES:], vectors[:QUERIES])


def clustered(count: int, dimension: int = 128) -> VectorData:
    """Normally distributed around 1,000 centers, with half the spread of those."""
    rng = random.Random(1)
    centers = [[rng.gauss(0, 1) for _ in range(dimension)] for _ in range(1000)]
    noise = array("f", (rng.gauss(0, 0.5) for _ in range(count + QUERIES + dimension)))  # each vector adds another window of it
    vectors = [array("f", map(operator.add, rng.choice(centers), noise[i:i + dimension])).tobytes() for i in range(count + QUERIES)]
    return VectorData("generated", vectors[:count], vectors[count:], [rng.randrange(10) for _ in range(count)])
