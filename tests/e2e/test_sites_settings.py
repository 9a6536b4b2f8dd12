# SPDX-License-Identifier: BSD-3-Clause
"""The settings of active-active: parsing, rewriting, secrets, and their comparison between a primary and its replica."""
import json
import subprocess

import pytest

import clusters
from group import call, linked, primary, replica_of
from keel import BINARY, config_get, keel_only, wait_for
from site_harness import form_group

pytestmark = keel_only
PEERS = "us 127.0.0.1:7001 [::1]:7002 ap keel_ap-1.test:7003"
SITE = {"site-name": "eu", "appendonly": "yes"}


def config_error(tmp_path, text):
    (tmp_path / "keel.conf").write_text(text)
    done = subprocess.run([BINARY, "--check-config", "keel.conf"], cwd=tmp_path, capture_output=True, text=True, timeout=60)
    assert done.returncode != 0
    return done.stdout + done.stderr


def mismatches(server):
    lines = [line for line in server.info("settings").values() if line.startswith("peer=")]
    return {dict(pair.split("=") for pair in line.split(","))["setting"] for line in lines}


@pytest.mark.parametrize("name, value, error", [
    ("site-name", "eu,west", "at most 32 letters"),
    ("site-name", "x" * 33, "at most 32 letters"),
    ("site-timeout", "999", "1000"),
    ("site-peer", "us", "site 'us' has no address"),
    ("site-peer", "127.0.0.1:1", "expected a site name"),
    ("site-peer", "us localhost 6379", "expected HOST:PORT"),
    ("site-peer", "us ::1:6379", "[IPV6]:PORT"),
    ("site-peer", "us [::1]", "[IPV6]:PORT"),
    ("site-peer", "us [::1\0\nport]:1", "[IPV6]:PORT"),
    ("site-peer", "us :6379", "expected HOST:PORT"),
    ("site-peer", "us redis://localhost:1", "expected HOST:PORT"),
    ("site-peer", "us localhost:1,localhost:2", "expected HOST:PORT"),
    ("site-peer", "us localhost:0", "between 1 and 65535"),
    ("site-peer", "us localhost:65536", "between 1 and 65535"),
    ("site-peer", "us localhost:1 localhost:1", "localhost:1 twice"),
    ("site-peer", "us localhost:1 us localhost:2", "site 'us' is listed twice"),
    ("site-peer", " ".join("s%d localhost:1" % i for i in range(9)), "at most 8 sites"),
    ("site-peer", "us " + " ".join("localhost:%d" % i for i in range(1, 18)), "at most 16 addresses"),
])
def test_an_invalid_value_is_refused_with_its_cause(c, name, value, error):
    before = config_get(c, name)
    assert error in c("CONFIG", "SET", name, value)
    assert config_get(c, name) == before


def test_a_file_names_the_line_of_a_duplicate_peer(tmp_path):
    error = config_error(tmp_path, "site-peer us localhost:1\nsite-peer us localhost:2\n")
    assert "at line 2" in error and "listed twice" in error


def test_cluster_mode_refuses_sites(start, tmp_path):
    assert "not allowed in cluster mode" in config_error(tmp_path, "site-name eu\ncluster-enabled yes\n")
    assert "not allowed in cluster mode" in call(clusters.start_node(start), "CONFIG", "SET", "site-peer", PEERS)


def test_config_set_replaces_the_peers_of_an_included_file_for_good(start, tmp_path):
    (tmp_path / "peers.conf").write_text("site-peer us localhost:1\nsite-peer sa localhost:2\n")
    server = start({"include": tmp_path / "peers.conf"})
    assert call(server, "CONFIG", "GET", "site-peer")[1] == b"us localhost:1 sa localhost:2"
    for peers in (PEERS, ""):
        assert call(server, "CONFIG", "SET", "site-peer", peers) == call(server, "CONFIG", "REWRITE") == "OK"
        assert call(server.restart(), "CONFIG", "GET", "site-peer")[1].decode() == peers


def test_the_aof_stays_on_while_the_server_is_in_a_group(start):
    with start(SITE).client() as c:
        assert c("SITE", "CREATE", "s:") == "OK"
        assert "SITE LEAVE" in c("CONFIG", "SET", "appendonly", "no")
        assert config_get(c, "appendonly") == "yes" and c("SET", "s:1", 1) == "OK"
        assert c("SITE", "LEAVE") == c("CONFIG", "SET", "appendonly", "no") == "OK"


def test_a_replica_without_the_settings_of_its_site_is_reported(start):
    settings = {"site-name": "eu", "site-peer": "us 127.0.0.1:1", "site-auth": "hunter2", "site-local-conditions": "yes"}
    first = primary(start, {**SITE, **settings})
    second = replica_of(start, first, {"appendonly": "yes"})
    linked(second)
    assert "site" not in first.info("settings")["settings_profile"]
    assert call(first, "SITE", "CREATE", "s:") == "OK"
    wait_for(lambda: mismatches(first) == mismatches(second) == set(settings))
    assert "hunter2" not in str(first.info()) + first.log() + second.log()
    for name, value in {**settings, "site-peer": "eu 127.0.0.1:2 us 127.0.0.1:3"}.items():
        assert call(second, "CONFIG", "SET", name, value) == "OK"
    wait_for(lambda: not mismatches(first))


def test_logs_show_changes_of_the_group_but_no_password_or_data(start):
    eu, us = group = form_group(start, config={"audit-file": "audit.log", "audit-commands": '"+@admin +@write"',
                                               "slowlog-log-slower-than": 0})
    assert us("SET", "s:merged", "hunter2") == "OK"
    group.converge()
    us("SITE", "VERIFY", "eu")
    assert eu("SITE", "APPLY", "hunter2").code == "ERR"
    assert eu("CONFIG", "SET", "site-auth", "hunter2") == eu("SITE", "FORGET", "us") == "OK"
    assert "hunter2" not in str(eu("SLOWLOG", "GET", -1))

    def audited(site):
        site.server.kill()
        assert site.server.wait_exit() == 0
        lines = map(json.loads, site.server.text("audit.log").splitlines())
        return {line["command"]: line.get("args") for line in lines if line.get("outcome") == "ok" and "command" in line}
    commands = audited(eu)
    assert commands["site|create"] == ["s:"] and commands["site|forget"] == ["us"] and commands["sitelink|admit"][0] == "us"
    assert commands["sitelink|follow"] == ["(redacted)"] and "sitelink|copy" in commands
    assert not {"set", "sitelink|keys", "sitelink|digests"} & set(commands)
    assert "hunter2" not in eu.server.text("audit.log") + eu.server.log()
    assert audited(us)["site|join"] == ["eu"]
