# SPDX-License-Identifier: BSD-3-Clause
"""A healthy majority of voters serves while a fault lasts. Settings have their defaults unless a test needs another value."""
import signal

from group import replication
from keel import keel_only, plain_only, wait_for
from levels import call
from test_voters import ready
from test_voters_membership import address, start_again, stop

pytestmark = [keel_only, plain_only]
VOTERS = {"consistency-voters": 3}
AOF = {"appendonly": "yes"}
AUTOMATIC = {"consistency-election-timeout": 1000}
NEVER_CANDIDATE = {"replica-priority": 0}


def group(start, common=None, first=None, second=None, third=None, **options):
    """Three voters, with settings for all and for each. `options` are for the primary."""
    config = {**VOTERS, **(common or {})}
    servers = [start({**config, **(first or {})}, **options)]
    servers += [start({**config, "replicaof": address(servers[0]), **(own or {})}) for own in (second, third)]
    assert ready(servers) is servers[0]
    return servers


def configure(servers, settings):
    for server in servers:
        for name, value in settings.items():
            assert call(server, "CONFIG", "SET", name, value) == "OK"


def serving(servers, level="QUORUM", key="probe", value=1):
    """Waits until one of the servers confirms a write, and returns that server."""
    def confirms(server):
        return call(server, "CONSISTENCY", level, "SET", key, value) == "OK"
    return wait_for(lambda: next(filter(confirms, servers), None), 30, 0.05, "a confirmed write")


def test_a_primary_without_an_aof_restarts_at_once(start):
    servers = group(start)
    serving(servers, key="before")
    stop(servers[0])
    start_again(servers[0])
    assert call(serving(servers), "GET", "before") == b"1"
    ready(servers)


def test_all_restart_and_the_first_primary_lacks_a_write(start):
    servers = group(start, AOF)
    assert call(servers[0], "FAILOVER") == "OK"
    serving(servers[1:])
    stop(servers[0], signal.SIGTERM)
    serving(servers[1:], "STRONG", "before")
    for server in sorted(servers[1:], key=lambda one: replication(one)["role"]):
        stop(server, signal.SIGTERM)
    for server in servers:
        start_again(server)
    assert call(serving(servers, "STRONG"), "GET", "before") == b"1"
    ready(servers)


def test_the_only_candidate_is_behind_the_backlog(start):
    primary, behind, current = servers = group(start, AOF, third=NEVER_CANDIDATE)
    stop(behind, signal.SIGTERM)
    for key in range(4):
        serving([primary], key=key, value="x" * 1_000_000)
    stop(primary)
    start_again(behind, **AUTOMATIC)
    assert serving(servers[1:]) is behind
    assert call(behind, "EXISTS", 0, 1, 2, 3) == 4
    assert current.info("stats")["sync_full"] != "0"


def test_local_writes_do_not_make_a_restarted_voter_the_newest(start):
    primary, writable, _ = servers = group(start, AOF, second={"replica-read-only": "no"})
    serving(servers, "STRONG", "k", "confirmed")
    wait_for(lambda: call(writable, "GET", "k"))
    assert call(writable, "SET", "k", "local" * 10_000) == "OK"
    for server in servers:
        stop(server, signal.SIGTERM)
    for server in (writable, primary):
        start_again(server, **{"repl-diskless-sync-delay": 0})
    start_again(servers[2])
    assert call(serving(servers), "GET", "k") == b"confirmed"
