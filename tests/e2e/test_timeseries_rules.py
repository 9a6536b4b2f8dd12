# SPDX-License-Identifier: BSD-3-Clause
"""Chains of compaction rules under writes: slot migration, snapshots, the AOF and replicas."""
import collections
import datetime
import json
import pathlib
import random
import signal
import zoneinfo

import pytest

from clusters import Router, agreed, cluster, id_of, order
from group import digest, is_up, primary, replica_of, restarted, together
from keel import keel_only, plain_only, wait_for
from levels import AOF, call, voter_group
from migrations import delayed_migration, migrate_request, open_slot, wait_until_blocked
from slicing import FORKLESS, HOLD_US, set_delay, stat
from slot_migrations import ENDED, SLOT, TAG, begin, hold_snapshot, jobs, put_keys, wait_state
from value_types import execute

pytestmark = [keel_only, plain_only]

ZONE = "America/New_York"
HOUR = 3_600_000
RETENTION = 60 * HOUR
# The duration of each level, and the fields of the local time at the start of its buckets.
LEVELS = {"hour": ([HOUR], {}), "day": (["1d", "TIMEZONE", ZONE], {"hour": 0}), "month": (["1mo", "TIMEZONE", ZONE], {"hour": 0, "day": 1})}
KEYS = [TAG + name for name in ("raw", *LEVELS)]
RAW = KEYS[0]


class Chain:
    """Averages by hour, day and month, and all samples that they stand for."""

    def __init__(self, c):
        self.samples = {}
        self.now = 1709000000000  # shortly before a leap day and a clock change
        assert c("TS.CREATE", RAW, "RETENTION", RETENTION, "DUPLICATE_POLICY", "LAST", "LABELS", "kind", "raw") == "OK"
        for source, (level, (duration, _)) in zip(KEYS, LEVELS.items()):
            assert c("TS.CREATE", TAG + level) == "OK"
            assert c("TS.CREATERULE", source, TAG + level, "AGGREGATION", "avg", *duration) == "OK"

    def add_command(self, time):
        self.now = max(self.now, time)
        self.samples[time] = random.randrange(1000)
        return "TS.ADD", RAW, time, self.samples[time]

    def write(self, c, count=50):
        """New samples, and late ones from a script that does not declare the destinations."""
        for _ in range(count):
            assert c(*self.add_command(self.now + random.randrange(8 * HOUR))) == self.now
            _, _, late, value = self.add_command(self.now - random.randrange(RETENTION))
            assert c("EVAL", "return redis.call('ts.add', KEYS[1], unpack(ARGV))", 1, RAW, late, value) == late

    def check(self, c):
        for level, (_, fields) in LEVELS.items():
            buckets = collections.defaultdict(list)
            for time, value in self.samples.items():
                hour = datetime.datetime.fromtimestamp((time - time % HOUR) // 1000, zoneinfo.ZoneInfo(ZONE))
                buckets[int(hour.replace(**fields).timestamp()) * 1000].append(value)
            stored = {time: float(value) for time, value in c("TS.RANGE", TAG + level, "-", "+", "LATEST")}
            assert stored == {time: sum(values) / len(values) for time, values in buckets.items()}, level


def test_atomic_migration_moves_a_chain_under_writes(start):
    source, target, _, target_replica = nodes = cluster(start, 2, 2)
    put_keys(source, 3000)
    with Router(nodes) as c:
        chain = Chain(c)
        chain.write(c)
        hold_snapshot(source)
        begin(source, target)
        wait_for(lambda: chain.write(c, 1) or jobs(source)[0]["keys_total"] > 0)
        chain.write(c)
        assert call(target, "TS.QUERYINDEX", "kind=raw") == []
        hold_snapshot(source, False)
        wait_for(lambda: chain.write(c, 5) or jobs(source)[0]["state"] in ENDED)
        wait_state(target, "success")
        chain.write(c)
        chain.check(c)
    assert [call(node, "TS.QUERYINDEX", "kind=raw") for node in (source, target)] == [[], [RAW.encode()]]
    together(target, target_replica)


def test_one_migrate_command_moves_a_chain_under_writes(start):
    source, target, _, target_replica = nodes = cluster(start, 2, 2)
    with Router(nodes) as c, source.client() as writer:
        chain = Chain(c)
        open_slot(source, target, SLOT)
        chain.write(c)
        closing = chain.add_command(chain.now + HOUR)
        with delayed_migration(source, target, KEYS) as (migration, proxy):
            writer.send(*closing)
            wait_until_blocked(source, 2)
            proxy.release()
            assert [migration.read(), writer.read().code] == ["OK", "ASK"]
        assert c(*closing) == chain.now
        chain.write(c)
        for node in (target, source):
            order(node, "SETSLOT", SLOT, "NODE", id_of(target))
        agreed(nodes)
        chain.write(c)
        chain.check(c)
    together(target, target_replica)


@pytest.mark.parametrize("keys", [KEYS, KEYS[::-1]], ids=["source first", "source last"])
def test_writes_are_refused_while_a_chain_is_on_two_nodes(start, keys):
    source, target = nodes = cluster(start, 2)
    with Router(nodes) as c:
        chain = Chain(c)
        chain.write(c)
        open_slot(source, target, SLOT)
        for count, key in enumerate(keys[:-1], 1):
            assert call(source, *migrate_request(target.port, [key])) == "OK"
            with (target if RAW in keys[:count] else source).client() as node:
                for write in (["TS.ADD", RAW, chain.now + HOUR, 1], ["RENAME", RAW, RAW], ["EVAL", "return 1", 1, RAW]):
                    assert node.pipeline([["ASKING"], write])[1].code == "TRYAGAIN"
                assert node.pipeline([["ASKING"], ["EVAL", "#!lua flags=no-writes\nreturn 1", 1, RAW]])[1] == 1
            assert c("TS.GET", RAW)[0] == chain.now
        assert call(source, *migrate_request(target.port, keys[-1:])) == "OK"
        chain.write(c)
        chain.check(c)


def test_a_deleted_source_does_not_block_writes_during_a_migration(start):
    source, target = cluster(start, 2)
    with source.client() as c:
        Chain(c)
        assert c("DEL", RAW) == 1
        open_slot(source, target, SLOT)
        assert c("TS.ADD", KEYS[1], 5, 1) == 5


def test_a_write_waits_for_the_migration_of_an_indirect_destination(start):
    source, target = cluster(start, 2)
    with source.client() as writer:
        chain = Chain(writer)
        open_slot(source, target, SLOT)
        with delayed_migration(source, target, KEYS[-1:]) as (migration, proxy):
            writer.send(*chain.add_command(chain.now))
            wait_until_blocked(source, 2)
            proxy.release()
            assert [migration.read(), writer.read().code] == ["OK", "TRYAGAIN"]


def test_a_write_waits_until_a_forkless_snapshot_has_saved_a_large_destination(start):
    server = start({**FORKLESS, "slice-delay": HOLD_US})
    put_keys(server, 5000)
    with server.client() as c, server.client() as writer:
        execute(c, "TS.CREATE raw RETENTION 1;TS.CREATE all;TS.CREATERULE raw all AGGREGATION sum 1")
        c("EVAL", "for i = 1, 200000 do redis.call('ts.add', 'raw', i, math.sqrt(i)) end", 0)
        execute(c, "BGSAVE")
        writer.send("TS.ADD", "raw", 300000, 1)
        wait_until_blocked(server, 1)
        set_delay(c, 0)
        assert writer.read() == 300000
        assert stat(c, "total_forced_reads") == 0


@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("method", ["fork", "forkless"])
def test_rules_write_during_an_aof_rewrite_and_a_full_resync(start, method, preamble):
    server = primary(start, {**AOF, "snapshot-method": method, "aof-use-rdb-preamble": preamble})
    put_keys(server, 3000)
    with server.client() as c:
        chain = Chain(c)
        chain.write(c)
        hold_snapshot(server)
        assert "started" in c("BGREWRITEAOF")
        chain.write(c)
        hold_snapshot(server, False)
        wait_for(lambda: server.info("persistence")["aof_rewrite_in_progress"] == "0")
        assert server.info("persistence")["aof_last_bgrewrite_status"] == "ok"
        replica = replica_of(start, server)
        wait_for(lambda: chain.write(c, 5) or is_up(replica))
    together(server, replica)
    before = digest(server)
    restarted(server, signal.SIGKILL)
    assert digest(server) == before
    with server.client() as c:
        chain.write(c)
        chain.check(c)


def test_voters_with_io_threads_compute_the_same_rollups(start):
    servers = voter_group(start, {"io-threads": 2, "io-threads-always-active": "yes"})
    with servers[0].client() as c:
        assert c("CONSISTENCY", "QUORUM") == "OK"
        chain = Chain(c)
        chain.write(c)
        chain.check(c)
    together(*servers)


def test_a_writer_of_the_source_need_not_read_the_destinations(server, c):
    chain = Chain(c)
    assert c("ACL", "SETUSER", "sensor", "on", "nopass", "+@timeseries", "+eval", "~" + RAW, *("%W~" + key for key in KEYS[1:])) == "OK"
    with server.client() as sensor:
        assert sensor("AUTH", "sensor", "any") == "OK"
        chain.write(sensor)
        assert sensor("TS.CREATERULE", RAW, "other", "AGGREGATION", "sum", 10).code == "NOPERM"
        assert sensor("TS.GET", KEYS[1], "LATEST").code == "NOPERM"
    chain.check(c)


def test_a_chain_in_the_first_version_of_the_format_keeps_its_open_buckets(c):
    """The payloads are those of value_types.CHAIN: 10 and 20 in one hour, and 60 in the next."""
    for key, payload in json.loads(pathlib.Path(__file__).with_name("timeseries_chain_97dbeaef.json").read_text()).items():
        assert c("RESTORE", key, 0, bytes.fromhex(payload)) == "OK"
    execute(c, "TS.ADD k 9000000000 1")
    assert c("TS.RANGE", "k:month", "-", "+") == [[0, "30"]]
