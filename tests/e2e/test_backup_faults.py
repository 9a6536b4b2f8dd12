# SPDX-License-Identifier: BSD-3-Clause
"""With a corrupt archive, a wrong key or a gap, keel-backup restores the exact state or refuses and names the nearest times."""
import contextlib
import random
import secrets
import shutil
import signal

import pytest

import backups
import group
import keel
from backups import nearest_times, time_text, write


@pytest.fixture
def source(start):
    return start(backups.SERVER_CONFIG)


def archive_one_write(archive, source, new_base=False):
    """Runs keel-backup for one write. The long interval keeps the number of objects small."""
    base_interval = "10ms" if new_base and archive.objects() else "1d"
    writer = archive.run(source, "--interval", "1m", "--base-interval", base_interval, wait=False)
    writer.wait_log("Archiving ")
    if new_base:
        writer.wait_for_bases()
    moment = write(source)
    writer.stop()
    for part in archive.objects("*/base-*-*"):
        if part.rpartition("-")[0] not in archive.objects():  # of a further base, which SIGTERM has interrupted
            (archive.location / part).unlink()
    return moment


def remove(path, _):
    path.unlink()


def truncate(path, _):
    path.write_bytes(path.read_bytes()[:-1])


def flip(path, position):
    content = bytearray(path.read_bytes())
    content[position] ^= 1 << random.randrange(8)
    path.write_bytes(content)


def flip_header(path, _):
    flip(path, random.randrange(100))


def flip_payload(path, _):
    flip(path, -20)


def swap(path, other):
    content = path.read_bytes()
    path.write_bytes(other.read_bytes())
    other.write_bytes(content)


@contextlib.contextmanager
def damaged(archive, damage, *names):
    originals = {archive.location / name: (archive.location / name).read_bytes() for name in names}
    print(damage.__name__, *names)
    damage(*originals)
    yield
    for path, content in originals.items():
        path.write_bytes(content)


@pytest.mark.parametrize("damage", [remove, truncate, flip_header, flip_payload, swap])
def test_damage_to_each_object(archive, source, damage):
    if damage in (flip_payload, swap):
        archive.encrypt()
    write(source, ["SET", "only in the bases", 1])
    first, _, last = [archive_one_write(archive, source, new_base) for new_base in (True, True, False)]
    names = archive.objects()
    for name, other in zip(names, names[1:] + names[:1]):
        culprits = [name, other] if damage is swap else [name]
        is_detectable = not (damage is remove and name == names[-1])
        with damaged(archive, damage, name, other):
            if is_detectable:
                done = archive.command("verify", status=1)
                assert any(culprit + " " in done.stdout + done.stderr for culprit in culprits), done
            targets = [(moment, random.choice([["--at", time_text(moment.time)], ["--offset", moment.offset]])) for moment in (first, last)]
            targets += [(last, [])] * is_detectable
            suggested = set()
            for moment, target in targets:
                data, error = archive.try_restore(*target)
                if error is None:
                    assert data == moment.data
                else:
                    assert not is_detectable or any(culprit + " " in error for culprit in culprits), error
                    suggested.update(nearest_times(error))
            states = {time: archive.try_restore("--at", time_text(time)) for time in suggested}
        for time, (data, error) in states.items():
            if error is None:
                assert data == archive.try_restore("--at", time_text(time))[0]
            else:  # the first restore had no reason to read the second object
                assert damage is swap and all(culprit + " " in error for culprit in culprits), error


def test_either_base_replaces_the_other(archive, source):
    first, second = [archive_one_write(archive, source, new_base=True) for _ in range(2)]
    parts = archive.objects("*/base-*-*")
    with damaged(archive, flip_payload, parts[-1], parts[0]):
        archive.check(first)
        archive.check(second)
    with damaged(archive, flip_payload, parts[0], parts[-1]):
        archive.check(second)


def test_an_object_of_another_archive_is_refused(new_archive, start):
    ours, theirs = new_archive(), new_archive()
    archive_one_write(theirs, start(backups.SERVER_CONFIG), new_base=True)
    moment = archive_one_write(ours, start(backups.SERVER_CONFIG), new_base=True)
    name = "000001/log-0000000002"
    shutil.copy(theirs.location / name, ours.location / name)
    assert name in ours.refusal("--at", time_text(moment.time))
    assert name in ours.command("verify", status=1).stdout


def test_a_wrong_or_missing_key(archive, source):
    archive.encrypt()
    archive.run(source).stop()
    names = archive.objects()
    archive.key_file.write_text(secrets.token_hex(32))
    for options, text in ((archive.options, "a key that is not in the key file"), ([], "give its key with --key-file")):
        archive.options = options
        error = archive.refusal()
        assert text in error and nearest_times(error) == []
        for command in (["verify"], ["list"], ["status"], ["run", "--server", backups.address(source)]):
            assert text in archive.command(*command, status=1).stderr
    assert archive.objects() == names


def test_an_unencrypted_archive_is_refused_with_a_key(archive, source):
    archive.run(source).stop()
    archive.encrypt()
    assert "is not encrypted" in archive.refusal()


def test_key_rotation(archive, source):
    archive.encrypt()
    old_key, new_key = archive.key_file.read_text(), secrets.token_hex(32) + "\n"
    before = archive_one_write(archive, source, new_base=True)
    archive.key_file.write_text(new_key + old_key)
    between = archive_one_write(archive, source)
    after = archive_one_write(archive, source, new_base=True)
    for moment in (before, between, after):
        archive.check(moment)
    for key, readable in ((old_key, before), (new_key, after)):
        archive.key_file.write_text(key)
        archive.check(readable)
        error = archive.refusal("--at", time_text(between.time))
        assert "not in the key file" in error and len(nearest_times(error)) == 1


def test_times_in_a_gap_and_outside_the_archive(archive, start):
    source = start({**backups.SERVER_CONFIG, "repl-backlog-size": "16kb"})
    too_early = write(source)
    before = archive_one_write(archive, source, new_base=True)
    in_gap = write(source, *[["SET", "filler", "x" * 10000]] * 200)
    keel.wait_for(lambda: int(source.info()["repl_backlog_first_byte_offset"]) > before.offset + 10000)
    after = write(source)
    writer = archive.run(source)
    writer.stop()
    too_late = write(source)
    assert "repl-backlog-size" in writer.log()
    assert "gap" in archive.command("list").stdout

    for target in (["--at", time_text(in_gap.time)], ["--offset", in_gap.offset]):
        earlier, later = nearest_times(archive.refusal(*target))
        archive.check(before, "--at", time_text(earlier))
        archive.check(after, "--at", time_text(later))
    for time in (earlier + 1, later - 1):
        assert nearest_times(archive.refusal("--at", time_text(time))) == [earlier, later]
    [first] = nearest_times(archive.refusal("--at", time_text(too_early.time)))
    [last] = nearest_times(archive.refusal("--at", time_text(too_late.time)))
    assert too_early.time < first <= before.time and later <= last < too_late.time


def test_a_stray_timeline_and_foreign_files(archive, source):
    before = archive_one_write(archive, source, new_base=True)
    (archive.location / "notes").write_text("not an object")
    shutil.copytree(archive.location / "000001", archive.location / "000001.copy")
    archive.command("verify")
    shutil.copytree(archive.location / "000001", archive.location / "000007")
    archive.check(before)
    assert "000007/" in archive.refusal()
    after = archive_one_write(archive, source, new_base=True)
    assert archive.try_restore() == (after.data, None)
    archive.check(before)


def test_one_of_two_writers_exits(archive, source):
    writers = [archive.run(source), archive.run(source, wait=False)]
    keel.wait_for(lambda: write(source) and not all(writer.alive() for writer in writers), 60, what="a writer to exit")
    loser, winner = sorted(writers, key=backups.Writer.alive)
    assert loser.wait_exit() == 1 and "another writer" in loser.log()
    moment = write(source)
    archive.wait_for(moment)
    winner.stop()
    archive.check(moment)
    archive.command("verify")


def test_a_server_that_comes_back_empty(archive, source):
    writer = archive.run(source)
    before = write(source, ["SET", "lost", 1])
    archive.wait_for(before)
    group.restarted(source, signal.SIGKILL)
    writer.wait_log("is empty.*--timeline 1")
    writer.wait_for_bases(2)
    after = write(source, ["SET", "new", "x" * 1000])
    writer.stop()
    archive.check(before)
    archive.check(before, "--timeline", 1)
    assert archive.try_restore() == (after.data, None)
    assert "add --timeline" in archive.refusal("--offset", before.offset)


def test_retention_keeps_the_whole_period_restorable(archive, source):
    expired = archive_one_write(archive, source, new_base=True)
    group.restarted(source, signal.SIGKILL)
    writer = archive.run(source, "--keep", "1s", "--base-interval", "300ms")
    keel.wait_for(lambda: write(source) and writer.log().count("Retention: deleted the objects") >= 2, 60, 0.05, "retention")
    moment = write(source)
    writer.stop()
    assert not (archive.location / "000001").exists() and "000002/log-0000000001" not in archive.objects()
    assert "gap" not in archive.command("list").stdout
    oldest, newest = backups.times_in("%(oldest)s %(newest)s" % archive.status())
    assert newest - oldest >= 1000
    assert nearest_times(archive.refusal("--at", time_text(expired.time))) == [oldest]
    assert archive.try_restore("--at", time_text(oldest))[1] is None
    assert archive.try_restore() == (moment.data, None)


def test_retention_keeps_the_last_intact_base(archive, source):
    archive_one_write(archive, source, new_base=True)
    archive_one_write(archive, source, new_base=True)
    intact, *newer = archive.objects("*/base-*-*")
    for name in newer:
        flip_payload(archive.location / name, None)
    writer = archive.run(source, "--keep", "10ms")
    writer.wait_log("unusable objects")
    moment = write(source)
    writer.stop()
    assert intact in archive.objects()
    archive.check(moment)
