# SPDX-License-Identifier: BSD-3-Clause
"""Cold values in snapshots, the AOF, replication, slot migrations and backups."""
import signal

import pytest

import aof
import backups
import clusters
import group
import levels
import migrations
import slot_migrations
from keel import SEED, both_snapshot_methods, fork_only, keel_only, plain_only, wait_for
from resp import Client
from slicing import HOLD_US, finish_snapshot, load_into, set_delay, stat, wait_for_blocked
from slot_migrations import SLOT
from test_replication_ipv6 import start_group
from test_snapshot_model import FAMILIES, commands, take
from test_verify import check as verify, verdicts, wait_online
from test_voters import promote
from tiers import (ALWAYS, LOG, MB, ROOMY, check, configure, cool_all, corrupt, document, held_reads, is_ioerr, key, noise, start_limited,
                   tier_of, wait_until_settled, write)

pytestmark = keel_only

NUMBERS = range(4000)  # with noise(), four times the memory of start_limited()
PATIENT = {"cluster-node-timeout": 60_000}  # DEBUG DIGEST and cool_all() block the event loop


def assert_loaded_into_the_tier(c):
    assert stat(c, "tier_disk_keys") > len(NUMBERS) / 2
    assert stat(c, "used_memory_peak") < len(NUMBERS) * len(noise(0))  # buffers add several megabytes to maxmemory


@pytest.mark.parametrize("mode, value", [("compress", document), ("disk", noise)])
def test_a_snapshot_keeps_its_moment_during_overwrites(start, server, snapshot_method, mode, value):
    """The overwrites are larger than the log, so they need the segments that the snapshot reads."""
    cold = start_limited(start, {"tier-mode": mode, "tier-max-size": "32mb", "rdb-key-save-delay": 100}, megabytes=3)
    with cold.client() as c:
        write(c, NUMBERS, value)
        assert stat(c, "tier_cooled_values") > 0
        c("BGSAVE")
        for version in (1, 2):
            write(c, NUMBERS, value, version)
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
        check(c, NUMBERS, value, 2)
    load_into(server, cold.file("dump.rdb"))
    with server.client() as c:
        check(c, NUMBERS, value)


def test_values_change_tiers_during_a_forkless_snapshot(start, server):
    cold = start({**ROOMY, "snapshot-method": "forkless"})
    with cold.client() as c:
        write(c, NUMBERS, document)
        before = c("DEBUG", "DIGEST")
        cool_all(c)
        check(c, range(500), document)
        set_delay(c, HOLD_US)
        c("BGSAVE")
        requests = [["GET"], ["APPEND", "x"], ["DEL"], ["SET", "new"], ["EXPIRE", 9000], ["MOVE", 1], ["RENAME", "renamed"]]
        c.pipeline([command, key(n), *rest] for n, (command, *rest) in zip(range(250, 950), requests * 100))
        cool_all(c)
        assert stat(c, "rdb_bgsave_in_progress") == 1
        set_delay(c, 0)
        assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
    assert load_into(server, cold.file("dump.rdb")) == before


def test_random_commands_do_not_change_a_forkless_snapshot(start, server):
    cold = start({**ALWAYS, "tier-mode": "compress", "snapshot-method": "forkless", "proto-max-bulk-len": "1mb"})
    source = commands(SEED, FAMILIES)
    with cold.client() as c:
        for _ in range(40):
            c.pipeline([["SELECT", 0], ["DEBUG", "POPULATE", 300], ["CONFIG", "SET", "slice-delay", HOLD_US]])
            before = c("DEBUG", "DIGEST")
            batch = [request for request in take(source, 12) if request[0].upper() != b"FLUSHALL"]  # it cancels the save
            c.pipeline([["BGSAVE"], *batch, ["CONFIG", "SET", "slice-delay", 0]])
            assert finish_snapshot(c)["rdb_last_bgsave_status"] == "ok"
            assert load_into(server, cold.file("dump.rdb")) == before, batch


@both_snapshot_methods
def test_clients_are_served_while_a_snapshot_waits_for_the_disk(start):
    with start(ROOMY).client() as c:
        write(c, range(100))
        cool_all(c)
        assert c("DEBUG", "TIER-FAULT", "READ-DELAY", 600_000) == "OK"
        c("BGSAVE")
        write(c, range(50, 150), version=1)
        check(c, range(50, 150), version=1)
        assert stat(c, "rdb_bgsave_in_progress") == 1
        assert c("DEBUG", "TIER-FAULT", "RESET") == "OK"


def test_a_restart_fills_a_new_log(start):
    server = start_limited(start)
    with server.client() as c:
        write(c, NUMBERS)
    aof.crash(server)
    with server.client() as c:
        assert c("DBSIZE") == server.size(LOG) == 0
        write(c, NUMBERS, version=1)
        assert c("SAVE") == "OK"
    aof.crash(server)
    with server.client() as c:
        assert_loaded_into_the_tier(c)
        check(c, NUMBERS, version=1)


@both_snapshot_methods
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_an_aof_rewrite_and_a_restart(start, preamble):
    server = start_limited(start, {"appendonly": "yes", "appendfsync": "no", "aof-use-rdb-preamble": preamble})
    with server.client() as c:
        assert c("JSON.SET", "json", "$", document(0)) == "OK"
        write(c, NUMBERS)
        c("BGREWRITEAOF")
        c.pipeline([["JSON.NUMINCRBY", "json", "$.version", 1], *(["APPEND", key(n), "x"] for n in range(300))])
        aof.rewritten(server)
    with server.restart().client() as c:
        assert_loaded_into_the_tier(c)
        assert c("JSON.GET", "json", "$.version") == b"[1]"
        check(c, NUMBERS, lambda n, _: noise(n) + (b"x" if n < 300 else b""))


@pytest.mark.parametrize("method, load, ignores_maxmemory", [pytest.param("fork", "disabled", "yes", marks=fork_only),
                                                             ("forkless", "swapdb", "no")])
def test_replicas_have_their_own_tiers(start, method, load, ignores_maxmemory):
    primary = start_limited(start, {"snapshot-method": method})
    replica = start_limited(start, {"repl-diskless-load": load, "replica-ignore-maxmemory": ignores_maxmemory})
    with primary.client() as c, replica.client() as r:
        write(c, NUMBERS)
        write(r, range(3000, 5000), version=9)
        assert r("DEBUG", "TIER-FAULT", "WRITE-DELAY", 2) == r("REPLICAOF", "127.0.0.1", primary.port) == "OK"
        plain = group.replica_of(start, primary)
        group.linked(replica, plain)
        assert_loaded_into_the_tier(r)
        c.pipeline(["APPEND", key(n), "x"] for n in range(1500))
        group.together(primary, replica, plain)
        wait_until_settled(r)
        assert r("DBSIZE") == len(NUMBERS) and group.syncs(primary)[0] == 2
        assert plain.info("tier")["tier_cooled_values"] == "0"


def test_a_full_resync_begins_while_the_replica_cools_values(start):
    """The child process that checks the snapshot must not wait for the tier's threads, which it lacks."""
    primary, replica = start(ROOMY), start(ROOMY)
    with primary.client() as c, replica.client() as r:
        write(c, range(10))
        limit = stat(r, "used_memory") + 4 * MB
        write(r, range(3000), version=9)
        assert r.pipeline([["DEBUG", "TIER-FAULT", "WRITE-DELAY", 500], ["CONFIG", "SET", "maxmemory", limit],
                           ["REPLICAOF", "127.0.0.1", primary.port]]) == ["OK"] * 3
        group.together(primary, replica)


@fork_only
def test_the_stream_that_a_replica_buffers_in_a_full_resync_does_not_count_for_maxmemory(start):
    def counted_bytes():
        info = replica.info("memory")
        return int(info["used_memory"]) - int(info["mem_not_counted_for_evict"])

    primary = start({**ROOMY, "rdb-key-save-delay": 100_000})
    with primary.client() as c:
        write(c, range(3000))
        replica = group.replica_of(start, primary, ROOMY)
        replica.wait_log("receiving a snapshot")
        before = counted_bytes()
        for count in range(1, 121):
            assert c("SET", "large", noise(count, size=70_000)) == "OK"
            wait_for(lambda: int(replica.info("memory")["mem_replica_full_sync_buffer"]) >= count * 70_000, pause=0.001)
        assert counted_bytes() - before < 2 * MB


def test_a_replica_serves_reads_while_its_stream_waits_for_a_value(start):
    primary = start({**ROOMY, "repl-ping-replica-period": 9000})
    replica = group.replica_of(start, primary, ROOMY)
    wait_online(primary, replica)
    with primary.client() as c, replica.client() as r:
        write(c, range(2))
        group.together(primary, replica)
        position = group.position(primary)
        cool_all(c)
        check(c, range(2))
        assert group.position(primary) == position
        cool_all(r)
        check(r, [1])
        with held_reads(r):
            c("APPEND", key(0), "x")
            assert c("WAIT", 1, 100) == 0
            check(r, [1])
        group.together(primary, replica)


def test_a_replica_loads_the_values_of_a_long_transaction_without_blocking(start):
    primary = start(ROOMY)
    replica = group.replica_of(start, primary, ROOMY)
    with primary.client() as c, replica.client() as r:
        write(c, range(1000), document)
        group.together(primary, replica)
        cool_all(r)
        c.pipeline([["MULTI"], *(["APPEND", key(n), "x"] for n in range(1000)), ["EXEC"]])
        assert c("WAIT", 1, 0) == 1
        assert stat(r, "tier_disk_reads") > 0 and stat(r, "tier_blocking_reads") == 0
        group.together(primary, replica)


@plain_only
def test_verify_compares_across_tiers(start):
    primary = start(ALWAYS)
    with primary.client() as c:
        slot_migrations.put_all_types(c)
    for config in (ROOMY, {**ALWAYS, "tier-mode": "compress"}):
        wait_online(primary, group.replica_of(start, primary, config))
    assert verdicts(verify(primary)) == ["equal", "equal"]


def test_voters_keep_acknowledged_writes(start):
    primary, successor, other = levels.voter_group(start, ALWAYS)
    with primary.client() as c:
        assert c.pipeline([["INCR", "n"]] * 50)[-1] == 50
        assert c("WAIT", 2, 0) == 2
    primary.kill(signal.SIGKILL)
    promote(successor)
    group.together(successor, other)
    with successor.client() as c:
        assert (tier_of(c, "n"), c("INCR", "n")) == ("disk", 51)


@plain_only
def test_replication_over_ipv6(start):
    primary, replica = start_group(start, 1, ALWAYS)
    with Client(primary.port, host="::1") as c, Client(replica.port, host="::1") as r:
        write(c, range(10))
        group.together(primary, replica)
        check(r, range(10))
        assert stat(r, "tier_disk_hits") == 10


def migrate_key_by_key(source, target):
    migrations.open_slot(source, target, SLOT)
    while slot_migrations.stored(source):
        keys = clusters.ask(source, "GETKEYSINSLOT", SLOT, 100)
        assert levels.call(source, *migrations.migrate_request(target.port, keys)) == "OK"
    for node in (target, source):
        clusters.order(node, "SETSLOT", SLOT, "NODE", clusters.id_of(target))


@plain_only
@pytest.mark.parametrize("migrate", [slot_migrations.migrate, migrate_key_by_key])
def test_a_slot_larger_than_memory_moves(start, migrate):
    source, target = clusters.cluster(start, 2, config={**ROOMY, **PATIENT})
    with source.client() as s, target.client() as t:
        for c in (s, t):
            configure(c, "maxmemory", stat(c, "used_memory") + 6 * MB)
        slot_migrations.put_all_types(s)
        write(s, NUMBERS)
        before = s("DEBUG", "DIGEST")
        cool_all(s)
        migrate(source, target)
        assert stat(t, "tier_disk_keys") > len(NUMBERS) / 2
        assert t("DEBUG", "DIGEST") == before
        wait_for(lambda: stat(s, "tier_disk_keys") == 0)


@plain_only
@pytest.mark.parametrize("is_compressible", [False, True])
def test_a_target_without_a_tier_refuses_a_cold_slot_that_cannot_fit(start, is_compressible):
    source, target = clusters.cluster(start, 2, config={**ROOMY, **PATIENT, "maxmemory-policy": "allkeys-lru"})
    with source.client() as s, target.client() as t:
        if is_compressible:
            slot_migrations.put_keys(source, len(NUMBERS), "v" * (12 * MB // len(NUMBERS)))
        else:
            write(s, NUMBERS)
        cool_all(s)
        slot_migrations.put_keys(target, 1000, "v" * 1000, prefix="{a}")
        configure(t, "tier-mode", "off", "maxmemory", stat(t, "used_memory") + 4 * MB)
        slot_migrations.begin(source, target)
        job = slot_migrations.wait_state(source, "failed")
        assert (s("DBSIZE"), t("DBSIZE")) == (len(NUMBERS), 1000)
        assert "the slots need about" in job["message"]


@plain_only
def test_a_slot_with_an_unreadable_value_stays(start):
    source, target = clusters.cluster(start, 2, config={**ALWAYS, **PATIENT})
    with source.client() as c:
        write(c, range(10))
        corrupt(source, key(0))
        slot_migrations.begin(source, target)
        slot_migrations.wait_state(source, "failed")
        slot_migrations.wait_state(target, "failed", "cancelled")
        assert is_ioerr(c(*migrations.migrate_request(target.port, [key(1), key(0)])))
        assert c("DBSIZE") == 10
        check(c, range(1, 10))


def test_a_waiting_write_does_not_run_on_a_demoted_primary(start):
    old, new = start(ALWAYS), start({"repl-diskless-sync-delay": 9000})
    with old.client() as c, old.client() as writer:
        write(c, [0])
        with held_reads(c):
            writer.send("APPEND", key(0), "x")
            wait_for_blocked(c, 1)
            assert c("REPLICAOF", "127.0.0.1", new.port) == "OK"
        assert writer.read().code in ("READONLY", "UNBLOCKED")
        check(c, [0])


@plain_only
def test_a_backup_is_restored_into_a_tier(start, archive):
    source, target = start_limited(start), start_limited(start)
    with source.client() as c:
        write(c, NUMBERS)
        writer = archive.run(source)
        c("APPEND", key(0), "x")
    writer.stop()
    archive.command("restore", "--into", backups.address(target))
    assert group.digest(target) == group.digest(source)


@plain_only
def test_a_promotion_reads_the_values_of_the_pending_stream_in_parallel(start):
    primary, replica = start(ROOMY), start(ROOMY)
    with primary.client() as p, replica.client() as r:
        write(p, range(1000))
        r("REPLICAOF", "127.0.0.1", primary.port)
        wait_for(lambda: replica.info("replication").get("master_link_status") == "up")
        assert p.pipeline([["SET", "k", 1], ["WAIT", 1, 0]]) == ["OK", 1]
        cool_all(r)
        received, offset = stat(r, "total_net_repl_input_bytes"), stat(p, "master_repl_offset")
        r("DEBUG", "TIER-FAULT", "READ-DELAY", 600_000)
        p.pipeline(["APPEND", key(n), "x"] for n in range(1000))
        wait_for(lambda: stat(r, "total_net_repl_input_bytes") - received >= stat(p, "master_repl_offset") - offset)
        r.pipeline([["DEBUG", "TIER-FAULT", "READ-DELAY", 1], ["REPLICAOF", "NO", "ONE"]])
        # Serial reads wait once for each value that was not read ahead. For parallel ones, the count depends on the scheduler.
        assert stat(r, "tier_blocking_reads") < 1000 // 2
        assert r("DEBUG", "DIGEST") == p("DEBUG", "DIGEST")
