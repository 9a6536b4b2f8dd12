# SPDX-License-Identifier: BSD-3-Clause
"""Fixtures. `server`: one server per test file, emptied and with its settings put back between tests; `c`: a fresh
connection to it; `start`: a factory for servers of a test's own; `start_for_file`: for servers that a file's tests share."""
import contextlib
import os
import random
import resource
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# Hundreds of pytest processes import the same modules. Their bytecode is cached outside the source tree.
sys.pycache_prefix = os.path.normpath(os.path.join(sys.path[0], "../../build/pycache"))
sys.dont_write_bytecode = False

import pytest  # noqa: E402

import backups  # noqa: E402
import keel  # noqa: E402
import peers  # noqa: E402
import surroundings  # noqa: E402


def pytest_configure(config):
    config.addinivalue_line("markers", "newest_peers: needs a server that tools/newest_peers or tools/seaweedfs installs")
    config.addinivalue_line("markers", "timing: has a wall-time limit, which `tools/bench timing` enforces")
    # Some tests open more connections than the usual soft limit of 1024 allows.
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 4096)), hard))


def pytest_itemcollected(item):
    if hasattr(item, "callspec") and peers.is_newest(list(item.callspec.params.values())):
        item.add_marker("newest_peers")
    if "time_limit" in item.fixturenames:
        item.add_marker("timing")


def pytest_report_header(config):
    kind = "redis-server" if keel.IS_PEER else "keel"
    return "server: %s (%s%s)" % (keel.BINARY or "none built", kind, ", sanitized" if keel.SANITIZED else "")


@pytest.fixture(autouse=True)
def _needs_server():
    if not keel.BINARY:
        pytest.fail("no server to test: build keel-server, or name one in KEEL_SERVER")


@pytest.fixture(autouse=True)
def _seeded():
    random.seed(keel.SEED)


@pytest.fixture
def time_limit(request):
    """time_limit(seconds, limit, what): an upper bound on wall time. Only `tools/bench timing` reports and enforces it."""
    def check(seconds, limit, what):
        if keel.TIMING:
            request.node.user_properties.append((what, (seconds, limit * keel.PATIENCE)))
            assert seconds < limit * keel.PATIENCE, what
    return check


def pytest_terminal_summary(terminalreporter):
    for report in terminalreporter.getreports("passed") + terminalreporter.getreports("failed"):
        for what, (seconds, limit) in report.user_properties:
            terminalreporter.write_line("%9.1f ms of %7.0f  %s: %s" % (seconds * 1000, limit * 1000, report.nodeid, what))


@pytest.fixture(params=[None] if keel.IS_PEER else [keel.SNAPSHOT_METHOD] if keel.SNAPSHOT_METHOD else ["fork", "forkless"])
def snapshot_method(request, monkeypatch):
    """Repeats the test for each `snapshot-method`, which applies to the servers that the test starts."""
    monkeypatch.setattr(keel, "SNAPSHOT_METHOD", request.param)
    return request.param


@pytest.fixture
def private_network():
    """The test and the servers that it starts get a network namespace with only a loopback interface."""
    with surroundings.private_network():
        yield


_factories = []  # the lists of servers of the fixtures that are in use


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Adds the end of each server's log to a failure, before the fixtures remove the files."""
    report = (yield).get_result()
    if not report.failed or report.when != "call":
        return
    servers = [s for started in _factories for s in started]
    servers += [item.funcargs["_module_server"]] if "_module_server" in item.funcargs else []
    for s in servers[-8:]:
        with contextlib.suppress(OSError):
            report.sections.append(("log of the server on port %s" % s.port, s.log()[-4000:]))


def _factory():
    servers = []

    def factory(*args, **kwargs):
        servers.append(keel.Server(*args, **kwargs))
        return servers[-1]

    _factories.append(servers)
    yield factory
    _factories[:] = [other for other in _factories if other is not servers]
    wrong = [w for w in (s.stop() for s in servers) if w]
    assert not wrong, "\n".join(wrong)


@pytest.fixture
def start():
    yield from _factory()


@pytest.fixture(scope="module")
def start_for_file():
    yield from _factory()


@pytest.fixture(scope="module")
def _module_server():
    s = keel.Server()
    yield s
    wrong = s.stop()
    assert not wrong, wrong


@pytest.fixture
def server(_module_server):
    s = _module_server
    with s.client() as c:
        before = c("CONFIG", "GET", "*")
        c("FLUSHALL")
    yield s
    if not s.alive():
        return
    with s.client() as c:
        after = c("CONFIG", "GET", "*")
        old = dict(zip(before[::2], before[1::2]))
        for name, value in zip(after[::2], after[1::2]):
            if old.get(name) != value:
                c("CONFIG", "SET", name, old[name])
        c("CLIENT", "UNPAUSE")
        c("FLUSHALL")


@pytest.fixture
def c(server):
    with server.client() as client:
        yield client


@pytest.fixture
def c3(server):
    with server.client(resp=3) as client:
        yield client


@pytest.fixture
def new_archive(start, tmp_path_factory):
    """A factory for backups.Archive. It depends on `start`, so that keel-backup ends before the servers."""
    with contextlib.ExitStack() as archives:
        yield lambda: archives.enter_context(contextlib.closing(backups.Archive(tmp_path_factory.mktemp("backup"))))


@pytest.fixture
def archive(new_archive):
    return new_archive()
