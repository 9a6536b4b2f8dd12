# SPDX-License-Identifier: BSD-3-Clause
"""keel-backup run with wrong clocks, a full spool disk, lost snapshots, a second writer and an interrupted deletion."""
import os
import signal

import pytest

import backups
import keel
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
    (archive.location / "000001/expired").touch()  # as after an interrupted deletion
    (archive.location / "000001/log-0000000001").unlink()
    archive.command("verify")
    archive.run(server).wait_log("deleted timeline 1")
    assert {name[:6] for name in archive.objects()} == {"000002", "000003", "000004"}


def test_a_second_writer_of_another_server_exits(start, archive):
    production, staging = start(SERVER_CONFIG), start(SERVER_CONFIG)
    writer = archive.run(production)
    stray = archive.run(staging, wait=False)
    assert stray.wait_exit() == 3 and "another writer" in stray.log()
    keel.wait_for(lambda: "Snapshot %s/" % archive.objects("*/log-*")[-1][:6] in writer.log(), 60, what="a timeline after the stray one")
    moment = write(production)
    writer.stop()
    assert archive.try_restore() == (moment.data, None)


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
    archive.run(start(SERVER_CONFIG)).stop()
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
