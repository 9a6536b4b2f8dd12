# SPDX-License-Identifier: BSD-3-Clause
"""Ordered namespaces: KEYRANGE, and SCAN and KEYS with the index. The model is a sorted list, or a walk over the table."""
import itertools
import random

import pytest

import tiers
import value_types
from clusters import cluster
from group import replica_of, together
from keel import SEED, keel_only, wait_for
from levels import AOF, code, single_voter, stats, voter_group, wait_until_ready
from namespaces import MB, check, start_with, wait_until_scanned
from slicing import HOLD_US, at_once, set_delay, stat, wait_for_blocked
from slot_migrations import TAG, begin, hold_snapshot, put_keys, stored, wait_state
from test_consistency_group import unconfirmed

pytestmark = keel_only

ORDERED = "o o: ordered yes"
ALPHABET = [b"\0", b"a", b"b", b"*", b"[", b"\\", b"\x7f", b"\x80", b"\xff"]
LONG = 5000  # keys: KEYS runs in slices


@pytest.fixture(scope="module")
def server(start_for_file):
    return start_for_file()


@pytest.fixture
def c(server):
    with server.client() as client:
        client("NAMESPACE", "REMOVE", "o")
        setup = [["FLUSHALL"], ["CONFIG", "SET", "slice-delay", 0, "maxmemory", 0], ["DEBUG", "SET-ACTIVE-EXPIRE", 1],
                 ["NAMESPACE", "ADD", *ORDERED.split()]]
        assert client.pipeline(setup) == ["OK"] * len(setup)
        yield client


def is_handle(cursor):
    return 2**46 <= int(cursor) < 10**14


def scan(c, pattern, *options, cursor=0, between=lambda keys: None, max_calls=5000):
    """Returns the keys, and the cursors of all calls."""
    found, cursors = [], []
    while not cursors or cursors[-1] != b"0":
        assert len(cursors) < max_calls, "the scan does not end"
        cursor, keys = c("SCAN", cursor, "MATCH", pattern, *options)
        found += keys
        cursors.append(cursor)
        between(keys)
    return found, cursors


def populate(c, prefix, count):
    assert c("DEBUG", "POPULATE", count, prefix) == "OK"
    return sorted(b"%s:%d" % (prefix.encode(), i) for i in range(count))


def add_expired(c, prefix, count):
    assert c("DEBUG", "SET-ACTIVE-EXPIRE", 0) == "OK"
    c("EVAL", "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 1, 'PX', 1) end", 0, prefix, count)
    wait_for(lambda: c("KEYS", prefix + str(count)) == [])


def random_key(rng, prefix=b"o:"):
    return prefix + b"".join(rng.choices(ALPHABET, k=rng.randrange(4)))


def escaped(text):
    return b"".join(b"\\" + bytes([byte]) if byte in b"*?[\\a" else bytes([byte]) for byte in text)


def without_index(pattern):
    """An equivalent of a pattern that starts with `o`."""
    return b"[o]" + pattern[1:]


def in_range(keys, low, high, is_reverse=False, limit=100):
    def is_above(key):
        return low == b"-" or (low != b"+" and (key >= low[1:] if low[:1] == b"[" else key > low[1:]))

    def is_below(key):
        return high == b"+" or (high != b"-" and (key <= high[1:] if high[:1] == b"[" else key < high[1:]))
    return sorted((key for key in keys if is_above(key) and is_below(key)), reverse=is_reverse)[:limit]


def random_changes(rng, count):
    def change():
        key, other = (random_key(rng, rng.choice([b"o:", b"o:", b"o", b"o;"])) for _ in range(2))
        kind = rng.choice(list(value_types.TYPES.values()))
        create = [[key if word == "@" else word for word in words] for words in value_types.requests(kind.small, "@")]
        return rng.choice([create, create, create, [["DEL", key]], [["RENAME", key, other]], [["COPY", key, other]], [["MOVE", key, 1]],
                           [["PEXPIRE", key, 10**9]], [["PERSIST", key]], [["SET", key, "v" * rng.randrange(2000)]]])
    return [words for _ in range(count) for words in change()]


# ---- Models

@pytest.mark.parametrize("config", [{}, tiers.ALWAYS], ids=["plain", "tier"])
def test_ranges_and_patterns_match_a_full_scan(start, config):
    rng = random.Random(SEED)
    primary = start_with(start, ORDERED, config={**config, "repl-diskless-sync-delay": 0})
    replica = replica_of(start, primary, {"namespace": ORDERED})
    with primary.client() as writer, primary.client(resp=3) as resp3, replica.client() as r:
        for _ in range(8):
            writer.pipeline(random_changes(rng, 100))
            together(primary, replica)
            keys = writer("KEYS", "[o]:*")
            for c in rng.choices([writer, resp3, r], k=15):
                bounds = [rng.choice([b"[", b"("]) + rng.choice([random_key(rng), rng.choice(keys), b"", b"o", b"p"]) for _ in range(2)]
                low, high = rng.choice([b"-", b"+", *bounds[:1] * 6]), rng.choice([b"+", b"-", *bounds[1:] * 6])
                is_reverse, limit = rng.random() < 0.5, rng.choice([1, 7, 10_000])
                request = ["KEYRANGE", "o", low, high, "LIMIT", limit, *["REV"] * is_reverse]
                assert c(*request) == at_once(c, *request) == in_range(keys, low, high, is_reverse, limit)

                pattern = escaped(random_key(rng)[:rng.randrange(2, 5)]) + rng.choice([b"*", b"*", b"?", b"*a", b"[ab]*", b"", b"\\"])
                matches = sorted(c("KEYS", without_index(pattern)))
                assert c("KEYS", pattern) == scan(c, pattern, "COUNT", rng.choice([3, 2**63 - 1]))[0] == matches
            for name in {kind.name for kind in value_types.TYPES.values()}:
                options = ["TYPE", name, "COUNT", 200]
                assert scan(writer, "o:*", *options)[0] == sorted(scan(writer, "[o]:*", *options)[0])
        check(writer)


@pytest.mark.parametrize("is_cluster", [False, True])
def test_scan_keeps_its_guarantees_during_changes(start, is_cluster):
    rng = random.Random(SEED)
    server = cluster(start, 1, config={"namespace": ORDERED})[0] if is_cluster else start_with(start, ORDERED)
    disruptions = [[], [], [["NAMESPACE", "SET", "o", "ordered", "no"]], [["NAMESPACE", "REMOVE", "o"]], [["FLUSHALL", "ASYNC"]],
                   [["NAMESPACE", "REMOVE", "o"], ["NAMESPACE", "ADD", *ORDERED.split()]], [["DEBUG", "RELOAD"]]]
    with server.client() as c:
        for disruption in disruptions:
            c.pipeline([["NAMESPACE", "ADD", "o", "o:"], ["NAMESPACE", "SET", "o", "ordered", "yes"], *random_changes(rng, 300)])
            wait_until_scanned(c)
            always = set(c("KEYS", "[o]:*"))
            ever, calls, disrupt_at = set(always), itertools.count(), rng.randrange(3)

            def change(_keys, always=always, ever=ever, calls=calls, disruption=disruption, disrupt_at=disrupt_at):
                for words in random_changes(rng, 3) + (disruption if next(calls) == disrupt_at else []):
                    now = set(c.pipeline([words, ["KEYS", "[o]:*"]])[1])
                    always &= now
                    ever |= now
            found, cursors = scan(c, "o:*", "COUNT", 15, between=change)
            assert is_handle(cursors[0]) and always <= set(found) <= ever
            assert disruption or found == sorted(set(found))


DISRUPTIONS = {"none": [], "flush": [["FLUSHALL"], ["SET", "o:new", 1]], "remove": [["NAMESPACE", "REMOVE", "o"]],
               "rebuild": [["NAMESPACE", "SET", "o", "ordered", "no"], ["NAMESPACE", "SET", "o", "ordered", "yes"]]}


@pytest.mark.parametrize("disruption", DISRUPTIONS)
@pytest.mark.parametrize("command", ["KEYS", "KEYRANGE", "KEYRANGE REV"])
def test_a_sliced_reply_is_that_of_its_first_moment(server, c, command, disruption):
    rng = random.Random(SEED)
    keys = populate(c, "o", 1500)
    populate(c, "other", 200)
    add_expired(c, "o:5x", LONG)
    is_reverse = command.endswith("REV")
    request = ["KEYS", "o:*"] if command == "KEYS" else ["KEYRANGE", "o", "-", "+", "LIMIT", 1200, *["REV"] * is_reverse]

    def changes():
        names = ["o:%s%d" % (rng.choice(["", "", "5x"]), rng.randrange(2000)) for _ in range(100)]
        return [rng.choice([["DEL", name], ["SET", name, "v" * 100], ["PEXPIRE", name, 1], ["RENAME", name, name + "r"]]) for name in names]
    with server.client() as reader:
        set_delay(c, HOLD_US)
        reader.send(*request)
        wait_for_blocked(c, 1)
        c.pipeline(changes())
        for number in range(4):  # each change of the delay lets the command advance
            c.pipeline([["CONFIG", "SET", "slice-delay", 500], *changes()])
            c.pipeline([["CONFIG", "SET", "slice-delay", HOLD_US], *changes(), *(DISRUPTIONS[disruption] if number == 1 else [])])
        set_delay(c, 0)
        reply = reader.read()
    if command == "KEYS":
        assert sorted(reply) == keys
    else:
        assert reply == in_range(keys, b"-", b"+", is_reverse, 1200)


# ---- SCAN

def test_the_cost_is_that_of_the_matches(c):
    keys = [key for key in populate(c, "o", 20_000) if key.startswith(b"o:123")]
    set_delay(c, HOLD_US)  # a walk over the table would not end
    assert len(keys) == 111 and c("SCAN", 0, "MATCH", "o:123*", "COUNT", 111) == [b"0", keys]
    assert c("KEYS", "o:123*") == keys
    assert at_once(c, "KEYS", "o:1*") == sorted(at_once(c, "KEYS", "[o]:1*"))


def test_deleting_while_scanning_as_django_redis_does(c):
    assert c("NAMESPACE", "ADD", "django", ":1:", "ordered", "yes") == "OK"
    keys = populate(c, ":1:foo", 95)
    populate(c, ":1:bar", 1000)
    found, cursors = scan(c, ":1:foo*", "COUNT", 10, between=lambda keys: c("DEL", *keys))
    assert found == keys and len(cursors) == 10 and c("DBSIZE") == 1000
    assert c("NAMESPACE", "REMOVE", "django") == "OK"


def test_a_handle_works_again_on_any_connection_and_in_a_script(server, c):
    keys = populate(c, "o", 50)
    cursor = c("SCAN", 0, "MATCH", "o:*")[0]
    with server.client() as other:
        assert other("SCAN", cursor, "MATCH", "o:*")[1] == at_once(c, "SCAN", cursor, "MATCH", "o:*")[1] == keys[10:20]
    assert c("EVAL", "return redis.call('SCAN', tonumber(ARGV[1]), 'MATCH', 'o:*')[2]", 0, cursor) == keys[10:20]


def test_a_script_can_print_its_cursor_as_a_number(c):
    populate(c, "o", 500)
    script = """local cursor, calls = 0, 0
                repeat
                    cursor = tonumber(redis.call('SCAN', tostring(cursor), 'MATCH', 'o:*')[1])
                    calls = calls + 1
                until cursor == 0
                return calls"""
    assert c("EVAL", script, 0) == 50


def test_a_handle_that_does_not_fit_starts_an_ordinary_scan(start, c):
    keys = populate(c, "o", 300)
    handle = c("SCAN", 0, "MATCH", "o:2*")[0]
    with start_with(start, ORDERED).client() as other, start().client() as plain:
        for client in (other, plain):
            populate(client, "o", 300)
        for client, pattern in [(other, "o:*"), (plain, "o:*"), (c, "o:*"), (c, "*")]:
            found, cursors = scan(client, pattern, cursor=handle)
            assert sorted(found) == keys and not any(map(is_handle, cursors))
    ordinary = c("SCAN", 0, "MATCH", "[o]:*")
    assert sorted(ordinary[1] + scan(c, "o:*", cursor=ordinary[0])[0]) == keys


def test_appended_keys_do_not_prolong_a_scan(c):
    keys = populate(c, "o", 100)
    numbers = itertools.count()
    found, cursors = scan(c, "o:*", between=lambda _: c.pipeline([["SET", "o:z%05d" % next(numbers), 1] for _ in range(20)]))
    assert found == keys and len(cursors) == 10


def test_a_scan_ends_although_a_queue_moves_ahead_of_it(c):
    c.pipeline([["SET", "o:%05d" % i, 1] for i in range(30)] + [["SET", "o:last", 1]])
    numbers = itertools.count()

    def advance(_keys):
        c.pipeline([["RENAME", "o:%05d" % i, "o:%05d" % (i + 30)] for i in itertools.islice(numbers, 10)])
    assert b"o:last" in scan(c, "o:*", between=advance, max_calls=50)[0]


def test_scan_removes_expired_keys_within_its_count(c):
    keys = populate(c, "o:b", 5)
    add_expired(c, "o:a", 100)
    assert c("KEYS", "o:*") == c("KEYRANGE", "o", "-", "+", "LIMIT", 5) == keys
    cursor, found = c("SCAN", 0, "MATCH", "o:*")
    assert found == [] and c("DBSIZE") == 95
    assert scan(c, "o:*", cursor=cursor)[0] == keys


@pytest.mark.parametrize("max_memory, limit", [(0, 4 * MB), (50 * MB, MB // 2)])
def test_handles_take_bounded_memory(c, max_memory, limit):
    keys = populate(c, "o:" + "x" * 10_000, 3)
    assert c("CONFIG", "SET", "maxmemory", max_memory) == "OK"
    request = ["SCAN", 0, "MATCH", "o:*", "COUNT", 1]
    oldest = c(*request)[0]
    before = stat(c, "used_memory")
    newest = [c(*request)[0] for _ in range(800)][-1]
    assert stat(c, "used_memory") - before < limit * 1.1 + MB // 4
    assert scan(c, "o:*", cursor=newest)[0] == keys[1:]
    assert sorted(scan(c, "o:*", cursor=oldest)[0]) == keys


def test_very_long_keys(server, c):
    distinct = [b"o:%d" % i + b"x" * 400_000 for i in range(4)]
    alike = [b"o:" + b"y" * 20_000 + b"%d" % i for i in range(3)]
    c.pipeline([["SET", key, 1] for key in distinct + alike])
    found, _ = scan(c, "o:*", "COUNT", 1)
    assert found[:5] == distinct + alike[:1] and sorted(found[5:]) == distinct + alike
    with server.client() as reader:
        set_delay(c, HOLD_US)
        reader.send("KEYRANGE", "o", "-", "+", "REV")
        wait_for_blocked(c, 1)
        set_delay(c, 0)
        assert reader.read() == (distinct + alike)[::-1]


@pytest.mark.parametrize("prefix", [b"", b"\xff", b"o\xff\xff"])
def test_prefixes_at_the_ends_of_the_byte_order(start, prefix):
    with start().client() as c:
        assert c("NAMESPACE", "ADD", "n", prefix, "ordered", "yes") == "OK"
        keys = [prefix, prefix + b"\0", prefix + b"\xff", prefix + b"\xff\xff"]
        c.pipeline([["SET", key, 1] for key in keys])
        assert c("KEYRANGE", "n", "-", "+") == keys and c("KEYRANGE", "n", b"(" + prefix, "+", "REV") == keys[:0:-1]
        assert scan(c, prefix + b"\xff*", "COUNT", 1)[0] == keys[2:]


# ---- KEYRANGE

@pytest.mark.parametrize("arguments, cause", [
    ("o -", "wrong number of arguments"), ("o o:1 +", "min or max not valid"), ("o - +x", "min or max not valid"),
    ("o - + LIMIT", "syntax"), ("o - + LIMIT 0 5", "between 1 and 10000"), ("o - + LIMIT 10001", "between 1 and 10000"),
    ("o - + LIMIT -1", "between 1 and 10000"), ("o - + LIMIT x", "not an integer"), ("o - + BYLEX", "syntax"),
    ("p - +", 'no namespace "p"'), ("default - +", "cannot be ordered"),
])
def test_bad_arguments(c, arguments, cause):
    reply = c("KEYRANGE", *arguments.split())
    assert reply.code == "ERR" and cause in reply


def test_the_namespace_must_be_ordered_and_in_the_database(c):
    assert "min or max not valid" in c("KEYRANGE", "o", "", "+")
    assert "is in database 0" in c.pipeline([["SELECT", 1], ["KEYRANGE", "o", "-", "+"], ["SELECT", 0]])[1]
    assert "not ordered" in c.pipeline([["NAMESPACE", "SET", "o", "ordered", "no"], ["KEYRANGE", "o", "-", "+"]])[1]
    assert "no namespace" in c.pipeline([["NAMESPACE", "REMOVE", "o"], ["KEYRANGE", "o", "-", "+"]])[1]


def test_no_incomplete_answer_while_the_index_is_built(c):
    keys = populate(c, "o", 20_000)
    request = ["KEYRANGE", "o", "-", "+"]
    *_, alone, in_script, scanned, listed = c.pipeline([
        *DISRUPTIONS["rebuild"], request, ["EVAL", "return redis.call(unpack(ARGV))", 0, *request],
        ["SCAN", 0, "MATCH", "o:1999*", "COUNT", 30_000], ["KEYS", "o:1999*"]])
    assert (alone.code, in_script.code) == ("TRYAGAIN", "ERR") and "still being built" in in_script
    assert sorted(scanned[1]) == sorted(listed) == [key for key in keys if key.startswith(b"o:1999")]
    wait_until_scanned(c)
    assert c(*request) == keys[:100]


def test_many_expired_keys_are_skipped_in_a_transaction(c):
    keys = populate(c, "o:b", 5)
    add_expired(c, "o:a", LONG)
    assert at_once(c, "KEYRANGE", "o", "-", "+", "LIMIT", 3) == c("KEYRANGE", "o", "-", "+", "LIMIT", 3) == keys[:3]


def test_acl_rules_apply_as_to_scan(server, c):
    keys = populate(c, "o", 3)
    assert c("ACL", "SETUSER", "reader", "reset", "on", "nopass", "~mine:*", "+@read") == "OK"
    with server.client() as reader:
        assert reader("AUTH", "reader", "any") == "OK"
        assert reader("KEYRANGE", "o", "-", "+") == scan(reader, "o:*")[0] == keys
        for rules in (["-@keyspace"], ["+@all", "db=1"]):
            assert c("ACL", "SETUSER", "reader", *rules) == "OK"
            assert reader("KEYRANGE", "o", "-", "+").code == reader("SCAN", 0).code == "NOPERM"


def test_keyrange_has_the_level_of_its_namespace(start):
    primary, replica, _ = servers = voter_group(start, {"namespace": ORDERED + " consistency quorum"})
    request = ["KEYRANGE", "o", "-", "+"]
    eventual = ["CONSISTENCY", "EVENTUAL", *request]
    with primary.client() as c, replica.client() as r:
        assert c("SET", "o:1", 1) == "OK" and c(*request) == [b"o:1"]
        together(*servers)
        assert r(*request).code == "READONLY" and r(*eventual) == [b"o:1"]
        assert c("CONFIG", "SET", "consistency-timeout", 50) == "OK"
        with unconfirmed(*servers):
            replies = c.pipeline([["SET", "o:2", 1], request, ["EVAL", "return redis.call(unpack(ARGV))", 0, *request],
                                  ["MULTI"], request, ["EXEC"], eventual])
        assert list(map(code, replies)) == ["UNCERTAIN"] * 3 + ["OK", "QUEUED", "UNCERTAIN", [b"o:1", b"o:2"]]


def test_a_sliced_keyrange_keeps_its_level(start):
    server = single_voter(start, {**AOF, "namespace": ORDERED + " consistency strong"})
    wait_until_ready([server])
    with server.client() as c, server.client() as first, server.client() as queued:
        keys = populate(c, "o:b", 5)
        add_expired(c, "o:a", LONG)
        assert c("CONFIG", "RESETSTAT") == "OK"
        set_delay(c, HOLD_US)
        for count, reader in enumerate((first, queued), 1):
            reader.send("KEYRANGE", "o", "-", "+")
            wait_for_blocked(c, count)
        set_delay(c, 0)
        assert first.read() == queued.read() == keys and stats(server)["strong"]["requests"] == "2"


def test_imported_keys_are_hidden(start):
    source, target = cluster(start, 2, config={"namespace": 'all "" ordered yes'})
    put_keys(source, LONG)
    with source.client() as s, target.client() as t:
        assert t("SET", "a", 1) == "OK"
        hold_snapshot(source)
        begin(source, target)
        wait_state(source, "snapshotting")
        s.pipeline([["SET", TAG + str(i), "new"] for i in range(LONG)])
        wait_for(lambda: stored(target) > 0, 30)
        assert t("KEYRANGE", "all", "-", "+", "REV") == [b"a"]
        assert t("KEYS", "{*") == scan(t, "{*", "COUNT", 1000)[0] == []
        hold_snapshot(source, False)
        wait_state(target, "success")
        assert len(t("KEYRANGE", "all", "-", "+", "LIMIT", 10_000)) == len(t("KEYS", TAG + "*")) + 1 == LONG + 1
