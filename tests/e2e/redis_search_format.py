# SPDX-License-Identifier: BSD-3-Clause
"""Encodes the module data of Redis' search, independently of keel.

A part is an int, a float, bytes, or a str for a string that ends in NUL. A list is written with its count; a tuple is spliced.
"""
import string
import struct

ALPHABET = string.ascii_uppercase + string.ascii_lowercase + string.digits + "-_"
DEFAULT_FLAGS = 0x53


def length(number):
    if number < 1 << 14:
        return bytes([number]) if number < 64 else struct.pack(">H", 0x4000 | number)
    return struct.pack(">BI", 0x80, number) if number < 1 << 32 else struct.pack(">BQ", 0x81, number)


def encode(part):
    if isinstance(part, (list, tuple)):
        return (encode(len(part)) if isinstance(part, list) else b"") + b"".join(map(encode, part))
    if isinstance(part, int):
        return b"\x02" + length(part % 2 ** 64)
    if isinstance(part, float):
        return b"\x04" + struct.pack("<d", part)
    data = part.encode() + b"\0" if isinstance(part, str) else part
    return b"\x05" + length(len(data)) + data


def module_value(name, version, *parts):
    letters = sum(ALPHABET.index(letter) << 6 * place for place, letter in enumerate(reversed(name)))
    return length(letters << 10 | version) + encode(parts) + b"\0"


def module_aux(name, version, *parts, when=1):
    return b"\xf7" + module_value(name, version, when, *parts)


def optional(text):
    return (1, text) if text else 0


def field(name, kind, *details, path=None, options=0, column=-1):
    return name, optional(path), kind, options, column, details


def index(version, name, fields, flags=DEFAULT_FLAGS, on="HASH", rule=(None,) * 4, score=1.0, language=0, lists=(), timeout=-1000,
          aliases=()):
    return (name, flags, fields, on, ["doc:"], *map(optional, rule), score, language, (0,) * (version >= 24), lists, timeout, list(aliases))


def flat(version, name):
    """FLOAT64, DIM 3, IP."""
    return field(name, 16, 24, 0, 1, 3, 1, 0, (1024, 1024) * (version < 25))


def hnsw(version, name, path):
    """FLOAT32, DIM 4, COSINE, M 8, EF_CONSTRUCTION 50, EF_RUNTIME 30."""
    return field(name, 16, 16, 2, 1, 0, 0, 4, 2, int("*" in path), (1024,) * (version < 25), 8, 50, 30, (0.01,) * (version >= 25),
                 (0,) * (version >= 27), path=path)


def snapshot(before=b"", after=b""):
    """With the hash doc:1, whose field t is "car"."""
    return b"REDIS0011" + before + b"\xfe\x00\x04\x05doc:1\x01\x01t\x03car" + after + b"\xff" + bytes(8)
