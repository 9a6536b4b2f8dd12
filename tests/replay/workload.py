# SPDX-License-Identifier: BSD-3-Clause
"""Runs every write command of a server, with every option and every pair of options in both orders.

The workload consists of cases. Each case has its own keys, "<case number>:<letter>", which start as copies of a template.
No case can overwrite the result of another, and a key that differs after replay identifies the commands that wrote it.
"""
import collections
import random
import time

from grammar import EDGE_VALUES, FUTURE_ID, Grammar, option_orders
from keel import info_of, wait_for
from resp import Error, encode

# Commands that affect more than their own keys: _run_global_commands() runs these.
GLOBAL = {"flushall", "flushdb", "swapdb", "function|load", "function|delete", "function|flush", "function|restore", "pfdebug"}
# Commands that need a second server or a cluster; tests/e2e covers them.
NOT_GENERATED = {"migrate", "trimslots", "cluster|flushslot", "sflush"}
# Types that keel or the packaged peers lack; tests/e2e/test_extension_replay.py and test_vector_sets.py cover keel's.
UNSUPPORTED_GROUPS = {"module", "json", "timeseries", "bf", "cf", "cms", "topk", "tdigest", "vector_set", "search"}
FIELD_TTL_COMMANDS = {"hexpire", "hpexpire", "hexpireat", "hpexpireat", "hpersist", "hgetex", "hsetex"}
# Attempts to change data with an order of options before it counts as not accepted.
MAX_ATTEMPTS = 5
MAX_CANDIDATES = 3000  # for one command
EDGE_CASES = 10

SCRIPT = "return redis.pcall(unpack(ARGV))"
LIBRARY = "#!lua name=%s\nredis.register_function('%s', function(keys, args) return redis.pcall(unpack(args)) end)"


def _stream(entries):
    return [["XADD", None, "%d-1" % i, "f", i] for i in range(1, entries + 1)] + [
        ["XGROUP", "CREATE", None, "g", 0], ["XGROUP", "CREATE", None, "h", "2-1"],
        ["XREADGROUP", "GROUP", "g", "ann", "COUNT", 3, "STREAMS", None, ">"],
        ["XREADGROUP", "GROUP", "g", "bob", "COUNT", 1, "STREAMS", None, ">"], ["XACK", None, "g", "1-1"]]


def initial_values(field_ttls, arrays=True):
    """For each command group, the commands that create its initial values. None stands for the key."""
    long = "m" * 70  # too long for the compact encodings
    fields = ["HSET", None, "a", 1, "b", 2, "c", "2.5", "7", "text"]
    hashes = [[fields], [fields + [long, long]]]
    if field_ttls:
        hashes += [commands + [["HEXPIRE", None, 500000, "FIELDS", 2, "a", "c"]] for commands in hashes]
    scores = ["ZADD", None, 1, "a", 2, "b", "2.5", "c", 3, "d"]
    templates = {
        "string": [[["SET", None, 10]]],
        "bitmap": [[["SET", None, "bits"]], [["SETBIT", None, 90, 1]]],
        "hyperloglog": [[["PFADD", None, "a", "x"]], [["PFADD", None, *range(3000)]]],
        "list": [[["RPUSH", None, *"abcda7"]], [["RPUSH", None, 3, 7, 1]], [["RPUSH", None, "a", "b" * 9000, "c"]]],
        "set": [[["SADD", None, *"abc7"]], [["SADD", None, 1, 7, 3]], [["SADD", None, "a", "d", *range(200)]]],
        "sorted-set": [[scores], [scores + ["inf", long]]],
        "geo": [[["GEOADD", None, "13.4", "38.1", "a", "13.6", "38.5", "b", 15, 37, "c", "13.9", "38.2", "d"]]],
        "hash": hashes,
        "stream": [_stream(7), _stream(5) + [["XDEL", None, "3-1"], ["XADD", None, FUTURE_ID, "g", "v"]]],
    }
    if arrays:
        templates["array"] = [[["ARRING", None, 3, "a", 7, "2.5", "1.0"]], [["ARMSET", None, 0, "a", 2, -7, 5000, long * 3]]]
    templates["generic"] = templates["server"] = [variant for variants in templates.values() for variant in variants]
    templates["sort"] = templates["list"][:2] + templates["set"] + templates["sorted-set"]
    return templates


class Workload:
    def __init__(self, server, seed, field_ttls=True, arrays=True):
        self._server = server
        self._seed = seed
        self._rng = random.Random(seed)
        self._field_ttls = field_ttls
        self._arrays = arrays
        self._cases = []
        self._accepted = collections.defaultdict(set)  # by command name: option orders that returned no error

    def run(self):
        """The server must have a replica: its replication offset shows which commands changed data."""
        with self._server.client(timeout=60) as self._client:
            self._templates = initial_values(self._field_ttls, self._arrays)
            self._run_global_commands()
            self._create_templates()
            self._grammars = self._read_grammars()
            for grammar in self._grammars:
                self._cover_options(grammar)
                self._run_edge_values(grammar)
            self._run_sequences()
            self._serve_blocked_clients()
        time.sleep(0.01)  # the TTLs of one millisecond end

    def commands_for(self, key):
        """The commands of the case that wrote a key."""
        number = key.split(b":")[0]
        return self._cases[int(number)] if number.isdigit() and b":" in key else []

    def never_accepted(self):
        """The commands and options that the server rejected in every attempt."""
        return [(grammar.name, *order) for grammar in self._grammars for order in self._never_accepted(grammar)]

    def _never_accepted(self, grammar):
        return {(), *((keyword,) for keyword in grammar.keywords)} - self._accepted[grammar.name]

    def _require(self, commands):
        replies = self._client.pipeline(commands)
        assert not [(command, reply) for command, reply in zip(commands, replies) if isinstance(reply, Error)]
        return replies

    def _run_global_commands(self):
        def load(name, *options):
            return ["FUNCTION", "LOAD", *options, LIBRARY % (name, name)]

        modes = self._rng.sample([[], ["SYNC"], ["ASYNC"]], 3)
        for mode in modes:
            self._require([["SET", "flushed", 1], ["FLUSHALL", *mode]])
        for db, mode in enumerate(modes, 3):
            self._require([["SELECT", db], ["SET", "flushed", 1], ["FLUSHDB", *mode], ["SET", "kept", db, "EX", 500000],
                           load("flushed"), ["FUNCTION", "FLUSH", *mode]])
        payload = self._require([load("restored"), ["FUNCTION", "DUMP"]])[1]
        self._require([load("flushed"), ["FUNCTION", "RESTORE", payload, "FLUSH"], ["FUNCTION", "RESTORE", payload, "REPLACE"],
                       ["FUNCTION", "DELETE", "restored"], ["FUNCTION", "RESTORE", payload, "APPEND"], load("run"), load("run", "REPLACE"),
                       ["SWAPDB", 3, 9], ["SELECT", 0], ["PFADD", "dense", "a"], ["PFDEBUG", "TODENSE", "dense"], ["PFCOUNT", "dense"],
                       ["PUBLISH", "channel", "message"], ["SCRIPT", "FLUSH"],
                       ["MULTI"], ["SPUBLISH", "channel", "message"], ["SELECT", 1], ["INCR", "n"], ["SELECT", 0], ["INCR", "n"], ["EXEC"]])

    def _create_templates(self):
        self._require([["SET", "weight:%s" % member, -i] for i, member in enumerate([*"abcd", *range(200)])])
        for group, variants in self._templates.items():
            for i, commands in enumerate(variants):
                self._require([["template:%s:%d" % (group, i) if word is None else word for word in command] for command in commands])

    def _read_grammars(self):
        digest = self._client("DIGEST", "template:string:0")
        choices = dict.fromkeys(["digest", "ifdeq-digest", "ifdne-digest"], [digest, "0123456789abcdef"])
        choices["serialized-value"] = self._require([["DUMP", "template:generic:%d" % i] for i in range(len(self._templates["generic"]))])
        names = {name.decode() for name in self._client("ACL", "CAT", "write")} - GLOBAL - NOT_GENERATED
        if not self._field_ttls:
            names -= FIELD_TTL_COMMANDS
        with self._server.client(resp=3) as client:
            docs = client("COMMAND", "DOCS", *names)
        grammars = [Grammar(name, docs[name.encode()], self._rng, choices) for name in sorted(names)]
        skipped = UNSUPPORTED_GROUPS | (set() if self._arrays else {"array"})
        return [grammar for grammar in grammars if grammar.group not in skipped]

    def _reseed(self, *case):
        """Keeps each case independent of timing and random replies in earlier cases."""
        self._rng.seed(repr((self._seed, *case)))

    def _next_keys(self):
        return ["%d:%s" % (len(self._cases), letter) for letter in "abc"]

    def _add_case(self, grammar, commands):
        """Registers a case and returns the commands that create its keys. Some keys stay missing, and some get a TTL."""
        group = "sort" if grammar.name == "sort" else grammar.group
        setup = []
        for key in self._next_keys():
            if any(key in command for command in commands) and self._rng.random() < 0.85:
                setup.append(["COPY", "template:%s:%d" % (group, self._rng.randrange(len(self._templates[group]))), key])
                if self._rng.random() < 0.4:
                    setup.append(["EXPIRE", key, 500000])
        self._cases.append(setup + commands)
        return setup

    def _cover_options(self, grammar):
        attempts = collections.Counter()
        accepted = self._accepted[grammar.name]
        for i in range(MAX_CANDIDATES):
            if i >= 6 + 30 * len(grammar.keywords) and not self._never_accepted(grammar):
                break
            self._reseed(grammar.name, i)
            command = grammar.generate(self._next_keys())
            orders = option_orders(command) | {()}
            if i >= 6 and all(attempts[order] >= MAX_ATTEMPTS and order[:1] in accepted for order in orders):
                continue
            setup = self._add_case(grammar, [command])
            before, reply, after = self._client.pipeline(setup + [["ROLE"], command, ["ROLE"]])[-3:]
            attempts.update(dict.fromkeys(orders, MAX_ATTEMPTS if after[1] > before[1] else 1))
            if not isinstance(reply, Error):
                accepted |= orders

    def _run_edge_values(self, grammar):
        self._reseed(grammar.name, "edge values")
        requests = []
        for _ in range(EDGE_CASES):
            command = grammar.generate(self._next_keys(), edge_rate=0.4)
            if any(word in EDGE_VALUES for word in command):
                requests += self._add_case(grammar, [command]) + [command]
        with self._server.client(timeout=60) as client:  # Redis 8.8 can send two replies to one of these, so none is parsed
            client.send_raw(b"".join(encode(*request) for request in requests + [["ECHO", "finished"]]))
            while not client.buffer.endswith(b"finished\r\n"):
                client.fill()

    def _run_sequences(self):
        """Each command again in a transaction, a script and a function, among other commands on the same keys."""
        for grammar in self._grammars:
            self._reseed(grammar.name)
            related = [other for other in self._grammars if other.group == grammar.group]
            for prefix in ([], ["EVAL", SCRIPT, 0], ["FCALL", "run", 0]):
                commands = [prefix + one.generate(self._next_keys()) for one in self._rng.choices(related, k=3) + [grammar]]
                if not prefix:
                    commands = [["MULTI"], *commands, ["EXEC"]]
                self._client.pipeline(self._add_case(grammar, commands) + commands)

    def _serve_blocked_clients(self):
        push, add = ["RPUSH", "K", *"abcd"], ["ZADD", "K", 1, "a", 2, "b", 3, "c"]
        read = ["XREADGROUP", "GROUP", "g", "ann", "BLOCK", 0]
        pairs = [(["BLPOP", "K", 0], push), (["BRPOP", "K", 0], push), (["BRPOPLPUSH", "K", "blocked:to", 0], push),
                 (["BLMOVE", "K", "blocked:to", "LEFT", "RIGHT", 0], push), (["BLMPOP", 0, 1, "K", "RIGHT", "COUNT", 2], push),
                 (["BZPOPMIN", "K", 0], add), (["BZPOPMAX", "K", 0], add), (["BZMPOP", 0, 1, "K", "MAX", "COUNT", 2], add),
                 (read + ["STREAMS", "K", ">"], ["XADD", "K", "*", "f", 1]),
                 (read + ["NOACK", "STREAMS", "K", ">"], ["XADD", "K", "*", "f", 1])]
        with self._server.client() as waiter:
            for pair in pairs:
                key = self._next_keys()[0]
                blocking, write = ([key if word == "K" else word for word in command] for command in pair)
                self._cases.append([blocking, write])
                if blocking[0] == "XREADGROUP":
                    self._require([["XGROUP", "CREATE", key, "g", "$", "MKSTREAM"]])
                waiter.send(*blocking)
                wait_for(lambda: info_of(self._client, "clients")["blocked_clients"] == "1", pause=0.001)
                self._require([write])
                assert not isinstance(waiter.read(), Error)
