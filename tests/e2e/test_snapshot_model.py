# SPDX-License-Identifier: BSD-3-Clause
"""Each forkless snapshot and each sliced reply equals a copy taken at its moment, while random commands of all families run."""
import itertools
import pathlib
import random

import pytest

import clusters
from keel import SEED, keel_only
from slicing import (FORKLESS, HOLD_US, KINDS, READS, at_once, fill, finish_snapshot, load_into, on_key, set_delay, stat,
                     wait_for_blocked)
from test_append_log import DATA_FAMILIES, random_steps

from generate import KEYS  # test_append_log has extended the path

pytestmark = keel_only

FAMILIES = DATA_FAMILIES + ["hash_field_ttls", "streams_since_8", "values_since_8", "dump"]
# DUMP and a snapshot then encode a value in the same way.
CONFIG = {**FORKLESS, "rdb-compatible-with": "redis-8.8", "proto-max-bulk-len": "1mb", "loglevel": "notice"}
DUMP_FOOTER_BYTES = 10


def commands(seed, families):
    """Random commands that neither block nor depend on the time."""
    waits = (b"BLPOP", b"BRPOP", b"BLMOVE", b"BLMOVEM", b"BLMPOP", b"BRPOPLPUSH", b"BZPOPMIN", b"BZPOPMAX", b"BZMPOP")
    for words in random_steps(seed, families):
        blocks = words[0].upper() in waits or b"BLOCK" in (word.upper() for word in words)
        yield [["MULTI"], words, ["EXEC"]] if blocks else [words]


def take(source, count):
    return [words for group in itertools.islice(source, count) for words in group]


def copy_of_keys(client):
    """The serialized value and the expiry time of each key that the commands use, in the selected database."""
    replies = client.pipeline([[name, key] for key in KEYS for name in ("DUMP", "PEXPIRETIME")])
    return {key: (dump[1:-DUMP_FOOTER_BYTES], time) for key, dump, time in zip(KEYS, replies[::2], replies[1::2])
            if isinstance(dump, bytes)}


def missing_values(copy, data):
    """Unlike a digest, the bytes include consumer groups, field TTLs and cached cardinalities."""
    return [key for key, (value, _) in copy.items() if (key if 1 < len(key) < 20 else b"") + value not in data]


@pytest.mark.parametrize("families", [["strings", "values_since_8", "bitmaps", "hyperloglog"], ["streams", "streams_since_8"],
                                      ["hashes", "hash_field_ttls", "expiry"], FAMILIES],
                         ids=lambda names: "%s-%d" % (names[0], len(names)))
def test_no_value_changes_without_the_hook(start, families):
    """Few commands per snapshot, as only the first change of a key shows whether its old state was saved."""
    server = start({**CONFIG, "slice-delay": HOLD_US})
    source = commands(SEED, families)
    with server.client() as c:
        for _ in range(120):
            c.pipeline([["SELECT", 0], ["DEBUG", "POPULATE", 300]])
            copy = copy_of_keys(c)
            batch = take(source, 12)
            replies = c.pipeline([["BGSAVE"], *batch, ["CONFIG", "SET", "slice-delay", 0]])
            assert replies[0] == "Background saving started"
            assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
            set_delay(c, HOLD_US)
            if not any(words[0].upper() == b"FLUSHALL" for words in batch):  # which cancels the save
                assert missing_values(copy, pathlib.Path(server.file("dump.rdb")).read_bytes()) == [], batch


def disturbances(rng):
    """What the families leave out: changes of the table's size, of whole databases, and of keys that a script does not declare."""
    undeclared = "for _, key in ipairs(ARGV) do redis.pcall('persist', key) end"
    shrink = "for i = 0, 4900 do redis.pcall('del', 'key:' .. i) end"
    choices = [["DEBUG", "POPULATE", 20000, "grown"], ["EVAL", shrink, 0], ["SWAPDB", 0, 1], ["FLUSHDB"], ["FLUSHDB", "ASYNC"],
               ["EVAL", undeclared, 0, *KEYS], ["MOVE", rng.choice(KEYS), 1], ["UNLINK", rng.choice(KEYS)]]
    return rng.sample(choices, rng.randint(0, 2))


def prepare_round(client, rng):
    """Returns two reads that can be sliced at the same time."""
    client("SELECT", 0)
    if client("DBSIZE") > 10000:
        client("FLUSHDB")
    client("DEBUG", "POPULATE", 5000)
    reads = []
    for key, kind in zip(rng.sample(KEYS, 3), rng.sample(KINDS, 3)):
        fill(client, key, kind)
        if kind in READS:
            reads.append(on_key(READS[kind], key))
    return [["KEYS", rng.choice(["*", "*1"])], reads[0]]


@pytest.mark.parametrize("mode", ["standalone", "small buffer", "cluster"])
def test_snapshots_and_replies_are_those_of_their_moment(start, mode):
    # A string that would compress to more than the limit is saved as it is, unlike by DUMP.
    config = {**CONFIG, **({"snapshot-buffer-limit": "16kb", "rdbcompression": "no"} if mode == "small buffer" else {})}
    if mode == "cluster":
        server = clusters.start_node(start, config=config)
        clusters.form([server], [])
    else:
        server = start(config)
    checker = start(CONFIG)
    rng = random.Random(SEED)
    source = commands(SEED + 1, FAMILIES)
    readers = [server.client(resp=2 + i % 2) for i in range(2)]
    with server.client() as c, checker.client() as loaded:
        for _ in range(8):
            reads = list(zip(rng.sample(readers, 2), prepare_round(c, rng)))
            expected = [at_once(reader, *words) for reader, words in reads]
            digest, copy = c("DEBUG", "DIGEST"), copy_of_keys(c)
            set_delay(c, HOLD_US)
            for reader, words in reads:
                reader.send(*words)
            wait_for_blocked(c, len(reads))
            batch = [words for words in take(source, 150) if words[0].upper() != b"FLUSHALL"]
            for words in disturbances(rng):
                batch.insert(rng.choice([0, len(batch)]), words)
            assert c.pipeline([["BGSAVE"], ["CONFIG", "SET", "slice-delay", 0], *batch])[0] == "Background saving started"

            for (reader, words), reply in zip(reads, expected):
                got = reader.read()
                assert sorted(got) == sorted(reply) if words[0] == "KEYS" else got == reply, words
            assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
            assert load_into(checker, server.file("dump.rdb")) == digest
            assert missing_values(copy, pathlib.Path(server.file("dump.rdb")).read_bytes()) == []
            assert {key: time for key, (_, time) in copy_of_keys(loaded).items()} == {key: time for key, (_, time) in copy.items()}
        assert stat(c, "total_write_delays") > 0 and stat(c, "total_forks") == 0
    for reader in readers:
        reader.close()
