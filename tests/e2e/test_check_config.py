# SPDX-License-Identifier: BSD-3-Clause
"""keel-server --check-config."""
import os
import subprocess

import pytest

import keel

pytestmark = keel.keel_only


def run(directory, *arguments):
    return subprocess.run([keel.BINARY, *arguments, "--bind", "127.0.0.1"], cwd=directory, capture_output=True,
                          text=True, timeout=60)


def test_the_configuration_of_a_running_server_is_valid(server):
    done = run(server.dir, server.config_file, "--check-config", "--activedefrag", "yes")
    assert (done.returncode, done.stderr) == (0, "")
    assert "'activedefrag' is ignored" in done.stdout and "The configuration is valid" in done.stdout


@pytest.mark.parametrize("text, mode", [
    ("logfile log\npidfile pid\nappendonly yes\ncluster-enabled yes\nunixsocket socket\n", []),
    ("sentinel monitor group 127.0.0.1 1 2\n", ["--sentinel"]),
])
def test_no_file_is_written(tmp_path, text, mode):
    (tmp_path / "test.conf").write_text(text)
    assert run(tmp_path, "--check-config", "test.conf", *mode).returncode == 0
    assert os.listdir(tmp_path) == ["test.conf"]
    assert (tmp_path / "test.conf").read_text() == text


@pytest.mark.parametrize("text, message", [
    ("hz 10\nmaxmemory lots", "at line 2"),
    ("include missing.conf", "missing.conf"),
    ("aclfile missing.acl", "missing.acl"),
    ("user u +nosuchcommand", "Unknown command"),
    ("rename-command nosuchcommand x", "No such command"),
    ("tls-port 1\ntls-cert-file missing.crt\ntls-key-file missing.key", "missing.crt"),
    ("logfile missing/log", "missing/log"),
    ("locale-collate nowhere", "Unknown locale"),
    ("port 0", "not listen anywhere"),
])
def test_an_invalid_configuration_is_reported(tmp_path, text, message):
    (tmp_path / "test.conf").write_text(text)
    done = run(tmp_path, "--check-config", "test.conf")
    assert done.returncode == 1
    assert message in done.stderr
