# SPDX-License-Identifier: BSD-3-Clause
"""Daily, weekly and monthly retention, `prune`, expiry markers, a full disk, and the archives of an earlier release."""
import contextlib
import datetime
import os
import re
import secrets
import shutil
import signal

import pytest

import backups
import clusters
import group
import keel
from backups import SERVER_CONFIG, address, write
from s3_servers import MockS3, error
from surroundings import Clock, SmallDisk

CALENDAR = ["--keep", "36h", "--keep-daily", 4, "--keep-weekly", 3, "--keep-monthly", 3]


class Days:
    """Moves the servers and keel-backup to noon of days in 2031, and takes a snapshot on each, with the date in the key `day`."""

    def __init__(self, start, archive, shards=0):
        self._clocks = [Clock() for _ in range(shards or 1)]
        self._archive = archive
        self.servers = [clusters.start_node(start, config=dict(SERVER_CONFIG, **{"shutdown-timeout": 0}), surroundings=[clock]) if shards
                        else start(SERVER_CONFIG, surroundings=[clock]) for clock in self._clocks]
        self.source = ["--cluster" if shards else "--server", address(self.servers[0])]
        self.keys = ["day"]
        archive.environment.update(self._clocks[0].environment)

    def move_to(self, date):
        noon = datetime.datetime.fromisoformat("2031-%sT12:00Z" % date).timestamp()
        step = round(noon - backups.now() / 1000) - self._clocks[0].ahead
        for clock in self._clocks:
            clock.jump(step)

    def back_up(self, *dates):
        for date in dates:
            self.move_to(date)
            for server, key in zip(self.servers, self.keys):
                write(server, ["SET", key, date])
            writer = self._archive.run(*self.source, "--interval", "100ms", "--base-interval", "12h", "--keep", "1000d", wait=False)
            writer.wait_for_bases(len(self.servers))
            writer.stop()


def snapshot_dates(archive):
    return " ".join(re.findall(r"snapshot at 2031-(\d\d-\d\d)", archive.command("list", status=None).stdout))


def restorable_dates(archive):
    """Restores the beginning of each restorable range."""
    starts = re.findall(r"restorable: (\S+) to", archive.command("list").stdout)
    for start in starts:
        data, message = archive.try_restore("--at", start)
        assert message is None and start[5:10] in repr(data)
    return " ".join(start[5:10] for start in starts)


def flip_last_byte(path):
    content = path.read_bytes()
    path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))


def test_prune_keeps_daily_weekly_and_monthly_snapshots(start, archive):
    archive.encrypt()
    days = Days(start, archive)
    days.back_up("01-10", "01-20", "02-03", "02-05")
    group.restarted(days.servers[0], signal.SIGKILL)
    days.back_up("02-12", "02-13", "03-01", "03-02", "03-03", "03-04", "03-05", "03-06")
    names = archive.objects()
    preview = archive.command("prune", *CALENDAR, "--dry-run").stdout
    assert re.findall(r"delete snapshot at 2031-(.....)", preview) == ["01-20", "02-05", "02-13", "03-02"]
    assert archive.objects() == names
    archive.command("prune", *CALENDAR)
    assert preview.endswith("Objects to delete: %d\n" % len(set(names) - set(archive.objects())))
    assert snapshot_dates(archive) == "01-10 02-03 02-12 03-01 03-03 03-04 03-05 03-06"
    assert restorable_dates(archive).startswith("01-10 02-03 02-12 03-01 03-03")
    archive.command("verify", "--load")
    assert "retention has kept only single snapshots" in archive.refusal("--at", "2031-02-20T00:00:00Z")

    names = archive.objects()
    for policy in (CALENDAR, ["--keep", "1000d"]):
        assert archive.command("prune", *policy).stdout == "Objects deleted: 0\n" and archive.objects() == names
    archive.command("prune", "--keep", "14d", "--keep-daily", 0, "--keep-weekly", 0, "--keep-monthly", 2)  # a longer period than before
    assert snapshot_dates(archive) == "02-03 02-12 03-01 03-03 03-04 03-05 03-06"
    archive.command("verify")

    writer = archive.run(*days.source, "--keep", "36h", "--keep-monthly", 1, wait=False)
    writer.wait_log("Retention: deleted", 2)
    writer.stop()
    assert snapshot_dates(archive) == "03-01 03-04 03-05 03-06"
    archive.command("prune", "--keep", "36h", "--keep-monthly", 0)
    assert snapshot_dates(archive) == "03-04 03-05 03-06" and not archive.objects("*/retained-*")
    archive.command("verify")


def test_an_omitted_count_deletes_nothing(start, archive):
    days = Days(start, archive)
    days.back_up("01-10", "01-20", "02-10", "02-20", "03-01", "03-05")
    assert "Keeping" not in archive.command("prune", "--keep", "1000d").stderr and not archive.objects("keep-*")
    archive.command("prune", "--keep", "1000d", "--keep-monthly", 3)  # nothing is old enough to be retained yet
    archive.command("prune", "--keep", "1d", "--keep-monthly", 0, "--dry-run")
    done = archive.command("prune", "--keep", "1d", "--keep-daily", 3)
    assert snapshot_dates(archive) == "01-10 02-10 02-20 03-01 03-05" and "Keeping 3 daily, 0 weekly and 3 monthly" in done.stderr
    writer = archive.run(*days.source, "--keep", "1d", "--keep-daily", 0, wait=False)
    writer.wait_log("Retention: deleted")
    writer.stop()
    assert "Keeping 0 daily, 0 weekly and 3 monthly" in writer.log()
    (archive.location / "keep-0-0-1").touch()  # anyone who can add an object can forge this
    archive.command("prune", "--keep", "1d")
    assert snapshot_dates(archive) == "01-10 02-10 03-01 03-05" and archive.objects("keep-*") == ["keep-0-0-3"]
    (archive.location / "keep-0-0-3").unlink()
    assert "has lost their counts" in archive.command("prune", "--keep", "1d", "--keep-daily", 1, status=1).stderr
    assert snapshot_dates(archive) == "01-10 02-10 03-01 03-05"
    archive.command("prune", "--keep", "1d", "--keep-daily", 0, "--keep-weekly", 0, "--keep-monthly", 0)
    assert snapshot_dates(archive) == "03-01 03-05"


@pytest.mark.parametrize("counts", [[], ["--keep-monthly", 2]], ids=["plain", "calendar"])
def test_prune_succeeds_whenever_another_overtakes_it(start, archive, counts):
    with contextlib.closing(MockS3()) as s3:
        s3.page_size, s3.max_skew = 10, 10**9
        archive.use_s3(s3)
        two_timelines(start, archive)
        before, first = dict(s3.objects), s3.requests
        archive.command("prune", "--keep", "1d", *counts)
        after, requests = dict(s3.objects), s3.requests - first

        def overtake(method, target):
            if s3.requests == overtaken_at:
                s3.objects = dict(after)
            writes.append(method == "DELETE")

        s3.fault = overtake
        for step in range(3, requests, 2):
            s3.objects, overtaken_at, writes = dict(before), s3.requests + step, []
            archive.command("prune", "--keep", "1d", *counts)
            assert s3.objects.keys() == after.keys()
            if any(writes[:step]):  # it had finished reading
                break


def test_history_and_dry_runs_work_on_a_pruned_archive(start, archive):
    days = Days(start, archive)
    write(days.servers[0], ["SET", "k", "kept"])
    days.back_up("01-10", "01-20")
    write(days.servers[0], ["DEL", "k"])
    days.back_up("01-25", "02-10", "03-01", "03-05")
    archive.command("prune", "--keep", "1d", "--keep-monthly", 3)
    names = archive.objects()
    events = backups.history(archive, "k")
    assert [(event.time[5:10], event.kind) for event in events] == [("01-10", "present"), ("02-10", "missing")]
    destination = start()
    for event in events:
        options = [*event.restore, "--match", "k", "--into", address(destination)]
        assert "Keys to restore: 1" in archive.command("restore", *options, "--dry-run").stdout
        archive.command("restore", *options)
        with destination.client() as client:
            assert client("GETDEL", "k") == b"kept"
    assert backups.history(archive, "k", "--since", "2031-02-01T00:00Z") == events[1:]
    assert archive.objects() == names


@pytest.mark.parametrize("pattern", ["base-*-*", "log-*"])
def test_a_corrupt_snapshot_does_not_stand_for_its_month(start, archive, pattern):
    Days(start, archive).back_up("01-10", "01-20", "01-25", "03-01", "03-05")
    flip_last_byte(archive.location / archive.objects("*/" + pattern)[0])
    assert "unusable objects" in archive.command("prune", "--keep", "1d", "--keep-monthly", 2, status=1).stderr
    assert restorable_dates(archive) == "01-20 03-01"
    archive.command("verify")


def test_losses_among_retained_snapshots_are_reported_and_can_be_repaired(start, archive):
    Days(start, archive).back_up("01-10", "01-20", "02-10", "02-20", "03-01", "03-05")
    policy = ["--keep", "1d", "--keep-monthly", 3]
    archive.command("prune", *policy)
    names = archive.objects()
    for name in archive.objects("*/base-*")[:4] + archive.objects("*/log-*")[:2] + archive.objects("*/retained-*"):
        away = (archive.location / name).rename(archive.new_path())
        assert "is missing" in archive.command("verify", status=1).stderr
        if "retained" not in name:
            archive.command("prune", *policy, status=1)
        away.rename(archive.location / name)
        assert archive.objects() == names
    assert restorable_dates(archive) == "01-10 02-10 03-01"


def test_snapshots_of_a_missing_key_are_kept(start, archive):
    archive.encrypt()
    days = Days(start, archive)
    days.back_up("01-10")
    new_key = secrets.token_hex(32) + "\n"
    archive.key_file.write_text(new_key + archive.key_file.read_text())
    days.back_up("03-01", "03-05")
    archive.key_file.write_text(new_key)
    names = archive.objects()
    assert "not in the key file" in archive.command("prune", "--keep", "1d", "--keep-monthly", 3, status=1).stderr
    assert archive.objects() == names


def test_a_retained_time_of_a_cluster_has_all_shards(start, archive):
    days = Days(start, archive, shards=2)
    nodes = days.servers
    clusters.form(nodes, [])
    days.keys = [clusters.key_in(slots) for slots in clusters.ranges(2)]
    days.back_up("01-10", "01-20")
    write(nodes[0], ["FLUSHALL"])
    days.back_up("01-25", "03-01", "03-05")
    archive.command("prune", "--keep", "1d", "--keep-monthly", 2)
    archive.command("verify")
    oldest = archive.status()["oldest"]
    target = start()
    archive.command("restore", "--at", oldest, "--into", address(target))
    with target.client() as client:
        assert client("MGET", *days.keys) == [b"01-10"] * 2
    assert snapshot_dates(archive) == "01-10 03-01 03-05 01-10 03-01 03-05"
    assert "has no FLUSHALL" in archive.refusal("--before-flush")


def test_the_other_shards_stay_while_a_retained_snapshot_is_lost(start, archive):
    days = Days(start, archive, shards=2)
    clusters.form(days.servers, [])
    days.keys = [clusters.key_in(slots) for slots in clusters.ranges(2)]
    days.back_up("01-10", "03-01", "03-05")
    policy = ["--keep", "1d", "--keep-monthly", 3]
    archive.command("prune", *policy)
    names, oldest = archive.objects(), archive.status()["oldest"]
    lost = archive.location / archive.objects("*/base-*-*")[0]
    away = lost.rename(archive.new_path())
    archive.command("prune", *policy, status=1)
    away.rename(lost)
    assert archive.objects() == names and archive.status()["oldest"] == oldest and oldest.startswith("2031-01-10")
    archive.command("prune", "--keep", "1d", "--keep-monthly", 1)
    assert snapshot_dates(archive) == "03-01 03-05 03-01 03-05"


@pytest.mark.skipif(os.getuid() != 0, reason="takes root")
def test_prune_as_root_leaves_the_archive_readable_for_its_owner(start, archive):
    Days(start, archive).back_up("01-10", "03-01", "03-05")
    for path in (archive.location, *archive.location.rglob("*")):
        os.chown(path, 999, 999)
    archive.command("prune", "--keep", "1d", "--keep-monthly", 3)
    assert archive.objects("*/retained-*")
    assert {path.stat().st_uid for path in archive.location.rglob("*")} == {999}


def two_timelines(start, archive):
    """The first is older than a day."""
    days = Days(start, archive)
    days.back_up("01-10", "01-11")
    group.restarted(days.servers[0], signal.SIGKILL)
    days.back_up("03-01", "03-05")
    return days


@pytest.mark.parametrize("timeline", ["000001", "000002"])
def test_a_forged_marker_neither_hides_nor_deletes(start, archive, timeline):
    archive.encrypt()
    days = two_timelines(start, archive)
    listing = archive.command("list").stdout
    (archive.location / timeline / "expired").touch()
    assert archive.command("list").stdout == listing
    assert "03-05" in repr(archive.try_restore()[0])
    names = archive.objects()
    writer = archive.run(*days.source, "--keep", "1000d", wait=False)
    writer.wait_log(timeline + "/expired is not authenticated")
    writer.stop()
    assert set(names) <= set(archive.objects())


def test_an_interrupted_deletion_is_finished_but_its_marker_fits_no_other_archive(start, archive, new_archive):
    with contextlib.closing(MockS3()) as s3:
        s3.page_size, s3.max_skew = 1000, 10**9
        archive.use_s3(s3)
        archive.encrypt()
        days = two_timelines(start, archive)
        other = new_archive()
        other.options = ["--key-file", archive.key_file]
        other.run(start(SERVER_CONFIG)).stop()
        s3.fault = lambda method, target: error(403, "AccessDenied") if method == "DELETE" and "/log-" in target else None
        archive.command("prune", "--keep", "1d", status=1)
        (other.location / "000001/expired").write_bytes(s3.objects["archive/000001/expired"])
        assert "timeline 1" in other.command("list").stdout
        assert "timeline 1" not in archive.command("list").stdout
        archive.command("verify")
        s3.fault = lambda method, target: None
        writer = archive.run(*days.source, "--keep", "1000d", wait=False)
        writer.wait_log("deleted timeline 1")
        writer.stop()
        assert not [key for key in s3.objects if "/000001/" in key]


@pytest.mark.parametrize("action", ["run", "prune"])
def test_retention_frees_a_disk_without_a_free_block(start, archive, action):
    disk = start(surroundings=[SmallDisk(8)]).dir
    archive.location = type(archive.location)(disk) / "archive"
    days = Days(start, archive)
    write(days.servers[0], ["SET", "large", os.urandom(1 << 20)])
    days.back_up("01-10", "01-11")
    group.restarted(days.servers[0], signal.SIGKILL)
    days.back_up("02-01", "02-02", "03-01", "03-05")
    with open(os.path.join(disk, "filler"), "wb", buffering=0) as filler, pytest.raises(OSError, match="No space"):
        while True:
            filler.write(bytes(4096))
    options = ["--keep", "1d", "--spool-dir", disk]
    if action == "run":
        writer = archive.run(*days.source, *options, "--spool-size", "1mb", wait=False)
        writer.wait_log("Archiving ")
        writer.stop()
    else:
        archive.command("prune", *options, "--keep-monthly", 3)
    assert restorable_dates(archive) == ("03-01" if action == "run" else "01-10 02-01 03-01")
    archive.command("verify")


def test_keep_in_minutes_is_not_taken_for_months(archive):
    writer = archive.run("--server", "127.0.0.1:%d" % keel.free_port(), "--keep", "6m", wait=False)
    keel.wait_for(writer.log)
    assert "write 186d for 6 months" in writer.log() and writer.wait_exit() == 2


def copy_archive_of_f4801fab(archive, kind):
    """That commit's keel-server and keel-backup wrote these. Do not regenerate them.

    Retention has deleted the beginning of timeline 2, and has marked timeline 1 with an empty file. In timeline 2, the keys of
    MODULE_VALUES are in the snapshot, and the stream has written each once more."""
    shutil.copytree(os.path.join(keel.ROOT, "tests/e2e/backup_f4801fab", kind), archive.location)
    if kind == "encrypted":
        archive.encrypt()
        archive.key_file.write_text("01" * 32)


MODULE_VALUES = {
    "JSON.GET json": b'{"a":[1,2.5,"x"],"n":3}',
    "TS.RANGE series - +": [[1, "1.5"], [2, "2.5"], [11, "4"]],
    "TS.RANGE sums - +": [[0, "4"]],
    "BF.MEXISTS bloom a b c": [1, 1, 0],
    "CF.MEXISTS cuckoo a b c": [1, 1, 0],
    "CMS.QUERY sketch a b": [3, 4],
    "TOPK.LIST top": [b"b", b"a"],
    "TDIGEST.QUANTILE digest 0 1": [b"1", b"9"],
}


@pytest.mark.parametrize("kind", ["plain", "encrypted"])
def test_an_archive_of_f4801fab_with_module_types_is_read_and_continued(start, archive, kind):
    copy_archive_of_f4801fab(archive, kind)
    originals = {name: (archive.location / name).read_bytes() for name in archive.objects()}
    server = start(SERVER_CONFIG)
    assert "FLUSHALL at" in archive.command("list").stdout
    events = backups.history(archive, "json")
    assert [event.kind for event in events][-3:] == ["present", "changed", "deleted"]
    archive.command("restore", *events[-1].restore, "--match", "json", "--into", address(server))
    assert "Existing keys kept: 1" in archive.command("restore", "--before-flush", "--into", address(server)).stdout
    directory = archive.new_path()
    archive.command("restore", "--before-flush", "--dir", directory)
    for restored in (server, start({"dir": directory, "appendonly": "yes"})):
        with restored.client() as client:
            assert {query: client(*query.split()) for query in MODULE_VALUES} == MODULE_VALUES
    writer = archive.run(server, "--keep", "100000d", "--accept-new-source", wait=False)  # the server has another port
    writer.wait_for_bases()
    moment = write(server, ["FLUSHALL"], ["SET", "new", 1])
    writer.stop()
    archive.check(moment, "--timeline", 3)
    archive.command("verify")
    assert originals == {name: (archive.location / name).read_bytes() for name in originals}


@pytest.mark.parametrize("kind", ["plain", "encrypted"])
def test_an_archive_of_f4801fab_opens_at_each_step_of_its_retention(start, archive, kind):
    copy_archive_of_f4801fab(archive, kind)
    originals = {name: (archive.location / name).read_bytes() for name in archive.objects("000002/*")}
    assert "000002/log-0000000001" not in originals and (archive.location / "000001/expired").read_bytes() == b""
    assert [key for _, key in archive.try_restore("--timeline", 1)[0]] == [b"old"]
    for name in archive.objects("000001/[bl]*")[:-1]:  # in the order of that release
        (archive.location / name).unlink()
        archive.command("verify")
        archive.command("list")
    assert [key for _, key in archive.try_restore()[0]] == [b"last"]
    assert "10 keys" in archive.command("restore", "--before-flush", "--rdb", archive.new_path()).stdout
    assert archive.command("prune", "--keep", "100000d").stdout == "Objects deleted: 0\n"
    assert originals == {name: (archive.location / name).read_bytes() for name in archive.objects("000002/*")}
    Days(start, archive).move_to("01-01")
    archive.command("prune", "--keep", "10ms")
    assert not (archive.location / "000001").exists()
    archive.command("verify", "--load")
