# SPDX-License-Identifier: BSD-3-Clause
"""DUMP, RESTORE and DEBUG RELOAD: values go out and come in, and are what they were. What the bytes are is each server's own
(LZF finds other repetitions, tables have other orders): they are not compared."""
from compare import Step

WEIGHT = 4

STRING = b"\x00\xc0\n\n\x00n\x9fWE\x0e\xaec\xbb"  # of SET k 10, by Redis 7.0


def one(g):
    made = g.choice(MAKERS)(g)
    return made if isinstance(made, Step) else Step(made)


def _options(g):
    words = []
    if g.chance(0.5):
        words.append(g.anycase(b"REPLACE"))
    if g.chance(0.2):
        words.append(g.anycase(b"ABSTTL"))
    if g.chance(0.15):
        words += [g.anycase(b"IDLETIME"), g.choice([b"10", b"-1", b"x"])]
    if g.chance(0.1):
        words += [g.anycase(b"FREQ"), g.choice([b"10", b"256", b"-1", b"x"])]
    if g.chance(0.03):
        words.append(g.choice([b"NONE", b"IDLETIME", b"FREQ"]))
    return words


def _ttl(g):
    if g.chance(0.8):
        return b"0"
    return g.choice([b"1000000", b"-1", b"x", b"", b"4102444800000", b"1000"])


def _lasting(ttl, options):
    """1000 is meant as a time in the past. As a relative TTL, it would expire between the reads of the two servers."""
    return b"1000000" if ttl == b"1000" and b"ABSTTL" not in map(bytes.upper, options) else ttl


def restore_string(g):
    key, ttl, options = g.key(), _ttl(g), _options(g)
    return [b"RESTORE", key, _lasting(ttl, options), STRING] + options


def copy(g):
    source, target, ttl, options = g.key(), g.key(), _ttl(g), _options(g)
    ttl = _lasting(ttl, options)

    def session(client):
        payload = client(b"DUMP", source)
        return payload if not isinstance(payload, bytes) else client(b"RESTORE", target, ttl, payload, *options)

    return Step([b"DUMP", source], session=session)


def damaged(g):
    """A payload that was cut, or of which a byte was changed."""
    source, target, place, bit = g.key(), g.key(), g.rng.randint(0, 65535), g.choice([1, 16, 128])

    def session(client):
        payload = client(b"DUMP", source)
        if not isinstance(payload, bytes):
            return payload
        at = place % len(payload)
        wrong = payload[:at] + bytes([payload[at] ^ bit]) + payload[at + 1:]
        # Redis 8.8 would take trailing zeros as "no checksum".
        return [client(b"RESTORE", target, b"0", wrong), client(b"RESTORE", target, b"0", payload[:at].rstrip(b"\0"))]

    return Step([b"DUMP", source], session=session)


MAKERS = [
    copy, copy, copy, copy,
    damaged,
    restore_string,
    lambda g: [b"RESTORE", g.key(), _ttl(g), g.choice([b"", b"x", STRING[:-1], STRING + b"x", b"\x00" * 12])] + _options(g),
    lambda g: [b"DEBUG", b"RELOAD"],
    lambda g: [b"RESTORE", g.key(), b"0"],
]
