# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup run with wrong clocks, a full spool disk, lost snapshots, a second writer and an unrelated server."""
import os
import shutil
import signal
import socket

import pytest

import backups
import clusters
import group
import keel
import sentinels
import surroundings
from backups import SERVER_CONFIG, address, time_text, write
from slot_migrations import run
from surroundings import Clock, SmallDisk

DAY = 86400


def test_a_clock_that_is_briefly_ahead_does_not_claim_the_skipped_time(start, archive):
    clock = Clock()
    server = start(SERVER_CONFIG, surroundings=[clock])
    writer = archive.run(server)
    for bases, step in ((2, DAY), (3, -DAY)):
        clock.jump(step)
        writer.wait_for_bases(bases)
    moment = write(server)
    writer.stop()
    archive.check(moment)
    assert archive.status()["timeline"] == "3"
    assert "gap" in archive.refusal("--at", time_text(backups.now() + 3600_000))


def test_retention_keeps_new_data_of_a_server_whose_clock_is_behind(start, archive):
    clock = Clock()
    server = start(SERVER_CONFIG, surroundings=[clock])
    writer = archive.run(server)
    for bases, step in ((2, -30 * DAY), (3, 10 * DAY), (4, 20 * DAY)):
        clock.jump(step)
        writer.wait_for_bases(bases)
    writer.stop()
    archive.command("verify")
    assert archive.command("prune", "--keep", "7d").stdout == "Objects deleted: 0\n"
    assert {name[:6] for name in archive.objects()} == {"000001", "000002", "000003", "000004"}


def test_a_second_writer_of_another_server_exits(start, archive):
    production, staging = start(SERVER_CONFIG), start(SERVER_CONFIG)
    writer = archive.run(production)
    stray = archive.run(staging, "--accept-new-source", wait=False)
    assert stray.wait_exit() == 3 and "another writer" in stray.log()
    keel.wait_for(lambda: "Snapshot %s/" % archive.objects("*/log-*")[-1][:6] in writer.log(), 60, what="a timeline after the stray one")
    moment = write(production)
    writer.stop()
    assert archive.try_restore() == (moment.data, None)


def assert_refused(archive, *source):
    names = archive.objects()
    stray = archive.run(*source, "--keep", "10ms", wait=False)
    keel.wait_for(lambda: not stray.alive() or "Archiving" in stray.log(), 60, what="a decision")
    assert "Archiving" not in stray.log()
    assert stray.wait_exit() == 3 and "--accept-new-source" in stray.log()
    assert archive.objects() == names


def test_an_unrelated_server_is_refused_unless_told(start, archive):
    first, second = start(SERVER_CONFIG), start(SERVER_CONFIG)
    writer = archive.run(first, "--base-interval", "50ms")
    writer.wait_for_bases(3)
    before = write(first)
    writer.stop()
    assert_refused(archive, second)
    assert archive.try_restore() == (before.data, None)
    archive.run(second, "--accept-new-source").stop()
    archive.run(second).stop()
    archive.check(before)
    assert_refused(archive, first)


def move_to_machine(archive, name, variable=None):
    def rename_machine():
        surroundings._enter_namespace(surroundings.CLONE_NEWUTS)
        socket.sethostname(name)

    surroundings._skip_unless_allowed("a host name of the test's own", rename_machine)
    archive.before_exec = rename_machine
    archive.environment = {key: value for key, value in archive.environment.items() if not key.startswith(("KUBERNETES_", "ECS_"))}
    if variable:
        archive.environment[variable] = "set"


def test_the_same_loopback_address_on_another_machine_is_refused(start, archive):
    move_to_machine(archive, "production")
    server = start(SERVER_CONFIG)
    archive.run(server).stop()
    group.restarted(server, signal.SIGKILL)
    move_to_machine(archive, "staging")
    assert_refused(archive, server)
    move_to_machine(archive, "production")
    archive.run(server).stop()


@pytest.mark.parametrize("old, new, variable", [("keel-5d4f8-x7k2p", "keel-5d4f8-b9qzw", "KUBERNETES_SERVICE_HOST"),
                                                ("ip-10-0-0-1", "ip-10-0-0-2", "ECS_CONTAINER_METADATA_URI_V4"),
                                                ("3f2a9c01b7de", "a81c44e0f925", None)])
def test_a_sidecar_continues_when_it_is_replaced_with_its_server(start, archive, old, new, variable):
    move_to_machine(archive, old, variable)
    server = start(SERVER_CONFIG)
    archive.run(server).stop()
    group.restarted(server, signal.SIGKILL)
    move_to_machine(archive, new, variable)
    archive.run(server).stop()


def test_an_archive_of_f4801fab_is_continued_after_sentinel_has_replaced_its_server(start, archive):
    shutil.copytree(os.path.join(keel.ROOT, "tests/e2e/backup_f4801fab/plain"), archive.location)
    server, other = start(SERVER_CONFIG), start(SERVER_CONFIG)
    first, second = (["--sentinel", address(sentinels.start_sentinel(start, "keel", sentinels.address_of(one))), "--name", "group"]
                     for one in (server, other))
    writer = archive.run(*first, wait=False)
    writer.wait_for_bases()
    writer.stop()
    assert "did not record the configured addresses" in writer.log()
    assert_refused(archive, *second)


def test_a_restart_or_a_failover_while_it_was_stopped_is_accepted(start, archive):
    old, new, last = sentinels.start_servers(start, "keel", 3, SERVER_CONFIG)
    archive.run(old).stop()
    group.together(old, new)
    run(new, "REPLICAOF", "NO", "ONE")
    archive.run(new, last).stop()  # known by its previous replication ID
    for server in (old, new):
        server.kill(signal.SIGKILL)
    write(last, ["REPLICAOF", "NO", "ONE"], ["DEBUG", "CHANGE-REPL-ID"])
    writer = archive.run(last)  # known only as a configured address
    moment = write(last)
    writer.stop()
    archive.check(moment)


def test_a_cluster_is_recognized_through_another_node(start, archive):
    config = dict(SERVER_CONFIG, **{"shutdown-timeout": 0})
    nodes, others = clusters.cluster(start, 2, config=config), clusters.cluster(start, 1, config=config)
    archive.run("--cluster", address(nodes[0])).stop()
    nodes.append(clusters.start_node(start, config=config))
    clusters.join(nodes)
    clusters.agreed(nodes)
    archive.run("--cluster", address(nodes[2])).stop()
    assert_refused(archive, "--cluster", address(others[0]))


def test_max_age_and_server_program_take_effect(start, archive):
    archive.run(start(SERVER_CONFIG)).stop()
    archive.command("status", "--max-age", "1d")
    keel.wait_for(lambda: archive.command("status", "--max-age", "10ms", status=None).returncode == 1)
    archive.command("verify", "--load", "--server-program", keel.BINARY)
    assert "/bin/false cannot load" in archive.command("verify", "--load", "--server-program", "/bin/false", status=1).stderr


def test_a_second_primary_is_reported(start, archive):
    first, second = start(SERVER_CONFIG), start(SERVER_CONFIG)
    archive.run(first, second).wait_log(address(second) + " is also a primary")


def test_a_new_snapshot_is_taken_on_request_and_when_all_are_lost(start, archive):
    def remove_bases():
        for name in archive.objects("000001/base-*"):
            (archive.location / name).unlink(missing_ok=True)

    server = start(SERVER_CONFIG)
    writer = archive.run(server, "--keep", "5s")
    writer.process.send_signal(signal.SIGHUP)
    writer.process.send_signal(signal.SIGUSR1)
    writer.wait_for_bases(2)
    remove_bases()
    writer.wait_for_bases(3)
    moment = write(server)
    writer.stop()
    archive.check(moment)
    archive.run(start(SERVER_CONFIG), "--accept-new-source").stop()
    remove_bases()
    assert "is missing" in archive.command("verify", status=1).stderr


def test_uploads_resume_after_an_outage_that_filled_the_spool_disk(start, archive):
    server = start(SERVER_CONFIG, surroundings=[SmallDisk(5)])
    assert "less than --spool-size" in archive.command("run", "--server", address(server), "--spool-dir", server.dir, status=1).stderr
    writer = archive.run(server, "--spool-dir", server.dir, "--spool-size", "8mb")
    timeline, away = archive.location / "000001", archive.new_path()
    with keel.stopped(writer.process):
        timeline.rename(away)
        timeline.touch()
    moment = write(server, *(["SET", "key", os.urandom(50_000)] for _ in range(140)))
    writer.wait_log("the disk of --spool-dir is full")
    with keel.stopped(writer.process):
        timeline.unlink()
        away.rename(timeline)
    archive.wait_for(moment)
    archive.check(moment)


@keel.keel_only
@pytest.mark.parametrize("persistence", [{"save": "3600 1"}, {"appendonly": "yes"}])
def test_a_stalled_snapshot_does_not_keep_the_server_from_saving(start, persistence):
    server = start(dict(SERVER_CONFIG, rdbcompression="no", **persistence))
    run(server, "DEBUG", "POPULATE", 300, "key", 100_000)
    with server.connect(receive_buffer=4096) as stalled:
        stalled.sendall(b"REPLCONF capa eof capa keel-backup rdb-only 1\r\n")
        assert stalled.recv(5) == b"+OK\r\n"
        stalled.sendall(b"PSYNC ? -1\r\n")
        server.wait_log("Background RDB transfer terminated")
        assert run(server, "SAVE") == "OK"
        assert "Snapshot sent" not in server.log() and "Disconnecting" not in server.log()
