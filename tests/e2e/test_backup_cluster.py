# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup archives and restores whole clusters, across failovers and resharding."""
import shutil

import pytest

import backups
import clusters
import group
import keel
from backups import SERVER_CONFIG, address, time_text
from clusters import id_of, order
from slot_migrations import SLOT, TAG, migrate, run

CONFIG = dict(SERVER_CONFIG, **{"shutdown-timeout": 0})


def restorable_time(archive):
    """A time that has all writes so far."""
    archive.wait_for()
    return archive.status()["newest"]


def slot_map(nodes):
    return sorted(line.slots for line in clusters.view(nodes[0]).values() if line.slots)


def key_count(nodes):
    return sum(run(node, "DBSIZE") for node in nodes)


def restore_cluster(start, archive, *target, kind="keel"):
    directory = archive.new_path()
    archive.command("restore", "--dir", directory, *target)
    nodes = [clusters.start_node(start, kind, {"dir": shard, "appendonly": "yes"}) for shard in sorted(directory.iterdir())]
    clusters.join(nodes)
    clusters.agreed(nodes)
    return nodes


@pytest.mark.parametrize("kind", clusters.KINDS)
def test_a_flushed_cluster_is_restored_in_place_and_as_a_new_cluster(start, archive, kind):
    nodes = clusters.cluster(start, 2, kinds=[kind], config=CONFIG)
    data = clusters.fill(nodes, 200, "snapshot:")
    writer = archive.run("--cluster", address(nodes[0]))
    data.update(clusters.fill(nodes, 200, "stream:"))
    moment = restorable_time(archive)
    run(nodes[0], "FLUSHALL")
    late = clusters.key_in(clusters.ranges(2)[1])
    backups.write(nodes[1], ["SET", late, 1], ["FLUSHALL"])

    archive.command("restore", "--before-flush", "--into", address(nodes[1]))
    assert not clusters.missing(nodes, data) and run(nodes[1], "GET", late) == b"1"
    writer.stop()
    restored = restore_cluster(start, archive, *(["--before-flush"] if kind == "keel" else ["--at", moment]), kind=kind)
    assert slot_map(restored) == slot_map(nodes)
    assert not clusters.missing(restored, data) and key_count(restored) == len(data) + (kind == "keel")
    assert not set(map(id_of, restored)) & set(map(id_of, nodes))

    shutil.rmtree(archive.location / "000002")
    assert "does not cover every shard" in archive.refusal("--at", moment)


def test_the_reset_of_a_removed_node_is_no_flush_of_the_cluster(start, archive):
    primary, = clusters.cluster(start, 1, config=CONFIG)
    spare = clusters.start_node(start, config=CONFIG)
    clusters.join([primary, spare])
    clusters.agreed([primary, spare])
    writer = archive.run("--cluster", address(primary))
    writer.wait_for_bases(2)
    writer.stop()
    primary_id = id_of(primary)
    with keel.stopped(primary):  # the spare keeps its replication history, as after the loss of its last slot
        order(spare, "REPLICATE", primary_id)
        order(spare, "RESET")
    writer = archive.run("--cluster", address(primary), wait=False)
    writer.wait_log("has left the cluster|FLUSHALL")
    writer.stop()
    assert "FLUSHALL" not in archive.command("list").stdout


def test_a_flush_is_undone_in_some_shards_only_if_the_others_had_none(start, archive):
    nodes = clusters.cluster(start, 2, config=CONFIG)
    data = clusters.fill(nodes, 20)
    permissions = "+psync +replconf +info +time +cluster|nodes +cluster|info +cluster|getslotmigrations"  # as in earlier guides
    for node in nodes:
        assert run(node, "ACL", "SETUSER", "backup", "on", ">secret", *permissions.split()) == "OK"
    archive.run("--cluster", address(nodes[0]), "--user", "backup", "--pass", "secret")
    undo = ["restore", "--before-flush", "--into", address(nodes[0])]
    run(nodes[0], "FLUSHALL")
    assert "only 1 of 2 shards" in archive.command(*undo).stderr
    assert not clusters.missing(nodes, data)
    backups.write(nodes[1], ["ACL", "SETUSER", "backup", "-psync"], ["CLIENT", "KILL", "TYPE", "replica"])
    for node in nodes:
        run(node, "FLUSHALL")
    assert "lacks the latest writes of " + address(nodes[1]) in archive.command(*undo, status=1).stderr


def test_it_follows_a_failover_and_a_new_shard(start, archive):
    nodes = clusters.cluster(start, 2, 1, config=CONFIG)
    old, other, new = nodes
    writer = archive.run("--cluster", address(old))
    first = clusters.fill(nodes, 100, TAG)
    first_time = restorable_time(archive)
    group.together(old, new)
    order(new, "FAILOVER")
    keel.wait_for(lambda: old.info("replication")["role"] == "slave")

    added = clusters.start_node(start, config=CONFIG)
    nodes.append(added)
    clusters.join(nodes)
    clusters.agreed(nodes)
    migrate(new, added)
    clusters.agreed(nodes)
    second = dict(first, **clusters.fill(nodes, 100))
    archive.wait_for()
    writer.stop()

    restored = restore_cluster(start, archive)
    assert slot_map(restored) == slot_map(nodes) and len(restored) == 3
    assert not clusters.missing(restored, second) and key_count(restored) == len(second)
    assert "Keys loaded: 200" in archive.command("verify", "--load").stdout
    standalone = start()
    archive.command("restore", "--at", first_time, "--into", address(standalone))
    assert run(standalone, "DBSIZE") == len(first)


def test_a_time_inside_a_slot_migration_is_refused_but_keys_can_be_restored_into_one(start, archive):
    nodes = source, target = clusters.cluster(start, 2, config=CONFIG)
    writer = archive.run("--cluster", address(source))
    data = clusters.fill(nodes, 10, TAG)
    before = restorable_time(archive)
    moved, deleted = list(data)[:2]
    order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
    order(source, "SETSLOT", SLOT, "MIGRATING", id_of(target))
    assert run(source, "MIGRATE", "127.0.0.1", target.port, moved, 0, 60000) == "OK"
    inside = backups.now()
    assert run(source, "DEL", deleted) == 1
    output = archive.command("restore", "--at", before, "--into", address(source)).stdout
    assert "Keys restored: 1\nExisting keys kept: 9" in output and run(target, "DBSIZE") == 2

    assert run(source, "MIGRATE", "127.0.0.1", target.port, "", 0, 60000, "KEYS", *list(data)[2:]) == "OK"
    for node in (target, source):
        order(node, "SETSLOT", SLOT, "NODE", id_of(target))
    archive.wait_for()
    writer.stop()
    error = archive.refusal("--at", time_text(inside))
    assert "slots were migrating" in error
    earlier, later = backups.nearest_times(error)
    for moment in (earlier, later):
        assert "Existing keys kept: 10" in archive.command("restore", "--at", time_text(moment), "--into", address(source)).stdout
    archive.command("restore", "--at", time_text(inside), "--timeline", 1, "--dir", archive.new_path())


@pytest.mark.parametrize("kind, is_migrating", [("keel", False), ("keel", True), ("redis", False), ("redis", True)])
def test_an_empty_slot_that_is_left_open_does_not_block_restores(start, archive, kind, is_migrating):
    nodes = source, target = clusters.cluster(start, 2, kinds=[kind], config=CONFIG)
    order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
    if is_migrating:
        order(source, "SETSLOT", SLOT, "MIGRATING", id_of(target))
    archive.run("--cluster", address(source))
    data = clusters.fill(nodes, 50)
    moment = restorable_time(archive)
    for node in nodes:
        run(node, "FLUSHALL")
    archive.command("restore", "--at", moment, "--into", address(source))
    assert not clusters.missing(nodes, data) and key_count(nodes) == len(data)
    run(source, "FLUSHALL")
    archive.command("restore", "--before-flush", "--into", address(source))
    assert not clusters.missing(nodes, data)


def write_to_importing_slot(node, key, database=0):
    with node.client() as c:
        assert c.pipeline([["SELECT", database], ["ASKING"], ["SET", key, 1]]) == ["OK"] * 3


def assert_now_is_inside_a_migration(archive):
    restore = ["restore", "--dry-run", "--dir", archive.new_path(), "--at", time_text(backups.now())]
    keel.wait_for(lambda: "slots were migrating" in archive.command(*restore, status=1).stderr, 60)


@pytest.mark.parametrize("database", [0, 1])
def test_an_importing_slot_with_keys_counts_as_a_migration(start, archive, database):
    nodes = source, target = clusters.cluster(start, 2, config=dict(CONFIG, **{"cluster-databases": 2}))
    data = clusters.fill(nodes, 10, TAG)
    order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
    archive.run("--cluster", address(source))
    write_to_importing_slot(target, TAG + "invisible", database)
    assert_now_is_inside_a_migration(archive)
    order(target, "SETSLOT", SLOT, "STABLE")
    destination = start()
    done = archive.command("restore", "--at", restorable_time(archive), "--into", address(destination))
    assert "skipped 1 keys of database %d in slots that their shard did not own" % database in done.stderr
    assert run(destination, "DBSIZE") == len(data)


def test_an_emptied_slot_counts_as_a_migration_if_its_target_has_no_slots(start, archive):
    nodes = source, target = [*clusters.cluster(start, 1, config=CONFIG), clusters.start_node(start, config=CONFIG)]
    clusters.join(nodes)
    archive.run("--cluster", address(source))
    order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
    order(source, "SETSLOT", SLOT, "MIGRATING", id_of(target))
    write_to_importing_slot(target, TAG + "visible")
    assert_now_is_inside_a_migration(archive)
    assert_now_is_inside_a_migration(archive)  # also after the SETSLOT in the stream


@pytest.mark.parametrize("kind", clusters.KINDS)
def test_keys_in_the_slot_of_another_shard_do_not_displace_its_keys(start, archive, kind):
    nodes = source, target = clusters.cluster(start, 2, kinds=[kind], config=CONFIG)
    data = clusters.fill(nodes, 10, TAG)

    def leave_key(name):
        order(target, "SETSLOT", SLOT, "IMPORTING", id_of(source))
        write_to_importing_slot(target, TAG + name)
        order(target, "SETSLOT", SLOT, "STABLE")

    leave_key("in the snapshot")
    writer = archive.run("--cluster", address(source))
    leave_key("in the stream")
    moment = restorable_time(archive)
    writer.stop()
    restored = restore_cluster(start, archive, "--at", moment, kind=kind)
    assert slot_map(restored) == slot_map(nodes)
    assert not clusters.missing(restored, data) and key_count(restored) == len(data)
    warning = archive.command("restore", "--at", moment, "--dir", archive.new_path(), "--dry-run").stderr
    assert "skipped up to 2 keys in slots that shard-2 did not own" in warning and "shard-1" not in warning


def test_the_files_of_a_shard_are_removed_before_the_next_is_loaded(start, archive, tmp_path):
    nodes = clusters.cluster(start, 2, config=CONFIG)
    archive.run("--cluster", address(nodes[0])).stop()
    program = tmp_path / "server"
    program.write_text('#!/bin/sh\necho ../* >> %s/listings\nexec %s "$@"\n' % (tmp_path, keel.BINARY))
    program.chmod(0o700)
    archive.command("verify", "--load", "--server-program", program)
    assert (tmp_path / "listings").read_text() == "../shard-1 ../shard-2\n../shard-2\n"


def test_history_follows_a_key_to_another_shard_and_each_shard_gets_an_rdb_file(start, archive, tmp_path):
    nodes = source, target = clusters.cluster(start, 2, config=CONFIG)
    writer = archive.run("--cluster", address(source))
    data = clusters.fill(nodes, 50)
    key = TAG + "k"
    backups.write(source, ["SET", key, 1])
    migrate(source, target)
    clusters.agreed(nodes)
    archive.wait_for()
    backups.write(target, ["INCR", key])
    backups.write(target, ["DEL", key])
    archive.wait_for()
    writer.stop()
    events = backups.history(archive, key)
    first, last = events[0], events[-1]
    assert first.command.startswith("SET") and last.command.startswith("DEL") and first.timeline != last.timeline
    assert [event.kind for event in events if event.timeline == first.timeline] == ["changed", "deleted"]
    archive.command("restore", *last.restore, "--match", key, "--into", address(source))
    assert run(target, "GET", key) == b"2"

    archive.command("restore", "--rdb", tmp_path / "dump.rdb")
    shards = [start({"dir": tmp_path, "dbfilename": "dump-shard-%d.rdb" % number}) for number in (1, 2)]
    assert key_count(shards) == len(data) and run(shards[0], "DBSIZE") == run(source, "DBSIZE")
