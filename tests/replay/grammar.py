# SPDX-License-Identifier: BSD-3-Clause
"""Generates write commands from the grammar that a server returns for COMMAND DOCS.

A command is a list of clauses. Positional clauses keep their position; clauses that begin with a keyword are shuffled.
The server decides which orders it accepts:

    HSETEX key | FXX | EX 500000 | FIELDS 1 a 7        HSETEX key | FIELDS 1 a 7 | EX 500000 | FXX

Argument values are chosen by argument name, so that they match the initial values in workload.py.
"""
import time

MEMBERS = ["a", "b", "c", "d", "7", "new"]
VALUES = ["10", "10", "-3", "2.5", "a", "", "x" * 70, b"\x00\xff\r\n"]
STREAM_IDS = ["1-1", "2-1", "3-1", "4-1", "5-1", "6-1", "8-1"]
FUTURE_ID = "4000000000000-1"  # an IDMP record expires relative to the time in its entry ID
COUNT_NAMES = ("numkeys", "numfields", "numids")

# Numbers at the limits, and spellings that only some servers accept.
EDGE_VALUES = [-1, 0, 2**31, 2**53 + 1, 2**63 - 1, -2**63, "+1", "01", "-0", " 1", "", "0x10", "1e3", ".5",
               "5e-324", "1e300", "inf", "-inf"]
# An edge value for these would allocate gigabytes, block, let a key expire during the test, or exceed entries-added.
# Some peers truncate the index of LSET to 32 bits; keel reports such a command as failed.
NO_EDGE_VALUES = ("index", "offset", "timeout", "seconds", "ttl", "duration", "read")

# Keyed by "command argument", "group argument", argument name, or argument type; the first match is used.
CHOICES = {
    "integer": [0, 1, 1, 2, 3], "double": [1, "0.1", "-2.5", "1e17", "0.30000000000000004"], "string": MEMBERS,
    "value": VALUES, "comparison-value": VALUES[:3], "ifeq-value": VALUES[:3], "ifne-value": VALUES[:3],
    "lowerbound": [0, 12], "upperbound": [12, 100], "timeout": ["0.001"], "pattern": ["nosort", "#", "weight:*"],
    "start": [0, 1, -2], "stop": [-1, 1, 2], "index": [0, 1, -1], "db": [1, 2], "destination-db": [0, 1],
    "lrem count": [-1, 0, 1], "spop count": [1, 2, 150, 1000], "restore seconds": [5], "restore-asking seconds": [5],
    "array index": [0, 1, 2, "+1", "02", 5000], "array start": [0, 1, 5000],
    "bitmap value": [0, 1], "bitmap offset": [0, 7, 100], "bitmap increment": [1, 200, -200], "encoding": ["u8", "i5"],
    "min": [0, 1, "(1", "-inf"], "max": [2, 3, "+inf"], "zrangestore min": [0, 3, "-", "-"], "zrangestore max": [0, 3, "+", "+"],
    "zremrangebylex min": ["-"], "zremrangebylex max": ["+"],
    "longitude": [13, "13.51", 14], "latitude": [38, "38.27", 39], "radius": [90, 900000], "width": [900000], "height": [90, 900000],
    "geo count": [1, 2, 300], "num-vertices": [3], "bitop operation": ["AND", "OR", "XOR", "NOT"],
    "group": ["g", "g", "g", "h"], "groupname": ["g", "h"], "consumer": ["ann", "bob", "eve"], "consumername": ["ann", "eve"],
    "xgroup|create group": ["i", "j"], "xgroup|create groupname": ["i", "j"],
    # The peers disagree with each other about an ENTRIESREAD above the number of entries added.
    "xgroup|create entriesread": [0], "xgroup|create entries-read": [0],
    "id": STREAM_IDS, "lastid": STREAM_IDS, "stream-id": [FUTURE_ID], "max-deleted-id": STREAM_IDS[:3],
    "xadd id": ["900-1", "900-*", "5000000000000"], "xreadgroup id": [">", ">", "0"],
    "last-id": ["900-0", "5000000000000-0"], "entries-added": [1000],
    "stream start": ["0", "2"], "threshold": [0, 2, 5], "min-idle-time": [0], "stream milliseconds": [1],
    "stream count": [0, 1, 2, 4, 100], "stream unix-time-milliseconds": [1600000000000],
    "duration": [5000], "idmp-duration": [5000], "maxsize": [1, 50], "idmp-maxsize": [1, 50],
}


class Keyword(str):
    """An option name in a generated command."""


class Grammar:
    """The syntax of one command. `extra_choices` adds argument values that only a server can compute."""

    def __init__(self, name, docs, rng, extra_choices):
        self.name = name
        self.group = docs[b"group"].decode()
        self._arguments = docs.get(b"arguments", [])
        self._rng = rng
        self._choices = {**CHOICES, **extra_choices}
        self.keywords = set(_keywords(self._arguments))

    def generate(self, keys, edge_rate=0):
        """A random form of the command. Its key arguments are taken from `keys` in rotation."""
        self._keys = list(keys)
        self._edge_rate = edge_rate
        self._repeats = self._rng.choice([1, 1, 2, 3])
        self._option_rate = self._rng.choice([0.2, 0.5, 0.9])
        clauses = [clause for argument in self._arguments for clause in self._clauses(argument)]
        movable = [i for i, clause in enumerate(clauses) if isinstance(clause[0], Keyword)]
        if self._rng.random() < 0.3:  # some commands require their last clause to be last
            movable = movable[:-1]
        if self._rng.random() < 0.7:
            for i, clause in zip(movable, self._rng.sample([clauses[i] for i in movable], len(movable))):
                clauses[i] = clause
        return self.name.upper().split("|") + [word for clause in clauses for word in clause]

    def _clauses(self, argument):
        flags = argument.get(b"flags", [])
        if "optional" in flags and self._rng.random() > self._option_rate:
            return []
        keyword = [Keyword(argument[b"token"].decode().upper())] if argument.get(b"token") else []
        if "multiple" not in flags:
            first, *rest = self._body(argument) or [[]]
            return [keyword + first] + rest if keyword or first else rest
        bodies = [sum(self._body(argument), []) for _ in range(self._repeats)]
        if "multiple_token" in flags:
            return [keyword + body for body in bodies]
        return [keyword + sum(bodies, [])]

    def _body(self, argument):
        kind = argument[b"type"].decode()
        if kind == "pure-token":
            return []
        if kind == "oneof":
            return self._clauses(self._rng.choice(argument[b"arguments"]))
        if kind == "block":
            return self._block(argument[b"arguments"])
        return [[self._value(argument[b"name"].decode().lower().replace("_", "-"), kind)]]

    def _block(self, parts):
        """Options at the end of a block, such as LIMIT after MAXLEN, become separate clauses."""
        end = max((i + 1 for i, part in enumerate(parts) if "optional" not in part.get(b"flags", [])), default=0)
        head = [word for part in parts[:end] for clause in self._clauses(part) for word in clause]
        return [head] + [clause for part in parts[end:] for clause in self._clauses(part)]

    def _value(self, name, kind):
        if kind == "key":
            self._keys.append(self._keys.pop(0))
            return self._keys[-1]
        if name in COUNT_NAMES:
            return self._repeats
        if self._edge_rate and self._rng.random() < self._edge_rate and not name.endswith(NO_EDGE_VALUES):
            return self._rng.choice(EDGE_VALUES)
        for selector in ("%s %s" % (self.name, name), "%s %s" % (self.group, name), name):
            if selector in self._choices:
                return self._rng.choice(self._choices[selector])
        if name.endswith("seconds") or name == "ttl":
            return self._expiry(name)
        return self._rng.choice(self._choices[kind])

    def _expiry(self, name):
        """Either within a millisecond or days from now: nothing expires while data sets are compared."""
        per_second = 1000 if "milli" in name or name == "ttl" else 1
        ttl = self._rng.randint(10**5 * per_second, 10**6 * per_second)
        soon = self._rng.random() < 0.2
        if name.startswith("unix-time"):
            return int(time.time()) * per_second + (-ttl if soon else ttl)
        return self._rng.choice([0, per_second // 1000]) if soon else ttl


def _keywords(arguments):
    for argument in arguments:
        if argument.get(b"token"):
            yield argument[b"token"].decode().upper()
        yield from _keywords(argument.get(b"arguments", []))


def option_orders(command):
    """Each option of a generated command, and each pair of options in the order used."""
    options = [word for word in command if isinstance(word, Keyword)]
    return {(a,) for a in options} | {(a, b) for i, a in enumerate(options) for b in options[i + 1:]}
