# SPDX-License-Identifier: BSD-3-Clause
"""FT.SUGADD, SUGGET, SUGDEL and SUGLEN. test_type_conformance.py covers what they share with other types."""
import math
import random
import struct

from indexes import run
from keel import keel_only
from redis_search_format import module_value, snapshot
from resp import Error
from test_search_persistence import load_file

pytestmark = keel_only

LETTERS = "abcAéÉ日"


def float32(number):
    return struct.unpack("f", struct.pack("f", number))[0]


def best(scores, prefix, is_fuzzy):
    prefix = prefix.lower()
    edits = tuple(prefix[:at] + letter + prefix[at + removed:]
                  for at in range(len(prefix)) for letter in ["", *LETTERS] for removed in (0, 1) if is_fuzzy)
    ranks = {}
    for text, score in scores.items():
        if text.lower().startswith((prefix, *edits)):
            weight = score if text.lower().startswith(prefix) else float32(score * math.exp(-2))
            ranks[text] = 2 ** 31 if text == prefix else float32(weight / math.sqrt(1 + abs(len(text) - len(prefix))))
    return sorted(ranks.items(), key=lambda one: (-one[1], one[0].lower(), one[0]))


def get(client, prefix, *options):
    reply = client("FT.SUGGET", "k", prefix, "WITHSCORES", *options)
    return [(text.decode(), float(score)) for text, score in zip(reply[::2], reply[1::2])]


def test_random_commands_match_a_model(c):
    rng, scores = random.Random(1), {}
    for _ in range(1500):
        text, score = "".join(rng.choices(LETTERS, k=rng.randint(1, 5))), rng.randint(-3, 6)
        if rng.random() < 0.3:
            assert c("FT.SUGDEL", "k", text) == (scores.pop(text, None) is not None)
        else:
            increments = rng.random() < 0.5
            scores[text] = score + scores.get(text, 0) * increments
            assert c("FT.SUGADD", "k", text, score, *["INCR"] * increments) == len(scores)
        if rng.random() < 0.3:
            prefix, is_fuzzy, limit = text[rng.randint(0, 1):], rng.random() < 0.5, rng.choice([1, 5, 1000])
            assert get(c, prefix, "MAX", limit, *["FUZZY"] * is_fuzzy) == best(scores, prefix, is_fuzzy)[:limit]


def test_a_long_reply_is_the_same_in_slices(c):
    run(c, *(["FT.SUGADD", "k", "word%d" % i, i % 7] for i in range(4000)))
    sliced, _, _, (inline,) = run(c, "FT.SUGGET k ward FUZZY MAX 9999", "MULTI", "FT.SUGGET k ward FUZZY MAX 9999", "EXEC")
    assert sliced == inline and len(set(sliced)) == 4000


def test_the_format_and_the_scores_are_those_of_redis(start):
    entries = [("hello", 1.0, ""), ("Hello World", 2.0, "pp")]
    value = module_value("trietype0", 2, [(*entry, 0) for entry in entries])
    with load_file(start, snapshot(after=b"\x07\x01k" + value)).client() as c:
        assert c("DUMP", "k")[1:-10] == module_value("trietype0", 1, entries)
        assert get(c, "he") == [("Hello World", 0.63245552778244019), ("hello", 0.5)]
        assert get(c, "hallo", "FUZZY") == [("hello", 0.1353352814912796), ("Hello World", 0.10230385512113571)]
        assert c("FT.SUGADD", "k", "Hello World", 1, "INCR") == 2
        assert c("FT.SUGGET", "k", "HELLO", "WITHPAYLOADS") == [b"hello", None, b"Hello World", b"pp"]


def test_invalid_requests_and_missing_keys(c):
    run(c, "FT.SUGADD k a inf")
    for request in ["ADD k b nan", "ADD k a -inf INCR", "ADD k b 1 PAYLOAD", "ADD k %s 1" % ("b" * 4097), "GET k a MAX 0", "GET k a MAX",
                    "GET k a MAX x FUZZY", "GET k a TRIM"]:
        assert isinstance(c(*("FT.SUG" + request).split()), Error), request
    assert run(c, "FT.SUGDEL k a", ["FT.SUGADD", "k", "", 1], "EXISTS k", "FT.SUGLEN k", "FT.SUGGET k a FUZZY") == [1, 0, 0, 0, []]
