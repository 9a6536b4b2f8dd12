# SPDX-License-Identifier: BSD-3-Clause
"""keel-migrate moves every type to keel and back under writes, while the tool and the servers are killed.

KEEL_SEED selects the writes and the victims, and KEEL_ROUNDS repeats each move with further seeds.
"""

import os
import random
import signal

import pytest

import clusters
import data
import keel
import value_types
from keel import Error, keel_only, wait_for
from migrate_tool import (CLAIM, COMMIT, DURABLE, NO_PSYNC, PAUSE, RAISE, Running, Tripwire, Writer, accepts_writes, call, contents,
                          crash_and_restart, fill_all_types, is_committed, run, start_server)

pytestmark = keel_only
seeds = pytest.mark.parametrize("seed", range(keel.SEED, keel.SEED + int(os.environ.get("KEEL_ROUNDS", 1))))

VICTIMS = ("tool", "source", "target")
# For each phase, the requests that lead to it. A fault strikes while the last one is on its way.
COPY = {"replication": [b"FULLRESYNC"], "scan": [b"\r\nRESTORE\r\n"]}
BEFORE_THE_COMMIT = {
    "prepare": [b"PAUSE\r\n$1\r\n0\r\n", b"\r\nDUMP\r\n"],
    "pause": [PAUSE],
    "complete": [PAUSE, b"\r\nINFO\r\n"],
    "raise": [RAISE, b"\r\nINFO\r\n"],
}
LAST_PHASES = {
    "commit": [COMMIT],
    "release": [COMMIT, b"*3\r\n$9\r\nREPLICAOF\r\n$2\r\nNO"],
    "retire": [COMMIT, b"UNPAUSE"],
}
RELEASE_BY_SCAN = [COMMIT, b"\r\nDEL\r\n"]


class Move:
    """One direction. The tool reaches both servers through the tripwire."""

    def __init__(self, tripwire, source, target, method, forces_method=False):
        self.choice = ["--method", method] if forces_method else []
        self.tripwire, self.source, self.target, self.method = tripwire, source, target, method
        self.sides = [tripwire.proxy(source), tripwire.proxy(target)]
        self.consent = []

    def strike(self, tool, victim):
        print("killing the", victim)
        if victim == "tool":
            tool.wait(signal.SIGKILL)
        else:
            crash_and_restart(getattr(self, victim))

    def is_released(self):
        return self.target.info("replication")["role"] == "master" and not call(self.target, "EXISTS", CLAIM)

    def sync(self, victims, options):
        """Faults strike during the copy and while it follows. Returns the tool, which is still following."""
        with self.tripwire.holding(COPY[self.method], "sync", *self.sides, *self.choice, *options) as tool:
            self.strike(tool, victims[0])
        tool = self.await_catch_up(tool, 0)
        caught_up = tool.output().count("has caught up")
        self.strike(tool, victims[1])
        return self.await_catch_up(tool, caught_up)

    def await_catch_up(self, tool, earlier_times):
        """Only a killed tool is started again."""
        if tool.process.poll() == -signal.SIGKILL:
            tool, earlier_times = self.tripwire.enter_context(Running("sync", *self.sides, *self.choice)), 0
        tool.wait_output("has caught up", earlier_times + 1)
        assert "by " + self.method in tool.output()
        return tool

    def interrupt_switch(self, phase, victim):
        print("in the phase", phase)
        patterns = RELEASE_BY_SCAN if (phase, self.method) == ("release", "scan") else {**BEFORE_THE_COMMIT, **LAST_PHASES}[phase]
        with self.tripwire.holding(patterns, "switch", *self.sides, *self.choice, *self.consent) as tool:
            self.strike(tool, victim)
        tool.wait()
        print(tool.output())
        assert not (self.is_released() and accepts_writes(self.source)), "two primaries"
        if self.method == "scan" and victim == "target" and not self.is_released() and is_committed(self.source):
            assert "repeat the command with --replace" in run("switch", *self.sides, *self.choice, status=1)
            self.consent = ["--replace"]

    def switch(self, writer, faults):
        for phase, victim in faults:
            if phase in LAST_PHASES:  # so that the target certainly lacks writes when the pause begins
                self.tripwire.before_next_pause = writer.wait_for_writes
            self.interrupt_switch(phase, victim)
            if phase in BEFORE_THE_COMMIT and not self.is_released():
                run("cancel", *self.sides)
                writer.wait_for_writes(5)
        run("switch", *self.sides, *self.choice, *self.consent)
        assert self.is_released() and accepts_writes(self.target) and not accepts_writes(self.source)

    def wait_for_link(self):
        """The source may have become the target's replica."""
        wait_for(lambda: self.source.info("replication").get("master_link_status", "up") == "up", 30, what="the link")

    def verify(self, victim):
        self.wait_for_link()
        with self.tripwire.holding([b"\r\nDUMP\r\n"], "verify", *self.sides) as tool:
            self.strike(tool, victim)
        assert tool.wait() != 0
        self.wait_for_link()
        run("verify", *self.sides)

    def run(self, rng, faults, sync_victims, options=()):
        with Writer([self.source], rng.random()) as writer:
            writer.wait_for_writes()
            follower = self.sync(sync_victims, options) if sync_victims else None
            self.switch(writer, faults)
        assert not follower or follower.wait() == 0, follower.output()
        self.verify(faults[-1][1])
        found = contents(self.target)
        assert writer.lost_in(found) == []
        assert found == contents(self.source)
        return found


def random_faults(rng):
    """The switch can succeed despite a fault in one of the last phases, so a move has only one of those."""
    early = [(phase, rng.choice(VICTIMS)) for phase in BEFORE_THE_COMMIT]
    return early + [(rng.choice(list(LAST_PHASES)), rng.choice(VICTIMS))]


@seeds
@pytest.mark.parametrize("method", ["replication", "scan"])
@pytest.mark.parametrize("peer", ["redis-7.0", "redis-8.8", "valkey-9.1", "keel"])
def test_there_and_back(start, peer, method, seed):
    rng = random.Random(f"{seed} {peer} {method}")
    config = NO_PSYNC if method == "scan" else {}
    old = start_server(start, peer, config)
    compatible = {} if peer == "keel" else {"rdb-compatible-with": peer.replace("9.1", "9")}
    new = start_server(start, "keel", {**config, **compatible})
    with old.client() as client:
        fill_all_types(client, [peer])
        if peer == "keel":  # the peers of the tests have no modules, so only keel has JSON, time series and sketches
            for label, kind in value_types.TYPES.items():
                value_types.execute(client, kind.small, "type:" + label)
    details = data.details(old.client())
    with Tripwire() as tripwire:
        has_vector_sets = peer == "redis-8.8"  # for which the tool would choose a scan
        Move(tripwire, old, new, method, forces_method=has_vector_sets).run(rng, random_faults(rng), rng.choices(VICTIMS, k=2))
        assert data.details(new.client())[3:7] == details[3:7]
        assert call(new, "SET", "written on keel", 1) == "OK"
        back = Move(tripwire, new, old, method)
        if method == "scan":
            found = back.run(rng, random_faults(rng), rng.choices(VICTIMS, k=2), ["--replace"])
        else:
            # After a fault, the old server may have stayed a fenced primary instead of becoming a replica.
            run("sync", *back.sides, "--once", "--replace")
            found = back.run(rng, random_faults(rng), [])
    assert (0, b"written on keel") in found


@seeds
@pytest.mark.parametrize("victim", VICTIMS)
@pytest.mark.parametrize("last_phase", LAST_PHASES)
@pytest.mark.parametrize("method", ["replication", "scan"])
def test_each_victim_in_each_phase(start, method, last_phase, victim, seed):
    old, new = start_server(start, "redis-7.0", NO_PSYNC if method == "scan" else {}), start_server(start, "keel")
    is_first = last_phase == "commit"  # the earlier phases need only one run for each victim
    phases = [*(BEFORE_THE_COMMIT if is_first else ()), last_phase]
    with Tripwire() as tripwire:
        move = Move(tripwire, old, new, method)
        if not is_first:
            run("sync", *move.sides, "--once")
        move.run(random.Random(seed), [(phase, victim) for phase in phases], [victim] * 2 if is_first else [])


def fill_cluster(nodes):
    with clusters.Router(nodes) as router:
        commands = [("XADD", "stream", "1-1", "a", "b")]
        commands += [("SET", f"key:{i}", i) for i in range(3000)]
        commands += [("SADD", key, "a", "b") for key in ("{tag}1", "x{tag}", "{}tag", "a{}{b}", "}{", b"\xff{\x80}")]
        assert [reply for reply in router.many(commands) if isinstance(reply, Error)] == []
    for node in nodes:
        call(node, "XGROUP", "CREATE", "stream", "readers", 0)  # all but one node redirect these
        call(node, "XREADGROUP", "GROUP", "readers", "alice", "STREAMS", "stream", ">")
        assert call(node, "FUNCTION", "LOAD", data.LIBRARY) == b"mylib"


def move_cluster(rng, old, new, options):
    with Writer(old, rng.random()) as writer:
        with Running("sync", old[0], new[0], *options) as killed:
            killed.wait_output("has caught up")
        with Running("sync", old[0], new[0]) as follower:
            follower.wait_output("has caught up")
            for side in old, new:
                caught_up = follower.output().count("has caught up")
                crash_and_restart(rng.choice(side))
                clusters.agreed(side)
                follower.wait_output("has caught up", caught_up + 1)
            writer.wait_for_writes()
            with Running("switch", old[0], new[0]) as killed:
                wait_for(lambda: killed.process.poll() is not None or not all(map(has_no_fence, old)), 60, 0.001)
            run("switch", old[-1], new[-1])
            assert follower.wait() == 0, follower.output()
    found = contents(*new)
    assert writer.lost_in(found) == []
    assert found == contents(*old) and len(found) > 3000
    assert [call(node, "FCALL", "twice", 0, 2) for node in new] == [4] * len(new)
    assert not any(map(has_no_fence, old)) and all(map(has_no_fence, new))


def has_no_fence(node):
    with node.client() as client:
        return keel.config_get(client, "min-replicas-to-write") == "0"


@seeds
@pytest.mark.parametrize("peer", ["redis", "redis88", "valkey"])
def test_three_shards_to_five_and_back(start, peer, seed):
    config = {name: value for name, value in DURABLE.items() if name.startswith("append")}
    old = clusters.cluster(start, 3, kinds=(peer,), config=config)
    new = clusters.cluster(start, 5, config=config)
    fill_cluster(old)
    rng = random.Random(f"{seed} {peer}")
    move_cluster(rng, old, new, [])
    move_cluster(rng, new, old, ["--replace"])
