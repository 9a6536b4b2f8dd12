# SPDX-License-Identifier: BSD-3-Clause
"""Generated write commands run on a source server; a target loads the result in every possible way and must have equal data.

    source --+-- replication stream --> target --> the replica's own AOF --> the source's program
             +-- full resynchronization, incremental AOF, rewritten AOF (commands or RDB), RDB file --> target

A peer does not always propagate all of its state. Where a second server of the same peer also differs from the source,
keel may match either of them. KEEL_ROUNDS sets the number of seeds, and KEEL_SEED the first one.
"""
import collections
import os
import re
import shutil

import pytest

import aof
import dataset
import group
import keel
import peers
from workload import Workload

PAIRS = [("keel", "keel")] + [pair for peer in peers.NAMES for pair in ((peer, "keel"), ("keel", peer))]
FIRST_SEED = int(os.environ.get("KEEL_SEED", 1))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("KEEL_ROUNDS", 1)))
RUNS = [(*pair, seed) for seed in SEEDS for pair in PAIRS]
CONFIG = {"loglevel": "notice", "always-show-logo": "no", "hz": 200, "repl-diskless-sync-delay": 0, "auto-aof-rewrite-percentage": 0}
# The value of rdb-compatible-with for files that a peer has to load.
FILE_FORMATS = {"redis-7.0": "redis-7.0", "redis-8.0": "redis-7.4", "valkey-9.1": "valkey-9"}
# These peers lack some stream commands, and get an approximation (docs/reference/compatibility.md). By argument: what may then differ.
APPROXIMATED = {"XNACK": ["unnamed consumer", "released and deleted"], "ACKED": ["max-deleted-entry-id"],
                "IDMP": ["IDMP records"], "IDMPAUTO": ["IDMP records"], "XIDMPRECORD": ["IDMP records"],
                "XCFGSET": ["idmp-duration", "idmp-maxsize"]}
# These peers lose a hash field if they replay the removal of its TTL after that TTL has ended (docs/reference/compatibility.md).
LOSE_PERSISTED_FIELDS = ("redis-8.0", "redis-8.8")


class Run:
    """A source server that has run the workload, with a replica that was connected throughout."""

    def __init__(self, source_name, target_name, seed):
        self.source_name, self.target_name, self.seed = source_name, target_name, seed
        self.servers = []

    def start(self, name, config):
        self.servers.append(keel.Server({**CONFIG, **config}, binary=None if name == "keel" else peers.binary(name)))
        return self.servers[-1]

    def start_replica(self, name, **config):
        replica = self.start(name, {"replicaof": "127.0.0.1 %d" % self.source.port, **config})
        group.linked(replica)
        return replica

    def write(self, directory):
        # Small stream nodes let approximate trimming remove entries. Targets keep the default size.
        config = {"appendonly": "yes", "stream-node-max-entries": 2}
        if self.target_name in FILE_FORMATS:
            config["rdb-compatible-with"] = FILE_FORMATS[self.target_name]
        elif (self.source_name, self.target_name) == ("keel", "redis-8.8"):
            config["rdb-compatible-with"] = "redis-8.8"
        self.source = self.start(self.source_name, config)
        self.replica = self.start_replica(self.target_name, appendonly="yes")
        names = {self.source_name, self.target_name}
        self.workload = Workload(self.source, self.seed, field_ttls="redis-7.0" not in names, arrays=names <= {"keel", "redis-8.8"})
        self.workload.run()
        self.expected = dataset.of(self.source)
        self.incremental_aof = copy_aof(self.source, directory)

    def load(self, name, directory):
        """Starts a server on a copy of the files in `directory`."""
        copy = shutil.copytree(directory, "%s-%d" % (directory, len(self.servers)))
        return self.start(name, {"dir": copy, "appendonly": "yes" if os.path.isdir(os.path.join(copy, aof.FOLDER)) else "no"})

    def check(self, target, start_control, replayed=False):
        """`start_control(name)` starts a server that gets the data in the same way as `target`.

        `replayed`: the target has executed the workload's commands, and not loaded a snapshot of their result.
        """
        actual = dataset.of(target)
        found = dataset.differences(self.expected, actual)
        if replayed and self.target_name in LOSE_PERSISTED_FIELDS:
            found = {where: values for where, values in found.items() if self.differs_beyond_persisted_fields(where[:2], actual)}
        if self.target_name in FILE_FORMATS:
            found = {where: values for where, values in found.items() if not self.is_approximated(*where[1:])}
        found = {where: values for where, values in found.items() if not (where[2].startswith("delivery") and self.read_history(where[1]))}
        if found and self.source_name != "keel":
            from_control = dataset.differences(dataset.of(start_control(self.source_name)), actual)
            found = {where: values for where, values in found.items() if where in from_control}
        problems = failed_commands(target) + self.describe(found)
        if problems:
            pytest.fail("\n".join(problems), pytrace=False)

    def is_approximated(self, key, name):
        return any(name in APPROXIMATED.get(word, []) for command in self.workload.commands_for(key) for word in command)

    def read_history(self, key):
        """XREADGROUP with an ID changes delivery counts and times, which no server propagates."""
        for command in self.workload.commands_for(key):
            if "XREADGROUP" in command and "STREAMS" in command:
                keys_and_ids = command[command.index("STREAMS") + 1:]
                if 2 * keys_and_ids.count(">") < len(keys_and_ids):
                    return True
        return False

    def differs_beyond_persisted_fields(self, db_and_key, actual):
        fields = persisted_fields(db_and_key[1], self.workload.commands_for(db_and_key[1]))
        source, target = (dataset.without_fields(data.get(db_and_key), fields) for data in (self.expected, actual))
        return source != target

    def check_files(self, directory, replayed=False):
        self.check(self.load(self.target_name, directory), lambda name: self.load(name, directory), replayed)

    def describe(self, found):
        """One example for each property and last command, shortest case first."""
        kinds = collections.defaultdict(list)
        for (db, key, name), values in sorted(found.items(), key=lambda item: len(str(self.workload.commands_for(item[0][1])))):
            commands = self.workload.commands_for(key)
            text = "; ".join(" ".join(str(word)[:16] for word in command) for command in commands)
            kinds[name, commands[-1][0] if commands else ""].append(
                "%s of %r in db %d after: %s\n    source: %.300r\n    target: %.300r" % (name, key, db, text, *values))
        return ["%d like: %s" % (len(examples), examples[0]) for examples in kinds.values()]


def persisted_fields(key, commands):
    """The hash fields that get a TTL of 1 ms, which a later command removes."""
    name, short, persisted = key.decode(errors="replace"), set(), set()
    for command in commands:
        if name not in command or "FIELDS" not in command:
            continue
        count, *words = command[command.index("FIELDS") + 1:]
        step = 2 if "HSETEX" in command else 1
        fields = {str(field).encode() for field in words[::step][:count]} if isinstance(count, int) else set()
        if "HPERSIST" in command or "PERSIST" in command:
            persisted |= short & fields
        elif (name if "HPEXPIRE" in command else "PX", 1) in zip(command, command[1:]):
            short |= fields
    return persisted


def copy_aof(server, directory):
    with server.client() as c:  # flushes and closes the file
        assert c("CONFIG", "SET", "appendonly", "no") == "OK" and c("PING") == "PONG"
    shutil.copytree(server.file(aof.FOLDER), os.path.join(directory, aof.FOLDER))
    return directory


def failed_commands(server):
    info = server.info()
    counters = ["%s:%s" % (name, info[name]) for name in ("aof_load_commands_failed", "master_commands_failed", "unexpected_error_replies")
                if info.get(name, "0") != "0"]
    return counters and counters + sorted(set(re.findall(r" # (.*(?:CRITICAL|fail).*)", server.log())))[:10]


def stop(servers):
    problems = [server.stop() for server in reversed(servers)]
    assert not any(problems), "\n".join(problems)


@pytest.fixture(scope="module", params=RUNS, ids=["%s_to_%s_seed%d" % run for run in RUNS])
def run(request, tmp_path_factory):
    run = Run(*request.param)
    request.addfinalizer(lambda: stop(run.servers))
    run.write(tmp_path_factory.mktemp("incremental"))
    return run


@pytest.mark.parametrize("name", ["keel", *(name for name in peers.NAMES if name != "redis-7.0")])
def test_which_servers_lose_a_persisted_field_from_their_own_aof(name, request, tmp_path):
    run = Run(name, name, None)
    request.addfinalizer(lambda: stop(run.servers))
    source = run.start(name, {"appendonly": "yes"})
    with source.client() as c:
        script = "redis.call('HPEXPIRE', 'h', 1000, 'FIELDS', 1, 'b'); return redis.call('HPERSIST', 'h', 'FIELDS', 1, 'b')"
        assert c("HSET", "h", "a", 1, "b", 2) == 2 and c("EVAL", script, 0) == [1]
        assert c("SET", "clock", 1, "PX", 1001) == "OK"
        keel.wait_for(lambda: c("EXISTS", "clock") == 0)
        assert c("HGET", "h", "b") == b"2"
    with run.load(name, copy_aof(source, tmp_path)).client() as c:
        assert c("HGET", "h", "b") == (None if name in LOSE_PERSISTED_FIELDS else b"2")


def test_only_the_persisted_fields_may_differ():
    commands = [["HSETEX", "h", "PX", 1, "FIELDS", 2, "a", "c", "b", "v"], ["HPEXPIRE", "h", 9, "FIELDS", 1, "c"],
                ["HPERSIST", "h", "FIELDS", 2, "b", "c"]]
    fields = persisted_fields(b"h", commands)
    assert fields == {b"b"}
    target = {"type": "hash", "expiry time": 5, "value": {b"c": b"3"}, "field expiry times": [7]}
    source = {**target, "value": {b"c": b"3", b"b": b"2"}, "field expiry times": [-1, 7]}
    assert dataset.without_fields(source, fields) == target
    assert dataset.without_fields(source, {b"b", b"c"}) is None


def test_every_write_command_and_option_was_accepted(run):
    assert run.workload.never_accepted() == []


def test_replication_stream(run, tmp_path):
    def start_control(name):
        return run.load(name, run.incremental_aof)

    keel.wait_for(lambda: group.position(run.replica) == group.position(run.source) or failed_commands(run.replica), 30, 0.05)
    assert failed_commands(run.replica) == []
    assert run.replica.log().count("sync: Finished with success") == 1, "unplanned full resynchronization"
    run.check(run.replica, start_control, replayed=True)
    if run.target_name == "keel":
        run.check(run.load(run.source_name, copy_aof(run.replica, tmp_path)), start_control)


def test_full_resynchronization(run):
    run.check(run.start_replica(run.target_name), run.start_replica)


def test_incremental_aof(run):
    run.check_files(run.incremental_aof, replayed=True)


@pytest.mark.parametrize("preamble", ["no", "yes"], ids=["commands", "preamble"])
def test_rewritten_aof(run, tmp_path, preamble):
    rewrites = int(aof.persistence(run.source)["aof_rewrites"])
    with run.source.client() as c:
        assert c("CONFIG", "SET", "aof-use-rdb-preamble", preamble) == "OK"
        assert c("BGREWRITEAOF").startswith("Background")
    aof.rewritten(run.source, rewrites + 1)
    assert aof.persistence(run.source)["aof_last_bgrewrite_status"] == "ok"
    run.check_files(copy_aof(run.source, tmp_path))


def test_rdb_file(run, tmp_path):
    with run.source.client() as c:
        assert c("SAVE") == "OK"
    shutil.copy(run.source.file("dump.rdb"), tmp_path)
    run.check_files(tmp_path)
