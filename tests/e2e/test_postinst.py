# SPDX-License-Identifier: BSD-3-Clause
"""The Debian packages' scripts, run on a scratch directory. tests/packaging/debian installs the real package."""
import os
import pathlib
import re
import subprocess

import pytest

from keel import NOBODY, ROOT

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="changing the owner of a file needs root")
INSTALL, UPGRADE = "", "0.0.1-1"


@pytest.fixture
def root(tmp_path):
    """The unpacked package, and a file that only root may read."""
    for name, mode in [("etc/keel/keel.conf", 0o640), ("usr/share/keel/sentinel.conf", 0o644), ("secret", 0o600)]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
        (tmp_path / name).chmod(mode)
    return tmp_path


def run_script(root, name, *arguments):
    script = pathlib.Path(ROOT, "packaging/debian", name).read_text()
    script = re.sub(r"(?<=[ =])(?=/(etc|var|usr|run)/)", str(root), script).replace("keel:keel", str(NOBODY))
    mocks = "alias adduser=true deb-systemd-helper=true dpkg-statoverride=false\n"
    subprocess.run(["sh", "-c", mocks + script, name, *arguments], check=True, timeout=60)


def configure(root, previous_version):
    run_script(root, "postinst", "configure", previous_version)


def owner_and_mode(path):
    return path.stat().st_uid, path.stat().st_mode & 0o7777


def test_installation_gives_new_files_to_the_service_user(root):
    configure(root, INSTALL)
    for name, mode in [("etc/keel", 0o2750), ("etc/keel/keel.conf", 0o640), ("etc/keel/sentinel.conf", 0o640),
                       ("var/lib/keel", 0o750), ("var/log/keel", 0o750)]:
        assert owner_and_mode(root / name) == (NOBODY, mode), name


@pytest.mark.parametrize("previous_version", [INSTALL, UPGRADE])
@pytest.mark.parametrize("link", [os.symlink, os.link])
@pytest.mark.parametrize("name", ["keel.conf", "sentinel.conf"])
def test_links_are_not_followed(root, name, link, previous_version):
    (root / "etc/keel" / name).unlink(missing_ok=True)
    link(root / "secret", root / "etc/keel" / name)
    configure(root, previous_version)
    assert owner_and_mode(root / "secret") == (0, 0o600)
    assert (root / "secret").read_text() == "secret"


def test_upgrade_keeps_the_changes_of_the_administrator(root):
    configure(root, INSTALL)
    (root / "etc/keel/keel.conf").unlink()
    (root / "etc/keel/sentinel.conf").unlink()
    (root / "etc/keel/sentinel.conf").symlink_to(root / "missing")
    (root / "var/lib/keel").chmod(0o700)
    configure(root, UPGRADE)
    assert not (root / "missing").exists()
    assert owner_and_mode(root / "var/lib/keel") == (NOBODY, 0o700)


def test_the_backup_service_can_read_its_configuration(root):
    (root / "etc/keel/keel.conf").rename(root / "etc/keel/backup.conf")
    run_script(root, "backup/postinst", "configure", INSTALL)
    assert owner_and_mode(root / "etc/keel/backup.conf") == (NOBODY, 0o640)


@pytest.mark.parametrize("link", [os.symlink, os.link])
def test_the_backup_package_follows_no_link(root, link):
    link(root / "secret", root / "etc/keel/backup.conf")
    run_script(root, "backup/postinst", "configure", INSTALL)
    assert owner_and_mode(root / "secret") == (0, 0o600)


@pytest.mark.parametrize("script", ["postrm", "backup/postrm"])
def test_a_purge_keeps_the_archive_and_its_key(root, script):
    kept = [root / "var/lib/keel-backup/archive/object", root / "etc/keel/backup.key"]
    for path in kept:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    run_script(root, script, "purge")
    assert all(path.exists() for path in kept)
