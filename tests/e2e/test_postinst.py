# SPDX-License-Identifier: BSD-3-Clause
"""The Debian packages' scripts, run on a scratch directory. tests/packaging/debian installs the real package."""
import os
import pathlib
import re
import subprocess
import tempfile

import pytest

from keel import NOBODY, ROOT

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="changing the owner of a file needs root")
INSTALL, UPGRADE = "", "0.0.1-1"
SERVICE_GROUP = NOBODY - 1  # of keel-backup or keel-store; the user keel is NOBODY
CONFIGS = {"backup": "backup.conf", "store": "keel-store.conf"}
MOCKS = f"""
alias adduser=true deb-systemd-helper=true dpkg-statoverride=false
chgrp() {{ command chgrp {SERVICE_GROUP} "$2"; }}
setpriv() {{ shift 5; command setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups "$@"; }}
"""


def write(path, text, mode, owner=0):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(mode)
    os.chown(path, owner, owner)


def relocated(root, text):
    return re.sub(r"(?<=[ =\",)])(?=/(etc|var|usr|run)/)", str(root), text)


def script_text(root, name):
    return relocated(root, pathlib.Path(ROOT, "packaging/debian", name).read_text()).replace("keel:keel", str(NOBODY))


@pytest.fixture
def root():
    """The unpacked packages, and a file that only root may read. Unlike tmp_path, other users can enter it."""
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        root = pathlib.Path(directory)
        root.chmod(0o755)
        for name, mode in [("etc/keel/keel.conf", 0o640), ("usr/share/keel/sentinel.conf", 0o644), ("secret", 0o600)]:
            write(root / name, name, mode)
        for package, name in CONFIGS.items():
            write(root / f"etc/keel-{package}" / name, "default", 0o640)
            write(root / f"usr/share/keel-{package}/service_user.sh", script_text(root, "service_user.sh"), 0o644)
        yield root


def run_script(root, name, *arguments):
    subprocess.run(["sh", "-c", MOCKS + script_text(root, name), name, *arguments], check=True, timeout=60, umask=0o022)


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


# ---- The users of keel-backup and keel-store

def may(access, path, group):
    return subprocess.run(["test", access, path], user=group, group=group, extra_groups=[]).returncode == 0


def is_read_only_by_service(path):
    is_writable = any(may("-w", one, group) for one in (path, path.parent) for group in (NOBODY, SERVICE_GROUP))
    return may("-r", path, SERVICE_GROUP) and not may("-r", path, NOBODY) and not is_writable


def write_old_config(root, package, text):
    configure(root, INSTALL)
    write(root / "etc/keel" / CONFIGS[package], relocated(root, text), 0o640, NOBODY)
    return root / "etc/keel" / CONFIGS[package]


def drop_in(root, package):
    return root / f"etc/systemd/system/keel-{package}.service.d/00-user-keel.conf"


@pytest.mark.parametrize("package", CONFIGS)
def test_only_a_service_can_read_its_configuration(root, package):
    write_old_config(root, package, "planted by the server\n")
    run_script(root, f"{package}/postinst", "configure", INSTALL)
    config = root / f"etc/keel-{package}" / CONFIGS[package]
    assert is_read_only_by_service(config) and config.read_text() == "default"


@pytest.mark.parametrize("package, text, secrets", [
    ("backup", "server 127.0.0.1:6379\n# cacert /etc/keel/ca.crt\narchive /var/lib/keel-backup/archive\n", []),
    ("backup", 'archive s3://b/p\nkey-file /etc/keel/a.key\ncredentials-file "/etc/keel/s3"\n', ["a.key", "s3"]),
    ("store", 'store u postgresql://app:pw@127.0.0.1/shop\nload u "SELECT a / 2 FROM u WHERE id = $key"\n', [])])
def test_an_upgrade_moves_the_configuration_and_its_secrets_once(root, package, text, secrets):
    old, directory = write_old_config(root, package, text), root / f"etc/keel-{package}"
    for name in secrets:
        write(old.parent / name, name, 0o600, NOBODY)
    text = text.replace("/etc/keel/", f"/etc/keel-{package}/")
    run_script(root, f"{package}/postinst", "configure", UPGRADE)
    assert not drop_in(root, package).exists()
    for name, content in {old.name: relocated(root, text), **dict(zip(secrets, secrets))}.items():
        assert is_read_only_by_service(directory / name) and not may("-r", old.parent / name, NOBODY)
        assert (directory / name).read_text() == (old.parent / name).read_text() == content
    old.unlink()
    write(old, "planted by the server\n", 0o640, NOBODY)
    run_script(root, f"{package}/postinst", "configure", UPGRADE)
    assert (directory / old.name).read_text() == relocated(root, text) and not drop_in(root, package).exists()


@pytest.mark.parametrize("package, text, other_file", [
    ("backup", "cacert /etc/keel/tls/ca.crt\n", None),
    ("backup", "archive /var/lib/keel-backup2\n", None),
    ("backup", "key-file /etc/keel/missing\n", None),
    ("backup", "key-file /etc/keel/keys/a.key\n", "etc/keel/keys/a.key"),
    ("backup", "archive s3://b/p\n", "var/lib/keel/.aws/credentials"),
    ("backup", "archive s3://b/p\n", "etc/systemd/system/keel-backup.service.d/override.conf"),
    ("store", "server /run/keel/socket\n", None),
    ("store", "store u sqlite:/srv/u.db\n", None),
    ("store", "store u postgresql:///shop\n", None),
    ("store", "store u postgresql://app@127.0.0.1/shop\n", None)])
def test_an_upgrade_keeps_a_user_that_the_service_may_depend_on(root, package, text, other_file):
    old = write_old_config(root, package, text)
    if other_file:
        write(root / other_file, "", 0o644)
    run_script(root, f"{package}/postinst", "configure", UPGRADE)
    lines = drop_in(root, package).read_text().splitlines()
    assert "User=keel" in lines and lines[-1].endswith(f" {old}") and f"/usr/bin/keel-{package} " in lines[-1]
    assert may("-r", old, NOBODY) and old.read_text() == relocated(root, text)
    run_script(root, f"{package}/postrm", "purge")
    assert not drop_in(root, package).exists()


@pytest.mark.parametrize("link", [os.symlink, os.link])
@pytest.mark.parametrize("name", ["backup.conf", "a.key"])
def test_the_backup_package_follows_no_link(root, name, link):
    old = write_old_config(root, "backup", "key-file /etc/keel/a.key\n")
    (old.parent / name).unlink(missing_ok=True)
    link(root / "secret", old.parent / name)
    run_script(root, "backup/postinst", "configure", UPGRADE)
    assert owner_and_mode(root / "secret") == (0, 0o600)
    assert [path.read_text() for path in (root / "etc/keel-backup").iterdir()] == ["default"]


@pytest.mark.parametrize("script", ["postrm", "backup/postrm"])
def test_a_purge_keeps_the_archive_and_its_key(root, script):
    kept = [root / "var/lib/keel-backup/archive/object", root / "etc/keel/backup.key", root / "etc/keel-backup/backup.key"]
    for path in kept:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
    run_script(root, script, "purge")
    assert all(path.exists() for path in kept)
