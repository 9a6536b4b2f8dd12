# SPDX-License-Identifier: BSD-3-Clause
"""JSON writes between keel, Redis and Valkey, beyond the records of test_types_replies.py."""
import json
import pathlib
import random
import re

import pytest

import aof
import group
from clusters import cluster, id_of
from keel import keel_only, plain_only, wait_for
from played_peer import REPLID, PlayedPrimary, empty_snapshot, load_aof, propagated, replicate
from resp import Error, encode
from slot_migrations import SLOT, TAG, wait_state
from test_types_replies import RECORDS

pytestmark = [keel_only, plain_only]

# Each write depends on who sent it.
DIVERGING = [["JSON.SET", "k", "$", '{"a":[1],"b":[1,2],"n":19.5}'], ["JSON.DEL", "k", "$.*[-2]"], ["JSON.NUMINCRBY", "k", "n", "0.5"],
             ["JSON.MSET", "k", "$.u", "{}", "k", "$.u.n", "2"]]
RESULTS = {"keel": b'{"a":[1],"b":[2],"n":20.0,"u":{"n":2}}',
           "Redis": b'{"a":[],"b":[2],"n":20.0,"u":{}}',
           "Valkey": b'{"a":[1],"b":[2],"n":20,"u":{"n":2}}'}
PEERS = pytest.mark.parametrize("peer", ["Redis", "Valkey"])


def document(server, key="k"):
    return group.call(server, "JSON.GET", key)


def snapshot_of(server):
    assert group.call(server, "SAVE") == "OK"
    with open(server.file("dump.rdb"), "rb") as file:
        return file.read()


# ---- Whose rules apply

def test_commands_that_an_earlier_release_appended_to_its_aof_keep_their_meaning(start):
    server = aof.log_of(start)
    server.kill()
    server.wait_exit()
    with open(aof.incremental(server), "ab") as file:
        file.writelines(encode(*command) for command in [*DIVERGING, ["JSON.SET", "f", "$", "[0.1]", "FPHA", "FP32"]])
        file.write(b"#REDIS\r\n" + encode("JSON.SET", "g", "$", "[0.1]", "FPHA", "FP32"))
    aof.again(server)
    assert [document(server, key) for key in "kfg"] == [RESULTS["keel"], b"[0.10000000149011612]", b"[0.1]"]


def test_the_geo_annotation_of_an_earlier_release_does_not_change_other_commands(start):
    server = aof.log_of(start)
    server.kill()
    server.wait_exit()
    with open(aof.incremental(server), "ab") as file:
        file.writelines([b"#PEER\r\n", *(encode(*command) for command in DIVERGING)])
    assert document(aof.again(server)) == RESULTS["keel"]


# Release f4801fab loaded DIVERGING from an AOF of Redis, and appended these bytes.
APPENDED_BY_RELEASE = [encode("SELECT", 0), encode("JSON.SET", "f", "$", "[0.1]", "FPHA", "FP32"), b"#KEEL:133:133:a6fad30d423dd67f\r\n"]

# The incremental file that it began after a base file with DIVERGING.
WRITTEN_BY_RELEASE = b"".join([b"#KEEL-LOG:1:dd:6ef9570418373c23\r\n", encode("SELECT", 0), encode("SET", "other", 1),
                               b"#KEEL:57:113:4ed22d41832c434d\r\n"])


def test_an_aof_of_redis_that_an_earlier_release_continued_keeps_its_values(start):
    server = load_aof(start, empty_snapshot("Redis"), DIVERGING)
    server.kill()
    server.wait_exit()
    with open(aof.incremental(server), "wb") as file:
        file.writelines([*(encode(*command) for command in DIVERGING), *APPENDED_BY_RELEASE])
    expected = [RESULTS["keel"], b"[0.10000000149011612]"]
    assert [document(aof.again(server)), document(server, "f")] == expected
    assert group.call(server, "SET", "other", 1) == "OK"
    assert [document(server.restart()), document(server, "f")] == expected


@PEERS
def test_an_aof_of_a_peer_keeps_its_rules_after_keel_has_continued_it(start, peer):
    server = load_aof(start, empty_snapshot(peer), DIVERGING)
    for _ in range(2):
        assert group.call(server, "SET", "other", 1) == "OK"
        assert document(server.restart()) == RESULTS[peer]


def load_single_file_aof(start):
    """Redis 6 keeps its snapshot and the later commands in one file, which becomes the base file."""
    return load_aof(start, empty_snapshot("Redis") + b"".join(encode(*command) for command in DIVERGING), [])


def test_a_base_file_of_redis_follows_the_rules_of_the_release_that_continued_it(start):
    server = load_single_file_aof(start)
    assert group.call(server, "SET", "other", 1) == "OK"
    assert document(server.restart()) == RESULTS["Redis"]
    server.kill()
    server.wait_exit()
    pathlib.Path(aof.incremental(server)).write_bytes(WRITTEN_BY_RELEASE)
    assert document(aof.again(server)) == RESULTS["keel"]
    assert group.call(server, "SET", "more", 1) == "OK"
    assert document(server.restart()) == RESULTS["keel"]


FP32_PAYLOAD = next(bytes.fromhex(record["dumps"]["a"]) for record in RECORDS if record.get("name") == "json_fp32_text")


def test_a_restored_fp32_array_keeps_the_digits_that_its_release_gave_it(start):
    server = aof.log_of(start)
    assert group.call(server, "RESTORE", "new", 100_000, FP32_PAYLOAD) == "OK"
    assert FP32_PAYLOAD not in propagated(server)[0]  # Valkey and Redis before 8.8 cannot load it
    server.kill()
    server.wait_exit()
    with open(aof.incremental(server), "ab") as file:
        file.writelines([encode("RESTORE", "old", 0, FP32_PAYLOAD), b"#REDIS\r\n", encode("RESTORE", "peer", 0, FP32_PAYLOAD)])
    aof.again(server)
    assert [group.call(server, "JSON.GET", key, "[0]") for key in ("new", "old", "peer")] == [b"0.1", b"0.10000000149011612", b"0.1"]
    assert group.call(server, "TTL", "new") > 0


@PEERS
def test_the_peers_rules_end_in_the_aof_when_an_earlier_release_takes_over(start, peer):
    replica, _ = replicate(start, peer, [*DIVERGING, ["RENAME", "k", "before"]])
    with PlayedPrimary("keel") as primary:
        assert group.call(replica, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
        primary.accept(continues=True)
        group.linked(replica)
        primary.send(DIVERGING, replica)
    assert document(replica) == document(replica.restart()) == RESULTS["keel"]
    assert document(replica, "before") == RESULTS[peer]


@pytest.mark.parametrize("author", RESULTS)
def test_the_snapshot_of_a_backup_shows_the_author_of_the_commands_after_it(start, author):
    source = start() if author == "keel" else replicate(start, author, [["SET", "other", 1]])[1]
    assert document(load_aof(start, snapshot_of(source), DIVERGING)) == RESULTS[author]


@PEERS
def test_an_aof_without_an_rdb_preamble_records_the_peer(start, peer):
    replica, second = replicate(start, peer, DIVERGING, {"aof-use-rdb-preamble": "no"})
    assert document(second) == document(replica.restart()) == RESULTS[peer]


@PEERS
def test_a_peer_that_takes_over_without_a_full_sync_is_recognized(start, peer):
    server = group.primary(start, {"appendonly": "yes"})
    second = group.replica_of(start, server)
    group.together(server, second)
    with PlayedPrimary(peer) as primary:
        assert group.call(server, "REPLICAOF", "127.0.0.1", primary.port) == "OK"
        primary.accept(continues=True)
        wait_for(lambda: group.position(second)[0] == REPLID.decode(), 20, what="the new replication ID")
        group.linked(server, second)
        primary.send(DIVERGING, server, second)
    assert group.syncs(server)[0] == 1
    assert document(second) == document(server.restart()) == RESULTS[peer]


def test_a_replica_repeats_a_handshake_that_began_before_the_peer_was_known(start):
    greeting = ["REPLCONF", "capa", "eof", "capa", "psync2", "capa", "keel1", "capa", "node:" + "c" * 40]
    with PlayedPrimary("Valkey") as primary:
        replica = group.replica_of(start, primary)
        with replica.client() as second:
            assert "author:" not in second(*greeting)
            primary.accept()
            group.linked(replica)
            assert second("PSYNC", REPLID, 1).startswith("NOMASTERLINK")
        with replica.client() as second:
            assert "author:valkey" in second(*greeting)
            assert second("PSYNC", REPLID, 1).startswith("CONTINUE")


@PEERS
def test_clients_of_a_promoted_replica_get_keels_rules(start, peer):
    replica, second = replicate(start, peer, DIVERGING)
    with replica.client() as c:
        assert c("REPLICAOF", "NO", "ONE") == "OK"
        assert not [reply for reply in c.pipeline(DIVERGING) if isinstance(reply, Error)]
    group.together(replica, second)
    assert document(second) == document(replica.restart()) == RESULTS["keel"]


FOLLOWED = {
    "Redis": [
        (b"[1,2,3]", ["JSON.ARRPOP", "k", "$", "x"], b"[1,2]"),
        (b"[1,2,3]", ["JSON.ARRPOP", "k", "$", "+01"], b"[1,3]"),
        (b"[[1],[]]", ["JSON.NUMINCRBY", "k", "$..[-5][-5]", "1"], b"[[2],[]]"),
        (b'[{"x":1,"y":1},{}]', ["JSON.DEL", "k", "$[?(@.x<=@.y)]"], b"[{}]"),
        (b'{"a":1,"\\"":5}', ["JSON.MSET", "k", "$.a", "5", "k", "$[?(@==5)]", "0"], b'{"a":5,"\\"":0}'),
        (b'{"a":{"b":1}}', ["JSON.MSET", "k", "$.a", "{}", "k", "$.a.b", "2"], b'{"a":{}}'),
    ],
    "Valkey": [
        (b"[2.5,1e17]", ["JSON.NUMMULTBY", "k", "$[*]", "2"], b"[5,200000000000000000]"),
        (b"[1e17]", ["JSON.NUMINCRBY", "k", "$[0]", "0.5"], b"[1e17]"),
        (b"{}", ["JSON.SET", "k", b"$.Jos\xe9", b'"\xe9"'], b'{"Jos\xe9":"\xe9"}'),
        (b"{}", ["JSON.SET", "k", "$a*b", "9e308"], b'{"a*b":1.7976931348623157e308}'),
        (b"[0,1,2,3]", ["JSON.DEL", "k", "$[9:-9:-1]"], b"[0]"),
    ],
}


@PEERS
def test_a_command_of_a_peer_follows_its_rules(start, peer):
    commands = []
    for number, (before, command, _) in enumerate(FOLLOWED[peer]):
        commands += [["JSON.SET", "k", "$", before], command, ["RENAME", "k", number]]
    server = load_aof(start, empty_snapshot(peer), commands)
    expected = [after for _, _, after in FOLLOWED[peer]]
    assert [document(server, number) for number in range(len(expected))] == expected
    assert group.call(server, "DEBUG", "RELOAD") == "OK"
    assert [document(server, number) for number in range(len(expected))] == expected


# ---- What keel propagates

LARGE = {"text": "x" * 100_000, "o": {"n": 1, "l": [1, 2.5], "é": 1, 'a"b': 1, "a\\b": 1}}
PROPAGATED = [
    ("JSON.SET k $.o.n 2 XX", None),
    ("JSON.NUMINCRBY k o.l[-1] 1", None),
    ('JSON.DEL k $["o"].l[*]', None),
    ("JSON.MSET k $.o.n 2 other $ 1", None),
    ("JSON.MSET k $.o.m {} k $.o.m.n 2", 'JSON.SET k $["o"]["m"] {}; JSON.SET k $["o"]["m"]["n"] 2'),
    ("JSON.NUMINCRBY k $.o.é 1", 'JSON.NUMINCRBY k $["o"]["é"] 1'),
    (r'JSON.DEL k $.o["a\"b"]', """JSON.DEL k $["o"]['a"b']"""),
    (r'JSON.DEL k $.o["a\\b"]', r'JSON.SET k $["o"] {"n":1,"l":[1,2.5],"é":1,"a\"b":1}'),
    ("JSON.NUMINCRBY k $.o.l[1] 0.5", 'JSON.SET k $["o"]["l"][1] 3.0'),
    ("JSON.NUMPOWBY k $.o.l[1] 2", 'JSON.SET k $["o"]["l"][1] 6.25'),
    ("JSON.CLEAR k $.o.l[0]", 'JSON.SET k $["o"]["l"][0] 0'),
    ('JSON.MERGE k $ {"o":{"n":null,"m":{"x":null}}}', 'JSON.SET k $["o"]["m"] {}; JSON.DEL k $["o"]["n"]'),
    ("JSON.SET k $.v [0.1] FPHA FP32", 'JSON.SET k $["v"] [0.1]'),
    ("JSON.SET k $.v 1 FORMAT JSON", 'JSON.SET k $["v"] 1'),
    ("JSON.DEL k ($)", "DEL k"),
]


def test_a_write_is_propagated_verbatim_or_in_proportion_to_its_change(start):
    server = aof.log_of(start)
    with server.client() as c:
        for command, expected in PROPAGATED:
            assert c("JSON.SET", "k", "$", json.dumps(LARGE)) == "OK"
            before = len(propagated(server))
            assert not isinstance(c(*command.split()), Error), command
            assert b"; ".join(map(b" ".join, propagated(server)[before:])).decode() == (expected or command)


NAMES = ["a", "b", "é", "@t", 'q"', "b\\", ""]
SEGMENTS = [".a", ".b", ".é", ".@t", *("[%s]" % json.dumps(name) for name in NAMES), "[0]", "[1]", "[-1]", "[-2]", "[*]", ".*", ".*", "..a",
            "..*", "[0,0]", "[1:]", "[::-1]", "[?@.a==@.b]", "[?@!=1]"]
WRITES = ["SET P V", "SET P V NX", "SET P V FPHA FP32", "MERGE P V", "MERGE P V", "DEL P", "CLEAR P", "TOGGLE P", 'STRAPPEND P "s"',
          "ARRAPPEND P V", "ARRINSERT P I V", "ARRPOP P I", "ARRTRIM P I I", "NUMINCRBY P N", "NUMMULTBY P N", "NUMPOWBY P 2",
          "MSET P V K P V"]
PORTABLE_PATH = re.compile(rb"""\$(\.[ab*]|\[(\*|-?\d+|"[^"\\]+"|'[^'\\]+')\])*""")


def random_value(depth):
    kind = random.random()
    if depth == 0 or kind < 0.2:
        return random.choice([1, 2, 0.5, 0.1, 2 ** 53 + 1, "s", True, None])
    if kind < 0.55:
        return [random_value(depth - 1) for _ in range(random.randrange(4))]
    return {name: random_value(depth - 1) for name in random.sample(NAMES, random.randrange(5))}


def random_write(key):
    makers = {"K": lambda: key, "V": lambda: json.dumps(random_value(2)), "I": lambda: random.randrange(-2, 3),
              "N": lambda: random.choice([1, 3, 0.5, 2.0]), "P": lambda: "$" + "".join(random.choices(SEGMENTS, k=random.randrange(3)))}
    name, *arguments = random.choice(WRITES).split()
    return ["JSON." + name, key, *(makers[argument]() if argument in makers else argument for argument in arguments)]


def test_random_writes_give_the_same_data_under_the_rules_of_each_server(start):
    server = aof.log_of(start)
    with server.client() as c:
        for key in range(600):
            c.pipeline([["JSON.SET", key, "$", json.dumps(random_value(3))], ["EXPIRE", key, 100_000 * (key % 5 + 1)],
                        *(random_write(key) for _ in range(8))])
    stream = propagated(server)
    for name, *arguments in stream:
        assert name not in (b"JSON.MERGE", b"JSON.NUMPOWBY") and b"FPHA" not in arguments
        assert not name.startswith(b"JSON.") or PORTABLE_PATH.fullmatch(arguments[1]), arguments
    expected = aof.digest(server)
    assert aof.digest(server.restart()) == expected
    for peer in ("Redis", "Valkey"):
        assert aof.digest(load_aof(start, empty_snapshot(peer), stream)) == expected, peer


@pytest.mark.parametrize("author", ["keel", "Valkey"])
def test_a_slot_import_follows_the_rules_of_its_source(start, author):
    """The test plays the source. The target hides the keys, so its stream shows what it has stored."""
    source, target = cluster(start, 2, config={"appendonly": "yes"})
    reference = aof.log_of(start)
    commands = [[TAG if argument == "k" else argument for argument in command] for command in DIVERGING]
    for number in range(300):
        key = TAG + str(number)
        commands += [["JSON.SET", key, "$", json.dumps(random_value(3))], *(random_write(key) for _ in range(4))]
    with reference.client() as c:
        c.pipeline(commands)
    commands = propagated(reference) + commands[:len(DIVERGING)]  # these succeed under all rules
    with target.client() as c:
        kind = ["KEEL", "keel"] if author == "keel" else []
        options = ["SOURCE", id_of(source), "NAME", "d" * 40, "SLOTSRANGE", SLOT, SLOT, *kind]
        assert c("CLUSTER", "SYNCSLOTS", "ESTABLISH", *options).startswith("OK")
        for command in [*commands, ["CLUSTER", "SYNCSLOTS", "SNAPSHOT-EOF"]]:
            c.send(*command)
        wait_state(target, "waiting-for-paused")
        stream = [command for command in propagated(target) if command[0].upper() not in (b"PING", b"CLUSTER")]
    expected = aof.digest(load_aof(start, snapshot_of(start()) if author == "keel" else empty_snapshot(author), commands))
    for base in (snapshot_of(start()), empty_snapshot("Redis")):
        loaded = load_aof(start, base, stream)
        assert (document(loaded, TAG), aof.digest(loaded)) == (RESULTS[author], expected)


# ---- Replies

def test_a_user_who_may_only_write_can_set_values_but_not_test_them(start):
    with start().client() as c:
        assert c("ACL", "SETUSER", "writer", "on", "nopass", "%W~k", "+@all") == c("AUTH", "writer", "any") == "OK"
        assert c("JSON.SET", "k", "$", "[1]") == c("JSON.SET", "k", "$[0]", "2") == "OK"
        assert c("JSON.SET", "k", "$[?@==2]", "3").code == c("JSON.GET", "k").code == "NOPERM"


def test_debug_fields_counts_as_valkey_does(c):
    assert c("JSON.SET", "k", "$", '{"a":[1,{"b":2}],"c":3,"d":{}}') == "OK"
    assert [c("JSON.DEBUG", "FIELDS", *arguments) for arguments in (["k"], ["k", "$.*"], ["none"])] == [6, [3, 1, 0], None]


def test_format_is_an_option_only_before_the_name_of_a_format(c, c3):
    assert c("JSON.SET", "k", "$", '{"format":1,"b":[true,null,"s"]}') == "OK"
    assert c("JSON.GET", "k", "format", "b[0]") == b'{"format":1,"b[0]":true}'
    assert c("JSON.GET", "k", "FORMAT", "EXPAND").code == "ERR"
    assert c3("JSON.GET", "k", "FORMAT", "EXPAND1", "$.b.*", "$.x", "$.format + 1") == [[True, None, b"s"], [], [2]]
