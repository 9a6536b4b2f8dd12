# SPDX-License-Identifier: BSD-3-Clause
"""Compaction rules with a time zone, on hosts whose tz databases differ. TZDIR imitates such a host."""
import pathlib
import shutil

import pytest

import aof
import group
from keel import keel_only, plain_only
from levels import voter_group
from resp import Error
from value_types import execute

pytestmark = [keel_only, plain_only]

HOUR = 3_600_000
DAY = 24 * HOUR
RULE = "TS.CREATERULE raw day AGGREGATION sum 1d TIMEZONE "
# Noon UTC on two days. The second sample closes the first local day.
SAMPLES = f"TS.MADD raw {10 * DAY + 12 * HOUR} 5 raw {11 * DAY + 12 * HOUR} 1"
IN_INDIA = [[10 * DAY - 11 * HOUR // 2, "5"]]
IN_JAPAN = [[10 * DAY - 9 * HOUR, "5"]]


def host_with(directory, zones):
    """The environment of a host that has only these names, each with the rules of another zone."""
    directory.mkdir()
    for name, rules in zones.items():
        (directory / name).parent.mkdir(exist_ok=True)
        shutil.copy(pathlib.Path("/usr/share/zoneinfo") / rules, directory / name)
    return {"TZDIR": str(directory)}


def days(server):
    return group.call(server, "TS.RANGE", "day", "-", "+")


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_restart_needs_no_database(start, tmp_path, appendonly):
    server = start({"appendonly": appendonly}, environment=host_with(tmp_path / "old", {"Asia/Calcutta": "Asia/Kolkata"}))
    with server.client() as c:
        execute(c, f"TS.CREATE raw;TS.CREATE day;{RULE}Asia/Calcutta;SAVE")
    server.environment.update(host_with(tmp_path / "new", {}))
    with server.restart().client() as c:
        execute(c, SAMPLES)
        assert "Asia/Calcutta" in str(c("TS.INFO", "raw"))
    assert days(server) == IN_INDIA


def test_a_client_can_name_an_alias_that_the_host_lacks(start, tmp_path):
    server = start(environment=host_with(tmp_path / "zones", {"Asia/Kolkata": "Asia/Kolkata"}))
    with server.client() as c:
        execute(c, f"TS.CREATE raw;TS.CREATE day;{RULE}Asia/Calcutta;{SAMPLES}")
        assert "unknown time zone 'US/Eastern'" in c(*"TS.RANGE raw - + AGGREGATION sum 1d TIMEZONE US/Eastern".split())
    assert days(server) == IN_INDIA


def test_voters_with_different_databases_agree(start, tmp_path):
    hosts = [{"Asia/Calcutta": "Asia/Kolkata"}, {}, {"Asia/Calcutta": "Asia/Tokyo"}]
    environments = iter([host_with(tmp_path / str(i), zones) for i, zones in enumerate(hosts)])
    servers = voter_group(lambda config: start(config, environment=next(environments)))
    with servers[0].client() as c:
        execute(c, f"CONSISTENCY QUORUM;TS.CREATE raw;TS.CREATE day;{RULE}Asia/Calcutta;{SAMPLES}")
    group.together(*servers)
    assert [days(server) for server in servers] == [IN_INDIA] * 3
    assert group.syncs(servers[0])[0] == 2


def test_repeating_the_command_updates_the_zone(start, tmp_path):
    server = aof.log_of(start, group.QUICK, environment=host_with(tmp_path / "old", {"Asia/Kolkata": "Asia/Kolkata"}))
    update = (RULE + "Asia/Kolkata").split()
    with server.client() as c:
        execute(c, f"TS.CREATE raw;TS.CREATE day;{RULE}Asia/Kolkata;TS.ADD raw {10 * DAY + 12 * HOUR} 5")
        assert "already has a src rule" in c(*update)
    server.environment.update(host_with(tmp_path / "new", {"Asia/Kolkata": "Asia/Tokyo"}))
    replica = group.replica_of(start, server.restart())
    group.linked(replica)
    with server.client() as c:
        assert isinstance(c(*(argument.replace("sum", "max") for argument in update)), Error)
        assert c(*update) == "OK"
        execute(c, f"TS.ADD raw {11 * DAY + 12 * HOUR} 1")
    group.together(server, replica)
    assert days(replica) == days(server.restart()) == IN_JAPAN


def test_clock_changes_less_than_a_day_apart_are_refused(c):
    """Thousands of them within a day made the check of a chained rule block the server."""
    execute(c, "TS.CREATE raw;TS.CREATE day")
    create = (RULE + "Mars/Olympus ZONERULES").split()
    assert "rules of a time zone are invalid" in c(*create, "1997 0 5 60 86399 0")
    assert c(*create, "1997 0 5 60 86400 0") == "OK"
