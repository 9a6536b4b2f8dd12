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


@pytest.mark.parametrize("line, shown", [
    *((f"{name} hunter two", f"{name} (redacted)") for name in
      ("requirepass", "masterauth", "primaryauth", "masteruser", "site-auth", "tls-key-file-pass", "tls-client-key-file-pass")),
    ("otlp-headers Authorization=Bearer hunter", "otlp-headers (redacted)"),
    ('REQUIREPASS "hunter two', "REQUIREPASS (redacted)"),
    ("requirepas hunter", "requirepas (redacted)"),
    ("master_password hunter", "master_password (redacted)"),
    ("requirepass=hunter", "requirepass (redacted)"),
    ('requirepass"hunter"', "requirepass (redacted)"),
    ("requirepass\u00a0hunter", "requirepass (redacted)"),
    ("hz 10 masterauth hunter", "hz 10 masterauth (redacted)"),
    ("user ann on >hunter ~* nosuch>", "user ann on (redacted) ~* (redacted)"),
    ("user ann on >the hunter +get", "user ann on (redacted) +get"),
    ("user ann on <hunter", "user ann on (redacted)"),
    ("user ann on #hunter", "user ann on (redacted)"),
    ('user ann on ">the -hunter +get', "user ann on (redacted)"),
    ('user ann "on >hunter"', "user ann (redacted)"),
    ("usr ann on >hunter", "usr ann on (redacted)"),
    ("rename-command config hunter two", "rename-command config (redacted)"),
    ("hz 10 rename-command config hunter", "hz 10 rename-command config (redacted)"),
    ("sentinel auth-pass group hunter", "sentinel auth-pass (redacted)"),
    ("sentinal sentinel-pas hunter", "sentinal sentinel-pas (redacted)"),
    ("otlp-endpoint http://ann:hunter@127.0.0.1 x", "otlp-endpoint (redacted) x"),
    ('loadmodule redisearch.so OSS_GLOBAL_PASSWORD "hunter', "loadmodule redisearch.so OSS_GLOBAL_PASSWORD (redacted)"),
    *((line, line) for line in ("requirepass", "tls-auth-client  'yes'", "namespace auth auth: nosuch 1", "user auth on nosuch")),
])
def test_an_error_shows_its_line_without_secrets(tmp_path, line, shown):
    (tmp_path / "test.conf").write_text(line, encoding="utf-8")
    done = run(tmp_path, "--check-config", "test.conf")
    assert f"at line 1\n>>> '{shown}'\n" in done.stderr and "hunter" not in done.stdout + done.stderr


@pytest.mark.parametrize("text, arguments, message", [
    ("", ["--requirepass", "hunter", "two"], "wrong number of arguments"),
    ("", ["--masterauth=hunter"], "Bad directive"),
    ("", ["--hz", "--requirepass", "hunter"], "wrong number of arguments"),
    ("", ["--user", "ann on >hunter"], "Spaces not allowed"),
    ("user ann on >the hunter", [], "Error in user declaration '(redacted)': Syntax error"),
    ("user ann on (+get >hunter)", [], "Error loading ACL rule '(redacted)'"),
    ("aclfile users.acl", [], "Error in applying operation '(redacted)'"),
    ("sentinel sentinel-pass the hunter", ["--sentinel"], "Unrecognized sentinel configuration"),
    ("sentinel rename-command group CONFIG hunter", ["--sentinel"], "No such master"),
    ("loadmodule redisearch.so NOGC OSS_GLOBAL_PASSWORD hunter", [], "is ignored"),
])
def test_no_message_about_the_configuration_has_a_secret(tmp_path, text, arguments, message):
    (tmp_path / "test.conf").write_text(text)
    (tmp_path / "users.acl").write_text("user ann on (+nosuch >hunter)")
    done = run(tmp_path, "--check-config", "test.conf", *arguments)
    assert message in done.stdout + done.stderr and "hunter" not in done.stdout + done.stderr


def test_the_error_of_a_rename_hides_the_new_name(start):
    server = start({"rename-command": "FLUSHAL hidden-name"}, ready=False)
    assert server.wait_exit() == 1
    assert "rename-command FLUSHAL (redacted)" in server.stderr() and "hidden-name" not in server.stderr() + server.log()
