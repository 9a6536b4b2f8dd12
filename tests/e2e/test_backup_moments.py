# SPDX-License-Identifier: BSD-3-Clause
"""Recorded moments restore exactly, under random commands, failovers and kills of keel-backup."""
import contextlib
import random
import signal

import pytest

import backups  # also makes tests/replay importable
import group
import keel
import workload
from grammar import Grammar
from s3_servers import SeaweedFS

# A heartbeat that reached the backup but not the replica of a killed primary would begin a new timeline.
CONFIG = {**backups.SERVER_CONFIG, "repl-ping-replica-period": 3000, "repl-timeout": 3600}


class RandomWrites:
    """Every write command with random options, alone and in transactions, scripts and functions, in three databases."""

    def __init__(self, server):
        self._initial_values = workload.initial_values(field_ttls=True)
        self._unused = []
        with server.client(resp=3) as client:
            assert client("FUNCTION", "LOAD", workload.LIBRARY % ("run", "run")) == b"run"
            assert client("SET", "template", 10) == "OK"
            choices = dict.fromkeys(["digest", "ifdeq-digest", "ifdne-digest"], [client("DIGEST", "template")])
            choices["serialized-value"] = [client("DUMP", "template")]
            choices["xreadgroup id"] = [">"]  # reading the history changes delivery counts, which no server propagates
            names = sorted({name.decode() for name in client("ACL", "CAT", "write")} - workload.GLOBAL - workload.NOT_GENERATED)
            docs = client("COMMAND", "DOCS", *names)
        grammars = [Grammar(name, docs[name.encode()], random, choices) for name in names]
        self._grammars = [grammar for grammar in grammars if grammar.group not in workload.UNSUPPORTED_GROUPS]

    def _next_commands(self):
        self._unused = self._unused or random.sample(self._grammars, len(self._grammars))
        grammar = self._unused.pop()
        keys = ["%s:%d" % (grammar.group, number) for number in random.sample(range(2), 2)]
        commands = [["SELECT", random.choice([0, 0, 0, 1, 2])]]
        if random.random() < 0.3:
            template = [["DEL", None]] + random.choice(self._initial_values[grammar.group])
            commands += [[keys[0] if word is None else word for word in command] for command in template]
        command = grammar.generate(keys)
        if "IDMP" in command or "IDMPAUTO" in command:  # these records could expire before the comparison
            return commands
        return commands + [random.choice([[], [], ["EVAL", workload.SCRIPT, 0], ["FCALL", "run", 0]]) + command]

    def write(self, server):
        """Returns the moment after some writes."""
        commands = random.choices([[], [["FLUSHALL"]], [["FLUSHDB"]], [["SWAPDB", 0, 1]]], [20, 1, 1, 1])[0]
        for _ in range(10):
            batch = self._next_commands() + self._next_commands()
            commands += [["MULTI"], *batch, ["EXEC"]] if random.random() < 0.3 else batch
        with server.client() as client:
            assert client.pipeline(commands + [["SET", "unique", random.random()]])[-1] == "OK"
        return backups.record(server)


class Deployment:
    """A primary, its replica and keel-backup. No method waits for keel-backup to notice a change."""

    def __init__(self, start, archive):
        self._archive = archive
        self.primary = start(CONFIG)
        self._replica = start(CONFIG)
        self._attach_replica()
        self.start_backup()
        self.wait_for_base()

    def _attach_replica(self):
        with self._replica.client() as client:
            assert client("REPLICAOF", "127.0.0.1", self.primary.port) == "OK"
        group.linked(self._replica)

    def start_backup(self):
        self.writer = self._archive.run(self.primary, self._replica, "--base-interval", "500ms", wait=False)

    def kill_backup(self):
        self.writer.kill()

    def wait_for_base(self):
        self.writer.wait_for_bases()

    def fail_over(self):
        with self.primary.client() as client:
            assert client("FAILOVER") == "OK"
        self.primary, self._replica = self._replica, self.primary
        group.linked(self._replica)

    def kill_primary(self):
        with self.primary.client() as client:
            assert client("CLIENT", "PAUSE", 600000, "WRITE") == "OK"  # also stops expiry
        keel.wait_for(lambda: group.position(self.primary) == group.position(self._replica), what="the replica to catch up")
        self.primary.kill(signal.SIGKILL)
        self.primary.wait_exit()
        self.primary, self._replica = self._replica, self.primary
        with self.primary.client() as client:
            assert client("REPLICAOF", "NO", "ONE") == "OK"
        group.restarted(self._replica)
        self._attach_replica()


def check_100_moments(start, archive):
    d = Deployment(start, archive)
    events = [d.fail_over, d.kill_backup, d.start_backup, d.wait_for_base,
              d.kill_primary, archive.wait_for, d.kill_backup, d.start_backup, d.kill_backup, d.start_backup, d.wait_for_base,
              d.kill_backup, d.fail_over, d.start_backup, d.wait_for_base,
              d.kill_backup, d.kill_primary, d.start_backup, d.wait_for_base, archive.wait_for]
    writes = RandomWrites(d.primary)
    moments = []
    for event in events:
        moments += [writes.write(d.primary) for _ in range(5)]
        event()
    d.writer.stop()
    assert len(moments) == 100
    assert_variety([value for moment in moments for value in moment.data.values()])

    listing = archive.command("list").stdout
    assert listing.count("timeline ") == 1 and listing.count("snapshot at") >= 5, listing
    archive.command("verify", "--load")
    for moment in moments:
        archive.check(moment)
        archive.check(moment, "--offset", moment.offset)


def assert_variety(values):
    assert {value.get("type") for value in values} >= {"string", "list", "set", "zset", "hash", "stream"}
    assert any(value.get("expiry time", -1) > 0 for value in values)
    assert any(time > 0 for value in values for time in value.get("field expiry times", []))
    assert any(entries for value in values for entries in value.get("pending entries", []))


def test_100_moments_in_a_directory(start, archive):
    check_100_moments(start, archive)


@pytest.mark.newest_peers
def test_100_moments_encrypted_in_seaweedfs(start, archive, tmp_path):
    with contextlib.closing(SeaweedFS(tmp_path)) as service:
        service.create_bucket()
        archive.use_s3(service, "keel/a b+c&d=é")
        archive.encrypt()
        check_100_moments(start, archive)
        archive.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
        assert "SignatureDoesNotMatch" in archive.refusal()


def test_a_time_is_exact_to_the_millisecond_and_splits_no_transaction(start, archive):
    server = start(CONFIG)
    writer = archive.run(server)
    sent, answered = [], []
    with server.client() as client:
        for _ in range(500):
            sent.append(backups.now())
            client.pipeline([["MULTI"], ["INCR", "a"], ["INCR", "b"], ["EXEC"]])
            answered.append(backups.now())
    writer.stop()
    for time in answered[::50]:
        data, error = archive.try_restore("--at", "@%d.%03d" % divmod(time, 1000))
        assert error is None
        assert data[0, b"a"] == data[0, b"b"]
        assert sum(at <= time for at in answered) <= int(data[0, b"a"]["value"]) <= sum(at <= time for at in sent)
