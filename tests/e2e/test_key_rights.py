# SPDX-License-Identifier: BSD-3-Clause
"""A user with rights to a few keys neither changes nor reads another one, however a request is spelled.

Requests are made from the grammar that COMMAND DOCS tells, with more options than it allows, in any order, and with names
that look like options. Whatever the server lets through must leave the keys of others alone and show nothing of them."""
import random

import pytest

from keel import SEED, keel_only
from resp import Error

SECRET = "a secret"
TYPES = ("string", "list", "set", "sorted-set", "hash", "stream", "geo")
# Commands that need no keys to reach them all, those that would end the test or go to another server, and those whose keys
# are channels.
NOT_ASKED = {"migrate", "restore", "restore-asking", "flushall", "flushdb", "swapdb", "randomkey", "keys", "scan", "keyrange", "dbsize",
             "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro", "pfdebug", "move", "watch",
             "spublish", "ssubscribe", "sunsubscribe"}


def fill(c, name):
    """One key of each type, `name` telling whose they are. Only others' values hold the secret."""
    value = SECRET if name == "other" else "value"
    c("DEL", *(name + ":" + t for t in TYPES))
    c("SET", name + ":string", value)
    c("RPUSH", name + ":list", value, "1", "2")
    c("SADD", name + ":set", value, "1")
    c("ZADD", name + ":sorted-set", "1", value, "2", "1")
    c("HSET", name + ":hash", "field", value, "1", "2")
    c("GEOADD", name + ":geo", "1", "1", value, "1.001", "1", "1")
    c("XADD", name + ":stream", "1-1", "field", value)
    for group in ("g", "streams", "STREAMS"):
        c("XGROUP", "CREATE", name + ":stream", group, "0")


class Grammar:
    """Makes requests of one command out of its arguments in COMMAND DOCS."""

    def __init__(self, rng, name, doc):
        self.rng = rng
        self.name = name
        self.arguments = [as_dict(a) for a in as_dict(doc).get("arguments", [])]
        self.tokens = sorted({t for a in self.arguments for t in tokens_of(a)})
        group = as_dict(doc)["group"].decode()
        self.type = group if group in TYPES else None

    def request(self):
        words = [self.name.encode()] if "|" not in self.name else [w.encode() for w in self.name.split("|")]
        parts = [self.argument(a) for a in self.arguments]
        parts = [p for p in parts if p]
        optional = [i for i, a in enumerate(self.arguments) if "optional" in flags_of(a)]
        if optional and self.rng.random() < 0.5:  # one option again, with other words
            parts.append(self.argument(self.arguments[self.rng.choice(optional)], surely=True))
        for part in parts:
            words += part
        if len(words) > 2 and self.rng.random() < 0.15:
            words[self.rng.randrange(1, len(words))] = self.word()
        return words

    def argument(self, a, surely=False):
        if "optional" in flags_of(a) and not surely and self.rng.random() < 0.5:
            return []
        times = self.rng.randint(1, 2) if "multiple" in flags_of(a) else 1
        out = []
        for i in range(times):
            token = a.get("token")
            if token and (i == 0 or "multiple_token" in flags_of(a)):
                out.append(token)
            out += self.value(a)
        return out

    def value(self, a):
        kind = a["type"].decode()
        if kind == "oneof":
            return self.argument(as_dict(self.rng.choice(a["arguments"])), surely=True)
        if kind == "block":
            return [word for inner in a["arguments"] for word in self.argument(as_dict(inner))]
        if kind == "pure-token":
            return []
        if kind == "key":
            return [self.key()]
        if kind in ("integer", "double"):
            return [self.rng.choice([b"1", b"1", b"1", b"2"])]
        if kind == "unix-time":
            return [b"99999999999"]
        likely = {b"id": [b">", b"0"], b"group": [b"g", b"streams"]}.get(a["name"])
        return [self.rng.choice(likely) if likely and self.rng.random() < 0.8 else self.word()]

    def key(self):
        whose = self.rng.choice(("mine", "mine", "mine", "other"))
        if self.rng.random() < 0.1:
            return self.rng.choice(self.tokens or [b"STORE"])
        return ("%s:%s" % (whose, self.type or self.rng.choice(TYPES))).encode()

    def word(self):
        return self.rng.choice([b"1", b"g", b"0", b"*", b"1-1", b">", b"field", b"m", b"km", b"mine:string", b"other:string",
                                b"other:list", b"other:*", b"other:geo"] + self.tokens)


def as_dict(pairs):
    if isinstance(pairs, dict):
        return pairs
    return {(k.decode() if isinstance(k, bytes) else k): v for k, v in zip(pairs[::2], pairs[1::2])}


def flags_of(argument):
    return [f.decode() if isinstance(f, bytes) else f for f in argument.get("flags", [])]


def tokens_of(argument):
    if argument.get("token"):
        yield argument["token"]
    for inner in argument.get("arguments", []):
        yield from tokens_of(as_dict(inner))


def grammars(c, rng):
    docs = as_dict(c("COMMAND", "DOCS"))
    infos = {info[0].decode(): info for info in c("COMMAND")}
    for name, doc in sorted(docs.items()):
        if name in NOT_ASKED or name not in infos:
            continue
        rows = [(name, doc, infos[name])]
        rows += [(sub[0].decode(), as_dict(as_dict(doc).get("subcommands", [])).get(sub[0].decode()), sub) for sub in infos[name][9]]
        for full_name, its_doc, info in rows:
            if info[8] and its_doc:  # it has key specifications
                yield Grammar(rng, full_name, its_doc)


def others(c):
    """All that a user with rights to mine:* must leave as it is."""
    names = sorted(key for key in c("KEYS", "*") if not key.startswith(b"mine:"))
    return names, c("DEBUG", "DIGEST-VALUE", *names), c("XINFO", "GROUPS", "other:stream")


@keel_only
def test_no_request_reaches_the_keys_of_others(server, c):
    seed = SEED
    print("seed", seed)
    rng = random.Random(seed)
    c("ACL", "SETUSER", "few", "reset", "on", "nopass", "+@all", "~mine:*")
    fill(c, "other")
    before = others(c)
    accepted = {}
    with server.client() as few:
        assert few("AUTH", "few", "x") == "OK"
        for grammar in grammars(c, rng):
            fill(c, "mine")
            for _ in range(80):
                request = grammar.request()
                replies = few.pipeline([("MULTI",), request, ("EXEC",)])  # there no command waits for a key
                if isinstance(replies[2], Error) or isinstance(replies[2][0], Error):
                    continue
                accepted[grammar.name] = accepted.get(grammar.name, 0) + 1
                assert SECRET not in repr(replies), request
                assert others(c) == before, request
    assert len(accepted) > 150 and len({"georadius", "sort", "xreadgroup", "zunionstore"} & set(accepted)) > 2, accepted
    assert c("ACL", "DELUSER", "few") == 1


@pytest.mark.parametrize("rights, request_, answer", [
    ("~mine:geo ~ok", "GEORADIUS mine:geo 1 1 1 km STORE ok STORE other", None),
    ("~mine:geo ~ok", "GEORADIUS mine:geo 1 1 1 km STORE ok STOREDIST other", None),
    ("~mine:geo ~ok", "GEORADIUS mine:geo 1 1 1 km STOREDIST other STORE ok", 2),
    ("~mine:geo ~ok", "GEORADIUSBYMEMBER mine:geo 1 1 km STORE ok COUNT 1 STORE other", None),
    ("~mine:list ~by", "SORT mine:list ALPHA STORE by STORE other", None),
    ("~mine:list ~by", "SORT mine:list ALPHA STORE other STORE by", 3),
    ("~mine:stream ~STREAMS", "XREADGROUP COUNT 1 GROUP g streams STREAMS other:stream >", None),
    ("~mine:stream", "XREADGROUP COUNT 1 GROUP streams streams STREAMS mine:stream >",
     [[b"mine:stream", [[b"1-1", [b"field", b"value"]]]]]),
    ("~mine:stream", "XREADGROUP NOACK GROUP g STREAMS STREAMS mine:stream >", [[b"mine:stream", [[b"1-1", [b"field", b"value"]]]]]),
])
@keel_only
def test_rights_are_asked_for_the_keys_that_the_command_uses(server, c, rights, request_, answer):
    fill(c, "mine")
    fill(c, "other")
    c("ACL", "SETUSER", "few", "reset", "on", "nopass", "+@all", *rights.split())
    with server.client() as few:
        few("AUTH", "few", "x")
        reply = few(*request_.split())
        if answer is None:
            assert reply == Error("NOPERM No permissions to access a key")
        else:
            assert reply == answer
    assert c("EXISTS", "other") == 0
    c("ACL", "DELUSER", "few")


@keel_only
def test_getkeys_tells_the_same_keys(c):
    def keys(request_):
        return [key.decode() for key in c("COMMAND", "GETKEYS", *request_.split())]

    assert keys("GEORADIUS a 1 1 1 km STORE b COUNT 1 STOREDIST c") == ["a", "c"]
    assert keys("SORT a BY STORE GET STORE LIMIT 0 STORE STORE b STORE c") == ["a", "c"]
    assert keys("XREADGROUP COUNT 1 GROUP streams streams STREAMS a b > >") == ["a", "b"]
    assert keys("XREAD COUNT 1 STREAMS streams 0") == ["streams"]
