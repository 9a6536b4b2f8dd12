# SPDX-License-Identifier: BSD-3-Clause
"""Every command with keys is run or redirected as by the newest peers, on a migrating and on an importing slot.

Requests are generated from COMMAND DOCS. Only the routing is compared: any other reply counts as "ran".
"""
import itertools
import re

import pytest

from clusters import ask, cluster, order, slot_of
from keel import keel_only, plain_only
from migrations import migrate_request, open_slot
from resp import Error, encode

pytestmark = [keel_only, plain_only]
SLOT = slot_of("b")  # in the first of two shards
REDIRECTS = ("MOVED", "ASK", "TRYAGAIN", "CROSSSLOT", "CLUSTERDOWN", "EXECABORT")
CALL = "return redis.call(unpack(ARGV))"
# These change the state of the connection, or connect to another server.
NOT_GENERATED = {"ssubscribe", "sunsubscribe", "watch", "migrate"}
# Valkey 9.1 runs MSETEX on any node, and Redis 8.8 does so in scripts. With a single database, keel routes MOVE as Redis does.
ACCEPTED = {"valkey": {"msetex", "move"}, "redis88": {"msetex"}}


def as_dict(pairs):
    return dict(zip((name.decode() for name in pairs[::2]), pairs[1::2]))


def words_of(argument, keys):
    """The shortest form of an argument, but with two keys where several are allowed."""
    argument = as_dict(argument)
    flags, kind, name = argument.get("flags", []), argument["type"].decode(), argument["name"].decode()
    parts = argument.get("arguments", [])
    if "optional" in flags and kind != "key":
        return []
    token = [argument["token"]] if "token" in argument else []
    if kind == "pure-token":
        return token
    if kind == "oneof":
        return token + words_of(parts[0], keys)
    if kind == "block":
        has_key = any(as_dict(part)["type"] == b"key" for part in parts)
        times = 2 if has_key and "multiple" in flags else 1
        return token + [word for _ in range(times) for part in parts for word in words_of(part, keys)]
    twice = "multiple" in flags and (kind == "key" or name.lower() == "id")
    values = {"numkeys": 2, "timeout": 0.001, "script": "return 1", "shardchannel": "{b}"}
    return token + [next(keys) if kind == "key" else values.get(name, 1) for _ in range(2 if twice else 1)]


def commands_with_keys(c):
    """{name: arguments}"""
    docs = {}
    for name, fields in as_dict(c("COMMAND", "DOCS")).items():
        fields = as_dict(fields)
        docs[name] = fields
        docs.update((sub, as_dict(doc)) for sub, doc in as_dict(fields.get("subcommands", [])).items())
    infos = c("COMMAND", "INFO", *docs)
    return {name: docs[name].get("arguments", []) for name, info in zip(docs, infos) if info[8] and name not in NOT_GENERATED}


def outcome(reply):
    if isinstance(reply, Error) and reply.code in REDIRECTS:
        return reply.code
    if isinstance(reply, Error) and re.search("non local key|during rehashing|same slot", reply):
        return "refused in the script"
    return "ran"


def wrapped(form, request, keys):
    if form == "transaction":
        return [["MULTI"], request, ["EXEC"]]
    if form == "script":
        return [["EVAL", CALL, len(keys), *keys, *request]]
    return [["EVAL", CALL, 0, *request]] if form == "undeclared" else [request]


def cases(commands):
    """Yields (case, keys to create, requests). No two cases share a key."""
    forms = ("plain", "transaction", "script", "undeclared")
    for number, case in enumerate(itertools.product(commands, ("source", "target", "asking"), ("all", "first", "none"), forms)):
        name, side, present, form = case
        names = ["{b}%d:%d" % (number, i) for i in range(4)]
        supply = iter(names)
        request = name.split("|") + [word for argument in commands[name] for word in words_of(argument, supply)]
        keys = [key for key in names if key in request]
        if (present == "first" and len(keys) < 2) or (side == "target" and present != "none"):
            continue
        existing = {"all": keys, "first": keys[:1], "none": []}[present]
        yield case, existing, [["ASKING"]] * (side == "asking") + wrapped(form, request, keys)


def first_redirect(replies):
    """Valkey redirects a transaction at EXEC, Redis and keel when the command is queued."""
    return next((one for one in map(outcome, replies) if one != "ran"), "ran")


def run_on(c, some_cases):
    results = {}
    for at in range(0, len(some_cases), 200):
        batch = some_cases[at:at + 200]
        replies = iter(c.pipeline([request for _, _, requests in batch for request in requests]))
        results.update((case, first_redirect([next(replies) for _ in requests])) for case, _, requests in batch)
    return results


def run_cases(nodes, all_cases):
    source, target = nodes
    on_source = [one for one in all_cases if one[0][1] == "source"]
    on_target = [one for one in all_cases if one[0][1] != "source"]
    with source.client() as s, target.client() as t:
        assert s("MSET", *(word for _, keys, _ in on_source for key in keys for word in (key, 1))) == "OK"
        open_slot(source, target, SLOT)
        sets = [request for _, keys, _ in on_target for key in keys for request in (["ASKING"], ["SET", key, 1])]
        assert set(t.pipeline(sets)) == {"OK"}
        return {**run_on(s, on_source), **run_on(t, on_target)}


@pytest.mark.parametrize("peer", ["valkey", "redis88"])
def test_all_commands_are_routed_as_by_the_peer(start, peer):
    ours, theirs = cluster(start, 2), cluster(start, 2, kinds=[peer])
    with ours[0].client() as c, theirs[0].client() as p:
        known = commands_with_keys(p)
        commands = {name: known[name] for name in commands_with_keys(c) if name in known and name not in ACCEPTED[peer]}
    assert len(commands) > 180
    all_cases = list(cases(commands))
    expected, got = run_cases(theirs, all_cases), run_cases(ours, all_cases)
    assert {"ran", "ASK", "MOVED", "TRYAGAIN", "refused in the script"} <= set(expected.values())
    differences = ["%s: %s, not %s" % (case, got[case], expected[case]) for case in got if got[case] != expected[case]]
    assert not differences, "\n".join(differences)


# ---- Single rules. The expected replies are those of Valkey 9.1.

@pytest.fixture(scope="module", params=["keel", "valkey"])
def halfway(request, start_for_file):
    """A slot of which {b}moved has moved. {b}here and the list {b}list have not."""
    source, target = cluster(start_for_file, 2, kinds=[request.param], config={"cluster-databases": 2})
    with source.client() as c:
        assert c.pipeline([["MSET", "{b}moved", 1, "{b}here", 1], ["RPUSH", "{b}list", "here"]]) == ["OK", 1]
        assert c.pipeline([["SELECT", 1], ["SET", "{b}counter", 1], ["SELECT", 0]]) == ["OK"] * 3
        open_slot(source, target, SLOT)
        assert c(*migrate_request(target.port, ["{b}moved"])) == "OK"
    return source, target


@pytest.mark.parametrize("refused", [["NO-SUCH-COMMAND"], ["GET"], ["MGET", "a", "b"]], ids=["unknown", "arity", "crossslot"])
def test_a_refused_request_uses_up_asking(halfway, refused):
    with halfway[1].client() as c:
        assert outcome(c.pipeline([["ASKING"], refused, ["GET", "{b}moved"]])[-1]) == "MOVED"


def test_keys_are_looked_up_in_the_database_that_the_command_will_use(halfway):
    with halfway[0].client() as c:
        assert outcome(c.pipeline([["MULTI"], ["SELECT", 1], ["SET", "{b}here", 2], ["EXEC"]])[-1]) == "ASK"
        script = "redis.call('SELECT', 1) return redis.call('SET', KEYS[1], 2)"
        assert outcome(c("EVAL", script, 1, "{b}here")) == "refused in the script"


def test_a_queued_command_finds_its_key_in_the_database_that_the_transaction_selects(halfway):
    with halfway[0].client() as c:
        assert c.pipeline([["MULTI"], ["SELECT", 1], ["INCR", "{b}counter"], ["EXEC"]]) == ["OK", "QUEUED", "QUEUED", ["OK", 2]]


def test_no_key_changes_its_database_in_an_open_slot(halfway):
    source, target = halfway
    with source.client() as s, target.client() as t:
        assert outcome(s("COPY", "{b}here", "{b}here", "DB", 1)) == outcome(s("MOVE", "{b}here", 1)) == "TRYAGAIN"
        assert outcome(t.pipeline([["ASKING"], ["MOVE", "{b}moved", 1]])[-1]) == "TRYAGAIN"


def test_sort_accepts_patterns_in_the_slot_of_its_key(halfway):
    with halfway[0].client() as c:
        assert c("SORT", "{b}list", "BY", "{b}*", "GET", "{b}*", "GET", "#") == [b"1", b"here"]
        for option, pattern in itertools.product(("BY", "GET"), ("{a}*", "*{b}", "?{b}*", "{}{b}*")):
            assert c("SORT", "{b}list", option, pattern) == Error(
                "ERR %s option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots." % option)


@pytest.mark.parametrize("kind", ["keel", "valkey"])
def test_slot_statistics_start_at_zero_after_a_reset(start, kind):
    node, = cluster(start, 1, kinds=[kind], config={"cluster-slot-stats-enabled": "yes"})

    def bytes_in():
        return as_dict(ask(node, "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1])["network-bytes-in"]
    with node.client() as c:
        assert c("GET", "b") is None and bytes_in() > 0
    order(node, "RESET")
    order(node, "ADDSLOTS", SLOT)
    assert bytes_in() == 0


def test_slot_statistics_count_commands_with_movable_keys_once(start):
    node, = cluster(start, 1, config={"cluster-slot-stats-enabled": "yes"})
    with node.client() as c:
        for request in (["EVAL", "return redis.call('GET', KEYS[1])", 1, "b"], ["XREAD", "STREAMS", "b", 0], ["ZUNION", 1, "b"]):
            assert c("CONFIG", "RESETSTAT") == "OK"
            assert not c(*request)
            assert as_dict(c("CLUSTER", "SLOT-STATS", "SLOTSRANGE", SLOT, SLOT)[0][1])["network-bytes-in"] == len(encode(*request))
