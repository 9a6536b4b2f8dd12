# SPDX-License-Identifier: BSD-3-Clause
"""Helpers for tests of consistency levels."""
import contextlib
import subprocess

from group import QUICK, replication
from keel import wait_for
from resp import Error
from tracing import needs_strace, wait_until_traced

LONG_MS = 600_000
# No reply becomes UNCERTAIN because the machine is slow. A test that wants a timeout gives one.
PATIENT = dict(QUICK, **{"consistency-timeout": LONG_MS})
AOF = {"appendonly": "yes", "appendfsync": "no"}


def call(server, *words):
    with server.client() as c:
        return c(*words)


def code(reply):
    return reply.code if isinstance(reply, Error) else reply


def detach(voter, port):
    """Points a replica at an address outside its voter list. As Sentinel does, this needs a transaction."""
    with voter.client() as c:
        assert c.pipeline([["MULTI"], ["REPLICAOF", "127.0.0.1", port], ["EXEC"]])[-1] == ["OK"]


def wait_until_ready(servers):
    wait_for(lambda: all(replication(server)["consistency_state"] == "ready" for server in servers), 30)


def voter_group(start, config=None):
    """The primary and two replicas."""
    config = {**PATIENT, "consistency-voters": 3, **(config or {})}
    primary = start(config)
    servers = [primary] + [start(dict(config, replicaof="127.0.0.1 %d" % primary.port)) for _ in range(2)]
    wait_until_ready(servers)
    return servers


def single_voter(start, config=None):
    return start({**PATIENT, "consistency-voters": 1, **(config or {})})


def without_quorum_check(primary):
    """The primary no longer notices a lost majority, like one that has just been deposed or has been paused."""
    assert call(primary, "DEBUG", "PAUSE-CRON", 1) == "OK"
    assert call(primary, "CONFIG", "SET", "shutdown-timeout", 0) == "OK"  # without the cron, a wait for replicas never ends


def stats(server):
    """INFO consistency, with `name=value` lists as dictionaries."""
    def parse(value):
        return dict(pair.split("=") for pair in value.split(",")) if "=" in value else int(value)
    return {name.removeprefix("consistency_"): parse(value) for name, value in server.info("consistency").items()}


def wait_until_promoted(server):
    assert call(server, "REPLICAOF", "NO", "ONE") == "OK"
    wait_for(lambda: call(server, "CONSISTENCY", "QUORUM", "DBSIZE").__class__ is int, 30)


@contextlib.contextmanager
def stalled_fsync(*servers, path=None):
    """No fdatasync of these servers returns until the block ends. `path` limits that to one file."""
    only = ["-P", path] if path else []
    with contextlib.ExitStack() as cleanup:
        for server in servers:
            tracer = subprocess.Popen([needs_strace(), "-f", "-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=600s",
                                       *only, "-o", "/dev/null", "-p", str(server.pid)], stderr=subprocess.DEVNULL)
            cleanup.callback(tracer.wait)
            cleanup.callback(tracer.kill)
            wait_until_traced(server)
        yield


@contextlib.contextmanager
def faulty_fsync(server, fault):
    command = [needs_strace(), "-f", "-e", "trace=fdatasync,fsync", "-e", "inject=fdatasync,fsync:" + fault, "-o", "/dev/null"]
    with subprocess.Popen(command + ["-p", str(server.pid)], stderr=subprocess.DEVNULL) as tracer:
        try:
            wait_until_traced(server)
            yield
        finally:
            tracer.terminate()
